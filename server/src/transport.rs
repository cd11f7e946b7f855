//! Connections between members: outgoing ones to each peer, and the messages on them.
//!
//! Control messages, appended entries and bulk traffic (snapshots, encodings, reports) use separate connections, so
//! that a heartbeat never waits behind a snapshot. Nothing here blocks the Raft thread: messages that do not fit into a
//! queue are dropped and reported, and Raft sends them again.

mod lane;
pub(crate) mod messages;

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error as _,
    io,
    iter::successors,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use bytes::Bytes;
pub(crate) use lane::Report;
use lane::{Lane, Observer, says};
use messages::encode_report;
use parking_lot::Mutex;
use raft::prelude::{Message, MessageType};
use silhouette_proto::v1::{
    FetchEncodingRequest, PeerHeader, PrepareVersionRequest, SubmitReportRequest, raft_client::RaftClient,
};
use silhouette_tls::Connector;
use tokio::{
    runtime::Handle,
    sync::watch,
    time::{Instant, sleep_until, timeout},
};
use tonic::{
    Request, Status,
    transport::{Channel, Endpoint, Error},
};
use tonic_types::StatusExt as _;

use crate::{
    error::{ApiError, Reason},
    ids::{ClusterId, InstanceId, MemberId},
    state::{Command, MemberRecord},
};

/// Maximum size of a message from a peer, in bytes: a batch of Raft messages, or one entry larger than a batch, with
/// some room.
pub(crate) const MAX_MESSAGE_BYTES: usize = 32 << 20;

/// Settings of connections to peers.
#[derive(Debug, Clone)]
pub struct TransportSettings {
    /// Timeout of a connection attempt.
    pub connect_timeout: Duration,
    /// Pause before the next attempt.
    pub retry_pause: Duration,
    /// Opens TLS connections; without it, they are in plaintext.
    pub connector: Option<Connector>,
}

impl Default for TransportSettings {
    fn default() -> Self {
        Self { connect_timeout: Duration::from_secs(2), retry_pause: Duration::from_millis(200), connector: None }
    }
}

/// Timeout for a peer's answer to a report or a question. Both are repeated, so waiting longer is pointless.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a member to write a small file; after that, it counts as not responding. The command that raises the
/// cluster's version waits a little longer.
const PREPARATION_TIMEOUT: Duration = Duration::from_secs(3);

/// How often a member asks at its former address if it gets no answer. A new pod's network may take a moment to work.
const COPY_CHECKS: usize = 3;
const COPY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of peers that are learnt from their own messages: far more than ever vote or learn at the same time.
const MAX_PEERS: usize = 64;

/// The address and the data directory of each other member, according to the replicated state.
pub(crate) type Roster = BTreeMap<MemberId, (String, InstanceId)>;

/// The connections of a member to its peers. Cheap to clone.
#[derive(Clone)]
pub struct Transport {
    shared: Arc<Shared>,
}

struct Shared {
    cluster: ClusterId,
    member: MemberId,
    instance: InstanceId,
    advertised: String,
    settings: TransportSettings,
    /// Needed because the Raft thread has no runtime of its own.
    runtime: Handle,
    observer: Arc<Observer>,
    peers: Mutex<BTreeMap<MemberId, Peer>>,
    /// Members that have reported that their disks are nearly full.
    spare_disks: Mutex<BTreeMap<MemberId, u64>>,
}

impl Transport {
    /// The transport of `member`, whose own Raft service others reach at `advertised` (`host:port`).
    /// Must be called within a tokio runtime.
    pub fn new(
        cluster: ClusterId,
        member: MemberId,
        instance: InstanceId,
        advertised: String,
        settings: TransportSettings,
    ) -> Self {
        let (runtime, observer) = (Handle::current(), Arc::new(Observer::new()));
        let (peers, spare_disks) = (Mutex::default(), Mutex::default());
        let shared = Shared { cluster, member, instance, advertised, settings, runtime, observer, peers, spare_disks };
        Self { shared: Arc::new(shared) }
    }

    /// The bulk connection to a peer, if its address is known.
    pub fn bulk(&self, member: MemberId) -> Option<BulkPeer> {
        self.shared.peers.lock().get(&member).map(Peer::bulk)
    }

    /// Becomes true once a peer has reported that this member was removed from the cluster.
    pub fn removed(&self) -> watch::Receiver<bool> {
        self.shared.observer.removed()
    }

    /// Asks a peer whether this member was removed from the cluster. No answer counts as no.
    pub(crate) async fn is_removed_by(&self, peer: MemberId) -> bool {
        let Some(BulkPeer { mut client, header }) = self.bulk(peer) else { return false };
        // A peer checks the sender first. If it knows the sender as a member, it reports that the request names no
        // round.
        let mut request =
            Request::new(FetchEncodingRequest { header: Some(header), ..FetchEncodingRequest::default() });
        request.set_timeout(REPORT_TIMEOUT);
        client.fetch_encoding(request).await.is_err_and(|status| says(&status, Reason::Removed))
    }

    /// Returns once a peer has reported that this member's cluster was given up.
    pub(crate) async fn given_up(&self) {
        self.shared.observer.given_up.cancelled().await;
    }

    /// Asks a member whether their cluster was given up. No answer counts as no.
    pub(crate) async fn is_given_up_by(&self, peer: &MemberRecord) -> bool {
        self.ping(&peer.peer_address, peer.id, peer.instance).await.is_err_and(|status| says(&status, Reason::GivenUp))
    }

    /// Whether this member's own data directory is in use at another `address`, so that the one here is a copy.
    pub(crate) async fn finds_itself_at(&self, address: &str) -> bool {
        for _ in 0..COPY_CHECKS {
            let next_check = Instant::now() + COPY_CHECK_INTERVAL;
            match self.ping(address, self.shared.member, self.shared.instance).await {
                Ok(()) => return true,
                Err(status) if is_conclusive(&status) => return false,
                Err(_) => sleep_until(next_check).await,
            }
        }
        false
    }

    /// Sends a request that changes nothing. It succeeds if this member of the same cluster runs at the address.
    async fn ping(&self, address: &str, member: MemberId, instance: InstanceId) -> Result<(), Status> {
        let Shared { cluster, instance: own_instance, settings, .. } = &*self.shared;
        let header = PeerHeader {
            cluster_id: cluster.to_string(),
            // A member refuses its own id as the sender's. This one belongs to no member, and has no address to be learnt.
            from_member: u64::MAX,
            to_member: member.0,
            from_instance: Bytes::copy_from_slice(&own_instance.0),
            to_instance: Bytes::copy_from_slice(&instance.0),
            ..PeerHeader::default()
        };
        let endpoint = endpoint(address, settings).map_err(|error| Status::from_error(error.into()))?;
        let request = PrepareVersionRequest { header: Some(header), version: 0, commit: false };
        let answer = timeout(settings.connect_timeout, connect(&endpoint, settings).prepare_version(request)).await;
        answer.map_err(|_| Status::deadline_exceeded("the member does not answer"))?.map(drop)
    }

    /// Queues Raft messages for their receivers: appends on one connection, all others on another. Never blocks.
    /// Messages that do not fit into a queue, or whose receiver has no known address, are dropped and reported through
    /// `on_unreachable`.
    pub(crate) fn send(&self, messages: Vec<Message>) {
        let mut dropped = BTreeSet::new();
        {
            let peers = self.shared.peers.lock();
            for message in messages {
                let receiver = MemberId(message.to);
                if !peers.get(&receiver).is_some_and(|peer| peer.push(message)) {
                    dropped.insert(receiver);
                }
            }
        }
        for member in dropped {
            self.shared.observer.unreachable(member);
        }
    }

    /// Sets the peers' addresses after a membership change; connections to other nodes are closed.
    pub(crate) fn set_peers(&self, peers: Roster) {
        let mut known = self.shared.peers.lock();
        known.retain(|member, _| peers.contains_key(member));
        for (member, (address, instance)) in peers {
            self.shared.set_address(&mut known, member, address, Some(instance));
        }
    }

    /// Records the address that a peer has reported for itself. A joining member knows no other addresses yet.
    pub(crate) fn learn_peer(&self, member: MemberId, address: String, instance: Option<InstanceId>) {
        let mut known = self.shared.peers.lock();
        if known.contains_key(&member) || known.len() < MAX_PEERS {
            let instance = instance.or_else(|| known.get(&member)?.instance);
            self.shared.set_address(&mut known, member, address, instance);
        }
    }

    /// Whether a request is between the data directories that this cluster knows. If a cluster is created again with the
    /// same id, nothing else distinguishes its members from a survivor of the earlier one.
    pub(crate) fn has_right_instances(&self, header: &PeerHeader) -> bool {
        let sender = self.shared.peers.lock().get(&MemberId(header.from_member)).and_then(|peer| peer.instance);
        *header.to_instance == self.shared.instance.0 && sender.is_none_or(|sender| *header.from_instance == sender.0)
    }

    /// From now on, reports to peers how many bytes this member's disk can take before it is nearly full.
    pub(crate) fn share_disk_state(&self, spare_bytes: Arc<AtomicU64>) {
        self.shared.observer.disk_spare_bytes.get_or_init(|| spare_bytes);
    }

    /// Records what a peer has reported about its disk.
    pub(crate) fn learn_disk(&self, member: MemberId, header: &PeerHeader) {
        // Members of 0.10 say only whether it is nearly full.
        let spare_bytes = if header.disk_nearly_full { 0 } else { header.disk_spare_bytes.unwrap_or(u64::MAX) };
        let mut disks = self.shared.spare_disks.lock();
        if disks.len() >= MAX_PEERS && !disks.contains_key(&member) {
            // The lowest id is the most likely to have been removed.
            disks.pop_first();
        }
        disks.insert(member, spare_bytes);
    }

    /// How many bytes a peer's disk can take before it is nearly full, according to its last report.
    pub(crate) fn spare_disk_bytes(&self, member: MemberId) -> u64 {
        self.shared.spare_disks.lock().get(&member).copied().unwrap_or(u64::MAX)
    }

    /// Calls `report` whenever messages to a member were dropped or could not be delivered (`report_unreachable`). It
    /// is also called on the sending thread, and must not block.
    pub(crate) fn on_unreachable(&self, report: Report) {
        self.shared.observer.on_unreachable(report);
    }

    /// Calls `report` whenever a member's address refuses a connection. Only the first callback is kept.
    pub(crate) fn on_refused(&self, report: Report) {
        self.shared.observer.refused.get_or_init(|| report);
    }

    /// Sends reports of this member to the leader, which logs them. Returns once the leader has applied them.
    pub async fn submit_reports(&self, leader: MemberId, reports: &[Command]) -> Result<(), Status> {
        let BulkPeer { mut client, header } = self.bulk(leader).ok_or_else(|| Status::from(ApiError::NoLeader))?;
        let encoded = reports.iter().map(encode_report).collect::<Result<Vec<_>, _>>();
        let mut encoded = encoded.map_err(|error| Status::internal(error.to_string()))?.into_iter();
        let (report, further_reports) = (encoded.next().unwrap_or_default(), encoded.collect());
        let mut request = Request::new(SubmitReportRequest { header: Some(header), report, further_reports });
        request.set_timeout(REPORT_TIMEOUT);
        client.submit_report(request).await.map(drop)
    }

    /// Asks a member whether it supports this cluster version and, if `commit` is set, has it mark its data directory.
    pub(crate) async fn prepare_version(&self, member: MemberId, version: u32, commit: bool) -> Result<(), Status> {
        let BulkPeer { mut client, header } =
            self.bulk(member).ok_or_else(|| Status::unavailable("the member's address is unknown"))?;
        let mut request = Request::new(PrepareVersionRequest { header: Some(header), version, commit });
        request.set_timeout(PREPARATION_TIMEOUT);
        client.prepare_version(request).await.map(drop)
    }
}

impl Shared {
    /// Connects to `member` at `address`, unless that is already its known address.
    fn set_address(
        &self,
        peers: &mut BTreeMap<MemberId, Peer>,
        member: MemberId,
        address: String,
        instance: Option<InstanceId>,
    ) {
        // An administrator provides only addresses. The connection is opened again once the instance is known.
        let known = peers.get(&member).is_some_and(|peer| peer.address() == address && peer.instance == instance);
        if known || member == self.member || address.is_empty() {
            return;
        }
        let header = PeerHeader {
            cluster_id: self.cluster.to_string(),
            from_member: self.member.0,
            to_member: member.0,
            from_address: self.advertised.clone(),
            disk_nearly_full: false,
            disk_spare_bytes: None,
            from_instance: Bytes::copy_from_slice(&self.instance.0),
            to_instance: instance.map_or_default(|instance| Bytes::copy_from_slice(&instance.0)),
        };
        let _runtime = self.runtime.enter();
        match Peer::new(address, instance, header, &self.settings, &self.observer) {
            Ok(peer) => drop(peers.insert(member, peer)),
            Err(error) => tracing::warn!(peer = %member, %error, "invalid peer address"),
        }
    }
}

/// Idle time after which a connection is probed: half the time after which a node that hears no leader stops serving.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(1500);
/// Timeout of such a probe, after which the connection counts as dead. Longer than the stalls of a busy machine.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(4);
/// Maximum number of bytes in flight to a peer on one connection: some appends, or parts of a file.
const WINDOW_BYTES: u32 = 8 << 20;

/// A peer's bulk connection, and the header that requests to it carry.
#[derive(Debug, Clone)]
pub struct BulkPeer {
    /// The client, with the message limits for peers.
    pub client: RaftClient<Channel>,
    /// Identifies sender and receiver.
    pub header: PeerHeader,
}

/// The connections to a peer. They are opened when they are first needed, and closed when this is dropped.
struct Peer {
    address: String,
    instance: Option<InstanceId>,
    control: Lane,
    append: Lane,
    bulk: BulkPeer,
}

impl Peer {
    /// Must be called within a tokio runtime.
    fn new(
        address: String,
        instance: Option<InstanceId>,
        header: PeerHeader,
        settings: &TransportSettings,
        observer: &Arc<Observer>,
    ) -> Result<Self, Error> {
        let endpoint = endpoint(&address, settings)?;
        let client = || connect(&endpoint, settings);
        let lane = || Lane::start(client(), header.clone(), settings.retry_pause, Arc::clone(observer));
        let (control, append) = (lane(), lane());
        Ok(Self { address, instance, control, append, bulk: BulkPeer { client: client(), header } })
    }

    fn address(&self) -> &str {
        &self.address
    }

    fn bulk(&self) -> BulkPeer {
        self.bulk.clone()
    }

    /// Queues a message on the connection for its kind; `false` if the queue is full and the message was dropped.
    fn push(&self, message: Message) -> bool {
        match message.get_msg_type() {
            MessageType::MsgAppend => self.append.push(message),
            _ => self.control.push(message),
        }
    }
}

/// A client with a connection of its own, which is opened when it is first needed.
fn connect(endpoint: &Endpoint, settings: &TransportSettings) -> RaftClient<Channel> {
    let channel = match &settings.connector {
        Some(connector) => connector.clone().channel(endpoint),
        None => endpoint.connect_lazy(),
    };
    RaftClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES)
}

/// Whether another node has answered, or nothing listens at the address. A node that is still opening its data directory says that it
/// is uninitialised.
fn is_conclusive(status: &Status) -> bool {
    let mut causes =
        successors(status.source(), |&error| error.source()).filter_map(|error| error.downcast_ref::<io::Error>());
    status.get_details_error_info().is_some_and(|info| info.reason != Reason::Uninitialised.as_str())
        || causes.any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

fn endpoint(address: &str, settings: &TransportSettings) -> Result<Endpoint, Error> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    Ok(endpoint
        .connect_timeout(settings.connect_timeout)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES))
}

#[cfg(test)]
pub(crate) mod fake_peer;
#[cfg(test)]
mod tests;
