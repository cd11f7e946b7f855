//! Writes the tables and the chart of the manual's pages on performance, and the figures of `README.md`.
//!
//! They are written from `bench/figures.json`, which keeps the latest figure of each row that is published or has a target. So a
//! report with only some benchmarks updates their rows, and leaves the others.

mod labels;
mod tables;

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    parts::{
        AGENT, BROWSER, BUSY_CLUSTER, CAPACITY, CHECKS, CORES, CROWDS, DEFAULT_LIMITS, DOMAINS, ETCD, GIGABYTE,
        LARGE_LIST, MIRRORS, PEERS, PLANNED, PUBLISHED, READERS, RECOVERY, SCAN, SIZING,
    },
    plot::{Bar, ratios},
    report::{Report, Row},
};

const FIGURES: &str = "bench/figures.json";
const SIZING_PAGE: &str = "docs/operating/capacity.md";
const COMPARISONS_PAGE: &str = "docs/reference/comparisons.md";
const METHOD_PAGE: &str = "bench/README.md";
const CHART: &str = "docs/pictures/performance.svg";
const README: &str = "README.md";

/// The rows of the README: their part and name, and their wording there.
const HEADLINES: [(&str, &str, &str); 10] = [
    (CAPACITY, "prepare 2^20 x 8 B", "encoding a round of a million pairs"),
    (PEERS, "a lookup in a million pairs: the node's time", "a private lookup in a million pairs: the node's time"),
    (PEERS, "a first lookup in a million pairs: traffic", "a first private lookup in a million pairs: traffic"),
    (PEERS, "a first lookup in 65,536 pairs: traffic", "a first private lookup in 65,536 pairs: traffic"),
    (PEERS, "a further lookup in 65,536 pairs: traffic", "each further one: traffic"),
    (BUSY_CLUSTER, "default rounds: throughput", "peak throughput, with 32 rounds of ten workers who publish and read"),
    (ETCD, "a round of 4 workers with 250 pairs each", "a lone round of 4 workers with 250 pairs each"),
    (ETCD, "the leader is killed, until the next publication is durable", "failover after the leader is killed"),
    (
        DOMAINS,
        "a new client checks a URL against a million domains",
        "a first check against a million domains: traffic",
    ),
    (SIZING, "1,000,000,000 keys: first lookup", "a first check against a billion hashes: traffic"),
];

/// Adds the report's figures to those of the repository in `root`, and writes its pages.
pub fn write(report: &Report, root: &Path) -> Result<()> {
    let mut figures = Report::open(root.join(FIGURES))?;
    let is_kept = |row: &&Row| row.ours.is_some() && (row.target.is_some() || PUBLISHED.contains(&row.part.as_str()));
    for row in report.rows().iter().filter(is_kept) {
        figures.add(row.clone())?;
    }
    let part = |part: &str| figures.rows().iter().filter(|row| row.part == part).collect::<Vec<_>>();
    let alone = |name| (name, tables::figures(&part(name)));
    let beside_peers = |name| (name, tables::beside_peers(&part(name)));
    let by_size = |name, titles| (name, tables::sizing(&part(SIZING), titles));

    let mut sizing = vec![
        by_size("traffic", tables::TRAFFIC),
        by_size(SIZING, tables::MACHINES),
        by_size("dollars", tables::DOLLARS),
        (CAPACITY, tables::capacities(&part(CAPACITY))?),
    ];
    sizing.extend([CHECKS, BROWSER, DOMAINS, MIRRORS].map(alone));
    sizing.extend([DEFAULT_LIMITS, PLANNED].map(|name| (name, tables::lists(&part(name)))));
    fill(&root.join(SIZING_PAGE), &sizing)?;

    let cores = (CORES, tables::cases(&part(CORES), &["graph", "measure", "Silhouette", "level algorithm"]));
    let mut comparisons = vec![by_size("downloads", tables::DOWNLOADS), alone(GIGABYTE), cores];
    comparisons.extend([PEERS, ETCD, BUSY_CLUSTER].map(beside_peers));
    fill(&root.join(COMPARISONS_PAGE), &comparisons)?;

    let mut large_lists = part(LARGE_LIST);
    large_lists.extend(part(DEFAULT_LIMITS).into_iter().filter(|row| row.target.is_some()));
    let mut method = vec![
        ("missed-targets", tables::missed_targets(figures.rows())),
        ("machines", list_machines(figures.rows())),
        (LARGE_LIST, tables::figures(&large_lists)),
        beside_peers(AGENT),
    ];
    method.extend([SCAN, CROWDS, READERS, RECOVERY].map(alone));
    fill(&root.join(METHOD_PAGE), &method)?;

    let headlines = HEADLINES.iter().filter_map(|(name, work, wording)| {
        let row = part(name).into_iter().find(|row| row.name == *work)?;
        // The README compares with other products, and not with the last release.
        let beside = row.beside.clone().filter(|_| [PEERS, ETCD, BUSY_CLUSTER].contains(name));
        Some(Row { name: (*wording).to_owned(), beside, ..row.clone() })
    });
    fill(&root.join(README), &[("figures", tables::headlines(&headlines.collect::<Vec<_>>()))])?;

    let bar = |row: &Row| Some(Bar { name: labels::shorten(&row.name), peer: row.beside.clone()?, ratio: row.ratio? });
    let bars: Vec<_> = [PEERS, ETCD].into_iter().flat_map(part).filter_map(bar).collect();
    fs::write(root.join(CHART), ratios(&bars)).with_context(|| format!("cannot write {CHART}"))
}

/// The machines that the rows were measured on, without their versions of Linux.
fn list_machines(rows: &[Row]) -> String {
    let machines = rows.iter().filter_map(|row| row.machine.split(", Linux").next());
    let lines: BTreeSet<_> = machines.map(|machine| format!("- {machine}\n")).collect();
    lines.into_iter().collect()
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
