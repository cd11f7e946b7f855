//! Nodes with so little memory that they must evict tables and key indexes, and rounds that make them do it.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    rounds::{Pairs, check_answers, numbered_pairs, published_by},
    waiting::TIME_LIMIT,
};
use tokio::time::sleep;

use super::load::Load;

/// A memory budget in which one round of [`table_spec`] can be encoded, or three such tables cached. Key indexes get 1.75 MiB of it.
pub const SMALL_BUDGET_BYTES: u64 = 14 << 20;

/// More rounds of [`table_spec`] than a node with the small budget can cache.
pub const TABLES: u64 = 5;

/// So many open rounds of [`INDEXED_KEYS`] have more key indexes than a node with the small budget can cache.
pub const INDEXES: usize = 10;
pub const INDEXED_KEYS: usize = 8_000;

/// The pause between two evictions of one kind. It leaves most of the processor time to the test's own calls.
const EVICTION_PAUSE: Duration = Duration::from_millis(250);

/// One of a node's caches.
#[derive(Debug, Clone, Copy)]
pub enum Cache {
    Table,
    Index,
}

impl Cache {
    /// How often the node has missed this cache since its start.
    pub async fn misses(self, node: &Node) -> Result<u64> {
        let label = match self {
            Self::Table => r#"cache="table""#,
            Self::Index => r#"cache="index""#,
        };
        Ok(node.metric_with("silhouette_cache_misses_total", &[label]).await? as u64)
    }
}

pub fn with_small_budget(configuration: Configuration) -> Configuration {
    configuration.number("memory.budget_bytes", SMALL_BUDGET_BYTES)
}

/// A round that needs 13 MiB to be encoded and 3.4 MiB to be queried, however few pairs it has. Its files take 3 MiB.
pub fn table_spec(workers: u32) -> RoundSpec {
    RoundSpec::for_workers(workers).max_pairs(8_000).keys_up_to(40).values_up_to(256)
}

/// Publishes [`TABLES`] rounds, one after another. Returns each with a few of its pairs.
pub async fn publish_tables(client: &Client) -> Result<Vec<(RoundUid, Pairs)>> {
    let mut tables = Vec::new();
    for seed in 0..TABLES {
        let (uid, mut pairs) = published_by(client, &format!("table-{seed}"), &table_spec(1), seed).await?;
        pairs.truncate(2);
        tables.push((uid, pairs));
    }
    Ok(tables)
}

/// Checks that every node answers queries about each of these rounds by itself.
pub async fn check_queries(cluster: &Cluster, tables: &[(RoundUid, Pairs)]) -> Result<()> {
    for (index, node) in cluster.nodes().iter().enumerate() {
        let alone = cluster.client_of(index)?;
        for (uid, pairs) in tables {
            check_answers(&alone, *uid, pairs, Mode::Pir).await.with_context(|| node.name().to_owned())?;
        }
    }
    Ok(())
}

/// Starts two clients that keep evicting what other rounds have cached in a cluster with the small budget. One queries many tables in
/// turn. The other publishes conflicting keys to many open rounds in turn, and fails if a conflict goes unnoticed.
pub async fn keep_evicting(cluster: &Cluster) -> Result<Load> {
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let tables = Arc::new(publish_tables(&client).await?);
    let (spec, mut open) = (RoundSpec::for_workers(2).plain(), Vec::new());
    for number in 0..INDEXES {
        let pairs = numbered_pairs(0..INDEXED_KEYS);
        open.push(client.start_and_publish(format!("index-{number}"), &spec, "w0", pairs).await?.round);
    }
    let mut load = Load::default();
    load.add((client.clone(), tables), |(client, tables), step| async move {
        let (uid, pairs) = &tables[step as usize % tables.len()];
        check_answers(&client, *uid, pairs, Mode::Pir).await.context("a reader of evicted tables")?;
        sleep(EVICTION_PAUSE).await;
        Ok(1)
    });
    load.add(client, move |client, step| {
        let (uid, key) = (open[step as usize % INDEXES], step as usize % INDEXED_KEYS);
        async move {
            let outcome = client.publish(uid, "w1", [(key.to_string(), "other")]).await;
            let is_conflict = outcome.as_ref().is_err_and(|error| error.reason() == "KEY_CONFLICT");
            ensure!(is_conflict, "the outcome of a conflict with an evicted index is {outcome:?}");
            sleep(EVICTION_PAUSE).await;
            Ok(1)
        }
    });
    Ok(load)
}
