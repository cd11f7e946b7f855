//! Starts rounds, for `StartRound` and for a batch that names a spec.

use std::{
    array,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

use silhouette_proto::{series_of, v1};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tracing::Instrument as _;

use super::{
    admission::upload_of,
    index_turns::IndexTurns,
    migration::WaitingToGrow,
    room::{are_bytes_coming, check_disks, finishing_rivals, is_rival, now},
};
use crate::{
    access::Caller,
    client_api::{
        random, runs, unexpected,
        validate::{StartRequest, StepName},
    },
    error::ApiError,
    ids::{ClusterTime, RoundId, RoundUid},
    memory_shares::MemoryShares,
    node::Member,
    state::{Command, Phase, Rejection, Reply, Round, RoundSpec, SOON_MS, State},
    telemetry::record_round,
};

/// Number of queues among which the ids of rounds are divided. As many starts can share a commit.
const QUEUES: usize = 64;

/// Lets the starts of a round take turns. All workers of a round start it at about the same time. One after another, all but the
/// first find it already started, so the log gets one entry for it, and each member creates one key, rather than one per worker.
#[derive(Clone)]
pub(in crate::client_api) struct Starts {
    by_id: Arc<[Arc<Mutex<()>>; QUEUES]>,
    /// A share is checked before the start is proposed, so each such start has to see all earlier ones.
    with_share: Arc<Mutex<()>>,
    pub(super) index_turns: Arc<IndexTurns>,
    pub(super) waiting_to_grow: Arc<WaitingToGrow>,
}

/// How a call makes sure that a round which it finds is still there.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmation {
    ByReadIndex,
    /// The call goes on to publish, and the publication's entry or its refusal will be confirmed.
    ByPublication,
}

/// What a request to start a round amounts to.
#[expect(clippy::large_enum_variant, reason = "it is never stored")]
enum Decision {
    /// The round was started with the same spec.
    Exists(RoundUid),
    /// The round is new, or has yet to record the type of its rows.
    Start(StartRequest),
}

impl Starts {
    pub(super) fn new(memory: MemoryShares) -> Self {
        Self {
            by_id: Arc::new(array::from_fn(|_| Arc::default())),
            with_share: Arc::default(),
            index_turns: Arc::new(IndexTurns::new(memory.index_bytes())),
            waiting_to_grow: Arc::default(),
        }
    }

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
        let started = started.await;
        if let (Err(ApiError::Rejected(Rejection::StepClosed { .. })), Some(step)) = (&started, &request.step) {
            Box::pin(runs::note_late_worker(member, StepName::read(step)?)).await?;
        }
        // Only here are all refusals seen: concurrent starts may pass `decide`, and then fail when they are applied.
        started.map_err(|refusal| {
            let state = member.consensus.state();
            let is_temporary = is_temporary(member, &state, caller, request, &refusal);
            if is_temporary { ApiError::Temporary(Box::new(refusal)) } else { refusal }
        })
    }

    async fn decide_in_turn(
        &self,
        member: &Member,
        caller: &Caller,
        request: &v1::StartRoundRequest,
        confirmation: Confirmation,
    ) -> Result<(Decision, OwnedMutexGuard<()>), ApiError> {
        let queue = request.step.as_ref().map_or(&request.round_id, |step| &step.run_uid);
        let turn = || Arc::clone(self.turn_of(caller, queue));
        if confirmation == Confirmation::ByPublication {
            let turn = turn().lock_owned().await;
            if let Some(decision) = decide_unconfirmed(member, caller, request) {
                return Ok((decision, turn));
            }
        }
        let is_new = |decision: &Decision| matches!(decision, Decision::Start(_));
        // Only the call that proposes can do without a read index. The others take it before they wait for their turn, so
        // that they share their round trips to the other members.
        if let Ok(turn) = turn().try_lock_owned()
            && let Some(decision) = decide_unconfirmed(member, caller, request).filter(is_new)
        {
            return Ok((decision, turn));
        }
        member.read_index().await?;
        let turn = turn().lock_owned().await;
        let state = member.consensus.state();
        Ok((decide(member, &state, now(member, &state), caller, request)?, turn))
    }

    /// The lock under which a round's start or growth is decided and proposed.
    pub(in crate::client_api) fn turn_of(&self, caller: &Caller, id: &str) -> &Arc<Mutex<()>> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(id);
        if caller.has_share() { &self.with_share } else { &self.by_id[hash as usize % QUEUES] }
    }
}

/// The decision of a leader that may have been replaced; `None` for a refusal, or if this member cannot propose.
fn decide_unconfirmed(member: &Member, caller: &Caller, request: &v1::StartRoundRequest) -> Option<Decision> {
    let now = member.consensus.leader_time()?;
    decide(member, &member.consensus.state(), now, caller, request).ok()
}

/// The state machine applies the same rules, except for the caller's share, the disks, and the limits that follow from memory.
fn decide(
    member: &Member,
    state: &State,
    now: ClusterTime,
    caller: &Caller,
    request: &v1::StartRoundRequest,
) -> Result<Decision, ApiError> {
    if let Some(step) = &request.step {
        let step = StepName::read(step)?;
        let run = runs::find_for_worker(state, caller, step.run, &step.worker)?;
        let start = StartRequest::for_new_round(request, state)?;
        caller.facts().round(&start.id);
        caller.check_round_id(&start.id)?;
        let is_usable =
            |round: &&Round| matches!(round.phase(), Phase::Open) || upload_of(round, &step.worker).is_some();
        return match state.step_round(run, step.number).filter(is_usable) {
            Some(round) => Ok(Decision::Exists(round.uid())),
            None => decide_new(member, state, now, caller, start, 0),
        };
    }
    // A start that is repeated after the limits have changed still means the same round. It is not logged before the raise, so it
    // keeps its mark at any cluster version.
    let existing = request.round_id.parse().ok().filter(|id| caller.may_see(id)).and_then(|id| state.round_by_id(&id));
    let repeated = existing.and_then(|round| StartRequest::read(request, state.limits_of(round)).ok());
    let StartRequest { id, mut spec } = repeated.map_or_else(|| StartRequest::for_new_round(request, state), Ok)?;
    caller.check_round_id(&id)?;
    state.check_not_of_run(&id, &spec)?;
    if let Some(round) = existing {
        round.spec().check_repeated_start(&id, &spec)?;
        if state.marks_rounds() && round.adopts_row_type_of(&spec) {
            // If the round ends meanwhile, the entry may start another.
            spec.ceiling = round.spec().ceiling;
            return Ok(Decision::Start(StartRequest { id, spec }));
        }
        return Ok(Decision::Exists(round.uid()));
    }
    decide_new(member, state, now, caller, StartRequest { id, spec }, request.further_parts)
}

/// Decides the start of a round that does not exist, and which `further_parts` more will follow.
fn decide_new(
    member: &Member,
    state: &State,
    now: ClusterTime,
    caller: &Caller,
    StartRequest { id, mut spec }: StartRequest,
    further_parts: u32,
) -> Result<Decision, ApiError> {
    // A worker that is late must learn that, whatever else is in the way.
    spec.step.map_or(Ok(()), |step| state.check_next_step(step))?;
    let check = |spec: &RoundSpec| {
        // Nothing is set aside for further parts, so the log does not need them.
        if further_parts > 0 {
            state.check_further_parts(&id, spec, further_parts)?;
        }
        caller.check_budget(state, &id, spec, further_parts)?;
        Ok(state.check_new_round(&id, spec, now)?)
    };
    match (check(&spec), &mut spec.choices) {
        // The full hint takes less memory, and the user has not asked for the small one.
        (Err(refusal), Some(choices)) if choices.hint && can_never_fit(state, &refusal) => {
            choices.hint = false;
            check(&spec)?;
        }
        (checked, _) => checked?,
    }
    check_replaces_no_list(state, caller, &id, &spec)?;
    // A step takes the place of an earlier one.
    if spec.step.is_none() {
        check_memory_for_records(state)?;
    }
    check_memory_for_names(state, now)?;
    let file_bytes = state.file_bytes_at_start(&spec, further_parts);
    check_disks(member, state, state.unwritten_bytes().saturating_add(file_bytes))?;
    if spec.max_pairs.is_none() {
        spec.starter_grants = caller.grants_to_remember(&id);
    }
    Ok(Decision::Start(StartRequest { id, spec }))
}

/// Whether a start was refused only for lack of what other rounds are about to give back.
///
/// Its client has to try again. If it failed, other workers of its round might start that a moment later, and then wait for this
/// one for ever.
fn is_temporary(
    member: &Member,
    state: &State,
    caller: &Caller,
    request: &v1::StartRoundRequest,
    refusal: &ApiError,
) -> bool {
    let Ok(StartRequest { id, spec }) = StartRequest::for_new_round(request, state) else { return false };
    let now = now(member, state);
    let is_coming = match *refusal {
        // A lone worker leaves no other waiting. And the publisher of a list makes room itself, once it is refused.
        ApiError::Rejected(Rejection::TooManyRounds { .. })
        | ApiError::TooManyRecords { .. }
        | ApiError::GrantShareExceeded { are_open: false, .. } => {
            spec.expected.workers() > 1 && state.are_rounds_ending(now, |other| is_rival(caller, refusal, &id, other))
        }
        ApiError::TooManyEndedRounds { wait, .. } => wait <= Duration::from_millis(SOON_MS),
        ApiError::Rejected(Rejection::TooManyOpenRounds { .. })
        | ApiError::GrantShareExceeded { are_open: true, .. } => {
            finishing_rivals(member, state, caller, refusal, &id).next().is_some()
        }
        // A list that goes into service frees the memory of the one that it replaces.
        ApiError::Rejected(Rejection::RoundExceedsCeiling { bytes, .. }) => {
            Some(bytes) <= state.ceiling()
                && finishing_rivals(member, state, caller, refusal, &id).any(Round::is_for_list)
        }
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { .. })
        | ApiError::GrantBudgetExceeded { .. }
        | ApiError::DiskFull { .. } => are_bytes_coming(
            member,
            state,
            caller,
            refusal,
            (&id, state.file_bytes_at_start(&spec, request.further_parts)),
        ),
        _ => return false,
    };
    // The rounds that were in the way may all have gone since the refusal.
    is_coming || decide(member, state, now, caller, request).is_ok()
}

/// Whether a round was refused because it exceeds the memory of a node, or a whole quota, even when it is alone.
fn can_never_fit(state: &State, refusal: &ApiError) -> bool {
    match *refusal {
        ApiError::Rejected(Rejection::RoundExceedsCeiling { bytes, .. }) => Some(bytes) > state.ceiling(),
        ApiError::GrantBudgetExceeded { bytes, share, .. } => state.adds_up_reservations() && bytes > share,
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, .. }) => Some(bytes) > state.memory_budget_bytes(),
        _ => false,
    }
}

/// Readers of an unhashed series get its newest Ready round, so only a publisher may add one. A hashed round needs a manifest for that.
fn check_replaces_no_list(state: &State, caller: &Caller, id: &RoundId, spec: &RoundSpec) -> Result<(), ApiError> {
    let is_allowed = spec.hashed || (spec.is_of_publisher() && caller.may_start_list(id));
    match series_of(id.as_str()) {
        Some((series, _)) if !is_allowed && state.has_list(series) => {
            Err(ApiError::SeriesHasList { id: id.clone(), series: series.to_owned() })
        }
        _ => Ok(()),
    }
}

/// Refuses a new round or run while the cluster has as many as its memory allows.
pub(in crate::client_api) fn check_memory_for_records(state: &State) -> Result<(), ApiError> {
    let reached = state.record_limit().filter(|limit| state.record_count() >= *limit);
    reached.map_or(Ok(()), |limit| Err(ApiError::TooManyRecords { limit }))
}

/// Likewise for the names of those that have ended. No name may be freed early.
pub(in crate::client_api) fn check_memory_for_names(state: &State, now: ClusterTime) -> Result<(), ApiError> {
    match state.ended_round_limit().zip(state.next_reuse()) {
        Some((limit, next)) if state.ended_round_count() as u64 >= limit => {
            Err(ApiError::TooManyEndedRounds { limit, wait: Duration::from_millis(next.0.saturating_sub(now.0)) })
        }
        _ => Ok(()),
    }
}

async fn carry_out(
    member: &Member,
    caller: &Caller,
    decision: Decision,
    turn: OwnedMutexGuard<()>,
) -> Result<RoundUid, ApiError> {
    let uid = match decision {
        Decision::Exists(uid) => uid,
        Decision::Start(StartRequest { id, spec }) => {
            let start = Command::StartRound { uid: RoundUid(random()?), id, spec };
            let reply = propose_in_turn(member, start, turn).await?;
            let Reply::Round { uid } = reply else { return Err(unexpected(&reply)) };
            caller.facts().started_round();
            uid
        }
    };
    caller.facts().round_uid(uid);
    record_round(uid);
    Ok(uid)
}

/// Proposes on a task of its own: if the caller goes away, the next start must still see this entry in its grant's quota.
pub(in crate::client_api) async fn propose_in_turn(
    member: &Member,
    command: Command,
    turn: OwnedMutexGuard<()>,
) -> Result<Reply, ApiError> {
    let member = member.clone();
    let proposing = async move {
        let _turn = turn;
        member.propose(command).await
    };
    tokio::spawn(proposing.in_current_span()).await.unwrap_or(Err(ApiError::OutcomeUnknown { leader: None }))
}
