//! Which bucket decides a key, and which of its slots. Publishers and readers share these rules.

use std::iter;

use subtle::{Choice, ConditionallySelectable as _};

use crate::{
    Hit, KeyKind,
    crowded::CrowdedBranches,
    hash::{KeyHash, KeySalt},
    page::MAX_STEPS,
    steps,
};

/// Precedes the node of a hole in its hash. No entry begins with it.
pub(crate) const HOLE: &[u8] = &[0];

/// Nearly all hosts have at most this many labels.
const USUAL_LABELS: usize = 8;

/// How many prefixes an IPv6 address has, from `/0` to `/128`.
pub(crate) const MAX_PREFIXES: usize = 129;

/// How a list's keys are hashed.
#[derive(Debug, Clone)]
pub(crate) struct Index {
    pub(crate) kind: KeyKind,
    pub(crate) salt: KeySalt,
    pub(crate) crowded: CrowdedBranches,
    /// Whether some slots are holes: exceptions that lie within an entry.
    pub(crate) has_holes: bool,
}

impl Index {
    /// The hash that decides the part and the bucket of a key in normal form.
    pub(crate) fn group_of(&self, key: &[u8]) -> KeyHash {
        // This comes before the request, whose time should not show how deep the key is.
        let least_branches = match self.kind {
            KeyKind::Text | KeyKind::Hex | KeyKind::Host => return self.salt.hash(key),
            KeyKind::Domain => USUAL_LABELS,
            KeyKind::Url => USUAL_LABELS + MAX_STEPS,
            KeyKind::Ip => MAX_PREFIXES.div_ceil(steps::GROUP_BITS),
        };
        let path = steps::path_of(self.kind, key);
        let (mut group, mut is_open) = (0_u128, Choice::from(1));
        for branch in padded(steps::branches(self.kind, &path), least_branches) {
            let hash = self.salt.hash(branch);
            group.conditional_assign(&u128::from_le_bytes(hash.0), is_open);
            is_open &= self.crowded.contains(hash);
        }
        KeyHash(group.to_le_bytes())
    }

    /// The hash that an entry has in the bucket of a group.
    pub(crate) fn entry_hash(&self, group: KeyHash, node: &[u8]) -> KeyHash {
        // A prefix of addresses may be in several groups. If those share a bucket, its slots must still differ.
        if self.kind == KeyKind::Ip { self.salt.hash(&[&group.0, node].concat()) } else { self.salt.hash(node) }
    }

    pub(crate) fn hole_hash(&self, node: &[u8]) -> KeyHash {
        self.salt.hash(&[HOLE, node].concat())
    }

    /// A key in normal form that is searched in place of a dummy or an invalid key.
    pub(crate) const fn stand_in(&self) -> &'static [u8] {
        if matches!(self.kind, KeyKind::Ip) { b"192.0.2.1" } else { b"dummy.example" }
    }

    /// How many hashes [`Self::search`] looks for in the deepest usual key.
    pub(crate) fn usual_searches(&self) -> usize {
        let (entries, sites) = match self.kind {
            KeyKind::Text | KeyKind::Hex | KeyKind::Host => (1, 0),
            KeyKind::Domain => (USUAL_LABELS, 1),
            KeyKind::Url => (USUAL_LABELS + MAX_STEPS, 1),
            KeyKind::Ip => (MAX_PREFIXES, 0),
        };
        entries + usize::from(self.has_holes) * (entries + sites)
    }

    /// The entry that covers a key in normal form: the broadest below the key's last hole. `find` returns the value of a hash
    /// in the group's bucket. What it is asked does not depend on what it finds.
    pub(crate) fn search(
        &self,
        key: &[u8],
        group: KeyHash,
        mut find: impl FnMut(KeyHash) -> Option<Vec<u8>>,
    ) -> Option<Hit> {
        let path = steps::path_of(self.kind, key);
        let nodes = match self.kind {
            KeyKind::Text | KeyKind::Hex | KeyKind::Host => vec![key],
            KeyKind::Domain | KeyKind::Url => steps::nodes(self.kind, &path),
            KeyKind::Ip => padded(steps::nodes(self.kind, &path), MAX_PREFIXES),
        };
        let mut found = None;
        for node in nodes {
            if !steps::is_site(self.kind, node) {
                found = found.or(find(self.entry_hash(group, node)).map(|value| (node, value)));
            }
            if self.has_holes && find(self.hole_hash(node)).is_some() {
                found = None;
            }
        }
        found.map(|(node, value)| Hit { entry: steps::name_of(self.kind, node), value })
    }
}

/// Repeats the last node until there are at least so many.
fn padded(mut nodes: Vec<&[u8]>, least: usize) -> Vec<&[u8]> {
    let (last, missing) = (nodes.last().copied(), least.saturating_sub(nodes.len()));
    nodes.extend(iter::repeat_n(last, missing).flatten());
    nodes
}
