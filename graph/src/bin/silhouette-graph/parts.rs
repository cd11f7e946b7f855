//! `split` and `ledger`: the files of workers.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use silhouette_graph::{Epsilon, Partition};

use crate::{
    output::{Format, Rows},
    progress::report,
};

/// Split a graph for several workers: a file with the neighbours of each worker's vertices, and a ledger beside it.
///
/// This prepares runs over a graph that is in one place. Parties that know their own edges only make such a file themselves:
/// see docs/graph.md.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph split friends.txt --workers 16 --to parts/
  silhouette-graph split friends.txt --workers 16 --to parts/ --budget 2.5")]
pub(crate) struct Split {
    /// Edge list
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// How many parts to make
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024))]
    workers: u32,
    /// Directory for the parts; existing ones are never overwritten
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// What others may learn about any one edge from all runs together
    #[arg(long, value_name = "E", default_value = "1")]
    budget: Epsilon,
}

impl Split {
    pub(crate) fn run(self) -> Result<()> {
        let graph = Partition::open(&self.file)?;
        ensure!(graph.is_whole(), "{} is a part of a graph already", self.file.display());
        let paths = graph.split_to(self.workers as usize, &self.to, self.budget)?;
        let (parts, vertices, budget) = (paths.len(), graph.vertices().len(), self.budget);
        report(&format!("{vertices} vertices in {parts} parts, each with a budget of {budget}"));
        Ok(())
    }
}

/// Show what the edges of a part have cost: when, and for what.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph ledger parts/3.txt
  silhouette-graph ledger mine.txt --create 1")]
pub(crate) struct Ledger {
    /// A worker's part of a graph
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Make a new ledger with this budget
    #[arg(long, value_name = "BUDGET")]
    create: Option<Epsilon>,
    /// Output format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    format: Format,
}

impl Ledger {
    pub(crate) fn run(self) -> Result<()> {
        let path = Partition::ledger_of(&self.file);
        let ledger = match self.create {
            Some(budget) => {
                // If the part does not exist, its name was probably mistyped.
                Partition::open(&self.file)?;
                silhouette_graph::Ledger::create(path, budget)?
            }
            None => silhouette_graph::Ledger::open(path)?,
        };
        let mut rows = Rows::new(&["time", "run", "round", "epsilon", "mechanism"]);
        for entry in ledger.entries() {
            let (time, run, round) = (&*entry.time, &*entry.run, &*entry.round);
            rows.push([time, run, round, &entry.epsilon.to_string(), &entry.mechanism].map(Into::into));
        }
        rows.print(self.format)?;
        report(&format!("spent {} of {}", ledger.spent(), ledger.budget()));
        Ok(())
    }
}
