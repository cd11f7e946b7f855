//! Members with changed or wrong addresses are reconnected by the command that `cluster status` suggests.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    addresses::{Addresses, own_host},
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome},
    node::Node,
    rounds::{check_answers, published},
    waiting::eventually,
};

/// The words of the first command that a status shows, without the program's name.
fn advised(status: &Outcome) -> Result<Vec<String>> {
    let command = status.stdout.lines().find_map(|line| line.trim().strip_prefix("$ silhouettectl "));
    Ok(command.with_context(|| format!("it shows no command: {status:?}"))?.split(' ').map(str::to_owned).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_all_moved_are_reconnected() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (uid, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 2).await?;
    cluster.settled().await?;
    let host = own_host();
    for index in 0..3 {
        cluster.node_mut(index).kill()?;
    }
    for index in 0..3 {
        cluster.node_mut(index).move_to(Addresses::free_at(host)?);
        cluster.node_mut(index).start().await?;
    }
    let control = cluster.control();
    let command = eventually("it is seen that they moved", async || {
        let status = control.run(&["cluster", "status"]).await?;
        ensure!(status.code == 5 && !status.stdout.contains("--replaces"), "{status:?}");
        let command = advised(&status)?;
        ensure!(command[1] == "reconnect", "{command:?}");
        Ok(command)
    })
    .await?;
    // Run it with the endpoints that it names.
    let endpoints = command[3].split(',').map(str::to_owned).collect();
    Control::new(endpoints).run(&["cluster", "reconnect"]).await?.succeeded()?;
    cluster.all_ready().await?;
    control.healthy_status().await?;
    check_answers(&cluster.client()?, uid, &pairs, Mode::Pir).await?;
    let again = control.run(&["--error-unchanged", "cluster", "reconnect"]).await?;
    ensure!(again.code == 3, "{again:?}");
    cluster.passed();
    Ok(())
}

async fn restart(node: &mut Node, configuration: &Configuration) -> Result<()> {
    node.kill()?;
    node.configure(configuration)?;
    node.start().await
}

/// Forms a cluster in which one node, the first voter or another, advertises a wrong address. Then corrects it and
/// repeats the command.
async fn correct_a_wrong_peer_address(of_first_voter: bool) -> Result<()> {
    let configuration = Configuration::short_times();
    let mut cluster = Cluster::unformed(3, configuration.clone()).await?;
    let mut instances = Vec::new();
    for (index, node) in cluster.nodes().iter().enumerate() {
        instances.push((node.wire()?.identity().await?.instance_id, index));
    }
    // The node with the lowest instance id founds the cluster.
    instances.sort_unstable();
    let misconfigured = instances[if of_first_voter { 0 } else { 2 }].1;
    let nowhere = Addresses::free_at(own_host())?.peer.to_string();
    let wrong = configuration.clone().set("peer.advertise_addr", json!(nowhere));
    restart(cluster.node_mut(misconfigured), &wrong).await?;
    let control = cluster.control();
    let create = ["cluster", "create", "--cluster-id", "blue"];
    let failed = control.run(&[&["--timeout", "5s"], &create[..]].concat()).await?;
    let reason = if of_first_voter { "NOT_CAUGHT_UP" } else { "at its peer address" };
    ensure!(failed.code == 1 && failed.stderr.contains(reason), "{failed:?}");
    assert_eq!(advised(&control.run(&["cluster", "status"]).await?)?[..4], create);

    restart(cluster.node_mut(misconfigured), &configuration).await?;
    control.run(&create).await?.succeeded()?;
    cluster.all_ready().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_create_succeeds_once_a_wrong_peer_address_is_corrected() -> Result<()> {
    correct_a_wrong_peer_address(false).await
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_create_succeeds_once_the_founders_peer_address_is_corrected() -> Result<()> {
    correct_a_wrong_peer_address(true).await
}
