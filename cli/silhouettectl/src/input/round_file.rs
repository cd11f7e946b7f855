//! Reads the files of `round publish` and `round get`. Unlike those of a series, they may be a JSON dictionary, and
//! `--column` selects from them without regard to any kind of key.

use silhouette_client::lists::Columns;

use super::{
    columns,
    error::InputError,
    format::{Format, Layout, extension},
    parsing::{KeysToFind, Publication},
    problem::Warning,
    records::{self, Fields},
    source::Source,
};
use crate::value_type::ValueType;

const ROW_NUMBERS: &str = "the keys are taken from a column without a name, which may hold row numbers; choose the \
                           column with --column";

/// A file, with the flags that say how to read it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RoundFile<'a> {
    pub(crate) source: &'a Source,
    pub(crate) layout: Layout,
    pub(crate) columns: Option<&'a Columns>,
}

impl RoundFile<'_> {
    /// Like [`Self::publication`], but also accepts input in which no key has a value.
    pub(crate) fn publication_or_keys(self, content: &[u8], kind: ValueType) -> Result<Publication, InputError> {
        self.publication_with(Source::publication_or_keys, content, kind)
    }

    /// Finds the pairs in the file's content.
    pub(crate) fn publication(self, content: &[u8], kind: ValueType) -> Result<Publication, InputError> {
        self.publication_with(Source::publication, content, kind)
    }

    fn publication_with(
        self,
        read_whole_lines: fn(&Source, &[u8], Layout, ValueType) -> Result<Publication, InputError>,
        content: &[u8],
        kind: ValueType,
    ) -> Result<Publication, InputError> {
        let Self { source, layout, columns } = self;
        if layout.takes_any_bytes() && columns.is_none() {
            return read_whole_lines(source, content, layout, kind);
        }
        let text = source.text(content)?;
        let read = match (columns, self.dictionary(&text)) {
            (Some(columns), _) => source.read_pairs_with(layout, kind, |layout| {
                columns::pairs(&text, self.format(), layout.header, columns, kind)
            })?,
            (None, Some(fields)) => {
                records::dictionary(&text, fields, kind).map_err(|problem| source.malformed(problem))?
            }
            (None, None) => {
                let mut publication = read_whole_lines(source, content, layout, kind)
                    .map_err(|error| error.or_advice_on_columns("; choose the columns with --column KEY,VALUE"))?;
                let warning = self.row_numbers(&text, publication.pairs.iter().map(|(key, _)| key));
                publication.warnings.extend(warning);
                return Ok(publication);
            }
        };
        let has_bare_keys = columns.is_some_and(|columns| !columns.has_value());
        Ok(Publication { has_bare_keys, ..source.finish(read, content, Some(&text))? })
    }

    /// Finds the keys in the file's content, and ignores values.
    pub(crate) fn keys(self, content: &[u8], kind: ValueType) -> Result<KeysToFind, InputError> {
        let Self { source, layout, columns } = self;
        if layout.takes_any_bytes() && columns.is_none() {
            return source.list(content, layout, kind);
        }
        let text = source.text(content)?;
        let read = match (columns, self.dictionary(&text)) {
            (Some(columns), _) => columns::keys(&text, self.format(), layout.header, columns),
            (None, Some(fields)) => records::dictionary_keys(&text, fields, kind),
            (None, None) => {
                let mut found = source
                    .list(content, layout, kind)
                    .map_err(|error| error.or_advice_on_columns("; choose the column of the keys with --column"))?;
                found.warnings.extend(self.row_numbers(&text, found.keys.iter()));
                return Ok(found);
            }
        };
        source.finish_keys(read)
    }

    fn format(self) -> Option<Format> {
        self.layout.format.or_else(|| self.source.format())
    }

    /// The entries, if the text is one JSON object, and that is neither a pair nor the only record of JSON Lines.
    fn dictionary(self, text: &str) -> Option<Fields<'_>> {
        let has_records = self.columns.is_some()
            || matches!(self.source, Source::File(path) if matches!(extension(path).as_deref(), Some("jsonl" | "ndjson")));
        let may_be_dictionary = !has_records && matches!(self.format(), None | Some(Format::Jsonl));
        may_be_dictionary.then(|| Fields::of(text))?.filter(|fields| !fields.is_meant_as_pair())
    }

    /// A warning if the keys may be the index that pandas or R has saved in front of the columns.
    fn row_numbers<'k>(self, text: &str, mut keys: impl Iterator<Item = &'k Vec<u8>>) -> Option<String> {
        let mut lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, line)| !line.trim().is_empty());
        let ((line, titles), (_, row)) = (lines.next()?, lines.next()?);
        // The first title is empty, or R's `write.table` has left it out.
        let lacks_first_title = titles.trim_start_matches("\"\"").starts_with([',', ';', '\t'])
            || titles.matches('\t').count() + 1 == row.matches('\t').count();
        let is_number = |key: &Vec<u8>| key.iter().all(|byte| byte.is_ascii_digit() || *byte == b'"');
        (self.layout.header && lacks_first_title && keys.all(is_number))
            .then(|| format!("{}, {}", self.source, Warning::new(line, ROW_NUMBERS)))
    }
}

#[cfg(test)]
mod tests;
