//! Monitors the node itself: its readiness and gRPC health, and whether it is still a member.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;
use tokio::{
    task::block_in_place,
    time::{MissedTickBehavior, interval, sleep, timeout},
};

use super::health::HealthReports;
use crate::{
    consensus::Consensus,
    ids::{LogIndex, MemberId},
    mirror::Mirror,
    node::{Lifecycle, Member, NodeHandle},
    readiness::{Absence, Confirmation, Membership, Observation, Readiness, Verdict},
    state::{PhaseName, RaftConfiguration},
    storage::{Identity, StorageError},
};

/// Pause before the voters are asked again whether this member was removed, since they learn of it one after another.
const REMOVAL_PAUSE: Duration = Duration::from_millis(500);

/// After this long without a leader, a member asks whether it was removed, even if no peer has said so.
const LEADER_TIME_LIMIT: Duration = Duration::from_secs(10);

/// How often the leader is asked within `readiness.leader_silence`, so that one late answer does not fail the check.
const REQUESTS_PER_SILENCE: u32 = 4;

/// Updates readiness and health periodically, and stops the member if it was removed.
pub(crate) async fn observe(node: NodeHandle, mut health: HealthReports) {
    let settings = node.settings().configuration.readiness.clone();
    let mut clock = interval(settings.interval);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut readiness = Readiness::new(settings);
    loop {
        clock.tick().await;
        if let Some(member) = node.member_in_any_condition() {
            node.access().note_members(&member.consensus.state());
        }
        let observation = node.observation();
        if observation.membership == Membership::Removed {
            node.retire().await;
        }
        let verdict = readiness.observe(Instant::now(), &observation);
        node.metrics().divergence().set_condition(observation.fence.is_some(), node.degraded_rounds());
        let damage = node.store().ok().and_then(|store| store.damage());
        node.metrics().divergence().set_damaged_files(damage.map_or(0, |damage| damage.files()));
        log_change(&node.verdict(), &verdict, observation.draining);
        health.update(&observation, verdict.ready, node.knows_leader()).await;
        node.set_verdict(verdict);
    }
}

/// Updates the readiness and health of a mirror periodically.
pub(crate) async fn observe_mirror(node: NodeHandle, mirror: Arc<Mirror>, mut health: HealthReports) {
    loop {
        let verdict = mirror.verdict(node.is_draining());
        log_change(&node.verdict(), &verdict, node.is_draining());
        health.update_mirror(verdict.ready).await;
        node.set_verdict(verdict);
        sleep(node.settings().configuration.readiness.interval).await;
    }
}

/// Periodically asks the leader for the commit index, so that readiness knows whether the leader answers and how far
/// this member is behind.
pub(crate) async fn ask_leader(node: NodeHandle, consensus: Consensus) {
    let settings = node.settings().configuration.readiness.clone();
    loop {
        match consensus.confirmed_commit().await {
            Ok(commit) => {
                node.set_confirmation(Confirmation { commit, received: Instant::now() });
                sleep(settings.leader_silence / REQUESTS_PER_SILENCE).await;
            }
            Err(error) => {
                tracing::debug!(%error, "no leader has confirmed the commit index");
                sleep(settings.interval).await;
            }
        }
    }
}

/// Stops this member for good once a peer says that their cluster was given up.
pub(crate) async fn stop_when_given_up(consensus: Consensus) {
    consensus.transport().given_up().await;
    consensus.stop_serving((&StorageError::GivenUp).into());
    if let Err(error) = block_in_place(|| consensus.store().give_up_cluster()) {
        tracing::error!(%error, "cannot record why this member has stopped; a restart may hide it");
    }
}

/// Finds out whether this member was removed while it was offline, since its own log would not contain the removal.
pub(crate) async fn detect_removal(consensus: Consensus) {
    let (mut heard, transport) = (consensus.transport().removed(), consensus.transport());
    loop {
        // A voter learns of its removal when its vote requests are refused. Learners request no votes, and fenced
        // members only late, so they ask once they have been without a leader for a while.
        let has_heard = match timeout(LEADER_TIME_LIMIT, heard.wait_for(|heard| *heard)).await {
            Ok(Ok(_)) => true,
            Ok(Err(_)) => return,
            Err(_) if consensus.status().borrow().leader.is_some() => continue,
            Err(_) => false,
        };
        let raft = consensus.state().configuration().raft.clone();
        let voters: Vec<_> = raft.voters.union(&raft.outgoing_voters).copied().collect();
        let confirmed = join_all(voters.iter().map(|voter| transport.is_removed_by(*voter))).await;
        let confirmed: BTreeSet<_> =
            voters.into_iter().zip(confirmed).filter_map(|(voter, confirms)| confirms.then_some(voter)).collect();
        // A member that joined but never learnt who the voters are has no data to lose.
        if is_removed(&raft, consensus.member_id(), &confirmed) || (has_heard && raft.voters.is_empty()) {
            match block_in_place(|| consensus.store().mark_removed()) {
                Ok(()) => return,
                Err(error) => tracing::error!(%error, "cannot record that this member was removed"),
            }
        }
        sleep(REMOVAL_PAUSE).await;
    }
}

/// Whether the members in `confirmed` suffice to conclude that `member` was removed. A removed member destroys its
/// keys, and a single peer may belong to another cluster of the same name. So a majority of the voters that the member
/// knows must confirm it, or all voters except itself.
fn is_removed(raft: &RaftConfiguration, member: MemberId, confirmed: &BTreeSet<MemberId>) -> bool {
    let confirms = |voter| confirmed.contains(&voter);
    let others = raft.voters.iter().chain(&raft.outgoing_voters).filter(|voter| **voter != member);
    raft.has_majority(confirms) || (!confirmed.is_empty() && others.copied().all(confirms))
}

impl NodeHandle {
    fn degraded_rounds(&self) -> usize {
        self.member_even_if_fenced().map_or(0, |member| member.encodings.degraded().borrow().len())
    }

    fn knows_leader(&self) -> bool {
        self.member_even_if_fenced().is_ok_and(|member| member.consensus.status().borrow().leader.is_some())
    }

    /// The node's current condition.
    fn observation(&self) -> Observation {
        let lifecycle = self.lifecycle();
        let (disk_fault, draining) = (self.disk_fault(), self.is_draining());
        if let Lifecycle::Member(_, member) = &lifecycle {
            let observation = observe_member(member, self.confirmation());
            // What is wrong with the disk now explains more than the write that failed because of it.
            return Observation { disk_fault: disk_fault.or(observation.disk_fault), draining, ..observation };
        }
        let membership = match lifecycle {
            Lifecycle::Starting | Lifecycle::Mirror(_) => Membership::Starting,
            Lifecycle::Removed(..) => Membership::Removed,
            Lifecycle::Uninitialised(_) | Lifecycle::Member(..) => Membership::Uninitialised,
        };
        Observation { disk_fault, draining, ..without_member(membership) }
    }
}

fn observe_member(Member { consensus, encodings }: &Member, confirmation: Option<Confirmation>) -> Observation {
    let (votes, ready_rounds, missing) = {
        let state = consensus.state();
        let votes = state.configuration().raft.is_voter(consensus.member_id());
        (votes, state.count_rounds(PhaseName::Ready), encodings.missing(&state))
    };
    let damaged = encodings.degraded().borrow().clone();
    let absence = |uid| (uid, if damaged.contains_key(&uid) { Absence::Damaged } else { Absence::Pending });
    let removed = matches!(consensus.store().identity(), Identity::Member { removed: true, .. });
    let status = consensus.status();
    let status = status.borrow();
    let membership = match (removed, votes) {
        (true, _) => Membership::Removed,
        (false, true) => Membership::Voter,
        (false, false) => Membership::NotVoting,
    };
    Observation {
        leader_heard: status.leader_heard,
        commit: status.commit,
        applied: status.applied,
        confirmation,
        ready_rounds,
        held_rounds: encodings.held_count(),
        missing_rounds: missing.into_iter().map(absence).collect(),
        load_obstacle: encodings.obstacle(),
        disk_fault: status.storage_fault.clone(),
        fence: consensus.fence().map(ToString::to_string),
        ..without_member(membership)
    }
}

/// For a node without a running member.
fn without_member(membership: Membership) -> Observation {
    Observation {
        membership,
        leader_heard: None,
        commit: LogIndex(0),
        applied: LogIndex(0),
        confirmation: None,
        ready_rounds: 0,
        held_rounds: 0,
        missing_rounds: BTreeMap::new(),
        load_obstacle: None,
        disk_fault: None,
        fence: None,
        draining: false,
    }
}

/// Logs when readiness changes, and why.
fn log_change(before: &Verdict, now: &Verdict, draining: bool) {
    let failing = |verdict: &Verdict| -> BTreeSet<&'static str> {
        verdict.checks.iter().filter(|check| !check.ok).map(|check| check.name.as_str()).collect()
    };
    match (before.ready, now.ready) {
        (false, true) => tracing::info!("ready"),
        // The shutdown was requested, so there is nothing to warn about.
        (true, false) if draining => {}
        (true, false) => {
            let why: Vec<_> = now.checks.iter().filter(|check| !check.ok).map(|check| &*check.message).collect();
            tracing::warn!(why = why.join("; "), "no longer ready");
        }
        _ if failing(before) != failing(now) => {
            tracing::debug!(failing = ?failing(now), "readiness checks changed");
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_voters_decide_whether_a_member_was_removed() {
        let members = |ids: &[u64]| ids.iter().copied().map(MemberId).collect::<BTreeSet<_>>();
        let removed = |voters: &[u64], confirmed: &[u64]| {
            let raft = RaftConfiguration { voters: members(voters), ..RaftConfiguration::default() };
            is_removed(&raft, MemberId(4), &members(confirmed))
        };
        assert!(!removed(&[1, 2, 3, 4], &[1]) && !removed(&[1, 2, 3, 4], &[1, 2]));
        assert!(removed(&[1, 2, 3, 4], &[1, 2, 3]));
        assert!(!removed(&[1, 2, 3], &[1]) && removed(&[1, 2, 3], &[1, 2]), "a learner's voters");
        assert!(removed(&[1, 4], &[1]), "there is no other voter");
        assert!(!removed(&[4], &[]), "no other member can remove it");
        assert!(!removed(&[], &[]), "it never learnt who votes");
    }
}
