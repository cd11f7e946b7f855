//! A worker's partition of a graph.

mod declared;
mod error;
mod file;
mod incomplete;
mod overlap;
mod replace;
mod split;

use std::sync::Arc;

pub use declared::{Findings, Undeclared};
pub use error::PartitionError;
pub(crate) use file::is_part;
pub use file::read_start;

use crate::{EdgeList, Vertices, vertices::hash_numbers};

/// The neighbours of a worker's vertices, which are confidential, and all vertices of the graph, which are public.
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
    all: Vertices,
    origin: Origin,
    vertices: Vec<u64>,
    /// Where the neighbours of each vertex begin, and where the last ones end.
    offsets: Vec<usize>,
    neighbours: Vec<u64>,
    /// Where each neighbour is among all vertices. Algorithms need that for each edge in each step.
    neighbour_indices: Arc<Vec<u32>>,
}

/// Where the set of all vertices comes from. It is public, so noise does not hide what it shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    /// It was declared, and shows nothing about edges.
    Declared,
    /// It was taken from the edges of a whole graph that was then split. It shows which vertices have an edge, so a
    /// stored partition of this kind only finishes its runs.
    Split,
    /// It was taken from this partition's own edges, so it shows the worker's neighbours. A cluster never gets it.
    OwnEdges,
}

impl Partition {
    /// The partition of these vertices, each with its neighbours, in a graph that has `all_vertices`. These are public,
    /// so they must not be taken from the lists. Loops and repeated neighbours are left out.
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
        Self::of_lists(Vertices::of_numbers(all_vertices.iter().copied()), Origin::Declared, lists)
    }

    fn of_lists(
        all: Vertices,
        origin: Origin,
        lists: impl IntoIterator<Item = (u64, Vec<u64>)>,
    ) -> Result<Self, PartitionError> {
        let mut lists: Vec<_> = lists.into_iter().collect();
        lists.sort_unstable_by_key(|(vertex, _)| *vertex);
        let mut partition = Self::empty(all, origin);
        for (vertex, mut neighbours) in lists {
            neighbours.sort_unstable();
            neighbours.dedup();
            neighbours.retain(|&neighbour| neighbour != vertex);
            let index = |&vertex: &u64| {
                let index = partition.all.position(vertex).map(|index| index as u32);
                index.ok_or(PartitionError::Inconsistent("a vertex is not among the vertices of the graph"))
            };
            index(&vertex)?;
            let indices: Vec<_> = neighbours.iter().map(index).collect::<Result<_, _>>()?;
            if partition.vertices.last() == Some(&vertex) {
                return Err(PartitionError::Inconsistent("a vertex has two lists of neighbours"));
            }
            partition.push(vertex, &neighbours, &indices);
        }
        Ok(partition)
    }

    /// The whole graph as one partition, for simulations and for splitting. Its vertices are those of its edges.
    pub fn whole(graph: &EdgeList) -> Self {
        Self::of_edges(graph.vertex_set().clone(), Origin::OwnEdges, graph.edges())
    }

    /// The whole graph of these edges, which are sorted and have their smaller end first.
    fn of_edges(all: Vertices, origin: Origin, edges: &[(u64, u64)]) -> Self {
        let ends: Vec<_> = edges.iter().map(|&(one, other)| [one, other].map(|end| all.index(end) as u32)).collect();
        let mut offsets = vec![0; all.numbers().len() + 1];
        ends.as_flattened().iter().for_each(|&end| offsets[end as usize + 1] += 1);
        for index in 1..offsets.len() {
            offsets[index] += offsets[index - 1];
        }
        // Each vertex gets its smaller neighbours in order, and then the greater ones.
        let (mut neighbour_indices, mut next) = (vec![0; 2 * edges.len()], offsets.clone());
        for [one, other] in ends {
            for (at, neighbour) in [(one as usize, other), (other as usize, one)] {
                neighbour_indices[next[at]] = neighbour;
                next[at] += 1;
            }
        }
        let neighbours = neighbour_indices.iter().map(|&index| all.numbers()[index as usize]).collect();
        Self {
            vertices: all.numbers().to_vec(),
            all,
            origin,
            offsets,
            neighbours,
            neighbour_indices: Arc::new(neighbour_indices),
        }
    }

    fn empty(all: Vertices, origin: Origin) -> Self {
        Self {
            all,
            origin,
            vertices: Vec::new(),
            offsets: vec![0],
            neighbours: Vec::new(),
            neighbour_indices: Arc::default(),
        }
    }

    fn push(&mut self, vertex: u64, neighbours: &[u64], indices: &[u32]) {
        self.vertices.push(vertex);
        self.neighbours.extend(neighbours);
        Arc::make_mut(&mut self.neighbour_indices).extend(indices);
        self.offsets.push(self.neighbours.len());
    }

    /// Whether it has the whole graph.
    pub fn is_whole(&self) -> bool {
        self.vertices.len() == self.all_vertices().len()
    }

    /// Where the set of all vertices comes from.
    pub const fn origin(&self) -> Origin {
        self.origin
    }

    /// The vertices of the whole graph, in ascending order.
    pub fn all_vertices(&self) -> &[u64] {
        self.all.numbers()
    }

    /// The vertices of the whole graph, with their names.
    pub const fn vertex_set(&self) -> &Vertices {
        &self.all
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

    /// The number of edges that have an end among this worker's vertices.
    pub fn edges(&self) -> usize {
        if self.is_whole() {
            return self.neighbours.len() / 2;
        }
        let inner_ends = self.neighbours.iter().filter(|other| self.vertices.binary_search(other).is_ok()).count();
        self.neighbours.len() - inner_ends / 2
    }

    /// Where a vertex is in [`all_vertices`](Self::all_vertices).
    pub(crate) fn index(&self, vertex: u64) -> usize {
        self.all.index(vertex)
    }

    /// The [index](Self::index) of each vertex of this worker.
    pub(crate) fn indices(&self) -> impl Iterator<Item = usize> {
        let is_whole = self.is_whole();
        self.vertices.iter().enumerate().map(move |(at, &vertex)| if is_whole { at } else { self.index(vertex) })
    }

    /// The [indices](Self::index) of the [neighbours](Self::neighbours) of a vertex.
    pub(crate) fn neighbour_indices(&self, index: usize) -> &[u32] {
        &self.neighbour_indices[self.offsets[index]..self.offsets[index + 1]]
    }

    /// Where the neighbours of each vertex begin and the last ones end, and the indices of all neighbours.
    pub(crate) fn all_neighbour_indices(&self) -> (&[usize], &Arc<Vec<u32>>) {
        (&self.offsets, &self.neighbour_indices)
    }

    /// Each vertex of this worker and its neighbours, by their [indices](Self::index).
    pub(crate) fn indexed_lists(&self) -> impl Iterator<Item = (usize, impl Iterator<Item = usize>)> {
        let neighbours = |at| self.neighbour_indices(at).iter().map(|&neighbour| neighbour as usize);
        self.indices().enumerate().map(move |(at, vertex)| (vertex, neighbours(at)))
    }

    /// A digest of vertices and edges. It is as confidential as the edges, since anyone could test a guess against it.
    pub(crate) fn digest(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.all.digest().as_bytes());
        let offsets: Vec<_> = self.offsets.iter().map(|&offset| offset as u64).collect();
        for numbers in [&self.vertices, &offsets, &self.neighbours] {
            hash_numbers(&mut hasher, numbers);
        }
        hasher.finalize().to_string()
    }
}
