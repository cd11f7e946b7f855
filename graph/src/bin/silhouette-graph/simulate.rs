//! `simulate`: how accurate an algorithm is on a graph, for several epsilons.

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum, value_parser};
use silhouette_graph::{
    Epsilon, Groups,
    simulation::{Algorithm, Measure, Simulation, Spread, WORKERS, label, plot},
};

use crate::{
    destination::{Audience, Destination},
    input::Input,
    output::{Format, Rows, figure},
    progress::{Spinner, report, report_workers, warn},
    summary::report_own_degrees,
};

/// Measure how accurate an algorithm is on a graph, with as much noise as in a run over a cluster.
///
/// The figures come from the exact result, so keep them as confidential as the graph. No ledger is charged. If the
/// algorithm's result is confidential, the output also shows a baseline: how well a party does by using its own degrees
/// as estimates, which costs no epsilon.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph simulate cores friends.txt --publish --epsilon 0.1,0.5,1
  silhouette-graph simulate triangles friends.txt --epsilon 0.5,1,2 --runs 20 \\
    --plot accuracy.svg --format csv")]
pub(crate) struct Simulate {
    /// The algorithm
    #[arg(value_enum)]
    algorithm: Name,
    #[command(flatten)]
    input: Input,
    /// Limit on what others can learn about any one edge; give several values to compare them
    #[arg(long, value_name = "E,..", value_delimiter = ',', required = true)]
    epsilon: Vec<Epsilon>,
    /// For cores: measure the core numbers that may be published, as published-cores does
    #[arg(long)]
    publish: bool,
    /// How many times to run the algorithm for each epsilon
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..))]
    runs: u32,
    /// The number of workers; triangles, clustering, histogram and groups are more accurate with fewer workers. Their
    /// time and memory grow with workers times vertices: with 7,000 workers and 7,000 vertices, counting triangles
    /// takes minutes and gigabytes
    #[arg(long, value_name = "N", default_value_t = WORKERS as u32, value_parser = value_parser!(u32).range(1..))]
    workers: u32,
    /// For groups: a file with a vertex and its group on each line [default: four groups, each with a quarter of the
    /// vertices]
    #[arg(long, value_name = "FILE")]
    groups: Option<PathBuf>,
    /// Name of the column that holds the groups
    #[arg(long, value_name = "COLUMN", requires = "groups")]
    by: Option<String>,
    /// Plot the accuracy in this SVG file
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Output format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    format: Format,
}

/// Names of algorithms on the command line.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Name {
    /// Core numbers that their owners must keep confidential
    Cores,
    /// Core numbers that are published
    PublishedCores,
    /// Degrees and the number of edges
    Degrees,
    /// A dense subgraph
    Densest,
    /// The number of triangles
    Triangles,
    /// The global clustering coefficient (transitivity)
    Clustering,
    /// A histogram of degrees, from the totals of workers
    Histogram,
    /// The edges between groups
    Groups,
    /// Katz centrality
    Katz,
}

impl From<Name> for Algorithm {
    fn from(name: Name) -> Self {
        match name {
            Name::Cores => Self::CoreNumbers,
            Name::PublishedCores => Self::PublishedCoreNumbers,
            Name::Degrees => Self::Degrees,
            Name::Densest => Self::DensestSubgraph,
            Name::Triangles => Self::Triangles,
            Name::Clustering => Self::ClusteringCoefficient,
            Name::Histogram => Self::DegreeHistogram,
            Name::Groups => Self::EdgesBetweenGroups,
            Name::Katz => Self::KatzCentrality,
        }
    }
}

impl Simulate {
    pub(crate) async fn run(self) -> Result<()> {
        let algorithm = Algorithm::from(match (self.algorithm, self.publish) {
            (name, false) => name,
            (Name::Cores | Name::PublishedCores, true) => Name::PublishedCores,
            (_, true) => bail!("--publish is only for cores; the other algorithms always publish, so leave it out"),
        });
        let file = self.input.file();
        let (graph, doubts) = self.input.read_whole(None)?;
        doubts.iter().for_each(warn);
        let picture =
            self.plot.as_ref().map(|path| Destination::new(path, file, graph.vertex_set(), ".svg")).transpose()?;
        let read_groups = |path| Groups::read(path, self.by.as_deref(), graph.vertex_set());
        let groups = self.groups.as_ref().map(read_groups).transpose()?;
        let vertices = graph.vertices().len();
        report_workers(algorithm, vertices.min(self.workers as usize), vertices, "--workers");
        let spinner = Spinner::new("computing the exact result");
        let mut simulation = Simulation::new(algorithm, graph).with_workers(self.workers as usize);
        if let Some(groups) = groups {
            simulation = simulation.with_groups(groups);
        }
        let (mut figures, mut own_degrees) = (Vec::new(), Vec::new());
        for &epsilon in &self.epsilon {
            for run in 1..=self.runs {
                spinner.set(format!("epsilon {epsilon}: run {run} of {}", self.runs));
                let accuracy = simulation.accuracy(epsilon).await?;
                let with_epsilon = |measure: &Measure| (epsilon, measure.name, measure.value);
                figures.extend(accuracy.measures.iter().map(with_epsilon));
                own_degrees.extend(accuracy.own_degrees.iter().map(with_epsilon));
            }
        }
        drop(spinner);
        let spreads = Spread::with_own_degrees(figures, own_degrees);
        let baseline =
            |spread: &Spread| Some((format!("{} at epsilon {}", spread.measure, spread.epsilon), spread.own_degrees?));
        report_own_degrees(self.format, spreads.iter().filter_map(baseline));
        self.rows(&spreads).print(self.format)?;
        if let Some((picture, path)) = picture.zip(self.plot.as_ref()) {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            let title = format!("{} of {name}, {} runs for each epsilon", algorithm.short_name(), self.runs);
            picture.write(plot(&title, &spreads).as_bytes(), Audience::Everybody)?;
            report(&format!("wrote {}", path.display()));
        }
        Ok(())
    }

    /// Programs get the names that they have always got, and people plainer ones.
    fn rows(&self, spreads: &[Spread]) -> Rows {
        let is_for_people = self.format == Format::Table;
        let mut rows = Rows::new(if is_for_people && spreads.iter().any(|spread| spread.own_degrees.is_some()) {
            &["epsilon", "measure", "median", "min", "max", "own degrees"]
        } else if is_for_people {
            &["epsilon", "measure", "median", "min", "max"]
        } else {
            &["epsilon", "measure", "median", "least", "greatest"]
        });
        for spread in spreads {
            let measure = if is_for_people { label(&spread.measure) } else { &spread.measure };
            let own_degrees = spread.own_degrees.filter(|_| is_for_people);
            let figures = [spread.median, spread.least, spread.greatest].into_iter().chain(own_degrees).map(figure);
            rows.push([spread.epsilon.to_string().into(), measure.into()].into_iter().chain(figures));
        }
        rows
    }
}
