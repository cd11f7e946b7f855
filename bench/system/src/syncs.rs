//! How many syncs and new threads a small round takes. `strace` counts them, and delays the syncs to show how many follow each
//! other.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::Result;
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row},
};

use crate::rounds::{VALUE_BYTES, Workers, configuration, median};

pub(crate) const ONLY_ROOT: &str = "only root can trace nodes";

const NODES: usize = 3;
const ROUNDS: usize = 11;
/// A round takes one step longer for each sync in series when every sync takes one step longer.
const DELAY_STEP: Duration = Duration::from_millis(10);

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    let names = [
        "syncs in series, to start a small round",
        "syncs in series, from its last publication to Ready",
        "syncs of a node for that round, until its pairs are destroyed",
        "threads that a node starts for that round",
    ];
    if !may_trace() {
        return names.into_iter().try_for_each(|name| report.add(Row::not_run(DETAILS, name, "", Some(ONLY_ROOT))));
    }
    let ((quick, [syncs, threads]), (slow, _)) = (delayed(DELAY_STEP).await?, delayed(2 * DELAY_STEP).await?);
    for ((name, quick), slow) in names.into_iter().zip(quick).zip(slow) {
        let in_series = ((slow - quick) / DELAY_STEP.as_secs_f64()).round();
        report.add(Row::new(DETAILS, name, "syncs", in_series).guard(Bound::AtMost(2.0)))?;
    }
    report.add(Row::new(DETAILS, names[2], "syncs", syncs).guard(Bound::AtMost(18.0)))?;
    // The runtime's pool of threads still grows a little during the first rounds.
    report.add(Row::new(DETAILS, names[3], "threads", threads).guard(Bound::AtMost(0.5)))
}

/// The median seconds to start a round of one worker and from its publication to Ready, and the mean numbers of the round's
/// syncs and new threads on a node.
async fn delayed(delay: Duration) -> Result<([f64; 2], [f64; 2])> {
    let traced = TracedCluster::start(Some(delay)).await?;
    let (cluster, count) = (&traced.cluster, || traced.syncs_and_threads());
    let (workers, wire, members) = (Workers::of(cluster, 1)?, cluster.node(0).wire()?, live_members(cluster).await?);
    let before = count()?;
    let mut seconds = [Vec::new(), Vec::new()];
    for number in 0..ROUNDS {
        let (id, begun) = (format!("round-{number}"), Instant::now());
        workers.open(&id, 1_000, VALUE_BYTES).await?;
        seconds[0].push(begun.elapsed().as_secs_f64());
        let round = workers.publish(&id, 1_000, VALUE_BYTES).await?;
        seconds[1].push(round.seconds);
        wire.destroyed_by(&round.uid.to_string(), &members).await?;
    }
    let after = count()?;
    let per_round = [0, 1].map(|call| (after[call] - before[call]) as f64 / (ROUNDS * NODES) as f64);
    traced.cluster.passed();
    Ok((seconds.map(median), per_round))
}

/// Nodes forbid other processes to read their memory, or even their counts of bytes.
pub(crate) fn may_trace() -> bool {
    fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
}

/// Three nodes under `strace`.
pub(crate) struct TracedCluster {
    pub(crate) cluster: Cluster,
    traces: Vec<PathBuf>,
}

impl TracedCluster {
    /// Each sync takes `delay` longer.
    pub(crate) async fn start(delay: Option<Duration>) -> Result<Self> {
        // The regular test of the disk would add syncs that belong to no round.
        let configuration = configuration().time("readiness.disk_interval", Duration::from_mins(10));
        let mut cluster = Cluster::unstarted(NODES, configuration)?;
        let traces: Vec<_> = (0..NODES).map(|node| cluster.folder().join(format!("trace-{node}"))).collect();
        let calls = "fsync,fdatasync";
        let inject = delay.map_or_default(|delay| format!("-e inject={calls}:delay_exit={} ", delay.as_micros()));
        let strace = format!("strace -D -f -z --seccomp-bpf -e signal=none -e trace={calls},/^clone {inject}-o");
        for (node, trace) in traces.iter().enumerate() {
            let words = strace.split(' ').map(str::to_owned).chain([trace.display().to_string()]);
            cluster.node_mut(node).launch_with(words.collect());
        }
        cluster.start_all().await?;
        cluster.form().await?;
        Ok(Self { cluster, traces })
    }

    /// How many of each all nodes have had so far.
    pub(crate) fn syncs_and_threads(&self) -> Result<[usize; 2]> {
        let text = self.traces.iter().map(fs::read_to_string).collect::<Result<String, _>>()?;
        Ok(["sync(", "CLONE_THREAD"].map(|call| text.matches(call).count()))
    }
}
