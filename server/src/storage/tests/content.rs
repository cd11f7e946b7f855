//! Entries, chunks and states of small rounds with a secret that can be searched for.

use bytes::Bytes;
use prost::Message as _;
use raft::prelude::Entry;
use silhouette_proto::v1::{Pair, PublishChunk};

use crate::{
    ids::{ClusterTime, Digest, InstanceId, LogIndex, MemberId, RoundUid, UploadId},
    state::{
        self, Choices, ChunkKey, Command, EncodingOutcome, ExpectedWorkers, Limits, MemberRecord, MemberState,
        RoundSpec, Seeds, State,
    },
};

/// Part of a published key.
pub(super) const SECRET: &[u8] = b"a secret that must not be found";

pub(super) fn uid(round: u8) -> RoundUid {
    RoundUid([round; 16])
}

pub(super) fn entry(index: u64, term: u64, command: &Command) -> Entry {
    let data = rmp_serde::to_vec_named(&state::Entry { time: ClusterTime(0), command: command.clone() }).unwrap();
    Entry { index, term, data, context: vec![1; 16], ..Entry::default() }
}

pub(super) fn start(round: u8) -> Command {
    let spec = RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default());
    Command::StartRound { uid: uid(round), id: format!("round-{round}").parse().unwrap(), spec }
}

/// A chunk that holds the secret.
pub(super) fn chunk() -> Bytes {
    let pairs = vec![Pair { key: Bytes::from_static(SECRET), value: Bytes::from_static(b"value") }];
    PublishChunk { sequence: 0, pairs }.encode_to_vec().into()
}

/// The command that stages [`chunk`].
pub(super) fn command(round: u8) -> Command {
    Command::AppendChunk {
        uid: uid(round),
        worker: "worker".parse().unwrap(),
        upload: UploadId([1; 16]),
        sequence: 0,
        pairs: chunk(),
    }
}

pub(super) fn chunk_key(round: u8) -> ChunkKey {
    chunk_at(round, 0)
}

pub(super) fn chunk_at(round: u8, sequence: u64) -> ChunkKey {
    ChunkKey::new(uid(round), &"worker".parse().unwrap(), UploadId([1; 16]), sequence)
}

pub(super) fn empty_state() -> State {
    let founder = MemberRecord {
        id: MemberId(1),
        instance: InstanceId([1; 16]),
        name: "node-1".to_owned(),
        client_address: String::new(),
        peer_address: String::new(),
        http_address: String::new(),
        encoding_version: 1,
        memory_budget_bytes: 8 << 30,
        replaces: None,
        state: MemberState::Voter,
    };
    State::bootstrap("test".parse().unwrap(), 1, founder, Limits::default())
}

fn state_of(commands: Vec<Command>) -> State {
    let mut state = empty_state();
    for (index, command) in (2..).zip(commands) {
        let applied = state.apply(LogIndex(index), state::Entry { time: ClusterTime(0), command }, |_| None);
        applied.reply.unwrap();
    }
    state
}

/// A state whose round 1 has staged [`chunk`].
pub(super) fn state_with_secret() -> State {
    state_of(vec![start(1), command(1)])
}

/// The encrypted data of round 1 other than its chunks, as it would be stored in plaintext.
pub(super) fn round_secret_in_the_clear(state: &State) -> Vec<u8> {
    rmp_serde::to_vec_named(&state.round(uid(1)).unwrap().secret).unwrap()
}

/// A state whose round 1 is Ready, and has only this receipt left of its publication.
pub(super) fn state_with_receipt(receipt: Digest) -> State {
    let spec = RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default());
    let (uid, member) = (uid(1), MemberId(1));
    let outcome = EncodingOutcome::Encoded { input: Digest([1; 32]), encoding: Digest([2; 32]), hint: Digest([3; 32]) };
    state_of(vec![
        Command::StartRound {
            uid,
            id: "round-1".parse().unwrap(),
            spec: RoundSpec { choices: Some(Choices::default()), ..spec },
        },
        Command::Publish {
            uid,
            worker: "worker".parse().unwrap(),
            upload: UploadId([1; 16]),
            pairs: chunk(),
            seeds: Seeds::from_bytes(&[[4; 32], [5; 32]]),
            digest: Some(receipt),
            note: bytes::Bytes::new(),
        },
        Command::ReportEncoding { uid, reseal: 0, member, outcome },
        Command::ReportHeld { uid, member },
        Command::Shred { uid },
    ])
}

/// [`state_with_secret`] after the round was deleted and shredded.
pub(super) fn state_after_shred() -> State {
    state_of(vec![start(1), command(1), Command::DeleteRound { uid: uid(1) }, Command::Shred { uid: uid(1) }])
}
