//! The released version and this one: each opens what the other stored, and they work side by side in one cluster.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    binaries::Version,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{Pairs, check_answers, published, random_pairs},
    waiting::eventually,
};
use silhouette_tests::system::{load::Load, states::States};

/// Three nodes of the released version that form a cluster.
async fn released_cluster() -> Result<Cluster> {
    let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
    for index in 0..3 {
        cluster.node_mut(index).change_version(Version::Released);
        cluster.node_mut(index).start().await?;
    }
    cluster.form().await?;
    Ok(cluster)
}

/// A round for some workers whose pairs are known before they publish.
struct Open {
    uid: RoundUid,
    pairs: Pairs,
    workers: usize,
}

impl Open {
    async fn start(client: &Client, id: &str, workers: usize) -> Result<Self> {
        let spec = RoundSpec::for_workers(u32::try_from(workers)?);
        let uid = client.start_round(id, &spec).await?.uid;
        Ok(Self { uid, pairs: random_pairs(&mut fastrand::Rng::with_seed(workers as u64), workers * 10), workers })
    }

    async fn publish(&self, client: &Client, worker: usize) -> Result<()> {
        let part = self.pairs.chunks(self.pairs.len() / self.workers).nth(worker).context("there is such a worker")?;
        client.publish(self.uid, format!("w{worker}"), part.to_vec()).await?;
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_released_nodes_stored_opens_whole() -> Result<()> {
    let mut cluster = released_cluster().await?;
    let client = cluster.client()?;
    let mut ready = vec![
        published(&cluster, "ready", &RoundSpec::for_workers(1), 1).await?,
        published(&cluster, "ready/large", &RoundSpec::for_workers(1).max_pairs(20_000), 2).await?,
    ];
    let (deleted, _) = published(&cluster, "deleted", &RoundSpec::for_workers(1), 3).await?;
    client.delete_round(deleted).await?;
    let half = Open::start(&client, "half", 4).await?;
    half.publish(&client, 0).await?;
    half.publish(&client, 2).await?;
    cluster.settled().await?;

    for index in 0..3 {
        cluster.node_mut(index).kill()?;
        cluster.node_mut(index).change_version(Version::Current);
    }
    for index in 0..3 {
        cluster.node_mut(index).start().await?;
    }
    cluster.settled().await?;
    // The same pairs again are recognised, and the others complete the round.
    for worker in 0..4 {
        half.publish(&client, worker).await.with_context(|| format!("worker {worker} of the round that was open"))?;
    }
    client.wait(half.uid).await?;
    ready.push((half.uid, half.pairs));
    cluster.settled().await?;
    for index in 0..3 {
        let alone = cluster.client_of(index)?;
        for (uid, pairs) in &ready {
            check_answers(&alone, *uid, pairs, Mode::Download).await?;
            check_answers(&alone, *uid, &pairs[..4].to_vec(), Mode::Pir).await?;
        }
    }
    let again = client.start_round("deleted", &RoundSpec::for_workers(1)).await;
    ensure!(again.is_err(), "the name of a deleted round can be used again");
    States::new([1; 32]).are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_updated_one_by_one_and_back_without_a_failed_call() -> Result<()> {
    let mut cluster = released_cluster().await?;
    let client = cluster.client()?;
    let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 4).await?;
    let open = Open::start(&client, "open-throughout", 6).await?;
    cluster.settled().await?;
    let mut states = States::new([2; 32]);
    let load = Load::begin(&cluster, uid, &pairs)?;
    let mut worker = 0;
    for (from, to) in [(Version::Released, Version::Current), (Version::Current, Version::Released)] {
        for index in 0..3 {
            let status = cluster.node_mut(index).stop().await?;
            ensure!(status.success(), "{} ended with {status}", cluster.node(index).name());
            cluster.node_mut(index).change_version(to);
            cluster.node_mut(index).start().await.with_context(|| format!("from {from:?} to {to:?}"))?;
            cluster.settled().await?;
            states.are_equal(&cluster).await?;
            open.publish(&client, worker).await?;
            worker += 1;
            // Commands of both versions work with nodes of both.
            for version in [from, to] {
                let control = cluster.control().of_version(version);
                let id = format!("by-command-{worker}-{version:?}").to_lowercase();
                control.run(&["round", "start", &id, "--workers", "1"]).await?.succeeded()?;
                let publish = ["round", "publish", &id, "--worker", "w0", "--from", "-"];
                control.run_with_input(&publish, "vertex-1\t3\n").await?.succeeded()?;
                control.run(&["round", "wait", &id]).await?.succeeded()?;
                control.run(&["round", "get", &id, "vertex-1", "--expect", "3"]).await?.succeeded()?;
            }
        }
    }
    let calls = load.end().await.context("a call failed during the update")?;
    ensure!(calls > 0, "no call was made");
    client.wait(open.uid).await?;
    cluster.settled().await?;
    for index in 0..3 {
        let alone = cluster.client_of(index)?;
        check_answers(&alone, open.uid, &open.pairs, Mode::Download).await?;
        check_answers(&alone, uid, &pairs, Mode::Download).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_way_back_closes_with_an_upgrade_of_the_cluster() -> Result<()> {
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    // The node with the least instance id founds the cluster, which has a version that the others know.
    let mut instances = Vec::new();
    for (index, node) in cluster.nodes().iter().enumerate() {
        instances.push((node.wire()?.identity().await?.instance_id, index));
    }
    let (_, last) = instances.into_iter().max().context("there are three")?;
    let node = cluster.node_mut(last);
    node.stop().await?;
    node.change_version(Version::Released);
    node.start().await?;
    cluster.form().await?;
    let (uid, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 1).await?;
    cluster.settled().await?;
    let endpoint = cluster.endpoints().remove(last);
    let upgrade = ["cluster", "upgrade", "--yes"];
    let refused = cluster.control().run(&upgrade).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    ensure!(refused.stderr.contains(&endpoint), "it names another member: {refused:?}");

    let node = cluster.node_mut(last);
    node.stop().await?;
    node.change_version(Version::Current);
    node.start().await?;
    // It registers what it knows now once it has heard of its leader.
    eventually("the cluster is upgraded", async || cluster.control().run(&upgrade).await?.succeeded()).await?;

    let node = cluster.node_mut(last);
    node.stop().await?;
    node.change_version(Version::Released);
    let (status, log) = node.refuse_to_start().await?;
    ensure!(!status.success() && log.contains("written by silhouette 0.2 or later: install that again"), "{log}");
    node.change_version(Version::Current);
    node.start().await?;
    cluster.settled().await?;
    check_answers(&cluster.client_of(last)?, uid, &pairs, Mode::Pir).await?;

    // Nor does the released version come back with an empty disk.
    let member = cluster.node(last).wire()?.identity().await?.member_id.to_string();
    cluster.node_mut(last).wipe()?;
    cluster.node_mut(last).change_version(Version::Released);
    cluster.node_mut(last).start().await?;
    let add = ["cluster", "add", &endpoint, "--replaces", &member];
    let refused = cluster.control().run(&add).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_nodes_alone_know_of_no_upgrade() -> Result<()> {
    let mut cluster = Cluster::unstarted(1, Configuration::short_times())?;
    cluster.node_mut(0).change_version(Version::Released);
    cluster.node_mut(0).start().await?;
    cluster.form().await?;
    let refused = cluster.control().run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    cluster.passed();
    Ok(())
}
