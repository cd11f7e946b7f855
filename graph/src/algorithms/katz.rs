//! Katz centrality: the number of walks from a vertex, where one of *k* edges counts `damping`^*k*.
//!
//! Each vertex publishes its degree, which is its number of walks of one edge. Then it publishes the sum of its
//! neighbours' last values, which is its number of walks with one edge more. Values above a public bound count as that
//! bound; the idea is that of Betzer, Suppakitpaisarn and Hillebrand (Publishing Number of Walks and Katz Centrality
//! under Local Differential Privacy, arXiv 2310.14000).
//!
//! # Privacy
//! The last values and the bound are public, and give each vertex a weight: an integer from 0 to [`UNIT`]. A vertex
//! publishes the sum of its neighbours' weights, so one edge more in its list changes that by at most [`UNIT`],
//! whatever was published before. The damping is used only afterwards, so it costs nothing to try another.

use super::AlgorithmError;
use crate::{
    Computation, Epsilon, Exchange, Ledger, Partition, Plan, Sensitivity,
    privacy::{Ends, Form},
};

/// Default number of releases of [`katz_centrality`]: more add more noise than they are worth.
pub const KATZ_RELEASES: u32 = 3;
/// The weight of a value that reaches the bound.
const UNIT: u64 = 1 << 16;
/// A higher bound cuts fewer values, but adds more noise. It is the value whose rank is this number divided by the
/// epsilon of a release: by default the hundredth greatest at epsilon 1.
const BOUND_RANK: u64 = 33;
/// The default damping, as a share of the greatest for which the walks have a finite sum.
const DAMPING_SHARE: f64 = 0.5;
/// Walks that are longer than the published ones are estimated from the longest, as if each further edge multiplied
/// what they count by at most this.
const MAX_GROWTH: f64 = 0.9;

/// The published numbers of walks, from which centralities follow. All of it is public.
#[derive(Debug, Clone, PartialEq)]
pub struct Katz {
    /// For walks of 1, 2, 3 and more edges, their number from each vertex.
    walks: Vec<Vec<f64>>,
    eigenvalue: f64,
}

/// Publishes what is needed for the Katz centrality of all vertices, in this many releases with equal parts of epsilon.
pub async fn katz_centrality(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
    releases: u32,
) -> Result<Katz, AlgorithmError> {
    let (releases, round) = (releases.max(1), |length| format!("walks-{length}"));
    let part = epsilon.divided_by(releases);
    let mut plan = Plan::new("katz-centrality", epsilon).release_of_counts("degrees", part);
    for length in 2..=releases {
        plan = plan.with(round(length), part, Form::Bounded(UNIT), Ends::Both);
    }
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    computation.publish("degrees", graph.degrees(), &Sensitivity::ONE).await?;
    let mut last = computation.all("degrees").await?;
    // How many walks 1 stands for in the last release.
    let mut scale = 1.0;
    let scaled = |values: &[i64], scale: f64| values.iter().map(|&value| value.max(0) as f64 * scale).collect();
    let mut katz =
        Katz { walks: vec![scaled(&last, scale)], eigenvalue: rayleigh_quotient(&vec![1; last.len()], &last) };
    for length in 2..=releases {
        let (weights, bound) = weights(&last, (BOUND_RANK * 1_000_000 / part.millionths()) as usize);
        computation.publish(&round(length), sums(graph, &weights), &Sensitivity::Same(UNIT)).await?;
        last = computation.all(&round(length)).await?;
        scale *= bound as f64 / UNIT as f64;
        katz.walks.push(scaled(&last, scale));
        katz.eigenvalue = katz.eigenvalue.max(rayleigh_quotient(&weights, &last));
    }
    Ok(katz)
}

/// The weight of each vertex, and the bound: the value that has this many before it, but at most a tenth of all.
fn weights(values: &[i64], rank: usize) -> (Vec<i64>, i64) {
    let mut by_rank = values.to_vec();
    let at = values.len().saturating_sub(1 + rank.min(values.len() / 10));
    let bound = if values.is_empty() { 1 } else { (*by_rank.select_nth_unstable(at).1).max(1) };
    let weight = |&value: &i64| (i128::from(value.clamp(0, bound)) * i128::from(UNIT) / i128::from(bound)) as i64;
    (values.iter().map(weight).collect(), bound)
}

fn sums(graph: &Partition, weights: &[i64]) -> Vec<i64> {
    graph.indexed_lists().map(|(_, neighbours)| neighbours.map(|neighbour| weights[neighbour]).sum()).collect()
}

/// Apart from noise, a lower bound on the greatest eigenvalue of the adjacency matrix, given a vector and its product
/// with that.
fn rayleigh_quotient(vector: &[i64], product: &[i64]) -> f64 {
    let dot = |other: &[i64]| vector.iter().zip(other).map(|(&one, &other)| one as f64 * other as f64).sum::<f64>();
    dot(product) / dot(vector).max(1.0)
}

impl Katz {
    /// The damping from which the walks have no finite sum. It is an estimate, which tends to be too high.
    pub fn greatest_damping(&self) -> f64 {
        1.0 / self.eigenvalue.max(1.0)
    }

    /// A damping that suits the graph: half of the greatest.
    pub fn default_damping(&self) -> f64 {
        DAMPING_SHARE * self.greatest_damping()
    }

    /// The centrality of each vertex of the graph, which anyone may see. A vertex without neighbours has 1, apart from
    /// noise.
    pub fn published(&self, damping: f64) -> Vec<f64> {
        let mut centrality = vec![1.0; self.walks[0].len()];
        for (length, walks) in (1..).zip(&self.walks) {
            let is_longest = length as usize == self.walks.len();
            let with_longer = if is_longest { 1.0 / (1.0 - MAX_GROWTH.min(damping * self.eigenvalue)) } else { 1.0 };
            let factor = damping.powi(length) * with_longer;
            centrality.iter_mut().zip(walks).for_each(|(sum, walks)| *sum += factor * walks);
        }
        centrality
    }

    /// A better centrality for each vertex of a partition, from one more step without noise. It uses the exact lists of
    /// neighbours, so **it is confidential**.
    pub fn refined(&self, graph: &Partition, damping: f64) -> Vec<f64> {
        let published = self.published(damping);
        let sums = graph.indexed_lists().map(|(_, neighbours)| neighbours.map(|other| published[other]).sum::<f64>());
        sums.map(|sum| 1.0 + damping * sum).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::algorithms::sensitivity_tests::case;

    #[test]
    fn values_above_the_bound_count_as_the_bound() {
        let (weights, bound) = weights(&(-10..=20).collect::<Vec<_>>(), 2);
        assert_eq!((bound, weights[0], weights[19], weights[30]), (18, 0, 1 << 15, 1 << 16));
    }

    proptest! {
        #![proptest_config(config(5_000))]

        #[test]
        fn sums_of_weights_change_as_declared(case in case(), scale in 1_i64..1 << 58, rank in 0_usize..3) {
            let published: Vec<_> = case.published.iter().map(|value| value * scale).collect();
            // More values than vertices, so that the bound is below the greatest.
            let (weights, _) = weights(&[published, vec![0; 20]].concat(), rank);
            case.check(|_| UNIT, |graph| sums(graph, &weights))?;
        }
    }
}
