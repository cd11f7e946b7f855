//! How workers exchange values: through a cluster, or in memory.
//!
//! Algorithms are written against [`Exchange`], so the same code runs in a simulation, in a test and over a cluster.

mod cluster;
mod memory;

use std::future::Future;

pub use cluster::{Progress, Run};
pub use memory::Local;

use crate::{Partition, Private};

/// One worker's access to a run.
///
/// All workers of a run publish to the same rounds, and read only from these. Reading waits until all have published.
pub trait Exchange: Send + Sync {
    /// The name of the run.
    fn name(&self) -> &str;

    /// Publishes a value for each vertex of this worker, in the round that the values belong to.
    fn publish(&self, graph: &Partition, values: Private) -> impl Future<Output = Result<(), ExchangeError>> + Send;

    /// Reads the values of all vertices of the graph, in their order.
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

/// Why values were not exchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExchangeError {
    /// The cluster refused, or could not be reached.
    #[error(transparent)]
    Client(#[from] silhouette_client::Error),
    /// Workers have parts of different graphs, or a vertex belongs to none or to two of them.
    #[error("round {0} does not have one value for each vertex; do all workers have parts of the same graph?")]
    Incomplete(String),
    /// This worker has not published to the round that it wants to read.
    #[error("this worker has not published to round {0} yet")]
    NotPublished(String),
    /// The values are not those of this partition.
    #[error("the values of round {0} are not those of this partition")]
    Misfit(String),
}

/// The values of the neighbours of each vertex of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Neighbours {
    offsets: Vec<usize>,
    values: Vec<i64>,
}

impl Neighbours {
    /// Picks the neighbours' values out of those of all vertices.
    pub(crate) fn of(graph: &Partition, all: &[i64]) -> Self {
        let value = |&neighbour: &u64| all.get(graph.index(neighbour)).copied().unwrap_or_default();
        Self::from_lists(graph.lists().map(|neighbours| neighbours.iter().map(value).collect::<Vec<_>>()))
    }

    pub(crate) fn from_lists(lists: impl IntoIterator<Item = Vec<i64>>) -> Self {
        let mut neighbours = Self { offsets: vec![0], values: Vec::new() };
        for list in lists {
            neighbours.values.extend(list);
            neighbours.offsets.push(neighbours.values.len());
        }
        neighbours
    }

    /// The values of each vertex's neighbours, in the order of [`Partition::neighbours`]. With
    /// [`Run::with_queries`] there may be fewer.
    pub fn iter(&self) -> impl Iterator<Item = &[i64]> {
        self.offsets.windows(2).map(|ends| &self.values[ends[0]..ends[1]])
    }

    /// All values in one list, and where those of each vertex begin in it, with its length at the end.
    pub fn into_parts(self) -> (Vec<usize>, Vec<i64>) {
        (self.offsets, self.values)
    }
}
