//! A member's part in the Raft consensus: the raft thread, the apply thread, and the handle through which the rest of
//! the server proposes and reads.
//!
//! ```text
//!   handle ──inputs──> raft thread ──tasks──> apply thread ──> state, disk, waiting calls
//!                        ^    │                    │
//!           messages ────┘    └──> log, messages   └──progress──> raft thread
//! ```
//!
//! # Invariants
//! - Only the raft thread changes the log, or the apply thread while the raft thread waits for it.
//! - The apply thread never waits for the raft thread.
//! - Only the apply thread writes the state, and it holds the write lock for nothing that grows with the number of pairs.
//! - The log is compacted past a shredded round's last entry before the round's key is destroyed.

mod apply_thread;
mod backpressure;
pub(crate) mod clock;
mod handle;
mod index_cache;
mod log;
mod membership;
mod messages;
mod raft_thread;
mod ready_rounds;
mod recovery;
mod round_signals;
mod snapshots;
mod starting;
mod waiting;

use std::time::Duration;

pub use apply_thread::AppliedCounts;
use futures::{StreamExt as _, future::BoxFuture, stream::BoxStream};
pub use handle::{Consensus, Submission};
pub use log::LoggedChange;
pub use messages::ProposeError;
use raft::prelude::Message;
pub use raft_thread::{Counters, MemberProgress, RaftStatus, Role};
pub(crate) use ready_rounds::{Manifest, ReadyRound};
pub(crate) use round_signals::RoundChanges;
use silhouette_proto::v1::{FetchSnapshotRequest, FetchSnapshotResponse};
use slog::{Drain as _, Level, LevelFilter, Logger};
pub(crate) use snapshots::OutgoingSnapshot;
use tonic::Status;
use tracing_slog::TracingSlogDrain;

use crate::{
    ids::MemberId,
    transport::{Report, Roster, Transport},
};

/// The parts of a snapshot in the order of their arrival.
type SnapshotParts = BoxStream<'static, Result<FetchSnapshotResponse, Status>>;

/// The connections to peers.
trait Network: Send + Sync + 'static {
    /// Queues messages; never blocks.
    fn send(&self, messages: Vec<Message>);

    /// Sets the addresses of the peers.
    fn set_peers(&self, roster: Roster);

    /// Registers `report`, to be called whenever messages to a member were lost.
    fn on_unreachable(&self, report: Report);

    /// Registers `report`, to be called whenever a member's address refuses a connection.
    fn on_refused(&self, report: Report);

    /// Requests a snapshot that a leader has announced. The implementation fills in the sender.
    fn fetch_snapshot(
        &self,
        leader: MemberId,
        request: FetchSnapshotRequest,
    ) -> BoxFuture<'static, Result<SnapshotParts, Status>>;
}

impl Network for Transport {
    fn send(&self, messages: Vec<Message>) {
        Self::send(self, messages);
    }

    fn set_peers(&self, roster: Roster) {
        Self::set_peers(self, roster);
    }

    fn on_unreachable(&self, report: Report) {
        Self::on_unreachable(self, report);
    }

    fn on_refused(&self, report: Report) {
        Self::on_refused(self, report);
    }

    fn fetch_snapshot(
        &self,
        leader: MemberId,
        request: FetchSnapshotRequest,
    ) -> BoxFuture<'static, Result<SnapshotParts, Status>> {
        let peer = self.bulk(leader);
        Box::pin(async move {
            let mut peer = peer.ok_or_else(|| Status::unavailable(format!("no connection to member {leader}")))?;
            let request = FetchSnapshotRequest { header: Some(peer.header), ..request };
            Ok(peer.client.fetch_snapshot(request).await?.into_inner().boxed())
        })
    }
}

/// For a member that must not contact any other.
struct NoNetwork;

impl Network for NoNetwork {
    fn send(&self, _: Vec<Message>) {}

    fn set_peers(&self, _: Roster) {}

    fn on_unreachable(&self, _: Report) {}

    fn on_refused(&self, _: Report) {}

    fn fetch_snapshot(
        &self,
        _: MemberId,
        _: FetchSnapshotRequest,
    ) -> BoxFuture<'static, Result<SnapshotParts, Status>> {
        Box::pin(async { Err(Status::unavailable("this member contacts no other")) })
    }
}

/// Consensus settings of a member.
#[derive(Debug, Clone)]
pub struct RaftSettings {
    pub tick: Duration,
    /// Ticks without a leader before a voter campaigns (at random up to twice as many).
    pub election_ticks: usize,
    pub heartbeat_ticks: usize,
    /// Maximum bytes of entries per append message.
    pub append_bytes: u64,
    /// Maximum number of append messages in flight per member.
    pub in_flight_appends: usize,
    /// Maximum bytes of uncommitted entries; beyond them raft drops proposals.
    pub uncommitted_bytes: u64,
    /// Maximum bytes of bulk commands that are queued or uncommitted at any time. Lower than `uncommitted_bytes`, so
    /// that control commands always fit.
    pub bulk_bytes: usize,
    /// Maximum bytes of committed entries per batch for the apply thread.
    pub committed_bytes: u64,
    /// Maximum bytes of entries, received or proposed, between two syncs: one sync must finish well within an election
    /// timeout.
    pub stepped_bytes: usize,
    /// Maximum bytes of committed entries that wait to be applied; beyond them no more are received.
    pub unapplied_bytes: usize,
    /// The log is compacted once its applied part holds this many bytes ...
    pub compact_bytes: u64,
    /// ... or this many entries ...
    pub compact_entries: u64,
    /// ... and then keeps this many entries for members that lag slightly.
    pub keep_entries: u64,
    /// A learner can be promoted if it lags by at most this many entries.
    pub promote_lag: u64,
    /// Time without progress after which the transfer of a snapshot has failed.
    pub snapshot_idle: Duration,
    /// How long a leader may put off erasing pairs for a member that needs a snapshot. For others, it is `snapshot_idle`.
    pub snapshot_timeout: Duration,
    /// Time without a leader after which a read fails.
    pub read_timeout: Duration,
    /// Time for which the disk may keep a leader from applying any committed entry, before it hands over leadership.
    pub apply_lag: Duration,
    /// Maximum bytes of the key indexes of open rounds. A single index may exceed it.
    pub index_bytes: u64,
}

impl RaftSettings {
    /// Time without a message from the leader after which another may be elected.
    fn election_timeout(&self) -> Duration {
        self.tick * u32::try_from(self.election_ticks).unwrap_or(u32::MAX)
    }
}

impl Default for RaftSettings {
    fn default() -> Self {
        const MIB: u64 = 1 << 20;
        Self {
            tick: Duration::from_millis(100),
            election_ticks: 10,
            heartbeat_ticks: 2,
            append_bytes: MIB,
            in_flight_appends: 16,
            uncommitted_bytes: 32 * MIB,
            bulk_bytes: 24 << 20,
            committed_bytes: 8 * MIB,
            stepped_bytes: 4 << 20,
            unapplied_bytes: 32 << 20,
            compact_bytes: 64 * MIB,
            compact_entries: 20_000,
            keep_entries: 2_000,
            promote_lag: 100,
            snapshot_idle: Duration::from_secs(10),
            snapshot_timeout: Duration::from_mins(1),
            read_timeout: Duration::from_secs(5),
            apply_lag: Duration::from_secs(5),
            index_bytes: 256 * MIB,
        }
    }
}

/// Creates a logger for raft. It drops debug lines at every log level, because they contain whole messages and
/// therefore the data that users publish.
fn raft_logger() -> Logger {
    Logger::root(LevelFilter::new(TracingSlogDrain, Level::Info).ignore_res(), slog::o!())
}

#[cfg(test)]
pub(crate) mod tests;
