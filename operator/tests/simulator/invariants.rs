//! Invariants that must always hold. Each is checked where the simulated state changes.

mod harm;
mod stale;

use std::fmt;

use silhouette_operator::{
    observed::Origin,
    status::{ConditionKind, Conditions},
};

pub(crate) use harm::{
    budget_covers_new_voters, eviction_does_no_harm, new_voter_keeps_its_disk, only_silent_voters_are_removed,
    set_covers_new_voter, the_last_disk_stays,
};
pub(crate) use stale::{dump_state, is_untouched, stale_precondition};

use crate::{
    operator::Observation,
    world::{Claim, DiskOwner, World},
};

/// Seconds of silence after which a voter may be replaced.
pub(crate) const SILENT: u64 = 30;

/// Maximum number of seconds that a step hangs.
pub(crate) const LONGEST_HANG: u64 = 40;

#[derive(Debug, Clone)]
pub(crate) struct Violation {
    pub(crate) invariant: &'static str,
    pub(crate) what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.what)
    }
}

pub(crate) fn violated<T>(invariant: &'static str, what: impl Into<String>) -> Result<T, Violation> {
    Err(Violation { invariant, what: what.into() })
}

/// If an administrator drains a machine and the budget allows it, a quorum of voters stays Ready.
pub(crate) fn drain_leaves_a_quorum_ready(world: &World, ordinal: u32) -> Result<(), Violation> {
    let Some((id, member)) = world.member_at(ordinal) else { return Ok(()) };
    let cluster = &world.clusters[id];
    // A node with a foreign disk may be Ready in its own cluster, and the budget counts its pod; only the user can
    // solve that, by removing the disk. The budget also does not help after a user has deleted it, or before its
    // controller has processed it: the operator checks the pods itself, but `kubectl drain` does not.
    let is_mixed = world.clusters_on_disks().len() > 1;
    let lags = world.now <= world.budget_lags_until;
    if is_mixed || lags || world.budget_is_deleted || !cluster.voters.contains(&member) || cluster.voters.len() == 1 {
        return Ok(());
    }
    let is_ready = |voter: u64| {
        let pod = cluster.records.get(&voter).and_then(|record| world.pods.get(&record.ordinal));
        pod.is_some_and(|pod| pod.ready && pod.gone_at.is_none())
    };
    let staying = cluster.voters.iter().filter(|voter| **voter != member && is_ready(**voter)).count();
    if staying * 2 > cluster.voters.len() {
        return Ok(());
    }
    violated("removals leave a quorum ready", format!("pod {ordinal}, member {member} of {id}, is asked to leave"))
}

/// The operator bypasses the budget only for a pod whose voter does not count, and never for a running voter.
pub(crate) fn no_quorum_needs_the_pod(world: &World, ordinal: u32) -> Result<(), Violation> {
    let Some(pod) = world.pods.get(&ordinal) else { return Ok(()) };
    let Some(DiskOwner::Member { cluster: id, member }) = world.disks.get(&pod.claim).map(|disk| &disk.owner) else {
        return Ok(());
    };
    let cluster = &world.clusters[id];
    // Exception: a foreign disk is bound to the claim of a lost member, on an unreachable node. The operator could not
    // see it when the claim was deleted, and cannot see it now.
    if cluster.is_foreign() && world.claims.get(&ordinal).is_some_and(|claim| claim.terminating) {
        return Ok(());
    }
    let (Some(_), Some(record)) = (cluster.leader, cluster.records.get(member)) else { return Ok(()) };
    let counts = cluster.voters.contains(member) && world.now <= record.heard_at + 2;
    if counts && world.is_up(pod) {
        return violated("no quorum needs a deleted pod", format!("pod {ordinal}, member {member} of {id}, is active"));
    }
    Ok(())
}

/// A claim is deleted only if its member is not a voter, or if the recorded member was declared lost and is silent. If
/// the user takes the declaration back after the claim was released, a deletion in flight may be faster than the
/// operator.
pub(crate) fn claim_is_unused(world: &World, ordinal: u32) -> Result<(), Violation> {
    let Some(claim) = world.claims.get(&ordinal) else { return Ok(()) };
    let Some(DiskOwner::Member { cluster: id, member }) = world.disks.get(&claim.uid).map(|disk| &disk.owner) else {
        return Ok(());
    };
    let cluster = &world.clusters[id];
    let votes = cluster.voters.contains(member) || cluster.outgoing.contains(member);
    // A disk that a user binds to the claim of a removed member is deleted with the claim; the operator cannot know
    // about it.
    if !votes || cluster.is_foreign() || claim.given_up || is_given_up(world, claim) {
        return Ok(());
    }
    violated("no voter's claim is deleted", format!("claim {ordinal} holds member {member} of {id}"))
}

/// Whether the user declared the claim's recorded member lost, and the leader has not heard from it for long. If
/// another disk is bound to the claim by then, the user has given up that disk, too. Without an annotation, the disk's
/// member counts.
pub(crate) fn is_given_up(world: &World, claim: &Claim) -> bool {
    let recorded = claim.cluster.as_ref().zip(claim.member);
    let held = || match &world.disks.get(&claim.uid)?.owner {
        DiskOwner::Member { cluster, member } => Some((cluster, *member)),
        DiskOwner::Nobody => None,
    };
    let Some((id, member)) = recorded.or_else(held) else { return false };
    let record = world.clusters.get(id).and_then(|cluster| cluster.records.get(&member));
    let is_lost = world.disks.get(&claim.uid).is_some_and(|disk| disk.is_lost);
    let is_silent = record.is_some_and(|record| world.now >= record.heard_at + SILENT);
    let is_fenced = world.disks.get(&claim.uid).is_some_and(|disk| disk.is_fenced);
    world.resource.replace_member == Some(member) && (is_silent || is_lost || is_fenced)
}

/// Whether a claim is of an earlier class, and all other voters keep their disks. A delayed step cannot know of
/// losses since then; its pod, which holds the volume, is protected by [`the_last_disk_stays`].
pub(crate) fn may_move(world: &World, ordinal: u32, observation: Observation) -> bool {
    let is_spare = || {
        let Some((id, member)) = world.member_at(ordinal) else { return false };
        let kept = || world.claims.values().filter(|claim| !claim.terminating && !claim.released);
        let keeps_disk = |voter: u64| kept().any(|claim| world.disks[&claim.uid].owner.is(id, voter));
        let voters = &world.clusters[id].voters;
        voters.len() >= 3 && voters.iter().all(|voter| *voter == member || keeps_disk(*voter))
    };
    world.claims.get(&ordinal).is_some_and(|claim| claim.class != world.resource.class)
        && (!observation.is_fresh || is_spare())
}

/// While the StatefulSet is missing, nothing replaces a pod that ends, so all of its pods must be Ready before, unless
/// the class changes or a pod has no volume.
pub(crate) fn set_is_stable(world: &World, observation: Observation) -> Result<(), Violation> {
    let Some(set) = world.set.as_ref().filter(|set| observation.is_fresh && set.claim_class == world.resource.class)
    else {
        return Ok(());
    };
    if (0..set.replicas).any(|ordinal| world.claims.get(&ordinal).is_none_or(|claim| claim.capacity.is_none())) {
        return Ok(());
    }
    let is_ready = |ordinal: &u32| world.pods.get(ordinal).is_some_and(|pod| pod.ready && pod.gone_at.is_none());
    match (0..set.replicas).find(|ordinal| !is_ready(ordinal)) {
        None => Ok(()),
        Some(ordinal) => violated("the set is recreated only when stable", format!("pod {ordinal} is not Ready")),
    }
}

/// The StatefulSet includes the pods of all members.
pub(crate) fn set_covers_members(world: &World, replicas: u32, observation: Observation) -> Result<(), Violation> {
    // A step that was planned while the cluster was to hibernate may take effect before the next observation.
    let is_held = world.claims.values().any(|claim| claim.origin == Origin::Restored);
    if replicas == 0 && (world.resource.hibernated || is_held || !observation.showed(Some(world.resource.woken_at))) {
        return Ok(());
    }
    for (ordinal, claim) in world.claims.range(replicas..) {
        let Some(DiskOwner::Member { cluster: id, member }) = world.disks.get(&claim.uid).map(|disk| &disk.owner)
        else {
            continue;
        };
        let cluster = &world.clusters[id];
        let votes = cluster.voters.contains(member) || cluster.outgoing.contains(member);
        if votes && !cluster.is_foreign() {
            return violated(
                "the set covers every voter",
                format!("size {replicas} leaves out member {member} at {ordinal}"),
            );
        }
    }
    Ok(())
}

/// The budget is as high as the voters need, unless a user has deleted it since the operator's observation.
pub(crate) fn budget_protects(
    world: &World,
    voters: usize,
    observation: Observation,
    after: &str,
) -> Result<(), Violation> {
    let needed = if voters < 3 { 0 } else { voters as u32 - 1 };
    let present = world.budget.as_ref().map_or(0, |budget| budget.min_available);
    let was_deleted = !observation.is_fresh && world.budget_deleted_at.is_some_and(|at| at >= observation.at);
    if present >= needed || was_deleted {
        return Ok(());
    }
    violated(
        "the budget protects every voter",
        format!("{voters} vote after {after}, and it asks for {present} Ready pods"),
    )
}

/// A new pod must not find the disk of a removed member. But if its ordinal belongs to a member, the pod must be
/// created whatever disk it finds.
pub(crate) fn new_replicas_are_empty(world: &World, replicas: u32) -> Result<(), Violation> {
    let Some(set) = &world.set else { return Ok(()) };
    if replicas <= set.replicas {
        return Ok(());
    }
    for (ordinal, claim) in world.claims.range(set.replicas..replicas) {
        if let Some(DiskOwner::Member { cluster, member }) = world.disks.get(&claim.uid).map(|disk| &disk.owner)
            && !world.clusters[cluster].records.contains_key(member)
            && !world.clusters[cluster].records.values().any(|record| record.ordinal == *ordinal)
        {
            return violated(
                "new replicas are empty",
                format!("replica {ordinal} has the disk of removed member {member}"),
            );
        }
    }
    Ok(())
}

/// Exactly one of `Ready`, `Reconciling` and `Stalled` is true, and every condition has a message.
pub(crate) fn conditions_are_consistent(conditions: &Conditions) -> Result<(), Violation> {
    let holding = [ConditionKind::Ready, ConditionKind::Reconciling, ConditionKind::Stalled];
    let holding: Vec<_> = holding.into_iter().filter(|kind| conditions.holds(*kind)).collect();
    if holding.len() != 1 || conditions.0.iter().any(|condition| condition.message.is_empty()) {
        return violated("one of Ready, Reconciling and Stalled holds", format!("{conditions:?}"));
    }
    Ok(())
}
