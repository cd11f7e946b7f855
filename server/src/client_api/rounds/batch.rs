//! `PublishBatch`: a small publication in a single message.

use bytes::Bytes;
use futures::future::OptionFuture;
use prost::Message;
use silhouette_proto::{
    chunks_digest, content_digest_of_chunks,
    v1::{self, EncodedChunk, Pair, PublishChunk, encoded_batch::Round as BatchRound},
};

use super::{
    admission::{UploadMode, UploadTarget, begin},
    comparison::CommitOutcome,
    index_turns::BATCH_WAIT,
    publish::{append_command, check_chunk, check_published_meanwhile, commit_command, encoded, finish_commit, seeds},
    room::{ChunkSize, check_charge},
    start::{Confirmation, Starts},
};
use crate::{
    access::Caller,
    client_api::{
        random,
        validate::{self, Commit, Header},
    },
    error::ApiError,
    ids::{Digest, UploadId, WorkerName},
    node::Member,
    state::Command,
};

/// Maximum size of the pairs in a batch, in bytes. Larger publications are streamed, in chunks that do not delay
/// others.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Size of a chunk's pairs in bytes, unless the cluster allows less: the same as for streamed chunks.
const CHUNK_BYTES: usize = 256 << 10;
/// Maximum number of bytes that a chunk's sequence number adds to its pairs.
const SEQUENCE_BYTES: usize = 16;

/// Publishes a batch.
pub(super) async fn publish(
    member: Member,
    caller: Caller,
    mut request: v1::PublishBatchRequest,
    starts: &Starts,
) -> Result<v1::PublishBatchResponse, ApiError> {
    let (header, target, chunks) = if let Some(batch) = request.encoded.take() {
        let (worker, upload) = validate::encoded_batch(&request, &batch)?;
        let round = batch.round.ok_or_else(|| ApiError::field("encoded", "set round_uid or start"))?;
        let (header, target) = begin_in(&member, &caller, &round, (worker, upload, &request.note), starts).await?;
        (header, target, Vec::from_iter(Some(batch.chunk).filter(|chunk| !chunk.is_empty())))
    } else {
        let worker = validate::batch_of_pairs(&request)?;
        check_size(&request.pairs)?;
        let round = request.start.map_or_else(|| BatchRound::RoundUid(request.round_uid.clone()), BatchRound::Start);
        let (header, target) =
            begin_in(&member, &caller, &round, (worker, UploadId(random()?), &request.note), starts).await?;
        let max_bytes = CHUNK_BYTES.min(target.limits.max_chunk_bytes as usize).saturating_sub(SEQUENCE_BYTES);
        (header, target, split(request.pairs, max_bytes).iter().map(|chunk| encoded(chunk).chunk).collect())
    };
    let v1::Published { already, unchecked } = publish_chunks(&member, starts, &header, &target, &chunks).await?.into();
    let round_uid = if request.round_uid.is_empty() { header.uid.to_string() } else { String::new() };
    Ok(v1::PublishBatchResponse { already, unchecked, round_uid })
}

/// Finds or starts the round of a batch, and checks whether the caller may publish to it.
async fn begin_in(
    member: &Member,
    caller: &Caller,
    round: &BatchRound,
    (worker, upload, note): (WorkerName, UploadId, &Bytes),
    starts: &Starts,
) -> Result<(Header, UploadTarget), ApiError> {
    let begin_at = async |uid| {
        let header = Header { uid, worker: worker.clone(), upload, note: note.clone() };
        begin(member, caller, &header).await.map(|target| (header, target))
    };
    match round {
        BatchRound::RoundUid(uid) => begin_at(validate::uid(uid)?).await,
        BatchRound::Start(start) => {
            start.round_id.parse().iter().for_each(|id| caller.facts().round(id));
            let started = |confirmation| starts.start(member, caller, start, confirmation);
            match begin_at(started(Confirmation::ByPublication).await?).await {
                // The round has ended. A start from the confirmed state says what has become of its id.
                Err(ApiError::RoundNotFound { .. }) => begin_at(started(Confirmation::ByReadIndex).await?).await,
                begun => begun,
            }
        }
    }
}

/// Stages and commits all chunks of an upload; in one entry, if there is one chunk.
async fn publish_chunks(
    member: &Member,
    starts: &Starts,
    header: &Header,
    target: &UploadTarget,
    chunks: &[Bytes],
) -> Result<CommitOutcome, ApiError> {
    let numbered: Vec<_> =
        (0..).zip(chunks.iter().cloned()).map(|(sequence, chunk)| EncodedChunk { sequence, chunk }).collect();
    // All pairs are checked before any is proposed.
    let pairs = numbered.iter().map(|chunk| check_chunk(target, chunk)).sum::<Result<_, _>>()?;
    let adds_pairs = target.mode == UploadMode::Publishing && pairs > 0;
    let _turn = if adds_pairs { starts.index_turns.wait(member, header.uid, BATCH_WAIT).await } else { None };
    if adds_pairs {
        check_charge(member, header, &[ChunkSize::new(0, chunks, pairs)]).await?;
    }
    let chunks_digest = Some(Digest(chunks_digest(chunks)));
    let content = || Some(Digest(content_digest_of_chunks(chunks)));
    let digest = target.keeps_receipts.then(content).flatten();
    let propose = |command| starts.propose_pairs(member, header.uid, command);
    let mut mode = target.mode;
    let commit = if let [chunk] = chunks {
        let Header { uid, worker, upload, note } = header.clone();
        Command::Publish { uid, worker, upload, pairs: chunk.clone(), seeds: seeds(member)?, digest, note }
    } else {
        for chunk in numbered {
            if mode == UploadMode::Publishing
                && let Err(error) = propose(append_command(header, chunk)).await
            {
                check_published_meanwhile(member, header, error).await?;
                mode = UploadMode::Published;
            }
        }
        commit_command(member, header, &Commit { chunks: chunks.len() as u64, pairs, digest, chunks_digest })?
    };
    let applied = OptionFuture::from((mode == UploadMode::Publishing).then(|| propose(commit))).await;
    finish_commit(member, header, applied, chunks_digest, || digest.or_else(content)).await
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
    }

    #[test]
    fn a_batch_is_as_large_as_the_protocol_says() {
        assert!(check_size(&pairs([MAX_BATCH_BYTES - 100])).is_ok());
        assert!(check_size(&pairs([MAX_BATCH_BYTES])).is_err());
        assert!(check_size(&pairs([600 << 10, 600 << 10])).is_err());
    }
}
