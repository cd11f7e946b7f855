//! Formats that a file announces in its first lines: those that are read, and those that are refused by name.

use silhouette_text::lines;

use super::{EdgeList, EdgeListError, Reading};
use crate::{
    partition::is_part,
    table::{FIRST_ROWS, SEPARATORS, data_lines},
    vertices::number,
};

/// Maximum number of vertices that a file may declare. They take up memory even if no line mentions them.
const MAX_DECLARED_VERTICES: u64 = 1 << 26;
const CONVERT: &str = "convert it to an edge list, for example with NetworkX's write_edgelist";

/// Reads Matrix Market and DIMACS, refuses other announced formats, and returns `None` for tables.
pub(super) fn read(text: &str, has_columns: bool) -> Result<Option<(EdgeList, Reading)>, EdgeListError> {
    if is_part(text) {
        return Err(EdgeListError::Foreign { format: "a worker's part", advice: "give the edge list instead" });
    }
    let first = lines(text).map(str::trim).find(|line| !line.is_empty()).unwrap_or_default().to_lowercase();
    if first.starts_with('%') && first.trim_start_matches(['%', ' ']).starts_with("matrixmarket") {
        return Ok(Some((matrix_market(&first, text)?, Reading::of("a Matrix Market file"))));
    }
    let is_dimacs = |line: &str| matches!(words(line)[..], ["p", _, vertices, _] if number(vertices).is_some());
    if dimacs_lines(text).next().is_some_and(|(_, line)| is_dimacs(line)) {
        return Ok(Some((dimacs(text)?, Reading::of("a DIMACS file"))));
    }
    match foreign_format(text).filter(|_| !has_columns) {
        Some(format) => Err(EdgeListError::Foreign { format, advice: CONVERT }),
        None => Ok(None),
    }
}

fn foreign_format(text: &str) -> Option<&'static str> {
    let start: Vec<_> = data_lines(text).take(FIRST_ROWS).map(|(_, line)| line.trim().to_lowercase()).collect();
    let first = start.first()?;
    let has = |text| start.iter().any(|line| line.contains(text));
    let word = first.split([' ', '\t', '{', '[']).next()?;
    // Braces and brackets may also enclose a name.
    let is_json =
        first.strip_prefix(['{', '[']).is_some_and(|rest| rest.is_empty() || rest.starts_with(['"', '{', '[', ' ']));
    // The attributes of an edge follow only one of its ends.
    let has_one_end = |line: &String| {
        let before = line.split_once("{}").or_else(|| line.split_once("{'"));
        before.is_some_and(|(ends, _)| ends.split(SEPARATORS).filter(|end| !end.is_empty()).count() == 1)
    };
    Some(match word {
        _ if first.starts_with('<') && has("<graphml") => "GraphML",
        _ if first.starts_with('<') && has("<gexf") => "GEXF",
        _ if first.starts_with("<?xml") || first.starts_with("<!doctype") || first.starts_with("<html") => {
            "XML or HTML"
        }
        _ if first.starts_with("<http") => "RDF",
        _ if is_json => "JSON",
        "graph" | "digraph" | "strict" if has("{") => "Graphviz DOT",
        "graph" | "creator" if has("[") => "GML",
        "*vertices" | "*network" => "Pajek",
        "dl" if has("n=") || has("n =") => "UCINET DL",
        _ if start[1..].iter().any(has_one_end) => "a multiline adjacency list of NetworkX",
        _ if first.starts_with("nodedef>") => "GDF",
        _ if start.iter().any(|line| line.starts_with("leda.graph")) => "LEDA",
        _ if lines(text).any(|line| line.trim() == "#") && is_trivial_graph_format(text) => "Trivial Graph Format",
        _ => return None,
    })
}

/// Whether a lone `#` divides lines of vertices from lines of edges.
fn is_trivial_graph_format(text: &str) -> bool {
    let vertices = lines(text).take_while(|line| line.trim() != "#").map(words);
    let vertices: Vec<_> = vertices.filter(|words| !words.is_empty()).collect();
    let is_vertex = |(words, expected): (&Vec<&str>, u64)| {
        number(words[0]).is_some_and(|found| found + 1 == expected || found == expected)
            && words.get(1).is_none_or(|label| number(label).is_none())
    };
    !vertices.is_empty() && vertices.iter().zip(1..).all(is_vertex)
}

/// The matrix has one entry per edge and one row per vertex.
fn matrix_market(banner: &str, text: &str) -> Result<EdgeList, EdgeListError> {
    if !words(banner).contains(&"coordinate") {
        return Err(EdgeListError::NotAGraph { line: 1, what: "a dense matrix" });
    }
    let mut entries = data_lines(text);
    let (line, sizes) = entries.next().ok_or(EdgeListError::Empty)?;
    let sizes: Vec<_> = sizes.split_whitespace().map(number).collect();
    let [Some(height), Some(width), Some(announced)] = sizes[..] else { return Err(EdgeListError::NotAnEdge(line)) };
    if height != width {
        return Err(EdgeListError::NotAGraph { line, what: "a non-square matrix" });
    }
    let edges = numbered_edges(line, height, entries)?;
    if edges.len() as u64 != announced {
        return Err(EdgeListError::Incomplete { announced, found: edges.len() as u64 });
    }
    Ok(EdgeList::of_numbers(1..=height, edges))
}

/// `p edge VERTICES EDGES`, then `e ONE OTHER` for each edge, or `a` for each arc.
fn dimacs(text: &str) -> Result<EdgeList, EdgeListError> {
    let mut entries = dimacs_lines(text);
    let (line, sizes) = entries.next().ok_or(EdgeListError::Empty)?;
    let sizes: Vec<_> = sizes.split_whitespace().map(number).collect();
    let [_, _, Some(vertices), Some(announced)] = sizes[..] else { return Err(EdgeListError::NotAnEdge(line)) };
    let entries = entries.filter(|(_, line)| !line.starts_with(['n', 'v']));
    let edges = numbered_edges(line, vertices, entries.map(|(at, line)| (at, line.trim_start_matches(['e', 'a']))))?;
    // Some files count each edge at both ends.
    if ![1, 2].iter().any(|ends| edges.len() as u64 * ends == announced) {
        return Err(EdgeListError::Incomplete { announced, found: edges.len() as u64 });
    }
    Ok(EdgeList::of_numbers(1..=vertices, edges))
}

fn dimacs_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    data_lines(text).filter(|(_, line)| line.split_whitespace().next() != Some("c"))
}

/// Parses lines that begin with two vertices from 1 to the number that line `declared_in` gives.
fn numbered_edges<'a>(
    declared_in: usize,
    vertices: u64,
    entries: impl Iterator<Item = (usize, &'a str)>,
) -> Result<Vec<(u64, u64)>, EdgeListError> {
    if vertices > MAX_DECLARED_VERTICES {
        return Err(EdgeListError::NotAGraph { line: declared_in, what: "more than 67,108,864 vertices" });
    }
    let edge = |(line, text): (usize, &str)| {
        let mut ends = text.split_whitespace().map(|word| number(word).filter(|end| (1..=vertices).contains(end)));
        ends.next().flatten().zip(ends.next().flatten()).ok_or(EdgeListError::NotAnEdge(line))
    };
    entries.map(edge).collect()
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}
