//! Sends calls to a node that can serve them, with connections, retries, redirection and discovery of members.

mod address;
mod call_queue;
mod connection;
mod directory;
mod endpoint_selector;
mod failure;
mod hedging;
mod link;
mod metered;
mod pace;
mod pending;
mod retrying_call;
mod settings;
mod waiting;
mod web;

use std::{future::Future, sync::Arc, time::Duration};

pub use address::Address;
use call_queue::CallQueue;
pub(crate) use connection::Connection;
use directory::Directory;
pub(crate) use endpoint_selector::Backoff;
pub(crate) use failure::Failure;
pub(crate) use link::Link;
use pace::Pace;
use pending::PendingCalls;
pub(crate) use retrying_call::RetryingCall;
pub use settings::Agreement;
pub(crate) use settings::Settings;
use silhouette_proto::v1::{
    Configuration, ListMembersRequest, MemberState, cluster_client::ClusterClient, retrieval_client::RetrievalClient,
    rounds_client::RoundsClient, runs_client::RunsClient,
};
#[cfg(not(test))]
pub(crate) use silhouette_tls::Dialer;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};
use tonic::{Response, Status};
pub(crate) use web::Web;

#[cfg(test)]
pub(crate) use crate::simulation::Dialer;
use crate::{
    Error, Reason,
    error::Warnings,
    request,
    request::{TokenFile, with_request_id},
};

/// Maximum size of a message from a node: enough for an answer about rows of 1 MiB.
const MAX_MESSAGE_BYTES: usize = 64 << 20;

const LISTING: Call = Call::reads("listing the members");

/// The properties of a call that matter for retries. All calls are idempotent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    /// For errors, as in "listing the rounds".
    pub(crate) what: &'static str,
    /// Whether the call may have changed something if its answer is lost. Asking the leader directly then saves a hop.
    pub(crate) changes: bool,
    /// How long a slow node may compute the answer. It is added to the time limits.
    pub(crate) computing_time: Duration,
    /// The bytes of its queries and their answers. The time that they take on this client's link is added as well.
    pub(crate) bytes: u64,
    /// Present if the call belongs to a lookup, which does not [wait](waiting) for a silent server.
    pub(crate) route: Option<Route>,
    /// Whether it is a download that must not delay lookups, and so gets a connection of its own.
    pub(crate) in_background: bool,
    /// Whether its caller can do without it, so that it does not wait for an overloaded node.
    pub(crate) is_optional: bool,
}

/// What the calls of one lookup share. They begin at the same server, and the next lookup begins at the next.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Route {
    turn: usize,
    /// When the lookup is given up. A call does not pause until then, but reports why it has failed.
    deadline: Option<Instant>,
    /// Whether the calls are about one list of a series. If that is gone, the lookup chooses another.
    is_for_list: bool,
}

impl Route {
    /// The same servers, for calls about one list of a series.
    pub(crate) const fn for_list(self) -> Self {
        Self { is_for_list: true, ..self }
    }

    /// The same servers, for a call that goes on after its lookup has ended.
    pub(crate) const fn without_deadline(self) -> Self {
        Self { deadline: None, ..self }
    }
}

impl Call {
    /// A call that changes nothing.
    pub(crate) const fn reads(what: &'static str) -> Self {
        Self {
            what,
            changes: false,
            computing_time: Duration::ZERO,
            bytes: 0,
            route: None,
            in_background: false,
            is_optional: false,
        }
    }

    /// A call that changes something; any node forwards it to the leader.
    pub(crate) const fn changes(what: &'static str) -> Self {
        Self { changes: true, ..Self::reads(what) }
    }

    /// The same call, as a part of a lookup.
    pub(crate) const fn on(self, route: Route) -> Self {
        Self { route: Some(route), ..self }
    }

    /// The same call of a lookup, but beginning this many servers further on.
    pub(crate) fn at_later_server(self, servers: usize) -> Self {
        Self { route: self.route.map(|route| Route { turn: route.turn.wrapping_add(servers), ..route }), ..self }
    }
}

/// The cluster as a client sees it.
#[derive(Debug)]
pub(crate) struct Network {
    directory: Directory,
    settings: Settings,
    pub(crate) pace: Pace,
    pending: PendingCalls,
    /// Uploads can take minutes, so other changes do not queue behind them.
    changes: CallQueue,
    uploads: CallQueue,
    /// The publications of a burst share one search. Otherwise they would use up the nodes' limit on administrators' calls.
    finding_leader: Mutex<()>,
    pub(crate) warnings: Warnings,
}

impl Network {
    pub(crate) fn new(endpoints: Vec<Address>, settings: Settings) -> Self {
        let turn = (request::random_fraction() * endpoints.len() as f64) as usize;
        Self {
            directory: Directory::new(endpoints, turn),
            settings,
            pace: Pace::default(),
            pending: PendingCalls::default(),
            changes: CallQueue::default(),
            uploads: CallQueue::default(),
            finding_leader: Mutex::default(),
            warnings: Warnings::default(),
        }
    }

    pub(crate) const fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(crate) const fn directory(&self) -> &Directory {
        &self.directory
    }

    /// The route of a lookup that begins now, and may take this long.
    pub(crate) fn begin_lookup(&self, deadline: Option<Duration>) -> Route {
        let deadline = deadline.and_then(|deadline| Instant::now().checked_add(deadline));
        Route { turn: self.directory.next_lookup(), deadline, is_for_list: false }
    }

    /// The server that a call has been waiting for longest, and what it last did, if that wait has lasted this long.
    pub(crate) fn longest_wait(&self, at_least: Duration) -> Option<String> {
        let (address, state) = self.pending.oldest(at_least)?;
        Some(format!("{}: {state}", self.settings.describe(&address)))
    }

    /// All nodes in the order in which this call asks them.
    pub(crate) fn candidates(&self, call: Call) -> Vec<Address> {
        let turn = call.route.map_or_else(|| self.directory.next_call(), |route| route.turn);
        self.directory.candidates(turn, call.changes, Instant::now())
    }

    /// Makes a call at any node. Retries it, also at other nodes, until it is answered, refused or timed out. A
    /// lookup's call may also get a [second attempt](hedging).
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

    /// Makes a call at one node, without retries. Only if a connection of earlier calls breaks does it try a new one: the node
    /// may have been closing the old one, because of its age or its certificate.
    pub(crate) async fn call_once<T, A>(
        self: &Arc<Self>,
        address: &Address,
        call: Call,
        ask: impl Fn(Connection) -> A + Send + Sync,
    ) -> Result<T, Error>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        with_request_id(async {
            let (begun, time_limit) = (Instant::now(), self.single_attempt_timeout(call));
            let mut errors = failure::AttemptErrors::default();
            let mut pending = self.pending.entry();
            pending.wait_for(address);
            let mut is_reused = self.directory.link(address).is_open();
            loop {
                let failure = match self.attempt(address, call, &ask).await {
                    Ok(answer) => return Ok(answer),
                    Err(failure) => failure,
                };
                let waited = begun.elapsed().min(time_limit);
                if is_reused && matches!(failure, Failure::Broken(_)) && waited < time_limit {
                    self.directory.replace_link(Link::new(address.clone()));
                    errors.add(self.settings.describe(address), failure);
                    is_reused = false;
                    continue;
                }
                self.record_failure(address, &failure);
                if let Failure::Refused(refusal) = failure {
                    return Err(Error::Refused(refusal));
                }
                errors.add(self.settings.describe(address), failure);
                return Err(errors.conclude(call.what, call.changes, waited, address.to_string()));
            }
        })
        .await
    }

    /// Asks one node once, and does not record a failure.
    async fn attempt<T, A>(
        self: &Arc<Self>,
        address: &Address,
        call: Call,
        ask: impl Fn(Connection) -> A + Send,
    ) -> Result<T, Failure>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let (link, time_limit) = (self.directory.link(address), self.single_attempt_timeout(call));
        let attempt = async {
            let connection = link.connect(&self.settings).await?;
            match timeout(time_limit, self.hedged(&link, connection, call, false, ask)).await {
                Ok(Ok(reply)) => {
                    self.pace.note_time(call.bytes, reply.sent.elapsed());
                    Ok(reply.response.into_inner())
                }
                Ok(Err(status)) => Err(Failure::from_status(&status)),
                Err(_) => Err(Failure::silent(time_limit)),
            }
        };
        self.unless_silent(&link, call, attempt).await
    }

    fn single_attempt_timeout(&self, call: Call) -> Duration {
        let extra = call.computing_time + self.pace.transfer_time(call.bytes);
        self.settings.attempt_timeout.min(self.settings.timeout).saturating_add(extra)
    }

    /// Returns a connection to a node, and connects if there is none yet.
    pub(crate) async fn connect(&self, address: &Address) -> Result<Connection, Failure> {
        self.directory.link(address).connect(&self.settings).await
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
            // Silence is recorded once for all calls that were waiting.
            Failure::Silent | Failure::NotAtUrl => {}
            // Another address of the name may lead to a server.
            Failure::Foreign { .. } if address.is_url() => self.directory.failed(address, now),
            Failure::Foreign { .. } => self.directory.refused(address, now),
            Failure::Throttled { .. } => {
                self.pace.note_overload(now);
                self.directory.refused(address, now);
            }
            Failure::Refused(refusal) => {
                if refusal.is(Reason::TooManyQueries) {
                    self.pace.note_overload(now);
                }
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

    /// Refreshes the list of members, and what is known of those that have failed, in the background if it is due.
    pub(crate) fn refresh_if_due(self: &Arc<Self>) {
        self.readmit_if_due();
        if self.settings.discover_members && self.directory.begin_refresh(Instant::now()) {
            let network = Arc::clone(self);
            tokio::spawn(async move { network.discover().await });
        }
    }

    /// Discovers the members for a lookup, if the discovery in the background has neither found them nor been refused.
    pub(crate) async fn ensure_discovered(self: &Arc<Self>, route: Route) {
        if self.settings.discover_members && self.directory.may_learn_members() {
            self.discover_at(self.directory.reachable(Instant::now()), LISTING.on(route)).await;
        }
    }

    /// Discovers the leader unless it is known. That only saves a detour, so it does not wait long for nodes that do not respond.
    pub(crate) async fn find_leader(self: &Arc<Self>) {
        let is_unknown = || self.settings.discover_members && self.directory.leader().is_none();
        let finding = async {
            let _turn = self.finding_leader.lock().await;
            if is_unknown() {
                Box::pin(self.discover()).await;
            }
        };
        if is_unknown() {
            timeout(self.settings.connect_timeout, finding).await.ok();
        }
    }

    /// Asks nodes for the cluster's members until one knows them. Best effort: uninitialised nodes know none.
    pub(crate) async fn discover(self: &Arc<Self>) {
        self.discover_at(self.candidates(LISTING), LISTING).await;
    }

    async fn discover_at(self: &Arc<Self>, addresses: Vec<Address>, call: Call) {
        for address in addresses {
            let list = |connection| async { cluster(connection).list_members(ListMembersRequest {}).await };
            match self.attempt(&address, call, list).await {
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
                    tracing::debug!(%address, cause = %failure, "cannot get the cluster's members from this node");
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

/// The service `Rounds` over a connection.
pub(crate) fn rounds(connection: Connection) -> RoundsClient<Connection> {
    RoundsClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// The service `Runs` over a connection.
pub(crate) fn runs(connection: Connection) -> RunsClient<Connection> {
    RunsClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// The service `Retrieval` over a connection.
pub(crate) fn retrieval(connection: Connection) -> RetrievalClient<Connection> {
    RetrievalClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// The service `Cluster` over a connection.
pub(crate) fn cluster(connection: Connection) -> ClusterClient<Connection> {
    ClusterClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES)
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
