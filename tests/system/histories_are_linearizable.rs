//! Slow links, hanging disks, kills and replaced leaders never cause a wrong answer, whichever node is asked, and every node
//! serves again afterwards.
//!
//! `silhouette_tests::system::histories` describes the schedules and their checker.

use anyhow::{Result, bail};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, needs, needs::Need};
use silhouette_tests::system::{
    caches::{SMALL_BUDGET_BYTES, keep_evicting},
    histories::{Episode, History},
    load::Load,
    seeds,
    states::States,
};
use tokio::task::spawn_blocking;

const EPISODES: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_history_of_calls_is_linearizable() -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    run(seeds(1)?.start).await
}

async fn run(seed: u64) -> Result<()> {
    let size = if seed.is_multiple_of(5) { 5 } else { 3 };
    let episodes = Episode::draw(EPISODES, seed);
    // Every other schedule evicts tables and indexes. The model knows no lack of memory, so those have no large rounds.
    let evicts = seed.is_multiple_of(2);
    let budget_bytes = if evicts { SMALL_BUDGET_BYTES } else { 1 << 30 };
    let configuration = Configuration::quick_elections().number("memory.budget_bytes", budget_bytes);
    let mut cluster = Cluster::with_links_and_syncs(size, configuration).await?;
    let evictions = if evicts { keep_evicting(&cluster).await? } else { Load::default() };
    let history = History::record(&mut cluster, &episodes, seed, !evicts).await?;
    evictions.end().await?;
    let answers = history.events.len();
    if let Some(violation) = spawn_blocking(move || history.violation()).await? {
        bail!("after {episodes:?}, {violation}");
    }
    States::new([1; 32]).are_equal(&cluster).await?;
    cluster.passed();
    eprintln!("schedule {seed}: {size} nodes, {episodes:?}; {answers} operations are linearizable");
    Ok(())
}

mod long {
    use anyhow::Context as _;
    use futures::{StreamExt as _, TryStreamExt as _, stream};

    use super::*;

    /// Enough for every kind of episode to occur.
    const SEEDS: u64 = Episode::ALL.len() as u64;
    /// Schedules mostly wait, so several run at once.
    const AT_ONCE: usize = 3;

    #[tokio::test(flavor = "multi_thread")]
    async fn every_history_of_calls_is_linearizable() -> Result<()> {
        needs!(Need::Linux, Need::Program("cc"));
        let repeat =
            |seed| format!("schedule {seed} failed; repeat it: SILHOUETTE_SEED={seed} make system TESTS=every_history");
        let schedules = stream::iter(seeds(SEEDS)?).map(async |seed| run(seed).await.context(repeat(seed)));
        schedules.buffer_unordered(AT_ONCE).try_collect().await
    }
}
