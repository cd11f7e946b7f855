//! Clients that keep a cluster busy while a test changes it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    rounds::{Pairs, check_answers},
    waiting::eventually,
};
use tokio::{
    sync::{RwLock, RwLockWriteGuard},
    task::JoinHandle,
};

/// Clients that keep calling until they are stopped; each call must succeed.
#[derive(Debug, Default)]
pub struct Load {
    stop: Arc<AtomicBool>,
    /// Held for reading during each step.
    running: Arc<RwLock<()>>,
    clients: Vec<RunningClient>,
}

#[derive(Debug)]
struct RunningClient {
    calls: Arc<AtomicU64>,
    task: JoinHandle<Result<()>>,
}

impl Load {
    /// Three readers of a Ready round, and a worker that makes one round after another.
    pub fn begin(cluster: &Cluster, uid: RoundUid, pairs: &Pairs) -> Result<Self> {
        let mut load = Self::default();
        for reader in 0..3 {
            let some: Pairs = pairs.iter().skip(reader).step_by(10).cloned().collect();
            load.add((cluster.client()?, some), move |(client, some), _| async move {
                check_answers(&client, uid, &some, Mode::Pir).await.context("a reader")?;
                Ok(1)
            });
        }
        load.add(cluster.client()?, |client, number| async move {
            // Short values are quick to encode.
            let spec = RoundSpec::for_workers(1).values_of(5);
            let uid = client.start_round(format!("under-load-{number}"), &spec).await.context("starting a round")?.uid;
            client.publish(uid, "w0", [("key", "value")]).await.context("publishing")?;
            client.wait(uid).without_download().await.context("waiting")?;
            client.delete_round(uid).await.context("deleting")?;
            Ok(4)
        });
        Ok(load)
    }

    /// Adds a client that repeats a step. Each step gets a clone of `client` and its number, counted from 0, and returns how
    /// many calls it has made.
    pub fn add<C, F>(&mut self, client: C, step: impl Fn(C, u64) -> F + Send + 'static)
    where
        C: Clone + Send + 'static,
        F: Future<Output = Result<u64>> + Send,
    {
        let (stop, running, calls) = (Arc::clone(&self.stop), Arc::clone(&self.running), Arc::<AtomicU64>::default());
        let counted = Arc::clone(&calls);
        let task = tokio::spawn(async move {
            let mut number = 0;
            while !stop.load(Ordering::Relaxed) {
                let _running = running.read().await;
                let calls = step(client.clone(), number).await?;
                counted.fetch_add(calls, Ordering::Relaxed);
                number += 1;
            }
            Ok(())
        });
        self.clients.push(RunningClient { calls, task });
    }

    /// Waits until every client has completed another step. Fails if a call has failed.
    pub async fn advances(&mut self) -> Result<()> {
        for RunningClient { calls, task } in &mut self.clients {
            let before = calls.load(Ordering::Relaxed);
            eventually("a client completes a step", async || {
                ensure!(task.is_finished() || calls.load(Ordering::Relaxed) > before, "it has not");
                Ok(())
            })
            .await?;
            if task.is_finished() {
                task.await??;
            }
        }
        Ok(())
    }

    /// Lets the clients finish their steps, and holds them back until the result is dropped.
    pub async fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.running.write().await
    }

    /// The number of calls that have completed so far.
    pub fn calls(&self) -> u64 {
        self.clients.iter().map(|client| client.calls.load(Ordering::Relaxed)).sum()
    }

    /// Stops the clients, and returns the number of their calls. Fails if any call failed.
    pub async fn end(mut self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        for RunningClient { task, .. } in &mut self.clients {
            task.await??;
        }
        Ok(self.calls())
    }
}
