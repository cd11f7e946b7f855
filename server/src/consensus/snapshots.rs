//! Snapshots: those that this member offers as the leader to members whose log ends before its own begins, and fetching
//! them.

use std::{
    collections::{BTreeSet, VecDeque},
    io,
    sync::Arc,
    time::Duration,
};

use bytes::{Buf as _, Bytes};
use futures::StreamExt as _;
use parking_lot::Mutex;
use raft::prelude::{Message, Snapshot, SnapshotMetadata};
use silhouette_proto::v1::{
    FetchSnapshotRequest, FetchSnapshotResponse, SnapshotChunk, SnapshotEnd, fetch_snapshot_response::Part,
};
use tokio::{sync::mpsc, task::JoinError, time::error::Elapsed};
use tonic::Status;

use super::{Network, SnapshotParts};
use crate::{
    ids::{LogIndex, MemberId},
    state::{self, ChunkKey, RestoreError, State},
    storage::{StorageError, Store},
    transport::messages::SnapshotDigest,
};

/// Number of snapshots kept: one in transfer and a newer one.
const MAX_KEPT: usize = 2;

/// Random id of a snapshot.
pub(crate) type SnapshotId = [u8; 16];

/// A snapshot: a copy of the state, and the keys of its chunks. The chunks themselves are read while they are sent. If
/// the key of one is destroyed during a transfer, the transfer ends, and the next one resumes where it stopped.
pub(crate) struct OutgoingSnapshot {
    pub(crate) id: SnapshotId,
    /// Index, term and configuration.
    pub(crate) metadata: SnapshotMetadata,
    pub(crate) state: state::Snapshot,
    pub(crate) chunks: Vec<ChunkKey>,
}

impl OutgoingSnapshot {
    /// Returns the message that raft sends instead of the snapshot itself.
    fn announcement(&self) -> Snapshot {
        Snapshot { data: self.id.to_vec(), metadata: Some(self.metadata.clone()) }
    }
}

#[derive(Default)]
struct SnapshotCache {
    snapshots: VecDeque<Arc<OutgoingSnapshot>>,
    /// Whether raft has asked for a snapshot and no existing one was suitable.
    wanted: bool,
    /// Whether the apply thread is preparing one.
    preparing: bool,
}

#[derive(Default)]
pub(super) struct Snapshots {
    cache: Mutex<SnapshotCache>,
}

impl Snapshots {
    /// Returns the newest snapshot, if it reaches `index` and its configuration includes `member`; otherwise requests a
    /// new one. A member refuses a snapshot whose configuration does not include it.
    pub(super) fn newest(&self, index: LogIndex, member: u64) -> Option<Snapshot> {
        let mut cache = self.cache.lock();
        let includes_member = |snapshot: &OutgoingSnapshot| {
            let configuration = snapshot.metadata.get_conf_state();
            [&configuration.voters, &configuration.voters_outgoing, &configuration.learners]
                .iter()
                .any(|members| members.contains(&member))
        };
        let newest =
            cache.snapshots.back().filter(|snapshot| snapshot.metadata.index >= index.0 && includes_member(snapshot));
        let newest = newest.map(|snapshot| snapshot.announcement());
        cache.wanted |= newest.is_none();
        newest
    }

    /// Whether a snapshot should be prepared now. Returns true only once per request.
    pub(super) fn take_wanted(&self) -> bool {
        let mut cache = self.cache.lock();
        let begin = cache.wanted && !cache.preparing;
        cache.preparing |= begin;
        cache.wanted = false;
        begin
    }

    /// Makes a snapshot available.
    pub(super) fn offer(&self, snapshot: OutgoingSnapshot) {
        let mut cache = self.cache.lock();
        cache.preparing = false;
        cache.snapshots.push_back(Arc::new(snapshot));
        while cache.snapshots.len() > MAX_KEPT {
            cache.snapshots.pop_front();
        }
    }

    pub(super) fn get(&self, id: &[u8]) -> Option<Arc<OutgoingSnapshot>> {
        self.cache.lock().snapshots.iter().find(|snapshot| snapshot.id == id).cloned()
    }

    /// Returns the index of the oldest available snapshot. A member that installs it needs the log entries after it
    /// next.
    pub(super) fn oldest(&self) -> Option<LogIndex> {
        self.cache.lock().snapshots.front().map(|snapshot| LogIndex(snapshot.metadata.index))
    }

    /// Whether a snapshot is being sent.
    pub(super) fn is_being_sent(&self) -> bool {
        // Apart from this cache, only a transfer holds a reference.
        self.cache.lock().snapshots.iter().any(|snapshot| Arc::strong_count(snapshot) > 1)
    }

    /// Withdraws a snapshot that is no longer complete.
    pub(super) fn withdraw(&self, id: &SnapshotId) {
        self.cache.lock().snapshots.retain(|snapshot| snapshot.id != *id);
    }

    /// Withdraws all snapshots once no member needs them, because they contain secrets.
    pub(super) fn clear(&self) {
        self.cache.lock().snapshots.clear();
    }
}

/// Bytes of chunks per write to disk.
const WRITE_BATCH_BYTES: usize = 4 << 20;
/// Maximum number of chunk keys in a request, 56 bytes each, to keep it small. If a member has more chunks, each holds
/// few bytes.
const MAX_HELD_KEYS: usize = 100_000;
/// Number of parts of the state that may wait to be decoded.
const WAITING_STATE_PARTS: usize = 2;
/// Error text for a transfer that ended early.
const END_MISSING: &str = "its end is missing";

/// A snapshot whose chunks are on disk. Its state has no key indexes yet.
pub(super) struct FetchedSnapshot {
    pub(super) announcement: Message,
    pub(super) state: Box<State>,
}

/// Why a snapshot could not be fetched.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("the leader interrupted the transfer: {0}")]
    Refused(#[from] Status),
    #[error("timed out waiting for the leader to send more")]
    Idle(#[from] Elapsed),
    #[error("the snapshot is incomplete or damaged: {0}")]
    Incomplete(&'static str),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    State(#[from] RestoreError),
    #[error("this member is shutting down")]
    Stopping(#[from] JoinError),
}

impl FetchError {
    /// Whether the transfer was merely interrupted, so that the parts that arrived can still be used.
    pub(super) fn is_interruption(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::Idle(_) | Self::Incomplete(END_MISSING))
    }
}

/// Fetches the snapshot that `announcement` announces.
///
/// The state arrives first, in parts that are decoded at once, then the chunks, which go straight to disk under new keys, and
/// finally the digest. Nothing takes effect until the snapshot is complete.
///
/// `idle` is the maximum time between two parts. Chunks in `on_disk` are not sent again; those that arrive are added to
/// it. Those among them that are `published` are not even read, so an attempt costs only what has changed.
pub(super) async fn fetch(
    network: &dyn Network,
    store: Arc<Store>,
    announcement: Message,
    idle: Duration,
    published: &BTreeSet<ChunkKey>,
    on_disk: &mut BTreeSet<ChunkKey>,
) -> Result<FetchedSnapshot, FetchError> {
    let snapshot = announcement.get_snapshot();
    let held = on_disk.intersection(published).chain(on_disk.difference(published));
    let held: Vec<u8> = held.take(MAX_HELD_KEYS).flat_map(ChunkKey::to_bytes).collect();
    let request = FetchSnapshotRequest {
        header: None,
        index: snapshot.get_metadata().index,
        snapshot_id: snapshot.data.clone().into(),
        held_chunks: held.into(),
        published_chunks: on_disk.intersection(published).take(MAX_HELD_KEYS).count() as u64,
    };
    let parts = network.fetch_snapshot(MemberId(announcement.from), request);
    let parts = tokio::time::timeout(idle, parts).await??;
    let (state_parts, arriving) = mpsc::channel(WAITING_STATE_PARTS);
    let state = tokio::task::spawn_blocking(|| State::from_snapshot(StateReader { arriving, part: Bytes::new() }));
    let chunks = stage(parts, state_parts, store, idle, on_disk).await?;
    let state = state.await??;
    state.check_chunks(&BTreeSet::from_iter(chunks))?;
    Ok(FetchedSnapshot { announcement, state: Box::new(state) })
}

/// Reads the parts of a state as they arrive. Blocks.
struct StateReader {
    arriving: mpsc::Receiver<Bytes>,
    /// What is left of the latest part.
    part: Bytes,
}

impl io::Read for StateReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.part.is_empty() {
            let Some(part) = self.arriving.blocking_recv() else { return Ok(0) };
            self.part = part;
        }
        (&mut self.part).reader().read(buffer)
    }
}

/// Receives all parts and writes the chunks to disk, including the last ones before an interruption. Passes on the parts
/// of the state, and returns the keys of all chunks.
async fn stage(
    parts: SnapshotParts,
    state_parts: mpsc::Sender<Bytes>,
    store: Arc<Store>,
    idle: Duration,
    on_disk: &mut BTreeSet<ChunkKey>,
) -> Result<Vec<ChunkKey>, FetchError> {
    let mut batch = Vec::new();
    let chunks = receive(parts, state_parts, &store, idle, &mut batch, on_disk).await;
    write(&store, batch, on_disk).await?;
    chunks
}

/// Receives all parts and checks the digest, which also covers chunks that were already on disk, unless the leader has
/// left them unread. Chunks that have not been written yet are left in `batch`.
async fn receive(
    mut parts: SnapshotParts,
    state_parts: mpsc::Sender<Bytes>,
    store: &Arc<Store>,
    idle: Duration,
    batch: &mut Vec<(ChunkKey, Bytes)>,
    on_disk: &mut BTreeSet<ChunkKey>,
) -> Result<Vec<ChunkKey>, FetchError> {
    let mut keys = Vec::new();
    let mut digest = SnapshotDigest::new();
    let mut bytes = 0;
    loop {
        let response = tokio::time::timeout(idle, parts.next()).await?;
        let FetchSnapshotResponse { part } = response.ok_or(FetchError::Incomplete(END_MISSING))??;
        match part.ok_or(FetchError::Incomplete("a part is empty"))? {
            Part::State(part) => {
                digest.update_state(&part);
                // If the state cannot be decoded, the digest still has to say whether it was damaged on the way.
                state_parts.send(part).await.ok();
            }
            Part::Chunk(SnapshotChunk { key, pairs, held, unread }) => {
                let key = <&[u8; ChunkKey::BYTES]>::try_from(&key[..])
                    .map_err(|_| FetchError::Incomplete("a chunk's key has the wrong length"))?;
                let key = ChunkKey::from_bytes(key);
                keys.push(key);
                if held {
                    digest.update_chunk(&key, &if unread { Bytes::new() } else { read(store, key).await? });
                    continue;
                }
                digest.update_chunk(&key, &pairs);
                bytes += pairs.len();
                batch.push((key, pairs));
                if bytes >= WRITE_BATCH_BYTES {
                    write(store, std::mem::take(batch), on_disk).await?;
                    bytes = 0;
                }
            }
            Part::End(SnapshotEnd { chunks, digest: sent }) => {
                if chunks != keys.len() as u64 {
                    return Err(FetchError::Incomplete("chunks are missing"));
                }
                if sent[..] != digest.finish().0[..] {
                    return Err(FetchError::Incomplete("its digest is wrong"));
                }
                return Ok(keys);
            }
        }
    }
}

async fn read(store: &Arc<Store>, key: ChunkKey) -> Result<Bytes, FetchError> {
    let store = Arc::clone(store);
    let read = tokio::task::spawn_blocking(move || store.chunks(vec![key]).next().transpose()).await??;
    read.map(|(_, pairs)| pairs).ok_or(FetchError::Incomplete("a chunk is missing on this disk"))
}

async fn write(
    store: &Arc<Store>,
    chunks: Vec<(ChunkKey, Bytes)>,
    on_disk: &mut BTreeSet<ChunkKey>,
) -> Result<(), FetchError> {
    let (store, keys) = (Arc::clone(store), chunks.iter().map(|(key, _)| *key).collect::<Vec<_>>());
    tokio::task::spawn_blocking(move || store.stage_chunks(&chunks)).await??;
    on_disk.extend(keys);
    Ok(())
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use proptest::{prelude::*, test_runner::TestRunner};
    use prost::Message as _;
    use silhouette_fuzz::{config, disturbed, within};

    use super::*;
    use crate::ids::{RoundUid, UploadId};

    fn chunk_key(sequence: u64) -> ChunkKey {
        ChunkKey::new(RoundUid([1; 16]), &"worker".parse().unwrap(), UploadId([2; 16]), sequence)
    }

    /// Concatenates a state in two parts, two chunks and the end.
    fn stream_of(state: &[u8], chunks: &[ChunkKey]) -> Vec<u8> {
        let mut digest = SnapshotDigest::new();
        digest.update_state(state);
        let parts = state.chunks(state.len().div_ceil(2)).map(|part| Part::State(Bytes::copy_from_slice(part)));
        let mut parts: Vec<_> = parts.collect();
        for key in chunks {
            let pairs = Bytes::from_static(b"pairs");
            digest.update_chunk(key, &pairs);
            let key = Bytes::copy_from_slice(&key.to_bytes());
            parts.push(Part::Chunk(SnapshotChunk { key, pairs, ..SnapshotChunk::default() }));
        }
        let digest = digest.finish().0.to_vec().into();
        parts.push(Part::End(SnapshotEnd { chunks: chunks.len() as u64, digest }));
        let responses = parts.into_iter().map(|part| FetchSnapshotResponse { part: Some(part) });
        responses.flat_map(|response| response.encode_length_delimited_to_vec()).collect()
    }

    #[test]
    fn a_corrupted_stream_is_refused_or_yields_the_original_snapshot() {
        let directory = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(directory.path()).unwrap());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let (state, chunks) = (b"the state, secrets included", [chunk_key(0), chunk_key(1)]);
        let refused_or_whole = |bytes: Vec<u8>| {
            let (mut rest, mut parts) = (&bytes[..], Vec::new());
            while !rest.is_empty() {
                let part = FetchSnapshotResponse::decode_length_delimited(&mut rest);
                let broken = part.is_err();
                parts.push(part.map_err(|error| Status::internal(error.to_string())));
                if broken {
                    break;
                }
            }
            // No memory is reserved for data before it arrives.
            let memory = (16 << 10) + 10 * bytes.len();
            let mut on_disk = BTreeSet::new();
            let parts = stream::iter(parts).boxed();
            let (state_parts, arriving) = mpsc::channel(bytes.len() + 1);
            let staged = stage(parts, state_parts, Arc::clone(&store), Duration::from_mins(1), &mut on_disk);
            if let Ok(keys) = within(memory, || runtime.block_on(staged)) {
                let mut received = Vec::new();
                io::copy(&mut StateReader { arriving, part: Bytes::new() }, &mut received).unwrap();
                prop_assert_eq!(&received[..], state);
                prop_assert_eq!(&keys[..], chunks);
            }
            Ok(())
        };
        let valid = Just(stream_of(state, &chunks));
        TestRunner::new(config(2_000)).run(&disturbed(valid), refused_or_whole).unwrap();
    }
}
