//! Estimates how much the flipped bits add to the variance of a count of triangles.
//!
//! Each vertex reads the bit of every pair of its later neighbours, so a flip counts once for each of its *readers*. The
//! variance is that of one bit times the sum, over all pairs, of the squared number of readers. That sum depends on the
//! edges, so it is estimated from what was published.
//!
//! In a random graph with given degrees (Chung and Lu, Annals of Combinatorics 2002), *u* reads the pair *v*, *w* with a
//! probability of *d(u)* (*d(u)* - 1) *d(v)* *d(w)* / *D*², where *D* is the sum of all degrees. Communities concentrate
//! the readers on fewer pairs, about as much as they raise the number of triangles above that of the random graph.
//!
//! A few very dense communities hardly show in the degrees, but their vertices have many later neighbours. In a clique of
//! *k* vertices, the sum is *k* / 2 for each triangle. The greater of the two estimates is taken.

use crate::{
    Epsilon,
    algorithms::denoise::{Estimator, estimate_degrees},
    privacy::Flips,
};

/// Some communities are denser than others. This factor and the next were chosen on social and web graphs of SNAP, so that
/// the standard error is between one and two times the real one.
const UNEVENNESS: f64 = 2.75;
/// The sum for each triangle and each later neighbour that a vertex takes at most. It is below the 1/2 of a clique, since
/// most triangles are in smaller communities.
const DENSEST_SHARE: f64 = 1.0 / 3.0;

/// The variance that the flips add to this count, given the degrees that were published with this epsilon, and how
/// many later neighbours vertices take.
pub(crate) fn of_flips(flips: Flips, triangles: f64, degrees: &[i64], epsilon: Epsilon, taken: &[usize]) -> f64 {
    let mut degrees = estimate_degrees(degrees, epsilon, Estimator::Mean);
    degrees.sort_unstable();
    let in_cliques = DENSEST_SHARE * triangles * taken.iter().copied().max().unwrap_or_default() as f64;
    let p = flips.probability();
    p * (1.0 - p) / (1.0 - 2.0 * p).powi(2) * squared_readers(&degrees, triangles).max(in_cliques)
}

/// The sum of the squared numbers of readers, given the degrees in ascending order.
fn squared_readers(degrees: &[i64], triangles: f64) -> f64 {
    let degrees = || degrees.iter().map(|&degree| degree as f64);
    let all = degrees().sum::<f64>().max(1.0);
    // Sums over the vertices before and behind the present one.
    let (mut pairs_before, mut degrees_behind) = (0.0, all);
    let mut squares_behind: f64 = degrees().map(|degree| degree * degree).sum();
    // Sums over all pairs of the random graph.
    let (mut readers, mut squares, mut random_triangles) = (0.0, 0.0, 0.0);
    for degree in degrees() {
        degrees_behind -= degree;
        squares_behind -= degree * degree;
        // The pair of this vertex and a later one has this many readers, times the degree of the later one.
        let rate = degree * pairs_before / (all * all);
        readers += rate * degrees_behind;
        squares += rate * rate * squares_behind;
        random_triangles += rate * degree / all * squares_behind;
        pairs_before += degree * (degree - 1.0);
    }
    let concentration = if random_triangles > 0.0 { UNEVENNESS * triangles / random_triangles } else { 1.0 };
    // The mean square of a count of rare events is its mean plus its squared mean.
    readers + squares * concentration.max(1.0)
}
