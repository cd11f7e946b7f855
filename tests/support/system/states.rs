//! Comparing what members have replicated.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_harness::{cluster::Cluster, waiting::eventually};

/// What a member logs when it stops because it is ahead of its leader. Unlike its status, the log outlasts a wiped disk.
pub const AHEAD_IN_LOG: &str = "is ahead of its leader";

/// Samples of the members' state digests, by log index.
#[derive(Debug)]
pub struct States {
    comparison_key: [u8; 32],
    seen: BTreeMap<u64, Sample>,
}

#[derive(Debug)]
struct Sample {
    digest: Vec<u8>,
    nodes: Vec<usize>,
}

/// The result of a comparison.
enum Comparison {
    /// All running nodes were seen at one index, with one state.
    Equal,
    /// They were not yet seen at one index.
    NotComparable,
    /// Two of them differ at the same index.
    Different(String),
}

impl States {
    /// Starts without samples. Digests are comparable only if they were taken with the same key.
    pub fn new(comparison_key: [u8; 32]) -> Self {
        Self { comparison_key, seen: BTreeMap::new() }
    }

    /// Asks every running node for its state; an error if one differs from what another ever had at the same index.
    pub async fn sample(&mut self, cluster: &Cluster) -> Result<()> {
        match self.compare(cluster).await? {
            Comparison::Different(difference) => bail!(difference),
            Comparison::Equal | Comparison::NotComparable => Ok(()),
        }
    }

    /// Waits until all running nodes were seen at one index with the same state. Earlier observations are discarded.
    ///
    /// Fails if a member has ever taken itself to be ahead of its leader, even one that was wiped since. Only a restored disk
    /// may cause that.
    pub async fn are_equal(&mut self, cluster: &Cluster) -> Result<()> {
        for node in cluster.nodes() {
            ensure!(!node.log()?.contains(AHEAD_IN_LOG), "{} has stopped without cause", node.name());
        }
        self.seen.clear();
        let difference = eventually("all nodes are seen at one index", async || {
            match self.compare(cluster).await? {
                Comparison::Equal => Ok(None),
                Comparison::NotComparable => bail!("their indices differ"),
                // Waiting does not make it go away.
                Comparison::Different(difference) => Ok(Some(difference)),
            }
        })
        .await?;
        match difference {
            Some(difference) => bail!(difference),
            None => Ok(()),
        }
    }

    async fn compare(&mut self, cluster: &Cluster) -> Result<Comparison> {
        let running: Vec<_> = (0..cluster.nodes().len()).filter(|index| cluster.node(*index).is_up()).collect();
        // All are asked at once, since the digest of a large state takes longer than the leader waits between two ticks.
        let ask = async |index: &usize| cluster.node(*index).wire()?.state_digest(&self.comparison_key).await;
        let answers = try_join_all(running.iter().map(ask)).await?;
        for (&index, (applied, digest)) in running.iter().zip(answers) {
            let seen = self.seen.entry(applied).or_insert_with(|| Sample { digest: digest.clone(), nodes: Vec::new() });
            if seen.digest != digest {
                let others: Vec<_> = seen.nodes.iter().map(|&other| cluster.node(other).name()).collect();
                return Ok(Comparison::Different(format!(
                    "at index {applied} the state of {} differs from that of {}",
                    cluster.node(index).name(),
                    others.join(" and ")
                )));
            }
            if !seen.nodes.contains(&index) {
                seen.nodes.push(index);
            }
        }
        let equal = self.seen.values().any(|seen| running.iter().all(|node| seen.nodes.contains(node)));
        Ok(if equal { Comparison::Equal } else { Comparison::NotComparable })
    }
}
