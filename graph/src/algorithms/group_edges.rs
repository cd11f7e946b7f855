//! The number of edges within and between public groups of vertices, from the totals of workers.
//!
//! Each worker counts the neighbours of its vertices by the groups of both. Over all workers, that counts each edge
//! twice.
//!
//! # Privacy
//! The groups are public. One edge more in a list raises one total by 1. Counting an edge at one end only would halve
//! the noise, but so does dividing the sums by two.

use super::{AlgorithmError, Estimate};
use crate::{Computation, Epsilon, Exchange, ExchangeError, Groups, Ledger, Partition, Plan, privacy::noise_variance};

const ROUND: &str = "group-edges";
const SENSITIVITY: u64 = 1;

/// The edges between two groups, or within one. All of it is public.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct GroupEdges {
    /// The names of the groups, in their order.
    pub groups: [String; 2],
    /// The number of edges. It is never negative.
    pub edges: Estimate,
}

/// Publishes the number of edges for each pair of groups, and for each group with itself. With fewer workers it has
/// less noise.
pub async fn edges_between_groups(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
    groups: &Groups,
) -> Result<Vec<GroupEdges>, AlgorithmError> {
    if !groups.are_of(graph.vertex_set()) {
        return Err(ExchangeError::Misfit(ROUND.to_owned()).into());
    }
    let exact = count_ends(graph, groups);
    // With the digest in its name, workers notice other groups, and a run can count for several.
    let plan = Plan::new(format!("edges of the groups {}", groups.short_digest()), epsilon);
    let plan = plan.totals(ROUND, epsilon, exact.len());
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    let ends = computation.add_up(ROUND, exact, SENSITIVITY).await?;
    let variance = computation.owners()?.counts().len() as f64 * noise_variance(SENSITIVITY, epsilon);
    let names = groups.names();
    let pairs = (0..names.len()).flat_map(|one| (one..names.len()).map(move |other| [one, other]));
    let cell = |(pair, ends): ([usize; 2], f64)| GroupEdges {
        groups: pair.map(|group| names[group].clone()),
        edges: Estimate { value: ends.max(0.0) / 2.0, standard_error: variance.sqrt() / 2.0 },
    };
    Ok(pairs.zip(ends).map(cell).collect())
}

/// For each pair of groups in order, how many ends of its edges the partition has.
pub(crate) fn count_ends(graph: &Partition, groups: &Groups) -> Vec<i64> {
    let count = groups.names().len();
    let mut ends = vec![0; count * (count + 1) / 2];
    for (vertex, neighbours) in graph.indexed_lists() {
        for neighbour in neighbours {
            let (own, other) = (groups.of(vertex), groups.of(neighbour));
            let (first, second) = (own.min(other), own.max(other));
            ends[first * count - first * (first + 1) / 2 + second] += 1;
        }
    }
    ends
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
        fn the_totals_change_as_declared(case in case()) {
            let entries = case.published.iter().enumerate().map(|(vertex, group)| (vertex.to_string(), group.to_string()));
            let groups = Groups::new(case.with.vertex_set(), entries).expect("groups");
            case.check_totals(&case.ends, SENSITIVITY, |graph| count_ends(graph, &groups))?;
        }
    }
}
