//! What a signed list costs by its size: it is published on one node, read, replaced twice under readers, and checked.

use std::{ops::Range, time::Instant};

use anyhow::Result;
use futures::future::join_all;
use silhouette_client::{Mode, Series};
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::{DETAILS, LARGE_LIST, SIZING},
    report::{Bound, Report, Row, grouped},
};
use tokio::{select, time::sleep};

use crate::{
    check_costs::Checker,
    rounds::configuration,
    signed_list::{Cost, Publisher, hash, parts},
};

const MEBIBYTE: f64 = (1 << 20) as f64;
/// The node's budget and the goal for its peak: enough to replace a billion keys.
const NODE_BYTES: u64 = 17 << 30;
/// The largest part that a publisher makes.
pub(crate) const PART_BYTES: u64 = 1_400 << 20;
/// The size of the list that a larger one's time per key is compared with.
const REFERENCE_KEYS: u64 = 10_000_000;

const REPLACEMENTS: u64 = 2;
const READERS: u64 = 2;
/// A reader pauses this many times as long as its lookup took, so that it leaves the processors to the publication.
const PAUSE_FACTOR: u32 = 20;
const VERDICTS: u64 = 200;
/// Keys of one lookup. Their queries share a pass if they wait at the same time.
const VERDICTS_AT_ONCE: usize = 4;

/// Measures each power of ten from 10,000 keys on.
pub(crate) async fn measure_up_to(report: &mut Report, most_keys: u64) -> Result<()> {
    for keys in (4..=most_keys.ilog10()).map(|power| 10_u64.pow(power)) {
        Run::start(keys, None).await?.measure(report).await?;
    }
    Ok(())
}

/// Measures one size, beside the goals for a billion keys.
pub(crate) async fn measure_large(report: &mut Report, keys: u64) -> Result<()> {
    let reference = Run::start(REFERENCE_KEYS.min(keys / 10), None).await?;
    let nanoseconds = reference.nanoseconds_per_key(reference.publish(0).await?);
    reference.publisher.cluster.passed();
    Run::start(keys, Some(Reference { keys: reference.keys, nanoseconds })).await?.measure(report).await
}

/// The processor time per key of a smaller list.
#[derive(Clone, Copy)]
struct Reference {
    keys: u64,
    nanoseconds: f64,
}

/// A verdict that a reader got.
struct Verdict {
    /// The number of the round that was read.
    round: u64,
    key: u64,
    is_listed: bool,
}

/// The lists of one size.
struct Run {
    publisher: Publisher,
    keys: u64,
    /// Only the large list has one, and only it has goals.
    reference: Option<Reference>,
}

impl Run {
    async fn start(keys: u64, reference: Option<Reference>) -> Result<Self> {
        let limits =
            configuration().number("memory.budget_bytes", NODE_BYTES).number("rounds.max_bytes_per_round", PART_BYTES);
        Ok(Self { publisher: Publisher::new(Cluster::of(1, limits).await?)?, keys, reference })
    }

    /// The numbers whose hashes a list has. Each list replaces a tenth of the one before.
    const fn numbers(&self, list: u64) -> Range<u64> {
        let first = list * (self.keys / 10);
        first..first + self.keys
    }

    async fn publish(&self, list: u64) -> Result<Cost> {
        eprintln!("publishing list {} with {} keys", list + 1, grouped(self.keys as f64));
        self.publisher.publish_hashes(self.numbers(list)).await
    }

    fn nanoseconds_per_key(&self, cost: Cost) -> f64 {
        (cost.publisher_seconds + cost.node_seconds) / self.keys as f64 * 1e9
    }

    fn new_reader(&self) -> Result<Series> {
        self.publisher.verified(&self.publisher.cluster.client()?)
    }

    fn name(&self, what: &str) -> String {
        format!("{} keys: {what}", grouped(self.keys as f64))
    }

    fn row(&self, part: &str, what: &str, unit: &str, figure: f64) -> Row {
        Row::new(part, self.name(what), unit, figure)
    }

    /// A row for the table of sizes, with a goal if this is the large list.
    fn row_with_guard(&self, what: &str, unit: &str, figure: f64, most: f64) -> Row {
        let row = self.row(SIZING, what, unit, figure);
        if self.reference.is_some() { row.guard(Bound::AtMost(most)) } else { row }
    }

    /// The part of the report for the rows that are not in the table of sizes.
    const fn other_part(&self) -> &'static str {
        if self.reference.is_some() { LARGE_LIST } else { DETAILS }
    }

    async fn measure(self, report: &mut Report) -> Result<()> {
        let first = self.publish(0).await?;
        report.add(self.row(SIZING, "time to publish", "s", first.elapsed))?;
        eprintln!(
            "  processor time: publisher {:.1} s, node {:.1} s; peak memory: publisher {} MiB, node {} MiB",
            first.publisher_seconds,
            first.node_seconds,
            first.publisher_bytes >> 20,
            self.publisher.cluster.node(0).memory()?.peak >> 20
        );
        if let Some(reference) = self.reference {
            let row = self.row(DETAILS, "processor time to publish a key", "ns", self.nanoseconds_per_key(first));
            let row = row.beside(&format!("{} keys", grouped(reference.keys as f64)), reference.nanoseconds);
            report.add(row.ratio_target(Bound::AtMost(1.5)))?;
        }
        self.measure_lookups(report).await?;
        self.replace(report, first).await?;
        self.check_verdicts(report).await?;
        self.publisher.cluster.passed();
        Ok(())
    }

    async fn measure_lookups(&self, report: &mut Report) -> Result<()> {
        let checker = Checker::new(&self.publisher, hash(7))?;
        for (lookup, most) in [("first lookup", 900.0), ("further lookup", 430.0)] {
            let traffic = checker.traffic().await?;
            report.add(self.row_with_guard(lookup, "KB", traffic.total(), most))?;
            report.add(self.row(SIZING, &format!("{lookup}, sent"), "KB", traffic.sent))?;
            report.add(self.row(SIZING, &format!("{lookup}, received"), "KB", traffic.received))?;
        }

        let plans = parts(self.publisher.cluster.node(0).wire()?).await?;
        let matrices: u64 = plans.iter().map(|(_, plan)| plan.matrix_bytes()).sum();
        let part_bytes = plans.iter().map(|(shape, plan)| shape.capacity * u64::from(plan.shape().row_bytes())).max();
        report.add(self.row(SIZING, "parts", "", plans.len() as f64))?;
        report.add(self.row(SIZING, "size of a part", "MiB", part_bytes.unwrap_or(0) as f64 / MEBIBYTE))?;
        report.add(self.row(SIZING, "memory to serve", "MiB", matrices as f64 / MEBIBYTE))?;

        let times = checker.times(self.reference.map(|_| matrices)).await?;
        let rates = times.seconds.iter().map(|seconds| seconds.recip()).collect();
        report.add(Row::median_of(SIZING, self.name("lookups per second and core"), "", rates))?;
        if self.reference.is_some() {
            report.add(times.beside_plain_read(LARGE_LIST, self.name("the node's processor time for a lookup")))?;
        }
        Ok(())
    }

    async fn replace(&self, report: &mut Report, first: Cost) -> Result<()> {
        let (series, mut costs) = (self.new_reader()?, vec![first]);
        // The number of each list's last round.
        let mut rounds = vec![series.newest().await?.number()];
        let replacing = async {
            for list in 1..=REPLACEMENTS {
                let cost = self.publish(list).await?;
                let peak = self.publisher.cluster.node(0).memory()?.peak >> 20;
                eprintln!("  replaced in {:.1} s; the node's peak memory so far is {peak} MiB", cost.elapsed);
                costs.push(cost);
                rounds.push(series.newest().await?.number());
            }
            anyhow::Ok(())
        };
        let mut seen: Vec<_> = (0..READERS).map(|_| Vec::new()).collect();
        let readers = (0..READERS).map(|_| self.new_reader()).collect::<Result<Vec<_>>>()?;
        let reading = join_all(readers.iter().zip(&mut seen).map(|(reader, seen)| self.keep_reading(reader, seen)));
        select! {
            replaced = replacing => replaced?,
            _ = reading => (),
        }
        let is_right = |verdict: &Verdict| {
            let list = rounds.iter().position(|round| *round == verdict.round);
            list.is_some_and(|list| self.numbers(list as u64).contains(&verdict.key) == verdict.is_listed)
        };
        let seen = seen.into_iter().flatten().collect::<Vec<_>>();
        let failures = seen.iter().filter(|verdict| !verdict.as_ref().is_some_and(is_right)).count();
        let row = self.row(self.other_part(), "failed or wrong lookups during two replacements", "", failures as f64);
        report.add(row.noting(&format!("of {}", seen.len())).guard(Bound::AtMost(0.0)))?;

        let most = |bytes: fn(&Cost) -> u64| costs.iter().map(bytes).max().unwrap_or(0) as f64 / MEBIBYTE;
        let node_peak = self.publisher.cluster.node(0).memory()?.peak as f64 / MEBIBYTE;
        report.add(self.row_with_guard("node's peak memory", "MiB", node_peak, NODE_BYTES as f64 / MEBIBYTE))?;
        report.add(self.row_with_guard(
            "publisher's peak memory",
            "MiB",
            most(|cost| cost.publisher_bytes),
            4_096.0,
        ))?;
        report.add(self.row(SIZING, "node's disk", "MiB", most(|cost| cost.node_disk_bytes)))?;
        report.add(self.row(SIZING, "publisher's disk", "MiB", most(|cost| cost.temporary_bytes)))
    }

    /// Looks up keys in which the lists differ, without end. A lookup that fails is recorded as `None`.
    async fn keep_reading(&self, reader: &Series, seen: &mut Vec<Option<Verdict>>) {
        let ends = (0..=REPLACEMENTS).flat_map(|list| [self.numbers(list).start, self.numbers(list).end - 1]);
        for key in ends.cycle() {
            let begun = Instant::now();
            let found = verdicts(reader, &[key]).await.inspect_err(|error| eprintln!("  a lookup failed: {error:#}"));
            seen.push(found.ok().and_then(|mut found| found.pop()));
            sleep(begun.elapsed() * PAUSE_FACTOR).await;
        }
    }

    /// Half of the keys are spread over the last list. A quarter have been removed, and a quarter were never listed.
    async fn check_verdicts(&self, report: &mut Report) -> Result<()> {
        let (reader, listed) = (self.new_reader()?, self.numbers(REPLACEMENTS));
        let spread = |numbers: Range<u64>, count: u64| {
            (0..count).map(move |index| numbers.start + index * (numbers.end - numbers.start) / count)
        };
        let absent = spread(0..listed.start, VERDICTS / 4).chain(spread(listed.end..2 * listed.end, VERDICTS / 4));
        let keys: Vec<_> = spread(listed.clone(), VERDICTS / 2).chain(absent).collect();
        eprintln!("checking {VERDICTS} verdicts");
        let mut wrong = 0;
        for keys in keys.chunks(VERDICTS_AT_ONCE) {
            let found = verdicts(&reader, keys).await?;
            wrong += found.iter().filter(|verdict| verdict.is_listed != listed.contains(&verdict.key)).count();
        }
        let row = self.row(self.other_part(), "wrong verdicts afterwards", "", wrong as f64);
        report.add(row.noting(&format!("of {VERDICTS}")).guard(Bound::AtMost(0.0)))
    }
}

/// Looks the hashes of these numbers up by private queries.
async fn verdicts(reader: &Series, keys: &[u64]) -> Result<Vec<Verdict>> {
    let found = reader.get_many(keys.iter().copied().map(hash)).mode(Mode::Pir).await?;
    let round = found.edition.number();
    Ok(keys.iter().zip(found.matched).map(|(&key, entry)| Verdict { round, key, is_listed: entry.is_some() }).collect())
}
