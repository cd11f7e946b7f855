//! Reads the stored chunks of an open round while an entry is applied, above all to rebuild its key index.
//!
//! An open round needs no memory: its chunks stay on disk, and its key index is only a cache of them.

use bytes::Bytes;
use parking_lot::{MappedMutexGuard, MutexGuard};
use silhouette_proto::chunk_pairs;

use super::{ChunkKey, Publication, RestoreError, Round, State, index::KeyIndex};
use crate::ids::RoundUid;

/// The chunks that earlier entries have stored. It remembers the first that is missing or damaged.
pub(super) struct ChunkReader<'a> {
    read: &'a mut dyn FnMut(&ChunkKey) -> Option<Bytes>,
    damage: Option<RestoreError>,
}

impl<'a> ChunkReader<'a> {
    pub(super) fn new(read: &'a mut dyn FnMut(&ChunkKey) -> Option<Bytes>) -> Self {
        Self { read, damage: None }
    }

    pub(super) fn read(&mut self, key: &ChunkKey) -> Option<Bytes> {
        let chunk = (self.read)(key);
        if chunk.is_none() {
            self.damage.get_or_insert(RestoreError::ChunkMissing { uid: key.uid(), sequence: key.sequence() });
        }
        chunk
    }

    pub(super) fn into_damage(self) -> Option<RestoreError> {
        self.damage
    }
}

impl Round {
    /// The key index of an open round. It is built first, if it was evicted.
    pub(super) fn index(&self, reader: &mut ChunkReader<'_>) -> MappedMutexGuard<'_, KeyIndex> {
        MutexGuard::map(self.index.lock(), |index| &mut **index.get_or_insert_with(|| self.build_index(reader)))
    }

    fn build_index(&self, reader: &mut ChunkReader<'_>) -> Box<KeyIndex> {
        let (uid, mut index) = (self.uid(), Box::<KeyIndex>::default());
        for (worker, publication) in &self.secret.publications {
            let (upload, chunks) = publication.chunks();
            for key in ChunkKey::all(uid, worker, upload, chunks) {
                let Some(chunk) = reader.read(&key) else { continue };
                let pairs = chunk_pairs(&chunk).collect::<Result<Vec<_>, _>>();
                if !pairs.is_ok_and(|pairs| index.stage(worker, false, &chunk, &pairs).is_ok()) {
                    reader.damage.get_or_insert(RestoreError::ChunkDamaged { uid, sequence: key.sequence() });
                }
            }
            if matches!(publication, Publication::Published(_)) {
                index.publish(worker);
            }
        }
        index
    }

    /// About how much memory its key index takes, once it is built. Calls wait by this, so it follows only the doublings of the
    /// pairs.
    pub fn expected_index_bytes(&self) -> u64 {
        KeyIndex::expected_bytes(self.totals.held_pairs.next_power_of_two())
    }
}

impl State {
    /// The memory that a round's key index takes; `None` if it has none now. Only for the thread that applies entries.
    pub fn index_bytes(&self, uid: RoundUid) -> Option<u64> {
        self.live_round(uid)?.index.lock().as_ref().map(|index| index.bytes())
    }

    /// Frees a round's key index. This must not come between the two steps of applying an entry.
    pub fn evict_index(&self, uid: RoundUid) {
        if let Some(round) = self.live_round(uid) {
            round.index.lock().take();
        }
    }
}
