//! Public orders of all vertices, and how many neighbours follow each vertex in one.

use crate::Partition;

/// The indices of these values, by value, then by index. Values beyond 32 bits count as the nearest within.
pub(crate) fn by_value(values: &[i64]) -> Vec<usize> {
    // Sorting indices by a key would miss the cache in nearly every comparison.
    let with_index = |(index, &value): (i64, &i64)| value.clamp(i32::MIN.into(), i32::MAX.into()) << u32::BITS | index;
    let mut order: Vec<_> = (0..).zip(values).map(with_index).collect();
    order.sort_unstable();
    order.into_iter().map(|both| both as u32 as usize).collect()
}

/// Where each index is in an order.
pub(crate) fn positions(order: &[usize]) -> Vec<usize> {
    let mut positions = vec![0; order.len()];
    for (position, &index) in order.iter().enumerate() {
        positions[index] = position;
    }
    positions
}

/// How many neighbours each vertex of the partition has behind it. One edge more changes this by at most 1, at one of its
/// ends.
pub(crate) fn forward_degrees(graph: &Partition, positions: &[usize]) -> Vec<i64> {
    let behind = |(vertex, list): (usize, _)| later(list, positions[vertex], positions).count() as i64;
    graph.indexed_lists().map(behind).collect()
}

/// The neighbours that are behind a position.
pub(crate) fn later(
    neighbours: impl Iterator<Item = usize>,
    position: usize,
    positions: &[usize],
) -> impl Iterator<Item = usize> {
    neighbours.filter(move |&neighbour| positions[neighbour] > position)
}
