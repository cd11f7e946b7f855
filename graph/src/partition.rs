//! A worker's part of a graph.

use std::{
    fmt::Write as _,
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use silhouette_text::{decode, lines};

use crate::{EdgeList, EdgeListError, Epsilon, Ledger, LedgerError};

/// The first line of a partition's file.
const HEADER: &str = "# silhouette-graph partition 1";
/// Begins the second line, which has all vertices of the graph, as in `0-4038 5000`.
const VERTICES: &str = "# all vertices:";
/// Edges are private: only their owner may read them.
const PRIVATE_FILE: u32 = 0o600;

/// The neighbours of a worker's vertices, and the numbers of all vertices of the graph, which are public.
///
/// ```
/// use silhouette_graph::{EdgeList, Partition};
///
/// let friends = EdgeList::parse(b"1 2\n2 3\n3 1\n3 4\n")?;
/// let [even, odd] = &Partition::whole(&friends).split(2)[..] else { unreachable!("two were asked for") };
/// assert_eq!((even.vertices(), odd.vertices()), (&[1, 3][..], &[2, 4][..]));
/// assert_eq!(even.neighbours(1), [1, 2, 4]);
/// assert_eq!(odd.degrees(), [2, 1]);
/// # Ok::<(), silhouette_graph::EdgeListError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    all_vertices: Arc<[u64]>,
    vertices: Vec<u64>,
    /// Where the neighbours of each vertex begin, and where the last ones end.
    offsets: Vec<usize>,
    neighbours: Vec<u64>,
}

/// Why there is no partition.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PartitionError {
    /// The file cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The file is neither a partition nor an edge list.
    #[error("{}: {source}", .path.display())]
    NotAGraph {
        /// The file.
        path: PathBuf,
        /// Why.
        source: EdgeListError,
    },
    /// A line of a partition's file is invalid.
    #[error("{}, line {line}: {problem}", .path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line.
        line: usize,
        /// What is wrong.
        problem: &'static str,
    },
    /// A list has a vertex that is not among all vertices, or is there twice.
    #[error("{0}")]
    Inconsistent(&'static str),
    /// A partition's file is there already.
    #[error("{} already exists; choose another directory", .0.display())]
    Exists(PathBuf),
    /// A partition's ledger cannot be made.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl Partition {
    /// The partition of these vertices, each with its neighbours, in a graph that has `all_vertices`. These are public.
    /// Loops and repeated neighbours are left out.
    ///
    /// # Errors
    /// If a vertex has two lists, or is not among all vertices.
    pub fn new(
        all_vertices: impl Into<Arc<[u64]>>,
        lists: impl IntoIterator<Item = (u64, Vec<u64>)>,
    ) -> Result<Self, PartitionError> {
        let all_vertices = all_vertices.into();
        if !all_vertices.is_sorted_by(|one, next| one < next) {
            return Err(PartitionError::Inconsistent("the vertices of the graph must be in ascending order"));
        }
        let mut lists: Vec<_> = lists.into_iter().collect();
        lists.sort_unstable_by_key(|(vertex, _)| *vertex);
        let mut partition = Self::empty(all_vertices);
        for (vertex, mut neighbours) in lists {
            neighbours.sort_unstable();
            neighbours.dedup();
            neighbours.retain(|&neighbour| neighbour != vertex);
            let is_known = |vertex: &u64| partition.all_vertices.binary_search(vertex).is_ok();
            if !is_known(&vertex) || !neighbours.iter().all(is_known) {
                return Err(PartitionError::Inconsistent("a vertex is not among the vertices of the graph"));
            }
            if partition.vertices.last() == Some(&vertex) {
                return Err(PartitionError::Inconsistent("a vertex has two lists of neighbours"));
            }
            partition.push(vertex, &neighbours);
        }
        Ok(partition)
    }

    /// The whole graph as one partition.
    pub fn whole(graph: &EdgeList) -> Self {
        let vertices = graph.vertices();
        let index = |vertex| vertices.partition_point(|&other| other < vertex);
        let ends: Vec<_> = graph.edges().iter().map(|&(one, other)| (index(one), index(other))).collect();
        let mut lists = vec![Vec::new(); vertices.len()];
        // The edges are sorted, and each has its smaller end first. So smaller neighbours come first, each in order.
        for &(one, other) in &ends {
            lists[other].push(vertices[one]);
        }
        for &(one, other) in &ends {
            lists[one].push(vertices[other]);
        }
        let mut whole = Self::empty(vertices.into());
        vertices.iter().zip(&lists).for_each(|(&vertex, neighbours)| whole.push(vertex, neighbours));
        whole
    }

    /// Whether it has the whole graph.
    pub fn is_whole(&self) -> bool {
        self.vertices.len() == self.all_vertices.len()
    }

    /// Splits it for this many workers, at least one. The vertices are dealt out in order, so who has which one is public.
    #[must_use]
    pub fn split(&self, workers: usize) -> Vec<Self> {
        let workers = workers.max(1);
        let mut parts = vec![Self::empty(Arc::clone(&self.all_vertices)); workers];
        for (index, (&vertex, neighbours)) in self.vertices.iter().zip(self.lists()).enumerate() {
            parts[index % workers].push(vertex, neighbours);
        }
        parts
    }

    /// Splits it into `0.txt`, `1.txt` and so on in a directory, which is made if necessary, each with a ledger of this
    /// budget beside it. Returns the files.
    ///
    /// # Errors
    /// [`PartitionError::Exists`] before anything is written, if one of them is there: a new ledger would forget what the
    /// old one spent.
    pub fn split_to(
        &self,
        workers: usize,
        directory: impl AsRef<Path>,
        budget: Epsilon,
    ) -> Result<Vec<PathBuf>, PartitionError> {
        let directory = directory.as_ref();
        let parts = self.split(workers);
        let paths: Vec<_> = (0..parts.len()).map(|worker| directory.join(format!("{worker}.txt"))).collect();
        let taken = paths.iter().flat_map(|path| [path.clone(), Self::ledger_of(path)]).find(|path| path.exists());
        if let Some(taken) = taken {
            return Err(PartitionError::Exists(taken));
        }
        fs::create_dir_all(directory).map_err(unusable(directory))?;
        for (part, path) in parts.iter().zip(&paths) {
            Ledger::create(Self::ledger_of(path), budget)?;
            part.write(path)?;
        }
        Ok(paths)
    }

    fn empty(all_vertices: Arc<[u64]>) -> Self {
        Self { all_vertices, vertices: Vec::new(), offsets: vec![0], neighbours: Vec::new() }
    }

    fn push(&mut self, vertex: u64, neighbours: &[u64]) {
        self.vertices.push(vertex);
        self.neighbours.extend(neighbours);
        self.offsets.push(self.neighbours.len());
    }

    /// Where the ledger of a partition's file is: `3.ledger` beside `3.txt`.
    pub fn ledger_of(path: impl AsRef<Path>) -> PathBuf {
        path.as_ref().with_extension("ledger")
    }

    /// Reads a partition, or any edge list as a partition that has the whole graph.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, PartitionError> {
        let path = path.as_ref();
        let content = fs::read(path).map_err(unusable(path))?;
        let not_a_graph = |source| PartitionError::NotAGraph { path: path.to_owned(), source };
        let text = decode(&content).map_err(|error| not_a_graph(error.into()))?;
        if lines(&text).next() != Some(HEADER) {
            return EdgeList::parse(&content).map(|graph| Self::whole(&graph)).map_err(not_a_graph);
        }
        let invalid = |line, problem| PartitionError::Invalid { path: path.to_owned(), line, problem };
        let mut numbered = (1..).zip(lines(&text)).skip(1);
        let all_vertices = numbered.next().and_then(|(_, line)| read_ranges(line.strip_prefix(VERTICES)?));
        let all_vertices = all_vertices.ok_or_else(|| invalid(2, "not the vertices of the graph"))?;
        let list = |(number, line): (usize, &str)| {
            let numbers: Result<Vec<u64>, _> = line.split_whitespace().map(str::parse).collect();
            let numbers = numbers.map_err(|_| invalid(number, "not a vertex and its neighbours"))?;
            Ok(numbers.split_first().map(|(&vertex, neighbours)| (vertex, neighbours.to_vec())))
        };
        let lists: Result<Vec<_>, PartitionError> = numbered.map(list).collect();
        Self::new(all_vertices, lists?.into_iter().flatten())
    }

    /// Writes the partition to a new file, which only its owner may read.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn write(&self, path: impl AsRef<Path>) -> Result<(), PartitionError> {
        let path = path.as_ref();
        let mut text = format!("{HEADER}\n{VERTICES}{}\n", ranges(&self.all_vertices));
        for (vertex, neighbours) in self.vertices.iter().zip(self.lists()) {
            // Writing to a string cannot fail.
            let _ = write!(text, "{vertex}");
            for neighbour in neighbours {
                let _ = write!(text, " {neighbour}");
            }
            text.push('\n');
        }
        let file = OpenOptions::new().write(true).create_new(true).mode(PRIVATE_FILE).open(path);
        file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(unusable(path))
    }

    /// The vertices of the whole graph, in ascending order.
    pub fn all_vertices(&self) -> &[u64] {
        &self.all_vertices
    }

    /// The vertices of this worker, in ascending order.
    pub fn vertices(&self) -> &[u64] {
        &self.vertices
    }

    /// The neighbours of the vertex at this index of [`vertices`](Self::vertices), in ascending order.
    ///
    /// # Panics
    /// If there is no such vertex.
    pub fn neighbours(&self, index: usize) -> &[u64] {
        &self.neighbours[self.offsets[index]..self.offsets[index + 1]]
    }

    /// The neighbours of each vertex.
    pub fn lists(&self) -> impl Iterator<Item = &[u64]> {
        (0..self.vertices.len()).map(|index| self.neighbours(index))
    }

    /// The number of neighbours of each vertex.
    pub fn degrees(&self) -> Vec<i64> {
        self.lists().map(|neighbours| neighbours.len() as i64).collect()
    }

    /// Where a vertex is in [`all_vertices`](Self::all_vertices).
    pub(crate) fn index(&self, vertex: u64) -> usize {
        self.all_vertices.partition_point(|&other| other < vertex)
    }
}

fn unusable(path: &Path) -> impl Fn(io::Error) -> PartitionError {
    move |source| PartitionError::Unusable { path: path.to_owned(), source }
}

/// Ascending numbers as ` 0-4038 5000`.
fn ranges(numbers: &[u64]) -> String {
    let mut text = String::new();
    for run in numbers.chunk_by(|one, next| one + 1 == *next) {
        let _ = match run {
            [] => Ok(()),
            [one] => write!(text, " {one}"),
            [first, .., last] => write!(text, " {first}-{last}"),
        };
    }
    text
}

/// Reads what [`ranges`] wrote; `None` if it is something else.
fn read_ranges(text: &str) -> Option<Vec<u64>> {
    /// 2 GiB: a damaged number must not take all memory.
    const MAX_VERTICES: u64 = 1 << 28;
    let mut numbers = Vec::new();
    for range in text.split_whitespace() {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
        if last.checked_sub(first)? >= MAX_VERTICES - numbers.len() as u64 {
            return None;
        }
        numbers.extend(first..=last);
    }
    Some(numbers)
}
