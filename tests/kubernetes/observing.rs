//! Observes objects at a real API server: whether one matches the spec depends on the server's defaults, on how it
//! writes quantities, and on what others add.

mod reporting;

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::StatefulSet,
        core::v1::{PersistentVolumeClaim, Pod, ResourceQuota, Service},
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
};
use kube::{
    Config, ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams},
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};
use silhouette_harness::waiting::within;
use silhouette_operator::{
    api::SilhouetteCluster,
    connection::{Bounds, connect},
    context::Context,
    execute::{Outcome, carry_out},
    ids::{Ordinal, ResourceVersion, Uid},
    nodes::Timeouts,
    observe::{ReadMode, observe_cluster},
    observed::{Child, Observed},
    plan::Action,
    resources::Children,
    telemetry::Metrics,
};
use silhouette_tests::kubernetes::{Namespace, TIME_LIMIT};
use tokio::time::timeout;

const RESOURCE: &str = "
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata: {name: demo}
spec:
  replicas: 3
  image: {name: \"silhouette-server:0.9.0\"}
  storage: {size: 1024Mi}
  resources: {memory: 2048Mi}
  tls: {mode: Disabled}
  podTemplate:
    spec:
      containers:
        - name: silhouette-server
          env: [{name: SILHOUETTE__TELEMETRY__LOG_LEVEL, value: debug}]
        - name: sidecar
          image: registry.example/sidecar:1
          resources: {requests: {cpu: '0.5'}}
";

/// A resource whose objects are all applied, and which no operator reconciles.
struct Fixture {
    namespace: Namespace,
    resource: SilhouetteCluster,
    context: Context,
    metrics: Arc<Metrics>,
}

impl Fixture {
    async fn applied() -> Result<Self> {
        let namespace = Namespace::new().await?;
        namespace.apply(RESOURCE).await?;
        let resource = namespace.api::<SilhouetteCluster>().get("demo").await?;
        let metrics = Arc::new(Metrics::default());
        let folder = tempfile::tempdir()?;
        let kubeconfig = folder.path().join("kubeconfig");
        namespace.kubernetes().administrator()?.write_kubeconfig(&kubeconfig, namespace.name())?;
        let kubeconfig = Kubeconfig::read_from(kubeconfig)?;
        let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
        let bounds = Bounds { in_flight: 16, time_limit: Duration::from_mins(1) };
        let client = connect(config, bounds, Arc::clone(&metrics))?;
        let watched = [namespace.name().to_owned()];
        let context = Context::new(client, &watched, Timeouts::default());
        let fixture = Self { namespace, resource, context, metrics };
        for child in [
            Child::ServiceAccount,
            Child::ConfigMap,
            Child::HeadlessService,
            Child::Service,
            Child::RetrievalService,
            Child::NetworkPolicy,
        ] {
            fixture.execute(&Action::Apply { child }).await?;
        }
        fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await?;
        fixture.execute(&Action::SetBudget { min_available: Some(2), seen: None }).await?;
        Ok(fixture)
    }

    async fn execute(&self, action: &Action) -> Result<()> {
        Box::pin(carry_out(&self.context, &self.resource, action)).await.with_context(|| format!("{action:?}"))
    }

    async fn observe(&self, mode: ReadMode) -> Result<Observed> {
        Ok(observe_cluster(&self.context, &self.resource, mode).await?)
    }

    /// Observes the caches until they meet a condition.
    async fn until(&self, what: &str, shows: impl Fn(&Observed) -> bool) -> Result<Observed> {
        let mut changes = self.context.changes().context("the context watches nothing")?;
        let observing = async {
            loop {
                let observed = self.observe(ReadMode::Cached).await?;
                if shows(&observed) {
                    return Ok(observed);
                }
                // An error means missed changes, which is also a reason to observe again.
                drop(changes.recv().await);
            }
        };
        timeout(TIME_LIMIT, observing).await.with_context(|| format!("waited too long until {what}"))?
    }

    /// Observes until the controllers have processed the applied objects.
    async fn until_at_rest(&self) -> Result<Observed> {
        self.until("all objects match the spec", |observed| {
            let set = observed.set.as_ref().is_some_and(|set| set.is_observed && !set.revision.0.is_empty());
            let budget = observed.budget.as_ref().is_some_and(|budget| budget.is_observed);
            matches_spec(observed) && set && budget && observed.replicas.len() == 3
        })
        .await
    }

    /// Edits an object as a person does.
    async fn edit<K>(&self, name: &str, patch: &Value) -> Result<()>
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Clone
            + serde::de::DeserializeOwned
            + std::fmt::Debug,
    {
        let person = PatchParams { field_manager: Some("person".to_owned()), ..PatchParams::default() };
        self.namespace.api::<K>().patch(name, &person, &Patch::Merge(patch)).await?;
        Ok(())
    }

    /// The number of requests so far, except for watches.
    fn requests(&self) -> Result<u64> {
        let text = self.metrics.to_text()?;
        let lines = text.lines().filter(|line| line.starts_with("silhouette_operator_api_requests_total{"));
        let counted = lines.filter(|line| !line.contains("verb=\"watch\""));
        counted.map(|line| Ok(line.rsplit(' ').next().unwrap_or_default().parse::<u64>()?)).sum()
    }
}

fn matches_spec(observed: &Observed) -> bool {
    observed.outdated.is_empty()
        && observed.set.as_ref().is_some_and(|set| !set.is_outdated)
        && observed.budget.as_ref().is_some_and(|budget| budget.min_available == 2)
}

/// Applied objects match the spec after the API server has normalised them, and after others add fields.
#[tokio::test]
async fn neither_a_fresh_apply_nor_additions_by_others_count_as_drift() -> Result<()> {
    let fixture = Fixture::applied().await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(matches_spec(&observed), "{observed:#?}");
    let added = json!({ "metadata": { "annotations": { "example.org/note": "mine" }, "labels": { "team": "a" } } });
    fixture.edit::<Service>("demo", &added).await?;
    fixture.edit::<StatefulSet>("demo", &added).await?;
    fixture.edit::<PodDisruptionBudget>("demo", &added).await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(matches_spec(&observed), "{observed:#?}");
    fixture.namespace.passed();
    Ok(())
}

/// A StatefulSet that was stored without some defaults gets them with one rollout.
#[tokio::test]
async fn a_set_without_the_defaults_is_applied_once() -> Result<()> {
    let fixture = Fixture::applied().await?;
    let mut stored = Children::of(&fixture.resource)?.stateful_set(3)?;
    stored["metadata"]["annotations"] = json!({});
    stored["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut().context("no variables")?.truncate(1);
    let operator = PatchParams::apply("silhouette-operator").force();
    fixture.namespace.api::<StatefulSet>().patch("demo", &operator, &Patch::Apply(&stored)).await?;
    let observe = async || fixture.observe(ReadMode::Fresh).await?.set.context("a StatefulSet");
    ensure!(observe().await?.is_outdated, "it counts as current");
    within(TIME_LIMIT, "the StatefulSet is applied", async || {
        fixture.execute(&Action::ApplySet { replicas: 3, seen: Some(observe().await?.version) }).await
    })
    .await?;
    ensure!(!observe().await?.is_outdated, "it would be applied again");
    fixture.namespace.passed();
    Ok(())
}

/// Inherited labels change the StatefulSet, but not its pod template.
#[tokio::test]
async fn inherited_labels_restart_no_pod() -> Result<()> {
    let mut fixture = Fixture::applied().await?;
    let sets = fixture.namespace.api::<StatefulSet>();
    let before = sets.get("demo").await?;
    fixture.resource.spec.inherited_metadata = serde_json::from_value(json!({ "labels": { "team": "graphs" } }))?;
    within(TIME_LIMIT, "the StatefulSet is applied", async || {
        let seen = fixture.observe(ReadMode::Fresh).await?.set.context("a StatefulSet")?.version;
        fixture.execute(&Action::ApplySet { replicas: 3, seen: Some(seen) }).await
    })
    .await?;
    let after = sets.get("demo").await?;
    ensure!(after.labels().contains_key("team"), "it has not got the label");
    ensure!(after.spec.map(|spec| spec.template) == before.spec.map(|spec| spec.template), "all pods would restart");
    fixture.namespace.passed();
    Ok(())
}

/// Pods that a quota refuses are reported with the reason, which only an event has. The test writes the quota's
/// status, since its controller does not run here.
#[tokio::test]
async fn the_reason_why_a_pod_cannot_be_created_is_observed() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: full}, spec: {hard: {pods: \"0\"}}}";
    fixture.namespace.apply(quota).await?;
    let counted = json!({ "status": { "hard": { "pods": "0" }, "used": { "pods": "0" } } });
    let quotas = fixture.namespace.api::<ResourceQuota>();
    quotas.patch_status("full", &PatchParams::default(), &Patch::Merge(&counted)).await?;
    let pods = fixture.namespace.api::<Pod>();
    within(TIME_LIMIT, "the refusal is seen", async || {
        // The API server learns of a quota a moment after its creation, and may still admit a pod.
        if pods.get_opt("demo-1").await?.is_some() {
            pods.delete("demo-1", &DeleteParams::default().grace_period(0)).await?;
        }
        let obstacles = fixture.observe(ReadMode::Fresh).await?.obstacles;
        let reported = obstacles.get(&Ordinal(1)).context("nothing is reported")?;
        ensure!(reported.starts_with("cannot be created: ") && reported.contains("quota: full"), "{reported}");
        Ok(())
    })
    .await?;
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn the_zone_of_a_pods_machine_is_observed() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let machine = fixture.namespace.name();
    let metadata = json!({ "name": machine, "labels": { "topology.kubernetes.io/zone": "north" } });
    fixture.namespace.apply(&json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata }).to_string()).await?;
    let binding = json!({ "apiVersion": "v1", "kind": "Binding", "metadata": { "name": "demo-0" }, "target": { "name": machine } });
    let _: Value =
        fixture.namespace.api::<Pod>().create_subresource("binding", "demo-0", &<_>::default(), &binding).await?;
    for mode in [ReadMode::Cached, ReadMode::Fresh] {
        within(TIME_LIMIT, "the pod has a zone", async || {
            let observed = fixture.observe(mode).await?;
            let node = observed.replicas[&Ordinal(0)].pod.as_ref().and_then(|pod| pod.node.as_ref());
            ensure!(node.and_then(|node| node.zone.as_deref()) == Some("north"), "{node:?}");
            Ok(())
        })
        .await?;
    }
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn edited_fields_and_missing_objects_count_as_drift() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.edit::<Service>("demo", &json!({ "spec": { "selector": { "silhouette.dev/cluster": "other" } } })).await?;
    fixture.namespace.api::<NetworkPolicy>().delete("demo", &DeleteParams::default()).await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(observed.outdated == [Child::Service, Child::NetworkPolicy], "{:?}", observed.outdated);
    ensure!(observed.set.is_some_and(|set| !set.is_outdated), "the StatefulSet was not edited");
    let policy = json!({ "spec": { "unhealthyPodEvictionPolicy": "AlwaysAllow" } });
    fixture.edit::<PodDisruptionBudget>("demo", &policy).await?;
    fixture
        .edit::<StatefulSet>(
            "demo",
            &json!({ "spec": { "template": { "spec": { "terminationGracePeriodSeconds": 1 } } } }),
        )
        .await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(observed.set.is_some_and(|set| set.is_outdated), "the edit of the template is not seen");
    ensure!(observed.budget.is_some_and(|budget| budget.min_available == 0), "the edit of the budget is not seen");
    fixture.namespace.passed();
    Ok(())
}

/// Steps set the StatefulSet's size, and the annotation that announces a change of it.
#[tokio::test]
async fn the_size_and_the_release_annotation_do_not_count_as_drift() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.edit::<StatefulSet>("demo", &json!({ "spec": { "replicas": 5 } })).await?;
    let mark = json!({ "metadata": { "annotations": { "silhouette.dev/released": "true" } } });
    fixture.edit::<StatefulSet>("demo", &mark).await?;
    fixture.edit::<PodDisruptionBudget>("demo", &mark).await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(matches_spec(&observed), "{observed:#?}");
    let (set, budget) = (observed.set.context("a StatefulSet")?, observed.budget.context("a budget")?);
    ensure!(set.replicas == 5 && set.released && budget.released, "{set:?} {budget:?}");
    fixture.namespace.passed();
    Ok(())
}

/// A cached observation equals a fresh one, and makes no request to the API server.
#[tokio::test]
async fn observing_an_unchanged_cluster_sends_no_request() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let observing = async {
        // Controllers may still write to their objects, so retry until nothing changes during an attempt.
        loop {
            let fresh = fixture.observe(ReadMode::Fresh).await?;
            let before = fixture.requests()?;
            ensure!(before > 0, "requests are not counted");
            let mut is_unchanged = true;
            for _ in 0..5 {
                is_unchanged &= fixture.observe(ReadMode::Cached).await? == fresh;
            }
            let asked = fixture.requests()? - before;
            is_unchanged &= fixture.observe(ReadMode::Fresh).await? == fresh;
            if is_unchanged {
                return Ok(asked);
            }
        }
    };
    let asked = timeout(TIME_LIMIT, observing).await.context("a cached observation never equals a fresh one")??;
    ensure!(asked == 0, "{asked} requests");
    fixture.namespace.passed();
    Ok(())
}

/// A StatefulSet whose label was removed is still found: it could not be created a second time.
#[tokio::test]
async fn a_statefulset_without_its_label_is_found_and_counts_as_drift() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    fixture
        .edit::<StatefulSet>("demo", &json!({ "metadata": { "labels": { "silhouette.dev/cluster": null } } }))
        .await?;
    let observed = fixture
        .until("the missing label is noticed", |observed| observed.set.as_ref().is_none_or(|set| set.is_outdated))
        .await?;
    ensure!(observed.set.is_some(), "it was not found");
    fixture.namespace.passed();
    Ok(())
}

/// A pod uses the claim with its name, whether or not that has the label.
#[tokio::test]
async fn a_claim_without_its_label_is_found() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let unlabelled = json!({ "metadata": { "labels": { "silhouette.dev/cluster": null } } });
    fixture.edit::<PersistentVolumeClaim>("data-demo-1", &unlabelled).await?;
    let claim = fixture.namespace.api::<PersistentVolumeClaim>().get("data-demo-1").await?;
    ensure!(claim.labels().get("silhouette.dev/cluster").is_none(), "it still has its label");
    let version = ResourceVersion(claim.resource_version().unwrap_or_default());
    let is_seen = |observed: &Observed| {
        observed.claim(Ordinal(1)).is_some_and(|claim| claim.version == version) && observed.replicas.len() == 3
    };
    let fresh = fixture.observe(ReadMode::Fresh).await?;
    ensure!(is_seen(&fresh), "{:?}", fresh.replicas);
    fixture.until("the watch has lost the claim, and it is found by its name", is_seen).await?;
    fixture.namespace.passed();
    Ok(())
}

/// A user's policy with the cluster's name and label is not deleted, and does not block later steps.
#[tokio::test]
async fn a_users_network_policy_is_kept_when_ours_is_disabled() -> Result<()> {
    let mut fixture = Fixture::applied().await?;
    let policies = fixture.namespace.api::<NetworkPolicy>();
    fixture.edit::<NetworkPolicy>("demo", &json!({ "metadata": { "ownerReferences": null } })).await?;
    let disabled = json!({ "spec": { "networkPolicy": { "mode": "Disabled" } } });
    fixture.edit::<SilhouetteCluster>("demo", &disabled).await?;
    fixture.resource = fixture.namespace.api::<SilhouetteCluster>().get("demo").await?;
    let observed = fixture.observe(ReadMode::Fresh).await?;
    ensure!(observed.outdated.is_empty(), "{:?}", observed.outdated);
    fixture.execute(&Action::Apply { child: Child::NetworkPolicy }).await?;
    ensure!(policies.get_opt("demo").await?.is_some(), "it was deleted");
    fixture.namespace.passed();
    Ok(())
}

/// A claim that a user restored for a future pod is observed, and is not deleted.
#[tokio::test]
async fn an_unlabelled_claim_for_a_future_pod_is_observed_and_kept() -> Result<()> {
    let mut fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let claims = fixture.namespace.api::<PersistentVolumeClaim>();
    let restored = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-demo-3}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
    fixture.namespace.apply(restored).await?;
    ensure!(
        fixture.observe(ReadMode::Fresh).await?.claim(Ordinal(3)).is_none(),
        "the spec has no pod with that ordinal yet"
    );
    fixture.edit::<SilhouetteCluster>("demo", &json!({ "spec": { "replicas": 5 } })).await?;
    fixture.resource = fixture.namespace.api::<SilhouetteCluster>().get("demo").await?;
    for mode in [ReadMode::Fresh, ReadMode::Cached] {
        let observed = fixture.observe(mode).await?;
        ensure!(observed.claim(Ordinal(3)).is_some(), "{mode:?}: {:?}", observed.replicas);
        ensure!(observed.outdated.is_empty(), "{mode:?}: it is written to: {:?}", observed.outdated);
    }
    let claim = claims.get("data-demo-3").await?;
    let (uid, seen) =
        (Uid(claim.uid().context("a uid")?), ResourceVersion(claim.resource_version().unwrap_or_default()));
    for action in [
        Action::ReleaseClaim { ordinal: Ordinal(3), claim: uid.clone(), seen: seen.clone() },
        Action::DeleteClaim { ordinal: Ordinal(3), claim: uid, seen },
    ] {
        let result = carry_out(&fixture.context, &fixture.resource, &action).await;
        let error = result.err().with_context(|| format!("{action:?} was carried out"))?;
        ensure!(error.outcome() == Outcome::Refused, "{error}");
    }
    let kept = claims.get("data-demo-3").await?;
    ensure!(kept.metadata.deletion_timestamp.is_none() && kept.annotations().is_empty(), "{kept:?}");
    fixture.namespace.passed();
    Ok(())
}

/// An object with another cluster's label and another owner is not mistaken for this cluster's.
#[tokio::test]
async fn a_statefulset_and_a_budget_of_another_cluster_are_ignored() -> Result<()> {
    let fixture = Fixture::applied().await?;
    fixture.until_at_rest().await?;
    let given_away =
        json!({ "metadata": { "labels": { "silhouette.dev/cluster": "another" }, "ownerReferences": null } });
    fixture.edit::<StatefulSet>("demo", &given_away).await?;
    fixture.edit::<PodDisruptionBudget>("demo", &given_away).await?;
    let is_unseen = |observed: &Observed| observed.set.is_none() && observed.budget.is_none();
    let fresh = fixture.observe(ReadMode::Fresh).await?;
    ensure!(is_unseen(&fresh), "{fresh:#?}");
    fixture.until("neither is seen", is_unseen).await?;
    fixture.namespace.passed();
    Ok(())
}
