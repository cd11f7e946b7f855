//! The protocol of a publication stream: what may come next, and which chunks are durable. Pure.

use crate::{client_api::validate::Commit, error::ApiError, state::Rejection};

/// A shorter chunk is tiny. HTTP/2 libraries take a flood of such frames for an attack, and close its connection.
const TINY_CHUNK_BYTES: usize = 256;
/// The most tiny chunks in a row. `rounds.proto` states both numbers.
const MAX_TINY_CHUNKS: u32 = 1_000;

/// The state of one stream after its header.
#[derive(Debug)]
pub(crate) struct UploadState {
    /// The next expected chunk.
    next: u64,
    /// All chunks before this one are applied.
    durable: u64,
    /// How many of the latest chunks were all tiny.
    tiny_chunks: u32,
    /// Set once nothing more is read: what is left to do when all chunks are applied.
    end: Option<StreamEnd>,
}

/// How a stream ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StreamEnd {
    /// With a commit that has to be carried out.
    Commit(Commit),
    /// Before its commit.
    CutShort,
    /// Nothing is left to do.
    Over,
}

/// How a chunk relates to those that came before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// It is the next expected chunk.
    Next,
    /// It was sent before and is applied.
    Durable,
    /// It was sent before and is about to be applied, which will be reported then.
    InFlight,
}

impl UploadState {
    /// A stream that continues at chunk `next`.
    pub(crate) const fn resume(next: u64) -> Self {
        Self { next, durable: next, tiny_chunks: 0, end: None }
    }

    /// The next expected chunk.
    pub(crate) const fn next(&self) -> u64 {
        self.next
    }

    /// All chunks before this one are applied.
    pub(crate) const fn durable(&self) -> u64 {
        self.durable
    }

    /// Whether to read more.
    pub(crate) const fn is_open(&self) -> bool {
        self.end.is_none()
    }

    /// Notes the length of a chunk, and refuses a stream of tiny ones.
    pub(crate) const fn check_length(&mut self, bytes: usize) -> Result<(), ApiError> {
        self.tiny_chunks = if bytes < TINY_CHUNK_BYTES { self.tiny_chunks + 1 } else { 0 };
        if self.tiny_chunks > MAX_TINY_CHUNKS {
            let why =
                "it has more than 1,000 chunks in a row below 256 bytes; put about 256 KiB of pairs into each chunk";
            return Err(ApiError::StreamMalformed { why });
        }
        Ok(())
    }

    /// Accepts a chunk, unless an earlier one is missing.
    pub(crate) fn chunk(&mut self, sequence: u64) -> Result<Arrival, ApiError> {
        match sequence {
            _ if sequence < self.durable => Ok(Arrival::Durable),
            _ if sequence < self.next => Ok(Arrival::InFlight),
            _ if sequence > self.next => Err(Rejection::ChunkGap { next_sequence: self.next }.into()),
            _ => {
                self.next = self.next.saturating_add(1);
                Ok(Arrival::Next)
            }
        }
    }

    /// Records that all chunks before `next_sequence` are applied. Returns whether this was not known yet.
    pub(crate) fn applied(&mut self, next_sequence: u64) -> bool {
        let has_advanced = next_sequence > self.durable;
        self.durable = self.durable.max(next_sequence);
        self.next = self.next.max(self.durable);
        has_advanced
    }

    /// Ends the stream with a commit.
    pub(crate) fn commit(&mut self, commit: Commit) {
        self.end = Some(StreamEnd::Commit(commit));
    }

    /// Ends the stream without a commit.
    pub(crate) fn cut_short(&mut self) {
        self.end = Some(StreamEnd::CutShort);
    }

    /// The commit with which the stream ends, until that is taken.
    pub(crate) const fn pending_commit(&self) -> Option<&Commit> {
        match &self.end {
            Some(StreamEnd::Commit(commit)) => Some(commit),
            _ => None,
        }
    }

    /// What is left to do at the end: `None` while the stream is open, and [`StreamEnd::Over`] after the first time.
    pub(crate) fn take_end(&mut self) -> Option<StreamEnd> {
        self.end.as_mut().map(|end| std::mem::replace(end, StreamEnd::Over))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Digest;

    fn commit() -> Commit {
        Commit { chunks: 2, pairs: 3, digest: Some(Digest([1; 32])), chunks_digest: None }
    }

    #[test]
    fn chunks_come_in_sequence_and_become_durable() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Next));
        assert_eq!(upload_state.chunk(1), Ok(Arrival::Next));
        assert_eq!((upload_state.next(), upload_state.durable()), (2, 0));
        assert!(upload_state.applied(1));
        assert!(upload_state.applied(2));
        assert_eq!((upload_state.next(), upload_state.durable()), (2, 2));
    }

    #[test]
    fn only_tiny_chunks_in_a_row_are_refused() {
        let mut upload_state = UploadState::resume(0);
        let lengths = [&[255; 1_000][..], &[256], &[255; 1_000]].concat();
        assert_eq!(lengths.into_iter().try_for_each(|bytes| upload_state.check_length(bytes)), Ok(()));
        assert!(upload_state.check_length(255).is_err());
    }

    #[test]
    fn a_chunk_sent_twice_is_acknowledged_and_not_taken_again() {
        let mut upload_state = UploadState::resume(3);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Durable));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Next));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::InFlight));
        upload_state.applied(4);
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Durable));
        assert_eq!(upload_state.next(), 4);
    }

    #[test]
    fn a_missing_chunk_is_named() {
        let mut upload_state = UploadState::resume(3);
        let gap = |next_sequence| Err(Rejection::ChunkGap { next_sequence }.into());
        assert_eq!(upload_state.chunk(5), gap(3));
        assert_eq!(upload_state.chunk(u64::MAX), gap(3));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Next), "it can still come");
    }

    #[test]
    fn another_stream_of_the_same_upload_may_be_ahead() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Next));
        assert!(upload_state.applied(5));
        assert_eq!((upload_state.next(), upload_state.durable()), (5, 5));
        assert_eq!(upload_state.chunk(1), Ok(Arrival::Durable));
        assert!(!upload_state.applied(2));
        assert_eq!(upload_state.durable(), 5);
    }

    #[test]
    fn a_stream_ends_once() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.take_end(), None);
        assert!(upload_state.is_open());
        upload_state.commit(commit());
        assert!(!upload_state.is_open(), "nothing is read after a commit");
        assert_eq!(upload_state.take_end(), Some(StreamEnd::Commit(commit())));
        assert_eq!(upload_state.take_end(), Some(StreamEnd::Over));
    }

    #[test]
    fn a_stream_that_ends_before_its_commit_is_cut_short() {
        let mut upload_state = UploadState::resume(0);
        upload_state.cut_short();
        assert_eq!(upload_state.take_end(), Some(StreamEnd::CutShort));
        assert_eq!(upload_state.take_end(), Some(StreamEnd::Over));
    }
}
