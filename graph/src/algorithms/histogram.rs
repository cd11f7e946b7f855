//! How many vertices have which degree, from the totals of workers.
//!
//! # Privacy
//! One edge more in a list raises the degree of that vertex by 1. The vertex then stays in its bin or moves to the
//! next, so its worker's totals change by at most 2 in all. The bins follow from the number of vertices, which is
//! public.

use super::{AlgorithmError, Bin};
use crate::{Computation, Epsilon, Exchange, Ledger, Partition, Plan, privacy::noise_variance};

const ROUND: &str = "degree-histogram";
const SENSITIVITY: u64 = 2;

/// How many vertices have a degree of 0, 1, 2 to 3, 4 to 7 and so on. All of it is public.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Histogram {
    /// The estimates, for all degrees that the graph has room for. None is negative.
    pub bins: Vec<Bin>,
    /// The standard deviation of the noise in each bin.
    pub standard_error: f64,
}

/// Publishes how many vertices have which degree.
///
/// Each worker adds noise once to each bin. So this is far more accurate than
/// [`Degrees::histogram`](super::Degrees::histogram) if workers have many vertices, and less so if they have only a
/// few.
pub async fn degree_histogram(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Histogram, AlgorithmError> {
    let exact = count_degrees(graph);
    let plan = Plan::new(ROUND, epsilon).totals(ROUND, epsilon, exact.len());
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    let sums = computation.add_up(ROUND, exact, SENSITIVITY).await?;
    let bin = |(bin, sum): (usize, f64)| Bin { from: (1 << bin) / 2, to: (1 << bin) - 1, vertices: sum.max(0.0) };
    let variance = computation.owners()?.counts().len() as f64 * noise_variance(SENSITIVITY, epsilon);
    Ok(Histogram { bins: sums.into_iter().enumerate().map(bin).collect(), standard_error: variance.sqrt() })
}

/// How many vertices of the partition are in each bin.
pub(crate) fn count_degrees(graph: &Partition) -> Vec<i64> {
    let bin = |degree: usize| degree.bit_width() as usize;
    let mut counts = vec![0; bin(graph.all_vertices().len().saturating_sub(1)) + 1];
    for neighbours in graph.lists() {
        counts[bin(neighbours.len())] += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::algorithms::sensitivity_tests::case;

    proptest! {
        #![proptest_config(config(5_000))]

        #[test]
        fn the_bins_change_as_declared(case in case()) {
            case.check_totals(&case.ends, SENSITIVITY, count_degrees)?;
        }
    }
}
