//! Series, small hints, plain rounds and every kind of key work across versions.

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::{
    RoundSpec,
    lists::{Allowlist, KeyKind, SigningKey},
};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, node::Node,
    waiting::eventually,
};

use super::mixed_versions::{make_leader, mixed_cluster};

/// The series that mirrors copy.
pub(crate) const SERIES: &str = "daily";

/// Starts a released and a current mirror, and gives each the node with one of these indices.
pub(crate) async fn start_mirrors(cluster: &Cluster, sources: [usize; 2]) -> Result<Vec<Node>> {
    let mut mirrors = Vec::new();
    for (name, version, source) in
        [("old-mirror", Version::Released, sources[0]), ("new-mirror", Version::Current, sources[1])]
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
async fn both_find(server: &Node, lookup: &[&str], value: &str) -> Result<()> {
    for version in [Version::Released, Version::Current] {
        let control = Control::new(vec![server.addresses().client.to_string()]).of_version(version);
        let found = control.run(lookup).await?;
        ensure!(found.code == 0 && found.stdout.contains(value), "{version:?} at {}: {found:?}", server.name());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_nodes_and_mirrors_of_both_versions_share_a_series() -> Result<()> {
    let (cluster, old) = mixed_cluster().await?;
    let new = (old + 1) % 3;
    // Each mirror is given a node of the other version.
    let mirrors = start_mirrors(&cluster, [new, old]).await?;
    let all_serve = async |day: &str| {
        let lookup = ["series", "get", SERIES, "day", "--mode", "pir"];
        cluster.settled().await?;
        for node in [old, new] {
            both_find(cluster.node(node), &lookup, day).await?;
        }
        for mirror in &mirrors {
            eventually("a mirror serves the list", async || both_find(mirror, &lookup, day).await).await?;
        }
        anyhow::Ok(())
    };
    for (version, leader, days) in
        [(Version::Released, new, ["Monday", "Tuesday"]), (Version::Current, old, ["Wednesday", "Thursday"])]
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

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_outlasts_a_cluster_of_the_other_version() -> Result<()> {
    for (of_node, of_mirror) in [(Version::Released, Version::Current), (Version::Current, Version::Released)] {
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
        both_find(&mirror, &lookup, "Monday").await?;
        cluster.client()?.series(SERIES).publish([("day", "Tuesday")]).await?;
        eventually("the new list is served", async || both_find(&mirror, &lookup, "Tuesday").await).await?;
        drop(mirror);
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_read_a_plain_round_at_every_node() -> Result<()> {
    let (cluster, _) = mixed_cluster().await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(1).plain());
    client.wait(client.start_and_publish("plain", &spec, "w0", [("a", "found")]).await?.round).await?;
    cluster.settled().await?;
    for node in cluster.nodes() {
        both_find(node, &["round", "get", "plain", "a"], "found").await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_clients_publish_a_series_and_read_a_plain_round() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, old) = (cluster.client()?, cluster.control().of_version(Version::Released));
    old.run_with_input(&["series", "publish", SERIES, "--from", "-"], "day\tMonday\n").await?.succeeded()?;
    both_find(cluster.node(0), &["series", "get", SERIES, "day", "--mode", "pir"], "Monday").await?;
    let plain = RoundSpec::for_workers(1).plain();
    client.wait(client.start_and_publish("plain", &plain, "w0", [("a", "found")]).await?.round).await?;
    both_find(cluster.node(0), &["round", "get", "plain", "a"], "found").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_mirror_serves_urls_addresses_and_holes_to_both_versions() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (mirrors, key) = (start_mirrors(&cluster, [0, 0]).await?, SigningKey::generate()?);
    let (old_mirror, public_key) =
        (Control::new(vec![mirrors[0].addresses().client.to_string()]), key.public_key().to_string());
    for (kind, entry, allowed) in [
        (KeyKind::Domain, "ads.example", "help.ads.example"),
        (KeyKind::Url, "shared.example/kit", "shared.example/kit/help"),
        (KeyKind::Ip, "192.0.2.1", "192.0.2.2"),
    ] {
        let mut allowlist = Allowlist::new(kind)?;
        allowlist.add(allowed.as_bytes())?;
        let mut list = allowlist.into_builder();
        list.add(entry.as_bytes(), b"")?;
        cluster.client()?.series(SERIES).publish_hashed(list.finish()?).sign_with(key.clone()).await?;

        let lookup =
            ["series", "get", SERIES, entry, allowed, "--mode=pir", "--no-discovery", "--public-key", &public_key];
        for version in [Version::Current, Version::Released] {
            eventually("the released mirror serves the list", async || {
                let found = old_mirror.clone().of_version(version).json(&lookup).await?;
                let matched = json!([found[0]["matched"], found[1]["matched"]]);
                ensure!(matched == json!([entry, null]), "{kind}, {version:?}: {matched}");
                Ok(())
            })
            .await?;
        }
    }
    drop(mirrors);
    cluster.passed();
    Ok(())
}
