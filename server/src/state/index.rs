//! Index of the published and staged keys of an open round. It finds conflicts, and counts keys of several publications
//! once, without reading chunks.
//!
//! Volatile: it is rebuilt from the chunks.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt,
    hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState},
};

use bytes::Bytes;
use silhouette_proto::{PairDigest, PairSlices, chunk_pairs, content_digest, pair_digest};

use super::UserKey;
use crate::ids::{Digest, WorkerName};

/// The keys of an open round.
#[derive(Default)]
pub(super) struct KeyIndex {
    hash: KeyHash,
    /// Workers that have published, in any order. [`Self::published`] refers to them by position; if several workers
    /// have the same key, to any one of them.
    publishers: Vec<WorkerName>,
    published: HashMap<KeyDigest, u32, BuildHasherDefault<PrefixHasher>>,
    staged: BTreeMap<WorkerName, StagedKeys>,
}

/// The keys that one worker has staged.
#[derive(Default)]
struct StagedKeys {
    keys: HashSet<KeyDigest, BuildHasherDefault<PrefixHasher>>,
    pairs: Vec<PairDigest>,
    /// The chunks themselves, in order: a conflict found at the commit must name the key.
    chunks: Vec<Bytes>,
}

/// A key that another worker has published.
pub(super) struct Conflict {
    pub(super) key: UserKey,
    pub(super) worker: WorkerName,
}

impl KeyIndex {
    /// Stages the next chunk of `worker`, which starts over if `starts_over`. Changes nothing if the upload already has
    /// one of the keys.
    pub(super) fn stage(
        &mut self,
        worker: &WorkerName,
        starts_over: bool,
        chunk: Bytes,
        pairs: &[PairSlices<'_>],
    ) -> Result<(), UserKey> {
        let mut fresh = StagedKeys::default();
        let staged = match self.staged.get_mut(worker) {
            Some(staged) if !starts_over => staged,
            _ => &mut fresh,
        };
        staged.push(&self.hash, chunk, pairs)?;
        if starts_over || !self.staged.contains_key(worker) {
            self.staged.insert(worker.clone(), fresh);
        }
        Ok(())
    }

    /// Drops the keys that `worker` has staged.
    pub(super) fn unstage(&mut self, worker: &WorkerName) {
        self.staged.remove(worker);
    }

    /// The content digest of what `worker` has staged.
    pub(super) fn staged_digest(&self, worker: &WorkerName) -> Digest {
        let mut pairs = self.staged.get(worker).map(|staged| staged.pairs.clone()).unwrap_or_default();
        Digest(content_digest(&mut pairs))
    }

    /// How many of the keys that `worker` has staged are published already.
    pub(super) fn repeated(&self, worker: &WorkerName) -> u64 {
        let staged = self.staged.get(worker).into_iter().flat_map(|staged| &staged.keys);
        staged.filter(|key| self.published.contains_key(*key)).count() as u64
    }

    /// The first staged pair of `worker` whose key another worker has published.
    pub(super) fn conflict(&self, worker: &WorkerName) -> Option<Conflict> {
        let staged = self.staged.get(worker)?;
        if staged.keys.iter().all(|key| !self.published.contains_key(key)) {
            return None;
        }
        // Sets have no order, and every member must name the same key, so search again in upload order.
        let pairs = staged.chunks.iter().flat_map(|chunk| chunk_pairs(chunk).map_while(Result::ok));
        pairs.into_iter().find_map(|(key, _)| {
            let publisher = *self.published.get(&self.hash.digest(key))?;
            Some(Conflict { key: UserKey::new(key), worker: self.publishers.get(publisher as usize)?.clone() })
        })
    }

    /// Moves the staged keys of `worker` to the published ones.
    pub(super) fn publish(&mut self, worker: &WorkerName) {
        let Some(staged) = self.staged.remove(worker) else { return };
        let publisher = self.publishers.len() as u32;
        self.publishers.push(worker.clone());
        self.published.extend(staged.keys.into_iter().map(|key| (key, publisher)));
    }
}

impl StagedKeys {
    fn push(&mut self, hash: &KeyHash, chunk: Bytes, pairs: &[PairSlices<'_>]) -> Result<(), UserKey> {
        for (position, (key, _)) in pairs.iter().enumerate() {
            if !self.keys.insert(hash.digest(key)) {
                for (earlier, _) in &pairs[..position] {
                    self.keys.remove(&hash.digest(earlier));
                }
                return Err(UserKey::new(key));
            }
        }
        self.pairs.extend(pairs.iter().map(|(key, value)| pair_digest(key, value)));
        self.chunks.push(chunk);
        Ok(())
    }
}

impl fmt::Debug for KeyIndex {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KeyIndex(redacted)")
    }
}

/// A short digest that stands for a key.
type KeyDigest = [u8; 16];

/// Hashes keys with `SipHash` under a random key, once for each half of a digest. An attacker who does not know the
/// random key cannot search for two keys with the same digest, and the chance that any two of a million keys collide is
/// `2^-89`. So members find the same conflicts, although their digests differ.
#[derive(Default)]
struct KeyHash(RandomState);

impl KeyHash {
    fn digest(&self, key: &[u8]) -> KeyDigest {
        let [high, low] = [0_u8, 1].map(|half| u128::from(self.0.hash_one((half, key))));
        (high << 64 | low).to_ne_bytes()
    }
}

/// Hashes a digest to its first bytes, which are already as good as random.
#[derive(Default)]
struct PrefixHasher(u64);

impl Hasher for PrefixHasher {
    fn write(&mut self, bytes: &[u8]) {
        // An array writes its length before its bytes; the bytes replace it.
        self.0 = bytes.first_chunk().map_or(0, |prefix| u64::from_ne_bytes(*prefix));
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use silhouette_proto::v1::{Pair, PublishChunk};

    use super::*;

    fn worker(name: &str) -> WorkerName {
        name.parse().expect("a worker name")
    }

    fn stage(index: &mut KeyIndex, name: &str, starts_over: bool, keys: &[&'static str]) -> Result<(), UserKey> {
        let pairs = keys.iter().map(|key| Pair { key: (*key).into(), value: "v".into() }).collect();
        let chunk = Bytes::from(PublishChunk { sequence: 0, pairs }.encode_to_vec());
        let pairs: Vec<_> = chunk_pairs(&chunk).collect::<Result<_, _>>().expect("a chunk");
        index.stage(&worker(name), starts_over, chunk.clone(), &pairs)
    }

    #[test]
    fn a_refused_chunk_leaves_none_of_its_keys() {
        let mut index = KeyIndex::default();
        stage(&mut index, "w", true, &["a"]).expect("stages");
        assert_eq!(stage(&mut index, "w", false, &["b", "a"]), Err(UserKey::new(b"a")));
        assert_eq!(stage(&mut index, "w", false, &["c", "c"]), Err(UserKey::new(b"c")));
        stage(&mut index, "w", false, &["b", "c"]).expect("neither stayed");
    }

    #[test]
    fn starting_over_forgets_the_earlier_keys_unless_it_is_refused() {
        let mut index = KeyIndex::default();
        stage(&mut index, "w", true, &["a"]).expect("stages");
        assert!(stage(&mut index, "w", true, &["b", "b"]).is_err());
        assert!(stage(&mut index, "w", false, &["a"]).is_err(), "the refused beginning replaced nothing");
        stage(&mut index, "w", true, &["a"]).expect("a new beginning knows no key");
    }

    #[test]
    fn a_conflict_names_the_first_key_of_the_upload_and_its_publisher() {
        let mut index = KeyIndex::default();
        stage(&mut index, "first", true, &["x", "y", "z"]).expect("stages");
        stage(&mut index, "second", true, &["a", "b"]).expect("stages");
        stage(&mut index, "second", false, &["z", "y", "x"]).expect("staged keys claim nothing");
        assert!(index.conflict(&worker("second")).is_none());
        index.publish(&worker("first"));
        let conflict = index.conflict(&worker("second")).expect("conflicts");
        assert_eq!((conflict.key.expose(), conflict.worker), (&b"z"[..], worker("first")));
    }

    #[test]
    fn both_halves_tell_keys_apart() {
        let hash = KeyHash::default();
        let digests: Vec<_> = (0..1_000_u32).map(|key| hash.digest(&key.to_le_bytes())).collect();
        for half in [0..8, 8..16] {
            let mut halves: Vec<_> = digests.iter().map(|digest| &digest[half.clone()]).collect();
            halves.sort_unstable();
            halves.dedup();
            assert_eq!(halves.len(), 1_000);
        }
        assert_eq!(hash.digest(b"key"), hash.digest(b"key"));
        assert_ne!(hash.digest(b"key"), KeyHash::default().digest(b"key"));
    }
}
