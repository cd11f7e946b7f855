//! How workers exchange values: through a cluster, or in memory.
//!
//! Algorithms are written against [`Exchange`], so the same code runs in a simulation, in a test and over a cluster.

mod agreement;
mod any;
mod cluster;
mod error;
mod memory;
mod owners;

use std::{future::Future, sync::Arc};

pub use any::AnyExchange;
pub use cluster::{AGREEMENT, CONFIRMATION, Progress, Run, Warning};
pub use error::ExchangeError;
pub use memory::Local;
pub use owners::Owners;

use crate::{
    Ledger, Origin, Partition, Private, Vertices,
    privacy::{Proposal, Standing},
};

/// Refuses to spend a ledger on disk on vertices that were taken from the edges, since every result shows who has an edge.
/// A computation that the ledger has joined may finish: other workers may have paid for it.
fn check_declared(run: &str, graph: &Partition, ledger: &Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
    if graph.origin() == Origin::Declared || !ledger.is_durable() || proposal.standing != Standing::New {
        return Ok(());
    }
    let has_joined = ledger.attempts(run)?.iter().any(|attempt| attempt.round == proposal.plan.first_round());
    if has_joined { Ok(()) } else { Err(ExchangeError::VerticesNotDeclared) }
}

/// One worker's access to a run.
///
/// All workers of a run publish to the same rounds, and read only from these. Reading waits until all have published.
pub trait Exchange: Send + Sync {
    /// The name of the run.
    fn name(&self) -> &str;

    /// How many private queries each vertex makes to read its neighbours; `None` if whole rounds are read.
    fn queries(&self) -> Option<u32> {
        None
    }

    /// Waits until all workers have made the same proposal, and checks that it can be carried out. It charges nothing.
    fn agree(
        &self,
        graph: &Partition,
        ledger: &mut Ledger,
        proposal: &Proposal,
    ) -> impl Future<Output = Result<(), ExchangeError>> + Send;

    /// Who has which vertex, once the workers have agreed. Algorithms that publish a worker's totals need it.
    fn owners(&self) -> Option<Arc<Owners>>;

    /// Publishes a value for each vertex of this worker, in the round that the values belong to.
    fn publish(&self, graph: &Partition, values: Private) -> impl Future<Output = Result<(), ExchangeError>> + Send;

    /// Reads the values of all vertices of the graph, in their order; or those of all [owners](Owners), in theirs.
    fn all(&self, graph: &Partition, round: &str) -> impl Future<Output = Result<Vec<i64>, ExchangeError>> + Send;

    /// Reads the values of the neighbours of each vertex, from a round with one value for each vertex.
    fn neighbours(
        &self,
        graph: &Partition,
        round: &str,
    ) -> impl Future<Output = Result<Neighbours, ExchangeError>> + Send {
        async move { Ok(Neighbours::of(graph, &self.all(graph, round).await?)) }
    }
}

/// The values of the neighbours of each vertex of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Neighbours {
    offsets: Vec<usize>,
    values: Vec<i64>,
    /// Whose each value is, as an index among all vertices.
    indices: Arc<Vec<u32>>,
    all: Vertices,
}

impl Neighbours {
    /// Picks the neighbours' values out of those of all vertices.
    pub(crate) fn of(graph: &Partition, all: &[i64]) -> Self {
        let value = |&neighbour: &u32| all.get(neighbour as usize).copied().unwrap_or_default();
        Self::of_each(graph, graph.all_neighbour_indices().1.iter().map(value).collect())
    }

    /// From the value of each neighbour of each vertex.
    fn of_each(graph: &Partition, values: Vec<i64>) -> Self {
        let (offsets, indices) = graph.all_neighbour_indices();
        Self { offsets: offsets.to_vec(), values, indices: Arc::clone(indices), all: graph.vertex_set().clone() }
    }

    /// From some neighbours of each vertex, with their values.
    fn of_samples(graph: &Partition, samples: Vec<Vec<(u64, i64)>>) -> Self {
        let (mut offsets, mut values, mut indices) = (vec![0], Vec::new(), Vec::new());
        for sample in samples {
            indices.extend(sample.iter().map(|&(vertex, _)| graph.index(vertex) as u32));
            values.extend(sample.iter().map(|&(_, value)| value));
            offsets.push(values.len());
        }
        Self { offsets, values, indices: Arc::new(indices), all: graph.vertex_set().clone() }
    }

    /// For each vertex, the neighbours whose values [`iter`](Self::iter) gives, in the same order.
    pub fn vertices(&self) -> impl Iterator<Item = impl Iterator<Item = u64>> {
        let vertex = move |&index: &u32| self.all.numbers()[index as usize];
        self.offsets.windows(2).map(move |ends| self.indices[ends[0]..ends[1]].iter().map(vertex))
    }

    /// The values of each vertex's neighbours, in the order of [`Partition::neighbours`]. With
    /// [`Run::with_queries`] there may be fewer, in another order; see [`vertices`](Self::vertices).
    pub fn iter(&self) -> impl Iterator<Item = &[i64]> {
        self.offsets.windows(2).map(|ends| &self.values[ends[0]..ends[1]])
    }

    /// All values in one list, and where those of each vertex begin in it, with its length at the end.
    pub fn into_parts(self) -> (Vec<usize>, Vec<i64>) {
        (self.offsets, self.values)
    }
}
