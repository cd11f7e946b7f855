//! Finds keys and values in the columns of a table, or keys alone in their lines.
//!
//! `silhouette_table` decides what the rows are. Without `--column`, a row has a key and a value; below a header row, these are the
//! fields in the columns with those names.

use silhouette_table::{
    Content, Keys, Layout, Likelihood, Problem as TableProblem, Row, RowKind, Sample, Separator, Table, is_comment,
    is_number,
};

use super::{
    items::{Read, Values},
    problem::{LocatedProblem, Place, Problem, Warning},
};
use crate::value_type::{Notation as _, ValueType};

const KEY: &str = "key";
const VALUE: &str = "value";
/// The form of lines that have a word, spaces and a number.
pub(super) const SEPARATED_BY_SPACES: &str = "separated by spaces";

/// What a round expects of a table.
struct Expectation<'a> {
    layout: Layout<'a>,
    kind: ValueType,
    values: Values,
}

impl Content for Expectation<'_> {
    fn keys(&self) -> Keys {
        Keys::Text
    }

    fn ignores_quotes_in_values(&self) -> bool {
        self.kind == ValueType::Json || self.values == Values::Ignored
    }

    fn has_default_columns(&self, sample: &Sample<'_>, row: &Row<'_>) -> bool {
        // Keys to look up may have `key` as their only name. Beside a count, that is a word like any other.
        let names_keys = || {
            let is_first = sample.first_row().is_some_and(|first| first.line == row.line);
            is_first
                && self.layout.is_csv()
                && row.position(KEY).is_some()
                && !row.fields.iter().any(|it| is_number(it))
        };
        self.layout.columns.is_none()
            && (column(row, KEY).is_some() && column(row, VALUE).is_some()
                || self.values == Values::Ignored && names_keys())
    }
}

/// Where the keys and values of a table are. Columns are numbered from 0.
struct Selection {
    key: usize,
    value: Option<usize>,
    /// The number of fields in each row; `None` if anything may follow the key.
    width: Option<usize>,
}

/// Reads the pairs or the keys of a table whose values have this type.
pub(super) fn read(text: &str, layout: Layout<'_>, kind: ValueType, values: Values) -> Result<Read, LocatedProblem> {
    let table = Table::new(text, layout, &Expectation { layout, kind, values });
    let selection = match layout.columns {
        Some(columns) => {
            let (key, value) = table.select(columns)?;
            let width = column_names(&table).map_or(table.width, |header| header.fields.len());
            Selection { key, value: value.filter(|_| values != Values::Ignored), width: Some(width) }
        }
        None => Selection::by_default(&table, layout, values)?,
    };
    let mut read = selection.read(&table, layout, kind, values)?;
    if layout.columns.is_none() {
        refuse_captions_and_row_numbers(&table, &selection, &read)?;
    }
    if layout.columns.is_none() && layout.format.is_none() && !layout.is_csv() {
        read.form = form(table.separator);
    }
    if values != Values::Ignored {
        read.suspect_header(table.suspected_header(), kind);
    }
    Ok(read)
}

/// Looks for a header row in pairs that are taken byte for byte.
pub(super) fn suspected_header(content: &[u8], layout: Layout<'_>) -> Option<(usize, Likelihood)> {
    let beginning = String::from_utf8_lossy(&content[..content.len().min(silhouette_text::MAX_LINE_BYTES)]);
    Table::new(&beginning, layout, &Keys::Text).suspected_header()
}

impl Selection {
    /// The columns with the usual names, or else the first two.
    fn by_default(table: &Table<'_>, layout: Layout<'_>, values: Values) -> Result<Self, LocatedProblem> {
        let has_one_column = table.body().all(|row| row.has_width(1));
        let has_values = match values {
            Values::Required => layout.format != Some(silhouette_table::Format::Lines),
            Values::Optional => !has_one_column || table.width > 1 && table.evenness() == table.first_rows.len(),
            Values::Ignored => false,
        };
        let (header, has_tabs) = (column_names(table), table.separator.character() == '\t');
        let (key, value) = match header {
            Some(header) => Self::named_in(header, has_values, has_tabs)?,
            None => (0, 1),
        };
        // A key may be `Surname, Given`, so such lines are not split unless the file is known to be a table.
        let is_table = has_tabs || layout.is_csv() || header.is_some() && !table.separator.is_blank();
        if !has_values && !has_one_column && !is_table {
            table.check_lines()?;
        }
        table.check(key)?;
        let width = match header {
            _ if values == Values::Ignored && has_tabs && key == 0 => None,
            Some(header) => Some(header.fields.len()),
            None if has_values || values == Values::Ignored && !has_one_column => Some(2),
            None => Some(1),
        };
        Ok(Self { key, value: has_values.then_some(value), width })
    }

    fn named_in(header: &Row<'_>, has_values: bool, has_tabs: bool) -> Result<(usize, usize), LocatedProblem> {
        let problem = match (column(header, KEY), column(header, VALUE)) {
            (Some(key), Some(value)) => return Ok((key, value)),
            // `name,key` may be turned around, or have each name's key as its value.
            _ if header.has_width(2) && header.position(KEY) == Some(1) => Problem::NoColumn(VALUE),
            _ if header.has_width(2) => return Ok((0, 1)),
            _ if !has_values && has_tabs && header.position(KEY).is_none() => return Ok((0, 0)),
            (Some(key), _) if !has_values => return Ok((key, 0)),
            (Some(_), _) => Problem::NoColumn(VALUE),
            (None, _) => Problem::NoColumn(KEY),
        };
        Err(Place::line(header.line).with(problem))
    }

    fn read(
        &self,
        table: &Table<'_>,
        layout: Layout<'_>,
        kind: ValueType,
        values: Values,
    ) -> Result<Read, LocatedProblem> {
        let mut read = Read {
            has_bare_keys: self.value.is_none(),
            has_closing_marks: matches!(table.separator, Separator::Mark(_)),
            ..Read::sized_for(table.text)
        };
        // The columns were not stated, so the lines must look as the default ones do.
        let is_default = layout.columns.is_none() && layout.format != Some(silhouette_table::Format::Lines);
        let first_line = table.first_rows.first().map_or(usize::MAX, |row| row.line);
        let (mut rows, mut has_caption) = (table.rows(), false);
        while let Some((row_kind, row)) = rows.advance() {
            let place = Place::line(row.line);
            match row_kind {
                RowKind::Bad(error) => return Err(place.with(error)),
                RowKind::Data => {}
                // Among the rows, this may be a key that has lost its value.
                RowKind::Comment if row.line > first_line && table.header().is_none_or(|it| row.line > it.line) => {}
                kind => {
                    has_caption |= kind == RowKind::Caption;
                    continue;
                }
            }
            self.check(row, table, is_default)?;
            let mut key = row.field(self.key);
            if is_default && table.width == 1 {
                key = key_before_tab(row, table, values)?;
            }
            if key.is_empty() {
                return Err(Place::field(row.line, KEY).with(Problem::EmptyKey));
            }
            let value = self.value.map(|column| kind.parse_field(field(row, column, table, layout, kind))).transpose();
            let value = value.map_err(|error| Place::field(row.line, VALUE).with_value_error(error))?;
            read.pairs.push(row.line, key.as_bytes(), &value.unwrap_or_default());
        }
        let header = table.header().filter(|_| has_caption);
        read.warnings
            .extend(header.map(|header| Warning::new(header.line, "the lines above this header row are ignored")));
        if values != Values::Ignored && read.has_bare_keys && is_default {
            warn_of_odd_lines(&mut read);
        }
        Ok(read)
    }

    /// Fails if the fields of a row may be cut, or in other columns.
    fn check(&self, row: &Row<'_>, table: &Table<'_>, is_default: bool) -> Result<(), LocatedProblem> {
        let is_pair = is_default && self.value.is_some();
        // Two words may be one key.
        let are_words =
            table.separator == Separator::LogBlanks && (!row.has_width(2) || row.field(1).parse::<f64>().is_err());
        let problem = match self.width {
            _ if is_pair && table.width == 1 => return Err(line_without_separator(table, row)),
            _ if is_pair && (are_words || row.fields.len() == 1 && table.separator.character() == '\t') => {
                Problem::NoTab
            }
            Some(width) if !row.has_width(width) => Problem::Fields { found: row.fields.len(), expected: width },
            _ if row.is_misquoted(self.key) || self.value.is_some_and(|column| row.is_misquoted(column)) => {
                Problem::Misquoted
            }
            _ => return Ok(()),
        };
        Err(Place::line(row.line).with(problem))
    }
}

/// The header row, if its fields are the names of the columns. Between spaces, a name may have several words.
fn column_names<'t, 'a>(table: &'t Table<'a>) -> Option<&'t Row<'a>> {
    table
        .header()
        .filter(|row| row.fields.len() > 1 && (!table.separator.is_blank() || row.fields.len() == table.width))
}

/// A value as it is parsed. JSON keeps its own quotes, even if the keys before its tabs lose theirs.
fn field<'r>(row: &'r Row<'_>, column: usize, table: &Table<'_>, layout: Layout<'_>, kind: ValueType) -> &'r str {
    let is_json = kind == ValueType::Json && table.separator == Separator::Mark(b'\t') && row.fields.len() == 2;
    let written = row.written.rsplit('\t').next().filter(|_| is_json && !layout.is_csv() && layout.columns.is_none());
    written.filter(|_| column == 1).unwrap_or(row.field(column))
}

/// The key of a line. A few lines may have values after a tab, if those are ignored anyway.
fn key_before_tab<'r>(row: &'r Row<'_>, table: &Table<'_>, values: Values) -> Result<&'r str, LocatedProblem> {
    match row.field(0).split_once('\t').filter(|_| !row.written.starts_with('"')) {
        Some((_, value)) if values != Values::Ignored && !value.trim().is_empty() => {
            let (with_tab, others): (Vec<_>, Vec<_>) = table.body().partition(|row| row.written.contains('\t'));
            Err(match others.first().filter(|_| others.len() <= with_tab.len()) {
                Some(other) => Place::line(other.line).with(Problem::NoTab),
                None => Place::line(row.line).with(Problem::LoneValue),
            })
        }
        Some((key, _)) => Ok(key),
        None => Ok(row.field(0)),
    }
}

/// Blames the first line without a separator, in a text of which most lines have none.
fn line_without_separator(table: &Table<'_>, first: &Row<'_>) -> LocatedProblem {
    let row = table.body().find(|row| !row.written.contains(['\t', ',', ';'])).unwrap_or(first);
    Place::line(row.line).with(Problem::NoSeparator)
}

/// Refuses what is not data although it has the width of a row: a caption, and the index that pandas or R has saved.
fn refuse_captions_and_row_numbers(
    table: &Table<'_>,
    selection: &Selection,
    read: &Read,
) -> Result<(), LocatedProblem> {
    match table.header() {
        Some(header) if selection.key == 0 && matches!(header.field(0), "" | "Unnamed: 0") => {
            let are_numbers = read.pairs.keys().all(|key| key.iter().all(u8::is_ascii_digit));
            if are_numbers { Err(Place::line(header.line).with(Problem::RowNumbers)) } else { Ok(()) }
        }
        None if selection.value.is_some() => {
            table.caption_line().map_or(Ok(()), |line| Err(Place::line(line).with(TableProblem::Caption)))
        }
        _ => Ok(()),
    }
}

fn warn_of_odd_lines(read: &mut Read) {
    let keys = || read.pairs.numbered_keys().filter_map(|(line, key)| Some((line, str::from_utf8(key).ok()?)));
    let lines = |is_odd: fn(&str) -> bool| keys().filter(move |(_, key)| is_odd(key)).map(|(line, _)| line);
    let comments = Warning::about(lines(is_comment), "this looks like a comment, but is treated as a key");
    let columns = Warning::about(
        lines(|key| !is_comment(key) && key.trim_ascii().contains([' ', ',', ';'])),
        "the whole line is one key, although it contains a space, comma or semicolon",
    );
    read.warnings.extend([comments, columns].into_iter().flatten());
}

/// How the summary names a separator that was detected.
const fn form(separator: Separator) -> Option<&'static str> {
    match separator.character() {
        ',' => Some("separated by commas"),
        ';' => Some("separated by semicolons"),
        '|' => Some("separated by bars"),
        ' ' => Some(SEPARATED_BY_SPACES),
        _ => None,
    }
}

/// The column of the keys or the values. Gephi's tables of vertices have other names for them.
fn column(header: &Row<'_>, name: &'static str) -> Option<usize> {
    header.position(name).or_else(|| header.position(if name == KEY { "id" } else { "label" }))
}
