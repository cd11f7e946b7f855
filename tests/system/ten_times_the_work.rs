//! Ten times the work takes a cluster no more than ten times the processors' time and the memory.

use std::{env, ops::Range};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{Pairs, check_answers},
};

/// How much more than ten times as much is noise. Quadratic behaviour would cost a hundred times as much.
const ROOM: f64 = 2.0;

/// Workers that publish a round.
const WORKERS: usize = 4;

/// Sizes are a tenth of what they are with `SILHOUETTE_SOAK` in the environment (`make soak`).
fn size(size: usize) -> usize {
    if env::var_os("SILHOUETTE_SOAK").is_some() { size } else { size / 10 }
}

/// The cost of some work.
#[derive(Debug)]
struct Cost {
    /// Seconds of processors, of all nodes. Unlike wall time, they do not depend on other load.
    processors: f64,
    /// Peak memory of all nodes during the work, above their earlier usage, in bytes.
    memory: u64,
}

impl Cost {
    /// Measures some work on a new cluster.
    async fn of(work: impl AsyncFnOnce(Client) -> Result<()>) -> Result<Self> {
        // Short times would make idle nodes busy.
        let cluster = Cluster::of(3, Configuration::defaults()).await?;
        let mut before = Vec::new();
        for node in cluster.nodes() {
            node.forget_peak()?;
            before.push((node.memory()?.resident, node.metric("process_cpu_seconds_total").await?));
        }
        work(cluster.client()?).await?;
        let mut cost = Self { processors: 0.0, memory: 0 };
        for (node, (resident, processors)) in cluster.nodes().iter().zip(before) {
            cost.processors += node.metric("process_cpu_seconds_total").await? - processors;
            cost.memory += node.memory()?.peak.saturating_sub(resident);
        }
        cluster.passed();
        Ok(cost)
    }
}

/// Compares `work` with ten times as much of it.
async fn grows_no_faster(what: &str, work: impl AsyncFn(Client, usize) -> Result<()>) -> Result<()> {
    let once = Cost::of(async |client| work(client, 1).await).await?;
    let tenfold = Cost::of(async |client| work(client, 10).await).await?;
    eprintln!("{what}: {once:?}; ten times as many: {tenfold:?}");
    for (kind, once, tenfold) in [
        ("processors' time", once.processors, tenfold.processors),
        ("memory", once.memory as f64, tenfold.memory as f64),
    ] {
        ensure!(tenfold <= 10.0 * ROOM * once, "ten times as many {what} take {} times the {kind}", tenfold / once);
    }
    Ok(())
}

/// The pairs with these numbers, whose values have this many bytes.
fn pairs(numbers: Range<usize>, value_bytes: usize) -> Pairs {
    let value = |number: usize| number.to_le_bytes().into_iter().cycle().take(value_bytes).collect();
    numbers.map(|number| (number.to_be_bytes().to_vec(), value(number))).collect()
}

/// Publishes a round of this many pairs, and reads some of them in both ways.
async fn publish(client: &Client, id: &str, count: usize, value_bytes: usize) -> Result<()> {
    let spec = RoundSpec::for_workers(WORKERS as u32).values_of(value_bytes as u32).max_pairs(count as u64);
    let uid = client.start_round(id, &spec).await?.uid;
    let share = count / WORKERS;
    try_join_all((0..WORKERS).map(|worker| async move {
        let own = pairs(worker * share..(worker + 1) * share, value_bytes);
        client.publish(uid, format!("w{worker}"), own).await.with_context(|| format!("worker {worker}"))
    }))
    .await?;
    client.wait(uid).await?;
    for mode in [Mode::Pir, Mode::Download] {
        check_answers(client, uid, &pairs(0..4, value_bytes), mode).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn of_rounds_that_are_kept() -> Result<()> {
    grows_no_faster("kept rounds", async |client, times| {
        for number in 0..times * size(100) {
            publish(&client, &format!("kept-{number}"), 16, 8).await.with_context(|| format!("round {number}"))?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn of_pairs() -> Result<()> {
    grows_no_faster("pairs", async |client, times| publish(&client, "many", times * size(100_000), 8).await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn of_bytes_of_values() -> Result<()> {
    grows_no_faster("bytes of values", async |client, times| publish(&client, "long", size(100_000), times * 64).await)
        .await
}
