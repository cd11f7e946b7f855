//! How many rounds a pod takes. Nodes run under a real memory limit, with no setting for memory, and rounds have no flags.

mod burst;
mod latency;
mod list_in_service;
mod many_rounds;
mod open_rounds;
mod pods;
mod round;
mod tables;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::ValueEnum;
use pods::{GIBIBYTE, Pods};
use silhouette_harness::cgroup::Cgroup;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Report, Row},
};
use tokio::time::timeout;

use crate::{last_release::Builds, public_list::NEEDS_ROOT};

/// How long a case may take; it only bounds how long a broken system is watched.
const TIME_LIMIT: Duration = Duration::from_mins(20);

/// Each case has new nodes, so that a failure hides no other figure.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum Case {
    /// 500 open rounds of 20,000 pairs, beside a list in service.
    Open,
    /// Ready tables of ten times the pod's memory, beside a list in service.
    Tables,
    /// 64 interleaved rounds of a million pairs, beside a list in service.
    Interleaved,
    /// Rounds in a pod of 512 MiB.
    SmallPod,
    /// A burst of 2,000 small rounds on three nodes, beside a list in service.
    Burst,
    /// A lookup in a cached table of a million pairs, beside the last release.
    Warm,
    /// A lookup in an evicted table of a million pairs.
    Cold,
    /// Idle processor time and a restart with 16,384 stored rounds.
    Stored,
}

/// Measures these cases, or all if none is named.
pub(crate) async fn measure(report: &mut Report, builds: &Builds, cases: &[Case]) -> Result<()> {
    if Cgroup::with_memory("trial", GIBIBYTE).is_err() {
        return report.add(Row::not_run(POD_CAPACITY, "rounds under a memory limit", "", Some(NEEDS_ROOT)));
    }
    for case in if cases.is_empty() { Case::value_variants() } else { cases } {
        let (name, begun) = (case.to_possible_value().context("a case has a name")?, Instant::now());
        let name = format!("the case `{}`", name.get_name());
        if let Err(error) = case.run(report, builds, &name).await {
            report.note_failure(&name, &error);
        }
        eprintln!("{name} took {} s", begun.elapsed().as_secs());
    }
    Ok(())
}

impl Case {
    async fn run(self, report: &mut Report, builds: &Builds, name: &str) -> Result<()> {
        let [_, programs] = builds.folders();
        let mut pods = match self {
            Self::SmallPod => Pods::start(programs, 1, GIBIBYTE / 2).await?,
            // Followers forward starts, which multiplies refusals.
            Self::Burst => Pods::start(programs, 3, GIBIBYTE).await?,
            _ => Pods::start(programs, 1, GIBIBYTE).await?,
        };
        let outcome = timeout(TIME_LIMIT, self.measure(report, builds, &mut pods)).await;
        // A kill explains a failure, so it is reported in either case.
        let reported = pods.peak_memory(name).and_then(|row| report.add(row));
        outcome.context("it does not finish")?.and(reported)?;
        pods.passed();
        Ok(())
    }

    async fn measure(self, report: &mut Report, builds: &Builds, pods: &mut Pods) -> Result<()> {
        match self {
            Self::Open => open_rounds::measure_many(report, &pods.cluster).await,
            Self::Tables => tables::measure(report, &pods.cluster).await,
            Self::Interleaved => open_rounds::measure_large(report, &pods.cluster).await,
            Self::SmallPod => open_rounds::measure_small_pod(report, &pods.cluster).await,
            Self::Burst => burst::measure(report, &mut pods.cluster).await,
            Self::Warm => latency::measure_warm(report, builds, &mut pods.cluster).await,
            Self::Cold => latency::measure_cold(report, &mut pods.cluster).await,
            Self::Stored => many_rounds::measure(report, pods).await,
        }
    }
}
