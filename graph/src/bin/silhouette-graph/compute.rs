//! The commands whose workers publish values for each vertex: `cores`, `degrees`, `densest` and `katz`.

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use silhouette_graph::{
    algorithms::{
        KATZ_RELEASES, capped_vertices, core_numbers_with, degrees, densest_subgraph, katz_centrality,
        published_core_numbers,
    },
    simulation::{Algorithm, Simulation},
};

use crate::{
    destination::Audience,
    job::Job,
    output::Rows,
    progress::warn,
    results,
    summary::{Summary, bin_name},
};

/// Estimate the core number of each vertex (k-core decomposition).
///
/// A k-core is a group of vertices that each have at least k neighbours in the group. The core number of a vertex is
/// the greatest k for which it is in a k-core.
///
/// By default, each worker gets results for its own vertices only. They are computed from the exact neighbours, so they
/// are confidential, and are written only to the --output file, which no other user can read.
///
/// If one run includes both `cores` with two releases and `cores --publish`, with the same epsilon, the ledger is
/// charged only once.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph cores friends.txt --epsilon 1 --local 4
  silhouette-graph cores friends.txt --epsilon 1 --publish --output cores.csv
  silhouette-graph cores parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 0.5 --packed --output cores.tsv")]
pub(crate) struct Cores {
    #[command(flatten)]
    job: Job,
    /// Publish the core numbers of all vertices; they are less accurate, but anyone may see them
    #[arg(long)]
    publish: bool,
    /// Number of steps to divide epsilon among. Either all workers pass this flag or none does [default: 2, or 1 if a
    /// worker has --queries]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100), conflicts_with = "publish")]
    releases: Option<u32>,
}

impl Cores {
    pub(crate) async fn run(self) -> Result<()> {
        if self.publish { self.publish().await } else { self.keep().await }
    }

    async fn publish(&self) -> Result<()> {
        let publish = async |run: &_, graph: &_, ledger: &mut _, epsilon| {
            published_core_numbers(run, graph, ledger, epsilon).await
        };
        let outcome = self.job.read()?.execute(Algorithm::PublishedCoreNumbers, publish).await?;
        let (vertices, cores) = ((outcome.graph.vertex_set(), outcome.graph.all_vertices()), &outcome.found[0]);
        outcome.write(|| Rows::of_vertices(results::CORES, vertices, |at| [cores[at].into()]), Audience::Everybody)?;
        let mut summary = Summary::new(self.job.format);
        // A maximum picks the greatest noise, and one step overestimates hubs: it is often several times too high.
        if !summary.is_for_people() {
            summary.add("greatest core number", cores.iter().max().copied().unwrap_or_default() as f64);
        }
        summary.add("vertices", cores.len() as f64);
        summary.print(&outcome.errors(|comparison| comparison.of_vertices(cores)))
    }

    async fn keep(&self) -> Result<()> {
        let job = &self.job;
        ensure!(
            !job.is_worker() || job.output.is_some(),
            "the core numbers stay with this worker: add --output FILE to see them, or --publish to publish less \
             accurate ones"
        );
        let releases = self.releases;
        let keep = async move |run: &_, graph: &_, ledger: &mut _, epsilon| {
            core_numbers_with(run, graph, ledger, epsilon, releases).await
        };
        let outcome = job.read()?.execute(Algorithm::CoreNumbers, keep).await?;
        // The vertices were dealt out to the workers in turn.
        let (graph, workers) = (&outcome.graph, outcome.found.len());
        let cores: Vec<_> = (0..graph.vertices().len()).map(|at| outcome.found[at % workers][at / workers]).collect();
        let vertices = (graph.vertex_set(), graph.vertices());
        let rows = || match job.queries.map(|queries| capped_vertices(graph, queries)) {
            Some(capped) => {
                Rows::of_vertices(results::CAPPED_CORES, vertices, |at| [cores[at].into(), capped[at].into()])
            }
            None => Rows::of_vertices(results::CORES, vertices, |at| [cores[at].into()]),
        };
        outcome.write(rows, Audience::Owner)?;
        let mut summary = Summary::new(job.format);
        summary.add("vertices", cores.len() as f64);
        summary.compare_with_own_degrees(outcome.errors(Simulation::of_degrees_as_core_numbers));
        summary.print(&outcome.errors(|comparison| comparison.of_vertices(&cores)))
    }
}

/// Publish each vertex's degree with noise, and estimate the number of edges and the degree distribution.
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
        let outcome = self.job.read()?.execute(Algorithm::Degrees, publish).await?;
        let (vertices, degrees) = ((outcome.graph.vertex_set(), outcome.graph.all_vertices()), &outcome.found[0]);
        let rows = || Rows::of_vertices(results::DEGREES, vertices, |at| [degrees.values()[at].into()]);
        outcome.write(rows, Audience::Everybody)?;
        let mut summary = Summary::new(self.job.format);
        summary.add_estimate("edges", degrees.edges(), degrees.standard_error_of_edges());
        let histogram = if summary.is_for_people() { degrees.coarse_histogram() } else { degrees.histogram() };
        for bin in histogram {
            summary.add(bin_name(&bin), if summary.is_for_people() { bin.vertices.round() } else { bin.vertices });
        }
        summary.print(&outcome.errors(|comparison| comparison.of_degrees(degrees)))
    }
}

/// Approximate the densest subgraph, and publish its vertices.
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
        let outcome = self.job.read()?.execute(Algorithm::DensestSubgraph, publish).await?;
        let found = &outcome.found[0];
        let vertices = (outcome.graph.vertex_set(), &found.vertices[..]);
        outcome.write(|| Rows::of_vertices(results::MEMBERS, vertices, |_| []), Audience::Everybody)?;
        let mut summary = Summary::new(self.job.format);
        summary.add("vertices", found.vertices.len() as f64);
        summary.add_estimate("edges per vertex", found.density, found.standard_error(self.job.epsilon));
        summary.print(&outcome.errors(|comparison| comparison.of_dense_subgraph(found)))
    }
}

/// Rank vertices by Katz centrality, which counts the walks from a vertex and gives longer walks less weight.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph katz friends.txt --epsilon 1 --output ranking.csv
  silhouette-graph katz parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 1 --packed --refine --output mine.csv")]
pub(crate) struct Katz {
    #[command(flatten)]
    job: Job,
    /// Damping factor (alpha): each edge multiplies the weight of a walk by X. Trying another factor in the same run
    /// costs no further epsilon [default: half of the largest factor that the graph allows]
    #[arg(long, value_name = "X", value_parser = parse_damping)]
    damping: Option<f64>,
    /// Write more accurate centralities, for this worker's vertices only; they use the exact neighbours, so they are
    /// confidential
    #[arg(long, requires = "output")]
    refine: bool,
    /// Number of steps to divide epsilon among
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=50), default_value_t = KATZ_RELEASES)]
    releases: u32,
}

fn parse_damping(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|damping| *damping > 0.0 && *damping < 1.0).ok_or("give a number between 0 and 1")
}

impl Katz {
    pub(crate) async fn run(self) -> Result<()> {
        /// How many vertices the summary names.
        const LEADERS: usize = 10;
        let releases = self.releases;
        let publish = async move |run: &_, graph: &_, ledger: &mut _, epsilon| {
            katz_centrality(run, graph, ledger, epsilon, releases).await
        };
        let outcome = self.job.read()?.execute(Algorithm::KatzCentrality, publish).await?;
        let (graph, katz) = (&outcome.graph, &outcome.found[0]);
        let (damping, greatest) = (self.damping.unwrap_or(katz.default_damping()), katz.greatest_damping());
        if damping >= greatest {
            warn(format!("this graph has Katz centralities only for a damping below about {greatest:.4}"));
        }
        let (published, refined) = (katz.published(damping), katz.refined(graph, damping));
        let (vertices, values, audience) = if self.refine {
            (graph.vertices(), &refined, Audience::Owner)
        } else {
            (graph.all_vertices(), &published, Audience::Everybody)
        };
        outcome.write(
            || Rows::of_vertices(results::CENTRALITIES, (graph.vertex_set(), vertices), |at| [values[at].into()]),
            audience,
        )?;

        let mut summary = Summary::new(self.job.format);
        summary.add("damping", damping);
        let mut ranking: Vec<_> = published.iter().zip(graph.all_vertices()).collect();
        ranking.sort_by(|(one, _), (other, _)| other.total_cmp(one));
        for (&centrality, &vertex) in ranking.into_iter().take(LEADERS) {
            summary.add(format!("centrality of {}", graph.vertex_set().name(vertex)), centrality);
        }
        summary.compare_with_own_degrees(outcome.errors(|comparison| comparison.of_degrees_as_centralities(damping)));
        summary.print(&outcome.errors(|comparison| comparison.of_centralities(&published, &refined, damping)))
    }
}
