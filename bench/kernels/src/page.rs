//! The tables and the chart of `docs/performance.md`, written from the report.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    capacity,
    plot::{Bar, shares},
    report::{Report, Row},
};

/// Parts of the page that are tables of rows.
const PARTS: [&str; 7] = ["encoding", "retrieval", "rounds", "cores", "kernels", "timing", "load"];

/// Rows of the chart, and whether they are rates, of which more is better.
const CHARTED: [(&str, bool); 4] = [
    ("encode 2^20 x 8 B, one thread", false),
    ("answer a query of 2^16 x 8 B", false),
    ("bytes of a query and its answer in 2^16 x 8 B", false),
    ("publish 100000 x 8 B by 16 workers, to Ready, beside transactions", true),
];

/// The page, in the folder of the documentation.
const PAGE: &str = "performance.md";
/// Its chart.
const CHART: &str = "performance.svg";

/// Writes all parts that the report has rows for.
pub fn write(report: &Report, docs: &Path) -> Result<()> {
    let path = docs.join(PAGE);
    let mut page = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    for part in PARTS {
        let rows: Vec<&Row> = report.rows().iter().filter(|row| row.part == part).collect();
        if rows.is_empty() {
            continue;
        }
        page = with_part(&page, part, &table(&rows))?;
    }
    page = with_part(&page, capacity::PART, &capacities(report)?)?;
    let mut machines: Vec<_> = report.rows().iter().map(|row| format!("- {}\n", row.machine)).collect();
    machines.sort_unstable();
    machines.dedup();
    page = with_part(&page, "machines", &machines.concat())?;
    let chart = docs.join(CHART);
    fs::write(&chart, compared(report)).with_context(|| format!("cannot write {}", chart.display()))?;
    fs::write(&path, page).with_context(|| format!("cannot write {}", path.display()))
}

fn compared(report: &Report) -> String {
    let bar = |(name, is_rate): (&str, bool)| {
        let row = report.rows().iter().find(|row| row.name == name)?;
        let ratio = row.ratio?;
        let share = if is_rate { ratio.recip() } else { ratio };
        Some(Bar { name: name.to_owned(), peer: row.beside.clone()?, share })
    };
    let bars: Vec<Bar> = CHARTED.into_iter().filter_map(bar).collect();
    shares("Time or traffic, as a share of what a peer takes: shorter is better", &bars)
}

/// The page with the text between the comments `generated: NAME` and `end: NAME` replaced.
fn with_part(page: &str, name: &str, text: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- generated: {name} -->\n"), format!("<!-- end: {name} -->"));
    let (before, rest) = page.split_once(&begin).with_context(|| format!("the page has no place for {name}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("the place for {name} has no end"))?;
    Ok(format!("{before}{begin}{text}{end}{after}"))
}

fn table(rows: &[&Row]) -> String {
    let mut text = String::from("| work | Silhouette | peer | ratio |\n|---|---|---|---|\n");
    for row in rows {
        let number = |figure: Option<f64>| figure.map_or_else(String::new, grouped);
        let ours = row.ours.map_or_else(|| "not run".to_owned(), |ours| format!("{} {}", grouped(ours), row.unit));
        let peer = row.beside.as_ref().map_or_else(String::new, |peer| format!("{peer}: {}", number(row.peer)));
        writeln!(text, "| {} | {ours} | {peer} | {} |", row.name, number(row.ratio))
            .expect("writing to a string cannot fail");
    }
    text
}

/// Memory and bytes follow from the plan; seconds were measured.
fn capacities(report: &Report) -> Result<String> {
    let mut text = String::from(
        "| pairs x bytes of a value | seconds of encoding, matrix and hint | memory of the Ready round | first lookup | each further one | download |\n\
         |---|---|---|---|---|---|\n",
    );
    for size in capacity::SIZES {
        let plan = size.plan()?;
        let name = capacity::name(size);
        let seconds = report.rows().iter().find(|row| (row.part.as_str(), &row.name) == (capacity::PART, &name));
        let seconds = seconds.and_then(|row| row.ours).map_or_else(String::new, |seconds| seconds.to_string());
        let lookup = plan.query_bytes() + plan.answer_bytes();
        let [memory, first, further, download] =
            [plan.matrix_bytes() + plan.hint_bytes(), plan.hint_bytes() + lookup, lookup, plan.encoding_bytes()]
                .map(megabytes);
        writeln!(text, "| {size} | {seconds} | {memory} | {first} | {further} | {download} |")
            .expect("writing to a string cannot fail");
    }
    Ok(text)
}

fn megabytes(bytes: u64) -> String {
    let megabytes = bytes as f64 / 1e6;
    if megabytes < 10.0 { format!("{megabytes:.3} MB") } else { format!("{megabytes:.0} MB") }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_thousands() {
        let numbers = [0.25, 999.0, 1_000.0, 1_234_567.5];
        assert_eq!(numbers.map(grouped), ["0.25", "999", "1,000", "1,234,567.5"]);
    }

    #[test]
    fn a_part_is_replaced_and_nothing_else() {
        let page = "a\n<!-- generated: x -->\nold\n<!-- end: x -->\nb\n";
        let new = with_part(page, "x", "new\n").expect("there is a place");
        assert_eq!(new, "a\n<!-- generated: x -->\nnew\n<!-- end: x -->\nb\n");
        assert!(with_part(page, "y", "new\n").is_err());
    }
}
