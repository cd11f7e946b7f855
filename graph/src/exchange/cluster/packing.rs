//! How the values of a release become the pairs of a round, and back.

use silhouette_client::RoundSpec;

use super::blocks::{Access, Blocks, Positions};
use crate::{Partition, exchange::Neighbours, privacy::VALUE_BYTES};

/// The keys and values of a round.
#[derive(Debug)]
pub(super) enum Packing {
    /// Vertex 17 has the key `vertex-17`, and this many values of 8 bytes, as
    /// `silhouettectl round get --value-type i64` shows them.
    Vertices(usize),
    Blocks(Blocks),
}

impl Packing {
    /// The spec of a round. It is public, and the same for each worker.
    pub(super) fn spec(&self, graph: &Partition, workers: u32, access: Access) -> RoundSpec {
        let (pairs, bytes, without_queries) = match self {
            Self::Vertices(width) => {
                (graph.all_vertices().len() as u64, width * VALUE_BYTES, RoundSpec::DEFAULT_EXPECTED_LOOKUPS)
            }
            // One lookup gives the smallest hint.
            Self::Blocks(blocks) => (blocks.pairs(), blocks.block_bytes(), 1),
        };
        let spec = RoundSpec::for_workers(workers).max_pairs(pairs).values_of(u32::try_from(bytes).unwrap_or(u32::MAX));
        match access {
            Access::Plain => spec.plain(),
            Access::Download => spec.expected_lookups(without_queries),
            Access::Queries(lookups) => spec.expected_lookups(lookups),
        }
    }

    /// The pairs with a worker's values; `None` if it has too few or too many.
    pub(super) fn pack(&self, graph: &Partition, values: &[i64]) -> Option<Vec<(String, Vec<u8>)>> {
        match self {
            Self::Vertices(width) => {
                let bytes = |values: &[i64]| values.iter().flat_map(|value| value.to_le_bytes()).collect();
                let pairs = graph.vertices().iter().zip(values.chunks(*width));
                (values.len() == graph.vertices().len() * width)
                    .then(|| pairs.map(|(&vertex, values)| (key(vertex), bytes(values))).collect())
            }
            Self::Blocks(blocks) => match blocks.owners().of_part(graph) {
                Some(owner) => (values.len() == blocks.length(owner)).then(|| blocks.pack(owner, values)),
                None => values.is_empty().then(Vec::new),
            },
        }
    }

    /// All keys of the round.
    pub(super) fn keys(&self, graph: &Partition) -> Vec<String> {
        match self {
            Self::Vertices(_) => graph.all_vertices().iter().copied().map(key).collect(),
            Self::Blocks(blocks) => blocks.keys(),
        }
    }

    /// All values, given what the round has for each [key](Self::keys). `None` if one is missing, or if a node that
    /// lies has changed its length.
    pub(super) fn unpack(&self, found: &[Option<&[u8]>]) -> Option<Vec<i64>> {
        match self {
            Self::Vertices(width) => {
                let mut values = Vec::with_capacity(found.len() * width);
                for bytes in found {
                    let bytes = bytes.filter(|bytes| bytes.len() == width * VALUE_BYTES)?;
                    values.extend(bytes.as_chunks().0.iter().copied().map(i64::from_le_bytes));
                }
                Some(values)
            }
            Self::Blocks(blocks) => blocks.unpack(found),
        }
    }

    /// Like [`unpack`](Self::unpack), for the values of the worker's neighbours alone.
    pub(super) fn neighbours(
        &self,
        graph: &Partition,
        found: &[Option<&[u8]>],
        positions: &mut Option<Positions>,
    ) -> Option<Neighbours> {
        match self {
            Self::Blocks(blocks) if blocks.has_single_values() => {
                let (_, indices) = graph.all_neighbour_indices();
                Some(Neighbours::of_each(graph, blocks.pick(found, indices, positions)?))
            }
            _ => Some(Neighbours::of(graph, &self.unpack(found)?)),
        }
    }

    /// The key under which a vertex's only value is.
    pub(super) fn key_of(&self, graph: &Partition, vertex: u64) -> String {
        match self {
            Self::Vertices(_) => key(vertex),
            Self::Blocks(blocks) => blocks.key_of(graph.index(vertex)),
        }
    }

    /// A vertex's only value, given what the round has for its key.
    pub(super) fn value_of(&self, graph: &Partition, vertex: u64, found: &[u8]) -> Option<i64> {
        match self {
            Self::Vertices(_) => found.try_into().ok().map(i64::from_le_bytes),
            Self::Blocks(blocks) => blocks.value_of(graph.index(vertex), found),
        }
    }
}

fn key(vertex: u64) -> String {
    format!("vertex-{vertex}")
}
