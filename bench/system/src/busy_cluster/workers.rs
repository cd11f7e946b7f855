//! What the workers of a small round do with Silhouette.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid, ValueType};
use silhouette_harness::{cluster::Cluster, rounds::Pairs};
use silhouette_report::rounds::{key, value};

use super::{PAIRS, WORKERS, wanted_by};
use crate::rounds::{VALUE_BYTES, parts};

/// A kind of round, and how its workers read it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Workload {
    /// The round states only its workers, and the client chooses between queries and a download.
    WithoutFlags,
    /// The round also states that its values are numbers.
    Numbers,
    /// The round has a bound and values of a fixed length, as do the next three. The client downloads a round this small.
    Bounded,
    /// A plain round is downloaded in the call that waits for it, much as with etcd.
    Plain,
    /// The workers insist on private queries.
    Queries,
    Unread,
    /// The round does not state the length of its values, so it has rows for 64 bytes. Nobody reads it.
    DefaultValues,
}

impl Workload {
    fn spec(self) -> RoundSpec {
        let spec = RoundSpec::for_workers(WORKERS as u32);
        match self {
            Self::WithoutFlags => spec,
            Self::Numbers => spec.value_type(ValueType::U64),
            Self::Bounded | Self::Queries | Self::Unread => spec.max_pairs(PAIRS).values_of(VALUE_BYTES),
            Self::Plain => spec.max_pairs(PAIRS).values_of(VALUE_BYTES).plain(),
            Self::DefaultValues => spec.max_pairs(PAIRS),
        }
    }
}

/// Each worker has one client for all of its rounds.
pub(super) struct Workers {
    clients: Vec<Client>,
    workload: Workload,
}

impl Workers {
    pub(super) fn of(cluster: &Cluster, workload: Workload) -> Result<Self> {
        Ok(Self { clients: (0..WORKERS).map(|_| cluster.client()).collect::<Result<_>>()?, workload })
    }

    /// Runs a round that each of its workers starts. Fails as soon as one of them does.
    pub(super) async fn run(&self, id: String) -> Result<RoundUid> {
        let workers = self.clients.iter().cloned().zip(parts(WORKERS, PAIRS, VALUE_BYTES)).enumerate();
        let tasks = workers.map(|(worker, (client, part))| {
            let task = tokio::spawn(work(client, id.clone(), worker, part, self.workload));
            async { task.await? }
        });
        Ok(try_join_all(tasks).await?[0])
    }
}

async fn work(client: Client, id: String, worker: usize, part: Pairs, workload: Workload) -> Result<RoundUid> {
    let uid = client.start_and_publish(id, &workload.spec(), format!("w{worker}"), part).await?.round;
    let wait = client.wait(uid);
    if workload == Workload::Plain { wait.and_download() } else { wait }.await?;
    match workload {
        Workload::WithoutFlags | Workload::Numbers | Workload::Bounded | Workload::Plain => {
            look_up(&client, uid, worker, Mode::default()).await?;
        }
        Workload::Queries => look_up(&client, uid, worker, Mode::Pir).await?,
        Workload::Unread | Workload::DefaultValues => {}
    }
    Ok(uid)
}

/// Looks up a worker's six keys, and checks their values.
pub(super) async fn look_up(client: &Client, round: RoundUid, worker: usize, mode: Mode) -> Result<()> {
    let answers = client.get_many(round, wanted_by(worker).map(key)).mode(mode).await?;
    let expected: Vec<_> = wanted_by(worker).map(|number| Some(value(number, VALUE_BYTES))).collect();
    ensure!(answers.values() == expected, "a lookup is wrong");
    Ok(())
}
