//! The input of concerns and guards: desired state, observed state and the cluster's identity.

use std::collections::BTreeSet;

use super::{Blocker, BlockerCode, Identity, is_all_blank};
use crate::{
    desired::{Desired, MAX_VOTERS},
    ids::{MemberId, Ordinal},
    observed::{Answer, ClaimSeen, ClusterSeen, MemberSeen, NodeHealth, Observed, PodSeen, Replica, SetSeen},
};

/// Desired state, observed state, and the cluster whose data the disks hold.
#[derive(Debug)]
pub struct Situation<'a> {
    pub desired: &'a Desired,
    pub observed: &'a Observed,
    /// The cluster whose data the disks hold.
    pub identity: Identity,
}

impl<'a> Situation<'a> {
    pub(super) fn new(desired: &'a Desired, observed: &'a Observed) -> Self {
        Self { desired, observed, identity: Identity::derive(desired, observed) }
    }

    /// The cluster, if a leader answered for it.
    pub(super) fn led(&self) -> Option<&'a ClusterSeen> {
        self.observed.led()
    }

    /// As [`Self::led`], or the blocker for a missing leader.
    pub(super) fn led_or_blocked(&self) -> Result<&'a ClusterSeen, Blocker> {
        self.led().ok_or_else(|| {
            Blocker::new(
                BlockerCode::NoLeader,
                format!("no leader answers; only the leader can change members{}", self.silence()),
            )
        })
    }

    /// The ordinals of the StatefulSet's pods.
    pub(crate) fn set_ordinals(&self) -> impl Iterator<Item = Ordinal> + use<> {
        (0..self.observed.set.as_ref().map_or(0, |set| set.replicas)).map(Ordinal)
    }

    /// Whether a member is healthy: its node answers as this member, and the leader hears from it.
    pub(super) fn is_healthy(&self, member: &MemberSeen) -> bool {
        let leads = self.led().is_some_and(|cluster| cluster.leader == Some(member.id));
        self.observed.answer(member.ordinal).member() == Some(member.id) && (member.active || leads)
    }

    /// The members whose data the disk at an ordinal may hold. A node that answers names the member. Otherwise the
    /// annotation on the claim may be stale, so every member with this ordinal counts. A member that only has a number
    /// has no data yet.
    pub(super) fn owners(&self, cluster: &'a ClusterSeen, ordinal: Ordinal) -> Vec<&'a MemberSeen> {
        let members: Vec<&MemberSeen> = match self.observed.answer(ordinal) {
            Answer::Uninitialised { .. } => Vec::new(),
            Answer::Member { member, .. } | Answer::Removed { member, .. } => {
                cluster.member(*member).into_iter().collect()
            }
            Answer::Silent => {
                // The annotation may name a cluster that the user has given up.
                let claim = self.observed.claim(ordinal).filter(|claim| claim.cluster.as_ref() == Some(&cluster.id));
                let recorded = claim.and_then(|claim| cluster.member(claim.member?));
                recorded.into_iter().chain(cluster.members.iter().filter(|member| member.ordinal == ordinal)).collect()
            }
        };
        members.into_iter().filter(|member| member.takes_part()).collect()
    }

    /// Whether the disk at an ordinal is kept: its claim exists, and is neither released nor being deleted.
    pub(super) fn disk_stays(&self, ordinal: Ordinal) -> bool {
        self.observed.claim(ordinal).is_some_and(|claim| !claim.released && !claim.terminating)
    }

    /// Whether a pod of the StatefulSet has no claim, or one without a volume.
    pub(super) fn lacks_volume(&self) -> bool {
        self.set_ordinals()
            .any(|ordinal| self.observed.claim(ordinal).is_none_or(|claim| claim.volume.capacity.is_none()))
    }

    /// Whether the claim at an ordinal has never had a volume, so that no member's data depends on it.
    pub(super) fn is_left_unbound(&self, ordinal: Ordinal) -> bool {
        self.observed.claim(ordinal).is_some_and(|claim| claim.volume.is_left_unbound)
    }

    /// Whether leadership can be transferred to a voter.
    pub(super) fn can_lead(&self, voter: &MemberSeen) -> bool {
        voter.votes() && self.can_serve(voter) && self.observed.is_ready(voter)
    }

    /// Whether a member is healthy and its data is correct. A fenced member only votes.
    pub(super) fn can_serve(&self, member: &MemberSeen) -> bool {
        let has_stopped = self.health(member.ordinal).is_some_and(NodeHealth::may_be_ahead_of_leader);
        self.is_healthy(member) && !self.is_fenced(member) && !has_stopped
    }

    /// Whether a member's node reports that it is fenced: it votes, but its data is permanently wrong.
    pub(super) fn is_fenced(&self, member: &MemberSeen) -> bool {
        let is_itself = self.observed.answer(member.ordinal).member() == Some(member.id);
        is_itself && self.health(member.ordinal).is_some_and(|health| health.fence.is_some())
    }

    /// The member that the user declared lost, unless that was one of another cluster.
    pub(super) fn member_to_replace(&self) -> Option<MemberId> {
        let lost = self.desired.replace_member.as_ref()?;
        lost.cluster.as_ref().is_none_or(|id| Some(id) == self.identity.cluster()).then_some(lost.member)
    }

    /// The member that the user declared lost, if the leader has not heard from it for long either or it is fenced, and
    /// a majority of voters is healthy without it, on disks that are kept.
    pub(super) fn given_up(&self, cluster: &'a ClusterSeen) -> Option<&'a MemberSeen> {
        let lost = cluster.member(self.member_to_replace()?).filter(|lost| lost.silent || self.is_fenced(lost))?;
        let counts =
            |voter: &&MemberSeen| voter.id != lost.id && self.is_healthy(voter) && self.disk_stays(voter.ordinal);
        (cluster.voters().filter(counts).count() * 2 > cluster.voters().count()).then_some(lost)
    }

    /// Whether a claim is of another `StorageClass` than the spec names.
    pub(super) fn is_of_other_class(&self, claim: &ClaimSeen) -> bool {
        let wanted = &self.desired.storage_class;
        wanted.is_some() && claim.volume.class != *wanted
    }

    /// Whether the healthy voter at this ordinal is to move to another `StorageClass`, which its next claim will have.
    pub(super) fn is_to_move(&self, ordinal: Ordinal) -> bool {
        let (desired, observed) = (self.desired, self.observed);
        let is_here = |voter: &MemberSeen| voter.ordinal == ordinal && self.can_serve(voter);
        desired.wants(ordinal)
            && !desired.hibernated
            && observed.claim(ordinal).is_some_and(|claim| self.is_of_other_class(claim))
            && observed.set.as_ref().is_some_and(|set| set.claim_class == desired.storage_class)
            && self.led().is_some_and(|cluster| cluster.voters().any(is_here))
    }

    /// Why the cluster cannot spare the volume at this ordinal now; `None` if it can.
    pub(super) fn why_volume_is_needed(&self, ordinal: Ordinal) -> Option<String> {
        let Some(cluster) = self.led() else { return Some("no leader answers".to_owned()) };
        if let Some((_, message)) = self.old_nodes().next() {
            return Some(message);
        }
        if self.desired.replicas == 1 {
            return Some("it has the only copy of the data; increase replicas to 3 first".to_owned());
        }
        if cluster.joint || cluster.voters().count() != self.desired.replicas as usize || cluster.rounds_at_risk > 0 {
            return Some("members are still changing or copying rounds".to_owned());
        }
        let mut others = cluster.voters().filter(|voter| voter.ordinal != ordinal);
        let unfit = others.find(|voter| !self.can_lead(voter) || !self.disk_stays(voter.ordinal))?;
        Some(format!("volumes move one at a time, and {} is moving or not Ready", self.desired.pod(unfit.ordinal)))
    }

    /// The number of voters. If no member answers, it is estimated from the claims and the desired voters: a lost voter
    /// has no claim, but votes until it is replaced. The estimate is odd, and rather too high than too low.
    pub(crate) fn voters(&self) -> usize {
        if let Some(cluster) = &self.observed.cluster {
            // While a member replaces another one, both vote.
            return cluster.voters().map(|voter| voter.ordinal).collect::<BTreeSet<_>>().len();
        }
        if self.identity == Identity::Unknown && is_all_blank(self.observed) {
            return 0;
        }
        let claims = self.ordinals_with_data().count();
        if claims == 0 { 0 } else { claims.max(self.desired.replicas as usize) | 1 }
    }

    /// The ordinals of pods that are Ready but do not run a voter; none while the voters are unknown.
    pub(super) fn ready_pods_without_vote(&self) -> impl Iterator<Item = Ordinal> + use<'a> {
        let cluster = self.led();
        let votes = move |ordinal| cluster.is_none_or(|cluster| cluster.voters().any(|voter| voter.ordinal == ordinal));
        let pods =
            self.observed.replicas.iter().filter_map(|(ordinal, replica)| Some((*ordinal, replica.pod.as_ref()?)));
        pods.filter(move |(ordinal, pod)| pod.ready && !votes(*ordinal)).map(|(ordinal, _)| ordinal)
    }

    /// The number of pods that the StatefulSet needs to include every possible member. With a leader, those are its
    /// members and the volumes that are newer. Without one, all pods that the StatefulSet asks for count, too; and if no
    /// member answers at all, all claims.
    pub(super) fn replicas_in_use(&self) -> u32 {
        let observed = self.observed;
        let members =
            observed.cluster.iter().flat_map(ClusterSeen::taking_part).map(|member| member.ordinal.replicas_needed());
        let members = members.max().unwrap_or(0);
        let set_size = observed.set.as_ref().map_or(0, |set| set.replicas);
        match &observed.cluster {
            Some(cluster) if cluster.leader.is_some() => {
                self.newer_volumes().map(|(ordinal, _)| ordinal.replicas_needed()).fold(members, u32::max)
            }
            Some(_) => members.max(set_size),
            None => {
                // A claim that is being deleted stays while a pod uses it, perhaps a voter's.
                let claimed = self.ordinals_with_data().map(Ordinal::replicas_needed).max().unwrap_or(0);
                // No cluster is recorded, and every disk with a pod is empty; disks without a pod have not been checked
                // yet.
                let is_new = self.identity == Identity::Unknown && is_all_blank(observed);
                if is_new { claimed } else { claimed.max(set_size) }
            }
        }
    }

    /// The ordinals whose claim may hold a voter's data. This is the case for ordinals that the spec can ask for, and
    /// for claims that are annotated with a cluster. Another claim with a high ordinal is not a reason to create pods
    /// up to it, or to protect voters.
    pub(super) fn ordinals_with_data(&self) -> impl Iterator<Item = Ordinal> {
        let may_hold_data = |ordinal: Ordinal, claim: &ClaimSeen| ordinal.0 < MAX_VOTERS || claim.cluster.is_some();
        let claims =
            self.observed.replicas.iter().filter_map(|(ordinal, replica)| Some((*ordinal, replica.claim.as_ref()?)));
        claims.filter(move |(ordinal, claim)| may_hold_data(*ordinal, claim)).map(|(ordinal, _)| ordinal)
    }

    /// The pods with an outdated template.
    pub(super) fn old_pods(&self) -> impl Iterator<Item = (Ordinal, &'a PodSeen)> {
        let set: Option<&SetSeen> = self.observed.set.as_ref();
        let pods =
            self.observed.replicas.iter().filter_map(|(ordinal, replica)| Some((*ordinal, replica.pod.as_ref()?)));
        // A StatefulSet that its controller has not processed has no revision yet.
        let is_old =
            move |pod: &PodSeen| set.is_some_and(|set| !set.revision.0.is_empty() && set.revision != pod.revision);
        pods.filter(move |(_, pod)| is_old(pod))
    }

    /// Whether the whole cluster is down, and the API server's view of it is reliable: every pod has not been Ready for
    /// a while although its Kubernetes node is, and no node that answers sees a leader. Silence alone is not evidence.
    pub(super) fn is_cluster_stuck(&self) -> bool {
        let mut pods = self.set_ordinals().map(|ordinal| self.observed.pod(ordinal)).peekable();
        let sees_leader = |replica: &Replica| matches!(replica.answer, Answer::Member { sees_leader: true, .. });
        pods.peek().is_some()
            && pods.all(|pod| pod.is_some_and(|pod| pod.stuck))
            && self.led().is_none()
            && !self.observed.replicas.values().any(sees_leader)
    }

    /// The voters that are not Ready, except for `except`.
    pub(crate) fn unready_voters(&self, except: Option<MemberId>) -> Vec<&'a MemberSeen> {
        let cluster = self.observed.cluster.as_ref();
        let voters = cluster.into_iter().flat_map(ClusterSeen::voters);
        voters.filter(|voter| Some(voter.id) != except && !self.observed.is_ready(voter)).collect()
    }
}
