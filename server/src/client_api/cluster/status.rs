//! `GetStatus`: what a node knows about itself. It names only rounds that the caller may see.

use std::collections::{BTreeMap, BTreeSet};

use silhouette_proto::v1;

use crate::{
    access::Caller,
    client_api::{task_failed, wire},
    consensus::MemberProgress,
    encoding::DamagedPart,
    error::ApiError,
    ids::RoundUid,
    node::{Member, NodeHandle},
    readiness::Check,
    state::{Round, State},
    storage::Identity,
};

/// Maximum number of rounds that are listed by name if a member lacks them. More would not help, and this call is
/// frequent.
const MAX_NAMED_ROUNDS: usize = 16;

/// The node's identity, in every state of its life.
pub(super) fn identity(node: &NodeHandle) -> Result<v1::Identity, ApiError> {
    let identity = node.store()?.identity();
    let membership = match (&identity, node.member_in_any_condition()) {
        (Identity::Member { id, .. }, Some(member)) => member.consensus.state().member_state(*id),
        _ => None,
    };
    Ok(wire::identity(&identity, membership, node.settings().name.clone(), node.advertised()))
}

/// Everything that the node knows about itself. Without a running member: identity, disk and checks.
pub(super) async fn status(node: &NodeHandle, caller: &Caller) -> Result<v1::GetStatusResponse, ApiError> {
    let identity = identity(node)?;
    let store = node.store()?;
    let storage_damage = store.damage().map_or_default(|damage| damage.to_string());
    let disk = tokio::task::spawn_blocking(move || (store.disk_bytes(), store.disk_space())).await;
    let (disk_bytes, space) = disk.map_err(|error| task_failed(&error))?;
    let common = v1::GetStatusResponse {
        identity: Some(identity),
        storage_damage,
        disk_bytes,
        disk_free_bytes: space.map_or(0, |space| space.free_bytes),
        disk_total_bytes: space.map_or(0, |space| space.total_bytes),
        ..without_storage(node)
    };
    Ok(match node.member_even_if_fenced() {
        Ok(member) => with_member_status(common, &member, caller),
        Err(_) => common,
    })
}

/// Describes the list in service of each series. A node that is not a running member describes none.
pub(super) fn lists(node: &NodeHandle, caller: &Caller, series: &[String]) -> Vec<v1::ListStatus> {
    let Ok(member) = node.member() else { return Vec::new() };
    let state = member.consensus.state();
    let is_visible = |series: &&String| series.parse().is_ok_and(|series| caller.check_series(&series).is_ok());
    let describe = |series: &String| {
        let list = state.list_in_service(series).filter(|list| caller.may_see(list.id()));
        let Some((list, agreed)) = list.zip(list.and_then(Round::ready)) else {
            return v1::ListStatus { series: series.clone(), ..v1::ListStatus::default() };
        };
        v1::ListStatus {
            series: series.clone(),
            round_id: list.id().to_string(),
            manifest: list.record.manifest.clone().unwrap_or_default(),
            capacity: agreed.parameters.capacity,
            age_ms: state.clock().0.saturating_sub(agreed.ready_at.0),
            lost: state.is_list_lost(list),
        }
    };
    BTreeSet::from_iter(series).into_iter().filter(is_visible).map(describe).collect()
}

/// What the node knows about itself before its storage is open.
pub(super) fn without_storage(node: &NodeHandle) -> v1::GetStatusResponse {
    v1::GetStatusResponse {
        checks: node.verdict().checks.into_iter().map(check).collect(),
        draining: node.is_draining(),
        tls: node.access().status().map(|tls| tls.message),
        ..v1::GetStatusResponse::default()
    }
}

fn check(check: Check) -> v1::Check {
    v1::Check { name: check.name.to_string(), ok: check.ok, message: check.message, reason: check.reason.into() }
}

/// Adds what a member knows, even if it has stopped serving.
pub(super) fn with_member_status(
    common: v1::GetStatusResponse,
    member: &Member,
    caller: &Caller,
) -> v1::GetStatusResponse {
    let raft = member.consensus.status().borrow().clone();
    // From the log itself, since a member that has stopped publishes no status.
    let (last_index, last_term) = member.consensus.store().log().last();
    let rounds_held = member.encodings.held_count() as u32;
    let cache = member.encodings.cache_use();
    let degraded = member.encodings.degraded().borrow().clone();
    let state = member.consensus.state();
    let lost = state.live_rounds().filter(|round| round.is_lost() && caller.may_see(round.id()));
    let blocking_rounds = member.consensus.leader_time().map_or(0, |now| state.blocking_rounds(now)) as u32;
    let oversized = member.encodings.oversized().into_iter().filter_map(|uid| state.live_round(uid));
    let oversized: BTreeMap<_, _> =
        oversized.map(|round| (round.id(), round)).filter(|(id, _)| caller.may_see(id)).collect();
    v1::GetStatusResponse {
        stored_bytes: state.stored_bytes(),
        cache_bytes: cache.bytes(),
        cache_capacity_bytes: cache.capacity_bytes,
        cache_misses: member.encodings.misses().count,
        oversized_round_ids: oversized.keys().take(MAX_NAMED_ROUNDS).map(ToString::to_string).collect(),
        needed_budget_bytes: oversized.into_values().map(Round::sufficient_budget_bytes).max().unwrap_or(0),
        least_budget_bytes: Some(state.needed_budget_bytes()),
        blocking_rounds,
        upgrade_blocker_ids: member.consensus.upgrade_blockers().lock().iter().map(|blocker| blocker.0).collect(),
        blocks_all_rounds: blocking_rounds > 0,
        term: raft.term.0,
        leader_id: raft.leader.map_or(0, |leader| leader.0),
        first_index: raft.first_index.0,
        last_index: last_index.0,
        last_term: last_term.0,
        commit_index: raft.commit.0,
        applied_index: raft.applied.0,
        rounds_held,
        rounds_known: state.live_round_count() as u32,
        progress: raft.progress.iter().map(|of| progress(&state, of, caller)).collect(),
        fence: member.consensus.fence().map_or_default(ToString::to_string),
        rounds_at_risk: state.rounds_at_risk().count() as u32,
        lost_round_ids: lost.take(MAX_NAMED_ROUNDS).map(|round| round.id().to_string()).collect(),
        degradations: degraded.iter().filter_map(|(uid, part)| degradation(&state, *uid, *part, caller)).collect(),
        ..common
    }
}

/// `None` for a round that has ended in the meantime, or that the caller may not see.
fn degradation(state: &State, uid: RoundUid, part: DamagedPart, caller: &Caller) -> Option<v1::Degradation> {
    let round = state.live_round(uid).filter(|round| caller.may_see(round.id()))?;
    Some(v1::Degradation {
        round_id: round.id().to_string(),
        round_uid: uid.to_string(),
        message: part.sentence().to_owned(),
    })
}

fn progress(state: &State, of: &MemberProgress, caller: &Caller) -> v1::Progress {
    let missing: Vec<&Round> = state.missing_rounds(of.member).collect();
    let visible = missing.iter().map(|round| round.id()).filter(|id| caller.may_see(id));
    v1::Progress {
        member_id: of.member.0,
        matched_index: of.matched.0,
        active: of.active,
        rounds_missing: missing.len() as u32,
        missing_round_ids: visible.take(MAX_NAMED_ROUNDS).map(ToString::to_string).collect(),
        silent_ms: u64::try_from(of.silence.as_millis()).unwrap_or(u64::MAX),
        caught_up: of.keeps_up && state.may_be_promoted(of.member),
    }
}
