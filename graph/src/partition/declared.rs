//! Fits edges to the declared vertices.

use super::{Origin, Partition, PartitionError};
use crate::{EdgeList, VertexList, Vertices};

/// What to do about contacts that are not among the declared vertices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undeclared {
    /// Fail with [`PartitionError::UndeclaredContacts`].
    Refuse,
    /// Leave their edges out, with a warning.
    Skip,
}

impl Partition {
    /// The same whole graph, with declared vertices.
    ///
    /// # Errors
    /// [`PartitionError::Undeclared`] if it has a vertex that is not among them.
    pub fn with_declared(&self, all: &Vertices) -> Result<Self, PartitionError> {
        let (graph, missing) = self.restricted(all);
        missing.into_iter().next().map_or(Ok(graph), |name| Err(PartitionError::Undeclared(name)))
    }

    /// Like [`with_declared`](Self::with_declared), but it counts the vertices that are not declared, and can leave their
    /// edges out. It also returns warnings for the owner of the edges.
    pub fn among(&self, all: &Vertices, undeclared: Undeclared) -> Result<(Self, Vec<String>), PartitionError> {
        let (graph, missing) = self.restricted(all);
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

    /// The whole graph of the edges between declared vertices, and the names of the other vertices.
    fn restricted(&self, all: &Vertices) -> (Self, Vec<String>) {
        let mut missing = Vec::new();
        let find = |&vertex: &u64| {
            let name = self.all.name(vertex).to_string();
            let found = all.find(&name);
            missing.extend(found.is_none().then_some(name));
            found
        };
        let numbers: Vec<_> = self.all_vertices().iter().map(find).collect();
        let edges = self.indexed_lists().flat_map(|(one, list)| list.map(move |other| (one, other)));
        let edges =
            edges.filter(|(one, other)| one < other).filter_map(|(one, other)| numbers[one].zip(numbers[other]));
        (Self::of_edges(all.clone(), Origin::Declared, EdgeList::of_numbers([], edges.collect()).edges()), missing)
    }

    /// The part of a party that knows only the edges of its `own` vertices. Other edges are left out.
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
        Self::whole(edges).with_declared(all)?.part(own)
    }

    /// Like [`of_party`](Self::of_party), but it counts the contacts that are not declared, and can leave their edges out.
    /// It also returns warnings for the owner of the edges.
    pub fn of_party_with(
        edges: &EdgeList,
        list: &VertexList,
        own: &[u64],
        undeclared: Undeclared,
    ) -> Result<(Self, Vec<String>), PartitionError> {
        let (graph, mut warnings) = Self::whole(edges).among(list.vertices(), undeclared)?;
        let part = graph.part(own)?;
        if part.edges() < graph.edges() {
            let warning =
                "some edges have no end among this party's vertices, and are left out; check --worker or --own";
            warnings.push(warning.to_owned());
        }
        if part.knows_everyone(list) {
            let warning = "all vertices of other parties are contacts of this one; if the vertices were taken from its \
                           edges, a run shows who its contacts are, so declare them from a public source";
            warnings.push(warning.to_owned());
        }
        Ok((part, warnings))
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
