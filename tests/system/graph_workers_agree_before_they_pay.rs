//! Mistakes in a run of `silhouette-graph` publish nothing and cost nothing, and the error says what is wrong.

use std::{fs, process::Stdio, time::Duration};

use anyhow::{Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_graph::{
    AlgorithmError, EdgeList, Exchange as _, ExchangeError, Ledger, Partition, Run, Sensitivity, Undeclared,
    algorithms::degrees,
};
use silhouette_harness::{binaries::Version, configuration::Configuration, rounds::published, waiting::eventually};
use silhouette_tests::system::parties::{Parties, run, wait_for_line};
use tokio::time::sleep;

const PARTS: [&str; 2] = ["p/0.txt", "p/1.txt"];

/// The ring in two partitions, with a budget that allows runs without noise.
async fn two_parties() -> Result<Parties> {
    two_parties_with(Configuration::short_times()).await
}

async fn two_parties_with(configuration: Configuration) -> Result<Parties> {
    let parties = Parties::configured(Version::Current, configuration).await?;
    parties.succeed(&["split ring.txt --vertices people.txt --workers 2 --to p --budget 10000"]).await?;
    Ok(parties)
}

/// The command of a worker with its own partition, in the run `r` of two workers.
fn work(worker: usize, arguments: &str) -> String {
    format!("{arguments} p/{worker}.txt --run r --worker w{worker} --workers 2")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partys_own_edge_list_never_reaches_a_node() -> Result<()> {
    let parties = Parties::new(Version::Current).await?;
    parties.write("mine.txt", "17 4\n17 18\n17 22\n")?;
    parties.fail(&["ledger mine.txt --create 1"], "--vertices").await?;
    drop(Ledger::create(parties.path("mine.ledger"), "1".parse()?)?);
    parties.fail(&["degrees mine.txt --run r --worker a --workers 2 --epsilon 0.01"], "--vertices").await?;

    let (client, epsilon) = (parties.cluster.client()?, "1".parse()?);
    let run = Run::join(&client, "r", "a", 1);
    let own = Partition::whole(&EdgeList::read(&parties.path("mine.txt"))?);
    let mut ledger = Ledger::open(parties.path("mine.ledger"))?;
    let refused = degrees(&run, &own, &mut ledger, epsilon).await;
    ensure!(matches!(refused, Err(AlgorithmError::Exchange(ExchangeError::VerticesNotDeclared))), "{refused:?}");
    parties.have_spent(&["mine.txt"], "0")?;
    let refused = run.publish(&own, ledger.release("r", "own", own.degrees(), &Sensitivity::ONE, epsilon)?).await;
    ensure!(matches!(refused, Err(ExchangeError::VerticesNotDeclared)), "{refused:?}");

    let (declared, _) = own.among(own.vertex_set(), Undeclared::Refuse)?;
    let refused = degrees(&run, &declared, &mut Ledger::in_memory(epsilon), epsilon).await;
    ensure!(matches!(refused, Err(AlgorithmError::Exchange(ExchangeError::NoLedger))), "{refused:?}");
    ensure!(client.list_rounds().await?.is_empty());
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_without_declared_vertices_finish_their_run_and_begin_no_other() -> Result<()> {
    let parties = two_parties().await?;
    let work = |run: &str, worker: usize| {
        format!("triangles p/{worker}.txt --run {run} --worker w{worker} --workers 2 --epsilon 1 --trust any-node")
    };
    // The workers take turns, until only the first has paid.
    for (worker, round) in [(0, "old/agreement-1"), (1, "old/agreement-1/confirmation"), (0, "old/degrees")] {
        parties.interrupt(&work("old", worker), round, 1).await?;
    }
    // Earlier releases split a graph without --vertices, and marked its partitions in this way.
    for part in PARTS {
        parties.write(part, &parties.read(part)?.replace("# all vertices: ", "# all vertices: +"))?;
    }
    parties.succeed(&[&work("old", 0), &work("old", 1)]).await?;
    parties.fail(&[&work("new", 0), &work("new", 1)], "--vertices").await?;
    parties.have_spent(&PARTS, "1")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_that_differ_all_stop_and_a_corrected_run_keeps_its_name() -> Result<()> {
    let parties = two_parties().await?;
    let degrees = work(0, "degrees --epsilon 1000");
    parties.fail(&[&degrees, &work(1, "degrees --epsilon 4")], "do not agree on epsilon").await?;
    let others = [work(0, "densest --epsilon 1"), work(1, "cores --publish --epsilon 1")];
    parties.fail(&[&others[0], &others[1]], "do not agree on the algorithm").await?;
    parties.fail(&[&degrees.replace("--run r", "--run friends!")], "the name of a run has").await?;
    parties.have_spent(&PARTS, "0")?;

    let outcomes = parties.succeed(&[&degrees, &work(1, "degrees --epsilon 1000 --format csv")]).await?;
    ensure!(outcomes[1].stdout.contains("edges,24,0\n"), "{outcomes:?}");
    ensure!(outcomes.iter().all(|outcome| !outcome.stderr.contains("edges")), "{outcomes:?}");
    parties.have_spent(&PARTS, "1000")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_one_node_could_make_leak_needs_three_endpoints() -> Result<()> {
    let parties = two_parties().await?;
    for arguments in ["triangles", "clustering --trust majority", "cores --queries 2 --output out.csv"] {
        parties.fail(&[&work(0, &format!("{arguments} --epsilon 1"))], "--trust any-node").await?;
    }
    parties.have_spent(&PARTS, "0")?;
    ensure!(parties.cluster.client()?.list_rounds().await?.is_empty());
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_is_too_old_is_refused_before_anything_is_charged() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "cores --publish --epsilon 1"));
    // The first worker records its offer. Without the latest flag, it makes that offer as an old release would.
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    let attempts = parties.read("p/0.ledger/attempts.json")?.replace(r#""has_ceiling":true"#, r#""has_ceiling":false"#);
    parties.write("p/0.ledger/attempts.json", &attempts.replace(r#""number":1"#, r#""number":2"#))?;
    parties.interrupt(&first, "r/agreement-2", 1).await?;

    parties
        .fail(&[&second], "the worker w0 has joined with a release of Silhouette that is too old; update it")
        .await?;
    parties.have_spent(&PARTS, "0")?;
    let [first, second] = [first, second].map(|line| line.replace("--run r", "--run s"));
    parties.succeed(&[&first, &second]).await?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_worker_with_a_typo_does_not_spoil_the_run() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 1"));
    parties.interrupt(&first.replace("--workers 2", "--workers 3"), "r/agreement-1", 1).await?;
    parties.fail(&[&second], "do not agree on the number of workers: this one has 2").await?;
    parties.have_spent(&PARTS, "0")?;
    parties.interrupt(&first, "r/agreement-2", 1).await?;
    parties.succeed(&[&first, &second]).await?;
    parties.have_spent(&PARTS, "1")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_pays_for_the_offer_of_a_worker_that_has_left() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 4"));
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    parties.interrupt(&second, "r/agreement-1/confirmation", 1).await?;
    parties.have_spent(&PARTS, "0")?;
    parties.fail(&[&second, &work(0, "degrees --epsilon 0.1")], "do not agree on epsilon").await?;
    parties.have_spent(&PARTS, "0")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_pays_for_the_confirmation_of_a_worker_whose_deadline_has_passed() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "triangles --epsilon 1 --trust any-node"));
    for line in [&first, &second, &first, &second, &first] {
        parties.fail(&[&format!("{line} --deadline 1s")], "is still waiting for").await?;
        parties.have_spent(&PARTS, "0")?;
    }
    parties.succeed(&[&first, &second]).await?;
    parties.have_spent(&PARTS, "1")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_pays_for_the_confirmation_of_a_worker_that_got_ctrl_c() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "triangles --epsilon 1 --trust any-node"));
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    parties.cancel(&second, "r/agreement-1/confirmation", 1).await?;
    parties.fail(&[&format!("{first} --deadline 1s")], "is still waiting for").await?;
    parties.have_spent(&PARTS, "0")?;

    // If that party leaves for good, the other can keep the name of the run.
    parties.cancel(&second, "r/agreement-2/confirmation", 1).await?;
    parties.write("rest.txt", "0\n2\n4\n6\n8\n10\n")?;
    let part = "part ring.txt --vertices rest.txt --own 0,2,4,6,8,10 --to p/0.txt --replace --skip-undeclared";
    parties.succeed(&[part]).await?;
    parties.succeed(&[&first.replace("--workers 2", "--workers 1")]).await?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_took_anothers_name_can_correct_it() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 1"));
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    parties.fail(&[&second.replace("w1", "w0")], "needs a name of its own").await?;
    parties.succeed(&[&first, &second]).await?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_vertex_needs_one_owner_and_each_worker_a_budget() -> Result<()> {
    let parties = two_parties().await?;
    let alone =
        "cores p/0.txt --run alone --worker w0 --workers 1 --epsilon 1 --queries 4 --trust any-node --output out.csv";
    parties.fail(&[alone], "no worker has 6 of the vertices, such as 1;").await?;

    let cases = [
        // These vertices do not fit into an offer.
        ("--own 0,1,3,5,7,9,11 --vertices people.txt --budget 1", "the vertex 0 is in the partitions of both"),
        ("--own 1,3,5,7,9,11 --vertices more.txt --budget 1", "do not agree on the vertices"),
        ("--own 1,3,5,7,9,11 --vertices people.txt --budget 0.5", "budget"),
    ];
    parties.write("more.txt", &(parties.read("people.txt")? + "12\n"))?;
    for (case, (arguments, message)) in cases.into_iter().enumerate() {
        parties.succeed(&[&format!("part ring.txt --accept-doubts --to {case}/1.txt {arguments}")]).await?;
        let other = work(1, "degrees --epsilon 1").replace("p/1.txt", &format!("{case}/1.txt"));
        parties.fail(&[&work(0, "degrees --epsilon 1"), &other], message).await?;
        parties.have_spent(&["p/0.txt", &format!("{case}/1.txt")], "0")?;
    }
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_cannot_pay_tells_the_others_even_through_a_slow_node() -> Result<()> {
    const STALL: Duration = Duration::from_secs(5);
    let mut parties = two_parties().await?;
    let poor = parties.command(Version::Current, &work(1, "degrees --epsilon 20000"))?;
    let node = parties.cluster.node_mut(0).process()?;
    node.pause()?;
    let (outcome, ()) = tokio::try_join!(run(poor), async {
        sleep(STALL).await;
        node.resume()
    })?;
    ensure!(outcome.stderr.contains("budget"), "{outcome:?}");
    assert_eq!(parties.cluster.client()?.get_round("r/agreement-1").await?.workers_published, 1);
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_belongs_to_one_graph_and_may_have_several_algorithms() -> Result<()> {
    let parties = two_parties().await?;
    for (arguments, spent) in
        [("degrees --epsilon 1", "1"), ("triangles --epsilon 2 --trust any-node", "3"), ("degrees --epsilon 1", "3")]
    {
        parties.succeed(&[&work(0, arguments), &work(1, arguments)]).await?;
        parties.have_spent(&PARTS, spent)?;
    }
    let again = work(0, "degrees --epsilon 1");
    parties.fail(&[&work(0, "degrees --epsilon 2")], "with other arguments").await?;
    parties.fail(&[&again.replace("w0", "w7")], "another worker's name").await?;

    // Another graph, with the same vertices.
    parties.write("path.txt", "0 1\n1 2\n")?;
    parties.succeed(&["split path.txt --vertices people.txt --workers 2 --to q"]).await?;
    parties.fail(&[&again.replace("p/", "q/")], "choose a new name for the run").await?;
    parties.have_spent(&["q/0.txt"], "0")?;
    fs::copy(parties.path("q/0.txt"), parties.path("p/0.txt"))?;
    parties.fail(&[&again], "the part has changed").await?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadline_names_the_missing_workers() -> Result<()> {
    let parties = two_parties().await?;
    let named = |worker| work(worker, "degrees --epsilon 1").replace("--workers 2", "--workers w0,w1");
    parties.fail(&[&(named(0) + " --deadline 1s")], "is still waiting for w1;").await?;
    parties.have_spent(&PARTS, "0")?;
    parties.succeed(&[&named(0), &named(1)]).await?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_worker_names_the_late_one_in_its_log() -> Result<()> {
    let parties = two_parties().await?;
    let named = |worker| work(worker, "degrees --epsilon 1").replace("--workers 2", "--workers w0,w1");
    let mut command = parties.command(Version::Current, &named(0))?;
    let mut early = command.stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    wait_for_line(&mut early, "r/agreement-1 is still waiting for w1").await?;
    parties.succeed(&[&named(1)]).await?;
    ensure!(early.wait().await?.success());
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn parties_with_only_their_own_edges_get_core_numbers_by_name() -> Result<()> {
    let parties = Parties::new(Version::Current).await?;
    parties
        .write("people.csv", "name,worker\nAnn Lee,north\nbo@x.org,south\nCy,north\nDi,north\nEd,south\nFay,north\n")?;
    parties.write("north.csv", "from,to\nAnn Lee,bo@x.org\nAnn Lee,Cy\nCy,bo@x.org\nDi,Cy\n")?;
    parties.write("south.csv", "from,to\nbo@x.org,Ann Lee\nbo@x.org,Cy\n")?;
    let mut commands = Vec::new();
    for (party, queries) in [("north", " --queries 2 --trust any-node"), ("south", "")] {
        let part = format!("part {party}.csv --vertices people.csv --worker {party} --to {party}.txt --budget 1000");
        // Repeating it is harmless.
        parties.succeed(&[&part]).await?;
        parties.succeed(&[&part]).await?;
        let run = format!("--run r --worker {party} --workers north,south --epsilon 1000{queries}");
        commands.push(format!("cores {party}.txt {run} --output {party}-cores.csv"));
    }
    let outcomes = parties.succeed(&[&commands[0], &commands[1]]).await?;
    let is_told = |party: usize| outcomes[party].stderr.contains("north reads by queries, so the run has one release");
    ensure!(is_told(1) && !is_told(0), "{outcomes:?}");
    let north = parties.read("north-cores.csv")?;
    let capped: Vec<_> = north.lines().filter(|line| line.ends_with(",true")).collect();
    ensure!(
        north.starts_with("vertex,core_number,capped\nAnn Lee,") && north.ends_with("Di,1,false\nFay,0,false\n"),
        "{north}"
    );
    ensure!(matches!(capped[..], [line] if line.starts_with("Cy,")), "{north}");
    let south = parties.read("south-cores.csv")?;
    ensure!(south.starts_with("vertex,core_number\nEd,0\nbo@x.org,"), "{south}");
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_with_queries_has_one_release_and_scales_what_it_reads() -> Result<()> {
    let parties = two_parties().await?;
    let cores =
        |worker, more: &str| work(worker, &format!("cores --epsilon 1000 --packed --output {worker}.csv{more}"));
    let (querying, downloading) = (cores(0, " --queries 2 --trust any-node"), cores(1, ""));
    // A worker that starts again finds the plan that was agreed.
    for commands in [&[&*querying, &*downloading][..], &[&querying], &[&downloading]] {
        let outcomes = parties.succeed(commands).await?;
        ensure!(!outcomes.iter().any(|outcome| outcome.stderr.contains("reads at most")), "{outcomes:?}");
        ensure!(parties.read("0.csv")?.lines().filter(|line| line.ends_with(",4,true")).count() == 6);
        ensure!(Ledger::read(parties.path("p/1.ledger"))?.1.len() == 1);
        parties.have_spent(&PARTS, "1000")?;
    }
    parties.fail(&[&cores(1, " --releases 2")], "with other arguments").await?;

    // If a worker asks for two releases, the run has two.
    let [querying, downloading] = [querying, cores(1, " --releases 2")].map(|line| line.replace("--run r", "--run s"));
    let outcomes = parties.succeed(&[&querying, &downloading]).await?;
    ensure!(outcomes[1].stderr.contains("w0 reads at most 2 neighbours"), "{outcomes:?}");
    ensure!(Ledger::read(parties.path("p/0.ledger"))?.1.len() == 3);
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_run_ends_and_is_not_taken_for_one_without_an_agreement() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 1"));
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    parties.interrupt(&second, "r/agreement-1/confirmation", 1).await?;
    parties.interrupt(&first, "r/degrees", 1).await?;
    let client = parties.cluster.client()?;
    ensure!(client.get_round("r/degrees").await?.spec.deadline.is_some());
    for round in ["r/agreement-1", "r/agreement-1/confirmation"] {
        client.delete_round(client.get_round(round).await?.uid).await?;
    }
    parties.succeed(&["split ring.txt --vertices people.txt --workers 2 --to q"]).await?;
    let outcome = parties.run_version(Version::Current, &second.replace("p/", "q/")).await?;
    ensure!(
        outcome.stderr.contains("choose a new name") && !outcome.stderr.contains("without an agreement"),
        "{outcome:?}"
    );
    parties.have_spent(&["q/1.txt"], "0")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_run_continues_after_the_default_retention() -> Result<()> {
    let parties = two_parties_with(Configuration::short_times().number("rounds.default_retention_ms", 3_000)).await?;
    let client = parties.cluster.client()?;
    let let_retention_pass = async |marker: &str| {
        published(&parties.cluster, marker, &RoundSpec::for_workers(1), 1).await?;
        eventually("a later round has expired", async || {
            ensure!(client.list_rounds().await?.iter().all(|round| round.id != marker), "not yet");
            Ok(())
        })
        .await
    };
    let [first, second] = [0, 1].map(|worker| work(worker, "cores --publish --epsilon 1"));
    parties.interrupt(&first, "r/agreement-1", 1).await?;
    parties.interrupt(&second, "r/agreement-1/confirmation", 1).await?;
    parties.interrupt(&first, "r/degrees", 1).await?;
    // The second worker has only confirmed, so it needs the agreement. Later, both need the degrees.
    let_retention_pass("monday").await?;
    parties.interrupt(&second, "r/h-indices-1", 1).await?;
    let_retention_pass("tuesday").await?;
    parties.succeed(&[&first, &second]).await?;
    parties.have_spent(&PARTS, "1")?;
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_whose_rounds_are_gone_says_so() -> Result<()> {
    let parties = two_parties().await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 1"));
    parties.succeed(&[&first, &second]).await?;
    let client = parties.cluster.client()?;
    for round in ["r/degrees", "r/agreement-1"] {
        client.delete_round(client.get_round(round).await?.uid).await?;
        parties.fail(&[&first], "r/degrees has expired or was deleted").await?;
    }
    parties.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_whose_names_are_free_again_is_repeated_at_no_cost() -> Result<()> {
    let parties = two_parties_with(Configuration::short_times().number("rounds.tombstone_ms", 1)).await?;
    let [first, second] = [0, 1].map(|worker| work(worker, "degrees --epsilon 1"));
    let before = parties.succeed(&[&first, &second]).await?;
    let client = parties.cluster.client()?;
    for round in client.list_rounds().await? {
        client.delete_round(round.uid).await?;
    }
    eventually("the names are free", async || {
        // Only a new entry of the log frees them.
        client.start_round(format!("other-{}", fastrand::u64(..)), &RoundSpec::for_workers(1)).await?;
        ensure!(parties.cluster.node(0).metric_with("silhouette_rounds_retired", &[]).await? == 0.0, "not yet");
        Ok(())
    })
    .await?;
    let after = parties.succeed(&[&first, &second]).await?;
    assert_eq!(before[0].stdout, after[0].stdout);
    parties.have_spent(&PARTS, "1")?;
    parties.cluster.passed();
    Ok(())
}
