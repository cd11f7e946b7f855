//! Harm that an operator's step must not cause, judged by what its observation showed.

use super::{Violation, broken};
use crate::{
    operator::Look,
    world::{Budget, Claim, Cluster, DiskOwner, World},
};

/// An eviction by the operator must not cost a quorum, a leader or the last disk.
pub(crate) fn eviction_does_no_harm(world: &World, ordinal: u32, look: Look) -> Result<(), Violation> {
    let Some((id, member)) = world.member_at(ordinal) else { return Ok(()) };
    let cluster = &world.clusters[id];
    // If there was only one voter when the cluster was observed, leadership could not be transferred.
    let since = cluster.leader_since.max(cluster.joint_since);
    if cluster.voters.len() > 1 && cluster.leader == Some(member) && look.saw(Some(since)) {
        return broken("nobody waits for an election", format!("pod {ordinal} leads {id}, and is asked to leave"));
    }
    a_quorum_stays_ready(world, cluster, member, look)?;
    the_last_disk_stays(world, ordinal, look)
}

/// A quorum of voters stays Ready, in both configurations. While the budget's controller lags, a voter that was Ready
/// when observed still counts. Nothing is checked if a user has deleted the budget since then.
fn a_quorum_stays_ready(world: &World, cluster: &Cluster, leaves: u64, look: Look) -> Result<(), Violation> {
    let lags = world.now < world.budget_lags_until;
    let is_taken_since = !look.is_fresh && world.budget_taken_at.is_some_and(|at| at >= look.at);
    if is_taken_since {
        return Ok(());
    }
    let is_ready = |voter: u64| {
        let Some(ordinal) = cluster.records.get(&voter).map(|record| record.ordinal) else { return false };
        let is_ready = world.pods.get(&ordinal).is_some_and(|pod| pod.ready && pod.leaves_at.is_none());
        is_ready || (lags && !look.saw(world.unready.get(&ordinal).copied()))
    };
    let votes = cluster.voters.contains(&leaves) || cluster.outgoing.contains(&leaves);
    if !votes || cluster.voters.len() == 1 || cluster.has_majority(|voter| voter != leaves && is_ready(voter)) {
        return Ok(());
    }
    broken("removals leave a quorum ready", format!("member {leaves} is asked to leave"))
}

/// The disk of a voter whose claim is being deleted disappears with the pod, so a majority of voters must have the data
/// without it.
pub(crate) fn the_last_disk_stays(world: &World, ordinal: u32, look: Look) -> Result<(), Violation> {
    let (Some(pod), Some(claim)) = (world.pods.get(&ordinal), world.claims.get(&ordinal)) else { return Ok(()) };
    let Some(DiskOwner::Member { cluster: id, member }) = world.disks.get(&pod.claim).map(|disk| &disk.belongs) else {
        return Ok(());
    };
    let cluster = &world.clusters[id];
    let is_forgiven = world.resource.start_again_without.as_ref() == Some(id);
    // An observation shows only disks whose node runs and answers.
    let is_seen = look.is_fresh && claim.terminating && world.member_at(ordinal).is_some();
    if !is_seen || is_forgiven || cluster.is_foreign() || !cluster.voters.contains(member) {
        return Ok(());
    }
    let has_disk = |voter: u64| {
        let disks = world.claims.values().filter_map(|claim| world.disks.get(&claim.uid));
        voter != *member && disks.into_iter().any(|disk| !disk.is_lost && disk.belongs.is(id, voter))
    };
    if cluster.has_majority(has_disk) {
        return Ok(());
    }
    broken("the last disk stays", format!("pod {ordinal} takes the disk of member {member} of {id} with it"))
}

/// A member that becomes a voter or founds a cluster must have a disk that is kept.
pub(crate) fn the_disk_stays(world: &World, ordinal: u32, look: Look) -> Result<(), Violation> {
    let is_going =
        |claim: &Claim| (claim.terminating || claim.released) && (look.is_fresh || look.saw(claim.going_since));
    if world.claims.get(&ordinal).is_some_and(is_going) {
        return broken("nobody votes on a disk that goes", format!("the claim of replica {ordinal} is being deleted"));
    }
    Ok(())
}

/// A member must not become a voter if the StatefulSet does not include its pod, or is about to drop it, because its
/// controller would delete the pod.
pub(crate) fn the_set_covers(world: &World, ordinal: u32, look: Look) -> Result<(), Violation> {
    let Some(set) = &world.set else {
        let what = || format!("a voter at {ordinal}, and no set");
        return if look.is_fresh { broken("the set covers every voter", what()) } else { Ok(()) };
    };
    if (set.released || set.replicas <= ordinal) && look.saw(Some(set.changed_at)) {
        let what = format!("a voter at {ordinal}, of {}, released {}", set.replicas, set.released);
        return broken("the set covers every voter", what);
    }
    Ok(())
}

/// The operator must not remove a desired voter that the leader has recently heard from.
pub(crate) fn only_the_silent_go(world: &World, cluster: &Cluster, member: u64, look: Look) -> Result<(), Violation> {
    let record = &cluster.records[&member];
    let is_wanted = record.ordinal < world.resource.replicas && look.saw(Some(world.asked.1));
    let is_heard = world.now < record.heard_at + super::SILENT;
    if is_wanted && is_heard {
        return broken("only silent voters are replaced", format!("member {member} was heard of, and is removed"));
    }
    Ok(())
}

/// The budget must cover additional voters before they vote, and must not be marked for lowering. This checks the rule
/// itself, not harm: until the budget's controller has processed a change, the API server refuses all evictions.
pub(crate) fn voters_are_counted(world: &World, voters: usize, look: Look) -> Result<(), Violation> {
    let is_counted = |budget: &Budget| budget.status.min_available == Some(budget.min_available) && !budget.released;
    if voters < 3 || !look.is_fresh || world.budget.as_ref().is_some_and(is_counted) {
        return Ok(());
    }
    broken("voters are counted before they vote", format!("{voters} members are about to vote"))
}
