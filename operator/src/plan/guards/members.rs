//! Safety rules for members: when they may be added, promoted, removed or restarted.

use std::collections::BTreeSet;

use crate::{
    ids::{MemberId, Ordinal},
    observed::{ClaimSeen, ClusterSeen, MemberSeen, PodSeen},
    plan::{Action, Blocker, BlockerCode, Identity, MemberChange, Situation},
};

/// Only a leader can change members, and only a leader knows which pods and claims are no longer needed.
pub(super) fn a_leader_answers(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let needs = match action {
        Action::Allocate { .. } | Action::ChangeMembers { .. } | Action::TransferLeadership { .. } => true,
        Action::DeleteClaim { ordinal, .. } if situation.is_left_unbound(*ordinal) => false,
        // An empty disk is unused if no cluster is known that could have used it.
        Action::ReleaseClaim { ordinal, .. } | Action::DeleteClaim { ordinal, .. } => {
            situation.identity.cluster().is_some() || situation.observed.answer(*ordinal).blank().is_none()
        }
        // Before a cluster is founded, its pods do not run members.
        Action::Evict { .. } => situation.identity.cluster().is_some(),
        _ => false,
    };
    needs.then(|| situation.led_or_blocked().err()).flatten()
}

/// While two configurations are in force, nothing else may change.
pub(super) fn one_change_at_a_time(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let disturbs =
        matches!(action, Action::ChangeMembers { .. } | Action::TransferLeadership { .. } | Action::Evict { .. });
    situation.led().filter(|cluster| disturbs && cluster.joint)?;
    // The message has no log index, because a status must not change with each log entry.
    let message = "a membership change is in progress; it completes by itself";
    Some(Blocker::new(BlockerCode::ChangeInFlight, message))
}

/// A removed leader would continue to lead, but drop requests.
pub(super) fn the_leader_is_not_removed(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let cluster = situation.led()?;
    let leader = removed(action).find(|member| Some(*member) == cluster.leader)?;
    let message = format!("member {leader} is the leader; it hands over leadership before it is removed");
    Some(Blocker::new(BlockerCode::LeaderMustHandOver, message))
}

/// A voter that the spec still asks for may be replaced only after the leader has not heard from it for long.
pub(super) fn a_replaced_voter_is_silent(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let cluster = situation.led()?;
    let allocated = match action {
        Action::Allocate { replaces, .. } => *replaces,
        _ => None,
    };
    let replaced = removed(action).chain(allocated).filter_map(|member| cluster.member(member));
    let active = replaced
        .filter(|member| member.votes() && situation.desired.wants(member.ordinal))
        .find(|member| !member.silent)?;
    Some(member_active(active))
}

pub(super) fn member_active(member: &MemberSeen) -> Blocker {
    let message = format!("member {} was active recently; it can be replaced after 30 s of silence", member.id);
    Blocker::new(BlockerCode::MemberActive, message)
}

/// A quorum could depend on a lagging voter before that voter can serve.
pub(super) fn learners_have_caught_up(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let cluster = situation.led()?;
    // A learner that had caught up may have lost its disk since, so its node must answer, too.
    let behind: Vec<String> = promoted(action)
        .filter_map(|member| cluster.member(member))
        .filter(|member| !member.caught_up || !situation.can_serve(member))
        .map(|member| situation.desired.pod(member.ordinal))
        .collect();
    if behind.is_empty() {
        return None;
    }
    let message = format!(
        "{} has not caught up; learners are promoted once they answer and have the log and every round",
        behind.join(" and ")
    );
    Some(Blocker::new(BlockerCode::LearnerBehind, message))
}

/// A voter must not lose its disk when its pod is deleted.
pub(super) fn learners_keep_their_disks(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let cluster = situation.led()?;
    let promoted = promoted(action).filter_map(|member| cluster.member(member)).map(|member| member.ordinal);
    let ordinal = promoted.into_iter().find(|ordinal| !situation.disk_stays(*ordinal))?;
    let message =
        format!("the claim of {} is being deleted; a new disk will replace it", situation.desired.pod(ordinal));
    Some(Blocker::new(BlockerCode::ClaimInUse, message))
}

/// A majority of voters must be healthy before and after the change, and the number of voters must be odd. Surplus
/// voters may leave only when all desired voters are healthy; until then a quorum may need them.
pub(super) fn the_result_has_a_quorum(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let (Action::ChangeMembers { .. }, Some(cluster)) = (action, situation.led()) else { return None };
    let before: BTreeSet<MemberId> = cluster.voters().map(|voter| voter.id).collect();
    let mut after = before.clone();
    after.extend(promoted(action));
    for member in removed(action) {
        after.remove(&member);
    }
    if after == before {
        return None;
    }
    let healthy = |voters: &BTreeSet<MemberId>| {
        voters.iter().filter(|voter| cluster.member(**voter).is_some_and(|voter| situation.is_healthy(voter))).count()
    };
    let has_quorum = |voters: &BTreeSet<MemberId>| healthy(voters) * 2 > voters.len();
    let mut wanted = after.iter().filter_map(|id| cluster.member(*id));
    let are_wanted_healthy = wanted.all(|voter| !situation.desired.wants(voter.ordinal) || situation.is_healthy(voter));
    // Fenced members vote, but the data must be on others.
    let have_data = |voters: &BTreeSet<MemberId>| {
        let serving = voters.iter().filter_map(|id| cluster.member(*id)).filter(|voter| situation.can_serve(voter));
        serving.count() * 2 > voters.len()
    };
    let keep_disks = |voters: &BTreeSet<MemberId>| {
        let keeping = voters.iter().filter_map(|id| cluster.member(*id));
        keeping.filter(|voter| situation.disk_stays(voter.ordinal)).count() * 2 > voters.len()
    };
    let is_enough = after.len() >= before.len() || (are_wanted_healthy && keep_disks(&after) && have_data(&after));
    if after.len() % 2 == 1 && has_quorum(&before) && has_quorum(&after) && is_enough {
        return None;
    }
    let message = format!(
        "{} of {} voters are healthy, {} of {} would be after the change; it needs an odd number of voters and a \
         healthy majority on disks that stay; before voters leave, every voter that the spec asks for must be healthy",
        healthy(&before),
        before.len(),
        healthy(&after),
        after.len()
    );
    Some(Blocker::new(BlockerCode::UnsafeChange, message))
}

/// Removing a voter could lose a round that too few voters hold. This rule is stricter than the servers' own, which
/// allows the removal of a voter without such rounds. The operator does not check which voter holds which round; it
/// waits until the rounds are fetched or end. A member that may be ahead of its leader can hold rounds that no other
/// knows, so only the user can give it up.
pub(super) fn rounds_keep_a_quorum(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let cluster = situation.led()?;
    let leaving = || removed(action).filter_map(|member| cluster.member(member));
    let mut not_given_up = leaving().filter(|member| situation.member_to_replace() != Some(member.id));
    if let Some(message) = not_given_up.find_map(|member| situation.newer_writes(member.ordinal)) {
        return Some(Blocker::new(BlockerCode::UnsafeChange, message));
    }
    (cluster.rounds_at_risk > 0 && leaving().any(MemberSeen::votes)).then(|| {
        let message = format!("{} rounds are not held by a quorum; members are fetching them", cluster.rounds_at_risk);
        Blocker::new(BlockerCode::UnsafeChange, message)
    })
}

/// The members that an action promotes.
pub(super) fn promoted(action: &Action) -> impl Iterator<Item = MemberId> {
    changed(action, MemberChange::Promote)
}

/// The members that an action removes.
fn removed(action: &Action) -> impl Iterator<Item = MemberId> {
    changed(action, MemberChange::Remove)
}

fn changed(action: &Action, change: MemberChange) -> impl Iterator<Item = MemberId> {
    let changes = match action {
        Action::ChangeMembers { changes, .. } => changes.as_slice(),
        _ => &[],
    };
    changes.iter().filter(move |(_, kind)| *kind == change).map(|(member, _)| *member)
}

/// A voter's pod may be evicted only while every other voter is Ready, and if it can become Ready again.
pub(super) fn the_other_voters_are_ready(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let Action::Evict { ordinal, .. } = action else { return None };
    let cluster = situation.observed.cluster.as_ref()?;
    let voter = cluster.voters().find(|voter| voter.ordinal == *ordinal)?;
    if let Some(message) = situation.storage_damage(*ordinal).filter(|_| situation.disk_stays(*ordinal)) {
        return Some(Blocker::new(BlockerCode::StorageDamaged, message));
    }
    let unready = situation.unready_voters(Some(voter.id));
    let first = unready.first()?;
    // The operator cannot replace either one first: the budget refuses this eviction, and a majority of votes needs the
    // fenced disk.
    if unready.len() == 1
        && situation.is_fenced(first)
        && situation.observed.claim(*ordinal).is_some_and(|claim| claim.terminating)
    {
        let message = format!(
            "its claim is being deleted while {} is fenced; delete this pod yourself, and replace the fenced member \
             afterwards",
            situation.desired.pod(first.ordinal)
        );
        return Some(Blocker::new(BlockerCode::VotersNotReady, message));
    }
    let voters = cluster.voters().count();
    let itself = usize::from(situation.observed.is_ready(voter));
    let message = format!(
        "{} of {voters} voters ready, {} needed; {}",
        voters - 1 - unready.len() + itself,
        voters - 1 + itself,
        situation.why_not_ready(first)
    );
    Some(Blocker::new(BlockerCode::VotersNotReady, message))
}

/// The leader transfers leadership before its pod is evicted, so that clients do not wait for an election.
pub(super) fn the_leader_is_not_evicted(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let Action::Evict { ordinal, .. } = action else { return None };
    let cluster: &ClusterSeen = situation.led().filter(|cluster| cluster.voters().count() > 1)?;
    let leader = cluster.leader().filter(|leader| leader.ordinal == *ordinal)?;
    let message = format!("member {} is the leader; it hands over leadership before its pod is evicted", leader.id);
    Some(Blocker::new(BlockerCode::LeaderMustHandOver, message))
}

/// The operator may bypass the budget only for pods that no quorum depends on: a pod that is not running, and has no
/// voter or one that the leader considers inactive; a pod of a removed member; a pod with an unused disk that is being
/// deleted; a pod of a member that the user declared lost; a pod that cannot start because it has no claim; or any
/// outdated pod while the whole cluster is down.
pub(super) fn no_quorum_needs_a_deleted_pod(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let Action::DeletePod { ordinal, pod, .. } = action else { return None };
    let seen: &PodSeen = situation.observed.pod(*ordinal).filter(|seen| seen.uid == *pod)?;
    if seen.is_ready() {
        let message = "it is Ready, so the budget counts it; it is deleted once it is no longer Ready";
        return Some(Blocker::new(BlockerCode::PodInUse, message));
    }
    if seen.node.is_none() && situation.observed.claim(*ordinal).is_none() {
        return None;
    }
    let is_dispensable = match situation.led() {
        Some(cluster) => is_dispensable_with_leader(situation, cluster, *ordinal, seen),
        None => is_dispensable_without_leader(situation, *ordinal, seen),
    };
    (!is_dispensable).then(|| {
        let message =
            "it may be running an active voter; it is deleted once it has stopped and the leader considers the voter \
             inactive";
        Blocker::new(BlockerCode::PodInUse, message)
    })
}

/// A disk whose claim is being deleted disappears with its pod. That is allowed only if other disks have the data.
pub(super) fn the_last_disk_keeps_its_pod(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let (Action::Evict { ordinal, .. } | Action::DeletePod { ordinal, .. }) = action else { return None };
    let claim = situation.observed.claim(*ordinal).filter(|claim| claim.terminating)?;
    if situation.observed.answer(*ordinal).blank().is_some() {
        return None;
    }
    let is_free = match &situation.observed.cluster {
        Some(cluster) => others_have_the_data(situation, cluster, *ordinal),
        None => has_nothing_to_keep(situation, claim, *ordinal),
    };
    (!is_free).then(|| {
        let message = "its claim is being deleted, and deleting the pod would delete the disk; the other voters with \
                       the data are not a majority: increase replicas first";
        Blocker::new(BlockerCode::LastDisk, message)
    })
}

/// Whether a majority of voters has the data without the disk at this ordinal, or no voter uses that disk.
fn others_have_the_data(situation: &Situation<'_>, cluster: &ClusterSeen, ordinal: Ordinal) -> bool {
    // Without a leader it is unknown which voters are healthy, but a disk that is kept will come back.
    let is_led = cluster.leader.is_some();
    let has_data =
        |voter: &&MemberSeen| if is_led { situation.is_healthy(voter) } else { situation.disk_stays(voter.ordinal) };
    let (here, others): (Vec<&MemberSeen>, Vec<&MemberSeen>) =
        cluster.voters().partition(|voter| voter.ordinal == ordinal);
    let voters = here.len() + others.len();
    here.is_empty() || others.into_iter().filter(has_data).count() * 2 > voters
}

/// Whether a disk has nothing worth keeping, while no member answers. This is the case if the user gave up the cluster,
/// or if no server has used the disk yet. But a server that runs and is silent may have just founded a cluster.
fn has_nothing_to_keep(situation: &Situation<'_>, claim: &ClaimSeen, ordinal: Ordinal) -> bool {
    let is_given_up = claim.cluster.is_some() && claim.cluster == situation.desired.start_again_without;
    let runs = situation.observed.pod(ordinal).is_some_and(|pod| !pod.is_not_running());
    is_given_up || (claim.member.is_none() && !runs)
}

/// Whether a cluster with a leader loses nothing if a pod is deleted.
fn is_dispensable_with_leader(
    situation: &Situation<'_>,
    cluster: &ClusterSeen,
    ordinal: Ordinal,
    pod: &PodSeen,
) -> bool {
    // While a member replaces another one, both vote at this ordinal.
    let voters: Vec<&MemberSeen> = cluster.voters().filter(|voter| voter.ordinal == ordinal).collect();
    let is_inactive = voters.iter().all(|voter| !voter.active && cluster.leader != Some(voter.id));
    let given_up = situation.given_up(cluster);
    let is_given_up = given_up.is_some_and(|lost| voters.iter().any(|voter| voter.id == lost.id));
    let is_terminating = situation.observed.claim(ordinal).is_some_and(|claim| claim.terminating);
    (is_inactive && (pod.is_not_running() || is_given_up))
        || is_of_removed_member(situation, cluster, ordinal)
        || (is_terminating && situation.owners(cluster, ordinal).is_empty())
}

/// Whether deleting a pod loses nothing while there is no leader: the whole cluster is down, or does not exist yet.
fn is_dispensable_without_leader(situation: &Situation<'_>, ordinal: Ordinal, pod: &PodSeen) -> bool {
    let is_blank = situation.observed.answer(ordinal).blank().is_some();
    let is_terminating = situation.observed.claim(ordinal).is_some_and(|claim| claim.terminating);
    situation.is_cluster_stuck()
        || (is_blank && is_terminating)
        || (pod.is_not_running() && situation.identity == Identity::Unknown)
}

fn is_of_removed_member(situation: &Situation<'_>, cluster: &ClusterSeen, ordinal: Ordinal) -> bool {
    situation.observed.answer(ordinal).member().is_some_and(|member| cluster.member(member).is_none())
}

/// After an upgrade of the operator, clusters roll one at a time.
pub(super) fn one_cluster_rolls_at_a_time(situation: &Situation<'_>, action: &Action) -> Option<Blocker> {
    let (Action::Evict { .. }, Some(other)) = (action, &situation.observed.rolling_elsewhere) else { return None };
    let message = format!("cluster {other} is being updated; this cluster is updated afterwards");
    Some(Blocker::new(BlockerCode::OtherClusterRolls, message))
}
