//! Lowers the core numbers of sparse graphs to what their degrees make plausible.
//!
//! An h-index sees only the surroundings of a vertex. In a street map or a mesh, most vertices look as if they were in a
//! higher core than they are, because the peeling that removes them begins far away. A random graph with the same degrees
//! shows how far such a peeling goes. Only published degrees are used, so this costs no privacy.
//!
//! At epsilon 1, the mean factor of `cores` falls from 1.22 to 1.03 on the streets of eight cities, and from 1.28 to 1.05 on nine
//! meshes (medians of five simulations). The ceiling is too low for a torus or a sparse graph of cliques, where that factor rises
//! from 1.1 to 1.3.

use std::ops::RangeInclusive;

use super::denoise::{Distribution, flushed};
use crate::Epsilon;

/// The epsilons of the release of degrees for which there is a ceiling. With more noise, the degrees say too little.
/// With less, there is hardly any noise, and an h-index is a true upper bound.
const EPSILONS: RangeInclusive<f64> = 0.25..=8.0;
/// Only ceilings below this are used. That includes planar graphs (at most 5) and meshes of tetrahedra (about 10). Denser
/// graphs often consist of cliques, whose core numbers really are higher than those of a random graph.
const SPARSE: usize = 12;
/// The lowest ceiling, since a single cycle is a 2-core.
const LOWEST: usize = 2;
/// After this many steps, a peeling has nearly always ended.
const ALL_STEPS: usize = 60;
/// The share of the vertices that must survive all steps for a core to exist.
const CORE_SHARE: f64 = 0.01;
/// The share of the vertices from which an h-index counts as common in a random graph.
const COMMON_SHARE: f64 = 0.001;

/// The greatest core number of a random graph, and the estimates that are lowered to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ceiling {
    core: usize,
    /// The greatest h-index that is common in the random graph. A higher one shows a real dense group, and is kept.
    greatest_common: usize,
}

impl Ceiling {
    /// The ceiling for estimates after this many h-index steps, from a release of degrees that cost `epsilon`.
    pub(super) fn fit(degrees: &[i64], epsilon: Epsilon, steps: usize) -> Option<Self> {
        // In a smaller graph, a core of that share would be less than one vertex.
        let applies = EPSILONS.contains(&epsilon.to_f64()) && degrees.len() as f64 * CORE_SHARE >= 1.0;
        applies.then(|| Self::of(&Distribution::fit(degrees, degrees.len(), epsilon).frequencies, steps)).flatten()
    }

    /// `frequencies` has the number of vertices of each degree.
    fn of(frequencies: &[f64], steps: usize) -> Option<Self> {
        let core = (LOWEST..SPARSE).find(|k| survivors(frequencies, k + 1, ALL_STEPS) < CORE_SHARE)?;
        let greatest_common =
            (core..frequencies.len()).find(|k| survivors(frequencies, k + 1, steps) < COMMON_SHARE)?;
        Some(Self { core, greatest_common })
    }

    pub(super) fn lower(self, estimate: u64) -> u64 {
        if estimate <= self.greatest_common as u64 { estimate.min(self.core as u64) } else { estimate }
    }
}

/// In a random graph with these degrees, the share of the vertices with edges whose h-index is at least `k` after this
/// many steps. They are those that survive as many steps of peeling, after the vertices of a degree below `k` are gone.
fn survivors(frequencies: &[f64], k: usize, steps: usize) -> f64 {
    let ends: Vec<_> = frequencies.iter().enumerate().map(|(degree, count)| degree as f64 * count).collect();
    let (all_ends, vertices) = (ends.iter().sum::<f64>(), frequencies.iter().skip(1).sum::<f64>());
    if k >= frequencies.len() || all_ends <= 0.0 {
        return 0.0;
    }
    // The probability that a neighbour is still there. It stays if k - 1 of its other neighbours are.
    let mut p = ends[k..].iter().sum::<f64>() / all_ends;
    for _ in 1..steps {
        p = sum_of_tails(&ends[k..], k - 1, p) / all_ends;
    }
    sum_of_tails(&frequencies[k..], k, p) / vertices
}

/// Adds up `weights[i]` times the probability of at least `least` successes in `least + i` trials of probability `p`.
fn sum_of_tails(weights: &[f64], least: usize, p: f64) -> f64 {
    // The probability that the current trial is the one that brings the number of successes to `least`.
    let mut completes = p.powi(least as i32);
    let (mut tail, mut sum) = (0.0, 0.0);
    for (failures, weight) in weights.iter().enumerate() {
        // The tail no longer grows. This saves a division for each of the many degrees below that of a hub.
        if completes <= 0.0 {
            return sum + tail * weights[failures..].iter().sum::<f64>();
        }
        tail += completes;
        sum += weight * tail;
        completes = flushed(completes * (1.0 - p) * (least + failures) as f64 / (failures + 1) as f64);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The frequencies of degrees in an Erdős–Rényi graph.
    fn poisson(mean: f64) -> Vec<f64> {
        let next = |&(degree, share): &(f64, f64)| Some((degree + 1.0, share * mean / (degree + 1.0)));
        std::iter::successors(Some((0.0, (-mean).exp())), next).map(|(_, share)| share).take(80).collect()
    }

    /// The cores of 3, 4 and 5 appear at mean degrees of 3.35, 5.15 and 6.80 (Pittel, Spencer and Wormald, 1996).
    #[test]
    fn cores_of_random_graphs_appear_at_their_known_thresholds() {
        for (mean, core) in [(0.5, 2), (3.3, 2), (3.4, 3), (5.1, 3), (5.2, 4), (6.75, 4), (6.85, 5)] {
            assert_eq!(Ceiling::of(&poisson(mean), 2).map(|ceiling| ceiling.core), Some(core), "{mean}");
        }
        assert_eq!(Ceiling::of(&poisson(30.0), 2), None);
    }

    #[test]
    fn a_weight_far_beyond_the_others_counts_in_full() {
        let mut weights = vec![0.0; 10_000];
        (weights[0], weights[1], weights[9_999]) = (4.0, 2.0, 5.0);
        // Two successes in two, three and very many trials have the probabilities 1/4, 1/2 and 1.
        assert!((sum_of_tails(&weights, 2, 0.5) - 7.0).abs() < 1e-9);
    }

    #[test]
    fn an_estimate_that_a_random_graph_cannot_explain_is_kept() {
        let ceiling = Ceiling::of(&[0.0, 0.0, 30.0, 40.0, 30.0], 1).expect("the graph is sparse");
        assert_eq!([0, 1, 2, 3, 4, 5, 40].map(|estimate| ceiling.lower(estimate)), [0, 1, 2, 2, 2, 5, 40]);
    }

    #[test]
    fn there_is_no_ceiling_for_tiny_graphs_or_with_very_much_or_very_little_noise() {
        let has_ceiling = |vertices: usize, epsilon: &str| {
            Ceiling::fit(&[2, 3, 3, 4].repeat(vertices / 4), epsilon.parse().expect("an epsilon"), 2).is_some()
        };
        assert!(has_ceiling(100, "0.25") && has_ceiling(100, "8"));
        assert!(!has_ceiling(96, "1") && !has_ceiling(100, "0.05") && !has_ceiling(100, "500"));
    }
}
