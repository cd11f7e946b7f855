//! The calls that a node answers on its peer address: the gRPC service `Raft`.

use std::{
    collections::BTreeSet,
    io::{self, BufWriter, Write as _},
    pin::Pin,
    sync::Arc,
};

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use parking_lot::RwLock;
use silhouette_proto::v1::{
    self, EncodingFile, ExchangeRequest, FetchEncodingRequest, FetchEncodingResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, PeerHeader, SnapshotChunk, SnapshotEnd, fetch_snapshot_response::Part,
    raft_server::RaftServer,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    consensus::{Consensus, OutgoingSnapshot},
    encoding::{Encodings, FilePart, RoundFile},
    error::{ApiError, RoundName},
    ids::{Digest, LogIndex, MemberId, RoundUid},
    state::{ChunkKey, LATEST_VERSION, MemberState, State},
    storage::StorageError,
    transport::{
        MAX_MESSAGE_BYTES, messages,
        messages::{SnapshotDigest, decode_messages, decode_report},
    },
};

/// The member that the service answers for.
#[derive(Clone)]
struct LocalMember {
    consensus: Consensus,
    encodings: Encodings,
}

/// The inbound `Raft` service. It answers `UNINITIALISED` until a member is attached. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct RaftService {
    member: Arc<RwLock<Option<LocalMember>>>,
}

impl RaftService {
    /// A service without a member.
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Answers calls for this member from now on.
    pub(crate) fn attach(&self, consensus: Consensus, encodings: Encodings) {
        *self.member.write() = Some(LocalMember { consensus, encodings });
    }

    /// Stops answering for a member; open streams end with their next request.
    pub(crate) fn detach(&self) {
        *self.member.write() = None;
    }

    /// The gRPC service, with the message limits that peers need.
    pub(crate) fn server(&self) -> RaftServer<Self> {
        RaftServer::new(self.clone())
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    /// The attached member, and the sender of a request with this header.
    fn identify(&self, header: Option<&PeerHeader>) -> Result<(LocalMember, MemberId), ApiError> {
        self.identify_with(header, |consensus, sender| consensus.state().member_state(sender))
    }

    /// Like [`RaftService::identify`]; `state_of` returns the sender's membership state, as far as it is known.
    fn identify_with(
        &self,
        header: Option<&PeerHeader>,
        state_of: impl FnOnce(&Consensus, MemberId) -> Option<MemberState>,
    ) -> Result<(LocalMember, MemberId), ApiError> {
        let member = self.member.read().clone().ok_or(ApiError::Uninitialised)?;
        let consensus = &member.consensus;
        if header.is_some_and(|header| consensus.is_from_given_up_cluster(header)) {
            return Err(ApiError::GivenUp);
        }
        let state_of = |sender| state_of(consensus, sender);
        let has_right_instances = |header: &_| consensus.transport().has_right_instances(header);
        let sender =
            messages::check(header, consensus.cluster_id(), consensus.member_id(), has_right_instances, state_of)?;
        if let Some(header) = header.filter(|header| !header.from_address.is_empty()) {
            let instance = header.from_instance[..].try_into().ok();
            consensus.transport().learn_peer(sender, header.from_address.clone(), instance);
        }
        Ok((member, sender))
    }
}

type PartStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl v1::raft_server::Raft for RaftService {
    async fn exchange(
        &self,
        request: Request<Streaming<ExchangeRequest>>,
    ) -> Result<Response<v1::ExchangeResponse>, Status> {
        let mut batches = request.into_inner();
        while let Some(batch) = batches.message().await? {
            // Check each batch again: the sender may have been removed, or this member detached. Heartbeats do not wait
            // for the state, which may be locked for longer than an election takes. If a removed member gets through
            // once more, Raft itself tolerates that.
            let state_of = |consensus: &Consensus, sender| consensus.state_if_free()?.member_state(sender);
            let (member, sender) = self.identify_with(batch.header.as_ref(), state_of)?;
            let mut messages = decode_messages(batch.messages)?;
            // The header has been checked, and Raft replies to this sender.
            messages.retain(|message| message.from == sender.0);
            if let Some(header) = &batch.header {
                member.consensus.transport().learn_disk(sender, header);
            }
            member.consensus.receive(messages).await;
        }
        Ok(Response::new(v1::ExchangeResponse {}))
    }

    type FetchSnapshotStream = PartStream<v1::FetchSnapshotResponse>;

    async fn fetch_snapshot(
        &self,
        request: Request<v1::FetchSnapshotRequest>,
    ) -> Result<Response<Self::FetchSnapshotStream>, Status> {
        let request = request.into_inner();
        let (LocalMember { consensus, .. }, sender) = self.identify(request.header.as_ref())?;
        Ok(Response::new(Box::pin(send_snapshot(consensus, sender, &request)?)))
    }

    type FetchEncodingStream = PartStream<FetchEncodingResponse>;

    async fn fetch_encoding(
        &self,
        request: Request<FetchEncodingRequest>,
    ) -> Result<Response<Self::FetchEncodingStream>, Status> {
        let request = request.into_inner();
        let (member, _) = self.identify(request.header.as_ref())?;
        Ok(Response::new(send_encoding(&member, &request)?))
    }

    async fn prepare_version(
        &self,
        request: Request<v1::PrepareVersionRequest>,
    ) -> Result<Response<v1::PrepareVersionResponse>, Status> {
        let v1::PrepareVersionRequest { header, version, commit } = request.into_inner();
        let (LocalMember { consensus, .. }, _) = self.identify(header.as_ref())?;
        if version > LATEST_VERSION {
            return Err(ApiError::VersionUnsupported { member: consensus.member_id(), version }.into());
        }
        if commit {
            let store = Arc::clone(consensus.store());
            let marking = tokio::task::spawn_blocking(move || store.prepare_version(version)).await;
            marking.map_err(|_| ApiError::Draining)?.map_err(ApiError::from)?;
        }
        Ok(Response::new(v1::PrepareVersionResponse {}))
    }

    async fn submit_report(
        &self,
        request: Request<v1::SubmitReportRequest>,
    ) -> Result<Response<v1::SubmitReportResponse>, Status> {
        let request = request.into_inner();
        let (LocalMember { consensus, .. }, sender) = self.identify(request.header.as_ref())?;
        let reports = [&request.report].into_iter().chain(&request.further_reports);
        consensus
            .propose_reports(reports.map(|report| decode_report(sender, report)).collect::<Result<_, _>>()?)
            .await?;
        Ok(Response::new(v1::SubmitReportResponse {}))
    }
}

/// Sends a file of a Ready round from an offset.
fn send_encoding(
    LocalMember { consensus, encodings }: &LocalMember,
    request: &FetchEncodingRequest,
) -> Result<PartStream<FetchEncodingResponse>, ApiError> {
    if consensus.fence().is_some() {
        return Err(ApiError::Fenced { member: consensus.member_id() });
    }
    let uid: RoundUid =
        request.round_uid.parse().map_err(|_| ApiError::field("round_uid", "must be 32 hexadecimal digits"))?;
    let digest = Digest::try_from(&request.digest[..]).map_err(|_| ApiError::field("digest", "must be 32 bytes"))?;
    let Some(round) = encodings.get(uid) else { return Err(not_held(&consensus.state(), uid)) };
    let file = match request.file() {
        EncodingFile::Encoding => RoundFile::Encoding,
        EncodingFile::Hint => RoundFile::Hint,
        EncodingFile::Unspecified => return Err(ApiError::field("file", "must be the encoding or the hint")),
    };
    if digest != round.files.of_file(file) {
        return Err(match consensus.state().live_round(uid) {
            Some(round) => ApiError::EncodingMismatch { id: round.id().clone() },
            None => ApiError::RoundNotFound { round: RoundName::Uid(uid) },
        });
    }
    let parts = encodings.parts(&round, file, request.offset, encodings.part_bytes())?.map(move |part| {
        // The requester continues with another member.
        let FilePart { bytes, total_bytes } = part.ok_or(ApiError::RoundNotFound { round: RoundName::Uid(uid) })?;
        Ok(FetchEncodingResponse { part: bytes, total_bytes })
    });
    Ok(Box::pin(parts))
}

fn not_held(state: &State, uid: RoundUid) -> ApiError {
    let Some(round) = state.live_round(uid) else {
        return ApiError::RoundNotFound { round: RoundName::Uid(uid) };
    };
    let holders = round.ready().into_iter().flat_map(|agreed| &agreed.held_by);
    let holders = holders.filter_map(|member| state.client_address(*member)).collect();
    ApiError::RoundNotHeld { id: round.id().clone(), holders }
}

/// Size of one part of the state, in bytes.
const PART_BYTES: usize = 1 << 20;
/// Number of parts that are read ahead of the receiver. Chunks have up to a few hundred kilobytes.
const PARTS_AHEAD: usize = 4;

/// The parts of a snapshot, including the final one.
pub(crate) type SnapshotStream = ReceiverStream<Result<FetchSnapshotResponse, Status>>;

/// Sends `member` a snapshot that `consensus` has announced. Must be called within a tokio runtime.
pub(crate) fn send_snapshot(
    consensus: Consensus,
    member: MemberId,
    request: &FetchSnapshotRequest,
) -> Result<SnapshotStream, ApiError> {
    let id = request.snapshot_id[..]
        .try_into()
        .map_err(|_| ApiError::field("snapshot_id", "snapshot_id must have 16 bytes"))?;
    let (held, []) = request.held_chunks.as_chunks() else {
        return Err(ApiError::field("held_chunks", "held_chunks must be keys of 56 bytes each"));
    };
    let Some((published, held)) = held.split_at_checked(request.published_chunks as usize) else {
        return Err(ApiError::field("published_chunks", "published_chunks must not exceed the number of held_chunks"));
    };
    let [published, held] =
        [published, held].map(|keys| keys.iter().map(ChunkKey::from_bytes).collect::<BTreeSet<_>>());
    let snapshot = consensus
        .outgoing_snapshot(LogIndex(request.index), id)
        .ok_or_else(|| ApiError::field("snapshot_id", "unknown or outdated snapshot"))?;
    let (parts, stream) = mpsc::channel(PARTS_AHEAD);
    tokio::task::spawn_blocking(move || {
        let (unread, others): (Vec<_>, _) = snapshot.chunks.iter().partition(|key| published.contains(key));
        // Rounds continue in the meantime, and their chunks may be deleted.
        let others = consensus.store().chunks_as_of_now(others);
        let chunks = unread.into_iter().map(|key| Ok((key, Bytes::new()))).chain(others);
        let sent = send_parts(&snapshot, &published, &held, chunks, |part| {
            parts.blocking_send(Ok(FetchSnapshotResponse { part: Some(part) })).map_err(|_| TransferError::Receiver)
        });
        if let Err(TransferError::Source(error)) = sent {
            tracing::info!(index = snapshot.metadata.index, %member, %error, "cannot send the complete snapshot");
            // This also fails if the receiver is gone.
            parts.blocking_send(Err(unreadable_chunk(&error))).ok();
            // If a round has ended, a new snapshot helps at once; after damage, the receiver retries as rarely as after
            // any failure.
            if has_dropped_chunks(&consensus.state(), &snapshot, &error) {
                consensus.give_up_snapshot(&snapshot, member);
            }
        }
    });
    Ok(ReceiverStream::new(stream))
}

/// Whether the round with the unreadable chunk has dropped chunks since the snapshot was prepared.
fn has_dropped_chunks(state: &State, snapshot: &OutgoingSnapshot, error: &StorageError) -> bool {
    let (StorageError::ChunkMissing { uid, .. } | StorageError::Undecryptable { uid, .. }) = error else {
        return false;
    };
    let present: BTreeSet<ChunkKey> = state.chunk_keys().into_iter().collect();
    snapshot.chunks.iter().any(|key| key.uid() == *uid && !present.contains(key))
}

/// Why a snapshot was not sent completely.
enum TransferError {
    /// The receiver is gone.
    Receiver,
    /// A chunk cannot be read: it was dropped, or the key of its round was destroyed in the meantime.
    Source(StorageError),
}

/// Reads `chunks` while the receiver processes earlier ones. Of the chunks that it already holds, only the keys are
/// sent; the `published` ones among them have not been read.
fn send_parts(
    snapshot: &Arc<OutgoingSnapshot>,
    published: &BTreeSet<ChunkKey>,
    held: &BTreeSet<ChunkKey>,
    chunks: impl Iterator<Item = Result<(ChunkKey, Bytes), StorageError>>,
    mut send: impl FnMut(Part) -> Result<(), TransferError>,
) -> Result<(), TransferError> {
    let mut digest = SnapshotDigest::new();
    let mut state = BufWriter::with_capacity(PART_BYTES, StateWriter { digest: &mut digest, send: &mut send });
    let is_sent = snapshot.state.write(&mut state).is_ok() && state.flush().is_ok();
    drop(state);
    if !is_sent {
        return Err(TransferError::Receiver);
    }
    let mut count = 0;
    for chunk in chunks {
        let (key, pairs) = chunk.map_err(TransferError::Source)?;
        digest.update_chunk(&key, &pairs);
        count += 1;
        let unread = published.contains(&key);
        let held = unread || held.contains(&key);
        let pairs = if held { Bytes::new() } else { pairs };
        send(Part::Chunk(SnapshotChunk { key: Bytes::copy_from_slice(&key.to_bytes()), pairs, held, unread }))?;
    }
    let digest = Bytes::copy_from_slice(&digest.finish().0);
    send(Part::End(SnapshotEnd { chunks: count, digest }))
}

/// Sends what is written to it as parts of a snapshot's state.
struct StateWriter<'a, F> {
    digest: &'a mut SnapshotDigest,
    send: F,
}

impl<F: FnMut(Part) -> Result<(), TransferError>> io::Write for StateWriter<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = &bytes[..bytes.len().min(PART_BYTES)];
        self.digest.update_state(part);
        (self.send)(Part::State(Bytes::copy_from_slice(part))).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn unreadable_chunk(error: &StorageError) -> Status {
    match error {
        StorageError::ChunkMissing { .. } | StorageError::Undecryptable { .. } => {
            ApiError::field("snapshot_id", "the snapshot's chunks are gone; request a new snapshot").into()
        }
        _ => ApiError::StorageFailed.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        consensus::tests::{Node, cluster::stop, settings},
        encoding::fixture,
        error::Reason,
    };

    #[tokio::test(flavor = "multi_thread")]
    async fn a_round_that_is_not_known_and_a_request_that_names_none_are_refused() {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        let encodings = Encodings::start(node.consensus().clone(), fixture::settings()).expect("started");
        let member = LocalMember { consensus: node.consensus().clone(), encodings: encodings.clone() };
        let reason = |request: &FetchEncodingRequest| send_encoding(&member, request).err().map(|why| why.reason());
        let request = FetchEncodingRequest {
            round_uid: RoundUid([1; 16]).to_string(),
            digest: Bytes::from_static(&[0; 32]),
            ..FetchEncodingRequest::default()
        };
        assert_eq!(reason(&request), Some(Reason::RoundNotFound));
        assert_eq!(reason(&FetchEncodingRequest::default()), Some(Reason::InvalidRequest));
        drop(member);
        encodings.stop().await;
        stop(vec![node]).await;
    }
}
