//! The number of triangles.
//!
//! Vertices first publish their degrees, which give a public order. Each vertex then publishes its whole row of the
//! adjacency matrix with some bits flipped, and how many neighbours it has behind it. Finally each vertex counts, for all
//! pairs of neighbours behind it, how likely the published rows make an edge between them, and publishes that sum. In the
//! total, each triangle counts once, at its first vertex. The idea of the last two steps is that of Imola, Murakami and
//! Chaudhuri (Locally Differentially Private Analysis of Graph Statistics, USENIX Security 2021).
//!
//! # Privacy
//! - Degrees, and neighbours behind a vertex in a public order, change by at most 1 with one edge.
//! - One edge changes one bit of a vertex's row.
//! - For the last release a vertex takes at most *D* neighbours, where *D* follows from what is public. One edge more adds
//!   a neighbour, or replaces one that is taken then. Each of the at most *D* - 1 others forms a pair with it, whose weight is
//!   one of two public numbers for each of the two rows that tell about it. So the sum changes by at most 2 (*D* - 1) times
//!   the greatest difference that one row can make, which is what [`pair_sensitivity`] returns.
//!
//! All of it is counted at both ends of an edge, although the second and the last release show it at one end only.

use super::{
    AlgorithmError, Estimate,
    order::{by_value, forward_degrees, positions},
};
use crate::{
    Computation, Epsilon, Exchange, Ledger, Partition, Plan, Sensitivity,
    privacy::{Flips, noise_variance},
};

/// Rows of more bits would need more than 128 MiB for each worker.
const MAX_VERTICES: usize = 1 << 15;
/// Percent of epsilon for degrees, rows, neighbours behind a vertex, and sums. Similar splits give about the same
/// errors on the graph ego-Facebook of SNAP.
const PERCENT: [u64; 4] = [5, 40, 20, 35];
/// Weights are multiples of 1 / `UNIT`, so that they are whole numbers.
const UNIT: f64 = 65_536.0;
/// How many scales of its noise are added to the number of neighbours behind a vertex, to take nearly all of them.
const MARGIN: f64 = 1.0;

/// Publishes an estimate of the number of triangles; [`count_triangles`] also gives its standard error.
///
/// # Errors
/// [`AlgorithmError::TooLarge`] for more than 2^15 vertices.
pub async fn triangles(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<f64, AlgorithmError> {
    Ok(count_triangles(run, graph, ledger, epsilon).await?.value)
}

/// Publishes an estimate of the number of triangles.
///
/// The standard error is that of the last release, which has most of the noise. What the flipped bits add depends on the
/// edges.
///
/// # Errors
/// [`AlgorithmError::TooLarge`] for more than 2^15 vertices.
pub async fn count_triangles(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Estimate, AlgorithmError> {
    let vertices = graph.all_vertices().len();
    if vertices > MAX_VERTICES {
        return Err(AlgorithmError::TooLarge { vertices, most: MAX_VERTICES });
    }
    let [for_degrees, for_rows, for_behind, for_sums] = PERCENT.map(|percent| epsilon.percent(percent));
    let words = vertices.div_ceil(64).max(1);
    let plan = Plan::new("triangles", epsilon)
        .release("degrees", for_degrees)
        .release("forward-degrees", for_behind)
        .wide_release("rows", for_rows, words)
        .release("triangles", for_sums);
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    computation.publish("degrees", graph.degrees(), &Sensitivity::ONE).await?;
    let positions = positions(&by_value(&computation.all("degrees").await?));
    computation.publish("forward-degrees", forward_degrees(graph, &positions), &Sensitivity::ONE).await?;
    computation.publish_bits("rows", words, rows(graph, words)).await?;

    let margin = MARGIN * 2.0 / for_behind.to_f64();
    let most = |behind: i64| (behind as f64 + margin).clamp(1.0, vertices as f64) as usize;
    let most_of_all: Vec<_> = computation.all("forward-degrees").await?.into_iter().map(most).collect();
    let most: Vec<_> = graph.vertices().iter().map(|&vertex| most_of_all[graph.index(vertex)]).collect();
    let rows = Rows { words, bits: computation.all("rows").await?, weights: Weights::new(Flips::new(for_rows)) };
    let sensitivity = |&most: &usize| pair_sensitivity(most, &rows.weights);
    let sums = pair_sums(graph, &positions, &most, &rows);
    computation.publish("triangles", sums, &Sensitivity::Each(most.iter().map(sensitivity).collect())).await?;
    let total: i128 = computation.all("triangles").await?.into_iter().map(i128::from).sum();
    let variance: f64 = most_of_all.iter().map(|most| noise_variance(sensitivity(most), for_sums)).sum();
    Ok(Estimate { value: total as f64 / (2.0 * UNIT), standard_error: variance.sqrt() / (2.0 * UNIT) })
}

/// Rows of the adjacency matrix, as all vertices published them.
pub(super) struct Rows {
    pub(super) words: usize,
    pub(super) bits: Vec<i64>,
    pub(super) weights: Weights,
}

/// What a published bit contributes, in units, so that the mean over all flips is 1 for an edge and 0 for none.
#[derive(Debug, Clone, Copy)]
pub(super) struct Weights {
    zero: i64,
    one: i64,
}

impl Weights {
    pub(super) fn new(flips: Flips) -> Self {
        let probability = flips.probability();
        let weight = |bit: f64| (UNIT * (bit - probability) / (1.0 - 2.0 * probability)).round() as i64;
        Self { zero: weight(0.0), one: weight(1.0) }
    }
}

impl Rows {
    /// Twice the estimated presence of an edge, once from each end's row.
    fn weight(&self, one: usize, other: usize) -> i64 {
        let bit = |row: usize, column: usize| (self.bits[row * self.words + column / 64] >> (column % 64)) & 1 == 1;
        let weight = |bit| if bit { self.weights.one } else { self.weights.zero };
        weight(bit(one, other)) + weight(bit(other, one))
    }
}

/// The row of each vertex of the partition: bit *i* is 1 if vertex *i* of the graph is a neighbour.
pub(super) fn rows(graph: &Partition, words: usize) -> Vec<i64> {
    let mut rows = vec![0; graph.vertices().len() * words];
    for (row, neighbours) in rows.chunks_mut(words).zip(graph.lists()) {
        for &neighbour in neighbours {
            let column = graph.index(neighbour);
            row[column / 64] |= 1 << (column % 64);
        }
    }
    rows
}

/// For each vertex of the partition, the weights of all pairs of neighbours behind it, of which it takes the first `most`.
pub(super) fn pair_sums(graph: &Partition, positions: &[usize], most: &[usize], rows: &Rows) -> Vec<i64> {
    let sum = |((&vertex, neighbours), &most): ((&u64, &[u64]), &usize)| {
        let from = positions[graph.index(vertex)];
        let mut behind: Vec<_> = neighbours.iter().map(|&neighbour| graph.index(neighbour)).collect();
        behind.retain(|&neighbour| positions[neighbour] > from);
        behind.sort_unstable_by_key(|&neighbour| positions[neighbour]);
        behind.truncate(most);
        let pairs =
            behind.iter().enumerate().flat_map(|(at, &one)| behind[..at].iter().map(move |&other| (one, other)));
        pairs.map(|(one, other)| rows.weight(one, other)).sum()
    };
    graph.vertices().iter().zip(graph.lists()).zip(most).map(sum).collect()
}

/// The most by which one edge changes the sum of a vertex that takes `most` neighbours; at least 1, as the ledger demands.
pub(super) fn pair_sensitivity(most: usize, weights: &Weights) -> u64 {
    (2 * (most as u64 - 1) * weights.one.abs_diff(weights.zero)).max(1)
}
