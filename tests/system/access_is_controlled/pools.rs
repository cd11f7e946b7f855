//! With `{any}` in its name, a worker of a pool may publish any part, and no other name gives that right.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    certificates::Certificates, cluster::Cluster, configuration::Configuration, waiting::eventually,
};

use super::allow_pods;

/// The names among these under which the holder of a token may publish.
async fn accepted<'a>(
    cluster: &Cluster,
    certificates: &Certificates,
    token: &Path,
    names: &[&'a str],
) -> Result<Vec<&'a str>> {
    let client = certificates.client(cluster.endpoints()).token_file(token).build()?;
    let id = format!("parts-{}", cluster.client()?.list_rounds().await?.len());
    let uid = client.start_round(id, &RoundSpec::for_workers(100).max_pairs(100)).await?.uid;
    let mut accepted = Vec::new();
    for name in names {
        match client.publish(uid, *name, [(*name, "1")]).await {
            Ok(_) => accepted.push(*name),
            Err(error) => ensure!(error.reason() == "FORBIDDEN", "{error}"),
        }
    }
    cluster.client()?.seal_round(uid).await.ok();
    Ok(accepted)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_with_the_placeholder_publishes_any_part_but_no_list() -> Result<()> {
    // With three nodes, a follower passes the rights on to the leader.
    let (cluster, certificates) = Certificates::cluster(3, Configuration::short_times()).await?;
    let names = ["w0", "w17", "north", "*", "publisher"];
    for (worker, expected) in [("w{any}", &names[..2]), ("{any}", &names[..4]), ("*", &names[3..4])] {
        let token = certificates.token(&cluster.control(), "pool", &["--worker", worker]).await?;
        assert_eq!(accepted(&cluster, &certificates, &token, &names).await?, expected, "{worker}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_with_the_placeholder_lets_a_pod_publish_the_parts_of_others() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let token = allow_pods(&certificates, &cluster.control()).await?;
    let publishes = async |expected: &[&str]| {
        eventually("the node has the rule", async || {
            let accepted = accepted(&cluster, &certificates, &token, &["w0", "w3", "north"]).await?;
            ensure!(accepted == expected, "it may publish as {accepted:?}");
            Ok(())
        })
        .await
    };
    publishes(&["w3"]).await?;
    certificates.change_access(&cluster.control(), "'w{completion}'", "'w{any}'").await?;
    publishes(&["w0", "w3"]).await.context("with the placeholder")?;
    cluster.passed();
    Ok(())
}
