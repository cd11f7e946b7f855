//! What a server knows of a round whose files it has, whether or not its table is in memory.

use std::{
    num::NonZeroUsize,
    ops::{Range, RangeInclusive},
};

use bytes::Bytes;
use silhouette_pir::{Plan, okvs};

use crate::{
    error::ApiError,
    ids::{Digest, RoundUid},
    state::{EncodingOutcome, loading_bytes, served_bytes},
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

/// Checks that a file has the agreed digest.
pub(super) fn check_digest(file: &'static str, found: Digest, agreed: Digest) -> Result<(), MismatchError> {
    if found == agreed { Ok(()) } else { Err(MismatchError::Digest { file, found, agreed }) }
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

/// Digests of a round's two files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileDigests {
    pub(crate) encoding: Digest,
    pub(crate) hint: Digest,
}

impl FileDigests {
    /// Returns the files of an outcome, unless it failed.
    pub(super) fn of(outcome: EncodingOutcome) -> Option<Self> {
        match outcome {
            EncodingOutcome::Encoded { encoding, hint, .. } => Some(Self { encoding, hint }),
            EncodingOutcome::Failed => None,
        }
    }

    pub(crate) fn of_file(self, file: RoundFile) -> Digest {
        match file {
            RoundFile::Encoding => self.encoding,
            RoundFile::Hint => self.hint,
        }
    }

    pub(super) fn digests(self) -> [Digest; 2] {
        [self.encoding, self.hint]
    }
}

/// What kind of encoding a round has.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Format {
    /// A table that answers queries.
    Table(Plan),
    /// The sorted pairs, in at most this many bytes.
    Plain(u64),
    /// The [sorted](okvs::sorted) equations of a table, which are solved at its first query.
    Sorted(Plan),
}

impl Format {
    /// The sizes that a file may have. The hint of a plain or sorted round is empty, and is not stored.
    pub(super) fn sizes(&self, file: RoundFile) -> RangeInclusive<u64> {
        match (self, file) {
            (Self::Table(plan), RoundFile::Encoding) => plan.encoding_bytes()..=plan.encoding_bytes(),
            (Self::Table(plan), RoundFile::Hint) => plan.hint_bytes()..=plan.hint_bytes(),
            (Self::Plain(bytes), RoundFile::Encoding) => 0..=*bytes,
            (Self::Sorted(plan), RoundFile::Encoding) => {
                let bytes = okvs::sorted::file_bytes(plan.shape());
                bytes..=bytes
            }
            (Self::Plain(_) | Self::Sorted(_), RoundFile::Hint) => 0..=0,
        }
    }

    /// The greatest size of both files together.
    pub(super) fn max_bytes(&self) -> u64 {
        self.sizes(RoundFile::Encoding).end() + self.sizes(RoundFile::Hint).end()
    }
}

/// What clients need to know about a table to query it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TableShape {
    /// The dimensions and noise parameters.
    pub(crate) plan: Plan,
    /// What locates and decrypts keys: shape, seed and attempt.
    pub(crate) parameters: okvs::Parameters,
}

/// A Ready round whose files a server has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HeldRound {
    pub(crate) uid: RoundUid,
    pub(crate) files: FileDigests,
    pub(crate) encoding_bytes: u64,
    /// `None` if the round is plain or sorted.
    pub(crate) table: Option<TableShape>,
    /// The plan of a sorted round. Its file is only for other members: clients get its records, or its solution.
    pub(crate) sorted: Option<Plan>,
}

impl HeldRound {
    /// Describes a round by the `start` of its encoding's file, which has `encoding_bytes`.
    pub(super) fn of_file(
        uid: RoundUid,
        format: &Format,
        files: FileDigests,
        (start, encoding_bytes): (&[u8], u64),
    ) -> Result<Self, MismatchError> {
        let (table, sorted) = match *format {
            Format::Table(plan) => {
                (Some(TableShape { plan, parameters: okvs::Encoding::file_parameters(start, encoding_bytes)? }), None)
            }
            Format::Plain(_) => (None, None),
            Format::Sorted(plan) => (None, Some(plan)),
        };
        let has_shape = table.is_none_or(|table| table.parameters.shape() == table.plan.shape());
        if !has_shape || !format.sizes(RoundFile::Encoding).contains(&encoding_bytes) {
            return Err(MismatchError::Shape);
        }
        Ok(Self { uid, files, encoding_bytes, table, sorted })
    }

    pub(super) fn format(&self) -> Format {
        let planned = self.table.map(|table| Format::Table(table.plan)).or(self.sorted.map(Format::Sorted));
        planned.unwrap_or(Format::Plain(self.encoding_bytes))
    }

    pub(super) fn file_bytes(&self, file: RoundFile) -> u64 {
        *self.format().sizes(file).end()
    }

    /// The memory that it takes once it is loaded.
    pub(super) fn loaded_bytes(&self) -> u64 {
        self.table.map_or(self.encoding_bytes, |table| served_bytes(&table.plan))
    }

    /// The memory that it takes while it is being loaded.
    pub(super) fn loading_bytes(&self, threads: NonZeroUsize) -> u64 {
        self.table.map_or(self.encoding_bytes, |table| loading_bytes(&table.plan, threads.get() as u32))
    }

    /// Divides the rest of a file from `offset` on into parts of `part_bytes`.
    pub(super) fn ranges(
        &self,
        file: RoundFile,
        offset: u64,
        part_bytes: usize,
    ) -> Result<impl Iterator<Item = Range<usize>> + Send + use<>, ApiError> {
        let total = self.file_bytes(file);
        if offset > total {
            return Err(ApiError::OffsetOutOfRange { offset, total });
        }
        let end = total as usize;
        Ok((offset as usize..end)
            .step_by(part_bytes)
            .map(move |start| start..end.min(start.saturating_add(part_bytes))))
    }
}
