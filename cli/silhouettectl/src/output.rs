//! Renders the output of commands in the requested format.
//!
//! Servers choose much of the text, so control characters are escaped here: in cells, fields, names and documents.

use std::{
    fmt::{Display, Write as _},
    iter::repeat_n,
    time::Duration,
};

use clap::Args;
use console::measure_text_width;
use indicatif::BinaryBytes;
use serde::Serialize;
use silhouette_text::{is_display_control, is_plain_ascii, printable_json};

use crate::failure::Failure;
pub(crate) use crate::text::{Text, age, printable};

/// An output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// A human-readable table
    Table,
    /// A table with more columns
    Wide,
    /// One JSON document; a watch prints one per change, each on one line
    Json,
    /// One YAML document; a watch prints one per change
    Yaml,
    /// Names only, such as `round/r1`
    Name,
}

/// A result that can be printed. Serialised, it is the document of the machine-readable formats.
pub(crate) trait View: Serialize {
    /// The human-readable table, as complete lines.
    fn table(&self, wide: bool) -> String;

    /// Names of the objects, such as `round/r1`; `None` if the result has no named objects.
    fn names(&self) -> Option<Vec<String>>;

    /// Whether it contains a user's JSON text, which only JSON's notation keeps as it was written.
    fn has_json_text(&self) -> bool {
        false
    }
}

impl Format {
    /// Whether the format is machine-readable.
    pub(crate) const fn is_document(self) -> bool {
        matches!(self, Self::Json | Self::Yaml)
    }

    /// Renders a view, including the final line end.
    pub(crate) fn render(self, view: &impl View) -> Result<String, Failure> {
        Ok(match self {
            Self::Table => view.table(false),
            Self::Wide => view.table(true),
            Self::Json => json(view)?,
            Self::Yaml if view.has_json_text() => json(view)?,
            Self::Yaml => yaml(view)?,
            Self::Name => {
                let names = view
                    .names()
                    .ok_or_else(|| Failure::Usage("--output name is not available for this command".to_owned()))?;
                names.iter().map(|name| printable(name) + "\n").collect()
            }
        })
    }

    /// Renders one of a series of views: one line of JSON or one document of YAML.
    pub(crate) fn render_one_of_many(self, view: &impl View) -> Result<String, Failure> {
        match self {
            Self::Json => Ok(printable_json(serde_json::to_string(view).map_err(not_serialised)?) + "\n"),
            Self::Yaml => Ok(format!("---\n{}", self.render(view)?)),
            Self::Table | Self::Wide | Self::Name => self.render(view),
        }
    }
}

/// A document as indented JSON, including the final line end.
pub(crate) fn json(document: &impl Serialize) -> Result<String, Failure> {
    Ok(printable_json(serde_json::to_string_pretty(document).map_err(not_serialised)?) + "\n")
}

/// A document as YAML. Unlike `serde_yaml`, this library quotes the strings that readers of YAML 1.1 would take for something else,
/// such as `NO` and `12:30:45`. It does not escape bidirectional controls, so a document that has one is written in JSON's notation,
/// which is valid YAML too.
pub(crate) fn yaml(document: &impl Serialize) -> Result<String, Failure> {
    let text = serde_saphyr::to_string(document).map_err(not_serialised)?;
    if text.contains(|character| character > ' ' && is_display_control(character)) { json(document) } else { Ok(text) }
}

fn not_serialised(error: impl Display) -> Failure {
    Failure::Document(error.to_string())
}

/// Shown in cells that have no value.
pub(crate) const NONE: &str = "<none>";
/// Blanks between columns.
const GAP: usize = 3;
/// A wider cell shifts the rest of its own row, instead of padding all others.
const MAX_ALIGNED_WIDTH: u32 = 128;

/// A duration as documents have it.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// A value, or `<none>`.
pub(crate) fn or_none(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).filter(|value| !value.is_empty()).unwrap_or_else(|| NONE.to_owned())
}

/// A number of bytes without the space before its unit, such as `1.50MiB`, so that scripts can split a row at spaces.
pub(crate) fn size_cell(bytes: u64) -> String {
    BinaryBytes(bytes).to_string().replace(' ', "")
}

/// A table under construction. Columns that only the wide format has come before the last column.
#[derive(Debug)]
pub(crate) struct Table {
    /// The text of all cells, one after the other.
    text: String,
    /// The length of each cell in bytes, and its width on a terminal.
    cells: Vec<(u32, u32)>,
    columns: usize,
    has_header: bool,
    widths: Vec<usize>,
}

impl Table {
    /// Creates a table with this header.
    pub(crate) fn new<T: Display>(
        header: impl IntoIterator<Item = T>,
        wide: impl IntoIterator<Item = T>,
        last: T,
    ) -> Self {
        let mut table =
            Self { text: String::new(), cells: Vec::new(), columns: 0, has_header: true, widths: Vec::new() };
        table.row(header, wide, last);
        table.columns = table.cells.len();
        table
    }

    /// Leaves out the header, for rows that continue a table printed before.
    #[must_use]
    pub(crate) fn without_header(mut self) -> Self {
        self.has_header = false;
        self
    }

    /// Sets minimum widths, starting with the first column.
    #[must_use]
    pub(crate) fn at_least(mut self, widths: &[usize]) -> Self {
        self.widths = widths.to_vec();
        self
    }

    /// Adds a row.
    pub(crate) fn row<T: Display>(
        &mut self,
        cells: impl IntoIterator<Item = T>,
        wide: impl IntoIterator<Item = T>,
        last: T,
    ) {
        for cell in cells.into_iter().chain(wide).chain([last]) {
            let start = self.text.len();
            // Writing to a string cannot fail.
            let _ = write!(self.text, "{cell}");
            let width = if is_plain_ascii(&self.text.as_bytes()[start..]) {
                self.text.len() - start
            } else {
                let escaped = printable(&self.text[start..]);
                self.text.replace_range(start.., &escaped);
                measure_text_width(&escaped)
            };
            self.cells.push(((self.text.len() - start) as u32, width as u32));
        }
    }

    /// The complete table, as complete lines.
    pub(crate) fn render(&self) -> String {
        let (header, cells) = self.cells.split_at(if self.has_header { 0 } else { self.columns });
        let mut widths = self.widths.clone();
        widths.resize(self.columns, 0);
        for row in cells.chunks(self.columns) {
            for (width, (_, needed)) in widths.iter_mut().zip(row).filter(|(_, cell)| cell.1 <= MAX_ALIGNED_WIDTH) {
                *width = (*needed as usize).max(*width);
            }
        }
        let mut rest = &self.text[header.iter().map(|(length, _)| *length as usize).sum()..];
        let mut table = String::with_capacity(rest.len() + GAP * cells.len());
        for row in cells.chunks(self.columns) {
            let (start, mut padding) = (table.len(), 0);
            for (width, (length, needed)) in widths.iter().zip(row) {
                let cell;
                (cell, rest) = rest.split_at(*length as usize);
                table.extend(repeat_n(' ', padding));
                table.push_str(cell);
                padding = width.saturating_sub(*needed as usize) + GAP;
            }
            table.truncate(start + table[start..].trim_end().len());
            table.push('\n');
        }
        table
    }
}

/// The column in which values begin.
const VALUE_COLUMN: usize = 20;

/// A list of fields under construction.
#[derive(Debug, Default)]
pub(crate) struct Fields(String);

impl Fields {
    /// Adds a field.
    pub(crate) fn add(&mut self, name: &str, value: &impl Display) {
        self.push(&format!("{name}:"), value);
    }

    /// Adds a field below a heading.
    pub(crate) fn add_below(&mut self, name: &str, value: &impl Display) {
        self.push(&format!("  {name}:"), value);
    }

    /// Adds a heading above a group of fields or a table.
    pub(crate) fn add_heading(&mut self, heading: &str) {
        self.0.push_str(heading);
        self.0.push_str(":\n");
    }

    /// Adds lines, indented.
    pub(crate) fn indent(&mut self, lines: &str) {
        for line in lines.lines() {
            self.0.push_str("  ");
            self.0.push_str(line);
            self.0.push('\n');
        }
    }

    /// The complete text.
    pub(crate) fn into_text(self) -> String {
        self.0
    }

    fn push(&mut self, name: &str, value: &impl Display) {
        // Writing to a string cannot fail.
        let _ = writeln!(self.0, "{name:VALUE_COLUMN$}{}", printable(&value.to_string()));
    }
}

/// A change of one object. Its document is the object after the change.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Change<D> {
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    happened: String,
    document: D,
}

impl<D> Change<D> {
    /// A change of the object with this name, such as `round/r1`. `happened` says what was done, such as `sealed`.
    pub(crate) fn new(name: impl Into<String>, happened: impl Into<String>, document: D) -> Self {
        Self { name: name.into(), happened: happened.into(), document }
    }
}

impl<D: Serialize> View for Change<D> {
    fn table(&self, _wide: bool) -> String {
        printable(&format!("{} {}", self.name, self.happened)) + "\n"
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(vec![self.name.clone()])
    }
}

impl<D: Serialize> View for &[Change<D>] {
    fn table(&self, wide: bool) -> String {
        self.iter().map(|change| change.table(wide)).collect()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.iter().map(|change| change.name.clone()).collect())
    }
}

/// The `--dry-run` flag of commands that change something.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct DryRun {
    /// Show what would be changed, after all checks that are possible, but change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Format, *};

    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Example {
        round_id: &'static str,
    }

    impl View for Example {
        fn table(&self, wide: bool) -> String {
            let mut table = Table::new(["NAME"], wide.then_some("UID"), "AGE");
            table.row([self.round_id], wide.then_some("7"), "5s");
            table.render()
        }

        fn names(&self) -> Option<Vec<String>> {
            Some(vec![format!("round/{}", self.round_id)])
        }
    }

    #[test]
    fn a_view_is_shown_in_every_format() {
        let view = Example { round_id: "r1" };
        let render = |format: Format| format.render(&view).expect("renders");
        assert_eq!(render(Format::Table), "NAME   AGE\nr1     5s\n");
        assert_eq!(render(Format::Wide), "NAME   UID   AGE\nr1     7     5s\n");
        assert_eq!(render(Format::Json), "{\n  \"roundId\": \"r1\"\n}\n");
        assert_eq!(render(Format::Yaml), "roundId: r1\n");
        assert_eq!(render(Format::Name), "round/r1\n");
    }

    #[test]
    fn json_documents_are_printed_one_per_line() {
        let line = Format::Json.render_one_of_many(&Example { round_id: "r1" }).expect("renders");
        assert_eq!(line, "{\"roundId\":\"r1\"}\n");
        let document = Format::Yaml.render_one_of_many(&Example { round_id: "r1" }).expect("renders");
        assert_eq!(document, "---\nroundId: r1\n");
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(["NAME", "PHASE"], None, "AGE");
        table.row(["levels/17", "Open"], None, "5s");
        table.row(["r2", or_none(None::<u8>).as_str()], None, "10d");
        let expected = "\
NAME        PHASE    AGE
levels/17   Open     5s
r2          <none>   10d
";
        assert_eq!(table.render(), expected);
    }

    #[test]
    fn one_long_cell_pads_no_other_row() {
        let (mut table, long) = (Table::new(["KEY"], None, "VALUE"), "k".repeat(1_000));
        table.row([long.as_str()], None, "1");
        table.row(["日本"], None, "2");
        assert_eq!(table.render(), format!("KEY    VALUE\n{long}   1\n日本   2\n"));
    }

    #[test]
    fn yaml_quotes_text_that_a_reader_would_take_for_another_type() {
        for round_id in ["NO", "on", "12:30:45", "2027-01-04", "1_000", "~"] {
            let document = Format::Yaml.render(&Example { round_id }).expect("renders");
            assert_eq!(document, format!("roundId: \"{round_id}\"\n"));
        }
    }

    #[test]
    fn rows_that_come_later_line_up() {
        let table = || Table::new(["NAME", "PHASE"], None, "AGE").at_least(&[6, 7]);
        assert_eq!(table().render(), "NAME     PHASE     AGE\n");
        let mut later = table().without_header();
        later.row(["r1", "Expired"], None, "5s");
        assert_eq!(later.render(), "r1       Expired   5s\n");
    }

    #[test]
    fn a_missing_value_is_shown_as_none() {
        assert_eq!(or_none(Some(3)), "3");
        assert_eq!(or_none(Some("")), "<none>");
        assert_eq!(or_none(None::<u8>), "<none>");
    }

    #[test]
    fn values_are_aligned() {
        let mut fields = Fields::default();
        fields.add("Name", &"r1");
        fields.add_heading("Retrieval");
        fields.add_below("Query", &3);
        fields.indent("A   B\n1   2\n");
        let expected = "\
Name:               r1
Retrieval:
  Query:            3
  A   B
  1   2
";
        assert_eq!(fields.into_text(), expected);
    }

    #[test]
    fn a_change_names_its_object() {
        let change = Change::new("round/r1", "sealed", json!({ "phase": "Sealed" }));
        let render = |format: Format| format.render(&change).expect("renders");
        assert_eq!(render(Format::Table), "round/r1 sealed\n");
        assert_eq!(render(Format::Name), "round/r1\n");
        assert_eq!(render(Format::Json), "{\n  \"phase\": \"Sealed\"\n}\n");
    }
}
