//! The observed state of a cluster: its objects and its nodes' answers.
//!
//! An observation may be stale or incomplete, and a plan must still be safe. So conclusions from silence depend on how
//! long it has lasted, and steps carry the observed uids and indexes.

mod certificates;

use std::collections::{BTreeMap, BTreeSet};

pub use certificates::{FilesSeen, Fingerprint, NodeTls, PodTls, SourceSeen, TlsSeen, Validity};
use silhouette_proto::v1::CheckReason;

use crate::{
    desired::Desired,
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal, ResourceVersion, Revision, Uid},
};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// `status.clusterId`: the last observed cluster. A cache.
    pub recorded: Option<ClusterId>,
    pub set: Option<SetSeen>,
    pub budget: Option<BudgetSeen>,
    /// Child objects that are missing or differ from the spec, in the order in which they are applied. The StatefulSet
    /// and the budget have their own steps.
    pub outdated: Vec<Child>,
    /// Pods, claims and the nodes' answers, by ordinal.
    pub replicas: BTreeMap<Ordinal, Replica>,
    /// What keeps pods from running according to Kubernetes, as predicates such as `cannot be scheduled: ..`.
    pub obstacles: BTreeMap<Ordinal, String>,
    /// Why nodes do not let the operator in, as predicates such as `refuses the operator: ..`. They count as silent.
    pub lockouts: BTreeMap<Ordinal, String>,
    /// The cluster as its leader sees it, or else as the node with the newest configuration sees it.
    pub cluster: Option<ClusterSeen>,
    /// The memory that a node needs for the present rounds, in bytes. Without a leader, it is `status.neededMemory`.
    pub needed_memory: Option<u64>,
    /// The disk space that rounds take on each node, if a leader answers.
    pub stored_bytes: Option<u64>,
    pub tls: TlsSeen,
    /// Another cluster that is rolling because of an upgrade of the operator.
    pub rolling_elsewhere: Option<String>,
}

impl Observed {
    /// The replica with this ordinal, if it has a pod, a claim or an answer.
    pub fn replica(&self, ordinal: Ordinal) -> Option<&Replica> {
        self.replicas.get(&ordinal)
    }

    pub fn pod(&self, ordinal: Ordinal) -> Option<&PodSeen> {
        self.replica(ordinal)?.pod.as_ref()
    }

    pub fn claim(&self, ordinal: Ordinal) -> Option<&ClaimSeen> {
        self.replica(ordinal)?.claim.as_ref()
    }

    /// The answer of the node with this ordinal.
    pub fn answer(&self, ordinal: Ordinal) -> &Answer {
        self.replica(ordinal).map_or(&Answer::Silent, |replica| &replica.answer)
    }

    /// The Silhouette version of the first node that answers.
    pub fn version(&self) -> Option<&str> {
        self.replicas.values().find_map(|replica| replica.version.as_deref())
    }

    /// The clusters that nodes report to belong to.
    pub fn answered_ids(&self) -> BTreeSet<&ClusterId> {
        self.replicas.values().filter_map(|replica| replica.answer.cluster()).collect()
    }

    /// The clusters that the status and the claims record.
    pub fn remembered_ids(&self) -> BTreeSet<&ClusterId> {
        let claims = self.replicas.values().filter_map(|replica| replica.claim.as_ref()?.cluster.as_ref());
        claims.chain(&self.recorded).collect()
    }

    /// The cluster, if a leader answered. Otherwise its information about members may be stale.
    pub fn led(&self) -> Option<&ClusterSeen> {
        self.cluster.as_ref().filter(|cluster| cluster.leader.is_some())
    }

    /// The relevant member with this ordinal.
    pub fn member(&self, ordinal: Ordinal) -> Option<&MemberSeen> {
        self.cluster.as_ref()?.at(ordinal)
    }

    /// The first node that does not let the operator in, and why.
    pub fn lockout(&self, desired: &Desired) -> Option<String> {
        self.lockouts.first_key_value().map(|(ordinal, why)| format!("{} {why}", desired.pod(*ordinal)))
    }

    /// Whether a voter's pod is Ready.
    pub fn is_ready(&self, voter: &MemberSeen) -> bool {
        self.pod(voter.ordinal).is_some_and(PodSeen::is_ready)
    }
}

/// The cluster as its leader sees it, or else as the node with the newest configuration sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSeen {
    pub id: ClusterId,
    /// The log index of the configuration.
    pub index: ConfigurationIndex,
    /// Whether two configurations are in force, because a change is in progress.
    pub joint: bool,
    pub leader: Option<MemberId>,
    /// All members except removed ones.
    pub members: Vec<MemberSeen>,
    /// The number of rounds that no quorum of voters holds.
    pub rounds_at_risk: u32,
    /// The limits of rounds that can change, by name.
    pub limits: BTreeMap<String, u64>,
    /// The members that keep the leader from raising the cluster version.
    pub upgrade_blockers: Vec<MemberId>,
}

/// A member. The leader reports its activity; without a leader, that information is not valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSeen {
    pub id: MemberId,
    pub instance: InstanceId,
    /// The ordinal of the pod that the member runs in.
    pub ordinal: Ordinal,
    pub role: Role,
    /// The peer address that the cluster has recorded, if it is not that of the member's pod, as after a restore of volumes
    /// into another namespace.
    pub foreign_address: Option<String>,
    /// The member that this one replaces.
    pub replaces: Option<MemberId>,
    /// Whether the leader has recently heard from the member.
    pub active: bool,
    /// Whether the leader has not heard from the member for long enough to replace it (30 s).
    pub silent: bool,
    /// Whether the member may be promoted: its log is close to the leader's, it holds every served round, and it offers
    /// enough memory for the lists in service and the largest round. The leader does not judge itself, so this is always
    /// true for it.
    pub caught_up: bool,
    /// The memory that the member offers for rounds, in bytes; 0 until it has registered.
    pub memory_bytes: u64,
}

/// A member's role in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Has a number, but does not take part yet.
    Joining,
    Learner,
    Voter,
}

impl MemberSeen {
    /// Whether the member is in the configuration.
    pub fn takes_part(&self) -> bool {
        self.role != Role::Joining
    }

    pub fn votes(&self) -> bool {
        self.role == Role::Voter
    }
}

impl ClusterSeen {
    pub fn member(&self, id: MemberId) -> Option<&MemberSeen> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The relevant member with this ordinal: the voter, else the learner, else a member that only has a number.
    pub fn at(&self, ordinal: Ordinal) -> Option<&MemberSeen> {
        self.members.iter().filter(|member| member.ordinal == ordinal).max_by_key(|member| (member.role, member.id))
    }

    /// The member with this data directory.
    pub fn of_instance(&self, instance: &InstanceId) -> Option<&MemberSeen> {
        self.members.iter().find(|member| member.instance == *instance)
    }

    /// The members in the configuration.
    pub fn taking_part(&self) -> impl Iterator<Item = &MemberSeen> {
        self.members.iter().filter(|member| member.takes_part())
    }

    /// The members that replicate without a vote.
    pub fn learners(&self) -> impl Iterator<Item = &MemberSeen> {
        self.members.iter().filter(|member| member.role == Role::Learner)
    }

    pub fn voters(&self) -> impl Iterator<Item = &MemberSeen> {
        self.members.iter().filter(|member| member.votes())
    }

    pub fn leader(&self) -> Option<&MemberSeen> {
        self.member(self.leader?)
    }
}

/// What exists for one ordinal of the StatefulSet: a pod, its claim, and the node that runs in the pod.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Replica {
    pub pod: Option<PodSeen>,
    pub claim: Option<ClaimSeen>,
    /// The answer of the pod's node.
    pub answer: Answer,
    /// The index of the node's own configuration, if that has the node as a learner or voter.
    pub index: Option<ConfigurationIndex>,
    /// What the node reports about its own condition.
    pub health: NodeHealth,
    /// The Silhouette version that the node reports.
    pub version: Option<String>,
    /// The latest cluster version that the node supports.
    pub latest_cluster_version: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodSeen {
    pub uid: Uid,
    pub version: ResourceVersion,
    /// The revision of the template that the pod was created from.
    pub revision: Revision,
    /// The state of the server's container.
    pub container: Container,
    /// Whether the API server reports the pod as Ready.
    pub ready: bool,
    /// Whether it is being deleted.
    pub terminating: bool,
    /// Whether the pod has not been Ready for 60 s, on a Ready Kubernetes node and since its container started. After
    /// that time the node's report is reliable.
    pub stuck: bool,
    /// The Kubernetes node that the pod runs on.
    pub node: Option<NodeSeen>,
}

/// A Kubernetes node that a pod runs on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSeen {
    pub name: String,
    pub zone: Option<String>,
    /// Whether the node has stopped reporting.
    pub is_lost: bool,
}

/// The state of a pod's server container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Container {
    Running,
    /// The Kubernetes node reports that the container is not running.
    NotRunning {
        /// Such as `ImagePullBackOff` or `Pending`.
        reason: String,
    },
    /// The Kubernetes node has not reported the state.
    Unknown,
}

impl PodSeen {
    pub fn is_ready(&self) -> bool {
        self.ready && !self.terminating
    }

    /// The Kubernetes node that the pod runs on, if that node has stopped reporting.
    pub fn lost_node(&self) -> Option<&str> {
        self.node.as_ref().filter(|node| node.is_lost).map(|node| node.name.as_str())
    }

    /// Whether the server is certainly not running.
    pub fn is_not_running(&self) -> bool {
        matches!(self.container, Container::NotRunning { .. })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimSeen {
    pub uid: Uid,
    pub version: ResourceVersion,
    /// `silhouette.dev/cluster-id`: the cluster whose data the claim holds. A cache.
    pub cluster: Option<ClusterId>,
    /// `silhouette.dev/member-id`: the member whose data the claim holds. A cache.
    pub member: Option<MemberId>,
    /// `silhouette.dev/configuration-index`: a configuration that had this member.
    pub index: Option<ConfigurationIndex>,
    pub origin: Origin,
    /// `silhouette.dev/released`: the claim was found to be unused, and will be deleted if another observation confirms
    /// it.
    pub released: bool,
    /// Whether it is being deleted.
    pub terminating: bool,
    pub volume: VolumeSeen,
}

/// What is known of where a claim's data comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The operator has seen a member run on this very claim.
    Seen,
    /// It was made from a snapshot, another claim or a backup, and its member has not been seen with a leader since.
    Restored,
    /// It was restored too, and its member was seen while other restored claims were still a majority. So it has nothing newer than they.
    Started,
    Unknown,
}

/// The volume of a claim, in bytes where Kubernetes reports them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VolumeSeen {
    /// The size that the claim asks for.
    pub requested: Option<u64>,
    /// The size that the volume has; `None` until there is one.
    pub capacity: Option<u64>,
    /// The claim's `StorageClass`.
    pub class: Option<String>,
    /// Why the volume does not grow, or what it waits for.
    pub obstacle: Option<String>,
    /// Whether the operator chose the size that the claim asks for, and not a user.
    pub is_own_request: bool,
    /// Whether an earlier StatefulSet created the claim for an empty volume, and it has never got one.
    pub is_left_unbound: bool,
}

impl VolumeSeen {
    /// Whether the volume is smaller than its claim asks for.
    pub fn grows(&self) -> bool {
        self.requested.zip(self.capacity).is_some_and(|(requested, capacity)| capacity < requested)
    }
}

/// The problems that a node reports about itself. They become part of the status, so they contain neither times nor
/// counters.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeHealth {
    /// Why the node cannot write to its disk, if it cannot. Its data are still there, but it serves nothing until it
    /// can write again.
    pub disk_fault: Option<String>,
    /// The kind of that fault, if the node names one.
    pub disk_reason: CheckReason,
    /// Why the member is fenced, if it is. It votes and replicates, but serves nothing until it is replaced.
    pub fence: Option<String>,
    /// What else keeps the node from being Ready, such as `has not heard from a leader`.
    pub unmet: Option<String>,
    /// A round whose encoding is damaged on this node. The node repairs it.
    pub damaged_round: Option<String>,
    /// Damaged files that the node cannot repair. It serves from memory, but may not start again.
    pub storage_damage: Option<String>,
}

impl NodeHealth {
    /// Whether the member has stopped because it has committed writes that its leader does not have. Its disk may be the
    /// only one with the newest data.
    pub fn is_ahead_of_leader(&self) -> bool {
        self.disk_reason == CheckReason::AheadOfLeader
    }

    /// Whether the member is ahead of its leader, or has stopped without a reason that rules this out. Nodes of 0.9 name no
    /// reasons.
    pub fn may_be_ahead_of_leader(&self) -> bool {
        self.is_ahead_of_leader() || (self.disk_fault.is_some() && self.disk_reason == CheckReason::Unspecified)
    }

    /// Whether the member has stopped because its cluster was recovered without it.
    pub fn is_given_up(&self) -> bool {
        self.disk_reason == CheckReason::GivenUp
    }

    /// Whether the member has stopped because its volume is a copy, whose original runs elsewhere.
    pub fn is_copy(&self) -> bool {
        self.disk_reason == CheckReason::CopyOfRunningMember
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Answer {
    #[default]
    Silent,
    /// The node's disk is empty.
    Uninitialised { instance: InstanceId },
    /// The node is a member, or is waiting to become one.
    Member {
        cluster: ClusterId,
        member: MemberId,
        instance: InstanceId,
        /// Whether the node knows a leader.
        sees_leader: bool,
    },
    /// The node was a member and was removed.
    Removed {
        cluster: ClusterId,
        /// The former member.
        member: MemberId,
    },
}

impl Answer {
    /// The cluster that the disk belongs to. The disk of a removed member does not belong to a cluster.
    pub fn cluster(&self) -> Option<&ClusterId> {
        match self {
            Self::Member { cluster, .. } => Some(cluster),
            Self::Silent | Self::Uninitialised { .. } | Self::Removed { .. } => None,
        }
    }

    /// The member that the disk belongs to, or belonged to.
    pub fn member(&self) -> Option<MemberId> {
        match self {
            Self::Member { member, .. } | Self::Removed { member, .. } => Some(*member),
            Self::Silent | Self::Uninitialised { .. } => None,
        }
    }

    /// The data directory of an empty disk.
    pub fn blank(&self) -> Option<&InstanceId> {
        match self {
            Self::Uninitialised { instance } => Some(instance),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct SetSeen {
    pub uid: Uid,
    pub version: ResourceVersion,
    /// Desired number of pods.
    pub replicas: u32,
    /// The revision of the template for new pods. Until the StatefulSet controller has processed a new template, this
    /// is the previous revision.
    pub revision: Revision,
    /// Whether the StatefulSet controller has processed the current spec.
    pub is_observed: bool,
    /// `silhouette.dev/released`: whether the StatefulSet is marked for scaling down.
    pub released: bool,
    /// Whether anything except the size differs from the spec.
    pub is_outdated: bool,
    /// The size of the claims that it creates, in bytes.
    pub claim_bytes: Option<u64>,
    /// The `StorageClass` of the claims that it creates; `None` is the default one.
    pub claim_class: Option<String>,
    /// Whether the claims that it creates have other labels or annotations than the spec names.
    pub is_claim_metadata_outdated: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BudgetSeen {
    pub version: ResourceVersion,
    /// Pods that must stay Ready; 0 if the budget differs from the spec in any other way, because it may not protect
    /// any pod then.
    pub min_available: u32,
    /// `silhouette.dev/released`: whether the budget is marked for lowering.
    pub released: bool,
    /// Whether its controller has processed the current spec. Until then, the previous spec limits evictions.
    pub is_observed: bool,
}

/// A child object that may be applied at any time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Child {
    ServiceAccount,
    /// The nodes' configuration. Its name contains a hash of the content.
    ConfigMap,
    /// DNS names of all pods, Ready or not.
    HeadlessService,
    /// Ready pods, for writers.
    Service,
    /// All pods, for readers.
    RetrievalService,
    /// Which pods may connect to the nodes.
    NetworkPolicy,
    /// The metadata of volume claims: inherited labels and annotations, and the owner references that decide whether
    /// the claims are deleted with the resource.
    Claims,
    /// The inherited labels and annotations of pods.
    Pods,
}

impl Child {
    /// The name in steps.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ServiceAccount => "serviceaccount",
            Self::ConfigMap => "configmap",
            Self::HeadlessService => "headless-service",
            Self::Service => "service",
            Self::RetrievalService => "retrieval-service",
            Self::NetworkPolicy => "networkpolicy",
            Self::Claims => "claims",
            Self::Pods => "pods",
        }
    }
}
