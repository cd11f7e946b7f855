//! Clients that look up published keys during faults, one client per node: an answer may fail, but never be wrong.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, ensure};
use silhouette_client::{Client, Mode, RoundUid};
use silhouette_harness::{cluster::Cluster, rounds::Pairs};
use tokio::task::JoinHandle;

/// Retry soon if a node refuses.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Pause between lookups at a node, which leaves room for other calls.
const PAUSE: Duration = Duration::from_millis(20);

/// Published keys per lookup. Each lookup also asks for as many absent keys.
const KEYS: usize = 3;

/// The clients that check one round.
#[derive(Debug)]
pub struct Checkers {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<Result<u64>>>,
}

impl Checkers {
    /// Looks up these pairs of a round at every node, by query and by download, until stopped.
    pub fn begin(cluster: &Cluster, uid: RoundUid, pairs: &Pairs) -> Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let mut tasks = Vec::new();
        for endpoint in cluster.endpoints() {
            let client = Client::builder().endpoint(endpoint).discover_members(false).timeout(TIMEOUT).build()?;
            let (stop, pairs) = (Arc::clone(&stop), pairs.clone());
            tasks.push(tokio::spawn(async move {
                let mut answered = 0;
                let mut modes = [Mode::Pir, Mode::Download].into_iter().cycle();
                let mut some = pairs.chunks(KEYS).cycle();
                while !stop.load(Ordering::Relaxed) {
                    let (Some(mode), Some(some)) = (modes.next(), some.next()) else { break };
                    answered += u64::from(ask(&client, uid, some, mode).await?);
                    tokio::time::sleep(PAUSE).await;
                }
                Ok(answered)
            }));
        }
        Ok(Self { stop, tasks })
    }

    /// Stops them, and returns how many lookups were answered. Fails if any answer was wrong.
    pub async fn end(self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        let mut answered = 0;
        for task in self.tasks {
            answered += task.await??;
        }
        Ok(answered)
    }
}

/// Whether the lookup was answered; an error if the answer is wrong.
async fn ask(client: &Client, uid: RoundUid, pairs: &[(Vec<u8>, Vec<u8>)], mode: Mode) -> Result<bool> {
    let absent = pairs.iter().map(|(key, _)| [key.as_slice(), b"?"].concat());
    let keys: Vec<_> = pairs.iter().map(|(key, _)| key.clone()).chain(absent).collect();
    let Ok(answers) = client.get_many(uid, keys).mode(mode).await else { return Ok(false) };
    for (found, expected) in answers.values().iter().zip(pairs.iter().map(|(_, value)| Some(value))) {
        ensure!(found.as_ref() == expected, "round {uid}: a published key has another value, or none");
    }
    ensure!(answers.values()[pairs.len()..].iter().all(Option::is_none), "round {uid}: an absent key has a value");
    Ok(true)
}
