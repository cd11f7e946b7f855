//! Starts rounds, for `StartRound` and for a batch that names a spec.

use std::{
    array,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

use silhouette_proto::v1;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tracing::Instrument as _;

use super::memory_advice::advise;
use crate::{
    access::Caller,
    client_api::{random, unexpected, validate::StartRequest},
    error::ApiError,
    ids::{ClusterTime, RoundId, RoundUid},
    node::Member,
    state::{Command, Rejection, Reply, SOON_MS, State},
    telemetry::record_round,
};

/// Number of queues among which the ids of rounds are divided. As many starts can share a commit.
const QUEUES: usize = 64;

/// Lets the starts of a round take turns. All workers of a round start it at about the same time. One after another, all but the
/// first find it already started, so the log gets one entry for it, and each member creates one key, rather than one per worker.
#[derive(Clone)]
pub(super) struct Starts {
    by_id: Arc<[Arc<Mutex<()>>; QUEUES]>,
    /// A share is checked before the start is proposed, so each such start has to see all earlier ones.
    with_share: Arc<Mutex<()>>,
}

impl Default for Starts {
    fn default() -> Self {
        Self { by_id: Arc::new(array::from_fn(|_| Arc::default())), with_share: Arc::default() }
    }
}

/// How a call makes sure that a round which it finds is still there.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmation {
    ByReadIndex,
    /// The call goes on to publish, and the publication's entry or its refusal will be confirmed.
    ByPublication,
}

/// What a request to start a round amounts to.
enum Decision {
    /// The round was started with the same spec.
    Exists(RoundUid),
    Start(StartRequest),
}

impl Starts {
    /// Starts a round, or returns the one that was started with the same spec.
    pub(super) async fn start(
        &self,
        member: &Member,
        caller: &Caller,
        request: &v1::StartRoundRequest,
        confirmation: Confirmation,
    ) -> Result<RoundUid, ApiError> {
        let started = async {
            let (decision, turn) = self.decide_in_turn(member, caller, request, confirmation).await?;
            carry_out(member, caller, decision, turn).await
        };
        // Only here are all refusals seen: concurrent starts may pass `decide`, and then fail when they are applied.
        started.await.map_err(|refusal| {
            let state = member.consensus.state();
            let is_passing = is_passing(&state, now(member, &state), caller, request, &refusal);
            let refusal = advise(&state, caller, request, refusal);
            if is_passing { ApiError::Passing(Box::new(refusal)) } else { refusal }
        })
    }

    async fn decide_in_turn(
        &self,
        member: &Member,
        caller: &Caller,
        request: &v1::StartRoundRequest,
        confirmation: Confirmation,
    ) -> Result<(Decision, OwnedMutexGuard<()>), ApiError> {
        if confirmation == Confirmation::ByPublication {
            let turn = self.queue(caller, request).lock_owned().await;
            if let Some(decision) = decide_unconfirmed(member, caller, request) {
                return Ok((decision, turn));
            }
        }
        let is_new = |decision: &Decision| matches!(decision, Decision::Start(_));
        // Only the call that proposes can do without a read index. The others take it before they wait for their turn, so
        // that they share their round trips to the other members.
        if let Ok(turn) = self.queue(caller, request).try_lock_owned()
            && let Some(decision) = decide_unconfirmed(member, caller, request).filter(is_new)
        {
            return Ok((decision, turn));
        }
        member.read_index().await?;
        let turn = self.queue(caller, request).lock_owned().await;
        let state = member.consensus.state();
        Ok((decide(&state, now(member, &state), caller, request)?, turn))
    }

    fn queue(&self, caller: &Caller, request: &v1::StartRoundRequest) -> Arc<Mutex<()>> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&request.round_id);
        Arc::clone(if caller.has_share() { &self.with_share } else { &self.by_id[hash as usize % QUEUES] })
    }
}

/// The decision of a leader that may have been replaced; `None` for a refusal, or if this member cannot propose.
fn decide_unconfirmed(member: &Member, caller: &Caller, request: &v1::StartRoundRequest) -> Option<Decision> {
    let now = member.consensus.leader_time()?;
    decide(&member.consensus.state(), now, caller, request).ok()
}

/// The cluster's time. The state's own clock stands still between entries.
fn now(member: &Member, state: &State) -> ClusterTime {
    member.consensus.leader_time().unwrap_or_else(|| state.clock())
}

/// The state machine applies the same rules, except for the caller's share and the limit on ended rounds.
fn decide(
    state: &State,
    now: ClusterTime,
    caller: &Caller,
    request: &v1::StartRoundRequest,
) -> Result<Decision, ApiError> {
    // A start that is repeated after the limits have changed still means the same round.
    let existing = request.round_id.parse().ok().filter(|id| caller.may_see(id)).and_then(|id| state.round_by_id(&id));
    let repeated = existing.and_then(|round| StartRequest::read(request, state.limits_of(round)).ok());
    let StartRequest { id, spec } = repeated.map_or_else(|| StartRequest::read(request, state.limits()), Ok)?;
    caller.check_round_id(&id)?;
    let Some(round) = existing else {
        // Nothing is reserved for further parts, so the log does not need them.
        if request.further_parts > 0 {
            state.check_further_parts(&id, &spec, request.further_parts)?;
        }
        caller.check_budget(state, &id, &spec, request.further_parts)?;
        state.check_new_round(&id, &spec, now)?;
        check_ended_rounds(state, now)?;
        return Ok(Decision::Start(StartRequest { id, spec }));
    };
    let fields = round.spec().differences(&spec);
    if fields.is_empty() {
        Ok(Decision::Exists(round.uid()))
    } else {
        Err(Rejection::RoundSpecDiffers { id, fields }.into())
    }
}

/// Refuses a new round while the cluster has as many ended ones as its memory allows. None of their names may be freed early.
fn check_ended_rounds(state: &State, now: ClusterTime) -> Result<(), ApiError> {
    match state.ended_round_limit().zip(state.next_reuse()) {
        Some((limit, next)) if state.ended_round_count() as u64 >= limit => {
            Err(ApiError::TooManyEndedRounds { limit, wait: Duration::from_millis(next.0.saturating_sub(now.0)) })
        }
        _ => Ok(()),
    }
}

/// Whether a start was refused only for lack of what other rounds are about to give back.
///
/// Such a start has to wait. If it failed, other workers of its round might start that a moment later, and then wait for this one
/// for ever.
fn is_passing(
    state: &State,
    now: ClusterTime,
    caller: &Caller,
    request: &v1::StartRoundRequest,
    refusal: &ApiError,
) -> bool {
    let Ok(StartRequest { id, spec }) = StartRequest::read(request, state.limits()) else { return false };
    let is_share = matches!(refusal, ApiError::GrantShareExceeded { .. } | ApiError::GrantBudgetExceeded { .. });
    let is_rival = |other: &RoundId| !is_share || caller.has_grant_for_both(&id, other);
    let will_finishing_free = |missing_bytes: u64| {
        let rivals = || state.unfinished_rounds().filter(|round| is_rival(round.id()));
        let could_fit = rivals().fold(0, |bytes, round| round.reserved_bytes().saturating_add(bytes)) >= missing_bytes;
        could_fit && rivals().any(|round| round.is_moving(now))
    };
    let is_room_coming = match *refusal {
        ApiError::Rejected(Rejection::TooManyOpenRounds { .. })
        | ApiError::GrantShareExceeded { are_open: true, .. } => will_finishing_free(0),
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, limit, .. })
        | ApiError::GrantBudgetExceeded { bytes, limit, .. } => will_finishing_free(bytes.saturating_sub(limit)),
        // A lone worker leaves no other waiting. And the publisher of a list makes room itself, once it is refused.
        ApiError::Rejected(Rejection::TooManyRounds { .. }) | ApiError::GrantShareExceeded { are_open: false, .. } => {
            spec.expected.workers() > 1 && state.are_rounds_ending(now, is_rival)
        }
        ApiError::TooManyEndedRounds { wait, .. } => wait <= Duration::from_millis(SOON_MS),
        _ => return false,
    };
    // The rounds that were in the way may all have gone since the refusal.
    is_room_coming || decide(state, now, caller, request).is_ok()
}

async fn carry_out(
    member: &Member,
    caller: &Caller,
    decision: Decision,
    turn: OwnedMutexGuard<()>,
) -> Result<RoundUid, ApiError> {
    let uid = match decision {
        Decision::Exists(uid) => uid,
        Decision::Start(request) => {
            // A task of its own: if the caller goes away, the next start must still see this one in its grant's budget.
            let proposing = propose(member.clone(), request, turn).in_current_span();
            let uid = tokio::spawn(proposing).await.unwrap_or(Err(ApiError::OutcomeUnknown { leader: None }))?;
            caller.facts().started_round();
            uid
        }
    };
    caller.facts().round_uid(uid);
    record_round(uid);
    Ok(uid)
}

async fn propose(member: Member, request: StartRequest, _turn: OwnedMutexGuard<()>) -> Result<RoundUid, ApiError> {
    let uid = RoundUid(random()?);
    let StartRequest { id, spec } = request;
    match member.propose(Command::StartRound { uid, id, spec }).await? {
        Reply::Round { uid } => Ok(uid),
        other => Err(unexpected(&other)),
    }
}
