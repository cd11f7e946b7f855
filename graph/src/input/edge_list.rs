//! Reads graphs in common file formats.
//!
//! | source | format |
//! |---|---|
//! | SNAP, KONECT | comments, then two vertices per line, optionally with a time or weight |
//! | Matrix Market, Network Repository, DIMACS | a line with sizes, then two vertices per line |
//! | OGB, Gephi, pandas, R, LDBC, Neo4j | a table, with or without a header row |
//! | `NetworkX` | `write_edgelist`: two vertices and a Python dictionary; `write_adjlist`: a vertex and its neighbours |
//! | numpy, `PyTorch` Geometric | an adjacency matrix; an `edge_index` of two lines |
//!
//! A file that could be read in two ways is refused, or read with a [doubt](Reading::doubts).

mod body;
mod column_names;
mod columns;
mod content;
mod doubts;
mod ends;
mod error;
mod formats;
mod layout;
mod metis;

use std::path::Path;

pub(crate) use column_names::is_vertex_word;
pub use columns::{Columns, ColumnsError};
pub(crate) use doubts::about_names;
pub use error::EdgeListError;
pub use layout::Shape;
use silhouette_table::Layout;
use silhouette_text::{SizeLimit, decode};

use crate::{Vertices, input::table::Table};

type Read = Result<(EdgeList, Reading), EdgeListError>;

/// A simple undirected graph, with sorted vertices and edges and no duplicates.
#[derive(Debug, Clone, Default, Eq)]
pub struct EdgeList {
    vertices: Vertices,
    edges: Vec<(u64, u64)>,
    /// How each edge was listed. That is not a part of the graph, but can show that an export is incomplete.
    directions: Vec<Direction>,
}

impl PartialEq for EdgeList {
    fn eq(&self, other: &Self) -> bool {
        self.vertices == other.vertices && self.edges == other.edges
    }
}

/// Which end of an edge was listed first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Direction {
    Ascending,
    Descending,
    Both,
}

/// How a file was understood. Show it to people: only they can tell whether it is right.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reading {
    /// Where the edges were found, such as `columns node1 and node2`.
    pub source: String,
    /// What may have been meant differently, and what to do then.
    pub doubts: Vec<String>,
}

impl Reading {
    fn of(source: &str, doubts: impl IntoIterator<Item = String>) -> Self {
        Self { source: source.to_owned(), doubts: doubts.into_iter().collect() }
    }
}

/// What is known about a file beforehand.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Hints<'a> {
    pub(crate) columns: Option<&'a Columns>,
    pub(crate) declared: Option<&'a Vertices>,
    /// Whether these are only one party's edges, whose two ends may have few vertices in common.
    pub(crate) is_of_party: bool,
}

impl Hints<'_> {
    /// People vouch for an unusual name by declaring it, or by choosing its column.
    fn vouch_for(self, name: &str) -> bool {
        self.columns.is_some() || self.declared.is_some_and(|declared| declared.find(name).is_some())
    }
}

impl EdgeList {
    /// Reads a file.
    ///
    /// # Errors
    /// Those of [`EdgeList::parse`], and if the file cannot be read.
    pub fn read(path: &Path) -> Result<Self, EdgeListError> {
        Self::parse(&SizeLimit::half_of_memory().read_file(path)?)
    }

    /// Parses a file's content.
    ///
    /// # Errors
    /// If the content is not text, or a line is not an edge; the error contains the line's number.
    pub fn parse(content: &[u8]) -> Result<Self, EdgeListError> {
        Ok(Self::parse_with(content, None)?.0)
    }

    /// Parses a file's content, with the ends of its edges in these columns if they are given, and says how it was
    /// understood.
    ///
    /// ```
    /// use silhouette_graph::EdgeList;
    ///
    /// let calls = b"day,a,b,c\n1,alice,bob,carol\n";
    /// let (graph, reading) = EdgeList::parse_with(calls, Some(&"a,c".parse()?))?;
    /// assert_eq!((graph.edges(), &*reading.source), (&[(0, 1)][..], "columns a and c"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn parse_with(content: &[u8], columns: Option<&Columns>) -> Result<(Self, Reading), EdgeListError> {
        Self::of_text(&decode(content)?, Hints { columns, declared: None, is_of_party: false })
    }

    /// Like [`parse_with`](Self::parse_with), for the edges of one party among declared vertices. There may be none,
    /// and the declared vertices settle some doubts.
    pub fn parse_own(
        content: &[u8],
        columns: Option<&Columns>,
        declared: &Vertices,
    ) -> Result<(Self, Reading), EdgeListError> {
        match Self::of_text(&decode(content)?, Hints { columns, declared: Some(declared), is_of_party: true }) {
            Err(EdgeListError::Empty) => Ok((Self::default(), Reading::of("an empty list", None))),
            read => read,
        }
    }

    pub(crate) fn of_text(text: &str, hints: Hints<'_>) -> Read {
        let names = hints.columns.and_then(Columns::names);
        let table = Table::new(text, Layout { columns: names.as_ref(), ..Layout::default() }, &content::Edges);
        let announced = formats::read(&table, hints.columns.is_some());
        let (graph, mut reading) = announced.unwrap_or_else(|| layout::read(&table, hints))?;
        // Declared vertices settle most of these, so they are raised when the edges are fitted to those.
        if hints.declared.is_none() {
            reading.doubts.extend(graph.doubts());
        }
        if graph.vertices().is_empty() { Err(EdgeListError::Empty) } else { Ok((graph, reading)) }
    }

    /// Points out names that may be one vertex, several, or none. A [`Reading`] without declared vertices has these too.
    pub fn doubts(&self) -> Vec<String> {
        about_names(&self.vertices, None)
    }

    /// The graph of these edges and any further vertices. Loops and repeated edges are left out.
    pub fn of_numbers(vertices: impl IntoIterator<Item = u64>, mut edges: Vec<(u64, u64)>) -> Self {
        let sorted = |&(one, other): &(u64, u64)| (one.min(other), one.max(other));
        edges.sort_unstable_by_key(sorted);
        let direction = |repeats: &[(u64, u64)]| match repeats[0] {
            (one, other) if one == other => None,
            first if repeats.iter().any(|&edge| edge != first) => Some(Direction::Both),
            (one, other) => Some(if one < other { Direction::Ascending } else { Direction::Descending }),
        };
        let directions = edges.chunk_by(|edge, next| sorted(edge) == sorted(next)).filter_map(direction).collect();
        for edge in &mut edges {
            *edge = sorted(edge);
        }
        edges.dedup();
        let firsts = edges.chunk_by(|edge, next| edge.0 == next.0).map(|edges| edges[0].0);
        let vertices = Vertices::of_numbers(firsts.chain(edges.iter().map(|edge| edge.1)).chain(vertices));
        edges.retain(|(one, other)| one != other);
        Self { vertices, edges, directions }
    }

    /// The graph of vertices with these names. The ends of each edge are indices into `names`.
    ///
    /// # Panics
    /// If an end is not such an index.
    pub fn of_names(names: &[impl AsRef<str>], mut edges: Vec<(u64, u64)>) -> Self {
        let vertices = Vertices::of_names(names.iter().map(AsRef::as_ref));
        let numbers: Vec<_> = names.iter().filter_map(|name| vertices.find(name.as_ref())).collect();
        for (one, other) in &mut edges {
            (*one, *other) = (numbers[*one as usize], numbers[*other as usize]);
        }
        Self { vertices, ..Self::of_numbers([], edges) }
    }

    /// The numbers of the vertices, in ascending order.
    pub fn vertices(&self) -> &[u64] {
        self.vertices.numbers()
    }

    /// The vertices with their names.
    pub const fn vertex_set(&self) -> &Vertices {
        &self.vertices
    }

    /// The edges in ascending order, each with its smaller end first.
    pub fn edges(&self) -> &[(u64, u64)] {
        &self.edges
    }

    /// The ends of each edge in the order in which they were listed, and whether it was listed the other way round too.
    pub(crate) fn as_listed(&self) -> impl Iterator<Item = ([u64; 2], bool)> {
        self.edges.iter().zip(&self.directions).map(|(&(one, other), &direction)| {
            (if direction == Direction::Descending { [other, one] } else { [one, other] }, direction == Direction::Both)
        })
    }
}
