//! Writes the tables and the chart of `docs/reference/performance.md`, and the figures of `README.md`.
//!
//! They are written from `bench/figures.json`, which keeps the latest figure of each published row. So a report with only some
//! benchmarks updates their rows, and leaves the others.

mod tables;

use std::{fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    parts::{
        AGENT, CAPACITY, CORES, CROWDS, DEFAULT_LIMITS, DOMAINS, ETCD, GIGABYTE, LARGE_LIST, MIRRORS, PEERS, PLANNED,
        PUBLISHED, READERS, RECOVERY, SCAN, SIZING,
    },
    plot::{Bar, ratios},
    report::{Report, Row},
};

const FIGURES: &str = "bench/figures.json";
const PAGE: &str = "docs/reference/performance.md";
const CHART: &str = "docs/pictures/performance.svg";
const README: &str = "README.md";

/// The rows of the README: their part and name, and their wording there.
const HEADLINES: [(&str, &str, &str); 8] = [
    (
        DOMAINS,
        "a new client checks a URL against a million domains",
        "traffic of a new client's verified check of a URL against a million domains",
    ),
    (SIZING, "1,000,000,000 keys: first lookup", "traffic of a verified check against a billion password hashes"),
    (SIZING, "1,000,000 keys: lookups per second and core", "checks per second and core, against a million hashes"),
    (SIZING, "1,000,000,000 keys: lookups per second and core", "the same against a billion"),
    (
        PEERS,
        "a first lookup in a million pairs: traffic",
        "traffic of a new client's private lookup in a million pairs",
    ),
    (PEERS, "a lookup in a million pairs: the node's time", "the node's time for that lookup"),
    (PEERS, "a further lookup in 65,536 pairs: traffic", "traffic of a further lookup in 65,536 pairs"),
    (ETCD, "a round of 4 workers with 250 pairs each", "a round of 4 workers with 250 pairs each"),
];

/// Adds the report's figures to those of the repository in `root`, and writes its pages.
pub fn write(report: &Report, root: &Path) -> Result<()> {
    let mut figures = Report::open(root.join(FIGURES))?;
    for row in report.rows().iter().filter(|row| row.ours.is_some() && PUBLISHED.contains(&row.part.as_str())) {
        figures.add(row.clone())?;
    }
    let part = |part: &str| figures.rows().iter().filter(|row| row.part == part).collect::<Vec<_>>();

    let mut places = vec![
        (SIZING, tables::sizing(&part(SIZING), tables::MACHINES)),
        (CAPACITY, tables::capacities(&part(CAPACITY))?),
        (CORES, tables::cases(&part(CORES), &["graph", "measure", "Silhouette", "level algorithm"])),
    ];
    places.extend([PEERS, ETCD, AGENT].map(|name| (name, tables::beside_peers(&part(name)))));
    places.extend(
        [LARGE_LIST, DEFAULT_LIMITS, PLANNED, DOMAINS, GIGABYTE, SCAN, MIRRORS, CROWDS, READERS, RECOVERY]
            .map(|name| (name, tables::figures(&part(name)))),
    );
    for (name, table) in &mut places {
        *table = with_machines(table, &part(name));
    }
    // These do not depend on the machine, or only as the table of machines does.
    let by_size = [("traffic", tables::TRAFFIC), ("dollars", tables::DOLLARS), ("downloads", tables::DOWNLOADS)];
    places.extend(by_size.map(|(name, titles)| (name, tables::sizing(&part(SIZING), titles))));
    fill(&root.join(PAGE), &places)?;

    let headlines = HEADLINES.iter().filter_map(|(name, work, wording)| {
        Some(Row { name: (*wording).to_owned(), ..part(name).into_iter().find(|row| row.name == *work)?.clone() })
    });
    fill(&root.join(README), &[("figures", tables::headlines(&headlines.collect::<Vec<_>>()))])?;

    let bar = |row: &Row| Some(Bar { name: row.name.clone(), peer: row.beside.clone()?, ratio: row.ratio? });
    let bars: Vec<_> = [PEERS, ETCD].into_iter().flat_map(part).filter_map(bar).collect();
    fs::write(root.join(CHART), ratios(&bars)).with_context(|| format!("cannot write {CHART}"))
}

/// A table, and below it the machines that its rows were measured on.
fn with_machines(table: &str, rows: &[&Row]) -> String {
    let mut machines: Vec<_> = rows.iter().map(|row| row.machine.as_str()).collect();
    machines.sort_unstable();
    machines.dedup();
    if machines.is_empty() {
        return "Not measured yet.\n".to_owned();
    }
    format!("{table}\n*{}*\n", machines.join("; "))
}

/// Replaces the text at each of these named places of a page.
fn fill(path: &Path, places: &[(&str, String)]) -> Result<()> {
    let mut page = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    for (name, text) in places {
        page = with_text(&page, name, text).with_context(|| format!("cannot update {}", path.display()))?;
    }
    fs::write(path, page).with_context(|| format!("cannot write {}", path.display()))
}

/// The page with the text between the comments `generated: NAME` and `end: NAME` replaced.
fn with_text(page: &str, name: &str, text: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- generated: {name} -->\n"), format!("<!-- end: {name} -->"));
    let (before, rest) = page.split_once(&begin).with_context(|| format!("the page has no place for {name}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("the place for {name} has no end"))?;
    Ok(format!("{before}{begin}{text}{end}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_replaced_and_nothing_else() {
        let page = "a\n<!-- generated: x -->\nold\n<!-- end: x -->\nb\n";
        let new = with_text(page, "x", "new\n").expect("there is a place");
        assert_eq!(new, "a\n<!-- generated: x -->\nnew\n<!-- end: x -->\nb\n");
        assert!(with_text(page, "y", "new\n").is_err());
    }
}
