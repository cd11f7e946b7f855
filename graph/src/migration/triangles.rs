//! Counts triangles as 0.2 did, for runs that it has begun.
//!
//! Vertices publish their degrees, which give a public order; their whole rows of the adjacency matrix, with some bits
//! flipped; and how many neighbours they have behind them. Then each adds up, for all pairs of neighbours behind it,
//! how likely the published rows make an edge between them.
//!
//! # Privacy
//! - Degrees, and neighbours behind a vertex in a public order, change by at most 1 with one edge.
//! - One edge changes one bit of a vertex's row.
//! - For the last release a vertex takes at most *D* neighbours, where *D* follows from what is public. One edge more
//!   adds a neighbour, or replaces one that is taken then. Each of the at most *D* - 1 others forms a pair with it,
//!   whose weight is one of two public numbers for each of the two rows that tell about it. So the sum changes by at
//!   most 2 (*D* - 1) times the greatest difference that one row can make, which is what [`pair_sensitivity`] returns.
//!
//! All of it is counted at both ends of an edge, although the second and the last release show it at one end only.

use crate::{
    AlgorithmError, Computation, Epsilon, Exchange, Ledger, Partition, Plan, Sensitivity,
    algorithms::{
        Estimate,
        order::{by_value, forward_degrees, later, positions},
        triangles::{Census, variance},
    },
    privacy::{Ends, Flips, Form, noise_variance},
};

/// The name of the algorithm in a ledger.
const NAME: &str = "triangles-by-rows";
/// Rows of more bits would need more than 128 MiB for each worker.
const MAX_VERTICES: usize = 1 << 15;
/// Percent of epsilon for degrees, rows, neighbours behind a vertex, and sums. Similar splits give about the same
/// errors on the graph ego-Facebook of SNAP.
const PERCENT: [u64; 4] = [5, 40, 20, 35];
/// Weights are multiples of 1 / `UNIT`, so that they are whole numbers.
const UNIT: f64 = 65_536.0;
/// How many scales of its noise are added to the number of neighbours behind a vertex, to take nearly all of them.
const MARGIN: f64 = 1.0;

/// Whether a run has drawn its degrees for this way of counting, or without a plan.
pub(crate) fn has_begun(ledger: &Ledger, run: &str) -> bool {
    matches!(ledger.algorithm_of(run, "degrees"), Some("" | NAME))
}

pub(crate) async fn count(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Census, AlgorithmError> {
    let vertices = graph.all_vertices().len();
    if vertices > MAX_VERTICES {
        return Err(AlgorithmError::TooLarge { vertices, most: MAX_VERTICES });
    }
    let [for_degrees, for_rows, for_behind, for_sums] = PERCENT.map(|percent| epsilon.percent(percent));
    let words = vertices.div_ceil(64).max(1);
    let plan = Plan::new(NAME, epsilon)
        .release("degrees", for_degrees)
        .release("forward-degrees", for_behind)
        .with("rows", for_rows, Form::Vertices(words), Ends::Both)
        .release("triangles", for_sums);
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    computation.publish("degrees", graph.degrees(), &Sensitivity::ONE).await?;
    let degrees = computation.all("degrees").await?;
    let positions = positions(&by_value(&degrees));
    computation.publish("forward-degrees", forward_degrees(graph, &positions), &Sensitivity::ONE).await?;
    computation.publish_bits("rows", None, rows(graph, words)).await?;

    let margin = MARGIN * 2.0 / for_behind.to_f64();
    let most = |behind: i64| (behind as f64 + margin).clamp(1.0, vertices as f64) as usize;
    let most_of_all: Vec<_> = computation.all("forward-degrees").await?.into_iter().map(most).collect();
    let most: Vec<_> = graph.indices().map(|vertex| most_of_all[vertex]).collect();
    let rows = Rows { words, bits: computation.all("rows").await?, weights: Weights::new(Flips::new(for_rows)) };
    let sensitivity = |&most: &usize| pair_sensitivity(most, &rows.weights);
    let sums = pair_sums(graph, &positions, &most, &rows);
    computation.publish("triangles", sums, &Sensitivity::Each(most.iter().map(sensitivity).collect())).await?;
    let total: i128 = computation.all("triangles").await?.into_iter().map(i128::from).sum();
    let of_sums: f64 = most_of_all.iter().map(|most| noise_variance(sensitivity(most), for_sums)).sum();
    let value = total as f64 / (2.0 * UNIT);
    // The weight of a pair is the mean of two bits.
    let of_flips = variance::of_flips(Flips::new(for_rows), value, &degrees, for_degrees, &most_of_all) / 2.0;
    let triangles = Estimate { value, standard_error: (of_sums / (2.0 * UNIT).powi(2) + of_flips).sqrt() };
    Ok(Census { triangles, degrees, degree_variance: noise_variance(1, for_degrees) })
}

/// Rows of the adjacency matrix, as all vertices published them.
struct Rows {
    words: usize,
    bits: Vec<i64>,
    weights: Weights,
}

/// What a published bit contributes, in units, so that the mean over all flips is 1 for an edge and 0 for none.
#[derive(Debug, Clone, Copy)]
struct Weights {
    zero: i64,
    one: i64,
}

impl Weights {
    fn new(flips: Flips) -> Self {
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
fn rows(graph: &Partition, words: usize) -> Vec<i64> {
    let mut rows = vec![0; graph.vertices().len() * words];
    for (row, (_, neighbours)) in rows.chunks_mut(words).zip(graph.indexed_lists()) {
        for column in neighbours {
            row[column / 64] |= 1 << (column % 64);
        }
    }
    rows
}

/// For each vertex of the partition, the weights of all pairs of neighbours behind it, of which it takes the first
/// `most`.
fn pair_sums(graph: &Partition, positions: &[usize], most: &[usize], rows: &Rows) -> Vec<i64> {
    let sum = |((vertex, neighbours), &most): ((usize, _), &usize)| {
        let mut behind: Vec<_> = later(neighbours, positions[vertex], positions).collect();
        behind.sort_unstable_by_key(|&neighbour| positions[neighbour]);
        behind.truncate(most);
        let pairs =
            behind.iter().enumerate().flat_map(|(at, &one)| behind[..at].iter().map(move |&other| (one, other)));
        pairs.map(|(one, other)| rows.weight(one, other)).sum()
    };
    graph.indexed_lists().zip(most).map(sum).collect()
}

/// The most by which one edge changes the sum of a vertex that takes `most` neighbours; at least 1, as the ledger
/// demands.
fn pair_sensitivity(most: usize, weights: &Weights) -> u64 {
    (2 * (most as u64 - 1) * weights.one.abs_diff(weights.zero)).max(1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::algorithms::sensitivity_tests::{VERTICES, case};

    proptest! {
        #![proptest_config(config(5_000))]

        #[test]
        fn rows_change_by_one_bit(case in case()) {
            let (without, with) = (rows(&case.without, 1), rows(&case.with, 1));
            for (vertex, (without, with)) in without.iter().zip(&with).enumerate() {
                prop_assert_eq!((without ^ with).count_ones(), u32::from(case.ends.contains(&vertex)));
            }
        }

        #[test]
        fn sums_over_pairs_change_as_declared(
            case in case(),
            bits in prop::collection::vec(any::<i64>(), VERTICES),
            most in prop::collection::vec(1..=VERTICES, VERTICES),
            tenths in 1_u32..40,
        ) {
            let epsilon = format!("{}", f64::from(tenths) / 10.0).parse().expect("an epsilon");
            let rows = Rows { words: 1, bits, weights: Weights::new(Flips::new(epsilon)) };
            let positions = positions(&by_value(&case.published));
            let declared = |vertex: usize| pair_sensitivity(most[vertex], &rows.weights);
            case.check(declared, |graph| pair_sums(graph, &positions, &most, &rows))?;
        }
    }
}
