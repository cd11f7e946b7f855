//! Messages and state that the handle, the raft thread and the apply thread share.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::AtomicBool,
        mpsc::{Receiver, Sender, SyncSender},
    },
    time::Duration,
};

use parking_lot::RwLock;
use raft::prelude::{ConfState, Entry, HardState, Message, SnapshotMetadata};
use tokio::sync::{OwnedSemaphorePermit, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::{
    AppliedCounts, RaftStatus,
    backpressure::Backlog,
    clock::LeaderClock,
    ready_rounds::ReadyRounds,
    round_signals::RoundSignals,
    snapshots::{FetchedSnapshot, Snapshots},
    waiting::{Call, PendingCalls, ReadCall},
};
use crate::{
    cache_misses::MissCounter,
    error::ApiError,
    ids::{LogIndex, MemberId, ProposalId, RoundUid},
    state::{ChunkKey, Command, MembershipChange, Rejection, RevokedEntries, State},
    storage::Fault,
    storage::{StorageError, Store},
};

/// State that the handle and both threads share.
pub(super) struct Shared {
    pub(super) member: MemberId,
    pub(super) store: Arc<Store>,
    pub(super) state: RwLock<State>,
    pub(super) ready_rounds: ReadyRounds,
    pub(super) pending: PendingCalls,
    pub(super) backlog: Backlog,
    pub(super) clock: LeaderClock,
    pub(super) snapshots: Arc<Snapshots>,
    pub(super) applied: watch::Sender<LogIndex>,
    pub(super) counts: AppliedCounts,
    pub(super) status: watch::Sender<RaftStatus>,
    pub(super) round_signals: RoundSignals,
    pub(super) revoked: watch::Sender<RevokedEntries>,
    pub(super) keys_destroyed: watch::Sender<u64>,
    /// Set while a snapshot replaces the state. Until then, the state on disk differs from the state in memory.
    pub(super) installing: AtomicBool,
    /// Set while the apply thread works on key indexes, which takes seconds in a large round.
    pub(super) indexing: AtomicBool,
    /// How often an evicted key index had to be built again.
    pub(super) index_misses: MissCounter,
    /// Cancelled once the raft thread has ended: nothing more will be applied.
    pub(super) stopped: CancellationToken,
}

/// Called with the new leader once leadership has been transferred.
pub(super) type TransferCall = Box<dyn FnOnce(Result<MemberId, ProposeError>) + Send>;

/// A command on its way into the log.
pub(super) struct Proposal {
    pub(super) id: ProposalId,
    pub(super) data: Vec<u8>,
    /// The round whose key encrypts the command.
    pub(super) secret_round: Option<RoundUid>,
    /// The round that the command shreds.
    pub(super) shredded_round: Option<RoundUid>,
    pub(super) urgency: Urgency,
    pub(super) call: Call,
}

/// Whether a client waits for a command.
#[derive(Debug, Clone, Copy)]
pub(super) enum Urgency {
    Now,
    Later,
    /// Only for the report that completes a majority for this sealing.
    Report {
        uid: RoundUid,
        reseal: u32,
    },
}

impl Urgency {
    pub(super) const fn of(command: &Command) -> Self {
        match *command {
            Command::ReportEncoding { uid, reseal, .. } => Self::Report { uid, reseal },
            Command::ReportHeld { .. } | Command::ReportDestroyed { .. } => Self::Later,
            _ => Self::Now,
        }
    }
}

/// Input of the raft thread.
pub(super) enum Input {
    /// Messages from a peer, and the permit for their bytes until they have been stepped.
    Messages(Vec<Message>, Option<OwnedSemaphorePermit>),
    Propose(Proposal),
    /// A membership change to propose.
    Change {
        id: ProposalId,
        change: MembershipChange,
        /// Minimum time for which the leader must not have heard from a member that is replaced.
        replaced_silence: Duration,
        call: Call,
    },
    /// A read that needs its read index.
    Read(ReadCall),
    /// A request to transfer leadership.
    Transfer(Option<MemberId>, TransferCall),
    /// The apply thread has made progress.
    Applied(Progress),
    /// Messages to a member were lost.
    Unreachable(MemberId),
    /// A member's address has refused a connection, so its process is gone.
    Gone(MemberId),
    /// An attempt to fetch a snapshot has ended, successfully or not; these chunks are now on disk.
    Fetched(Option<FetchedSnapshot>, BTreeSet<ChunkKey>),
    /// A request to compact the log now.
    Compact(oneshot::Sender<()>),
    /// The apply thread failed.
    Fault(Fault),
    Stop,
}

/// Progress of the apply thread.
pub(super) struct Progress {
    /// All entries up to this index have been applied.
    pub(super) index: LogIndex,
    /// Rounds that were shredded on the way. Their entries must leave the log before their keys are destroyed.
    pub(super) shredded: Vec<RoundUid>,
    /// Number of calls whose entries were applied.
    pub(super) answered_calls: u64,
    /// Number of calls whose log index went to another entry.
    pub(super) failed_calls: u64,
}

/// A committed entry and, if it changes the configuration, the resulting configuration.
pub(super) struct CommittedEntry {
    pub(super) entry: Entry,
    pub(super) configuration: Option<ConfState>,
}

/// Task of the apply thread.
pub(super) enum Task {
    Apply(Vec<CommittedEntry>),
    /// Replace the state and the log with a snapshot; the raft thread waits until this is done.
    Install {
        state: Box<State>,
        metadata: SnapshotMetadata,
        hard_state: Option<HardState>,
        done: SyncSender<Result<(), StorageError>>,
    },
    /// Prepare a snapshot for other members.
    Prepare,
    /// Destroy these keys; the log no longer has entries that they encrypt.
    Destroy(Vec<RoundUid>),
    Stop,
}

/// Sends inputs to the raft thread.
pub(super) type Inputs = Sender<Input>;

/// Sends tasks to the apply thread.
pub(super) type Tasks = Sender<Task>;

/// Receives the tasks of the apply thread.
pub(super) type TaskQueue = Receiver<Task>;

/// Why a proposal, a membership change or a read index failed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum ProposeError {
    /// This member is not the leader. Nothing was proposed.
    #[error("this member is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<MemberId>,
    },
    /// There is no leader, or leadership is being transferred. Nothing was proposed.
    #[error("there is no known leader")]
    NoLeader,
    /// Leadership was lost, or this member stopped, while the proposal was pending. It may or may not be applied; the
    /// caller should repeat it.
    #[error("leadership was lost before the outcome was known")]
    OutcomeUnknown {
        /// The new leader, if known.
        leader: Option<MemberId>,
    },
    /// The command was applied but rejected, and changed nothing.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The storage of this member has failed and it has stopped serving. Nothing was proposed.
    #[error("the storage of this member has failed")]
    StorageFailed,
    /// The disks of most voters are nearly full, and the command would add data. Nothing was proposed.
    #[error("the disks of most voters are nearly full")]
    DiskFull {
        /// Voters whose disks are nearly full.
        members: Vec<MemberId>,
    },
    /// The cluster's version has yet to be raised. Nothing was proposed.
    #[error("the cluster's version has yet to be raised")]
    UpgradePending {
        /// The members that hold that up.
        members: Vec<MemberId>,
    },
    /// This member is shutting down. Nothing was proposed.
    #[error("this member is shutting down")]
    Stopped,
    /// The membership has changed since the caller read it.
    #[error("the configuration changed at index {index}")]
    ConfigurationChanged {
        /// Log index of the last change.
        index: LogIndex,
    },
    /// Another membership change is in progress.
    #[error("another membership change has been in progress since index {index}")]
    ChangeInFlight {
        /// Log index of the last applied change.
        index: LogIndex,
    },
    /// The membership change would endanger the cluster.
    #[error("the membership change is unsafe: {why}")]
    ChangeUnsafe { why: String },
    /// The leader has recently heard from a member that is to be replaced.
    #[error("member {member} was last heard from {} ms ago", silence.as_millis())]
    MemberActive {
        member: MemberId,
        /// Time since the leader last heard from it.
        silence: Duration,
    },
    /// A member lags too far behind, or does not respond.
    #[error("member {member} has not caught up")]
    NotCaughtUp { member: MemberId },
    /// Leadership was to be transferred to a member that is not another voter.
    #[error("member {member} is not another voter")]
    NotAnotherVoter { member: MemberId },
    /// Too many proposals are not yet committed. Nothing was proposed.
    #[error("too many proposals are pending")]
    Busy,
}

impl ApiError {
    /// Converts the error of a proposal or read for the caller, with the leader's address from `state`.
    pub fn of_proposal(error: ProposeError, state: &State) -> Self {
        Self::of_proposal_where(error, |member| state.client_address(member))
    }

    /// Same as `of_proposal`, with a function that returns the addresses of members.
    pub(crate) fn of_proposal_where(error: ProposeError, client_address: impl Fn(MemberId) -> Option<String>) -> Self {
        let address = |leader: Option<MemberId>| leader.and_then(&client_address);
        match error {
            ProposeError::NotLeader { leader: None } | ProposeError::NoLeader => Self::NoLeader,
            ProposeError::NotLeader { leader } => Self::NotLeader { leader: address(leader) },
            ProposeError::OutcomeUnknown { leader } => Self::OutcomeUnknown { leader: address(leader) },
            ProposeError::Rejected(rejection) => rejection.into(),
            ProposeError::DiskFull { members } => Self::DiskFull { members },
            ProposeError::UpgradePending { members } => Self::UpgradePending { members },
            ProposeError::StorageFailed => Self::StorageFailed,
            ProposeError::Stopped => Self::Draining,
            ProposeError::ConfigurationChanged { index } => Self::ConfigurationChanged { index },
            ProposeError::ChangeInFlight { index } => Self::ChangeInFlight { index },
            ProposeError::ChangeUnsafe { why } => Rejection::ChangeUnsafe { why }.into(),
            ProposeError::MemberActive { member, silence } => Self::MemberActive { member, silence },
            ProposeError::NotCaughtUp { member } => Rejection::NotCaughtUp { member }.into(),
            ProposeError::NotAnotherVoter { member } => Self::NotAnotherVoter { member },
            ProposeError::Busy => Self::Busy,
        }
    }
}

impl From<StorageError> for ApiError {
    fn from(error: StorageError) -> Self {
        tracing::error!(%error, "storage failed");
        Self::StorageFailed
    }
}
