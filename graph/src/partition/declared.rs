//! Fits edges to the declared vertices.

use std::mem;

use super::{Origin, Partition, PartitionError, incomplete};
use crate::{EdgeList, VertexList, Vertices, input::edge_list::about_names};

/// What to do about contacts that are not among the declared vertices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undeclared {
    /// Fail with [`PartitionError::UndeclaredContacts`].
    Refuse,
    /// Leave their edges out, with a warning.
    Skip,
}

/// What the owner of some edges should know before they get a budget.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// What was left out on request.
    pub warnings: Vec<String>,
    /// Why the edges may be misread or incomplete, or the vertices not public.
    pub doubts: Vec<String>,
}

impl Findings {
    /// Returns the warnings, to which accepted doubts belong.
    ///
    /// # Errors
    /// [`PartitionError::Doubted`] if there are doubts, unless the owner accepts them.
    pub fn settle(self, accepts_doubts: bool) -> Result<Vec<String>, PartitionError> {
        if self.doubts.is_empty() || accepts_doubts {
            Ok([self.doubts, self.warnings].concat())
        } else {
            Err(PartitionError::Doubted(self.doubts))
        }
    }
}

/// The whole graph of the edges between declared vertices, and the names of the other vertices.
struct Fit {
    graph: Partition,
    missing: Vec<String>,
    /// The declared number of each vertex of the edges.
    numbers: Vec<Option<u64>>,
}

impl Fit {
    /// The ends of the edges are indices into `vertices`.
    fn new(vertices: &Vertices, edges: impl Iterator<Item = (usize, usize)>, declared: &Vertices) -> Self {
        let mut missing = Vec::new();
        let find = |&vertex: &u64| {
            let name = vertices.name(vertex).to_string();
            let found = declared.find(&name);
            missing.extend(found.is_none().then_some(name));
            found
        };
        let numbers: Vec<_> = vertices.numbers().iter().map(find).collect();
        let edges =
            EdgeList::of_numbers([], edges.filter_map(|(one, other)| numbers[one].zip(numbers[other])).collect());
        Self { graph: Partition::of_edges(declared.clone(), Origin::Declared, edges.edges()), missing, numbers }
    }

    fn of_list(list: &EdgeList, declared: &Vertices) -> Self {
        let vertices = list.vertex_set();
        Self::new(
            vertices,
            list.edges().iter().map(|&(one, other)| (vertices.index(one), vertices.index(other))),
            declared,
        )
    }

    /// The graph, if no vertex is missing.
    fn complete(self) -> Result<Partition, PartitionError> {
        self.missing.into_iter().next().map_or(Ok(self.graph), |name| Err(PartitionError::Undeclared(name)))
    }

    /// The graph, with an error or a warning that counts the missing vertices.
    fn checked(self, undeclared: Undeclared) -> Result<(Partition, Vec<String>), PartitionError> {
        let Self { graph, missing, .. } = self;
        let (Some(vertex), count) = (missing.first().cloned(), missing.len()) else { return Ok((graph, Vec::new())) };
        if undeclared == Undeclared::Refuse {
            return Err(PartitionError::UndeclaredContacts { vertex, count });
        }
        let which = if graph.edges() == 0 { "all edges" } else { "their edges" };
        let verb = if count == 1 { "is" } else { "are" };
        let warning = format!(
            "{count} of the contacts {verb} not among the declared vertices, such as {vertex:?}; {which} are left out"
        );
        Ok((graph, vec![warning]))
    }
}

impl Partition {
    /// The same whole graph with declared vertices, and what its owner should know before saving it.
    ///
    /// # Errors
    /// [`PartitionError::UndeclaredContacts`] if it has vertices that are not declared, unless their edges may be left out.
    pub fn among(&self, all: &Vertices, undeclared: Undeclared) -> Result<(Self, Findings), PartitionError> {
        let (graph, warnings) = Fit::new(&self.all, self.index_pairs(), all).checked(undeclared)?;
        Ok((graph, Findings { warnings, doubts: about_names(&self.all, Some(all)) }))
    }

    /// Each edge of a whole graph, by the indices of its ends.
    fn index_pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        let edges = self.indexed_lists().flat_map(|(one, list)| list.map(move |other| (one, other)));
        edges.filter(|(one, other)| one < other)
    }

    /// The partition of a party that knows only the edges of its `own` vertices. Other edges are left out.
    ///
    /// ```
    /// use silhouette_graph::{EdgeList, Partition, VertexList};
    ///
    /// let people = VertexList::parse(b"alice,north\nbob,north\ncarol,south\ndave,south\n")?;
    /// let contacts = EdgeList::parse(b"alice,carol\n")?;
    /// let north = Partition::of_party(&contacts, people.vertices(), &people.workers()["north"])?;
    /// assert_eq!((north.degrees(), north.all_vertices().len()), (vec![1, 0], 4));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// [`PartitionError::Undeclared`] if an end of an edge, or an own vertex, is not among `all`.
    pub fn of_party(edges: &EdgeList, all: &Vertices, own: &[u64]) -> Result<Self, PartitionError> {
        Fit::of_list(edges, all).complete()?.part(own)
    }

    /// Like [`of_party`](Self::of_party), but it counts the contacts that are not declared, and can leave their edges out.
    /// It also returns doubts, such as that the edges may be incomplete; [settle](Findings::settle) them before saving.
    pub fn of_party_with(
        edges: &EdgeList,
        list: &VertexList,
        own: &[u64],
        undeclared: Undeclared,
    ) -> Result<(Self, Findings), PartitionError> {
        let mut fit = Fit::of_list(edges, list.vertices());
        let numbers = mem::take(&mut fit.numbers);
        let (graph, warnings) = fit.checked(undeclared)?;
        let (part, mut doubts) = (graph.part(own)?, about_names(edges.vertex_set(), Some(list.vertices())));
        if part.edges() < graph.edges() {
            let doubt = "some edges have no end among this party's vertices, and are left out; check --worker or --own \
                 (worker= or own= in Python)";
            doubts.push(doubt.to_owned());
        }
        doubts.extend(incomplete::doubt(&part, edges, &numbers));
        if part.knows_everyone(list) {
            let doubt = "all vertices of other parties are contacts of this one; if the vertices were taken from its \
                           edges, a run shows who its contacts are, so declare them from a public source";
            doubts.push(doubt.to_owned());
        }
        Ok((part, Findings { warnings, doubts }))
    }

    /// Whether all vertices of other parties are neighbours, and that is unlikely to be chance.
    fn knows_everyone(&self, list: &VertexList) -> bool {
        const MIN_OTHERS: usize = 5;
        let mut is_known = vec![false; self.all_vertices().len()];
        for index in self.indices().chain(self.neighbour_indices.iter().map(|&index| index as usize)) {
            is_known[index] = true;
        }
        let (own, others) = (self.vertices.len(), is_known.len() - self.vertices.len());
        // In a dense graph, one of two or three named workers may well know everyone.
        others >= MIN_OTHERS && (list.workers().is_empty() || others > 2 * own) && !is_known.contains(&false)
    }
}
