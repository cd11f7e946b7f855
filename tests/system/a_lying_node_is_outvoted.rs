//! Beside a node that forges descriptions, hints, encodings or single shards, a client that asks a majority reads the
//! right values, and its requests do not show which keys it reads.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Agreement, Client, ClientBuilder, Error, Mode, RoundSpec, RoundUid, RunSpec};
use silhouette_harness::{binaries::Version, cluster::Cluster, control::Control};
use silhouette_tests::system::{
    forgery::{Forgery, Proxies},
    parties::Parties,
};

/// Enough for several shards.
const CAPACITY: u64 = 1 << 14;
/// Published vertices: so many that some are in the first shard and some are not.
const VERTICES: u64 = 120;
const LOOKUPS: u32 = 6;
/// So long that a busy machine causes no retry, which would be counted as a request.
const LONG_TIMEOUT: Duration = Duration::from_mins(2);
const TRANSFER_FORGERIES: [Forgery; 3] = [Forgery::Transfer, Forgery::HalfTransfer, Forgery::Length];

/// Three nodes with the round `true`, in which each vertex has its number, and the round `false` with other values.
struct Rounds {
    cluster: Cluster,
    uid: RoundUid,
    other: RoundUid,
}

impl Rounds {
    async fn publish() -> Result<Self> {
        let cluster = Cluster::of_three().await?;
        let client = cluster.client()?;
        let publish = async |id: &str, offset: u64| {
            let uid = client.start_round(id, &RoundSpec::for_workers(1).max_pairs(CAPACITY).values_of(8)).await?.uid;
            client
                .publish(uid, "w0", (0..VERTICES).map(|vertex| (key(vertex), (vertex + offset).to_le_bytes())))
                .await?;
            anyhow::Ok(client.wait(uid).await?.uid)
        };
        let (uid, other) = tokio::try_join!(publish("true", 0), publish("false", 1_000))?;
        cluster.settled().await?;
        Ok(Self { cluster, uid, other })
    }

    async fn proxies(&self, forgery: Forgery) -> Result<Proxies> {
        Proxies::start(&self.cluster.endpoints(), forgery).await
    }

    /// Looks up vertices, and returns those whose values are wrong.
    async fn misread(&self, client: ClientBuilder, vertices: &[u64], mode: Mode) -> Result<Vec<u64>, Error> {
        let lookups = client.build()?.get_many(self.uid, vertices.iter().copied().map(key)).mode(mode);
        let values = lookups.exactly(LOOKUPS.max(vertices.len() as u32)).await?.into_values();
        let expected = |vertex: u64| (vertex < VERTICES).then(|| vertex.to_le_bytes().to_vec());
        let wrong = vertices.iter().copied().zip(values).filter(|(vertex, value)| *value != expected(*vertex));
        Ok(wrong.map(|(vertex, _)| vertex).collect())
    }
}

fn key(vertex: u64) -> String {
    format!("vertex-{vertex}")
}

fn client_of(endpoints: &[String], agreement: Agreement) -> ClientBuilder {
    let client = Client::builder().endpoints(endpoints).discover_members(false).agreement(agreement);
    client.connect_timeout(LONG_TIMEOUT).attempt_timeout(LONG_TIMEOUT).timeout(LONG_TIMEOUT)
}

/// All that nodes can count of a lookup, whichever node had the first turn.
#[derive(Debug, PartialEq, Eq)]
struct Requests {
    transfers: usize,
    /// Of each node, in ascending order.
    queries: Vec<usize>,
    different_queries: usize,
    different_lengths: usize,
}

impl Requests {
    fn at(proxies: &Proxies) -> Self {
        let received = proxies.received();
        let mut queries: Vec<_> = received.iter().map(|node| node.queries.len()).collect();
        queries.sort_unstable();
        let different: BTreeSet<_> =
            received.iter().flat_map(|node| node.queries.iter().map(|query| &query[..])).collect();
        Self {
            transfers: received.iter().map(|node| node.transfers.len()).sum(),
            queries,
            different_queries: different.len(),
            different_lengths: different.iter().map(|query| query.len()).collect::<BTreeSet<_>>().len(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_right_and_requests_are_the_same_for_all_keys() -> Result<()> {
    let rounds = Rounds::publish().await?;
    let all: Vec<_> = (0..VERTICES).collect();

    // A client that believes the liar shows that the forgeries work, and which keys are in the forged shard.
    let believing = async |forgery, vertices| {
        let proxies = rounds.proxies(forgery).await?;
        anyhow::Ok(rounds.misread(client_of(&proxies.endpoints()[..1], Agreement::AnyNode), vertices, Mode::Pir).await?)
    };
    ensure!(believing(Forgery::Description(rounds.other), &all[..3]).await? == all[..3]);
    let forged = believing(Forgery::Shard, &all).await?;
    let intact: Vec<_> = all.iter().copied().filter(|vertex| !forged.contains(vertex)).collect();
    let (forged, intact) = (forged.get(..3).context("no shard was forged")?, intact.get(..3).context("all were")?);

    // The call with all six queries goes to two nodes, and to the third if one of the two forges its answers.
    for (forgery, transfers, queries) in [
        (Forgery::Description(rounds.other), 1, [0, 6, 6]),
        (Forgery::Transfer, 2, [0, 6, 6]),
        (Forgery::Refusal, 2, [0, 6, 6]),
        (Forgery::Shard, 1, [6, 6, 6]),
    ] {
        let expected = Requests { transfers, queries: queries.into(), different_queries: 6, different_lengths: 1 };
        for vertices in [forged, intact, &[VERTICES, VERTICES + 1], &[]] {
            let proxies = rounds.proxies(forgery).await?;
            let client = client_of(proxies.endpoints(), Agreement::Majority);
            let wrong = rounds.misread(client, vertices, Mode::Pir).await.with_context(|| format!("{forgery:?}"))?;
            ensure!(wrong.is_empty(), "{forgery:?} changed the values of {wrong:?}");
            ensure!(proxies.liar().is_some(), "{forgery:?} was not tried");
            let requests = Requests::at(&proxies);
            ensure!(requests == expected, "{forgery:?}, vertices {vertices:?}: {requests:?}");
        }
    }
    rounds.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_note_of_a_step_is_outvoted() -> Result<()> {
    let (cluster, spec) = (Cluster::of_three().await?, RunSpec::new(RoundSpec::for_named_workers(["w0"])));
    for (agreement, expected) in [(Agreement::AnyNode, "a false note"), (Agreement::Majority, "a sound note")] {
        let proxies = Proxies::start(&cluster.endpoints(), Forgery::Note("a sound note", "a false note")).await?;
        let client = client_of(proxies.endpoints(), agreement).build()?;
        let run = client.join_run(&format!("{agreement:?}"), "w0", &spec).await?;
        let step = run.publish(1, [("key", "value")]).note("a sound note").await?.step;
        ensure!(proxies.liar().is_some(), "nobody has lied to a client of {agreement:?}");
        ensure!(step.publications[0].note.as_deref() == Some(expected.as_bytes()), "{agreement:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_hint_or_encoding_is_fetched_from_another_node() -> Result<()> {
    let rounds = Rounds::publish().await?;
    for mode in [Mode::Pir, Mode::Download] {
        let any_node = TRANSFER_FORGERIES.map(|forgery| (Agreement::AnyNode, forgery));
        let majority = [Forgery::HalfTransfer, Forgery::Refusal, Forgery::Description(rounds.other)];
        for (agreement, forgery) in any_node.into_iter().chain(majority.map(|forgery| (Agreement::Majority, forgery))) {
            let case = format!("{forgery:?} with {agreement:?} and {mode:?}");
            let proxies = rounds.proxies(forgery).await?;
            let wrong = rounds.misread(client_of(proxies.endpoints(), agreement), &[17, VERTICES], mode).await;
            ensure!(wrong.context(case.clone())?.is_empty(), "{case}: a value is wrong");
            let liar = proxies.liar().with_context(|| format!("{case} was not tried"))?;
            ensure!(proxies.received()[liar].transfers.len() <= 1, "{case}: the liar was asked again");
        }
        // Without another node, the call ends at once and says what is wrong.
        let proxies = rounds.proxies(Forgery::Transfer).await?;
        let alone = rounds.misread(client_of(&proxies.endpoints()[..1], Agreement::AnyNode), &[17], mode).await;
        ensure!(matches!(&alone, Err(Error::Inconsistent { problem, .. }) if problem.contains("digest")), "{alone:?}");
        ensure!(proxies.received()[0].transfers == [0]);
    }
    rounds.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_needs_two_honest_nodes_of_three() -> Result<()> {
    let mut rounds = Rounds::publish().await?;
    rounds.cluster.node_mut(2).kill()?;
    let endpoints = rounds.cluster.endpoints();
    ensure!(rounds.misread(client_of(&endpoints, Agreement::Majority), &[17], Mode::Pir).await?.is_empty());

    let proxies = Proxies::start(&endpoints[..1], Forgery::Shard).await?;
    let with_liar = [proxies.endpoints(), &endpoints[1..]].concat();
    let impatient = client_of(&with_liar, Agreement::Majority).timeout(Duration::from_secs(1));
    let undecided = rounds.misread(impatient, &[17], Mode::Pir).await;
    ensure!(undecided.as_ref().is_err_and(Error::is_retryable), "{undecided:?}");

    rounds.cluster.node_mut(1).kill()?;
    ensure!(rounds.misread(client_of(&endpoints, Agreement::AnyNode), &[17], Mode::Pir).await?.is_empty());
    rounds.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_asks_a_majority_on_request() -> Result<()> {
    let rounds = Rounds::publish().await?;
    // Returns the value, and how many nodes got each query.
    let get = async |endpoints: usize, flags: &str| {
        let proxies = rounds.proxies(Forgery::Description(rounds.other)).await?;
        let line = format!("round get true vertex-17 --value-type u64 --mode pir --no-discovery --output json {flags}");
        let control = Control::new(proxies.endpoints()[..endpoints].to_vec());
        let outcome = control.run(&line.split_whitespace().collect::<Vec<_>>()).await?;
        ensure!(outcome.stderr.is_empty(), "{outcome:?}");
        let copies = Requests::at(&proxies).queries.iter().sum::<usize>() / LOOKUPS as usize;
        Ok((outcome.document()?[0]["value"].as_u64(), copies))
    };
    let (majority, default) = (get(3, "--trust majority").await?, get(1, "").await?);
    ensure!(matches!((majority, default), ((Some(17), 2..), (Some(1_017), _))), "{majority:?}, {default:?}");

    let one_endpoint = Control::new(rounds.cluster.endpoints()[..1].to_vec());
    let warned =
        one_endpoint.run(&["round", "get", "true", "vertex-17", "--trust", "majority", "--mode", "pir"]).await?;
    ensure!(warned.code == 0 && warned.stderr.contains("one node says who votes"), "{warned:?}");
    rounds.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_graph_run_by_queries_finds_the_core_numbers() -> Result<()> {
    let parties = Parties::new(Version::Current).await?;
    let proxies = Proxies::start(&vec![parties.cluster.endpoints().remove(0); 3], Forgery::Shard).await?;
    parties.succeed(&["split ring.txt --vertices people.txt --workers 1 --to p --budget 10000"]).await?;
    // An epsilon so large that no noise is left.
    let work = "cores p/0.txt --run r --worker w0 --workers 1 --epsilon 10000 --queries 4 --output cores.csv";
    let connection = format!("--endpoints {} --no-discovery --trust majority", proxies.endpoints().join(","));
    parties.succeed(&[&format!("{work} {connection}")]).await?;
    ensure!(proxies.liar().is_some(), "no answer was forged");
    let cores = parties.read("cores.csv")?;
    let cores: Vec<_> = cores.lines().skip(1).map(|line| line.split(',').nth(1)).collect();
    ensure!(cores == [Some("4"); 12], "{cores:?}");
    parties.cluster.passed();
    Ok(())
}

/// Otherwise one node could show workers different owners, or different degrees and so a different order.
#[tokio::test(flavor = "multi_thread")]
async fn a_graph_worker_notices_that_a_node_has_led_it_to_another_round() -> Result<()> {
    let parties = Parties::new(Version::Current).await?;
    parties.succeed(&["split ring.txt --vertices people.txt --workers 1 --to p --budget 100"]).await?;
    let node = parties.cluster.endpoints().remove(0);
    for (run, trust, asked, other) in [
        ("a", "any-node", "a/degrees", "A/degrees"),
        ("b", "majority", "b/degrees", "B/degrees"),
        ("c", "any-node", "c/agreement-1", "C/agreement-1"),
        ("d", "majority", "d/agreement-1", "D/agreement-1"),
    ] {
        let proxies = Proxies::start(&vec![node.clone(); 3], Forgery::OtherRound(asked, other)).await?;
        let connection = format!("--endpoints {} --no-discovery --trust {trust}", proxies.endpoints().join(","));
        let work = format!("triangles p/0.txt --run {run} --worker w0 --workers 1 --epsilon 1 {connection}");
        if trust == "majority" {
            parties.fail(&[&work], asked).await?;
        } else {
            parties.succeed(&[&work]).await.context("a worker that believes any node shows that the forgery works")?;
        }
        let forged = parties.cluster.client()?.get_round(other).await?;
        ensure!(forged.workers_published == 1, "{forged:?}");
    }
    parties.cluster.passed();
    Ok(())
}
