//! The released command line and mirror know no sorted records, so nodes give them the table.

use anyhow::Result;
use serde_json::json;
use silhouette_client::RoundSpec;
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, rounds::live_members,
};

#[tokio::test(flavor = "multi_thread")]
async fn released_readers_and_mirrors_read_a_sorted_round_whose_pairs_are_gone() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let uid = cluster.client()?.exchange("small", &RoundSpec::for_workers(1), "w0", [("key", "value")]).await?.uid;
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    cluster.restart_all().await?;

    let mut mirror = cluster.mirror("mirror", Configuration::short_times().set("mirror.rounds", json!(["small"])))?;
    mirror.change_version(Version::Released);
    mirror.start().await?;
    mirror.ready().await?;
    for server in [cluster.node(0), &mirror] {
        for version in [Version::Released, Version::Current] {
            let control = Control::new(vec![server.addresses().client.to_string()]).of_version(version);
            for mode in ["--mode=auto", "--mode=pir", "--mode=download"] {
                control.run(&["round", "get", "small", "key", "--expect=value", mode]).await?.succeeded()?;
            }
        }
    }
    cluster.passed();
    Ok(())
}
