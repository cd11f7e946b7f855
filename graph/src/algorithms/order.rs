//! Public orders of all vertices, and how many neighbours follow each vertex in one.

use crate::Partition;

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
    let behind = |(vertex, list): (usize, _)| later(list, positions[vertex], positions).count() as i64;
    graph.indexed_lists().map(behind).collect()
}

/// The neighbours that are behind a position.
pub(super) fn later(
    neighbours: impl Iterator<Item = usize>,
    position: usize,
    positions: &[usize],
) -> impl Iterator<Item = usize> {
    neighbours.filter(move |&neighbour| positions[neighbour] > position)
}
