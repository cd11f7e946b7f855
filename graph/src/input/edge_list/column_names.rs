//! Finds the columns of an edge's ends by their names.

use std::{borrow::Cow, collections::HashSet};

use silhouette_table::simplified;

use crate::input::table::Row;

/// Words for the first end of an edge, and words for the second. Column names may add the same text to both: `SourceId`
/// and `TargetId`.
const ROLES: [(&[&str], &[&str]); 10] = [
    (&["source", "src", "from", "origin"], &["target", "tgt", "trg", "dst", "dest", "destination", "to"]),
    (&["sender"], &["recipient", "receiver"]),
    (&["follower"], &["followee", "followed", "following"]),
    (&["caller"], &["callee"]),
    (&["payer"], &["payee"]),
    (&["citing"], &["cited"]),
    (&["head"], &["tail"]),
    (&["parent"], &["child"]),
    (&["ego"], &["alter"]),
    (&["user", "person"], &["friend", "contact"]),
];
/// The same, but vertices have such names too: `node1` and `node2`.
const MARKS: [(&[&str], &[&str]); 7] = [
    (&["0"], &["1"]),
    (&["1"], &["2"]),
    (&["a"], &["b"]),
    (&["u"], &["v"]),
    (&["i"], &["j"]),
    (&["row"], &["col", "column"]),
    (&["start"], &["end"]),
];
/// Names of columns that describe an edge. The empty one is that of row numbers.
#[rustfmt::skip]
const ATTRIBUTES: [&str; 30] = [
    "", "unnamed0", "index", "idx", "edgeid", "rating", "sign", "length", "distance", "cost", "time", "timestamp", "ts",
    "date", "datetime", "day", "year", "month", "week", "hour", "start", "end", "valid", "duration", "type", "label",
    "relation", "port", "lat", "lon",
];
/// The same, for columns in which 0 may mean that there is no edge.
pub(super) const WEIGHTS: [&str; 5] = ["weight", "value", "count", "amount", "score"];
/// Names of columns with vertices.
#[rustfmt::skip]
const VERTEX_WORDS: [&str; 21] = [
    "vertex", "vertices", "node", "nodes", "id", "name", "names", "user", "username", "person", "people", "member",
    "email", "mail", "account", "customer", "employee", "student", "patient", "author", "full",
];

/// Whether a row names the ends of an edge. Vertices may be called `node1` and `node2` too, but then the other cells look like that.
pub(super) fn surely_name_ends(column_names: &[Cow<'_, str>], cells: &HashSet<&str>) -> bool {
    let letters = |text: &str| text.replace(|character: char| !character.is_alphabetic(), "");
    let is_unlike_vertices = |[one, _]: [usize; 2]| {
        let column_name = column_names[one].trim();
        column_name.len() > 1 && !cells.is_empty() && !cells.iter().any(|cell| letters(cell) == letters(column_name))
    };
    pair(column_names, &ROLES).is_some() || pair(column_names, &MARKS).is_some_and(is_unlike_vertices)
}

/// Whether a row is `0,1,2` and so on.
pub(super) fn numbers_columns(row: &Row<'_>) -> bool {
    row.fields.iter().enumerate().all(|(column, field)| *field == column.to_string())
}

/// The columns of an edge's ends, if their names say so.
pub(super) fn ends(column_names: &[Cow<'_, str>]) -> Option<[usize; 2]> {
    pair(column_names, &ROLES).or_else(|| pair(column_names, &MARKS))
}

/// Whether a column's name is a bare word for the first end, as `Source` is and `From Bank` is not. After two other
/// columns, as in `employee,manager,from,to`, `from` may begin a period.
pub(super) fn is_certain_source(column_names: &[Cow<'_, str>], column: usize) -> bool {
    let column_name = simplified(&column_names[column]);
    let may_be_time = column_name == "from" && candidates(&column_names[..column]).len() >= 2;
    !may_be_time && ROLES.iter().any(|(firsts, _)| firsts.contains(&&*column_name))
}

/// The columns that may have vertices.
pub(super) fn candidates(column_names: &[Cow<'_, str>]) -> Vec<usize> {
    (0..column_names.len()).filter(|&column| !is_attribute(&column_names[column])).collect()
}

/// Whether a name is that of a column that describes an edge, such as its weight.
pub(super) fn is_attribute(column_name: &str) -> bool {
    let column_name = simplified(column_name);
    ATTRIBUTES.contains(&&*column_name) || WEIGHTS.contains(&&*column_name)
}

/// Whether two column names refer to two kinds of thing, as `user_id` and `item_id` do.
pub(super) fn name_two_kinds(column_names: [&str; 2]) -> bool {
    let words = column_names.map(|column_name| simplified(column_name).replace(char::is_numeric, ""));
    let is_role = |word: &str| ROLES.iter().any(|(firsts, seconds)| firsts.contains(&word) || seconds.contains(&word));
    let is_kind = |word: &String| is_vertex_word(word) || word.len() > 1 && !is_role(word.trim_end_matches("id"));
    words[0] != words[1] && words.iter().all(is_kind)
}

pub(crate) fn is_vertex_word(column_name: &str) -> bool {
    let column_name = simplified(column_name);
    let word =
        ["id", "name", "address"].iter().find_map(|end| column_name.strip_suffix(end)).filter(|word| !word.is_empty());
    VERTEX_WORDS.contains(&word.unwrap_or(&column_name))
}

/// The first two column names that differ only in such a pair of words. The words alone come before longer column
/// names.
fn pair(column_names: &[Cow<'_, str>], words: &[(&[&str], &[&str])]) -> Option<[usize; 2]> {
    let simple: Vec<_> = column_names.iter().map(|column_name| simplified(column_name)).collect();
    words.iter().find_map(|(firsts, seconds)| {
        let mut found = Vec::new();
        for (one, column_name) in simple.iter().enumerate() {
            for (at, word) in firsts.iter().flat_map(|word| column_name.match_indices(word)) {
                let (before, after) = (&column_name[..at], &column_name[at + word.len()..]);
                let added = format!("{before}{after}");
                // `start` and `end` alone are times, unlike the `_start` and `_end` of Neo4j.
                let is_time = column_names[one].eq_ignore_ascii_case("start");
                if is_time || !added.is_empty() && is_attribute(&added) {
                    continue;
                }
                let partners: Vec<_> = seconds.iter().map(|word| format!("{before}{word}{after}")).collect();
                let other = simple.iter().position(|column_name| partners.contains(column_name));
                found.extend(other.map(|other| (!added.is_empty(), [one, other])));
            }
        }
        found.into_iter().min().map(|(_, columns)| columns)
    })
}
