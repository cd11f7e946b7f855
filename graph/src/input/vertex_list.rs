//! Reads the public list of a graph's vertices, and who owns them.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    io,
    path::{Path, PathBuf},
};

use silhouette_table::{Content, Fit, Keys, Layout, MISQUOTED, RowKind, Sample, simplified};
use silhouette_text::{DecodeError, SizeLimit, decode};

use crate::{
    Vertices,
    input::{
        edge_list::is_vertex_word,
        table::{Row, Table, is_digits},
    },
    vertices::{find_alike, number},
};

/// Names of the column that says who owns a vertex.
const WORKER_COLUMN_NAMES: [&str; 6] = ["worker", "party", "owner", "part", "partition", "site"];

/// The declared vertices of a graph, and optionally the worker of each.
///
/// A file has a vertex in each line. A second column, unnamed or named `worker`, has its worker.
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
    /// A line has no vertex, or no worker or group although others have one.
    #[error("line {0} does not have a vertex, and a worker or group if other lines have one")]
    Invalid(usize),
    /// A line cannot be divided into fields, for this reason.
    #[error("line {0}: {1}")]
    BadRow(usize, String),
    /// A vertex is listed twice.
    #[error("lines {0} and {1} have the same vertex; this must be a list of vertices, not of edges")]
    Repeated(usize, usize),
    /// The column with the groups is missing or in doubt. The file has these column names.
    #[error("cannot tell which column has the groups; {}", match .0.as_slice() {
        [] => "give a vertex and its group in each line".to_owned(),
        column_names => format!("choose it with --by (by= in Python); the columns are {}", column_names.join(", ")),
    })]
    NoGroups(Vec<String>),
    /// Two workers are probably one, with two spellings.
    #[error(
        "the workers {0:?} and {1:?} differ only in spelling; write them alike, or give them clearly different names"
    )]
    Alike(String, String),
    /// The file has no vertices.
    #[error("the file has no vertices")]
    Empty,
}

impl VertexList {
    /// Reads a file.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, VertexListError> {
        let content = SizeLimit::half_of_memory().read_file(&path).map_err(VertexListProblem::Unreadable);
        let list = content.and_then(|content| Self::parse(&content));
        list.map_err(|problem| VertexListError { path: path.as_ref().to_owned(), problem })
    }

    /// Parses a file's content.
    pub fn parse(content: &[u8]) -> Result<Self, VertexListProblem> {
        Self::checked(&read_entries(content, Attribute::Worker)?)
    }

    /// Like [`new`](Self::new), but it refuses workers whose names differ only in spelling.
    pub fn checked(entries: &[(String, Option<String>)]) -> Result<Self, VertexListProblem> {
        let list = Self::new(entries);
        let alike =
            find_alike(list.workers.keys()).map(|[one, other]| VertexListProblem::Alike(one.clone(), other.clone()));
        alike.map_or(Ok(list), Err)
    }

    /// Whether a column with this name has the workers, as `worker` and `party` do.
    pub fn is_worker_column_name(column_name: &str) -> bool {
        Attribute::Worker.has_column_name(column_name)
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

/// What a list says about each vertex.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attribute<'a> {
    /// Its worker, if any.
    Worker,
    /// Its group, perhaps in the column with this name.
    Group(Option<&'a str>),
}

impl Attribute<'_> {
    fn has_column_name(self, column_name: &str) -> bool {
        match self {
            Self::Worker => WORKER_COLUMN_NAMES.contains(&&*simplified(column_name)),
            Self::Group(given) => simplified(given.unwrap_or("group")) == simplified(column_name),
        }
    }

    /// The columns of the vertex and of the attribute, given the column names.
    fn columns(self, column_names: &Row<'_>) -> Result<(usize, Option<usize>), VertexListProblem> {
        let fields = &column_names.fields;
        let with_header = fields.iter().position(|column_name| self.has_column_name(column_name));
        let others: Vec<_> =
            (0..fields.len()).filter(|&at| !fields[at].is_empty() && Some(at) != with_header).collect();
        let first = *others.first().ok_or(VertexListProblem::Invalid(column_names.line))?;
        let vertex = others.iter().copied().find(|&at| is_vertex_word(&fields[at])).unwrap_or(first);
        match (self, with_header, &others[..]) {
            (Self::Worker, ..) => Ok((first, with_header)),
            (Self::Group(_), Some(_), _) => Ok((vertex, with_header)),
            (Self::Group(None), None, &[one, other]) => Ok((vertex, Some(if vertex == one { other } else { one }))),
            _ => Err(VertexListProblem::NoGroups(fields.iter().map(ToString::to_string).collect())),
        }
    }
}

impl Content for Attribute<'_> {
    fn keys(&self) -> Keys {
        Keys::Names
    }

    /// Spaces belong to names, unless there must be groups, or every line has a second word that looks like a worker rather than a
    /// surname.
    fn fit(&self, sample: &Sample<'_>) -> Fit {
        if !sample.separator.is_blank() || *self != Self::Worker {
            return Fit::Possible;
        }
        let rows: Vec<_> = sample.rows().filter(|(kind, _)| *kind == RowKind::Data).map(|(_, row)| row).collect();
        let seconds: HashSet<_> = rows.iter().map(|row| row.field(1)).collect();
        let repeat =
            seconds.len() * 2 <= rows.len() + 1 && !seconds.iter().any(|word| word.starts_with(char::is_uppercase));
        let follow_ids = rows.iter().skip(1).all(|row| is_digits(row.field(0)) || row.field(0).contains('@'));
        let has_header =
            rows.iter().take(1).flat_map(|row| &row.fields).any(|column_name| self.has_column_name(column_name));
        let follow_quotes = rows.iter().any(|row| row.written.starts_with('"') && row.fields.len() > 1);
        let are_pairs = rows.iter().all(|row| row.fields.len() == 2);
        let is_even = sample.evenness() == sample.first_rows.len();
        Fit::only_if(follow_quotes || are_pairs && (repeat || follow_ids) || has_header && is_even)
    }

    fn has_default_columns(&self, sample: &Sample<'_>, row: &silhouette_table::Row<'_>) -> bool {
        // A first column whose values repeat cannot have the vertices.
        let has_groups_first = || {
            let groups: HashSet<_> = sample.first_rows.iter().map(|row| row.field(0)).collect();
            *self != Self::Worker && is_vertex_word(row.field(1)) && groups.len() < sample.first_rows.len()
        };
        sample.first_row().is_some_and(|first| first.line == row.line)
            && (row.fields.iter().any(|column_name| self.has_column_name(column_name))
                || is_vertex_word(row.field(0))
                || has_groups_first())
    }
}

/// The name of each vertex of a list, with its attribute.
pub(crate) fn read_entries(
    content: &[u8],
    attribute: Attribute<'_>,
) -> Result<Vec<(String, Option<String>)>, VertexListProblem> {
    let text = decode(content)?;
    let table = Table::new(&text, Layout::default(), &attribute);
    if let Some((line, error)) = table.bad_row() {
        return Err(VertexListProblem::BadRow(line, error.to_string()));
    }
    table.check(0).map_err(|error| VertexListProblem::BadRow(error.line, error.problem.to_string()))?;
    let mut rows: Vec<_> = table.rows().collect();
    if attribute != Attribute::Worker && table.header().is_none() {
        // An export may have notes above its table.
        rows.drain(..rows.iter().position(|row| row.fields.len() > 1).unwrap_or_default());
    }
    let first = rows.first().ok_or(VertexListProblem::Empty)?;
    let (vertex, other) = if let Some(header) = table.header() {
        attribute.columns(&header)?
    } else if attribute == Attribute::Worker {
        (0, rows.iter().any(|row| row.fields.len() > 1).then_some(1))
    } else if attribute == Attribute::Group(None) && first.fields.len() == 2 {
        (0, Some(1))
    } else {
        return Err(VertexListProblem::NoGroups(Vec::new()));
    };

    let (mut lines, mut entries) = (HashMap::new(), Vec::new());
    for row in &rows {
        let field = |column: usize| {
            if row.misquoted.contains(&column) {
                return Err(VertexListProblem::BadRow(row.line, MISQUOTED.to_owned()));
            }
            let field = row.fields.get(column).filter(|field| !field.is_empty() && !field.contains(char::is_control));
            field.map(ToString::to_string).ok_or(VertexListProblem::Invalid(row.line))
        };
        let name = field(vertex)?;
        let name = number(&name).map_or(name, |number| number.to_string());
        if let Some(earlier) = lines.insert(name.clone(), row.line) {
            return Err(VertexListProblem::Repeated(earlier, row.line));
        }
        entries.push((name, other.map(field).transpose()?));
    }
    Ok(entries)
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
    fn names_may_have_spaces_and_a_column_name() {
        for text in [
            "Jon Snow\nArya Stark\nBran\n",
            "name\r\nJon Snow\r\nArya Stark\r\nBran",
            "Jon Snow\n\"Arya Stark\"\nBran\n",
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
        for worker in ["NORTH", "north."] {
            assert!(refusal(&format!("x,north\ny,{worker}\n")).contains("differ only in spelling"), "{worker}");
        }
        assert_eq!(refusal("vertex\n"), "the file has no vertices");
    }
}
