//! Plans of lookups, and lookups at nodes that count requests, forge responses, or delay them.

mod busy_servers;
mod connections;
mod node;
mod privacy;
mod probes;
mod scenario;
mod silent_servers;
mod slow_links;
mod transfers;

use std::{sync::mpsc, time::Duration};

use node::{HeldRound, Node, Received};
use silhouette_proto::v1;
use tokio::{
    runtime::Builder,
    sync::watch,
    task::spawn_blocking,
    time::{Instant, timeout},
};

use super::{
    shape::tests::{uid, wire},
    *,
};
use crate::{Agreement, Client, ClientBuilder, Error, simulation::Simulation};

/// Far longer than anything here takes.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// A client that knows only these nodes.
fn client_of<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> ClientBuilder {
    Client::builder().endpoints(nodes.into_iter().map(|node| node.address.as_str())).discover_members(false)
}

fn vertices(count: u64) -> Vec<String> {
    (0..count).map(|vertex| format!("vertex-{vertex}")).collect()
}

#[tokio::test(start_paused = true)]
async fn a_fixed_number_of_lookups_is_made_whatever_the_keys() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let client = client_of([&node]).build().expect("a client");
    for (times, count) in (1..).zip([0, 1, 6, 7]) {
        let answers = client.get_many(uid(1), vertices(count)).exactly(7).await.expect("answers");
        let expected: Vec<_> = (0..count).map(|vertex| Some(vertex.to_le_bytes().to_vec())).collect();
        assert_eq!(answers.values(), expected);
        assert_eq!(node.received().queries, times * 7, "{count} keys");
    }
}

#[tokio::test(start_paused = true)]
async fn the_number_of_queries_follows_from_the_padded_number_of_keys() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let client = client_of([&node]).build().expect("a client");
    for (keys, lookups) in [(1, 6), (6, 6), (7, 12), (12, 12), (13, 18)] {
        for mode in [Mode::Auto, Mode::Pir] {
            let before = node.received().queries;
            client.get_many(uid(1), vertices(keys)).mode(mode).await.expect("answers");
            assert_eq!(node.received().queries - before, lookups, "{keys} keys");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn get_sends_one_query_unless_the_round_has_padding_of_its_own() {
    let simulation = Simulation::start();
    for (expected_lookups, queries) in [(6, 1), (9, 9)] {
        let mut round = HeldRound::new(1);
        round.shape.expected_lookups = expected_lookups;
        let node = Node::start(&simulation, round);
        let value = client_of([&node]).build().expect("a client").get(uid(1), "vertex-5").await.expect("an answer");
        assert_eq!((value, node.received().queries), (Some(5_u64.to_le_bytes().to_vec()), queries));
    }
}

/// A round that may be downloaded, and the fewest queries for which it is.
fn open_round() -> (HeldRound, u32) {
    let mut round = HeldRound::with_pairs(1, 50_000);
    round.shape.downloads = v1::Downloads::Allowed.into();
    let shape = Shape::from_wire(&round.shape).expect("a description");
    let queries =
        (1..100_000).find(|&queries| plan(&shape, None, 0, queries.into(), Mode::Auto) == Retrieval::Download);
    (round, queries.expect("a download is cheaper"))
}

async fn method_of(client: ClientBuilder, keys: u64, lookups: u32) -> Method {
    client.build().expect("a client").get_many(uid(1), vertices(keys)).exactly(lookups).await.expect("answers").method()
}

#[tokio::test(start_paused = true)]
async fn the_method_follows_from_the_fixed_number_of_lookups_and_their_copies_for_a_majority() {
    let (simulation, enough) = (Simulation::start(), open_round().1);
    let nodes = [(); 3].map(|()| Node::start(&simulation, open_round().0));
    assert!(enough > 4, "{enough}");
    for keys in [0, 1] {
        assert_eq!(method_of(client_of(&nodes), keys, enough - 1).await, Method::Queries);
        assert_eq!(method_of(client_of(&nodes), keys, enough).await, Method::Download);
    }
    let careful = || client_of(&nodes).agreement(Agreement::Majority);
    assert_eq!(method_of(careful(), 1, enough.div_ceil(2) - 1).await, Method::Queries);
    assert_eq!(method_of(careful(), 1, enough.div_ceil(2)).await, Method::Download);
    assert_eq!(method_of(client_of(&nodes).cache_bytes(1_000), 1, enough).await, Method::Queries);
}

/// A client that has found its link to be fast.
fn on_fast_link(client: ClientBuilder) -> Client {
    let client = client.build().expect("a client");
    client.network.pace.note_window(4 << 20, Instant::now());
    client
}

#[tokio::test(start_paused = true)]
async fn queries_share_calls() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let client = on_fast_link(client_of([&node]));
    // The first lookups also fetch the description and the hint.
    for (lookups, calls) in [(7, 3), (7, 1), (100, 2)] {
        let before = node.received().requests;
        let answers = client.get_many(uid(1), ["vertex-5"]).exactly(lookups).await.expect("answers");
        assert_eq!(answers.values(), [Some(5_u64.to_le_bytes().to_vec())]);
        assert_eq!(node.received().requests - before, calls, "{lookups}");
    }
}

/// Copies of a process that are restored from one snapshot would share any secret that it has kept for a later query.
#[tokio::test(start_paused = true)]
async fn a_client_keeps_nothing_of_a_round_but_its_description_and_hint() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let bytes_kept_after = async |calls| {
        let client = client_of([&node]).build().expect("a client");
        for _ in 0..calls {
            client.get_many(uid(1), ["vertex-5"]).mode(Mode::Pir).await.expect("answers");
        }
        -allocation_counter::measure(|| client.cache.forget(uid(1))).bytes_current
    };
    let after_one = bytes_kept_after(1).await;
    assert!(after_one > 0);
    assert_eq!(bytes_kept_after(3).await, after_one);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_requested_for_no_keys_or_for_more_than_the_fixed_number() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let client = client_of([&node]).build().expect("a client");
    let refused = client.get_many(uid(1), vertices(8)).exactly(7).await;
    assert!(matches!(refused, Err(Error::InvalidArgument(_))), "{refused:?}");
    assert!(client.get_many(uid(1), vertices(0)).await.expect("no answers").values().is_empty());
    assert_eq!(node.received(), Received::default());
    // A worker that always downloads does so without keys, too.
    let answers = client.get_many(uid(1), vertices(0)).mode(Mode::Download).await.expect("no answers");
    assert!(answers.traffic().bytes_received > 0);
}

/// Decrypting needs the only blocking thread. The test occupies it, so decrypting early would stall the lookup.
#[test]
fn answers_are_decrypted_only_after_the_last_one_has_arrived() {
    let runtime = Builder::new_current_thread().enable_all().max_blocking_threads(1).build().expect("a runtime");
    runtime.block_on(async {
        let node = Node::start(&Simulation::start(), HeldRound::new(1));
        node.hold(Some("Query"));
        let client = client_of([&node]).queries_in_flight(6).build().expect("a client");
        let (report, mut progress) = watch::channel(None);
        let lookups = client.get_many(uid(1), ["vertex-17", "absent"]).on_progress(move |progress| {
            report.send_replace(Some(progress));
        });
        let lookups = tokio::spawn(lookups.into_future());
        timeout(TIME_LIMIT, node.has_received(6)).await.expect("no query waits for an answer");

        let (free, busy) = mpsc::channel::<()>();
        spawn_blocking(move || busy.recv().is_err());
        node.hold(None);
        let all_arrived =
            progress.wait_for(|progress| progress.is_some_and(|progress| progress.done == progress.total));
        assert!(timeout(TIME_LIMIT, all_arrived).await.expect("no answer waits for another to be opened").is_ok());
        drop(free);
        let answers = lookups.await.expect("no panic").expect("answers");
        assert_eq!(answers.values(), [Some(17_u64.to_le_bytes().to_vec()), None]);
    });
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lists_itself_as_the_only_voter_is_not_a_majority_of_three_endpoints() {
    let mut forged = HeldRound::new(1);
    forged.shape.expected_lookups = 1;
    let simulation = Simulation::start();
    let nodes = [HeldRound::new(1), HeldRound::new(1), forged].map(|round| Node::start(&simulation, round));
    let client = client_of(&nodes).agreement(Agreement::Majority).build().expect("a client");
    // Each time another node is the first to be asked.
    for _ in 0..nodes.len() {
        assert_eq!(client.shape("r1").await.expect("two of three agree").expected_lookups(), 6);
    }
}

#[tokio::test(start_paused = true)]
async fn a_majority_does_not_rely_on_what_one_node_told_a_clone() {
    let mut forged = HeldRound::new(1);
    forged.shape.expected_lookups = 1;
    let simulation = Simulation::start();
    let nodes = [HeldRound::new(1), HeldRound::new(1), forged].map(|round| Node::start(&simulation, round));
    let client = client_of(&nodes).build().expect("a client");
    // Nodes take turns, and the last description stays in the cache.
    while client.shape("r1").await.expect("a description").expected_lookups() != 1 {}
    let careful = client.with_default_agreement(Agreement::Majority);
    assert_eq!(careful.shape(uid(1)).await.expect("two of three agree").expected_lookups(), 6);
}

#[tokio::test(start_paused = true)]
async fn a_query_goes_to_no_more_nodes_than_a_majority_needs() {
    let simulation = Simulation::start();
    let nodes = [(); 5].map(|()| Node::start(&simulation, HeldRound::new(1)));
    let client = on_fast_link(client_of(&nodes).agreement(Agreement::Majority));
    // Five full calls, for which the nodes take turns.
    let traffic = client.get_many(uid(1), vertices(2)).exactly(5 * 64).await.expect("answers").traffic();
    assert_eq!(nodes.iter().map(|node| node.received().queries).collect::<Vec<_>>(), [3 * 64; 5]);
    let query_bytes = client.shape(uid(1)).await.expect("a description").query_bytes();
    assert_eq!((traffic.queries, traffic.bytes_sent), (5 * 64, 15 * 64 * query_bytes));
}

#[tokio::test(start_paused = true)]
async fn with_fewer_endpoints_the_listed_voters_decide() {
    let node = Node::start(&Simulation::start(), HeldRound::new(1));
    let client = client_of([&node]).agreement(Agreement::Majority).build().expect("a client");
    assert_eq!(client.shape("r1").await.expect("the node is its own majority").uid(), uid(1));
    assert_eq!(client.get(uid(1), "vertex-17").await.expect("an answer"), Some(17_u64.to_le_bytes().to_vec()));
}

#[tokio::test(start_paused = true)]
async fn a_description_must_have_the_expected_lookups_that_the_round_was_started_with() {
    let simulation = Simulation::start();
    for (started_with, claimed, accepted) in
        [(Some(6), 6, true), (Some(9), 6, false), (None, 6, true), (None, 1, false)]
    {
        let mut round = HeldRound::new(1);
        round.shape.expected_lookups = claimed;
        let node = Node::start(&simulation, round);
        let client = client_of([&node]).build().expect("a client");
        client.cache.note_started(uid(1), started_with);
        let described = client.shape(uid(1)).await;
        assert_eq!(described.is_ok(), accepted, "started with {started_with:?}: {described:?}");
    }
}

#[test]
fn debug_output_omits_the_values() {
    let answers = Answers {
        values: vec![Some(b"a secret value".to_vec())],
        value_type: None,
        row_type: None,
        method: Method::Queries,
        traffic: Traffic::default(),
    };
    let shown = format!("{answers:?}");
    assert!(!shown.contains("secret") && !shown.contains("97"), "{shown}");
}

fn shape(pairs: u64, downloads: v1::Downloads) -> Shape {
    let wire = v1::Shape { downloads: downloads.into(), ..wire(1, pairs) };
    Shape::from_wire(&wire).expect("a description")
}

#[test]
fn the_cheaper_method_is_chosen_unless_one_is_requested_or_forbidden() {
    let (small, large) = (shape(100, v1::Downloads::Allowed), shape(1 << 18, v1::Downloads::Allowed));
    assert_eq!(plan(&small, None, 0, 6, Mode::Auto), Retrieval::Download);
    assert_eq!(plan(&large, None, 0, 6, Mode::Auto), Retrieval::Queries);
    assert_eq!(plan(&large, None, 0, 100_000, Mode::Auto), Retrieval::Download);
    assert_eq!(plan(&large, None, 100_000, 6, Mode::Pir), Retrieval::Queries);
    assert_eq!(plan(&small, None, 0, 6, Mode::Pir), Retrieval::Queries);
    assert_eq!(plan(&large, None, 0, 6, Mode::Download), Retrieval::Download);
    let closed = shape(100, v1::Downloads::Forbidden);
    assert_eq!(plan(&closed, None, 100_000, 6, Mode::Auto), Retrieval::Queries);
}

#[test]
fn only_a_call_that_reads_a_round_accepts_a_download_that_is_longer_than_its_queries() {
    let large = shape(1 << 18, v1::Downloads::Allowed);
    let queries = large.encoding_bytes() * 3 / 4 - large.hint_bytes();
    let queries = queries / (large.query_bytes() + large.answer_bytes());
    assert_eq!(plan(&large, None, 0, queries, Mode::Auto), Retrieval::Download);
    assert_eq!(plan(&large, Some(1), 0, queries, Mode::Auto), Retrieval::Queries);
    assert_eq!(plan(&large, None, queries - 1, 1, Mode::Auto), Retrieval::Queries);
}

#[test]
fn a_small_call_never_waits_for_a_download_that_only_earlier_calls_justify() {
    let large = shape(1 << 18, v1::Downloads::Allowed);
    assert_eq!(plan(&large, None, 100_000, 6, Mode::Auto), Retrieval::QueriesWhileDownloading);
}
