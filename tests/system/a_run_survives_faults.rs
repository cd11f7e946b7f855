//! Workers and leaders are killed and paused at random times, and workers fail. All workers still see the same steps, and no noise is drawn twice.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    pin::pin,
    sync::Mutex,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use fastrand::Rng;
use futures::future::try_join_all;
use silhouette_client::{ArrayType, Client, ElementType, Error, Reason, RoundSpec, Run, RunSpec, RunUid};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, waiting::eventually};
use silhouette_tests::system::seeds;
use tokio::{
    select,
    time::{sleep, timeout},
};

const WORKERS: [&str; 3] = ["w0", "w1", "w2"];
const STEPS: u64 = 40;
const FAILURES_PER_STEP: f64 = 0.05;

/// What a worker keeps across its deaths.
#[derive(Debug, Clone, Copy)]
enum Saved {
    Nothing,
    Step { run: RunUid, number: u64, noise: [u8; 8] },
    Result { run: RunUid },
}

/// The first draw of each worker for each step, and what the workers have seen.
#[derive(Debug, Default)]
struct Observations {
    drawn: BTreeMap<(u64, String), [u8; 8]>,
    seen: BTreeMap<u64, Vec<(String, Vec<u8>)>>,
    faults: Vec<String>,
}

/// How a worker's process has ended by itself.
enum End {
    Finished,
    Failed,
}

struct Worker<'a> {
    name: &'static str,
    client: Client,
    spec: &'a RunSpec,
    saved: Saved,
    random: Rng,
    observations: &'a Mutex<Observations>,
}

impl Worker<'_> {
    /// Starts the worker again and again. Each life that makes no progress is followed by a longer one.
    async fn live(mut self) -> Result<()> {
        let mut longest = 100;
        loop {
            let (random, before) = (self.random.fork(), self.saved_step());
            match disturb(self.work(), longest, random).await {
                Some(Ok(End::Finished)) => return Ok(()),
                Some(Ok(End::Failed)) | None => {}
                Some(Err(error)) => {
                    let has_other_failed = error.known_reason() == Some(Reason::WorkerFailed);
                    ensure!(has_other_failed || error.is_retryable(), "{}: {error}", self.name);
                }
            }
            longest = if self.saved_step() == before { (2 * longest).min(10_000) } else { 100 };
        }
    }

    const fn saved_step(&self) -> u64 {
        if let Saved::Step { number, .. } = self.saved { number } else { 0 }
    }

    async fn work(&mut self) -> Result<End, Error> {
        let (run, mut step) = match self.saved {
            Saved::Nothing => (self.client.join_run("faults", self.name, self.spec).await?, 0),
            Saved::Step { run, number, noise } => {
                let run = self.client.resume_run("faults", self.name, self.spec, Some(run), number).await?;
                let step = self.publish(&run, number, noise).await?;
                (run, step)
            }
            Saved::Result { run } => return self.client.finish_run(run, self.name).await.map(|()| End::Finished),
        };
        while step < STEPS {
            if self.random.f64() < FAILURES_PER_STEP {
                run.fail().await;
                return Ok(End::Failed);
            }
            let (number, noise) = (step + 1, self.random.u64(..).to_le_bytes());
            self.saved = Saved::Step { run: run.uid(), number, noise };
            self.observations.lock().unwrap().drawn.entry((number, self.name.to_owned())).or_insert(noise);
            step = self.publish(&run, number, noise).await?;
        }
        self.saved = Saved::Result { run: run.uid() };
        run.finish().await.map(|()| End::Finished)
    }

    async fn publish(&self, run: &Run, number: u64, noise: [u8; 8]) -> Result<u64, Error> {
        let published = run.publish_array(number, &noise).note(noise).await?;
        let (step, mut observations) = (published.step, self.observations.lock().unwrap());
        let mut view = Vec::new();
        for (publication, array) in step.publications.into_iter().zip(published.arrays.chunks(8)) {
            let drawn = observations.drawn.get(&(step.number, publication.worker.clone()));
            if drawn.is_none_or(|drawn| drawn != array) || publication.note.as_deref() != Some(array) {
                observations
                    .faults
                    .push(format!("step {} has other noise than {} drew", step.number, publication.worker));
            }
            view.push((publication.worker, array.to_vec()));
        }
        match observations.seen.entry(step.number) {
            Entry::Vacant(first) => drop(first.insert(view)),
            Entry::Occupied(earlier) if *earlier.get() == view => {}
            Entry::Occupied(_) => observations.faults.push(format!("workers differ on step {}", step.number)),
        }
        Ok(step.number)
    }
}

/// Interrupts a worker within this many milliseconds, again and again. Each time it is either paused, or killed, which gives `None`.
async fn disturb<T>(work: impl Future<Output = T>, longest: u64, mut random: Rng) -> Option<T> {
    let mut work = pin!(work);
    loop {
        match timeout(Duration::from_millis(random.u64(..longest)), &mut work).await {
            Ok(end) => return Some(end),
            Err(_) if random.bool() => return None,
            Err(_) => sleep(Duration::from_millis(random.u64(..200))).await,
        }
    }
}

async fn keep_disturbing_leaders(cluster: &mut Cluster, random: &mut Rng) -> Result<()> {
    loop {
        sleep(Duration::from_millis(random.u64(200..2_000))).await;
        let leader = cluster.leader().await?;
        let leader = cluster.node_mut(leader);
        if random.bool() {
            leader.kill()?;
            leader.start().await?;
        } else {
            leader.process()?.pause()?;
            sleep(Duration::from_millis(random.u64(..2_000))).await;
            leader.process()?.resume()?;
        }
        cluster.all_ready().await?;
    }
}

async fn run_with_faults(min_workers: u32) -> Result<()> {
    let seed = seeds(1)?.start;
    let (mut cluster, mut random) = (Cluster::of_three().await?, Rng::with_seed(seed));
    let spec = RunSpec::of_arrays(RoundSpec::for_named_workers(WORKERS), ArrayType::new(ElementType::U8, &[8])?);
    let (spec, observations) =
        (spec.skip_missed(min_workers).grace_period(Duration::from_millis(30)), Mutex::default());
    let mut lives = Vec::new();
    for name in WORKERS {
        let (client, random) = (cluster.client()?, random.fork());
        lives.push(
            Worker { name, client, spec: &spec, saved: Saved::Nothing, random, observations: &observations }.live(),
        );
    }
    select! {
        lived = try_join_all(lives) => lived.map(drop),
        failed = keep_disturbing_leaders(&mut cluster, &mut random) => failed,
    }
    .with_context(|| format!("SILHOUETTE_SEED={seed}"))?;

    let Observations { seen, faults, .. } = observations.into_inner()?;
    ensure!(
        faults.is_empty() && seen.keys().copied().eq(1..=STEPS),
        "SILHOUETTE_SEED={seed}: {faults:?}, {:?}",
        seen.keys()
    );
    ensure!(seen.values().all(|view| view.len() >= min_workers as usize), "{seen:?}");
    let client = cluster.client()?;
    eventually("nothing is left", async || {
        ensure!(
            client.list_rounds().await?.is_empty() && client.list_runs().await?.is_empty(),
            "the run is still there"
        );
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn if_each_step_needs_all_workers() -> Result<()> {
    run_with_faults(3).await
}

#[tokio::test(flavor = "multi_thread")]
async fn if_steps_go_on_without_absent_workers() -> Result<()> {
    run_with_faults(2).await
}

#[tokio::test(flavor = "multi_thread")]
async fn if_the_node_has_fewer_watches_than_the_run_has_workers() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("limits.watches", 1)).await?;
    // A worker asks for its step only once it has found no watch until its timeout.
    let client = cluster.client_builder().timeout(Duration::from_secs(10)).build()?;
    let spec = RunSpec::new(RoundSpec::for_named_workers(WORKERS));
    let work = async |(position, name): (u64, &str)| {
        // The first two wait for the agreement, which only one of them can watch.
        sleep(Duration::from_millis(300 * position)).await;
        let run = client.join_run("few-watches", name, &spec).await?;
        for number in 1..=2 {
            let published = run.publish(number, [(name, "value")]).await?;
            ensure!(published.is_counted && published.step.number == number, "{published:?}");
        }
        Ok(())
    };
    try_join_all((0..).zip(WORKERS).map(work)).await?;
    cluster.passed();
    Ok(())
}
