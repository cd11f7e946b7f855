//! Turns the ends of edges, as a file writes them, into a graph with numbers or with names.
//!
//! Any text could be a name. So what is more likely a mistake is refused: a gap, a rounded number, a word among numbers,
//! a date, a piece of another format.

use std::{borrow::Cow, collections::HashMap};

use super::{EdgeList, EdgeListError};
use crate::{
    table::{SPREADSHEET_ERRORS, is_digits, is_numeric},
    vertices::number,
};

/// What programs write for a missing value.
const MISSING: [&str; 9] = ["NA", "N/A", "NaN", "nan", "NULL", "null", "None", "<NA>", "\\N"];

/// The ends of an edge. A vertex without an edge is written as a loop.
#[derive(Debug)]
pub(super) struct Ends<'a> {
    pub(super) line: usize,
    pub(super) names: [Cow<'a, str>; 2],
}

/// Builds the graph of the edges that `read` returns; it may be called twice. If people have chosen the columns, they
/// vouch for unusual names.
pub(super) fn graph<'a, I>(read: impl Fn() -> I, are_chosen: bool) -> Result<EdgeList, EdgeListError>
where
    I: Iterator<Item = Result<Ends<'a>, EdgeListError>>,
{
    let mut edges = Vec::new();
    for ends in read() {
        let [one, other] = &ends?.names;
        let Some(edge) = number(one).zip(number(other)) else { return named_graph(read(), are_chosen) };
        edges.push(edge);
    }
    Ok(EdgeList::of_numbers([], edges))
}

fn named_graph<'a>(
    read: impl Iterator<Item = Result<Ends<'a>, EdgeListError>>,
    are_chosen: bool,
) -> Result<EdgeList, EdgeListError> {
    // Each name, in the order of appearance, and the line that it first appears in.
    let (mut names, mut lines) = (Vec::new(), Vec::new());
    let (mut indices, mut edges) = (HashMap::new(), Vec::new());
    for ends in read {
        let ends = ends?;
        let [one, other] = ends.names.map(|name| {
            *indices.entry(name).or_insert_with_key(|name| {
                names.push(name.clone());
                lines.push(ends.line);
                names.len() as u64 - 1
            })
        });
        edges.push((one, other));
    }
    let first = |test: &dyn Fn(&str) -> bool| names.iter().position(|name| test(name)).map(|index| lines[index]);
    if let Some(line) = first(&is_rounded) {
        return Err(EdgeListError::Rounded(line));
    }
    let is_word = |name: &str| !is_id(name);
    let are_words: Vec<_> = names.iter().map(|name| is_word(name)).collect();
    let words = edges.iter().flat_map(|&(one, other)| [one, other]).filter(|&end| are_words[end as usize]).count();
    // Less than a third of the ends.
    let has_few_words = words * 3 < edges.len() * 2;
    let has_only_numbers = names.iter().all(|name| is_numeric(name));
    let is_unusual = |name: &str| {
        MISSING.contains(&name)
            || is_syntax(name)
            || is_time(name)
            || has_few_words && is_word(name)
            || has_only_numbers && is_fraction(name)
    };
    match first(&|name| is_invalid(name) || !are_chosen && is_unusual(name)) {
        Some(line) => Err(EdgeListError::NotAnEdge(line)),
        None => Ok(EdgeList::of_names(&names, edges)),
    }
}

/// Points out two names that differ only in capitals or in their spaces, and so may be one vertex.
pub(super) fn doubt_about_spelling(names: &[String]) -> Option<String> {
    let mut seen = HashMap::with_capacity(names.len());
    names.iter().find_map(|name| {
        let other = seen.insert(name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase(), name)?;
        Some(format!("{other:?} and {name:?} were read as two vertices; if they are one, spell them alike"))
    })
}

fn is_invalid(name: &str) -> bool {
    name.is_empty() || name.contains(char::is_control) || SPREADSHEET_ERRORS.contains(&name)
}

/// Whether a name is a whole number of any length, perhaps with its digits in groups: `007`, `1 004`, `1,004`.
fn is_id(name: &str) -> bool {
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

fn is_fraction(name: &str) -> bool {
    name.contains(['.', ',']) && !is_id(name)
}

fn is_rounded(name: &str) -> bool {
    (name.contains("e+") || name.contains("E+")) && is_numeric(name) && number(name).is_none()
}
