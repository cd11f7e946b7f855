//! A release without series, small hints or plain rounds refuses them, and gives no wrong value.

use anyhow::{Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{binaries::Version, cluster::Cluster, configuration::Configuration};

pub(crate) async fn old_nodes_refuse_a_series_and_say_to_update(released: Version) -> Result<()> {
    let cluster = Cluster::running(released, 1, Configuration::short_times()).await?;
    let control = cluster.control();
    let published = control.run_with_input(&["series", "publish", "list", "--from", "-"], "a\n").await?;
    for outcome in [published, control.run(&["series", "get", "list", "a"]).await?] {
        ensure!(outcome.code == 1 && outcome.stderr.contains("update all nodes"), "{outcome:?}");
    }
    ensure!(cluster.client()?.list_rounds().await?.is_empty(), "a round was left behind");
    let started = control.run(&["round", "start", "small", "--workers", "1", "--small-hint"]).await?;
    ensure!(started.code == 1 && started.stderr.contains("without small_hint"), "{started:?}");
    cluster.passed();
    Ok(())
}

pub(crate) async fn old_clients_read_the_full_hint_and_refuse_the_small_one(released: Version) -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (series, old) = (cluster.client()?.series("list"), cluster.control().of_version(released));
    series.publish([("a", "1")]).full_hint().await?;
    series.publish([("a", "2")]).await?;
    for mode in ["pir", "download"] {
        old.run(&["round", "get", "list/1", "a", "--expect", "1", "--mode", mode]).await?.succeeded()?;
        let refused = old.run(&["round", "get", "list/2", "a", "--mode", mode]).await?;
        ensure!(refused.code == 1 && refused.stdout.is_empty() && refused.stderr.contains("update it"), "{refused:?}");
    }
    let client = cluster.client()?;
    let uid = client.start_round("plain", &RoundSpec::for_workers(1).plain()).await?.uid;
    client.publish(uid, "w0", [("a", "3")]).await?;
    client.wait(uid).await?;
    let refused = old.run(&["round", "get", "plain", "a"]).await?;
    ensure!(refused.code == 1 && refused.stdout.is_empty() && refused.stderr.contains("update it"), "{refused:?}");
    for arguments in [&["round", "list"][..], &["round", "describe", "list/1"]] {
        old.run(arguments).await?.succeeded()?;
    }
    cluster.passed();
    Ok(())
}
