//! Turns the ends of edges, as a file writes them, into a graph with numbers or with names.
//!
//! Any text could be a name. So what is more likely a mistake is refused: a missing value, a rounded number, a word among
//! numbers, a date, a piece of another format.

use std::{borrow::Cow, collections::HashMap};

use silhouette_table::{MISSING, SPREADSHEET_ERRORS, is_number};

use super::{EdgeList, EdgeListError, Hints};
use crate::{input::table::is_digits, vertices::number};

/// A line, and the ends of its edge. A vertex without an edge is written as a loop.
type Ends<'a> = Result<(usize, [Cow<'a, str>; 2]), EdgeListError>;

/// Builds the graph of the edges that `read` returns; it may be called twice. `has_header` says whether
/// column names identify the ends.
pub(super) fn graph<'a, I: Iterator<Item = Ends<'a>>>(
    read: impl Fn() -> I,
    hints: Hints<'_>,
    has_header: bool,
) -> Result<EdgeList, EdgeListError> {
    let mut edges = Vec::new();
    for ends in read() {
        let (_, [one, other]) = &ends?;
        let Some(edge) = number(one).zip(number(other)) else { return named_graph(read(), hints, has_header) };
        edges.push(edge);
    }
    Ok(EdgeList::of_numbers([], edges))
}

fn named_graph<'a>(
    read: impl Iterator<Item = Ends<'a>>,
    hints: Hints<'_>,
    has_header: bool,
) -> Result<EdgeList, EdgeListError> {
    // Each name, in the order of appearance, and the line that it first appears in.
    let (mut names, mut lines) = (Vec::new(), Vec::new());
    let (mut indices, mut edges, mut words) = (HashMap::new(), Vec::new(), 0);
    for ends in read {
        let (line, ends) = ends?;
        words += ends.iter().filter(|name| !is_id(name)).count();
        let [one, other] = ends.map(|name| {
            *indices.entry(name).or_insert_with_key(|name| {
                names.push(name.clone());
                lines.push(line);
                names.len() as u64 - 1
            })
        });
        edges.push((one, other));
    }
    // Less than a third of the ends.
    let has_few_words = words * 3 < edges.len() * 2;
    let has_only_numbers = names.iter().all(|name| is_number(name));
    // The punctuation of a format is in many names. Below a header row, a few such names have only been cut off.
    let may_be_cut_off = has_header && names.iter().filter(|name| is_syntax(name)).count() <= names.len().div_ceil(4);
    for (name, line) in names.iter().map(AsRef::as_ref).zip(lines) {
        let cause = match name {
            "" => "a field is empty; fill it in, or remove the line",
            _ if is_rounded(name) => return Err(EdgeListError::Rounded(line)),
            _ if name.contains(char::is_control) => "a name has a line break or another control character; remove that",
            _ if SPREADSHEET_ERRORS.contains(&name) => "it has an error of a spreadsheet, such as #N/A; correct that",
            _ if hints.vouch_for(name) => continue,
            _ if MISSING.contains(&name) => {
                "it has a missing value such as NA; if that is a name, pass --columns \
                 (columns= in Python)"
            }
            _ if is_syntax(name) && !(may_be_cut_off && name.contains(char::is_alphabetic)) => {
                "a field has an unmatched bracket or ends with punctuation; remove that, and put names such as the tuple \
                 (0, 1) in double quotes; if it is a whole name, pass --columns (columns= in Python)"
            }
            _ if is_time(name) => {
                "it has a date or a time; choose the ends of the edges with --columns \
                 (columns= in Python)"
            }
            _ if is_id(name) => continue,
            _ if has_only_numbers && name.contains(['.', ',']) => {
                "it has a fraction or several vertices in a field; write one edge per line, or choose its ends with \
                 --columns (columns= in Python)"
            }
            _ if has_few_words => {
                "it has text, a sign or several vertices among numbers; if that is a name, pass --columns \
                 (columns= in Python)"
            }
            _ => continue,
        };
        return Err(EdgeListError::NotAVertex(line, cause));
    }
    Ok(EdgeList::of_names(&names, edges))
}

/// Whether a name is a whole number of any length, perhaps with its digits in groups: `007`, `1 004`, `1,004`.
pub(super) fn is_id(name: &str) -> bool {
    let mut groups = name.split([' ', '\u{a0}', '\u{202f}', ',', '\'']);
    let is_grouped = groups.next().is_some_and(is_digits) && groups.all(|group| group.len() == 3 && is_digits(group));
    is_grouped || number(name).is_some()
}

/// Whether a name has punctuation that belongs to the file's format: `(1,`, `2;`, `->`.
fn is_syntax(name: &str) -> bool {
    let is_unbalanced = |[open, close]: [char; 2]| name.matches(open).count() != name.matches(close).count();
    name.ends_with([',', ';', ':'])
        || name.bytes().all(|byte| byte.is_ascii_punctuation())
        || [['(', ')'], ['[', ']'], ['{', '}']].into_iter().any(is_unbalanced)
}

/// Whether a name is a date or a time of day.
fn is_time(name: &str) -> bool {
    let digits = |separator| {
        let groups = name.split(['T', ' ']).next().unwrap_or_default().split(separator);
        groups.map(|group| if is_digits(group) { group.len() } else { 0 }).collect::<Vec<_>>()
    };
    matches!(digits('-')[..], [4, 2, 2])
        || matches!(digits('/')[..], [1 | 2, 1 | 2, 4] | [4, 2, 2])
        || matches!(digits(':')[..], [1 | 2, 2, 2])
}

fn is_rounded(name: &str) -> bool {
    (name.contains("e+") || name.contains("E+")) && is_number(name) && number(name).is_none()
}
