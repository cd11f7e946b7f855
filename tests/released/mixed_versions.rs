//! The last release and the current one each open what the other stored, and work side by side in one cluster.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Agreement, Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    addresses::{free_port, own_host},
    binaries::Version,
    certificates::{Certificates, all_report},
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    keys::has_key,
    rounds::{Pairs, check_answers, published, random_pairs},
    traffic::Traffic,
    waiting::eventually,
};
use silhouette_proto::{LATEST_VERSION, MINIMUM_VERSION, v1};
use silhouette_tests::system::{load::Load, states::States};

use super::command_load::CommandLoad;

/// An open round, with the pairs that its workers are going to publish.
struct OpenRound {
    uid: RoundUid,
    pairs: Pairs,
    workers: usize,
}

impl OpenRound {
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

/// Starts, publishes and reads a round with the command line.
async fn run_round(control: &Control, id: &str) -> Result<()> {
    control.run(&["round", "start", id, "--workers", "1"]).await?.succeeded()?;
    let publish = ["round", "publish", id, "--worker", "w0", "--from", "-"];
    control.run_with_input(&publish, "vertex-1\t3\n").await?.succeeded()?;
    control.run(&["round", "wait", id]).await?.succeeded()?;
    control.run(&["round", "get", id, "vertex-1", "--expect", "3"]).await?.succeeded()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_released_nodes_stored_opens_whole() -> Result<()> {
    let mut cluster = Cluster::running(Version::Released, 3, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let mut ready = vec![
        published(&cluster, "ready", &RoundSpec::for_workers(1), 1).await?,
        published(&cluster, "ready/large", &RoundSpec::for_workers(1).max_pairs(20_000), 2).await?,
    ];
    let (deleted, _) = published(&cluster, "deleted", &RoundSpec::for_workers(1), 3).await?;
    client.delete_round(deleted).await?;
    let half = OpenRound::start(&client, "half", 4).await?;
    half.publish(&client, 0).await?;
    half.publish(&client, 2).await?;
    cluster.settled().await?;

    for index in 0..3 {
        cluster.node_mut(index).kill()?;
        cluster.node_mut(index).change_version(Version::Current);
    }
    cluster.start_all().await?;
    cluster.settled().await?;
    // Two workers repeat their publications, and the other two complete the round.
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

/// Stops a node in good order, and starts it with the program of this version.
pub(crate) async fn restart_as(cluster: &mut Cluster, index: usize, version: Version) -> Result<()> {
    let node = cluster.node_mut(index);
    let status = node.stop().await?;
    ensure!(status.success(), "{} ended with {status}", node.name());
    node.change_version(version);
    node.start().await.with_context(|| format!("as {version:?}"))?;
    cluster.settled().await
}

const UPGRADE_DELAY: Duration = Duration::from_secs(1);

/// Checks that a current leader keeps the cluster's version while this node runs the release, although the delay has passed.
async fn holds_up_the_raise(cluster: &Cluster, released: usize) -> Result<()> {
    eventually("a current node leads", async || make_leader(cluster, (released + 1) % 3).await).await?;
    let client = cluster.client()?;
    let spec = RoundSpec::for_workers(1).deadline(3 * UPGRADE_DELAY);
    let timer = client.start_round("outlasts-the-delay", &spec).await?.uid;
    cluster.node(released).wire()?.reaches(&timer.to_string(), v1::Phase::Failed).await?;
    cluster.reaches_version(MINIMUM_VERSION).await
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_updated_and_back_and_then_raise_their_version_without_a_failed_call_or_a_lost_write() -> Result<()> {
    const STAGES: [Version; 3] = [Version::Current, Version::Released, Version::Current];
    const LAST_RESTART: usize = 3 * STAGES.len() - 1;
    // The released command line deletes none of its rounds.
    let configuration = Configuration::short_times().number("rounds.max_rounds", 10_000);
    let mut cluster = Cluster::running(Version::Released, 3, configuration.clone()).await?;
    let client = cluster.client()?;
    let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 4).await?;
    let open = OpenRound::start(&client, "open-throughout", LAST_RESTART + 2).await?;
    cluster.settled().await?;
    let mut states = States::new([2; 32]);
    let mut load = Load::begin(&cluster, uid, &pairs)?;
    let commands = CommandLoad::add_to(&mut load, &cluster).await?;
    load.advances().await?;
    let restarts = STAGES.into_iter().flat_map(|to| (0..3).map(move |index| (to, index)));
    for (worker, (to, index)) in restarts.enumerate() {
        // The default delay keeps the way back open, and the last stage shortens it.
        if worker / 3 == STAGES.len() - 1 {
            cluster.node(index).configure(&configuration.clone().time("upgrade.delay", UPGRADE_DELAY))?;
        }
        if worker == LAST_RESTART {
            holds_up_the_raise(&cluster, index).await?;
        }
        restart_as(&mut cluster, index, to).await?;
        load.advances().await.with_context(|| format!("node {index} has become {to:?}"))?;
        open.publish(&client, worker).await?;
        run_round(&cluster.control(), &format!("by-command-{worker}")).await?;
        // States can be compared only at the same index, and under steady writes the test might never see one.
        let _paused = load.pause().await;
        cluster.settled().await?;
        states.are_equal(&cluster).await?;
        commands
            .has_lost_nothing(&cluster.client_of(index)?)
            .await
            .with_context(|| format!("node {index} as {to:?}"))?;
    }
    cluster.reaches_version(LATEST_VERSION).await?;
    // The released command line and mirror go on with marked rounds.
    load.advances().await.context("after the raise")?;
    open.publish(&client, LAST_RESTART + 1).await?;
    cluster.control().of_version(Version::Released).run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    load.end().await.context("a call failed during the update")?;
    client.wait(open.uid).await?;
    cluster.settled().await?;
    for index in 0..3 {
        let alone = cluster.client_of(index)?;
        check_answers(&alone, open.uid, &open.pairs, Mode::Download).await?;
        check_answers(&alone, uid, &pairs, Mode::Download).await?;
        commands.has_lost_nothing(&alone).await?;
    }
    // The receipt that released nodes have kept still tells a repetition from other pairs.
    ensure!(client.publish(uid, "w0", pairs.clone()).await?.already, "the repetition counts as new");
    let other = client.publish(uid, "w0", pairs[1..].to_vec()).await.err().context("other pairs have passed")?;
    ensure!(other.reason() == "PUBLICATION_DIFFERS", "{other}");
    states.are_equal(&cluster).await?;
    drop(commands);
    // The release would misread marked rounds, so it must no longer open the data.
    let node = cluster.node_mut(0);
    node.stop().await?;
    node.change_version(Version::Released);
    let (status, printed) = node.run_until_exit().await?;
    ensure!(!status.success() && printed.contains(&format!("version {LATEST_VERSION}")), "{status}: {printed}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_of_each_version_works_with_a_node_of_the_other() -> Result<()> {
    for (of_node, of_command) in [(Version::Current, Version::Released), (Version::Released, Version::Current)] {
        let cluster = Cluster::running(of_node, 1, Configuration::short_times()).await?;
        run_round(&cluster.control().of_version(of_command), "levels").await?;
        cluster.passed();
    }
    Ok(())
}

/// Forms a cluster of two current nodes and a released one. Returns it with the index of the released node.
pub(crate) async fn mixed_cluster() -> Result<(Cluster, usize)> {
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    // The node with the lowest instance id founds the cluster, and that should be a current one.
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
    Ok((cluster, last))
}

pub(crate) async fn make_leader(cluster: &Cluster, index: usize) -> Result<()> {
    let member = cluster.node(index).wire()?.identity().await?.member_id.to_string().parse()?;
    cluster.client()?.cluster().transfer_leader(Some(member)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_and_current_nodes_form_one_cluster() -> Result<()> {
    let (cluster, _) = mixed_cluster().await?;
    let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 1).await?;
    cluster.settled().await?;
    for index in 0..3 {
        check_answers(&cluster.client_of(index)?, uid, &pairs, Mode::Pir).await?;
    }
    // Nodes of both versions accept combined calls.
    for index in 0..3 {
        let (id, spec) = (format!("combined-{index}"), RoundSpec::for_workers(1));
        let uid = cluster.client_of(index)?.start_and_publish(id, &spec, "w0", pairs.clone()).await?.round;
        let reader = cluster.client_of(index)?;
        reader.wait(uid).and_download().await?;
        cluster.settled().await?;
        check_answers(&reader, uid, &pairs, Mode::Download).await?;
    }
    // Each node is left out in turn, so a released and a current node must also answer with the same bytes.
    for index in 0..3 {
        let mut endpoints = cluster.endpoints();
        endpoints[index] = free_port(own_host())?.to_string();
        let client = Client::builder().endpoints(endpoints).agreement(Agreement::Majority).build()?;
        check_answers(&client, uid, &pairs[..3].to_vec(), Mode::Pir).await?;
    }
    States::new([3; 32]).are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_leader_of_a_mixed_cluster_drops_or_logs_a_row_type() -> Result<()> {
    let (cluster, old) = mixed_cluster().await?;
    let spec = RoundSpec::for_workers(1).rows_of("f32x2".parse()?);
    for leader in [(old + 1) % 3, old] {
        eventually("the node leads", async || make_leader(&cluster, leader).await).await?;
        for index in 0..3 {
            let started = cluster.client_of(index)?.start_round(format!("rows-{leader}-{index}"), &spec).await;
            let error = started.err().context("the round is used")?;
            ensure!(error.to_string().contains("silhouettectl cluster upgrade"), "{error}");
        }
    }
    cluster.settled().await?;
    States::new([6; 32]).are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_released_command_line_takes_part_in_a_round_with_a_row_type() -> Result<()> {
    const ROW: &str = "AACAPwAAAEA=";
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (current, released) = (cluster.control(), cluster.control().of_version(Version::Released));
    current.run(&["round", "start", "rows", "--workers=1", "--row-type=f32x2"]).await?.succeeded()?;
    let start = ["round", "start", "rows", "--workers=1", "--value-type=bytes", "--fixed-value-bytes=8"];
    released.run(&start).await?.succeeded()?;
    let publish = ["round", "publish", "rows", "--worker=w0", "--from=-"];
    released.run_with_input(&publish, &format!("a\t{ROW}\n")).await?.succeeded()?;
    released.run(&["round", "wait", "rows"]).await?.succeeded()?;
    released.run(&["round", "get", "rows", "a", "--expect", ROW]).await?.succeeded()?;
    current.run(&["round", "get", "rows", "a", "--expect", "[1,2]"]).await?.succeeded()?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_pass_between_the_versions() -> Result<()> {
    let (mut cluster, old) = mixed_cluster().await?;
    let (client, new) = (cluster.client()?, (old + 1) % 3);
    let open = OpenRound::start(&client, "open", 4).await?;
    open.publish(&client, 0).await?;
    for (worker, leader, behind) in [(1, old, new), (2, new, old)] {
        cluster.settled().await?;
        make_leader(&cluster, leader).await?;
        cluster.node_mut(behind).kill()?;
        open.publish(&client, worker).await?;
        // Destroying a round's key compacts the log.
        let deleted = client.start_round(format!("deleted-{worker}"), &RoundSpec::for_workers(1)).await?.uid;
        client.delete_round(deleted).await?;
        eventually("the leader has destroyed the key", async || {
            ensure!(!has_key(cluster.node(leader).data(), deleted)?, "it is still there");
            Ok(())
        })
        .await?;
        cluster.node_mut(behind).start().await?;
        cluster.settled().await?;
        ensure!(
            cluster.node(behind).metric("silhouette_raft_snapshots_installed_total").await? > 0.0,
            "it needed none"
        );
        ensure!(!cluster.node(behind).log()?.contains("digest is wrong"), "{}", cluster.node(behind).log_tail(20));
        States::new([4; 32]).are_equal(&cluster).await?;
    }
    open.publish(&client, 3).await?;
    client.wait(open.uid).await?;
    cluster.settled().await?;
    for index in 0..3 {
        check_answers(&cluster.client_of(index)?, open.uid, &open.pairs, Mode::Download).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_restart_per_node_updates_it_and_turns_on_tls_without_a_failed_call() -> Result<()> {
    const WORKERS: usize = 16;
    let mut cluster = Cluster::running(Version::Released, 3, Configuration::short_times()).await?;
    let certificates = Certificates::create(&cluster).await?;
    let (control, released_control) = (cluster.control(), cluster.control().of_version(Version::Released));
    certificates.change_access(&control, "plaintext: refused", "plaintext: accepted").await?;
    let traffic = Traffic::of_workers(WORKERS, cluster.client()?, cluster.client()?);
    for index in 0..3 {
        let node = cluster.node_mut(index);
        node.stop().await?;
        node.change_version(Version::Current);
        node.configure(&certificates.configuration(Configuration::short_times(), node.name()))?;
        node.start().await?;
        cluster.settled().await?;
        released_control.run(&["round", "list"]).await?.succeeded()?;
    }
    cluster.call_with(Some(certificates.path("node1")));
    let rounds = traffic.end(&cluster.client()?).await.context("while nodes moved to TLS")?;
    ensure!(rounds > 0, "nothing was published");

    // Once plaintext is refused, the released command line shows why.
    certificates.change_access(&control, "plaintext: accepted", "plaintext: refused").await?;
    all_report(&cluster, "plaintext is refused", |tls| !tls.accepts_plaintext).await?;
    let refused = released_control.run(&["round", "list"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("this node speaks TLS only"), "{refused:?}");
    cluster.passed();
    Ok(())
}
