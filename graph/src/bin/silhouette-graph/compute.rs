//! `cores`, `degrees`, `densest` and `triangles`.

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use silhouette_graph::{
    algorithms::{Bin, core_numbers, degrees, densest_subgraph, published_core_numbers, triangles},
    simulation::{Algorithm, CORE_RELEASES},
};

use crate::{
    job::Job,
    output::{Audience, Rows},
};

/// Estimate core numbers: the greatest k such that a vertex is in a group where all have k neighbours.
///
/// By default the results stay with the owners of the vertices, since they are computed from the exact lists of neighbours:
/// they go to the file of --output only, which nobody else can read.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph cores friends.txt --epsilon 1 --local 4
  silhouette-graph cores friends.txt --epsilon 1 --publish --output cores.csv
  silhouette-graph cores parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 0.5 --output cores.tsv")]
pub(crate) struct Cores {
    #[command(flatten)]
    job: Job,
    /// Publish the core numbers of all vertices; they are less accurate, but safe to share
    #[arg(long)]
    publish: bool,
    /// In how many steps to spend epsilon [default: 2]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100), conflicts_with = "publish")]
    releases: Option<u32>,
}

impl Cores {
    pub(crate) async fn run(self) -> Result<()> {
        const COLUMNS: &[&str] = &["vertex", "core number"];
        let job = &self.job;
        if self.publish {
            let publish = async |run: &_, graph: &_, ledger: &mut _, epsilon| {
                published_core_numbers(run, graph, ledger, epsilon).await
            };
            let outcome = job.execute(Algorithm::PublishedCoreNumbers, publish).await?;
            let (vertices, cores) = (outcome.graph.all_vertices(), &outcome.found[0]);
            job.write(&Rows::of_vertices(COLUMNS, vertices, cores.iter().copied()), Audience::Everybody)?;
            let greatest = cores.iter().max().copied().unwrap_or_default();
            let results = [("greatest core number".to_owned(), greatest as f64)];
            return job.print(results, outcome.errors(|comparison| comparison.of_vertices(cores)));
        }
        ensure!(
            !job.is_worker() || job.output().is_some(),
            "the core numbers stay with this worker: add --output FILE to see them, or --publish to publish others"
        );
        let releases = self.releases.unwrap_or(CORE_RELEASES);
        let keep = async |run: &_, graph: &_, ledger: &mut _, epsilon| {
            core_numbers(run, graph, ledger, epsilon, releases).await
        };
        let outcome = job.execute(Algorithm::CoreNumbers, keep).await?;
        // The vertices were dealt out to the workers in turn.
        let (vertices, workers) = (outcome.graph.vertices(), outcome.found.len());
        let cores: Vec<_> = (0..vertices.len()).map(|index| outcome.found[index % workers][index / workers]).collect();
        job.write(&Rows::of_vertices(COLUMNS, vertices, cores.iter().copied()), Audience::Owner)?;
        let results = [("vertices".to_owned(), vertices.len() as f64)];
        job.print(results, outcome.errors(|comparison| comparison.of_vertices(&cores)))
    }
}

/// Publish the degree of each vertex with noise: the number of edges, and how many vertices have which degree.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph degrees friends.txt --epsilon 0.5
  silhouette-graph degrees parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 0.1 --format jsonl")]
pub(crate) struct Degrees {
    #[command(flatten)]
    job: Job,
}

impl Degrees {
    pub(crate) async fn run(self) -> Result<()> {
        let publish = async |run: &_, graph: &_, ledger: &mut _, epsilon| degrees(run, graph, ledger, epsilon).await;
        let outcome = self.job.execute(Algorithm::Degrees, publish).await?;
        let (vertices, degrees) = (outcome.graph.all_vertices(), &outcome.found[0]);
        let rows = Rows::of_vertices(&["vertex", "degree"], vertices, degrees.values().iter().copied());
        self.job.write(&rows, Audience::Everybody)?;
        let of_bin = |bin: &Bin| match (bin.from, bin.to) {
            (from, to) if from == to => (format!("vertices of degree {from}"), bin.vertices),
            (from, to) => (format!("vertices of degree {from} to {to}"), bin.vertices),
        };
        let histogram = degrees.histogram();
        let results = [("edges".to_owned(), degrees.edges())].into_iter().chain(histogram.iter().map(of_bin));
        let errors = outcome.errors(|comparison| comparison.of_degrees(degrees));
        self.job.print(results, errors)
    }
}

/// Find vertices with many edges among them, and publish which they are.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph densest friends.txt --epsilon 1 --output members.tsv
  silhouette-graph densest parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 1")]
pub(crate) struct Densest {
    #[command(flatten)]
    job: Job,
}

impl Densest {
    pub(crate) async fn run(self) -> Result<()> {
        let publish =
            async |run: &_, graph: &_, ledger: &mut _, epsilon| densest_subgraph(run, graph, ledger, epsilon).await;
        let outcome = self.job.execute(Algorithm::DensestSubgraph, publish).await?;
        let found = &outcome.found[0];
        let mut rows = Rows::new(&["vertex"]);
        found.vertices.iter().for_each(|&vertex| rows.push([vertex.into()]));
        self.job.write(&rows, Audience::Everybody)?;
        let results =
            [("vertices".to_owned(), found.vertices.len() as f64), ("edges per vertex".to_owned(), found.density)];
        self.job.print(results, outcome.errors(|comparison| comparison.of_dense_subgraph(found)))
    }
}

/// Estimate the number of triangles, in graphs of up to 32,768 vertices.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph triangles friends.txt --epsilon 1
  silhouette-graph triangles parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 1")]
pub(crate) struct Triangles {
    #[command(flatten)]
    job: Job,
}

impl Triangles {
    pub(crate) async fn run(self) -> Result<()> {
        ensure!(self.job.output().is_none(), "the number of triangles is not a per-vertex result; leave out --output");
        let publish = async |run: &_, graph: &_, ledger: &mut _, epsilon| triangles(run, graph, ledger, epsilon).await;
        let outcome = self.job.execute(Algorithm::Triangles, publish).await?;
        let found = outcome.found[0];
        self.job.print([("triangles".to_owned(), found)], outcome.errors(|comparison| comparison.of_triangles(found)))
    }
}
