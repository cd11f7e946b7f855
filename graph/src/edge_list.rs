//! Reads edge lists in common file formats.
//!
//! | source | format |
//! |---|---|
//! | SNAP | `#` comments, then two vertices per line, optionally with a time or weight |
//! | Matrix Market, Network Repository | `%%MatrixMarket`, `%` comments, a line with sizes, then two vertices per line |
//! | OGB, Gephi, pandas | separated by commas, semicolons or tabs, with or without column titles |
//! | NetworkX | `write_edgelist`: two vertices and a Python dictionary; `write_adjlist`: a vertex and its neighbours |

use std::{cmp::Ordering, collections::HashSet, io, path::Path};

use silhouette_text::{DecodeError, LineNumbers, decode, lines};

/// The beginning of a Matrix Market file.
const MATRIX_MARKET: &str = "%%MatrixMarket";
/// Maximum number of vertices that a matrix may declare. They take up memory even if no line mentions them.
const MAX_MATRIX_VERTICES: u64 = 1 << 26;
/// The line that `NetworkX` writes above an adjacency list, up to the date.
const NETWORKX: &str = "# GMT ";
/// Column titles for the ends of an edge, in lower case.
const SOURCES: [&str; 4] = ["source", "from", "src", "fromnodeid"];
const TARGETS: [&str; 4] = ["target", "to", "dst", "tonodeid"];

/// A simple undirected graph, with sorted vertices and edges and no duplicates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EdgeList {
    vertices: Vec<u64>,
    edges: Vec<(u64, u64)>,
}

/// Why a file is not an edge list.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EdgeListError {
    /// The file cannot be read.
    #[error("cannot read the file: {0}")]
    Unreadable(#[from] io::Error),
    /// The file is not text.
    #[error(transparent)]
    NotText(#[from] DecodeError),
    /// A line does not contain an edge.
    #[error("line {0} is not two vertex numbers")]
    NotAnEdge(usize),
    /// The file contains a matrix that does not represent a graph.
    #[error("line {line} declares {what}; a graph needs a square matrix in coordinate format")]
    NotAGraph {
        /// The line that declares it.
        line: usize,
        /// What the line declares.
        what: &'static str,
    },
    /// The number of entries differs from the declared one.
    #[error("the file declares {announced} entries but has {found}; it may be incomplete")]
    Incomplete {
        /// The declared number of entries.
        announced: u64,
        /// The actual number of entries.
        found: u64,
    },
    /// Each line lists the neighbours of a vertex that it does not name.
    #[error("the file looks like a METIS graph, whose lines do not name their vertex; convert it to an edge list")]
    Metis,
    /// The lines have different lengths, but some neighbours have no line of their own.
    #[error("the lines could be edges or vertices with their neighbours; write one edge per line, as two vertices")]
    Ambiguous,
    /// The file has no edges.
    #[error("the file has no edges")]
    Empty,
}

/// A line of data.
#[derive(Debug, Clone, Copy)]
struct Row {
    line: usize,
    /// Index of its first number in the table's numbers.
    begin: usize,
    /// How many vertex numbers it begins with.
    numbers: usize,
    /// How many fields it has.
    fields: usize,
}

/// The lines of data, with all their vertex numbers in one list.
#[derive(Debug, Default)]
struct Table {
    rows: Vec<Row>,
    numbers: Vec<u64>,
    /// The columns of an edge's ends, if the file has titles for them.
    ends: Option<(usize, usize)>,
}

impl EdgeList {
    /// Reads a file.
    ///
    /// # Errors
    /// Those of [`EdgeList::parse`], and if the file cannot be read.
    pub fn read(path: &Path) -> Result<Self, EdgeListError> {
        Self::parse(&std::fs::read(path)?)
    }

    /// Parses a file's content.
    ///
    /// # Errors
    /// If the content is not text, or a line is not an edge; the error contains the line's number.
    pub fn parse(content: &[u8]) -> Result<Self, EdgeListError> {
        let text = decode(content)?;
        let first = lines(&text).next().unwrap_or_default();
        let graph = if first.starts_with(MATRIX_MARKET) { matrix(first, &text)? } else { list(&text)? };
        if graph.vertices.is_empty() { Err(EdgeListError::Empty) } else { Ok(graph) }
    }

    /// The vertices, in ascending order.
    pub fn vertices(&self) -> &[u64] {
        &self.vertices
    }

    /// The edges in ascending order, each with its smaller end first.
    pub fn edges(&self) -> &[(u64, u64)] {
        &self.edges
    }

    /// Builds the graph of these edges and any further vertices.
    fn new(mut vertices: Vec<u64>, ends: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let mut edges: Vec<_> = ends.into_iter().map(|(one, other)| (one.min(other), one.max(other))).collect();
        edges.sort_unstable();
        edges.dedup();
        vertices.extend(edges.iter().flat_map(|&(one, other)| [one, other]));
        vertices.sort_unstable();
        vertices.dedup();
        edges.retain(|(one, other)| one != other);
        Self { vertices, edges }
    }
}

/// Parses a Matrix Market file: the matrix has one entry per edge and one row per vertex.
fn matrix(banner: &str, text: &str) -> Result<EdgeList, EdgeListError> {
    if !banner.split_whitespace().any(|word| word.eq_ignore_ascii_case("coordinate")) {
        return Err(EdgeListError::NotAGraph { line: 1, what: "a dense matrix" });
    }
    let table = Table::of_text(text, None)?;
    let (sizes, entries) = table.rows.split_first().ok_or(EdgeListError::Empty)?;
    let &[height, width, announced] = table.numbers_of(sizes) else { return Err(EdgeListError::NotAnEdge(sizes.line)) };
    let not_a_graph = |what| Err(EdgeListError::NotAGraph { line: sizes.line, what });
    if height != width {
        return not_a_graph("a non-square matrix");
    }
    if height > MAX_MATRIX_VERTICES {
        return not_a_graph("more than 67,108,864 vertices");
    }
    if announced != entries.len() as u64 {
        return Err(EdgeListError::Incomplete { announced, found: entries.len() as u64 });
    }
    let outside = |row: &&Row| table.numbers_of(row).iter().take(2).any(|vertex| !(1..=height).contains(vertex));
    if let Some(row) = entries.iter().find(outside) {
        return Err(EdgeListError::NotAnEdge(row.line));
    }
    Ok(EdgeList::new((1..=height).collect(), table.edges(entries)?))
}

/// Parses any other list.
fn list(text: &str) -> Result<EdgeList, EdgeListError> {
    let mut data = lines(text).map(str::trim).filter(|line| !is_comment(line));
    let table = Table::of_text(text, data.next().and_then(separator))?;
    let (first, rest) = table.rows.split_first().ok_or(EdgeListError::Empty)?;
    let entries = if table.is_size_line(first, rest) { rest } else { &table.rows[..] };
    let (may_be_neighbours, are_complete) = table.are_neighbours(entries);
    if lines(text).any(|line| line.starts_with(NETWORKX)) || are_complete {
        if let Some(row) = entries.iter().find(|row| row.numbers != row.fields) {
            return Err(EdgeListError::NotAnEdge(row.line));
        }
        let vertices = entries.iter().filter_map(|row| table.numbers_of(row).first().copied()).collect();
        let neighbours = entries.iter().filter_map(|row| table.numbers_of(row).split_first());
        let ends = neighbours.flat_map(|(&vertex, neighbours)| neighbours.iter().map(move |&other| (vertex, other)));
        return Ok(EdgeList::new(vertices, ends));
    }
    if table.is_metis(first, rest) {
        return Err(EdgeListError::Metis);
    }
    if may_be_neighbours {
        return Err(EdgeListError::Ambiguous);
    }
    Ok(EdgeList::new(Vec::new(), table.edges(entries)?))
}

fn is_comment(line: &str) -> bool {
    line.is_empty() || line.starts_with(['#', '%']) || line.starts_with("//")
}

/// The separator between the fields of a line; `None` for spaces and tabs.
fn separator(line: &str) -> Option<u8> {
    // A dictionary after an edge contains commas of its own, and titles may contain spaces.
    let line = line.split('{').next().unwrap_or_default();
    let is_titled = line.split_whitespace().next().and_then(vertex).is_none();
    let separates = |separator: &u8| {
        let first = line.split_once(char::from(*separator)).map(|(first, _)| first);
        first.is_some_and(|first| is_titled || first.split_whitespace().nth(1).is_none())
    };
    [b';', b','].into_iter().find(separates).or((is_titled && line.contains('\t')).then_some(b'\t'))
}

/// Parses a vertex number: `17`, `"17"`, or the form in which numpy and pandas write integers that were stored as
/// floats, `17.0` or `1.7e+01`.
fn vertex(field: &str) -> Option<u64> {
    /// Above this, not every integer can be represented as a float.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    let field = field.trim().trim_matches('"');
    field.parse().ok().or_else(|| {
        let number: f64 = field.parse().ok()?;
        (number.fract() == 0.0 && (0.0..EXACT).contains(&number)).then_some(number as u64)
    })
}

impl Table {
    fn of_text(text: &str, separator: Option<u8>) -> Result<Self, EdgeListError> {
        let mut table = Self::default();
        let Some(separator) = separator else {
            for (number, line) in (1..).zip(lines(text)) {
                let line = line.trim();
                if !is_comment(line) {
                    table.push(number, &line.split_whitespace().collect::<Vec<_>>())?;
                }
            }
            return Ok(table);
        };
        let mut reader = csv::ReaderBuilder::new();
        let reader = reader.delimiter(separator).has_headers(false).flexible(true).comment(Some(b'#'));
        let mut numbers = LineNumbers::new(text);
        for record in reader.from_reader(text.as_bytes()).records() {
            // This cannot fail, since the text is in memory and is valid UTF-8.
            let record = record.map_err(io::Error::from)?;
            let begin = record.position().map_or(0, |position| position.byte() as usize);
            // The reported start of a record includes the rest of the line ending before it.
            let blank = text.as_bytes()[begin.min(text.len())..].iter().take_while(|byte| byte.is_ascii_whitespace());
            let line = numbers.at(begin + blank.count());
            let fields: Vec<_> = record.iter().map(str::trim).collect();
            if fields.iter().any(|field| !field.is_empty()) {
                table.push(line, &fields)?;
            }
        }
        Ok(table)
    }

    /// Adds a line. Lines above the first edge may contain column titles, which show where an edge's ends are.
    fn push(&mut self, line: usize, fields: &[&str]) -> Result<(), EdgeListError> {
        if self.rows.is_empty()
            && let Some(ends) = known_titles(fields)
        {
            self.ends = Some(ends);
            return Ok(());
        }
        let begin = self.numbers.len();
        if let Some((source, target)) = self.ends {
            let end = |column: usize| fields.get(column).and_then(|field| vertex(field));
            let (Some(source), Some(target)) = (end(source), end(target)) else {
                return Err(EdgeListError::NotAnEdge(line));
            };
            self.numbers.extend([source, target]);
            self.rows.push(Row { line, begin, numbers: 2, fields: 2 });
            return Ok(());
        }
        self.numbers.extend(fields.iter().map_while(|field| vertex(field)));
        let numbers = self.numbers.len() - begin;
        if numbers > 0 {
            self.rows.push(Row { line, begin, numbers, fields: fields.len() });
            return Ok(());
        }
        let is_titled = self.rows.is_empty() && fields.iter().all(|field| vertex(field).is_none());
        if !is_titled || fields.len() < 2 {
            return Err(EdgeListError::NotAnEdge(line));
        }
        // Use the first two columns, after the untitled column of row numbers that pandas writes.
        let first = usize::from(fields[0].is_empty());
        self.ends = Some((first, first + 1));
        Ok(())
    }

    fn numbers_of(&self, row: &Row) -> &[u64] {
        &self.numbers[row.begin..row.begin + row.numbers]
    }

    /// The first two numbers of each row, as edges.
    fn edges(&self, rows: &[Row]) -> Result<Vec<(u64, u64)>, EdgeListError> {
        let edge = |row: &Row| match self.numbers_of(row) {
            &[one, other, ..] => Ok((one, other)),
            _ => Err(EdgeListError::NotAnEdge(row.line)),
        };
        rows.iter().map(edge).collect()
    }

    /// Whether the first row contains the numbers of vertices and edges, as in some lists and in Matrix Market files
    /// without their comments. Then no vertex below has a greater number, and there are as many edges as rows, or more
    /// in an excerpt. Since the row could also be an edge, it must also differ from all other rows, in its length or by
    /// a greater number.
    fn is_size_line(&self, first: &Row, rest: &[Row]) -> bool {
        let Some((&vertices, others)) = self.numbers_of(first).split_first() else { return false };
        let greatest =
            rest.iter().flat_map(|row| self.numbers_of(row).iter().take(2)).max().copied().unwrap_or(u64::MAX);
        let is_alone = !is_ragged(rest) && rest.iter().all(|row| row.fields != first.fields);
        let is_count = |&count: &u64| match count.cmp(&(rest.len() as u64)) {
            Ordering::Less => false,
            Ordering::Equal => is_alone || count > greatest,
            Ordering::Greater => is_alone && count > greatest,
        };
        greatest <= vertices && others.iter().any(is_count)
    }

    /// Whether each row could be a vertex and its neighbours, and whether every neighbour also has a row. Rows of equal
    /// length are edges, perhaps with a weight that happens to be a vertex number.
    fn are_neighbours(&self, rows: &[Row]) -> (bool, bool) {
        let mut vertices = HashSet::with_capacity(rows.len());
        let is_new = |row: &Row| row.numbers == row.fields && vertices.insert(self.numbers_of(row)[0]);
        let may_be = is_ragged(rows) && rows.iter().all(is_new);
        (may_be, may_be && rows.iter().all(|row| self.numbers_of(row).iter().all(|vertex| vertices.contains(vertex))))
    }

    /// Whether the first row contains the numbers of vertices and edges, and each other row lists the neighbours of a
    /// vertex that it does not name.
    fn is_metis(&self, first: &Row, rest: &[Row]) -> bool {
        let &[vertices, edges, ..] = self.numbers_of(first) else { return false };
        let neighbours: usize = rest.iter().map(|row| row.numbers).sum();
        is_ragged(rest)
            && rest.len() as u64 <= vertices
            && edges.checked_mul(2) == Some(neighbours as u64)
            && rest.iter().all(|row| self.numbers_of(row).iter().all(|&neighbour| neighbour <= vertices))
    }
}

/// The columns of an edge's ends, if their titles are known.
fn known_titles(fields: &[&str]) -> Option<(usize, usize)> {
    let column = |titles: &[&str]| fields.iter().position(|field| titles.contains(&&*field.to_ascii_lowercase()));
    column(&SOURCES).zip(column(&TARGETS))
}

/// Whether rows have different lengths.
fn is_ragged(rows: &[Row]) -> bool {
    rows.iter().any(|row| row.fields != rows[0].fields)
}
