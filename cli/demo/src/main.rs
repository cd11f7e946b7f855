//! The demonstration: rounds on three real nodes, described as they happen, every answer checked.
//!
//! | round | shows |
//! |---|---|
//! | `degrees` | ten workers, each with a partition of a graph, learn the mean degree of their vertices' neighbours |
//! | `crowd` | 100,000 pairs, while the leader is killed; lookups on every node |
//! | `few` | a round of three pairs, and a worker that publishes nothing |
//! | `blocklist/N` | a series: a signed list of domains that is replaced under its name, and a verified lookup of a URL |
//! | `cores` | workers that publish values with noise, so that they say little about any one edge |

mod blocklist;
mod cores;
mod crowd;
mod degrees;
mod few;
mod graph;
mod lookups;
mod narration;
mod steps;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Parser;
use silhouette_features as _;
use silhouette_graph::EdgeList;
use silhouette_harness::{cluster::Cluster, configuration::Configuration};
use silhouette_text::SizeLimit;
use tokio::signal::unix::{SignalKind, signal};

use self::{
    graph::Graph,
    narration::{Narration, Row},
};

/// Workers of the large rounds.
const WORKERS: u32 = 10;

/// Runs three silhouette-server processes on loopback and some rounds on them, and checks every answer.
///
/// Exits with 0 if every answer is correct.
#[derive(Debug, Clone, Parser)]
#[command(name = "silhouette-demo", version)]
struct Options {
    /// Edge list to use instead of a generated graph: from SNAP, OGB, Matrix Market, Python or a spreadsheet, compressed
    /// with gzip or not.
    #[arg(long, value_name = "FILE")]
    graph: Option<PathBuf>,
}

#[tokio::main]
async fn main() -> ExitCode {
    match run(&Options::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("silhouette-demo: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the demonstration, and fails if any answer is wrong.
async fn run(options: &Options) -> Result<()> {
    // Read the file first, so that a bad one is refused before any node starts.
    let second = match &options.graph {
        Some(path) => (graph_name(path), read(path)?),
        None => ("power-law".to_owned(), graph::power_law()),
    };
    let graphs = [("karate".to_owned(), graph::karate()), second];
    // Default settings, except that shutdown does not wait for load balancers.
    let configuration = Configuration::defaults().time("shutdown.drain_delay", Duration::ZERO);
    let mut cluster = Cluster::unstarted(3, configuration)?;
    let interrupted = tokio::select! {
        outcome = rounds(&mut cluster, &graphs) => outcome.map(|()| None),
        signal = interruption() => signal.map(Some),
    }?;
    // An error skips this: the nodes still end, but their logs are printed and their data is kept.
    cluster.passed();
    interrupted.map_or(Ok(()), |signal| bail!("interrupted by {signal}"))
}

/// Waits for a signal to end the demonstration early, and returns its name.
async fn interruption() -> Result<&'static str> {
    let (mut terminate, mut hang_up) = (signal(SignalKind::terminate())?, signal(SignalKind::hangup())?);
    tokio::select! {
        pressed = tokio::signal::ctrl_c() => pressed.map(|()| "Ctrl-C").context("cannot listen to Ctrl-C"),
        _ = terminate.recv() => Ok("SIGTERM"),
        _ = hang_up.recv() => Ok("SIGHUP"),
    }
}

async fn rounds(cluster: &mut Cluster, graphs: &[(String, Graph); 2]) -> Result<()> {
    let narration = Narration::begin();
    form(cluster, narration).await?;
    let mut rows: Vec<Row> = Vec::new();
    for (name, graph) in graphs {
        rows.extend(degrees::run(cluster, narration, name, graph).await?);
    }
    rows.extend(crowd::run(cluster, narration).await?);
    rows.extend(few::run(cluster, narration).await?);
    rows.extend(blocklist::run(cluster, narration).await?);
    let (name, graph) = &graphs[1];
    cores::run(cluster, narration, name, graph).await?;
    stop_nodes(cluster, narration).await?;

    Narration::show(&narration::table(&rows));
    let (lookups, wrong) =
        rows.iter().fold((0, 0), |(lookups, wrong), row| (lookups + row.tally.lookups, wrong + row.tally.wrong));
    ensure!(wrong == 0, "{wrong} of {lookups} answers are wrong");
    narration.say(&format!("all {lookups} answers are correct"));
    Ok(())
}

async fn form(cluster: &mut Cluster, narration: Narration) -> Result<()> {
    Narration::title("starting three nodes");
    for index in 0..cluster.nodes().len() {
        cluster.node_mut(index).start().await?;
        let node = cluster.node(index);
        let addresses = node.addresses();
        narration.say(&format!(
            "{} has started: clients {}, peers {}, probes {}, data {}",
            node.name(),
            addresses.client,
            addresses.peer,
            addresses.http,
            node.data().display()
        ));
    }
    cluster.form().await.context("cannot form a cluster")?;
    let leader = cluster.leader().await?;
    narration.say(&format!(
        "silhouettectl cluster create: three Raft voters, the leader is {}",
        cluster.node(leader).name()
    ));
    Ok(())
}

async fn stop_nodes(cluster: &mut Cluster, narration: Narration) -> Result<()> {
    Narration::title("stopping the nodes");
    for index in 0..cluster.nodes().len() {
        let status = cluster.node_mut(index).stop().await?;
        ensure!(status.success(), "{} ended with {status}", cluster.node(index).name());
    }
    narration.say("all nodes have stopped cleanly");
    Ok(())
}

fn read(path: &Path) -> Result<Graph> {
    let read = || anyhow::Ok(EdgeList::parse_with(&SizeLimit::half_of_memory().read_file(path)?, None)?);
    let (list, reading) = read().with_context(|| format!("cannot read a graph from {}", path.display()))?;
    for doubt in reading.doubts {
        Narration::show(&format!("warning: silhouette-graph would say about {}: {doubt}", path.display()));
    }
    Ok(Graph::new(list.vertices().iter().copied(), list.edges().iter().copied()))
}

/// The file's name, reduced to what a round's id allows.
fn graph_name(path: &Path) -> String {
    let stem = path.file_stem().map_or_default(|stem| stem.to_string_lossy().into_owned());
    let allowed = |character: char| character.is_ascii_alphanumeric() || "-_.".contains(character);
    let name: String = stem.chars().filter(|&character| allowed(character)).take(64).collect();
    if name.is_empty() { "graph".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_arguments_are_declared_consistently() {
        Options::command().debug_assert();
    }
}
