//! What the keys of a list show about a table: which reading has them, and in which column.

use std::ops::Deref;

use silhouette_table::{Content, Fit, Keys, Layout, Row, Sample, Table, is_column_name, is_word};

use super::{key::is_key, line};
use crate::{
    KeyKind,
    ranges::{self, Range},
};

/// The beginning of a text as a table with keys of one kind.
pub(super) fn detect<'a>(text: &'a str, kind: KeyKind, layout: Layout<'_>) -> Table<'a> {
    Table::new(text, layout, &Expectation { kind, has_columns: layout.columns.is_some() })
}

pub(super) const fn keys_of(kind: KeyKind) -> Keys {
    match kind {
        KeyKind::Text => Keys::Text,
        KeyKind::Hex => Keys::Hashes,
        KeyKind::Ip | KeyKind::Host | KeyKind::Domain | KeyKind::Url => Keys::Addresses,
    }
}

/// What a list expects of a table.
struct Expectation {
    kind: KeyKind,
    has_columns: bool,
}

impl Content for Expectation {
    fn keys(&self) -> Keys {
        keys_of(self.kind)
    }

    fn is_key(&self, field: &str) -> bool {
        is_typical(self.kind, field) || self.kind == KeyKind::Ip && is_sink(field)
    }

    fn fit(&self, sample: &Sample<'_>) -> Fit {
        let (table, is_blank) = (KeyTable { kind: self.kind, sample }, sample.separator.is_blank());
        match self.kind {
            // Groups of digits are one key, such as a phone number.
            KeyKind::Text => Fit::only_if(
                self.has_columns || !is_blank || sample.most(|row| row.fields.iter().any(|it| is_word(it))),
            ),
            _ if table.splits_urls() => Fit::RuledOut,
            // In a web server's log, the names of browsers have commas and semicolons.
            _ if sample.width > 1 && (!is_blank || table.is_log()) && table.key_column().is_some() => Fit::Likely,
            _ => Fit::Possible,
        }
    }
}

/// One reading of a table, with the kind of its keys.
#[derive(Debug, Clone, Copy)]
pub(super) struct KeyTable<'a> {
    pub(super) kind: KeyKind,
    pub(super) sample: &'a Sample<'a>,
}

impl<'a> Deref for KeyTable<'a> {
    type Target = Sample<'a>;

    fn deref(&self) -> &Self::Target {
        self.sample
    }
}

impl KeyTable<'_> {
    /// Whether the text seems to have several columns.
    pub(super) fn has_columns(self) -> bool {
        self.first_rows.len() > 1 && self.most(|row| row.filled() > 1)
    }

    /// Whether the separator cannot be part of a hosts file, of `HASH:COUNT`, or of the comments after entries.
    pub(super) fn is_certain(self) -> bool {
        let mark = self.separator.character();
        // URLs may contain every separator, but then not all of them do.
        let is_whole_url =
            |row: &Row<'_>| self.kind == KeyKind::Url && matches!(&row.fields[..], [url] if self.is_typical(url));
        let is_outside_comment =
            |row: &Row<'_>| line::without_comment(row.written).contains(mark) || !row.written.contains(' ');
        ",;|".contains(mark)
            && !self.first_rows.iter().any(is_whole_url)
            && self.first_rows.iter().all(is_outside_comment)
    }

    /// Whether the separator only occurs within URLs: below a single column name, or as a semicolon before a parameter.
    fn splits_urls(self) -> bool {
        let mark = self.separator.character();
        let has_one_name =
            self.first_rows.first().is_some_and(|first| matches!(&first.fields[..], [it] if is_column_name(it)));
        let has_parameter = |row: &Row<'_>| mark == ';' && row.fields[1..].iter().any(|it| it.contains('='));
        let is_one_url = |row: &Row<'_>| row.filled() > 1 && !row.written.contains(' ') && self.is_typical(row.written);
        let mut divided = self.first_rows.iter().filter(|row| row.fields.len() > 1);
        self.kind == KeyKind::Url
            && ",;|".contains(mark)
            && divided.all(|row| is_one_url(row) && (has_one_name || has_parameter(row)))
    }

    /// Whether a field is a host or a hash, whichever the table should have.
    pub(super) fn is_typical(self, field: &str) -> bool {
        is_typical(self.kind, field)
    }

    /// The first of two columns that have the ends of ranges.
    pub(super) fn range_column(self) -> Option<usize> {
        (0..self.width).find(|index| self.has_ranges_at(*index))
    }

    /// Whether a column and the next have the first and the last address of a range, or an address and its netmask.
    pub(super) fn has_ranges_at(self, index: usize) -> bool {
        let has_address =
            |row: &&Row<'_>| row.fields.get(index).is_some_and(|field| Range::parse(field.trim()).is_some());
        let rows = self.first_rows.iter().filter(has_address);
        let ranges: Vec<_> = rows.clone().filter_map(|row| Range::parse(&joined(row, index, ' ')?)).collect();
        // In a log, the sources may all be lower than the destinations. But such ranges overlap.
        let overlaps = ranges.windows(2).filter(|pair| pair[0].overlaps(pair[1])).count();
        ranges.len() * 3 >= rows.count() * 2 && overlaps * 2 <= ranges.len() && ranges.iter().any(|it| it.is_several())
    }
}

fn is_typical(kind: KeyKind, field: &str) -> bool {
    let field = field.trim();
    match kind {
        KeyKind::Text => false,
        KeyKind::Hex => !line::is_number(field) && is_key(kind, field),
        KeyKind::Ip => is_key(kind, field) && !is_sink(field),
        KeyKind::Host | KeyKind::Domain | KeyKind::Url => is_key(kind, field),
    }
}

/// A field and the next with a mark between them, as a range of addresses is written.
pub(super) fn joined(row: &Row<'_>, column: usize, mark: char) -> Option<String> {
    Some(format!("{}{mark}{}", row.field(column).trim(), row.fields.get(column + 1)?.trim()))
}

/// Whether a field is the address with which a hosts file blocks the names after it.
pub(super) fn is_sink(field: &str) -> bool {
    field.trim().parse().is_ok_and(ranges::is_sink)
}
