//! A computation: as one worker of a run over a cluster, from a part on this machine, or as a simulation.

use std::{path::PathBuf, str::FromStr, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, value_parser};
use futures::future::try_join_all;
use silhouette_connection::Connection;
use silhouette_graph::{
    AlgorithmError, Epsilon, Ledger, Local, Origin, Partition, Run,
    exchange::{AGREEMENT, AnyExchange, CONFIRMATION, Progress, Warning},
    simulation::{Algorithm, Measure, Simulation},
};

use crate::{
    destination::{Audience, Destination},
    input::{Input, report_graph},
    output::{Format, Rows},
    progress::{Spinner, report, warn},
    server::{self, Server},
};

/// The arguments that all algorithms have.
#[derive(Debug, Args)]
pub(crate) struct Job {
    #[command(flatten)]
    input: Input,
    /// Bound on what others learn about any one edge, such as 0.5; a smaller one means more noise
    #[arg(long, value_name = "E")]
    pub(crate) epsilon: Epsilon,
    /// Simulate a run with this many workers on this machine, and compare with the exact result [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024), conflicts_with = "run")]
    local: Option<u32>,
    /// Take part in the run of this name over a cluster; each run needs a new name
    #[arg(long, value_name = "NAME", requires_all = ["worker", "workers"])]
    run: Option<String>,
    /// This worker's name in the run
    #[arg(long, value_name = "NAME", requires = "run")]
    worker: Option<String>,
    /// The workers of the run: their number, or their names
    #[arg(long, value_name = "N|NAME,..", requires = "run")]
    workers: Option<Workers>,
    /// Give up if workers are still missing after this time, such as 10m, and name them
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, requires = "run")]
    deadline: Option<Duration>,
    /// Read at most N neighbours of each vertex by private queries, instead of downloading each round; for workers with
    /// few vertices. It caps their core numbers at N
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "run")]
    pub(crate) queries: Option<u32>,
    /// Write a value for each vertex to this file: TSV, or by its name .csv or .jsonl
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

/// The result of a computation.
pub(crate) struct Outcome<F> {
    /// This worker's part, or the whole graph.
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
        self.comparison.as_ref().map(compare).unwrap_or_default()
    }

    /// Writes values of vertices, if they were asked for.
    pub(crate) fn write(&self, rows: impl FnOnce() -> Rows, audience: Audience) -> Result<()> {
        self.destination.as_ref().map_or(Ok(()), |destination| rows().write(destination, audience))
    }
}

impl Job {
    /// Whether this is one worker of a run over a cluster.
    pub(crate) const fn is_worker(&self) -> bool {
        self.run.is_some()
    }

    /// Runs an algorithm: `compute` is called for each worker of this process.
    pub(crate) async fn execute<F>(
        &self,
        algorithm: Algorithm,
        compute: impl AsyncFn(&AnyExchange, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError>,
    ) -> Result<Outcome<F>> {
        let destination = |path: &PathBuf| Destination::new(path, self.input.file(), ".csv, .tsv or .jsonl");
        let destination = self.output.as_ref().map(destination).transpose()?;
        let (graph, reading) = self.input.read()?;
        let file = self.input.file().display();
        // Core numbers that their owner keeps are not published, unless other workers see the steps towards them.
        let has_budget = reading.is_none() || self.local.is_none() && Partition::ledger_of(self.input.file()).exists();
        let is_charged = has_budget && algorithm != Algorithm::CoreNumbers;

        if self.is_worker() {
            ensure!(
                reading.is_none(),
                "{file} is an edge list, and a run would publish its vertices, which shows your neighbours; declare the \
                 vertices of all workers, and make a part: silhouette-graph part {file} --vertices FILE --worker NAME \
                 --to mine.txt"
            );
        } else {
            ensure!(
                graph.is_whole(),
                "{file} is a part of a graph: add --run, or give the file that it was split from"
            );
        }
        if self.is_worker() || is_charged {
            let mut ledger = self.ledger()?;
            reading.iter().flat_map(|reading| &reading.doubts).for_each(warn);
            let found = compute(&self.exchange(&graph)?, &graph, &mut ledger, self.epsilon).await?;
            if !self.is_worker() {
                report(&format!("the ledger has spent {} of {}", ledger.spent(), ledger.budget()));
            }
            return Ok(Outcome { graph, found: vec![found], comparison: None, destination });
        }

        report_graph(&graph, reading.as_ref());
        let spinner = Spinner::new("computing");
        let found = self.simulate(&graph, compute).await?;
        spinner.set("comparing with the exact result");
        let comparison = Some(Simulation::new(algorithm, graph.clone()));
        Ok(Outcome { graph, found, comparison, destination })
    }

    fn ledger(&self) -> Result<Ledger> {
        let path = Partition::ledger_of(self.input.file());
        ensure!(
            path.exists(),
            "{} does not exist, and nothing is published from a part without its ledger; move the ledger here, or if \
             the part never had one, run silhouette-graph ledger {} --create BUDGET",
            path.display(),
            self.input.file().display()
        );
        Ok(Ledger::open(path)?)
    }

    /// The run that the ledger pays for.
    fn exchange(&self, graph: &Partition) -> Result<AnyExchange> {
        let (run, worker, workers) = match (&self.run, &self.worker, &self.workers) {
            (Some(run), Some(worker), Some(workers)) => (run, worker, workers),
            (None, ..) => {
                if graph.origin() != Origin::Declared {
                    warn(Warning::VerticesNotDeclared);
                }
                return Ok(AnyExchange::Memory(Local::alone(Local::new_name()?)));
            }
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
        if let Some(deadline) = self.deadline {
            run = run.with_deadline(deadline);
        }
        let spinner = Spinner::new("connecting");
        let above_spinner = spinner.printer();
        let run = run.on_warning(move |warning| above_spinner(&format!("warning: {warning}")));
        Ok(AnyExchange::Cluster(run.on_progress(move |Progress { round, published, workers, .. }| {
            let done = match round.as_str() {
                AGREEMENT => "joined",
                CONFIRMATION => "agreed",
                _ => "published",
            };
            if published < workers {
                spinner.set(format!("{round}: {published} of {workers} workers have {done}"));
            } else {
                spinner.announce(format!("{round}: all workers have {done}"));
            }
        })))
    }

    /// Runs all workers on this machine, through a node of their own if one can be started.
    async fn simulate<F>(
        &self,
        graph: &Partition,
        compute: impl AsyncFn(&AnyExchange, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError>,
    ) -> Result<Vec<F>> {
        let workers = self.local.unwrap_or(1);
        let parts = graph.split(workers as usize);
        // Without --local, no workers were requested.
        let server = match server::program().filter(|_| self.local.is_some()) {
            Some(program) => Some(Server::start(program).await.context("cannot start a server on this machine")?),
            None => None,
        };
        let exchanges: Vec<_> = match &server {
            Some(server) => {
                let join = |worker| Run::join(server.client(), "local", format!("worker-{worker}"), workers);
                (0..workers).map(|worker| AnyExchange::Cluster(join(worker).simulation())).collect()
            }
            None => Local::of_workers("local", parts.len()).into_iter().map(AnyExchange::Memory).collect(),
        };
        let compute = &compute;
        let worker = |(exchange, part)| async move {
            compute(exchange, part, &mut Ledger::in_memory(self.epsilon), self.epsilon).await
        };
        Ok(try_join_all(exchanges.iter().zip(&parts).map(worker)).await?)
    }
}
