//! Why a cluster needs manual action.

use super::Explanation;
use crate::{
    observed::{Answer, ClusterSeen, MemberSeen, Replica},
    plan::{BlockerCode, Identity, Plan, Situation},
};

/// Why the cluster needs manual action, if it does.
pub(super) fn stalled(situation: &Situation<'_>, plan: &Plan) -> Option<Explanation> {
    let blocker = |code: BlockerCode| {
        let mut blockers = plan.steps.iter().filter_map(|step| step.blocked_by.as_ref());
        blockers.find(|blocker| blocker.code == code).map(|blocker| (code.as_str(), blocker.message.clone()))
    };
    let tls = &situation.observed.tls;
    if tls.is_request_refused && tls.files.is_none() {
        return tls.problem.clone().map(|problem| ("CertificateRefused", problem));
    }
    match &plan.identity {
        Identity::Conflict(ids) => Some((BlockerCode::ClusterIdConflict.as_str(), situation.conflict(ids))),
        Identity::DataLost(id) => {
            let message = format!(
                "cluster {id} is on record, but every disk is empty; to start again without its data, annotate the \
                 resource with silhouette.dev/start-again-without={id}"
            );
            // Another proposed step, such as creating the StatefulSet again, may still bring the disks back.
            plan.next().is_none().then_some((BlockerCode::DataLost.as_str(), message))
        }
        Identity::Known(_) => {
            let last_disk = || if plan.next().is_none() { blocker(BlockerCode::LastDisk) } else { None };
            copied_volumes(situation)
                .or_else(|| Some((BlockerCode::NewerVolume.as_str(), situation.newer_volume()?)))
                .or_else(|| quorum_lost(situation))
                .or_else(|| disks_failed(situation))
                .or_else(last_disk)
                .or_else(|| image_too_old(situation))
        }
        Identity::Unknown => blocker(BlockerCode::InvalidAnnotation).or_else(|| image_too_old(situation)),
    }
}

/// Whether a node is too old, and no rollout is about to replace its pod. Tools that wait for a new image give up as soon as
/// the cluster is stalled.
fn image_too_old(situation: &Situation<'_>) -> Option<Explanation> {
    let observed = situation.observed;
    let set =
        observed.set.as_ref().filter(|set| set.is_observed && !set.is_outdated && !situation.desired.hibernated)?;
    let (_, message) = situation
        .old_nodes()
        .find(|(ordinal, _)| observed.pod(*ordinal).is_some_and(|pod| pod.revision == set.revision))?;
    Some(("ImageTooOld", message))
}

/// Whether the volumes are those of a cluster at other addresses. Nodes stop by themselves only if they reach their originals.
fn copied_volumes(situation: &Situation<'_>) -> Option<Explanation> {
    let Situation { desired, observed, .. } = situation;
    let copy = observed.replicas.iter().find(|(_, replica)| replica.health.is_copy());
    let copy =
        copy.map(|(ordinal, _)| format!("the volume of {} is a copy of a running member's", desired.pod(*ordinal)));
    let foreign = observed.cluster.iter().flat_map(ClusterSeen::taking_part).find_map(|member| {
        let address = member.foreign_address.as_ref()?;
        Some(format!("the member of {} has the foreign address {address}", desired.pod(member.ordinal)))
    });
    let message = format!(
        "{}, as after a restore into another namespace; to make a separate cluster, keep one restored volume, delete the other \
         claims with their pods, {}",
        copy.or(foreign)?,
        situation.recovery_commands()
    );
    Some(("CopiedVolumes", message))
}

/// Whether so many voters have lost their disks that the others are not a majority. Silence is not enough: a disk
/// counts as lost only if it was replaced or its claim is gone.
fn quorum_lost(situation: &Situation<'_>) -> Option<Explanation> {
    let Some(cluster) = &situation.observed.cluster else { return nobody_has_the_data(situation) };
    if cluster.leader.is_some() {
        return None;
    }
    let is_lost = |voter: &&MemberSeen| match situation.observed.answer(voter.ordinal) {
        Answer::Uninitialised { .. } => true,
        Answer::Member { member, .. } | Answer::Removed { member, .. } => *member != voter.id,
        Answer::Silent => situation.observed.claim(voter.ordinal).is_none(),
    };
    let lost: Vec<String> =
        cluster.voters().filter(is_lost).map(|voter| situation.desired.pod(voter.ordinal)).collect();
    let voters = cluster.voters().count();
    ((voters - lost.len()) * 2 <= voters).then(|| {
        let message = format!(
            "{} of {voters} voters have lost their disks ({}), and a majority is needed; restore their original \
             volumes if they still exist; otherwise, to recover from a volume that is left, {}",
            lost.len(),
            lost.join(", "),
            situation.recovery_commands()
        );
        ("QuorumLost", message)
    })
}

/// Whether every node answers, but none is in the cluster's configuration; they only have member numbers. A node that
/// cannot write to its disk does not report its configuration, but it has the data.
fn nobody_has_the_data(situation: &Situation<'_>) -> Option<Explanation> {
    let replicas = &situation.observed.replicas;
    let ordinals = situation.set_ordinals().chain(replicas.keys().copied());
    let may_have_data = |ordinal| {
        let is_failed = situation.health(ordinal).is_some_and(|health| health.disk_fault.is_some());
        is_failed || *situation.observed.answer(ordinal) == Answer::Silent
    };
    (!replicas.is_empty() && !ordinals.into_iter().any(may_have_data)).then(|| {
        let message = "every node answers, but none has the cluster's data; restore the original volumes";
        ("QuorumLost", message.to_owned())
    })
}

/// Whether so many nodes cannot write to their disks that the others are not a majority. A node whose disk is full
/// first restarts with the space that it keeps in reserve, so only a fault that lasts counts.
fn disks_failed(situation: &Situation<'_>) -> Option<Explanation> {
    let lasts =
        |replica: &&Replica| replica.health.disk_fault.is_some() && replica.pod.as_ref().is_some_and(|pod| pod.stuck);
    let (failed, voters) = (situation.observed.replicas.values().filter(lasts).count(), situation.voters());
    let is_quorum_lost = failed > 0 && voters.saturating_sub(failed) * 2 <= voters;
    // Once the volume has grown, the nodes recover by themselves.
    let is_growing = situation.growing_volume().is_some();
    let is_stalled = situation.observed.led().is_none() && is_quorum_lost && !is_growing;
    Some(("StorageFailed", situation.disk_faults().filter(|_| is_stalled)?))
}
