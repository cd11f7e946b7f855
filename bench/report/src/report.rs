//! The report: one row for each thing that is measured, beside its peer and its goals.
//!
//! A goal is a guard or a target. A missed **guard** fails the run: guards are wrong or failed lookups, bytes and other counts,
//! memory, failover, and processor time beside the last release. All other times depend on the machine, so they are **targets**,
//! whose misses the output and the manual name.
//!
//! `web/bench/report.ts` writes rows of the same form.

use std::{fmt, fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::machine;

/// The unit of a count in which more is better.
pub const OPEN_ROUNDS: &str = "open rounds";

/// What was measured. All figures have the row's unit; those that are missing were not measured.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// Which [part](crate::parts) of the report it belongs to.
    pub part: String,
    /// What was done.
    pub name: String,
    /// Our figure.
    pub ours: Option<f64>,
    /// The least and the greatest measurement, if our figure is their median.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub range: Option<[f64; 2]>,
    /// The peer's figure, of the same run.
    pub peer: Option<f64>,
    /// The peer's name.
    pub beside: Option<String>,
    /// Ours over the peer's.
    pub ratio: Option<f64>,
    /// The goal that fails the run if it is missed.
    pub guard: Option<Goal>,
    /// The goal that is only reported if it is missed.
    pub target: Option<Goal>,
    /// The unit of both figures.
    pub unit: String,
    /// Where it was measured.
    pub machine: String,
    /// A remark, such as why there is no figure.
    pub reason: Option<String>,
}

/// A guard or a target, and its outcome.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Goal {
    /// What must hold, in words.
    pub condition: String,
    /// Whether it holds, unless a figure is missing.
    pub met: Option<bool>,
}

impl Goal {
    /// Whether it is known not to hold.
    pub fn is_missed(&self) -> bool {
        self.met == Some(false)
    }
}

/// One of a row's methods that set a guard or a target.
pub type SetGoal = fn(Row, Bound) -> Row;

/// A bound that a figure or a ratio must keep.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Bound {
    /// Not more than this.
    AtMost(f64),
    /// Not less than this.
    AtLeast(f64),
}

impl Bound {
    fn holds(self, figure: f64) -> bool {
        match self {
            Self::AtMost(bound) => figure <= bound,
            Self::AtLeast(bound) => figure >= bound,
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(bound) => write!(f, "at most {}", rounded(*bound)),
            Self::AtLeast(bound) => write!(f, "at least {}", rounded(*bound)),
        }
    }
}

impl Row {
    /// A row without a peer.
    pub fn new(part: &str, name: impl Into<String>, unit: &str, ours: f64) -> Self {
        Self { ours: Some(rounded(ours)), ..Self::not_run(part, name, unit, None) }
    }

    /// A row without figures, and why.
    pub fn not_run(part: &str, name: impl Into<String>, unit: &str, reason: Option<&str>) -> Self {
        Self {
            part: part.to_owned(),
            name: name.into(),
            ours: None,
            range: None,
            peer: None,
            beside: None,
            ratio: None,
            guard: None,
            target: None,
            unit: unit.to_owned(),
            machine: machine::name(),
            reason: reason.map(str::to_owned),
        }
    }

    /// A row whose work has failed, and why. It counts as a missed guard.
    pub fn failed(part: &str, name: impl Into<String>, unit: &str, reason: &str) -> Self {
        Self::not_run(part, name, unit, Some(reason)).guard_that("it succeeds", false)
    }

    /// A row with the median and the range of several measurements.
    pub fn median_of(part: &str, name: impl Into<String>, unit: &str, mut figures: Vec<f64>) -> Self {
        figures.sort_by(f64::total_cmp);
        let range = figures.first().zip(figures.last()).map(|(least, most)| [rounded(*least), rounded(*most)]);
        let ours = figures.get(figures.len() / 2).copied().map(rounded);
        Self { ours, range, ..Self::not_run(part, name, unit, None) }
    }

    /// Whether the figures count something per second, so that more is better.
    pub fn is_rate(&self) -> bool {
        self.unit.ends_with("/s")
    }

    /// Adds a remark.
    #[must_use]
    pub fn noting(self, remark: &str) -> Self {
        Self { reason: Some(remark.to_owned()), ..self }
    }

    /// Puts the peer's figure of the same run beside it.
    #[must_use]
    pub fn beside(mut self, name: &str, peer: f64) -> Self {
        self.beside = Some(name.to_owned());
        self.ratio = self.ours.map(|ours| rounded(ours / peer));
        self.peer = Some(rounded(peer));
        self
    }

    /// Replaces the ratio of the two medians, such as by the median ratio of alternating pairs.
    #[must_use]
    pub fn with_ratio(self, ratio: f64) -> Self {
        Self { ratio: Some(rounded(ratio)), ..self }
    }

    /// Fails the run unless our figure is within the bound.
    #[must_use]
    pub fn guard(self, bound: Bound) -> Self {
        Self { guard: Some(self.judge_figure(bound)), ..self }
    }

    /// Fails the run unless the ratio is within the bound. It is not checked without a peer's figure.
    #[must_use]
    pub fn ratio_guard(self, bound: Bound) -> Self {
        Self { guard: Some(self.judge_ratio(bound)), ..self }
    }

    /// Fails the run unless a condition holds.
    #[must_use]
    pub fn guard_that(self, condition: &str, holds: bool) -> Self {
        Self { guard: Some(Goal { condition: condition.to_owned(), met: Some(holds) }), ..self }
    }

    /// Reports whether our figure is within the bound.
    #[must_use]
    pub fn target(self, bound: Bound) -> Self {
        Self { target: Some(self.judge_figure(bound)), ..self }
    }

    /// Reports whether the ratio is within the bound.
    #[must_use]
    pub fn ratio_target(self, bound: Bound) -> Self {
        Self { target: Some(self.judge_ratio(bound)), ..self }
    }

    /// Reports whether a condition holds, in place of an earlier target.
    #[must_use]
    pub fn target_that(self, condition: &str, holds: bool) -> Self {
        Self { target: Some(Goal { condition: condition.to_owned(), met: Some(holds) }), ..self }
    }

    fn judge_figure(&self, bound: Bound) -> Goal {
        Goal { condition: bound.to_string(), met: self.ours.map(|ours| bound.holds(ours)) }
    }

    fn judge_ratio(&self, bound: Bound) -> Goal {
        let peer = self.beside.as_deref().unwrap_or("its peer");
        Goal { condition: format!("{bound} x {peer}"), met: self.ratio.map(|ratio| bound.holds(ratio)) }
    }
}

/// Four digits: no measurement here is better than that.
fn rounded(figure: f64) -> f64 {
    if figure == 0.0 || !figure.is_finite() {
        return figure;
    }
    let scale = 10_f64.powf(3.0 - figure.abs().log10().floor());
    (figure * scale).round() / scale
}

/// A number with commas between its thousands.
pub fn grouped(figure: f64) -> String {
    let text = figure.to_string();
    let (whole, fraction) = text.split_once('.').map_or((text.as_str(), None), |(whole, rest)| (whole, Some(rest)));
    let digits = whole.len();
    let mut grouped = String::new();
    for (place, digit) in whole.chars().enumerate() {
        if place > 0 && (digits - place) % 3 == 0 {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    if let Some(fraction) = fraction {
        grouped.extend([".", fraction]);
    }
    grouped
}

/// A positive figure with two significant digits.
pub fn two_digits(figure: f64) -> String {
    let rounded: f64 = format!("{figure:.1e}").parse().unwrap_or(figure);
    if rounded >= 10.0 || rounded == 0.0 {
        return grouped(rounded);
    }
    format!("{rounded:.*}", (1.0 - rounded.log10().floor()) as usize)
}

/// `report.json`.
#[derive(Debug)]
pub struct Report {
    path: PathBuf,
    rows: Vec<Row>,
    /// The rows of this run that missed their guards, and its benchmarks that failed, as printed.
    failures: Vec<String>,
    /// The rows of this run that missed their targets, as printed.
    missed_targets: Vec<String>,
}

impl Report {
    /// The rows of earlier runs, if any.
    pub fn open(path: PathBuf) -> Result<Self> {
        let rows = match fs::read(&path) {
            Ok(bytes) => {
                serde_json::from_slice(&bytes).with_context(|| format!("{} is not a report", path.display()))?
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error).with_context(|| format!("cannot read {}", path.display())),
        };
        Ok(Self { path, rows, failures: Vec::new(), missed_targets: Vec::new() })
    }

    /// All rows.
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Names the targets that this run has missed, and fails if it has missed a guard. Benchmarks call it last, so that a miss
    /// hides no other figure.
    pub fn finish(&self) -> Result<()> {
        if !self.missed_targets.is_empty() {
            println!("\nThese targets were missed, which does not fail the run:\n{}", self.missed_targets.join("\n"));
        }
        ensure!(self.failures.is_empty(), "these guards were missed:\n{}", self.failures.join("\n"));
        Ok(())
    }

    /// Prints why a benchmark stopped early, and counts that as a missed guard of this run.
    pub fn note_failure(&mut self, benchmark: &str, error: &anyhow::Error) {
        let line = format!("{benchmark} failed: {error:#}");
        eprintln!("{line}");
        self.failures.push(line);
    }

    /// Prints a row, and writes it in the place of an older one of its name.
    pub fn add(&mut self, row: Row) -> Result<()> {
        println!("{row}");
        if row.guard.as_ref().is_some_and(Goal::is_missed) {
            self.failures.push(row.to_string());
        }
        if row.target.as_ref().is_some_and(Goal::is_missed) {
            self.missed_targets.push(row.to_string());
        }
        match self.rows.iter_mut().find(|old| (&old.part, &old.name) == (&row.part, &row.name)) {
            Some(old) => *old = row,
            None => self.rows.push(row),
        }
        let folder = self.path.parent().context("a report is in a folder")?;
        fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
        let text = serde_json::to_string_pretty(&self.rows)? + "\n";
        fs::write(&self.path, text).with_context(|| format!("cannot write {}", self.path.display()))
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ours = self.ours.map_or_else(|| "not run".to_owned(), |ours| format!("{ours} {}", self.unit));
        write!(f, "{:<58} {ours:>16}", self.name)?;
        if let Some([least, most]) = self.range {
            write!(f, " ({least} to {most})")?;
        }
        if let (Some(peer), Some(beside), Some(ratio)) = (self.peer, &self.beside, self.ratio) {
            write!(f, "  {beside}: {peer} ({ratio}x)")?;
        }
        for (kind, goal) in [("guard", &self.guard), ("target", &self.target)] {
            let Some(Goal { condition, met }) = goal else { continue };
            let met = match met {
                Some(true) => "met",
                Some(false) => "MISSED",
                None => "unknown",
            };
            write!(f, "  [{kind}, {condition}: {met}]")?;
        }
        self.reason.as_ref().map_or(Ok(()), |reason| write!(f, "  {reason}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missed_target_is_named_and_only_a_missed_guard_fails_the_run() {
        let folder = tempfile::tempdir().expect("a folder");
        let run = |row: Row| {
            let mut report = Report::open(folder.path().join("report.json")).expect("it opens");
            report.add(row).expect("written");
            (report.finish().is_ok(), report.missed_targets.len())
        };
        let row = || Row::new("part", "name", "s", 2.0).beside("peer", 0.5);
        assert_eq!(run(row().target(Bound::AtMost(1.0))), (true, 1));
        assert_eq!(run(row().target(Bound::AtMost(3.0))), (true, 0));
        assert_eq!(run(row().ratio_target(Bound::AtMost(3.0))), (true, 1));
        assert_eq!(run(row().ratio_guard(Bound::AtMost(3.0))), (false, 0));
        assert_eq!(run(row().guard_that("it works", false).target(Bound::AtLeast(3.0))), (false, 1));
    }

    #[test]
    fn a_ratio_without_a_peer_is_not_judged() {
        let row = Row::new("part", "name", "s", 0.4).ratio_guard(Bound::AtMost(0.2));
        assert!(row.to_string().ends_with("[guard, at most 0.2 x its peer: unknown]"), "{row}");
    }

    #[test]
    fn the_published_figures_miss_no_guard() {
        let rows: Vec<Row> = serde_json::from_str(include_str!("../../figures.json")).expect("they are rows");
        assert!(rows.iter().any(|row| row.guard.is_some()));
        assert_eq!(rows.iter().find(|row| row.guard.as_ref().is_some_and(Goal::is_missed)), None);
    }

    #[test]
    fn a_median_comes_with_its_range() {
        let row = Row::median_of("part", "name", "s", vec![4.7, 3.5, 4.3]);
        assert_eq!((row.ours, row.range), (Some(4.3), Some([3.5, 4.7])));
    }

    #[test]
    fn figures_have_four_digits() {
        let figures = [0.123_456, 73_214.6, 0.0].map(|figure| rounded(figure).to_string());
        assert_eq!(figures, ["0.1235", "73210", "0"]);
    }

    #[test]
    fn figures_have_two_digits() {
        assert_eq!([0.012_34, 1.0, 9.96, 73_214.6].map(two_digits), ["0.012", "1.0", "10", "73,000"]);
    }

    #[test]
    fn numbers_are_grouped_by_thousands() {
        let numbers = [0.25, 999.0, 1_000.0, 1_234_567.5];
        assert_eq!(numbers.map(grouped), ["0.25", "999", "1,000", "1,234,567.5"]);
    }

    #[test]
    fn a_missed_guard_fails_its_own_run_and_no_later_one() {
        let folder = tempfile::tempdir().expect("a folder");
        let run = |rows: &[(&str, f64)]| {
            let mut report = Report::open(folder.path().join("report.json")).expect("it opens");
            for &(name, ours) in rows {
                report.add(Row::new("part", name, "s", ours).guard(Bound::AtMost(1.0))).expect("written");
            }
            report.finish()
        };
        let error = run(&[("slow", 2.0), ("fast", 0.5)]).expect_err("one is missed").to_string();
        assert!(error.contains("slow") && !error.contains("fast"), "{error}");
        assert!(run(&[("fast", 0.5)]).is_ok());
    }

    #[test]
    fn failed_work_fails_the_run_and_work_that_was_not_run_does_not() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut report = Report::open(folder.path().join("report.json")).expect("it opens");
        report.add(Row::not_run("part", "skipped", "s", Some("it needs root"))).expect("written");
        assert!(report.finish().is_ok());
        report.add(Row::failed("part", "broken", "s", "it timed out")).expect("written");
        assert!(report.finish().expect_err("one has failed").to_string().contains("it timed out"));
    }

    #[test]
    fn a_benchmark_that_stopped_early_fails_the_run_with_its_cause() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut report = Report::open(folder.path().join("report.json")).expect("it opens");
        report.note_failure("Publish", &anyhow::anyhow!("no such file").context("cannot start etcd"));
        report.add(Row::new("part", "later", "s", 0.5).guard(Bound::AtMost(1.0))).expect("written");
        let error = report.finish().expect_err("one has failed").to_string();
        assert!(error.ends_with("Publish failed: cannot start etcd: no such file"), "{error}");
    }

    #[test]
    fn a_row_replaces_an_older_one() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = || Report::open(folder.path().join("bench/report.json")).expect("it opens");
        for ours in [1.0, 2.0] {
            open().add(Row::new("part", "name", "s", ours)).expect("written");
        }
        assert_eq!(open().rows().iter().map(|row| row.ours).collect::<Vec<_>>(), [Some(2.0)]);
    }
}
