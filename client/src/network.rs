//! Sends calls to a node that can serve them, with connections, retries, redirection and discovery of members.

mod directory;
mod endpoint_selector;
mod failure;
mod retrying_call;

use std::{
    fmt,
    future::Future,
    net::IpAddr,
    str::FromStr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use directory::Directory;
pub(crate) use endpoint_selector::Backoff;
pub(crate) use failure::Failure;
use http::uri::Authority;
pub(crate) use retrying_call::RetryingCall;
use silhouette_proto::{
    Feature,
    v1::{
        Configuration, ListMembersRequest, MemberState, cluster_client::ClusterClient,
        retrieval_client::RetrievalClient, rounds_client::RoundsClient,
    },
};
use silhouette_tls::TlsError;
use tokio::time::{Instant, timeout};
use tonic::{Response, Status, transport::Endpoint};

use crate::{
    Error, Reason,
    error::Warnings,
    request,
    request::{AddMetadata, Connection, TokenFile, with_request_id},
    settings::Settings,
};

/// Maximum size of a message from a node: enough for an answer about rows of 1 MiB.
const MAX_MESSAGE_BYTES: usize = 64 << 20;
/// Flow-control windows, so that a hint arrives at more than 64 KiB per round trip.
const STREAM_WINDOW_BYTES: u32 = 2 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// A node writes each frame with a system call of its own, and by default a frame has only 16 KiB.
const FRAME_BYTES: u32 = 512 << 10;

/// The properties of a call that matter for retries. All calls are idempotent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    /// For errors, as in "listing the rounds".
    pub(crate) what: &'static str,
    /// Whether the call may have changed something if its answer is lost.
    pub(crate) changes: bool,
    /// Whether asking the leader directly saves a hop.
    pub(crate) prefers_leader: bool,
    /// How long a slow node may compute the answer. It is added to the time limits.
    pub(crate) computing_time: Duration,
}

impl Call {
    /// A call that changes nothing.
    pub(crate) const fn reads(what: &'static str) -> Self {
        Self { what, changes: false, prefers_leader: false, computing_time: Duration::ZERO }
    }

    /// A call that changes something; any node forwards it to the leader.
    pub(crate) const fn changes(what: &'static str) -> Self {
        Self { what, changes: true, prefers_leader: true, computing_time: Duration::ZERO }
    }
}

/// The cluster as a client sees it.
#[derive(Debug)]
pub(crate) struct Network {
    directory: Directory,
    settings: Settings,
    /// Whether the cluster may have a node before Silhouette 0.4, going by its version or by a refusal.
    has_older_node: AtomicBool,
    pub(crate) warnings: Warnings,
}

impl Network {
    pub(crate) fn new(endpoints: Vec<Address>, settings: Settings) -> Self {
        let turn = (request::random_fraction() * endpoints.len() as f64) as usize;
        Self {
            directory: Directory::new(endpoints, turn),
            settings,
            has_older_node: AtomicBool::new(false),
            warnings: Warnings::default(),
        }
    }

    /// Whether to try requests that save round trips, but that nodes before Silhouette 0.4 refuse.
    pub(crate) fn may_combine_calls(&self) -> bool {
        !self.has_older_node.load(Ordering::Relaxed)
    }

    /// Whether an error shows that a node has dropped the fields that it does not know, and so finds this one missing. Such a node
    /// is remembered.
    pub(crate) fn note_older_node(&self, error: &Error, missed_field: &str) -> bool {
        let Error::Refused(refusal) = error else { return false };
        let is_older = refusal.metadata("fields").is_some_and(|fields| fields.contains(missed_field));
        self.has_older_node.fetch_or(is_older, Ordering::Relaxed);
        is_older
    }

    pub(crate) const fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(crate) const fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Makes a call at any node. Retries it, also at other nodes, until it is answered, refused or timed out.
    pub(crate) async fn call<T, A>(
        self: &Arc<Self>,
        call: Call,
        ask: impl Fn(Connection) -> A + Send,
    ) -> Result<T, Error>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        self.refresh_if_due();
        RetryingCall::anywhere(self, call, self.settings.timeout).answer(ask).await
    }

    /// Makes a call at one node, without retries.
    pub(crate) async fn call_once<T, A>(
        self: &Arc<Self>,
        address: &Address,
        call: Call,
        ask: impl FnOnce(Connection) -> A + Send,
    ) -> Result<T, Error>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        with_request_id(async {
            self.attempt(address, ask).await.map_err(|failure| {
                self.record_failure(address, &failure);
                let mut errors = failure::AttemptErrors::default();
                errors.add(failure);
                errors.conclude(call.what, call.changes, self.single_attempt_timeout(), address.to_string())
            })
        })
        .await
    }

    /// Asks one node once, and does not record a failure.
    async fn attempt<T, A>(&self, address: &Address, ask: impl FnOnce(Connection) -> A + Send) -> Result<T, Failure>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let (connection, time_limit) = (self.connect(address).await?, self.single_attempt_timeout());
        match timeout(time_limit, ask(connection)).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(Failure::from_status(&status)),
            Err(_) => Err(Failure::silent(time_limit)),
        }
    }

    fn single_attempt_timeout(&self) -> Duration {
        self.settings.attempt_timeout.min(self.settings.timeout)
    }

    /// Returns a connection to a node, and connects if there is none yet.
    pub(crate) async fn connect(&self, address: &Address) -> Result<Connection, Failure> {
        match self.directory.connection(address) {
            Some(connection) => Ok(connection),
            // Boxed, or every call would carry and copy the space that this takes.
            None => Box::pin(self.open(address)).await,
        }
    }

    async fn open(&self, address: &Address) -> Result<Connection, Failure> {
        let time_limit = self.settings.connect_timeout;
        let not_sent = |error: &(dyn std::error::Error + 'static)| match TlsError::find(error) {
            Some(TlsError::Unreachable(cause)) => Failure::NotSent(format!("{address}: {cause}")),
            Some(refused) => Failure::NotSecured(refused.to_string()),
            None => Failure::NotSent(format!("{address}: {}", innermost(error))),
        };
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|error| not_sent(&error))?
            .connect_timeout(time_limit)
            .max_frame_size(FRAME_BYTES)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            // A node that was paused or cut off keeps its connections open. Only its silence shows it, so the
            // keep-alive gives up after the same time as an attempt.
            .http2_keep_alive_interval(self.settings.attempt_timeout / 2)
            .keep_alive_timeout(self.settings.attempt_timeout / 2);
        let connecting = async {
            match self.settings.tls.clone() {
                Some(connector) => endpoint.connect_with_connector(connector).await,
                None => endpoint.connect().await,
            }
        };
        let connected = timeout(time_limit, connecting).await.map_err(|_| {
            let time_limit = humantime::format_duration(time_limit);
            Failure::NotSent(format!("{address}: no connection within {time_limit}"))
        })?;
        // Tokens are secrets.
        let token = self.settings.token.clone().filter(|_| self.settings.tls.is_some() || address.is_loopback());
        let connection = AddMetadata::wrap(connected.map_err(|error| not_sent(&error))?, token);
        self.directory.keep(address, connection.clone());
        Ok(connection)
    }

    /// Whether a node that another one recommends may be used. Behind a load balancer, only the endpoints can be reached.
    pub(crate) fn may_use(&self, node: &Address) -> bool {
        self.settings.discover_members || self.directory.endpoints().contains(node)
    }

    /// Records what a failure says about the node.
    pub(crate) fn record_failure(&self, address: &Address, failure: &Failure) {
        let now = Instant::now();
        match failure {
            Failure::NotSent(_) | Failure::NotSecured(_) | Failure::Broken(_) => self.directory.failed(address, now),
            Failure::Foreign { .. } => self.directory.refused(address, now),
            Failure::Refused(refusal) => {
                let leader = refusal.metadata("leader").and_then(|leader| leader.parse().ok());
                if let Some(leader) = leader.filter(|leader| self.may_use(leader)) {
                    self.directory.set_leader(&leader);
                }
                if refusal.is_specific_to_node() {
                    self.directory.refused(address, now);
                }
                if refusal.rejects_credentials() {
                    self.directory.disconnect();
                    self.settings.token.iter().for_each(TokenFile::forget);
                }
            }
        }
    }

    /// Refreshes the list of members in the background, if it is due.
    pub(crate) fn refresh_if_due(self: &Arc<Self>) {
        if self.settings.discover_members && self.directory.begin_refresh(Instant::now()) {
            let network = Arc::clone(self);
            tokio::spawn(async move { network.discover().await });
        }
    }

    /// Discovers the members now, if the discovery in the background has not found them yet.
    pub(crate) async fn ensure_discovered(self: &Arc<Self>) {
        if self.settings.discover_members && !self.directory.knows_members() {
            self.discover().await;
        }
    }

    /// Asks nodes for the cluster's members until one knows them. Best effort: uninitialised nodes know none.
    pub(crate) async fn discover(self: &Arc<Self>) {
        for address in self.directory.candidates(false, Instant::now()) {
            let list = |connection| async { cluster(connection).list_members(ListMembersRequest {}).await };
            match self.attempt(&address, list).await {
                Ok(response) => {
                    if response.configuration.is_some_and(|configuration| self.learn_members(&configuration)) {
                        return;
                    }
                }
                // Every reader of a mirror or of a public list gets such a refusal, and its connection is still good.
                Err(Failure::Refused(refusal)) if refusal.rejects_credentials() || refusal.is(Reason::Mirror) => {
                    self.directory.note_members_withheld();
                }
                Err(failure) => {
                    tracing::debug!(%address, cause = failure.cause(), "cannot get the cluster's members from this node");
                    self.record_failure(&address, &failure);
                }
            }
        }
    }

    /// Updates members and leader from a configuration. Returns false if it has no voters, as on a node that has just
    /// joined and does not know the members yet.
    pub(crate) fn learn_members(&self, configuration: &Configuration) -> bool {
        let votes = |state: i32| MemberState::try_from(state) == Ok(MemberState::Voter);
        if !configuration.members.iter().any(|member| votes(member.state)) {
            return false;
        }
        self.has_older_node.store(!Feature::SealingPublications.is_in(configuration.version), Ordering::Relaxed);
        if !self.settings.discover_members {
            return true;
        }
        let serves = |state: i32| matches!(MemberState::try_from(state), Ok(MemberState::Learner | MemberState::Voter));
        let address = |member: &silhouette_proto::v1::Member| member.addresses.as_ref()?.client.parse::<Address>().ok();
        let members: Vec<_> =
            configuration.members.iter().filter(|member| serves(member.state)).filter_map(address).collect();
        let leader = configuration.members.iter().find(|member| member.member_id == configuration.leader_id);
        self.directory.set_members(&members, leader.and_then(address), Instant::now());
        true
    }
}

/// The innermost cause of an error, which is the most informative one.
fn innermost(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

/// The service `Rounds` over a connection.
pub(crate) fn rounds(connection: Connection) -> RoundsClient<Connection> {
    RoundsClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// The service `Retrieval` over a connection.
pub(crate) fn retrieval(connection: Connection) -> RetrievalClient<Connection> {
    RetrievalClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// The service `Cluster` over a connection.
pub(crate) fn cluster(connection: Connection) -> ClusterClient<Connection> {
    ClusterClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// A node's client address, `host:port`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(Arc<str>);

impl Address {
    /// The address as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it is on this machine.
    pub(crate) fn is_loopback(&self) -> bool {
        let host = self.0.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']);
        host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    }
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let complete = |authority: &Authority| {
            !authority.host().is_empty() && authority.port_u16().is_some() && !text.contains('@')
        };
        match text.parse() {
            Ok(authority) if complete(&authority) => Ok(Self(text.into())),
            _ => Err(Error::InvalidArgument(format!("endpoint \"{}\" is not host:port", text.escape_debug()))),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

/// The progress of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// Amount that is done, such as bytes.
    pub done: u64,
    /// Total amount.
    pub total: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_and_a_port() {
        for good in ["127.0.0.1:7601", "[::1]:7601", "node-0.silhouette:7601"] {
            assert_eq!(good.parse::<Address>().expect("parses").as_str(), good);
        }
        for bad in ["", "host", ":7601", "host:", "host:99999", "http://host:1", "user@host:1", "a b:1", "host:1/path"]
        {
            assert!(bad.parse::<Address>().is_err(), "{bad}");
        }
    }
}
