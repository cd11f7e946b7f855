//! Two rounds at once, one with a bound and one without flags, and sixteen workers that publish to both. Every other worker uses
//! `exchange`.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, Phase, Round, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    rounds::{Pairs, SMALL_ROUND_PAIRS, check_answers, random_pairs},
    waiting::TIME_LIMIT,
};
use tokio::task::JoinHandle;

const ROUNDS: usize = 2;
const WORKERS: u32 = 16;
const PAIRS_PER_WORKER: usize = 40;
/// In a large wave, the charge of the round without flags doubles after two thirds of its pairs.
const LARGE_PAIRS_PER_WORKER: usize = 3 * SMALL_ROUND_PAIRS / 2 / WORKERS as usize;
/// Room for more pairs than there are: encoding takes longer, and more faults fall into it.
const MAX_PAIRS: u64 = 4_000;
/// Pairs of each round that are also looked up by private queries.
const QUERIED_PAIRS: usize = 40;

/// A round and every pair that was acknowledged.
pub(crate) struct Published {
    pub(crate) uid: RoundUid,
    pub(crate) pairs: Pairs,
}

impl Published {
    /// Compares what the cluster answers with what was acknowledged.
    pub(crate) async fn check(&self, cluster: &Cluster) -> Result<()> {
        let client = cluster.client()?;
        check_answers(&client, self.uid, &self.pairs, Mode::Download).await.context("by download")?;
        let step = (self.pairs.len() / QUERIED_PAIRS).max(1);
        let some: Pairs = self.pairs.iter().step_by(step).cloned().collect();
        check_answers(&client, self.uid, &some, Mode::Pir).await.context("by private queries")
    }
}

/// How far a wave has come.
#[derive(Debug, Clone, Copy)]
pub(crate) struct View {
    /// Percentage of its bytes that the average publication has made durable.
    pub(crate) durable_percent: u64,
    /// Publications that are not yet acknowledged.
    pub(crate) publications_left: u64,
    /// Whether a round has been seen sealed.
    pub(crate) sealed: bool,
    /// Whether a round has been seen Ready.
    pub(crate) ready: bool,
}

/// What publishing tasks report.
#[derive(Debug, Default)]
struct Progress {
    /// Bytes of each publication: durable, and all. They are known when the first chunk is durable.
    publications: Vec<(AtomicU64, AtomicU64)>,
    acknowledged: AtomicU64,
    sealed: AtomicBool,
    ready: AtomicBool,
}

/// A wave under way.
pub(crate) struct Wave {
    progress: Arc<Progress>,
    rounds: Vec<Published>,
    tasks: Vec<JoinHandle<Result<()>>>,
}

impl Wave {
    /// Starts the rounds and the workers.
    pub(crate) async fn begin(
        client: &Client,
        number: u64,
        is_large: bool,
        random: &mut fastrand::Rng,
    ) -> Result<Self> {
        let publications = ROUNDS * WORKERS as usize;
        let progress =
            Progress { publications: (0..publications).map(|_| Default::default()).collect(), ..Default::default() };
        let mut wave = Self { progress: Arc::new(progress), rounds: Vec::new(), tasks: Vec::new() };
        for round in 0..ROUNDS {
            let (spec, pairs_per_worker) = match (round, is_large) {
                (0, _) => (RoundSpec::for_workers(WORKERS).max_pairs(MAX_PAIRS), PAIRS_PER_WORKER),
                (_, true) => (RoundSpec::for_workers(WORKERS), LARGE_PAIRS_PER_WORKER),
                _ => (RoundSpec::for_workers(WORKERS), PAIRS_PER_WORKER),
            };
            let started = client.start_round(&format!("wave-{number}/{round}"), &spec).await?;
            let pairs = random_pairs(random, WORKERS as usize * pairs_per_worker);
            for (worker, part) in pairs.chunks(pairs_per_worker).enumerate() {
                let publication = round * WORKERS as usize + worker;
                wave.publish(client.clone(), (started.clone(), spec.clone()), worker, part.to_vec(), publication);
            }
            wave.follow(client.clone(), started.uid);
            wave.rounds.push(Published { uid: started.uid, pairs });
        }
        Ok(wave)
    }

    fn publish(&mut self, client: Client, round: (Round, RoundSpec), worker: usize, pairs: Pairs, publication: usize) {
        let (progress, (Round { id, uid, .. }, spec)) = (Arc::clone(&self.progress), round);
        self.tasks.push(tokio::spawn(async move {
            let ((durable, all), name) = (&progress.publications[publication], format!("w{worker}"));
            let observe = |so_far: silhouette_client::Progress| {
                durable.store(so_far.done, Ordering::Relaxed);
                all.store(so_far.total, Ordering::Relaxed);
            };
            let wait = if worker.is_multiple_of(2) {
                client.publish(uid, name, pairs.clone()).on_progress(observe).await.map(|_| None)
            } else {
                let exchange = client.exchange(id, &spec, name, pairs.clone()).on_progress(observe);
                exchange.timeout(TIME_LIMIT).publish().await.map(|(_, wait)| Some(wait))
            };
            let wait = wait.with_context(|| format!("worker {worker} of round {uid} cannot publish"))?;
            progress.acknowledged.fetch_add(1, Ordering::Relaxed);
            if let Some(wait) = wait {
                wait.await.with_context(|| format!("the exchange of worker {worker} in round {uid} fails"))?;
                check_answers(&client, uid, &pairs, Mode::Download).await.context("after an exchange")?;
            }
            Ok(())
        }));
    }

    fn follow(&mut self, client: Client, uid: RoundUid) {
        let progress = Arc::clone(&self.progress);
        self.tasks.push(tokio::spawn(async move {
            let waiting = client.wait(uid).timeout(TIME_LIMIT).on_change(|round| {
                progress.sealed.fetch_or(round.phase >= Phase::Sealed, Ordering::Relaxed);
                progress.ready.fetch_or(round.phase == Phase::Ready, Ordering::Relaxed);
            });
            waiting.await.with_context(|| format!("round {uid} does not become ready"))?;
            Ok(())
        }));
    }

    /// How far it has come.
    pub(crate) fn view(&self) -> View {
        let publications = self.progress.publications.len() as u64;
        // All publications count the same, whatever their size. One that has not begun counts as 0.
        let percents = self
            .progress
            .publications
            .iter()
            .map(|(durable, all)| durable.load(Ordering::Relaxed) * 100 / all.load(Ordering::Relaxed).max(1));
        View {
            durable_percent: percents.sum::<u64>() / publications,
            publications_left: publications - self.progress.acknowledged.load(Ordering::Relaxed),
            sealed: self.progress.sealed.load(Ordering::Relaxed),
            ready: self.progress.ready.load(Ordering::Relaxed),
        }
    }

    /// Waits until every publication is acknowledged and every round is Ready, and returns the rounds.
    pub(crate) async fn finish(self) -> Result<Vec<Published>> {
        try_join_all(self.tasks.into_iter().map(async |task| task.await?)).await?;
        Ok(self.rounds)
    }
}
