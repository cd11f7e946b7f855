//! Workers with parts of a graph compute through real nodes, which learn nothing about edges but what was published.

use std::{fmt::Write as _, fs, ops::Range, path::Path, process::Stdio};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_client::Mode;
use silhouette_graph::{Epsilon, Ledger, Partition, Run, algorithms::core_numbers, exact};
use silhouette_harness::{
    binaries::binary, certificates::Certificates, cluster::Cluster, configuration::Configuration, waiting::eventually,
};
use silhouette_tests::system::parties::{kill_at, run_all};
use tokio::process::Command;

const WORKERS: u32 = 4;

/// An epsilon so large that no noise is left.
fn noiseless_epsilon() -> Result<Epsilon> {
    Ok("1000000".parse()?)
}

/// About as large as the graph ego-Facebook of SNAP: 4,000 vertices and 81,978 edges. They sit in circles, each a ring
/// in which neighbours reach further than in the one before, and every other vertex has one distant neighbour.
fn circles() -> Result<Partition> {
    const VERTICES: u64 = 4_000;
    const CIRCLE: u64 = 200;
    let mut random = fastrand::Rng::with_seed(4039);
    let mut lists: Vec<_> = (0..VERTICES).map(|vertex| (vertex, Vec::new())).collect();
    for vertex in 0..VERTICES {
        let (circle, position) = (vertex / CIRCLE, vertex % CIRCLE);
        let near = (1..=2 * circle + 1).map(|step| circle * CIRCLE + (position + step) % CIRCLE);
        let anywhere = (vertex % 2 == 0).then(|| random.u64(..VERTICES));
        for other in near.chain(anywhere) {
            lists[vertex as usize].1.push(other);
            lists[other as usize].1.push(vertex);
        }
    }
    Ok(Partition::new((0..VERTICES).collect::<Vec<_>>(), lists)?)
}

/// The command of a worker with a token of its own.
fn worker(number: u32, folder: &Path, certificates: &Certificates, endpoints: &str) -> Result<Command> {
    let (part, name) = (folder.join(format!("{number}.txt")), format!("w{number}"));
    let mut command = Command::new(binary("silhouette-graph")?);
    command
        .args(["cores", "--run", "friends", "--worker", &name, "--workers", "4", "--epsilon", "0.5"])
        .arg(&part)
        .arg("--output")
        .arg(folder.join(format!("{number}.tsv")))
        .env("SILHOUETTECTL_ENDPOINTS", endpoints)
        .env("SILHOUETTECTL_CACERT", certificates.path("ca.crt"))
        .env("SILHOUETTECTL_TOKEN_FILE", certificates.path(&format!("{name}.token")))
        .stdin(Stdio::null());
    Ok(command)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_worker_publishes_the_same_noise_and_is_charged_once() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(3, Configuration::short_times()).await?;
    let folder = tempfile::tempdir()?;
    let friends = folder.path().join("friends.txt");
    let mut edges = String::new();
    (0..300)
        .try_for_each(|vertex| writeln!(edges, "{vertex} {}\n{vertex} {}", (vertex + 1) % 300, (vertex * 7) % 300))?;
    fs::write(&friends, edges)?;
    let (people, parts) = (folder.path().join("people.txt"), folder.path().join("parts"));
    fs::write(&people, (0..300).map(|vertex: u32| vertex.to_string() + "\n").collect::<String>())?;
    let split = Command::new(binary("silhouette-graph")?)
        .args(["split", "--workers", "4", "--to"])
        .args([&parts, &friends])
        .arg("--vertices")
        .arg(&people)
        .output()
        .await?;
    ensure!(split.status.success(), "{split:?}");
    for number in 0..WORKERS {
        let name = format!("w{number}");
        certificates.token(&cluster.control(), &name, &["--worker", &name]).await?;
    }

    // The first three workers are killed once they have confirmed the offer that the last one has left. So that one then
    // draws and charges its first release, and waits until it is killed too.
    let (client, endpoints) = (cluster.client()?, cluster.endpoints().join(","));
    let workers = |numbers: Range<u32>| -> Result<Vec<_>> {
        numbers.map(|number| worker(number, &parts, &certificates, &endpoints)).collect()
    };
    for (numbers, round) in [(3..4, "friends/agreement-1"), (0..3, "friends/agreement-1/confirmation")] {
        let published = eventually("they have published", async || {
            ensure!(client.get_round(round).await?.workers_published as usize == numbers.len(), "not yet");
            Ok(())
        });
        kill_at(workers(numbers.clone())?, published).await?;
    }
    let charged = eventually("the release is charged", async || {
        ensure!(fs::read_to_string(parts.join("3.ledger/spent.jsonl"))?.lines().count() == 2, "not yet");
        Ok(fs::read(parts.join("3.ledger/releases/0"))?)
    });
    let drawn = kill_at(workers(3..4)?, charged).await?;

    run_all(workers(0..WORKERS)?, |outcome| outcome.code == 0).await?;
    ensure!(fs::read(parts.join("3.ledger/releases/0"))? == drawn, "it drew again");
    let ledger = Ledger::open(parts.join("3.ledger"))?;
    assert_eq!((ledger.entries().len(), ledger.spent()), (2, "0.5".parse()?));
    let part = Partition::open(parts.join("3.txt"))?;
    let keys = part.vertices().iter().map(|vertex| format!("vertex-{vertex}"));
    let published = client.get_many("friends/degrees", keys).mode(Mode::Download).await?;
    let published: Vec<_> = published.into_values().into_iter().flatten().flatten().collect();
    ensure!(published == drawn, "it published something else");
    cluster.passed();
    Ok(())
}

/// What a node sees of a run by two workers: how many calls of each kind, and how many bytes it sent for reading.
///
/// Fails if a round was late, since workers then ask for it again, whatever their graph.
async fn observed(
    cluster: &Cluster,
    run: &str,
    graph: &Partition,
    queries: Option<u32>,
    is_packed: bool,
) -> Result<Vec<(String, f64)>> {
    const WRITES_AND_WAITS: [&str; 5] = ["StartRound", "PublishBatch", "PublishValues", "Exchange", "WatchRound"];
    const READS: [&str; 4] = ["GetShape", "GetHint", "Query", "DownloadEncoding"];
    /// The codes of `ROUND_NOT_READY` and `ROUND_NOT_HELD`.
    const LATE: [&str; 2] = [r#"grpc_code="FailedPrecondition""#, r#"grpc_code="Unavailable""#];
    let (before, epsilon) = (cluster.node(0).probe("/metrics").await?, noiseless_epsilon()?);
    let parts = graph.split(2);
    let mut workers = Vec::new();
    for (number, part) in parts.iter().enumerate() {
        let mut worker = Run::join(&cluster.client()?, run, format!("w{number}"), 2).simulation();
        if let Some(queries) = queries {
            worker = worker.with_queries(queries);
        }
        if is_packed {
            worker = worker.packed();
        }
        workers.push(async move { core_numbers(&worker, part, &mut Ledger::in_memory(epsilon), epsilon, 2).await });
    }
    try_join_all(workers).await?;
    let after = cluster.node(0).probe("/metrics").await?;
    let growth = |metric, labels: &[&str]| anyhow::Ok(after.metric(metric, labels)? - before.metric(metric, labels)?);
    let method = |call| format!(r#"grpc_method="{call}""#);

    for (call, code) in READS.into_iter().flat_map(|call| LATE.map(|code| (call, code))) {
        ensure!(growth("grpc_server_handled_total", &[&method(call), code])? == 0.0, "{call} came too early");
    }
    let mut counts = Vec::new();
    // The traffic of publications depends on how their chunks reached the disk, and that of waits on how long they took.
    let (started, sent) = ("grpc_server_started_total", "silhouette_grpc_sent_bytes_total");
    for (metric, calls) in [(started, &WRITES_AND_WAITS[..]), (started, &READS), (sent, &READS)] {
        for call in calls {
            counts.push((format!("{metric} {call}"), growth(metric, &[&method(call)])?));
        }
    }
    Ok(counts)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_additional_edge_changes_nothing_that_a_node_sees() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    // Vertex 0 has six neighbours or seven, which an unpadded lookup would show.
    let graph = |neighbours: u64| {
        let list =
            |vertex| if vertex == 0 { (1..=neighbours).collect() } else { vec![0; usize::from(vertex <= neighbours)] };
        Partition::new((0..12).collect::<Vec<_>>(), (0..12).map(|vertex| (vertex, list(vertex))))
    };
    for (name, queries, is_packed, reads) in [
        ("downloads", None, false, "Exchange"),
        ("queries", Some(6), false, "Query"),
        ("packed-downloads", None, true, "Exchange"),
        ("packed-queries", Some(6), true, "Query"),
    ] {
        let mut runs = 0;
        let (without, with) = eventually("timing does not affect a pair of runs", async || {
            runs += 1;
            let pair = format!("{name}-{runs}-");
            let without = observed(&cluster, &format!("{pair}6"), &graph(6)?, queries, is_packed).await?;
            let with = observed(&cluster, &format!("{pair}7"), &graph(7)?, queries, is_packed).await?;
            Ok((without, with))
        })
        .await?;
        assert_eq!(without, with);
        ensure!(with.iter().any(|(call, count)| call.ends_with(reads) && *count > 0.0), "{with:?}");
    }
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn four_workers_find_the_core_numbers_of_a_large_graph() -> Result<()> {
        /// The h-indices of this graph reach its core numbers after this many releases.
        const RELEASES: u32 = 7;
        let cluster = Cluster::of_three().await?;
        let (graph, epsilon) = (circles()?, noiseless_epsilon()?);
        let parts = graph.split(WORKERS as usize);
        let mut workers = Vec::new();
        for (number, part) in parts.iter().enumerate() {
            let run = Run::join(&cluster.client()?, "circles", format!("w{number}"), WORKERS).simulation();
            workers.push(
                async move { core_numbers(&run, part, &mut Ledger::in_memory(epsilon), epsilon, RELEASES).await },
            );
        }
        let found = try_join_all(workers).await?;
        let expected = exact::core_numbers(&graph);
        for (part, found) in parts.iter().zip(&found) {
            // Vertices are numbered from 0, so a vertex is its own index.
            ensure!(part.vertices().iter().zip(found).all(|(&vertex, core)| expected[vertex as usize] == *core));
        }
        cluster.passed();
        Ok(())
    }
}
