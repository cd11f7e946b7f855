//! The caller of a method, as its service sees it: which rounds, worker names and memory it may use.
//!
//! Whatever a service asks here is also noted for the audit log.

use std::{fmt, sync::Arc};

use http::HeaderMap;
use silhouette_proto::{CLIENT_VERSION_HEADER, SERIES_WORKER};
use silhouette_tls::{ANY_NAME, Grant, Rights, Role};

use super::{Facts, principal::Principal};
use crate::{
    error::{ApiError, RoundName},
    ids::{RoundId, RoundUid, RunName, WorkerName},
    state::{Round, RoundSpec, State},
};

/// The caller of a method. It has only the grants whose role may call that method.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    principal: Principal,
    /// Of the rules that admitted it.
    pub(super) generation: u64,
    facts: Facts,
    /// Why it may not call the method at all.
    refusal: Option<ApiError>,
    is_anonymous: bool,
    /// Whether a node hides all rounds from it that are not for lists.
    sees_only_lists: bool,
    /// Covers the rounds that it may download without a grant of its own, if it may see them.
    public_downloads: Option<Arc<Rights>>,
}

impl Caller {
    pub(super) const fn new(principal: Principal, facts: Facts, generation: u64) -> Self {
        Self {
            principal,
            generation,
            facts,
            refusal: None,
            is_anonymous: false,
            sees_only_lists: false,
            public_downloads: None,
        }
    }

    /// A caller who may do nothing. Its service learns the round for the audit log, and then refuses it.
    pub(super) fn refused(refusal: Option<ApiError>, facts: Facts) -> Self {
        Self { refusal, ..Self::new(Principal { grants: Some(Vec::new()), ..Principal::default() }, facts, 0) }
    }

    /// The caller that started a round. The round counts towards that caller's share, no matter who publishes to it.
    pub(crate) fn starter_of(spec: &RoundSpec) -> Self {
        Self::new(Principal { grants: Some(spec.starter_grants.clone()), ..Principal::default() }, Facts::default(), 0)
    }

    /// The same caller, marked as one who looks keys up without credentials, or not.
    pub(crate) fn with_anonymity(self, is_anonymous: bool) -> Self {
        Self { is_anonymous, ..self }
    }

    pub(super) fn with_public_downloads(self, public_downloads: Option<Arc<Rights>>) -> Self {
        Self { public_downloads, ..self }
    }

    /// The same caller with only this grant for anyone, unless it has grants of its own.
    pub(super) fn limited_to(mut self, grant: &Grant) -> Self {
        if self.principal.grants.is_none() {
            (self.principal.grants, self.principal.public_grants) = (Some(Vec::new()), vec![grant.clone()]);
        }
        self
    }

    /// The same caller, limited to lists unless it has grants.
    pub(super) fn limited_to_lists(self) -> Self {
        Self { sees_only_lists: self.principal.grants.is_none(), ..self }
    }

    /// Whether it looks keys up without credentials. Then it shares a turn with all such callers.
    pub(crate) const fn is_anonymous(&self) -> bool {
        self.is_anonymous
    }

    #[cfg(test)]
    pub(crate) fn unrestricted() -> Self {
        Self::new(Principal::default(), Facts::default(), 0)
    }

    /// The caller of a request, which the call layer has identified. Without that layer, nothing is allowed.
    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Self {
        request.extensions().get().cloned().unwrap_or_else(|| Self::refused(None, Facts::default()))
    }

    /// What the audit log will say about the call.
    pub(crate) const fn facts(&self) -> &Facts {
        &self.facts
    }

    /// Fails if its role may not call the method.
    pub(crate) fn check_method(&self) -> Result<(), ApiError> {
        self.refusal.clone().map_or(Ok(()), Err)
    }

    /// The same caller, for a part of its call that does what the method at this path does; `None` if it may not call that.
    pub(crate) fn for_method(&self, path: &str) -> Option<Self> {
        Some(Self { principal: self.principal.clone().for_method(path).ok()?, ..self.clone() })
    }

    /// Adds the caller to a request that is forwarded.
    pub(crate) fn write_headers(&self, headers: &mut HeaderMap) {
        self.principal.write_headers(headers);
        if let Some(version) = self.facts.record().client_version.clone() {
            headers.insert(CLIENT_VERSION_HEADER, version);
        }
    }

    fn any_grant(&self, allows: impl Fn(&Grant) -> bool) -> bool {
        self.principal.grants.is_none() || self.all_grants().any(allows)
    }

    /// Its own grants, and those that it has as anyone.
    fn all_grants(&self) -> impl Iterator<Item = &Grant> {
        self.grants().iter().chain(&self.principal.public_grants)
    }

    fn grants(&self) -> &[Grant] {
        self.principal.grants.as_deref().unwrap_or_default()
    }

    /// Whether the caller may know that this round exists.
    pub(crate) fn may_see(&self, round: &RoundId) -> bool {
        self.any_grant(|grant| grant.rights.cover_round(round.as_str()))
    }

    /// Whether a node may serve this round to the caller.
    pub(crate) fn may_look_up(&self, round: &RoundId, is_for_list: bool) -> bool {
        self.may_see(round) && (is_for_list || !self.sees_only_lists)
    }

    fn any_own_grant(&self, allows: impl Fn(&Grant) -> bool) -> bool {
        !self.is_anonymous && (self.principal.grants.is_none() || self.grants().iter().any(allows))
    }

    /// Whether the caller may use this round by its own rights, and not only as a member of the public.
    pub(crate) fn has_own_grant_for(&self, round: &RoundId) -> bool {
        self.any_own_grant(|grant| grant.rights.cover_round(round.as_str()))
    }

    /// Whether the caller may download this round's masked encoding if the round allows it. A grant for anyone is enough
    /// only for the series of `--public-downloads`.
    pub(crate) fn may_download(&self, round: &RoundId) -> bool {
        let is_open = self.public_downloads.as_ref().is_some_and(|rights| rights.cover_round(round.as_str()));
        self.has_own_grant_for(round) || (is_open && self.may_see(round))
    }

    /// Whether the caller may copy this round even if it forbids downloads.
    pub(crate) fn is_mirror_of(&self, round: &RoundId) -> bool {
        self.grants().iter().any(|grant| grant.rights.role == Role::Mirror && grant.rights.cover_round(round.as_str()))
    }

    /// Whether the caller may have the raw pairs of a plain round, which neither a mirror nor the public may.
    pub(crate) fn may_see_pairs(&self, round: &RoundId) -> bool {
        self.any_own_grant(|grant| grant.rights.role != Role::Mirror && grant.rights.cover_round(round.as_str()))
    }

    /// Whether attaching a manifest may delete this round. A worker may attach manifests, but never deletes rounds.
    pub(crate) fn may_prune(&self, round: &RoundId) -> bool {
        self.any_grant(|grant| grant.rights.role != Role::Worker && grant.rights.cover_round(round.as_str()))
    }

    /// Whether the caller may start this round for a list. Any other worker could have it sealed without pairs at a deadline.
    pub(crate) fn may_start_list(&self, round: &RoundId) -> bool {
        let is_publisher =
            |rights: &Rights| rights.role != Role::Worker || rights.worker.as_deref() == Some(SERIES_WORKER);
        self.any_grant(|grant| is_publisher(&grant.rights) && grant.rights.cover_round(round.as_str()))
    }

    /// Whether the caller is not limited to some rounds.
    pub(crate) fn may_see_all(&self) -> bool {
        self.any_grant(|grant| grant.rights.rounds.is_none())
    }

    /// Notes the round that the call is about.
    pub(crate) fn record_round(&self, state: &State, name: &RoundName) {
        match name {
            RoundName::Id(id) => self.facts.round(id),
            RoundName::Uid(uid) => {
                self.facts.round_uid(*uid);
                state.round(*uid).inspect(|round| self.facts.round(round.id()));
            }
        }
    }

    /// Fails if the caller may not use a round. A round that it names by uid is then reported as not found, so that the
    /// error does not reveal its id.
    pub(crate) fn check_round(&self, state: &State, name: &RoundName) -> Result<(), ApiError> {
        self.record_round(state, name);
        let is_for_list = || match name {
            RoundName::Id(id) => state.round_by_id(id).is_some_and(Round::is_for_list),
            RoundName::Uid(uid) => state.live_round(*uid).is_some_and(Round::is_for_list),
        };
        match name {
            _ if self.sees_only_lists && !is_for_list() => Err(ApiError::NotAList { round: name.clone() }),
            RoundName::Id(id) => self.check_round_id(id),
            RoundName::Uid(uid) if state.round(*uid).is_some_and(|round| !self.may_see(round.id())) => {
                Err(ApiError::RoundNotFound { round: name.clone() })
            }
            RoundName::Uid(_) => Ok(()),
        }
    }

    /// Fails if the caller may not use the round with this id, whether there is one or not.
    pub(crate) fn check_round_id(&self, round: &RoundId) -> Result<(), ApiError> {
        if self.may_see(round) { Ok(()) } else { Err(self.forbid(&format!("round {round}"))) }
    }

    /// Fails if the caller may not use the first round of this series, whether there is one or not.
    pub(crate) fn check_series(&self, series: &RoundId) -> Result<(), ApiError> {
        match self.check_example(&format!("{series}/1"), format_args!("series {series}")) {
            // A visitor is far more likely to have mistyped the name than to have forgotten a token.
            Err(ApiError::Forbidden { why }) if self.is_anonymous => {
                Err(ApiError::NotPublic { series: series.clone(), why })
            }
            outcome => outcome,
        }
    }

    /// Fails if the caller's own patterns are narrower than this one.
    pub(crate) fn check_pattern(&self, pattern: &str) -> Result<(), ApiError> {
        // A `*` in an id is covered only by a `*` in a pattern.
        self.check_example(&pattern.replace('#', "1"), format_args!("all rounds {pattern}"))
    }

    /// Forbids `object` unless a grant covers this example of its rounds.
    fn check_example(&self, example: &str, object: fmt::Arguments<'_>) -> Result<(), ApiError> {
        if self.any_grant(|grant| grant.rights.cover_round(example)) {
            Ok(())
        } else {
            Err(self.forbid(&object.to_string()))
        }
    }

    fn forbid(&self, object: &str) -> ApiError {
        let who = if self.is_anonymous { "a caller without credentials" } else { "this caller" };
        let patterns = patterns(self.all_grants());
        let allowed = if patterns.is_empty() { "none" } else { &patterns };
        ApiError::Forbidden { why: format!("{who} may not use {object}, only {allowed}") }
    }

    /// Fails if the caller may not publish under this name in this round. One grant must allow both.
    pub(crate) fn check_publisher(&self, state: &State, uid: RoundUid, worker: &WorkerName) -> Result<(), ApiError> {
        self.facts.worker(worker);
        self.check_round(state, &RoundName::Uid(uid))?;
        self.check_worker_name(state.round(uid).as_deref().map(Round::id), worker)
    }

    /// Whether the caller may know that this run exists.
    pub(crate) fn may_see_run(&self, run: &RunName) -> bool {
        self.may_see(&run.step_id(1))
    }

    /// Fails if the caller may not use the first step of this run, whether there is one or not.
    pub(crate) fn check_run(&self, run: &RunName) -> Result<(), ApiError> {
        self.facts.detail(format_args!("run {run}"));
        self.check_example(run.step_id(1).as_str(), format_args!("the rounds of run {run}"))
    }

    /// Fails if the caller may not publish that step under this name.
    pub(crate) fn check_run_worker(&self, run: &RunName, worker: &WorkerName) -> Result<(), ApiError> {
        self.facts.worker(worker);
        self.check_run(run)?;
        self.check_worker_name(Some(&run.step_id(1)), worker)
    }

    fn check_worker_name(&self, round: Option<&RoundId>, worker: &WorkerName) -> Result<(), ApiError> {
        let covers = |grant: &Grant| round.is_none_or(|round| grant.rights.cover_round(round.as_str()));
        let is_named = |grant: &Grant| match grant.rights.role {
            Role::Node => true,
            Role::Publisher => worker.as_str() == SERIES_WORKER,
            // A placeholder must not let a worker replace lists.
            _ if worker.as_str() == SERIES_WORKER => grant.rights.worker.as_deref() == Some(SERIES_WORKER),
            _ => grant.rights.cover_worker(worker.as_str()),
        };
        if self.any_grant(|grant| covers(grant) && is_named(grant)) {
            return Ok(());
        }
        let why = match self
            .grants()
            .iter()
            .filter(|grant| covers(grant))
            .find_map(|grant| grant.rights.worker.as_ref())
        {
            Some(name) if name.contains('*') => {
                format!(
                    "worker {name} may not publish as {worker}; in its name, {ANY_NAME} stands for any text, but * does not"
                )
            }
            Some(name) => format!("worker {name} may publish as {name}, not as {worker}"),
            None => "the caller's credentials name no worker".to_owned(),
        };
        Err(ApiError::Forbidden { why })
    }

    /// Whether one grant covers both rounds, so that they count towards the same share.
    pub(crate) fn has_grant_for_both(&self, one: &RoundId, other: &RoundId) -> bool {
        self.grants().iter().any(|grant| [one, other].iter().all(|id| grant.rights.cover_round(id.as_str())))
    }

    /// Whether [`Caller::check_budget`] depends on the rounds that exist.
    pub(crate) fn has_share(&self) -> bool {
        self.grants().iter().any(|grant| grant.open_rounds.is_some() || grant.memory.is_some())
    }

    /// What a round without a bound has to remember of its starter. Names of workers are left out, since it is stored in the clear.
    pub(crate) fn grants_to_remember(&self, id: &RoundId) -> Vec<Grant> {
        let unnamed =
            |grant: &Grant| Grant { rights: Rights { worker: None, ..grant.rights.clone() }, ..grant.clone() };
        self.grants_for(id).filter(|_| self.has_share()).map(unnamed).collect()
    }

    /// Fails if a new round would exceed the quota or the share of rounds of every grant that covers it.
    pub(crate) fn check_budget(
        &self,
        state: &State,
        id: &RoundId,
        spec: &RoundSpec,
        further_parts: u32,
    ) -> Result<(), ApiError> {
        let bytes = || state.charge_at_start(spec, further_parts);
        self.check_any_grant(id, |grant| {
            check_open_share(grant, state)?;
            // A step takes the place of its run.
            if spec.step.is_none() {
                check_stored_share(grant, state)?;
            }
            check_quota(grant, state, id, bytes)
        })
    }

    /// Fails if a new run would exceed the share of rounds of every grant that covers it.
    pub(crate) fn check_room_for_run(&self, state: &State, run: &RunName) -> Result<(), ApiError> {
        self.check_any_grant(&run.step_id(1), |grant| check_stored_share(grant, state))
    }

    /// Succeeds if one of the grants that cover a round passes a check, or if the caller needs none.
    fn check_any_grant(&self, id: &RoundId, check: impl Fn(&Grant) -> Result<(), ApiError>) -> Result<(), ApiError> {
        self.grants_for(id).map(check).reduce(Result::or).unwrap_or(Ok(()))
    }

    /// Fails if the charge of a round cannot rise by `bytes` within the quota of any grant that covers it.
    pub(crate) fn check_increase(&self, state: &State, id: &RoundId, bytes: u64) -> Result<(), ApiError> {
        self.check_any_grant(id, |grant| check_quota(grant, state, id, || bytes))
    }

    fn grants_for(&self, id: &RoundId) -> impl Iterator<Item = &Grant> {
        self.grants().iter().filter(|grant| grant.rights.cover_round(id.as_str()))
    }
}

/// Fails if the rounds of a grant have used up their share of the open rounds.
fn check_open_share(grant: &Grant, state: &State) -> Result<(), ApiError> {
    let Some(limit) = grant.open_rounds.map(|count| u64::from(count.get())) else { return Ok(()) };
    let open = state.unfinished_rounds().filter(|round| grant.rights.cover_round(round.id().as_str()));
    if open.count() as u64 >= limit {
        return Err(ApiError::GrantShareExceeded { are_open: true, limit, rounds: patterns([grant]) });
    }
    Ok(())
}

/// Fails if they have used up the same share of all rounds. A run counts as one, together with its steps.
fn check_stored_share(grant: &Grant, state: &State) -> Result<(), ApiError> {
    let Some(open_limit) = grant.open_rounds.map(|count| u64::from(count.get())) else { return Ok(()) };
    let limits = state.limits();
    let limit = open_limit * u64::from(limits.max_rounds) / u64::from(limits.max_open_rounds.max(1));
    let covers = |id: &RoundId| grant.rights.cover_round(id.as_str());
    let rounds = state.live_rounds().filter(|round| round.spec().step.is_none() && covers(round.id()));
    let runs = state.live_runs(None).filter(|run| covers(&run.name.step_id(1)));
    if (rounds.count() + runs.count()) as u64 >= limit {
        return Err(ApiError::GrantShareExceeded { are_open: false, limit, rounds: patterns([grant]) });
    }
    Ok(())
}

/// Fails if a round needs more bytes than the quota of a grant has left.
fn check_quota(grant: &Grant, state: &State, id: &RoundId, bytes: impl FnOnce() -> u64) -> Result<(), ApiError> {
    let Some(budget) = grant.memory else { return Ok(()) };
    let bytes = bytes();
    let own = state.live_rounds().filter(|round| grant.rights.cover_round(round.id().as_str()));
    let limit =
        own.fold(budget, |left, round| left.saturating_sub(state.charge_of(round)).saturating_sub(round.note_bytes()));
    if limit >= bytes {
        return Ok(());
    }
    Err(ApiError::GrantBudgetExceeded { id: id.clone(), bytes, limit, share: budget, rounds: patterns([grant]) })
}

/// The patterns of rounds in these grants, as a list.
fn patterns<'a>(grants: impl IntoIterator<Item = &'a Grant>) -> String {
    grants
        .into_iter()
        .flat_map(|grant| grant.rights.rounds.iter().flatten())
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(", ")
}
