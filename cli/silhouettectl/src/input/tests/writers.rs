//! Arbitrary tables, saved as common programs save them.

use std::fmt;

use proptest::{collection::vec, prelude::*, sample::select};

/// Cells that look like syntax to some reader. `%` stands for the numbers of the column and the row, which makes each cell unique.
const AWKWARD_CELLS: [&str; 24] = [
    "Alder, Ann %",
    "a,%",
    "a;%",
    "a|%",
    "a\t%",
    "a b %",
    "12\" pizza %",
    "\"so %\"",
    "\"A friend\" of %",
    "%\"",
    "a\",\"%",
    "two\nlines %",
    "two\r\nlines, %",
    "\u{feff}a%",
    "a%\u{feff}",
    "#a%",
    "# a %",
    ";a%",
    " a%",
    "a% ",
    "=%+1",
    "'a%'",
    "back\\slash%",
    "Zo\u{eb} \u{4e00}%",
];
/// Columns whose cells all have one form.
const ORDINARY_COLUMNS: [&str; 6] = ["word%", "Ann Alder%", "ann%@a.example", "1%", "1%.5", "2027-01-%"];
/// The same, but each cell has a separator.
const PUNCTUATED_COLUMNS: [&str; 3] = ["Alder%, Ann", "1%,5", "red;green%"];

/// A program that writes tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Writer {
    /// `csv.writer`, which quotes only what it must.
    Python,
    /// `to_csv`, which does the same, and may number the rows.
    Pandas { has_index: bool },
    /// It also quotes every comma, and writes a byte-order mark.
    Excel { is_utf16: bool },
    /// `write.csv` quotes all text, and doubles quotes.
    RCsv { has_row_names: bool },
    /// `write.table` puts a backslash before quotes, and gives its row names no column name.
    RTable { has_row_names: bool },
}

/// A table, and how it was saved.
#[derive(Clone)]
pub(super) struct SavedTable {
    pub(super) header: Option<Vec<String>>,
    pub(super) rows: Vec<Vec<String>>,
    /// Whether no cell has a separator or looks like other syntax.
    pub(super) is_ordinary: bool,
    pub(super) writer: Writer,
    pub(super) separator: char,
    pub(super) file_name: &'static str,
}

impl fmt::Debug for SavedTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {:?}: {:?}", self.file_name, self.writer, self.text())
    }
}

fn writer() -> impl Strategy<Value = Writer> {
    (0..5, any::<bool>()).prop_map(|(program, option)| match program {
        0 => Writer::Python,
        1 => Writer::Pandas { has_index: option },
        2 => Writer::Excel { is_utf16: option },
        3 => Writer::RCsv { has_row_names: option },
        _ => Writer::RTable { has_row_names: option },
    })
}

/// Tables of one to four columns. Less than half of the rows have awkward cells, since otherwise two tables can give the same file.
pub(super) fn saved_table() -> impl Strategy<Value = SavedTable> {
    let form = prop_oneof![9 => select(&ORDINARY_COLUMNS), 1 => select(&PUNCTUATED_COLUMNS)];
    let awkward = vec((any::<prop::sample::Index>(), 0..4_usize, select(&AWKWARD_CELLS)), 0..4);
    let names =
        select(vec![None, Some(["name", "count", "city", "note"]), Some(["Spieler", "Punkte 2027", "Ort, Land", "x"])]);
    let file = (writer(), select(vec![',', ';', '\t', '|', ' ']), select(vec!["table.csv", "table.txt"]));
    (vec(form, 1..5), 7..10_usize, awkward, names, file).prop_map(
        |(mut forms, height, awkward, names, (writer, mut separator, file_name))| {
            // Nothing shows that a mark in every line is not the separator, if the only other one is a space, or none.
            if forms.len() == 1 || separator == ' ' {
                forms.iter_mut().filter(|form| PUNCTUATED_COLUMNS.contains(form)).for_each(|form| *form = "word%");
            }
            // Nor does anything show that a space comes before the only column name, and not within its column.
            if forms.len() == 1 && separator == ' ' && writer.has_index() {
                separator = ',';
            }
            let is_ordinary = awkward.is_empty() && forms.iter().all(|form| ORDINARY_COLUMNS.contains(form));
            let mut cells = vec![forms.clone(); height];
            // Between blanks, a tab is a blank too.
            for (row, column, cell) in awkward.into_iter().filter(|(.., cell)| separator != ' ' || !cell.contains('\t'))
            {
                // A first row that differs from the others in several columns is a header row.
                if row.index(height) > 0 || cells[0] == forms {
                    cells[row.index(height)][column % forms.len()] = cell;
                }
            }
            let number = |(row, cells): (usize, Vec<&str>)| {
                cells
                    .iter()
                    .enumerate()
                    .map(|(column, cell)| cell.replace('%', &format!("{column}{row}")))
                    .collect::<Vec<_>>()
            };
            // Only a header row shows that the first column is not a part of the table.
            let names = names.or(writer.has_index().then_some(["name", "count", "city", "note"]));
            let header = names.map(|names| names[..forms.len()].iter().map(ToString::to_string).collect());
            SavedTable {
                header,
                rows: cells.into_iter().enumerate().map(number).collect(),
                is_ordinary,
                writer,
                separator,
                file_name,
            }
        },
    )
}

impl Writer {
    pub(super) const fn has_index(self) -> bool {
        matches!(
            self,
            Self::Pandas { has_index: true }
                | Self::RCsv { has_row_names: true }
                | Self::RTable { has_row_names: true }
        )
    }

    fn field(self, cell: &str, is_numeric_column: bool, separator: char) -> String {
        let needs_quotes = match self {
            Self::RCsv { .. } | Self::RTable { .. } => !is_numeric_column,
            Self::Excel { .. } => cell.contains([separator, ',', '"', '\r', '\n']),
            Self::Python | Self::Pandas { .. } => cell.contains([separator, '"', '\r', '\n']),
        };
        let quote = if matches!(self, Self::RTable { .. }) { "\\\"" } else { "\"\"" };
        if needs_quotes { format!("\"{}\"", cell.replace('"', quote)) } else { cell.to_owned() }
    }

    /// What stands before the header row, or before the row of this number.
    fn index(self, row: Option<usize>) -> Option<String> {
        match (self, row) {
            _ if !self.has_index() => None,
            (Self::Pandas { .. }, row) => Some(row.map_or_default(|row| row.to_string())),
            (_, Some(row)) => Some(format!("\"{}\"", row + 1)),
            (Self::RCsv { .. }, None) => Some("\"\"".to_owned()),
            (_, None) => None,
        }
    }
}

impl SavedTable {
    pub(super) fn width(&self) -> usize {
        self.rows[0].len()
    }

    pub(super) fn column(&self, index: usize) -> Vec<&str> {
        self.rows.iter().map(|row| row[index].as_str()).collect()
    }

    pub(super) fn text(&self) -> String {
        let line_end = if matches!(self.writer, Writer::Python | Writer::Excel { .. }) { "\r\n" } else { "\n" };
        let line = |(number, cells): (Option<usize>, &Vec<String>)| {
            let is_numeric =
                |column| number.is_some() && self.column(column).iter().all(|cell| cell.parse::<f64>().is_ok());
            let fields = cells
                .iter()
                .enumerate()
                .map(|(column, cell)| self.writer.field(cell, is_numeric(column), self.separator));
            self.writer.index(number).into_iter().chain(fields).collect::<Vec<_>>().join(&self.separator.to_string())
                + line_end
        };
        let rows = self.rows.iter().enumerate().map(|(number, cells)| (Some(number), cells));
        self.header.iter().map(|names| (None, names)).chain(rows).map(line).collect()
    }

    pub(super) fn content(&self) -> Vec<u8> {
        let marked = format!("\u{feff}{}", self.text());
        match self.writer {
            Writer::Excel { is_utf16: true } => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Writer::Excel { is_utf16: false } => marked.into_bytes(),
            _ => self.text().into_bytes(),
        }
    }
}
