//! Workers publish blocks and totals through real nodes, and pay for a count of triangles before they begin it.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Agreement, Reason};
use silhouette_graph::{
    Ledger, Partition, Run,
    algorithms::{core_numbers, degrees},
    exact,
};
use silhouette_harness::{binaries::Version, cluster::Cluster, configuration::Configuration};
use silhouette_tests::system::parties::Parties;

const PARTS: [&str; 3] = ["p/a.txt", "p/b.txt", "p/c.txt"];

/// The ring in three uneven partitions, and the command of each worker.
async fn three_parties() -> Result<(Parties, impl Fn(&str) -> [String; 3])> {
    let parties = Parties::new(Version::Current).await?;
    let people =
        "bacbbabbbbab".chars().enumerate().map(|(vertex, worker)| format!("{vertex},{worker},t{}\n", vertex / 6));
    parties.write("people.csv", &format!("id,worker,team\n{}", people.collect::<String>()))?;
    parties.succeed(&["split ring.txt --vertices people.csv --to p --budget 1000000"]).await?;
    let commands = |arguments: &str| {
        ["a", "b", "c"]
            .map(|worker| format!("{arguments} p/{worker}.txt --run r --worker {worker} --workers 3 --format csv"))
    };
    Ok((parties, commands))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_algorithm_gives_all_workers_the_exact_result_without_noise() -> Result<()> {
    let (parties, commands) = three_parties().await?;
    for (arguments, expected, spent) in [
        ("degrees", "edges,24,0\n", "100000"),
        ("triangles", "triangles,12,", "200000"),
        ("clustering", "clustering coefficient,0.5,", "200000"),
        ("histogram", "vertices of degree 4 to 7,12,0\n", "300000"),
        ("groups --groups people.csv --by team", "edges between t0 and t1,6,0\n", "400000"),
        ("groups --groups people.csv --by worker", "edges within a,0,0\n", "500000"),
        ("katz --damping 0.125 --releases 4", ",2\ncentrality of", "600000"),
    ] {
        let [a, b, c] = commands(&format!("{arguments} --epsilon 100000 --packed --trust any-node"));
        let outcomes = parties.succeed(&[&a, &b, &c]).await?;
        ensure!(outcomes.iter().all(|outcome| outcome.stdout.contains(expected)), "{arguments}: {outcomes:?}");
        parties.have_spent(&PARTS, spent)?;
    }
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_with_other_layouts_or_groups_pay_nothing() -> Result<()> {
    let (parties, commands) = three_parties().await?;
    let [a, b, c] = commands("degrees --epsilon 1");
    parties.fail(&[&(a + " --packed"), &b, &c], "do not agree on the layout").await?;
    let [a, b, c] = commands("groups --epsilon 1 --groups people.csv --by team");
    parties.fail(&[&a.replace("team", "worker"), &b, &c], "edges of the groups").await?;
    parties.fail(&[&(a + " --output people.csv")], "it is the input").await?;
    parties.have_spent(&PARTS, "0")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_count_of_triangles_is_paid_in_full_before_anything_is_published() -> Result<()> {
    let (parties, commands) = three_parties().await?;
    let [a, b, c] = commands("triangles --epsilon 2 --trust any-node");
    parties.interrupt(&a, "r/agreement-1", 1).await?;
    parties.interrupt(&b, "r/agreement-1", 2).await?;
    parties.interrupt(&c, "r/agreement-1/confirmation", 1).await?;
    parties.interrupt(&b, "r/agreement-1/confirmation", 2).await?;
    parties.interrupt(&a, "r/degrees", 1).await?;
    parties.have_spent(&PARTS[..1], "2")?;

    let first = parties.succeed(&[&a, &b, &c]).await?;
    // Alone, a worker can only repeat what it has published. It remembers the agreement, which the cluster may have
    // lost.
    let client = parties.cluster.client()?;
    for round in ["r/agreement-1", "r/agreement-1/confirmation"] {
        client.delete_round(client.get_round(round).await?.uid).await?;
    }
    let again = parties.succeed(&[&a]).await?;
    ensure!(first.iter().all(|outcome| outcome.stdout == again[0].stdout), "{first:?} {again:?}");
    parties.have_spent(&PARTS, "2")?;
    parties.cluster.passed();
    Ok(())
}

/// Rings of 8 vertices, in which each reaches one, two or three steps far.
fn rings(vertices: u64) -> Result<Partition> {
    let near = |vertex: u64| {
        let step = move |step| vertex / 8 * 8 + (vertex + step) % 8;
        (vertex, (1..=1 + vertex / 8 % 3).flat_map(|by| [step(by), step(8 - by)]).collect())
    };
    Ok(Partition::new((0..vertices).collect::<Vec<_>>(), (0..vertices).map(near))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_party_queries_a_majority_in_rounds_that_are_planned_for_it() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let (graph, epsilon) = (rings(2_400)?, "1000000".parse()?);
    let part = |own: &dyn Fn(&u64) -> bool| {
        let lists = (0..).zip(graph.lists()).filter(|(vertex, _)| own(vertex));
        Partition::new(graph.all_vertices(), lists.map(|(vertex, list)| (vertex, list.to_vec())))
    };
    let is_small = |vertex: &u64| [20, 2_385].contains(vertex);
    let parts = [part(&is_small)?, part(&|vertex| !is_small(vertex))?, part(&|_| false)?];
    let (client, expected) = (cluster.client()?, exact::core_numbers(&graph));
    ensure!(client.agreement() == Agreement::AnyNode);
    for (name, is_packed) in [("packed", true), ("keys", false)] {
        let work = async |(number, part): (usize, &Partition)| {
            let mut run = Run::join(&client, name, format!("w{number}"), 3).simulation();
            run = if number == 0 { run.with_queries(7) } else { run };
            run = if is_packed { run.packed() } else { run };
            let cores = core_numbers(&run, part, &mut Ledger::in_memory(epsilon), epsilon, 1).await?;
            ensure!(part.vertices().iter().map(|&vertex| expected[vertex as usize]).eq(cores));
            Ok(())
        };
        try_join_all(parts.iter().enumerate().map(work)).await?;
        let spec = client.get_round(format!("{name}/degrees")).await?.spec;
        ensure!(spec.expected_lookups == Some(14) && (spec.max_pairs < Some(2_400)) == is_packed, "{spec:?}");
    }
    let mut queries = 0.0;
    for node in cluster.nodes() {
        queries +=
            node.metric_with("grpc_server_handled_total", &["grpc_method=\"Query\"", "grpc_code=\"OK\""]).await?;
    }
    ensure!(
        (8.0..14.0).contains(&queries),
        "in both runs, two vertices call two nodes, but there were {queries} calls"
    );
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_graph_is_refused_for_free_if_it_has_too_many_keys_and_accepted_in_blocks() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("rounds.max_pairs", 1_000)).await?;
    let (client, graph, epsilon) = (cluster.client()?, rings(8_000)?, "1000000".parse()?);
    let mut ledger = Ledger::in_memory(epsilon);
    let run = Run::join(&client, "keys", "w0", 1).simulation();
    let refused = degrees(&run, &graph, &mut ledger, epsilon).await;
    ensure!(refused.as_ref().is_err_and(|error| error.to_string().contains("at most 1000 pairs")), "{refused:?}");
    ensure!(ledger.entries().is_empty());
    let missing = client.get_round("keys/degrees").await;
    ensure!(missing.is_err_and(|error| error.known_reason() == Some(Reason::RoundNotFound)));

    let run = Run::join(&client, "blocks", "w0", 1).simulation().packed();
    ensure!(degrees(&run, &graph, &mut ledger, epsilon).await?.values() == graph.degrees());
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_that_no_worker_queries_are_plain() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, graph, epsilon) = (cluster.client()?, rings(600)?, "1000000".parse()?);
    let run = Run::join(&client, "r", "w0", 1).simulation().packed();
    let cores = core_numbers(&run, &graph, &mut Ledger::in_memory(epsilon), epsilon, 1).await?;
    ensure!(cores == exact::core_numbers(&graph));
    ensure!(client.get_round("r/degrees").await?.spec.plain);
    cluster.passed();
    Ok(())
}
