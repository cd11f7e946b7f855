//! Tells a reader which column to select. A reader's keys are private, so the advice quotes nothing but usual titles.

use std::collections::HashSet;

use super::{
    row::BLANKS,
    table::{SAMPLE_ROWS, Table, is_title},
};
use crate::KeyKind;

impl Table<'_> {
    /// Advice to select a column, if the table has keys that are not among those that were read without `--column`.
    pub(super) fn overlooked_column<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) -> Option<String> {
        // Lines above the table and comments may have become keys too.
        let keys = keys.take(silhouette_text::lines(self.comments).count() + 2 * SAMPLE_ROWS);
        let keys: HashSet<_> = keys.filter_map(|key| self.kind.normal_form(key).ok()).collect();
        let is_read = |field: &&str| self.kind.normal_form(field.as_bytes()).is_ok_and(|key| keys.contains(&key));
        if self.kind == KeyKind::Text {
            let is_column_read =
                |index| self.fields_in(index).filter(is_read).count() * 2 > self.fields_in(index).count();
            let has_own_title = self.first_row()?.position("key").is_some_and(is_column_read);
            let is_divided = self.separator != BLANKS && self.width > 1;
            return ((self.has_columns() || is_divided) && !has_own_title).then(|| {
                format!("this looks like a table of {} columns; if so, select the keys with --column", self.width)
            });
        }
        let best = self.best_column().filter(|_| self.width > 1)?;
        // A single line that is a valid URL is not a table.
        let is_one_url = matches!(&self.sample[..], [row] if self.may_be_one_url(row));
        let is_overlooked = |index: &usize| {
            (*index == best || self.is_full_of_keys(*index))
                && !(*index == 0 && is_one_url)
                && self.keys_in(*index).filter(is_read).count() * 2 <= self.keys_in(*index).count()
        };
        let may_be_urls = best == 0 && !self.has_titles() && self.most(|row| self.may_be_one_url(row));
        let overlooked = (0..self.width).filter(is_overlooked).max_by_key(|index| *index == best)?;
        if let Some(index) = self.column_of_wrapped_hosts(best) {
            return Some(format!(
                "column {} has hosts within quotes or other text, which cannot be looked up; write whole URLs to a file \
                 first, for example with awk",
                index + 1
            ));
        }
        match overlooked {
            index if may_be_urls && (index == 0 || is_one_url) => Some(format!(
                "this is either a table, or a list of URLs that contain {:?}; if each line is one URL, use --format tsv, and \
                 otherwise --column 1",
                char::from(self.separator)
            )),
            index if index == best => Some(self.suggest_column(best)),
            _ => Some(format!(
                "several columns have keys; select one, most likely with --column {}",
                self.column_name(best)
            )),
        }
    }

    /// Advice to look up the keys of a column.
    pub(super) fn suggest_column(&self, index: usize) -> String {
        let (number, noun, name) = (index + 1, self.noun_of(index), self.column_name(index));
        format!("column {number} has {noun}, which are not looked up; to look them up, use --column {name}")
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
    pub(super) fn describe_without_keys(&self) -> String {
        let choice = self
            .key_column()
            .map_or_else(|| "and a column's name or number".to_owned(), |index| self.column_name(index));
        let noun = if self.width == 1 { "column" } else { "columns" };
        format!("a table of {} {noun}; select the keys with --column {choice}", self.width)
    }
}
