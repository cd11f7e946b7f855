//! Small rounds on the nodes of two builds, alone and many at once. Both get their calls from this checkout's client.

use anyhow::Result;
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report},
};

use super::{Builds, MAX_RATIO, cluster_of, row_of_pairs};
use crate::{
    busy_cluster::{our_turn, workers::Workload},
    rounds::{VALUE_BYTES, Workers, configuration, medians_in_turns},
};

/// Each pair of turns has new nodes, so that no process's luck lasts.
const PAIRS_OF_TURNS: usize = 5;
const LONE_ROUNDS: usize = 41;

/// What both builds did, measured in direct succession.
struct Measure {
    name: &'static str,
    unit: &'static str,
    guard: Option<f64>,
}

/// In the order of the figures that [`take_turns`] returns.
const MEASURES: [Measure; 6] = [
    Measure { name: "a lone small round, until it is Ready", unit: "ms", guard: None },
    Measure { name: "32 rounds at once: the nodes' processor time per round", unit: "ms", guard: Some(MAX_RATIO) },
    Measure { name: "with default values: the nodes' processor time per round", unit: "ms", guard: Some(MAX_RATIO) },
    Measure { name: "with queries: the nodes' processor time per round", unit: "ms", guard: Some(MAX_RATIO) },
    Measure { name: "with queries: throughput", unit: "rounds/s", guard: None },
    Measure { name: "with queries: a whole round", unit: "ms", guard: None },
];

pub(crate) async fn measure(report: &mut Report, builds: &Builds) -> Result<()> {
    let release = builds.release()?;
    let mut pairs = Vec::new();
    for pair in 0..PAIRS_OF_TURNS {
        pairs.push(take_turns(builds, pair % 2).await?);
    }
    for (index, Measure { name, unit, guard }) in MEASURES.into_iter().enumerate() {
        let figures: Vec<_> = pairs.iter().map(|pair| pair[index]).collect();
        let mut row = row_of_pairs(DETAILS, name, unit, &release, &figures);
        if let Some(most) = guard {
            row = row.ratio_guard(Bound::AtMost(most));
        }
        report.add(row)?;
    }
    Ok(())
}

/// Returns each of the [`MEASURES`] for both servers. The one at index `first` begins.
async fn take_turns(builds: &Builds, first: usize) -> Result<[[f64; 2]; MEASURES.len()]> {
    let [old, new] = builds.folders();
    let mut clusters = [cluster_of(old, 3, configuration()).await?, cluster_of(new, 3, configuration()).await?];
    let lone = lone_rounds(&clusters).await?;
    let mut both = async |name, workload| {
        let mut turns = [
            our_turn(&mut clusters[first], name, workload).await?,
            our_turn(&mut clusters[1 - first], name, workload).await?,
        ];
        turns.rotate_left(first);
        anyhow::Ok(turns)
    };
    let unread = both("unread", Workload::Unread).await?;
    let default_values = both("default-values", Workload::DefaultValues).await?;
    let read = both("read", Workload::Queries).await?;
    for cluster in clusters {
        cluster.passed();
    }
    Ok([
        lone,
        unread.map(|turn| turn.milliseconds_per_round),
        default_values.map(|turn| turn.milliseconds_per_round),
        read.each_ref().map(|turn| turn.milliseconds_per_round),
        read.each_ref().map(|turn| turn.rounds_per_second),
        read.each_ref().map(|turn| turn.whole_round_milliseconds),
    ])
}

/// The median milliseconds of a round of 4 workers with 250 pairs each, as it is measured beside etcd.
async fn lone_rounds(clusters: &[Cluster; 2]) -> Result<[f64; 2]> {
    let workers = [Workers::of(&clusters[0], 4)?, Workers::of(&clusters[1], 4)?];
    let members = [live_members(&clusters[0]).await?, live_members(&clusters[1]).await?];
    let wires = [clusters[0].node(0).wire()?, clusters[1].node(0).wire()?];
    let milliseconds = async |which: usize, turn| {
        let round = workers[which].publish(&format!("lone-{turn}"), 1_000, VALUE_BYTES).await?;
        wires[which].destroyed_by(&round.uid.to_string(), &members[which]).await?;
        Ok(round.seconds * 1e3)
    };
    medians_in_turns(LONE_ROUNDS, milliseconds).await
}
