//! `silhouette-bench-system`: measures clusters of real nodes on loopback, beside etcd. `make bench` and `make loadtest`
//! run it.

mod check_costs;
mod cores;
mod crowds;
mod etcd;
mod failover;
mod growth;
mod hashed_lists;
mod iteration;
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
mod relay;
mod rounds;
mod signed_list;
mod sizes;
mod syncs;
mod turns;
mod usage;

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::{Parser, Subcommand};
use silhouette_report::report::Report;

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
    /// Everything but the load test.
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
    /// Publishing to three nodes, beside etcd.
    Publish {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
    },
    /// A step of a graph computation, beside the same with etcd.
    Step {
        #[arg(long, value_name = "FILE")]
        etcd: PathBuf,
    },
    /// Costs with many waiting workers, and with many kept rounds.
    Growth,
    /// The syncs of a small round.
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
    match command {
        Command::All { etcd, failovers, keys } => {
            publishing::measure(report, &etcd).await?;
            iteration::measure(report, &etcd).await?;
            growth::measure(report).await?;
            syncs::measure(report).await?;
            growth::measure_large_round(report).await?;
            cores::measure(report, graph.as_deref()).await?;
            if let Some(graph) = &graph {
                parties::measure(report, graph).await?;
            }
            memory::measure(report).await?;
            lookups::measure(report).await?;
            publishing::measure_tls(report).await?;
            lookups::measure_tls(report).await?;
            recovery::measure(report).await?;
            hashed_lists::measure_domains(report).await?;
            hashed_lists::measure_publishing(report).await?;
            sizes::measure_up_to(report, parse_keys(MEDIUM_KEYS)?).await?;
            limits::measure(report).await?;
            sizes::measure_large(report, keys).await?;
            crowds::measure(report, parse_keys(MEDIUM_KEYS)?).await?;
            mirrors::measure(report).await?;
            readers::measure(report).await?;
            failover::measure(report, &etcd, failovers).await
        }
        Command::Publish { etcd } => publishing::measure(report, &etcd).await,
        Command::Step { etcd } => iteration::measure(report, &etcd).await,
        Command::Cores => cores::measure(report, graph.as_deref()).await,
        Command::Parties => parties::measure(report, &graph.context("name a graph with --graph")?).await,
        Command::Memory => memory::measure(report).await,
        Command::Lookups => lookups::measure(report).await,
        Command::Tls => {
            publishing::measure_tls(report).await?;
            lookups::measure_tls(report).await
        }
        Command::Failover { etcd, trials } => failover::measure(report, &etcd, trials).await,
        Command::Recovery => recovery::measure(report).await,
        Command::Domains => hashed_lists::measure_domains(report).await,
        Command::HashedLists => hashed_lists::measure_publishing(report).await,
        Command::Sizes { keys } => sizes::measure_up_to(report, keys).await,
        Command::Limits => limits::measure(report).await,
        Command::LargeList { keys } => sizes::measure_large(report, keys).await,
        Command::Crowds { keys } => crowds::measure(report, keys).await,
        Command::Overload { keys } => crowds::measure_overload(report, keys).await,
        Command::Mirrors => mirrors::measure(report).await,
        Command::Readers => readers::measure(report).await,
        Command::Growth => growth::measure(report).await,
        Command::Syncs => syncs::measure(report).await,
        Command::Large => growth::measure_large_round(report).await,
        Command::Load(rates) => load::measure(report, &rates).await,
    }?;
    report.check_goals()
}
