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
}

impl<'a> LogLayout<'a> {
    /// `key` is the column of the keys, from 0.
    pub(super) fn of(table: &'a Table<'a>, key: usize) -> Self {
        let titles = if table.has_titles() { table.first_row().cloned() } else { table.commented_titles() };
        let titled = |endings: &[&str]| {
            let is_named = |title: &String| endings.iter().any(|ending| title.trim().to_lowercase().ends_with(ending));
            titles.as_ref()?.fields.iter().position(is_named).filter(|index| *index != key)
        };
        let counts: Vec<_> = table.sample.iter().map(|row| quoted_blanks(row, key)).collect();
        let usual = counts.iter().max_by_key(|count| counts.iter().filter(|other| other == count).count());
        let (path, query) = (titled(&["path", "uri-stem"]), titled(&["query", "query_string", "args"]));
        Self { table, key, path, query, quoted_blanks: usual.copied().unwrap_or(0) }
    }

    /// Whether a field with a separator in it has moved the key to another column. Words such as `GET` are valid hosts.
    pub(super) fn is_shifted(&self, row: &Row) -> bool {
        let Table { kind, separator, width, .. } = *self.table;
        let has_key = |index| self.table.is_typical(field(row, index));
        // In a hosts file, further fields are further names.
        let has_moved =
            width > 2 && !has_key(self.key) && (self.key + row.fields.len()).checked_sub(width).is_some_and(has_key);
        kind.has_hosts() && (has_moved || separator == BLANKS && quoted_blanks(row, self.key) != self.quoted_blanks)
    }

    /// The path and the query that the row has in other columns than its key. Only a list of URLs needs them.
    pub(super) fn rest_of_url(&self, row: &Row) -> Result<String, FileError> {
        let key = field(row, self.key);
        if self.table.kind != KeyKind::Url || key.contains('?') || !self.table.is_typical(key) {
            return Ok(String::new());
        }
        let is_host = !key.split_once("://").map_or(key, |(_, rest)| rest).contains('/');
        let path_column = if is_host { self.path_column(row)? } else { None };
        let path = path_column.map(|index| field(row, index)).unwrap_or_default();
        let query = match path_column {
            _ if path.contains('?') => None,
            Some(index) if self.query.is_none() => {
                (index + 1..row.fields.len()).map(|it| field(row, it)).find(|it| is_query(it))
            }
            Some(_) => self.query.map(|index| field(row, index)).filter(|query| !query.is_empty()),
            None => Some(field(row, self.query.unwrap_or(self.key + 1))).filter(|query| is_query(query)),
        };
        let slash = if path.is_empty() || path.starts_with('/') { "" } else { "/" };
        let query = query.map(|query| format!("?{}", query.trim_start_matches('?'))).unwrap_or_default();
        Ok(format!("{slash}{path}{query}"))
    }

    fn path_column(&self, row: &Row) -> Result<Option<usize>, FileError> {
        let paths: Vec<_> = path_columns(row).collect();
        let titled = self.path.filter(|index| !field(row, *index).is_empty());
        match paths[..] {
            _ if paths.contains(&(self.key + 1)) => Ok(Some(self.key + 1)),
            [] => Ok(titled),
            [only] => Ok(Some(only)),
            _ => Err(FileError::SeveralPaths { line: row.line }),
        }
    }
}

/// Whether a row has a path that is not in this URL, which is then a referrer and not the URL of the request.
pub(super) fn has_other_path(row: &Row, url: &str) -> bool {
    let mut paths = path_columns(row).peekable();
    url.contains("://") && paths.peek().is_some() && paths.all(|index| !url.contains(field(row, index)))
}

fn path_columns(row: &Row) -> impl Iterator<Item = usize> {
    (0..row.fields.len()).filter(|index| field(row, *index).starts_with('/'))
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
