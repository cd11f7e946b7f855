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
    /// The round states only its workers, which call `exchange` and `get_many`.
    Exchange,
    /// The same with separate calls to publish and to wait.
    WithoutFlags,
    /// Like `Exchange`, in a round that also states that its values are numbers.
    Numbers,
    /// A plain round, through `exchange`. It has a bound and values of a fixed length, as do the next two.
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
            Self::Exchange | Self::WithoutFlags => spec,
            Self::Numbers => spec.value_type(ValueType::U64),
            Self::Queries | Self::Unread => spec.max_pairs(PAIRS).values_of(VALUE_BYTES),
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
    pub(super) const fn new(clients: Vec<Client>, workload: Workload) -> Self {
        Self { clients, workload }
    }

    pub(super) fn of(cluster: &Cluster, workload: Workload) -> Result<Self> {
        Ok(Self::new((0..WORKERS).map(|_| cluster.client()).collect::<Result<_>>()?, workload))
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
    let (spec, name) = (workload.spec(), format!("w{worker}"));
    let uid = match workload {
        Workload::Exchange | Workload::Numbers | Workload::Plain => client.exchange(id, &spec, name, part).await?.uid,
        Workload::WithoutFlags => client.wait(client.start_and_publish(id, &spec, name, part).await?.round).await?.uid,
        Workload::Queries | Workload::Unread | Workload::DefaultValues => {
            client.wait(client.start_and_publish(id, &spec, name, part).await?.round).without_download().await?.uid
        }
    };
    match workload {
        Workload::Exchange | Workload::WithoutFlags | Workload::Numbers | Workload::Plain => {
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
