//! Rounds that are published and looked up while a cluster changes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use parking_lot::Mutex;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use tokio::{task::JoinHandle, time::sleep};

use super::rounds::{Pairs, check_answers, random_pairs};

/// How long a round may take to become ready. It is generous, because only a failing test waits that long.
const TIME_LIMIT: Duration = Duration::from_mins(3);

/// Pairs per round.
const PAIRS: usize = 48;
/// Pairs per lookup; it also asks for the same number of absent keys.
const LOOKUPS: usize = 3;
/// Pause between rounds, which leaves CPU time for the rest of the test.
const PUBLISHING_PAUSE: Duration = Duration::from_millis(500);

/// Pause between lookups.
const READING_PAUSE: Duration = Duration::from_millis(200);

/// Rounds that are ready, with their pairs.
type Rounds = Arc<Mutex<Vec<(RoundUid, Pairs)>>>;

/// Publications and lookups in the background.
#[derive(Debug)]
pub struct Traffic {
    stop: Arc<AtomicBool>,
    rounds: Rounds,
    publishing: JoinHandle<Result<Duration>>,
    reading: JoinHandle<Result<ReadStatistics>>,
}

#[derive(Debug)]
struct ReadStatistics {
    lookups: usize,
    /// Duration of the slowest lookup, which bounds any outage.
    longest: Duration,
}

impl Traffic {
    /// Starts the traffic, which stops at the first wrong answer, lost round or failed call. Give `reader` the library's
    /// default timeout, which is short: Ready rounds must stay readable whatever happens to the cluster.
    pub fn begin(client: Client, reader: Client) -> Self {
        Self::of_workers(1, client, reader)
    }

    /// Like [`begin`](Self::begin), with this many workers that publish to each round at the same time.
    pub fn of_workers(workers: usize, client: Client, reader: Client) -> Self {
        Self::of_clients(vec![client; workers], reader)
    }

    /// Like [`begin`](Self::begin), with a client for each of the workers `w0`, `w1`, and so on.
    pub fn of_clients(workers: Vec<Client>, reader: Client) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let (stop, rounds) = (Arc::new(AtomicBool::new(false)), Rounds::default());
        let name = format!("traffic/{}", NEXT.fetch_add(1, Ordering::Relaxed));
        let publishing = tokio::spawn(publish(name, workers, Arc::clone(&rounds), Arc::clone(&stop)));
        let reading = tokio::spawn(read(reader, Arc::clone(&rounds), Arc::clone(&stop)));
        Self { stop, rounds, publishing, reading }
    }

    /// Fails if the traffic has already stopped with an error.
    pub async fn flows(&mut self) -> Result<()> {
        if self.publishing.is_finished() {
            (&mut self.publishing).await?.context("while the cluster changed")?;
        }
        if self.reading.is_finished() {
            (&mut self.reading).await?.context("while the cluster changed")?;
        }
        Ok(())
    }

    /// Stops the traffic, checks every pair of every round once more, and returns the number of rounds.
    pub async fn end(self, client: &Client) -> Result<usize> {
        self.stop.store(true, Ordering::Relaxed);
        let slowest = self.publishing.await?.context("while the cluster changed")?;
        let ReadStatistics { lookups, longest } = self.reading.await?.context("while the cluster changed")?;
        let rounds = std::mem::take(&mut *self.rounds.lock());
        println!(
            "{} rounds, the longest publication in {} ms; {lookups} lookups, the longest in {} ms",
            rounds.len(),
            slowest.as_millis(),
            longest.as_millis(),
        );
        for (uid, pairs) in &rounds {
            check_answers(client, *uid, pairs, Mode::Download).await.context("after all changes")?;
        }
        Ok(rounds.len())
    }
}

/// Publishes one round after another, and returns the duration of the slowest publication.
async fn publish(name: String, clients: Vec<Client>, rounds: Rounds, stop: Arc<AtomicBool>) -> Result<Duration> {
    let (workers, client) = (clients.len(), &clients[0]);
    let mut slowest = Duration::ZERO;
    let mut random = fastrand::Rng::with_seed(6);
    let mut number = 0;
    // However soon the traffic ends, there is one round and one lookup.
    while !stop.load(Ordering::Relaxed) || number == 0 {
        let spec = RoundSpec::for_workers(u32::try_from(workers)?).max_pairs(PAIRS as u64);
        let uid = client.start_round(&format!("{name}/{number}"), &spec).await.context("cannot start")?.uid;
        let pairs = random_pairs(&mut random, PAIRS);
        let parts = pairs.chunks(PAIRS.div_ceil(workers)).map(<[_]>::to_vec).chain(std::iter::repeat(Vec::new()));
        let published = parts.take(workers).enumerate().map(async |(worker, part)| -> Result<Duration> {
            let began = Instant::now();
            clients[worker].publish(uid, format!("w{worker}"), part).await?;
            Ok(began.elapsed())
        });
        let took = try_join_all(published).await.with_context(|| format!("cannot publish to {uid}"))?;
        slowest = slowest.max(took.into_iter().max().unwrap_or_default());
        client
            .wait(uid)
            .without_download()
            .timeout(TIME_LIMIT)
            .await
            .with_context(|| format!("{uid} does not become ready"))?;
        look_up(client, uid, &pairs, &mut random).await?;
        rounds.lock().push((uid, pairs));
        number += 1;
        sleep(PUBLISHING_PAUSE).await;
    }
    Ok(slowest)
}

async fn read(client: Client, rounds: Rounds, stop: Arc<AtomicBool>) -> Result<ReadStatistics> {
    let mut random = fastrand::Rng::with_seed(7);
    let mut reading = ReadStatistics { lookups: 0, longest: Duration::ZERO };
    while !stop.load(Ordering::Relaxed) || reading.lookups == 0 {
        let any = random.choice(rounds.lock().iter()).cloned();
        if let Some((uid, pairs)) = any {
            let began = Instant::now();
            look_up(&client, uid, &pairs, &mut random).await?;
            reading.lookups += 1;
            reading.longest = reading.longest.max(began.elapsed());
        }
        sleep(READING_PAUSE).await;
    }
    Ok(reading)
}

/// Looks up some pairs of a round, by private queries.
async fn look_up(client: &Client, uid: RoundUid, pairs: &Pairs, random: &mut fastrand::Rng) -> Result<()> {
    let some: Pairs = (0..LOOKUPS).map(|_| pairs[random.usize(..PAIRS)].clone()).collect();
    check_answers(client, uid, &some, Mode::Pir).await.with_context(|| format!("cannot look up in {uid}"))
}
