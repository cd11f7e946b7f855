//! Evicting and deleting pods: only within the budget, and only the pod that was meant.

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use k8s_openapi::api::{
    core::v1::{Node, Pod},
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api,
    api::{DeleteParams, Patch, PatchParams, PostParams},
};
use serde_json::{from_value, json};
use silhouette_operator::{execute::Outcome, ids::Ordinal, plan::Action};
use silhouette_tests::kubernetes::{until_gone, until_some};

use super::{Fixture, uid, version};

/// Simultaneous evictions of one pod: enough that several have read the pod before the first eviction arrives.
const AT_ONCE: usize = 16;

/// Creates the pod with this ordinal, on a Kubernetes node without a kubelet, and marks it Ready.
async fn ready_pod(fixture: &Fixture, ordinal: u32) -> Result<Pod> {
    let machine = format!("machine-of-{}", fixture.namespace.name());
    let nodes: Api<Node> = Api::all(fixture.namespace.client().clone());
    if nodes.get_opt(&machine).await?.is_none() {
        nodes.create(&PostParams::default(), &from_value(json!({ "metadata": { "name": machine } }))?).await?;
    }
    let (pods, name) = (fixture.api::<Pod>(), format!("demo-{ordinal}"));
    let pod = json!({
        "metadata": { "name": name, "labels": { "silhouette.dev/cluster": "demo" } },
        "spec": {
            "nodeName": machine, "terminationGracePeriodSeconds": 60, "tolerations": [{ "operator": "Exists" }],
            "containers": [{ "name": "silhouette-server", "image": "none" }],
        },
    });
    pods.create(&PostParams::default(), &from_value(pod)?).await?;
    let ready = json!({ "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] } });
    Ok(pods.patch_status(&name, &PatchParams::default(), &Patch::Merge(&ready)).await?)
}

/// Waits until the budget allows this many pods to leave.
async fn until_allowed(fixture: &Fixture, allowed: i32) -> Result<()> {
    let allows = |budget: &PodDisruptionBudget| {
        budget.status.as_ref().is_some_and(|status| {
            status.disruptions_allowed == allowed && status.observed_generation == budget.metadata.generation
        })
    };
    until_some(&fixture.api(), "demo", &format!("it lets {allowed} leave"), allows).await?;
    Ok(())
}

#[tokio::test]
async fn one_pod_is_evicted_and_the_budget_refuses_the_next() -> Result<()> {
    let fixture = Fixture::new().await?;
    let pods = fixture.api::<Pod>();
    let mut created = Vec::new();
    for ordinal in 0..3 {
        created.push(ready_pod(&fixture, ordinal).await?);
    }
    fixture.execute(&Action::SetBudget { min_available: Some(2), seen: None }).await;
    until_allowed(&fixture, 1).await?;
    let first = Action::Evict { ordinal: Ordinal(2), pod: uid(&created[2])? };
    ensure!(fixture.execute(&first).await == Outcome::Done, "refused");
    let leaving = pods.get("demo-2").await?.metadata;
    ensure!(
        leaving.deletion_grace_period_seconds == Some(60),
        "its grace period is {:?}",
        leaving.deletion_grace_period_seconds
    );
    ensure!(fixture.execute(&first).await == Outcome::Done, "a terminating pod is evicted again");
    let second = fixture.execute(&Action::Evict { ordinal: Ordinal(1), pod: uid(&created[1])? }).await;
    ensure!(second == Outcome::Postponed, "the second ended as {second:?}");
    ensure!(pods.get("demo-1").await?.metadata.deletion_timestamp.is_none(), "a second pod was evicted");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn simultaneous_evictions_evict_a_pod_once() -> Result<()> {
    let fixture = Fixture::new().await?;
    let pod = ready_pod(&fixture, 0).await?;
    fixture.execute(&Action::SetBudget { min_available: Some(0), seen: None }).await;
    until_allowed(&fixture, 1).await?;
    let evict = Action::Evict { ordinal: Ordinal(0), pod: uid(&pod)? };
    let outcomes = join_all((0..AT_ONCE).map(|_| fixture.execute(&evict))).await;
    ensure!(outcomes.contains(&Outcome::Done), "no pod was evicted: {outcomes:?}");
    let evicted = fixture.namespace.kubernetes().evicted(fixture.namespace.name())?;
    ensure!(evicted.len() == 1, "it was evicted {} times: {outcomes:?}", evicted.len());
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_stale_eviction_spares_the_new_pod_and_the_budget() -> Result<()> {
    let fixture = Fixture::new().await?;
    let pods = fixture.api::<Pod>();
    for ordinal in 0..2 {
        ready_pod(&fixture, ordinal).await?;
    }
    let old = ready_pod(&fixture, 2).await?;
    pods.delete("demo-2", &DeleteParams::default().grace_period(0)).await?;
    until_gone(&pods, "demo-2").await?;
    ready_pod(&fixture, 2).await?;
    fixture.execute(&Action::SetBudget { min_available: Some(2), seen: None }).await;
    until_allowed(&fixture, 1).await?;
    let outcome = fixture.execute(&Action::Evict { ordinal: Ordinal(2), pod: uid(&old)? }).await;
    ensure!(outcome == Outcome::Overtaken, "{outcome:?}");
    ensure!(pods.get("demo-2").await?.metadata.deletion_timestamp.is_none(), "the new pod was evicted");
    let budget = fixture.api::<PodDisruptionBudget>().get("demo").await?;
    let status = budget.status.context("it has no status")?;
    ensure!(status.disruptions_allowed == 1, "the budget is used up");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn two_budgets_over_one_pod_need_manual_action() -> Result<()> {
    let fixture = Fixture::new().await?;
    let pod = ready_pod(&fixture, 0).await?;
    fixture.execute(&Action::SetBudget { min_available: Some(0), seen: None }).await;
    fixture
        .namespace
        .apply(
            "
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: theirs}
spec: {minAvailable: 0, selector: {matchLabels: {silhouette.dev/cluster: demo}}}
",
        )
        .await?;
    let outcome = fixture.execute(&Action::Evict { ordinal: Ordinal(0), pod: uid(&pod)? }).await;
    ensure!(outcome == Outcome::Refused, "{outcome:?}");
    ensure!(fixture.api::<Pod>().get("demo-0").await?.metadata.deletion_timestamp.is_none(), "the pod was evicted");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_pod_that_has_changed_since_it_was_observed_is_not_deleted() -> Result<()> {
    let fixture = Fixture::new().await?;
    let pods = fixture.api::<Pod>();
    let seen = ready_pod(&fixture, 0).await?;
    let back = json!({ "metadata": { "annotations": { "example.org/alive": "again" } } });
    let now = pods.patch("demo-0", &PatchParams::default(), &Patch::Merge(&back)).await?;
    let old = Action::DeletePod { ordinal: Ordinal(0), pod: uid(&seen)?, seen: version(&seen) };
    let outcome = fixture.execute(&old).await;
    ensure!(outcome == Outcome::Overtaken, "{outcome:?}");
    ensure!(pods.get("demo-0").await?.metadata.deletion_timestamp.is_none(), "it is deleted");
    let meant = Action::DeletePod { ordinal: Ordinal(0), pod: uid(&now)?, seen: version(&now) };
    ensure!(fixture.execute(&meant).await == Outcome::Done, "refused");
    let grace = pods.get("demo-0").await?.metadata.deletion_grace_period_seconds;
    ensure!(grace == Some(60), "its grace period is {grace:?}");
    fixture.namespace.passed();
    Ok(())
}
