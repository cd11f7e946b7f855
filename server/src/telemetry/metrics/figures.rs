//! The metrics that are read from a node's current state at the time of a scrape. Metric names follow etcd's where etcd
//! has an equivalent.
//!
//! While a node is not a member, or its data directory is not open yet, values are zero, so that every series exists
//! from the first scrape.

use std::{collections::BTreeMap, fmt::Error, time::SystemTime};

use prometheus_client::{collector::Collector, encoding::DescriptorEncoder};

use super::{
    format::MetricsEncoder,
    lists::SeriesFigures,
    memory::MemoryFigures,
    mirror::MirrorFigures,
    round_counts::RoundFigures,
    run_counts::RunFigures,
    system::{DatabaseFigures, DiskFigures, ProcessFigures},
};
use crate::{
    access::AccessStatus,
    consensus::{AppliedCounts, Consensus, RaftStatus},
    encoding::Encodings,
    state::Command,
    storage::Store,
};

/// A node's state at the time of a scrape.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    pub(crate) ready: bool,
    /// The Raft status, if the node is a member.
    pub(crate) raft: Option<RaftStatus>,
    /// Counts of applied entries.
    pub(crate) applied: AppliedCounts,
    pub(crate) rounds: RoundFigures,
    pub(crate) runs: RunFigures,
    pub(crate) series: SeriesFigures,
    pub(crate) memory: MemoryFigures,
    /// The disk that holds the data directory.
    pub(crate) disk: DiskFigures,
    pub(crate) database: DatabaseFigures,
    /// The node's transport security, if it has any.
    pub(crate) tls: Option<AccessStatus>,
    /// Only on Linux.
    pub(crate) process: Option<ProcessFigures>,
    /// If the process is a mirror. It then leaves out the figures of members, whose zeros would raise alerts.
    pub(crate) mirror: Option<MirrorFigures>,
}

impl Figures {
    /// The figures that every node has. `offered_bytes` is the memory that it offers to rounds. Blocks.
    pub(crate) fn new(ready: bool, offered_bytes: u64, tls: Option<AccessStatus>) -> Self {
        let memory = MemoryFigures::offering(offered_bytes);
        Self { ready, memory, tls, process: ProcessFigures::read(), ..Self::default() }
    }

    /// Adds those of an open data directory; `writable` is the result of the last test write. Blocks.
    pub(crate) fn add_store(&mut self, store: &Store, writable: bool) {
        self.disk = DiskFigures::of(store, writable);
        self.database = DatabaseFigures::of(store);
    }

    /// Adds those of a running member.
    pub(crate) fn add_member(&mut self, consensus: &Consensus, encodings: &Encodings) {
        let state = consensus.state();
        self.raft = Some(consensus.status().borrow().clone());
        self.applied = consensus.applied_counts().clone();
        self.rounds = RoundFigures::of(&state, consensus, encodings);
        self.runs = RunFigures::of(&state);
        self.series = SeriesFigures::of(&state, SystemTime::now());
        self.memory.add_member(&state, consensus, encodings);
    }
}

impl Collector for Figures {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> Result<(), Error> {
        let mut out = MetricsEncoder { encoder };
        out.counter(
            "silhouette_log_lines_dropped",
            "Log lines dropped because standard error was not read fast enough",
            silhouette_telemetry::dropped_lines(),
        )?;
        if let Some(mirror) = &self.mirror {
            mirror.encode(self.ready, &mut out)?;
        } else {
            out.gauge("silhouette_ready", "Whether the node is ready, as reported by /ready", u64::from(self.ready))?;
            self.rounds.encode(&mut out)?;
            self.runs.encode(&mut out)?;
            self.series.encode(&mut out)?;
            self.memory.encode(&mut out)?;
            encode_raft(self.raft.as_ref(), &mut out)?;
            encode_applied(&self.applied, &mut out)?;
            self.disk.encode(&mut out)?;
            self.database.encode(&mut out)?;
        }
        encode_tls(self.tls.as_ref(), &mut out)?;
        self.process.map_or(Ok(()), |process| process.encode(&mut out))
    }
}

/// The metric's name, its description, and its value.
type Figure = (&'static str, &'static str, fn(&RaftStatus) -> u64);

const GAUGES: [Figure; 9] = [
    ("silhouette_raft_has_leader", "Whether a leader is known", |raft| raft.leader.is_some().into()),
    ("silhouette_raft_is_leader", "Whether this member is the leader", |raft| raft.leads().into()),
    ("silhouette_raft_term", "The current Raft term", |raft| raft.term.0),
    ("silhouette_raft_log_first_index", "First index still in the log", |raft| raft.first_index.0),
    ("silhouette_raft_log_last_index", "Last index of the log", |raft| raft.last_index.0),
    ("silhouette_raft_proposals_pending", "Proposals waiting for their outcome", |raft| raft.proposals_pending as u64),
    ("silhouette_raft_apply_pending", "Committed entries not yet applied by this member", |raft| {
        raft.commit.0.saturating_sub(raft.applied.0)
    }),
    ("silhouette_raft_unapplied_bytes", "Bytes of committed entries waiting to be applied", |raft| {
        raft.unapplied_bytes as u64
    }),
    ("silhouette_raft_storage_failed", "Whether this member has stopped serving because its storage failed", |raft| {
        raft.storage_fault.is_some().into()
    }),
];

const COUNTERS: [Figure; 10] = [
    ("silhouette_raft_leader_changes_seen", "Leader changes", |raft| raft.counters.leader_changes),
    ("silhouette_raft_proposals_committed", "Highest index known to be committed", |raft| raft.commit.0),
    ("silhouette_raft_proposals_applied", "Highest index applied by this member", |raft| raft.applied.0),
    ("silhouette_raft_proposals_failed", "Proposals of this member that failed", |raft| raft.counters.proposals_failed),
    ("silhouette_raft_entries_appended", "Entries appended to the log", |raft| raft.counters.entries_appended),
    ("silhouette_raft_messages_sent", "Messages sent to other members", |raft| raft.counters.messages_sent),
    ("silhouette_raft_messages_received", "Messages received from other members", |raft| {
        raft.counters.messages_received
    }),
    ("silhouette_raft_snapshots_installed", "Snapshots installed", |raft| raft.counters.snapshots_installed),
    ("silhouette_raft_snapshots_sent", "Snapshots sent", |raft| raft.counters.snapshots_sent),
    ("silhouette_raft_ticks_dropped", "Raft ticks dropped after stalls", |raft| raft.counters.ticks_dropped),
];

/// Writes a member's Raft status.
fn encode_raft(member: Option<&RaftStatus>, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
    for (name, help, figure) in GAUGES {
        out.gauge(name, help, member.map_or(0, figure))?;
    }
    for (name, help, figure) in COUNTERS {
        out.counter(name, help, member.map_or(0, figure))?;
    }
    let lags = member.iter().flat_map(|raft| {
        raft.progress.iter().map(|other| (other.member.to_string(), raft.last_index.0.saturating_sub(other.matched.0)))
    });
    let lags: Vec<(String, u64)> = lags.collect();
    out.gauges(
        "silhouette_raft_peer_lag_entries",
        "Entries that another member does not have yet, as known to the leader",
        lags.iter().map(|(member, lag)| ([("member", member.as_str())], *lag)),
    )
}

/// Writes the counts of applied entries.
fn encode_applied(applied: &AppliedCounts, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
    let mut counts: BTreeMap<_, _> = Command::KINDS.into_iter().map(|kind| (kind, (0, 0))).collect();
    counts.extend(applied.entries());
    let series = counts.into_iter().flat_map(|(kind, (accepted, rejected))| {
        [
            ([("command", kind), ("outcome", "accepted")], accepted),
            ([("command", kind), ("outcome", "rejected")], rejected),
        ]
    });
    out.counters("silhouette_raft_entries_applied", "Entries applied by this member, by command and outcome", series)?;
    out.write(
        "silhouette_raft_commit_duration_seconds",
        "Time from the leader's proposal of an entry until a majority of voters has synced it",
        applied.commits(),
    )?;
    out.write(
        "silhouette_raft_apply_duration_seconds",
        "Time to apply a batch of entries and write the result",
        applied.batches(),
    )
}

/// Writes the state of a node's transport security; zeros if it has none.
fn encode_tls(tls: Option<&AccessStatus>, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
    let expires = tls.and_then(|tls| tls.shortest_life.until.duration_since(SystemTime::UNIX_EPOCH).ok());
    out.gauge(
        "silhouette_tls_certificate_expiry_timestamp_seconds",
        "When the first of the node's certificates, their intermediates and their CA expires, in seconds since \
         1970; 0 without TLS",
        expires.unwrap_or_default().as_secs(),
    )?;
    out.gauge(
        "silhouette_tls_chain_remaining_ratio",
        "Remaining fraction of the lifetime of the certificate that expires first; 0 without TLS",
        tls.map_or(0.0, |tls| tls.shortest_life.remaining_share(SystemTime::now())),
    )?;
    out.gauge(
        "silhouette_tls_revocations",
        "Replicated revocations that the node enforces",
        tls.map_or(0, |tls| tls.message.revocations),
    )?;
    out.gauge(
        "silhouette_tls_reload_failed",
        "Whether the node cannot use the files in its TLS directory and keeps the previous ones",
        u64::from(tls.is_some_and(|tls| !tls.message.problem.is_empty())),
    )?;
    out.gauge(
        "silhouette_tls_plaintext_callers",
        "Addresses that called a node with TLS in plaintext or without credentials, within the last 15 minutes",
        tls.map_or(0, |tls| u64::from(tls.message.plaintext_callers)),
    )
}
