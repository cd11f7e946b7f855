//! Reads the objects of a cluster, from the watch caches or from the API server.

use std::{collections::BTreeMap, fmt::Debug, sync::Arc};

use futures::future::try_join_all;
use k8s_openapi::{
    api::{
        apps::v1::StatefulSet,
        core::v1::{ConfigMap, Node, PersistentVolumeClaim, Pod, Service, ServiceAccount},
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::{apis::meta::v1::ObjectMeta, util::intstr::IntOrString},
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    api::ListParams,
    core::{NamespaceResourceScope, PartialObjectMeta},
};
use serde::de::DeserializeOwned;

use super::{
    Drift, ObserveError, ReadMode, Subject, replicas,
    replicas::{is_released, machine_name},
};
use crate::{
    context::{Caches, Context},
    desired::MAX_VOTERS,
    ids::{Ordinal, ResourceVersion, Revision, Uid},
    labels,
    observed::{BudgetSeen, Child, SetSeen},
    resources,
    resources::Children,
};

/// The existing objects of a cluster.
#[derive(Debug, Default)]
pub(super) struct Objects {
    pub(super) pods: Vec<Arc<Pod>>,
    pub(super) claims: Vec<Arc<PersistentVolumeClaim>>,
    pub(super) set: Option<Arc<StatefulSet>>,
    pub(super) budget: Option<Arc<PodDisruptionBudget>>,
    /// The nodes' configurations, current and old.
    pub(super) config_maps: Vec<Arc<ConfigMap>>,
    /// Versions of the other child objects.
    pub(super) children: BTreeMap<Child, ResourceVersion>,
    /// The Kubernetes nodes that pods run on, by name.
    pub(super) machines: BTreeMap<String, Arc<Node>>,
}

/// All child objects that may be applied at any time, in this order. The StatefulSet controller creates claims.
pub(super) const CHILDREN: [Child; 6] = [
    Child::ServiceAccount,
    Child::ConfigMap,
    Child::HeadlessService,
    Child::Service,
    Child::RetrievalService,
    Child::NetworkPolicy,
];

impl Objects {
    pub(super) async fn read(
        context: &Context,
        subject: Subject<'_>,
        children: &Children,
        mode: ReadMode,
    ) -> Result<Self, ObserveError> {
        let client = &context.client;
        match (mode, context.caches(subject.namespace).await?) {
            (ReadMode::Cached, Some(caches)) => {
                context.nodes.retain(|pod| caches.has(pod));
                let mut objects = Self::cached(caches, subject, children)?;
                objects.find_unlabelled(client, subject, children).await?;
                Ok(objects)
            }
            _ => Self::fresh(context, subject, children).await,
        }
    }

    /// Reads from the watch caches.
    fn cached(caches: &Caches, subject: Subject<'_>, desired: &Children) -> Result<Self, ObserveError> {
        let Subject { namespace, name, .. } = subject;
        let cached =
            caches.of(namespace).ok_or_else(|| ObserveError::NotWatched { namespace: namespace.to_owned() })?;
        let pods = cached.pods.of_cluster(namespace, name);
        let machines = pods.iter().filter_map(|pod| machine_name(pod));
        let machines = machines.filter_map(|machine| Some((machine.to_owned(), caches.machine(machine)?))).collect();
        let metadata = |child: Child| {
            let name = desired.name(child);
            match child {
                Child::ServiceAccount => cached.accounts.get(namespace, &name).map(|object| object.meta().clone()),
                Child::ConfigMap => cached.config_maps.get(namespace, &name).map(|object| object.meta().clone()),
                Child::HeadlessService | Child::Service | Child::RetrievalService => {
                    cached.services.get(namespace, &name).map(|object| object.meta().clone())
                }
                Child::NetworkPolicy => cached.policies.get(namespace, &name).map(|object| object.meta().clone()),
                Child::Claims | Child::Pods => None,
            }
        };
        let version = |child: Child| metadata(child).and_then(|present| child_version(desired, child, present));
        let children = CHILDREN.into_iter().filter_map(|child| Some((child, version(child)?)));
        Ok(Self {
            claims: cached.claims.of_cluster(namespace, name),
            set: cached.sets.get(namespace, &resources::main(name)).filter(|set| desired.may_write(set.meta())),
            budget: cached
                .budgets
                .get(namespace, &resources::main(name))
                .filter(|budget| desired.may_write(budget.meta())),
            config_maps: cached.config_maps.of_cluster(namespace, name),
            children: children.collect(),
            machines,
            pods,
        })
    }

    /// Reads missing objects from the API server. The watches select by label, so an object whose label was removed
    /// would never be found, and could not be created again either.
    async fn find_unlabelled(
        &mut self,
        client: &Client,
        subject: Subject<'_>,
        children: &Children,
    ) -> Result<(), ObserveError> {
        let name = resources::main(subject.name);
        if self.set.is_none() {
            let found: Option<StatefulSet> = get(client, subject, "the StatefulSet", &name).await?;
            self.set = found.filter(|set| children.may_write(set.meta())).map(Arc::new);
        }
        // A cluster with one voter has no budget, so there is no need to look for it in each pass.
        if self.budget.is_none() && self.set.as_deref().is_some_and(|set| set_size(set) > 1) {
            let found: Option<PodDisruptionBudget> = get(client, subject, "the PodDisruptionBudget", &name).await?;
            self.budget = found.filter(|budget| children.may_write(budget.meta())).map(Arc::new);
        }
        self.find_claims(client, subject).await
    }

    /// Reads missing claims by name: a pod uses the claim with its name, with or without the label. A user may have
    /// restored a claim from a backup.
    async fn find_claims(&mut self, client: &Client, subject: Subject<'_>) -> Result<(), ObserveError> {
        // Before the operator creates or scales up the StatefulSet, it must know every claim that the pods will use.
        let count = self.set.as_deref().map_or(MAX_VOTERS, set_size).max(subject.replicas).min(replicas::MAX_REPLICAS);
        let seen: Vec<String> = self.claims.iter().map(|claim| claim.name_any()).collect();
        let names = (0..count).map(|ordinal| resources::claim(subject.name, Ordinal(ordinal)));
        let missing: Vec<String> = names.filter(|name| !seen.contains(name)).collect();
        let found = missing.iter().map(|name| get::<PersistentVolumeClaim>(client, subject, "claims", name));
        self.claims.extend(try_join_all(found).await?.into_iter().flatten().map(Arc::new));
        Ok(())
    }

    /// Reads from the API server's store.
    async fn fresh(context: &Context, subject: Subject<'_>, children: &Children) -> Result<Self, ObserveError> {
        let client = &context.client;
        let main = resources::main(subject.name);
        let versions = try_join_all(CHILDREN.into_iter().map(|child| version(client, subject, children, child)));
        let (pods, claims, set, budget, config_maps, versions) = tokio::try_join!(
            list::<Pod>(client, subject, "pods"),
            list::<PersistentVolumeClaim>(client, subject, "claims"),
            get::<StatefulSet>(client, subject, "the StatefulSet", &main),
            get::<PodDisruptionBudget>(client, subject, "the PodDisruptionBudget", &main),
            list::<ConfigMap>(client, subject, "configurations"),
            versions,
        )?;
        let machines = try_join_all(pods.iter().filter_map(|pod| machine_name(pod)).map(|name| machine(context, name)));
        let machines = machines.await?.into_iter().flatten().collect();
        let mut objects = Self {
            machines,
            pods,
            claims,
            config_maps,
            set: set.filter(|set| children.may_write(set.meta())).map(Arc::new),
            budget: budget.filter(|budget| children.may_write(budget.meta())).map(Arc::new),
            children: versions.into_iter().flatten().collect(),
        };
        objects.find_claims(client, subject).await?;
        Ok(objects)
    }
}

pub(super) async fn read_pods(
    context: &Context,
    subject: Subject<'_>,
    mode: ReadMode,
) -> Result<Vec<Arc<Pod>>, ObserveError> {
    match (mode, context.caches(subject.namespace).await?) {
        (ReadMode::Cached, Some(caches)) => {
            let cached = caches.of(subject.namespace);
            Ok(cached.map_or_default(|cached| cached.pods.of_cluster(subject.namespace, subject.name)))
        }
        _ => list(&context.client, subject, "pods").await,
    }
}

/// The version of a child object that may be applied at any time.
async fn version(
    client: &Client,
    subject: Subject<'_>,
    children: &Children,
    child: Child,
) -> Result<Option<(Child, ResourceVersion)>, ObserveError> {
    let name = children.name(child);
    let what = child.as_str();
    let present = match child {
        Child::ServiceAccount => read_metadata::<ServiceAccount>(client, subject, what, &name).await?,
        Child::ConfigMap => read_metadata::<ConfigMap>(client, subject, what, &name).await?,
        Child::HeadlessService | Child::Service | Child::RetrievalService => {
            read_metadata::<Service>(client, subject, what, &name).await?
        }
        Child::NetworkPolicy => read_metadata::<NetworkPolicy>(client, subject, what, &name).await?,
        Child::Claims | Child::Pods => None,
    };
    Ok(present.and_then(|present| Some((child, child_version(children, child, present)?))))
}

/// The version of an object with the name of a child, if it counts as that child.
fn child_version(children: &Children, child: Child, present: ObjectMeta) -> Option<ResourceVersion> {
    children.is_child(child, &present).then(|| ResourceVersion(present.resource_version.unwrap_or_default()))
}

async fn read_metadata<K>(
    client: &Client,
    subject: Subject<'_>,
    what: &'static str,
    name: &str,
) -> Result<Option<ObjectMeta>, ObserveError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    let object: Option<PartialObjectMeta<K>> = get(client, subject, what, name).await?;
    Ok(object.map(|object| object.metadata))
}

async fn get<K>(
    client: &Client,
    subject: Subject<'_>,
    what: &'static str,
    name: &str,
) -> Result<Option<K>, ObserveError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    let objects: Api<K> = Api::namespaced(client.clone(), subject.namespace);
    objects.get_opt(name).await.map_err(|source| ObserveError::Api { what, source })
}

async fn list<K>(client: &Client, subject: Subject<'_>, what: &'static str) -> Result<Vec<Arc<K>>, ObserveError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    let objects: Api<K> = Api::namespaced(client.clone(), subject.namespace);
    let of_cluster = ListParams::default().labels(&format!("{}={}", labels::CLUSTER, subject.name));
    let listed = objects.list(&of_cluster).await.map_err(|source| ObserveError::Api { what, source })?;
    Ok(listed.items.into_iter().map(Arc::new).collect())
}

async fn machine(context: &Context, name: &str) -> Result<Option<(String, Arc<Node>)>, ObserveError> {
    if context.platform.ignores_machines {
        return Ok(Some((name.to_owned(), Arc::default())));
    }
    let machine = Api::<Node>::all(context.client.clone()).get_opt(name).await;
    let machine = machine.map_err(|source| ObserveError::Api { what: "Kubernetes nodes", source })?;
    Ok(machine.map(|machine| (name.to_owned(), Arc::new(machine))))
}

pub(super) fn set_seen(set: &StatefulSet, drift: &Drift) -> SetSeen {
    let status = set.status.as_ref();
    SetSeen {
        uid: Uid(set.uid().unwrap_or_default()),
        version: ResourceVersion(set.resource_version().unwrap_or_default()),
        replicas: set_size(set),
        revision: Revision(status.and_then(|status| status.update_revision.clone()).unwrap_or_default()),
        is_observed: is_observed(set.metadata.generation, status.and_then(|status| status.observed_generation)),
        released: is_released(set.annotations()),
        is_outdated: drift.is_set_outdated,
        is_claim_metadata_outdated: drift.is_claim_metadata_outdated,
        claim_bytes: resources::claim_size(set).and_then(replicas::bytes),
        claim_class: resources::claim_class(set),
    }
}

/// The desired number of pods; the default is one.
pub(super) fn set_size(set: &StatefulSet) -> u32 {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1);
    u32::try_from(replicas).unwrap_or_default()
}

/// Whether an object's controller has processed the current spec.
pub(super) fn is_observed(generation: Option<i64>, observed: Option<i64>) -> bool {
    observed.is_some_and(|observed| generation.is_none_or(|generation| observed >= generation))
}

/// The observed budget. If it differs from the spec in more than its number, it may not protect any pod.
pub(super) fn budget_seen(budget: &PodDisruptionBudget, is_outdated: bool) -> BudgetSeen {
    let status = budget.status.as_ref();
    BudgetSeen {
        version: ResourceVersion(budget.resource_version().unwrap_or_default()),
        min_available: if is_outdated { 0 } else { min_available(budget) },
        released: is_released(budget.annotations()),
        is_observed: is_observed(budget.metadata.generation, status.and_then(|status| status.observed_generation)),
    }
}

/// Pods that must stay Ready. A percentage does not come from the operator and counts as 0.
pub(super) fn min_available(budget: &PodDisruptionBudget) -> u32 {
    match budget.spec.as_ref().and_then(|spec| spec.min_available.as_ref()) {
        Some(IntOrString::Int(pods)) => u32::try_from(*pods).unwrap_or_default(),
        Some(IntOrString::String(_)) | None => 0,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn set(generation: i64, status: &Value) -> StatefulSet {
        from_value(json!({
            "metadata": { "name": "demo", "uid": "s1", "resourceVersion": "44", "generation": generation },
            "spec": { "replicas": 3, "serviceName": "demo-headless", "selector": {}, "template": {} },
            "status": status,
        }))
        .expect("a StatefulSet")
    }

    #[test]
    fn the_revision_is_that_of_new_pods() {
        let status = json!({ "replicas": 3, "observedGeneration": 2, "currentRevision": "demo-old", "updateRevision": "demo-new" });
        let seen = set_seen(&set(2, &status), &Drift::default());
        assert_eq!((seen.uid, seen.version, seen.replicas), (Uid::from("s1"), ResourceVersion::from("44"), 3));
        assert_eq!((seen.revision, seen.is_observed, seen.released), (Revision::from("demo-new"), true, false));
    }

    #[test]
    fn a_set_is_not_observed_until_its_controller_has_processed_it() {
        let status = json!({ "replicas": 3, "observedGeneration": 2, "updateRevision": "demo-new" });
        assert!(!set_seen(&set(3, &status), &Drift::default()).is_observed);
        assert!(!set_seen(&set(1, &json!({ "replicas": 0 })), &Drift::default()).is_observed);
    }

    #[test]
    fn the_released_mark_of_a_set_is_observed() {
        let mut released = set(1, &json!({ "replicas": 3 }));
        released.annotations_mut().insert("silhouette.dev/released".to_owned(), "true".to_owned());
        assert!(set_seen(&released, &Drift::default()).released);
    }

    #[test]
    fn a_set_without_a_size_asks_for_one_pod() {
        let mut set = set(1, &json!({ "replicas": 1 }));
        set.spec.as_mut().expect("a spec").replicas = None;
        let seen = set_seen(&set, &Drift { is_set_outdated: true, ..Drift::default() });
        assert_eq!((seen.replicas, seen.is_outdated), (1, true));
    }

    fn budget(min_available: &Value, observed: i64) -> PodDisruptionBudget {
        from_value(json!({
            "metadata": { "name": "demo", "resourceVersion": "51", "generation": 2 },
            "spec": { "minAvailable": min_available, "selector": {} },
            "status": {
                "observedGeneration": observed, "currentHealthy": 3, "desiredHealthy": 2, "disruptionsAllowed": 1,
                "expectedPods": 3,
            },
        }))
        .expect("a budget")
    }

    #[test]
    fn a_budget_is_in_force_once_its_controller_has_processed_it() {
        let seen = budget_seen(&budget(&json!(2), 2), false);
        assert_eq!((seen.version, seen.min_available), (ResourceVersion::from("51"), 2));
        assert!(seen.is_observed && !seen.released);
        assert!(!budget_seen(&budget(&json!(2), 1), false).is_observed);
    }

    #[test]
    fn a_budget_that_differs_from_the_spec_counts_as_zero() {
        assert_eq!(budget_seen(&budget(&json!(2), 2), true).min_available, 0);
        assert_eq!(budget_seen(&budget(&json!("50%"), 2), false).min_available, 0);
    }

    #[test]
    fn the_released_mark_of_a_budget_is_observed() {
        let mut released = budget(&json!(2), 2);
        released.annotations_mut().insert("silhouette.dev/released".to_owned(), "true".to_owned());
        assert!(budget_seen(&released, false).released);
    }
}
