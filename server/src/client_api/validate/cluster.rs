//! Validates administrators' requests.

use std::{collections::BTreeSet, time::Duration};

use silhouette_proto::MINIMUM_VERSION;
use silhouette_proto::v1;

use super::Fields;
use crate::{
    error::ApiError,
    ids::{ClusterId, InstanceId, LogIndex, MemberId},
    state::{LATEST_VERSION, MemberAction, MemberRecord, MemberState},
};

/// A request to create a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BootstrapRequest {
    pub(crate) cluster: ClusterId,
    /// The number of voters that it waits for.
    pub(crate) initial_members: u32,
    pub(crate) version: u32,
    /// The node that the caller means; `None` for any node.
    pub(crate) instance: Option<InstanceId>,
}

impl BootstrapRequest {
    pub(crate) fn read(request: &v1::BootstrapRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let initial_members = request.initial_members;
        // An even number of voters tolerates no more failures than one voter fewer, and two tolerate fewer than one.
        let odd = matches!(initial_members, 1 | 3 | 5);
        fields.require("initial_members", odd, "a cluster must have 1, 3 or 5 initial members");
        let instance = match request.instance_id.as_str() {
            "" => None,
            given => fields.take("instance_id", given.parse::<InstanceId>()),
        };
        let version = known_version(request.version, &mut fields).unwrap_or(LATEST_VERSION);
        let sentence =
            format!("a new cluster needs version {MINIMUM_VERSION} or later; update all nodes and this client");
        fields.require("version", version >= MINIMUM_VERSION, &sentence);
        fields.finish(cluster.map(|cluster| Self { cluster, initial_members, version, instance }))
    }
}

/// The version in a request, if it has one.
fn known_version(version: u32, fields: &mut Fields) -> Option<u32> {
    let sentence = format!("this node supports cluster versions up to {LATEST_VERSION}");
    fields.require("version", version <= LATEST_VERSION, &sentence);
    (version > 0).then_some(version)
}

/// A request that assigns a node to a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JoinRequest {
    pub(crate) cluster: ClusterId,
    /// The node that the caller means.
    pub(crate) instance: InstanceId,
    pub(crate) member: MemberId,
}

impl JoinRequest {
    pub(crate) fn read(request: &v1::JoinRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let instance = fields.take("instance_id", request.instance_id.parse::<InstanceId>());
        fields.require("member_id", request.member_id > 0, "member id must not be 0");
        let member = MemberId(request.member_id);
        fields.finish(cluster.zip(instance).map(|(cluster, instance)| Self { cluster, instance, member }))
    }
}

/// A request to recover a cluster from one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecoverRequest {
    pub(crate) lost: ClusterId,
    /// The node that the caller means.
    pub(crate) instance: InstanceId,
}

impl RecoverRequest {
    pub(crate) fn read(request: &v1::RecoverRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let lost = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let instance = fields.take("instance_id", request.instance_id.parse::<InstanceId>());
        fields.finish(lost.zip(instance).map(|(lost, instance)| Self { lost, instance }))
    }
}

/// A request for a member id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Allocation {
    pub(crate) cluster: ClusterId,
    /// What is known about the node, without an id.
    pub(crate) record: MemberRecord,
}

impl Allocation {
    pub(crate) fn read(request: &v1::AllocateMemberRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let instance = fields.take("instance_id", request.instance_id.parse::<InstanceId>());
        fields.require("name", is_name(&request.name), "a name must have 1 to 128 bytes and no spaces");
        let addresses = request.addresses.clone().unwrap_or_default();
        for (field, address) in [
            ("addresses.client", &addresses.client),
            ("addresses.peer", &addresses.peer),
            ("addresses.http", &addresses.http),
        ] {
            fields.require(field, is_address(address), "an address must be host:port, with at most 256 bytes");
        }
        let record = |instance| MemberRecord {
            id: MemberId::default(),
            instance,
            name: request.name.clone(),
            client_address: addresses.client,
            peer_address: addresses.peer,
            http_address: addresses.http,
            encoding_version: 0,
            memory_budget_bytes: 0,
            replaces: (request.replaces > 0).then_some(MemberId(request.replaces)),
            state: MemberState::Joining,
        };
        fields.finish(cluster.zip(instance).map(|(cluster, instance)| Self { cluster, record: record(instance) }))
    }
}

fn is_name(name: &str) -> bool {
    (1..=128).contains(&name.len()) && !name.contains(|c: char| c.is_whitespace() || c.is_control())
}

fn is_address(address: &str) -> bool {
    address.len() <= 256
        && address.rsplit_once(':').is_some_and(|(host, port)| {
            !host.is_empty() && !host.contains(char::is_whitespace) && port.parse::<u16>().is_ok_and(|port| port > 0)
        })
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ChangeRequest {
    pub(crate) cluster: ClusterId,
    /// The configuration that the caller saw.
    pub(crate) expected_conf_index: LogIndex,
    pub(crate) parts: Vec<(MemberId, MemberAction)>,
    /// How long a member must have been silent before it may be replaced.
    pub(crate) replaced_silence: Duration,
}

impl ChangeRequest {
    pub(crate) fn read(request: &v1::ChangeMembersRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        fields.require("changes", !request.changes.is_empty(), "a change needs at least one part");
        let members: BTreeSet<u64> = request.changes.iter().map(|part| part.member_id).collect();
        let distinct = members.len() == request.changes.len();
        fields.require("changes", distinct, "a member may occur only once in a change");
        fields.require("changes", !members.contains(&0), "member id must not be 0");
        let parts: Option<Vec<_>> = request
            .changes
            .iter()
            .map(|part| action(part.action).map(|action| (MemberId(part.member_id), action)))
            .collect();
        let sentence = "an action must be MEMBER_ACTION_ADD_LEARNER, MEMBER_ACTION_PROMOTE or MEMBER_ACTION_REMOVE";
        fields.require("changes", parts.is_some(), sentence);
        let expected_conf_index = LogIndex(request.expected_conf_index);
        let replaced_silence = Duration::from_millis(request.replaced_silent_ms);
        let build = |(cluster, parts)| Self { cluster, expected_conf_index, parts, replaced_silence };
        fields.finish(cluster.zip(parts).map(build))
    }
}

fn action(given: i32) -> Option<MemberAction> {
    match v1::MemberAction::try_from(given) {
        Ok(v1::MemberAction::AddLearner) => Some(MemberAction::AddLearner),
        Ok(v1::MemberAction::Promote) => Some(MemberAction::Promote),
        Ok(v1::MemberAction::Remove) => Some(MemberAction::Remove),
        Ok(v1::MemberAction::Unspecified) | Err(_) => None,
    }
}

/// A request to transfer leadership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TransferRequest {
    pub(crate) cluster: ClusterId,
    /// The new leader; `None` for the most up-to-date voter.
    pub(crate) to: Option<MemberId>,
}

impl TransferRequest {
    pub(crate) fn read(request: &v1::TransferLeadershipRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let to = (request.member_id > 0).then_some(MemberId(request.member_id));
        fields.finish(cluster.map(|cluster| Self { cluster, to }))
    }
}

/// A request to raise the cluster's version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RaiseRequest {
    pub(crate) cluster: ClusterId,
    /// The new version; `None` for the latest that the leader supports.
    pub(crate) version: Option<u32>,
    /// Whether members are only asked, and nothing is changed.
    pub(crate) dry_run: bool,
}

impl RaiseRequest {
    pub(crate) fn read(request: &v1::RaiseVersionRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        let version = known_version(request.version, &mut fields);
        fields.finish(cluster.map(|cluster| Self { cluster, version, dry_run: request.dry_run }))
    }
}

/// The addresses at which other members can be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PeerAddresses {
    pub(crate) cluster: ClusterId,
    /// Members, each with its `host:port`.
    pub(crate) peers: Vec<(MemberId, String)>,
}

impl PeerAddresses {
    pub(crate) fn read(request: &v1::LearnPeersRequest) -> Result<Self, ApiError> {
        let mut fields = Fields::default();
        let cluster = fields.take("cluster_id", request.cluster_id.parse::<ClusterId>());
        fields.require("peers", !request.peers.is_empty(), "name at least one member");
        let numbered = request.peers.iter().all(|peer| peer.member_id > 0);
        fields.require("peers.member_id", numbered, "member id must not be 0");
        let reachable = request.peers.iter().all(|peer| is_address(&peer.address));
        fields.require("peers.address", reachable, "an address must be host:port, with at most 256 bytes");
        let peers = request.peers.iter().map(|peer| (MemberId(peer.member_id), peer.address.clone())).collect();
        fields.finish(cluster.map(|cluster| Self { cluster, peers }))
    }
}

/// The key for a digest of the state.
pub(crate) fn comparison_key(given: &[u8]) -> Result<[u8; 32], ApiError> {
    given.try_into().map_err(|_| ApiError::field("comparison_key", "a comparison key must have 32 bytes"))
}

/// The cluster that a request is meant for.
pub(crate) fn cluster_id(text: &str) -> Result<ClusterId, ApiError> {
    text.parse::<ClusterId>().map_err(|error| ApiError::field("cluster_id", error.to_string()))
}
