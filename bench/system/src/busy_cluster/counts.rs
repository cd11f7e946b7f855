//! What a small round takes in calls, entries, messages, syncs and bytes. Unlike times, these hardly depend on the machine, so they
//! are guards.

use anyhow::Result;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row},
};

use super::{ROUNDS_PER_TURN, WORKERS, etcd_workers, our_turn, process_ids, workers::Workload};
use crate::{
    etcd::Etcd,
    rounds::cluster,
    syncs::{ONLY_ROOT, TracedCluster, may_trace},
    usage::written_bytes,
};

/// A count that the nodes export, with its guard.
struct Count {
    name: &'static str,
    metric: &'static str,
    /// How many nodes count each event.
    counted_by: f64,
    most: f64,
    /// With etcd, each worker makes one put, which is one entry. Its watch stays open.
    is_one_per_worker_with_etcd: bool,
}

const NODES: usize = 3;
const COUNTS: [Count; 3] = [
    Count {
        name: "calls, including those between nodes",
        metric: "grpc_server_handled_total",
        counted_by: 1.0,
        most: 16.0,
        is_one_per_worker_with_etcd: true,
    },
    Count {
        name: "log entries",
        metric: "silhouette_raft_entries_applied_total",
        counted_by: NODES as f64,
        most: 22.0,
        is_one_per_worker_with_etcd: true,
    },
    Count {
        name: "Raft messages",
        metric: "silhouette_raft_messages_sent_total",
        counted_by: 1.0,
        most: 30.0,
        is_one_per_worker_with_etcd: false,
    },
];
const MOST_SYNCS: f64 = 18.0;
const MOST_KILOBYTES: f64 = 550.0;

pub(super) async fn measure(report: &mut Report, etcd: &Etcd) -> Result<()> {
    let mut cluster = cluster(NODES).await?;
    let before = read_counts(&cluster).await?;
    our_turn(&mut cluster, "counted", Workload::Exchange).await?;
    for ((count, after), before) in COUNTS.iter().zip(read_counts(&cluster).await?).zip(before) {
        let row = Row::new(DETAILS, name_of(count.name), "", (after - before) / ROUNDS_PER_TURN as f64);
        let row = if count.is_one_per_worker_with_etcd { row.beside("etcd", WORKERS as f64) } else { row };
        report.add(row.guard(Bound::AtMost(count.most)))?;
    }

    let [syncs, bytes] = ["syncs of all nodes", "bytes that a node writes"].map(name_of);
    if may_trace() {
        let turn = async |cluster: &mut Cluster| our_turn(cluster, "written", Workload::Exchange).await;
        let ours = kilobytes_per_round(&process_ids(&mut cluster)?, turn(&mut cluster)).await?;
        let theirs = kilobytes_per_round(&etcd.process_ids(), etcd_workers::turn(etcd, "written")).await?;
        report.add(Row::new(DETAILS, syncs, "", syncs_per_round().await?).guard(Bound::AtMost(MOST_SYNCS)))?;
        let row = Row::new(DETAILS, bytes, "KB", ours).beside("etcd", theirs);
        report.add(row.guard(Bound::AtMost(MOST_KILOBYTES)))?;
    } else {
        report.add(Row::not_run(DETAILS, syncs, "", Some(ONLY_ROOT)))?;
        report.add(Row::not_run(DETAILS, bytes, "KB", Some(ONLY_ROOT)))?;
    }
    cluster.passed();
    Ok(())
}

fn name_of(count: &str) -> String {
    format!("a round without flags: {count}")
}

async fn read_counts(cluster: &Cluster) -> Result<[f64; COUNTS.len()]> {
    let mut sums = [0.0; _];
    for node in cluster.nodes() {
        let metrics = node.probe("/metrics").await?;
        for (sum, count) in sums.iter_mut().zip(&COUNTS) {
            *sum += metrics.metric(count.metric, &[])? / count.counted_by;
        }
    }
    Ok(sums)
}

/// What one of these processes writes during a turn, on average.
async fn kilobytes_per_round<T>(processes: &[u32], turn: impl Future<Output = Result<T>>) -> Result<f64> {
    let read = || processes.iter().copied().map(written_bytes).sum::<Result<u64>>();
    let before = read()?;
    turn.await?;
    Ok((read()? - before) as f64 / 1e3 / (processes.len() * ROUNDS_PER_TURN) as f64)
}

/// Tracing slows the nodes down, so this has a cluster of its own.
async fn syncs_per_round() -> Result<f64> {
    let mut traced = TracedCluster::start(None).await?;
    let [before, _] = traced.syncs_and_threads()?;
    our_turn(&mut traced.cluster, "traced", Workload::Exchange).await?;
    let [after, _] = traced.syncs_and_threads()?;
    traced.cluster.passed();
    Ok((after - before) as f64 / ROUNDS_PER_TURN as f64)
}
