//! Reads the keys that a reader wants to look up from a table, which is recognised like a publisher's.
//!
//! Unlike entries, such keys keep their order and their repeats, and an invalid one is kept for the lookup to report. They are
//! private, so messages give lines and columns, and quote nothing but usual titles.

use std::{collections::HashSet, fmt};

use silhouette_text::{InvalidBytes, TextReader};

use super::{
    columns::Columns,
    document::refuse_documents,
    error::FileError,
    finding::{Finding, Findings},
    json,
    row::{BLANKS, Row},
    selection::{RowKind, Selection},
    table::{SAMPLE_ROWS, Table, is_sink, is_title},
};
use crate::KeyKind;

/// The keys in one column of a table.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KeyColumn {
    /// Each key as it is written, with the line in which its row begins.
    pub keys: Vec<(usize, String)>,
    /// What may not be intended.
    pub warnings: Vec<String>,
}

impl fmt::Debug for KeyColumn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyColumn").field("warnings", &self.warnings).finish_non_exhaustive()
    }
}

/// Reads the keys to look up in a list of this kind. A column of values is ignored.
///
/// ```
/// use silhouette_lists::{KeyKind, read_key_column};
///
/// let column = read_key_column("id,url\n1,https://a.example/\n", KeyKind::Domain, &"url".parse()?)?;
/// assert_eq!(column.keys, [(2, "https://a.example/".to_owned())]);
/// # Ok::<(), silhouette_lists::FileError>(())
/// ```
///
/// # Errors
/// If the text is not a table, lacks the column, or has a row without a key.
pub fn read_key_column(text: &str, kind: KeyKind, columns: &Columns) -> Result<KeyColumn, FileError> {
    match refuse_documents(text) {
        // A single row may well contain a word such as "error".
        Ok(()) | Err(FileError::ErrorMessage(_)) if json::is_array(text, true) => Err(FileError::JsonColumn),
        Ok(()) | Err(FileError::ErrorMessage(_)) => Table::detect(text, kind).read_keys(text, columns),
        Err(error) => Err(error),
    }
}

/// For a text from which `keys` were read without `--column`: a warning if they may come from the wrong column. `kind` is `None`
/// for a list that is not hashed.
#[doc(hidden)]
pub fn wrong_column_warning(text: &str, kind: Option<KeyKind>, keys: &[Vec<u8>]) -> Option<String> {
    let table = Table::detect(text, kind.unwrap_or(KeyKind::Host));
    // Lines above the table and comments may have become keys too.
    let keys = keys.iter().take(silhouette_text::lines(table.comments).count() + 2 * SAMPLE_ROWS);
    let keys: HashSet<_> = keys.filter_map(|key| table.kind.normal_form(key).ok()).collect();
    let is_read = |index: usize| {
        table.most_in_column(index, |field| {
            table.kind.normal_form(field.as_bytes()).is_ok_and(|key| keys.contains(&key))
        })
    };
    if kind == Some(KeyKind::Text) {
        let has_own_title = table.first_row()?.position("key").is_some_and(is_read);
        let is_one_row = table.separator != BLANKS && matches!(&table.sample[..], [row] if row.filled() > 1);
        return ((table.has_columns() || is_one_row) && !has_own_title).then(|| {
            format!("this looks like a table of {} columns; if so, select the keys with --column", table.width)
        });
    }
    // The file of a list that is not hashed has its keys first, and then values of any kind.
    if table.width == 1 || kind.is_none() && table.has_keys_in(0) {
        return None;
    }
    let index = (0..table.width).find(|index| table.has_keys_in(*index) && !is_read(*index))?;
    Some(table.suggest_column(index))
}

impl Table<'_> {
    fn read_keys(&self, text: &str, columns: &Columns) -> Result<KeyColumn, FileError> {
        let columns = Columns { value: None, ..columns.clone() };
        let Some(selection) = Selection::of(self, &columns, || self.describe_without_keys())? else {
            let warning = (!text.trim().is_empty()).then(|| "no row with a key was found".to_owned());
            return Ok(KeyColumn { keys: Vec::new(), warnings: Vec::from_iter(warning) });
        };
        let mut text = TextReader::new(text.as_bytes(), InvalidBytes::Refuse, |_| Ok(()))?;
        let (mut row, mut keys, mut findings) = (Row::default(), Vec::new(), Findings::default());
        while let Some(kind) = selection.next_row(&mut text, &mut row)? {
            let (line, key) = (row.line, row.fields.get(selection.key).map_or("", String::as_str));
            let mut note = |finding| findings.note(finding, format_args!("line {line}"));
            match kind {
                RowKind::Entry => {
                    keys.push((line, key.to_owned()));
                    selection.doubts(&row).for_each(note);
                }
                RowKind::BlankOrComment if row.fields.len() == self.width && self.is_typical(key) => {
                    note(Finding::TakenForComment);
                }
                RowKind::Titles if selection.guessed_titles_line.is_some() && !is_title(key) => {
                    note(Finding::TakenForTitles);
                }
                RowKind::AboveTitles => note(Finding::AboveTitles),
                RowKind::BlankOrComment | RowKind::Titles => {}
                RowKind::Bad(Finding::OpenQuote) => return Err(FileError::OpenQuote { line }),
                RowKind::Bad(_) => return Err(FileError::NoKey { line }),
            }
        }
        let mut warnings = findings.warnings(self.kind);
        // A word such as "malware" is a valid host, so a column of labels would pass as unlisted.
        if !keys.iter().any(|(_, key)| self.is_typical(key)) {
            let other = (0..self.width).find(|index| *index != selection.key && self.has_keys_in(*index));
            warnings.extend(other.map(|index| self.suggest_column(index)));
        }
        Ok(KeyColumn { keys, warnings })
    }

    /// A warning that a column has keys which are not looked up.
    fn suggest_column(&self, index: usize) -> String {
        let noun = match self.kind {
            KeyKind::Hex => "hashes",
            KeyKind::Url => "URLs",
            KeyKind::Ip => "addresses",
            KeyKind::Text | KeyKind::Host | KeyKind::Domain => "hosts",
        };
        let (number, name) = (index + 1, self.column_name(index));
        format!("column {number} has {noun}, which are not looked up; to look them up, use --column {name}")
    }

    /// Whether a column mostly has keys. The `0.0.0.0` of a hosts file is not one.
    fn has_keys_in(&self, index: usize) -> bool {
        self.most_in_column(index, |field| self.is_typical(field) && !is_sink(field))
    }

    /// Whether most fields of a column pass a test, apart from the first row of several, which may have titles.
    fn most_in_column(&self, index: usize, holds: impl Fn(&str) -> bool) -> bool {
        let titles = self.first_row().map_or(0, |first| first.line);
        let below = self.sample.iter().position(|row| row.line > titles);
        let rows = &self.sample[below.unwrap_or(0)..];
        rows.iter().filter(|row| row.fields.get(index).is_some_and(|field| holds(field))).count() * 2 > rows.len()
    }

    /// What selects a column: its title if that is a usual one, or else its number.
    fn column_name(&self, index: usize) -> String {
        let title = self.first_row().and_then(|first| {
            let title = first.fields.get(index)?.trim();
            let is_word = title.chars().all(|character| character.is_ascii_alphanumeric() || character == '_');
            (is_word && is_title(title) && first.position(title).is_some()).then_some(title)
        });
        title.map_or_else(|| (index + 1).to_string(), str::to_owned)
    }

    /// Like [`Table::describe`], but without the fields.
    fn describe_without_keys(&self) -> String {
        let choice = self
            .key_column()
            .map_or_else(|| "and a column's name or number".to_owned(), |index| self.column_name(index));
        let noun = if self.width == 1 { "column" } else { "columns" };
        format!("a table of {} {noun}; select the keys with --column {choice}", self.width)
    }
}
