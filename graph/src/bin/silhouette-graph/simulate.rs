//! `simulate`: how accurate an algorithm is on a graph, for several epsilons.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum, value_parser};
use silhouette_graph::{
    Epsilon, Partition,
    simulation::{Algorithm, Simulation},
};

use crate::{
    output::{Format, Rows, figure},
    plot::{Point, Series, plot},
    progress::{Spinner, report},
};

/// Measure how accurate an algorithm is on a graph, with as much noise as in a run over a cluster.
///
/// The figures are compared with the exact result, so they are not private.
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
    /// Edge list
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// What others may learn about any one edge; several numbers are compared
    #[arg(long, value_name = "E,..", value_delimiter = ',', required = true)]
    epsilon: Vec<Epsilon>,
    /// How often to run the algorithm for each epsilon
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..))]
    runs: u32,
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
}

impl From<Name> for Algorithm {
    fn from(name: Name) -> Self {
        match name {
            Name::Cores => Self::CoreNumbers,
            Name::PublishedCores => Self::PublishedCoreNumbers,
            Name::Degrees => Self::Degrees,
            Name::Densest => Self::DensestSubgraph,
            Name::Triangles => Self::Triangles,
        }
    }
}

impl Simulate {
    pub(crate) async fn run(self) -> Result<()> {
        let graph = Partition::open(&self.file)?;
        ensure!(graph.is_whole(), "{} is a part of a graph; give the whole graph", self.file.display());
        let spinner = Spinner::new("computing the exact result");
        let simulation = Simulation::new(self.algorithm.into(), graph);
        let mut rows = Rows::new(&["epsilon", "measure", "median", "least", "greatest"]);
        let mut series: Vec<Series> = Vec::new();
        for &epsilon in &self.epsilon {
            let mut runs = Vec::new();
            for run in 1..=self.runs {
                spinner.set(format!("epsilon {epsilon}: run {run} of {}", self.runs));
                runs.push(simulation.run(epsilon).await?);
            }
            // Each run has the same measures.
            for (index, measure) in runs[0].iter().enumerate() {
                let mut values: Vec<_> = runs.iter().map(|run| run[index].value).collect();
                values.sort_by(f64::total_cmp);
                let (least, median, greatest) = (values[0], values[values.len() / 2], values[values.len() - 1]);
                let figures = [median, least, greatest].map(figure);
                rows.push([epsilon.to_string().into(), measure.name.into()].into_iter().chain(figures));
                let point = Point { epsilon: epsilon.to_f64(), least, median, greatest };
                match series.iter_mut().find(|series| series.name == measure.name) {
                    Some(series) => series.points.push(point),
                    None => series.push(Series { name: measure.name, points: vec![point] }),
                }
            }
        }
        drop(spinner);
        rows.print(self.format)?;
        if let Some(path) = &self.plot {
            let name = self.file.file_name().unwrap_or_default().to_string_lossy();
            let title = format!("{}, {name}: {} runs each", Algorithm::from(self.algorithm), self.runs);
            fs::write(path, plot(&title, &series)).with_context(|| format!("cannot write {}", path.display()))?;
            report(&format!("wrote {}", path.display()));
        }
        Ok(())
    }
}
