//! `PublishBatch`: a small publication in a single message.

use futures::future::OptionFuture;
use prost::Message;
use silhouette_proto::{
    chunks_digest, content_digest, pair_digest,
    v1::{self, Pair, PublishChunk},
};

use super::{
    admission::{UploadMode, begin},
    publish::{append, check_published_meanwhile, commit_command, encoded, finish_commit},
};
use crate::{
    access::Caller,
    client_api::{
        random,
        validate::{Commit, Header},
    },
    error::ApiError,
    ids::{Digest, UploadId},
    node::Member,
};

/// Maximum size of the pairs in a batch, in bytes. Larger publications are streamed, in chunks that do not delay
/// others.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Size of a chunk's pairs in bytes, unless the cluster allows less: the same as for streamed chunks.
const CHUNK_BYTES: usize = 256 << 10;
/// Maximum number of bytes that a chunk's sequence number adds to its pairs.
const SEQUENCE_BYTES: usize = 16;

/// Publishes a batch as a separate upload.
pub(super) async fn publish(
    member: Member,
    caller: Caller,
    request: v1::PublishBatchRequest,
) -> Result<v1::PublishBatchResponse, ApiError> {
    let header = Header::of_batch(&request, UploadId(random()?))?;
    check_size(&request.pairs)?;
    let target = begin(&member, &caller, &header).await?;
    let digest = digest(&request.pairs);
    let pairs = request.pairs.len() as u64;
    let max_bytes = CHUNK_BYTES.min(target.limits.max_chunk_bytes as usize).saturating_sub(SEQUENCE_BYTES);
    let chunks = split(request.pairs, max_bytes);
    let chunks: Vec<_> = chunks.iter().map(encoded).collect();
    let chunks_digest = Some(Digest(chunks_digest(chunks.iter().map(|encoded| &encoded.chunk))));
    let commit =
        commit_command(&header, &target, &Commit { chunks: chunks.len() as u64, pairs, digest, chunks_digest });
    // All pairs are checked before any is proposed.
    let appends = chunks.into_iter().map(|chunk| append(&header, &target, chunk)).collect::<Result<Vec<_>, _>>()?;
    let mut mode = target.mode;
    for append in appends {
        if mode == UploadMode::Publishing
            && let Err(error) = member.propose(append).await
        {
            check_published_meanwhile(&member, &header, error).await?;
            mode = UploadMode::Published;
        }
    }
    let submitted = OptionFuture::from((mode == UploadMode::Publishing).then(|| member.consensus.submit(commit))).await;
    let v1::Published { already, unchecked } = finish_commit(&member, &header, submitted, digest).await?.into();
    Ok(v1::PublishBatchResponse { already, unchecked })
}

fn check_size(pairs: &[Pair]) -> Result<(), ApiError> {
    let bytes: usize = pairs.iter().map(framed_bytes).sum();
    if bytes <= MAX_BATCH_BYTES {
        return Ok(());
    }
    Err(ApiError::field(
        "pairs",
        format!("a batch may have at most {MAX_BATCH_BYTES} bytes of pairs; use PublishValues for more"),
    ))
}

/// Size of a pair within a message, in bytes.
fn framed_bytes(pair: &Pair) -> usize {
    let bytes = pair.encoded_len();
    1 + prost::length_delimiter_len(bytes) + bytes
}

/// The content digest of a publication of these pairs.
fn digest(pairs: &[Pair]) -> Digest {
    let mut digests: Vec<_> = pairs.iter().map(|pair| pair_digest(&pair.key, &pair.value)).collect();
    Digest(content_digest(&mut digests))
}

/// Splits pairs into chunks of at most `max_bytes` bytes; a longer pair gets its own chunk.
fn split(pairs: Vec<Pair>, max_bytes: usize) -> Vec<PublishChunk> {
    let mut chunks: Vec<PublishChunk> = Vec::new();
    let mut left = 0;
    for pair in pairs {
        let bytes = framed_bytes(&pair);
        match chunks.last_mut() {
            Some(chunk) if bytes <= left => {
                left -= bytes;
                chunk.pairs.push(pair);
            }
            _ => {
                left = max_bytes.saturating_sub(bytes);
                chunks.push(PublishChunk { sequence: chunks.len() as u64, pairs: vec![pair] });
            }
        }
    }
    chunks
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(lengths: impl IntoIterator<Item = usize>) -> Vec<Pair> {
        (0..)
            .zip(lengths)
            .map(|(n, length): (u32, _)| Pair { key: n.to_be_bytes().to_vec().into(), value: vec![7; length].into() })
            .collect()
    }

    #[test]
    fn every_pair_is_in_one_chunk_that_fits() {
        let all = pairs((0..1_000).map(|n| n % 50));
        let chunks = split(all.clone(), 500);
        assert!(chunks.len() > 10);
        for (sequence, chunk) in (0..).zip(&chunks) {
            assert_eq!(chunk.sequence, sequence);
            assert!(chunk.encoded_len() <= 500 + SEQUENCE_BYTES, "{} bytes", chunk.encoded_len());
        }
        let sent: Vec<Pair> = chunks.into_iter().flat_map(|chunk| chunk.pairs).collect();
        assert_eq!(sent, all);
    }

    #[test]
    fn a_pair_that_is_too_long_has_a_chunk_of_its_own() {
        let sizes: Vec<usize> = split(pairs([1, 1_000, 1]), 100).iter().map(|chunk| chunk.pairs.len()).collect();
        assert_eq!(sizes, [1, 1, 1]);
    }

    #[test]
    fn a_publication_may_be_empty() {
        assert_eq!(split(Vec::new(), 100), []);
        assert_eq!(digest(&[]), Digest(content_digest(&mut [])));
    }

    #[test]
    fn a_batch_is_as_large_as_the_protocol_says() {
        assert!(check_size(&pairs([MAX_BATCH_BYTES - 100])).is_ok());
        assert!(check_size(&pairs([MAX_BATCH_BYTES])).is_err());
        assert!(check_size(&pairs([600 << 10, 600 << 10])).is_err());
    }
}
