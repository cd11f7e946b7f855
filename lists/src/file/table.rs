//! Chooses the separator and finds the titles in the beginning of a table, by where its keys are.

use std::{borrow::Cow, cmp::Reverse, ops::Deref};

use silhouette_table::{Row, RowError, SAMPLE_ROWS, Separator, Splitter, declared_separator};

use super::{finding::excerpt, key::is_key, line};
use crate::{
    KeyKind,
    ranges::{self, Range},
};

/// The most columns that a message lists.
const SHOWN_COLUMNS: usize = 20;
/// What precedes the titles in a comment of Zeek's logs, and of those in the W3C's format.
const TITLE_DIRECTIVES: [&str; 2] = ["fields\t", "Fields: "];
/// Usual titles of columns.
const TITLES: [&str; 22] = [
    "address",
    "category",
    "count",
    "date",
    "domain",
    "domains",
    "email",
    "hash",
    "host",
    "hostname",
    "id",
    "indicator",
    "ip",
    "key",
    "keys",
    "label",
    "name",
    "phone",
    "rank",
    "url",
    "value",
    "word",
];

/// The beginning of a text, seen as a table with keys of one kind.
#[derive(Debug, Clone)]
pub(super) struct Table<'a> {
    pub(super) kind: KeyKind,
    reading: silhouette_table::Table<'a>,
}

impl<'a> Deref for Table<'a> {
    type Target = silhouette_table::Table<'a>;

    fn deref(&self) -> &Self::Target {
        &self.reading
    }
}

impl<'a> Table<'a> {
    /// Finds the separator that divides the first rows most evenly. Without one, the table has a single column.
    pub(super) fn detect(text: &'a str, kind: KeyKind) -> Self {
        let is_comment = |line: &str| is_comment(kind, line);
        let with = |separator| Self { kind, reading: silhouette_table::Table::new(text, separator, is_comment) };
        if let Some(separator) = declared_separator(text) {
            return with(separator);
        }
        // Between tabs and semicolons, commas are often part of a field.
        let marks: &[u8] = if kind == KeyKind::Hex { b":|,;\t" } else { b"|,;\t" };
        let readings = silhouette_table::Table::readings(text, marks, is_comment).into_iter();
        let divided = readings.map(|reading| Self { kind, reading }).filter(|table| !table.splits_urls());
        let words = || match kind {
            // A single title above them shows that the words are one key.
            KeyKind::Text => {
                Some(with(Separator::Blanks)).filter(|it| it.is_divided() && it.sample[0].fields.len() > 1)
            }
            _ => Some(with(Separator::LogBlanks)).filter(|table| table.is_divided()),
        };
        // A row with too many fields is left out of every sample, but it is not a single column.
        let is_too_wide =
            |separator: &Separator| matches!(Splitter::new(*separator).row(text, 1), Err(RowError::TooWide(_)));
        let last_resort = || marks.iter().copied().map(Separator::Mark).find(is_too_wide).unwrap_or(Separator::NONE);
        match divided.min_by_key(|table| (Reverse(table.evenness()), table.key_column().is_none())) {
            // In a web server's log, the names of browsers have commas and semicolons.
            Some(table) if kind != KeyKind::Text && table.key_column().is_none() => {
                words().filter(|words| words.is_log() && words.key_column().is_some()).unwrap_or(table)
            }
            table => table.or_else(words).unwrap_or_else(|| with(last_resort())),
        }
    }

    /// Whether the text seems to have several columns. Words count as such only before or after a number.
    pub(super) fn has_columns(&self) -> bool {
        let may_be_words = self.separator == Separator::Blanks;
        self.sample.len() > 1
            && self.most(|row| row.filled() > 1 && (!may_be_words || row.fields.iter().any(|field| is_number(field))))
    }

    /// Whether the separator cannot be part of a hosts file, of `HASH:COUNT`, or of the comments after entries.
    pub(super) fn is_certain(&self) -> bool {
        let mut lines = silhouette_text::lines(self.body).take(SAMPLE_ROWS).filter(|line| !line.trim().is_empty());
        // URLs may contain every separator, but then not all of them do.
        let is_whole_url =
            |row: &Row<'_>| self.kind == KeyKind::Url && matches!(&row.fields[..], [url] if self.is_typical(url));
        ",;|".contains(self.separator.character())
            && !self.sample.iter().any(is_whole_url)
            && lines.all(|text| line::without_comment(text).contains(self.separator.character()) || !text.contains(' '))
    }

    /// Whether the separators of a row may instead be part of one URL.
    fn may_be_one_url(&self, row: &Row<'_>) -> bool {
        let is_url = |text: String| !text.contains(' ') && self.is_typical(&text);
        self.kind == KeyKind::Url
            && ",;|".contains(self.separator.character())
            && row.filled() > 1
            && is_url(row.fields.join(&self.separator.character().to_string()))
    }

    /// Whether the separator only occurs within URLs: below a single title, or as a semicolon before a parameter.
    fn splits_urls(&self) -> bool {
        let has_one_title = self.sample.first().is_some_and(|first| matches!(&first.fields[..], [it] if is_title(it)));
        let has_parameter =
            |row: &Row<'_>| self.separator.character() == ';' && row.fields[1..].iter().any(|it| it.contains('='));
        let mut divided = self.sample.iter().filter(|row| row.fields.len() > 1);
        divided.all(|row| self.may_be_one_url(row) && (has_one_title || has_parameter(row)))
    }

    /// Whether a field is a host or a hash, whichever the table should have.
    pub(super) fn is_typical(&self, field: &str) -> bool {
        let field = field.trim();
        match self.kind {
            KeyKind::Text => false,
            KeyKind::Hex => !line::is_number(field) && is_key(self.kind, field),
            KeyKind::Ip => is_key(self.kind, field) && !is_sink(field),
            KeyKind::Host | KeyKind::Domain | KeyKind::Url => is_key(self.kind, field),
        }
    }

    /// Whether some two columns have the ends of ranges.
    pub(super) fn has_ranges(&self) -> bool {
        (0..self.width).any(|index| self.has_ranges_at(index))
    }

    /// Whether a column and the next have the first and the last address of a range, or an address and its netmask.
    pub(super) fn has_ranges_at(&self, index: usize) -> bool {
        let has_address =
            |row: &&Row<'_>| row.fields.get(index).is_some_and(|field| Range::parse(field.trim()).is_some());
        let rows = self.sample.iter().filter(has_address);
        let ranges: Vec<_> = rows.clone().filter_map(|row| Range::parse(&joined(row, index, ' ')?)).collect();
        // In a log, the sources may all be lower than the destinations. But such ranges overlap.
        let overlaps = ranges.windows(2).filter(|pair| pair[0].overlaps(pair[1])).count();
        ranges.len() * 3 >= rows.count() * 2 && overlaps * 2 <= ranges.len() && ranges.iter().any(|it| it.is_several())
    }

    /// Whether most rows begin with a number, such as a rank.
    pub(super) fn is_numbered(&self) -> bool {
        self.most(|row| line::is_number(&row.fields[0]))
    }

    /// The last comment above the table that has a field for each column.
    pub(super) fn commented_titles(&self) -> Option<Row<'a>> {
        let row = |comment: &'a str| {
            let text = comment.trim_start_matches(['#', '!', ';', '/', ' ']);
            let text = TITLE_DIRECTIVES.iter().find_map(|directive| text.strip_prefix(directive)).unwrap_or(text);
            // CloudFront separates its titles with spaces, and its fields with tabs.
            let is_spaced =
                comment.starts_with("#Fields: ") && !text.contains('\t') && self.separator.character() == '\t';
            let separator = if is_spaced { Separator::LogBlanks } else { self.separator };
            let row = Splitter::new(separator).row(text, 0).ok().map(|(row, _)| row);
            row.filter(|row| row.fields.len() == self.width && row.filled() > 0)
        };
        self.comments.rsplit(['\r', '\n']).find_map(row)
    }

    /// Whether the first row has a usual title, or words above a column of numbers, or no key above keys.
    pub(super) fn has_titles(&self) -> bool {
        let Some(first) = self.first_row() else { return false };
        let key_column = self.key_column();
        let has_key = key_column.and_then(|index| first.fields.get(index)).is_some_and(|key| self.is_typical(key));
        // A column may name the type of each row's key, such as `domain` or `ip`.
        let is_type = |index: usize| {
            has_key
                && self
                    .sample
                    .iter()
                    .any(|row| row.line > first.line && row.fields.get(index).is_some_and(|it| is_title(it)))
        };
        let stands_out = |(index, field): (usize, &Cow<'_, str>)| {
            is_title(field) && !is_type(index)
                || key_column == Some(index) && !is_key(self.kind, field.trim())
                || field.contains(char::is_alphabetic)
                    && self.most(|row| row.fields.get(index).is_some_and(|field| is_number(field)))
        };
        !first.fields.iter().any(|field| is_number(field)) && first.fields.iter().enumerate().any(stands_out)
    }

    /// The row with the titles, which is the first one or a comment above it.
    pub(super) fn titles(&self) -> Option<Row<'a>> {
        if self.has_titles() { self.first_row().cloned() } else { self.commented_titles() }
    }

    /// Names the columns, and says how to select one. It continues "this is".
    pub(super) fn describe(&self) -> String {
        let titles = self.titles();
        let fields = titles.as_ref().or(self.first_row()).map_or(&[][..], |row| &row.fields);
        let shown: Vec<_> = fields.iter().take(SHOWN_COLUMNS).map(|field| excerpt(field.trim())).collect();
        let columns = if titles.is_some() { "with the columns" } else { "that begins with the fields" };
        let is_word = |title: &&str| title.chars().all(|character| character.is_alphanumeric() || character == '_');
        let ranges = (0..self.width).find(|index| self.has_ranges_at(*index));
        let choice =
            ranges.or_else(|| self.key_column()).map_or("--column and a column's name or number".to_owned(), |index| {
                let kind = if ranges.is_some() && self.kind != KeyKind::Ip { "--keys ip " } else { "" };
                let selects = |title: &&str| titles.as_ref().is_some_and(|row| row.position(title).is_some());
                let title =
                    fields.get(index).map(|title| title.trim()).filter(|title| !title.is_empty()).filter(selects);
                format!("{kind}--column {}", title.filter(is_word).map_or((index + 1).to_string(), str::to_owned))
            });
        format!("a table {columns} {}; select the keys with {choice}", shown.join(", "))
    }
}

/// Whether a line of a table is a comment. `;a` may be a row with an empty field.
pub(super) fn is_comment(kind: KeyKind, text: &str) -> bool {
    silhouette_table::is_comment(text)
        || kind != KeyKind::Text && line::is_comment(line::trim(text)) && !text.starts_with(';')
}

/// A field and the next with a mark between them, as a range of addresses is written.
pub(super) fn joined(row: &Row<'_>, column: usize, mark: char) -> Option<String> {
    Some(format!("{}{mark}{}", row.field(column).trim(), row.fields.get(column + 1)?.trim()))
}

/// Whether a text is a usual title of a column.
pub fn is_title(text: &str) -> bool {
    let text = text.trim().to_lowercase();
    TITLES.contains(&text.as_str()) || text.ends_with("_id")
}

fn is_number(field: &str) -> bool {
    field.contains(|character: char| character.is_ascii_digit()) && field.trim().parse::<f64>().is_ok()
}

/// Whether a field is the address with which a hosts file blocks the names after it.
pub(super) fn is_sink(field: &str) -> bool {
    field.trim().parse().is_ok_and(ranges::is_sink)
}
