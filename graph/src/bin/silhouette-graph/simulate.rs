//! `simulate`: how accurate an algorithm is on a graph, for several epsilons.

use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, ValueEnum, value_parser};
use silhouette_graph::{
    Epsilon, Groups,
    simulation::{Algorithm, Analysis, Simulation, Spread, WORKERS, label, plot},
};

use crate::{
    destination::{Audience, Destination},
    input::Input,
    output::{Format, Rows, figure},
    progress::{Spinner, report, report_workers},
};

/// Measure how accurate an algorithm is on a graph, with as much noise as in a run over a cluster.
///
/// The figures come from the exact result, so keep them as confidential as the graph. No ledger is charged.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph simulate cores friends.txt --epsilon 0.1,0.5,1
  silhouette-graph simulate triangles friends.txt --epsilon 0.5,1,2 --runs 20 \\
    --plot accuracy.svg --format csv")]
pub(crate) struct Simulate {
    /// The algorithm
    #[arg(value_enum)]
    algorithm: Name,
    #[command(flatten)]
    input: Input,
    /// Bound on what others learn about any one edge; several numbers are compared
    #[arg(long, value_name = "E,..", value_delimiter = ',', required = true)]
    epsilon: Vec<Epsilon>,
    /// How often to run the algorithm for each epsilon
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..))]
    runs: u32,
    /// The number of workers; triangles, clustering, histogram and groups are more accurate with fewer
    #[arg(long, value_name = "N", default_value_t = WORKERS as u32, value_parser = value_parser!(u32).range(1..))]
    workers: u32,
    /// For groups: a vertex and its group in each line [default: four quarters of the vertices]
    #[arg(long, value_name = "FILE")]
    groups: Option<PathBuf>,
    /// Title of the column with the groups
    #[arg(long, value_name = "TITLE", requires = "groups")]
    by: Option<String>,
    /// Draw the figures to this SVG file
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Output format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    format: Format,
}

/// Names of algorithms on the command line.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Name {
    /// Core numbers that their owners keep
    Cores,
    /// Core numbers that are published
    PublishedCores,
    /// Degrees and the number of edges
    Degrees,
    /// A dense subgraph
    Densest,
    /// The number of triangles
    Triangles,
    /// The clustering coefficient
    Clustering,
    /// A histogram of degrees, from the totals of workers
    Histogram,
    /// The edges between groups
    Groups,
    /// Katz centrality
    Katz,
}

impl From<Name> for Analysis {
    fn from(name: Name) -> Self {
        match name {
            Name::Cores => Algorithm::CoreNumbers.into(),
            Name::PublishedCores => Algorithm::PublishedCoreNumbers.into(),
            Name::Degrees => Algorithm::Degrees.into(),
            Name::Densest => Algorithm::DensestSubgraph.into(),
            Name::Triangles => Algorithm::Triangles.into(),
            Name::Clustering => Self::ClusteringCoefficient,
            Name::Histogram => Self::DegreeHistogram,
            Name::Groups => Self::EdgesBetweenGroups,
            Name::Katz => Self::KatzCentrality,
        }
    }
}

impl Simulate {
    pub(crate) async fn run(self) -> Result<()> {
        let file = self.input.file();
        let graph = self.input.read_whole(None)?;
        let picture =
            self.plot.as_ref().map(|path| Destination::new(path, file, graph.vertex_set(), ".svg")).transpose()?;
        let read_groups = |path| Groups::read(path, self.by.as_deref(), graph.vertex_set());
        let groups = self.groups.as_ref().map(read_groups).transpose()?;
        let analysis = Analysis::from(self.algorithm);
        report_workers(analysis, graph.vertices().len().min(self.workers as usize), "--workers");
        let spinner = Spinner::new("computing the exact result");
        let mut simulation = Simulation::of(analysis, graph).with_workers(self.workers as usize);
        if let Some(groups) = groups {
            simulation = simulation.with_groups(groups);
        }
        let mut figures = Vec::new();
        for &epsilon in &self.epsilon {
            for run in 1..=self.runs {
                spinner.set(format!("epsilon {epsilon}: run {run} of {}", self.runs));
                figures.extend(simulation.run(epsilon).await?.iter().map(|each| (epsilon, each.name, each.value)));
            }
        }
        drop(spinner);
        let spreads = Spread::of(figures);
        self.rows(&spreads).print(self.format)?;
        if let Some((picture, path)) = picture.zip(self.plot.as_ref()) {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            let title = format!("{} of {name}, {} runs for each epsilon", analysis.short_name(), self.runs);
            picture.write(plot(&title, &spreads).as_bytes(), Audience::Everybody)?;
            report(&format!("wrote {}", path.display()));
        }
        Ok(())
    }

    /// Programs get the names that they have always got, and people plainer ones.
    fn rows(&self, spreads: &[Spread]) -> Rows {
        let is_for_people = self.format == Format::Table;
        let mut rows = Rows::new(if is_for_people {
            &["epsilon", "measure", "median", "min", "max"]
        } else {
            &["epsilon", "measure", "median", "least", "greatest"]
        });
        for spread in spreads {
            let measure = if is_for_people { label(&spread.measure) } else { &spread.measure };
            let figures = [spread.median, spread.least, spread.greatest].map(figure);
            rows.push([spread.epsilon.to_string().into(), measure.into()].into_iter().chain(figures));
        }
        rows
    }
}
