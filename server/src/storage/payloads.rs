//! Long chunks are encrypted and written once, for the log and the state together.
//!
//! The data of such a log entry, its *payload*, is stored among the chunks. The log's record refers to it, and so does
//! the chunk's key once the entry is applied. A payload is deleted when neither refers to it any more.

use std::collections::{BTreeSet, HashMap};

use parking_lot::Mutex;

use crate::{
    ids::{LogIndex, RoundUid, Term},
    state::ChunkKey,
};

/// For shorter entries, a further record costs more than a copy.
pub(super) const MIN_PAYLOAD_BYTES: usize = 16 << 10;

/// Where a payload is stored: `uid || index || term`, so that it lies among the chunks of its round. Ordered by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PayloadKey {
    pub(super) index: LogIndex,
    pub(super) term: Term,
    pub(super) uid: RoundUid,
}

impl PayloadKey {
    pub(super) fn to_bytes(self) -> Vec<u8> {
        [&self.uid.0[..], &self.index.0.to_be_bytes(), &self.term.0.to_be_bytes()].concat()
    }

    /// `None` for the key of a chunk and for an encrypted chunk, which are both longer.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let (uid, rest) = bytes.split_first_chunk()?;
        let (index, term) = rest.split_first_chunk()?;
        let (index, term) = (u64::from_be_bytes(*index), u64::from_be_bytes(term.try_into().ok()?));
        Some(Self { index: LogIndex(index), term: Term(term), uid: RoundUid(*uid) })
    }

    /// The lowest key with this index.
    fn first_at(index: u64) -> Self {
        Self { index: LogIndex(index), term: Term(0), uid: RoundUid([0; 16]) }
    }
}

/// What refers to each payload. It is known only once the state is loaded; until then no payload is deleted.
#[derive(Default)]
pub(super) struct Payloads {
    references: Mutex<References>,
}

#[derive(Default)]
pub(super) struct References {
    pub(super) of_chunks: HashMap<ChunkKey, PayloadKey>,
    /// Payloads that no chunk refers to. They are deleted with their log entries, or at the next compaction.
    pub(super) unclaimed: BTreeSet<PayloadKey>,
    /// Whether a damaged file may hide further payloads.
    pub(super) is_incomplete: bool,
}

impl Payloads {
    pub(super) fn reset(&self, references: References) {
        *self.references.lock() = references;
    }

    pub(super) fn are_all_known(&self) -> bool {
        !self.references.lock().is_incomplete
    }

    /// Records payloads that only the log refers to, if anything does.
    pub(super) fn add_unclaimed(&self, payloads: impl IntoIterator<Item = PayloadKey>) {
        self.references.lock().unclaimed.extend(payloads);
    }

    /// Lets a chunk refer to a payload; `false` if there is no such payload.
    pub(super) fn claim(&self, payload: PayloadKey, chunk: ChunkKey) -> bool {
        let mut references = self.references.lock();
        let exists = references.unclaimed.remove(&payload);
        references.of_chunks.extend(exists.then_some((chunk, payload)));
        exists
    }

    /// Forgets a chunk, and returns its payload. That must stay until the chunk's deletion is written.
    pub(super) fn release(&self, chunk: &ChunkKey) -> Option<PayloadKey> {
        self.references.lock().of_chunks.remove(chunk)
    }

    /// Takes the payloads that nothing needs once the log is compacted up to and including `index`.
    pub(super) fn take_through(&self, index: LogIndex) -> Vec<PayloadKey> {
        self.references.lock().unclaimed.extract_if(..PayloadKey::first_at(index.0 + 1), |_| true).collect()
    }

    /// Takes the payloads that nothing needs once the entries from `index` on are replaced.
    pub(super) fn take_from(&self, index: LogIndex) -> BTreeSet<PayloadKey> {
        self.references.lock().unclaimed.split_off(&PayloadKey::first_at(index.0))
    }
}
