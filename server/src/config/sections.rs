//! Defines the keys of the configuration file and their defaults, one type per section.

use std::{net::SocketAddr, num::NonZeroU32, path::PathBuf, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use silhouette_telemetry::LogFormat;

use super::{MirrorSection, WithUnit, kind::ADDRESS_FORMAT};
use crate::{consensus::RaftSettings, state::Limits, transport::TransportSettings};

/// A node's complete configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Default)]
#[serde(default, deny_unknown_fields)]
pub struct Configuration {
    /// Name of the node in logs and listings. Default: the host name and the client port.
    pub name: Option<String>,
    /// Allow a node without TLS to listen on addresses other than loopback, although nothing is encrypted or
    /// authenticated.
    pub insecure: bool,
    /// Transport security and access control.
    pub tls: TlsSection,
    /// The data directory.
    pub storage: StorageSection,
    /// The address for clients and administrators.
    pub client: EndpointSection<7601>,
    /// The address for the other members of the cluster.
    pub peer: EndpointSection<7602>,
    /// The address for probes and metrics.
    pub http: EndpointSection<7603>,
    /// The address at which browsers look keys up, by gRPC-Web.
    pub web: WebSection,
    /// What `silhouette-server mirror` serves. For a mirror, the defaults of `limits.connection_age` and
    /// `readiness.new_round_grace` are `40s` and `10m`.
    pub mirror: MirrorSection,
    /// Consensus among the members. All members should use the same times.
    pub raft: RaftSection,
    /// Limits for rounds. A cluster takes them from the node on which it is bootstrapped; afterwards only `silhouettectl
    /// cluster limits` changes them.
    pub rounds: Limits,
    /// How the cluster's version is raised.
    pub upgrade: UpgradeSection,
    /// Memory available to rounds.
    pub memory: MemorySection,
    /// Encoding of rounds.
    pub encoding: EncodingSection,
    /// Streams on which workers publish.
    pub publishing: PublishingSection,
    /// Streams that report changes of rounds.
    pub watching: WatchingSection,
    /// Private queries and downloads.
    pub retrieval: RetrievalSection,
    /// Limits on connections and calls. They bound the node's memory, and the defaults are higher than normal use of a
    /// cluster needs. If the process may not open enough files or does not have enough memory, the node lowers them
    /// when it starts; its log and `--print-config` show by how much. Calls that another member forwards do not count,
    /// since that member has already counted them.
    pub limits: LimitsSection,
    /// Conditions for `/ready` to report that the node is ready.
    pub readiness: ReadinessSection,
    /// Condition for `/health` to report that the node is alive.
    pub liveness: LivenessSection,
    /// How the node shuts down.
    pub shutdown: ShutdownSection,
    /// Log output, on standard error.
    pub log: LogSection,
}

impl Configuration {
    /// All keys with their values, as a JSON object.
    pub(super) fn to_value(&self) -> Value {
        // Fails only for a path that is not valid UTF-8, which no layer accepts.
        serde_json::to_value(self).unwrap_or_default()
    }
}

/// An address to listen on, and the one to advertise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EndpointSection<const PORT: u16> {
    /// IP address and port to listen on. Port 0 picks a free port.
    #[serde(default = "loopback::<PORT>")]
    #[schemars(extend("format" = ADDRESS_FORMAT))]
    pub addr: SocketAddr,
    /// `host:port` at which others reach this address. Default: `addr`.
    pub advertise_addr: Option<String>,
}

impl<const PORT: u16> Default for EndpointSection<PORT> {
    fn default() -> Self {
        Self { addr: loopback::<PORT>(), advertise_addr: None }
    }
}

/// Serde's `default` does not work on a struct with a const generic parameter, so it is set on the field.
fn loopback<const PORT: u16>() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], PORT))
}

/// The address at which browsers look keys up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WebSection {
    /// IP address and port to listen on. Default: none, which turns gRPC-Web off.
    #[schemars(extend("format" = ADDRESS_FORMAT))]
    pub addr: Option<SocketAddr>,
    /// Origins of the pages that may make lookups, such as `https://app.example`; `*` allows every page. Programs need
    /// no entry.
    pub origins: Vec<String>,
    /// Time limit for a request to arrive and for its answer to begin.
    #[serde(with = "WithUnit")]
    pub call_timeout: Duration,
    /// Time after which a connection without a request is closed. Keep it longer than the time for which a proxy or load
    /// balancer reuses connections, which is often a minute.
    #[serde(with = "WithUnit")]
    pub idle_timeout: Duration,
}

impl Default for WebSection {
    fn default() -> Self {
        let (call_timeout, idle_timeout) = (Duration::from_secs(30), Duration::from_secs(75));
        Self { addr: None, origins: Vec::new(), call_timeout, idle_timeout }
    }
}

/// Transport security and access control.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TlsSection {
    /// Directory with `tls.crt`, `tls.key`, `ca.crt` and `access.yaml`, as written by
    /// `silhouettectl certificates create`. If it is set, only callers with credentials may call the node, on any
    /// address. Default: no TLS and no access control.
    pub directory: Option<PathBuf>,
    /// Time between checks for changed files. Changes take effect without a restart.
    #[serde(with = "WithUnit")]
    pub reload_interval: Duration,
}

impl Default for TlsSection {
    fn default() -> Self {
        Self { directory: None, reload_interval: Duration::from_secs(10) }
    }
}

/// The data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Default)]
#[serde(default, deny_unknown_fields)]
pub struct StorageSection {
    /// Directory for the node's data, created if it does not exist. Required.
    pub data_dir: Option<PathBuf>,
}

/// How the cluster's version is raised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UpgradeSection {
    /// How long every member must have supported a newer cluster version before the leader raises it. Until then, the
    /// cluster can go back to the previous release. The wait starts again with each new leader. `0s` raises the version at
    /// once, and a time such as `100years` leaves that to `silhouettectl cluster upgrade`.
    #[serde(with = "WithUnit")]
    pub delay: Duration,
}

impl Default for UpgradeSection {
    fn default() -> Self {
        Self { delay: Duration::from_hours(1) }
    }
}

/// Memory available to rounds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Default)]
#[serde(default, deny_unknown_fields)]
pub struct MemorySection {
    /// Memory available to rounds, in bytes. A round must fit into the smallest budget of any voter, beside the lists in
    /// service; what is left caches tables. Default: 70 % of the cgroup's memory limit, or of the machine's memory.
    pub budget_bytes: Option<u64>,
}

/// Log output, on standard error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LogSection {
    /// Log format. `auto` means compact on a terminal and JSON elsewhere.
    pub format: LogFormat,
    /// Log level, or a filter such as `info,silhouette_server::consensus=debug`. The environment variable `RUST_LOG`
    /// sets this key, too.
    pub level: String,
    /// Whether to write the audit log, which has a line for each change and each refusal, regardless of the log level.
    pub audit: bool,
    /// Maximum audit lines per second for refusals of known callers. The other callers share a second limit of the
    /// same size. Further refusals are only counted.
    pub audit_refusals_per_second: NonZeroU32,
}

impl Default for LogSection {
    fn default() -> Self {
        Self { format: LogFormat::Auto, level: "info".to_owned(), audit: true, audit_refusals_per_second: count(50) }
    }
}

/// Consensus among the members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RaftSection {
    /// Length of one Raft tick.
    #[serde(with = "WithUnit")]
    pub tick: Duration,
    /// Election timeout in ticks: a voter that has not heard from a leader for this long starts an election. Each voter
    /// waits for a random time between this and twice as long.
    pub election_ticks: usize,
    /// Ticks between a leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// Compact the Raft log once its applied entries exceed this many bytes (or `compact_entries`).
    pub compact_bytes: u64,
    /// Compact the Raft log once it has more applied entries than this (or `compact_bytes`).
    pub compact_entries: u64,
    /// Entries to keep when the log is compacted, so that members that lag slightly do not need a snapshot.
    pub keep_entries: u64,
    /// Maximum number of entries that a learner may lag behind and still be promoted to voter.
    pub promote_lag: u64,
    /// A snapshot transfer fails after this long without progress.
    #[serde(with = "WithUnit")]
    pub snapshot_idle: Duration,
    /// A linearizable read fails after this long without a leader.
    #[serde(with = "WithUnit")]
    pub read_timeout: Duration,
    /// Timeout for connecting to another node.
    #[serde(with = "WithUnit")]
    pub connect_timeout: Duration,
    /// Pause between attempts to connect to another node.
    #[serde(with = "WithUnit")]
    pub retry_pause: Duration,
}

impl Default for RaftSection {
    fn default() -> Self {
        let (raft, transport) = (RaftSettings::default(), TransportSettings::default());
        Self {
            tick: raft.tick,
            election_ticks: raft.election_ticks,
            heartbeat_ticks: raft.heartbeat_ticks,
            compact_bytes: raft.compact_bytes,
            compact_entries: raft.compact_entries,
            keep_entries: raft.keep_entries,
            promote_lag: raft.promote_lag,
            snapshot_idle: raft.snapshot_idle,
            read_timeout: raft.read_timeout,
            connect_timeout: transport.connect_timeout,
            retry_pause: transport.retry_pause,
        }
    }
}

impl RaftSection {
    /// For [`Consensus::start`](crate::consensus::Consensus::start).
    pub fn settings(&self) -> RaftSettings {
        RaftSettings {
            tick: self.tick,
            election_ticks: self.election_ticks,
            heartbeat_ticks: self.heartbeat_ticks,
            compact_bytes: self.compact_bytes,
            compact_entries: self.compact_entries,
            keep_entries: self.keep_entries,
            promote_lag: self.promote_lag,
            snapshot_idle: self.snapshot_idle,
            read_timeout: self.read_timeout,
            ..RaftSettings::default()
        }
    }

    /// For [`Transport::new`](crate::transport::Transport::new).
    pub fn transport(&self) -> TransportSettings {
        let (connect_timeout, retry_pause) = (self.connect_timeout, self.retry_pause);
        TransportSettings { connect_timeout, retry_pause, ..TransportSettings::default() }
    }
}

/// Encoding of rounds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EncodingSection {
    /// Threads that encode a round. Default: one per core. The node never uses more than the cluster's
    /// `rounds.encoding_threads`.
    pub threads: Option<u32>,
    /// Time between integrity checks, which read the data directory and the encodings in memory to detect corruption.
    /// A node or mirror hashes at most 32 MiB of encodings per second.
    #[serde(with = "WithUnit")]
    pub rehash_interval: Duration,
}

impl Default for EncodingSection {
    fn default() -> Self {
        Self { threads: None, rehash_interval: Duration::from_hours(1) }
    }
}

/// Private queries and downloads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RetrievalSection {
    /// Threads that answer queries. Default: one per core.
    pub query_threads: Option<usize>,
    /// Maximum number of queries for the same round that are answered in one pass over its matrix, 1 to 64. Queries are
    /// batched only while all threads are busy, so no query waits for others to arrive.
    pub batch_queries: usize,
    /// Maximum time needed to answer all queued queries, estimated from the server's recent speed. Further calls are
    /// refused with `TOO_MANY_QUERIES`, and clients are told how long to wait. One IP address may fill half of the
    /// queue, and one connection a third. Keep this below 5 s, because clients retry a call after that time.
    #[serde(with = "WithUnit")]
    pub waiting_time: Duration,
    /// Maximum number of queries that wait for a thread. Callers without credentials may use half of this and of the
    /// other `waiting_` limits, and any one of their IP addresses may use a third. Anonymous calls that contain several
    /// queries have separate shares of the same sizes.
    pub waiting_queries: usize,
    /// Maximum number of queries from one connection that wait for a thread. It does not apply to callers without
    /// credentials.
    pub waiting_queries_per_connection: usize,
    /// Maximum total size of the queries that wait for a thread, or of their answers if those are longer, in bytes. At
    /// least 1 MiB, the size of the longest query.
    pub waiting_bytes: usize,
    /// Size of each part of a hint or an encoding that is sent to a client, in bytes; at most 2 MiB. For downloads
    /// without credentials, a part has at most 64 KiB.
    pub part_bytes: usize,
    /// Names of series that are open for download. Anyone who may query such a series may also download it, even
    /// without credentials. This setting does not make a series public. `SILHOUETTE_PUBLIC_DOWNLOADS` also sets it.
    pub public_downloads: Vec<String>,
}

impl Default for RetrievalSection {
    fn default() -> Self {
        Self {
            query_threads: None,
            batch_queries: 8,
            waiting_time: Duration::from_secs(3),
            waiting_queries: 1024,
            waiting_queries_per_connection: 256,
            waiting_bytes: 64 << 20,
            part_bytes: 256 << 10,
            public_downloads: Vec::new(),
        }
    }
}

/// Streams on which workers publish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PublishingSection {
    /// Maximum number of chunks per stream that are waiting to become durable.
    pub window_chunks: usize,
}

impl Default for PublishingSection {
    fn default() -> Self {
        Self { window_chunks: 8 }
    }
}

/// Streams that report changes of rounds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WatchingSection {
    /// Minimum time between two events on a stream. Changes in between are merged; a new phase is sent at once.
    #[serde(with = "WithUnit")]
    pub pause: Duration,
}

impl Default for WatchingSection {
    fn default() -> Self {
        Self { pause: Duration::from_millis(20) }
    }
}

/// Limits on connections and calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSection {
    /// Maximum number of connections to the client address. The node accepts a few more for health checks,
    /// administrators and other members; on those, it refuses any other call with `TOO_MANY_CONNECTIONS`. Once this or
    /// any other connection limit is reached, the node still accepts an eighth more from IP addresses that have few
    /// connections, so that one caller cannot lock the others out.
    pub connections: NonZeroU32,
    /// Maximum number of connections to the peer address. Further connections are closed at once, apart from the extra
    /// eighth that `connections` describes.
    pub peer_connections: NonZeroU32,
    /// Maximum number of connections to the HTTP address. Further connections are closed at once, apart from the extra
    /// eighth that `connections` describes.
    pub http_connections: NonZeroU32,
    /// Maximum number of connections to the address for browsers. Further connections are closed at once, apart from
    /// the extra eighth that `connections` describes. When more than three quarters of the limit are in use, the server
    /// closes each connection after its response.
    pub web_connections: NonZeroU32,
    /// Time limit for a new connection to begin HTTP/2, and for the headers of its first HTTP/1 request to arrive.
    #[serde(with = "WithUnit")]
    pub handshake_timeout: Duration,
    /// Time limit for the request of a lookup to arrive at the client address.
    #[serde(with = "WithUnit")]
    pub request_timeout: Duration,
    /// Timeout for a download without credentials that makes no progress. The server then closes the connection, so
    /// that the download no longer counts towards `anonymous_downloads`.
    #[serde(with = "WithUnit")]
    pub send_timeout: Duration,
    /// Maximum age of a client connection. Older ones are closed gracefully, so that clients rebalance after a node
    /// restarts. Calls in flight continue, and the client library reconnects by itself.
    #[serde(with = "WithUnit")]
    pub connection_age: Duration,
    /// Random variation of `connection_age`, in percent either way; at most 90. It keeps connections that were opened
    /// together from being closed together.
    pub connection_age_jitter_percent: u8,
    /// Time for calls in flight to finish once their connection has reached its maximum age. After that, the connection
    /// is cut off. Only long-lived streams are still open by then; clients resume them on another connection.
    #[serde(with = "WithUnit")]
    pub connection_grace: Duration,
    /// Rate limit: the maximum number of calls per second from all clients together (`TOO_MANY_REQUESTS`).
    pub requests_per_second: NonZeroU32,
    /// Rate limit: the maximum number of calls per second from one IP address (`TOO_MANY_REQUESTS_OF_ADDRESS`). An IPv6
    /// /64 network counts as one address.
    pub requests_per_second_per_address: NonZeroU32,
    /// Maximum concurrent calls on one connection, streams included (`TOO_MANY_CALLS_OF_CONNECTION`). It may also have
    /// four times as many watches.
    pub calls_per_connection: NonZeroU32,
    /// Maximum concurrent calls that no other limit covers (`TOO_MANY_CALLS`).
    pub calls: NonZeroU32,
    /// Maximum concurrent streams on which workers publish (`TOO_MANY_PUBLICATIONS`).
    pub publications: NonZeroU32,
    /// Maximum concurrent streams that wait for changes of rounds (`TOO_MANY_WATCHES`).
    pub watches: NonZeroU32,
    /// Maximum concurrent streams that need no credentials: health watches and reflection (`TOO_MANY_WATCHES`).
    pub public_streams: NonZeroU32,
    /// Maximum concurrent downloads of hints and encodings (`TOO_MANY_DOWNLOADS`), apart from those that `anonymous_calls` and
    /// `anonymous_downloads` cover.
    pub downloads: NonZeroU32,
    /// Maximum concurrent administrators' calls (`TOO_MANY_ADMINISTRATION_CALLS`). No other limit applies to them, so that an
    /// overloaded node can still be inspected. Health checks are counted separately, up to the number of `connections`.
    pub administration_calls: NonZeroU32,
    /// Maximum concurrent lookups by callers without credentials (`TOO_MANY_CALLS`). A lookup counts once its request
    /// has arrived, and one IP address may use four fifths of the limit. Anonymous lookups cannot starve other clients:
    /// `transfer_bytes` and the rate limits apply to them separately, and they count towards no other limit on calls.
    pub anonymous_calls: NonZeroU32,
    /// Maximum concurrent downloads of `retrieval.public_downloads` by callers without credentials
    /// (`TOO_MANY_DOWNLOADS`). One IP address may use four fifths of the limit. The server lowers the limit to at most
    /// one download per 32 MiB of memory, and to at most a quarter of `connections` and of `web_connections`, but never
    /// below 16.
    pub anonymous_downloads: NonZeroU32,
    /// Maximum memory for the requests and answers of lookups, in bytes (`TOO_MANY_CALLS`); at least 8 MiB. One IP
    /// address may use four fifths of the limit. On a mirror and at `web.addr`, downloads with credentials count as
    /// well.
    pub transfer_bytes: NonZeroU32,
    /// Maximum size of a request message, in bytes (`MESSAGE_TOO_LARGE`). At least 1,052,672, so that every chunk and
    /// every query fits.
    pub message_bytes: NonZeroU32,
}

const fn count(number: u32) -> NonZeroU32 {
    NonZeroU32::new(number).expect("the number is not zero")
}

impl Default for LimitsSection {
    fn default() -> Self {
        Self {
            // Every worker of a few large rounds, each with a connection of its own.
            connections: count(4_096),
            // A member opens three connections to each other member, and may open new ones before the old ones are
            // found dead.
            peer_connections: count(256),
            http_connections: count(256),
            web_connections: count(2_048),
            handshake_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            // As in nginx.
            send_timeout: Duration::from_mins(1),
            connection_age: Duration::from_mins(10),
            connection_age_jitter_percent: 20,
            connection_grace: Duration::from_mins(5),
            // Higher than the rate at which a large machine can answer even the smallest calls.
            requests_per_second: count(100_000),
            // All clients may share one address.
            requests_per_second_per_address: count(20_000),
            // A client sends up to four queries at a time, or four per task if several tasks share it. The limit is
            // below all limits for the whole node, so that one connection cannot use up any of them.
            calls_per_connection: count(256),
            // Four times what 64 readers with four queries each need if they all use one node.
            calls: count(1_024),
            // Every worker of a few large rounds.
            publications: count(4_096),
            watches: count(4_096),
            public_streams: count(256),
            downloads: count(512),
            administration_calls: count(64),
            // More than the queue of queries admits, whose refusals come with a better pause.
            anonymous_calls: count(1_024),
            // Enough to fill a link of 1 Gbit/s with readers of 8 Mbit/s.
            anonymous_downloads: count(128),
            // 3,000 visitors behind one proxy, each with a query of 50 KB.
            transfer_bytes: count(256 << 20),
            message_bytes: count(4 << 20),
        }
    }
}

/// Conditions for `/ready` to report that the node is ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReadinessSection {
    /// Maximum time since the node last heard from a leader, and since a leader last answered it.
    #[serde(with = "WithUnit")]
    pub leader_silence: Duration,
    /// Maximum time to apply an entry that is known to be committed. A leader whose disk keeps it from applying any
    /// entry for this long hands over leadership.
    #[serde(with = "WithUnit")]
    pub apply_lag: Duration,
    /// How long a check must keep failing before the node becomes unready. This applies to checks that can recover by
    /// themselves.
    #[serde(with = "WithUnit")]
    pub fail_hold: Duration,
    /// How long all checks that can recover must pass before the node becomes ready again.
    #[serde(with = "WithUnit")]
    pub return_hold: Duration,
    /// Time that a node has to obtain a new round's encoding after the round has become Ready. Until then it stays
    /// ready without it.
    #[serde(with = "WithUnit")]
    pub new_round_grace: Duration,
    /// Time between checks.
    #[serde(with = "WithUnit")]
    pub interval: Duration,
    /// Time between tests that write a small file to see whether the disk accepts writes.
    #[serde(with = "WithUnit")]
    pub disk_interval: Duration,
}

impl Default for ReadinessSection {
    fn default() -> Self {
        Self {
            leader_silence: Duration::from_secs(3),
            apply_lag: Duration::from_secs(5),
            fail_hold: Duration::from_secs(10),
            return_hold: Duration::from_secs(2),
            new_round_grace: Duration::from_mins(1),
            interval: Duration::from_millis(100),
            disk_interval: Duration::from_secs(5),
        }
    }
}

/// Condition for `/health` to report that the node is alive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LivenessSection {
    /// Maximum time since the last tick of the Raft thread. Keep it far longer than one slow fsync takes.
    #[serde(with = "WithUnit")]
    pub stall: Duration,
}

impl Default for LivenessSection {
    fn default() -> Self {
        Self { stall: Duration::from_mins(1) }
    }
}

/// How the node shuts down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ShutdownSection {
    /// Time for which the node keeps serving after `/ready` has begun to fail, so that load balancers stop sending it
    /// traffic.
    #[serde(with = "WithUnit")]
    pub drain_delay: Duration,
    /// Time limit for handing leadership to another member.
    #[serde(with = "WithUnit")]
    pub transfer_timeout: Duration,
    /// Time limit for calls in flight to finish.
    #[serde(with = "WithUnit")]
    pub grace: Duration,
}

impl Default for ShutdownSection {
    fn default() -> Self {
        Self {
            drain_delay: Duration::from_secs(5),
            transfer_timeout: Duration::from_secs(5),
            grace: Duration::from_secs(20),
        }
    }
}
