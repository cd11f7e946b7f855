//! Calls nodes over gRPC. There is one connection per pod, opened on first use and dropped with the pod.
//!
//! The operator connects to a pod's IP address and a fixed port, never to a DNS name: DNS records appear late, and not
//! for every pod. Each call has a timeout, which bounds the cost of a node that hangs.

use std::{
    collections::{BTreeMap, HashMap},
    error::Error,
    future::Future,
    iter::successors,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use silhouette_proto::{
    ERROR_DOMAIN, connect_error,
    v1::{self, cluster_client::ClusterClient},
};
use silhouette_tls::{Connector, TlsError};
use tokio::time::timeout;
use tonic::{
    Code, Response, Status,
    service::interceptor::InterceptedService,
    transport::{Channel, Endpoint},
};
use tonic_types::StatusExt as _;

use crate::{
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Uid},
    plan::MemberChange,
    resources::Port,
    tls::{Bearer, Credentials},
};

/// Timeouts of calls to nodes.
#[derive(Debug, Clone, Copy)]
pub struct Timeouts {
    /// For a read, including the time to connect.
    pub reads: Duration,
    /// For a change, which has to reach a majority first.
    pub changes: Duration,
}

impl Default for Timeouts {
    /// Nodes answer reads from memory. A change waits for disks, and a leadership transfer waits for an election at
    /// worst.
    fn default() -> Self {
        Self { reads: Duration::from_secs(3), changes: Duration::from_secs(15) }
    }
}

/// A pod in which a node can be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodAddress {
    pub namespace: String,
    pub name: String,
    pub uid: Uid,
    /// The address at which the node accepts calls.
    pub address: SocketAddr,
}

impl PodAddress {
    /// The address of the node in a pod with this IP address.
    pub fn new(namespace: &str, name: &str, uid: Uid, ip: IpAddr) -> Self {
        let address = SocketAddr::new(ip, Port::Client.number());
        Self { namespace: namespace.to_owned(), name: name.to_owned(), uid, address }
    }
}

/// Connections to nodes, shared by all callers.
#[derive(Debug, Clone, Default)]
pub struct Nodes {
    connections: Arc<Mutex<HashMap<Uid, Connection>>>,
    timeouts: Timeouts,
}

#[derive(Debug)]
struct Connection {
    to: PodAddress,
    /// The authorities that it trusts; `None` in plaintext.
    authorities: Option<blake3::Hash>,
    channel: Channel,
}

impl Nodes {
    pub fn new(timeouts: Timeouts) -> Self {
        Self { connections: Arc::default(), timeouts }
    }

    /// The node in a pod without TLS. Nothing is sent before the first call.
    pub fn node(&self, pod: &PodAddress) -> Node {
        self.connect(pod, None)
    }

    /// The node in a pod with TLS. Nothing is sent before the first call.
    pub fn secured_node(&self, pod: &PodAddress, credentials: &Credentials) -> Node {
        self.connect(pod, Some(credentials))
    }

    fn connect(&self, pod: &PodAddress, credentials: Option<&Credentials>) -> Node {
        let authorities = credentials.map(|credentials| credentials.authorities);
        let mut connections = self.connections.lock();
        let is_reusable = |connection: &&Connection| connection.to == *pod && connection.authorities == authorities;
        let known = connections.get(&pod.uid).filter(is_reusable);
        let channel = if let Some(connection) = known {
            connection.channel.clone()
        } else {
            // A pod whose sandbox was recreated has another address and the same uid.
            let endpoint = self.endpoint(pod.address);
            let channel = match credentials.map(|credentials| credentials.dialing.clone()) {
                Some(dialing) => Connector::new(move || Ok(dialing.clone())).channel(&endpoint),
                None => endpoint.connect_lazy(),
            };
            let connection = Connection { to: pod.clone(), authorities, channel: channel.clone() };
            connections.insert(pod.uid.clone(), connection);
            channel
        };
        drop(connections);
        let token = credentials.map_or_default(|credentials| credentials.token.clone());
        let client = ClusterClient::with_interceptor(channel, token);
        Node { nodes: self.clone(), pod: pod.clone(), client }
    }

    /// Drops the connections to pods that are gone.
    pub fn retain(&self, exists: impl Fn(&PodAddress) -> bool) {
        self.connections.lock().retain(|_, connection| exists(&connection.to));
    }

    /// Drops the connection to a pod; the next call opens a new one.
    fn forget(&self, pod: &PodAddress) {
        self.connections.lock().remove(&pod.uid);
    }

    pub fn timeouts(&self) -> Timeouts {
        self.timeouts
    }

    fn endpoint(&self, address: SocketAddr) -> Endpoint {
        Endpoint::from_shared(format!("http://{address}"))
            .expect("a socket address is a URI's authority")
            .connect_timeout(self.timeouts.reads)
    }
}

/// The node in a pod.
#[derive(Debug, Clone)]
pub struct Node {
    nodes: Nodes,
    pod: PodAddress,
    client: ClusterClient<InterceptedService<Channel, Bearer>>,
}

/// A node's identity, status and configuration.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeReport {
    pub identity: v1::Identity,
    /// The node's own status.
    pub status: v1::GetStatusResponse,
    /// The cluster configuration that the node has applied; none if it does not belong to a cluster, or knows no
    /// members yet, or if its storage has failed.
    pub configuration: Option<v1::Configuration>,
    /// Why the node did not send a configuration: its stable reason, such as `STORAGE_FAILED`.
    pub refusal: Option<String>,
}

impl Node {
    pub fn pod(&self) -> &PodAddress {
        &self.pod
    }

    /// Requests identity, status and configuration concurrently.
    pub async fn ask(&self) -> Result<NodeReport, NodeError> {
        let (status, configuration) = tokio::join!(self.status(), self.configuration());
        let mut status = status?;
        let identity = status.identity.take().ok_or_else(|| self.incomplete("its identity"))?;
        let (configuration, refusal) = match configuration {
            Ok(configuration) => (Some(configuration), None),
            Err(error) if error.lockout().is_some() => return Err(error),
            // The node answered, but has no configuration to show.
            Err(NodeError::Refused { reason, .. }) => (None, Some(reason)),
            Err(error) => return Err(error),
        };
        Ok(NodeReport { identity, status, configuration, refusal })
    }

    /// Requests the node's own status.
    pub async fn status(&self) -> Result<v1::GetStatusResponse, NodeError> {
        self.status_with_lists(Vec::new()).await
    }

    /// The same, with the list in service of each of these series.
    pub async fn status_with_lists(&self, series: Vec<String>) -> Result<v1::GetStatusResponse, NodeError> {
        let mut client = self.client.clone();
        self.read(async move { client.get_status(v1::GetStatusRequest { series }).await }).await
    }

    /// Requests the cluster configuration. A node refuses if it does not belong to a cluster, knows no members yet, or
    /// cannot use its storage.
    pub async fn configuration(&self) -> Result<v1::Configuration, NodeError> {
        let mut client = self.client.clone();
        let listed = self.read(async move { client.list_members(v1::ListMembersRequest {}).await }).await?;
        listed.configuration.ok_or_else(|| self.incomplete("its configuration"))
    }

    /// Founds a cluster on the node's disk, if it is still the same disk and empty.
    pub async fn bootstrap(
        &self,
        cluster: &ClusterId,
        instance: &InstanceId,
        initial_members: u32,
        version: Option<u32>,
    ) -> Result<(), NodeError> {
        let mut client = self.client.clone();
        let (cluster_id, instance_id) = (cluster.0.clone(), instance.0.clone());
        let request = v1::BootstrapRequest { cluster_id, initial_members, instance_id, version: version.unwrap_or(0) };
        self.change(async move { client.bootstrap(request).await }).await?;
        Ok(())
    }

    /// Allocates a member number for the data directory of `newcomer`, with the addresses that it advertises.
    pub async fn allocate_member(
        &self,
        cluster: &ClusterId,
        newcomer: &v1::Identity,
        replaces: Option<MemberId>,
    ) -> Result<MemberId, NodeError> {
        let mut client = self.client.clone();
        let request = v1::AllocateMemberRequest {
            cluster_id: cluster.0.clone(),
            instance_id: newcomer.instance_id.clone(),
            name: newcomer.name.clone(),
            addresses: newcomer.addresses.clone(),
            replaces: replaces.map_or(0, |member| member.0),
        };
        let allocated = self.change(async move { client.allocate_member(request).await }).await?;
        Ok(MemberId(allocated.member_id))
    }

    /// Sends the node its member number, if its disk is still the same.
    pub async fn join(&self, cluster: &ClusterId, instance: &InstanceId, member: MemberId) -> Result<(), NodeError> {
        let mut client = self.client.clone();
        let request =
            v1::JoinRequest { cluster_id: cluster.0.clone(), instance_id: instance.0.clone(), member_id: member.0 };
        self.change(async move { client.join(request).await }).await?;
        Ok(())
    }

    /// Changes the members of the node's cluster, if the configuration is still the one that was observed. A member
    /// that a promoted one replaces is removed only if the leader has not heard from it for `replaced_silence`.
    pub async fn change_members(
        &self,
        cluster: &ClusterId,
        index: ConfigurationIndex,
        changes: &[(MemberId, MemberChange)],
        replaced_silence: Duration,
    ) -> Result<(), NodeError> {
        let mut client = self.client.clone();
        let part = |(member, change): &(MemberId, MemberChange)| v1::MemberChange {
            member_id: member.0,
            action: action(*change).into(),
        };
        let request = v1::ChangeMembersRequest {
            cluster_id: cluster.0.clone(),
            expected_conf_index: index.0,
            changes: changes.iter().map(part).collect(),
            replaced_silent_ms: u64::try_from(replaced_silence.as_millis()).unwrap_or(u64::MAX),
        };
        self.change(async move { client.change_members(request).await }).await?;
        Ok(())
    }

    /// Transfers leadership to a voter, and waits until that voter leads.
    pub async fn transfer_leadership(&self, cluster: &ClusterId, to: MemberId) -> Result<(), NodeError> {
        let mut client = self.client.clone();
        let request = v1::TransferLeadershipRequest { cluster_id: cluster.0.clone(), member_id: to.0 };
        self.change(async move { client.transfer_leadership(request).await }).await?;
        Ok(())
    }

    /// Changes limits of rounds.
    pub async fn set_limits(&self, cluster: &ClusterId, limits: &BTreeMap<String, u64>) -> Result<(), NodeError> {
        let mut client = self.client.clone();
        let limits = limits.iter().map(|(name, &value)| v1::Limit { name: name.clone(), value }).collect();
        let request = v1::SetLimitsRequest { cluster_id: cluster.0.clone(), limits, dry_run: false };
        self.change(async move { client.set_limits(request).await }).await?;
        Ok(())
    }

    async fn read<T>(&self, call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, NodeError> {
        self.call(self.nodes.timeouts().reads, call).await
    }

    async fn change<T>(&self, call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, NodeError> {
        self.call(self.nodes.timeouts().changes, call).await
    }

    /// Waits for the response, at most for `time_limit`.
    async fn call<T>(
        &self,
        time_limit: Duration,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, NodeError> {
        let answer = match timeout(time_limit, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(NodeError::of(&self.pod.name, &status)),
            Err(_) => Err(NodeError::Silent { pod: self.pod.name.clone(), after: time_limit }),
        };
        if answer.as_ref().is_err_and(NodeError::ends_connection) {
            // A node that was paused or cut off keeps its connections open: only a new connection shows whether it is
            // back.
            self.nodes.forget(&self.pod);
        }
        answer
    }

    fn incomplete(&self, missing: &'static str) -> NodeError {
        NodeError::Incomplete { pod: self.pod.name.clone(), missing }
    }
}

fn action(change: MemberChange) -> v1::MemberAction {
    match change {
        MemberChange::AddLearner => v1::MemberAction::AddLearner,
        MemberChange::Promote => v1::MemberAction::Promote,
        MemberChange::Remove => v1::MemberAction::Remove,
    }
}

/// Why a call to a node failed. A change that a node refused was not carried out; after any other error, the next pass
/// has to find out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// There was no connection: the node has not received the call.
    #[error("{pod} cannot be reached: {cause}")]
    Unreachable {
        pod: String,
        /// Such as `connection refused`.
        cause: String,
    },
    /// The operator and the node do not trust each other, or only one of them speaks TLS. The node has not received the
    /// call.
    #[error("cannot secure the connection to {pod}: {cause}")]
    Untrusted { pod: String, cause: String },
    /// The node did not answer in time.
    #[error("{pod} did not answer within {}", humantime::format_duration(*after))]
    Silent { pod: String, after: Duration },
    #[error("{pod} refused: {message}")]
    Refused {
        pod: String,
        code: Code,
        /// The stable reason, such as `CONFIGURATION_CHANGED`.
        reason: String,
        message: String,
    },
    /// The connection was lost, or the response did not come from a Silhouette node.
    #[error("unexpected response from {pod}: {message}")]
    Unclear { pod: String, code: Code, message: String },
    /// The response lacks something that every node sends.
    #[error("the response of {pod} lacks {missing}")]
    Incomplete { pod: String, missing: &'static str },
}

impl NodeError {
    /// Converts the gRPC status of a failed call to the node in `pod`.
    fn of(pod: &str, status: &Status) -> Self {
        let (pod, code, message) = (pod.to_owned(), status.code(), status.message().to_owned());
        if let Some(info) = status.get_details_error_info().filter(|info| info.domain == ERROR_DOMAIN) {
            return Self::Refused { pod, code, reason: info.reason, message };
        }
        if let Some(TlsError::Refused(cause)) = TlsError::find(status) {
            return Self::Untrusted { pod, cause: cause.clone() };
        }
        match connection_failure(status) {
            Some(cause) => Self::Unreachable { pod, cause },
            None => Self::Unclear { pod, code, message },
        }
    }

    /// The node's stable reason, if it refused the call.
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Refused { reason, .. } => Some(reason),
            _ => None,
        }
    }

    /// Why the operator is locked out of the node, if that is what failed, as the predicate of a sentence about the node.
    /// It leaves out the current time, since a status changes only when something happens.
    pub fn lockout(&self) -> Option<String> {
        let (what, why) = match self {
            Self::Refused { code: Code::Unauthenticated | Code::PermissionDenied, message, .. } => {
                ("refuses the operator", message)
            }
            Self::Untrusted { cause, .. } => ("has no TLS connection with the operator", cause),
            _ => return None,
        };
        Some(format!("{what}: {}", without_second_time(why)))
    }

    /// Whether the connection should not be used again.
    fn ends_connection(&self) -> bool {
        matches!(self, Self::Silent { .. } | Self::Unclear { .. })
    }
}

/// A message that compares two times, up to the first. That one is a credential's, and the second is the current time.
fn without_second_time(message: &str) -> &str {
    let words = message.split([' ', ',', ';']);
    let mut times = words.filter(|word| humantime::parse_rfc3339(word).is_ok());
    let first = times.next().filter(|_| times.next().is_some());
    first.and_then(|time| message.get(..message.find(time)? + time.len())).unwrap_or(message)
}

/// Why there was no connection, if that is what failed: the innermost cause.
fn connection_failure(status: &Status) -> Option<String> {
    let error: &dyn Error = connect_error(status)?;
    successors(Some(error), |&error| error.source()).last().map(ToString::to_string)
}

#[cfg(test)]
mod tests;
