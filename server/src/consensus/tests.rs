//! Tests with several members in one process, each with its own disk, and a network in memory.

pub(crate) mod cluster;
pub(crate) mod commands;
mod fenced;
mod leadership;
pub(crate) mod network;
mod recovery;
mod restored;
mod single;
#[cfg(target_os = "linux")]
mod skipped_syncs;
mod snapshots;

use std::{
    path::PathBuf,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use commands::record;
use network::MemoryNetwork;
use tempfile::TempDir;
use tokio::task::spawn_blocking;

use super::{Consensus, RaftSettings, RaftStatus};
use crate::{
    ids::{ClusterId, ClusterTime, Digest, LogIndex, MemberId},
    state::{Limits, MemberAction, MembershipChange},
    storage::Store,
    transport::{Transport, TransportSettings},
};

/// Timeout that is longer than any step takes on a busy machine.
const TIME_LIMIT: Duration = Duration::from_mins(1);

fn cluster_id() -> ClusterId {
    "test".parse().unwrap()
}

/// Short ticks, with an election timeout that outlasts any test, so that a stalled machine does not depose its leader.
pub(crate) fn settings() -> RaftSettings {
    RaftSettings {
        tick: Duration::from_millis(20),
        election_ticks: 5_000,
        snapshot_idle: Duration::from_secs(1),
        snapshot_timeout: Duration::from_secs(1),
        ..RaftSettings::default()
    }
}

/// An election timeout of one second, for tests that wait until it has passed.
fn quick_elections() -> RaftSettings {
    RaftSettings { election_ticks: 50, ..settings() }
}

/// See [`Node::hold_state`].
pub(crate) struct HeldState {
    release: mpsc::Sender<()>,
    reader: thread::JoinHandle<()>,
}

impl HeldState {
    /// Lets the member apply entries again.
    pub(crate) fn release(self) {
        drop(self.release);
        self.reader.join().unwrap();
    }
}

/// A member and its disk.
pub(crate) struct Node {
    directory: TempDir,
    consensus: Option<Consensus>,
    settings: RaftSettings,
    network: Arc<MemoryNetwork>,
    id: MemberId,
}

impl Node {
    /// The founder of a cluster.
    pub(crate) fn bootstrap(network: &Arc<MemoryNetwork>, initial_members: u32, settings: RaftSettings) -> Self {
        let mut node = Self::on_empty_disk(network, 1, settings);
        let store = node.open();
        Consensus::bootstrap(&store, cluster_id(), initial_members, record(1), Limits::default()).unwrap();
        node.start(store);
        node
    }

    /// A member that was allocated and waits for a leader.
    async fn join(network: &Arc<MemoryNetwork>, id: u64, settings: RaftSettings) -> Self {
        let mut node = Self::on_empty_disk(network, id, settings);
        node.start_beside_others(move |store| Consensus::join(store, cluster_id(), MemberId(id)).unwrap()).await;
        node
    }

    fn on_empty_disk(network: &Arc<MemoryNetwork>, id: u64, settings: RaftSettings) -> Self {
        // The clusters of parallel tests need more than the 256 files that macOS allows by default.
        crate::process::raise_open_files().unwrap();
        let directory = tempfile::tempdir().unwrap();
        Self { directory, consensus: None, settings, network: Arc::clone(network), id: MemberId(id) }
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn open(&self) -> Arc<Store> {
        Arc::new(Store::open(&self.path()).unwrap())
    }

    fn start(&mut self, store: Arc<Store>) {
        let address = format!("127.0.0.1:{}", self.id);
        let transport =
            Transport::new(cluster_id(), self.id, store.identity().instance(), address, TransportSettings::default());
        let network = self.network.of(self.id);
        let consensus = Consensus::start_with_network(store, self.settings.clone(), transport, network, None).unwrap();
        self.network.attach(self.id, consensus.clone());
        self.consensus = Some(consensus);
    }

    /// Opens the disk, prepares it and starts the member. The test's one thread delivers all messages, so it must not
    /// wait for a slow disk: the other members would hear nothing meanwhile, and would depose their leader.
    async fn start_beside_others(&mut self, prepare: impl FnOnce(&Store) + Send + 'static) {
        let path = self.path();
        let opening = spawn_blocking(move || {
            let store = Store::open(&path).unwrap();
            prepare(&store);
            store
        });
        self.start(Arc::new(opening.await.unwrap()));
    }

    async fn start_again(&mut self) {
        self.start_beside_others(|_| {}).await;
    }

    async fn stop(&mut self) {
        self.network.detach(self.id);
        self.consensus.take().unwrap().stop().await;
    }

    async fn restart(&mut self) {
        self.stop().await;
        self.start_again().await;
    }

    pub(crate) fn consensus(&self) -> &Consensus {
        self.consensus.as_ref().unwrap()
    }

    /// Keeps the member from applying entries, like a slow disk, by holding a read lock on its state.
    pub(crate) fn hold_state(&self) -> HeldState {
        let consensus = self.consensus().clone();
        let ((locks, locked), (release, released)) = (mpsc::channel(), mpsc::channel());
        let reader = thread::spawn(move || {
            let _state = consensus.state();
            locks.send(()).unwrap();
            // Returns when the state is released.
            released.recv().ok();
        });
        locked.recv().unwrap();
        HeldState { release, reader }
    }

    /// Waits until the member's status is as wanted.
    pub(crate) async fn wait(&self, what: &str, holds: impl FnMut(&RaftStatus) -> bool) -> RaftStatus {
        let mut status = self.consensus().status();
        let waited = tokio::time::timeout(TIME_LIMIT, status.wait_for(holds)).await;
        waited.unwrap_or_else(|_| panic!("member {} timed out: {what}", self.id)).unwrap().clone()
    }

    pub(crate) async fn wait_to_lead(&self) {
        self.wait("to lead", |status| status.leads() && status.own_term_applied).await;
    }

    pub(crate) async fn wait_applied(&self, index: LogIndex) {
        let mut applied = self.consensus().applied();
        let waited = tokio::time::timeout(TIME_LIMIT, applied.wait_for(|applied| *applied >= index)).await;
        waited.unwrap_or_else(|_| panic!("member {} never applied {index}", self.id)).unwrap();
    }

    /// A digest of everything replicated, the same on members at the same index.
    fn digest(&self) -> Digest {
        let state = self.consensus().state();
        let chunks: Result<Vec<_>, _> = self.consensus().chunks(state.chunk_keys()).collect();
        state.snapshot().digest(&[7; 32], chunks.unwrap().into_iter())
    }

    fn change(&self, parts: &[(u64, MemberAction)]) -> MembershipChange {
        MembershipChange {
            time: ClusterTime(0),
            expected_conf_index: self.consensus().state().configuration().index,
            parts: parts.iter().map(|(member, action)| (MemberId(*member), *action)).collect(),
        }
    }
}
