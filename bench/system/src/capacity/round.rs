//! Rounds that state only their workers. Each has other values, so an answer from the wrong table shows.

use anyhow::{Context as _, Result};
use futures::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{cluster::Cluster, rounds::check_answers};
use silhouette_report::rounds::{key, value};

use crate::rounds::VALUE_BYTES;

const WORKERS: u64 = 4;
/// The most rounds that get a publication at the same time.
const AT_ONCE: usize = 64;

/// What a round holds.
#[derive(Clone, Copy)]
pub(super) struct Content {
    pub(super) pairs: u64,
    pub(super) value_bytes: u32,
}

impl Content {
    pub(super) const MEDIUM: Self = Self { pairs: 20_000, value_bytes: VALUE_BYTES };
    pub(super) const MILLION: Self = Self { pairs: 1_000_000, value_bytes: VALUE_BYTES };
}

#[derive(Clone, Copy)]
pub(super) struct Round {
    pub(super) uid: RoundUid,
    content: Content,
    /// Added to a key's number to get that of its value.
    offset: u64,
}

impl Round {
    async fn start(client: &Client, content: Content, workers: u64) -> Result<Self> {
        let offset = fastrand::u64(..u64::MAX / 2);
        let round = client.start_round(format!("round-{offset}"), &RoundSpec::for_workers(workers as u32)).await?;
        Ok(Self { uid: round.uid, content, offset })
    }

    /// Lets all workers publish at once, and waits until the round is Ready.
    pub(super) async fn publish(client: &Client, content: Content) -> Result<Self> {
        let round = Self::start(client, content, WORKERS).await?;
        try_join_all((0..WORKERS).map(|worker| round.publish_part(client.clone(), worker, WORKERS))).await?;
        client.wait(round.uid).await?;
        Ok(round)
    }

    /// The same with a single worker.
    pub(super) async fn publish_alone(client: &Client, content: Content) -> Result<Self> {
        let round = Self::start(client, content, 1).await?;
        round.publish_part(client.clone(), 0, 1).await?;
        client.wait(round.uid).await?;
        Ok(round)
    }

    /// Lets the first worker publish to all rounds, then the second, and so on, and waits until all are Ready. So no round can
    /// finish before all are three quarters full. Each publication has a new client, as a worker's process would.
    pub(super) async fn interleave(cluster: &Cluster, count: usize, content: Content) -> Result<Vec<Self>> {
        let (client, mut rounds) = (cluster.client()?, Vec::new());
        for _ in 0..count {
            rounds.push(Self::start(&client, content, WORKERS).await?);
        }
        for worker in 0..WORKERS {
            let publish = async |round: Self| round.publish_part(cluster.client()?, worker, WORKERS).await;
            stream::iter(rounds.iter().copied()).map(Ok).try_for_each_concurrent(AT_ONCE, publish).await?;
        }
        for round in &rounds {
            client.wait(round.uid).await?;
        }
        Ok(rounds)
    }

    /// On a task of its own, since workers do not share a processor.
    async fn publish_part(self, client: Client, worker: u64, workers: u64) -> Result<()> {
        let pairs = (worker..self.content.pairs).step_by(workers as usize).map(move |number| self.pair(number));
        let task = tokio::spawn(async move { client.publish(self.uid, format!("w{worker}"), pairs).await });
        task.await?.with_context(|| format!("worker {worker} cannot publish"))?;
        Ok(())
    }

    /// Checks the answers to private queries for a random published key and an absent one.
    pub(super) async fn check(self, client: &Client) -> Result<()> {
        check_answers(client, self.uid, &vec![self.pair(fastrand::u64(..self.content.pairs))], Mode::Pir).await
    }

    fn pair(self, number: u64) -> (Vec<u8>, Vec<u8>) {
        (key(number), value(self.offset + number, self.content.value_bytes))
    }
}

/// Checks each round in turn.
pub(super) async fn check_all(cluster: &Cluster, rounds: &[Round]) -> Result<()> {
    let client = cluster.client()?;
    for round in rounds {
        round.check(&client).await?;
    }
    Ok(())
}
