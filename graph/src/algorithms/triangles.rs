//! The number of triangles, and the clustering coefficient.
//!
//! | release | of | has |
//! |---|---|---|
//! | `degrees` | each vertex | its degree; that gives a public order, and an edge belongs to its earlier end |
//! | `greatest-forward-degrees` | each worker | the most edges that belong to one of its vertices, or a floor if the noise takes that too low |
//! | `edges` | each worker | its edges in an [array of bits](arrays), some of which are flipped |
//! | `triangles` | each worker | for each of its vertices and each pair of later neighbours, how likely an edge joins them |
//!
//! In the sum of the last totals, each triangle counts once, at its first vertex. The idea of the last two steps is
//! that of Imola, Murakami and Chaudhuri (Locally Differentially Private Analysis of Graph Statistics, USENIX Security
//! 2021).
//!
//! # Privacy
//! Add an edge whose earlier end is *u* and whose later end is *v*, and leave all that was published as it is.
//!
//! 1. The degrees of *u* and *v* change by 1. After that, *v* never uses the edge, so the other releases change at the
//!    worker of *u* alone, and are [charged to one end](crate::privacy).
//! 2. The forward degree of *u* rises by 1, so the greatest rises by at most 1. Its floor follows from the published
//!    degrees and is applied after the noise, so it costs nothing.
//! 3. The edge sets one bit of the array, whose length is public.
//! 4. A vertex takes at most *D* later neighbours, where *D* follows from its worker's second release. It takes those
//!    with the least hashes, which are public. So *v* is left out, or is added to at most *D* - 1 others, or replaces
//!    one of *D*. At most *D* - 1 pairs are then added or get another weight. Each weight is one of two public integers
//!    for the array that it is read from, and 0 lies between them. So the total changes by at most *D* - 1 times the
//!    range of all weights.

mod arrays;
pub(crate) mod variance;

use arrays::{Arrays, Weights, pair_hash};

use super::{
    AlgorithmError, Estimate,
    denoise::{Estimator, estimate_degrees},
    order::{by_value, forward_degrees, later, positions},
};
use crate::{
    Computation, Epsilon, Exchange, ExchangeError, Ledger, Partition, Plan, Sensitivity, migration,
    privacy::{Ends, Flips, Form, noise_variance},
};

const DEGREES: &str = "degrees";
const GREATEST: &str = "greatest-forward-degrees";
const EDGES: &str = "edges";
const TOTALS: &str = "triangles";
/// Percent of epsilon for these releases. The split was chosen on the graphs ego-Facebook and wiki-Vote of SNAP.
const PERCENT: [u64; 4] = [10, 10, 45, 35];
/// How many scales of its noise are added to the greatest forward degree, so that nearly all neighbours are taken.
const MARGIN: u64 = 2;
/// Noise alone gives a sparse graph a small h-index, so the floor is lower than that index by one scale of the noise, but
/// by at most this much. With 6, the median error on road maps rises by over a quarter; with 10, cliques lose triangles
/// in more than one run in 2,000.
const MAX_FLOOR_DISCOUNT: u64 = 8;
/// One draw of Laplace noise exceeds five standard deviations once in 1,200 times. Adding this share of the largest draw's
/// variance to the stated one makes that once in 2,700.
const TAIL_SHARE: f64 = 0.25;
/// The most neighbours that a vertex takes, so that the sensitivity stays within [`Sensitivity::MAX`].
const MAX_TAKEN: i64 = 1 << 22;

/// How tightly a graph is knit. All of it is public.
#[derive(Debug, Clone, Copy, PartialEq)]
#[non_exhaustive]
pub struct Clustering {
    /// The share of paths of two edges that a third edge closes, from 0 to 1. It is also called transitivity.
    pub coefficient: Estimate,
    /// The number of triangles.
    pub triangles: Estimate,
    /// The number of paths of two edges.
    pub paths: Estimate,
}

/// What a count of triangles publishes.
pub(crate) struct Census {
    pub(crate) triangles: Estimate,
    pub(crate) degrees: Vec<i64>,
    /// The variance of the noise in each degree.
    pub(crate) degree_variance: f64,
}

/// Publishes an estimate of the number of triangles; [`count_triangles`] also gives its standard error.
pub async fn triangles(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<f64, AlgorithmError> {
    Ok(count_triangles(run, graph, ledger, epsilon).await?.value)
}

/// Publishes an estimate of the number of triangles. With fewer workers it has less noise.
///
/// The ledger is charged all of epsilon with the first release. What the flipped bits add to the standard error depends
/// on the edges, so it is estimated from the published degrees and the count. It is meant to be a little too high.
///
/// # Errors
/// [`AlgorithmError::TooLarge`] for more than 2^15 vertices, if the run was begun without an [agreement](Exchange::agree).
pub async fn count_triangles(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Estimate, AlgorithmError> {
    Ok(take_census(run, graph, ledger, epsilon).await?.triangles)
}

/// Publishes an estimate of the global clustering coefficient.
///
/// # Privacy
/// It publishes what [`count_triangles`] does, and computes the rest from that. A run pays once for both.
pub async fn clustering_coefficient(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Clustering, AlgorithmError> {
    let Census { triangles, degrees, degree_variance } = take_census(run, graph, ledger, epsilon).await?;
    // A vertex of degree d is the middle of d (d - 1) / 2 paths, and noise raises the mean of d^2 by its variance.
    let squares: f64 = degrees.iter().map(|&degree| (degree as f64).powi(2) - degree_variance).sum();
    let value = (squares - degrees.iter().map(|&degree| degree as f64).sum::<f64>()) / 2.0;
    // The fourth moment of Laplace noise is six times its squared variance.
    let variance = degree_variance * (squares.max(0.0) + 1.25 * degree_variance * degrees.len() as f64);
    let paths = Estimate { value, standard_error: variance.sqrt() };

    let divisor = paths.value.max(1.0);
    let value = (3.0 * triangles.value / divisor).clamp(0.0, 1.0);
    // If the number of paths is very uncertain, it may be several times too high, which the derivative does not show. Five
    // standard errors therefore reach the coefficient of the fewest plausible paths.
    let highest = (3.0 * triangles.value / (divisor - 4.0 * paths.standard_error).max(1.0)).min(1.0);
    let of_paths = (value * paths.standard_error / divisor).max((highest - value) / 5.0);
    let standard_error = (3.0 * triangles.standard_error / divisor).hypot(of_paths);
    Ok(Clustering { coefficient: Estimate { value, standard_error: standard_error.min(1.0) }, triangles, paths })
}

async fn take_census(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Census, AlgorithmError> {
    let epsilons @ [for_degrees, for_greatest, for_edges, for_totals] = PERCENT.map(|percent| epsilon.percent(percent));
    let plan = Plan::new("triangles", epsilon)
        .release_of_counts(DEGREES, for_degrees)
        .with(GREATEST, for_greatest, Form::Totals(1), Ends::Earlier)
        .with(EDGES, for_edges, Form::Arrays, Ends::Earlier)
        .with(TOTALS, for_totals, Form::Totals(1), Ends::Earlier);
    if !migration::triangles::has_begun(ledger, run.name()) {
        match Computation::begin(run, graph, ledger, &plan).await {
            Err(AlgorithmError::Exchange(ExchangeError::NotAgreed)) => {}
            begun => return count(begun?, epsilons).await,
        }
    }
    migration::triangles::count(run, graph, ledger, epsilon).await
}

async fn count(
    mut computation: Computation<'_, impl Exchange>,
    [for_degrees, one_ended @ ..]: [Epsilon; 4],
) -> Result<Census, AlgorithmError> {
    let [for_greatest, for_edges, for_totals] = one_ended.map(|epsilon| Ends::Earlier.at_both(epsilon));
    let (graph, owners) = (computation.graph(), computation.owners()?);
    computation.publish(DEGREES, graph.degrees(), &Sensitivity::ONE).await?;
    let degrees = computation.all(DEGREES).await?;
    let positions = positions(&by_value(&degrees));

    let floor = floor_of_greatest(graph, &degrees, for_degrees, for_greatest);
    computation.publish_at_least(GREATEST, greatest_forward_degree(graph, &positions), floor).await?;
    let margin = (MARGIN * 2_000_000).div_ceil(for_greatest.millionths()).cast_signed();
    let possible = MAX_TAKEN.min(degrees.len() as i64).max(1);
    let taken = |greatest: i64| greatest.max(0).saturating_add(margin).min(possible) as usize;
    let taken: Vec<_> = computation.all(GREATEST).await?.into_iter().map(taken).collect();

    let flips = Flips::new(for_edges);
    let arrays = Arrays::new(&owners, &positions, &degrees, &taken, flips);
    computation.publish_bits(EDGES, Some(&arrays.lengths()), arrays.own(graph)).await?;

    let weights = arrays.weights(computation.all(EDGES).await?, flips);
    let own = owners.of_part(graph).map_or(1, |owner| taken[owner]);
    let (total, sensitivity) = (pair_total(graph, &positions, own, &weights), pair_sensitivity(own, &weights));
    let variance = |&taken: &usize| noise_variance(pair_sensitivity(taken, &weights), for_totals);
    let of_largest = taken.iter().max().map_or(0.0, variance);
    let (unit, of_totals) = (weights.unit(), taken.iter().map(variance).sum::<f64>() + TAIL_SHARE * of_largest);
    // Many workers may share this process, and each has all arrays.
    drop(weights);

    let value = computation.add_up(TOTALS, vec![total], sensitivity).await?[0] / unit;
    let of_flips = variance::of_flips(flips, value, &degrees, for_degrees, &taken);
    let triangles = Estimate { value, standard_error: (of_totals / unit.powi(2) + of_flips).sqrt() };
    Ok(Census { triangles, degrees, degree_variance: noise_variance(1, for_degrees) })
}

fn greatest_forward_degree(graph: &Partition, positions: &[usize]) -> Vec<i64> {
    vec![forward_degrees(graph, positions).into_iter().max().unwrap_or_default()]
}

/// The least that a worker publishes as its greatest forward degree. It uses no edges, only the published degrees.
///
/// Very negative noise would otherwise make the vertices of a dense group drop most of their triangles, and would shrink
/// the standard error too. A group of *k* vertices with *k* neighbours each shows in the h-index of the degrees. That of
/// the worker's own vertices is enough: a worker with few members of a group can drop only few of its triangles.
fn floor_of_greatest(graph: &Partition, degrees: &[i64], for_degrees: Epsilon, for_greatest: Epsilon) -> Option<i64> {
    // The mean would hide a dense group among many vertices of a low degree.
    let estimates = estimate_degrees(degrees, for_degrees, Estimator::LeastFactorOfNeighbour);
    let mut own: Vec<_> = graph.indices().map(|vertex| estimates[vertex]).collect();
    own.sort_unstable();
    let h_index = (1..).zip(own.into_iter().rev()).take_while(|(rank, degree)| rank <= degree).count();
    let discount = MAX_FLOOR_DISCOUNT.min(2_000_000 / for_greatest.millionths());
    Some(h_index as i64 - discount.cast_signed()).filter(|&floor| floor > 0)
}

/// The weights of all pairs of later neighbours, of which each vertex takes at most `taken`.
fn pair_total(graph: &Partition, positions: &[usize], taken: usize, weights: &Weights<'_>) -> i64 {
    let (mut total, mut behind) = (0_i64, Vec::new());
    for (vertex, neighbours) in graph.indexed_lists() {
        behind.clear();
        behind.extend(later(neighbours, positions[vertex], positions));
        if behind.len() > taken {
            behind.select_nth_unstable_by_key(taken, |&neighbour| pair_hash(vertex, neighbour));
            behind.truncate(taken);
        }
        behind.sort_unstable_by_key(|&neighbour| positions[neighbour]);
        for (at, &earlier) in behind.iter().enumerate() {
            total += weights.sum(earlier, &behind[at + 1..]);
        }
    }
    total
}

/// The most by which one edge changes [`pair_total`]; at least 1, as the ledger demands.
fn pair_sensitivity(taken: usize, weights: &Weights<'_>) -> u64 {
    ((taken as u64 - 1) * weights.range()).max(1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::{
        algorithms::sensitivity_tests::{Case, VERTICES, case},
        exchange::Owners,
    };

    /// The owners, the position of each vertex, and the earlier end of the edge.
    fn public_past(case: &Case) -> (Owners, Vec<usize>, [usize; 1]) {
        let owners = Owners::new(VERTICES, (0..case.workers).map(|first| (first..VERTICES).step_by(case.workers)));
        let positions = positions(&by_value(&case.published));
        let earlier = case.ends.into_iter().min_by_key(|&end| positions[end]).expect("two ends");
        (owners.expect("owners"), positions, [earlier])
    }

    proptest! {
        #![proptest_config(config(5_000))]

        #[test]
        fn the_greatest_forward_degree_changes_by_one_at_the_earlier_end(case in case()) {
            let (_, positions, earlier) = public_past(&case);
            case.check_totals(&earlier, 1, |graph| greatest_forward_degree(graph, &positions))?;
        }

        #[test]
        fn an_array_changes_by_one_bit_at_the_earlier_end(case in case(), is_hashed in any::<bool>()) {
            let (owners, positions, earlier) = public_past(&case);
            let arrays = Arrays::of_one_word(&owners, &positions, is_hashed);
            let bits = |graph: &Partition| (0..64).map(|bit| (arrays.own(graph)[0] >> bit) & 1).collect();
            case.check_totals(&earlier, 1, bits)?;
        }

        #[test]
        fn a_total_changes_as_declared_at_the_earlier_end(
            case in case(),
            is_hashed in any::<bool>(),
            words in prop::collection::vec((any::<i64>(), any::<i64>(), 0..3), VERTICES),
            taken in 1..=VERTICES,
            tenths in 1_u32..80,
        ) {
            let (owners, positions, earlier) = public_past(&case);
            let arrays = Arrays::of_one_word(&owners, &positions, is_hashed);
            // Arrays with different shares of ones have different weights.
            let word = |&(one, other, kind): &(i64, i64, i32)| [one & other, one, one | other][kind as usize];
            let flips = Flips::new(format!("{}", f64::from(tenths) / 10.0).parse().expect("an epsilon"));
            let weights = arrays.weights(words.iter().map(word).collect(), flips);
            let total = |graph: &Partition| vec![pair_total(graph, &positions, taken, &weights)];
            case.check_totals(&earlier, pair_sensitivity(taken, &weights), total)?;
        }
    }
}
