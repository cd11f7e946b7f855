//! Reading a resource that no operator has observed.

use anyhow::{Result, ensure};
use kube::api::{Patch, PatchParams};
use serde_json::json;
use silhouette_operator::api::{SilhouetteCluster, SilhouetteClusterStatus};
use silhouette_tests::kubernetes::Namespace;

use super::case::{keep, resources, smallest};

#[tokio::test]
async fn a_new_resource_has_a_status_that_says_it_is_unobserved() -> Result<()> {
    let namespace = Namespace::new().await?;
    let created = keep(&namespace, &smallest()).await?;
    let expected = json!({ "observedGeneration": -1 });
    ensure!(created.data["status"] == expected, "it was created with {}", created.data["status"]);
    let read = resources(&namespace).get("demo").await?;
    ensure!(read.data["status"] == expected, "it is read with {}", read.data["status"]);
    let typed = namespace.api::<SilhouetteCluster>().get("demo").await?;
    ensure!(typed.status == Some(SilhouetteClusterStatus::default()), "the operator reads {:?}", typed.status);
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn defaults_of_the_schema_match_those_of_the_operator() -> Result<()> {
    let namespace = Namespace::new().await?;
    let read: SilhouetteCluster = serde_json::from_value(smallest())?;
    keep(&namespace, &smallest()).await?;
    let kept = namespace.api::<SilhouetteCluster>().get("demo").await?;
    ensure!(kept.spec == read.spec, "the API server completes it to {:#?}", kept.spec);
    ensure!(
        resources(&namespace).get("demo").await?.data["spec"] == serde_json::to_value(&read.spec)?,
        "the operator's type loses a field"
    );
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_status_is_written_apart_from_the_spec() -> Result<()> {
    let namespace = Namespace::new().await?;
    let resources = resources(&namespace);
    keep(&namespace, &smallest()).await?;
    let both = json!({ "spec": { "replicas": 5 }, "status": { "observedGeneration": 1 } });
    let written = resources.patch_status("demo", &PatchParams::default(), &Patch::Merge(&both)).await?;
    ensure!(written.data["spec"]["replicas"] == 3, "writing the status changed the spec");
    ensure!(written.data["status"]["observedGeneration"] == 1, "the status was not written");
    let ours = json!({ "spec": { "replicas": 1 }, "status": { "observedGeneration": 9 } });
    let written = resources.patch("demo", &PatchParams::default(), &Patch::Merge(&ours)).await?;
    ensure!(written.data["spec"]["replicas"] == 1, "the spec was not written");
    ensure!(written.data["status"]["observedGeneration"] == 1, "writing the spec changed the status");
    namespace.passed();
    Ok(())
}
