//! Decides the separator of a table.
//!
//! A stated format or a first line such as `sep=;` settles it. Otherwise the candidates are the marks that divide most rows, then
//! blanks, and then a single column. The first candidate that has the selected names and fits the reader's keys wins. Marks are
//! ordered by how evenly they divide the rows, and a tie is an error.

use std::{borrow::Cow, cmp::Reverse};

use silhouette_text::{first_line, lines};

use crate::{
    comments::{Comments, declared_separator},
    content::{Content, Fit},
    error::{Problem, TableError},
    header,
    layout::{Format, Keys, Layout},
    row::{Row, is_number, is_word},
    sample::Sample,
    splitter::Separator,
};

const TABS: Separator = Separator::Mark(b'\t');
const COMMAS: Separator = Separator::Mark(b',');

/// The text with its most likely separator, and the reason if that is in doubt.
pub(crate) fn choose<'a>(text: &'a str, layout: Layout<'_>, content: &dyn Content) -> (Sample<'a>, Option<TableError>) {
    let keys = content.keys();
    let comments = Comments::of(text, keys);
    let with = |separator| Sample::new(text, separator, comments);
    let stated = match layout.format {
        Some(Format::Tsv) => Some(Separator::PlainTabs),
        Some(Format::Lines) => Some(Separator::Lines),
        _ => declared_separator(first_line(text).0),
    };
    if let Some(separator) = stated {
        return (with(separator), None);
    }

    let marks = if keys == Keys::Hashes { &b"\t;,|:"[..] } else { b"\t;,|" };
    let mut candidates: Vec<_> = marks.iter().map(|mark| with(Separator::Mark(*mark))).collect();
    candidates.retain(|sample| sample.is_divided(layout.is_csv()) && (keys == Keys::Text || !are_tabs_blanks(sample)));
    let words = with(if matches!(keys, Keys::Text | Keys::Names) { Separator::Blanks } else { Separator::LogBlanks });
    let are_spaces_unclear = keys == Keys::Text && are_spaces_unclear(&words, layout);
    candidates.extend(Some(words).filter(|words| may_have_blanks(words, layout, keys)));
    candidates.push(with(Separator::NONE));

    let mut ranked: Vec<_> =
        candidates.into_iter().map(|sample| (Rank::of(&sample, layout, content), sample)).collect();
    // The sort is stable, so tabs win a tie.
    ranked.sort_by_key(|(rank, _)| Reverse(*rank));
    let (rank, best) = ranked.remove(0);
    let rival = ranked.iter().find(|(other, sample)| is_rival((rank, &best), (*other, sample), layout, keys));
    let problem = match rival {
        Some((_, rival)) => Some(Problem::Separator(best.separator.character(), rival.separator.character())),
        None if best.separator == Separator::NONE && are_spaces_unclear => Some(Problem::Spaces),
        None if keys == Keys::Text && !layout.is_csv() => suggests_another(&best, layout),
        None => None,
    };
    let doubt = problem.zip(best.first_rows.first()).map(|(problem, row)| problem.in_line(row.line));
    (best, doubt)
}

/// How well a separator suits a text. The fields are compared in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::struct_excessive_bools, reason = "each is a criterion of its own")]
struct Rank {
    has_selected_names: bool,
    fit: Fit,
    is_mark: bool,
    /// Among names, `1;2;0,5` has a decimal comma, since the semicolon has divided the row twice before it.
    has_two_plain_fields: bool,
    /// For a mark, the number of rows without it.
    undivided_rows: Reverse<usize>,
    /// For a mark, the number of rows that lack the usual width.
    uneven_rows: Reverse<usize>,
    has_selected_numbers: bool,
    /// A wrong separator leaves quotes in its fields.
    has_no_stray_quotes: bool,
}

impl Rank {
    fn of(sample: &Sample<'_>, layout: Layout<'_>, content: &dyn Content) -> Self {
        let is_mark = sample.width > 1 && !sample.separator.is_blank();
        let is_stray = |field: &Cow<'_, str>| matches!(field, Cow::Borrowed(text) if text.contains('"'));
        let has_stray_quotes = |row: &Row<'_>| !row.misquoted.is_empty() || row.fields.iter().any(is_stray);
        let has_mark =
            |row: &Row<'_>, column| !row.is_quoted(column) && row.field(column).contains(['\t', ',', ';', '|']);
        let begins_plainly = |row: &Row<'_>| !has_mark(row, 0) && !has_mark(row, 1);
        let undivided_rows = sample.first_rows.iter().filter(|row| row.fields.len() == 1).count();
        Self {
            has_selected_names: layout.named_columns().is_some_and(|names| header::with_names(sample, names).is_some()),
            fit: content.fit(sample),
            is_mark,
            has_two_plain_fields: is_mark
                && content.keys() != Keys::Text
                && (sample.separator == TABS || sample.most(begins_plainly)),
            undivided_rows: Reverse(if is_mark { undivided_rows } else { 0 }),
            uneven_rows: Reverse(if is_mark { sample.uneven_rows() } else { 0 }),
            has_selected_numbers: layout.numbered_columns().all(|column| column < sample.width),
            has_no_stray_quotes: is_mark && !sample.first_rows.iter().any(has_stray_quotes),
        }
    }
}

/// Whether another mark is as plausible as the best one. Tabs are rare within fields, so they win a tie unless the file is said to be
/// CSV, and even a few rows without one do not rule them out.
fn is_rival(best: (Rank, &Sample<'_>), other: (Rank, &Sample<'_>), layout: Layout<'_>, keys: Keys) -> bool {
    let ((rank, best), (other_rank, other)) = (best, other);
    let is_csv = keys == Keys::Text && layout.is_csv();
    match (best.separator, other.separator) {
        _ if !rank.is_mark || !other_rank.is_mark => false,
        (TABS, _) if !is_csv => false,
        (_, TABS) if !is_csv && keys == Keys::Text => rank.has_selected_names == other_rank.has_selected_names,
        // In `Alder, Ann;3`, a few rows without a value do not make the comma the separator.
        (COMMAS, Separator::Mark(b';')) if best.is_padded && keys == Keys::Text => {
            rank.has_selected_names == other_rank.has_selected_names
        }
        _ => rank == other_rank,
    }
}

/// Whether blanks may separate the columns. Text often has spaces, so there it takes a selected column, numbers or quotes to show it.
fn may_have_blanks(words: &Sample<'_>, layout: Layout<'_>, keys: Keys) -> bool {
    if keys != Keys::Text {
        return keys == Keys::Names || words.is_divided(false);
    }
    // A single word above the others is the name of their one column, unless they begin with R's row names.
    let has_row_name = |row: &Row<'_>| row.fields.len() > 1 && row.is_quoted(0) && row.misquoted.is_empty();
    if !words.is_divided(false) || words.first_rows[0].fields.len() == 1 && !words.most(has_row_name) {
        return false;
    }
    let is_selected = layout.numbered_columns().any(|column| column > 0)
        || layout.named_columns().is_some_and(|names| header::with_names(words, names).is_some());
    if !is_selected && words.first_rows.iter().any(|row| row.written.contains('\t')) {
        return false;
    }
    let is_numeric = |word: &str| word.starts_with(|first: char| first.is_ascii_digit()) || is_number(word);
    let has_numbers = words.most(|row| row.fields.iter().any(|word| is_numeric(word)));
    let is_log = words.evenness() * 5 >= words.first_rows.len() * 4
        && words.most(|row| row.fields.iter().any(|word| is_word(word)));
    let (rows, is_counted) =
        (&words.first_rows, |row: &Row<'_>| is_number(row.field(1)) || is_not_finite(row.field(1)));
    let has_counts = words.width == 2 && (words.most(is_counted) || rows.len() > 1 && rows[1..].iter().all(is_counted));
    let has_quoted_words = words.most(|row| row.quoted.len() > 1 && row.misquoted.is_empty());
    is_selected
        || has_quoted_words
        || !layout.is_csv() && (has_counts || has_numbers && (is_log || layout.columns.is_some()))
}

/// Whether a word is `inf` or `NaN`, as programs write them. `Nan` and `Infinity` are also names.
fn is_not_finite(word: &str) -> bool {
    matches!(word.trim_start_matches('-'), "inf" | "Inf" | "nan" | "NaN")
}

/// Whether the first column is selected among lines that all have the same number of words, such as `Ann Alder` or `ann red`.
fn are_spaces_unclear(words: &Sample<'_>, layout: Layout<'_>) -> bool {
    !layout.is_csv()
        && layout.numbered_columns().next().is_some()
        && words.width > 1
        && words.evenness() == words.first_rows.len()
}

/// Whether tabs only align numbers, or take turns with spaces, so that there are no empty fields between them.
fn are_tabs_blanks(sample: &Sample<'_>) -> bool {
    let written = || sample.first_rows.iter().map(|row| row.written);
    let width = written().next().map_or(0, |first| first.split_whitespace().count());
    let is_alike = |line: &str| line.split_whitespace().count() == width && line.split_whitespace().all(is_number);
    let lacks_tabs = |line: &str| !line.contains('\t') && !line.trim().is_empty() && !sample.is_comment(line);
    sample.separator == TABS
        && written().all(is_alike)
        && (written().any(|line| line.starts_with('\t') || line.contains("\t\t")) || lines(sample.text).any(lacks_tabs))
}

/// Doubts the separator of keys and values, if every row suggests another reading.
fn suggests_another(sample: &Sample<'_>, layout: Layout<'_>) -> Option<Problem> {
    let rows = sample.first_rows.get(usize::from(layout.has_header == Some(true))..)?;
    let all = |holds: fn(&Row<'_>) -> bool| !rows.is_empty() && rows.iter().all(holds);
    let remedy = match sample.separator {
        _ if sample.width != 2 => return None,
        Separator::Mark(b'|') if layout.columns.is_none() && all(ends_in_count) => {
            return Some(Problem::Separator('|', ' '));
        }
        Separator::Mark(b',' | b';') => "at their commas or semicolons with --format csv",
        Separator::Blanks if layout.columns.is_none() => "at their spaces with --column 1,2",
        _ => return None,
    };
    let reason = if !sample.separator.is_blank() && all(ends_in_number_with_comma) {
        "the comma may be part of a number"
    } else if all(is_wrapped) {
        "every key would begin with a bracket or an apostrophe"
    } else if all(has_colon) {
        "every key would have a colon, which may be the separator"
    } else {
        return None;
    };
    Some(Problem::OtherSeparator { reason, remedy })
}

/// `sp|P12345 3`, but not `ann| 3`.
fn ends_in_count(row: &Row<'_>) -> bool {
    row.field(1).trim().rsplit_once(' ').is_some_and(|(_, last)| is_number(last))
}

/// `alice 3,5` and `Alderland 2,866`, but neither `Alder, 3` nor `Route 66;2,5`.
fn ends_in_number_with_comma(row: &Row<'_>) -> bool {
    let last = row.written.trim_end().rsplit_once(' ').map_or("", |(_, last)| last.trim_start_matches(['-', '+']));
    last.contains(',')
        && last.split([',', '.']).all(|part| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit()))
}

/// `(alice,red)` and `'alice',3`, but not `(a) b,c`.
fn is_wrapped(row: &Row<'_>) -> bool {
    matches!(row.field(0).as_bytes(), [b'\'', .., b'\''])
        || row.field(0).starts_with(['(', '[', '{']) && row.field(1).trim_end().ends_with([')', ']', '}'])
}

/// `alice: 3`, but not `2001:db8::,1`.
fn has_colon(row: &Row<'_>) -> bool {
    row.field(0).contains(": ") || row.field(0).ends_with(':') && row.written.contains(": ")
}
