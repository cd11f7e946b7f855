//! Large signed lists under a cluster's default limits, and lists that are too large to measure, as the planner sees them.

use anyhow::{Context as _, Result};
use silhouette_harness::cluster::Cluster;
use silhouette_lists::{ListCost, RoundLimits};
use silhouette_report::{
    parts::{DEFAULT_LIMITS, DETAILS},
    report::{Bound, Report, Row, grouped},
};

use crate::{
    check_costs::{Checker, Traffic},
    rounds::configuration,
    signed_list::{Publisher, hash, parts},
    sizes::PART_BYTES,
};

/// With fingerprints of ten bytes, these keys nearly fill one round of the default size.
const TEXT_KEYS: u64 = 24_500_000;
const HASHES: u64 = 100_000_000;
/// About the size of Pwned Passwords.
const PLANNED_HASHES: u64 = 2_000_000_000;
/// The default of `max_bytes_per_round`.
const DEFAULT_PART_BYTES: u64 = 256 << 20;

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    add_planned(report)?;
    let publisher = Publisher::new(Cluster::of(1, configuration()).await?)?;
    let write_key = |number: u64, lines: &mut Vec<u8>| lines.extend(number.to_string().bytes());
    publisher.publish_signed(&["--keys", "text"], 0..TEXT_KEYS, write_key).await?;
    let name = |what| format!("{} text keys with all defaults: {what}", grouped(TEXT_KEYS as f64));
    let memory = measure_list(report, &publisher, &Checker::new(&publisher, "7")?, name, 290.0).await?;
    report.add(memory.row(name("memory to serve")).guard(Bound::AtMost(600.0)))?;
    publisher.cluster.passed();

    let publisher = Publisher::new(Cluster::of(1, configuration()).await?)?;
    publisher.publish_hashes(0..HASHES).await?;
    let name = |what| format!("{} hashes with fingerprints of five bytes: {what}", grouped(HASHES as f64));
    let checker = Checker::new(&publisher, hash(7))?;
    let memory = measure_list(report, &publisher, &checker, name, 300.0).await?;
    report.add(memory.row(name("memory to serve")))?;
    let times = checker.times(Some(memory.bytes)).await?;
    report.add(times.beside_plain_read(DEFAULT_LIMITS, name("the node's processor time for a check")))?;
    publisher.cluster.passed();
    Ok(())
}

/// What a list takes on a node.
struct Memory {
    bytes: u64,
    parts: usize,
}

impl Memory {
    fn row(&self, name: String) -> Row {
        Row::new(DEFAULT_LIMITS, name, "MB", self.bytes as f64 / 1e6).noting(&format!("{} parts", self.parts))
    }
}

/// Adds the traffic of a first and a further check.
async fn measure_list(
    report: &mut Report,
    publisher: &Publisher,
    checker: &Checker,
    name: impl Fn(&'static str) -> String,
    most_kilobytes: f64,
) -> Result<Memory> {
    report
        .add(checker.traffic().await?.row(DEFAULT_LIMITS, name("first check")).guard(Bound::AtMost(most_kilobytes)))?;
    report.add(checker.traffic().await?.row(DEFAULT_LIMITS, name("further check")))?;
    let plans = parts(publisher.cluster.node(0).wire()?).await?;
    Ok(Memory { bytes: plans.iter().map(|(_, plan)| plan.matrix_bytes()).sum(), parts: plans.len() })
}

fn add_planned(report: &mut Report) -> Result<()> {
    let cost = |keys, fingerprint_bytes, max_bytes_per_round| {
        let limits = RoundLimits { max_value_bytes: u16::MAX.into(), max_bytes_per_round };
        ListCost::of_bare_keys(keys, fingerprint_bytes, limits).context("the list does not fit")
    };
    add_plan(report, "800 million keys, default limit", &cost(800_000_000, 5, DEFAULT_PART_BYTES)?, None)?;
    add_plan(report, "800 million keys", &cost(800_000_000, 5, PART_BYTES)?, None)?;
    add_plan(report, "1 billion keys, default fingerprints", &cost(1_000_000_000, 10, PART_BYTES)?, None)?;
    add_plan(report, "2 billion keys", &cost(PLANNED_HASHES, 5, PART_BYTES)?, Some([1_500.0, 560.0]))
}

/// Adds a list's traffic and memory. The bounds are for a first and a further check.
fn add_plan(report: &mut Report, list: &str, cost: &ListCost, most_kilobytes: Option<[f64; 2]>) -> Result<()> {
    let name = |what| format!("{list}: {what}");
    for (index, (what, hint_bytes)) in [("first check", cost.hint_bytes), ("further check", 0)].into_iter().enumerate()
    {
        let [sent, received] = [cost.query_bytes, hint_bytes + cost.answer_bytes].map(|bytes| bytes as f64 / 1e3);
        let row = Traffic { sent, received }.row(DETAILS, name(what));
        report.add(match most_kilobytes {
            Some(most) => row.guard(Bound::AtMost(most[index])),
            None => row,
        })?;
    }
    let memory = Row::new(DETAILS, name("memory to serve"), "MB", cost.memory_bytes as f64 / 1e6);
    report.add(memory.noting(&format!("{} parts", cost.parts)))
}
