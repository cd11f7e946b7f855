//! Shared connections and caches: the API server, watched objects, and the nodes.

mod caches;

use std::{collections::HashMap, fmt, net::IpAddr, sync::Arc};

pub(crate) use caches::Caches;
pub use caches::{ClusterChange, WatchError};
use kube::Client;
use parking_lot::Mutex;
use tokio::sync::broadcast;

use crate::{
    api::SilhouetteCluster,
    ids::ResourceVersion,
    nodes::{Nodes, Timeouts},
    resources::{Children, ResourcesError},
    tls::{KeySource, Security},
};

/// Where the operator runs.
#[derive(Debug, Clone, Copy, Default)]
pub struct Platform {
    /// The first address of the operator's own pod. The nodes' pods have addresses of the same family first.
    pub pod_ip: Option<IpAddr>,
    /// Whether the operator may not read Kubernetes nodes. Each then counts as one that has never reported: neither
    /// lost nor Ready.
    pub ignores_machines: bool,
}

/// Connections, and caches that outlive a pass. Clones share them.
#[derive(Clone)]
pub struct Context {
    pub client: Client,
    pub nodes: Nodes,
    pub tls: Security,
    pub(crate) platform: Platform,
    caches: Option<Arc<Caches>>,
    drift_cache: Arc<DriftCache>,
}

impl Context {
    /// Watches the objects of all clusters in these namespaces, or in all if none are given, until the last clone is
    /// dropped.
    pub fn new(client: Client, namespaces: &[String], timeouts: Timeouts) -> Self {
        Self::without_caches(client, timeouts).watching(namespaces)
    }

    /// Creates a context without watches: each observation reads from the API server.
    pub fn without_caches(client: Client, timeouts: Timeouts) -> Self {
        Self {
            client,
            nodes: Nodes::new(timeouts),
            tls: Security::default(),
            platform: Platform::default(),
            caches: None,
            drift_cache: Arc::default(),
        }
    }

    /// The same context on this platform. Call it before [`Self::watching`].
    #[must_use]
    pub fn on_platform(self, platform: Platform) -> Self {
        Self { platform, ..self }
    }

    /// The same context with this source of the keys that verify tokens.
    #[must_use]
    pub fn with_token_keys(self, source: KeySource) -> Self {
        Self { tls: Security::new(source), ..self }
    }

    /// The same context with watches of these namespaces, or of all if none are given.
    #[must_use]
    pub fn watching(self, namespaces: &[String]) -> Self {
        let caches = Caches::start(&self.client, namespaces, self.platform.ignores_machines);
        Self { caches: Some(Arc::new(caches)), ..self }
    }

    /// Subscribes to clusters whose objects change; `None` without watches.
    pub fn changes(&self) -> Option<broadcast::Receiver<ClusterChange>> {
        self.caches.as_ref().map(|caches| caches.changes())
    }

    /// The caches, once the initial lists of a namespace are complete.
    pub(crate) async fn caches(&self, namespace: &str) -> Result<Option<&Caches>, WatchError> {
        let Some(caches) = self.caches.as_deref() else { return Ok(None) };
        caches.wait_until_synced(namespace).await?;
        Ok(Some(caches))
    }

    /// The objects of a resource, for the place where the operator runs. In a pod, the client's default namespace is the pod's.
    pub(crate) fn children(&self, cluster: &SilhouetteCluster) -> Result<Children, ResourcesError> {
        let children = Children::for_operator_in(cluster, Some(self.client.default_namespace()))?;
        Ok(children.for_platform(self.platform.pod_ip))
    }

    /// The cache of objects that were compared with the spec.
    pub(crate) fn drift_cache(&self) -> &DriftCache {
        &self.drift_cache
    }

    /// Removes cached data of a deleted cluster.
    pub fn forget(&self, namespace: &str, cluster: &str) {
        self.drift_cache.forget(namespace, cluster);
        self.tls.forget(namespace, cluster);
    }
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("watches", &self.caches.is_some()).finish_non_exhaustive()
    }
}

/// Namespace and name of a cluster.
type ClusterName<'a> = (&'a str, &'a str);

/// An object that can be compared with the spec.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum DriftKey {
    /// A child object that depends only on the resource, by its kind.
    Child(&'static str),
    Set,
    Budget,
}

/// The result of the last comparison of an object.
#[derive(Debug)]
pub(crate) struct DriftEntry {
    pub(crate) version: ResourceVersion,
    /// Hash of the desired object at that time.
    pub(crate) desired: blake3::Hash,
    /// Whether the object differed.
    pub(crate) is_outdated: bool,
}

/// Results for the objects of one cluster.
type ClusterDrift = HashMap<DriftKey, DriftEntry>;

/// Remembers for each object whether it matched the spec when it was last compared, by the cluster's namespace and
/// name.
#[derive(Debug, Default)]
pub(crate) struct DriftCache(Mutex<HashMap<(String, String), ClusterDrift>>);

impl DriftCache {
    /// Removes the results of a deleted cluster.
    fn forget(&self, namespace: &str, cluster: &str) {
        self.0.lock().remove(&owned((namespace, cluster)));
    }

    /// Whether an object of any version was outdated at the last comparison, if the desired object was the same.
    pub(crate) fn recall_any(&self, cluster: ClusterName<'_>, key: DriftKey, desired: blake3::Hash) -> Option<bool> {
        let clusters = self.0.lock();
        let entry = clusters.get(&owned(cluster))?.get(&key)?;
        (entry.desired == desired).then_some(entry.is_outdated)
    }

    /// Whether an object of this version is outdated, if known.
    pub(crate) fn recall(
        &self,
        cluster: ClusterName<'_>,
        key: DriftKey,
        version: &ResourceVersion,
        desired: blake3::Hash,
    ) -> Option<bool> {
        let clusters = self.0.lock();
        let entry = clusters.get(&owned(cluster))?.get(&key)?;
        (entry.version == *version && entry.desired == desired).then_some(entry.is_outdated)
    }

    pub(crate) fn remember(&self, cluster: ClusterName<'_>, key: DriftKey, entry: DriftEntry) {
        self.0.lock().entry(owned(cluster)).or_default().insert(key, entry);
    }
}

fn owned((namespace, name): ClusterName<'_>) -> (String, String) {
    (namespace.to_owned(), name.to_owned())
}
