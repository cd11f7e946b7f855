//! A computation: as one worker of a run over a cluster, from a partition on this machine, or as a simulation.

use std::{path::PathBuf, str::FromStr, sync::OnceLock, time::Duration};

use anyhow::{Result, bail, ensure};
use clap::{Args, value_parser};
use silhouette_connection::Connection;
use silhouette_graph::{
    Epsilon, Ledger, Local, Partition, Reading, Run,
    exchange::AnyExchange,
    simulation::{Algorithm, Measure, Simulation},
};

use crate::{
    destination::{Audience, Destination},
    input::{Input, report_graph},
    local::{Compute, simulate},
    output::{Format, Rows, check_cell},
    progress::{Spinner, describe, report, report_workers, warn},
};

/// The run over a cluster that this process takes part in.
static JOINED: OnceLock<Run> = OnceLock::new();

/// Withdraws from that run, if there is one.
pub(crate) async fn withdraw() {
    if let Some(run) = JOINED.get() {
        run.withdraw().await;
    }
}

/// The arguments that all algorithms have.
#[derive(Debug, Args)]
pub(crate) struct Job {
    #[command(flatten)]
    input: Input,
    /// Limit on what others can learn about any one edge, such as 0.5. A smaller epsilon means more privacy and more
    /// noise
    #[arg(long, value_name = "E")]
    pub(crate) epsilon: Epsilon,
    /// Simulate a run with this many workers on this machine, and compare with the exact result [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024), conflicts_with = "run")]
    local: Option<u32>,
    /// Join the run with this name on a cluster; each run needs a new name
    #[arg(long, value_name = "NAME", requires_all = ["worker", "workers"])]
    run: Option<String>,
    /// This worker's name in the run
    #[arg(long, value_name = "NAME", requires = "run")]
    worker: Option<String>,
    /// The number of workers in the run, or a list of their names
    #[arg(long, value_name = "N|NAME,..", requires = "run")]
    workers: Option<Workers>,
    /// Give up if workers are still missing after this time, such as 10m, and report which ones
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, requires = "run")]
    deadline: Option<Duration>,
    /// Read at most N neighbours of each vertex by private queries, instead of downloading each round. This suits
    /// workers with few vertices. It needs three or more endpoints, so that no single node decides the answers
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "run")]
    pub(crate) queries: Option<u32>,
    /// Publish many values under one key, which is many times faster. Either all workers pass this flag or none does.
    /// Runs with --local or with more than 1,048,576 vertices are always packed
    #[arg(long)]
    packed: bool,
    /// Write the full results to this file. The format is TSV, unless the name ends in .csv or .jsonl
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Format of the summary on standard output
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    pub(crate) format: Format,
    /// How to reach the cluster.
    #[command(flatten)]
    connection: Connection,
}

/// The workers of a run.
#[derive(Debug, Clone)]
enum Workers {
    Count(u32),
    Named(Vec<String>),
}

impl FromStr for Workers {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let names: Vec<_> = text.split(',').map(|name| name.trim().to_owned()).collect();
        let is_valid = |(index, name): (usize, &String)| !name.is_empty() && !names[..index].contains(name);
        match text.parse() {
            Ok(count) if count > 0 => Ok(Self::Count(count)),
            Err(_) if names.len() > 1 && names.iter().enumerate().all(is_valid) => Ok(Self::Named(names)),
            _ => Err("give a number from 1, or several different names with commas between them"),
        }
    }
}

/// A job whose graph has been read.
pub(crate) struct Task<'a> {
    job: &'a Job,
    pub(crate) graph: Partition,
    /// How the file was understood, if it is an edge list.
    reading: Option<Reading>,
    destination: Option<Destination>,
}

/// The result of a computation.
pub(crate) struct Outcome<F> {
    /// This worker's partition, or the whole graph.
    pub(crate) graph: Partition,
    /// What each worker of this process found.
    pub(crate) found: Vec<F>,
    /// Compares with exact results, in a simulation.
    comparison: Option<Simulation>,
    destination: Option<Destination>,
}

impl<F> Outcome<F> {
    /// The errors of a result, if the exact one is known.
    pub(crate) fn errors(&self, compare: impl FnOnce(&Simulation) -> Vec<Measure>) -> Vec<Measure> {
        self.comparison.as_ref().map_or_default(compare)
    }

    /// Writes the full results, if they were asked for.
    pub(crate) fn write(&self, rows: impl FnOnce() -> Rows, audience: Audience) -> Result<()> {
        self.destination.as_ref().map_or(Ok(()), |destination| rows().write(destination, audience))
    }
}

impl Job {
    /// Whether this is one worker of a run over a cluster.
    pub(crate) const fn is_worker(&self) -> bool {
        self.run.is_some()
    }

    /// Refuses `--output` for a result that is a single number.
    pub(crate) fn refuse_output(&self, result: &str) -> Result<()> {
        ensure!(self.output.is_none(), "{result} is not a per-vertex result; leave out --output");
        Ok(())
    }

    /// Reads the graph, and checks that it suits the arguments.
    pub(crate) fn read(&self) -> Result<Task<'_>> {
        let (graph, reading) = self.input.read(None)?;
        let destination = |path: &PathBuf| Destination::for_rows(path, self.input.file(), graph.vertex_set());
        let destination = self.output.as_ref().map(destination).transpose()?;
        let file = self.input.file().display();
        if self.is_worker() {
            // A partition with the same stem finds a ledger that is there already.
            let part = self.input.file().with_extension("part");
            let replace = if Partition::ledger_of(&part).exists() { " --replace" } else { "" };
            ensure!(
                reading.is_none(),
                "{file} is an edge list, and a run would publish its vertices, which shows your neighbours; give your \
                 partition instead. If you have none yet, declare the vertices of all workers, and make it: \
                 silhouette-graph part {file} --vertices FILE --worker NAME --to {}{replace}",
                part.display()
            );
        } else {
            ensure!(
                graph.is_whole(),
                "{file} is only one partition of a graph: add --run, or give the file that it was split from"
            );
        }
        Ok(Task { job: self, graph, reading, destination })
    }

    fn ledger(&self) -> Result<Ledger> {
        let path = Partition::ledger_of(self.input.file());
        ensure!(
            path.exists(),
            "{} does not exist, and nothing is published from a partition without its ledger; move the ledger here",
            path.display()
        );
        Ok(Ledger::open(path)?)
    }

    /// The run that the ledger pays for.
    fn exchange(&self) -> Result<AnyExchange> {
        let (run, worker, workers) = match (&self.run, &self.worker, &self.workers) {
            (Some(run), Some(worker), Some(workers)) => (run, worker, workers),
            (None, ..) => return Ok(AnyExchange::Memory(Local::alone(Local::new_name()?))),
            _ => bail!("--run needs --worker and --workers"),
        };
        let client = self.connection.client()?;
        let mut run = match workers {
            Workers::Count(workers) => Run::join(&client, run, worker, *workers),
            Workers::Named(names) => Run::join_named(&client, run, worker, names.clone()),
        };
        if let Some(queries) = self.queries {
            run = run.with_queries(queries);
        }
        if self.packed {
            run = run.packed();
        }
        if let Some(deadline) = self.deadline {
            run = run.with_deadline(deadline);
        }
        // Without the spinner, which must end with the computation.
        JOINED.get_or_init(|| run.clone().on_warning(|warning| warn(warning)));
        let spinner = Spinner::new("connecting");
        let above_spinner = spinner.printer();
        let run = run.on_warning(move |warning| above_spinner(&format!("warning: {warning}")));
        let run = run.on_long_wait(spinner.printer());
        Ok(AnyExchange::Cluster(run.on_progress(move |now| {
            if now.published < now.workers { spinner.set(describe(now)) } else { spinner.announce(describe(now)) }
        })))
    }
}

impl Task<'_> {
    /// Refuses an output file in which one of these names would not stay text.
    pub(crate) fn check_names(&self, names: &[String]) -> Result<()> {
        let has_cells = self.destination.as_ref().is_some_and(|destination| Format::of(destination) != Format::Jsonl);
        names.iter().filter(|_| has_cells).try_for_each(|name| check_cell(name))
    }

    /// Runs an algorithm: `compute` is called for each worker of this process.
    pub(crate) async fn execute<F: Send + 'static>(
        self,
        algorithm: Algorithm,
        compute: impl Compute<F>,
    ) -> Result<Outcome<F>> {
        if !matches!(algorithm, Algorithm::DegreeHistogram | Algorithm::EdgesBetweenGroups) {
            self.check_names(self.graph.vertex_set().names().unwrap_or_default())?;
        }
        let Self { job, graph, reading, destination } = self;
        let has_budget =
            reading.is_none() || job.local.is_none() && Partition::ledger_of_edge_list(job.input.file())?.is_some();
        // Core numbers that their owner keeps are not published, unless other workers see the steps towards them.
        if job.is_worker() || has_budget && algorithm != Algorithm::CoreNumbers {
            if job.local.is_some() {
                warn("this is not a simulation: publishing from a partition charges its ledger, and uses one worker");
            }
            let mut ledger = job.ledger()?;
            let found = compute(&job.exchange()?, &graph, &mut ledger, job.epsilon).await?;
            if !job.is_worker() {
                report(&format!("the ledger has spent {} of {}", ledger.spent(), ledger.budget()));
            }
            return Ok(Outcome { graph, found: vec![found], comparison: None, destination });
        }

        report_graph(&graph, reading.as_ref());
        reading.iter().flat_map(|reading| &reading.doubts).for_each(warn);
        report_workers(algorithm, job.local.unwrap_or(1) as usize, graph.vertices().len(), "--local");
        let found = simulate(&graph, job.local, job.epsilon, compute).await?;
        let _spinner = Spinner::new("comparing with the exact result");
        let comparison = Some(Simulation::new(algorithm, graph.clone()));
        Ok(Outcome { graph, found, comparison, destination })
    }
}
