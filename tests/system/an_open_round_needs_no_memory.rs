//! The chunks of an open round stay on disk, and its key index is a cache. Members reach the same state, whatever each has evicted.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, OnConflict, Phase, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{Pairs, check_answers, messages, numbered_pairs},
    waiting::{TIME_LIMIT, eventually},
    wire::{Wire, chunk, commit, header, refused},
};
use silhouette_proto::v1::publish_values_response::Event;
use silhouette_tests::system::{
    caches::{Cache, INDEXED_KEYS, INDEXES, SMALL_BUDGET_BYTES, with_small_budget},
    states::States,
};

/// The upload that the second worker of each round leaves unfinished.
const UPLOAD: [u8; 16] = [1; 16];

/// A hundred keys that the first worker does not publish.
fn further_keys(value: &str) -> Pairs {
    (0..100).map(|number| (format!("further-{number}").into_bytes(), value.into())).collect()
}

fn pair(key: &str, value: &str) -> (Vec<u8>, Vec<u8>) {
    (key.into(), value.into())
}

/// Open rounds of three workers. Each step goes through all of them, so a node with the small budget has evicted a round's index by
/// the time of its next step. Every call is repeated until it is answered.
struct Rounds {
    client: Client,
    wire: Wire,
    uids: Vec<RoundUid>,
}

impl Rounds {
    async fn start(cluster: &Cluster, spec: &RoundSpec) -> Result<Self> {
        let (client, mut uids) = (cluster.client_builder().timeout(TIME_LIMIT).build()?, Vec::new());
        for number in 0..INDEXES {
            let pairs = numbered_pairs(0..INDEXED_KEYS);
            uids.push(client.start_and_publish(format!("r{number}"), spec, "w0", pairs).await?.round);
        }
        Ok(Self { client, wire: cluster.node(0).wire()?, uids })
    }

    /// The second worker stages the further keys, and does not commit them.
    async fn stage(&self) -> Result<()> {
        for uid in &self.uids {
            eventually("the chunk is staged", async || {
                let stream = vec![header(&uid.to_string(), "w1", UPLOAD), chunk(0, messages(&further_keys("1")))];
                let refusal = refused(self.wire.stream(stream).await)?;
                ensure!(refusal.reason == "STREAM_MALFORMED", "{refusal:?}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// In even rounds, the second worker commits its upload. In odd ones, it replaces the upload with one other pair.
    async fn commit_or_replace(&self) -> Result<()> {
        for (number, uid) in self.uids.iter().enumerate() {
            if number % 2 == 1 {
                self.client.publish(*uid, "w1", [pair("instead", "1")]).await?;
                continue;
            }
            let pairs = messages(&further_keys("1"));
            eventually("the upload is committed", async || {
                let stream = vec![header(&uid.to_string(), "w1", UPLOAD), chunk(0, pairs.clone()), commit(1, &pairs)];
                let events = self.wire.stream(stream).await?;
                ensure!(matches!(events.last(), Some(Event::Published(_))), "{events:?}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// The third worker is refused a key of the first, and then one of the second.
    async fn meet_conflicts(&self) -> Result<()> {
        for keys in [["17", "7999"], ["further-0", "instead"]] {
            for (number, uid) in self.uids.iter().enumerate() {
                let pairs = [pair("own", "2"), pair(keys[number % 2], "2")];
                let error = self.client.publish(*uid, "w2", pairs).await.err().context("a conflict is accepted")?;
                ensure!(error.reason() == "KEY_CONFLICT", "round {number}: {error}");
            }
        }
        Ok(())
    }

    /// The third worker publishes the keys that the second has not committed. Returns some pairs that each round must then have.
    async fn finish(&self) -> Result<Vec<Pairs>> {
        let mut expected = Vec::new();
        for (number, uid) in self.uids.iter().enumerate() {
            let (second, third) = match number % 2 {
                0 => (further_keys("1"), vec![pair("instead", "2")]),
                _ => (vec![pair("instead", "1")], further_keys("2")),
            };
            self.client.publish(*uid, "w2", third.clone()).await.with_context(|| format!("round {number}"))?;
            expected.push([numbered_pairs(10..20), second, third].concat());
        }
        Ok(expected)
    }

    /// Checks that every node serves these pairs of each round, and that all have the same state.
    async fn check(&self, cluster: &Cluster, expected: &[Pairs]) -> Result<()> {
        for uid in &self.uids {
            self.client.wait(*uid).timeout(TIME_LIMIT).await?;
        }
        cluster.settled().await?;
        for index in 0..cluster.nodes().len() {
            let alone = cluster.client_of(index)?;
            for (uid, pairs) in self.uids.iter().zip(expected) {
                check_answers(&alone, *uid, pairs, Mode::Download).await?;
            }
        }
        States::new([8; 32]).are_equal(cluster).await
    }
}

/// The first node evicts indexes all the time, the second has room for a few more, and the third never evicts one.
async fn cluster_with_unequal_budgets() -> Result<Cluster> {
    let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
    for (node, bytes) in cluster.nodes().iter().zip([SMALL_BUDGET_BYTES, 3 * SMALL_BUDGET_BYTES / 2, 1 << 30]) {
        node.configure(&Configuration::short_times().number("memory.budget_bytes", bytes))?;
    }
    cluster.start_all().await?;
    cluster.form().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_evict_different_indexes_find_the_same_conflicts() -> Result<()> {
    let cluster = cluster_with_unequal_budgets().await?;
    let rounds = Rounds::start(&cluster, &RoundSpec::for_workers(3)).await?;
    let mut states = States::new([9; 32]);
    rounds.stage().await?;
    states.are_equal(&cluster).await?;
    rounds.commit_or_replace().await?;
    rounds.meet_conflicts().await?;
    states.are_equal(&cluster).await?;
    rounds.check(&cluster, &rounds.finish().await?).await?;

    let misses = (Cache::Index.misses(cluster.node(0)).await?, Cache::Index.misses(cluster.node(2)).await?);
    ensure!(misses.0 >= 2 * INDEXES as u64 && misses.1 == 0, "the smallest and the largest node had {misses:?} misses");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_or_last_value_wins_although_the_index_was_evicted() -> Result<()> {
    for (rule, winners) in [(OnConflict::First, ["7", "1"]), (OnConflict::Last, ["2", "2"])] {
        let cluster = Cluster::of(1, with_small_budget(Configuration::short_times())).await?;
        let rounds = Rounds::start(&cluster, &RoundSpec::for_workers(3).on_conflict(rule)).await?;
        for (worker, value) in [("w1", "1"), ("w2", "2")] {
            for uid in &rounds.uids {
                rounds.client.publish(*uid, worker, [pair("17", value), pair("new", value)]).await?;
            }
        }
        let expected = vec![pair("16", "6"), pair("17", winners[0]), pair("new", winners[1])];
        rounds.check(&cluster, &vec![expected; INDEXES]).await?;
        ensure!(Cache::Index.misses(cluster.node(0)).await? > 0, "no index was evicted");
        cluster.passed();
    }
    Ok(())
}

/// In 0.10, a default pod fitted two such rounds, and the third failed with its acknowledged publications.
#[tokio::test(flavor = "multi_thread")]
async fn one_program_fills_many_rounds_of_20_000_pairs_in_turn() -> Result<()> {
    const ROUNDS: usize = 12;
    let cluster = Cluster::of(1, Configuration::short_times().number("memory.budget_bytes", 64 << 20)).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(4));
    for (worker, keys) in [0..9_000, 9_000..18_000, 18_000..20_000].into_iter().enumerate() {
        for number in 0..ROUNDS {
            let pairs = numbered_pairs(keys.clone());
            client.start_and_publish(format!("r{number}"), &spec, format!("w{worker}"), pairs).await?;
        }
    }
    let rounds = client.list_rounds().await?;
    ensure!(rounds.iter().filter(|round| round.phase == Phase::Open).count() == ROUNDS, "{rounds:?}");
    for round in &rounds {
        client.publish(round.uid, "last", numbered_pairs(20_000..20_001)).await?;
    }
    let some = [0, 9_000, 19_999, 20_000].map(|key| numbered_pairs(key..key + 1)).concat();
    for round in &rounds {
        client.wait(round.uid).timeout(TIME_LIMIT).await?;
        check_answers(&client, round.uid, &some, Mode::Download).await?;
    }
    cluster.passed();
    Ok(())
}

mod long {
    use std::pin::pin;

    use silhouette_harness::{isolation::isolated, needs, needs::Need, power::SyncCountdown};
    use silhouette_tests::system::seeds;

    use super::*;

    /// Enough for a few calls, so that the cuts fall into all steps.
    const SYNCS_BETWEEN_CUTS: std::ops::Range<u64> = 30..70;

    #[test]
    fn members_that_evict_indexes_reach_the_same_state_through_power_cuts() -> Result<()> {
        needs!(Need::LoopDevices);
        isolated(async || {
            let (countdown, mut random) = (SyncCountdown::new()?, fastrand::Rng::with_seed(seeds(1)?.start));
            let configuration = countdown.attach(with_small_budget(Configuration::quick_elections()));
            let mut cluster = Cluster::on_loop_disks(3, configuration).await?;
            let rounds = Rounds::start(&cluster, &RoundSpec::for_workers(3)).await?;
            let mut steps = pin!(async {
                rounds.stage().await?;
                rounds.commit_or_replace().await?;
                rounds.meet_conflicts().await?;
                rounds.finish().await
            });
            let mut cuts = 0;
            let expected = loop {
                countdown.allow(random.u64(SYNCS_BETWEEN_CUTS))?;
                let expected = tokio::select! {
                    expected = &mut steps => Some(expected.with_context(|| format!("after {cuts} power cuts"))?),
                    ran_out = countdown.run_out() => ran_out.map(|()| None)?,
                };
                cluster.cut_power()?;
                countdown.cancel()?;
                cluster.start_all().await?;
                cluster.all_ready().await?;
                States::new([10; 32]).are_equal(&cluster).await?;
                cuts += 1;
                if let Some(expected) = expected {
                    break expected;
                }
            };
            ensure!(cuts > 2, "there were only {cuts} power cuts");
            rounds.check(&cluster, &expected).await?;
            cluster.passed();
            Ok(())
        })
    }
}
