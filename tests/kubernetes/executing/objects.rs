//! The StatefulSet and the budget.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{Pod, Service},
    policy::v1::PodDisruptionBudget,
};
use kube::{
    ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams, PostParams},
};
use serde_json::json;
use silhouette_operator::{execute::Outcome, ids::Uid, labels, observed::Child, plan::Action};
use silhouette_tests::kubernetes::{until_gone, until_some};

use super::{Fixture, version};

fn replicas(set: &StatefulSet) -> Option<i32> {
    set.spec.as_ref().and_then(|spec| spec.replicas)
}

fn is_released<K: kube::Resource>(object: &K) -> bool {
    object.annotations().contains_key(labels::RELEASED)
}

#[tokio::test]
async fn creating_a_statefulset_never_overwrites_an_existing_one() -> Result<()> {
    let fixture = Fixture::new().await?;
    let created = fixture.execute(&Action::ApplySet { replicas: 5, seen: None }).await;
    let again = fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await;
    ensure!((created, again) == (Outcome::Done, Outcome::Overtaken), "{created:?}, then {again:?}");
    let set = fixture.api::<StatefulSet>().get("demo").await?;
    ensure!(replicas(&set) == Some(5), "it has {:?} pods", replicas(&set));
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_stale_step_neither_changes_nor_recreates_a_statefulset() -> Result<()> {
    let fixture = Fixture::new().await?;
    let sets = fixture.api::<StatefulSet>();
    fixture.execute(&Action::ApplySet { replicas: 5, seen: None }).await;
    let seen = version(&sets.get("demo").await?);
    let note = json!({ "metadata": { "annotations": { "example.org/note": "mine" } } });
    sets.patch("demo", &PatchParams::default(), &Patch::Merge(&note)).await?;
    let smaller = Action::ApplySet { replicas: 3, seen: Some(seen.clone()) };
    let outcome = fixture.execute(&smaller).await;
    ensure!(outcome == Outcome::Overtaken, "{outcome:?}");
    let outcome = fixture.execute(&Action::ReleaseReplicas { replicas: 3, seen }).await;
    let set = sets.get("demo").await?;
    ensure!(outcome == Outcome::Overtaken && replicas(&set) == Some(5) && !is_released(&set), "{outcome:?}: {set:?}");
    sets.delete("demo", &DeleteParams::background()).await?;
    until_gone(&sets, "demo").await?;
    let outcome = fixture.execute(&Action::ApplySet { replicas: 3, seen: Some(version(&set)) }).await;
    ensure!(outcome == Outcome::Overtaken, "{outcome:?}");
    ensure!(sets.get_opt("demo").await?.is_none(), "the deleted StatefulSet was recreated");
    fixture.namespace.passed();
    Ok(())
}

/// A StatefulSet can be recreated around its pods, which is the only way to change the size of new claims. These pods
/// have been restarted by `kubectl rollout restart`.
#[tokio::test]
async fn a_statefulset_that_is_recreated_keeps_its_pods() -> Result<()> {
    let fixture = Fixture::new().await?;
    let (sets, pods) = (fixture.api::<StatefulSet>(), fixture.api::<Pod>());
    fixture.execute(&Action::Apply { child: Child::ServiceAccount }).await;
    fixture.execute(&Action::ApplySet { replicas: 0, seen: None }).await;
    let template = json!({ "metadata": { "annotations": { labels::RESTARTED_AT: "2030-01-01T00:00:00Z" } } });
    let restart = json!({ "spec": { "replicas": 3, "template": template } });
    sets.patch("demo", &PatchParams::default(), &Patch::Merge(&restart)).await?;
    let revision = |pod: &Pod| pod.labels().get("controller-revision-hash").cloned();
    let owner = |pod: &Pod| Some(pod.owner_references().first()?.uid.clone());
    for name in ["demo-0", "demo-1", "demo-2"] {
        until_some(&pods, name, "it exists", |_| true).await?;
    }
    let before = pods.get("demo-1").await?;
    fixture
        .execute_on_current("demo", |set: &StatefulSet| Action::RemakeSet {
            set: Uid(set.uid().unwrap_or_default()),
            seen: version(set),
        })
        .await?;
    until_gone(&sets, "demo").await?;
    until_some(&pods, "demo-1", "it has no owner", |pod| pod.owner_references().is_empty()).await?;
    fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await;
    let created = sets.get("demo").await?.uid();
    let after = until_some(&pods, "demo-1", "it is adopted", |pod| owner(pod) == created).await?;
    ensure!(after.uid() == before.uid() && revision(&after) == revision(&before), "{before:?} {after:?}");
    let update_revision = |set: &StatefulSet| set.status.as_ref().and_then(|status| status.update_revision.clone());
    until_some(&sets, "demo", "its pods have its template", |set| update_revision(set) == revision(&before)).await?;
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn the_release_annotation_changes_nothing_else_and_the_next_apply_removes_it() -> Result<()> {
    let fixture = Fixture::new().await?;
    let sets = fixture.api::<StatefulSet>();
    fixture.execute(&Action::ApplySet { replicas: 5, seen: None }).await;
    let note = json!({ "metadata": { "annotations": { "example.org/note": "mine" } } });
    sets.patch("demo", &PatchParams::default(), &Patch::Merge(&note)).await?;
    let generation = sets.get("demo").await?.metadata.generation;
    fixture
        .execute_on_current("demo", |set: &StatefulSet| Action::ReleaseReplicas { replicas: 3, seen: version(set) })
        .await?;
    let set = sets.get("demo").await?;
    ensure!(is_released(&set) && replicas(&set) == Some(5), "{set:?}");
    ensure!(set.metadata.generation == generation, "the annotation has changed the spec");
    fixture
        .execute_on_current("demo", |set: &StatefulSet| Action::ApplySet { replicas: 3, seen: Some(version(set)) })
        .await?;
    let set = sets.get("demo").await?;
    ensure!(!is_released(&set) && replicas(&set) == Some(3), "{set:?}");
    ensure!(set.annotations().contains_key("example.org/note"), "a user's annotation was removed");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_stale_step_cannot_release_lower_or_delete_a_budget() -> Result<()> {
    let fixture = Fixture::new().await?;
    let budgets = fixture.api::<PodDisruptionBudget>();
    fixture.execute(&Action::SetBudget { min_available: Some(4), seen: None }).await;
    let seen = version(&budgets.get("demo").await?);
    fixture
        .execute_on_current("demo", |budget: &PodDisruptionBudget| Action::ReleaseBudget {
            min_available: Some(2),
            seen: version(budget),
        })
        .await?;
    ensure!(is_released(&budgets.get("demo").await?), "it is not marked");
    for old in [
        Action::SetBudget { min_available: None, seen: Some(seen.clone()) },
        Action::SetBudget { min_available: Some(2), seen: Some(seen.clone()) },
        Action::SetBudget { min_available: Some(2), seen: None },
        Action::ReleaseBudget { min_available: None, seen },
    ] {
        let outcome = fixture.execute(&old).await;
        ensure!(outcome == Outcome::Overtaken, "{old:?} ended as {outcome:?}");
    }
    let asked = budgets.get("demo").await?.spec.and_then(|spec| spec.min_available);
    ensure!(asked == Some(k8s_openapi::apimachinery::pkg::util::intstr::IntOrString::Int(4)), "it asks for {asked:?}");
    fixture
        .execute_on_current("demo", |budget: &PodDisruptionBudget| Action::SetBudget {
            min_available: None,
            seen: Some(version(budget)),
        })
        .await?;
    until_gone(&budgets, "demo").await?;
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn applying_a_child_object_again_writes_only_if_it_differs() -> Result<()> {
    let fixture = Fixture::new().await?;
    let children = [
        Child::ServiceAccount,
        Child::ConfigMap,
        Child::HeadlessService,
        Child::Service,
        Child::RetrievalService,
        Child::NetworkPolicy,
    ];
    for child in children {
        let outcome = fixture.execute(&Action::Apply { child }).await;
        ensure!(outcome == Outcome::Done, "{child:?} ended as {outcome:?}");
    }
    let services = fixture.api::<Service>();
    let before = services.get("demo").await?;
    ensure!(fixture.execute(&Action::Apply { child: Child::Service }).await == Outcome::Done, "refused");
    ensure!(version(&services.get("demo").await?) == version(&before), "an unchanged Service was written");
    let edit = json!({ "spec": { "selector": { "silhouette.dev/cluster": "another" } } });
    services.patch("demo", &PatchParams::default(), &Patch::Merge(&edit)).await?;
    ensure!(fixture.execute(&Action::Apply { child: Child::Service }).await == Outcome::Done, "refused");
    let repaired = services.get("demo").await?.spec.context("it has no spec")?;
    ensure!(
        repaired.selector == before.spec.and_then(|spec| spec.selector),
        "the edit has stayed: {:?}",
        repaired.selector
    );
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn an_invalid_pod_template_is_refused_without_retries() -> Result<()> {
    let mut fixture = Fixture::new().await?;
    let wrong = json!({ "spec": { "podTemplate": { "spec": { "containers": [{ "name": "other", "image": 7 }] } } } });
    fixture.resource = fixture
        .api()
        .patch("demo", &PatchParams::default(), &Patch::Merge(&wrong))
        .await
        .context("cannot change the resource")?;
    let outcome = fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await;
    ensure!(outcome == Outcome::Refused, "{outcome:?}");
    let unknown = json!({ "spec": { "podTemplate": { "spec": { "containers": null, "noSuchField": 7 } } } });
    fixture.resource = fixture
        .api()
        .patch("demo", &PatchParams::default(), &Patch::Merge(&unknown))
        .await
        .context("cannot change the resource")?;
    let outcome = fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await;
    ensure!(outcome == Outcome::Refused, "{outcome:?}");
    fixture.namespace.passed();
    Ok(())
}

/// The step is refused, so that the conflict is reported instead of being retried in a loop.
#[tokio::test]
async fn a_foreign_statefulset_of_the_same_name_is_left_alone() -> Result<()> {
    let fixture = Fixture::new().await?;
    let sets = fixture.api::<StatefulSet>();
    let labels = json!({ "app": "other" });
    let other: StatefulSet = serde_json::from_value(json!({
        "metadata": { "name": "demo" },
        "spec": {
            "replicas": 0, "serviceName": "other", "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "a", "image": "b" }] } },
        },
    }))?;
    sets.create(&PostParams::default(), &other).await?;
    let outcome = fixture.execute(&Action::ApplySet { replicas: 3, seen: None }).await;
    let set = sets.get("demo").await?;
    ensure!(outcome == Outcome::Refused && replicas(&set) == Some(0), "{outcome:?}: {set:?}");
    fixture.namespace.passed();
    Ok(())
}
