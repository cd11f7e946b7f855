//! A computation: as all workers on this machine, or as one worker of a run over a cluster.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, value_parser};
use futures::future::try_join_all;
use silhouette_connection::Connection;
use silhouette_graph::{
    AlgorithmError, Epsilon, Exchange, ExchangeError, Ledger, Local, Neighbours, Partition, Private, Run,
    exchange::Progress,
    simulation::{Algorithm, Measure, Simulation},
};

use crate::{
    output::{Audience, Format, Rows, figure},
    progress::{Spinner, report},
    server::{self, Server},
};

/// The arguments that all algorithms have.
#[derive(Debug, Args)]
pub(crate) struct Job {
    /// Edge list, or with --run this worker's part from split
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// What others may learn about any one edge, such as 0.5: the less, the more noise
    #[arg(long, value_name = "E")]
    epsilon: Epsilon,
    /// Run on this machine with this many workers, and compare with the exact result [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024), conflicts_with = "run")]
    local: Option<u32>,
    /// Take part in the run of this name over a cluster; each run needs a new name
    #[arg(long, value_name = "NAME", requires_all = ["worker", "workers"])]
    run: Option<String>,
    /// This worker's name in the run
    #[arg(long, value_name = "NAME", requires = "run")]
    worker: Option<String>,
    /// How many workers take part in the run
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "run")]
    workers: Option<u32>,
    /// Look up neighbours by N private queries for each vertex, instead of downloading each round; for workers with few
    /// vertices
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "run")]
    queries: Option<u32>,
    /// Write a value for each vertex to this file: TSV, or by its name .csv or .jsonl
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Format of the summary on standard output
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    format: Format,
    /// How to reach the cluster.
    #[command(flatten)]
    connection: Connection,
}

/// How the workers exchange values.
pub(crate) enum AnyExchange {
    Memory(Local),
    Cluster(Run),
}

impl Exchange for AnyExchange {
    fn name(&self) -> &str {
        match self {
            Self::Memory(run) => run.name(),
            Self::Cluster(run) => run.name(),
        }
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        match self {
            Self::Memory(run) => run.publish(graph, values).await,
            Self::Cluster(run) => run.publish(graph, values).await,
        }
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        match self {
            Self::Memory(run) => run.all(graph, round).await,
            Self::Cluster(run) => run.all(graph, round).await,
        }
    }

    async fn neighbours(&self, graph: &Partition, round: &str) -> Result<Neighbours, ExchangeError> {
        match self {
            Self::Memory(run) => run.neighbours(graph, round).await,
            Self::Cluster(run) => run.neighbours(graph, round).await,
        }
    }
}

/// The result of a computation.
pub(crate) struct Outcome<F> {
    /// This worker's part, or the whole graph.
    pub(crate) graph: Partition,
    /// What each worker of this process found.
    pub(crate) found: Vec<F>,
    /// Compares with exact results, if this process has the whole graph.
    comparison: Option<Simulation>,
}

impl<F> Outcome<F> {
    /// The error of a result, if the exact one is known.
    pub(crate) fn errors(&self, compare: impl FnOnce(&Simulation) -> Vec<Measure>) -> Vec<Measure> {
        self.comparison.as_ref().map(compare).unwrap_or_default()
    }
}

impl Job {
    /// Whether this is one worker of a run over a cluster.
    pub(crate) const fn is_worker(&self) -> bool {
        self.run.is_some()
    }

    /// The file for values of vertices.
    pub(crate) const fn output(&self) -> Option<&PathBuf> {
        self.output.as_ref()
    }

    /// Runs an algorithm: `compute` is called for each worker of this process.
    pub(crate) async fn execute<F>(
        &self,
        algorithm: Algorithm,
        compute: impl AsyncFn(&AnyExchange, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError>,
    ) -> Result<Outcome<F>> {
        let graph = Partition::open(&self.file)?;
        if let (Some(run), Some(worker), Some(workers)) = (&self.run, &self.worker, self.workers) {
            let ledger = Partition::ledger_of(&self.file);
            let missing = "a part needs its ledger; see silhouette-graph split and silhouette-graph ledger --create";
            ensure!(ledger.exists(), "{} does not exist: {missing}", ledger.display());
            let mut ledger = Ledger::open(ledger)?;
            let run = self.join(run, worker, workers)?;
            let found = compute(&run, &graph, &mut ledger, self.epsilon).await?;
            return Ok(Outcome { graph, found: vec![found], comparison: None });
        }
        let file = self.file.display();
        ensure!(graph.is_whole(), "{file} is a part of a graph: add --run, or give the file that it was split from");

        let workers = self.local.unwrap_or(1);
        let parts = graph.split(workers as usize);
        let spinner = Spinner::new("computing");
        // Without --local, no workers were requested.
        let server = match server::program().filter(|_| self.local.is_some()) {
            Some(program) => Some(Server::start(program).await.context("cannot start a server on this machine")?),
            None => None,
        };
        let exchanges: Vec<_> = match &server {
            Some(server) => {
                let join = |worker| Run::join(server.client(), "local", format!("worker-{worker}"), workers);
                (0..workers).map(|worker| AnyExchange::Cluster(join(worker))).collect()
            }
            None => Local::of_workers("local", parts.len()).into_iter().map(AnyExchange::Memory).collect(),
        };
        let compute = &compute;
        let worker = |(exchange, part)| async move {
            // Nothing leaves this machine, so there is nothing to account for beyond this run.
            compute(exchange, part, &mut Ledger::in_memory(self.epsilon), self.epsilon).await
        };
        let found = try_join_all(exchanges.iter().zip(&parts).map(worker)).await?;
        spinner.set("comparing with the exact result");
        let comparison = Some(Simulation::new(algorithm, graph.clone()));
        Ok(Outcome { graph, found, comparison })
    }

    fn join(&self, run: &str, worker: &str, workers: u32) -> Result<AnyExchange> {
        let spinner = Spinner::new("connecting");
        let run = Run::join(&self.connection.client()?, run, worker, workers).on_progress(move |progress| {
            let Progress { round, published, workers, .. } = progress;
            if published < workers {
                spinner.set(format!("{round}: {published} of {workers} workers have published"));
            } else {
                spinner.announce(format!("{round}: all workers have published"));
            }
        });
        Ok(AnyExchange::Cluster(match self.queries {
            Some(queries) => run.with_queries(queries),
            None => run,
        }))
    }

    /// Prints results, which were published, and their errors.
    pub(crate) fn print(&self, results: impl IntoIterator<Item = (String, f64)>, errors: Vec<Measure>) -> Result<()> {
        if !errors.is_empty() {
            report("note: errors are compared with the exact result, so they are not private");
        }
        let errors = errors.into_iter().map(|Measure { name, value }| (name.to_owned(), value));
        let mut rows = Rows::new(&["result", "value"]);
        results.into_iter().chain(errors).for_each(|(name, value)| rows.push([name.into(), figure(value)]));
        rows.print(self.format)
    }

    /// Writes values of vertices, if they were asked for.
    pub(crate) fn write(&self, rows: &Rows, audience: Audience) -> Result<()> {
        self.output.as_ref().map_or(Ok(()), |path| rows.write(path, audience))
    }
}
