//! A round's encoding in memory, which answers queries and downloads.

use std::{
    num::NonZeroUsize,
    ops::Range,
    panic::resume_unwind,
    sync::{Arc, OnceLock},
    thread,
};

use bytes::Bytes;
use silhouette_pir::{Database, Plan, PlanError, hint_digest, okvs};

use super::{
    held::{FileDigests, FilePart, Format, HeldRound, MismatchError, RoundFile, TableShape, check_digest},
    permit::Permit,
};
use crate::{
    error::ApiError,
    ids::{Digest, RoundUid},
};

/// An encoding as a matrix, which has the same bytes as the encoding's file in another order.
pub(crate) struct Table {
    pub(crate) shape: TableShape,
    pub(crate) database: Database,
}

enum Content {
    Table(Box<Table>),
    /// The encoding's file.
    Plain(Bytes),
    Sorted(Box<SortedTable>),
}

/// A sorted round, with the two forms in which clients get it. Each is served like a round of its own, under its own digests.
struct SortedTable {
    plan: Plan,
    file: Bytes,
    /// The beginning of the file, whose memory it shares.
    records: Arc<LoadedRound>,
    solution: Option<Arc<LoadedRound>>,
}

/// A Ready round in memory.
pub struct LoadedRound {
    uid: RoundUid,
    content: Content,
    encoding_digest: Digest,
    hint: Bytes,
    hint_digest: Digest,
    /// Digest of the content as laid out in memory; it is neither stored nor agreed on among members.
    content_digest: OnceLock<Digest>,
    /// From the time that it is cached, it counts towards the pool until its last query has ended.
    pub(super) permit: OnceLock<Permit>,
}

impl LoadedRound {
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
        let digest = okvs::file_hasher().update(&encoding_file).finalize();
        Self::without_hint(uid, Content::Plain(encoding_file), digest)
    }

    fn without_hint(uid: RoundUid, content: Content, encoding_digest: blake3::Hash) -> Self {
        Self {
            uid,
            encoding_digest: Digest(encoding_digest.into()),
            content,
            hint: Bytes::new(),
            hint_digest: Digest(hint_digest(&[])),
            content_digest: OnceLock::new(),
            permit: OnceLock::new(),
        }
    }

    /// Holds the file of a sorted round.
    pub(super) fn sorted(uid: RoundUid, plan: &Plan, file: Bytes) -> Result<Self, MismatchError> {
        if file.len() as u64 != okvs::sorted::file_bytes(plan.shape()) {
            return Err(MismatchError::Shape);
        }
        let (records, mut hasher) =
            (file.slice(..okvs::sorted::records_bytes(plan.shape()) as usize), okvs::file_hasher());
        let records_digest = hasher.update(&records).finalize();
        let digest = hasher.update(&file[records.len()..]).finalize();
        let records = Arc::new(Self::without_hint(uid, Content::Plain(records), records_digest));
        let table = SortedTable { plan: *plan, file, records, solution: None };
        Ok(Self::without_hint(uid, Content::Sorted(Box::new(table)), digest))
    }

    /// The same sorted round, with the table that was solved from it.
    pub(super) fn with_solution(mut self, solution: Arc<Self>) -> Self {
        if let Content::Sorted(sorted) = &mut self.content {
            sorted.solution = Some(solution);
        }
        self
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
            Format::Sorted(plan) => Self::sorted(uid, plan, encoding_file)?,
            Format::Table(plan) => {
                // The budget has no room for a copy: the allocator would still hold the file while the matrix is filled.
                let encoding = okvs::Encoding::from_vec(encoding_file.into())?;
                Self::lay_out(uid, plan, (&encoding, Some(encoding_digest)), hint_file, threads)?
            }
        };
        check_digest("encoding", round.encoding_digest, encoding_digest)?;
        check_digest("hint", round.hint_digest, agreed_hint)?;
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
        check_digest("encoding", encoding_digest, agreed.unwrap_or(encoding_digest))?;
        let database = database.map_err(|error| match error {
            PlanError::Noise { .. } => MismatchError::Noise,
            _ => MismatchError::Shape,
        })?;
        let hint = hint.unwrap_or_else(|| database.hint(threads).to_bytes().into());
        let shape = TableShape { plan: *plan, parameters: *encoding.parameters() };
        Ok(Self {
            uid,
            content: Content::Table(Box::new(Table { shape, database })),
            encoding_digest,
            hint_digest: Digest(hint_digest(&hint)),
            hint,
            content_digest: OnceLock::new(),
            permit: OnceLock::new(),
        })
    }

    pub fn uid(&self) -> RoundUid {
        self.uid
    }

    /// Describes its files.
    pub(crate) fn held(&self) -> HeldRound {
        HeldRound {
            uid: self.uid,
            files: self.files(),
            encoding_bytes: self.encoding_bytes() as u64,
            table: self.table().map(|table| table.shape),
            sorted: self.sorted_table().map(|sorted| sorted.plan),
        }
    }

    pub(super) fn files(&self) -> FileDigests {
        FileDigests { encoding: self.encoding_digest, hint: self.hint_digest }
    }

    /// The memory that it takes.
    pub(super) fn memory_bytes(&self) -> u64 {
        (self.content().len() + self.hint.len()) as u64 + self.solution().map_or(0, |solution| solution.memory_bytes())
    }

    /// Returns what answers queries; `None` if the round is plain or sorted.
    pub(crate) fn table(&self) -> Option<&Table> {
        match &self.content {
            Content::Table(table) => Some(table),
            Content::Plain(_) | Content::Sorted(_) => None,
        }
    }

    fn sorted_table(&self) -> Option<&SortedTable> {
        match &self.content {
            Content::Sorted(sorted) => Some(sorted),
            Content::Table(_) | Content::Plain(_) => None,
        }
    }

    /// The records of a sorted round.
    pub(crate) fn records(&self) -> Option<&Arc<Self>> {
        Some(&self.sorted_table()?.records)
    }

    /// The table of a sorted round, if it has been solved.
    pub(super) fn solution(&self) -> Option<&Arc<Self>> {
        self.sorted_table()?.solution.as_ref()
    }

    /// Returns the matrix, or else the encoding's file, as it is in memory.
    pub(crate) fn content(&self) -> &[u8] {
        match &self.content {
            Content::Table(table) => table.database.cells(),
            Content::Plain(file) => file,
            Content::Sorted(sorted) => &sorted.file,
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
        match &self.content {
            Content::Plain(file) => file.clone(),
            Content::Table(_) | Content::Sorted(_) => self.encoding_part(0..self.encoding_bytes()),
        }
    }

    /// Returns the size of the encoding's file in bytes.
    pub fn encoding_bytes(&self) -> usize {
        self.table().map_or(self.content().len(), |table| table.shape.plan.encoding_bytes() as usize)
    }

    /// Returns a part of the encoding's file. A table's is rebuilt from the matrix.
    pub fn encoding_part(&self, range: Range<usize>) -> Bytes {
        let Some(table) = self.table() else { return Bytes::copy_from_slice(&self.content()[range]) };
        let header = okvs::Encoding::file_header(&table.shape.parameters);
        let behind = |end: usize| end.saturating_sub(header.len());
        let mut part = header[range.start.min(header.len())..range.end.min(header.len())].to_vec();
        part.extend(table.database.encoding_cells(behind(range.start)..behind(range.end)));
        part.into()
    }

    pub fn hint(&self) -> Bytes {
        self.hint.clone()
    }

    /// Copies a part of a file, so that it does not keep the whole in memory.
    pub(super) fn part(&self, file: RoundFile, range: Range<usize>) -> Bytes {
        match file {
            RoundFile::Encoding => self.encoding_part(range),
            RoundFile::Hint => Bytes::copy_from_slice(&self.hint[range]),
        }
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
        let (held, loaded) = (self.held(), Arc::downgrade(self));
        let total_bytes = held.file_bytes(file);
        let ranges = held.ranges(file, offset, part_bytes)?;
        Ok(ranges.map(move |range| Some(FilePart { bytes: loaded.upgrade()?.part(file, range), total_bytes })))
    }

    /// Returns the digest of the content. That of a matrix dates from the first call: when the round was read, or once its files were
    /// written.
    pub(super) fn content_digest(&self) -> Digest {
        let digest_of_matrix = || Digest(*okvs::file_hasher().update(self.content()).finalize().as_bytes());
        *self.content_digest.get_or_init(|| self.table().map_or(self.encoding_digest, |_| digest_of_matrix()))
    }

    /// Takes the digests of hint and content from other rounds, as if the data had changed since it was loaded.
    #[cfg(test)]
    pub(super) fn with_digests_of(self, hint: &Self, content: &Self) -> Self {
        Self { hint_digest: hint.hint_digest, content_digest: content.content_digest().into(), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::fixture::round;

    fn rest(round: &Arc<LoadedRound>, file: RoundFile, offset: u64, part_bytes: usize) -> Result<Vec<Bytes>, ApiError> {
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
