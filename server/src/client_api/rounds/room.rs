//! Whether the disks and a team's quota have room for a round's charge, and if not, whether other rounds are about to make some.

use bytes::Bytes;
use silhouette_proto::charged_bytes;

use crate::{
    access::Caller,
    client_api::validate::Header,
    error::ApiError,
    ids::{ClusterTime, RoundId},
    node::Member,
    state::{Command, Rejection, Round, State},
};

/// A chunk that is about to be proposed.
#[derive(Debug, Clone, Copy)]
pub(super) struct ChunkSize {
    pub(super) sequence: u64,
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

/// Refuses the latest `chunks` of an upload if they would raise their round's charge beyond the disks or the quota. Some may
/// have been applied already. Chunks of other workers that are under way may overshoot.
pub(super) async fn check_charge(member: &Member, header: &Header, chunks: &[ChunkSize]) -> Result<(), ApiError> {
    let checked = member.decide_write(|state| check_increase(member, state, header, chunks), |()| true).await;
    if matches!(checked, Err(ApiError::GrantBudgetExceeded { .. })) {
        // The upload cannot be finished, and its earlier chunks would keep using the quota.
        let Header { uid, worker, upload, .. } = header.clone();
        member.propose(Command::AbortPublication { uid, worker, upload, idle_since: ClusterTime(u64::MAX) }).await?;
    }
    checked
}

fn check_increase(member: &Member, state: &State, header: &Header, chunks: &[ChunkSize]) -> Result<(), ApiError> {
    let Some(round) = state.live_round(header.uid).filter(|_| !state.adds_up_reservations()) else { return Ok(()) };
    let applied = round.next_sequence(&header.worker, header.upload).unwrap_or(0);
    let pending = chunks.iter().filter(|chunk| chunk.sequence >= applied);
    let (pairs, bytes) =
        pending.fold((0, 0), |(pairs, bytes), chunk| (pairs + chunk.pairs, bytes + chunk.charged_bytes));
    let increase = state.charge_increase(round, pairs, bytes);
    if increase == 0 {
        return Ok(());
    }
    let (starter, id) = (Caller::starter_of(round.spec()), round.id());
    let checked = starter.check_increase(state, id, increase);
    checked.and_then(|()| check_disks(member, state, state.unwritten_bytes().saturating_add(increase))).map_err(
        |refusal| {
            let is_temporary = are_bytes_coming(member, state, &starter, &refusal, (id, increase));
            if is_temporary { ApiError::Temporary(Box::new(refusal)) } else { refusal }
        },
    )
}

/// Fails unless a majority of the disks has room for this many more bytes.
pub(super) fn check_disks(member: &Member, state: &State, bytes: u64) -> Result<(), ApiError> {
    member.consensus.check_disks(state, bytes).map_err(|error| ApiError::of_proposal(error, state))
}

/// Whether other rounds are about to give back the bytes for lack of which a round was refused. It needs `file_bytes` more on disk.
/// Most rounds turn out smaller than they are charged while they are open, and many are deleted soon.
pub(super) fn are_bytes_coming(
    member: &Member,
    state: &State,
    caller: &Caller,
    refusal: &ApiError,
    (id, file_bytes): (&RoundId, u64),
) -> bool {
    let rivals = finishing_rivals(member, state, caller, refusal, id);
    let coming = rivals.map(|round| state.charge_of(round)).fold(0, u64::saturating_add);
    match *refusal {
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, limit, .. })
        | ApiError::GrantBudgetExceeded { bytes, limit, .. } => coming >= bytes.saturating_sub(limit),
        ApiError::DiskFull { .. } => {
            check_disks(member, state, state.unwritten_bytes().saturating_sub(coming).saturating_add(file_bytes))
                .is_ok()
        }
        _ => false,
    }
}

/// The other rounds that count towards the limit that has refused this one, and are likely to be Ready soon. An abandoned round is
/// not, and within a minute, nor is one whose workers are refused as well.
pub(super) fn finishing_rivals<'a>(
    member: &Member,
    state: &'a State,
    caller: &'a Caller,
    refusal: &'a ApiError,
    id: &'a RoundId,
) -> impl Iterator<Item = &'a Round> + use<'a> {
    let now = now(member, state);
    state
        .unfinished_rounds()
        .filter(move |round| round.is_moving(now) && round.id() != id && is_rival(caller, refusal, id, round.id()))
}

/// Whether the `other` round counts towards the limit that has refused this one.
pub(super) fn is_rival(caller: &Caller, refusal: &ApiError, id: &RoundId, other: &RoundId) -> bool {
    let is_share = matches!(refusal, ApiError::GrantShareExceeded { .. } | ApiError::GrantBudgetExceeded { .. });
    !is_share || caller.has_grant_for_both(id, other)
}

/// The cluster's time. The state's own clock stands still between entries.
pub(super) fn now(member: &Member, state: &State) -> ClusterTime {
    member.consensus.leader_time().unwrap_or_else(|| state.clock())
}
