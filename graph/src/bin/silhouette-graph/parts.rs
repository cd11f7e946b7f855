//! `split`, `part` and `ledger`: the files of workers.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, value_parser};
use silhouette_graph::{
    EdgeList, Epsilon, Findings, Partition, PartitionError, Undeclared, VertexList, privacy::Entry,
};
use silhouette_text::{SizeLimit, counted};

use crate::{
    input::Input,
    output::{Format, Rows},
    progress::{report, warn},
};

/// The arguments that `split` and `part` share.
#[derive(Debug, Args)]
struct Saving {
    /// Privacy budget: the total epsilon that all runs together may spend [default: 1, or the ledger's budget with
    /// --replace]
    #[arg(long, value_name = "E")]
    budget: Option<Epsilon>,
    /// Overwrite existing partitions at --to, after edges or vertices have changed. Each ledger keeps its budget and
    /// its record of what was spent
    #[arg(long)]
    replace: bool,
    /// Skip edges to vertices that are not listed in --vertices
    #[arg(long, requires = "vertices")]
    skip_undeclared: bool,
    /// Use the edges as they were read, although they look misread or incomplete
    #[arg(long)]
    accept_doubts: bool,
}

impl Saving {
    fn new_budget(&self) -> Result<Epsilon> {
        Ok(self.budget.map_or_else(|| "1".parse(), Ok)?)
    }

    fn settle(&self, findings: Findings) -> Result<()> {
        findings.settle(self.accept_doubts)?.iter().for_each(warn);
        Ok(())
    }

    const fn undeclared(&self) -> Undeclared {
        if self.skip_undeclared { Undeclared::Skip } else { Undeclared::Refuse }
    }
}

/// Split a whole graph into partitions, one for each worker, and create their ledgers.
///
/// A partition is a file with the neighbours of one worker's vertices. If you know only your own edges, use the `part`
/// command instead.
///
/// With --replace, a vertex may move to another worker. If its previous owner has spent more of the privacy budget, the
/// new owner inherits that spending.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph split friends.txt --vertices people.txt --workers 16 \\
    --to parts/
  silhouette-graph split friends.csv --vertices people-and-workers.csv \\
    --to parts/ --budget 2.5")]
pub(crate) struct Split {
    #[command(flatten)]
    input: Input,
    /// Public list of vertices, one per line, each optionally followed by its worker. An edge list needs it, since
    /// vertices that are taken from the edges reveal who has an edge
    #[arg(long, value_name = "FILE")]
    vertices: Option<PathBuf>,
    /// How many partitions to make, unless --vertices names the workers
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024))]
    #[arg(required_unless_present = "vertices")]
    workers: Option<u32>,
    /// Directory for the partitions and their ledgers
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    #[command(flatten)]
    saving: Saving,
}

impl Split {
    pub(crate) fn run(self) -> Result<()> {
        let list = self.vertices.as_deref().map(read_vertices).transpose()?;
        let (mut graph, doubts) = self.input.read_whole(list.as_ref().map(VertexList::vertices))?;
        self.saving.settle(Findings { doubts, ..Findings::default() })?;
        if let Some(list) = &list {
            let findings;
            (graph, findings) = graph.among(list.vertices(), self.saving.undeclared())?;
            self.saving.settle(findings)?;
        }
        let named = list.as_ref().map(VertexList::workers).filter(|workers| !workers.is_empty());
        let parts = match (named, self.workers) {
            (Some(named), Some(workers)) if named.len() != workers as usize => {
                bail!("--workers is {workers}, but --vertices names {}", counted(named.len(), "worker", "workers"))
            }
            (Some(named), _) => graph.named_parts(named)?,
            (None, Some(workers)) => graph.numbered_parts(workers as usize),
            (None, None) => bail!("--vertices has no column named worker; add one, or give --workers N"),
        };
        let ledgers = if self.saving.replace {
            let open = |path: &Path| silhouette_graph::Ledger::open(path).map(Box::new);
            for part in Partition::replace_all(&parts, &self.to, self.saving.budget, open)? {
                report_spending(&part)?;
            }
            "with these ledgers; never copy them over ledgers that have spent more".to_owned()
        } else {
            let budget = self.saving.new_budget()?;
            Partition::save_all(&parts, &self.to, budget)?;
            format!("each with a budget of {budget}")
        };
        let vertices = counted(graph.vertices().len(), "vertex", "vertices");
        report(&format!("{vertices} in {}, {ledgers}", counted(parts.len(), "partition", "partitions")));
        Ok(())
    }
}

/// Says what the ledger of a partition has spent, so that a copy that never ran is noticed.
fn report_spending(part: &Path) -> Result<()> {
    let path = Partition::ledger_of(part);
    let (budget, entries) = silhouette_graph::Ledger::read(&path)?;
    let spent: Epsilon = entries.iter().map(|entry| entry.epsilon).sum();
    report(&format!("{} has spent {spent} of {budget}", path.display()));
    Ok(())
}

/// Reads the public vertices, and says what it has found.
fn read_vertices(path: &Path) -> Result<VertexList> {
    const NAMED: usize = 8;
    let list = VertexList::read(path)?;
    let vertices = counted(list.vertices().numbers().len(), "vertex", "vertices");
    let names: Vec<_> = list.workers().keys().take(NAMED).map(String::as_str).collect();
    let workers = match list.workers().len() {
        0 => String::new(),
        count => format!(
            " of {}: {}{}",
            counted(count, "worker", "workers"),
            names.join(", "),
            if count > NAMED { ", ..." } else { "" }
        ),
    };
    report(&format!("{} declares {vertices}{workers}", path.display()));
    Ok(list)
}

/// Create a partition and its ledger, for a party that knows only its own edges.
///
/// A partition is a file with the neighbours of the party's vertices. All parties must use the same list of vertices.
/// An edge between two parties must be in the edge lists of both.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph part contacts.csv --vertices people.csv --worker north \\
    --to north.txt --budget 2
  silhouette-graph part contacts.txt --vertices people.txt --own alice,bob \\
    --to mine.txt
  silhouette-graph part corrected.csv --vertices people.csv --worker north \\
    --to north.txt --replace")]
pub(crate) struct Part {
    #[command(flatten)]
    input: Input,
    /// Public list of all parties' vertices, one per line, each optionally followed by its worker
    #[arg(long, value_name = "FILE")]
    vertices: PathBuf,
    /// Your worker's name; the partition gets the vertices that --vertices assigns to it
    #[arg(long, value_name = "NAME", required_unless_present = "own", conflicts_with = "own")]
    worker: Option<String>,
    /// Your own vertices, as an alternative to --worker
    #[arg(long, value_name = "VERTEX,..", value_delimiter = ',')]
    own: Vec<String>,
    /// File to write the partition to; its ledger is created in the same directory
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    #[command(flatten)]
    saving: Saving,
}

impl Part {
    pub(crate) fn run(self) -> Result<()> {
        let list = read_vertices(&self.vertices)?;
        let own = self.own_vertices(&list)?;
        let file = self.input.file();
        let content =
            SizeLimit::half_of_memory().read_file(file).with_context(|| format!("cannot read {}", file.display()))?;
        let (edges, reading) = EdgeList::parse_own(&content, self.input.columns(), list.vertices())
            .with_context(|| file.display().to_string())?;
        self.saving.settle(Findings { doubts: reading.doubts, ..Findings::default() })?;
        let (graph, findings) = Partition::of_party_with(&edges, &list, &own, self.saving.undeclared())
            .with_context(|| file.display().to_string())?;
        self.saving.settle(findings)?;
        let ledger = if self.saving.replace {
            let (budget, warnings) = graph.replace(&self.to, self.saving.budget)?;
            warnings.iter().for_each(warn);
            report_spending(&self.to)?;
            format!("its earlier ledger, with a budget of {budget}")
        } else {
            let budget = self.saving.new_budget()?;
            graph.save(&self.to, budget)?;
            format!("a budget of {budget}")
        };
        // Like a run, this prints no exact figure of the edges.
        let (own, all) = (own.len(), counted(graph.all_vertices().len(), "vertex", "vertices"));
        report(&format!("{} has {own} of {all}, their edges from {}, and {ledger}", self.to.display(), reading.source));
        Ok(())
    }

    fn own_vertices(&self, list: &VertexList) -> Result<Vec<u64>> {
        let Some(worker) = &self.worker else {
            let find =
                |name: &String| list.vertices().find(name.trim()).ok_or(PartitionError::Undeclared(name.clone()));
            return self.own.iter().map(find).collect::<Result<_, _>>().context("--own");
        };
        let (file, workers) = (self.vertices.display(), list.workers());
        ensure!(!workers.is_empty(), "{file} has no column named worker; add one, or name your vertices with --own");

        workers.get(worker).cloned().with_context(|| format!("{file} has no worker {worker}"))
    }
}

/// Show how much of a partition's privacy budget was spent, when, and on what.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-graph ledger parts/3.txt
  silhouette-graph ledger mine.txt --create 1")]
pub(crate) struct Ledger {
    /// A worker's partition file
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Create a ledger with this privacy budget, for a partition that was written by hand and has never had one
    #[arg(long, value_name = "BUDGET")]
    create: Option<Epsilon>,
    /// Output format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    format: Format,
}

impl Ledger {
    pub(crate) fn run(self) -> Result<()> {
        let path = Partition::ledger_of(&self.file);
        if let Some(budget) = self.create {
            Partition::open(&self.file)?.check_new_ledger(&self.file)?;
            silhouette_graph::Ledger::create(&path, budget)?;
        }
        let (budget, entries) = silhouette_graph::Ledger::read(path)?;
        let mut rows = Rows::new(&["time", "run", "round", "epsilon", "mechanism"]);
        for Entry { time, run, round, epsilon, mechanism, .. } in &entries {
            rows.push([time, run, round, &epsilon.to_string(), mechanism].map(|text| text.as_str().into()));
        }
        rows.print(self.format)?;
        report(&format!("spent {} of {budget}", entries.iter().map(|entry| entry.epsilon).sum::<Epsilon>()));
        Ok(())
    }
}
