//! Field ownership: the operator restores its own fields, and keeps those that others add.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{ConfigMap, PersistentVolumeClaim, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
};
use kube::{
    Api, ResourceExt as _,
    api::{DeleteParams, ListParams, ObjectMeta, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};
use silhouette_operator::{api::SilhouetteCluster, labels};
use silhouette_tests::kubernetes::{Namespace, Operator, until, until_gone, until_some};

/// A resource with one node and these additional fields.
pub(crate) fn resource(parts: &Value) -> String {
    let mut spec = json!({
        "replicas": 1,
        "image": { "name": "silhouette-server:0.9.0" },
        "storage": { "size": "1Gi" },
        "tls": { "mode": "Disabled" },
    });
    for (name, part) in parts.as_object().into_iter().flatten() {
        spec[name] = part.clone();
    }
    let resource = json!({
        "apiVersion": "silhouette.dev/v1alpha1",
        "kind": "SilhouetteCluster",
        "metadata": { "name": "demo" },
        "spec": spec,
    });
    resource.to_string()
}

async fn config_maps(namespace: &Namespace) -> Result<Vec<ConfigMap>> {
    let of_cluster = ListParams::default().labels(&format!("{}=demo", labels::CLUSTER));
    Ok(namespace.api::<ConfigMap>().list(&of_cluster).await?.items)
}

/// Edits an object as a person does.
async fn edit<K>(objects: &Api<K>, name: &str, patch: &Value) -> kube::Result<K>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    let person = PatchParams { field_manager: Some("person".to_owned()), ..PatchParams::default() };
    objects.patch(name, &person, &Patch::Merge(patch)).await
}

#[tokio::test]
async fn edits_of_a_service_or_statefulset_are_undone_and_additions_are_kept() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    let (sets, services) = (namespace.api::<StatefulSet>(), namespace.api::<Service>());
    until_some(&sets, "demo", "it exists", |_| true).await?;

    // One edit changes the operator's fields and adds a user's annotation.
    let annotation = json!({ "example.org/note": "kept" });
    let edited = json!({
        "metadata": { "annotations": annotation, "labels": { "app.kubernetes.io/name": "other" } },
        "spec": { "publishNotReadyAddresses": true, "selector": { "app": "other" } },
    });
    edit(&services, "demo", &edited).await?;
    let service = until_some(&services, "demo", "its selector is restored", |service: &Service| {
        let selector = service.spec.as_ref().and_then(|spec| spec.selector.as_ref());
        selector.and_then(|selector| selector.get(labels::CLUSTER)).is_some_and(|cluster| cluster == "demo")
            && service.labels().get(labels::NAME).is_some_and(|name| name == labels::SILHOUETTE)
    })
    .await?;
    ensure!(service.annotations().get("example.org/note").is_some_and(|note| note == "kept"), "{service:?}");

    // The same for the StatefulSet, whose template and size are ours.
    let edited = json!({
        "metadata": { "annotations": annotation },
        "spec": { "template": {
            "metadata": { "annotations": { "kubectl.kubernetes.io/restartedAt": "now" } },
            "spec": { "enableServiceLinks": true },
        } },
    });
    edit(&sets, "demo", &edited).await?;
    let set = until_some(&sets, "demo", "its template is restored", |set: &StatefulSet| {
        let pod = set.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
        pod.is_some_and(|pod| pod.enable_service_links == Some(false))
    })
    .await?;
    ensure!(set.annotations().get("example.org/note").is_some_and(|note| note == "kept"), "{set:?}");
    let template = set.spec.context("it has no spec")?.template.metadata.context("metadata")?;
    let restarted = template.annotations.unwrap_or_default();
    ensure!(restarted.contains_key("kubectl.kubernetes.io/restartedAt"), "kubectl rollout restart would do nothing");
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn edits_of_a_policy_account_or_configuration_are_undone_and_additions_are_kept() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    until_some(&namespace.api::<StatefulSet>(), "demo", "it exists", |_| true).await?;

    let selects_nobody = json!({ "spec": { "podSelector": { "matchLabels": { labels::CLUSTER: "other" } } } });
    let policy = edit_both::<NetworkPolicy>(&namespace, "demo", selects_nobody, |policy| {
        let selector = policy.spec.as_ref().and_then(|spec| spec.pod_selector.as_ref());
        let labels = selector.and_then(|selector| selector.match_labels.as_ref());
        labels.and_then(|labels| labels.get(labels::CLUSTER)).is_some_and(|cluster| cluster == "demo")
    });
    policy.await.context("a policy")?;
    let other_name = || json!({ "metadata": { "labels": { labels::NAME: "other" } } });
    let account = edit_both::<ServiceAccount>(&namespace, "demo-node", other_name(), has_our_name);
    account.await.context("an account")?;
    let [config] = config_maps(&namespace).await?.try_into().ok().context("there must be one configuration")?;
    let config = config.name_any();
    edit_both::<ConfigMap>(&namespace, &config, other_name(), has_our_name).await.context("a configuration")?;
    namespace.passed();
    Ok(())
}

fn has_our_name<K: kube::Resource>(object: &K) -> bool {
    object.labels().get(labels::NAME).is_some_and(|name| name == labels::SILHOUETTE)
}

/// Changes one of the operator's fields and adds an annotation, in one edit. Checks that only the field is restored.
async fn edit_both<K>(
    namespace: &Namespace,
    name: &str,
    mut ours: Value,
    is_restored: impl Fn(&K) -> bool,
) -> Result<()>
where
    K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>
        + Clone
        + std::fmt::Debug
        + Send
        + serde::de::DeserializeOwned
        + 'static,
{
    let objects = namespace.api::<K>();
    ours["metadata"]["annotations"] = json!({ "example.org/note": "kept" });
    let edited = edit(&objects, name, &ours).await?;
    ensure!(!is_restored(&edited), "the edit changed nothing of ours: {edited:?}");
    let repaired = until_some(&objects, name, "it is restored", is_restored).await?;
    ensure!(repaired.annotations().get("example.org/note").is_some_and(|note| note == "kept"), "{repaired:?}");
    Ok(())
}

#[tokio::test]
async fn deleted_services_and_accounts_are_recreated() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    until_some(&namespace.api::<StatefulSet>(), "demo", "it exists", |_| true).await?;
    let (services, accounts) = (namespace.api::<Service>(), namespace.api::<ServiceAccount>());
    for name in ["demo", "demo-headless", "demo-retrieval"] {
        let before = services.get(name).await?.uid();
        services.delete(name, &DeleteParams::default()).await?;
        until_some(&services, name, "it is recreated", |service: &Service| service.uid() != before).await?;
    }
    let before = accounts.get("demo-node").await?.uid();
    accounts.delete("demo-node", &DeleteParams::default()).await?;
    until_some(&accounts, "demo-node", "it is recreated", |account: &ServiceAccount| account.uid() != before).await?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_configuration_cannot_be_edited_and_is_deleted_when_no_pod_uses_it() -> Result<()> {
    let namespace = Namespace::new().await?;
    let mut operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    until_some(&namespace.api::<StatefulSet>(), "demo", "it exists", |_| true).await?;
    let [old] = config_maps(&namespace).await?.try_into().ok().context("there must be one configuration")?;
    let old = old.name_any();
    let objects = namespace.api::<ConfigMap>();
    let refused = edit(&objects, &old, &json!({ "data": { "silhouette.yaml": "insecure: false\n" } })).await;
    let Err(kube::Error::Api(status)) = refused else { anyhow::bail!("it was edited: {refused:?}") };
    ensure!(status.message.contains("field is immutable when `immutable` is set"), "{}", status.message);

    // It can be deleted and created again with other content.
    let ours = objects.get(&old).await?;
    let labels = ours.metadata.labels.clone();
    let other = ConfigMap {
        metadata: ObjectMeta { name: Some(old.clone()), labels, ..ObjectMeta::default() },
        data: Some(BTreeMap::from([("silhouette.yaml".to_owned(), "no: configuration\n".to_owned())])),
        ..ConfigMap::default()
    };
    operator.process().pause()?;
    objects.delete(&old, &DeleteParams::default()).await?;
    objects.create(&PostParams::default(), &other).await?;
    operator.process().resume()?;
    until_some(&objects, &old, "it has our content again", |object| object.data == ours.data).await?;

    // A new configuration gets a new object. The pod, which never runs, then has an outdated template and is removed.
    namespace.apply(&resource(&json!({ "monitoring": { "logs": { "level": "Debug" } } }))).await?;
    until_gone(&objects, &old).await?;
    let present = config_maps(&namespace).await?;
    ensure!(present.len() == 1, "{present:?}");
    let content = present[0].data.as_ref().and_then(|data| data.get("silhouette.yaml")).context("a file")?;
    ensure!(content.contains("level: debug"), "{content}");
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_network_policy_is_deleted_when_it_is_disabled() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    let policies = namespace.api::<NetworkPolicy>();
    until_some(&policies, "demo", "it exists", |_| true).await?;
    namespace.apply(&resource(&json!({ "networkPolicy": { "mode": "Disabled" } }))).await?;
    until_gone(&policies, "demo").await?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn claims_are_deleted_with_the_resource_only_if_its_spec_says_so() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    let claims = namespace.api::<PersistentVolumeClaim>();
    let with = |policy: &str| resource(&json!({ "storage": { "size": "1Gi", "onClusterDelete": policy } }));
    namespace.apply(&with("Delete")).await?;
    let resources = namespace.api::<SilhouetteCluster>();
    let uid = resources.get("demo").await?.uid();
    let is_owned =
        |claim: &PersistentVolumeClaim| claim.owner_references().iter().any(|owner| Some(&owner.uid) == uid.as_ref());
    until_some(&claims, "data-demo-0", "the resource owns it", is_owned).await?;
    namespace.apply(&with("Retain")).await?;
    until_some(&claims, "data-demo-0", "the resource does not own it", |claim| !is_owned(claim)).await?;
    namespace.apply(&with("Delete")).await?;
    until_some(&claims, "data-demo-0", "the resource owns it again", is_owned).await?;
    resources.delete("demo", &DeleteParams::default()).await?;
    // No kubelet stops the pod, so the claim stays, marked for deletion.
    until(&claims, "data-demo-0", "it is deleted", |claim| {
        claim.is_none_or(|claim| claim.metadata.deletion_timestamp.is_some())
    })
    .await?;
    namespace.passed();
    Ok(())
}

/// A claim that a pod uses always has the label, so the operator's watch finds it.
#[tokio::test]
async fn a_claim_that_lost_its_label_gets_it_back() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    let claims = namespace.api::<PersistentVolumeClaim>();
    for policy in ["Retain", "Delete"] {
        namespace.apply(&resource(&json!({ "storage": { "size": "1Gi", "onClusterDelete": policy } }))).await?;
        until_some(&claims, "data-demo-0", "it exists", |_| true).await?;
        let edited = json!({ "metadata": {
            "labels": { labels::CLUSTER: null }, "annotations": { "example.org/note": policy }, "ownerReferences": null,
        } });
        edit(&claims, "data-demo-0", &edited).await?;
        let is_back = |claim: &PersistentVolumeClaim| {
            let is_owned = !claim.owner_references().is_empty();
            claim.labels().get(labels::CLUSTER).is_some_and(|cluster| cluster == "demo")
                && claim.annotations().get("example.org/note").is_some_and(|note| note == policy)
                && is_owned == (policy == "Delete")
        };
        until_some(&claims, "data-demo-0", &format!("its label is back, with {policy}"), is_back).await?;
    }
    namespace.passed();
    Ok(())
}
