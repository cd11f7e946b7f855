//! Index of the published and staged keys of an open round. It finds conflicts, and counts keys of several publications
//! once, without reading chunks.
//!
//! Each key is hashed once, into the tables of the round, where it belongs to the upload that staged it first. Staging
//! claims nothing, though: other uploads with the same key list it as *shared*, and whichever commits first takes it
//! over. So a commit only has to visit the shared keys.
//!
//! Volatile: it is rebuilt from the chunks.

mod owners;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt,
    hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState},
};

use bytes::Bytes;
use owners::Owners;
use silhouette_proto::{PairSlices, chunk_pairs, chunks_digest, content_digest_of_chunks};
use siphasher::sip128::SipHasher13;

use super::UserKey;
use crate::ids::{Digest, WorkerName};

/// The keys of an open round.
#[derive(Default)]
pub(super) struct KeyIndex {
    /// Whether keys are missing, because a chunk could not be read when the index was built.
    pub(super) is_incomplete: bool,
    hash: KeyHash,
    /// If several workers have published a key, it belongs to any one of them.
    owners: Owners,
    publishers: HashMap<UploadNumber, WorkerName>,
    staged: HashMap<UploadNumber, StagedKeys>,
    staging: BTreeMap<WorkerName, UploadNumber>,
    last_number: UploadNumber,
}

/// Identifies an upload within the index; never 0.
type UploadNumber = u32;

/// What one upload has staged.
#[derive(Default)]
struct StagedKeys {
    /// Those of its keys that do not belong to it.
    shared: HashSet<KeyDigest, BuildHasherDefault<PrefixHasher>>,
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
        let continued = self.staging.get(worker).copied().filter(|_| !starts_over);
        let number = continued.unwrap_or_else(|| self.unused_number());
        let mut staged = self.staged.remove(&number).unwrap_or_default();
        let digests: Vec<_> = pairs.iter().map(|(key, _)| self.hash.digest(key)).collect();
        let is_duplicate = |&position: &usize| {
            self.owners.prefetch(&digests, position);
            !self.add(digests[position], number, &mut staged)
        };
        if let Some(duplicate) = (0..digests.len()).find(is_duplicate) {
            digests[..duplicate].iter().for_each(|key| self.remove(key, number, &mut staged));
            self.staged.extend(continued.map(|number| (number, staged)));
            return Err(UserKey::new(pairs[duplicate].0));
        }
        staged.chunks.push(chunk);
        if continued.is_none() {
            self.unstage(worker);
            self.staging.insert(worker.clone(), number);
        }
        self.staged.insert(number, staged);
        Ok(())
    }

    fn unused_number(&mut self) -> UploadNumber {
        loop {
            self.last_number = self.last_number.wrapping_add(1).max(1);
            if !self.staged.contains_key(&self.last_number) && !self.publishers.contains_key(&self.last_number) {
                return self.last_number;
            }
        }
    }

    /// Adds a key to an upload; `false` if the upload has it already.
    fn add(&mut self, key: KeyDigest, number: UploadNumber, staged: &mut StagedKeys) -> bool {
        if staged.shared.contains(&key) {
            return false;
        }
        self.owners.claim(key, number).is_none_or(|owner| owner != number && staged.shared.insert(key))
    }

    fn remove(&mut self, key: &KeyDigest, number: UploadNumber, staged: &mut StagedKeys) {
        if !staged.shared.remove(key) && self.owners.get(key) == Some(number) {
            self.owners.remove(key);
        }
    }

    /// Drops the keys that `worker` has staged.
    pub(super) fn unstage(&mut self, worker: &WorkerName) {
        let Some((number, mut staged)) = self.take(worker) else { return };
        for (key, _) in pairs_in(&std::mem::take(&mut staged.chunks)) {
            self.remove(&self.hash.digest(key), number, &mut staged);
        }
    }

    fn take(&mut self, worker: &WorkerName) -> Option<(UploadNumber, StagedKeys)> {
        self.staged.remove_entry(&self.staging.remove(worker)?)
    }

    fn staged_by(&self, worker: &WorkerName) -> Option<&StagedKeys> {
        self.staged.get(self.staging.get(worker)?)
    }

    fn chunks_of(&self, worker: &WorkerName) -> &[Bytes] {
        self.staged_by(worker).map_or(&[], |staged| &staged.chunks)
    }

    /// The content digest of what `worker` has staged. It takes many times as long as [`KeyIndex::chunks_digest`].
    pub(super) fn content_digest(&self, worker: &WorkerName) -> Digest {
        Digest(content_digest_of_chunks(self.chunks_of(worker)))
    }

    /// The digest of the chunks that `worker` has staged.
    pub(super) fn chunks_digest(&self, worker: &WorkerName) -> Digest {
        Digest(chunks_digest(self.chunks_of(worker)))
    }

    fn publisher(&self, key: &KeyDigest) -> Option<&WorkerName> {
        self.publishers.get(&self.owners.get(key)?)
    }

    /// How many of the keys that `worker` has staged are published already.
    pub(super) fn repeated(&self, worker: &WorkerName) -> u64 {
        let shared = self.staged_by(worker).into_iter().flat_map(|staged| &staged.shared);
        shared.filter(|key| self.publisher(key).is_some()).count() as u64
    }

    /// The first staged pair of `worker` whose key another worker has published.
    pub(super) fn conflict(&self, worker: &WorkerName) -> Option<Conflict> {
        if self.repeated(worker) == 0 {
            return None;
        }
        // Sets have no order, and every member must name the same key, so search again in upload order.
        pairs_in(self.chunks_of(worker)).find_map(|(key, _)| {
            let worker = self.publisher(&self.hash.digest(key))?.clone();
            Some(Conflict { key: UserKey::new(key), worker })
        })
    }

    /// Publishes the staged keys of `worker`.
    pub(super) fn publish(&mut self, worker: &WorkerName) {
        let Some((number, staged)) = self.take(worker) else { return };
        self.publishers.insert(number, worker.clone());
        for key in staged.shared {
            let previous = self.owners.remove(&key);
            self.owners.claim(key, number);
            if let Some(other) = previous.and_then(|owner| self.staged.get_mut(&owner)) {
                other.shared.insert(key);
            }
        }
    }
}

/// The pairs of chunks that were checked when they were staged.
fn pairs_in(chunks: &[Bytes]) -> impl Iterator<Item = PairSlices<'_>> {
    chunks.iter().flat_map(|chunk| chunk_pairs(chunk).map_while(Result::ok))
}

impl fmt::Debug for KeyIndex {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KeyIndex(redacted)")
    }
}

/// A short digest that stands for a key.
type KeyDigest = [u8; 16];

/// Hashes keys with `SipHash` under a random key. An attacker who does not know the random key cannot search for two
/// keys with the same digest, and the chance that any two of a million keys collide is `2^-89`. So members find the same
/// conflicts, although their digests differ.
struct KeyHash(SipHasher13);

impl Default for KeyHash {
    fn default() -> Self {
        let random = RandomState::new();
        Self(SipHasher13::new_with_keys(random.hash_one(0), random.hash_one(1)))
    }
}

impl KeyHash {
    fn digest(&self, key: &[u8]) -> KeyDigest {
        self.0.hash(key).as_bytes()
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
    fn no_chunk_moves_more_than_a_small_share_of_the_keys() {
        let mut index = KeyIndex::default();
        let capacities = |index: &KeyIndex| index.owners.capacities();
        for chunk in 0..512_u32 {
            let keys: Vec<_> = (256 * chunk..256 * (chunk + 1)).map(u32::to_le_bytes).collect();
            let pairs: Vec<_> = keys.iter().map(|key| (&key[..], &[][..])).collect();
            let before = capacities(&index);
            index.stage(&worker("w"), false, Bytes::new(), &pairs).expect("stages");
            let grown = before.into_iter().zip(capacities(&index)).filter(|(before, after)| before != after);
            let (moved, all) = (grown.map(|(before, _)| before).sum::<usize>(), 256 * chunk as usize);
            assert!(all < 50_000 || moved < all / 8, "{moved} of {all} keys were moved");
        }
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
    fn a_shared_key_outlasts_the_upload_that_staged_it_first() {
        let mut index = KeyIndex::default();
        for name in ["first", "second"] {
            stage(&mut index, name, true, &["a"]).expect("stages");
        }
        index.unstage(&worker("first"));
        assert!(stage(&mut index, "second", false, &["a"]).is_err());
        stage(&mut index, "third", true, &["a"]).expect("stages");
        index.publish(&worker("second"));
        assert_eq!(index.conflict(&worker("third")).expect("conflicts").worker, worker("second"));
        index.unstage(&worker("third"));
        stage(&mut index, "fourth", true, &["a"]).expect("stages");
        assert_eq!(index.repeated(&worker("fourth")), 1);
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
