//! Rows of the report as tables in Markdown.

use anyhow::Result;

use crate::{
    capacity,
    report::{Row, grouped, two_digits},
    rounds::Size,
};

fn table(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let line = |cells: &[String]| format!("| {} |\n", cells.join(" | "));
    let rows: String = rows.map(|row| line(&row)).collect();
    format!("| {} |\n{}|\n{rows}", titles.join(" | "), "|---".repeat(titles.len()))
}

/// A figure with two digits, in a larger unit if that is easier to read; nothing if it was not measured.
fn with_unit(figure: Option<f64>, unit: &str) -> String {
    let Some(figure) = figure else { return String::new() };
    match unit {
        "KB" if figure >= 1e3 => with_unit(Some(figure / 1e3), "MB"),
        "MB" if figure >= 1e3 => with_unit(Some(figure / 1e3), "GB"),
        "MiB" if figure >= 1024.0 => with_unit(Some(figure / 1024.0), "GiB"),
        "s" if figure >= 120.0 => with_unit(Some(figure / 60.0), "min"),
        _ if figure == 0.0 => "0".to_owned(),
        _ => format!("{} {unit}", two_digits(figure)).trim_end().to_owned(),
    }
}

fn ours(row: &Row) -> String {
    with_unit(row.ours, &row.unit)
}

/// The peer's name and figure, which is bold if it beats ours.
fn peer(row: &Row) -> String {
    let emphasis = if row.peer < row.ours { "**" } else { "" };
    let named = |name| format!("{name}: {emphasis}{}{emphasis}", with_unit(row.peer, &row.unit));
    row.beside.as_ref().map(named).unwrap_or_default()
}

/// Our figures, with their ranges and remarks.
pub(super) fn figures(rows: &[&Row]) -> String {
    let cells = |row: &&Row| {
        let range = row.range.map(|[least, most]| format!("{} to {}", two_digits(least), two_digits(most)));
        let remark = range.or_else(|| row.reason.clone()).map(|remark| format!(" ({remark})"));
        vec![row.name.clone(), ours(row) + &remark.unwrap_or_default()]
    };
    table(&["work", "Silhouette"], rows.iter().map(cells))
}

pub(super) fn beside_peers(rows: &[&Row]) -> String {
    let cells = |row: &&Row| vec![row.name.clone(), ours(row), peer(row), with_unit(row.ratio, "")];
    table(&["work", "Silhouette", "compared with", "ratio"], rows.iter().map(cells))
}

pub(super) fn headlines(rows: &[Row]) -> String {
    table(&["", "Silhouette", "compared with"], rows.iter().map(|row| vec![row.name.clone(), ours(row), peer(row)]))
}

/// Rows that are named `CASE: MEASURE`, with our figure and the peer's.
pub(super) fn cases(rows: &[&Row], titles: &[&str]) -> String {
    let cells = |row: &&Row| {
        let (case, measure) = row.name.split_once(": ")?;
        Some(vec![case.to_owned(), measure.to_owned(), ours(row), with_unit(row.peer, &row.unit)])
    };
    table(titles, rows.iter().filter_map(cells))
}

/// The prices of a large cloud, in dollars.
const PER_CORE_HOUR: f64 = 0.04;
const PER_GIGABYTE_SENT: f64 = 0.09;
/// A filter with this many bytes per key has about as few false hits as fingerprints of five bytes.
const FILTER_BYTES_PER_KEY: f64 = 4.0;

// The titles of the tables by the size of a list. Most are measures of rows, and `sizing` computes the others.
pub(super) const TRAFFIC: &[&str] = &[
    "keys",
    "parts",
    "size of a part",
    "first lookup, sent",
    "first lookup, received",
    "further lookup, sent",
    "further lookup, received",
];
pub(super) const MACHINES: &[&str] = &[
    "keys",
    "lookups per second and core",
    "memory to serve",
    "node's peak memory",
    "node's disk",
    "time to publish",
    "publisher's peak memory",
    "publisher's disk",
];
pub(super) const DOLLARS: &[&str] = &["keys", "processors", "traffic of first lookups", "traffic of further lookups"];
pub(super) const DOWNLOADS: &[&str] =
    &["keys", "download", "download is cheaper from", "filter", "filter is cheaper from"];

/// A line for each size of a list, from rows that are named `N keys: MEASURE`.
pub(super) fn sizing(rows: &[&Row], titles: &[&str]) -> String {
    let size = |row: &&Row| row.name.split_once(" keys: ")?.0.replace(',', "").parse::<u64>().ok();
    let mut sizes: Vec<_> = rows.iter().filter_map(size).collect();
    sizes.sort_unstable();
    sizes.dedup();
    let cells = |keys: u64| {
        let (filter_kilobytes, keys) = (FILTER_BYTES_PER_KEY * keys as f64 / 1e3, grouped(keys as f64));
        let find = |measure: &str| rows.iter().find(|row| row.name == format!("{keys} keys: {measure}"));
        let figure = |measure: &str| find(measure)?.ours;
        let break_even = |kilobytes: f64| {
            let further = (kilobytes - figure("first lookup")?) / figure("further lookup")?;
            let lookups = further.max(0.0).ceil() + 1.0;
            Some(if lookups > 1.0 { format!("{} lookups", rounded_count(lookups)) } else { "1 lookup".to_owned() })
        };
        let dollars = |dollars: f64| format!("${}", two_digits(dollars));
        // A million times a kilobyte is a gigabyte.
        let traffic = |measure: &str| Some(dollars(figure(measure)? * PER_GIGABYTE_SENT));
        let cell = |title: &&str| match *title {
            "keys" => Some(keys.clone()),
            "parts" => figure("parts").map(rounded_count),
            "download is cheaper from" => break_even(figure("download")?),
            "filter" => Some(with_unit(Some(filter_kilobytes), "KB")),
            "filter is cheaper from" => break_even(filter_kilobytes),
            "processors" => Some(dollars(1e6 / figure("lookups per second and core")? / 3_600.0 * PER_CORE_HOUR)),
            "traffic of first lookups" => traffic("first lookup, received"),
            "traffic of further lookups" => traffic("further lookup, received"),
            measure => find(measure).map(|row| ours(row)),
        };
        titles.iter().map(cell).map(Option::unwrap_or_default).collect()
    };
    table(titles, sizes.into_iter().map(cells))
}

fn rounded_count(count: f64) -> String {
    if count < 10.0 { count.to_string() } else { two_digits(count) }
}

/// Memory and bytes follow from the plan; seconds were measured.
pub(super) fn capacities(rows: &[&Row]) -> Result<String> {
    let cells = |size: Size| {
        let plan = size.plan()?;
        let seconds = rows.iter().find(|row| row.name == capacity::name(size)).and_then(|row| row.ours);
        let lookup = plan.query_bytes() + plan.answer_bytes();
        let bytes =
            [plan.matrix_bytes() + plan.hint_bytes(), plan.hint_bytes() + lookup, lookup, plan.encoding_bytes()];
        let described =
            [grouped(size.pairs() as f64), format!("{} B", grouped(size.value_bytes.into())), with_unit(seconds, "s")];
        Ok(described.into_iter().chain(bytes.map(|bytes| with_unit(Some(bytes as f64 / 1e3), "KB"))).collect())
    };
    let titles = ["pairs", "value", "encoding time", "memory when Ready", "first query", "further query", "download"];
    Ok(table(&titles, capacity::SIZES.into_iter().map(cells).collect::<Result<Vec<_>>>()?.into_iter()))
}
