//! A node is in service exactly while it can serve: it stays during sealing, leaves during a partition, and shuts down
//! without a failed call.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    isolation::isolated,
    probe,
    rounds::{check_answers, published},
    waiting::eventually,
    wire::refused,
};
use silhouette_proto::v1;
use silhouette_tests::system::load::Load;
use tokio::task::JoinHandle;

/// Rounds that are sealed one after another.
const SEALINGS: u64 = 10;
/// A capacity for which encoding takes longer than a readiness check.
const MAX_PAIRS: u64 = 20_000;

/// Probes a node's readiness continuously, and collects the failures.
struct Prober {
    stop: Arc<AtomicBool>,
    task: JoinHandle<(u64, Vec<String>)>,
}

impl Prober {
    fn begin(cluster: &Cluster, index: usize) -> Self {
        let address = cluster.node(index).addresses().http;
        let stop = Arc::new(AtomicBool::new(false));
        let task = tokio::spawn({
            let stop = Arc::clone(&stop);
            async move {
                let (mut probes, mut failures) = (0, Vec::new());
                while !stop.load(Ordering::Relaxed) {
                    match probe::get(address, "/readyz?verbose").await {
                        Ok(answer) if answer.is_ok() => {}
                        Ok(answer) => failures.push(format!("{}: {}", answer.status, answer.body)),
                        Err(error) => failures.push(format!("{error:#}")),
                    }
                    probes += 1;
                    // The interval of the readiness check itself.
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                (probes, failures)
            }
        });
        Self { stop, task }
    }

    async fn end(self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        let (probes, failures) = self.task.await?;
        match failures.first() {
            Some(failure) => bail!("{} of {probes} probes failed, the first with {failure}", failures.len()),
            None => Ok(probes),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sealing_rounds_never_makes_a_node_unready() -> Result<()> {
    // A check that fails once, however briefly, takes the node out.
    let configuration = Configuration::short_times()
        .time("readiness.fail_hold", Duration::from_millis(1))
        .time("readiness.interval", Duration::from_millis(10))
        .time("readiness.leader_silence", Duration::from_secs(5));
    let cluster = Cluster::of(3, configuration).await?;
    let probers: Vec<_> = (0..3).map(|index| Prober::begin(&cluster, index)).collect();
    let spec = RoundSpec::for_workers(1).max_pairs(MAX_PAIRS);
    for number in 0..SEALINGS {
        published(&cluster, &format!("sealed-{number}"), &spec, number).await?;
    }
    cluster.settled().await?;
    for (node, prober) in cluster.nodes().iter().zip(probers) {
        let probes = prober.end().await.with_context(|| format!("{} was taken out", node.name()))?;
        ensure!(probes >= SEALINGS, "only {probes} probes ran during {SEALINGS} sealings");
    }
    cluster.passed();
    Ok(())
}

#[test]
fn a_follower_that_is_cut_off_leaves_service_and_returns() -> Result<()> {
    isolated(async || {
        // Short enough that the follower campaigns while it is cut off.
        let cluster = Cluster::on_machines(Configuration::short_times().number("raft.election_ticks", 30)).await?;
        let spec = RoundSpec::for_workers(1);
        let (before, before_pairs) = published(&cluster, "before", &spec, 1).await?;
        cluster.settled().await?;
        let index = cluster.follower().await?;
        let node = cluster.node(index);
        let machine = node.machine().context("it has a machine")?;

        machine.cut()?;
        node.unready().await?;
        let verbose = node.probe("/readyz?verbose").await?.body;
        ensure!(verbose.lines().any(|line| line.contains("has not heard from a leader")), "{verbose}");
        ensure!(node.probe("/livez").await?.is_ok(), "a partition does not fail the liveness probe");
        // A Ready round never changes: it is answered with or without a leader.
        check_answers(&cluster.client_of(index)?, before, &before_pairs, Mode::Pir).await?;
        for other in (0..3).filter(|&other| other != index) {
            cluster.node(other).ready().await.context("the others continue")?;
        }
        let (during, during_pairs) = published(&cluster, "during", &spec, 2).await?;
        // It does not know rounds that were started since, so it must not report them as missing.
        let rounds = node.wire()?.rounds.clone().list_rounds(v1::ListRoundsRequest::default()).await;
        ensure!(refused(rounds)?.reason == "NO_LEADER", "it answers as if it were not cut off");
        // Without pre-votes it would come back with a later term and depose the leader.
        let term = cluster.node(cluster.leader().await?).wire()?.status().await?.term;

        machine.heal()?;
        node.ready().await?;
        cluster.settled().await?;
        check_answers(&cluster.client_of(index)?, during, &during_pairs, Mode::Pir).await?;
        let now = cluster.node(cluster.leader().await?).wire()?.status().await?.term;
        ensure!(now == term, "its return has cost the cluster its leader");
        cluster.passed();
        Ok(())
    })
}

#[test]
fn a_leader_that_is_cut_off_leaves_service_and_another_leads() -> Result<()> {
    isolated(async || {
        let cluster = Cluster::on_machines(Configuration::short_times()).await?;
        let spec = RoundSpec::for_workers(1);
        let index = cluster.leader().await?;
        let node = cluster.node(index);
        let machine = node.machine().context("it has a machine")?;
        machine.cut()?;
        node.unready().await?;
        eventually("another node leads", async || {
            let leader = cluster.leader().await?;
            ensure!(leader != index, "it still leads");
            Ok(())
        })
        .await?;
        let (during, pairs) = published(&cluster, "during", &spec, 3).await?;
        machine.heal()?;
        node.ready().await?;
        cluster.settled().await?;
        check_answers(&cluster.client_of(index)?, during, &pairs, Mode::Pir).await?;
        cluster.passed();
        Ok(())
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_hears_its_leader_but_cannot_reach_it_is_not_ready() -> Result<()> {
    let cluster = Cluster::with_links(3, Configuration::short_times()).await?;
    let (leader, follower) = (cluster.leader().await?, cluster.follower().await?);
    cluster.links()?.hold(follower, leader);
    eventually("the follower says why it is not ready", async || {
        let response = cluster.node(follower).probe("/readyz?verbose").await?;
        ensure!(!response.is_ok() && response.body.contains("hears a leader, but has got no answer"), "{response:?}");
        Ok(())
    })
    .await?;
    cluster.links()?.release_all();
    cluster.all_ready().await?;
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn stopping_a_node_under_load_fails_no_call() -> Result<()> {
        let configuration = Configuration::short_times().time("shutdown.drain_delay", Duration::from_secs(4));
        let mut cluster = Cluster::of(3, configuration).await?;
        let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 4).await?;
        cluster.settled().await?;
        let load = Load::begin(&cluster, uid, &pairs)?;
        // Stop the leader last, so that it is still leading when its turn comes.
        let leader = cluster.leader().await?;
        for index in (0..3).filter(|&index| index != leader).chain([leader]) {
            let served = load.calls();
            cluster.node_mut(index).process()?.terminate()?;
            cluster.node(index).unready().await.context("a node becomes unready before it stops")?;
            // Load balancers have not noticed yet, so new calls are still served.
            check_answers(&cluster.client_of(index)?, uid, &pairs[..2].to_vec(), Mode::Pir)
                .await
                .context("while draining")?;
            let signalled = Instant::now();
            let status = cluster.node_mut(index).ended().await?;
            eprintln!("{} ended {:.1} s later", cluster.node(index).name(), signalled.elapsed().as_secs_f64());
            ensure!(status.success(), "{} ended with {status}", cluster.node(index).name());
            cluster.node_mut(index).start().await?;
            cluster.settled().await?;
            eventually("clients are served again", async || {
                ensure!(load.calls() > served, "no call has ended since");
                Ok(())
            })
            .await?;
        }
        let calls = load.end().await?;
        ensure!(calls > 0, "no call was made");
        cluster.passed();
        Ok(())
    }
}
