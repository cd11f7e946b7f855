//! Decides the form of a file, and hands its lines, rows or items to the entries.

use std::io::{self, Read};

use silhouette_table::{Format, Layout, Likelihood, Problem, QuotedLines, RowKind, SLIGHT_HEADER, Separator, Table};
use silhouette_text::{MAX_LINE_BYTES, ReadProgress, TextReader, first_line};

use super::{
    advice::{self, describe},
    document::refuse_documents,
    entries::Entries,
    error::FileError,
    finding::{Finding, Source},
    form::Form,
    json,
    range_columns::RangeColumns,
    selection::{MissedPaths, RowRole, Selection},
    table::{KeyTable, detect},
};
use crate::{FileSummary, KeyKind};

pub(super) fn read(
    content: impl Read,
    layout: Layout<'_>,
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
    if layout.format != Some(Format::Lines) && json::is_array(&beginning, text.has_read_all()) {
        if layout.columns.is_some() {
            return Err(FileError::JsonColumn);
        }
        entries.form = Form::JsonArray;
        json::read(&mut text, &mut entries)?;
        return entries.finish();
    }

    let table = detect(&beginning, kind, layout);
    entries.form = if layout.columns.is_some() { Form::Table } else { Form::of_lines(&beginning) };
    if kind == KeyKind::Text && layout.columns.is_none() {
        advice::check_lines_of_text(&table, entries.form, layout)?;
    }
    if layout.columns.is_some() || kind == KeyKind::Text && table.separator == Separator::NONE {
        let selection = Selection::of(&table, kind, layout.columns, || describe(&table, kind))?;
        check_header(&table, &mut entries)?;
        read_table(selection, layout, &mut text, &mut entries)?;
        return entries.finish();
    }
    check_header(&table, &mut entries)?;
    read_lines(&table, layout, &mut text, entries)
}

/// Refuses a first key that is probably a column's name.
fn check_header(table: &Table<'_>, entries: &mut Entries<'_>) -> Result<(), FileError> {
    match table.suspected_header() {
        Some((line, Likelihood::Slight)) => entries.warn(format!("line {line}: {SLIGHT_HEADER}")),
        Some((line, _)) => return Err(Problem::Header.in_line(line).into()),
        None => {}
    }
    Ok(())
}

/// Reads a file that should have an entry or a rule in each line.
fn read_lines(
    table: &Table<'_>,
    layout: Layout<'_>,
    text: &mut TextReader<'_>,
    mut entries: Entries<'_>,
) -> Result<FileSummary, FileError> {
    let (kind, form, beginning) = (entries.kind, entries.form, table.text);
    let has_rules = kind.has_hosts() && matches!(form, Form::Adblock | Form::Zone);
    let columns = Some(KeyTable { kind, sample: table }).filter(|table| !has_rules && table.has_columns());
    let needs_column = || FileError::NeedsColumn(describe(table, kind));
    if columns.is_some_and(|table| table.is_certain() || table.is_log_of_requests()) {
        return Err(needs_column());
    }
    if kind.has_hosts() {
        entries.preview(beginning);
    }
    // A number after an address is dropped as a count, although it may be a prefix length.
    let is_detected = layout.format.is_none();
    let mut ranges = columns
        .filter(|_| kind == KeyKind::Ip && is_detected)
        .map(|table| (RangeColumns::of(table, 0), table.splitter()));
    let mut quotes = (kind == KeyKind::Text && is_detected).then(QuotedLines::default);
    skip_stated_header(table, layout, text)?;
    while entries.prepare_for(text)? {
        let (line, (content, length)) = (text.line(), first_line(text.peek()?));
        // If even the first line is too long, nothing shows that this is a list, and `consume` refuses it.
        if length > MAX_LINE_BYTES && line > 1 {
            entries.reject(Finding::LongLine, Source { line, text: content });
            text.skip_line()?;
            continue;
        }
        entries.add_line(Source { line, text: content })?;
        if let Some(quotes) = &mut quotes {
            quotes.add(line, content);
        }
        if let Some((ranges, splitter)) = &mut ranges
            && let Some(row) = splitter.row(content, line).filter(|row| !row.is_blank())
        {
            ranges.read(&row);
        }
        text.consume(length)?;
    }
    quotes.map_or(Ok(()), |quotes| quotes.check())?;
    let summary = entries.finish().map_err(|error| match (error, columns) {
        (FileError::MostlyInvalid { .. }, Some(table)) if table.key_column().is_some() => needs_column(),
        // Ranges in columns of their own need more than another kind.
        (FileError::Ranges { .. }, Some(table)) if table.range_column().is_some() => needs_column(),
        (error @ FileError::MostlyInvalid { .. }, _) => advice::other_kind(beginning, form, kind).unwrap_or(error),
        (error, _) => error,
    })?;
    ranges.map_or(Ok(()), |(ranges, _)| ranges.check_beside_keys())?;
    Ok(summary)
}

/// Passes the header row and all above it, if the user has said that there is one.
pub(super) fn skip_stated_header(
    table: &Table<'_>,
    layout: Layout<'_>,
    text: &mut TextReader<'_>,
) -> Result<(), FileError> {
    let lines = table.header().filter(|_| layout.has_header == Some(true)).map_or(0, |header| header.line);
    Ok((0..lines).try_for_each(|_| text.skip_line())?)
}

fn read_table(
    mut selection: Selection<'_>,
    layout: Layout<'_>,
    text: &mut TextReader<'_>,
    entries: &mut Entries<'_>,
) -> Result<(), FileError> {
    let (table, key) = (selection.table, selection.key);
    let (mut ranges, mut paths) = (RangeColumns::of(table, key), MissedPaths::default());
    selection.value = selection.value.filter(|value| !ranges.has_ranges || *value != key + 1);
    let has_urls = table.kind == KeyKind::Url || table.most(|row| row.field(key).contains("://"));
    let (is_split_at_blanks, is_text) = (table.separator.is_blank(), table.kind == KeyKind::Text);

    selection.for_each_row(text, |row, role, has_replaced| {
        entries.has_replaced_bytes = has_replaced;
        let whole = Source { line: row.line, text: row.written };
        match role {
            RowRole::Other(RowKind::Caption | RowKind::Header) => entries.skip(whole),
            RowRole::Other(_) => {}
            RowRole::Bad(finding) => entries.reject(finding, whole),
            RowRole::CutOff => return Err(FileError::OpenQuote { line: row.line }),
            RowRole::Entry
                if row.is_misquoted(key) || selection.value.is_some_and(|column| row.is_misquoted(column)) =>
            {
                entries.reject(Finding::Misquoted, whole);
            }
            RowRole::Entry if is_split_at_blanks && is_text && row.fields.len() != table.width => {
                entries.reject(Finding::UnevenWords, whole);
            }
            RowRole::Entry => {
                paths.add(table.kind, row, key);
                let range = ranges.read(row);
                let source = Source { line: row.line, text: range.as_deref().unwrap_or(row.field(key)) };
                let is_uneven = row.fields.len() != table.width && (!is_split_at_blanks || selection.value.is_some());
                let doubts = [
                    (is_uneven, Finding::UnevenRow),
                    (row.line_breaks > 0, Finding::LongRow),
                    (is_split_at_blanks && is_text, Finding::SplitAtBlanks),
                    (!is_text && table.is_comment(row.written), Finding::CommentedRow),
                ];
                doubts.into_iter().filter(|(holds, _)| *holds).for_each(|(_, finding)| entries.note(finding, source));
                let value = selection.value.map(|index| row.field(index));
                entries.add_field(source, value, has_urls)?;
            }
        }
        Ok(())
    })?;
    if layout.format.is_some() {
        return Ok(());
    }
    if paths.are_missed() {
        return Err(FileError::Ambiguous(advice::ONLY_HOSTS));
    }
    ranges.check_ends().and_then(|()| ranges.check_beside_keys())
}
