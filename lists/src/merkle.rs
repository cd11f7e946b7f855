//! The Merkle tree over a part's buckets. A node without a right neighbour is paired with zeros.

use subtle::{Choice, ConditionallySelectable};

use crate::hash::{Digest, PartSalt};

/// The length of every path in a tree of this many buckets, in bytes.
pub(crate) const fn path_bytes(buckets: u32) -> u64 {
    (buckets as u64).next_power_of_two().ilog2() as u64 * size_of::<Digest>() as u64
}

/// The root to which a bucket and its path lead. No branch depends on the bucket's number, which is secret.
pub(crate) fn root_of(salt: &PartSalt, number: u32, bucket: &[u8], path: &[u8]) -> Digest {
    let mut node = salt.leaf(number, bucket);
    for (level, mut sibling) in path.as_chunks().0.iter().copied().enumerate() {
        let is_right = Choice::from((number >> level) as u8 & 1);
        for (own, other) in node.iter_mut().zip(&mut sibling) {
            u8::conditional_swap(own, other, is_right);
        }
        node = salt.node(&node, &sibling);
    }
    node
}

/// All nodes of a tree.
#[cfg(feature = "native")]
pub(crate) struct Tree {
    /// From the leaves up, without the root.
    levels: Vec<Vec<Digest>>,
    pub(crate) root: Digest,
}

#[cfg(feature = "native")]
impl Tree {
    /// The tree over at least one bucket.
    pub(crate) fn new<'a>(salt: &PartSalt, buckets: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut level: Vec<_> = (0..).zip(buckets).map(|(number, bucket)| salt.leaf(number, bucket)).collect();
        let mut levels = Vec::new();
        while level.len() > 1 {
            level.resize(level.len().next_multiple_of(2), Digest::default());
            let parents = level.as_chunks().0.iter().map(|[left, right]| salt.node(left, right)).collect();
            levels.push(std::mem::replace(&mut level, parents));
        }
        Self { levels, root: level[0] }
    }

    /// The siblings of a bucket's leaf and of the nodes above it.
    pub(crate) fn path(&self, number: u32) -> impl Iterator<Item = &Digest> {
        self.levels.iter().enumerate().map(move |(level, nodes)| &nodes[(number as usize >> level) ^ 1])
    }
}
