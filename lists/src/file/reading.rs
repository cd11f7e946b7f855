//! Decides the form of a file, and hands its lines, rows or items to the entries.

use std::io::{self, Read};

use silhouette_table::Columns;
use silhouette_text::{MAX_LINE_BYTES, ReadProgress, TextReader, first_line};

use super::{
    advice,
    document::refuse_documents,
    entries::Entries,
    error::FileError,
    finding::{Finding, Source},
    form::Form,
    json,
    range_columns::RangeColumns,
    selection::{RowKind, Selection},
    table::Table,
};
use crate::{FileSummary, KeyKind};

pub(super) fn read(
    content: impl Read,
    columns: Option<&Columns>,
    mut entries: Entries<'_>,
    on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
) -> Result<FileSummary, FileError> {
    let kind = entries.kind;
    // Old lists have comments in Latin-1. A key or value with a replaced character is left out.
    let mut text = TextReader::new(content, on_progress)?;
    let beginning = text.peek()?.to_owned();
    refuse_documents(&beginning).map_err(|error| match error {
        FileError::JsonObjects => json::key_fields(&beginning, kind).unwrap_or(error),
        error => error,
    })?;
    entries.form = match columns {
        _ if json::is_array(&beginning, text.has_read_all()) => Form::JsonArray,
        Some(_) => Form::Table,
        None => Form::of_lines(&beginning),
    };
    match (entries.form, columns) {
        (Form::JsonArray, Some(_)) => return Err(FileError::JsonColumn),
        (Form::JsonArray, None) => json::read(&mut text, &mut entries)?,
        (_, Some(columns)) => read_table(&Table::detect(&beginning, kind), columns, &mut text, &mut entries)?,
        (_, None) => return read_lines(&beginning, &mut text, entries),
    }
    entries.finish()
}

/// Reads a file that should have an entry or a rule in each line.
fn read_lines(beginning: &str, text: &mut TextReader<'_>, mut entries: Entries<'_>) -> Result<FileSummary, FileError> {
    let (kind, form) = (entries.kind, entries.form);
    let has_rules = kind.has_hosts() && matches!(form, Form::Adblock | Form::Zone);
    let table = Some(Table::detect(beginning, kind)).filter(|table| !has_rules && table.has_columns());
    if kind == KeyKind::Text {
        entries.warn(advice::text_warning(beginning, form, table.as_ref()));
    } else if let Some(table) = table.as_ref().filter(|table| table.is_certain() || table.is_log_of_requests()) {
        return Err(FileError::NeedsColumn(table.describe()));
    }
    if kind.has_hosts() {
        entries.preview(beginning);
    }
    // A number after an address is dropped as a count, although it may be a prefix length.
    let mut ranges =
        table.as_ref().filter(|_| kind == KeyKind::Ip).map(|table| (RangeColumns::of(table, 0), table.splitter()));
    while entries.prepare_for(text)? {
        let (line, (content, length)) = (text.line(), first_line(text.peek()?));
        // If even the first line is too long, nothing shows that this is a list, and `consume` refuses it.
        if length > MAX_LINE_BYTES && line > 1 {
            entries.reject(Finding::LongLine, Source { line, text: content });
            text.skip_line()?;
        } else {
            entries.add_line(Source { line, text: content })?;
            if let Some((ranges, splitter)) = &mut ranges
                && let Ok((row, _)) = splitter.row(content, line)
                && !row.is_blank()
            {
                ranges.read(&row);
            }
            text.consume(length)?;
        }
    }
    entries.warn(ranges.and_then(|(ranges, _)| ranges.warning()));
    entries.finish().map_err(|error| match (error, table) {
        (FileError::MostlyInvalid { .. }, Some(table)) if table.key_column().is_some() => {
            FileError::NeedsColumn(table.describe())
        }
        // Ranges in columns of their own need more than another kind.
        (FileError::Ranges { .. }, Some(table)) if table.has_ranges() => FileError::NeedsColumn(table.describe()),
        (error @ FileError::MostlyInvalid { .. }, _) => advice::other_kind(beginning, form, kind).unwrap_or(error),
        (error, _) => error,
    })
}

fn read_table(
    table: &Table<'_>,
    columns: &Columns,
    text: &mut TextReader<'_>,
    entries: &mut Entries<'_>,
) -> Result<(), FileError> {
    let Some(mut selection) = Selection::of(table, columns, || table.describe())? else {
        let is_empty = table.splitter().rows(table.body, 1).all(|row| row.is_ok());
        return if text.has_read_all() && is_empty { Ok(()) } else { Err(FileError::NoRows) };
    };
    let key = selection.key;
    let mut ranges = RangeColumns::of(table, key);
    selection.value = selection.value.filter(|value| !ranges.has_ranges || *value != key + 1);
    let has_urls =
        table.kind == KeyKind::Url || table.most(|row| row.fields.get(key).is_some_and(|key| key.contains("://")));

    silhouette_text::lines(table.comments).try_for_each(|_| text.skip_line())?;
    selection.for_each_row(text, |row, kind, has_replaced| {
        entries.has_replaced_bytes = has_replaced;
        let (line, whole) = (row.line, || row.fields.join(&table.separator.character().to_string()));
        match kind {
            RowKind::Blank | RowKind::Comment => {}
            RowKind::AboveTitles | RowKind::Titles => entries.skip(Source { line, text: &whole() }),
            RowKind::Bad(finding) => entries.reject(finding, Source { line, text: &whole() }),
            RowKind::CutOff => return Err(FileError::OpenQuote { line }),
            RowKind::Entry => {
                let range = ranges.read(row);
                let source = Source { line, text: range.as_deref().unwrap_or(row.field(key)) };
                selection.doubts(row).for_each(|finding| entries.note(finding, source));
                entries.add_field(source, selection.value.map(|index| row.field(index)), has_urls)?;
            }
        }
        Ok(())
    })?;
    entries.warn(ranges.warning());
    Ok(())
}
