//! The handle of a running member: proposals, reads, membership changes and status.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    thread::JoinHandle,
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::{Mutex, RwLockReadGuard};
use raft::prelude::{Message, MessageType};
use silhouette_proto::v1::PeerHeader;
use tokio::sync::{Semaphore, oneshot, watch};
use tonic::Status;

use super::{
    AppliedCounts, ProposeError, RaftStatus, ReadyRound, RoundChanges,
    backpressure::ByteBudget,
    log::{ProposalIds, encode_command},
    messages::{Input, Inputs, Proposal, Shared, Urgency},
    snapshots::{OutgoingSnapshot, SnapshotId},
    waiting::Call,
};
use crate::{
    cache_misses::Misses,
    error::{ApiError, RoundName},
    ids::{ClusterId, ClusterTime, LogIndex, MemberId, RoundId, RoundUid, RunUid},
    state::{ChunkKey, Command, Entry, MembershipChange, Reply, RevokedEntries, State},
    storage::{Fault, StorageError, Store, fence::Fence},
    transport::Transport,
};

/// A command that has been submitted to the log.
#[must_use = "the outcome shows whether the command was applied"]
pub struct Submission(oneshot::Receiver<Result<Reply, ProposeError>>);

impl Submission {
    /// Waits until the command is applied here.
    pub async fn outcome(self) -> Result<Reply, ProposeError> {
        self.0.await.unwrap_or(Err(ProposeError::Stopped))
    }
}

/// Maximum bytes of entries in peers' messages that wait for the raft thread.
pub(super) const INBOUND_BYTES: usize = 16 << 20;

/// Election timeouts without a leader after which a member no longer expects one soon. An election takes up to two.
const LEADERLESS_TIMEOUTS: u32 = 3;

/// The handle of a running member. Cheap to clone.
#[derive(Clone)]
pub struct Consensus {
    pub(super) inner: Arc<HandleState>,
}

pub(super) struct HandleState {
    pub(super) shared: Arc<Shared>,
    pub(super) cluster: ClusterId,
    pub(super) transport: Transport,
    pub(super) inputs: Inputs,
    pub(super) ids: ProposalIds,
    pub(super) bulk: ByteBudget,
    pub(super) election_timeout: Duration,
    pub(super) inbound: Arc<Semaphore>,
    pub(super) upgrade_blockers: Mutex<Vec<MemberId>>,
    pub(super) threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Drop for HandleState {
    fn drop(&mut self) {
        // Ends the threads if `stop` was not called.
        self.inputs.send(Input::Stop).ok();
    }
}

impl Consensus {
    /// Proposes a command and waits until it is applied here. Only for leaders. A bulk command first waits for its
    /// share of the byte budget.
    pub async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        self.submit(command).await?.outcome().await
    }

    /// The first half of [`Consensus::propose`]: waits until the command is queued for the log, behind all that were
    /// submitted before. Calls that are polled concurrently may be queued in any order.
    pub async fn submit(&self, command: Command) -> Result<Submission, ProposeError> {
        self.wait_to_lead().await?;
        if self.state().awaits_upgrade() && !command.may_precede_upgrade() {
            return Err(ProposeError::UpgradePending { members: self.upgrade_blockers().lock().clone() });
        }
        if matches!(command, Command::StartRound { .. } | Command::AppendChunk { .. } | Command::Publish { .. })
            && self.check_disks(&self.state(), 1).is_err()
        {
            // A leader that has been replaced has outdated reports about the disks. Confirmations bring new ones.
            self.read_index().await?;
            self.check_disks(&self.state(), 1)?;
        }
        let permit = match &command {
            Command::AppendChunk { uid, worker, pairs, .. } | Command::Publish { uid, worker, pairs, .. } => {
                Some(self.inner.bulk.acquire((*uid, worker.clone()), pairs.len()).await)
            }
            _ => None,
        };
        let time = self.leader_time().ok_or_else(|| self.not_leader())?;
        let (secret_round, urgency) = (command.secret_round(), Urgency::of(&command));
        let shredded_round = if let Command::Shred { uid } = &command { Some(*uid) } else { None };
        let (reply, outcome) = oneshot::channel();
        let proposal = Proposal {
            id: self.inner.ids.next(),
            data: encode_command(&Entry { time, command }),
            secret_round,
            shredded_round,
            urgency,
            call: Call::new(reply, permit),
        };
        self.send(Input::Propose(proposal));
        Ok(Submission(outcome))
    }

    /// Proposes reports of this member, on the leader if that is another member, and waits until the leader has applied them.
    pub(crate) async fn report(&self, reports: &[Command]) -> Result<(), Status> {
        let leader = self.status().borrow().leader.ok_or(ApiError::NoLeader)?;
        if leader == self.member_id() {
            return Ok(self.propose_reports(reports.to_vec()).await?);
        }
        // A leader of 0.10 would ignore all but the first report of a call.
        let per_call = if self.state().marks_rounds() { usize::MAX } else { 1 };
        let calls = reports.chunks(per_call).map(|reports| self.transport().submit_reports(leader, reports));
        join_all(calls).await.into_iter().collect()
    }

    /// Proposes a member's reports together, and waits until they are applied here. One that is refused does not hold up the others.
    pub(crate) async fn propose_reports(&self, reports: Vec<Command>) -> Result<(), ApiError> {
        let outcomes = join_all(reports.into_iter().map(|report| self.propose(report))).await;
        let refusal = outcomes.into_iter().find_map(Result::err);
        refusal.map_or(Ok(()), |error| Err(ApiError::of_proposal(error, &self.state())))
    }

    /// Proposes a membership change and waits until it has taken full effect, including the end of a joint
    /// configuration. Returns the index of the new configuration. A leader that is to be removed first transfers
    /// leadership and returns `NotLeader`. A member can be replaced only if the leader has not heard from it for
    /// `replaced_silence`.
    pub async fn change_members(
        &self,
        change: MembershipChange,
        replaced_silence: Duration,
    ) -> Result<LogIndex, ProposeError> {
        self.wait_to_lead().await?;
        let mut applied = self.applied();
        let mut status = self.status();
        let (reply, outcome) = oneshot::channel();
        let call = Call::new(reply, None);
        self.send(Input::Change { id: self.inner.ids.next(), change, replaced_silence, call });
        outcome.await.unwrap_or(Err(ProposeError::Stopped))?;
        loop {
            applied.borrow_and_update();
            let leader = {
                let status = status.borrow_and_update();
                (!status.leads()).then_some(status.leader)
            };
            {
                let state = self.state();
                let configuration = state.configuration();
                if !configuration.raft.is_joint() {
                    return Ok(configuration.index);
                }
            }
            if let Some(leader) = leader {
                return Err(ProposeError::OutcomeUnknown { leader });
            }
            tokio::select! {
                changed = applied.changed() => changed.map_err(|_| ProposeError::Stopped)?,
                changed = status.changed() => changed.map_err(|_| ProposeError::Stopped)?,
            }
        }
    }

    /// Returns an index up to which the log has everything that any member had committed when the call began. The
    /// leader names it once a majority has confirmed that it still leads.
    pub(crate) async fn confirmed_commit(&self) -> Result<LogIndex, ProposeError> {
        self.check_not_stalled()?;
        let (call, answer) = oneshot::channel();
        self.send(Input::Read(call));
        answer.await.unwrap_or(Err(ProposeError::Stopped))
    }

    /// Waits until this member has applied everything that any member had committed when the call began.
    pub async fn read_index(&self) -> Result<LogIndex, ProposeError> {
        let index = self.confirmed_commit().await?;
        let mut applied = self.applied();
        let mut status = self.status();
        let failed = status.wait_for(|status| status.storage_fault.is_some());
        let index = tokio::select! {
            applied = applied.wait_for(|applied| *applied >= index) => {
                applied.map_err(|_| ProposeError::Stopped).map(|applied| *applied)
            }
            _ = failed => Err(ProposeError::StorageFailed),
            () = self.inner.shared.stopped.cancelled() => Err(ProposeError::Stopped),
        };
        index
    }

    /// Transfers leadership to a voter, by default the most up-to-date one, and waits until it leads.
    pub async fn transfer_leadership(&self, to: Option<MemberId>) -> Result<MemberId, ProposeError> {
        let (reply, outcome) = oneshot::channel();
        self.send(Input::Transfer(to, Box::new(|outcome| drop(reply.send(outcome)))));
        outcome.await.unwrap_or(Err(ProposeError::Stopped))
    }

    /// Returns the replicated state as applied here. Hold the lock only briefly, and never across an await.
    pub fn state(&self) -> RwLockReadGuard<'_, State> {
        self.inner.shared.state.read()
    }

    /// Same as [`Consensus::state`], but `None` if an entry is being applied or waits to be; for callers that must not
    /// block.
    pub(crate) fn state_if_free(&self) -> Option<RwLockReadGuard<'_, State>> {
        self.inner.shared.state.try_read()
    }

    /// Returns a Ready round, without waiting for the state's lock.
    pub(crate) fn ready_round(&self, name: &RoundName) -> Option<ReadyRound> {
        self.inner.shared.ready_rounds.get(name)
    }

    /// Returns the lists of a series, newest first, without waiting for the state's lock.
    pub(crate) fn lists_of_series(&self, series: &RoundId) -> Vec<ReadyRound> {
        self.inner.shared.ready_rounds.of_series(series)
    }

    /// Returns once this member has had no leader for so long that callers had better ask another node than wait here.
    pub(crate) async fn out_of_contact(&self) {
        let time_limit = LEADERLESS_TIMEOUTS * self.inner.election_timeout;
        let time_left = || {
            let status = self.inner.shared.status.borrow();
            if status.leader.is_some() {
                Some(self.inner.election_timeout)
            } else {
                time_limit.checked_sub(status.leader_silence())
            }
        };
        while let Some(pause) = time_left() {
            tokio::time::sleep(pause).await;
        }
    }

    /// Waits until a leader is known, but not for longer than an election takes.
    pub(crate) async fn wait_for_election(&self) {
        let mut status = self.status();
        // A member with an empty log is still joining. No election will give it a leader, and the caller may be the one
        // who has yet to add it.
        if status.borrow().last_index == LogIndex(0) {
            return;
        }
        let decided = status.wait_for(|status| status.leader.is_some() || status.storage_fault.is_some());
        tokio::time::timeout(self.inner.election_timeout, decided).await.ok();
    }

    /// Watches the highest applied index. A state that is read after a change is at least as new as the index.
    pub fn applied(&self) -> watch::Receiver<LogIndex> {
        self.inner.shared.applied.subscribe()
    }

    /// Returns the highest applied index.
    pub fn applied_index(&self) -> LogIndex {
        *self.inner.shared.applied.borrow()
    }

    /// Returns counts of what this member has applied since it started.
    pub fn applied_counts(&self) -> &AppliedCounts {
        &self.inner.shared.counts
    }

    /// Watches the status of this member.
    pub fn status(&self) -> watch::Receiver<RaftStatus> {
        self.inner.shared.status.subscribe()
    }

    /// Waits until the state, as it is now, would survive a power cut. Applied entries are not synced by themselves.
    pub(crate) async fn sync_state(&self) -> Result<(), StorageError> {
        // While entries are applied, the state is ahead of the database.
        let index = self.state().last_applied();
        self.applied().wait_for(|written| *written >= index).await.ok();
        let store = Arc::clone(self.store());
        let syncing = tokio::task::spawn_blocking(move || store.log().sync()).await;
        syncing.map_err(|error| StorageError::file("sync", "db")(error.into()))?
    }

    /// Watches the entries that change a round. A snapshot and a change of the members count for every round, and so does each
    /// entry on a fenced member.
    pub(crate) fn round_changes(&self, uid: RoundUid) -> RoundChanges {
        self.inner.shared.round_signals.subscribe(uid)
    }

    /// Like [`Consensus::round_changes`], for a run.
    pub(crate) fn run_changes(&self, uid: RunUid) -> watch::Receiver<()> {
        self.inner.shared.round_signals.subscribe_to_run(uid)
    }

    /// The revocations that this member has applied.
    pub(crate) fn revoked(&self) -> watch::Receiver<RevokedEntries> {
        self.inner.shared.revoked.subscribe()
    }

    /// Changes whenever the key of a round has been destroyed on this member.
    pub fn keys_destroyed(&self) -> watch::Receiver<u64> {
        self.inner.shared.keys_destroyed.subscribe()
    }

    /// Returns the cluster time that a proposal would get now; `None` unless this member leads and has applied an entry
    /// of its own term.
    pub fn leader_time(&self) -> Option<ClusterTime> {
        self.inner.shared.clock.now()
    }

    /// The members that keep this one, while it leads, from raising the cluster's version.
    pub(crate) fn upgrade_blockers(&self) -> &Mutex<Vec<MemberId>> {
        &self.inner.upgrade_blockers
    }

    /// Whether a snapshot is being written, whose rounds are not in the state yet.
    pub(crate) fn is_installing(&self) -> bool {
        self.inner.shared.installing.load(Ordering::SeqCst)
    }

    pub fn member_id(&self) -> MemberId {
        self.inner.shared.member
    }

    pub fn cluster_id(&self) -> &ClusterId {
        &self.inner.cluster
    }

    pub fn store(&self) -> &Arc<Store> {
        &self.inner.shared.store
    }

    /// Returns the connections to the member's peers.
    pub fn transport(&self) -> &Transport {
        &self.inner.transport
    }

    /// Reads and decrypts chunks, in the order of `keys`. Blocks.
    pub fn chunks(&self, keys: Vec<ChunkKey>) -> impl Iterator<Item = Result<(ChunkKey, Bytes), StorageError>> + Send {
        self.store().chunks(keys)
    }

    /// Whether this member still has the key of a round, so that its secrets can be read.
    pub fn has_round_key(&self, uid: RoundUid) -> bool {
        self.store().has_round_key(uid)
    }

    /// Returns why this member is fenced, if it is.
    pub fn fence(&self) -> Option<&Fence> {
        self.store().fence()
    }

    /// Fences this member, unless it is the only voter. A leader hands over leadership at the next tick.
    pub(crate) fn raise_fence(&self, fence: Fence) {
        let alone = is_only_voter(&self.state(), self.member_id());
        fence_unless_alone(self.store(), alone, fence);
    }

    /// Whether the pairs of a sealing could not be read because they are permanently damaged.
    pub(crate) fn has_lost_pairs(&self, uid: RoundUid, reseal: u32, error: &StorageError) -> bool {
        // The order of these checks matters: if a snapshot was installed since the failure, the state already shows it.
        // (When a round ends, the state changes before its chunks are deleted; when a snapshot is installed, chunks
        // change before the state does.)
        error.is_damage() && !self.is_installing() && needs_pairs(&self.state(), uid, reseal)
    }

    /// Passes a peer's raft messages to the raft thread. Waits while too many bytes of messages are queued, or too many
    /// committed entries wait to be applied, which slows down the sender's stream. Drops `MsgPropose` and messages for
    /// other members.
    pub(crate) async fn receive(&self, mut messages: Vec<Message>) {
        let member = self.member_id().0;
        // Raft would append proposals that a follower forwards, but only calls on this member may propose.
        messages.retain(|message| message.to == member && message.msg_type() != MessageType::MsgPropose);
        // The context of a read also travels as an entry, but must stay in order with heartbeats and votes, which never
        // wait.
        let appends = messages.iter().filter(|message| message.msg_type() == MessageType::MsgAppend);
        let entries = appends.flat_map(|message| &message.entries);
        let bytes = entries.map(|entry| entry.data.len()).sum::<usize>().min(INBOUND_BYTES);
        let permit = match u32::try_from(bytes) {
            Ok(0) | Err(_) => None,
            Ok(bytes) => {
                let shared = &self.inner.shared;
                tokio::select! {
                    () = shared.backlog.room() => {}
                    () = shared.stopped.cancelled() => return,
                }
                Arc::clone(&self.inner.inbound).acquire_many_owned(bytes).await.ok()
            }
        };
        if !messages.is_empty() {
            self.send(Input::Messages(messages, permit));
        }
    }

    /// Returns a snapshot that this leader has announced and still has, by index and id; `None` if the member is
    /// fenced.
    pub(crate) fn outgoing_snapshot(&self, index: LogIndex, id: SnapshotId) -> Option<Arc<OutgoingSnapshot>> {
        if self.fence().is_some() {
            return None;
        }
        self.inner.shared.snapshots.get(&id).filter(|snapshot| snapshot.metadata.index == index.0)
    }

    /// Withdraws a snapshot that cannot be sent completely. Another one will soon be announced to `member`.
    pub(crate) fn give_up_snapshot(&self, snapshot: &OutgoingSnapshot, member: MemberId) {
        self.inner.shared.snapshots.withdraw(&snapshot.id);
        self.send(Input::Unreachable(member));
    }

    /// Compacts the applied log now, except for the configured number of last entries.
    pub async fn compact_log(&self) {
        let (done, finished) = oneshot::channel();
        self.send(Input::Compact(done));
        // The raft thread drops the sender if it stops.
        finished.await.ok();
    }

    /// Whether a request comes from a cluster that this member knows to be given up.
    pub(crate) fn is_from_given_up_cluster(&self, header: &PeerHeader) -> bool {
        // The identity is locked while it is written, and the heartbeats of a running member must not wait for that.
        let is_ordinary =
            header.cluster_id == self.cluster_id().as_str() && self.status().borrow().storage_fault.is_none();
        !is_ordinary && {
            let identity = self.store().identity();
            *header.to_instance == identity.instance().0 && identity.is_given_up(&header.cluster_id)
        }
    }

    /// Stops serving and writing, as after a failed write. The first fault stays.
    pub(crate) fn stop_serving(&self, fault: Fault) {
        self.send(Input::Fault(fault));
    }

    /// Stops the threads, fails pending calls, and flushes the database.
    pub async fn stop(self) {
        self.send(Input::Stop);
        let threads = std::mem::take(&mut *self.inner.threads.lock());
        let store = Arc::clone(self.store());
        let stopped = tokio::task::spawn_blocking(move || {
            for thread in threads {
                // A thread that panicked has already logged the reason.
                thread.join().ok();
            }
            // This is the last moment at which the keys are in memory.
            store.repair_files(|_| ());
            store.flush()
        });
        match stopped.await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "could not flush the database; the next start replays its log"),
            Err(error) => tracing::warn!(%error, "could not wait for the member's threads to end"),
        }
    }

    /// Sends an input to the raft thread. If the thread has ended, the caller notices because its reply channel is
    /// dropped.
    fn send(&self, input: Input) {
        self.inner.inputs.send(input).ok();
    }

    /// Waits until this member may propose, if it is the leader: a new leader must first apply an entry of its own
    /// term.
    async fn wait_to_lead(&self) -> Result<(), ProposeError> {
        self.check_not_stalled()?;
        let mut status = self.status();
        let settled = status.wait_for(|status| !status.leads() || self.leader_time().is_some()).await;
        let (leads, fault) = settled
            .map(|status| (status.leads(), status.storage_fault.is_some()))
            .map_err(|_| ProposeError::Stopped)?;
        match (leads, fault) {
            (_, true) => Err(ProposeError::StorageFailed),
            (true, false) => Ok(()),
            (false, false) => Err(self.not_leader()),
        }
    }

    /// Refuses calls at a leader whose raft thread has hung for an election timeout, as it does while a sync hangs. The
    /// other members are electing a successor by then, and a call would wait here for as long as the disk does.
    fn check_not_stalled(&self) -> Result<(), ProposeError> {
        let status = self.inner.shared.status.borrow();
        let leads_others = status.leads() && !status.progress.is_empty();
        if leads_others && status.ticked.elapsed() > self.inner.election_timeout {
            return Err(ProposeError::NoLeader);
        }
        Ok(())
    }

    /// Refuses more data, unless the disks of a majority of voters can take this many bytes before they are nearly full. The
    /// remaining space is reserved for deleting rounds.
    pub(crate) fn check_disks(&self, state: &State, bytes: u64) -> Result<(), ProposeError> {
        let own = self.store().spare_bytes().load(Ordering::Relaxed);
        let has_room =
            |voter| bytes <= if voter == self.member_id() { own } else { self.transport().spare_disk_bytes(voter) };
        let raft = &state.configuration().raft;
        if raft.has_majority(has_room) {
            return Ok(());
        }
        let voters = raft.voters.union(&raft.outgoing_voters).copied();
        Err(ProposeError::DiskFull { members: voters.filter(|voter| !has_room(*voter)).collect() })
    }

    /// How often an evicted key index had to be built again.
    pub(crate) fn index_misses(&self) -> Misses {
        self.inner.shared.index_misses.get()
    }

    fn not_leader(&self) -> ProposeError {
        let status = self.inner.shared.status.borrow();
        match status.leader.filter(|leader| *leader != self.inner.shared.member) {
            Some(leader) => ProposeError::NotLeader { leader: Some(leader) },
            None => ProposeError::NoLeader,
        }
    }
}

/// Fences a member, unless it is the only voter: then no other member has the pairs or could replace it. In that case
/// the damaged round fails; everything else that the member has was checked against digests.
pub(super) fn fence_unless_alone(store: &Store, alone: bool, fence: Fence) {
    if alone {
        tracing::error!(%fence, "the only voter has damaged pairs; their round will fail");
    } else {
        store.raise_fence(fence);
    }
}

/// Whether `member` is the only voter.
pub(super) fn is_only_voter(state: &State, member: MemberId) -> bool {
    state.configuration().raft.voters == BTreeSet::from([member])
}

/// Whether the pairs are still needed for this sealing of the round: it is current and they are not shredded.
fn needs_pairs(state: &State, uid: RoundUid, reseal: u32) -> bool {
    state.live_round(uid).is_some_and(|round| round.reseal() == reseal && round.encoding_plan().is_some())
}
