//! Harm that an operator's step must not cause, judged by what its observation showed.

use super::{Violation, violated};
use crate::{
    operator::Observation,
    world::{Budget, Claim, Cluster, DiskOwner, World},
};

/// An eviction by the operator must not cost a quorum, a leader or the last disk.
pub(crate) fn eviction_does_no_harm(world: &World, ordinal: u32, observation: Observation) -> Result<(), Violation> {
    let Some((id, member)) = world.member_at(ordinal) else { return Ok(()) };
    let cluster = &world.clusters[id];
    // If there was only one voter when the cluster was observed, leadership could not be transferred.
    let since = cluster.leader_since.max(cluster.joint_since);
    if cluster.voters.len() > 1 && cluster.leader == Some(member) && observation.showed(Some(since)) {
        return violated("nobody waits for an election", format!("pod {ordinal} leads {id}, and is asked to leave"));
    }
    a_quorum_stays_ready(world, cluster, member, observation)?;
    the_last_disk_stays(world, ordinal, observation)
}

/// A quorum of voters stays Ready, in both configurations. While the budget's controller lags, a voter that was Ready
/// when observed still counts. Nothing is checked if a user has deleted the budget since then.
fn a_quorum_stays_ready(
    world: &World,
    cluster: &Cluster,
    evicted: u64,
    observation: Observation,
) -> Result<(), Violation> {
    let lags = world.now < world.budget_lags_until;
    let is_deleted_since = !observation.is_fresh && world.budget_deleted_at.is_some_and(|at| at >= observation.at);
    if is_deleted_since {
        return Ok(());
    }
    let is_ready = |voter: u64| {
        let Some(ordinal) = cluster.records.get(&voter).map(|record| record.ordinal) else { return false };
        let is_ready = world.pods.get(&ordinal).is_some_and(|pod| pod.ready && pod.gone_at.is_none());
        is_ready || (lags && !observation.showed(world.unready.get(&ordinal).copied()))
    };
    let votes = cluster.voters.contains(&evicted) || cluster.outgoing.contains(&evicted);
    // Restarting the only voter always means an outage. If a delayed eviction arrives while others are being promoted, the
    // outage is the one that was planned, since the old configuration still has only that voter.
    let was_alone = cluster.outgoing.iter().eq([&evicted]) && !observation.showed(Some(cluster.joint_since));
    let stays_ready = |voter| voter != evicted && is_ready(voter);
    if !votes || cluster.voters.len() == 1 || was_alone || cluster.has_majority(stays_ready) {
        return Ok(());
    }
    violated("removals leave a quorum ready", format!("member {evicted} is asked to leave"))
}

/// The disk of a voter whose claim is being deleted disappears with the pod, so a majority of voters must have the data
/// without it.
pub(crate) fn the_last_disk_stays(world: &World, ordinal: u32, observation: Observation) -> Result<(), Violation> {
    let (Some(pod), Some(claim)) = (world.pods.get(&ordinal), world.claims.get(&ordinal)) else { return Ok(()) };
    let Some(DiskOwner::Member { cluster: id, member }) = world.disks.get(&pod.claim).map(|disk| &disk.owner) else {
        return Ok(());
    };
    let cluster = &world.clusters[id];
    let is_given_up = world.resource.start_again_without.as_ref() == Some(id);
    // An observation shows only disks whose node runs and answers.
    let is_seen = observation.is_fresh && claim.terminating && world.member_at(ordinal).is_some();
    if !is_seen || is_given_up || cluster.is_foreign() || !cluster.voters.contains(member) {
        return Ok(());
    }
    let has_disk = |voter: u64| {
        let disks = world.claims.values().filter_map(|claim| world.disks.get(&claim.uid));
        voter != *member && disks.into_iter().any(|disk| !disk.is_lost && disk.owner.is(id, voter))
    };
    if cluster.has_majority(has_disk) {
        return Ok(());
    }
    violated("the last disk stays", format!("pod {ordinal} takes the disk of member {member} of {id} with it"))
}

/// A member that becomes a voter or founds a cluster must have a disk that is kept.
pub(crate) fn new_voter_keeps_its_disk(world: &World, ordinal: u32, observation: Observation) -> Result<(), Violation> {
    let is_terminating = |claim: &Claim| {
        (claim.terminating || claim.released) && (observation.is_fresh || observation.showed(claim.released_since))
    };
    if world.claims.get(&ordinal).is_some_and(is_terminating) {
        return violated("new voters keep their disks", format!("the claim of replica {ordinal} is being deleted"));
    }
    Ok(())
}

/// A member must not become a voter if the StatefulSet does not include its pod, or is about to drop it, because its
/// controller would delete the pod.
pub(crate) fn set_covers_new_voter(world: &World, ordinal: u32, observation: Observation) -> Result<(), Violation> {
    let Some(set) = &world.set else {
        let what = || format!("a voter at {ordinal}, and no set");
        return if observation.is_fresh { violated("the set covers every voter", what()) } else { Ok(()) };
    };
    if (set.released || set.replicas <= ordinal) && observation.showed(Some(set.changed_at)) {
        let what = format!("a voter at {ordinal}, of {}, released {}", set.replicas, set.released);
        return violated("the set covers every voter", what);
    }
    Ok(())
}

/// The operator must not remove a desired voter that the leader has recently heard from.
pub(crate) fn only_silent_voters_are_removed(
    world: &World,
    cluster: &Cluster,
    member: u64,
    observation: Observation,
) -> Result<(), Violation> {
    let record = &cluster.records[&member];
    let is_wanted = record.ordinal < world.resource.replicas && observation.showed(Some(world.desired_replicas.1));
    let is_heard = world.now < record.heard_at + super::SILENT;
    if is_wanted && is_heard {
        return violated("only silent voters are replaced", format!("member {member} is active, and is removed"));
    }
    Ok(())
}

/// The budget must cover additional voters before they vote, and must not be marked for lowering. This checks the rule
/// itself, not harm: until the budget's controller has processed a change, the API server refuses all evictions.
pub(crate) fn budget_covers_new_voters(
    world: &World,
    voters: usize,
    observation: Observation,
) -> Result<(), Violation> {
    let is_counted = |budget: &Budget| budget.status.min_available == Some(budget.min_available) && !budget.released;
    if voters < 3 || !observation.is_fresh || world.budget.as_ref().is_some_and(is_counted) {
        return Ok(());
    }
    violated("the budget covers voters before they vote", format!("{voters} members are about to vote"))
}
