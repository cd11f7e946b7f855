//! Templates that cannot produce a running pod are reported by a condition, and existing pods are not harmed.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::json;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, Operator, until_some};

use crate::field_ownership::resource;

/// The message of the condition `Stalled` with this reason, if it holds.
fn stalled<'a>(cluster: &'a SilhouetteCluster, reason: &str) -> Option<&'a str> {
    let conditions = &cluster.status.as_ref()?.conditions;
    let stalled = conditions.iter().find(|condition| condition.type_ == "Stalled")?;
    (stalled.status == "True" && stalled.reason == reason).then_some(stalled.message.as_str())
}

#[tokio::test]
async fn an_invalid_pod_template_is_reported_and_changes_nothing() -> Result<()> {
    let namespace = Namespace::new().await?;
    let _operator = Operator::start(&namespace, &[]).await?;
    namespace.apply(&resource(&json!({}))).await?;
    let (sets, clusters) = (namespace.api::<StatefulSet>(), namespace.api::<SilhouetteCluster>());
    let before = until_some(&sets, "demo", "it exists", |_| true).await?.spec.context("it has no spec")?.template;
    for (template, expected) in [
        // The operator refuses these.
        (
            json!({ "spec": { "containers": [{ "name": "silhouette-server", "args": ["--dev"] }] } }),
            "podTemplate.spec.containers[name=silhouette-server].args",
        ),
        (json!({ "spec": { "volumes": [{ "emptyDir": {} }] } }), "`podTemplate.spec.volumes[0]` has no `name`"),
        // The API server refuses these.
        (json!({ "spec": { "restartPolicy": "Sometimes" } }), "restartPolicy"),
        (json!({ "spec": { "containers": [{ "name": "second" }] } }), "image"),
        (json!({ "spec": { "dnsPolicy": ["a list"] } }), "dnsPolicy"),
        (json!({ "spec": { "containres": [] } }), "containres"),
    ] {
        namespace.apply(&resource(&json!({ "podTemplate": template }))).await?;
        let is_reported = |cluster: &SilhouetteCluster| {
            stalled(cluster, "InvalidPodTemplate").is_some_and(|message| message.contains(expected))
        };
        until_some(&clusters, "demo", &format!("{template} is reported as invalid"), is_reported).await?;
        let after = sets.get("demo").await?.spec.context("it has no spec")?.template;
        ensure!(after == before, "{template} has changed the template: {after:?}");
    }
    namespace.apply(&resource(&json!({ "podTemplate": { "spec": { "dnsPolicy": "Default" } } }))).await?;
    let is_applied = |set: &StatefulSet| {
        let pod = set.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
        pod.is_some_and(|pod| pod.dns_policy.as_deref() == Some("Default"))
    };
    until_some(&sets, "demo", "a valid template is applied", is_applied).await?;
    let is_not_stalled = |cluster: &SilhouetteCluster| stalled(cluster, "InvalidPodTemplate").is_none();
    until_some(&clusters, "demo", "it is no longer stalled", is_not_stalled).await?;
    namespace.passed();
    Ok(())
}
