//! A cluster that matches its resource causes no writes.

use anyhow::{Result, ensure};
use silhouette_harness::waiting::within;
use silhouette_tests::{
    kind::{Sandbox, operator_metric, until_observed_again},
    kubernetes::TIME_LIMIT,
};
use tokio::time::{Duration, sleep};

/// How long nothing may be written.
const REST: Duration = Duration::from_mins(2);

/// The versions of the resource and of everything that exists because of it.
async fn versions(sandbox: &Sandbox) -> Result<String> {
    let kinds =
        "slc,statefulsets,controllerrevisions,pdb,networkpolicies,serviceaccounts,configmaps,services,pvc,pods,events";
    let shown = "jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.resourceVersion}{\"\\n\"}{end}";
    sandbox.kubectl(&["get", kinds, "-o", shown]).await
}

/// Requests to the API server, except for watches and those that renew the Lease.
async fn requests() -> Result<f64> {
    let count = async |labels: &[&str]| -> Result<f64> {
        Ok(operator_metric("silhouette_operator_api_requests_total", labels).await?.iter().sum())
    };
    Ok(count(&[]).await? - count(&["resource=\"leases\""]).await? - count(&["verb=\"watch\""]).await?)
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn at_rest_nothing_is_written_and_only_the_lease_is_renewed() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let (before, requested) = within(TIME_LIMIT, "the cluster comes to rest", async || {
        let (before, requested) = (versions(&sandbox).await?, requests().await?);
        until_observed_again().await?;
        ensure!(versions(&sandbox).await? == before && requests().await? - requested < 1.0, "it is still changing");
        Ok((before, requested))
    })
    .await?;

    // The test is that nothing happens for this long, so there is no state to wait for.
    sleep(REST).await;
    let now = versions(&sandbox).await?;
    ensure!(now == before, "objects were written:\n{before}became\n{now}");
    let more = requests().await? - requested;
    ensure!(more < 1.0, "{more} requests were sent");
    until_observed_again().await?;
    sandbox.passed().await
}
