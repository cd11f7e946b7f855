//! Observes a cluster: reads its objects from the API server and asks its nodes.
//!
//! ```text
//!   caches, or the API server itself ──> Objects ─┐
//!   nodes, all at once ────────────> NodeReport ──┼──> Observed
//!   dry-run applies of what has changed ─> Drift ─┤
//!   events, while a pod is missing ─> obstacles ──┘
//! ```
//!
//! This file, `objects`, `drift`, `obstacles` and `encryption` do the I/O; the other files interpret the results and
//! are pure. A cached observation of an unchanged cluster sends no request to the API server.

mod drift;
mod encryption;
mod health;
mod members;
mod objects;
mod obstacles;
mod replicas;

use std::{collections::BTreeMap, net::IpAddr};

use drift::{Drift, find_drift};
use futures::future::join_all;
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use kube::ResourceExt as _;
pub use members::SILENT_AFTER;
use members::{is_of_pod, membership};
use objects::{Objects, read_pods};
pub(crate) use obstacles::{obstacle_of_pod, unscheduled};
use obstacles::{obstacles, one_line};
pub use replicas::MAX_REPLICAS;
pub(crate) use replicas::ordinal_of_pod;

use crate::{
    api::{ByteQuantity, SilhouetteCluster},
    context::{Caches, Context, WatchError},
    ids::{ClusterId, MemberId, Ordinal, Uid},
    nodes::{Node, NodeError, NodeReport, PodAddress},
    observed::{Observed, Replica, TlsSeen},
    resources::ResourcesError,
};

/// Where an observation reads objects from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadMode {
    /// From the watch caches. The data may be stale.
    Cached,
    /// From the API server's store, past all caches.
    Fresh,
}

/// Observes a cluster. Nodes that do not answer in time count as silent; an API server that does not answer is an
/// error. [`Observed::rolling_elsewhere`] is left empty.
pub async fn observe_cluster(
    context: &Context,
    cluster: &SilhouetteCluster,
    mode: ReadMode,
) -> Result<Observed, ObserveError> {
    let subject = Subject::of(cluster)?;
    let children = context.children(cluster)?;
    let objects = Objects::read(context, subject, &children, mode).await?;
    let tls = encryption::read(context, cluster, &objects, mode).await?;
    let warnings = context.caches(subject.namespace).await?.filter(|_| mode == ReadMode::Cached).map(Caches::warnings);
    let ((reports, lockouts), drift, obstacles) = tokio::join!(
        ask_all(context, subject, &objects),
        find_drift(context, subject, &children, &objects),
        obstacles(&context.client, warnings, subject, &objects)
    );
    let observed = observe(subject, &objects, &reports, drift, Timestamp::now())?;
    let recorded_need = cluster.status.as_ref().and_then(|status| status.needed_memory.as_deref());
    Ok(Observed {
        obstacles,
        lockouts,
        needed_memory: observed.needed_memory.or_else(|| ByteQuantity::from(recorded_need?).bytes().ok()),
        tls: encryption::with_pods(tls, subject, &objects, &reports),
        ..observed
    })
}

/// The cluster to observe.
#[derive(Debug, Clone, Copy)]
struct Subject<'a> {
    namespace: &'a str,
    name: &'a str,
    /// Desired number of voters.
    replicas: u32,
    /// `status.clusterId`.
    recorded: Option<&'a str>,
}

impl<'a> Subject<'a> {
    fn of(cluster: &'a SilhouetteCluster) -> Result<Self, ObserveError> {
        let metadata = &cluster.metadata;
        Ok(Self {
            namespace: metadata.namespace.as_deref().ok_or(ObserveError::Unnamed { missing: "namespace" })?,
            name: metadata.name.as_deref().ok_or(ObserveError::Unnamed { missing: "name" })?,
            replicas: cluster.spec.replicas,
            recorded: cluster.status.as_ref().and_then(|status| status.cluster_id.as_deref()),
        })
    }
}

/// Combines what was read into an observation.
fn observe(
    subject: Subject<'_>,
    objects: &Objects,
    reports: &BTreeMap<Ordinal, NodeReport>,
    drift: Drift,
    now: Timestamp,
) -> Result<Observed, ObserveError> {
    let mut by_ordinal: BTreeMap<Ordinal, Replica> = BTreeMap::new();
    for claim in &objects.claims {
        if let Some(ordinal) = replicas::ordinal_of_claim(subject.name, &claim.name_any()) {
            by_ordinal.entry(ordinal).or_default().claim = Some(replicas::claim_of_set(claim, objects.set.as_deref()));
        }
    }
    for pod in &objects.pods {
        if let Some(ordinal) = replicas::ordinal_of_pod(subject.name, &pod.name_any()) {
            let machine = replicas::machine_name(pod).map(|name| (name, objects.machines.get(name).map(AsRef::as_ref)));
            by_ordinal.entry(ordinal).or_default().pod = Some(replicas::pod_seen(pod, machine, now));
        }
    }
    for (ordinal, report) in reports {
        if let Some(answer) = members::answer(report) {
            let replica = by_ordinal.entry(*ordinal).or_default();
            (replica.answer, replica.health) = (answer, health::health(report));
            replica.index = members::own_index(report);
            replica.version = members::version(&report.identity);
            replica.latest_cluster_version = Some(report.identity.latest_cluster_version);
        }
    }
    let mut observed = Observed {
        recorded: subject.recorded.map(ClusterId::from),
        set: objects.set.as_deref().map(|set| objects::set_seen(set, &drift)),
        budget: objects.budget.as_deref().map(|budget| objects::budget_seen(budget, drift.is_budget_outdated)),
        outdated: drift.outdated,
        replicas: by_ordinal,
        obstacles: BTreeMap::new(),
        lockouts: BTreeMap::new(),
        cluster: None,
        needed_memory: None,
        stored_bytes: None,
        tls: TlsSeen::default(),
        rolling_elsewhere: None,
    };
    observed.cluster = members::cluster_seen(subject, &observed, reports)?;
    if let Some((cluster, report)) = observed.led().and_then(|led| Some((led, reports.get(&led.leader()?.ordinal)?))) {
        let limit = objects.pods.iter().filter_map(|pod| replicas::memory_limit(pod)).max();
        observed.needed_memory = members::needed_memory(cluster, report, limit);
        observed.stored_bytes = Some(report.status.stored_bytes);
    }
    Ok(observed)
}

/// Asks all nodes of a cluster. Returns the reports of those that answer, and why others lock the operator out.
async fn ask_all(
    context: &Context,
    subject: Subject<'_>,
    objects: &Objects,
) -> (BTreeMap<Ordinal, NodeReport>, BTreeMap<Ordinal, String>) {
    let nodes = objects.pods.iter().filter_map(|pod| reachable(context, subject, pod));
    let responses = nodes.map(|(ordinal, node)| async move { (ordinal, node.ask().await, node) });
    let (mut reports, mut lockouts) = (BTreeMap::new(), BTreeMap::new());
    for (ordinal, response, node) in join_all(responses).await {
        let pod = node.pod();
        match response {
            Ok(report) if is_of_pod(&report.identity, &pod.namespace, &pod.name) => {
                reports.insert(ordinal, report);
            }
            Ok(report) => {
                let answers = report.identity.name;
                tracing::warn!(pod = pod.name, answers, "a different node answered at the pod's address");
            }
            Err(error) => {
                tracing::debug!("{error}");
                lockouts.extend(error.lockout().map(|why| (ordinal, one_line(&why))));
            }
        }
    }
    (reports, lockouts)
}

/// The node with this ordinal, for a call.
pub async fn node(context: &Context, cluster: &SilhouetteCluster, ordinal: Ordinal) -> Result<Node, ObserveError> {
    let subject = Subject::of(cluster)?;
    let pods = read_pods(context, subject, ReadMode::Cached).await?;
    let mut nodes = pods.iter().filter_map(|pod| reachable(context, subject, pod));
    let node = nodes.find(|(found, _)| *found == ordinal).map(|(_, node)| node);
    node.ok_or_else(|| ObserveError::NoAddress { pod: format!("{}-{ordinal}", subject.name) })
}

/// The node that reports itself as the cluster's leader, for a call.
pub async fn leader(context: &Context, cluster: &SilhouetteCluster, id: &ClusterId) -> Result<Node, ObserveError> {
    let subject = Subject::of(cluster)?;
    let pods = read_pods(context, subject, ReadMode::Cached).await?;
    let nodes: Vec<Node> = pods.iter().filter_map(|pod| Some(reachable(context, subject, pod)?.1)).collect();
    let responses = join_all(nodes.into_iter().map(|node| async move { (node.status().await, node) })).await;
    let leaders = responses.into_iter().filter_map(|(status, node)| {
        let status = status.inspect_err(|error: &NodeError| tracing::debug!("{error}")).ok()?;
        let identity = status.identity.as_ref()?;
        let (cluster, member) = membership(identity)?;
        let is_right_pod = is_of_pod(identity, &node.pod().namespace, &node.pod().name);
        (is_right_pod && cluster == *id && status.leader_id == member.0).then_some((status.term, node))
    });
    // A previous leader may not know yet that it has been replaced.
    let leader = leaders.max_by_key(|(term, _)| *term).map(|(_, node)| node);
    leader.ok_or_else(|| ObserveError::NoLeader { cluster: id.0.clone() })
}

/// The node in a pod, if the pod has an address and may be running.
fn reachable(context: &Context, subject: Subject<'_>, pod: &Pod) -> Option<(Ordinal, Node)> {
    let name = pod.name_any();
    let ordinal = replicas::ordinal_of_pod(subject.name, &name)?;
    let status = pod.status.as_ref()?;
    // The address of a pod that has ended may belong to another pod by now.
    if matches!(status.phase.as_deref(), Some("Failed" | "Succeeded")) {
        return None;
    }
    let ip: IpAddr = status.pod_ip.as_deref()?.parse().ok()?;
    let address = PodAddress::new(subject.namespace, &name, Uid(pod.uid()?), ip);
    if !encryption::is_secured(pod) {
        return Some((ordinal, context.nodes.node(&address)));
    }
    let credentials = context.tls.credentials(subject.namespace, subject.name)?;
    Some((ordinal, context.nodes.secured_node(&address, &credentials)))
}

/// Why a cluster cannot be observed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ObserveError {
    /// The resource was not read from an API server.
    #[error("the resource has no {missing}")]
    Unnamed { missing: &'static str },
    /// The spec does not result in valid objects.
    #[error(transparent)]
    Resources(#[from] ResourcesError),
    /// The API server refused the request, or could not be reached.
    #[error("cannot read {what}: {source}")]
    Api {
        /// Such as `pods`.
        what: &'static str,
        source: kube::Error,
    },
    /// The watch caches were never filled.
    #[error(transparent)]
    Watch(#[from] WatchError),
    /// The operator does not watch this namespace.
    #[error("namespace {namespace} is not watched")]
    NotWatched { namespace: String },
    /// A member does not run in a pod of the cluster's StatefulSet, so the operator cannot manage it.
    #[error(
        "member {member} has the name {name:?}, which is not a pod of this cluster; the operator manages only members \
         in pods: remove this one with `silhouettectl cluster remove`"
    )]
    MemberWithoutPod { member: MemberId, name: String },
    /// The pod does not exist, or has no address yet.
    #[error("{pod} has no address")]
    NoAddress { pod: String },
    /// No node that answers leads the cluster.
    #[error("no leader of cluster {cluster} answers")]
    NoLeader { cluster: String },
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The cluster's certificates cannot be read, or the operator cannot authenticate to its nodes.
    #[error(transparent)]
    Tls(#[from] crate::tls::Error),
}
