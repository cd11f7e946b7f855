//! Determines which clusters need a pass: those whose resource or one of whose objects has changed.

use std::future;

use futures::{Stream, StreamExt as _, channel::mpsc, stream};
use kube::{
    Api, Client,
    core::{DeserializeGuard, error_boundary::InvalidObject},
    runtime::{
        Predicate as _, PredicateConfig, WatchStreamExt as _, predicates,
        reflector::{self, ObjectRef, Store},
        watcher::{self, Event, watcher},
    },
};
use tokio::sync::broadcast::{Receiver, error::RecvError};
use tokio_util::task::AbortOnDropHandle;

use crate::{api::SilhouetteCluster, connection::watch_config, context::ClusterChange};

/// A cluster by name.
pub(super) type ClusterRef = ObjectRef<SilhouetteCluster>;

/// The resources of one namespace or of all.
pub(super) struct ResourceWatch {
    pub(super) store: Store<SilhouetteCluster>,
    pub(super) changes: mpsc::UnboundedReceiver<Result<ClusterRef, watcher::Error>>,
    /// Dropping this handle ends the watch.
    pub(super) task: AbortOnDropHandle<()>,
}

impl ResourceWatch {
    /// Starts the watch in its own task, so that the store is updated even while `changes` is not polled.
    pub(super) fn start(client: &Client, namespace: Option<&str>, selector: Option<&str>) -> Self {
        let client = client.clone();
        let resources: Api<DeserializeGuard<SilhouetteCluster>> = match namespace {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };
        let (store, writer) = reflector::store();
        let known = store.clone();
        // The operator writes the status after a pass; that must not start another pass.
        let spec_or_annotations = predicates::generation.combine(predicates::annotations);
        let config = watcher::Config { label_selector: selector.map(str::to_owned), ..watch_config() };
        let changed = watcher(resources, config)
            .default_backoff()
            .filter_map(move |event| future::ready(event.map(|event| parsed(event, &known)).transpose()))
            .reflect(writer)
            .touched_objects()
            .predicate_filter(spec_or_annotations, PredicateConfig::default());
        let (sender, changes) = mpsc::unbounded();
        let task = tokio::spawn(changed.for_each(move |change| {
            // The receiver is gone once the controller has ended.
            sender.unbounded_send(change.map(|cluster| ObjectRef::from_obj(&cluster))).ok();
            future::ready(())
        }));
        Self { store, changes, task: AbortOnDropHandle::new(task) }
    }
}

/// Filters out resources that cannot be parsed, such as one from before a field changed its type: one such resource
/// must not stop the operator from managing all others. Until it can be parsed, it is treated as deleted.
fn parsed(
    event: Event<DeserializeGuard<SilhouetteCluster>>,
    known: &Store<SilhouetteCluster>,
) -> Option<Event<SilhouetteCluster>> {
    let gone = |InvalidObject { error, metadata }| {
        let (namespace, name) = (metadata.namespace.unwrap_or_default(), metadata.name.unwrap_or_default());
        tracing::error!(namespace, cluster = name, "cannot parse the resource, ignoring it: {error}");
        let known = known.get(&ClusterRef::new(&name).within(&namespace))?;
        Some(Event::Delete((*known).clone()))
    };
    match event {
        Event::Apply(DeserializeGuard(read)) => read.map_or_else(gone, |cluster| Some(Event::Apply(cluster))),
        Event::Delete(DeserializeGuard(read)) => read.map_or_else(gone, |cluster| Some(Event::Delete(cluster))),
        // Resources that the list lacks count as deleted once it is complete.
        Event::InitApply(DeserializeGuard(read)) => read.map_err(gone).ok().map(Event::InitApply),
        Event::Init => Some(Event::Init),
        Event::InitDone => Some(Event::InitDone),
    }
}

/// Clusters with a changed object, limited to those in `store`.
pub(super) fn changed_clusters(
    changes: Receiver<ClusterChange>,
    store: Store<SilhouetteCluster>,
) -> impl Stream<Item = ClusterRef> + Send {
    stream::unfold(changes, |mut changes| async move {
        loop {
            match changes.recv().await {
                Ok(ClusterChange { namespace, cluster }) => {
                    return Some((ClusterRef::new(&cluster).within(&namespace), changes));
                }
                // The periodic pass covers missed changes.
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return None,
            }
        }
    })
    .filter(move |cluster| future::ready(store.get(cluster).is_some()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    /// A resource with this number of replicas, as the API server stores it.
    fn stored(name: &str, replicas: &Value) -> DeserializeGuard<SilhouetteCluster> {
        let spec = json!({
            "replicas": replicas, "image": { "name": "silhouette:0.9.0" }, "storage": { "size": "1Gi" },
            "tls": { "mode": "Disabled" },
        });
        let metadata = json!({ "name": name, "namespace": "ns", "uid": name });
        let resource = json!({
            "apiVersion": "silhouette.dev/v1alpha1", "kind": "SilhouetteCluster", "metadata": metadata, "spec": spec,
        });
        from_value(resource).expect("anything with metadata")
    }

    /// Names in a store after some events.
    fn names_after(events: Vec<Event<DeserializeGuard<SilhouetteCluster>>>) -> Vec<String> {
        let (store, mut writer) = reflector::store();
        for event in events {
            if let Some(event) = parsed(event, &store) {
                writer.apply_watcher_event(&event);
            }
        }
        let mut names: Vec<_> = store.state().iter().filter_map(|cluster| cluster.metadata.name.clone()).collect();
        names.sort();
        names
    }

    #[test]
    fn a_resource_that_cannot_be_parsed_does_not_affect_the_others() {
        let (good, bad) = (json!(3), json!("three"));
        let listed = || vec![Event::Init, Event::InitApply(stored("a", &good)), Event::InitApply(stored("b", &bad))];
        let mut events = listed();
        events.extend([Event::InitApply(stored("c", &good)), Event::InitDone]);
        assert_eq!(names_after(events.clone()), ["a", "c"]);
        events.push(Event::Apply(stored("b", &good)));
        assert_eq!(names_after(events.clone()), ["a", "b", "c"], "it can be read again");
        events.push(Event::Apply(stored("a", &bad)));
        assert_eq!(names_after(events.clone()), ["b", "c"], "it is no longer readable");
        events.extend([
            Event::Apply(stored("c", &bad)),
            Event::Delete(stored("c", &bad)),
            Event::Delete(stored("b", &good)),
        ]);
        assert_eq!(names_after(events), [""; 0]);
    }
}
