//! Small rounds on the nodes of two builds, alone and many at once. Both get their calls from this checkout's client.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, rounds::live_members};
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row},
};

use crate::{
    busy_cluster::{our_turn, workers::Workload},
    rounds::{VALUE_BYTES, Workers, configuration, median, medians_in_turns},
};

/// Each pair of turns has new nodes, so that no process's luck lasts.
const PAIRS_OF_TURNS: usize = 5;
const LONE_ROUNDS: usize = 41;
/// The same guard as for the workloads in bench/release.
const MAX_PROCESSOR_TIME_RATIO: f64 = 1.25;

/// What both builds did, measured in direct succession.
struct Measure {
    name: &'static str,
    unit: &'static str,
    guard: Option<f64>,
}

/// In the order of the figures that [`take_turns`] returns.
const MEASURES: [Measure; 6] = [
    Measure { name: "a lone small round, until it is Ready", unit: "ms", guard: None },
    Measure {
        name: "32 rounds at once: the nodes' processor time per round",
        unit: "ms",
        guard: Some(MAX_PROCESSOR_TIME_RATIO),
    },
    Measure {
        name: "with default values: the nodes' processor time per round",
        unit: "ms",
        guard: Some(MAX_PROCESSOR_TIME_RATIO),
    },
    Measure {
        name: "with queries: the nodes' processor time per round",
        unit: "ms",
        guard: Some(MAX_PROCESSOR_TIME_RATIO),
    },
    Measure { name: "with queries: throughput", unit: "rounds/s", guard: None },
    Measure { name: "with queries: a whole round", unit: "ms", guard: None },
];

/// Compares the servers in two folders.
pub(crate) async fn measure(report: &mut Report, old: &Path, new: &Path) -> Result<()> {
    let servers = [old, new].map(|folder| folder.join("silhouette-server"));
    let release = release_of(&servers[0])?;
    let mut pairs = Vec::new();
    for pair in 0..PAIRS_OF_TURNS {
        pairs.push(take_turns(&servers, pair % 2).await?);
    }
    for (place, Measure { name, unit, guard }) in MEASURES.into_iter().enumerate() {
        let of_pairs = |figure: fn([f64; 2]) -> f64| pairs.iter().map(move |pair| figure(pair[place])).collect();
        let mut row = Row::median_of(DETAILS, name, unit, of_pairs(|[_, new]| new))
            .beside(&format!("Silhouette {release}"), median(of_pairs(|[old, _]| old)))
            .with_ratio(median(of_pairs(|[old, new]| new / old)));
        if let Some(most) = guard {
            row = row.ratio_guard(Bound::AtMost(most));
        }
        report.add(row)?;
    }
    Ok(())
}

/// Returns each of the [`MEASURES`] for both servers. The one at index `first` begins.
async fn take_turns(servers: &[PathBuf; 2], first: usize) -> Result<[[f64; 2]; MEASURES.len()]> {
    let mut clusters =
        [cluster_of(&servers[0], 3, configuration()).await?, cluster_of(&servers[1], 3, configuration()).await?];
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

/// A cluster whose nodes run this program.
pub(crate) async fn cluster_of(server: &Path, nodes: usize, configuration: Configuration) -> Result<Cluster> {
    let mut cluster = Cluster::unstarted(nodes, configuration)?;
    (0..nodes).for_each(|node| cluster.node_mut(node).run_program(server));
    cluster.start_all().await?;
    cluster.form().await?;
    Ok(cluster)
}

/// The first two numbers of a server's version, such as `0.10`.
pub(crate) fn release_of(server: &Path) -> Result<String> {
    let output = Command::new(server).arg("--version").output();
    let text = String::from_utf8(output.with_context(|| format!("cannot run {}", server.display()))?.stdout)?;
    let release = text.split_whitespace().nth(1).and_then(|version| version.rsplit_once('.'));
    Ok(release.context("the server does not print its version")?.0.to_owned())
}
