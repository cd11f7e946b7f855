//! Seeded schedules of faults under load: what was acknowledged is there, and nothing is ever answered wrongly.
//!
//! A schedule is a few waves. In each, sixteen workers publish to two rounds at once, and one fault happens at a moment
//! of the rounds' lives; then everything is compared with what was acknowledged. At most one member is down, wiped or
//! catching up at a time, unless all restart. A seed repeats a schedule, but not its exact timing.
//!
//! With odd seeds, the nodes have memory for about one encoding, and other clients keep evicting their tables and key indexes.

mod moment;
mod readers;
mod wave;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::{Configuration, QUICK_ELECTION_TIMEOUT},
    isolation::isolated,
    needs,
    needs::Need,
    rounds::{check_answers, random_pairs},
};
use silhouette_tests::system::{
    caches::{keep_evicting, with_small_budget},
    faults::{Fault, Kind, Target},
    load::Load,
    seeds,
    states::States,
};

use self::{
    moment::{Moment, Stage},
    readers::Readers,
    wave::{Published, Wave},
};

const SEEDS: u64 = 6;
/// The number of seeds for the faults that need more than an ordinary cluster.
const SPECIAL_SEEDS: u64 = 1;

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_pairs_survive_any_fault_at_any_stage() -> Result<()> {
    run_schedules(SEEDS, &Kind::ORDINARY, async |configuration| Cluster::of(3, configuration).await).await
}

#[test]
fn acknowledged_pairs_survive_power_cuts() -> Result<()> {
    needs!(Need::LoopDevices);
    let cluster = async |configuration| Cluster::on_loop_disks(3, configuration).await;
    isolated(async move || run_schedules(SPECIAL_SEEDS, &Kind::POWER_CUTS, cluster).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_pairs_survive_slow_links_and_hanging_disks() -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    let cluster = async |configuration| {
        let cluster = Cluster::with_links_and_syncs(3, configuration).await?;
        cluster.links()?.delay_all(Duration::from_millis(15));
        Ok(cluster)
    };
    run_schedules(SPECIAL_SEEDS, &Kind::DELAYS, cluster).await
}

#[test]
fn every_kind_of_fault_deposes_a_leader_in_the_default_schedules() {
    let mut random = fastrand::Rng::with_seed(0);
    for (seeds, kinds) in
        [(SEEDS, &Kind::ORDINARY[..]), (SPECIAL_SEEDS, &Kind::POWER_CUTS), (SPECIAL_SEEDS, &Kind::DELAYS)]
    {
        let waves = (1..=seeds).flat_map(|seed| (0..WAVES).map(move |wave| (seed, wave)));
        let faults: Vec<_> = waves.map(|(seed, wave)| planned(seed, wave, kinds, &mut random).0).collect();
        for &kind in kinds {
            assert!(
                faults.iter().any(|fault| (fault.kind, fault.target) == (kind, Target::LeaderUntilDeposed)),
                "{kind:?}"
            );
        }
    }
}

async fn run_schedules(
    few: u64,
    kinds: &[Kind],
    cluster: impl AsyncFn(Configuration) -> Result<Cluster>,
) -> Result<()> {
    for seed in seeds(few)? {
        let begun = Instant::now();
        eprintln!("schedule {seed}");
        let configuration = Configuration::quick_elections();
        let configuration = if evicts(seed) { with_small_budget(configuration) } else { configuration };
        run(seed, kinds, cluster(configuration).await?).await.with_context(|| {
            format!("schedule {seed} failed; repeat it: SILHOUETTE_SEED={seed} make system TESTS=acknowledged_pairs")
        })?;
        eprintln!("schedule {seed} passed in {:.1} s", begun.elapsed().as_secs_f64());
    }
    Ok(())
}

const fn evicts(seed: u64) -> bool {
    seed % 2 == 1
}

async fn run(seed: u64, kinds: &[Kind], mut cluster: Cluster) -> Result<()> {
    let mut random = fastrand::Rng::with_seed(seed);
    let client = cluster.client()?;
    let mut states = States::new(std::array::from_fn(|_| random.u8(..)));

    // A round that stays open through everything: its pairs must outlive every fault as chunks.
    let standing = client.start_round("standing", &RoundSpec::for_workers(2)).await?.uid;
    let standing_pairs = random_pairs(&mut random, 100);
    let (early, late) = standing_pairs.split_at(50);
    client.publish(standing, "early", early.to_vec()).await.context("the standing round's first worker")?;

    let evictions = if evicts(seed) { keep_evicting(&cluster).await? } else { Load::default() };
    let mut ready: Vec<Published> = Vec::new();
    for number in 0..WAVES {
        let (fault, moment) = planned(seed, number, kinds, &mut random);
        eprintln!("  wave {number}: {fault}, {moment}");
        let readers = Readers::begin(&cluster, &ready, random.fork())?;
        let wave = Wave::begin(&client, number, number == LARGE_WAVE && !evicts(seed), &mut random).await?;
        moment.wait_until_reached(&wave).await?;
        fault.inject(&mut cluster).await.with_context(|| format!("{fault}, {moment}"))?;
        states.sample(&cluster).await?;
        let published = wave.finish().await?;
        let lookups = readers.end().await?;
        // States can be compared only at the same index.
        let _paused = evictions.pause().await;
        states.are_equal(&cluster).await?;
        for round in &published {
            round.check(&cluster).await?;
        }
        eprintln!("    {} rounds are right; {lookups} keys were looked up", published.len());
        ready.extend(published);
    }

    evictions.end().await?;
    client.publish(standing, "late", late.to_vec()).await.context("the standing round's last worker")?;
    client.wait(standing).await?;
    cluster.settled().await?;
    ready.push(Published { uid: standing, pairs: standing_pairs });
    for index in 0..cluster.nodes().len() {
        let alone = cluster.client_of(index)?;
        for round in &ready {
            let checked = check_answers(&alone, round.uid, &round.pairs, Mode::Download).await;
            checked.with_context(|| format!("{} alone, at the end", cluster.node(index).name()))?;
        }
    }
    states.are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

/// Waves of a schedule. Six schedules meet all sixteen pairs of ordinary fault and stage.
pub(crate) const WAVES: u64 = 3;

/// The wave with a large round, in the schedules whose nodes have the memory for it.
const LARGE_WAVE: u64 = 1;

/// Followers campaign after one to two timeouts, so faults end before, during and after elections.
const LONGEST_FAULT: Duration = QUICK_ELECTION_TIMEOUT.saturating_mul(4);

const TARGETS: [Target; 3] = [Target::LeaderUntilDeposed, Target::Follower, Target::Leader];

/// Fault and moment of one wave.
pub(crate) fn planned(seed: u64, wave: u64, kinds: &[Kind], random: &mut fastrand::Rng) -> (Fault, Moment) {
    let count = kinds.len() as u64;
    let number = seed * WAVES + wave;
    // The kind changes with every wave and the stage once all kinds have had their turn, so all pairs occur.
    let kind = kinds[(number % count) as usize];
    let stage = Stage::ALL[(number / count % Stage::ALL.len() as u64) as usize];
    // So does the target. It counts from the first seed, so that each kind begins by deposing a leader.
    let target = TARGETS[(number.saturating_sub(WAVES) / count) as usize % TARGETS.len()];
    let duration = LONGEST_FAULT.mul_f64(random.f64());
    (Fault { kind, target, duration }, Moment::of(stage, random))
}
