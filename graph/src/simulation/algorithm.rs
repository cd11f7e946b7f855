//! The names of what can be simulated.

use std::str::FromStr;

/// An algorithm that can be simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Algorithm {
    /// [`degrees`](crate::algorithms::degrees())
    Degrees,
    /// [`core_numbers`](crate::algorithms::core_numbers), kept by the owners of the vertices
    CoreNumbers,
    /// [`published_core_numbers`](crate::algorithms::published_core_numbers)
    PublishedCoreNumbers,
    /// [`densest_subgraph`](crate::algorithms::densest_subgraph)
    DensestSubgraph,
    /// [`triangles`](crate::algorithms::triangles())
    Triangles,
    /// [`clustering_coefficient`](crate::algorithms::clustering_coefficient)
    ClusteringCoefficient,
    /// [`degree_histogram`](crate::algorithms::degree_histogram)
    DegreeHistogram,
    /// [`edges_between_groups`](crate::algorithms::edges_between_groups)
    EdgesBetweenGroups,
    /// [`katz_centrality`](crate::algorithms::katz_centrality)
    KatzCentrality,
}

/// There is no algorithm of this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "there is no algorithm \"{}\"; choose one of {}",
    .0.escape_debug(),
    Algorithm::ALL.map(Algorithm::short_name).join(", ")
)]
pub struct UnknownAlgorithm(String);

impl Algorithm {
    /// All of them.
    pub const ALL: [Self; 9] = [
        Self::Degrees,
        Self::CoreNumbers,
        Self::PublishedCoreNumbers,
        Self::DensestSubgraph,
        Self::Triangles,
        Self::ClusteringCoefficient,
        Self::DegreeHistogram,
        Self::EdgesBetweenGroups,
        Self::KatzCentrality,
    ];

    /// Its name, such as `core-numbers`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Degrees => "degrees",
            Self::CoreNumbers => "core-numbers",
            Self::PublishedCoreNumbers => "published-core-numbers",
            Self::DensestSubgraph => "densest-subgraph",
            Self::Triangles => "triangles",
            Self::ClusteringCoefficient => "clustering-coefficient",
            Self::DegreeHistogram => "degree-histogram",
            Self::EdgesBetweenGroups => "edges-between-groups",
            Self::KatzCentrality => "katz-centrality",
        }
    }

    /// Its name on the command line, such as `histogram`. Both names can be parsed.
    pub const fn short_name(self) -> &'static str {
        match self {
            Self::CoreNumbers => "cores",
            Self::PublishedCoreNumbers => "published-cores",
            Self::DensestSubgraph => "densest",
            Self::Degrees | Self::Triangles => self.name(),
            Self::ClusteringCoefficient => "clustering",
            Self::DegreeHistogram => "histogram",
            Self::EdgesBetweenGroups => "groups",
            Self::KatzCentrality => "katz",
        }
    }

    /// Whether each worker publishes totals with noise of their own, so that fewer workers give a better result.
    pub const fn depends_on_workers(self) -> bool {
        matches!(self, Self::Triangles | Self::ClusteringCoefficient | Self::DegreeHistogram | Self::EdgesBetweenGroups)
    }

    /// A warning if simulating this many workers takes much time and memory.
    pub fn cost_warning(self, workers: usize, vertices: usize) -> Option<String> {
        /// From this product of workers and vertices, one count of triangles takes hundreds of megabytes.
        const LARGE: usize = 5_000_000;
        let workers = workers.min(vertices);
        let is_large =
            self.depends_on_workers() && workers > super::WORKERS && workers.saturating_mul(vertices) >= LARGE;
        is_large.then(|| {
            format!(
                "each of the {workers} simulated workers processes all {vertices} vertices, so this can take minutes and \
                 gigabytes of memory; try fewer workers first"
            )
        })
    }
}

impl FromStr for Algorithm {
    type Err = UnknownAlgorithm;

    fn from_str(name: &str) -> Result<Self, UnknownAlgorithm> {
        Self::ALL
            .into_iter()
            .find(|algorithm| [algorithm.name(), algorithm.short_name()].contains(&name))
            .ok_or_else(|| UnknownAlgorithm(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_workers_on_a_large_graph_get_a_warning() {
        let triangles = Algorithm::Triangles;
        assert!(triangles.cost_warning(7_115, 7_115).is_some());
        for (workers, vertices) in [(80, 36_692), (16, 5_000_000), (1_000_000, 34)] {
            assert_eq!(triangles.cost_warning(workers, vertices), None);
        }
        assert_eq!(Algorithm::KatzCentrality.cost_warning(7_115, 7_115), None);
    }

    #[test]
    fn algorithms_are_found_by_their_names() {
        assert!(Algorithm::ALL.iter().all(|algorithm| algorithm.name().parse() == Ok(*algorithm)));
        assert!(Algorithm::ALL.iter().all(|algorithm| algorithm.short_name().parse() == Ok(*algorithm)));
        assert!("k-core".parse::<Algorithm>().is_err_and(|error| error.to_string().contains("degrees, cores,")));
    }
}
