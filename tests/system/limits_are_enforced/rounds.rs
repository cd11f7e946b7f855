//! Limits on rounds, which all members agree on.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    wire::{self, Wire, chunk, header, pair, refused},
};
use silhouette_proto::v1::{self, round_spec::ValueLength};
use tonic::{Code, Status};

use super::is_counted;

const KEY_BYTES: usize = 16;
const VALUE_BYTES: usize = 32;
const PAIRS: usize = 8;
const CHUNK_BYTES: usize = 256;
const OPEN_ROUNDS: u64 = 3;
const WORKERS: u32 = 4;
/// The overhead of a chunk with one pair: 64 for the pair and 256 for the chunk.
const CHARGE: usize = 64 + 256;
/// Room for a pair whose key is one byte short of the longest, and one whose key is the longest.
const ROUND_BYTES: usize = 2 * (framed(KEY_BYTES, VALUE_BYTES) + CHARGE) - 1 + SEQUENCE_BYTES;
/// The encoded size of a chunk's number, if it is not 0.
const SEQUENCE_BYTES: usize = 2;

/// Bytes of a pair within a chunk: each of its two fields, itself and its place in the chunk have a tag and a length.
const fn framed(key: usize, value: usize) -> usize {
    6 + key + value
}

fn limits() -> Configuration {
    Configuration::short_times()
        .number("rounds.max_key_bytes", KEY_BYTES as u64)
        .number("rounds.max_value_bytes", VALUE_BYTES as u64)
        .number("rounds.max_pairs", PAIRS as u64)
        .number("rounds.max_chunk_bytes", CHUNK_BYTES as u64)
        .number("rounds.max_open_rounds", OPEN_ROUNDS)
        .number("rounds.max_workers", u64::from(WORKERS))
}

/// A call that is within a limit, or beyond it by one.
#[derive(Debug, Clone)]
enum Attempt {
    Start(v1::RoundSpec),
    /// Publishes to an existing round, in one message.
    Publish(Vec<v1::Pair>),
    /// Publishes to it by a stream of such chunks, without a commit.
    Stage(Vec<Vec<v1::Pair>>),
}

impl Attempt {
    async fn make(self, wire: &Wire, uid: &str, worker: &str) -> Result<(), Status> {
        match self {
            Self::Start(spec) => wire.start(worker, spec).await.map(|_| ()),
            Self::Publish(pairs) => wire.publish(uid, worker, pairs).await.map(|_| ()),
            Self::Stage(chunks) => {
                let chunks = (0..).zip(chunks).map(|(sequence, pairs)| chunk(sequence, pairs));
                let staged = wire.stream([header(uid, worker, [1; 16])].into_iter().chain(chunks).collect()).await;
                match staged {
                    // There is no commit: whatever was staged is within the limits.
                    Err(status)
                        if refused::<()>(Err(status.clone())).is_ok_and(|no| no.reason == "STREAM_MALFORMED") =>
                    {
                        Ok(())
                    }
                    staged => staged.map(|_| ()),
                }
            }
        }
    }
}

fn pairs(number: usize, key: usize, value: usize) -> Vec<v1::Pair> {
    (0..number).map(|number| pair(key_of(number, key), vec![b'v'; value])).collect()
}

fn key_of(number: usize, bytes: usize) -> Vec<u8> {
    let mut key = vec![b'k'; bytes];
    key[0] = number as u8;
    key
}

/// Four pairs at their longest and one that fills the chunk up to this many bytes.
fn chunk_of(bytes: usize) -> Vec<v1::Pair> {
    let mut chunk = pairs(4, KEY_BYTES, VALUE_BYTES);
    let left = bytes - 4 * framed(KEY_BYTES, VALUE_BYTES);
    chunk.push(pair(key_of(4, 8), vec![b'v'; left - framed(8, 0)]));
    chunk
}

/// For this many workers, with values of this length.
fn spec(workers: u32, value_bytes: usize) -> v1::RoundSpec {
    v1::RoundSpec { value_length: Some(ValueLength::MaxValueBytes(value_bytes as u32)), ..wire::spec(workers) }
}

fn room_for(pairs: usize) -> v1::RoundSpec {
    v1::RoundSpec { max_pairs: Some(pairs as u64), ..spec(1, VALUE_BYTES) }
}

/// For each limit: the most that it allows, one more, and the refusal.
fn boundaries() -> Vec<(&'static str, Attempt, Attempt, &'static str, Code)> {
    vec![
        (
            "a key's length",
            Attempt::Publish(pairs(1, KEY_BYTES, 1)),
            Attempt::Publish(pairs(1, KEY_BYTES + 1, 1)),
            "KEY_TOO_LONG",
            Code::InvalidArgument,
        ),
        (
            "a value's length",
            Attempt::Publish(pairs(1, 1, VALUE_BYTES)),
            Attempt::Publish(pairs(1, 1, VALUE_BYTES + 1)),
            "VALUE_TOO_LONG",
            Code::InvalidArgument,
        ),
        (
            "the length of a round's values",
            Attempt::Start(spec(1, VALUE_BYTES)),
            Attempt::Start(spec(1, VALUE_BYTES + 1)),
            "INVALID_REQUEST",
            Code::InvalidArgument,
        ),
        (
            "a round's maximum",
            Attempt::Start(room_for(PAIRS)),
            Attempt::Start(room_for(PAIRS + 1)),
            "INVALID_REQUEST",
            Code::InvalidArgument,
        ),
        (
            "a round's workers",
            Attempt::Start(spec(WORKERS, VALUE_BYTES)),
            Attempt::Start(spec(WORKERS + 1, VALUE_BYTES)),
            "INVALID_REQUEST",
            Code::InvalidArgument,
        ),
        (
            "pairs",
            Attempt::Publish(pairs(PAIRS, 4, 4)),
            Attempt::Publish(pairs(PAIRS + 1, 4, 4)),
            "TOO_MANY_PAIRS",
            Code::ResourceExhausted,
        ),
        (
            "a chunk's bytes",
            Attempt::Stage(vec![chunk_of(CHUNK_BYTES)]),
            Attempt::Stage(vec![chunk_of(CHUNK_BYTES + 1)]),
            "CHUNK_TOO_LARGE",
            Code::InvalidArgument,
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_limit_of_a_round_is_exact() -> Result<()> {
    let cluster = Cluster::of(3, limits()).await?;
    for (index, (what, within, beyond, reason, code)) in boundaries().into_iter().enumerate() {
        // Rotate through the nodes, which all enforce the same limits.
        let wire = cluster.node(index % 3).wire()?;
        let round = wire.start(&format!("round-{index}"), spec(2, VALUE_BYTES)).await?;
        refused_without_change(&cluster, beyond, &round.round_uid, reason, code).await.context(what)?;
        within.make(&wire, &round.round_uid, &format!("within-{index}")).await.context(what)?;
        for round in wire.list().await? {
            cluster.client()?.delete_round(round.round_uid.parse()?).await?;
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_byte_beyond_the_size_limit_of_a_round_is_refused() -> Result<()> {
    let cluster = Cluster::of(3, limits().number("rounds.max_bytes_per_round", ROUND_BYTES as u64)).await?;
    let wire = cluster.node(0).wire()?;
    let longest = |number| vec![pair(key_of(number, KEY_BYTES), [b'v'; VALUE_BYTES])];
    let short = vec![pair(key_of(0, KEY_BYTES - 1), [b'v'; VALUE_BYTES])];
    let within = wire.start("within", spec(2, VALUE_BYTES)).await?.round_uid;
    Attempt::Stage(vec![short, longest(1)]).make(&wire, &within, "w0").await?;
    let beyond = wire.start("beyond", spec(2, VALUE_BYTES)).await?.round_uid;
    let refusal = refused(Attempt::Stage(vec![longest(0), longest(1)]).make(&wire, &beyond, "w0").await)?;
    assert_eq!((refusal.reason.as_str(), refusal.code), ("ROUND_TOO_LARGE", Code::ResourceExhausted), "{refusal:?}");
    assert_eq!(refusal.metadata["limit"], ROUND_BYTES.to_string());
    assert_eq!(refusal.metadata["bytes"], (ROUND_BYTES + 1).to_string());
    ensure!(wire.round(&beyond).await?.workers_published == 0, "nothing is published");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_beyond_the_limit_is_refused() -> Result<()> {
    let cluster = Cluster::of(3, limits().number("rounds.max_rounds", OPEN_ROUNDS + 1)).await?;
    let wire = cluster.node(0).wire()?;
    let another = || Attempt::Start(spec(1, VALUE_BYTES));
    let mut open = Vec::new();
    for number in 0..OPEN_ROUNDS {
        open.push(wire.start(&format!("open-{number}"), spec(1, VALUE_BYTES)).await?.round_uid);
    }
    refused_without_change(&cluster, another(), "", "TOO_MANY_OPEN_ROUNDS", Code::ResourceExhausted).await?;
    // Once they are Ready they are not open any more, but still there.
    for uid in &open {
        wire.publish(uid, "w0", vec![pair("a", "1")]).await?;
        wire.destroyed_by(uid, &[1, 2, 3]).await?;
    }
    cluster.settled().await?;
    let last = wire.start("last", spec(1, VALUE_BYTES)).await?.round_uid;
    refused_without_change(&cluster, another(), "", "TOO_MANY_ROUNDS", Code::ResourceExhausted).await?;
    cluster.client()?.delete_round(last.parse()?).await?;
    another().make(&wire, "", "another").await?;
    is_counted(cluster.node(0), "TOO_MANY_ROUNDS").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_is_refused_once_the_records_of_rounds_would_take_a_quarter_of_the_memory() -> Result<()> {
    const RECORD_BYTES: u64 = 9_000;
    const ROUNDS: u64 = 30;
    let budget_bytes = 4 * ROUNDS * RECORD_BYTES;
    let cluster =
        Cluster::of(1, limits().number("rounds.max_open_rounds", 100).number("memory.budget_bytes", budget_bytes))
            .await?;
    let (wire, plain) = (cluster.node(0).wire()?, v1::RoundSpec { plain: true, ..spec(1, VALUE_BYTES) });
    for number in 0..ROUNDS {
        wire.start(&format!("round-{number}"), plain.clone()).await?;
    }
    refused_without_change(&cluster, Attempt::Start(plain), "", "TOO_MANY_ROUNDS", Code::ResourceExhausted).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_with_default_limits_can_list_the_maximum_number_of_rounds() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let names = |round: usize| (0..1_024).map(move |worker| format!("{round}-{worker:0>120}"));
    let mut started = Vec::new();
    for round in 0..40 {
        let spec = RoundSpec::for_named_workers(names(round)).max_pairs(1);
        started.push(client.start_round(format!("round-{round}"), &spec).await?.uid.to_string());
    }
    let mut rounds = cluster.node(0).wire()?.rounds;
    let all = rounds.list_rounds(v1::ListRoundsRequest::default()).await;
    ensure!(all.is_err_and(|status| status.code() == Code::OutOfRange), "the whole list fits into one message");
    let (mut listed, mut page_token) = (Vec::new(), String::new());
    loop {
        let page = rounds.list_rounds(v1::ListRoundsRequest { page_size: 1_000, page_token }).await?.into_inner();
        listed.extend(page.rounds.into_iter().map(|round| round.round_uid));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!(listed, started);
    let listed: Vec<_> = client.list_rounds().await?.iter().map(|round| round.uid.to_string()).collect();
    assert_eq!(listed, started);
    cluster.passed();
    Ok(())
}

/// Asserts that an attempt is refused for this reason by every node, and that no node's rounds have changed.
async fn refused_without_change(
    cluster: &Cluster,
    attempt: Attempt,
    uid: &str,
    reason: &str,
    code: Code,
) -> Result<()> {
    for node in cluster.nodes() {
        let wire = node.wire()?;
        let before = wire.comparable_rounds().await?;
        let refusal = refused(attempt.clone().make(&wire, uid, "beyond").await)?;
        assert_eq!((refusal.reason.as_str(), refusal.code), (reason, code), "{refusal:?}");
        assert_eq!(wire.comparable_rounds().await?, before, "{reason}");
        is_counted(node, reason).await?;
    }
    Ok(())
}
