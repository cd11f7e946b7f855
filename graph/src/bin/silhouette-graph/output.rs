//! Writes results: as a human-readable table, and as TSV, CSV or JSON Lines for programs.

use std::{
    ffi::OsString,
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use anyhow::{Context as _, Result, ensure};
use comfy_table::{CellAlignment, ContentArrangement, presets};
use serde_json::{Map, Value};

/// The first line of files that are not private.
const NOT_PRIVATE: &str =
    "not private: computed from exact lists of neighbours; this file can reveal edges to its readers";
/// Only the owner of the edges may read such files.
const OWNER_ONLY: u32 = 0o600;
const EVERYBODY: u32 = 0o666;
/// Blanks between the columns of a table.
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

/// Who may know a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    /// It follows from what was published.
    Everybody,
    /// It shows edges of the worker that computed it.
    Owner,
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

    /// Vertices, and a number for each.
    pub(crate) fn of_vertices<T: Into<Value>>(
        columns: &'static [&'static str],
        vertices: &[u64],
        values: impl IntoIterator<Item = T>,
    ) -> Self {
        let row = |(&vertex, value): (&u64, T)| vec![vertex.into(), value.into()];
        Self { columns, rows: vertices.iter().zip(values).map(row).collect() }
    }

    /// Prints the rows. A reader that has gone, such as `head`, is not a failure.
    pub(crate) fn print(&self, format: Format) -> Result<()> {
        let mut stdout = io::stdout().lock();
        match stdout.write_all(&self.render(format)?).and_then(|()| stdout.flush()) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error).context("cannot write the output"),
            _ => Ok(()),
        }
    }

    /// Writes the rows to a file, completely or not at all, in the format of its extension or else as TSV.
    /// What is not private can be read by its owner only, and says so in its first line.
    pub(crate) fn write(&self, path: &Path, audience: Audience) -> Result<()> {
        let failed = || format!("cannot write {}", path.display());
        // A terminal, a pipe or a log behind /dev/stdout could show private results to others.
        let is_file = !path.starts_with("/dev")
            && !path.starts_with("/proc")
            && fs::metadata(path).map_or(true, |existing| existing.is_file());
        let path = &fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        ensure!(is_file, "{}: it is not a file", failed());
        let format = match path.extension().and_then(|extension| extension.to_str()) {
            Some("csv") => Format::Csv,
            Some("jsonl" | "ndjson") => Format::Jsonl,
            _ => Format::Tsv,
        };
        let (mode, first) = match (audience, format) {
            (Audience::Everybody, _) => (EVERYBODY, String::new()),
            (Audience::Owner, Format::Jsonl) => (OWNER_ONLY, format!("{{\"warning\":\"{NOT_PRIVATE}\"}}\n")),
            (Audience::Owner, _) => (OWNER_ONLY, format!("# {NOT_PRIVATE}\n")),
        };
        let mut new = OsString::from(path);
        new.push(".new");
        // The mode applies only if the file is new.
        let _ = fs::remove_file(&new);
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&new).with_context(failed)?;
        let content = [first.into_bytes(), self.render(format)?].concat();
        file.write_all(&content).and_then(|()| fs::rename(&new, path)).with_context(failed)
    }

    fn render(&self, format: Format) -> Result<Vec<u8>> {
        match format {
            Format::Table => Ok(self.table().into_bytes()),
            Format::Tsv => self.separated(b'\t'),
            Format::Csv => self.separated(b','),
            Format::Jsonl => {
                let mut lines = Vec::new();
                for row in &self.rows {
                    let names = self.columns.iter().map(|name| name.to_lowercase().replace(' ', "_"));
                    serde_json::to_writer(&mut lines, &names.zip(row.iter().cloned()).collect::<Map<_, _>>())?;
                    lines.push(b'\n');
                }
                Ok(lines)
            }
        }
    }

    fn separated(&self, separator: u8) -> Result<Vec<u8>> {
        let mut writer = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
        writer.write_record(self.columns.iter().map(|name| name.to_lowercase().replace(' ', "_")))?;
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
        table.add_rows(self.rows.iter().map(|row| row.iter().map(text)));
        for (index, column) in table.column_iter_mut().enumerate() {
            column.set_padding((0, GAP));
            if self.rows.iter().all(|row| row.get(index).is_some_and(Value::is_number)) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
    }
}

/// A figure, rounded for people to read.
pub(crate) fn figure(value: f64) -> Value {
    let places = if value.abs() < 10.0 { 1_000.0 } else { 10.0 };
    let rounded = (value * places).round() / places;
    if rounded.fract() == 0.0 { (rounded as i64).into() } else { rounded.into() }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use serde_json::json;

    use super::*;

    fn rows() -> Rows {
        Rows::of_vertices(&["vertex", "core number"], &[7, 17], [1_u64, 12])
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
    fn results_that_reveal_edges_get_a_warning_and_only_their_owner_can_read_them() {
        let folder = tempfile::tempdir().expect("a folder");
        for name in ["cores.tsv", "cores.csv", "cores.jsonl"] {
            let path = folder.path().join(name);
            fs::write(&path, "what everybody could read").expect("a file");
            rows().write(&path, Audience::Owner).expect("is written");
            assert_eq!(fs::metadata(&path).expect("a file").permissions().mode() & 0o777, OWNER_ONLY);
            let text = fs::read_to_string(&path).expect("text");
            assert!(text.lines().next().is_some_and(|first| first.contains("not private")), "{text}");
            rows().write(&path, Audience::Everybody).expect("is written");
            assert!(!fs::read_to_string(&path).expect("text").contains("not private"));
        }
    }

    #[test]
    fn only_files_are_written() {
        let refused = rows().write(Path::new("/dev/stdout"), Audience::Owner).expect_err("it is not a file");
        assert!(refused.to_string().contains("not a file"), "{refused}");
    }

    #[test]
    fn figures_have_few_decimal_places() {
        assert_eq!([1.234_56, 88_123.456, 34.0].map(figure), [json!(1.235), json!(88_123.5), json!(34)]);
    }
}
