//! Derives the state of the cluster from its nodes' answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use silhouette_proto::{
    default_budget_bytes,
    v1::{Addresses, Configuration, Identity, Member, MemberState, Progress},
};

use super::{ObserveError, Subject, replicas};
use crate::{
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal},
    nodes::NodeReport,
    observed::{Answer, ClusterSeen, MemberSeen, Observed, Role},
};

/// How long a leader must not have heard from a member before another one may replace it.
pub const SILENT_AFTER: Duration = Duration::from_secs(30);

/// A member's report about its cluster.
struct MemberView<'a> {
    cluster: ClusterId,
    member: MemberId,
    report: &'a NodeReport,
    configuration: &'a Configuration,
}

/// The cluster as its leader sees it, or else as the node with the newest configuration sees it. If nodes of several
/// clusters answer, the recorded cluster is used, or else the one with the most nodes.
pub(super) fn cluster_seen(
    subject: Subject<'_>,
    observed: &Observed,
    reports: &BTreeMap<Ordinal, NodeReport>,
) -> Result<Option<ClusterSeen>, ObserveError> {
    let views: Vec<MemberView<'_>> = reports.values().filter_map(MemberView::of).collect();
    let Some(cluster) = select_cluster(observed.recorded.as_ref(), &views) else { return Ok(None) };
    let views = || views.iter().filter(|view| view.cluster == cluster);
    let leader = views().filter(|view| view.leads()).max_by_key(|view| view.configuration.term);
    let Some(view) = leader.or_else(|| views().max_by_key(|view| view.configuration.conf_index)) else {
        return Ok(None);
    };
    match view.cluster_seen(subject, leader.is_some()) {
        // Members of another cluster may have unknown names. The conflict between the clusters is the error to report.
        Err(_) if has_several_clusters(observed) => Ok(None),
        seen => seen.map(Some),
    }
}

/// The recorded cluster if one of its nodes answers, or else the one with the most nodes.
fn select_cluster(recorded: Option<&ClusterId>, views: &[MemberView<'_>]) -> Option<ClusterId> {
    let ids: BTreeSet<&ClusterId> = views.iter().map(|view| &view.cluster).collect();
    let count = |id: &ClusterId| views.iter().filter(|view| view.cluster == *id).count();
    ids.into_iter().max_by_key(|id| (Some(*id) == recorded, count(id))).cloned()
}

fn has_several_clusters(observed: &Observed) -> bool {
    observed.answered_ids().union(&observed.remembered_ids()).count() > 1
}

impl<'a> MemberView<'a> {
    /// Accepts only nodes in their cluster's configuration: removed and joining nodes do not know the current state.
    fn of(report: &'a NodeReport) -> Option<Self> {
        let (cluster, member) = membership(&report.identity)?;
        let configuration = report.configuration.as_ref()?;
        let listed = configuration.members.iter().find(|listed| listed.member_id == member.0)?;
        let takes_part = matches!(listed.state(), MemberState::Learner | MemberState::Voter);
        let is_current = report.identity.state() != MemberState::Removed && configuration.cluster_id == cluster.0;
        (takes_part && is_current).then_some(Self { cluster, member, report, configuration })
    }

    /// Whether the node is the leader according to both of its answers, because leadership may have moved between them.
    fn leads(&self) -> bool {
        let (status, configuration) = (&self.report.status, self.configuration);
        status.leader_id == self.member.0
            && configuration.leader_id == self.member.0
            && status.term == configuration.term
    }

    fn cluster_seen(&self, subject: Subject<'_>, has_leader: bool) -> Result<ClusterSeen, ObserveError> {
        let members =
            self.configuration.members.iter().filter_map(|member| self.member_seen(subject, member, has_leader));
        Ok(ClusterSeen {
            id: self.cluster.clone(),
            index: ConfigurationIndex(self.configuration.conf_index),
            joint: self.configuration.joint,
            leader: has_leader.then_some(self.member),
            members: members.collect::<Result<_, _>>()?,
            rounds_at_risk: if has_leader { self.report.status.rounds_at_risk } else { 0 },
            limits: self.configuration.limits.iter().map(|limit| (limit.name.clone(), limit.value)).collect(),
            upgrade_blockers: self.report.status.upgrade_blocker_ids.iter().copied().map(MemberId).collect(),
        })
    }

    /// The observed state of a member; `None` if it was removed, or if it only has a number and does not run in a pod
    /// of this cluster.
    fn member_seen(
        &self,
        subject: Subject<'_>,
        member: &Member,
        has_leader: bool,
    ) -> Option<Result<MemberSeen, ObserveError>> {
        let role = match member.state() {
            MemberState::Joining => Role::Joining,
            MemberState::Learner => Role::Learner,
            MemberState::Voter => Role::Voter,
            MemberState::Removed | MemberState::Uninitialised | MemberState::Unspecified => return None,
        };
        let id = MemberId(member.member_id);
        let Some(ordinal) = replicas::ordinal_of_pod(subject.name, &member.name) else {
            let without_pod = || ObserveError::MemberWithoutPod { member: id, name: member.name.clone() };
            return (role != Role::Joining).then(|| Err(without_pod()));
        };
        let is_self = has_leader && id == self.member;
        let progress = self.report.status.progress.iter().find(|progress| has_leader && progress.member_id == id.0);
        let is_foreign = |addresses: &&Addresses| !is_address_of_pod(Some(*addresses), subject.namespace, &member.name);
        Some(Ok(MemberSeen {
            id,
            instance: InstanceId(member.instance_id.clone()),
            ordinal,
            role,
            foreign_address: member.addresses.as_ref().filter(is_foreign).map(|addresses| addresses.peer.clone()),
            replaces: (member.replaces != 0).then_some(MemberId(member.replaces)),
            active: is_self || progress.is_some_and(|progress| progress.active),
            silent: progress.is_some_and(is_silent),
            caught_up: is_self || progress.is_some_and(|progress| progress.caught_up),
            memory_bytes: member.memory_budget_bytes,
        }))
    }
}

/// The memory that a node needs for the present rounds. It is rounded up, so that the status does not change with each round.
///
/// What the largest voter has now always counts as enough. A leader of 0.10 reports no need, so under it, no less is accepted than the
/// largest pod's `limit` gives.
pub(super) fn needed_memory(cluster: &ClusterSeen, leader: &NodeReport, limit: Option<u64>) -> Option<u64> {
    const STEP_BYTES: u64 = 32 << 20;
    let present = cluster.voters().map(|voter| voter.memory_bytes).max().filter(|bytes| *bytes > 0)?;
    let reported = leader.status.least_budget_bytes.and_then(|bytes| bytes.max(1).checked_next_multiple_of(STEP_BYTES));
    Some(reported.or(limit.map(default_budget_bytes))?.min(present))
}

fn is_silent(progress: &Progress) -> bool {
    !progress.active && Duration::from_millis(progress.silent_ms) >= SILENT_AFTER
}

/// Maximum length of the ID of a cluster or data directory, in bytes.
const MAX_ID_BYTES: usize = 64;

/// A node's answer; `None` if it is invalid.
pub(super) fn answer(report: &NodeReport) -> Option<Answer> {
    let identity = &report.identity;
    match identity.state() {
        MemberState::Uninitialised => Some(Answer::Uninitialised { instance: instance(identity)? }),
        MemberState::Joining | MemberState::Learner | MemberState::Voter => {
            let (cluster, member) = membership(identity)?;
            let instance = instance(identity)?;
            Some(Answer::Member { cluster, member, instance, sees_leader: report.status.leader_id != 0 })
        }
        MemberState::Removed => {
            let (cluster, member) = membership(identity)?;
            Some(Answer::Removed { cluster, member })
        }
        MemberState::Unspecified => None,
    }
}

/// The index of the node's configuration, if that has the node as a learner or voter.
pub(super) fn own_index(report: &NodeReport) -> Option<ConfigurationIndex> {
    MemberView::of(report).map(|view| ConfigurationIndex(view.configuration.conf_index))
}

/// Whether the answer comes from this pod's node, and not from one that was assigned the address of a deleted pod.
pub(super) fn is_of_pod(identity: &Identity, namespace: &str, pod: &str) -> bool {
    identity.name == pod && is_address_of_pod(identity.addresses.as_ref(), namespace, pod)
}

fn is_address_of_pod(addresses: Option<&Addresses>, namespace: &str, pod: &str) -> bool {
    let host = addresses.and_then(|addresses| addresses.peer.rsplit_once(':')).map(|(host, _)| host);
    // The parts are the pod's name, the headless Service's name, the namespace, and the cluster domain.
    let mut parts = host.into_iter().flat_map(|host| host.split('.'));
    parts.next() == Some(pod) && parts.nth(1) == Some(namespace)
}

/// The node's Silhouette version; `None` if it is too long, because it becomes part of the status.
pub(super) fn version(identity: &Identity) -> Option<String> {
    let version = &identity.version;
    (!version.is_empty() && version.len() <= MAX_ID_BYTES).then(|| version.clone())
}

/// The node's cluster and member number.
pub(super) fn membership(identity: &Identity) -> Option<(ClusterId, MemberId)> {
    let is_member = is_id(&identity.cluster_id) && identity.member_id != 0;
    is_member.then(|| (ClusterId(identity.cluster_id.clone()), MemberId(identity.member_id)))
}

fn instance(identity: &Identity) -> Option<InstanceId> {
    is_id(&identity.instance_id).then(|| InstanceId(identity.instance_id.clone()))
}

/// Whether a string is a valid ID: it becomes part of annotations and the status.
fn is_id(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    !text.is_empty() && text.len() <= MAX_ID_BYTES && text.bytes().all(is_plain)
}

#[cfg(test)]
mod tests;
