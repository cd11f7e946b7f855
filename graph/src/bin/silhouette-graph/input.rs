//! The graph that a command reads.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;
use silhouette_graph::{Columns, Partition, Reading, Vertices};
use silhouette_text::counted;

use crate::progress::{Spinner, report};

/// The arguments that name a graph's file.
#[derive(Debug, Args)]
pub(crate) struct Input {
    /// Edge list, or a worker's partition
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The two columns that hold the ends of an edge, by name or by number, counting from 1 [default: detected from the
    /// header row]
    #[arg(long, value_name = "A,B")]
    columns: Option<Columns>,
}

impl Input {
    pub(crate) fn file(&self) -> &Path {
        &self.file
    }

    pub(crate) const fn columns(&self) -> Option<&Columns> {
        self.columns.as_ref()
    }

    /// Reads a partition, or an edge list together with how it was understood.
    pub(crate) fn read(&self, declared: Option<&Vertices>) -> Result<(Partition, Option<Reading>)> {
        let _spinner = Spinner::new(format!("reading {}", self.file.display()));
        Ok(Partition::open_among(&self.file, self.columns(), declared)?)
    }

    /// Reads a whole graph, and reports what it has found. Also returns the doubts about that.
    pub(crate) fn read_whole(&self, declared: Option<&Vertices>) -> Result<(Partition, Vec<String>)> {
        let (graph, reading) = self.read(declared)?;
        ensure!(graph.is_whole(), "{} is only one partition of a graph; give the whole graph", self.file.display());
        report_graph(&graph, reading.as_ref());
        Ok((graph, reading.map_or_default(|reading| reading.doubts)))
    }
}

/// Says what was read, so that people notice a misunderstanding. These are exact figures, so never call it in a real run.
pub(crate) fn report_graph(graph: &Partition, reading: Option<&Reading>) {
    let (vertices, edges) =
        (counted(graph.vertices().len(), "vertex", "vertices"), counted(graph.edges(), "edge", "edges"));
    report(&format!("read {vertices} and {edges} from {}", reading.map_or("a partition", |reading| &reading.source)));
}
