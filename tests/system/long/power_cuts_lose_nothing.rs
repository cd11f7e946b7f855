//! The power fails just before a sync of a round's life, and the round continues as if nothing had happened.
//!
//! `make soak` tries every sync; `make system` a sample. Cuts at random moments under load are in
//! `nothing_acknowledged_is_lost`.

use std::{fs, path::PathBuf, pin::pin, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    isolation::isolated,
    keys::has_key,
    needs,
    needs::Need,
    power::SyncCountdown,
    rounds::{Pairs, check_answers, live_members, published, random_pairs},
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_tests::system::{
    is_soak,
    recovery::{Contents, lose_other_disks},
    states::States,
};

/// A round's life has more syncs than this on each node. With fewer, the countdown has missed some.
const MIN_SYNCS: u64 = 10;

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

/// The regular test of the disk would add syncs that belong to no round.
fn configuration() -> Configuration {
    Configuration::short_times().time("readiness.disk_interval", Duration::from_mins(10))
}

#[test]
fn a_ready_round_survives_a_power_cut_before_any_later_sync_and_then_the_loss_of_a_disk() -> Result<()> {
    needs!(Need::LoopDevices);
    isolated(async || {
        let countdown = SyncCountdown::new()?;
        let mut cluster = Cluster::on_loop_disks(3, countdown.attach(configuration())).await?;
        let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
        let mut cuts_when_ready = 0;
        for (turn, syncs) in (0..).step_by(if is_soak() { 1 } else { 7 }).enumerate() {
            let pairs = random_pairs(&mut fastrand::Rng::with_seed(syncs), 20);
            let (id, spec) = (format!("round-{syncs}"), RoundSpec::for_workers(1).max_pairs(20));
            let uid = client.start_round(&id, &spec).await?.uid;
            let (wire, members, mut is_ready) = (cluster.node(0).wire()?, live_members(&cluster).await?, false);
            countdown.allow(syncs)?;
            let life = async {
                client.exchange(id, &spec, "w0", pairs.clone()).await?;
                is_ready = true;
                wire.destroyed_by(&uid.to_string(), &members).await
            };
            tokio::select! {
                ended = life => { ended?; break; }
                ran_out = countdown.run_out() => ran_out?,
            }
            cluster.cut_power()?;
            countdown.cancel()?;
            let checked = async {
                restart_with_one_disk_lost(&mut cluster, turn % 3, &members).await?;
                if !is_ready {
                    client.publish(uid, "w0", pairs.clone()).await?;
                }
                all_nodes_answer(&cluster, uid, &pairs).await
            };
            checked.await.with_context(|| format!("with a power cut after {syncs} syncs"))?;
            cuts_when_ready += u32::from(is_ready);
        }
        ensure!(cuts_when_ready >= 2, "only {cuts_when_ready} cuts came after Ready");
        countdown.cancel()?;
        cluster.passed();
        Ok(())
    })
}

#[test]
fn pairs_are_kept_until_a_majority_has_stored_the_encoding() -> Result<()> {
    needs!(Need::LoopDevices);
    isolated(async || {
        let mut cluster = Cluster::on_loop_disks(3, configuration().number("rounds.shred_grace_ms", 100)).await?;
        // With a file in this folder's place, a node cannot store an encoding.
        let blocked = [1, 2].map(|index| cluster.node(index).data().join("encodings"));
        for folder in &blocked {
            fs::remove_dir(folder)?;
            fs::write(folder, "")?;
        }
        let (uid, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 1).await?;
        let members = live_members(&cluster).await?;
        eventually("the grace period is over", async || {
            let is_overdue = cluster.node(0).metric("silhouette_rounds_with_overdue_pairs").await? > 0.0;
            // If the pairs were destroyed too early, the lookups below should show what that costs.
            ensure!(is_overdue || !has_key(cluster.node(1).data(), uid)?, "no metric says so");
            Ok(())
        })
        .await?;
        check_answers(&cluster.client_of(1)?, uid, &pairs, Mode::Download).await?;

        cluster.cut_power()?;
        blocked.iter().filter(|path| path.is_file()).try_for_each(fs::remove_file)?;
        restart_with_one_disk_lost(&mut cluster, 0, &members).await?;
        all_nodes_answer(&cluster, uid, &pairs).await?;
        cluster.passed();
        Ok(())
    })
}

#[test]
fn the_power_may_fail_before_any_sync_of_a_recovery() -> Result<()> {
    needs!(Need::LoopDevices);
    isolated(async || {
        let countdown = SyncCountdown::new()?;
        let mut cluster = Cluster::on_loop_disks(3, countdown.attach(configuration())).await?;
        let (contents, control) = (Contents::publish(&cluster).await?, cluster.control());
        let recover = ["cluster", "recover", "--yes", "--timeout", "1m"];
        // Each turn recovers the cluster that the turn before has left.
        for syncs in (0..).step_by(if is_soak() { 1 } else { 17 }) {
            cluster.settled().await?;
            lose_other_disks(&mut cluster, 0).await?;
            countdown.allow(syncs)?;
            let mut command = control.spawn(&recover)?;
            tokio::select! {
                ended = command.wait() => {
                    ensure!(ended?.success() && syncs > MIN_SYNCS, "the recovery has failed, or has at most {syncs} syncs");
                    // The command needs only a majority, so it can succeed while the last sync of another node hangs.
                    if !countdown.cancel()? {
                        break;
                    }
                }
                ran_out = countdown.run_out() => {
                    ran_out?;
                    command.kill().await?;
                }
            }
            cluster.cut_power()?;
            countdown.cancel()?;
            let finished = async {
                cluster.start_all().await?;
                // It is refused if the cut came after the new members had become voters.
                let repeated = control.run(&recover).await?;
                control.healthy_status().await.with_context(|| format!("{repeated:?}"))?;
                assert_eq!(live_members(&cluster).await?.len(), 3);
                States::new([7; 32]).are_equal(&cluster).await
            };
            finished.await.with_context(|| format!("with a power cut after {syncs} syncs"))?;
        }
        contents.check(&cluster).await?;
        cluster.passed();
        Ok(())
    })
}

/// Starts all nodes of a cluster with these members, and replaces the one that has lost its disk.
async fn restart_with_one_disk_lost(cluster: &mut Cluster, lost: usize, members: &[u64]) -> Result<()> {
    cluster.node_mut(lost).wipe()?;
    cluster.start_all().await?;
    let mut missing = members.to_vec();
    for node in cluster.nodes() {
        let id = node.wire()?.identity().await?.member_id;
        missing.retain(|member| *member != id);
    }
    cluster.admit(&cluster.node(lost).addresses().client.to_string(), missing.pop()).await
}

async fn all_nodes_answer(cluster: &Cluster, uid: RoundUid, pairs: &Pairs) -> Result<()> {
    cluster.client()?.wait(uid).timeout(TIME_LIMIT).await?;
    cluster.settled().await?;
    for index in 0..cluster.nodes().len() {
        check_answers(&cluster.client_of(index)?, uid, pairs, Mode::Download).await?;
    }
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(cluster).await?).await
}

/// Runs one round after another, and cuts the power of all nodes `step` syncs later in each, until a round has no more.
async fn sweep(size: usize, step: usize) -> Result<()> {
    let countdown = SyncCountdown::new()?;
    let mut cluster = Cluster::on_loop_disks(size, countdown.attach(configuration())).await?;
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
    let (id, spec) = (format!("round-{number}"), RoundSpec::for_workers(2).max_pairs(20));
    let uid = client.start_round(&id, &spec).await?.uid;
    client.publish(uid, "w0", pairs[..10].to_vec()).await?;
    client.exchange(id, &spec, "w1", pairs[10..].to_vec()).timeout(TIME_LIMIT).await?;
    check_answers(client, uid, &pairs, Mode::Download).await?;
    for (_, data) in nodes {
        eventually("the key of the pairs is destroyed", async || {
            ensure!(!has_key(data, uid)?, "{} has it", data.display());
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
        eventually("nothing is left of the round", async || {
            let file = fs::read_dir(data.join("encodings"))?.next();
            ensure!(file.is_none() && !has_key(data, format!("{uid}.encoding"))?, "there is {file:?}, or its key");
            Ok(())
        })
        .await?;
    }
    Ok(())
}
