//! Decides which row has the column names.
//!
//! A row is the header if it has the names of the selected or default columns, or if the user says so. Otherwise the first row is
//! judged by its words, and by how it differs from the rows below. Only among keys that have a form of their own is it skipped on
//! that evidence. Any text may be a key, so there the reader must ask.

use std::collections::HashSet;

use crate::{
    columns::{Column, Columns},
    content::Content,
    error::{Problem, TableError},
    layout::{Format, Keys, Layout},
    row::{MISSING, Row, is_number, is_word},
    sample::{RowKind, Sample},
};

/// How many rows are searched for selected names: exports may have a few other lines above them.
const HEADER_WITHIN: usize = 20;
/// Words that are more likely the name of a column than a key, whatever stands beside them.
const KEY_NAMES: [&str; 8] = ["id", "index", "key", "keys", "node", "nodes", "vertex", "vertices"];
/// Words that are common as column names, but also as keys or values.
#[rustfmt::skip]
const COMMON_NAMES: [&str; 84] = [
    "account", "address", "amount", "author", "category", "city", "code", "company", "core", "cost", "count",
    "country", "customer", "date", "datetime", "day", "degree", "description", "distance", "domain", "domains",
    "duration", "edgeid", "email", "employee", "from", "fullname", "group", "hash", "host", "hour", "idx",
    "indicator", "ip", "label", "language", "lat", "length", "level", "location", "lon", "mail", "member", "month",
    "name", "names", "note", "patient", "people", "person", "phone", "population", "port", "price", "rank",
    "rating", "reason", "region", "relation", "score", "sector", "sign", "source", "state", "status", "student",
    "symbol", "target", "time", "timestamp", "title", "to", "total", "ts", "type", "unnamed0", "url", "user",
    "value", "values", "week", "weight", "word", "year",
];

/// The warning about a row whose likelihood is [slight](Likelihood::Slight).
pub const SLIGHT_HEADER: &str = "this is read as data; if it has column names, add --header, and otherwise --no-header";

/// How much a first row looks like column names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Likelihood {
    /// One of its words is a usual column name, as in `name,Alice`.
    Slight,
    /// It may be either.
    Fair,
    /// It is hardly data.
    High,
}

/// What was found out about the header row.
pub(crate) enum Header<'a> {
    Row(Row<'a>),
    /// There is one, but it may be in either of two lines.
    Unclear(usize, usize),
    /// This line is read as data, but may have column names.
    Suspected(usize, Likelihood),
    None,
}

pub(crate) fn find<'a>(sample: &Sample<'a>, layout: Layout<'_>, content: &dyn Content) -> Header<'a> {
    if let Some(row) = layout.named_columns().and_then(|names| with_names(sample, names)) {
        return Header::Row(row);
    }
    let (is_text, is_stated) = (content.keys() == Keys::Text, layout.has_header == Some(true));
    if layout.format == Some(Format::Lines) && is_stated && is_text {
        return sample
            .rows()
            .find(|(kind, _)| *kind == RowKind::Data)
            .map_or(Header::None, |(_, row)| Header::Row(row));
    }
    let may_have_one = layout.has_header.unwrap_or(layout.format != Some(Format::Lines));
    let Some(first) = sample.first_row().filter(|_| may_have_one) else { return Header::None };

    let likelihood = likelihood(sample, first, layout, content);
    if content.has_default_columns(sample, first) || !is_text && likelihood == Some(Likelihood::High) {
        return Header::Row(first.clone());
    }
    if let Some(row) = candidates(sample).find(|row| content.has_default_columns(sample, row)) {
        return Header::Row(row);
    }
    let is_likely = likelihood >= Some(Likelihood::Fair);
    if is_stated {
        return stated(sample, first, is_likely, content);
    }
    // Among text, a comment with a field for each column may also be a row.
    match sample.commented_row().filter(|_| is_text && sample.width > 1) {
        Some(row) if !is_likely && count_names(&row) > 1 => Header::Row(row),
        Some(row) => Header::Suspected(if is_likely { first.line } else { row.line }, Likelihood::Fair),
        None => {
            likelihood.filter(|_| is_text).map_or(Header::None, |likelihood| Header::Suspected(first.line, likelihood))
        }
    }
}

/// The header row, if the user has said that there is one. It may also be a caption or a comment above the first row.
fn stated<'a>(sample: &Sample<'a>, first: &Row<'a>, is_likely: bool, content: &dyn Content) -> Header<'a> {
    let top = &sample.first_rows[0];
    if count_names(first) == first.filled() || sample.caption_line().is_some() {
        return Header::Row(first.clone());
    } else if top.line < first.line {
        return match (is_likely, top.fields.len()) {
            (false, _) => Header::Row(top.clone()),
            (true, 1) => Header::Row(first.clone()),
            (true, _) => Header::Unclear(top.line, first.line),
        };
    }
    let Some((comment_line, _)) = sample.leading_comments().last() else { return Header::Row(first.clone()) };
    let has_number = |row: &Row<'_>| row.fields.iter().any(|field| is_number(field));
    let has_key = first.fields.iter().any(|field| content.is_key(field));
    // Between blanks or tabs, or in a single column, the words of any comment may be names.
    let is_prose = sample.width > 1 && !sample.separator.character().is_whitespace();
    match sample.commented_row() {
        Some(row) if has_key || count_names(&row) > 0 => Header::Row(row),
        Some(row) if sample.width > 1 && !has_number(&row) => {
            if is_likely {
                Header::Unclear(row.line, first.line)
            } else {
                Header::Row(row)
            }
        }
        _ if is_likely || is_prose && !has_key && !has_number(first) => Header::Row(first.clone()),
        _ => Header::Unclear(comment_line, first.line),
    }
}

/// The rows that may be the header, beginning with the most likely.
fn candidates<'s, 'a>(sample: &'s Sample<'a>) -> impl Iterator<Item = Row<'a>> + use<'s, 'a> {
    let rows =
        sample.first_rows.iter().take(HEADER_WITHIN).filter(|row| row.fields.len() > 1 || !sample.is_caption(row));
    rows.clone().take(1).cloned().chain(sample.commented_row()).chain(rows.skip(1).cloned())
}

/// The first row that has most of the selected names, so that an error names one that is really missing.
pub(crate) fn with_names<'a>(sample: &Sample<'a>, columns: &Columns) -> Option<Row<'a>> {
    let names = || columns.iter().filter(|column| matches!(column, Column::Name(_)));
    let found = |row: &Row<'_>| names().filter(|column| column.position(row).is_some()).count();
    candidates(sample).filter(|row| found(row) > 0).min_by_key(|row| names().count() - found(row))
}

/// Adds the empty name that R leaves out above its row names, and fails if the header row does not suit the other rows.
pub(crate) fn align(sample: &Sample<'_>, header: &mut Row<'_>, layout: Layout<'_>) -> Result<(), TableError> {
    let (above, below): (Vec<_>, Vec<_>) =
        sample.first_rows.iter().filter(|row| row.line != header.line).partition(|row| row.line < header.line);
    let are_unique = below.iter().map(|row| row.field(0)).collect::<HashSet<_>>().len() == below.len();
    let are_quoted = below.iter().all(|row| row.is_quoted(0));
    let counts_rows =
        |start| below.iter().zip(start..).all(|(row, number): (_, usize)| row.field(0).parse() == Ok(number));
    let are_numbered = sample.separator.character().is_whitespace() && (counts_rows(0) || counts_rows(1));
    let lacks_a_name = !below.is_empty() && below.iter().all(|row| row.fields.len() == header.fields.len() + 1);
    if lacks_a_name && are_unique && (are_quoted || are_numbered) {
        header.fields.insert(0, "".into());
    }

    let width = header.fields.len();
    let selected = || layout.named_columns().into_iter().flat_map(Columns::iter).filter_map(|it| it.position(header));
    let is_data = |row: &&&Row<'_>| {
        row.has_width(width) && row.filled() >= width.min(2) && selected().all(|column| !row.field(column).is_empty())
    };
    if let Some(row) = above.iter().find(is_data) {
        return Err(Problem::AboveHeader(header.line).in_line(row.line));
    }
    let is_wider = |row: &Row<'_>| row.fields.len() > width && !row.has_width(width);
    if layout.named_columns().is_some() && !sample.separator.is_blank() && sample.most(is_wider) {
        return Err(Problem::NarrowHeader.in_line(header.line));
    }
    Ok(())
}

/// How much the first row looks like column names; `None` if nothing suggests it.
fn likelihood(sample: &Sample<'_>, first: &Row<'_>, layout: Layout<'_>, content: &dyn Content) -> Option<Likelihood> {
    let below: Vec<_> =
        sample.first_rows.iter().filter(|row| row.line > first.line && row.fields != first.fields).collect();
    let cells = |column| below.iter().map(move |row| row.field(column).trim());
    let mostly =
        |column, holds: &dyn Fn(&str) -> bool| cells(column).filter(|cell| holds(cell)).count() * 2 > below.len();
    let only = |column, holds: &dyn Fn(&str) -> bool| {
        mostly(column, holds) && cells(column).all(|cell| holds(cell) || cell.is_empty() || MISSING.contains(&cell))
    };
    let (columns, name) = (0..first.fields.len(), |column| first.field(column).trim());
    let has_number = columns.clone().any(|column| is_number(name(column)));

    let of_keys: Vec<_> = columns.clone().filter(|column| mostly(*column, &|cell| content.is_key(cell))).collect();
    if !of_keys.is_empty() {
        let has_key = of_keys.iter().any(|column| content.is_key(name(*column)));
        return (!has_key && !has_number).then_some(Likelihood::High);
    } else if columns.clone().any(|column| content.is_key(name(column))) {
        return None;
    }

    // A field such as `bo` or `user7` is data if its column has the same, or `user8`. But `user` may name such a column.
    let stem = |text: &'_ str| text.replace(|character: char| character.is_ascii_digit(), "");
    let has_digit = |field: &str| field.contains(|character: char| character.is_ascii_digit());
    let is_like = |field: &str, cell: &str| cell == field || has_digit(field) && stem(cell) == stem(field);
    let is_like_its_column = |column| is_word(name(column)) && cells(column).any(|cell| is_like(name(column), cell));
    let stands_out = |holds: &dyn Fn(&str) -> bool| {
        !columns.clone().any(is_like_its_column)
            && !columns.clone().any(|column| holds(name(column)))
            && columns.clone().any(|column| is_word(name(column)) && only(column, holds))
    };
    // pandas gives row numbers no column name, and numbers the columns of a frame that has none.
    let has_row_numbers = name(0).is_empty() && !below.is_empty() && cells(0).all(|cell| !cell.is_empty());
    let is_numbered = !below.is_empty() && columns.clone().all(|column| name(column) == column.to_string());
    let is_unlike_numbering = |row: &&Row<'_>| {
        let has_fraction = row.fields.iter().skip(2).any(|field| field.parse::<u64>().is_err());
        row.fields.len() == first.fields.len() && (has_fraction || !row.fields.iter().take(2).any(|it| is_number(it)))
    };
    let names = count_names(first);
    let words: HashSet<_> = first.fields.iter().filter(|field| !field.is_empty()).collect();
    let recurs = below.iter().flat_map(|row| &row.fields).any(|cell| words.contains(cell));
    if stands_out(&is_number)
        || !has_number && stands_out(&|field| field.contains('@'))
        || has_row_numbers
        || is_numbered && below.iter().all(is_unlike_numbering)
        || names > 0 && names == first.filled() && !recurs
    {
        return Some(Likelihood::High);
    } else if sample.width == 1 {
        return None;
    }

    let mut selected = layout.numbered_columns();
    let key = selected.next().unwrap_or(0);
    let value = selected.next().unwrap_or(usize::from(key == 0));
    let is_unlike_values =
        is_word(name(value)) && (mostly(value, &is_number) || !has_digit(name(key)) && mostly(key, &has_digit));
    let has_key_name = KEY_NAMES.contains(&&*name(key).to_lowercase()) || name(key).to_lowercase().ends_with("_id");
    // Values are often named by their year, or 0 if pandas has no name for them.
    let is_year_or_zero = matches!(name(value).parse(), Ok(0 | 1900..2100_u16));
    let has_numeric_name = is_year_or_zero && is_column_name(name(key)) || is_numbered && !cells(0).any(is_number);
    if is_unlike_values || has_numeric_name || names > 1 && !has_number || has_key_name && !is_number(name(value)) {
        Some(Likelihood::Fair)
    } else {
        (has_key_name || names > 0 && !has_number && !recurs).then_some(Likelihood::Slight)
    }
}

fn count_names(row: &Row<'_>) -> usize {
    row.fields.iter().filter(|field| is_column_name(field)).count()
}

/// Whether a text is a usual column name, such as `domain`, `Country Code` or `order_id`.
pub fn is_column_name(text: &str) -> bool {
    let is_listed = |word: &str| KEY_NAMES.contains(&word) || COMMON_NAMES.contains(&word);
    let word = simplified(text);
    let stem = ["id", "name", "address", "code"].iter().find_map(|end| word.strip_suffix(end));
    text.chars().all(|character| character.is_alphanumeric() || " _-:".contains(character))
        && (is_listed(&word) || stem.is_some_and(is_listed) || text.trim().to_lowercase().ends_with("_id"))
}

/// Only the letters and digits of a column name, in lower case.
pub fn simplified(name: &str) -> String {
    name.chars().filter(|character| character.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}
