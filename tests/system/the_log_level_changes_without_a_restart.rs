//! Administrators change what running nodes log.

use anyhow::{Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{cluster::Cluster, control::Control, waiting::eventually};

const ENTRIES: &str = "info,silhouette_server::consensus=debug";

#[tokio::test(flavor = "multi_thread")]
async fn one_endpoint_changes_the_level_of_all_members_or_only_its_own() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let first = cluster.node(0).addresses().client.to_string();
    let control = Control::new(vec![first.clone()]);
    let logs_entries = |node| anyhow::Ok(cluster.node(node).log()?.contains(r#""message":"applied""#));
    ensure!(!logs_entries(0)?, "entries are logged from the start");

    control.run(&["cluster", "log-level", ENTRIES]).await?.succeeded()?;
    cluster.client()?.start_round("logged", &RoundSpec::for_workers(1)).await?;
    eventually("every node logs the entry", async || {
        ensure!(logs_entries(0)? && logs_entries(1)? && logs_entries(2)?, "one does not");
        Ok(())
    })
    .await?;

    let restored = control.json(&["cluster", "log-level", "default", "--no-discovery"]).await?;
    ensure!(restored["levels"] == serde_json::json!({ first: "info" }), "{restored}");
    for level in ["debgu", "trace", "info,h2=trace", "raft=loud"] {
        let refused = control.run(&["cluster", "log-level", level]).await?;
        ensure!(refused.code != 0 && refused.stderr.contains("use error, warn, info"), "{level}: {}", refused.stderr);
    }
    cluster.passed();
    Ok(())
}
