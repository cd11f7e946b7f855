//! Writes the resource's status and publishes events.
//!
//! The operator writes nothing while nothing changes. It writes a status only if it differs from the current one, and
//! an event only for a step, a changed condition, news about a list, or advice on a new spec.

mod events;

pub use events::Events;
use k8s_openapi::{api::core::v1::ObjectReference, apimachinery::pkg::apis::meta::v1::Condition};
use kube::{
    Api, Client, Resource as _, ResourceExt as _,
    api::{Patch, PatchParams},
    runtime::events::EventType,
};
use serde_json::json;

use crate::{
    api::{ListStatus, SilhouetteCluster, SilhouetteClusterStatus},
    plan::{Action, Step, TlsChange},
    resources::FIELD_MANAGER,
    status::{
        ConditionKind,
        lists::{Freshness, LISTS_FRESH},
    },
};

/// Writes the status of a resource, if it differs from the one that was read, and returns events for the changed
/// conditions and lists.
///
/// The write fails if the resource has changed since it was read, so that it never reports on an older spec or
/// overwrites another operator's status. It never changes spec or metadata.
pub async fn write_status(
    client: &Client,
    cluster: &SilhouetteCluster,
    status: &SilhouetteClusterStatus,
) -> Result<Vec<ClusterEvent>, Error> {
    if cluster.status.as_ref() == Some(status) {
        return Ok(Vec::new());
    }
    let name = cluster.name_any();
    let resources: Api<SilhouetteCluster> = Api::namespaced(client.clone(), &cluster.namespace().unwrap_or_default());
    let patch = json!({
        "apiVersion": SilhouetteCluster::api_version(&()),
        "kind": SilhouetteCluster::kind(&()),
        "metadata": { "uid": cluster.uid(), "resourceVersion": cluster.resource_version() },
        "status": status,
    });
    let parameters = PatchParams::apply(FIELD_MANAGER).force();
    match resources.patch_status(&name, &parameters, &Patch::Apply(&patch)).await {
        Ok(_) => {
            let before = cluster.status.clone().unwrap_or_default();
            let mut events = ClusterEvent::of_lists(&before.lists, &status.lists);
            events.extend(ClusterEvent::of_conditions(&before.conditions, &status.conditions));
            Ok(events)
        }
        Err(kube::Error::Api(refused)) if refused.is_conflict() || refused.is_not_found() => {
            Err(Error::Changed { cluster: name })
        }
        Err(source) => Err(Error::Status { cluster: name, source }),
    }
}

/// The action of events about observations.
const OBSERVE: &str = "observe";

/// An event about a cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterEvent {
    pub reason: Reason,
    /// The human-readable message.
    pub note: String,
    /// The machine-readable action: a verb of [`Action::verb`], or `observe`.
    pub action: &'static str,
    /// The affected pod.
    pub pod: Option<ObjectReference>,
}

impl ClusterEvent {
    /// The event for a step that was carried out.
    pub fn of_step(step: &Step, namespace: &str) -> Self {
        let pod = match &step.action {
            Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => Some(ObjectReference {
                api_version: Some("v1".to_owned()),
                kind: Some("Pod".to_owned()),
                namespace: Some(namespace.to_owned()),
                name: Some(step.target.clone()),
                uid: Some(pod.0.clone()),
                ..ObjectReference::default()
            }),
            _ => None,
        };
        Self { reason: reason_for_action(&step.action), note: step.to_string(), action: step.action.verb(), pod }
    }

    /// The events for changes between two sets of conditions. A condition that becomes unknown causes no event, and
    /// neither does one that is false from the start.
    pub fn of_conditions(before: &[Condition], after: &[Condition]) -> Vec<Self> {
        let event = |after: &Condition| {
            let before = before.iter().find(|before| before.type_ == after.type_);
            let reason = reason_for_change(before, after)?;
            Some(Self { reason, note: format!("{}: {}", after.reason, after.message), action: OBSERVE, pod: None })
        };
        after.iter().filter_map(event).collect()
    }

    /// The events for what is new in the status of lists: failures, warnings and signers.
    fn of_lists(before: &[ListStatus], after: &[ListStatus]) -> Vec<Self> {
        let (mut events, unknown) = (Vec::new(), ListStatus::default());
        let mut add = |reason, note| events.push(Self { reason, note, action: OBSERVE, pod: None });
        for after @ ListStatus { name, .. } in after {
            let before = before.iter().find(|known| known.name == *name).unwrap_or(&unknown);
            if let Some(failure) = after.last_failure.as_ref().filter(|_| before.last_failure != after.last_failure) {
                add(Reason::ListFailed, format!("{name} was not published: {}", failure.message));
            }
            for warning in after.warnings.iter().filter(|warning| !before.warnings.contains(warning)) {
                add(Reason::ListWarning, format!("{name}: {warning}"));
            }
            if let Some(old) = before.signer.as_ref().filter(|_| after.round.is_some() && before.signer != after.signer)
            {
                let new = after.signer.as_deref().unwrap_or("no key");
                add(
                    Reason::ListSignerChanged,
                    format!("{name} is now signed by {new}; readers with only {old} refuse it"),
                );
            }
        }
        events
    }
}

/// Declares the reasons, each with its description and severity.
macro_rules! reasons {
    ($($(#[doc = $when:literal])+ $reason:ident, $severity:ident;)*) => {
        /// The reason of an event.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Reason {
            $($(#[doc = $when])+ $reason,)*
        }

        impl Reason {
            pub const ALL: &[Self] = &[$(Self::$reason,)*];

            /// The name in the event.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$reason => stringify!($reason),)*
                }
            }

            /// `Warning` if an administrator should investigate.
            pub const fn severity(self) -> EventType {
                match self {
                    $(Self::$reason => EventType::$severity,)*
                }
            }

            /// When the operator writes such an event, for docs/reference/operator-events.md.
            #[cfg(test)]
            const fn when(self) -> &'static str {
                match self {
                    $(Self::$reason => concat!($($when),+),)*
                }
            }
        }
    };
}

reasons! {
    /// A child object was created or updated.
    ObjectApplied, Normal;
    /// The StatefulSet was created, updated or scaled.
    StatefulSetApplied, Normal;
    /// The StatefulSet was marked for scaling down.
    PlacesReleased, Normal;
    /// The PodDisruptionBudget was created, updated or deleted.
    BudgetApplied, Normal;
    /// The PodDisruptionBudget was marked for lowering.
    BudgetReleased, Normal;
    /// A volume claim was annotated with the member whose data it holds.
    ClaimAnnotated, Normal;
    /// A volume claim was marked as unused, before it is deleted.
    ClaimReleased, Normal;
    /// A volume claim was deleted, with its data.
    ClaimDeleted, Normal;
    /// A larger volume was requested, or a request that was too large was lowered.
    VolumeGrown, Normal;
    /// The StatefulSet was deleted without its pods, to recreate it with another template for volume claims.
    StatefulSetRemade, Normal;
    /// A new cluster was bootstrapped.
    ClusterFounded, Normal;
    /// A member number was allocated for a node.
    MemberAllocated, Normal;
    /// A node received its member number.
    MemberJoined, Normal;
    /// Members were added, promoted or removed.
    MembersChanged, Normal;
    /// Leadership was transferred to another voter.
    LeadershipTransferred, Normal;
    /// The limits of rounds were changed.
    LimitsChanged, Normal;
    /// A pod was evicted.
    PodEvicted, Normal;
    /// A pod that no quorum depends on was deleted.
    PodDeleted, Normal;
    /// The nodes' certificate was issued or renewed.
    CertificateRenewed, Normal;
    /// A certificate authority was added to those that nodes and clients trust.
    IssuerTrusted, Normal;
    /// Nodes no longer accept plaintext.
    PlaintextClosed, Normal;
    /// Another certificate, authority or access rule was changed.
    AccessChanged, Normal;
    /// The cluster matches its spec.
    Ready, Normal;
    /// The operator cannot continue without manual action, or the cause of that has changed.
    Stalled, Warning;
    /// The cluster is no longer stalled.
    Resumed, Normal;
    /// A majority of voters sees the leader.
    QuorumReached, Normal;
    /// The operator can no longer confirm that a majority of voters sees a leader.
    QuorumLost, Warning;
    /// A majority of voters holds every served round again.
    RoundsHeld, Normal;
    /// Too few voters hold a served round.
    RoundsAtRisk, Warning;
    /// The cluster works with reduced redundancy, or the cause of that has changed.
    Degraded, Warning;
    /// Full redundancy is restored.
    Restored, Normal;
    /// An attempt to publish a list failed. Readers keep the previous list.
    ListFailed, Warning;
    /// A list was published with a new warning.
    ListWarning, Warning;
    /// The list in service has a different signer from the previous one.
    ListSignerChanged, Warning;
    /// A published list is too old, its update has failed, or Kubernetes refuses a list's objects.
    ListsStale, Warning;
    /// A list is missing, has expired, or is not signed by its `publicKey`.
    ListsUnreadable, Warning;
    /// Every list is fresh.
    ListsFresh, Normal;
}

const fn reason_for_action(action: &Action) -> Reason {
    match action {
        Action::Apply { .. } => Reason::ObjectApplied,
        Action::ApplySet { .. } => Reason::StatefulSetApplied,
        Action::ReleaseReplicas { .. } => Reason::PlacesReleased,
        Action::SetBudget { .. } => Reason::BudgetApplied,
        Action::ReleaseBudget { .. } => Reason::BudgetReleased,
        Action::AnnotateClaim { .. } => Reason::ClaimAnnotated,
        Action::GrowClaim { .. } => Reason::VolumeGrown,
        Action::RemakeSet { .. } => Reason::StatefulSetRemade,
        Action::ReleaseClaim { .. } => Reason::ClaimReleased,
        Action::DeleteClaim { .. } => Reason::ClaimDeleted,
        Action::Bootstrap { .. } => Reason::ClusterFounded,
        Action::Allocate { .. } => Reason::MemberAllocated,
        Action::Join { .. } => Reason::MemberJoined,
        Action::ChangeMembers { .. } => Reason::MembersChanged,
        Action::TransferLeadership { .. } => Reason::LeadershipTransferred,
        Action::SetLimits { .. } => Reason::LimitsChanged,
        Action::Evict { .. } => Reason::PodEvicted,
        Action::DeletePod { .. } => Reason::PodDeleted,
        Action::Secure { change, .. } => match change {
            TlsChange::Install { .. } | TlsChange::Issue { .. } => Reason::CertificateRenewed,
            TlsChange::Trust => Reason::IssuerTrusted,
            TlsChange::SetPlaintext { accepted: false } => Reason::PlaintextClosed,
            _ => Reason::AccessChanged,
        },
    }
}

/// The reason of the event for a changed condition, if there is one. `Reconciling` has no events of its own, because
/// its steps have.
fn reason_for_change(before: Option<&Condition>, after: &Condition) -> Option<Reason> {
    let was = before.map(|before| before.status.as_str());
    let is_same_reason = before.is_some_and(|before| before.reason == after.reason);
    if after.type_ == LISTS_FRESH && !is_same_reason {
        return match after.status.as_str() {
            "True" => Some(Reason::ListsFresh),
            "False" if Freshness::UNREADABLE.iter().any(|state| state.as_str() == after.reason) => {
                Some(Reason::ListsUnreadable)
            }
            "False" if Freshness::PENDING.iter().all(|state| state.as_str() != after.reason) => {
                Some(Reason::ListsStale)
            }
            _ => None,
        };
    }
    let kind = ConditionKind::ALL.into_iter().find(|known| known.as_str() == after.type_)?;
    match (kind, was, after.status.as_str()) {
        // The cause has changed.
        (ConditionKind::Degraded, Some("True"), "True") if !is_same_reason => Some(Reason::Degraded),
        (ConditionKind::Stalled, Some("True"), "True") if !is_same_reason => Some(Reason::Stalled),
        (_, Some(was), is) if was == is => None,
        (ConditionKind::Ready, _, "True") => Some(Reason::Ready),
        (ConditionKind::Stalled, _, "True") => Some(Reason::Stalled),
        (ConditionKind::Stalled, Some("True"), "False") => Some(Reason::Resumed),
        (ConditionKind::Quorate, _, "True") => Some(Reason::QuorumReached),
        (ConditionKind::Quorate, Some("True"), _) => Some(Reason::QuorumLost),
        // A cluster that is not founded has no rounds at risk.
        (ConditionKind::DataReady, _, "True") if before.is_some_and(reports_rounds_at_risk) => Some(Reason::RoundsHeld),
        (ConditionKind::DataReady, _, "False") if reports_rounds_at_risk(after) => Some(Reason::RoundsAtRisk),
        (ConditionKind::Degraded, _, "True") => Some(Reason::Degraded),
        (ConditionKind::Degraded, Some("True"), "False") => Some(Reason::Restored),
        _ => None,
    }
}

fn reports_rounds_at_risk(condition: &Condition) -> bool {
    condition.reason == Reason::RoundsAtRisk.as_str()
}

/// Why a status or an event was not written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The resource has changed since it was read. The next pass will handle it.
    #[error("cannot write the status of {cluster}: the resource has changed since it was read")]
    Changed {
        /// Name of the resource.
        cluster: String,
    },
    /// The API server refused the status, or could not be reached.
    #[error("cannot write the status of {cluster}: {source}")]
    Status {
        /// Name of the resource.
        cluster: String,
        source: kube::Error,
    },
    /// The API server refused an event, or could not be reached.
    #[error("cannot publish an event: {0}")]
    Event(#[source] kube::Error),
}

#[cfg(test)]
mod tests;
