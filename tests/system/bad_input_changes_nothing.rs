//! Whatever is wrong with a request, the answer is a stable reason and a message, and nothing has changed.

mod malformed;
mod publications;
mod retrievals;
mod tiny_chunks;

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use silhouette_harness::{cluster::Cluster, wire::Refused};
use silhouette_proto::v1;
use tonic::Code;

/// The parts of all rounds that bad input must not change. A stream that breaks off may leave chunks staged, to be
/// resumed.
#[derive(Debug, PartialEq)]
struct RoundSummary {
    rounds: Vec<v1::Round>,
}

impl RoundSummary {
    /// As this node sees the rounds.
    async fn seen_by(cluster: &Cluster, index: usize) -> Result<Self> {
        let mut rounds = cluster.node(index).wire()?.comparable_rounds().await?;
        for round in &mut rounds {
            round.workers.retain(|worker| worker.published);
            // Members report their progress at any time, whatever the input.
            round.members.clear();
        }
        Ok(Self { rounds })
    }
}

/// Asserts that nothing has changed since `before`, at any node, and that every node still runs.
async fn unchanged(cluster: &mut Cluster, before: &RoundSummary) -> Result<()> {
    for index in 0..cluster.nodes().len() {
        ensure!(cluster.node_mut(index).process()?.status()?.is_none(), "a node has ended");
        let after = RoundSummary::seen_by(cluster, index).await?;
        ensure!(after == *before, "rounds have changed:\n{before:#?}\n{after:#?}");
        ensure!(cluster.node(index).probe("/livez").await?.is_ok(), "a node is not alive");
    }
    Ok(())
}

/// Asserts a refusal's reason, code and names of metadata.
fn assert_refusal(refusal: &Refused, reason: &str, code: Code, metadata: &[&str]) {
    assert_eq!((refusal.reason.as_str(), refusal.code), (reason, code), "{refusal:?}");
    let names: BTreeSet<&str> = refusal.metadata.keys().map(String::as_str).collect();
    assert_eq!(names, metadata.iter().copied().collect(), "{refusal:?}");
}
