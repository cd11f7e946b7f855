//! Writes results: as a human-readable table, and as TSV, CSV or JSON Lines for programs.

use std::io::{self, Write as _};

use anyhow::{Context as _, Result, ensure};
use comfy_table::{CellAlignment, ContentArrangement, presets};
use serde_json::{Map, Value, json};
use silhouette_graph::Vertices;
use silhouette_text::printable;

use crate::{
    destination::{Audience, Destination},
    results::{NOT_PRIVATE, key},
};

/// Spaces between the columns of a table.
const GAP: u16 = 3;

/// An output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// Aligned, human-readable columns
    Table,
    /// Columns separated by tabs
    Tsv,
    /// Columns separated by commas
    Csv,
    /// One JSON object per line
    Jsonl,
}

impl Format {
    /// The format of a file's extension, or else TSV.
    pub(crate) fn of(destination: &Destination) -> Self {
        match &*destination.extension() {
            "csv" => Self::Csv,
            "jsonl" | "ndjson" => Self::Jsonl,
            _ => Self::Tsv,
        }
    }
}

/// Rows of equal columns.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Rows {
    columns: &'static [&'static str],
    rows: Vec<Vec<Value>>,
}

impl Rows {
    pub(crate) const fn new(columns: &'static [&'static str]) -> Self {
        Self { columns, rows: Vec::new() }
    }

    pub(crate) fn push(&mut self, row: impl IntoIterator<Item = Value>) {
        self.rows.push(row.into_iter().collect());
    }

    /// The names of vertices, each followed by its values.
    pub(crate) fn of_vertices<const N: usize>(
        columns: &'static [&'static str],
        (all, vertices): (&Vertices, &[u64]),
        values: impl Fn(usize) -> [Value; N],
    ) -> Self {
        let row =
            |(index, &vertex): (usize, &u64)| [json!(all.name(vertex))].into_iter().chain(values(index)).collect();
        Self { columns, rows: vertices.iter().enumerate().map(row).collect() }
    }

    pub(crate) fn print(&self, format: Format) -> Result<()> {
        print(&self.render(format)?)
    }

    /// Prints the rows as a table below another.
    pub(crate) fn print_below(&self) -> Result<()> {
        print(format!("\n{}", self.table()).as_bytes())
    }

    /// Writes the rows to a file.
    pub(crate) fn write(&self, destination: &Destination, audience: Audience) -> Result<()> {
        let format = Format::of(destination);
        let comment = if (audience, format) == (Audience::Owner, Format::Tsv) {
            format!("# {NOT_PRIVATE}\n")
        } else {
            String::new()
        };
        destination.write(&[comment.as_bytes(), &self.render(format)?].concat(), audience)
    }

    fn render(&self, format: Format) -> Result<Vec<u8>> {
        match format {
            Format::Table => Ok(self.table().into_bytes()),
            Format::Tsv => self.separated(b'\t'),
            Format::Csv => self.separated(b','),
            Format::Jsonl => {
                let mut lines = Vec::new();
                for row in &self.rows {
                    let names = self.columns.iter().copied().map(key);
                    serde_json::to_writer(&mut lines, &names.zip(row.iter().cloned()).collect::<Map<_, _>>())?;
                    lines.push(b'\n');
                }
                Ok(lines)
            }
        }
    }

    fn separated(&self, separator: u8) -> Result<Vec<u8>> {
        self.rows.iter().flatten().filter_map(Value::as_str).try_for_each(check_cell)?;
        let mut writer = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
        writer.write_record(self.columns.iter().copied().map(key))?;
        for row in &self.rows {
            writer.write_record(row.iter().map(text))?;
        }
        writer.into_inner().context("cannot format the rows")
    }

    fn table(&self) -> String {
        let mut table = comfy_table::Table::new();
        // Output to a pipe must not depend on the width of a terminal.
        table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
        table.set_header(self.columns.iter().map(|name| name.to_uppercase()));
        // Other parties have chosen the names.
        table.add_rows(self.rows.iter().map(|row| row.iter().map(|value| printable(&text(value)))));
        for (index, column) in table.column_iter_mut().enumerate() {
            column.set_padding((0, GAP));
            if self.rows.iter().all(|row| row.get(index).is_none_or(|value| !value.is_string())) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
    }
}

/// Refuses text that a spreadsheet would evaluate. An apostrophe before it would silently break joins on that name.
pub(crate) fn check_cell(text: &str) -> Result<()> {
    let is_negative_number = text.starts_with('-') && text.parse::<i64>().is_ok();
    ensure!(
        is_negative_number || !text.trim_start().starts_with(['=', '+', '-', '@']),
        "a spreadsheet would take the name {text:?} for a formula, so it is not written as CSV or TSV; use .jsonl instead"
    );
    Ok(())
}

/// A reader that has gone, such as `head`, is not a failure.
fn print(content: &[u8]) -> Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(content).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error).context("cannot write the output"),
        _ => Ok(()),
    }
}

/// A figure, rounded for people to read.
pub(crate) fn figure(value: f64) -> Value {
    let places = match value.abs() {
        ..0.01 => 100_000.0,
        ..10.0 => 1_000.0,
        _ => 10.0,
    };
    let rounded = (value * places).round() / places;
    if rounded.fract() == 0.0 { (rounded as i64).into() } else { rounded.into() }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows() -> Rows {
        let vertices = (&Vertices::of_numbers([7, 17]), &[7, 17][..]);
        Rows::of_vertices(&["vertex", "core number"], vertices, |index| [[1, 12][index].into()])
    }

    #[test]
    fn rows_are_rendered_in_every_format() {
        let render = |format| String::from_utf8(rows().render(format).expect("renders")).expect("text");
        assert_eq!(render(Format::Table), "VERTEX   CORE NUMBER\n     7             1\n    17            12\n");
        assert_eq!(render(Format::Tsv), "vertex\tcore_number\n7\t1\n17\t12\n");
        assert_eq!(render(Format::Csv), "vertex,core_number\n7,1\n17,12\n");
        let lines: Vec<Value> =
            render(Format::Jsonl).lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        assert_eq!(lines, [json!({ "vertex": 7, "core_number": 1 }), json!({ "vertex": 17, "core_number": 12 })]);
    }

    #[test]
    fn figures_have_few_decimal_places() {
        assert_eq!([1.234_56, 88_123.456, 34.0].map(figure), [json!(1.235), json!(88_123.5), json!(34)]);
    }
}
