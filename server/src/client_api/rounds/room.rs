//! What the leader checks before it logs a chunk: the room on the disks, in its team's quota and for its key index.

use std::time::Duration;

use bytes::Bytes;
use silhouette_proto::charged_bytes;

use crate::{access::Caller, client_api::validate::Header, error::ApiError, node::Member, state::State};

/// How long a chunk of a stream may wait for its round's key index. Its upload would be dropped after a minute without one.
pub(super) const STREAM_WAIT: Duration = Duration::from_secs(15);

/// How long a batch may wait. Clients abandon an attempt after five seconds.
pub(super) const BATCH_WAIT: Duration = Duration::from_secs(2);

/// A chunk that is about to be proposed.
#[derive(Debug, Clone, Copy)]
pub(super) struct ChunkSize {
    sequence: u64,
    pairs: u64,
    charged_bytes: u64,
}

impl ChunkSize {
    /// The chunks of a batch count as one.
    pub(super) fn new(sequence: u64, chunks: &[Bytes], pairs: u64) -> Self {
        let bytes = chunks.iter().map(|chunk| chunk.len() as u64).sum();
        Self { sequence, pairs, charged_bytes: charged_bytes(chunks.len() as u64, bytes, pairs) }
    }
}

/// Refuses a chunk that would raise its round's charge beyond the disks or the quota. Chunks of other workers that are under way
/// may overshoot.
pub(super) async fn check_charge(member: &Member, header: &Header, chunk: ChunkSize) -> Result<(), ApiError> {
    let check = || check_increase(member, &member.consensus.state(), header, chunk);
    if check().is_ok() {
        return Ok(());
    }
    // A leader that has been replaced must not judge by its own state.
    member.read_index().await?;
    check()
}

fn check_increase(member: &Member, state: &State, header: &Header, chunk: ChunkSize) -> Result<(), ApiError> {
    let Some(round) = state.live_round(header.uid).filter(|_| !state.adds_up_reservations()) else { return Ok(()) };
    // The earlier chunks of this upload that are not applied yet have about the same size.
    let applied = round.next_sequence(&header.worker, header.upload).unwrap_or(0);
    let chunks = (chunk.sequence + 1).saturating_sub(applied);
    let increase = state.charge_increase(round, chunks * chunk.pairs, chunks * chunk.charged_bytes);
    if increase == 0 {
        return Ok(());
    }
    Caller::starter_of(round.spec()).check_increase(state, round.id(), increase)?;
    check_disks(member, state, state.unwritten_bytes().saturating_add(increase))
}

/// Fails unless a majority of the disks has room for this many more bytes.
pub(super) fn check_disks(member: &Member, state: &State, bytes: u64) -> Result<(), ApiError> {
    member.consensus.check_disks(state, bytes).map_err(|error| ApiError::of_proposal(error, state))
}
