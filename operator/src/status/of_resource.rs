//! Builds the status from an observation and its plan. Pure.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::ResourceExt as _;

use super::{Conditions, Explanation, Truth};
use crate::{
    api::{
        ByteQuantity, InvalidAnnotation, SilhouetteCluster,
        status::{MemberStatus, SilhouetteClusterStatus, StepBlocked, StepStatus},
    },
    labels,
    observed::{Answer, ClusterSeen, MemberSeen, Observed},
    plan::{Blocker, Identity, Plan, Step},
};

/// The parts of a status.
#[derive(Debug, Clone, Copy)]
pub struct View<'a> {
    pub observed: &'a Observed,
    pub plan: &'a Plan,
    pub conditions: &'a Conditions,
    /// Silhouette version that the nodes run, if a node answered.
    pub version: Option<&'a str>,
}

impl SilhouetteClusterStatus {
    /// The status of a resource at `now`. Conditions that have not changed keep their time, so the same view results in
    /// the same status.
    pub fn of(cluster: &SilhouetteCluster, view: &View<'_>, now: &Time) -> Self {
        let View { observed, plan, conditions, version } = *view;
        let name = cluster.name_any();
        let seen = observed.cluster.as_ref();
        let volume_bytes = cluster.spec.storage.size.bytes().unwrap_or_default();
        let percent = observed.stored_bytes.and_then(|stored| stored.saturating_mul(100).checked_div(volume_bytes));
        Self {
            observed_generation: cluster.metadata.generation.unwrap_or_default(),
            conditions: with_transition_times(cluster, conditions, now),
            cluster_id: cluster_id(observed, plan),
            leader: seen.and_then(ClusterSeen::leader).map(|leader| format!("{name}-{}", leader.ordinal)),
            members: seen.map_or_default(|seen| members(seen, &name)),
            replicas: pods(observed),
            selector: Some(selector(&name)),
            quorum: seen.map(|seen| quorum(seen, observed)),
            mirrors: None,
            lists: Vec::new(),
            version: version.map(str::to_owned),
            volume_size: volume_size(observed),
            full: percent.map(|percent| format!("{percent}%")),
            needed_memory: observed.needed_memory.map(|bytes| ByteQuantity::from(bytes).0),
            waiting_since: None,
            rollout_cause: None,
            next: plan.next().map(Step::short),
            plan: plan.steps.iter().map(StepStatus::from).collect(),
        }
    }

    /// The status of a resource with an invalid annotation: the last observed state, and what the user must correct.
    pub fn refused(cluster: &SilhouetteCluster, refusal: &InvalidAnnotation, now: &Time) -> Self {
        Self::unplanned(cluster, "InvalidAnnotation", refusal.to_string(), now)
    }

    /// The status of a resource for which the operator cannot plan, for the given reason.
    pub fn unplanned(cluster: &SilhouetteCluster, reason: &'static str, message: String, now: &Time) -> Self {
        let conditions = Conditions::unplanned(reason, message);
        Self {
            observed_generation: cluster.metadata.generation.unwrap_or_default(),
            conditions: with_transition_times(cluster, &conditions, now),
            selector: Some(selector(&cluster.name_any())),
            next: None,
            plan: Vec::new(),
            ..cluster.status.clone().unwrap_or_default()
        }
    }
}

/// The conditions, each with the time of its last transition.
fn with_transition_times(cluster: &SilhouetteCluster, conditions: &Conditions, now: &Time) -> Vec<Condition> {
    let with_time = |super::Condition { kind, truth, reason, message }: &super::Condition| {
        with_transition_time(cluster, (kind.as_str(), *truth), (reason, message.clone()), now)
    };
    conditions.0.iter().map(with_time).collect()
}

/// A condition, which keeps its time unless the resource has another status for it.
pub(super) fn with_transition_time(
    cluster: &SilhouetteCluster,
    (type_, truth): (&str, Truth),
    (reason, message): Explanation,
    now: &Time,
) -> Condition {
    let mut before = cluster.status.iter().flat_map(|status| &status.conditions);
    let same = before.find(|before| before.type_ == type_ && before.status == truth.as_str());
    Condition {
        type_: type_.to_owned(),
        status: truth.as_str().to_owned(),
        reason: reason.to_owned(),
        message,
        last_transition_time: same.map_or(now, |same| &same.last_transition_time).clone(),
        observed_generation: cluster.metadata.generation,
    }
}

/// The cluster ID to record. If there are two clusters, or none answers, the recorded ID stays.
fn cluster_id(observed: &Observed, plan: &Plan) -> Option<String> {
    let known = match &plan.identity {
        Identity::Known(id) | Identity::DataLost(id) => Some(id),
        Identity::Unknown | Identity::Conflict(_) => observed.recorded.as_ref(),
    };
    known.map(|id| id.0.clone())
}

/// The members, sorted by number.
fn members(seen: &ClusterSeen, name: &str) -> Vec<MemberStatus> {
    let mut members: Vec<MemberStatus> = seen.members.iter().map(|member| MemberStatus::of(member, name)).collect();
    members.sort_unstable_by_key(|member| member.id);
    members
}

/// The number of existing pods.
fn pods(observed: &Observed) -> u32 {
    observed.replicas.values().filter(|replica| replica.pod.is_some()).count() as u32
}

/// The size of the largest volume. One that is larger than its claim asks for counts as no more than that.
fn volume_size(observed: &Observed) -> Option<String> {
    let claims = observed.replicas.values().filter_map(|replica| replica.claim.as_ref());
    claims
        .filter_map(|claim| claim.volume.capacity.min(claim.volume.requested))
        .max()
        .map(|bytes| ByteQuantity::from(bytes).0)
}

fn selector(name: &str) -> String {
    format!("{}={name}", labels::CLUSTER)
}

/// Voters that see the leader, out of all voters.
fn quorum(seen: &ClusterSeen, observed: &Observed) -> String {
    let sees_leader = |voter: &&MemberSeen| {
        matches!(observed.answer(voter.ordinal),
            Answer::Member { member, sees_leader: true, .. } if *member == voter.id)
    };
    format!("{}/{}", seen.voters().filter(sees_leader).count(), seen.voters().count())
}

impl From<&Step> for StepStatus {
    fn from(step: &Step) -> Self {
        Self {
            action: step.action.verb().to_owned(),
            target: step.target.clone(),
            reason: step.reason.clone(),
            blocked_by: step.blocked_by.as_ref().map(StepBlocked::from),
        }
    }
}

impl From<&Blocker> for StepBlocked {
    fn from(blocker: &Blocker) -> Self {
        Self { code: blocker.code.as_str().to_owned(), message: blocker.message.clone() }
    }
}

#[cfg(test)]
mod tests;
