//! Claims that are made from snapshots: two of them do not outvote the third volume, and one command restores a cluster from one.

use anyhow::{Result, ensure};
use silhouette_tests::{
    kind::{NAME, Sandbox, until_observed_again},
    kubernetes::{claim_from_snapshot, record_snapshot},
};

use crate::recovering::{check_rounds, publish, recover_as_advised, until_held};

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn two_restored_claims_do_not_start_and_a_restore_from_one_can_be_repeated() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply_with_tls(&[]).await?;
    sandbox.settled(3).await?;
    let earlier = publish(&sandbox, "earlier").await?;
    until_held(&sandbox, "demo-1", &earlier).await?;
    let snapshots = [sandbox.snapshot_disk("demo-0").await?, sandbox.snapshot_disk("demo-1").await?];
    sandbox.settled(3).await?;
    let newest = publish(&sandbox, "newest").await?;
    until_held(&sandbox, "demo-2", &newest).await?;

    sandbox.hibernate().await?;
    sandbox.kubectl(&["delete", "pvc", "data-demo-0", "data-demo-1"]).await?;
    for (pod, snapshot) in ["demo-0", "demo-1"].into_iter().zip(&snapshots) {
        sandbox.offer_snapshot(pod, snapshot).await?;
        sandbox.create(&claim_from_snapshot(&format!("data-{pod}"), pod)).await?;
    }
    sandbox.plugin(&["wake", NAME]).await?;
    let advice = "to keep those rounds, run `kubectl delete pvc data-demo-0 data-demo-1`";
    let stalled = sandbox.until_reported("Stalled", "RestoredVolumes", advice).await?;
    until_observed_again().await?;
    ensure!(sandbox.kubectl(&["get", "pods", "-o", "name"]).await?.is_empty(), "pods were started");
    sandbox.kubectl(&["delete", "pvc", "data-demo-0", "data-demo-1"]).await?;
    recover_as_advised(&sandbox, &stalled).await?;
    check_rounds(&sandbox, &[&earlier, &newest]).await?;

    record_snapshot(sandbox.kubernetes(), sandbox.name(), "monday", "data-demo-1").await?;
    // As a restore leaves the cluster if it is interrupted while it deletes the claims.
    sandbox.hibernate().await?;
    sandbox.kubectl(&["delete", "pvc", "data-demo-1"]).await?;
    sandbox.offer_snapshot("demo-1", &snapshots[1]).await?;
    sandbox.plugin(&["restore", NAME, "monday", "--yes"]).await?;
    check_rounds(&sandbox, &[&earlier]).await?;
    ensure!(sandbox.worker().await?.list_rounds().await?.len() == 1, "a round from after the snapshot is left");
    sandbox.passed().await
}
