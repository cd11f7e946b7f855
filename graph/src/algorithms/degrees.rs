//! Degrees, the number of edges, and how many vertices have which degree.

use super::{AlgorithmError, denoise::Distribution};
use crate::{Computation, Epsilon, Exchange, Ledger, Partition, Plan, Sensitivity, privacy::noise_variance};

/// The noisy degrees of all vertices. They are public.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Degrees {
    values: Vec<i64>,
    epsilon: Epsilon,
}

/// The estimated number of vertices whose degree is in a range.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Bin {
    /// The least degree.
    pub from: u64,
    /// The greatest degree.
    pub to: u64,
    /// The estimate.
    pub vertices: f64,
}

/// Publishes the degree of each vertex, with noise.
///
/// # Privacy
/// A degree is the length of the vertex's own list, which one edge changes by 1.
pub async fn degrees(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Degrees, AlgorithmError> {
    let plan = Plan::new("degrees", epsilon).release_of_counts("degrees", epsilon);
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    computation.publish("degrees", graph.degrees(), &Sensitivity::ONE).await?;
    Ok(Degrees { values: computation.all("degrees").await?, epsilon })
}

impl Degrees {
    /// A degree for each vertex of the graph, in order. With much noise, some are negative.
    pub fn values(&self) -> &[i64] {
        &self.values
    }

    /// The estimated number of edges.
    pub fn edges(&self) -> f64 {
        self.values.iter().map(|&degree| degree as f64).sum::<f64>() / 2.0
    }

    /// The standard deviation of the noise in each degree.
    pub fn standard_error(&self) -> f64 {
        noise_variance(1, self.epsilon).sqrt()
    }

    /// The standard deviation of the noise in the number of edges.
    pub fn standard_error_of_edges(&self) -> f64 {
        self.standard_error() * (self.values.len() as f64).sqrt() / 2.0
    }

    /// The [histogram](Self::histogram), with its first bins joined until they are twice as wide as the standard error:
    /// the noise does not let narrower ones be told apart.
    pub fn coarse_histogram(&self) -> Vec<Bin> {
        let mut bins = self.histogram();
        while bins.len() > 1 && ((bins[0].to + 1) as f64) < 2.0 * self.standard_error() {
            let first = bins.remove(0);
            bins[0] = Bin { from: 0, to: bins[0].to, vertices: first.vertices + bins[0].vertices };
        }
        bins
    }

    /// Estimates how many vertices have a degree of 0, 1, 2 to 3, 4 to 7 and so on. The estimates are never negative, and
    /// add up to the number of vertices.
    pub fn histogram(&self) -> Vec<Bin> {
        let degrees = Distribution::fit(&self.values, self.values.len(), self.epsilon).frequencies;
        let mut bins = Vec::new();
        let (mut from, mut end) = (0, 1);
        while from < degrees.len() {
            let vertices = degrees[from..end.min(degrees.len())].iter().sum();
            bins.push(Bin { from: from as u64, to: end as u64 - 1, vertices });
            (from, end) = (end, end * 2);
        }
        bins
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EdgeList, Local};

    async fn published(graph: &Partition, epsilon: &str) -> Degrees {
        let epsilon = epsilon.parse().expect("an epsilon");
        degrees(&Local::alone("r"), graph, &mut Ledger::in_memory(epsilon), epsilon).await.expect("it runs")
    }

    fn counts(degrees: &Degrees) -> Vec<(u64, u64, i64)> {
        degrees.histogram().iter().map(|bin| (bin.from, bin.to, bin.vertices.round() as i64)).collect()
    }

    #[tokio::test]
    async fn a_star_has_one_vertex_of_many_neighbours() {
        let star = EdgeList::parse(b"1 2\n1 3\n1 4\n1 5\n1 6\n").expect("a graph");
        let degrees = published(&Partition::whole(&star), "1000000").await;
        assert_eq!((degrees.values(), degrees.edges()), (&[5, 1, 1, 1, 1, 1][..], 5.0));
        assert_eq!(counts(&degrees), [(0, 0, 0), (1, 1, 5), (2, 3, 0), (4, 7, 1)]);
    }

    #[test]
    fn a_coarse_histogram_has_no_bin_that_is_narrower_than_the_noise() {
        let degrees = Degrees { values: (0..100).collect(), epsilon: "1".parse().expect("an epsilon") };
        let bins = degrees.coarse_histogram();
        assert_eq!(bins.iter().map(|bin| bin.to).collect::<Vec<_>>(), [7, 15, 31, 63, 127]);
        assert!((bins.iter().map(|bin| bin.vertices).sum::<f64>() - 100.0).abs() < 1e-6, "{bins:?}");
    }

    #[test]
    fn a_histogram_has_no_degree_that_the_graph_is_too_small_for() {
        let degrees = Degrees { values: vec![-900, 900], epsilon: "0.001".parse().expect("an epsilon") };
        assert_eq!(counts(&degrees), [(0, 0, 1), (1, 1, 1)]);
    }

    /// 5,000 vertices of degree 2 and 5,000 of degree 40, with noise that spreads the former over -15 to 20. The published
    /// degrees alone would leave about a third of them in their range.
    #[tokio::test]
    async fn a_histogram_corrects_for_the_noise() {
        const HALF: u64 = 5_000;
        let near = |vertex: u64, reach: u64| {
            let first = vertex / HALF * HALF;
            let step = move |step| first + (vertex - first + step) % HALF;
            (vertex, (1..=reach).flat_map(|by| [step(by), step(HALF - by)]).collect::<Vec<_>>())
        };
        let lists = (0..2 * HALF).map(|vertex| near(vertex, if vertex < HALF { 1 } else { 20 }));
        let graph = Partition::new((0..2 * HALF).collect::<Vec<_>>(), lists).expect("two rings");
        let bins = published(&graph, "1").await.histogram();
        let between = |from, to| {
            let inside = bins.iter().filter(|bin| (from..=to).contains(&bin.from) && bin.to <= to);
            inside.map(|bin| bin.vertices).sum::<f64>()
        };
        assert!((between(1, 3) - 5_000.0).abs() < 700.0 && (between(32, 63) - 5_000.0).abs() < 500.0, "{bins:?}");
        assert!((between(0, u64::MAX) - 10_000.0).abs() < 1e-3, "{bins:?}");
    }
}
