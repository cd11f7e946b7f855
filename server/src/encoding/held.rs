//! A round's encoding in memory, which answers queries and downloads.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
    ops::{Range, RangeInclusive},
    panic::resume_unwind,
    sync::{Arc, OnceLock},
    thread,
};

use bytes::Bytes;
use parking_lot::RwLock;
use silhouette_pir::{Database, Plan, PlanError, hint_digest, okvs};
use tokio::sync::watch;

use crate::{
    error::ApiError,
    ids::{Digest, RoundUid},
};

/// Why files do not match a round.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MismatchError {
    /// The file is not an encoding.
    #[error("encoding file: {0}")]
    Format(#[from] okvs::FormatError),
    /// The encoding's shape differs from the round's plan.
    #[error("the shape of the encoding does not match the round")]
    Shape,
    /// Queries for this encoding would decrypt wrongly too often.
    #[error("the noise of the encoding exceeds the round's bound")]
    Noise,
    /// The file's digest differs from the one that the members agreed on.
    #[error("the {file} has digest {found} instead of {agreed}")]
    Digest {
        file: &'static str,
        found: Digest,
        /// Digest that the file should have.
        agreed: Digest,
    },
}

/// The files of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RoundFile {
    Encoding,
    Hint,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FilePart {
    pub(crate) bytes: Bytes,
    /// Size of the whole file.
    pub(crate) total_bytes: u64,
}

/// What kind of encoding a round has.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Format {
    /// A table that answers queries.
    Table(Plan),
    /// The sorted pairs, in at most this many bytes.
    Plain(u64),
}

impl Format {
    /// The sizes that a file may have. The hint of a plain round is empty, and is not stored.
    pub(super) fn sizes(&self, file: RoundFile) -> RangeInclusive<u64> {
        match (self, file) {
            (Self::Table(plan), RoundFile::Encoding) => plan.encoding_bytes()..=plan.encoding_bytes(),
            (Self::Table(plan), RoundFile::Hint) => plan.hint_bytes()..=plan.hint_bytes(),
            (Self::Plain(bytes), RoundFile::Encoding) => 0..=*bytes,
            (Self::Plain(_), RoundFile::Hint) => 0..=0,
        }
    }
}

/// An encoding as a matrix, which has the same bytes as the encoding's file in another order.
pub(crate) struct Table {
    /// The dimensions and noise parameters.
    pub(crate) plan: Plan,
    /// What clients need to locate and decrypt keys: shape, seed and attempt.
    pub(crate) parameters: okvs::Parameters,
    pub(crate) database: Database,
}

enum Content {
    Table(Box<Table>),
    /// The encoding's file.
    Plain(Bytes),
}

/// A Ready round in memory.
pub struct HeldRound {
    uid: RoundUid,
    content: Content,
    encoding_digest: Digest,
    hint: Bytes,
    hint_digest: Digest,
    /// Digest of the content as laid out in memory; it is neither stored nor agreed on among members.
    content_digest: OnceLock<Digest>,
}

impl HeldRound {
    /// Lays out a finished encoding, and computes its hint on up to `threads` threads.
    pub(super) fn make(
        uid: RoundUid,
        plan: &Plan,
        encoding: &okvs::Encoding,
        threads: NonZeroUsize,
    ) -> Result<Self, MismatchError> {
        Self::lay_out(uid, plan, (encoding, None), None, threads)
    }

    /// Holds the encoding of a plain round.
    pub(super) fn plain(uid: RoundUid, encoding_file: Bytes) -> Self {
        Self {
            uid,
            encoding_digest: Digest(*okvs::file_hasher().update(&encoding_file).finalize().as_bytes()),
            content: Content::Plain(encoding_file),
            hint: Bytes::new(),
            hint_digest: Digest(hint_digest(&[])),
            content_digest: OnceLock::new(),
        }
    }

    /// Reads the two files, which must have these digests. If the hint is missing, computes it on up to `threads`
    /// threads.
    pub(crate) fn read(
        uid: RoundUid,
        format: &Format,
        (encoding_file, encoding_digest): (Bytes, Digest),
        (hint_file, agreed_hint): (Option<Bytes>, Digest),
        threads: NonZeroUsize,
    ) -> Result<Self, MismatchError> {
        let round = match format {
            Format::Plain(_) => Self::plain(uid, encoding_file),
            Format::Table(plan) => {
                // The budget has no room for a copy: the allocator would still hold the file while the matrix is filled.
                let encoding = okvs::Encoding::from_vec(encoding_file.into())?;
                Self::lay_out(uid, plan, (&encoding, Some(encoding_digest)), hint_file, threads)?
            }
        };
        check("encoding", round.encoding_digest, encoding_digest)?;
        check("hint", round.hint_digest, agreed_hint)?;
        round.content_digest();
        Ok(round)
    }

    fn lay_out(
        uid: RoundUid,
        plan: &Plan,
        (encoding, agreed): (&okvs::Encoding, Option<Digest>),
        hint: Option<Bytes>,
        threads: NonZeroUsize,
    ) -> Result<Self, MismatchError> {
        // Computing the digest takes as long as laying out the matrix, so each has its own thread.
        let (encoding_digest, database) = thread::scope(|scope| {
            if threads == NonZeroUsize::MIN {
                return (Digest(encoding.digest()), Database::new(plan, encoding, threads));
            }
            let digesting = scope.spawn(|| Digest(encoding.digest()));
            let database = Database::new(plan, encoding, threads);
            (digesting.join().unwrap_or_else(|panic| resume_unwind(panic)), database)
        });
        check("encoding", encoding_digest, agreed.unwrap_or(encoding_digest))?;
        let database = database.map_err(|error| match error {
            PlanError::Noise { .. } => MismatchError::Noise,
            _ => MismatchError::Shape,
        })?;
        let hint = hint.unwrap_or_else(|| database.hint(threads).to_bytes().into());
        Ok(Self {
            uid,
            content: Content::Table(Box::new(Table { plan: *plan, parameters: *encoding.parameters(), database })),
            encoding_digest,
            hint_digest: Digest(hint_digest(&hint)),
            hint,
            content_digest: OnceLock::new(),
        })
    }

    pub fn uid(&self) -> RoundUid {
        self.uid
    }

    /// Returns what answers queries; `None` if the round is plain.
    pub(crate) fn table(&self) -> Option<&Table> {
        match &self.content {
            Content::Table(table) => Some(table),
            Content::Plain(_) => None,
        }
    }

    /// Returns the matrix or the plain encoding, as it is in memory.
    pub(crate) fn content(&self) -> &[u8] {
        match &self.content {
            Content::Table(table) => table.database.cells(),
            Content::Plain(file) => file,
        }
    }

    pub fn encoding_digest(&self) -> Digest {
        self.encoding_digest
    }

    pub fn hint_digest(&self) -> Digest {
        self.hint_digest
    }

    /// Returns the content of the encoding's file.
    pub fn encoding(&self) -> Bytes {
        self.encoding_part(0..self.encoding_bytes())
    }

    /// Returns the size of the encoding's file in bytes.
    pub fn encoding_bytes(&self) -> usize {
        self.table().map_or(self.content().len(), |table| table.plan.encoding_bytes() as usize)
    }

    /// Returns a part of the encoding's file. A table's is rebuilt from the matrix.
    pub fn encoding_part(&self, range: Range<usize>) -> Bytes {
        let table = match &self.content {
            Content::Plain(file) => return file.slice(range),
            Content::Table(table) => table,
        };
        let header = okvs::Encoding::file_header(&table.parameters);
        let behind = |end: usize| end.saturating_sub(header.len());
        let mut part = header[range.start.min(header.len())..range.end.min(header.len())].to_vec();
        part.extend(table.database.encoding_cells(behind(range.start)..behind(range.end)));
        part.into()
    }

    pub fn hint(&self) -> Bytes {
        self.hint.clone()
    }

    /// Returns the rest of a file from `offset` on, in parts of `part_bytes`.
    ///
    /// Each part is read only when it is requested, and is `None` once the round is no longer held. So a reader that is
    /// slow, or has stopped, keeps neither a copy of the whole file nor the memory of a round that is gone by then.
    pub(crate) fn parts(
        self: &Arc<Self>,
        file: RoundFile,
        offset: u64,
        part_bytes: usize,
    ) -> Result<impl Iterator<Item = Option<FilePart>> + Send + use<>, ApiError> {
        let total = match file {
            RoundFile::Encoding => self.encoding_bytes(),
            RoundFile::Hint => self.hint.len(),
        };
        let total_bytes = total as u64;
        let start = usize::try_from(offset).ok().filter(|start| *start <= total);
        let start = start.ok_or(ApiError::OffsetOutOfRange { offset, total: total_bytes })?;
        let held = Arc::downgrade(self);
        Ok((start..total).step_by(part_bytes).map(move |start| {
            let (held, range) = (held.upgrade()?, start..total.min(start.saturating_add(part_bytes)));
            let bytes = match file {
                RoundFile::Encoding => held.encoding_part(range),
                RoundFile::Hint => held.hint.slice(range),
            };
            Some(FilePart { bytes, total_bytes })
        }))
    }

    /// Whether the round was read from its files, or has been written to them.
    pub(super) fn is_stored(&self) -> bool {
        self.content_digest.get().is_some()
    }

    /// Returns the BLAKE3 digest of the content at the time of the first call: when the round was read, or once its
    /// files were written.
    pub(super) fn content_digest(&self) -> Digest {
        *self.content_digest.get_or_init(|| Digest(*blake3::hash(self.content()).as_bytes()))
    }

    /// Takes the digests of hint and content from other rounds, as if the data had changed since it was loaded.
    #[cfg(test)]
    pub(super) fn with_digests_of(self, hint: &Self, content: &Self) -> Self {
        Self { hint_digest: hint.hint_digest, content_digest: content.content_digest().into(), ..self }
    }
}

/// Checks that a file has the agreed digest.
fn check(file: &'static str, found: Digest, agreed: Digest) -> Result<(), MismatchError> {
    if found == agreed { Ok(()) } else { Err(MismatchError::Digest { file, found, agreed }) }
}

/// The rounds that this member holds. Only the reconciler changes them.
#[derive(Default)]
pub(super) struct EncodingRegistry {
    rounds: RwLock<BTreeMap<RoundUid, Arc<HeldRound>>>,
    held: watch::Sender<Arc<BTreeSet<RoundUid>>>,
    /// The rounds that were encoded here, and that will be held as soon as the reconciler finds them Ready.
    encoded: RwLock<BTreeSet<RoundUid>>,
}

impl EncodingRegistry {
    /// Returns a round, if it is held.
    pub(super) fn get(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        self.rounds.read().get(&uid).cloned()
    }

    /// Watches which rounds are held.
    pub(super) fn watch(&self) -> watch::Receiver<Arc<BTreeSet<RoundUid>>> {
        self.held.subscribe()
    }

    pub(super) fn is_about_to_hold(&self, uid: RoundUid) -> bool {
        self.encoded.read().contains(&uid)
    }

    pub(super) fn set_encoded(&self, rounds: BTreeSet<RoundUid>) {
        *self.encoded.write() = rounds;
    }

    pub(super) fn put(&self, round: Arc<HeldRound>) {
        let uid = round.uid();
        self.rounds.write().insert(uid, round);
        self.held.send_if_modified(|held| Arc::make_mut(held).insert(uid));
    }

    /// Drops a round, if it is held.
    pub(super) fn remove(&self, uid: RoundUid) {
        // Its memory is freed after the lock.
        let removed = self.rounds.write().remove(&uid);
        self.held.send_if_modified(|held| removed.is_some() && Arc::make_mut(held).remove(&uid));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::fixture::round;

    fn rest(round: &Arc<HeldRound>, file: RoundFile, offset: u64, part_bytes: usize) -> Result<Vec<Bytes>, ApiError> {
        let parts = round.parts(file, offset, part_bytes)?;
        Ok(parts.map(|part| part.expect("the round is held").bytes).collect())
    }

    #[test]
    fn parts_add_up_to_the_file_from_the_offset() {
        let round = Arc::new(round(1));
        for (file, whole) in [(RoundFile::Encoding, round.encoding()), (RoundFile::Hint, round.hint())] {
            let total = whole.len() as u64;
            for (offset, part_bytes) in [(0, 1000), (3, 4096), (total - 1, usize::MAX), (total, 1000)] {
                let parts = rest(&round, file, offset, part_bytes).expect("parts");
                assert_eq!(parts.concat(), whole[offset as usize..]);
                assert!(parts.iter().rev().skip(1).all(|part| part.len() == part_bytes));
            }
            for offset in [total + 1, u64::MAX] {
                assert_eq!(rest(&round, file, offset, 1000), Err(ApiError::OffsetOutOfRange { offset, total }));
            }
            assert!(
                round
                    .parts(file, 5, 1000)
                    .expect("parts")
                    .all(|part| part.is_some_and(|part| part.total_bytes == total))
            );
        }
    }

    #[test]
    fn a_round_that_is_gone_is_not_kept_for_its_readers() {
        let round = Arc::new(round(1));
        let mut parts = round.parts(RoundFile::Hint, 0, 4).expect("parts");
        let first = FilePart { bytes: round.hint().slice(..4), total_bytes: round.hint().len() as u64 };
        assert_eq!(parts.next(), Some(Some(first)));
        drop(round);
        assert_eq!(parts.next(), Some(None));
    }
}
