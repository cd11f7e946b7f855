//! Series, small hints and plain rounds work across versions. A release without them refuses, and gives no wrong value.

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::RoundSpec;
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, node::Node,
    waiting::eventually,
};

use super::mixed_versions::{make_leader, mixed_cluster};

/// The series that mirrors copy.
pub(crate) const SERIES: &str = "daily";

/// Starts a released and a current mirror, and gives each the node with one of these indices.
pub(crate) async fn start_mirrors(cluster: &Cluster, released: Version, sources: [usize; 2]) -> Result<Vec<Node>> {
    let mut mirrors = Vec::new();
    for (name, version, source) in [("old-mirror", released, sources[0]), ("new-mirror", Version::Current, sources[1])]
    {
        let configuration = Configuration::short_times()
            .set("mirror", json!({ "of": [cluster.endpoints()[source]], "series": [SERIES], "interval": "200ms" }));
        let mut mirror = cluster.mirror(name, configuration.clone())?;
        mirror.configure(&configuration)?;
        mirror.change_version(version);
        mirror.start().await?;
        mirrors.push(mirror);
    }
    Ok(mirrors)
}

/// Runs a lookup with the command line of both versions, with this server as the only endpoint.
async fn both_find(released: Version, server: &Node, lookup: &[&str], value: &str) -> Result<()> {
    for version in [released, Version::Current] {
        let control = Control::new(vec![server.addresses().client.to_string()]).of_version(version);
        let found = control.run(lookup).await?;
        ensure!(found.code == 0 && found.stdout.contains(value), "{version:?} at {}: {found:?}", server.name());
    }
    Ok(())
}

pub(crate) async fn clients_nodes_and_mirrors_of_both_versions_share_a_series(released: Version) -> Result<()> {
    let (cluster, old) = mixed_cluster(released).await?;
    let new = (old + 1) % 3;
    // Each mirror is given a node of the other version.
    let mirrors = start_mirrors(&cluster, released, [new, old]).await?;
    let all_serve = async |day: &str| {
        let lookup = ["series", "get", SERIES, "day", "--mode", "pir"];
        cluster.settled().await?;
        for node in [old, new] {
            both_find(released, cluster.node(node), &lookup, day).await?;
        }
        for mirror in &mirrors {
            eventually("a mirror serves the list", async || both_find(released, mirror, &lookup, day).await).await?;
        }
        anyhow::Ok(())
    };
    for (version, leader, days) in
        [(released, new, ["Monday", "Tuesday"]), (Version::Current, old, ["Wednesday", "Thursday"])]
    {
        make_leader(&cluster, leader).await?;
        let control = cluster.control().of_version(version);
        for day in days {
            let publish = ["series", "publish", SERIES, "--from", "-"];
            control.run_with_input(&publish, &format!("day\t{day}\n")).await?.succeeded()?;
        }
        all_serve(days[1]).await?;
        control.run(&["series", "rollback", SERIES, "--yes"]).await?.succeeded()?;
        all_serve(days[0]).await?;
    }
    let rounds = cluster.client()?.list_rounds().await?;
    ensure!(rounds.len() == 1, "the list of the released publisher was not pruned: {rounds:?}");
    drop(mirrors);
    cluster.passed();
    Ok(())
}

pub(crate) async fn a_mirror_outlasts_a_cluster_of_the_other_version(released: Version) -> Result<()> {
    for (of_node, of_mirror) in [(released, Version::Current), (Version::Current, released)] {
        let mut cluster = Cluster::running(of_node, 1, Configuration::short_times()).await?;
        let lookup = ["series", "get", SERIES, "day", "--mode", "pir"];
        cluster.client()?.series(SERIES).publish([("day", "Monday")]).await?;
        let public = Configuration::short_times().set("mirror.public_series", json!([SERIES]));
        let mut mirror = cluster.mirror("mirror", public)?;
        mirror.change_version(of_mirror);
        mirror.start().await?;
        mirror.ready().await?;
        cluster.node_mut(0).wipe()?;
        cluster.start_all().await?;
        cluster.form().await?;
        // A mirror asks the cluster before it refuses a series.
        let control = Control::new(vec![mirror.addresses().client.to_string()]);
        ensure!(control.run(&["series", "get", "unknown", "day", "--timeout", "5s"]).await?.code != 0);
        both_find(released, &mirror, &lookup, "Monday").await?;
        cluster.client()?.series(SERIES).publish([("day", "Tuesday")]).await?;
        eventually("the new list is served", async || both_find(released, &mirror, &lookup, "Tuesday").await).await?;
        drop(mirror);
        cluster.passed();
    }
    Ok(())
}

pub(crate) async fn both_versions_read_a_plain_round_at_every_node(released: Version) -> Result<()> {
    let (cluster, _) = mixed_cluster(released).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(1).plain());
    client.wait(client.start_and_publish("plain", &spec, "w0", [("a", "found")]).await?.round).await?;
    cluster.settled().await?;
    for node in cluster.nodes() {
        both_find(released, node, &["round", "get", "plain", "a"], "found").await?;
    }
    cluster.passed();
    Ok(())
}

pub(crate) async fn old_clients_publish_a_series_and_read_a_plain_round(released: Version) -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, old) = (cluster.client()?, cluster.control().of_version(released));
    old.run_with_input(&["series", "publish", SERIES, "--from", "-"], "day\tMonday\n").await?.succeeded()?;
    both_find(released, cluster.node(0), &["series", "get", SERIES, "day", "--mode", "pir"], "Monday").await?;
    let plain = RoundSpec::for_workers(1).plain();
    client.wait(client.start_and_publish("plain", &plain, "w0", [("a", "found")]).await?.round).await?;
    both_find(released, cluster.node(0), &["round", "get", "plain", "a"], "found").await?;
    cluster.passed();
    Ok(())
}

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
        // The node cannot tell this client from one of 0.4, so the client itself has to reject the shape.
        let refused = old.run(&["round", "get", "list/2", "a", "--mode", mode]).await?;
        ensure!(
            refused.code == 1 && refused.stdout.is_empty() && refused.stderr.contains("INCONSISTENT"),
            "{refused:?}"
        );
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
