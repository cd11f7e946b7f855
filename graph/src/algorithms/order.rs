//! An order of all vertices in which each has few neighbours behind it.

use super::{AlgorithmError, cores::published_h_indices};
use crate::{Epsilon, Exchange, Ledger, Partition};

/// Orders all vertices so that each has few neighbours behind it: by published h-index, then by number. The order is
/// public.
///
/// In the order in which an exact peeling removes vertices, each has at most as many neighbours behind it as the greatest
/// core number.
///
/// # Privacy
/// It publishes what [`published_core_numbers`](super::published_core_numbers) does, and computes the rest from that.
pub async fn low_out_degree_order(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Vec<u64>, AlgorithmError> {
    let order = by_value(&published_h_indices(run, graph, ledger, epsilon).await?);
    Ok(order.into_iter().map(|index| graph.all_vertices()[index]).collect())
}

/// The indices of these values, by value, then by index.
pub(super) fn by_value(values: &[i64]) -> Vec<usize> {
    let mut order: Vec<_> = (0..values.len()).collect();
    order.sort_by_key(|&index| values[index]);
    order
}

/// Where each index is in an order.
pub(super) fn positions(order: &[usize]) -> Vec<usize> {
    let mut positions = vec![0; order.len()];
    for (position, &index) in order.iter().enumerate() {
        positions[index] = position;
    }
    positions
}

/// How many neighbours each vertex of the partition has behind it. One edge more changes this by at most 1, at one of its
/// ends.
pub(super) fn forward_degrees(graph: &Partition, positions: &[usize]) -> Vec<i64> {
    let position = |&vertex: &u64| positions[graph.index(vertex)];
    let behind = |(vertex, neighbours): (&u64, &[u64])| {
        neighbours.iter().filter(|neighbour| position(neighbour) > position(vertex)).count() as i64
    };
    graph.vertices().iter().zip(graph.lists()).map(behind).collect()
}
