//! The power fails just before a sync of a round's life, and the round continues as if nothing had happened.
//!
//! `make soak` tries every sync; `make system` a sample. Cuts at random moments under load are in
//! `nothing_acknowledged_is_lost`.

use std::{fs, path::PathBuf, pin::pin, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    isolation::isolated,
    needs,
    needs::Need,
    power::SyncCountdown,
    rounds::{check_answers, random_pairs},
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_tests::system::{is_soak, states::States};

/// A round's life has more syncs than this on each node. With fewer, the countdown has missed some.
const MIN_SYNCS: u64 = 15;

#[test]
fn the_only_node_may_lose_power_before_any_sync() -> Result<()> {
    needs!(Need::LoopDevices);
    isolated(async || sweep(1, 1).await)
}

#[test]
fn all_three_nodes_may_lose_power_before_any_sync() -> Result<()> {
    needs!(Need::LoopDevices);
    isolated(async || sweep(3, if is_soak() { 1 } else { 9 }).await)
}

/// Runs one round after another, and cuts the power of all nodes `step` syncs later in each, until a round has no more.
async fn sweep(size: usize, step: usize) -> Result<()> {
    let countdown = SyncCountdown::new()?;
    // The regular test of the disk would add syncs that belong to no round.
    let configuration = Configuration::short_times().time("readiness.disk_interval", Duration::from_mins(10));
    let mut cluster = Cluster::on_loop_disks(size, countdown.attach(configuration)).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let nodes = (0..size).map(|index| Ok((cluster.client_of(index)?, cluster.node(index).data().to_owned())));
    let nodes = nodes.collect::<Result<Vec<_>>>()?;
    for syncs in (0..).step_by(step) {
        let context = || format!("with a power cut after {syncs} syncs");
        countdown.allow(syncs)?;
        let mut life = pin!(live_through_a_round(&client, &nodes, syncs));
        let has_ended = tokio::select! {
            ended = &mut life => ended.with_context(context).map(|()| true)?,
            ran_out = countdown.run_out() => ran_out.map(|()| false)?,
        };
        if has_ended && !countdown.cancel()? {
            ensure!(syncs > MIN_SYNCS * size as u64, "a round has at most {syncs} syncs");
            eprintln!("a round on {size} nodes has at most {syncs} syncs");
            break;
        }
        cluster.cut_power()?;
        countdown.cancel()?;
        cluster.start_all().await.with_context(context)?;
        if !has_ended {
            life.await.with_context(context)?;
        }
        let rounds = client.list_rounds().await?;
        ensure!(rounds.is_empty(), "a deleted round is back, {}", context());
    }
    States::new([5; 32]).are_equal(&cluster).await?;
    for node in cluster.nodes() {
        let log = node.log()?;
        let alarm = log.lines().find(|line| line.contains("damaged") || line.contains("fenced"));
        ensure!(alarm.is_none(), "{} took a power cut for damage: {alarm:?}", node.name());
    }
    cluster.passed();
    Ok(())
}

/// Takes a round from its start until nothing is left of it. No acknowledged call is repeated, so the round would
/// never become Ready if one were lost. `nodes` has a client and the data directory of each node.
async fn live_through_a_round(client: &Client, nodes: &[(Client, PathBuf)], number: u64) -> Result<()> {
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(number), 20);
    let uid = client.start_round(format!("round-{number}"), &RoundSpec::for_workers(2).max_pairs(20)).await?.uid;
    for (worker, part) in pairs.chunks(10).enumerate() {
        client.publish(uid, format!("w{worker}"), part.to_vec()).await?;
    }
    client.wait(uid).timeout(TIME_LIMIT).await?;
    for (_, data) in nodes {
        eventually("the key of the pairs is destroyed", async || {
            ensure!(!data.join("keys").join(uid.to_string()).exists(), "{} has it", data.display());
            Ok(())
        })
        .await?;
    }
    for (alone, _) in nodes {
        check_answers(alone, uid, &pairs, Mode::Download).await?;
    }
    client.delete_round(uid).await?;
    for (_, data) in nodes {
        // Other keys may stay until the next start: those of a start that was logged, but lost to a new leader.
        let key = data.join("keys").join(format!("{uid}.encoding"));
        eventually("nothing is left of the round", async || {
            let file = fs::read_dir(data.join("encodings"))?.next();
            ensure!(file.is_none() && !key.exists(), "there is {file:?}, or {}", key.display());
            Ok(())
        })
        .await?;
    }
    Ok(())
}
