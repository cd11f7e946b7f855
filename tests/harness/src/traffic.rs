//! Rounds that are published and looked up while a cluster changes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use parking_lot::Mutex;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use tokio::{task::JoinHandle, time::sleep};

use super::rounds::{Pairs, check_answers, random_pairs};

/// How long a round may take to become ready. Generous: it only bounds how long a broken system is watched.
const TIME_LIMIT: Duration = Duration::from_mins(3);

/// Pairs of a round.
const PAIRS: usize = 48;
/// Pairs per lookup; it also asks for the same number of absent keys.
const LOOKUPS: usize = 3;
/// Pause between rounds, which leaves CPU time for the rest of the test.
const PACE: Duration = Duration::from_millis(500);

/// Between two lookups of a reader.
const READING_PACE: Duration = Duration::from_millis(200);

/// Rounds that are ready, with their pairs.
type Rounds = Arc<Mutex<Vec<(RoundUid, Pairs)>>>;

/// Publications and lookups in the background.
#[derive(Debug)]
pub struct Traffic {
    enough: Arc<AtomicBool>,
    rounds: Rounds,
    publishing: JoinHandle<Result<Duration>>,
    reading: JoinHandle<Result<Reading>>,
}

/// What a reader saw.
#[derive(Debug)]
struct Reading {
    lookups: usize,
    /// Duration of the slowest lookup, which bounds any outage.
    longest: Duration,
}

impl Traffic {
    /// Begins; the first wrong answer, lost round or failed call ends it. `reader` has the time limit of the library's users,
    /// which is short: whatever is done to the cluster, rounds that are ready are answered throughout.
    pub fn begin(client: Client, reader: Client) -> Self {
        Self::of_workers(1, client, reader)
    }

    /// The same with rounds to which this many workers publish at the same time.
    pub fn of_workers(workers: usize, client: Client, reader: Client) -> Self {
        Self::of_clients(vec![client; workers], reader)
    }

    /// The same with a client for each of the workers `w0`, `w1`, and so on.
    pub fn of_clients(workers: Vec<Client>, reader: Client) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let (enough, rounds) = (Arc::new(AtomicBool::new(false)), Rounds::default());
        let name = format!("traffic/{}", NEXT.fetch_add(1, Ordering::Relaxed));
        let publishing = tokio::spawn(publish(name, workers, Arc::clone(&rounds), Arc::clone(&enough)));
        let reading = tokio::spawn(read(reader, Arc::clone(&rounds), Arc::clone(&enough)));
        Self { enough, rounds, publishing, reading }
    }

    /// An error if it has ended by one.
    pub async fn flows(&mut self) -> Result<()> {
        if self.publishing.is_finished() {
            (&mut self.publishing).await?.context("while the cluster changed")?;
        }
        if self.reading.is_finished() {
            (&mut self.reading).await?.context("while the cluster changed")?;
        }
        Ok(())
    }

    /// Ends it, and looks every pair of every round up once more; how many rounds were published.
    pub async fn end(self, client: &Client) -> Result<usize> {
        self.enough.store(true, Ordering::Relaxed);
        let slowest = self.publishing.await?.context("while the cluster changed")?;
        let Reading { lookups, longest } = self.reading.await?.context("while the cluster changed")?;
        let rounds = std::mem::take(&mut *self.rounds.lock());
        println!(
            "{} rounds, the longest publication in {} ms; {lookups} lookups, the longest in {} ms",
            rounds.len(),
            slowest.as_millis(),
            longest.as_millis(),
        );
        ensure!(lookups > 0, "no lookup ran");
        for (uid, pairs) in &rounds {
            check_answers(client, *uid, pairs, Mode::Download).await.context("after all changes")?;
        }
        Ok(rounds.len())
    }
}

/// Rounds one after the other; how long the slowest publication took.
async fn publish(name: String, clients: Vec<Client>, rounds: Rounds, enough: Arc<AtomicBool>) -> Result<Duration> {
    let (workers, client) = (clients.len(), &clients[0]);
    let mut slowest = Duration::ZERO;
    let mut random = fastrand::Rng::with_seed(6);
    let mut number = 0;
    while !enough.load(Ordering::Relaxed) {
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
        client.wait(uid).timeout(TIME_LIMIT).await.with_context(|| format!("{uid} does not become ready"))?;
        look_up(client, uid, &pairs, &mut random).await?;
        rounds.lock().push((uid, pairs));
        number += 1;
        sleep(PACE).await;
    }
    Ok(slowest)
}

async fn read(client: Client, rounds: Rounds, enough: Arc<AtomicBool>) -> Result<Reading> {
    let mut random = fastrand::Rng::with_seed(7);
    let mut reading = Reading { lookups: 0, longest: Duration::ZERO };
    while !enough.load(Ordering::Relaxed) {
        let any = random.choice(rounds.lock().iter()).cloned();
        if let Some((uid, pairs)) = any {
            let began = Instant::now();
            look_up(&client, uid, &pairs, &mut random).await?;
            reading.lookups += 1;
            reading.longest = reading.longest.max(began.elapsed());
        }
        sleep(READING_PACE).await;
    }
    Ok(reading)
}

/// Looks up some pairs of a round, by private queries.
async fn look_up(client: &Client, uid: RoundUid, pairs: &Pairs, random: &mut fastrand::Rng) -> Result<()> {
    let some: Pairs = (0..LOOKUPS).map(|_| pairs[random.usize(..PAIRS)].clone()).collect();
    check_answers(client, uid, &some, Mode::Pir).await.with_context(|| format!("cannot look up in {uid}"))
}
