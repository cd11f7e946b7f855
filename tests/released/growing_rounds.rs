//! In the last release, a round without a bound starts small, and grows once if there is memory for it. Rounds that are small, have
//! grown or wait to grow all outlast an update, the way back, and the raise, after which nothing waits for memory.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, Phase, RoundSpec, RoundUid};
use silhouette_harness::{
    binaries::Version,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{SMALL_ROUND_PAIRS, check_answers, messages, numbered_pairs, published},
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_proto::{LATEST_VERSION, MINIMUM_VERSION};
use silhouette_tests::system::{load::Load, states::States};
use tokio::{task::JoinSet, time::sleep};
use tonic::Code;
use tonic_types::StatusExt as _;

use super::mixed_versions::restart_as;

/// More workers than publish to a round during the test, which therefore seals its rounds.
const WORKERS: u32 = 10_000;
/// The pause after each publication of the load.
const PAUSE: Duration = Duration::from_millis(100);
/// A worker of a waiting round must outlast all restarts.
const WAITING_TIMEOUT: Duration = Duration::from_mins(9);

/// An open round whose keys are the numbers below a count.
#[derive(Clone)]
struct OpenRound {
    uid: RoundUid,
    acknowledged: Arc<AtomicUsize>,
}

impl OpenRound {
    async fn start(client: &Client, id: &str, pairs: usize) -> Result<Self> {
        let uid = client.start_round(id, &RoundSpec::for_workers(WORKERS)).await?.uid;
        client.publish(uid, "first", numbered_pairs(0..pairs)).await?;
        Ok(Self { uid, acknowledged: Arc::new(pairs.into()) })
    }

    /// Publishes one more pair, as a new worker.
    async fn publish_next(&self, client: &Client) -> Result<()> {
        let key = self.acknowledged.load(Ordering::Relaxed);
        client.publish(self.uid, format!("w{key}"), numbered_pairs(key..key + 1)).await?;
        self.acknowledged.store(key + 1, Ordering::Relaxed);
        Ok(())
    }

    /// Seals the round, and checks that every node has all acknowledged pairs.
    async fn finish(&self, cluster: &Cluster) -> Result<()> {
        let client = cluster.client()?;
        client.seal_round(self.uid).await?;
        client.wait(self.uid).timeout(TIME_LIMIT).await?;
        cluster.settled().await?;
        let pairs = numbered_pairs(0..self.acknowledged.load(Ordering::Relaxed));
        for index in 0..cluster.nodes().len() {
            check_answers(&cluster.client_of(index)?, self.uid, &pairs, Mode::Download).await?;
        }
        Ok(())
    }
}

/// Sends the chunk for which a full small round must grow, and checks that the leader asks for a retry.
async fn is_told_to_wait(cluster: &Cluster, round: &OpenRound) -> Result<()> {
    let (leader, pairs) = (cluster.node(cluster.leader().await?).wire()?, messages(&numbered_pairs(50_000..50_001)));
    let status = leader.publish(&round.uid.to_string(), "probe", pairs).await.err().context("the round has grown")?;
    ensure!(status.code() == Code::ResourceExhausted && status.get_details_retry_info().is_some(), "{status:?}");
    Ok(())
}

async fn waiting_chunks_are_not_logged(cluster: &Cluster, round: &OpenRound) -> Result<()> {
    const CHUNKS: u64 = 10;
    let leader = cluster.node(cluster.leader().await?).wire()?;
    let before = leader.status().await?.last_index;
    for _ in 0..CHUNKS {
        is_told_to_wait(cluster, round).await?;
    }
    // The leader may log something else meanwhile, such as the time.
    let entries = leader.status().await?.last_index - before;
    ensure!(entries < CHUNKS / 2, "{CHUNKS} waiting chunks took {entries} entries");
    Ok(())
}

async fn limits_on_rounds(client: &Client) -> Result<[u64; 2]> {
    let limits = client.round_limits().await?;
    Ok(["max_open_rounds", "max_rounds"].map(|name| limits[name]))
}

#[tokio::test(flavor = "multi_thread")]
async fn small_grown_and_waiting_rounds_outlast_an_update_the_way_back_and_the_raise() -> Result<()> {
    let configuration = Configuration::default_pod().number("rounds.max_workers", WORKERS.into());
    let mut cluster = Cluster::running(Version::Released, 3, configuration).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let (ready, ready_pairs) = published(&cluster, "ready", &RoundSpec::for_workers(1), 1).await?;
    let small = OpenRound::start(&client, "small", 10).await?;
    let waiting = OpenRound::start(&client, "waiting", SMALL_ROUND_PAIRS).await?;
    // These leave no room for a third round to grow. While they get publications, the release lets that one wait.
    let mut busy = vec![small];
    for id in ["grown", "also-grown"] {
        busy.push(OpenRound::start(&client, id, SMALL_ROUND_PAIRS + 1).await?);
    }
    let mut load = Load::default();
    for round in &busy {
        load.add((client.clone(), round.clone()), |(client, round), _| async move {
            round.publish_next(&client).await?;
            sleep(PAUSE).await;
            Ok(1)
        });
    }
    load.add((client.clone(), ready_pairs[..2].to_vec()), move |(client, pairs), _| async move {
        check_answers(&client, ready, &pairs, Mode::Pir).await?;
        sleep(PAUSE).await;
        Ok(1)
    });
    is_told_to_wait(&cluster, &waiting).await?;
    let (patient, round, mut worker) =
        (cluster.client_builder().timeout(WAITING_TIMEOUT).build()?, waiting.clone(), JoinSet::new());
    worker.spawn(async move { round.publish_next(&patient).await });

    for version in [Version::Current, Version::Released, Version::Current] {
        for index in 0..3 {
            restart_as(&mut cluster, index, version).await?;
            // Twice, since the first publication may have been committed before the node returned.
            for _ in 0..2 {
                load.advances().await.with_context(|| format!("node {index} has become {version:?}"))?;
            }
            let _paused = load.pause().await;
            States::new([7; 32]).are_equal(&cluster).await?;
            let ended = worker.try_join_next();
            ensure!(ended.is_none(), "with node {index} as {version:?}, the waiting worker has ended: {ended:?}");
        }
        if version == Version::Current {
            let _paused = load.pause().await;
            waiting_chunks_are_not_logged(&cluster, &waiting).await?;
        }
    }
    cluster.reaches_version(MINIMUM_VERSION).await?;
    assert_eq!(limits_on_rounds(&client).await?, [64, 1_024]);

    cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    cluster.reaches_version(LATEST_VERSION).await?;
    let published = eventually("the waiting worker ends", async || worker.try_join_next().context("it waits")).await?;
    published?.context("the waiting worker")?;
    waiting.finish(&cluster).await?;
    assert_eq!(limits_on_rounds(&client).await?, [1_024, 16_384]);

    // Neither a round that was small nor a new one waits for the memory of the grown rounds.
    load.advances().await?;
    load.end().await?;
    let (small, pairs) = (&busy[0], 2 * SMALL_ROUND_PAIRS);
    let acknowledged = small.acknowledged.swap(pairs, Ordering::Relaxed);
    client.publish(small.uid, "last", numbered_pairs(acknowledged..pairs)).await?;
    busy.push(OpenRound::start(&client, "new", pairs).await?);
    cluster.restart_all().await?;
    for round in &busy {
        assert_eq!(client.get_round(round.uid).await?.phase, Phase::Open);
        round.finish(&cluster).await?;
    }
    States::new([7; 32]).are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn before_the_raise_a_round_grows_if_it_fits_and_otherwise_waits_without_failing() -> Result<()> {
    let configuration = Configuration::default_pod().number("rounds.max_workers", WORKERS.into());
    let mut cluster = Cluster::running(Version::Released, 1, configuration.number("rounds.max_rounds", 500)).await?;
    restart_as(&mut cluster, 0, Version::Current).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let waiting = OpenRound::start(&client, "waiting", SMALL_ROUND_PAIRS).await?;
    let grown = OpenRound::start(&client, "grown", SMALL_ROUND_PAIRS + 1).await?;
    let deleted = OpenRound::start(&client, "deleted", SMALL_ROUND_PAIRS + 1).await?;
    waiting_chunks_are_not_logged(&cluster, &waiting).await?;
    client.delete_round(deleted.uid).await?;
    waiting.publish_next(&client).await?;

    // The release must understand all that the current node has stored.
    restart_as(&mut cluster, 0, Version::Released).await?;
    waiting.finish(&cluster).await?;
    restart_as(&mut cluster, 0, Version::Current).await?;
    // The raise keeps limits that an administrator has chosen.
    cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    assert_eq!(limits_on_rounds(&client).await?, [64, 500]);
    grown.finish(&cluster).await?;
    cluster.passed();
    Ok(())
}
