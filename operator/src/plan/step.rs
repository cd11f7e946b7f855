//! Steps: single changes, each tied to the state that was observed.

mod tls;

use std::{collections::BTreeMap, fmt};

pub use tls::TlsChange;

use super::{Blocker, Situation};
use crate::{
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal, ResourceVersion, Uid},
    observed::{Child, Origin},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub action: Action,
    /// The object that the step changes, for display: `demo-1`, `configmap`, `members`.
    pub target: String,
    /// The reason, as a sentence without a full stop.
    pub reason: String,
    pub blocked_by: Option<Blocker>,
}

/// What to do. Actions are idempotent. The API server or the node refuses an action that was planned from a stale
/// observation, because it names a uid, a version, a data directory or a configuration index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Apply a child object.
    Apply {
        child: Child,
    },
    /// Apply the StatefulSet, with this size.
    ApplySet {
        replicas: u32,
        /// The object's version when observed; `None` if it did not exist.
        seen: Option<ResourceVersion>,
    },
    /// Mark the StatefulSet for scaling down (the step `release-places`). As with a claim, a pass that needs one of the
    /// pods for a voter removes the mark first, so that an older planned step finds another version.
    ReleaseReplicas {
        /// Number of pods after scaling down.
        replicas: u32,
        /// The object's version when observed.
        seen: ResourceVersion,
    },
    /// Mark the PodDisruptionBudget for lowering, for the same reason.
    ReleaseBudget {
        /// Pods that the budget will require; `None` if it will be deleted.
        min_available: Option<u32>,
        /// The object's version when observed.
        seen: ResourceVersion,
    },
    /// Apply or remove the PodDisruptionBudget.
    SetBudget {
        /// Pods that must stay Ready; `None` means no budget.
        min_available: Option<u32>,
        /// The object's version when observed; `None` if it did not exist.
        seen: Option<ResourceVersion>,
    },
    /// Record on a claim whose data it holds.
    AnnotateClaim {
        ordinal: Ordinal,
        claim: Uid,
        /// The claim's version when observed.
        seen: ResourceVersion,
        cluster: ClusterId,
        member: MemberId,
        /// A configuration that has the member, if one is known.
        index: Option<ConfigurationIndex>,
        origin: Origin,
    },
    /// Found a cluster on a node whose disk is empty.
    Bootstrap {
        ordinal: Ordinal,
        /// The node's data directory. If the disk was wiped since, it must not found the cluster again.
        instance: InstanceId,
        cluster: ClusterId,
        /// Number of voters that must join before rounds may start.
        initial_members: u32,
        /// The latest cluster version that all nodes support; `None` leaves it to this node.
        version: Option<u32>,
    },
    /// Allocate a member number for a node with an empty disk.
    Allocate {
        /// The cluster to join; the leader of another cluster refuses.
        cluster: ClusterId,
        ordinal: Ordinal,
        instance: InstanceId,
        /// The member that this node replaces.
        replaces: Option<MemberId>,
    },
    /// Send a node its member number.
    Join {
        cluster: ClusterId,
        ordinal: Ordinal,
        instance: InstanceId,
        member: MemberId,
    },
    /// Add, promote or remove members.
    ChangeMembers {
        cluster: ClusterId,
        /// The configuration that was observed.
        index: ConfigurationIndex,
        /// All parts of the change, applied atomically.
        changes: Vec<(MemberId, MemberChange)>,
    },
    TransferLeadership {
        cluster: ClusterId,
        to: MemberId,
    },
    /// Change limits of rounds.
    SetLimits {
        cluster: ClusterId,
        limits: BTreeMap<String, u64>,
    },
    /// Evict a pod, if the disruption budget allows it.
    Evict {
        ordinal: Ordinal,
        pod: Uid,
    },
    /// Delete a pod, regardless of the disruption budget.
    DeletePod {
        ordinal: Ordinal,
        pod: Uid,
        /// The pod's version when observed: a pod that has recovered since is kept.
        seen: ResourceVersion,
    },
    /// Ask for a size above that of the volume: more than before, or less than a request that was too large.
    GrowClaim {
        ordinal: Ordinal,
        claim: Uid,
        /// The claim's version when observed.
        seen: ResourceVersion,
        /// The new size.
        bytes: u64,
    },
    /// Delete the StatefulSet without its pods, to recreate it: its template for claims cannot be changed otherwise.
    RemakeSet {
        set: Uid,
        /// The object's version when observed.
        seen: ResourceVersion,
    },
    /// Mark a claim as unused. A pass that sees its member alive removes the mark, so a deletion that was planned from
    /// a stale observation finds another version and does nothing.
    ReleaseClaim {
        ordinal: Ordinal,
        claim: Uid,
        /// The claim's version when observed.
        seen: ResourceVersion,
    },
    /// Delete a released claim and its data, or a claim that has never had a volume.
    DeleteClaim {
        ordinal: Ordinal,
        claim: Uid,
        /// The claim's version when observed.
        seen: ResourceVersion,
    },
    /// Change the nodes' certificates or access rules.
    Secure {
        change: TlsChange,
        /// The version of the Secret that nodes mount when observed; `None` if it did not exist.
        seen: Option<ResourceVersion>,
    },
}

/// A part of a membership change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberChange {
    /// A member with a number becomes a learner.
    AddLearner,
    /// A learner becomes a voter.
    Promote,
    /// A member is removed permanently.
    Remove,
}

impl Step {
    /// A step whose target is not resolved and whose guards are not checked yet.
    pub(super) fn new(action: Action, reason: impl Into<String>) -> Self {
        Self { action, target: String::new(), reason: reason.into(), blocked_by: None }
    }

    /// The short form in the column Next, such as `evict/demo-1`.
    pub fn short(&self) -> String {
        format!("{}/{}", self.action.verb(), self.target)
    }
}

impl fmt::Display for Step {
    /// `evict demo-1: its pod has an outdated template`, or `evict demo-1: blocked, 2 of 3 voters ready, 3 needed`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, target) = (self.action.verb(), &self.target);
        match &self.blocked_by {
            None => write!(f, "{verb} {target}: {}", self.reason),
            Some(blocker) => write!(f, "{verb} {target}: blocked, {}", blocker.message),
        }
    }
}

impl Action {
    /// The action's verb, for status and metrics.
    pub const fn verb(&self) -> &'static str {
        match self {
            Self::Apply { .. } | Self::ApplySet { .. } | Self::SetBudget { .. } => "apply",
            Self::AnnotateClaim { .. } => "annotate",
            Self::GrowClaim { .. } => "grow-claim",
            Self::RemakeSet { .. } => "remake",
            Self::ReleaseClaim { .. } => "release-claim",
            Self::ReleaseReplicas { .. } => "release-places",
            Self::ReleaseBudget { .. } => "release-budget",
            Self::Bootstrap { .. } => "bootstrap",
            Self::Allocate { .. } => "allocate",
            Self::Join { .. } => "join",
            Self::ChangeMembers { .. } => "change-members",
            Self::TransferLeadership { .. } => "transfer-leadership",
            Self::SetLimits { .. } => "set-limits",
            Self::Evict { .. } => "evict",
            Self::DeletePod { .. } => "delete-pod",
            Self::DeleteClaim { .. } => "delete-claim",
            Self::Secure { change, .. } => change.verb(),
        }
    }

    /// Whether the nodes carry the action out, and not the API server.
    pub(crate) const fn is_for_nodes(&self) -> bool {
        matches!(
            self,
            Self::Bootstrap { .. }
                | Self::Allocate { .. }
                | Self::Join { .. }
                | Self::ChangeMembers { .. }
                | Self::TransferLeadership { .. }
                | Self::SetLimits { .. }
        )
    }

    /// Whether the action removes something that no later step can restore. The operator carries it out only if a new
    /// observation, made just before and past all caches, leads to the same step.
    pub fn needs_confirmation(&self) -> bool {
        match self {
            Self::DeletePod { .. } | Self::DeleteClaim { .. } | Self::RemakeSet { .. } => true,
            Self::ChangeMembers { changes, .. } => changes.iter().any(|(_, change)| *change == MemberChange::Remove),
            _ => false,
        }
    }

    /// The object that the action changes, for display.
    pub(super) fn target(&self, situation: &Situation<'_>) -> String {
        match self {
            Self::Apply { child } => child.as_str().to_owned(),
            Self::ApplySet { .. } | Self::ReleaseReplicas { .. } | Self::RemakeSet { .. } => "statefulset".to_owned(),
            Self::SetBudget { .. } | Self::ReleaseBudget { .. } => "poddisruptionbudget".to_owned(),
            Self::ChangeMembers { .. } => "members".to_owned(),
            Self::SetLimits { .. } => "rounds".to_owned(),
            Self::Secure { .. } => "tls".to_owned(),
            Self::TransferLeadership { to, .. } => {
                let successor = situation.observed.cluster.as_ref().and_then(|cluster| cluster.member(*to));
                successor.map_or_else(|| format!("member {to}"), |member| situation.desired.pod(member.ordinal))
            }
            Self::AnnotateClaim { ordinal, .. }
            | Self::GrowClaim { ordinal, .. }
            | Self::ReleaseClaim { ordinal, .. }
            | Self::Bootstrap { ordinal, .. }
            | Self::Allocate { ordinal, .. }
            | Self::Join { ordinal, .. }
            | Self::Evict { ordinal, .. }
            | Self::DeletePod { ordinal, .. }
            | Self::DeleteClaim { ordinal, .. } => situation.desired.pod(*ordinal),
        }
    }
}
