//! No Job holds up the later ones, and none runs twice.

use anyhow::{Result, ensure};
use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::ResourceQuota,
    },
    jiff::{SignedDuration, Timestamp},
};
use kube::api::{DeleteParams, Patch, PatchParams};
use serde_json::json;
use silhouette_harness::binaries::Version;
use silhouette_tests::kubernetes::{until_gone, until_some};

use super::{Fixture, NAME, SELDOM, Source};

#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_job_is_replaced_and_neither_a_sidecar_nor_a_pause_keeps_one_alive() -> Result<()> {
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start("one\t1\n").await?);
    let template = json!({ "spec": { "containers": [{ "name": "proxy", "image": "proxy:1" }] } });
    let mut list = json!({ "name": "blocklist", "url": source.origin, "schedule": SELDOM, "podTemplate": template });
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let (jobs, outdated) = (fixture.namespace.api::<Job>(), fixture.next_job().await?);
    // Like another image, this changes the Jobs' template but not the entry. Unlike it, it leaves the node running.
    fixture.edit(&json!({ "spec": { "inheritedMetadata": { "labels": { "team": "lists" } } } })).await?;
    until_gone(&jobs, &outdated).await?;

    let with_sidecar = fixture.next_job().await?;
    fixture.run_next_pod().await?;
    until_gone(&jobs, &with_sidecar).await?;
    fixture.until_suspended(false).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;

    list["schedule"] = json!("@every 1s");
    fixture.set_lists(&[&list]).await?;
    let scheduled = fixture.next_job().await?;
    fixture.edit(&json!({ "metadata": { "annotations": { "silhouette.dev/pause-reconciliation": "true" } } })).await?;
    list["suspend"] = json!(true);
    fixture.set_lists(&[&list]).await?;
    fixture.until_suspended(true).await?;
    until_gone(&jobs, &scheduled).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_list_is_published_once_and_a_quota_for_its_jobs_is_reported() -> Result<()> {
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start("one\t1\n").await?);
    let mut list = json!({ "name": "blocklist", "url": source.origin, "schedule": SELDOM, "suspend": true });
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let (cron_jobs, parameters) = (fixture.namespace.api::<CronJob>(), PatchParams::default());
    let long_ago = format!("{:.0}", Timestamp::now() - SignedDuration::from_hours(5 * 366 * 24));
    let missed = Patch::Merge(json!({ "status": { "lastScheduleTime": long_ago } }));
    cron_jobs.patch_status(NAME, &parameters, &missed).await?;
    list["suspend"] = json!(false);
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    fixture.until_suspended(false).await?;
    // Kubernetes restores this time in a pass over the CronJob, in which it would also make up the missed run.
    cron_jobs
        .patch_status(NAME, &parameters, &Patch::Merge(json!({ "status": { "lastSuccessfulTime": null } })))
        .await?;
    let is_restored = |found: &CronJob| json!(found)["status"]["lastSuccessfulTime"].is_string();
    until_some(&cron_jobs, NAME, "Kubernetes has looked at it", is_restored).await?;
    ensure!(fixture.jobs().await?.len() == 1, "the missed run was made up too");

    let (quotas, none) = (fixture.namespace.api::<ResourceQuota>(), json!({ "count/jobs.batch": "0" }));
    let quota = json!({ "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "jobs" }, "spec": { "hard": none } });
    fixture.namespace.apply(&quota.to_string()).await?;
    quotas
        .patch_status("jobs", &parameters, &Patch::Merge(json!({ "status": { "hard": none, "used": none } })))
        .await?;
    fixture.until_reported("ListsFresh", "Refused", "exceeded quota").await?;
    quotas.delete("jobs", &DeleteParams::default()).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.passed();
    Ok(())
}
