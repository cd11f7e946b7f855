//! Commands of a small round.

use bytes::Bytes;
use prost::Message as _;
use silhouette_proto::{
    content_digest, pair_digest,
    v1::{Pair, PublishChunk},
};

use crate::{
    ids::{Digest, InstanceId, MemberId, RoundUid, UploadId},
    state::{Command, ExpectedWorkers, Limits, MemberRecord, MemberState, RoundSpec},
};

pub(crate) fn record(id: u64) -> MemberRecord {
    MemberRecord {
        id: MemberId(id),
        instance: InstanceId([id as u8; 16]),
        name: format!("node-{id}"),
        client_address: format!("127.0.0.1:{id}1"),
        peer_address: format!("127.0.0.1:{id}2"),
        http_address: format!("127.0.0.1:{id}3"),
        encoding_version: crate::state::LATEST_VERSION,
        memory_budget_bytes: 8 << 30,
        replaces: None,
        state: MemberState::Joining,
    }
}

pub(crate) fn uid(round: u8) -> RoundUid {
    RoundUid([round; 16])
}

pub(crate) fn start(round: u8) -> Command {
    start_named(round, &format!("round-{round}"))
}

pub(crate) fn start_named(round: u8, id: &str) -> Command {
    let spec = RoundSpec::new(ExpectedWorkers::Count(2), &Limits::default());
    Command::StartRound { uid: uid(round), id: id.parse().unwrap(), spec }
}

/// As [`start`], with a deadline that passes at once.
pub(super) fn start_overdue(round: u8) -> Command {
    match start(round) {
        Command::StartRound { uid, id, spec } => {
            Command::StartRound { uid, id, spec: RoundSpec { deadline_ms: Some(0), ..spec } }
        }
        other => other,
    }
}

/// The first chunk of an upload: one pair whose value has `bytes` bytes.
pub(crate) fn append(round: u8, worker: &str, bytes: usize) -> Command {
    chunk(round, worker, 0, vec![Pair { key: key(worker), value: vec![b'v'; bytes].into() }])
}

/// Chunk `sequence` of an upload, with about `bytes` bytes of pairs.
pub(super) fn append_large(round: u8, worker: &str, sequence: u64, bytes: usize) -> Command {
    const VALUE_BYTES: usize = 50;
    let pair = |number| Pair {
        key: format!("{worker} {sequence} {number}").into_bytes().into(),
        value: vec![b'v'; VALUE_BYTES].into(),
    };
    chunk(round, worker, sequence, (0..bytes / VALUE_BYTES).map(pair).collect())
}

fn chunk(round: u8, worker: &str, sequence: u64, pairs: Vec<Pair>) -> Command {
    Command::AppendChunk {
        uid: uid(round),
        worker: worker.parse().unwrap(),
        upload: UploadId([1; 16]),
        sequence,
        pairs: PublishChunk { sequence, pairs }.encode_to_vec().into(),
    }
}

/// Publishes what [`append`] staged.
pub(crate) fn commit(round: u8, worker: &str, bytes: usize) -> Command {
    let mut digests = [pair_digest(&key(worker), &vec![b'v'; bytes])];
    Command::CommitPublication {
        uid: uid(round),
        worker: worker.parse().unwrap(),
        upload: UploadId([1; 16]),
        chunks: 1,
        pairs: 1,
        digest: Some(Digest(content_digest(&mut digests))),
        chunks_digest: None,
        seeds: None,
        note: bytes::Bytes::new(),
    }
}

fn key(worker: &str) -> Bytes {
    format!("key of {worker}").into_bytes().into()
}
