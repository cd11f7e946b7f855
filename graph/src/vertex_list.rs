//! Reads the public list of a graph's vertices, and who owns them.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs, io,
    path::{Path, PathBuf},
};

use silhouette_text::{DecodeError, decode};

use crate::{
    Vertices,
    edge_list::{are_titles, is_vertex_word, simplified},
    table::{Row, Table, data_lines, is_digits},
    vertices::number,
};

/// Titles of the column that says who owns a vertex.
const WORKER_TITLES: [&str; 6] = ["worker", "party", "owner", "part", "partition", "site"];
/// How many rows are compared with the first, to find out whether it has titles.
const SAMPLE_ROWS: usize = 1_000;

/// The declared vertices of a graph, and optionally the worker of each.
///
/// A file has a vertex in each line. A second column, without a title or titled `worker`, has its worker.
///
/// ```
/// use silhouette_graph::VertexList;
///
/// let people = VertexList::parse(b"name,worker\ncarol,south\nalice,north\nbob,north\n")?;
/// assert_eq!(people.workers()["north"], [0, 1]);
/// # Ok::<(), silhouette_graph::VertexListProblem>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VertexList {
    vertices: Vertices,
    workers: BTreeMap<String, Vec<u64>>,
}

/// A file is not a list of vertices.
#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}", .path.display())]
#[non_exhaustive]
pub struct VertexListError {
    /// The file.
    pub path: PathBuf,
    /// What is wrong with it.
    pub problem: VertexListProblem,
}

/// What is wrong with a list of vertices.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum VertexListProblem {
    /// The file cannot be read.
    #[error("cannot read the file: {0}")]
    Unreadable(io::Error),
    /// The file is not text.
    #[error(transparent)]
    NotText(#[from] DecodeError),
    /// A line has no vertex, or no worker although others have one.
    #[error("line {0} does not have a vertex, and a worker if other lines have one")]
    Invalid(usize),
    /// A vertex is listed twice.
    #[error("lines {0} and {1} have the same vertex; this must be a list of vertices, not of edges")]
    Repeated(usize, usize),
    /// The file has no vertices.
    #[error("the file has no vertices")]
    Empty,
}

impl VertexList {
    /// Reads a file.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, VertexListError> {
        let content = fs::read(&path).map_err(VertexListProblem::Unreadable);
        let list = content.and_then(|content| Self::parse(&content));
        list.map_err(|problem| VertexListError { path: path.as_ref().to_owned(), problem })
    }

    /// Parses a file's content.
    pub fn parse(content: &[u8]) -> Result<Self, VertexListProblem> {
        let text = decode(content)?;
        let mut rows = rows(&text);
        let (first, below) = rows.split_first().ok_or(VertexListProblem::Empty)?;
        let worker_title = first.fields.iter().position(|title| is_worker_title(title));
        let has_titles = worker_title.is_some() || is_vertex_word(&first.fields[0]);
        let (vertex, worker) = if has_titles || are_titles(first, &below[..below.len().min(SAMPLE_ROWS)]) {
            let is_vertex = |&column: &usize| !first.fields[column].is_empty() && Some(column) != worker_title;
            let vertex = (0..first.fields.len()).find(is_vertex).ok_or(VertexListProblem::Invalid(first.line))?;
            rows.remove(0);
            (vertex, worker_title)
        } else {
            (0, rows.iter().any(|row| row.fields.len() > 1).then_some(1))
        };

        let (mut lines, mut entries) = (HashMap::new(), Vec::new());
        for row in &rows {
            let field = |column: usize| {
                let field =
                    row.fields.get(column).filter(|field| !field.is_empty() && !field.contains(char::is_control));
                field.map(ToString::to_string).ok_or(VertexListProblem::Invalid(row.line))
            };
            let name = field(vertex)?;
            let name = number(&name).map_or(name, |number| number.to_string());
            if let Some(earlier) = lines.insert(name.clone(), row.line) {
                return Err(VertexListProblem::Repeated(earlier, row.line));
            }
            entries.push((name, worker.map(field).transpose()?));
        }
        if entries.is_empty() { Err(VertexListProblem::Empty) } else { Ok(Self::new(&entries)) }
    }

    /// The list of vertices with these names, each with its worker if that is known.
    pub fn new(entries: &[(String, Option<String>)]) -> Self {
        let vertices = Vertices::of_names(entries.iter().map(|(name, _)| name));
        let mut workers = BTreeMap::<_, Vec<_>>::new();
        for (name, worker) in entries {
            if let Some(worker) = worker {
                workers.entry(worker.clone()).or_default().extend(vertices.find(name));
            }
        }
        for own in workers.values_mut() {
            own.sort_unstable();
        }
        Self { vertices, workers }
    }

    /// All vertices.
    pub const fn vertices(&self) -> &Vertices {
        &self.vertices
    }

    /// The vertices of each worker, in ascending order; empty if the list does not name workers.
    pub const fn workers(&self) -> &BTreeMap<String, Vec<u64>> {
        &self.workers
    }
}

fn is_worker_title(title: &str) -> bool {
    WORKER_TITLES.contains(&&*simplified(title))
}

/// The rows of a list. Spaces belong to names, unless every line has two words of which the second looks like a worker
/// rather than a surname.
fn rows(text: &str) -> Vec<Row<'_>> {
    let table = Table::new(text);
    let rows: Vec<_> = table.rows().collect();
    let seconds: HashSet<_> = rows.iter().filter_map(|row| row.fields.get(1)).collect();
    let repeat =
        seconds.len() * 2 <= rows.len() + 1 && !seconds.iter().any(|word| word.starts_with(char::is_uppercase));
    let follow_ids = rows.iter().skip(1).all(|row| is_digits(&row.fields[0]) || row.fields[0].contains('@'));
    let are_titled = rows.iter().take(1).flat_map(|row| &row.fields).any(|title| is_worker_title(title));
    let has_workers = rows.iter().all(|row| row.fields.len() == 2) && (repeat || follow_ids || are_titled);
    if !table.is_spaced() || has_workers || text.contains('"') {
        return rows;
    }
    data_lines(text).map(|(line, name)| Row { line, fields: vec![name.trim().into()] }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> (Vec<String>, Vec<(String, usize)>) {
        let list = VertexList::parse(text.as_bytes()).expect(text);
        let names = list.vertices.numbers().iter().map(|&vertex| list.vertices.name(vertex).to_string());
        (names.collect(), list.workers.into_iter().map(|(worker, own)| (worker, own.len())).collect())
    }

    #[test]
    fn names_may_have_spaces_and_a_title() {
        for text in [
            "Jon Snow\nArya Stark\nBran\n",
            "name\r\nJon Snow\r\nArya Stark\r\nBran",
            "Id,Label\nBran,B\nJon Snow,J\nArya Stark,A",
        ] {
            assert_eq!(read(text), (["Arya Stark", "Bran", "Jon Snow"].map(String::from).to_vec(), vec![]), "{text}");
        }
        for text in [
            "Full Name\nArya Stark\nSansa Stark\n",
            "0\nArya Stark\nSansa Stark\n",
            "name,team\nArya Stark,a\nSansa Stark,a",
            "Sansa Stark\nArya Stark",
        ] {
            assert_eq!(read(text), (["Arya Stark", "Sansa Stark"].map(String::from).to_vec(), vec![]), "{text}");
        }
        assert_eq!(read("who\n17.0\n4.0\n").0, ["4", "17"]);
    }

    #[test]
    fn a_second_column_has_the_workers() {
        for text in [
            "1 a\n2 b\n3 a\n",
            "name worker\nx a\ny b\nz a\n",
            "x,a\ny,b\nz,a\n",
            "party;email\na;x@x\nb;y@x\na;z@x\n",
            ",id,worker\n0,7,a\n1,8,b\n2,9,a",
        ] {
            assert_eq!(read(text).1, [("a".to_owned(), 2), ("b".to_owned(), 1)], "{text}");
        }
    }

    #[test]
    fn an_edge_list_or_a_gap_is_refused() {
        let refusal = |text: &str| VertexList::parse(text.as_bytes()).expect_err(text).to_string();
        assert!(refusal("1 2\n1 3\n").starts_with("lines 1 and 2 have the same vertex"));
        assert!(refusal("x,a\ny,\nz,a\n").starts_with("line 2 does not have"));
        assert_eq!(refusal("vertex\n"), "the file has no vertices");
    }
}
