//! The commands whose workers publish totals: `triangles`, `clustering`, `histogram` and `groups`.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use silhouette_graph::{
    algorithms::{
        Clustering as Found, GroupEdges, clustering_coefficient, count_triangles, degree_histogram,
        edges_between_groups,
    },
    simulation::Algorithm,
};

use crate::{
    destination::{Audience, check_not_input},
    job::Job,
    output::{Rows, figure},
    results,
    summary::{Summary, bin_name},
};

/// Estimate the number of triangles.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph triangles friends.txt --epsilon 1 --local 4
  silhouette-graph triangles parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 1 --packed")]
pub(crate) struct Triangles {
    #[command(flatten)]
    job: Job,
}

impl Triangles {
    pub(crate) async fn run(self) -> Result<()> {
        self.job.refuse_output("the number of triangles")?;
        let publish =
            async |run: &_, graph: &_, ledger: &mut _, epsilon| count_triangles(run, graph, ledger, epsilon).await;
        let outcome = self.job.read()?.execute(Algorithm::Triangles, publish).await?;
        let found = outcome.found[0];
        let mut summary = Summary::new(self.job.format);
        summary.add_estimate("triangles", found.value, found.standard_error);
        summary.print(&outcome.errors(|comparison| comparison.of_triangles(found.value)))
    }
}

/// Estimate the global clustering coefficient (transitivity): how often two neighbours of a vertex are neighbours themselves.
///
/// This is not the average of the vertices' local coefficients, which Gephi reports.
///
/// It also counts triangles. If one run includes both `triangles` and `clustering`, with the same epsilon, the ledger
/// is charged only once.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph clustering friends.txt --epsilon 1 --local 4
  silhouette-graph clustering parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 1 --packed")]
pub(crate) struct Clustering {
    #[command(flatten)]
    job: Job,
}

impl Clustering {
    pub(crate) async fn run(self) -> Result<()> {
        self.job.refuse_output("the clustering coefficient")?;
        let publish = async |run: &_, graph: &_, ledger: &mut _, epsilon| {
            clustering_coefficient(run, graph, ledger, epsilon).await
        };
        let outcome = self.job.read()?.execute(Algorithm::ClusteringCoefficient, publish).await?;
        let found @ Found { coefficient, triangles, paths, .. } = &outcome.found[0];
        let mut summary = Summary::new(self.job.format);
        for (name, estimate) in
            [("clustering coefficient", coefficient), ("triangles", triangles), ("paths of two edges", paths)]
        {
            summary.add_estimate(name, estimate.value, estimate.standard_error);
        }
        summary
            .print_with_errors_of(" of the coefficient", &outcome.errors(|comparison| comparison.of_clustering(found)))
    }
}

/// Estimate the degree distribution from each worker's noisy totals.
///
/// If workers have many vertices, this is far more accurate than the histogram of `degrees`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph histogram friends.txt --epsilon 0.5 --local 4
  silhouette-graph histogram parts/3.txt --run friends-1 --worker worker-3 \\
    --workers 16 --epsilon 0.5 --output histogram.csv")]
pub(crate) struct Histogram {
    #[command(flatten)]
    job: Job,
}

impl Histogram {
    pub(crate) async fn run(self) -> Result<()> {
        let publish =
            async |run: &_, graph: &_, ledger: &mut _, epsilon| degree_histogram(run, graph, ledger, epsilon).await;
        let outcome = self.job.read()?.execute(Algorithm::DegreeHistogram, publish).await?;
        let found = &outcome.found[0];
        let mut rows = Rows::new(results::HISTOGRAM);
        let mut summary = Summary::new(self.job.format);
        for bin in &found.bins {
            rows.push([bin.from.into(), bin.to.into(), figure(bin.vertices), figure(found.standard_error)]);
            summary.add_estimate(&bin_name(bin), bin.vertices, found.standard_error);
        }
        outcome.write(|| rows, Audience::Everybody)?;
        summary.print(&outcome.errors(|comparison| comparison.of_histogram(found)))
    }
}

/// Estimate the number of edges within and between public groups, such as departments or regions.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph groups friends.txt --groups people.csv --by team --epsilon 1
  silhouette-graph groups parts/3.txt --groups teams.txt --run friends-1 \\
    --worker worker-3 --workers 16 --epsilon 0.1 --packed --output table.csv")]
pub(crate) struct Groups {
    #[command(flatten)]
    job: Job,
    /// File with a vertex and its group on each line. All workers need the same list, and the groups must not be
    /// derived from the edges
    #[arg(long = "groups", value_name = "FILE")]
    list: PathBuf,
    /// Name of the column that holds the groups [default: the column named group, or else the second of two columns]
    #[arg(long, value_name = "COLUMN")]
    by: Option<String>,
}

impl Groups {
    pub(crate) async fn run(self) -> Result<()> {
        if let Some(output) = &self.job.output {
            check_not_input(output, &self.list).with_context(|| format!("cannot write {}", output.display()))?;
        }
        let task = self.job.read()?;
        let groups = silhouette_graph::Groups::read(&self.list, self.by.as_deref(), task.graph.vertex_set())?;
        task.check_names(groups.names())?;
        let shared = groups.clone();
        let publish = async move |run: &_, graph: &_, ledger: &mut _, epsilon| {
            edges_between_groups(run, graph, ledger, epsilon, &shared).await
        };
        let outcome = task.execute(Algorithm::EdgesBetweenGroups, publish).await?;
        let found = &outcome.found[0];
        let mut rows = Rows::new(results::GROUP_EDGES);
        let mut summary = Summary::new(self.job.format);
        for GroupEdges { groups: [one, other], edges, .. } in found {
            rows.push([one.clone().into(), other.clone().into(), figure(edges.value), figure(edges.standard_error)]);
            let name =
                if one == other { format!("edges within {one}") } else { format!("edges between {one} and {other}") };
            summary.add_estimate(&name, edges.value, edges.standard_error);
        }
        outcome.write(|| rows, Audience::Everybody)?;
        summary.print(&outcome.errors(|comparison| comparison.of_group_edges(found, &groups)))
    }
}
