//! A round is admitted only if it fits the members' memory alone, and all rounds together then stay within it.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    needs,
    needs::Need,
    rounds::check_answers,
    wire::{self, Refused, Wire, refused},
};
use silhouette_proto::v1::{self, round_spec::ValueLength};
use tokio::task::JoinSet;
use tonic::Code;

const MEBIBYTE: u64 = 1 << 20;

/// Each node's memory budget in the test of the heaviest rounds.
const BUDGET_BYTES: u64 = 256 * MEBIBYTE;

/// A node's fixed overhead under load: the database's write buffers and cache (64 MiB), proposals in flight (24 MiB),
/// entries that wait to be appended (16 MiB) and those on their way to two followers (32 MiB), and buffers of streams.
const OVERHEAD_BYTES: u64 = 128 * MEBIBYTE;

/// Workers that publish at once.
const WORKERS: u64 = 8;

/// Longest key of all rounds here.
const KEY_BYTES: usize = 256;

/// The upper bound of the search for the largest round.
const PAIRS: u64 = 1 << 20;

/// The number of the largest rounds that are kept. Their tables take more than the budget.
const KEPT_ROUNDS: usize = 5;

/// A kind of round.
#[derive(Debug, Clone, Copy)]
struct Kind {
    key_bytes: usize,
    /// A multiple of 8.
    value_bytes: usize,
}

/// Each is large in a different way.
const NUMEROUS: Kind = Kind { key_bytes: 8, value_bytes: 8 };
const LONG_KEYS: Kind = Kind { key_bytes: KEY_BYTES, value_bytes: 8 };
const LONG_VALUES: Kind = Kind { key_bytes: 8, value_bytes: 1_024 };

impl Kind {
    fn key(self, number: u64) -> Vec<u8> {
        let mut key = vec![b'k'; self.key_bytes];
        key[..8].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn value(self, number: u64) -> Vec<u8> {
        number.to_le_bytes().repeat(self.value_bytes / 8)
    }

    fn spec(self, max_pairs: u64) -> v1::RoundSpec {
        v1::RoundSpec {
            value_length: Some(ValueLength::FixedValueBytes(self.value_bytes as u32)),
            max_pairs: Some(max_pairs),
            ..wire::spec(WORKERS as u32)
        }
    }
}

/// A round that was started, and how many pairs it may hold.
#[derive(Debug)]
struct Started {
    uid: RoundUid,
    pairs: u64,
}

/// Starts the largest round of a kind that is admitted, found by bisection to within `step` pairs. Returns `None` if
/// there is no room for any.
async fn start_largest(cluster: &Cluster, kind: Kind, id: &str, step: u64) -> Result<Option<Started>> {
    let wire = cluster.node(0).wire()?;
    let (mut admitted, mut beyond) = (0, PAIRS + 1);
    while admitted + step < beyond {
        let pairs = u64::midpoint(admitted, beyond);
        match wire.start(&format!("{id}-{pairs}"), kind.spec(pairs)).await {
            Ok(round) => {
                cluster.client()?.delete_round(round.round_uid.parse()?).await?;
                admitted = pairs;
            }
            Err(status) => {
                too_large(&refused::<()>(Err(status))?)?;
                beyond = pairs;
            }
        }
    }
    if admitted == 0 {
        return Ok(None);
    }
    let uid = wire.start(id, kind.spec(admitted)).await?.round_uid.parse()?;
    Ok(Some(Started { uid, pairs: admitted }))
}

/// Asserts that a round was refused for lack of memory, and returns how many bytes a round may need.
fn too_large(refusal: &Refused) -> Result<u64> {
    ensure!(
        (refusal.reason.as_str(), refusal.code) == ("MEMORY_BUDGET_EXCEEDED", Code::ResourceExhausted),
        "{refusal:?}"
    );
    let number = |name: &str| -> Result<u64> { Ok(refusal.metadata.get(name).context("it is reported")?.parse()?) };
    let (bytes, ceiling) = (number("bytes")?, number("ceiling")?);
    ensure!(bytes > ceiling, "{bytes} bytes fit {ceiling}");
    Ok(ceiling)
}

/// Publishes exactly this many pairs of a kind, by all workers at once, and waits until they can be read.
async fn fill(client: &Client, kind: Kind, round: &Started) -> Result<()> {
    let (uid, pairs) = (round.uid, round.pairs);
    let mut workers = JoinSet::new();
    for worker in 0..WORKERS {
        let client = client.clone();
        workers.spawn(async move {
            let own = (worker..pairs).step_by(WORKERS as usize).map(|number| (kind.key(number), kind.value(number)));
            client.publish(uid, format!("w{worker}"), own).await
        });
    }
    while let Some(published) = workers.join_next().await {
        published?.context("publishing")?;
    }
    client.wait(uid).await?;
    look_up(client, kind, round).await
}

async fn look_up(client: &Client, kind: Kind, &Started { uid, pairs }: &Started) -> Result<()> {
    let sample = [0, pairs / 2, pairs - 1].map(|number| (kind.key(number), kind.value(number)));
    check_answers(client, uid, &sample.to_vec(), Mode::Pir).await?;
    check_answers(client, uid, &sample.to_vec(), Mode::Download).await
}

/// Each node's peak memory before it had any round.
struct Memory {
    base: BTreeMap<String, u64>,
}

impl Memory {
    fn without_rounds(cluster: &Cluster) -> Result<Self> {
        let base = cluster.nodes().iter().map(|node| Ok((node.name().to_owned(), node.memory()?.peak)));
        Ok(Self { base: base.collect::<Result<_>>()? })
    }

    /// Asserts that no node has ever exceeded its budget plus the overhead.
    fn is_within_the_budget(&self, cluster: &Cluster, what: &str) -> Result<()> {
        for node in cluster.nodes() {
            let (base, peak) = (self.base[node.name()], node.memory()?.peak);
            let beyond = peak.saturating_sub(base + BUDGET_BYTES);
            eprintln!(
                "{what}: {} took {} MiB, {} of them with no round",
                node.name(),
                peak / MEBIBYTE,
                base / MEBIBYTE
            );
            ensure!(
                beyond <= OVERHEAD_BYTES,
                "{what}: {} took {} MiB beyond the budget",
                node.name(),
                beyond / MEBIBYTE
            );
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_heaviest_rounds_that_are_admitted_stay_within_the_budget() -> Result<()> {
    needs!(Need::Linux);
    let configuration = Configuration::defaults()
        // This load can delay heartbeats on a small machine, and the test is not about elections.
        .time("raft.tick", Duration::from_millis(500))
        .number("rounds.max_key_bytes", KEY_BYTES as u64)
        .number("memory.budget_bytes", BUDGET_BYTES);
    let cluster = Cluster::of(3, configuration).await?;
    let client = Client::builder()
        .endpoints(cluster.endpoints())
        .timeout(Duration::from_mins(2))
        .attempt_timeout(Duration::from_secs(30))
        .build()?;
    let memory = Memory::without_rounds(&cluster)?;
    // Alone, so that it is as large as it can be.
    let round = start_largest(&cluster, LONG_KEYS, "alone", PAIRS / 256).await?.context("nothing else is there")?;
    fill(&client, LONG_KEYS, &round).await.with_context(|| format!("{round:?}"))?;
    memory.is_within_the_budget(&cluster, &format!("{} pairs", round.pairs))?;
    client.delete_round(round.uid).await?;
    // Each of these has to evict the tables of the others.
    let mut rounds = Vec::new();
    for number in 0..KEPT_ROUNDS {
        let round = start_largest(&cluster, LONG_VALUES, &format!("kept-{number}"), PAIRS / 256).await?;
        let round = round.context("the rounds that are kept leave no room")?;
        fill(&client, LONG_VALUES, &round).await.with_context(|| format!("{round:?}"))?;
        rounds.push(round);
    }
    cluster.settled().await?;
    let stored_bytes = cluster.node(0).wire()?.status().await?.stored_bytes;
    ensure!(stored_bytes > BUDGET_BYTES, "the rounds take only {stored_bytes} bytes");
    try_join_all(rounds.iter().map(|round| look_up(&client, LONG_VALUES, round))).await?;
    memory.is_within_the_budget(&cluster, &format!("{} rounds", rounds.len()))?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_one_pair_too_large_for_the_smallest_member_is_refused() -> Result<()> {
    let offers = |bytes| Configuration::short_times().number("memory.budget_bytes", bytes);
    let (smallest, others) = (64 * MEBIBYTE, 128 * MEBIBYTE);
    let mut cluster = Cluster::unstarted(3, offers(others))?;
    cluster.node(1).configure(&offers(smallest))?;
    cluster.start_all().await?;
    cluster.form().await?;
    let wire = cluster.node(0).wire()?;

    let largest = start_largest(&cluster, NUMEROUS, "largest", 1).await?.context("there is room")?;
    // Rounds take turns with the memory, so it leaves room for another like it. Only its record, of 9,000 bytes, counts.
    wire.start("nearly-as-large", NUMEROUS.spec(largest.pairs * 9 / 10)).await?;
    let before = wire.comparable_rounds().await?;
    for node in cluster.nodes() {
        let beyond = node.wire()?.start("beyond", NUMEROUS.spec(largest.pairs + 1)).await;
        ensure!(
            too_large(&refused(beyond)?)? == smallest - 2 * 9_000,
            "the ceiling is not the smallest member's budget"
        );
    }
    ensure!(wire.comparable_rounds().await? == before, "rounds have changed");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_less_memory_than_rounds_need_does_not_become_a_voter() -> Result<()> {
    let offers = |bytes| Configuration::short_times().number("memory.budget_bytes", bytes);
    let mut cluster = Cluster::of(3, offers(256 * MEBIBYTE)).await?;
    let wire = cluster.node(0).wire()?;
    wire.start("large", NUMEROUS.spec(20_000)).await?;

    let index = cluster.add_node().await?;
    cluster.node_mut(index).stop().await?;
    cluster.node(index).configure(&offers(MEBIBYTE))?;
    cluster.node_mut(index).start().await?;
    let endpoint = cluster.node(index).addresses().client.to_string();
    let outcome = cluster.control().run(&["cluster", "add", &endpoint]).await?;
    ensure!(outcome.code == 1, "cluster add ended with {}: {}", outcome.code, outcome.stderr);
    for part in ["offers 1048576 bytes of memory", "memory.budget_bytes"] {
        ensure!(outcome.stderr.contains(part), "{part}: {}", outcome.stderr);
    }
    // Direct callers of the API get the reason.
    wire.catch_up().await?;
    let configuration = wire.configuration().await?;
    let learner = configuration.members.iter().find(|member| member.state() == v1::MemberState::Learner);
    let learner = learner.context("the node is a learner")?.member_id;
    let promotion = v1::ChangeMembersRequest {
        cluster_id: configuration.cluster_id,
        expected_conf_index: configuration.conf_index,
        changes: vec![v1::MemberChange { member_id: learner, action: v1::MemberAction::Promote.into() }],
        replaced_silent_ms: 0,
    };
    let refusal = refused(wire.cluster.clone().change_members(promotion).await)?;
    ensure!(
        (refusal.reason.as_str(), refusal.code) == ("MEMBER_BUDGET_TOO_SMALL", Code::FailedPrecondition),
        "{refusal:?}"
    );
    ensure!(refusal.metadata["memberId"] == learner.to_string(), "{refusal:?}");
    ensure!(voters(&wire).await? == 3, "it votes");

    // With more memory, the same command continues where it stopped.
    cluster.node_mut(index).stop().await?;
    cluster.node(index).configure(&offers(256 * MEBIBYTE))?;
    cluster.node_mut(index).start().await?;
    cluster.admit(&endpoint, None).await?;
    ensure!(voters(&wire).await? == 4, "it does not vote");
    cluster.passed();
    Ok(())
}

async fn voters(wire: &Wire) -> Result<usize> {
    wire.catch_up().await?;
    let members = wire.configuration().await?.members;
    if members.is_empty() {
        bail!("a cluster has members");
    }
    Ok(members.iter().filter(|member| member.state() == v1::MemberState::Voter).count())
}
