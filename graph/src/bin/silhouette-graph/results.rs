//! The kinds of files that the program writes results to, and how it recognises them. It replaces no other file.

use std::{collections::BTreeSet, fs::File, io, path::Path};

use serde_json::{Map, Value};
use silhouette_graph::{Vertices, simulation::is_plot};

/// The columns of each table.
pub(crate) const CORES: &[&str] = &["vertex", "core number"];
pub(crate) const CAPPED_CORES: &[&str] = &["vertex", "core number", "capped"];
pub(crate) const DEGREES: &[&str] = &["vertex", "degree"];
pub(crate) const MEMBERS: &[&str] = &["vertex"];
pub(crate) const CENTRALITIES: &[&str] = &["vertex", "centrality"];
pub(crate) const HISTOGRAM: &[&str] = &["least degree", "greatest degree", "vertices", "standard error"];
pub(crate) const GROUP_EDGES: &[&str] = &["group", "other group", "edges", "standard error"];
const TABLES: [&[&str]; 7] = [CORES, CAPPED_CORES, DEGREES, MEMBERS, CENTRALITIES, HISTOGRAM, GROUP_EDGES];

/// The comment above a confidential TSV file. CSV and JSON Lines have no comments.
pub(crate) const NOT_PRIVATE: &str =
    "not private: computed from exact lists of neighbours; this file can reveal edges to its readers";

/// What programs call a column.
pub(crate) fn key(column: &str) -> String {
    column.to_lowercase().replace(' ', "_")
}

/// Whether a file with this start is empty or is a result, for a graph with these vertices.
pub(crate) fn is_replaceable(path: &Path, start: &[u8], vertices: &Vertices) -> io::Result<bool> {
    let start = String::from_utf8_lossy(start);
    let first = start.split('\n').next().unwrap_or_default();
    if first == MEMBERS[0] {
        return Ok(is_subgraph(csv::Reader::from_path(path)?, vertices));
    }
    let object = serde_json::from_str::<Map<String, Value>>(first).ok();
    let has_columns = |columns: &&[&str]| {
        let keys: Vec<_> = columns.iter().copied().map(key).collect();
        match &object {
            Some(object) => object.keys().collect::<BTreeSet<_>>() == keys.iter().collect(),
            None => first == keys.join(",") || first == keys.join("\t"),
        }
    };
    Ok(start.is_empty() || first.contains(NOT_PRIVATE) || TABLES.iter().any(has_columns) || is_plot(&start))
}

/// A list of declared vertices may have the same column name as the members of a subgraph. Those are sorted, and are
/// only some of the vertices.
fn is_subgraph(mut list: csv::Reader<File>, vertices: &Vertices) -> bool {
    let members: Option<Vec<_>> = list.records().map(|record| vertices.find(record.ok()?.get(0)?)).collect();
    members.is_some_and(|members| members.is_sorted() && members.len() < vertices.numbers().len())
}
