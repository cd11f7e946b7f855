//! Clients that keep a cluster busy while a test changes it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use anyhow::{Context as _, Result};
use silhouette_client::{Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    rounds::{Pairs, check_answers},
};
use tokio::{
    sync::{RwLock, RwLockWriteGuard},
    task::JoinHandle,
};

/// Clients that keep calling until they are stopped; each call must succeed.
#[derive(Debug)]
pub struct Load {
    stop: Arc<AtomicBool>,
    calls: Arc<AtomicU64>,
    /// Held for reading during each lookup and each round.
    running: Arc<RwLock<()>>,
    tasks: Vec<JoinHandle<Result<()>>>,
}

impl Load {
    /// Three readers of a Ready round, and a worker that makes one round after another.
    pub fn begin(cluster: &Cluster, uid: RoundUid, pairs: &Pairs) -> Result<Self> {
        let (stop, calls) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let (running, mut tasks) = (Arc::new(RwLock::new(())), Vec::new());
        for reader in 0..3 {
            let (client, stop, calls) = (cluster.client()?, Arc::clone(&stop), Arc::clone(&calls));
            let running = Arc::clone(&running);
            let some: Pairs = pairs.iter().skip(reader).step_by(10).cloned().collect();
            tasks.push(tokio::spawn(async move {
                while !stop.load(Ordering::Relaxed) {
                    let _running = running.read().await;
                    check_answers(&client, uid, &some, Mode::Pir).await.context("a reader")?;
                    calls.fetch_add(1, Ordering::Relaxed);
                }
                Ok(())
            }));
        }
        let (client, stopped, calls_made) = (cluster.client()?, Arc::clone(&stop), Arc::clone(&calls));
        let turn = Arc::clone(&running);
        tasks.push(tokio::spawn(async move {
            // Short values are quick to encode.
            let spec = RoundSpec::for_workers(1).values_of(5);
            let mut number = 0;
            while !stopped.load(Ordering::Relaxed) {
                let _running = turn.read().await;
                let id = format!("under-load-{number}");
                let uid = client.start_round(&id, &spec).await.context("starting a round")?.uid;
                client.publish(uid, "w0", [("key", "value")]).await.context("publishing")?;
                client.wait(uid).await.context("waiting")?;
                client.delete_round(uid).await.context("deleting")?;
                calls_made.fetch_add(4, Ordering::Relaxed);
                number += 1;
            }
            Ok(())
        }));
        Ok(Self { stop, calls, running, tasks })
    }

    /// Lets the clients finish their lookups and the round, and holds them back until the result is dropped.
    pub async fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.running.write().await
    }

    /// The number of calls that have completed so far.
    pub fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    /// Stops the clients, and returns the number of their calls. Fails if any call failed.
    pub async fn end(self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            task.await??;
        }
        Ok(self.calls.load(Ordering::Relaxed))
    }
}
