//! Index of the published and staged keys of an open round. It finds conflicts, and counts keys of several publications
//! once, without reading chunks.
//!
//! Each key is hashed once, into the tables of the round, where it belongs to the upload that staged it first. Staging
//! claims nothing, though: other uploads with the same key list it as *shared*, and whichever commits first takes it
//! over. So a commit only has to visit the shared keys.
//!
//! The keys of an upload that is dropped stay in the tables, where they belong to nobody, since finding them would take its chunks.
//!
//! Volatile: it is rebuilt from the chunks.

mod owners;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt,
    hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState},
};

use owners::Owners;
use silhouette_proto::{PairSlices, chunks_digest_of_hashes};
use siphasher::sip128::SipHasher13;

use super::UserKey;
use crate::ids::{Digest, WorkerName};

/// The keys of an open round.
#[derive(Default)]
pub(super) struct KeyIndex {
    hash: KeyHash,
    /// If several workers have published a key, it belongs to any one of them.
    owners: Owners,
    publishers: HashMap<UploadNumber, WorkerName>,
    staged: HashMap<UploadNumber, StagedKeys>,
    staging: BTreeMap<WorkerName, UploadNumber>,
    last_number: UploadNumber,
    /// How many keys all uploads have staged, and how many of those belong to uploads that were dropped.
    staged_keys: usize,
    dropped_keys: usize,
}

/// Between 27 and 53 bytes of the tables go to each key.
const TYPICAL_BYTES_PER_KEY: u64 = 40;

/// Identifies an upload within the index; never 0.
type UploadNumber = u32;

/// What one upload has staged.
#[derive(Default)]
struct StagedKeys {
    /// Those of its keys that do not belong to it.
    shared: HashSet<KeyDigest, BuildHasherDefault<PrefixHasher>>,
    keys: usize,
    /// The hash of each chunk, in order.
    hashes: Vec<blake3::Hash>,
}

impl KeyIndex {
    /// Stages the next chunk of `worker`, which starts over if `starts_over`. Changes nothing if the upload already has
    /// one of the keys.
    pub(super) fn stage(
        &mut self,
        worker: &WorkerName,
        starts_over: bool,
        chunk: &[u8],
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
        staged.hashes.push(blake3::hash(chunk));
        staged.keys += pairs.len();
        self.staged_keys += pairs.len();
        if continued.is_none() {
            self.unstage(worker);
            self.staging.insert(worker.clone(), number);
        }
        self.staged.insert(number, staged);
        Ok(())
    }

    fn unused_number(&mut self) -> UploadNumber {
        self.last_number += 1;
        self.last_number
    }

    /// Whether it should be built anew: most of its keys belong to nobody, or half of the numbers for uploads are used up.
    pub(super) fn is_wasteful(&self) -> bool {
        2 * self.dropped_keys > self.staged_keys || self.last_number > UploadNumber::MAX / 2
    }

    /// The memory that it takes.
    pub(super) fn bytes(&self) -> u64 {
        let shared_keys: usize = self.staged.values().map(|staged| staged.shared.capacity()).sum();
        (self.owners.bytes() + shared_keys * size_of::<KeyDigest>()) as u64
    }

    pub(super) fn expected_bytes(keys: u64) -> u64 {
        keys.saturating_mul(TYPICAL_BYTES_PER_KEY)
    }

    /// Adds a key to an upload; `false` if the upload has it already.
    fn add(&mut self, key: KeyDigest, number: UploadNumber, staged: &mut StagedKeys) -> bool {
        if staged.shared.contains(&key) {
            return false;
        }
        match self.owners.claim(key, number) {
            None => true,
            Some(owner) if owner == number => false,
            Some(owner) if self.staged.contains_key(&owner) || self.publishers.contains_key(&owner) => {
                staged.shared.insert(key)
            }
            Some(_) => {
                self.owners.remove(&key);
                self.owners.claim(key, number);
                true
            }
        }
    }

    fn remove(&mut self, key: &KeyDigest, number: UploadNumber, staged: &mut StagedKeys) {
        if !staged.shared.remove(key) && self.owners.get(key) == Some(number) {
            self.owners.remove(key);
        }
    }

    /// Drops the keys that `worker` has staged.
    pub(super) fn unstage(&mut self, worker: &WorkerName) {
        self.dropped_keys += self.take(worker).map_or(0, |(_, staged)| staged.keys);
    }

    fn take(&mut self, worker: &WorkerName) -> Option<(UploadNumber, StagedKeys)> {
        self.staged.remove_entry(&self.staging.remove(worker)?)
    }

    fn staged_by(&self, worker: &WorkerName) -> Option<&StagedKeys> {
        self.staged.get(self.staging.get(worker)?)
    }

    /// The digest of the chunks that `worker` has staged.
    pub(super) fn chunks_digest(&self, worker: &WorkerName) -> Digest {
        Digest(chunks_digest_of_hashes(self.staged_by(worker).into_iter().flat_map(|staged| staged.hashes.clone())))
    }

    fn publisher(&self, key: &KeyDigest) -> Option<&WorkerName> {
        self.publishers.get(&self.owners.get(key)?)
    }

    /// How many of the keys that `worker` has staged are published already.
    pub(super) fn repeated(&self, worker: &WorkerName) -> u64 {
        let shared = self.staged_by(worker).into_iter().flat_map(|staged| &staged.shared);
        shared.filter(|key| self.publisher(key).is_some()).count() as u64
    }

    /// A worker that has published this key.
    pub(super) fn publisher_of(&self, key: &[u8]) -> Option<&WorkerName> {
        self.publisher(&self.hash.digest(key))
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
    use super::*;

    fn worker(name: &str) -> WorkerName {
        name.parse().expect("a worker name")
    }

    fn stage(index: &mut KeyIndex, name: &str, starts_over: bool, keys: &[&'static str]) -> Result<(), UserKey> {
        let pairs: Vec<_> = keys.iter().map(|key| (key.as_bytes(), &b"v"[..])).collect();
        index.stage(&worker(name), starts_over, keys.concat().as_bytes(), &pairs)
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
            index.stage(&worker("w"), false, &[], &pairs).expect("stages");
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
    fn only_published_keys_have_a_publisher() {
        let mut index = KeyIndex::default();
        stage(&mut index, "first", true, &["x", "y", "z"]).expect("stages");
        stage(&mut index, "second", true, &["a", "z", "y"]).expect("staged keys claim nothing");
        assert_eq!((index.repeated(&worker("second")), index.publisher_of(b"z")), (0, None));
        index.publish(&worker("first"));
        assert_eq!((index.repeated(&worker("second")), index.publisher_of(b"z")), (2, Some(&worker("first"))));
    }

    #[test]
    fn an_index_is_wasteful_once_most_of_its_keys_were_dropped() {
        let mut index = KeyIndex::default();
        stage(&mut index, "w", true, &["a", "b"]).expect("stages");
        stage(&mut index, "w", true, &["c", "d"]).expect("stages");
        assert!(!index.is_wasteful());
        stage(&mut index, "w", true, &["a", "b"]).expect("dropped keys belong to nobody");
        assert!(index.is_wasteful());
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
        assert_eq!((index.repeated(&worker("third")), index.publisher_of(b"a")), (1, Some(&worker("second"))));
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
