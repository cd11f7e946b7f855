//! Finds the URL in a row of a log, where its host, path and query may have columns of their own.
//!
//! The host alone would miss every listed page. A field that is mistaken for a path or a query does little harm, since an entry
//! also covers everything below it.

use super::{
    error::FileError,
    row::{BLANKS, Row},
    table::Table,
};
use crate::KeyKind;

/// What logs write for a missing field.
pub(super) const PLACEHOLDERS: [&str; 2] = ["-", "\"-\""];

/// What a table shows about the rows around its column of keys.
pub(super) struct LogLayout<'a> {
    table: &'a Table<'a>,
    key: usize,
    /// The columns whose titles say that they have paths and queries.
    path: Option<usize>,
    query: Option<usize>,
    /// The usual result of [`quoted_blanks`].
    quoted_blanks: usize,
    /// Whether nearly all rows have the same number of fields.
    is_even: bool,
}

impl<'a> LogLayout<'a> {
    /// `key` is the column of the keys, from 0.
    pub(super) fn of(table: &'a Table<'a>, key: usize) -> Self {
        let titles = table.titles();
        let titled = |endings: &[&str]| {
            let is_named = |title: &String| endings.iter().any(|ending| title.trim().to_lowercase().ends_with(ending));
            titles.as_ref()?.fields.iter().position(is_named).filter(|index| *index != key)
        };
        let counts: Vec<_> = table.sample.iter().map(|row| quoted_blanks(row, key)).collect();
        let usual = counts.iter().max_by_key(|count| counts.iter().filter(|other| other == count).count());
        let (path, query) = (titled(&["path", "uri", "uri-stem"]), titled(&["query", "query_string", "args"]));
        let is_even = table.rows_of_width(table.width) * 5 >= table.sample.len() * 4;
        Self { table, key, path, query, quoted_blanks: usual.copied().unwrap_or(0), is_even }
    }

    /// Whether a field with a separator in it has moved the key to another column. Words such as `GET` are valid hosts.
    pub(super) fn is_shifted(&self, row: &Row) -> bool {
        let Table { kind, separator, width, .. } = *self.table;
        let has_key = |index| self.table.is_typical(field(row, index));
        // In a hosts file, further fields are further names. If the rows' widths vary anyway, a valid key is taken as it is.
        let has_moved = width > 2
            && row.fields.len() != width
            && (self.is_even || !has_key(self.key))
            && (self.key + row.fields.len()).checked_sub(width).is_some_and(has_key);
        kind.has_hosts() && (has_moved || separator == BLANKS && quoted_blanks(row, self.key) != self.quoted_blanks)
    }

    /// The path and the query that the row has in other columns than its key. Only a list of URLs needs them.
    pub(super) fn rest_of_url(&self, row: &Row) -> Result<String, FileError> {
        let key = field(row, self.key);
        if self.table.kind != KeyKind::Url || key.contains('?') || !self.table.is_typical(key) {
            return Ok(String::new());
        }
        let is_site = !key.split_once("://").map_or(key, |(_, rest)| rest).trim_end_matches('/').contains('/');
        let (column, path) = if is_site { self.path(row)? } else { None }.unwrap_or((self.key, ""));
        let query = if path.contains('?') { "" } else { self.query(row, column)? };
        let slash = if path.is_empty() || key.ends_with('/') { "" } else { "/" };
        let mark = if query.is_empty() { "" } else { "?" };
        Ok(format!("{slash}{}{mark}{}", path.strip_prefix('/').unwrap_or(path), query.trim_start_matches('?')))
    }

    /// The row's path, with its column. Some logs have it twice, once with the query.
    fn path<'r>(&self, row: &'r Row) -> Result<Option<(usize, &'r str)>, FileError> {
        let is_path = |path: &str| path.starts_with('/') || !path.is_empty() && !path.contains("://");
        let titled = self.path.map(|index| (index, field(row, index))).filter(|(_, path)| is_path(path));
        match paths(row).max_by_key(|(_, path)| path.len()) {
            Some(longest) if paths(row).all(|(_, path)| longest.1.starts_with(path)) => Ok(Some(longest)),
            Some(_) if titled.is_none() => Err(FileError::UnclearUrl { line: row.line }),
            _ => Ok(titled),
        }
    }

    /// The query that belongs to the path in this column, or nothing.
    fn query<'r>(&self, row: &'r Row, path: usize) -> Result<&'r str, FileError> {
        let next = field(row, self.query.unwrap_or(path + 1));
        if is_query(next) || self.query.is_some() && path != self.key {
            return Ok(next);
        }
        // A key with a path of its own is probably complete.
        let others = (0..row.fields.len()).filter(|index| path != self.key && *index != path);
        match others.map(|index| field(row, index)).filter(|field| is_query(field)).collect::<Vec<_>>()[..] {
            [] => Ok(""),
            [only] => Ok(only),
            _ => Err(FileError::UnclearUrl { line: row.line }),
        }
    }
}

/// Whether a row has a path that is not in this URL, which is then a referrer and not the URL of the request.
pub(super) fn has_other_path(row: &Row, url: &str) -> bool {
    url.contains("://") && paths(row).next().is_some() && paths(row).all(|(_, path)| !url.contains(path))
}

/// The fields that are paths, or that have one as `GET /a HTTP/1.1` does, with their columns.
fn paths(row: &Row) -> impl Iterator<Item = (usize, &str)> {
    (0..row.fields.len()).filter_map(|index| match field(row, index) {
        path if path.starts_with('/') => Some((index, path)),
        text => text.split([' ', '"']).find(|word| word.starts_with('/') && word.len() > 1).map(|path| (index, path)),
    })
}

/// A field without its quotes. It is empty if it is missing.
fn field(row: &Row, index: usize) -> &str {
    let field = row.fields.get(index).map_or("", |field| field.trim());
    if PLACEHOLDERS.contains(&field) { "" } else { field.trim_matches('"') }
}

fn is_query(field: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && !name.contains([' ', '/', '?']);
    field.starts_with('?') || field.split_once('=').is_some_and(|(name, _)| is_name(name))
}

/// How many of the blanks before a column are within quotes. Rows are split at those too.
fn quoted_blanks(row: &Row, column: usize) -> usize {
    let is_open = row.fields.iter().take(column).scan(false, |is_open, word| {
        *is_open ^= word.matches('"').count() % 2 == 1;
        Some(*is_open)
    });
    is_open.filter(|is_open| *is_open).count()
}
