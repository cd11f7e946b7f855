//! `silhouette-bench-system`: measures clusters of real nodes on loopback, beside etcd. `make bench` and `make loadtest`
//! run it.

mod cores;
mod etcd;
mod failover;
mod growth;
mod hashed_lists;
mod iteration;
mod levels;
mod load;
mod lookups;
mod memory;
mod mirrors;
mod parties;
mod publishing;
mod recovery;
mod rounds;
mod series;
mod syncs;
mod turns;
mod usage;

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::{Parser, Subcommand};
use silhouette_harness::binaries::Version;
use silhouette_report::report::Report;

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
    /// Core numbers, publishing and a lookup, beside silhouette-db's algorithm and recorded figures.
    Cores,
    /// Core numbers with a party for each vertex of the graph.
    Parties,
    /// The time and memory that one node needs from sealing to queries.
    Seal,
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
    /// Failover over slow links beside release 0.2, and the effects of very large open rounds.
    Recovery,
    /// A list of 20 million keys that is replaced while readers ask.
    Series,
    /// Signed lists of up to 20 million keys, beside the same keys without `--keys`.
    HashedLists {
        /// Publish the latter with the last release, whose optimised programs must be in the folder of released ones.
        #[arg(long)]
        beside_release: bool,
    },
    /// Lookups at four mirrors beside one, and what a lookup costs a mirror. The first needs root.
    Mirrors,
    /// Rounds and lookups at fixed rates.
    Load(load::Rates),
}

#[tokio::main]
async fn main() -> Result<()> {
    let Options { report, graph, command, .. } = Options::parse();
    let report = &mut Report::open(report)?;
    match command {
        Command::All { etcd, failovers } => {
            publishing::measure(report, &etcd).await?;
            iteration::measure(report, &etcd).await?;
            growth::measure(report).await?;
            syncs::measure(report).await?;
            growth::measure_large_round(report).await?;
            cores::measure(report, graph.as_deref()).await?;
            if let Some(graph) = &graph {
                parties::measure(report, graph).await?;
            }
            lookups::measure_beside_record(report).await?;
            memory::measure(report).await?;
            lookups::measure(report).await?;
            publishing::measure_tls(report).await?;
            lookups::measure_tls(report).await?;
            recovery::measure(report).await?;
            series::measure(report).await?;
            hashed_lists::measure(report, Version::Current).await?;
            mirrors::measure(report).await?;
            failover::measure(report, &etcd, failovers).await
        }
        Command::Publish { etcd } => publishing::measure(report, &etcd).await,
        Command::Step { etcd } => iteration::measure(report, &etcd).await,
        Command::Cores => {
            cores::measure(report, graph.as_deref()).await?;
            lookups::measure_beside_record(report).await
        }
        Command::Parties => parties::measure(report, &graph.context("name a graph with --graph")?).await,
        Command::Seal => memory::measure(report).await,
        Command::Lookups => lookups::measure(report).await,
        Command::Tls => {
            publishing::measure_tls(report).await?;
            lookups::measure_tls(report).await
        }
        Command::Failover { etcd, trials } => failover::measure(report, &etcd, trials).await,
        Command::Recovery => recovery::measure(report).await,
        Command::Series => series::measure(report).await,
        Command::HashedLists { beside_release } => {
            hashed_lists::measure(report, if beside_release { Version::Released } else { Version::Current }).await
        }
        Command::Mirrors => mirrors::measure(report).await,
        Command::Growth => growth::measure(report).await,
        Command::Syncs => syncs::measure(report).await,
        Command::Large => growth::measure_large_round(report).await,
        Command::Load(rates) => load::measure(report, &rates).await,
    }
}
