//! Splits a publication into chunks.

use std::sync::OnceLock;

use bytes::Bytes;
use silhouette_proto::{
    ChunkWriter, charged_bytes, chunks_digest, content_digest_of_chunks,
    v1::{EncodedChunk, PublishCommit},
};

/// Maximum number of bytes that a pair takes on the wire in addition to its key and value.
const PAIR_OVERHEAD_BYTES: usize = 16;

/// A complete publication. It is kept until it is committed, because a cluster that has dropped the upload as abandoned
/// asks for it again from the start.
pub(crate) struct Chunks {
    /// Each an encoded `PublishChunk`.
    parts: Vec<Bytes>,
    /// Total bytes of keys and values before each chunk, then of all chunks.
    bytes_before: Vec<u64>,
    /// Without the content digest.
    commit: PublishCommit,
    /// It takes thirty times as long as the digest of the chunks, so it is computed only when a stream needs it.
    content_digest: OnceLock<Bytes>,
}

impl Chunks {
    /// Splits pairs into chunks of about `chunk_bytes`. A longer pair gets its own chunk.
    pub(crate) fn of<K, V>(pairs: impl IntoIterator<Item = (K, V)>, chunk_bytes: usize) -> Self
    where
        K: Into<Vec<u8>>,
        V: Into<Vec<u8>>,
    {
        let mut count = 0;
        let mut chunks = Vec::new();
        let mut bytes_before = vec![0];
        let (mut chunk, mut room, mut bytes) = (None::<ChunkWriter>, chunk_bytes, 0);
        for (key, value) in pairs {
            let (key, value): (Vec<u8>, Vec<u8>) = (key.into(), value.into());
            let size = key.len() + value.len() + PAIR_OVERHEAD_BYTES;
            if let Some(full) = chunk.take_if(|_| size > room) {
                chunks.push(Bytes::from(full.finish()));
                bytes_before.push(bytes);
                room = chunk_bytes;
            }
            room = room.saturating_sub(size);
            bytes += (key.len() + value.len()) as u64;
            count += 1;
            chunk.get_or_insert_with(|| ChunkWriter::new(chunks.len() as u64)).push(&key, &value);
        }
        if let Some(last) = chunk {
            chunks.push(last.finish().into());
            bytes_before.push(bytes);
        }
        let commit = PublishCommit {
            chunks: chunks.len() as u64,
            pairs: count,
            digest: Bytes::new(),
            chunks_digest: chunks_digest(&chunks).to_vec().into(),
        };
        Self { parts: chunks, bytes_before, commit, content_digest: OnceLock::new() }
    }

    /// The number of chunks.
    pub(super) fn len(&self) -> u64 {
        self.parts.len() as u64
    }

    /// A chunk. Its bytes are shared, not copied.
    pub(super) fn encoded(&self, sequence: u64) -> Option<EncodedChunk> {
        Some(EncodedChunk { sequence, chunk: self.parts.get(usize::try_from(sequence).ok()?)?.clone() })
    }

    /// Total bytes of keys and values in the first `sequence` chunks.
    pub(super) fn bytes_before(&self, sequence: u64) -> u64 {
        let all = self.bytes_before.last().copied().unwrap_or_default();
        self.bytes_before.get(usize::try_from(sequence).unwrap_or(usize::MAX)).copied().unwrap_or(all)
    }

    /// Total bytes of keys and values.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes_before(self.len())
    }

    /// The number of pairs.
    pub(crate) const fn pairs(&self) -> u64 {
        self.commit.pairs
    }

    /// How much the publication counts towards the limit on the bytes of a round.
    pub(crate) fn charged_bytes(&self) -> u64 {
        charged_bytes(self.len(), self.parts.iter().map(|chunk| chunk.len() as u64).sum(), self.pairs())
    }

    /// The digest of the encoded chunks, which is all that a batch needs.
    pub(super) fn chunks_digest(&self) -> Bytes {
        self.commit.chunks_digest.clone()
    }

    /// The message that completes the publication. The first call takes a third of a second for a million pairs.
    pub(super) fn commit(&self) -> PublishCommit {
        let digest = self.content_digest.get_or_init(|| content_digest_of_chunks(&self.parts).to_vec().into());
        PublishCommit { digest: digest.clone(), ..self.commit.clone() }
    }
}

#[cfg(test)]
mod tests {
    use silhouette_proto::chunk_pairs;

    use super::*;

    fn pairs(count: u32) -> Vec<(Vec<u8>, Vec<u8>)> {
        (0..count).map(|n| (n.to_le_bytes().to_vec(), vec![7; 4])).collect()
    }

    #[test]
    fn every_pair_is_in_one_chunk_and_in_order() {
        let chunks = Chunks::of(pairs(1_000), 10 * (8 + PAIR_OVERHEAD_BYTES));
        assert_eq!((chunks.len(), chunks.pairs()), (100, 1_000));
        let sent = chunks.parts.iter().flat_map(|chunk| chunk_pairs(chunk)).map(|pair| pair.expect("a pair"));
        assert_eq!(sent.map(|(key, value)| (key.to_vec(), value.to_vec())).collect::<Vec<_>>(), pairs(1_000));
        assert_eq!(chunks.encoded(100), None);
    }

    #[test]
    fn bytes_are_counted_up_to_each_chunk() {
        let chunks = Chunks::of(pairs(25), 10 * (8 + PAIR_OVERHEAD_BYTES));
        let counted: Vec<_> = (0..=4).map(|sequence| chunks.bytes_before(sequence)).collect();
        assert_eq!(counted, [0, 80, 160, 200, 200]);
    }

    #[test]
    fn a_pair_that_is_too_long_has_a_chunk_of_its_own() {
        let long = [("a", "1".to_owned()), ("b", "2".repeat(1_000)), ("c", "3".to_owned())];
        let sizes: Vec<_> = Chunks::of(long, 100).parts.iter().map(|chunk| chunk_pairs(chunk).count()).collect();
        assert_eq!(sizes, [1, 1, 1]);
    }

    #[test]
    fn the_digest_depends_on_neither_order_nor_chunking() {
        let mut reversed = pairs(50);
        reversed.reverse();
        assert_eq!(Chunks::of(pairs(50), 100).commit().digest, Chunks::of(reversed, 1_000).commit().digest);
        assert_ne!(Chunks::of(pairs(50), 100).commit().digest, Chunks::of(pairs(49), 100).commit().digest);
    }

    #[test]
    fn a_worker_may_publish_nothing() {
        let nothing = Chunks::of(Vec::<(Vec<u8>, Vec<u8>)>::new(), 100);
        assert_eq!((nothing.len(), nothing.pairs(), nothing.bytes_before(0)), (0, 0, 0));
        assert_eq!(nothing.commit().digest, silhouette_proto::content_digest(&mut [])[..]);
    }
}
