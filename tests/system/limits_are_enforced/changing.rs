//! The limits of rounds change in a running cluster.

use anyhow::{Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, random_pairs},
    traffic::Traffic,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_the_command_that_raises_its_limit_under_load() -> Result<()> {
    let mut cluster = Cluster::of(3, Configuration::short_times().number("rounds.max_pairs", 100)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    let mut traffic = Traffic::begin(client.clone(), client.clone());
    let start = ["round", "start", "large", "--workers", "1", "--max-pairs", "500", "--max-key-bytes", "64"];
    let refused = control.run(&start).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("silhouettectl cluster limits max_pairs=N"), "{refused:?}");
    let typo = control.run(&["cluster", "limits", "max_pair=500"]).await?;
    ensure!(typo.code == 1 && typo.stderr.contains("can change: max_pairs, "), "{typo:?}");
    control.run(&["cluster", "limits", "max_pairs=500", "--dry-run"]).await?.succeeded()?;
    ensure!(control.run(&start).await?.code == 1, "a dry run has changed the limit");

    let usual = RoundSpec::for_workers(1);
    let earlier = client.start_round("earlier", &usual).await?.uid;
    control.run(&["cluster", "limits", "max_pairs=500", "default_retention_ms=3600000"]).await?.succeeded()?;
    ensure!(client.start_round("earlier", &usual).await?.uid == earlier, "a repeated start finds its round");
    control.run(&start).await?.succeeded()?;
    let (uid, pairs) = (client.get_round("large").await?.uid, random_pairs(&mut fastrand::Rng::with_seed(1), 500));
    client.publish(uid, "w0", pairs.clone()).await?;
    client.wait(uid).await?;
    check_answers(&client, uid, &pairs, Mode::Download).await?;
    traffic.flows().await?;
    traffic.end(&client).await?;

    (0..3).try_for_each(|index| cluster.node_mut(index).kill())?;
    cluster.start_all().await?;
    ensure!(control.json(&["cluster", "limits"]).await?["limits"]["max_pairs"] == 500);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limit_on_workers_can_be_raised() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.control().run(&["cluster", "limits", "max_workers=5000"]).await?.succeeded()?;
    cluster.client()?.start_round("many", &RoundSpec::for_workers(5_000).max_pairs(5_000)).await?;
    cluster.passed();
    Ok(())
}
