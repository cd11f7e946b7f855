//! Estimates counts of neighbours, such as degrees, from a release with noise.
//!
//! One noisy value says little, but many together show which true values are common. Only published values are used, so
//! this costs no privacy, and floating-point arithmetic is safe here.

use super::order::by_value;
use crate::Epsilon;

/// Steps of expectation maximisation: more change little, and begin to follow the noise.
const STEPS: u32 = 200;

/// Estimates the true h-indices from a release that cost `epsilon`.
///
/// Vertices of similar degree tend to have similar h-indices, so each is estimated within a group of similar published
/// degrees. As with the bins of a histogram, n^(1/3) groups balance how alike a group is against how large it is.
pub(super) fn estimate_h_indices(h_indices: &[i64], degrees: &[i64], epsilon: Epsilon) -> Vec<u64> {
    let vertices = h_indices.len();
    let groups = ((vertices as f64).cbrt().round() as usize).max(1);
    let mut estimates = vec![0; vertices];
    for group in by_value(degrees).chunks(vertices.div_ceil(groups).max(1)) {
        let published: Vec<_> = group.iter().map(|&vertex| h_indices[vertex]).collect();
        for (&vertex, estimate) in group.iter().zip(Distribution::fit(&published, vertices, epsilon).estimates()) {
            estimates[vertex] = estimate;
        }
    }
    estimates
}

/// The distribution of the true values behind a release of sensitivity 1.
pub(super) struct Distribution {
    /// The estimated number of vertices with a true value of 0, 1, 2 and so on.
    pub(super) frequencies: Vec<f64>,
    /// The published values, clamped to the range of `frequencies`. Clamping loses nothing: beyond either end, the
    /// likelihood of every true value falls by the same factor.
    published: Vec<usize>,
    /// Noise that is larger by 1 is less likely by this factor.
    q: f64,
}

impl Distribution {
    /// Finds the frequencies that make the published values likeliest, in a graph with this many vertices.
    ///
    /// This is expectation maximisation, which for a blur is the algorithm of Richardson (Bayesian-Based Iterative Method
    /// of Image Restoration, 1972) and Lucy.
    pub(super) fn fit(published: &[i64], vertices: usize, epsilon: Epsilon) -> Self {
        let clamp = |&value: &i64| (value.max(0) as usize).min(vertices.saturating_sub(1));
        let published: Vec<_> = published.iter().map(clamp).collect();
        let mut counts = vec![0.0; published.iter().max().map_or(1, |greatest| greatest + 1)];
        for &value in &published {
            counts[value] += 1.0;
        }

        let q = (-epsilon.to_f64() / 2.0).exp();
        let mut frequencies = vec![1.0; counts.len()];
        for _ in 0..STEPS {
            // The expected count may be 0 where nothing was published.
            let ratio = |(&count, expected): (&f64, f64)| if count > 0.0 { count / expected } else { 0.0 };
            let ratios: Vec<_> = counts.iter().zip(blurred(&frequencies, q)).map(ratio).collect();
            for (frequency, factor) in frequencies.iter_mut().zip(blurred(&ratios, q)) {
                *frequency *= factor;
            }
        }
        Self { frequencies, published, q }
    }

    /// The expected true value behind each published one, rounded: the empirical Bayes estimate.
    pub(super) fn estimates(&self) -> Vec<u64> {
        let weighted: Vec<_> = self.frequencies.iter().enumerate().map(|(value, count)| value as f64 * count).collect();
        let (sums, weights) = (blurred(&weighted, self.q), blurred(&self.frequencies, self.q));
        self.published.iter().map(|&value| (sums[value] / weights[value]).round() as u64).collect()
    }
}

/// Adds up values, each multiplied by the probability of the noise that leads to it: (1 - q) / (1 + q) q^|distance|.
fn blurred(values: &[f64], q: f64) -> Vec<f64> {
    let mut sums = values.to_vec();
    let mut before = 0.0;
    for (sum, value) in sums.iter_mut().zip(values) {
        *sum += before;
        before = (before + value) * q;
    }
    let mut behind = 0.0;
    for (sum, value) in sums.iter_mut().zip(values).rev() {
        *sum = (*sum + behind) * (1.0 - q) / (1.0 + q);
        behind = (behind + value) * q;
    }
    sums
}
