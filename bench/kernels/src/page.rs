//! The tables and the chart of `docs/reference/performance.md`, written from the report.

use std::{fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    capacity,
    plot::{Bar, ratios},
    report::{Report, Row, grouped, two_digits},
    rounds::Size,
};

/// The part of the report that opens the page. In each of its rows, less is better.
pub const QUESTIONS: &str = "questions";
/// The part with the accuracy of core numbers.
const CORES: &str = "cores";
/// The part with a party for each vertex.
const PARTIES: &str = "parties";
/// The part with slow links and very large open rounds.
const RECOVERY: &str = "recovery";
/// The part with a single lookup in a round with a small hint.
pub const SMALL_HINT: &str = "small-hint";
/// The part with a large list that is replaced.
const SERIES: &str = "series";
/// The part with signed lists.
const HASHED_LISTS: &str = "hashed-lists";
/// The part with lookups at mirrors.
const MIRRORS: &str = "mirrors";

/// The page, in the folder of the documentation.
const PAGE: &str = "reference/performance.md";
/// Its chart.
const CHART: &str = "pictures/performance.svg";

/// Writes the tables and the chart. The report must be complete, so that all figures are of one run.
pub fn write(report: &Report, docs: &Path) -> Result<()> {
    let path = docs.join(PAGE);
    let mut page = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let part = |part: &str| {
        let rows: Vec<_> = report.rows().iter().filter(|row| row.part == part).collect();
        (!rows.is_empty()).then_some(rows).with_context(|| format!("the report has no {part}; run make bench"))
    };
    let questions = part(QUESTIONS)?;
    for name in [QUESTIONS, SMALL_HINT, HASHED_LISTS, SERIES, MIRRORS, RECOVERY] {
        page = with_part(&page, name, &questions_table(&part(name)?))?;
    }
    page = with_part(&page, CORES, &comparison(&part(CORES)?, &["graph", "measure", "Silhouette", "level algorithm"]))?;
    page = with_part(&page, PARTIES, &comparison(&part(PARTIES)?, &["run", "measure", "32 queries", "downloads"]))?;
    page = with_part(&page, capacity::PART, &capacities(&part(capacity::PART)?)?)?;
    let mut machines: Vec<_> = report.rows().iter().map(|row| format!("- {}\n", row.machine)).collect();
    machines.sort_unstable();
    machines.dedup();
    page = with_part(&page, "machines", &machines.concat())?;
    let bar = |row: &&Row| Some(Bar { name: row.name.clone(), peer: row.beside.clone()?, ratio: row.ratio? });
    let chart = docs.join(CHART);
    let bars: Vec<_> = questions.iter().filter_map(bar).collect();
    fs::write(&chart, ratios(&bars)).with_context(|| format!("cannot write {}", chart.display()))?;
    fs::write(&path, page).with_context(|| format!("cannot write {}", path.display()))
}

/// The page with the text between the comments `generated: NAME` and `end: NAME` replaced.
fn with_part(page: &str, name: &str, text: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- generated: {name} -->\n"), format!("<!-- end: {name} -->"));
    let (before, rest) = page.split_once(&begin).with_context(|| format!("the page has no place for {name}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("the place for {name} has no end"))?;
    Ok(format!("{before}{begin}{text}{end}{after}"))
}

fn table(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let line = |cells: &[String]| format!("| {} |\n", cells.join(" | "));
    let rows: String = rows.map(|row| line(&row)).collect();
    format!("| {} |\n{}|\n{rows}", titles.join(" | "), "|---".repeat(titles.len()))
}

fn with_unit(figure: Option<f64>, unit: &str) -> String {
    figure.map_or_else(|| "not run".to_owned(), |figure| format!("{} {unit}", two_digits(figure)).trim_end().to_owned())
}

fn questions_table(rows: &[&Row]) -> String {
    let cells = |row: &&Row| {
        let name = row.reason.as_ref().map_or_else(|| row.name.clone(), |reason| format!("{} ({reason})", row.name));
        let peer = row.beside.as_ref().map(|peer| format!("{peer}: {}", with_unit(row.peer, &row.unit)));
        let ratio = row.ratio.map(two_digits);
        vec![name, with_unit(row.ours, &row.unit), peer.unwrap_or_default(), ratio.unwrap_or_default()]
    };
    table(&["work", "Silhouette", "compared with", "ratio"], rows.iter().map(cells))
}

/// A table of rows that are named `CASE: MEASURE`, with our figure and the peer's.
fn comparison(rows: &[&Row], titles: &[&str]) -> String {
    let cells = |row: &&Row| {
        let (case, measure) = row.name.split_once(": ")?;
        let figures = [row.ours, row.peer].map(|figure| with_unit(figure, &row.unit));
        Some([case.to_owned(), measure.to_owned()].into_iter().chain(figures).collect())
    };
    table(titles, rows.iter().filter_map(cells))
}

/// Memory and bytes follow from the plan; seconds were measured.
fn capacities(rows: &[&Row]) -> Result<String> {
    let cells = |size: Size| {
        let plan = size.plan()?;
        let seconds = rows.iter().find(|row| row.name == capacity::name(size)).and_then(|row| row.ours);
        let lookup = plan.query_bytes() + plan.answer_bytes();
        let bytes =
            [plan.matrix_bytes() + plan.hint_bytes(), plan.hint_bytes() + lookup, lookup, plan.encoding_bytes()];
        let described =
            [grouped(size.pairs() as f64), format!("{} B", grouped(size.value_bytes.into())), with_unit(seconds, "s")];
        Ok(described.into_iter().chain(bytes.map(|bytes| with_unit(Some(bytes as f64 / 1e6), "MB"))).collect())
    };
    let titles = ["pairs", "value", "encoding time", "memory when Ready", "first query", "further query", "download"];
    Ok(table(&titles, capacity::SIZES.into_iter().map(cells).collect::<Result<Vec<_>>>()?.into_iter()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_replaced_and_nothing_else() {
        let page = "a\n<!-- generated: x -->\nold\n<!-- end: x -->\nb\n";
        let new = with_part(page, "x", "new\n").expect("there is a place");
        assert_eq!(new, "a\n<!-- generated: x -->\nnew\n<!-- end: x -->\nb\n");
        assert!(with_part(page, "y", "new\n").is_err());
    }
}
