//! `silhouette-bench-system`: measures clusters of real nodes on loopback, beside etcd. `make bench` runs it.

mod agent_connection;
mod busy_cluster;
mod capacity;
mod check_costs;
mod cores;
mod crowds;
mod defaults;
mod etcd;
mod failover;
mod growth;
mod hashed_lists;
mod interfaces;
mod iteration;
mod last_release;
mod levels;
mod limits;
mod load;
mod lookups;
mod memory;
mod mirrors;
mod parties;
mod public_list;
mod publishing;
mod readers;
mod recovery;
mod rounds;
mod separate_reader;
mod signed_list;
mod sizes;
mod steps;
mod syncs;
mod turns;
mod usage;

use std::{
    path::{Path, PathBuf},
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use clap::{Parser, Subcommand};
use silhouette_report::report::Report;

use crate::last_release::{Builds, checks, small_rounds, workloads};

const MEDIUM_KEYS: &str = "1e7";
const LARGE_KEYS: &str = "1e8";

/// Measures clusters of real nodes.
#[derive(Debug, Parser)]
#[command(name = "silhouette-bench-system", version)]
struct Options {
    /// The report that rows are added to.
    #[arg(long, value_name = "FILE")]
    report: PathBuf,
    /// An edge list to compute core numbers on, beside the generated graph; also with a party for each vertex.
    #[arg(long, value_name = "FILE")]
    graph: Option<PathBuf>,
    /// Cargo passes this to every benchmark.
    #[arg(long, hide = true, global = true)]
    bench: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Everything but the load test, the capacity of a pod, and the comparisons with a release.
    All {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
        /// How often a leader is killed.
        #[arg(long, default_value_t = 21)]
        failovers: usize,
        /// The size of the large list.
        #[arg(long, default_value = LARGE_KEYS, value_parser = parse_keys)]
        keys: u64,
    },
    #[command(flatten)]
    One(Benchmark),
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Publishing to three nodes, beside etcd.
    Publish {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
    },
    /// 32 small rounds at once beside etcd, and a burst of twice the throughput.
    BusyCluster {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
    },
    /// The processor time of typical work, beside an earlier release.
    Workloads(Builds),
    /// Small rounds, alone and 32 at once, beside an earlier release.
    Rounds(Builds),
    /// Checks through the agent, beside an earlier release.
    Checks {
        #[command(flatten)]
        builds: Builds,
        /// The size of the list.
        #[arg(long, default_value = "1e6", value_parser = parse_keys)]
        keys: u64,
    },
    /// Rounds without flags, beside an earlier release: lookups, processor time, open rounds and a burst.
    Defaults(Builds),
    /// How many rounds a pod takes, under a real memory limit. It needs root.
    Capacity {
        #[command(flatten)]
        builds: Builds,
        /// Runs only this case. It can be repeated.
        #[arg(long = "case", value_name = "CASE")]
        cases: Vec<capacity::Case>,
    },
    /// Python's `Steps`, beside an earlier release.
    Steps {
        /// An interpreter with the optimised package.
        python: PathBuf,
        #[command(flatten)]
        builds: Builds,
    },
    /// The command line and Python beside the Rust library.
    Interfaces {
        /// An interpreter with the optimised package.
        python: PathBuf,
    },
    /// A step of a graph computation, beside the same with etcd.
    Step {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
    },
    /// Costs with many waiting workers, and with many kept rounds.
    Growth,
    /// The syncs and threads of a small round.
    Syncs,
    /// 2^24 pairs, after raising the limits under load.
    Large,
    /// Core numbers, beside silhouette-db's algorithm.
    Cores,
    /// Core numbers with a party for each vertex of the graph.
    Parties,
    /// The memory that one node needs for a round.
    Memory,
    /// Queries of many clients at one node.
    Lookups,
    /// Publishing and queries with TLS, beside the same without.
    Tls,
    /// Kills leaders while a worker publishes, and then those of etcd.
    Failover {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
        #[arg(long, default_value_t = 21)]
        trials: usize,
    },
    /// Failover over slow links, and the effects of very large open rounds.
    Recovery,
    /// The bytes of a check against a million signed domains, URLs or ranges, and the publisher of URLs.
    Domains,
    /// Publishing ten million keys as a signed list, beside the same without `--keys`.
    HashedLists,
    /// Signed lists of hashes, for each power of ten from 10,000 keys on.
    Sizes {
        /// The size of the largest.
        #[arg(long, default_value = MEDIUM_KEYS, value_parser = parse_keys)]
        keys: u64,
    },
    /// Lists of 24.5 and 100 million keys under the default limits, and the plan for two billion.
    Limits,
    /// One large signed list of hashes. A billion keys need 20 GiB of memory, and 32 GB in TMPDIR.
    LargeList {
        /// Its size, such as 1e9.
        #[arg(long, default_value = LARGE_KEYS, value_parser = parse_keys)]
        keys: u64,
    },
    /// A mirror under a burst, overload, oversized input and slow visitors. Overload needs root.
    Crowds {
        /// The size of the list.
        #[arg(long, default_value = MEDIUM_KEYS, value_parser = parse_keys)]
        keys: u64,
    },
    /// Only the overload of `crowds`. It needs root.
    Overload {
        /// The size of the list.
        #[arg(long, default_value = MEDIUM_KEYS, value_parser = parse_keys)]
        keys: u64,
    },
    /// Lookups at four mirrors beside one. It needs root.
    Mirrors,
    /// Readers with deadlines, slow links, a paused mirror and many lists; the agent's processor time and memory.
    Readers,
    /// Rounds and lookups at fixed rates.
    Load(load::Rates),
}

impl Benchmark {
    fn all(etcd: PathBuf, failovers: usize, large_keys: u64, has_graph: bool) -> Result<Vec<Self>> {
        let keys = parse_keys(MEDIUM_KEYS)?;
        let mut all = vec![
            Self::Publish { etcd: etcd.clone() },
            Self::BusyCluster { etcd: etcd.clone() },
            Self::Step { etcd: etcd.clone() },
            Self::Growth,
            Self::Syncs,
            Self::Large,
            Self::Cores,
            Self::Memory,
            Self::Lookups,
            Self::Tls,
            Self::Recovery,
            Self::Domains,
            Self::HashedLists,
            Self::Sizes { keys },
            Self::Limits,
            Self::LargeList { keys: large_keys },
            Self::Crowds { keys },
            Self::Mirrors,
            Self::Readers,
            Self::Failover { etcd, trials: failovers },
        ];
        all.extend(has_graph.then_some(Self::Parties));
        Ok(all)
    }

    async fn measure(&self, report: &mut Report, graph: Option<&Path>) -> Result<()> {
        match self {
            Self::Publish { etcd } => publishing::measure(report, etcd).await,
            Self::BusyCluster { etcd } => busy_cluster::measure(report, etcd).await,
            Self::Workloads(builds) => workloads::measure(report, builds).await,
            Self::Rounds(builds) => small_rounds::measure(report, builds).await,
            Self::Checks { builds, keys } => checks::measure(report, builds, *keys).await,
            Self::Defaults(builds) => defaults::measure(report, builds).await,
            Self::Capacity { builds, cases } => capacity::measure(report, builds, cases).await,
            Self::Steps { python, builds } => steps::measure(report, python, builds).await,
            Self::Interfaces { python } => interfaces::measure(report, python).await,
            Self::Step { etcd } => iteration::measure(report, etcd).await,
            Self::Cores => cores::measure(report, graph).await,
            Self::Parties => parties::measure(report, graph.context("name a graph with --graph")?).await,
            Self::Memory => memory::measure(report).await,
            Self::Lookups => lookups::measure(report).await,
            Self::Tls => {
                publishing::measure_tls(report).await?;
                lookups::measure_tls(report).await
            }
            Self::Failover { etcd, trials } => failover::measure(report, etcd, *trials).await,
            Self::Recovery => recovery::measure(report).await,
            Self::Domains => hashed_lists::measure_domains(report).await,
            Self::HashedLists => hashed_lists::measure_publishing(report).await,
            Self::Sizes { keys } => sizes::measure_up_to(report, *keys).await,
            Self::Limits => limits::measure(report).await,
            Self::LargeList { keys } => sizes::measure_large(report, *keys).await,
            Self::Crowds { keys } => crowds::measure(report, *keys).await,
            Self::Overload { keys } => crowds::measure_overload(report, *keys).await,
            Self::Mirrors => mirrors::measure(report).await,
            Self::Readers => readers::measure(report).await,
            Self::Growth => growth::measure(report).await,
            Self::Syncs => syncs::measure(report).await,
            Self::Large => growth::measure_large_round(report).await,
            Self::Load(rates) => load::measure(report, rates).await,
        }
    }
}

/// Reads a number of keys, which may have an exponent.
fn parse_keys(text: &str) -> Result<u64> {
    let keys: f64 = text.parse().context("write a number such as 250000 or 1e9")?;
    ensure!((1e4..=1e10).contains(&keys), "the size must be between 1e4 and 1e10");
    Ok(keys as u64)
}

#[tokio::main]
async fn main() -> Result<()> {
    let Options { report, graph, command, .. } = Options::parse();
    let report = &mut Report::open(report)?;
    let benchmarks = match command {
        Command::All { etcd, failovers, keys } => Benchmark::all(etcd, failovers, keys, graph.is_some())?,
        Command::One(benchmark) => vec![benchmark],
    };
    for (number, benchmark) in (1..).zip(&benchmarks) {
        let (name, begun) = (format!("{benchmark:?}"), Instant::now());
        eprintln!("benchmark {number} of {}: {name}", benchmarks.len());
        if let Err(error) = benchmark.measure(report, graph.as_deref()).await {
            report.note_failure(&name, &error);
        }
        eprintln!("benchmark {number} took {} s", begun.elapsed().as_secs());
    }
    report.finish()
}
