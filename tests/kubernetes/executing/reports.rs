//! Status and events.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde_json::{from_value, json};
use silhouette_operator::{
    api::{SilhouetteCluster, SilhouetteClusterStatus},
    report::{self, Events, write_status},
};
use silhouette_tests::kubernetes::events_about;

use super::{Fixture, version};

fn ready(status: &str) -> Result<Condition> {
    Ok(from_value(json!({
        "type": "Ready", "status": status, "reason": "AsAskedFor", "message": "3 voters are Ready",
        "lastTransitionTime": "2026-11-25T02:00:00Z",
    }))?)
}

fn status(is_ready: &str, leader: Option<&str>) -> Result<SilhouetteClusterStatus> {
    Ok(SilhouetteClusterStatus {
        observed_generation: 1,
        conditions: vec![ready(is_ready)?],
        cluster_id: Some("c0ffee".to_owned()),
        leader: leader.map(str::to_owned),
        ..SilhouetteClusterStatus::default()
    })
}

#[tokio::test]
async fn a_status_is_written_once_and_nothing_but_the_status_changes() -> Result<()> {
    let fixture = Fixture::new().await?;
    let resources = fixture.api::<SilhouetteCluster>();
    let client = fixture.namespace.client();
    let reported = write_status(client, &fixture.resource, &status("True", Some("demo-0"))?).await?;
    ensure!(reported.len() == 1, "{reported:?}");
    let written = resources.get("demo").await?;
    ensure!(
        written.spec == fixture.resource.spec && written.annotations() == fixture.resource.annotations(),
        "{written:?}"
    );
    ensure!(written.metadata.generation == fixture.resource.metadata.generation, "it has another generation");
    ensure!(written.status == Some(status("True", Some("demo-0"))?), "{:?}", written.status);
    write_status(client, &written, &status("True", Some("demo-0"))?).await?;
    ensure!(version(&resources.get("demo").await?) == version(&written), "an unchanged status was written again");
    write_status(client, &written, &status("False", None)?).await?;
    let written = resources.get("demo").await?.status.context("it has no status")?;
    ensure!(written.leader.is_none() && written.cluster_id.is_some(), "{written:?}");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_status_computed_from_an_older_resource_is_not_written() -> Result<()> {
    let fixture = Fixture::new().await?;
    let resources = fixture.api::<SilhouetteCluster>();
    let edit = json!({ "spec": { "replicas": 5 } });
    resources.patch("demo", &PatchParams::default(), &Patch::Merge(&edit)).await?;
    let refused = write_status(fixture.namespace.client(), &fixture.resource, &status("True", None)?).await;
    ensure!(matches!(refused, Err(report::Error::Changed { .. })), "{refused:?}");
    let status = resources.get("demo").await?.status.context("the default")?;
    ensure!(status == SilhouetteClusterStatus::default(), "{status:?}");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn an_event_is_attached_to_its_resource() -> Result<()> {
    let fixture = Fixture::new().await?;
    let client = fixture.namespace.client();
    let events = Events::new(client.clone(), Some("operator-0".to_owned()));
    let reported = write_status(client, &fixture.resource, &status("True", None)?).await?;
    for event in reported.iter().chain(&reported) {
        events.publish(&fixture.resource, event).await?;
    }
    let found = events_about(client, fixture.namespace.name(), "demo").await?;
    ensure!(found.len() == 1, "{found:?}");
    ensure!(found[0].reason.as_deref() == Some("Ready"), "{found:?}");
    ensure!(found[0].message.as_deref() == Some("AsAskedFor: 3 voters are Ready"), "{found:?}");

    let mut elsewhere = fixture.resource.clone();
    elsewhere.metadata.namespace = Some("missing".to_owned());
    elsewhere.metadata.uid = None;
    let refused = events.publish(&elsewhere, &reported[0]).await.map_err(|error| error.to_string());
    ensure!(matches!(&refused, Err(why) if why.contains("namespaces \"missing\" not found")), "{refused:?}");
    fixture.namespace.passed();
    Ok(())
}
