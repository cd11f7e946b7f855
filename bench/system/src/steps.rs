//! Python's `Steps`: the time of a step, the traffic of private rows, and the memory and disk of a long run. `steps.py` has the workers.

use std::{path::Path, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{certificates::Certificates, cluster::Cluster};
use silhouette_report::{
    parts::STEPS,
    report::{Bound, Report, Row, grouped},
};
use tokio::process::Command;

use crate::{
    rounds::{cluster, configuration},
    usage::wait_until_idle,
};

const LONG_RUN_STEPS: u32 = 2_000;
/// The peak of a run's second half over that of its first, since `RocksDB`'s log grows and is cut in turn. A use that grows with each
/// step would come close to 2.
const MAX_GROWTH: f64 = 1.25;

/// The name of a measure, our figure, and the one that it is compared with.
type Figures = Vec<(String, f64, f64)>;

/// `python` is an interpreter with the optimised package.
pub(crate) async fn measure(report: &mut Report, python: &Path) -> Result<()> {
    let mut nodes = cluster(3).await?;
    for (name, ours, by_hand) in run(python, &nodes, &["time"]).await? {
        let row = Row::new(STEPS, name, "ms", ours).beside("one round by hand", by_hand);
        report.add(row.ratio_target(Bound::AtMost(1.5)))?;
    }
    run(python, &nodes, &["table"]).await?;
    wait_until_idle(&mut nodes).await?;
    for (name, ours, all_rows) in run(python, &nodes, &["traffic"]).await? {
        report.add(Row::new(STEPS, name, "MB", ours).beside("all rows", all_rows).guard(Bound::AtMost(16.0)))?;
    }
    for (name, ours, arrays) in run(python, &nodes, &["arrays"]).await? {
        report.add(Row::new(STEPS, name, "MB", ours).beside("the arrays", arrays).ratio_guard(Bound::AtMost(1.05)))?;
    }
    nodes.passed();
    measure_long_run(report, python).await
}

/// Runs many steps on a node with access control. A share of one open round allows 16 rounds in all.
async fn measure_long_run(report: &mut Report, python: &Path) -> Result<()> {
    let (mut node, certificates) = Certificates::cluster(1, configuration()).await?;
    certificates.token(&node.control(), "worker", &["--worker=w{any}", "--rounds=team/*", "--open-rounds=1"]).await?;
    let (id, data) = (node.node_mut(0).process()?.id().to_string(), node.node(0).data().display().to_string());
    for (name, second, first) in run(python, &node, &["long", &LONG_RUN_STEPS.to_string(), &id, &data]).await? {
        let row = Row::new(STEPS, format!("{} steps: {name}", grouped(LONG_RUN_STEPS.into())), "MB", second);
        report.add(row.beside("the first half", first).ratio_guard(Bound::AtMost(MAX_GROWTH)))?;
    }
    for (name, rounds, _) in run(python, &node, &["leftovers"]).await? {
        report.add(Row::new(STEPS, name, "", rounds).guard(Bound::AtMost(0.0)))?;
    }
    node.passed();
    Ok(())
}

/// Runs a task of `steps.py` in the cluster's folder.
async fn run(python: &Path, cluster: &Cluster, task: &[&str]) -> Result<Figures> {
    let mut command = Command::new(python);
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/src/steps.py")).arg(cluster.endpoints().join(",")).args(task);
    let child = command.current_dir(cluster.folder()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
    let output = child.with_context(|| format!("cannot run {}", python.display()))?.wait_with_output().await?;
    ensure!(output.status.success(), "the task {} has failed", task[0]);
    Ok(serde_json::from_slice(&output.stdout)?)
}
