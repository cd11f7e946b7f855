//! Opens a node's data directory, makes the node a member of a cluster, and runs the member.

use std::sync::Arc;

use futures::future::join_all;
use tokio::task::{JoinSet, block_in_place};

use super::{
    NodeError,
    observe::{ask_leader, detect_removal, stop_when_given_up},
};
use crate::{
    client_api::upgrade,
    consensus::{Consensus, RaftSettings},
    encoding::{EncodingSettings, Encodings},
    error::ApiError,
    ids::{ClusterId, InstanceId, MemberId},
    node::{Lifecycle, Member, NodeHandle},
    state::{LATEST_VERSION, MemberRecord, MemberState, Rejection},
    storage::{Identity, StorageError, Store},
    tasks,
    transport::{Transport, TransportSettings},
};

/// Id of the cluster that `--dev` creates.
const DEV_CLUSTER: &str = "dev";

impl NodeHandle {
    /// Opens the data directory and, if it belongs to a member, runs the member.
    pub(crate) async fn open(&self) -> Result<Arc<Store>, NodeError> {
        let directory = self.settings().data_dir.clone();
        let node_error = || NodeError::storage(directory.clone());
        let store = Arc::new(block_in_place(|| Store::open(&directory)).map_err(node_error())?);
        let metrics = Arc::clone(self.metrics());
        store.observe_syncs(Arc::new(move |duration| metrics.observe_sync(duration)));
        let mut tasks = self.tasks().lock().await;
        match store.identity() {
            Identity::Uninitialised { instance } if self.settings().dev => {
                let cluster = ClusterId::try_from(DEV_CLUSTER.to_owned()).expect("the name is a cluster's");
                block_in_place(|| self.create_cluster(&store, instance, cluster, 1, LATEST_VERSION))
                    .map_err(node_error())?;
                self.run_member(Arc::clone(&store), &mut tasks).await.map_err(node_error())?;
            }
            Identity::Uninitialised { instance } => {
                tracing::info!(%instance, "not in a cluster yet; waiting for silhouettectl cluster create or add");
                self.enter(Lifecycle::Uninitialised(Arc::clone(&store)));
            }
            Identity::Member { removed: true, id, cluster, .. } => {
                tracing::warn!(member = %id, %cluster, "this member was removed from its cluster and does not run");
                block_in_place(|| destroy_secrets(&store));
                self.enter(Lifecycle::Removed(Arc::clone(&store), id));
            }
            Identity::Member { instance, id, .. } => {
                let settings = self.settings().configuration.raft.settings();
                block_in_place(|| Consensus::recover(&store, self.record(instance, id), &settings))
                    .map_err(node_error())?;
                self.run_member(Arc::clone(&store), &mut tasks).await.map_err(node_error())?;
            }
        }
        Ok(store)
    }

    /// Makes this uninitialised node the only voter of a new cluster with this version, and runs the member. Idempotent
    /// for the same cluster. Fails if `instance` is given and is not that of the data directory.
    pub(crate) async fn bootstrap(
        &self,
        cluster: ClusterId,
        initial_members: u32,
        version: u32,
        instance: Option<InstanceId>,
    ) -> Result<(), ApiError> {
        if let Some(instance) = instance {
            self.check_instance(instance)?;
        }
        let (node, id) = (self.clone(), cluster.clone());
        let create_cluster =
            move |store: &Store| node.create_cluster(store, store.identity().instance(), id, initial_members, version);
        self.initialise(cluster, None, create_cluster).await
    }

    /// Makes this uninitialised node a member that waits for a leader. Idempotent for the same cluster and member id.
    pub(crate) async fn join(&self, cluster: ClusterId, instance: InstanceId, id: MemberId) -> Result<(), ApiError> {
        self.check_instance(instance)?;
        let name = cluster.clone();
        self.initialise(cluster, Some(id), move |store| Consensus::join(store, name, id)).await
    }

    /// Records that this member is to become the only voter of a new cluster, and has the node restart for that. Returns the id of
    /// the new cluster.
    pub(crate) async fn begin_recovery(&self, lost: &ClusterId, instance: InstanceId) -> Result<ClusterId, ApiError> {
        self.check_instance(instance)?;
        let node = self.clone();
        let member = self.member_in_any_condition().map_or_else(|| self.member(), Ok)?;
        if lost != member.consensus.cluster_id() {
            return Err(ApiError::WrongCluster { ours: member.consensus.cluster_id().clone() });
        }
        if let Some(why) = why_not_a_survivor(&member.consensus) {
            return Err(Rejection::ChangeUnsafe { why }.into());
        }
        // Runs in a task of its own, so that the node restarts even if the caller disconnects.
        let begin = async move {
            let _no_other_change = node.tasks().lock().await;
            let new = block_in_place(|| member.consensus.store().begin_recovery())?;
            node.recovery().cancel();
            Ok(new)
        };
        tokio::spawn(begin).await.unwrap_or(Err(ApiError::StorageFailed))
    }

    /// Fails if the caller means another data directory. The node's data directory does not change while it runs.
    fn check_instance(&self, instance: InstanceId) -> Result<(), ApiError> {
        let ours = self.store()?.identity().instance();
        if ours == instance { Ok(()) } else { Err(ApiError::WrongInstance { ours }) }
    }

    fn create_cluster(
        &self,
        store: &Store,
        instance: InstanceId,
        cluster: ClusterId,
        initial_members: u32,
        version: u32,
    ) -> Result<(), StorageError> {
        let limits = self.settings().configuration.rounds.clone();
        // The cluster starts with the version in this record. Once it runs, the founder registers the latest version it
        // supports.
        let founder = MemberRecord { encoding_version: version, ..self.record(instance, MemberId::FOUNDER) };
        Consensus::bootstrap(store, cluster, initial_members, founder, limits)
    }

    /// Gives an uninitialised node its identity with `write`, and runs the member. Writes nothing if the node already
    /// has the requested identity: the same cluster and, if an id is given, the same member id.
    async fn initialise(
        &self,
        cluster: ClusterId,
        member: Option<MemberId>,
        write: impl FnOnce(&Store) -> Result<(), StorageError> + Send + 'static,
    ) -> Result<(), ApiError> {
        let node = self.clone();
        let initialise = async move {
            let mut tasks = node.tasks().lock().await;
            let store = node.store()?;
            match store.identity() {
                Identity::Uninitialised { .. } => block_in_place(|| write(&store))?,
                Identity::Member { removed: true, id, .. } => return Err(ApiError::Removed { member: id }),
                Identity::Member { cluster: ours, id, .. }
                    if ours != cluster || member.is_some_and(|member| member != id) =>
                {
                    return Err(ApiError::AlreadyInitialised { cluster: ours });
                }
                Identity::Member { .. } => {}
            }
            if node.lifecycle().member().is_none() {
                node.run_member(store, &mut tasks).await?;
            }
            Ok(())
        };
        // Runs in a task of its own, so that it completes even if the caller disconnects.
        tokio::spawn(initialise).await.unwrap_or(Err(ApiError::StorageFailed))
    }

    /// Runs the member whose data directory `store` is.
    async fn run_member(&self, store: Arc<Store>, tasks: &mut JoinSet<()>) -> Result<(), StorageError> {
        let Identity::Member { instance, cluster, id, .. } = store.identity() else { return Ok(()) };
        let raft = &self.settings().configuration.raft;
        let settings = TransportSettings { connector: self.access().connector(), ..raft.transport() };
        let transport = Transport::new(cluster.clone(), id, instance, self.advertised().peer, settings);
        let settings = RaftSettings {
            apply_lag: self.settings().configuration.readiness.apply_lag,
            index_bytes: self.settings().memory_shares().index_bytes(),
            ..raft.settings()
        };
        let objection = if is_given_up(&store, &cluster, id, &transport).await? {
            Some(StorageError::GivenUp)
        } else {
            self.find_original(&store, id, &transport)
                .await?
                .map(|original| StorageError::CopyOfRunningMember { original })
        };
        let consensus = block_in_place(|| match objection {
            Some(why) => Consensus::start_stopped(Arc::clone(&store), settings, transport, why),
            None => Consensus::start(Arc::clone(&store), settings, transport),
        })?;
        self.access().note_members(&consensus.state());
        let following = self.access().clone().follow(consensus.revoked());
        let encodings = match block_in_place(|| Encodings::start(consensus.clone(), self.encoding_settings())) {
            Ok(encodings) => encodings,
            Err(error) => {
                consensus.stop().await;
                return Err(error);
            }
        };
        self.peers().attach(consensus.clone(), encodings.clone());
        let election = raft.tick * u32::try_from(raft.election_ticks).unwrap_or(u32::MAX);
        tasks.spawn(following);
        tasks.spawn(tasks::lead(consensus.clone(), election * 2));
        tasks.spawn(tasks::register(consensus.clone(), self.record(instance, id)));
        tasks.spawn(tasks::observe_rounds(consensus.clone(), Arc::clone(self.metrics())));
        tasks.spawn(ask_leader(self.clone(), consensus.clone()));
        tasks.spawn(detect_removal(consensus.clone()));
        tasks.spawn(stop_when_given_up(consensus.clone()));
        let member = Member { consensus, encodings };
        tasks.spawn(upgrade(self.clone(), member.clone()));
        tracing::info!(member = %id, %cluster, %instance, "running as a member");
        self.enter(Lifecycle::Member(store, member));
        Ok(())
    }

    /// The address of the original, if this member has not moved but was copied. The others would believe a copy's new address, and
    /// the two would split their cluster.
    async fn find_original(
        &self,
        store: &Store,
        id: MemberId,
        transport: &Transport,
    ) -> Result<Option<String>, StorageError> {
        let recorded = store.cluster_record()?.and_then(|cluster| Some(cluster.member(id)?.peer_address.clone()));
        let Some(former) = recorded.filter(|recorded| *recorded != self.advertised().peer) else { return Ok(None) };
        Ok(transport.finds_itself_at(&former).await.then_some(former))
    }

    /// Stops a member that was removed.
    pub(crate) async fn retire(&self) {
        let mut tasks = self.tasks().lock().await;
        let Lifecycle::Member(store, Member { consensus, encodings }) = self.lifecycle() else { return };
        let id = consensus.member_id();
        tracing::warn!(member = %id, cluster = %consensus.cluster_id(), "this member was removed from its cluster");
        self.enter(Lifecycle::Removed(Arc::clone(&store), id));
        self.peers().detach();
        tasks.shutdown().await;
        encodings.stop().await;
        consensus.stop().await;
        block_in_place(|| destroy_secrets(&store));
    }

    fn encoding_settings(&self) -> EncodingSettings {
        let metrics = Arc::clone(self.metrics());
        EncodingSettings {
            threads: self.settings().encoding_threads,
            memory: self.settings().memory_shares(),
            part_bytes: self.settings().configuration.retrieval.part_bytes,
            rehash_interval: self.settings().configuration.encoding.rehash_interval,
            observe_encode: {
                let metrics = Arc::clone(&metrics);
                Arc::new(move |duration| metrics.observe_encode(duration))
            },
            observe_rehash: {
                let metrics = Arc::clone(&metrics);
                Arc::new(move || metrics.divergence().count_rehash())
            },
            observe_damage: Arc::new(move |part| metrics.divergence().count_damage(part)),
        }
    }

    /// This node's entry in the list of members.
    fn record(&self, instance: InstanceId, id: MemberId) -> MemberRecord {
        let addresses = self.advertised();
        MemberRecord {
            id,
            instance,
            name: self.settings().name.clone(),
            client_address: addresses.client,
            peer_address: addresses.peer,
            http_address: addresses.http,
            encoding_version: LATEST_VERSION,
            memory_budget_bytes: self.settings().memory_budget_bytes,
            // Both are determined by the log; values sent in a record are ignored.
            replaces: None,
            state: MemberState::Joining,
        }
    }
}

/// Whether a recovery has given up this member's cluster. It asks the other members before Raft starts, so that old members who return
/// together serve nothing.
async fn is_given_up(
    store: &Store,
    cluster: &ClusterId,
    id: MemberId,
    transport: &Transport,
) -> Result<bool, StorageError> {
    if store.identity().is_given_up(cluster.as_str()) {
        return Ok(true);
    }
    let Some(record) = store.cluster_record()? else { return Ok(false) };
    let others = record.members().filter(|other| other.id != id && other.state != MemberState::Removed);
    let is_given_up = join_all(others.map(|other| transport.is_given_up_by(other))).await.contains(&true);
    if is_given_up {
        block_in_place(|| store.give_up_cluster())?;
    }
    Ok(is_given_up)
}

/// Why a cluster must not be recovered from this member. One that has stopped with sound data may be the survivor.
fn why_not_a_survivor(consensus: &Consensus) -> Option<String> {
    let status = consensus.status().borrow().clone();
    if let Some(leader) = status.leader {
        return Some(format!("member {leader} leads this cluster, so it needs no recovery"));
    }
    if !consensus.state().configuration().raft.contains(consensus.member_id()) {
        return Some("this member does not have the cluster's data".to_owned());
    }
    let fault = status.storage_fault.filter(|fault| !fault.has_sound_data()).map(|fault| fault.message);
    let damage =
        || consensus.fence().map(ToString::to_string).or_else(|| Some(consensus.store().damage()?.to_string()));
    fault.or_else(damage).map(|problem| format!("this member is not sound: {problem}"))
}

/// Destroys the keys and encodings of a removed member, which no longer learns when its rounds end. If this fails, the
/// next start tries again.
fn destroy_secrets(store: &Store) {
    match store.destroy_keys().and_then(|()| Encodings::remove_files(store)) {
        Ok(()) => tracing::info!("destroyed the keys and encodings of this removed member"),
        Err(error) => tracing::error!(%error, "cannot destroy the keys and encodings of this removed member"),
    }
}
