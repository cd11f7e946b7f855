//! The operator takes over the objects that a backup has restored, and no others.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::Deployment,
    batch::v1::{CronJob, Job},
    core::v1::{Secret, Service, ServiceAccount},
};
use kube::{
    Api, ResourceExt as _,
    api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams},
    core::GroupVersionKind,
};
use serde_json::{Value, json};
use silhouette_harness::{binaries::Version, waiting::within};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Backup, Namespace, TIME_LIMIT, recreate_namespace, until_some};

use super::{
    Fixture,
    lists::{SELDOM, kubelet::Source},
};

const MIRRORS: &str = "demo-mirror";
const LIST: &str = "demo-list-blocklist";

/// The objects that outlive the resource, as the volumes do.
const RETAINED: [&str; 2] = ["Secret/demo-ca", "Secret/demo-operator-key"];

fn list(name: &str, url: &str) -> Value {
    json!({ "name": name, "url": url, "schedule": SELDOM, "keys": "Domain" })
}

/// The labels of an object that the operator has made for this cluster.
fn labels_of(cluster: &str) -> Value {
    json!({ "silhouette.dev/cluster": cluster, "app.kubernetes.io/managed-by": "silhouette-operator" })
}

fn deployment(metadata: &Value) -> String {
    let labels = json!({ "app": "other" });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "a", "image": "b" }] } });
    let spec = json!({ "selector": { "matchLabels": labels }, "template": template });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec }).to_string()
}

impl Fixture {
    async fn backup(&self) -> Result<Backup> {
        Backup::of(self.namespace.client(), self.namespace.name()).await
    }

    /// Waits until exactly these of the operator's objects meet a condition.
    async fn until_only(&self, names: &[&str], what: &str, is_met: impl Fn(&DynamicObject) -> bool) -> Result<()> {
        within(TIME_LIMIT, &format!("only {names:?} {what}"), async || {
            let found = self.backup().await?.names(&is_met);
            ensure!(found == names, "they are {found:?}");
            Ok(())
        })
        .await
    }

    /// Publishes a public list, and then loses the namespace with the node's disk. Returns a backup. No operator runs.
    async fn lost_with_a_list(source: &Source) -> Result<(Self, Backup)> {
        let mut fixture = Self::for_lists().await?;
        let operator = fixture.operator(&[]).await?;
        fixture.edit(&json!({ "spec": { "inheritedMetadata": { "labels": { "team": "a" } } } })).await?;
        fixture.run(Version::Current).await?;
        let mut list = list("blocklist", &source.origin);
        (list["public"], list["publicDownloads"]) = (json!(true), json!(true));
        fixture.edit(&json!({ "spec": { "lists": [list], "mirrors": {} } })).await?;
        fixture.run_next_pod().await?;
        fixture.until_reported("ListsFresh", "Fresh", "").await?;
        fixture.until_suspended(false).await?;
        let backup = fixture.backup().await?;
        operator.kill()?;
        fixture.node()?.stop().await?;
        fixture.node = None;
        fs::remove_dir_all(fixture.folder.path().join("demo-0"))?;
        recreate_namespace(fixture.namespace.client(), fixture.namespace.name()).await?;
        Ok((fixture, backup))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_namespace_publishes_its_list_follows_edits_and_is_deleted_with_its_resource() -> Result<()> {
    let source = Source::start("one.example\n").await?;
    let (mut fixture, backup) = Fixture::lost_with_a_list(&source).await?;
    backup.restore(fixture.namespace.client(), fixture.namespace.name()).await?;
    let (services, deployments) = (fixture.namespace.api::<Service>(), fixture.namespace.api::<Deployment>());
    let note = Patch::Merge(json!({ "metadata": { "annotations": { "note": "of a user" } } }));
    services.patch(MIRRORS, &PatchParams::default(), &note).await?;
    let restored = deployments.get(MIRRORS).await?;
    let authority = fixture.files().await?.remove("ca.crt");
    let old_job = fixture.jobs().await?.pop().context("the backup has no Job")?.name_any();

    let _operator = fixture.operator(&[]).await?;
    fixture.until_only(&RETAINED, "have no owner", |object| object.owner_references().is_empty()).await?;
    ensure!(fixture.namespace.api::<Job>().get_opt(&old_job).await?.is_none(), "the old Job runs again");
    let adopted = deployments.get(MIRRORS).await?;
    ensure!(adopted.uid() == restored.uid() && adopted.spec == restored.spec, "the mirrors were replaced");
    fixture.start_node(Version::Current).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.until_reported("Ready", "MirrorsNotReady", "no mirror is ready").await?;
    ensure!(fixture.files().await?.remove("ca.crt") == authority, "the cluster has another CA");

    // An apply removes only the fields that no other manager has.
    let mut list = list("blocklist", &source.origin);
    list["public"] = json!(true);
    fixture.edit(&json!({ "spec": { "lists": [list], "inheritedMetadata": null } })).await?;
    let is_closed = |found: &Deployment| !json!(found.spec).to_string().contains("SILHOUETTE_PUBLIC_DOWNLOADS");
    until_some(&deployments, MIRRORS, "its downloads are closed", is_closed).await?;
    // Jobs and their pods keep the labels that they began with.
    let has_label = |object: &DynamicObject| {
        object.labels().contains_key("team") && !object.name_any().starts_with(&format!("{LIST}-"))
    };
    fixture.until_only(&[], "have the inherited label", has_label).await?;
    ensure!(services.get(MIRRORS).await?.annotations().contains_key("note"), "the user's annotation is gone");

    fixture.namespace.api::<SilhouetteCluster>().delete("demo", &DeleteParams::default()).await?;
    fixture.until_only(&RETAINED, "are left", |_| true).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_mirrors_and_lists_that_the_spec_no_longer_has_are_deleted() -> Result<()> {
    let (fixture, backup) = Fixture::lost_with_a_list(&Source::start("one.example\n").await?).await?;
    backup.restore(fixture.namespace.client(), fixture.namespace.name()).await?;
    let mut copy = fixture.namespace.api::<CronJob>().get(LIST).await?;
    copy.metadata = serde_json::from_value(json!({ "name": "of-a-user", "labels": copy.labels() }))?;
    fixture.namespace.apply(&json!(copy).to_string()).await?;
    fixture.edit(&json!({ "spec": { "lists": null, "mirrors": null } })).await?;

    let _operator = fixture.operator(&[]).await?;
    let is_not_of_nodes = |object: &DynamicObject| object.labels()["app.kubernetes.io/component"] != "node";
    fixture.until_only(&["CronJob/of-a-user"], "is left of mirrors and lists", is_not_of_nodes).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_that_merely_have_the_label_or_belong_to_another_cluster_are_left_alone() -> Result<()> {
    let mut fixture = Fixture::for_lists().await?;
    let of_helm = json!({ "silhouette.dev/cluster": "demo", "app.kubernetes.io/managed-by": "Helm" });
    let users = fixture.namespace.apply(&deployment(&json!({ "name": MIRRORS, "labels": of_helm }))).await?.remove(0);
    let owner = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": MIRRORS, "uid": users.uid() });
    let metadata = json!({ "name": MIRRORS, "ownerReferences": [owner] });
    let mut others =
        vec![json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": { "clusterIP": "None" } })];
    // The second is the restored account of the nodes of a cluster `demo-list`.
    for (name, labels) in [("labelled", json!({ "silhouette.dev/cluster": "demo" })), ("node", labels_of("demo-list"))]
    {
        let metadata = json!({ "name": format!("demo-list-{name}"), "labels": labels });
        others.push(json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata }));
    }
    // And these are the mirrors of that cluster.
    let mirrors = deployment(&json!({ "name": "demo-list-mirror", "labels": labels_of("demo-list") }));
    let uid = fixture.namespace.apply(&mirrors).await?.remove(0).uid();
    let owner = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "demo-list-mirror", "uid": uid });
    let metadata = json!({ "name": "demo-list-mirror", "labels": labels_of("demo-list"), "ownerReferences": [owner] });
    others.push(json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata }));
    let mut before = vec![users.metadata];
    for other in others {
        before.push(fixture.namespace.apply(&other.to_string()).await?.remove(0).metadata);
    }

    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    for name in ["labelled", "node", "mirror"] {
        fixture.set_lists(&[&list(name, "http://source.invalid")]).await?;
        fixture.until_reported("ListsFresh", "Refused", &format!("demo-list-{name} does not belong to")).await?;
    }
    fixture.edit(&json!({ "spec": { "lists": null, "mirrors": { "series": ["blocklist"] } } })).await?;
    fixture.until_reported("Stalled", "MirrorsRefused", "deployment demo-mirror does not belong to").await?;
    fixture.edit(&json!({ "spec": { "mirrors": null } })).await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    let after = fixture.backup().await?;
    for metadata in before {
        ensure!(after.0.iter().any(|(_, object)| object.metadata == metadata), "{:?} has changed", metadata.name);
    }
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn mirrors_whose_owner_has_a_stale_uid_are_replaced_once_kubernetes_has_deleted_them() -> Result<()> {
    let mut fixture = Fixture::for_lists().await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let owner = json!({
        "apiVersion": "silhouette.dev/v1alpha1", "kind": "SilhouetteCluster", "name": "demo", "controller": true,
        "uid": "5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10",
    });
    // The finalizer stands for a garbage collector that is slow.
    let metadata = json!({
        "name": MIRRORS, "labels": labels_of("demo"), "ownerReferences": [owner], "finalizers": ["example.org/wait"],
    });
    let stale = fixture.namespace.apply(&deployment(&metadata)).await?.remove(0).uid();
    fixture.edit(&json!({ "spec": { "mirrors": { "series": ["blocklist"] } } })).await?;
    fixture.until_reported("Reconciling", "MirrorsNotReady", "belongs to an earlier cluster of this name").await?;

    let (deployments, release) = (fixture.namespace.api::<Deployment>(), json!({ "metadata": { "finalizers": null } }));
    deployments.patch(MIRRORS, &PatchParams::default(), &Patch::Merge(release)).await?;
    until_some(&deployments, MIRRORS, "it is a new one", |found| found.uid() != stale).await?;
    until_some(&fixture.namespace.api::<Secret>(), MIRRORS, "it exists", |_| true).await?;
    until_some(&fixture.namespace.api::<ServiceAccount>(), MIRRORS, "it exists", |_| true).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_certificate_is_adopted_but_a_users_own_is_left_alone() -> Result<()> {
    let tls = json!({ "mode": "CertManager", "issuerRef": { "name": "corp" } });
    let fixture = Fixture::new(Namespace::new().await?, &tls).await?;
    fixture.allow_certificates().await?;
    let own =
        "{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: demo}, spec: {secretName: website}}";
    let own = fixture.namespace.apply(own).await?.remove(0);
    let _operator = fixture.operator(&[]).await?;
    within(TIME_LIMIT, "the certificate is refused", async || {
        let ready = fixture.condition("Ready").await?;
        ensure!(ready.message.contains("certificate demo does not belong to cluster demo"), "{ready:?}");
        Ok(())
    })
    .await?;
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"));
    let certificates =
        Api::<DynamicObject>::namespaced_with(fixture.namespace.client().clone(), fixture.namespace.name(), &kind);
    ensure!(certificates.get("demo").await?.resource_version() == own.resource_version(), "it was overwritten");

    let as_restored = Patch::Merge(json!({ "metadata": { "labels": labels_of("demo") } }));
    certificates.patch("demo", &PatchParams::default(), &as_restored).await?;
    // An edit ends the pause after a refused step.
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 1 } } })).await?;
    until_some(&certificates, "demo", "it has an owner", |found| !found.owner_references().is_empty()).await?;
    fixture.passed();
    Ok(())
}
