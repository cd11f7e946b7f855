//! Workers and leaders are killed at random times. All workers still see the same steps, and no noise is drawn twice.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Mutex,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use fastrand::Rng;
use futures::future::try_join_all;
use silhouette_client::{ArrayType, Client, ElementType, Error, RoundSpec, Run, RunSpec, RunUid};
use silhouette_harness::{cluster::Cluster, waiting::eventually};
use silhouette_tests::system::seeds;
use tokio::{
    select,
    time::{sleep, timeout},
};

const WORKERS: [&str; 3] = ["w0", "w1", "w2"];
const STEPS: u64 = 40;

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
            let (life, before) = (Duration::from_millis(self.random.u64(..longest)), self.saved_step());
            match timeout(life, self.work()).await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => ensure!(error.is_retryable(), "{}: {error}", self.name),
                Err(_killed) => {}
            }
            longest = if self.saved_step() == before { (2 * longest).min(10_000) } else { 100 };
        }
    }

    const fn saved_step(&self) -> u64 {
        if let Saved::Step { number, .. } = self.saved { number } else { 0 }
    }

    async fn work(&mut self) -> Result<(), Error> {
        let (run, mut step) = match self.saved {
            Saved::Nothing => (self.client.join_run("faults", self.name, self.spec).await?, 0),
            Saved::Step { run, number, noise } => {
                let run = self.client.resume_run("faults", self.name, self.spec, Some(run), number).await?;
                let step = self.publish(&run, number, noise).await?;
                (run, step)
            }
            Saved::Result { run } => return self.client.finish_run(run, self.name).await,
        };
        while step < STEPS {
            let (number, noise) = (step + 1, self.random.u64(..).to_le_bytes());
            self.saved = Saved::Step { run: run.uid(), number, noise };
            self.observations.lock().unwrap().drawn.entry((number, self.name.to_owned())).or_insert(noise);
            step = self.publish(&run, number, noise).await?;
        }
        self.saved = Saved::Result { run: run.uid() };
        run.finish().await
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

async fn keep_killing_leaders(cluster: &mut Cluster, random: &mut Rng) -> Result<()> {
    loop {
        sleep(Duration::from_millis(random.u64(200..2_000))).await;
        let leader = cluster.leader().await?;
        cluster.node_mut(leader).kill()?;
        cluster.node_mut(leader).start().await?;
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
        failed = keep_killing_leaders(&mut cluster, &mut random) => failed,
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
