//! Watch caches with the objects of all clusters. There is one watch per kind and namespace, independent of the number
//! of clusters.

use std::{fmt::Debug, future, sync::Arc, time::Duration};

use futures::StreamExt as _;
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{ConfigMap, Node, NodeStatus, PersistentVolumeClaim, Pod, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    core::{NamespaceResourceScope, PartialObjectMeta},
    runtime::{
        WatchStreamExt as _,
        reflector::{self, ObjectRef, Store, store::Writer},
        watcher::{self, watcher},
    },
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::{sync::broadcast, time::timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::{connection::watch_config, labels, nodes::PodAddress, warnings::WarningCache};

/// Capacity of the channel for changes. A receiver that misses some is covered by the periodic passes.
const CHANGES_CAPACITY: usize = 1024;

/// Caches of all kinds that an observation reads.
pub(crate) struct Caches {
    namespaces: Vec<NamespaceCaches>,
    /// `None` if Kubernetes nodes are ignored.
    machines: Option<Cache<Node>>,
    changes: broadcast::Sender<ClusterChange>,
    /// Events are not watched: few of them matter, and only while a pod does not run.
    warnings: WarningCache,
}

/// The cluster with a changed object, by namespace and name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterChange {
    pub namespace: String,
    pub cluster: String,
}

/// Caches of one namespace, or of all.
pub(crate) struct NamespaceCaches {
    pub(crate) pods: Cache<Pod>,
    pub(crate) claims: Cache<PersistentVolumeClaim>,
    pub(crate) sets: Cache<StatefulSet>,
    pub(crate) budgets: Cache<PodDisruptionBudget>,
    pub(crate) config_maps: Cache<ConfigMap>,
    // For the others, the metadata is sufficient.
    pub(crate) accounts: Cache<PartialObjectMeta<ServiceAccount>>,
    pub(crate) services: Cache<PartialObjectMeta<Service>>,
    pub(crate) policies: Cache<PartialObjectMeta<NetworkPolicy>>,
}

impl Caches {
    pub(super) fn start(client: &Client, namespaces: &[String], ignores_machines: bool) -> Self {
        let (changes, _) = broadcast::channel(CHANGES_CAPACITY);
        let sender = changes.clone();
        let notify: Notify = Arc::new(move |namespace, cluster| {
            // Sending fails if there is no receiver.
            sender.send(ClusterChange { namespace: namespace.to_owned(), cluster: cluster.to_owned() }).ok();
        });
        let namespaces = match namespaces {
            [] => vec![NamespaceCaches::start(client, None, &notify)],
            some => some.iter().map(|namespace| NamespaceCaches::start(client, Some(namespace), &notify)).collect(),
        };
        let machines = (!ignores_machines).then(|| Cache::start_all(client, strip_machine));
        Self { namespaces, machines, changes, warnings: WarningCache::default() }
    }

    /// Waits until the initial lists that an observation in this namespace needs are complete, and not for other
    /// namespaces.
    pub(super) async fn wait_until_synced(&self, namespace: &str) -> Result<(), WatchError> {
        if let Some(objects) = self.of(namespace) {
            objects.wait_until_synced().await?;
        }
        if let Some(machines) = &self.machines {
            machines.wait_until_synced().await?;
        }
        Ok(())
    }

    /// The caches of a namespace; `None` if it is not watched.
    pub(crate) fn of(&self, namespace: &str) -> Option<&NamespaceCaches> {
        self.namespaces.iter().find(|caches| caches.pods.covers(namespace))
    }

    pub(crate) fn machine(&self, name: &str) -> Option<Arc<Node>> {
        self.machines.as_ref().map_or_else(|| Some(Arc::default()), |machines| machines.get_global(name))
    }

    pub(crate) fn warnings(&self) -> &WarningCache {
        &self.warnings
    }

    pub(super) fn changes(&self) -> broadcast::Receiver<ClusterChange> {
        self.changes.subscribe()
    }

    /// Whether exactly this pod still exists.
    pub(crate) fn has(&self, pod: &PodAddress) -> bool {
        let present = self.of(&pod.namespace).and_then(|caches| caches.pods.get(&pod.namespace, &pod.name));
        present.is_some_and(|present| present.metadata.uid.as_deref() == Some(pod.uid.0.as_str()))
    }
}

impl NamespaceCaches {
    fn start(client: &Client, namespace: Option<&str>, notify: &Notify) -> Self {
        Self {
            pods: Cache::start(client, namespace, notify.clone()),
            claims: Cache::start(client, namespace, notify.clone()),
            sets: Cache::start(client, namespace, notify.clone()),
            budgets: Cache::start(client, namespace, notify.clone()),
            config_maps: Cache::start(client, namespace, notify.clone()),
            accounts: Cache::start(client, namespace, notify.clone()),
            services: Cache::start(client, namespace, notify.clone()),
            policies: Cache::start(client, namespace, notify.clone()),
        }
    }

    async fn wait_until_synced(&self) -> Result<(), WatchError> {
        tokio::try_join!(
            self.pods.wait_until_synced(),
            self.claims.wait_until_synced(),
            self.sets.wait_until_synced(),
            self.budgets.wait_until_synced(),
            self.config_maps.wait_until_synced(),
            self.accounts.wait_until_synced(),
            self.services.wait_until_synced(),
            self.policies.wait_until_synced(),
        )?;
        Ok(())
    }
}

/// Removes everything from a Kubernetes node except for the fields that the operator reads, because the rest is large.
fn strip_machine(machine: &mut Node) {
    machine.metadata.annotations = None;
    machine.labels_mut().retain(|name, _| name == labels::ZONE);
    machine.spec = None;
    if let Some(status) = &mut machine.status {
        let conditions = status.conditions.take();
        *status = NodeStatus { conditions, ..NodeStatus::default() };
    }
}

/// Timeout for the initial list of objects.
const READ_TIME_LIMIT: Duration = Duration::from_secs(10);

/// Objects whose initial list never completed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot watch {resource}: {cause}")]
pub struct WatchError {
    /// Such as `pods`.
    pub resource: String,
    /// The last error of the API server.
    pub cause: String,
}

/// Types that a cache can hold.
pub(crate) trait Cacheable:
    Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static
{
}

impl<K> Cacheable for K where K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static {}

/// The objects of one kind, in one namespace or in all, or of a kind without namespaces.
pub(crate) struct Cache<K: Cacheable> {
    /// `None` means all namespaces.
    namespace: Option<String>,
    store: Store<K>,
    /// The last error of the watch.
    last_error: Arc<Mutex<Option<String>>>,
    _watch: AbortOnDropHandle<()>,
}

/// Called with the cluster of each changed object.
pub(super) type Notify = Arc<dyn Fn(&str, &str) + Send + Sync>;

impl<K: Cacheable> Cache<K> {
    /// Watches objects that belong to a cluster.
    pub(super) fn start(client: &Client, namespace: Option<&str>, notify: Notify) -> Self
    where
        K: Resource<Scope = NamespaceResourceScope>,
    {
        let objects = match namespace {
            Some(namespace) => Api::namespaced(client.clone(), namespace),
            None => Api::all(client.clone()),
        };
        let of_clusters = watch_config().labels(labels::CLUSTER);
        Self::watch(
            objects,
            of_clusters,
            namespace,
            |_| {},
            move |object| {
                if let (Some(namespace), Some(cluster)) = (object.namespace(), object.labels().get(labels::CLUSTER)) {
                    notify(&namespace, cluster);
                }
            },
        )
    }

    /// Watches all objects, and applies `strip` to each.
    pub(super) fn start_all(client: &Client, strip: fn(&mut K)) -> Self {
        Self::watch(Api::all(client.clone()), watch_config(), None, strip, |_| {})
    }

    fn watch(
        objects: Api<K>,
        config: watcher::Config,
        namespace: Option<&str>,
        strip: fn(&mut K),
        notify: impl Fn(&K) + Send + 'static,
    ) -> Self {
        let (store, writer): (Store<K>, Writer<K>) = reflector::store();
        let kind = K::kind(&());
        let last_error = Arc::new(Mutex::new(None));
        let watch_error = Arc::clone(&last_error);
        let watch = watcher(objects, config)
            .default_backoff()
            .modify(move |object| {
                // Managed fields make up most of an object's size, and the operator does not need them.
                object.managed_fields_mut().clear();
                strip(object);
            })
            .reflect(writer)
            .touched_objects()
            .for_each(move |touched| {
                match touched {
                    Ok(object) => notify(&object),
                    Err(error) => {
                        tracing::warn!("cannot watch {kind}: {error}");
                        *watch_error.lock() = Some(error.to_string());
                    }
                }
                future::ready(())
            });
        let watch = AbortOnDropHandle::new(tokio::spawn(watch));
        Self { namespace: namespace.map(str::to_owned), store, last_error, _watch: watch }
    }

    /// Waits until the initial list is complete. The timeout covers a missing permission, with which the list never
    /// completes.
    pub(super) async fn wait_until_synced(&self) -> Result<(), WatchError> {
        // Waiting fails only if the watch has ended, which happens when this cache is dropped.
        if timeout(READ_TIME_LIMIT, self.store.wait_until_ready()).await.is_ok() {
            return Ok(());
        }
        let cause = self.last_error.lock().clone().unwrap_or_else(|| "the API server does not answer".to_owned());
        Err(WatchError { resource: K::plural(&()).into_owned(), cause })
    }

    /// Whether this cache covers the namespace.
    pub(super) fn covers(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|covered| covered == namespace)
    }

    /// Returns an object of a namespace.
    pub(crate) fn get(&self, namespace: &str, name: &str) -> Option<Arc<K>>
    where
        K: Resource<Scope = NamespaceResourceScope>,
    {
        self.store.get(&ObjectRef::new(name).within(namespace))
    }

    /// Returns an object without a namespace.
    pub(super) fn get_global(&self, name: &str) -> Option<Arc<K>> {
        self.store.get(&ObjectRef::new(name))
    }

    /// Returns the objects of a cluster.
    pub(crate) fn of_cluster(&self, namespace: &str, cluster: &str) -> Vec<Arc<K>> {
        self.store.state_filter(|object| {
            object.meta().namespace.as_deref() == Some(namespace)
                && object.labels().get(labels::CLUSTER).is_some_and(|label| label == cluster)
        })
    }
}
