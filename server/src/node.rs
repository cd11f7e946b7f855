//! The state of a running node that its three APIs share: its settings, its readiness and the stage of its life.
//!
//! ```text
//!  bind addresses ──> serve HTTP and gRPC ──> open storage ──> Uninitialised ──┬─ bootstrap, join ──> Member
//!                                                    └── already a member's ───┘                        │
//!                        exit 0 <── drain, hand over, finish, stop <── SIGTERM                 removed ─┴──> Removed
//! ```
//!
//! If a node cannot serve a call, it returns the error that fits its state in this diagram ([`NodeHandle::member`]).
//! A mirror is in none of these states, and never gets a data directory or a member.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use parking_lot::RwLock;
use silhouette_proto::v1::Addresses;
use tokio::{sync::Mutex, task::JoinSet};
use tokio_util::sync::CancellationToken;

use crate::{
    access::Access,
    audit::AuditLog,
    config::Settings,
    consensus::Consensus,
    encoding::Encodings,
    error::ApiError,
    ids::MemberId,
    mirror::Mirror,
    peer_api::RaftService,
    readiness::{Confirmation, Liveness, Verdict},
    storage::{Fault, Store},
    telemetry::{Figures, Metrics},
};

/// A handle to the node, for its services. Cheap to clone.
#[derive(Clone)]
pub struct NodeHandle {
    shared: Arc<Shared>,
}

struct Shared {
    settings: Arc<Settings>,
    metrics: Arc<Metrics>,
    advertised: Addresses,
    access: Access,
    audit: Arc<AuditLog>,
    peers: RaftService,
    lifecycle: RwLock<Lifecycle>,
    /// The member's tasks. The lock is held during each lifecycle change, so that changes do not overlap.
    tasks: Mutex<JoinSet<()>>,
    /// Held shared by membership changes, and exclusively while the cluster's version is raised.
    membership: tokio::sync::RwLock<()>,
    verdict: RwLock<Verdict>,
    disk_fault: RwLock<Option<Fault>>,
    confirmation: RwLock<Option<Confirmation>>,
    draining: AtomicBool,
    leaving: CancellationToken,
    recovery: CancellationToken,
}

impl NodeHandle {
    /// Creates a node whose data directory is not open yet, or a mirror without rounds.
    pub(crate) fn new(settings: Settings, advertised: Addresses, access: Access) -> Self {
        let (metrics, settings) = (Arc::<Metrics>::default(), Arc::new(settings));
        let mirror = settings.is_mirror.then(|| Arc::new(Mirror::new(Arc::clone(&settings))));
        Self {
            shared: Arc::new(Shared {
                audit: AuditLog::new(&settings.configuration.log, &metrics),
                settings,
                metrics,
                advertised,
                access,
                peers: RaftService::new(),
                lifecycle: RwLock::new(mirror.map_or(Lifecycle::Starting, Lifecycle::Mirror)),
                tasks: Mutex::default(),
                membership: tokio::sync::RwLock::default(),
                verdict: RwLock::new(Verdict::unknown()),
                disk_fault: RwLock::new(None),
                confirmation: RwLock::new(None),
                draining: AtomicBool::new(false),
                leaving: CancellationToken::new(),
                recovery: CancellationToken::new(),
            }),
        }
    }

    /// The node's configuration.
    pub fn settings(&self) -> &Arc<Settings> {
        &self.shared.settings
    }

    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.shared.metrics
    }

    /// All metrics as `OpenMetrics` text: the counters, and the node's current state. Blocks, since it reads files.
    pub(crate) fn metrics_text(&self) -> Result<String, fmt::Error> {
        let mut figures =
            Figures::new(self.verdict().ready, self.settings().memory_budget_bytes, self.access().status());
        figures.mirror = self.mirror().map(|mirror| mirror.figures());
        if let Ok(store) = self.store() {
            figures.add_store(&store, self.disk_fault().is_none());
        }
        if let Some(Member { consensus, encodings }) = self.member_in_any_condition() {
            figures.add_member(&consensus, &encodings);
        }
        self.metrics().to_text(figures)
    }

    /// Decides who may call what.
    pub(crate) fn access(&self) -> &Access {
        &self.shared.access
    }

    pub(crate) fn audit(&self) -> &Arc<AuditLog> {
        &self.shared.audit
    }

    /// The data directory. Fails with `STARTING` until it is open.
    pub fn store(&self) -> Result<Arc<Store>, ApiError> {
        let missing = if self.settings().is_mirror { ApiError::Mirror } else { ApiError::Starting };
        self.shared.lifecycle.read().store().cloned().ok_or(missing)
    }

    /// The mirror, if the process runs as one.
    pub(crate) fn mirror(&self) -> Option<Arc<Mirror>> {
        let Lifecycle::Mirror(mirror) = &*self.shared.lifecycle.read() else { return None };
        Some(Arc::clone(mirror))
    }

    /// The member that this node runs. Fails with `STARTING`, `UNINITIALISED`, `REMOVED`, `STORAGE_FAILED` or `FENCED`
    /// if it cannot serve.
    pub fn member(&self) -> Result<Member, ApiError> {
        let member = self.member_even_if_fenced()?;
        match member.consensus.fence() {
            Some(_) => Err(ApiError::Fenced { member: member.consensus.member_id() }),
            None => Ok(member),
        }
    }

    /// Like [`NodeHandle::member`], but includes a fenced member: for calls that inspect the cluster or change its
    /// members.
    pub fn member_even_if_fenced(&self) -> Result<Member, ApiError> {
        let member = match &*self.shared.lifecycle.read() {
            Lifecycle::Starting => return Err(ApiError::Starting),
            Lifecycle::Mirror(_) => return Err(ApiError::Mirror),
            Lifecycle::Uninitialised(_) => return Err(ApiError::Uninitialised),
            Lifecycle::Removed(_, member) => return Err(ApiError::Removed { member: *member }),
            Lifecycle::Member(_, member) => member.clone(),
        };
        let (removed, failed) = {
            let status = member.consensus.status();
            let status = status.borrow();
            (status.removed, status.storage_fault.is_some())
        };
        match (removed, failed) {
            (true, _) => Err(ApiError::Removed { member: member.consensus.member_id() }),
            (false, true) => Err(ApiError::StorageFailed),
            (false, false) => Ok(member),
        }
    }

    /// The member that this node runs, whatever its condition. Only for inspecting it.
    pub(crate) fn member_in_any_condition(&self) -> Option<Member> {
        self.shared.lifecycle.read().member().cloned()
    }

    /// The `host:port` at which others reach the client, peer and HTTP addresses.
    pub fn advertised(&self) -> Addresses {
        self.shared.advertised.clone()
    }

    /// The result of the last readiness checks.
    pub fn verdict(&self) -> Verdict {
        self.shared.verdict.read().clone()
    }

    /// Whether the node is shutting down.
    pub fn is_draining(&self) -> bool {
        self.shared.draining.load(Ordering::Acquire)
    }

    /// Cancelled once a draining node has handed over leadership. Then streams end, and connections are closed
    /// gracefully.
    pub(crate) fn leaving(&self) -> &CancellationToken {
        &self.shared.leaving
    }

    /// Cancelled once an administrator has requested a recovery, for which the node restarts.
    pub(crate) fn recovery(&self) -> &CancellationToken {
        &self.shared.recovery
    }

    /// Whether the data directory is open and recovered, or none is needed.
    pub(crate) fn is_started(&self) -> bool {
        self.settings().is_mirror || self.shared.lifecycle.read().store().is_some()
    }

    /// Whether the node makes progress; if not, a restart would help.
    pub(crate) fn liveness(&self) -> Liveness {
        let ticked = self.shared.lifecycle.read().member().and_then(|member| {
            let status = member.consensus.status();
            let status = status.borrow();
            (status.storage_fault.is_none() && !status.removed).then_some(status.ticked)
        });
        Liveness::judge(Instant::now(), ticked, self.settings().configuration.liveness.stall)
    }

    pub(crate) fn lifecycle(&self) -> Lifecycle {
        self.shared.lifecycle.read().clone()
    }

    pub(crate) fn enter(&self, lifecycle: Lifecycle) {
        *self.shared.lifecycle.write() = lifecycle;
    }

    /// The tasks of the running member.
    pub(crate) fn tasks(&self) -> &Mutex<JoinSet<()>> {
        &self.shared.tasks
    }

    /// Keeps membership changes and a raise of the cluster's version apart.
    pub(crate) fn membership(&self) -> &tokio::sync::RwLock<()> {
        &self.shared.membership
    }

    /// The service that receives messages from other members.
    pub(crate) fn peers(&self) -> &RaftService {
        &self.shared.peers
    }

    pub(crate) fn set_verdict(&self, verdict: Verdict) {
        *self.shared.verdict.write() = verdict;
    }

    /// Why the last test write to the disk failed.
    pub(crate) fn disk_fault(&self) -> Option<Fault> {
        self.shared.disk_fault.read().clone()
    }

    pub(crate) fn set_disk_fault(&self, fault: Option<Fault>) {
        *self.shared.disk_fault.write() = fault;
    }

    pub(crate) fn confirmation(&self) -> Option<Confirmation> {
        *self.shared.confirmation.read()
    }

    pub(crate) fn set_confirmation(&self, confirmation: Confirmation) {
        *self.shared.confirmation.write() = Some(confirmation);
    }

    /// Marks the node as shutting down, and therefore as not ready.
    pub(crate) fn begin_draining(&self) {
        self.shared.draining.store(true, Ordering::Release);
    }
}

/// The running parts of a member. Cheap to clone.
#[derive(Clone)]
pub struct Member {
    /// Takes part in the cluster's consensus.
    pub consensus: Consensus,
    /// The encodings that the member holds.
    pub encodings: Encodings,
}

/// The stages in a node's life.
#[derive(Clone)]
pub(crate) enum Lifecycle {
    /// Its data directory is not open yet.
    Starting,
    /// It does not belong to a cluster yet.
    Uninitialised(Arc<Store>),
    Member(Arc<Store>, Member),
    /// It was removed from its cluster.
    Removed(Arc<Store>, MemberId),
    /// The only stage of a mirror.
    Mirror(Arc<Mirror>),
}

impl Lifecycle {
    /// The open data directory.
    pub(crate) fn store(&self) -> Option<&Arc<Store>> {
        match self {
            Self::Starting | Self::Mirror(_) => None,
            Self::Uninitialised(store) | Self::Member(store, _) | Self::Removed(store, _) => Some(store),
        }
    }

    pub(crate) fn member(&self) -> Option<&Member> {
        match self {
            Self::Member(_, member) => Some(member),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{
        config::Arguments,
        error::Reason,
        ids::{ClusterId, InstanceId},
        state::LATEST_VERSION,
    };

    fn node(directory: &std::path::Path) -> NodeHandle {
        let flags = ["silhouette-server".as_ref(), "--data-dir".as_ref(), directory.as_os_str()];
        let arguments = Arguments::try_parse_from(flags).expect("the flags parse");
        NodeHandle::new(
            Settings::new(&arguments).expect("the settings make sense"),
            Addresses::default(),
            Access::default(),
        )
    }

    #[test]
    fn a_node_that_cannot_serve_gives_the_reason() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let node = node(directory.path());
        assert_eq!(node.store().err().map(|error| error.reason()), Some(Reason::Starting));
        assert_eq!(node.member().err().map(|error| error.reason()), Some(Reason::Starting));
        let store = Arc::new(Store::open(directory.path()).expect("the directory opens"));
        node.enter(Lifecycle::Uninitialised(Arc::clone(&store)));
        assert!(node.store().is_ok() && node.is_started());
        assert_eq!(node.member().err().map(|error| error.reason()), Some(Reason::Uninitialised));
        node.enter(Lifecycle::Removed(store, MemberId(4)));
        assert_eq!(node.member().err(), Some(ApiError::Removed { member: MemberId(4) }));
    }

    #[tokio::test]
    async fn a_join_for_another_instance_is_refused() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let node = node(directory.path());
        let store = Arc::new(Store::open(directory.path()).expect("the directory opens"));
        let ours = store.identity().instance();
        node.enter(Lifecycle::Uninitialised(store));
        let cluster: ClusterId = "c".parse().expect("an id");
        let refused = node.join(cluster, InstanceId([9; 16]), MemberId(2)).await;
        assert_eq!(refused, Err(ApiError::WrongInstance { ours }));
        assert_eq!(ApiError::WrongInstance { ours }.reason(), Reason::WrongInstance);
    }

    #[tokio::test]
    async fn a_bootstrap_for_another_instance_creates_no_cluster() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let node = node(directory.path());
        let store = Arc::new(Store::open(directory.path()).expect("the directory opens"));
        let ours = store.identity().instance();
        node.enter(Lifecycle::Uninitialised(Arc::clone(&store)));
        let cluster: ClusterId = "c".parse().expect("an id");
        let refused = node.bootstrap(cluster, 3, LATEST_VERSION, Some(InstanceId([9; 16]))).await;
        assert_eq!(refused, Err(ApiError::WrongInstance { ours }));
        assert!(!store.is_member());
    }
}
