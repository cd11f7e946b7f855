//! How many syncs and new threads a small round takes. `strace` counts them, and delays the syncs to show how many follow each
//! other.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::Result;
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row},
};

use crate::rounds::{VALUE_BYTES, Workers, configuration, median};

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
    // Nodes forbid other processes to read their memory.
    if fs::metadata("/proc/self").map(|process| std::os::unix::fs::MetadataExt::uid(&process)).ok() != Some(0) {
        return names
            .into_iter()
            .try_for_each(|name| report.add(Row::not_run(DETAILS, name, "", Some("only root can trace nodes"))));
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
    // The regular test of the disk would add syncs that belong to no round.
    let configuration = configuration().time("readiness.disk_interval", Duration::from_mins(10));
    let mut cluster = Cluster::unstarted(NODES, configuration)?;
    let traces: Vec<_> = (0..NODES).map(|node| cluster.folder().join(format!("trace-{node}"))).collect();
    let calls = "fsync,fdatasync";
    let strace = format!(
        "strace -D -f -z --seccomp-bpf -e signal=none -e trace={calls},/^clone -e inject={calls}:delay_exit={} -o",
        delay.as_micros()
    );
    for (node, trace) in traces.iter().enumerate() {
        cluster
            .node_mut(node)
            .launch_with(strace.split(' ').map(str::to_owned).chain([trace.display().to_string()]).collect());
    }
    cluster.start_all().await?;
    cluster.form().await?;
    let count = || {
        let text = traces.iter().map(fs::read_to_string).collect::<Result<String, _>>()?;
        anyhow::Ok(["sync(", "CLONE_THREAD"].map(|call| text.matches(call).count()))
    };
    let (workers, wire, members) = (Workers::of(&cluster, 1)?, cluster.node(0).wire()?, live_members(&cluster).await?);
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
    cluster.passed();
    Ok((seconds.map(median), per_round))
}
