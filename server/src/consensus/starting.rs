//! Starts a member's threads from the data on its disk, and creates the first state of a cluster.

use std::{
    collections::VecDeque,
    io,
    sync::{
        Arc,
        atomic::AtomicBool,
        mpsc::{self, Receiver},
    },
    thread::JoinHandle,
};

use parking_lot::{Mutex, RwLock};
use raft::{
    Config, RawNode, ReadOnlyOption,
    prelude::{ConfState, HardState, SnapshotMetadata},
};
use silhouette_proto::MINIMUM_VERSION;
use tokio::{
    runtime,
    sync::{Semaphore, watch},
};
use tokio_util::sync::CancellationToken;

use super::{
    AppliedCounts, Consensus, Counters, Network, NoNetwork, RaftSettings, RaftStatus,
    apply_thread::ApplyThread,
    backpressure::{Backlog, ByteBudget},
    clock::LeaderClock,
    handle::{HandleState, INBOUND_BYTES, fence_unless_alone, is_only_voter},
    log::{ProposalIds, RaftStorage},
    messages::{Input, Inputs, Shared},
    raft_logger,
    raft_thread::{LeaderState, RaftThread, ReplicaState},
    ready_rounds::ReadyRounds,
    round_signals::RoundSignals,
    waiting::{PendingCalls, Reads},
};
use crate::{
    cache_misses::MissCounter,
    ids::{ClusterId, LogIndex, MemberId},
    state::{Limits, MemberRecord, State},
    storage::{Fault, Identity, StorageError, Store, StoredState},
    transport::Transport,
};

/// Index and term of the first state. The log begins after it, so that every joining member needs a snapshot, which
/// contains the configuration. If the log began empty, the member would replay it without any voters.
const FIRST_INDEX_AND_TERM: u64 = 1;

impl Consensus {
    /// Makes `store` the only voter of a new cluster. Writes the first state, then a snapshot of it at log index 1, and
    /// the identity last, so that an interrupted bootstrap leaves the directory uninitialised.
    pub fn bootstrap(
        store: &Store,
        cluster: ClusterId,
        initial_members: u32,
        founder: MemberRecord,
        limits: Limits,
    ) -> Result<(), StorageError> {
        let id = founder.id;
        store.check_identity(&cluster, id)?;
        if store.is_member() {
            return Ok(());
        }
        let conf_state = ConfState { voters: vec![id.0], ..ConfState::default() };
        let first =
            SnapshotMetadata { index: FIRST_INDEX_AND_TERM, term: FIRST_INDEX_AND_TERM, conf_state: Some(conf_state) };
        let hard_state = HardState { term: FIRST_INDEX_AND_TERM, vote: id.0, commit: FIRST_INDEX_AND_TERM };
        let state = State::bootstrap(cluster.clone(), initial_members, founder, limits);
        store.install_state(&State::empty(state.cluster_id().clone()), &state, &first, Some(&hard_state))?;
        store.become_member(cluster, id, state.version())
    }

    /// Makes `store` a member that waits for a leader to send it the log. An interrupted bootstrap may have left the
    /// first state of another cluster, whose log index 1 could be mistaken for this cluster's.
    pub fn join(store: &Store, cluster: ClusterId, id: MemberId) -> Result<(), StorageError> {
        if !store.is_member() {
            store.forget_bootstrap()?;
        }
        // If the cluster has a later version, the leader says so before it sends anything else.
        store.become_member(cluster, id, MINIMUM_VERSION)
    }

    /// Starts the threads of the member that owns the data directory `store`. Must be called within a tokio runtime.
    pub fn start(store: Arc<Store>, settings: RaftSettings, transport: Transport) -> Result<Self, StorageError> {
        let network = Arc::new(transport.clone());
        Self::start_with_network(store, settings, transport, network, None)
    }

    /// Starts a member that only shows its state, and says why it has stopped. It never contacts another member.
    pub(crate) fn start_stopped(
        store: Arc<Store>,
        settings: RaftSettings,
        transport: Transport,
        why: StorageError,
    ) -> Result<Self, StorageError> {
        Self::start_with_network(store, settings, transport, Arc::new(NoNetwork), Some(why))
    }

    /// Same as [`Consensus::start`], with any network. With an `objection`, the member stops at once.
    pub(super) fn start_with_network(
        store: Arc<Store>,
        settings: RaftSettings,
        transport: Transport,
        network: Arc<dyn Network>,
        objection: Option<StorageError>,
    ) -> Result<Self, StorageError> {
        let ids = ProposalIds::draw()?;
        let (bulk, election_timeout) = (ByteBudget::new(settings.bulk_bytes), settings.election_timeout());
        transport.share_disk_state(Arc::clone(store.spare_bytes()));
        let (inputs, input_queue) = mpsc::channel();
        let threads = start_threads(store, settings, network, objection, &ids, inputs.clone(), input_queue)?;
        let inner = HandleState {
            shared: threads.shared,
            cluster: threads.cluster,
            transport,
            inputs,
            ids,
            bulk,
            election_timeout,
            inbound: Arc::new(Semaphore::new(INBOUND_BYTES)),
            upgrade_blockers: Mutex::default(),
            threads: Mutex::new(threads.handles),
        };
        Ok(Self { inner: Arc::new(inner) })
    }
}

impl Shared {
    /// For a member whose `state` has the entries up to `applied`.
    pub(super) fn new(
        member: MemberId,
        store: Arc<Store>,
        state: State,
        applied: LogIndex,
        settings: &RaftSettings,
    ) -> Self {
        let ready_rounds = ReadyRounds::default();
        ready_rounds.update_all(&state);
        Self {
            member,
            store,
            revoked: watch::Sender::new(Arc::clone(state.revoked())),
            state: RwLock::new(state),
            ready_rounds,
            pending: PendingCalls::default(),
            backlog: Backlog::new(settings.unapplied_bytes),
            clock: LeaderClock::new(settings.election_timeout()),
            snapshots: Arc::default(),
            applied: watch::Sender::new(applied),
            counts: AppliedCounts::default(),
            status: watch::Sender::new(RaftStatus::initial(applied)),
            round_signals: RoundSignals::default(),
            keys_destroyed: watch::Sender::new(0),
            installing: AtomicBool::new(false),
            indexing: AtomicBool::new(false),
            index_misses: MissCounter::default(),
            stopped: CancellationToken::new(),
        }
    }
}

struct Threads {
    shared: Arc<Shared>,
    cluster: ClusterId,
    handles: Vec<JoinHandle<()>>,
}

/// Starts the threads of the member that owns the data directory `store`.
fn start_threads(
    store: Arc<Store>,
    settings: RaftSettings,
    network: Arc<dyn Network>,
    objection: Option<StorageError>,
    ids: &ProposalIds,
    inputs: Inputs,
    input_queue: Receiver<Input>,
) -> Result<Threads, StorageError> {
    let Identity::Member { cluster, id, .. } = store.identity() else {
        let why = "the data directory does not belong to a member yet".to_owned();
        return Err(StorageError::Damaged { record: "identity", why });
    };
    let StoredState { state, applied, damage } = store.load_state(&cluster)?;
    if let Some(damage) = damage {
        fence_unless_alone(&store, is_only_voter(&state, id), damage);
    }
    let log = Arc::clone(store.log());
    let shared = Arc::new(Shared::new(id, store, state, LogIndex(applied.index), &settings));
    // Known before the raft thread runs, so that the member serves nothing in between.
    let storage_fault = objection.or(log.check_not_split().err()).as_ref().map(Fault::from);
    shared.status.send_modify(|status| status.storage_fault = storage_fault);
    // The commit index is not synced when written, but the applied index is written with the state. After a crash the
    // applied index may therefore be the newer of the two.
    let stored = log.hard_state()?;
    let hard_state = HardState { commit: stored.commit.max(applied.index), ..stored };
    let conf_state = applied.get_conf_state().clone();
    let fault = Arc::new(Mutex::new(None));
    let storage = RaftStorage {
        log: Arc::clone(&log),
        snapshots: Arc::clone(&shared.snapshots),
        initial: (hard_state, conf_state.clone()),
        fault: Arc::clone(&fault),
        uncommitted: VecDeque::new(),
    };
    let config = Config {
        id: id.0,
        election_tick: settings.election_ticks,
        heartbeat_tick: settings.heartbeat_ticks,
        applied: applied.index,
        max_size_per_msg: settings.append_bytes,
        max_inflight_msgs: settings.in_flight_appends,
        check_quorum: true,
        pre_vote: true,
        read_only_option: ReadOnlyOption::Safe,
        max_uncommitted_size: settings.uncommitted_bytes,
        max_committed_size_per_ready: settings.committed_bytes,
        ..Config::default()
    };
    let node = RawNode::new(&config, storage, &raft_logger()).map_err(StorageError::damaged("raft state"))?;

    let reported = inputs.clone();
    network.on_unreachable(Arc::new(move |member| drop(reported.send(Input::Unreachable(member)))));
    let reported = inputs.clone();
    network.on_refused(Arc::new(move |member| drop(reported.send(Input::Gone(member)))));
    let (tasks, task_queue) = mpsc::channel();
    let apply =
        ApplyThread::new(Arc::clone(&shared), Arc::clone(&network), inputs.clone(), applied, settings.index_bytes);
    let reads = Reads::new(ids.process(), settings.tick * 2, settings.read_timeout);
    let raft = RaftThread {
        shared: Arc::clone(&shared),
        settings,
        node,
        log,
        network,
        inputs,
        tasks,
        runtime: runtime::Handle::current(),
        conf_state,
        reads,
        fault,
        counters: Counters::default(),
        replica: ReplicaState::default(),
        leader_state: LeaderState::default(),
    };
    let handles = vec![spawn("apply", move || apply.run(&task_queue))?, spawn("raft", move || raft.run(&input_queue))?];
    Ok(Threads { shared, cluster, handles })
}

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, StorageError> {
    let failed = |source: io::Error| StorageError::File { action: "start a thread for", path: name.into(), source };
    std::thread::Builder::new().name(name.to_owned()).spawn(work).map_err(failed)
}
