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
    line::{Claim, Line, Need},
    memory_advice::advise,
};
use crate::{
    access::Caller,
    client_api::{random, unexpected, validate::StartRequest},
    config::LimitsSection,
    error::ApiError,
    ids::{ClusterTime, RoundId, RoundUid},
    node::Member,
    state::{Command, Rejection, Reply, Round, RoundSpec, SOON_MS, State},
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
    pub(super) line: Arc<Line>,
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
    /// The round is new, or has yet to record the type of its rows.
    Start(StartRequest),
}

impl Starts {
    pub(super) fn new(limits: &LimitsSection) -> Self {
        let by_id = Arc::new(array::from_fn(|_| Arc::default()));
        Self { by_id, with_share: Arc::default(), line: Arc::new(Line::new(limits)) }
    }

    /// Starts a round, or returns the one that was started with the same spec.
    pub(super) async fn start(
        &self,
        member: &Member,
        caller: &Caller,
        request: &v1::StartRoundRequest,
        confirmation: Confirmation,
    ) -> Result<RoundUid, ApiError> {
        let id: Option<RoundId> = request.round_id.parse().ok();
        let claim = || id.as_ref().map(|id| claim_to_start(caller, id));
        let exists = |state: &State| id.as_ref().is_some_and(|id| state.round_by_id(id).is_some());
        let attempt = || self.try_to_start(member, caller, request, confirmation);
        self.in_line(member, claim, exists, attempt).await.map_err(|refusal| {
            let advised = |refusal| advise(&member.consensus.state(), caller, request, refusal);
            match refusal {
                ApiError::Temporary(refusal) => ApiError::Temporary(Box::new(advised(*refusal))),
                refusal => advised(refusal),
            }
        })
    }

    /// Repeats an `attempt` that gets a temporary refusal, for as long as the call may wait in line. It holds no turn meanwhile, since
    /// the rounds that make room need those too.
    pub(super) async fn in_line<T, A: Future<Output = Result<T, ApiError>>>(
        &self,
        member: &Member,
        claim: impl Fn() -> Option<Claim>,
        is_over: impl Fn(&State) -> bool,
        attempt: impl Fn() -> A,
    ) -> Result<T, ApiError> {
        let mut place = None;
        loop {
            let reserved_bytes = member.consensus.state().reserved_bytes();
            let outcome = attempt().await;
            let Err(ApiError::Temporary(refusal)) = &outcome else {
                self.line.give_up_turn(claim);
                return outcome;
            };
            let lacked_room = !matches!(**refusal, ApiError::InLine { .. });
            place = place.or_else(|| self.line.enter(&claim()?));
            let Some(place) = &place else { return outcome };
            if !place.wait(&member.consensus, lacked_room.then_some(reserved_bytes), &is_over).await {
                return outcome;
            }
        }
    }

    async fn try_to_start(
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
            let is_temporary = self.is_temporary(&state, now(member, &state), caller, request, &refusal);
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
        let turn = || Arc::clone(self.turn_of(caller, &request.round_id));
        if confirmation == Confirmation::ByPublication {
            let turn = turn().lock_owned().await;
            if let Some(decision) = self.decide_unconfirmed(member, caller, request) {
                return Ok((decision, turn));
            }
        }
        let is_new = |decision: &Decision| matches!(decision, Decision::Start(_));
        // Only the call that proposes can do without a read index. The others take it before they wait for their turn, so
        // that they share their round trips to the other members.
        if let Ok(turn) = turn().try_lock_owned()
            && let Some(decision) = self.decide_unconfirmed(member, caller, request).filter(is_new)
        {
            return Ok((decision, turn));
        }
        member.read_index().await?;
        let turn = turn().lock_owned().await;
        let state = member.consensus.state();
        Ok((self.decide(&state, now(member, &state), caller, request)?, turn))
    }

    /// The lock under which a round's start or growth is decided and proposed.
    pub(super) fn turn_of(&self, caller: &Caller, id: &str) -> &Arc<Mutex<()>> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(id);
        if caller.has_share() { &self.with_share } else { &self.by_id[hash as usize % QUEUES] }
    }

    /// The decision of a leader that may have been replaced; `None` for a refusal, or if this member cannot propose.
    fn decide_unconfirmed(
        &self,
        member: &Member,
        caller: &Caller,
        request: &v1::StartRoundRequest,
    ) -> Option<Decision> {
        let now = member.consensus.leader_time()?;
        self.decide(&member.consensus.state(), now, caller, request).ok()
    }

    /// The state machine applies the same rules, except for the caller's share, the limit on ended rounds and the line.
    fn decide(
        &self,
        state: &State,
        now: ClusterTime,
        caller: &Caller,
        request: &v1::StartRoundRequest,
    ) -> Result<Decision, ApiError> {
        // A start that is repeated after the limits have changed still means the same round. It is not logged before the raise, so it
        // keeps its mark at any cluster version.
        let existing =
            request.round_id.parse().ok().filter(|id| caller.may_see(id)).and_then(|id| state.round_by_id(&id));
        let repeated = existing.and_then(|round| StartRequest::read(request, state.limits_of(round)).ok());
        let StartRequest { id, mut spec } = repeated.map_or_else(|| StartRequest::for_new_round(request, state), Ok)?;
        caller.check_round_id(&id)?;
        if let Some(round) = existing {
            round.spec().check_repeated_start(&id, &spec)?;
            let is_logged = state.marks_rounds() && round.adopts_row_type_of(&spec);
            return Ok(if is_logged {
                Decision::Start(StartRequest { id, spec })
            } else {
                Decision::Exists(round.uid())
            });
        }
        let check = |spec: &RoundSpec| {
            // Nothing is reserved for further parts, so the log does not need them.
            if request.further_parts > 0 {
                state.check_further_parts(&id, spec, request.further_parts)?;
            }
            caller.check_budget(state, &id, spec, request.further_parts)?;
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
        check_ended_rounds(state, now)?;
        self.check_turn(&claim_to_start(caller, &id))?;
        if spec.starts_small() {
            spec.starter_grants = caller.grants_for_growth(&id);
        }
        Ok(Decision::Start(StartRequest { id, spec }))
    }

    /// Keeps a round from taking the room that another is waiting for, or small rounds would starve large ones.
    pub(super) fn check_turn(&self, claim: &Claim) -> Result<(), ApiError> {
        if self.line.is_turn_of(claim) { Ok(()) } else { Err(ApiError::InLine { id: claim.id.clone() }) }
    }

    /// Whether a start was refused only for lack of what other rounds are about to give back.
    ///
    /// Such a start has to wait. If it failed, other workers of its round might start that a moment later, and then wait for this
    /// one for ever.
    fn is_temporary(
        &self,
        state: &State,
        now: ClusterTime,
        caller: &Caller,
        request: &v1::StartRoundRequest,
        refusal: &ApiError,
    ) -> bool {
        let Ok(StartRequest { id, spec }) = StartRequest::read(request, state.limits()) else { return false };
        let is_coming = match *refusal {
            // A lone worker leaves no other waiting. And the publisher of a list makes room itself, once it is refused.
            ApiError::Rejected(Rejection::TooManyRounds { .. })
            | ApiError::GrantShareExceeded { are_open: false, .. } => Some(
                spec.expected.workers() > 1
                    && state.are_rounds_ending(now, |other| is_rival(caller, refusal, &id, other)),
            ),
            ApiError::TooManyEndedRounds { wait, .. } => Some(wait <= Duration::from_millis(SOON_MS)),
            _ => self.is_room_coming(state, now, caller, &id, refusal),
        };
        // The rounds that were in the way may all have gone since the refusal.
        let is_gone = || matches!(self.decide(state, now, caller, request), Ok(_) | Err(ApiError::InLine { .. }));
        is_coming.is_some_and(|is_coming| is_coming || is_gone())
    }

    /// Whether unfinished rounds are about to give back the place or the memory that a round lacks; `None` for any other refusal.
    pub(super) fn is_room_coming(
        &self,
        state: &State,
        now: ClusterTime,
        caller: &Caller,
        id: &RoundId,
        refusal: &ApiError,
    ) -> Option<bool> {
        let missing_bytes = match *refusal {
            ApiError::InLine { .. } => return Some(true),
            ApiError::Rejected(Rejection::TooManyOpenRounds { .. })
            | ApiError::GrantShareExceeded { are_open: true, .. } => 1,
            ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, limit, .. })
            | ApiError::GrantBudgetExceeded { bytes, limit, .. } => bytes.saturating_sub(limit),
            _ => return None,
        };
        // An abandoned round frees nothing, and rounds that wait to grow would wait for each other.
        let will_finish =
            |round: &&Round| round.is_moving(now) && round.id() != id && !self.line.is_waiting_to_grow(round);
        let rivals = state.unfinished_rounds().filter(|round| is_rival(caller, refusal, id, round.id()));
        Some(
            rivals.filter(will_finish).fold(0, |bytes, round| round.reserved_bytes().saturating_add(bytes))
                >= missing_bytes,
        )
    }
}

fn claim_to_start(caller: &Caller, id: &RoundId) -> Claim {
    Claim { need: Need::Start, id: id.clone(), share: caller.share_of(id) }
}

/// The cluster's time. The state's own clock stands still between entries.
pub(super) fn now(member: &Member, state: &State) -> ClusterTime {
    member.consensus.leader_time().unwrap_or_else(|| state.clock())
}

/// Whether a round was refused because it exceeds the whole budget of the cluster or of its share.
fn can_never_fit(state: &State, refusal: &ApiError) -> bool {
    match *refusal {
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, .. }) => Some(bytes) > state.memory_budget_bytes(),
        ApiError::GrantBudgetExceeded { bytes, share, .. } => bytes > share,
        _ => false,
    }
}

/// Whether the `other` round counts towards the limit that has refused this one.
fn is_rival(caller: &Caller, refusal: &ApiError, id: &RoundId, other: &RoundId) -> bool {
    let is_share = matches!(refusal, ApiError::GrantShareExceeded { .. } | ApiError::GrantBudgetExceeded { .. });
    !is_share || caller.has_grant_for_both(id, other)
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

/// Refuses a new round while the cluster has as many ended ones as its memory allows. None of their names may be freed early.
fn check_ended_rounds(state: &State, now: ClusterTime) -> Result<(), ApiError> {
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
