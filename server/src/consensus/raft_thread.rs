//! The raft thread: ticks raft's clock, steps messages, proposes entries, and carries out what raft returns as ready.

mod early_election;
mod holding_back;
mod leading;
mod ready;
mod split_history;
mod status;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use early_election::{EarlyElection, Suspicion};
use holding_back::HeldBack;
use leading::PeerLiveness;
use parking_lot::Mutex;
use raft::{
    INVALID_ID, RawNode, StateRole,
    prelude::{ConfState, Message, MessageType},
};
pub use status::{Counters, MemberProgress, RaftStatus, Role};
use tokio::runtime;

use super::{
    Network, ProposeError, RaftSettings, log,
    log::RaftStorage,
    messages::{Input, Inputs, Progress, Shared, Task, Tasks, TransferCall},
    snapshots::FetchedSnapshot,
    waiting::Reads,
};
use crate::{
    ids::{LogIndex, MemberId, RoundUid, Term},
    state::ChunkKey,
    storage::Fault,
    storage::{RaftLog, StorageError},
};

/// Maximum number of missed ticks to catch up on after a stall. With more, a stalled member would campaign immediately.
const MAX_CATCH_UP_TICKS: u32 = 2;

/// Maximum number of inputs per ready, so that proposals share a sync and none waits long.
const MAX_INPUTS_PER_READY: usize = 256;

/// Election timeouts without a leader after which a fenced member campaigns. By then a sound voter would have won, unless
/// it lacks entries that only the fenced member can send it.
const FENCED_ELECTION_TIMEOUTS: u32 = 10;

pub(super) struct RaftThread {
    pub(super) shared: Arc<Shared>,
    pub(super) settings: RaftSettings,
    pub(super) node: RawNode<RaftStorage>,
    pub(super) log: Arc<RaftLog>,
    pub(super) network: Arc<dyn Network>,
    pub(super) inputs: Inputs,
    pub(super) tasks: Tasks,
    pub(super) runtime: runtime::Handle,
    pub(super) conf_state: ConfState,
    pub(super) reads: Reads,
    pub(super) fault: Arc<Mutex<Option<Fault>>>,
    pub(super) counters: Counters,
    pub(super) replica: ReplicaState,
    pub(super) leader_state: LeaderState,
}

/// What a member keeps track of in any role.
#[derive(Default)]
pub(super) struct ReplicaState {
    leader: u64,
    leader_heard: Option<Instant>,
    /// When this member last heard from each other member of the configuration.
    heard: BTreeMap<u64, Instant>,
    /// Whether a snapshot is being fetched.
    fetching: bool,
    /// The latest snapshot that a leader announced in the meantime.
    deferred_announcement: Option<Message>,
    /// The fetched snapshot whose announcement is being stepped.
    fetched_snapshot: Option<FetchedSnapshot>,
    /// Chunks on disk after an attempt to fetch a snapshot; `None` if there are only those of the state.
    on_disk: Option<BTreeSet<ChunkKey>>,
    /// When leadership was lost, as long as calls from that time still wait. They wait for one election timeout, since
    /// the next leader may still commit their proposals.
    leadership_lost: Option<Instant>,
    shredded: ShreddedRounds,
    held_back: HeldBack,
    suspicion: Option<Suspicion>,
    early_election: Option<EarlyElection>,
    /// The term of the last append that was dropped because it contradicts a committed entry.
    contradicted_in: Option<u64>,
}

/// Rounds that are shredded, but whose entries and keys still exist here.
#[derive(Default)]
struct ShreddedRounds {
    rounds: Vec<RoundUid>,
    /// Index of their last log entry; 0 if there is none.
    last: LogIndex,
    /// When the first of them was added.
    since: Option<Instant>,
    /// Whether a snapshot has been sent since then. Its receiver needs time to install it, and to fetch the entries that follow it.
    has_sent_snapshot: bool,
}

/// What a leader keeps track of; empty on other members.
#[derive(Default)]
pub(super) struct LeaderState {
    term: Option<Term>,
    /// How long each other member has been silent.
    liveness: PeerLiveness,
    /// The index of each proposal that is not committed yet, and when it was made.
    uncommitted: VecDeque<(u64, Instant)>,
    /// Rounds whose shredding was proposed. No entry that their keys encrypt may follow.
    shredding: BTreeSet<RoundUid>,
    /// Members to which a snapshot was announced, and when.
    sending: BTreeMap<u64, Instant>,
    /// Members whose answer to a heartbeat has led to a probe since the last tick.
    probed: BTreeSet<u64>,
    transfer: Option<Transfer>,
    /// Whether the member is fenced and has tried to transfer leadership.
    handing_over: bool,
    /// How long committed entries have been waiting for an apply thread that makes no progress.
    apply_stall: Duration,
}

struct Transfer {
    to: MemberId,
    deadline: Instant,
    call: TransferCall,
}

/// Why the thread stopped.
enum StopReason {
    Stopped,
    Failed(Fault),
}

impl From<StorageError> for StopReason {
    fn from(error: StorageError) -> Self {
        Self::Failed(Fault::from(&error))
    }
}

impl From<raft::Error> for StopReason {
    fn from(error: raft::Error) -> Self {
        let of_storage = match &error {
            raft::Error::Store(raft::StorageError::Other(cause)) => cause.downcast_ref::<StorageError>(),
            _ => None,
        };
        Self::Failed(of_storage.map_or_else(|| Fault::other(error.to_string()), Fault::from))
    }
}

impl RaftThread {
    /// Runs until it is told to stop. After a failure it refuses all requests and publishes the reason.
    pub(super) fn run(mut self, inputs: &Receiver<Input>) {
        let result = catch_unwind(AssertUnwindSafe(|| self.work(inputs)));
        let end = result.unwrap_or_else(|_| {
            // Raft panics if its storage cannot be read; the storage has recorded the reason.
            let fault = self.fault.lock().take();
            StopReason::Failed(fault.unwrap_or_else(|| Fault::other("internal error: raft panicked")))
        });
        // Their callers learn that this member has stopped.
        self.replica.held_back = HeldBack::default();
        if let StopReason::Failed(fault) = end {
            tracing::error!(%fault, "this member stops serving");
            self.refuse_everything(fault, inputs);
        }
        self.shared.clock.stop();
        // The entries are in this member's log, and may be in those of others.
        self.shared.pending.fail_all(&ProposeError::OutcomeUnknown { leader: None });
        self.reads.fail_all(&ProposeError::Stopped);
        self.shared.status.send_modify(|status| (status.role, status.leader) = (Role::Follower, None));
        self.shared.stopped.cancel();
        self.tasks.send(Task::Stop).ok();
    }

    fn work(&mut self, inputs: &Receiver<Input>) -> StopReason {
        match self.run_loop(inputs) {
            Ok(never) => match never {},
            Err(end) => end,
        }
    }

    fn run_loop(&mut self, inputs: &Receiver<Input>) -> Result<std::convert::Infallible, StopReason> {
        if let Some(fault) = self.shared.status.borrow().storage_fault.clone() {
            return Err(StopReason::Failed(fault));
        }
        let mut ticked = Instant::now();
        let alone = self.conf_state.voters == [self.shared.member.0] && self.conf_state.voters_outgoing.is_empty();
        if alone && !self.is_fenced() {
            // No other member can lead.
            self.node.campaign()?;
        }
        loop {
            let next_tick = ticked + self.settings.tick;
            self.take_inputs(inputs, self.replica.early_election.map_or(next_tick, |it| it.next_turn.min(next_tick)))?;
            self.tick(&mut ticked);
            self.propose_if_due();
            self.campaign_early()?;
            self.destroy_shredded()?;
            self.request_read_indices();
            // Handling one ready may produce another: for example, the only voter commits what it has just synced.
            while self.node.has_ready() {
                self.handle_ready()?;
                self.follow_leadership();
            }
            self.replica.fetched_snapshot = None;
            self.step_deferred_announcement();
            self.publish();
        }
    }

    /// Waits for an input until the next timer, then takes all others that have arrived, as long as they fit into one
    /// sync.
    fn take_inputs(&mut self, inputs: &Receiver<Input>, next_timer: Instant) -> Result<(), StopReason> {
        let first = match inputs.recv_timeout(next_timer.saturating_duration_since(Instant::now())) {
            Ok(input) => input,
            Err(RecvTimeoutError::Timeout) => return Ok(()),
            Err(RecvTimeoutError::Disconnected) => return Err(StopReason::Stopped),
        };
        let mut stepped = self.handle(first)?;
        for _ in 1..MAX_INPUTS_PER_READY {
            if stepped >= self.settings.stepped_bytes {
                break;
            }
            let Ok(input) = inputs.try_recv() else { break };
            stepped += self.handle(input)?;
        }
        Ok(())
    }

    /// Handles an input; returns the size of the entries in it, in bytes.
    fn handle(&mut self, input: Input) -> Result<usize, StopReason> {
        match input {
            Input::Messages(messages, permit) => {
                let mut bytes = 0;
                for message in messages {
                    self.check_log_is_whole(&message)?;
                    if self.fits_history(&message)? {
                        bytes += self.step(message);
                    }
                }
                drop(permit);
                return Ok(bytes);
            }
            Input::Propose(proposal) => {
                let bytes = proposal.data.len();
                self.hold_back(proposal);
                return Ok(bytes);
            }
            Input::Change { id, change, replaced_silence, call } => {
                self.propose_change(id, change, replaced_silence, call);
            }
            Input::Read(call) => self.reads.add(call),
            Input::Transfer(to, call) => self.transfer(to, call),
            Input::Applied(progress) => self.handle_progress(progress)?,
            Input::Unreachable(member) => self.unreachable(member),
            Input::Gone(member) => self.member_is_gone(member),
            Input::Fetched(fetched, on_disk) => self.finish_fetch(fetched, on_disk),
            Input::Compact(done) => {
                let applied = LogIndex(self.node.raft.raft_log.applied);
                log::compact(&self.log, applied, self.shared.snapshots.oldest(), &self.settings)?;
                done.send(()).ok();
            }
            Input::Fault(fault) => return Err(StopReason::Failed(fault)),
            Input::Stop => return Err(StopReason::Stopped),
        }
        Ok(0)
    }

    /// A heartbeat commits only entries that this member has confirmed to its sender. If the log ends before them, the
    /// disk has lost synced writes, and the watermark with them.
    fn check_log_is_whole(&self, message: &Message) -> Result<(), StorageError> {
        let raft = &self.node.raft;
        let is_heartbeat = message.msg_type() == MessageType::MsgHeartbeat && message.term >= raft.term;
        if is_heartbeat && message.commit > raft.raft_log.last_index() {
            return Err(self.log.record_loss(LogIndex(message.commit), Term(message.term)));
        }
        Ok(())
    }

    /// Steps a message from a peer; returns the size of its entries, in bytes.
    fn step(&mut self, message: Message) -> usize {
        self.counters.messages_received += 1;
        if self.node.raft.prs().get(message.from).is_some() {
            self.replica.heard.insert(message.from, Instant::now());
            self.leader_state.liveness.hear(message.from);
        }
        let kind = message.msg_type();
        if kind == MessageType::MsgTimeoutNow && self.is_fenced() {
            tracing::info!(from = message.from, "refused to take over leadership: this member is fenced");
            return 0;
        }
        if kind == MessageType::MsgRequestPreVote && !self.break_tie(&message) {
            return 0;
        }
        if kind == MessageType::MsgHeartbeatResponse && self.would_repeat_probe(message.from) {
            return 0;
        }
        if kind == MessageType::MsgSnapshot && self.needs_fetch(&message) {
            self.fetch(message);
            return 0;
        }
        let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
        let (from, term) = (message.from, message.term);
        if let Err(error) = self.node.step(message) {
            // The message is late or from a former member. It can be dropped: raft tolerates lost messages.
            tracing::debug!(%error, from, "raft ignored a message");
        }
        let of_leader = matches!(kind, MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot);
        if of_leader && term == self.node.raft.term && from == self.node.raft.leader_id {
            self.replica.leader_heard = Some(Instant::now());
        }
        bytes
    }

    fn tick(&mut self, ticked: &mut Instant) {
        let now = Instant::now();
        let passed = now.saturating_duration_since(*ticked).as_nanos() / self.settings.tick.as_nanos().max(1);
        let passed = u32::try_from(passed).unwrap_or(u32::MAX);
        if passed == 0 {
            return;
        }
        let ticks = passed.min(MAX_CATCH_UP_TICKS);
        self.counters.ticks_dropped += u64::from(passed - ticks);
        *ticked = if passed == ticks { *ticked + self.settings.tick * passed } else { now };
        self.shared.clock.tick(now);
        for _ in 0..ticks {
            self.tick_raft();
            self.tick_liveness();
        }
        if self.node.raft.state == StateRole::Leader {
            self.replica.leader_heard = Some(now);
        }
        self.reads.expire(now);
        self.tick_held_back();
        self.tick_leading(now);
        if self.replica.leadership_lost.is_some_and(|lost| now >= lost + self.settings.election_timeout()) {
            self.replica.leadership_lost = None;
            let error = ProposeError::OutcomeUnknown { leader: self.other_leader() };
            self.counters.proposals_failed += self.shared.pending.fail_all(&error);
        }
    }

    fn request_read_indices(&mut self) {
        let committed = LogIndex(self.node.raft.raft_log.committed);
        for context in self.reads.due(Instant::now(), committed) {
            self.node.read_index(context);
        }
    }

    /// Handles progress of the apply thread.
    fn handle_progress(&mut self, progress: Progress) -> Result<(), StopReason> {
        let Progress { index, shredded, answered_calls, failed_calls } = progress;
        self.leader_state.apply_stall = Duration::ZERO;
        self.counters.proposals_applied += answered_calls;
        self.counters.proposals_failed += failed_calls;
        // A snapshot may have been installed in the meantime.
        if index.0 > self.node.raft.raft_log.applied {
            self.node.advance_apply_to(index.0);
        }
        self.start_clock();
        self.leave_joint();
        self.shred(shredded);
        log::compact_if_grown(&self.log, index, self.shared.snapshots.oldest(), &self.settings)?;
        Ok(())
    }

    fn shred(&mut self, rounds: Vec<RoundUid>) {
        if rounds.is_empty() {
            return;
        }
        let in_log = self.log.rounds();
        let last = rounds.iter().filter_map(|uid| in_log.get(uid)).max().copied().unwrap_or_default();
        let shredded = &mut self.replica.shredded;
        shredded.rounds.extend(rounds);
        shredded.last = shredded.last.max(last);
        shredded.since.get_or_insert_with(Instant::now);
    }

    /// Removes the entries of shredded rounds from the log, and then has their keys destroyed. A leader briefly waits
    /// for members that would otherwise need a snapshot, or a newer one than they are fetching. Without the wait, such
    /// members would never catch up while rounds end in quick succession.
    fn destroy_shredded(&mut self) -> Result<(), StopReason> {
        let ShreddedRounds { last, since: Some(since), .. } = self.replica.shredded else { return Ok(()) };
        self.replica.shredded.has_sent_snapshot |= self.shared.snapshots.is_being_sent();
        let RaftSettings { snapshot_idle, snapshot_timeout, .. } = self.settings;
        let timeout = if self.replica.shredded.has_sent_snapshot { snapshot_timeout } else { snapshot_idle };
        if since.elapsed() < timeout && self.is_log_needed(last) {
            return Ok(());
        }
        let applied = LogIndex(self.node.raft.raft_log.applied);
        if last >= self.log.first_index() {
            self.log.compact(last.min(applied))?;
        } else {
            self.log.sweep()?;
        }
        // The snapshots contain what was shredded, and end before the log begins.
        self.shared.snapshots.clear();
        let ShreddedRounds { rounds, .. } = std::mem::take(&mut self.replica.shredded);
        self.tasks.send(Task::Destroy(rounds)).ok();
        Ok(())
    }

    /// Reacts to a change of leader.
    fn follow_leadership(&mut self) {
        let raft = &self.node.raft;
        let term = Term(raft.term);
        if raft.leader_id != 0 && raft.leader_id != self.replica.leader {
            self.replica.leader = raft.leader_id;
            self.counters.leader_changes += 1;
            tracing::info!(leader = raft.leader_id, %term, "the leader has changed");
        }
        let leads = (raft.state == StateRole::Leader).then_some(term);
        if leads != self.leader_state.term {
            if self.leader_state.term.is_some() {
                self.stop_leading();
            }
            if leads.is_some() {
                self.start_leading();
            }
            self.leader_state.term = leads;
        }
        self.finish_transfer();
    }

    /// Checks that this member leads and may propose.
    fn check_leads(&self) -> Result<(), ProposeError> {
        if self.node.raft.state != StateRole::Leader {
            return Err(ProposeError::NotLeader { leader: self.other_leader() });
        }
        if !self.node.raft.apply_to_current_term() || self.node.raft.lead_transferee.is_some() || self.is_fenced() {
            return Err(ProposeError::NoLeader);
        }
        Ok(())
    }

    /// Returns the leader, if it is another member.
    fn other_leader(&self) -> Option<MemberId> {
        let leader = MemberId(self.node.raft.leader_id);
        (leader != MemberId(0) && leader != self.shared.member).then_some(leader)
    }

    fn is_active(&self, member: u64, now: Instant) -> bool {
        member == self.shared.member.0
            || self.replica.heard.get(&member).is_some_and(|heard| now < *heard + self.settings.election_timeout())
    }
}

impl RaftThread {
    fn is_fenced(&self) -> bool {
        self.shared.store.fence().is_some()
    }

    /// Advances raft's clock by one tick.
    fn tick_raft(&mut self) {
        if !self.is_fenced() {
            self.node.tick();
            return;
        }
        match self.node.raft.state {
            StateRole::Leader => {
                self.node.tick();
                self.hand_over();
            }
            _ if self.shared.status.borrow().leader_silence()
                >= FENCED_ELECTION_TIMEOUTS * self.settings.election_timeout() =>
            {
                self.node.tick();
            }
            StateRole::Follower => self.tick_without_campaign(),
            StateRole::Candidate | StateRole::PreCandidate => self.step_down(),
        }
    }

    /// Advances only the election timeout of a follower. The count is needed although the member does not campaign:
    /// once the leader has been silent for the shortest timeout, this member may vote for another one.
    fn tick_without_campaign(&mut self) {
        let raft = &mut self.node.raft;
        raft.election_elapsed = (raft.election_elapsed + 1).min(raft.election_timeout());
    }

    /// Stops acting as the leader immediately, and transfers leadership to another voter, which first gets the
    /// entries that it lacks, but no snapshot. If that voter does not take over in time, an election follows.
    fn hand_over(&mut self) {
        if !self.leader_state.handing_over {
            self.leader_state.handing_over = true;
            self.shared.clock.stop();
            self.shared.snapshots.clear();
            self.transfer(None, Box::new(drop));
        } else if self.leader_state.transfer.is_none() {
            self.step_down();
        }
    }

    /// Becomes a follower; there is no leader until one is elected.
    fn step_down(&mut self) {
        let term = self.node.raft.term;
        self.node.raft.become_follower(term, INVALID_ID);
    }
}
