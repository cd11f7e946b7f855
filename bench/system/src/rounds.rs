//! Rounds that many workers publish at once.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use silhouette_client::{Client, RoundSpec, RoundUid};
use silhouette_harness::{certificates::Certificates, cluster::Cluster, configuration::Configuration};
use silhouette_report::rounds::{EXPECTED_LOOKUPS, key, value};

/// The length of values, unless a row says otherwise.
pub(crate) const VALUE_BYTES: u32 = 8;
/// Workers beyond this many share clients.
const CLIENTS: usize = 16;

/// How long a round may take; it only bounds how long a broken system is watched.
const TIME_LIMIT: Duration = Duration::from_mins(5);

/// Nodes with default settings, except that they do not wait for load balancers when they stop.
pub(crate) async fn cluster(size: usize) -> Result<Cluster> {
    Cluster::of(size, configuration()).await
}

/// The same with TLS.
pub(crate) async fn secured_cluster(size: usize) -> Result<Cluster> {
    Ok(Certificates::cluster(size, configuration()).await?.0)
}

pub(crate) fn configuration() -> Configuration {
    Configuration::defaults().time("shutdown.drain_delay", Duration::ZERO)
}

/// Medians of two alternating measurements, so that background load affects both.
pub(crate) async fn medians_in_turns(
    turns: usize,
    measure: impl AsyncFn(usize, usize) -> Result<f64>,
) -> Result<[f64; 2]> {
    let mut measured = [Vec::new(), Vec::new()];
    for turn in 0..turns {
        for (which, values) in measured.iter_mut().enumerate() {
            values.push(measure(which, turn).await?);
        }
    }
    Ok(measured.map(median))
}

/// The median of this many measurements.
pub(crate) async fn median_of(trials: usize, mut measure: impl AsyncFnMut(usize) -> Result<f64>) -> Result<f64> {
    let mut values = Vec::new();
    for trial in 0..trials {
        values.push(measure(trial).await?);
    }
    Ok(median(values))
}

pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// The pairs of each worker.
pub(crate) fn parts(workers: usize, pairs: u64, value_bytes: u32) -> Vec<Vec<(Vec<u8>, Vec<u8>)>> {
    let part =
        |worker| (worker..pairs).step_by(workers).map(|number| (key(number), value(number, value_bytes))).collect();
    (0..workers as u64).map(part).collect()
}

/// The client of each worker.
pub(crate) struct Workers {
    clients: Vec<Client>,
    options: Options,
    first_exchanges: bool,
}

/// What a round states besides its workers.
#[derive(Clone, Copy)]
pub(crate) enum Options {
    None,
    /// The most pairs, the exact length of values, and the expected lookups. Its table is that of `Size::plan`.
    FullHint,
    /// A plain round, with the most pairs and the exact length of values.
    Plain,
}

/// A round that became Ready.
pub(crate) struct ReadyRound {
    pub(crate) uid: RoundUid,
    /// Seconds from the round's start until all publications are acknowledged.
    pub(crate) acknowledged: f64,
    /// Seconds from the round's start to Ready.
    pub(crate) seconds: f64,
}

impl Workers {
    /// This many workers of a cluster.
    pub(crate) fn of(cluster: &Cluster, count: usize) -> Result<Self> {
        let client = || cluster.client_builder().timeout(TIME_LIMIT).attempt_timeout(TIME_LIMIT).build();
        let clients: Vec<_> = (0..count.min(CLIENTS)).map(|_| client()).collect::<Result<_, _>>()?;
        Ok(Self {
            clients: clients.into_iter().cycle().take(count).collect(),
            options: Options::FullHint,
            first_exchanges: false,
        })
    }

    /// The same workers, whose rounds have other options than a full hint.
    pub(crate) fn with(self, options: Options) -> Self {
        Self { options, ..self }
    }

    /// The same workers, of which the first publishes and waits with `exchange`. The last release has no such call.
    pub(crate) fn exchanging(self) -> Self {
        Self { first_exchanges: true, ..self }
    }

    fn spec(&self, pairs: u64, value_bytes: u32) -> RoundSpec {
        let spec = RoundSpec::for_workers(self.clients.len() as u32);
        match self.options {
            Options::None => spec,
            Options::FullHint => spec.max_pairs(pairs).values_of(value_bytes).expected_lookups(EXPECTED_LOOKUPS),
            Options::Plain => spec.max_pairs(pairs).values_of(value_bytes).plain(),
        }
    }

    /// Starts a round of at most this many pairs.
    pub(crate) async fn open(&self, id: &str, pairs: u64, value_bytes: u32) -> Result<RoundUid> {
        Ok(self.clients[0].start_round(id, &self.spec(pairs, value_bytes)).await?.uid)
    }

    /// Publishes a round of this many pairs, each worker its part, and lets the first worker wait until it is Ready. That
    /// worker also gets the table of a small round. The pairs are made before the clock starts. Workers that share clients
    /// have the round started for them.
    pub(crate) async fn publish(&self, id: &str, pairs: u64, value_bytes: u32) -> Result<ReadyRound> {
        let (parts, spec) = (parts(self.clients.len(), pairs, value_bytes), self.spec(pairs, value_bytes));
        let begun = Instant::now();
        let started = if parts.len() > CLIENTS { Some(self.open(id, pairs, value_bytes).await?) } else { None };
        let publications = self.clients.iter().cloned().zip(parts).enumerate().map(|(number, (client, part))| {
            let (id, spec, worker) = (id.to_owned(), spec.clone(), format!("w{number}"));
            let exchanges = number == 0 && self.first_exchanges;
            // On a task each: workers do not share a processor.
            tokio::spawn(async move {
                let published = match started {
                    Some(uid) => client.publish(uid, worker, part).await?,
                    None if exchanges => return Ok(client.exchange(id, &spec, worker, part).publish().await?.1),
                    None => client.start_and_publish(id, &spec, worker, part).await?,
                };
                anyhow::Ok(client.wait(published.round))
            })
        });
        let mut waits = try_join_all(publications).await?.into_iter().collect::<Result<Vec<_>>>()?;
        let acknowledged = begun.elapsed().as_secs_f64();
        let ready = waits.swap_remove(0).timeout(TIME_LIMIT).await;
        let uid = ready.with_context(|| format!("{id} does not become ready"))?.uid;
        Ok(ReadyRound { uid, acknowledged, seconds: begun.elapsed().as_secs_f64() })
    }

    /// Like [`publish`](Self::publish), and deletes the round afterwards.
    pub(crate) async fn publish_and_delete(&self, id: &str, pairs: u64) -> Result<ReadyRound> {
        let round = self.publish(id, pairs, VALUE_BYTES).await?;
        self.delete(round.uid).await?;
        Ok(round)
    }

    pub(crate) async fn delete(&self, uid: RoundUid) -> Result<()> {
        Ok(self.clients[0].delete_round(uid).await?)
    }
}
