//! Runs seeded schedules of slow links, hanging disks, kills and replaced leaders, and checks the history of all calls.
//!
//! Clients call every node all the time, and never retry. Each call is recorded with its start, its end and its answer. A
//! linearizability checker then looks for an order of the calls in which a model of rounds gives the same answers.
//! Rounds are independent in that model, so each is checked by itself. A seed repeats a schedule, but not its exact timing.
//!
//! A cluster that only ever asks for retries would be linearizable too. So each schedule ends with a check of progress.

mod calls;
mod clients;
mod episodes;
mod model;
mod progress;

use std::{collections::BTreeMap, fmt::Write as _, time::Duration};

use anyhow::{Context as _, Result, ensure};
pub use calls::Request;
use clients::Clients;
pub use episodes::Episode;
use model::Operation;
use silhouette_harness::cluster::Cluster;

/// What one call has shown about a round. A call may have several of these: its changes, and the round that it returns.
#[derive(Debug, Clone)]
pub struct Event {
    round: usize,
    node: usize,
    pub request: Request,
    /// Both count from the start of the schedule.
    begun: Duration,
    ended: Duration,
    operation: Operation,
}

impl Event {
    /// Whether the call has changed the round, or may have.
    pub fn is_change(&self) -> bool {
        matches!(self.operation, Operation::Answered(_, model::Answer::Done) | Operation::Lost(_))
    }
}

/// The calls of one schedule.
#[derive(Debug, Clone)]
pub struct History {
    pub events: Vec<Event>,
}

impl History {
    /// Runs these episodes one after another on a cluster [with links and syncs](Cluster::with_links_and_syncs).
    /// Fails if one has no effect, or if the cluster makes no progress afterwards.
    pub async fn record(cluster: &mut Cluster, episodes: &[Episode], seed: u64) -> Result<Self> {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut clients = Clients::begin(cluster, random.fork()).await?;
        for episode in episodes {
            episode.run(cluster, &clients, &mut random).await.with_context(|| format!("in the episode {episode:?}"))?;
        }
        ensure!(cluster.links()?.waits().delayed > 0, "no message was delayed");
        cluster.links()?.delay_all(Duration::ZERO);
        clients.stop().await;
        progress::check(&clients, cluster.nodes().len()).await.context("after the last fault")?;
        Ok(Self { events: clients.into_events() })
    }

    /// Lists the calls about the first round whose history is not linearizable; `None` if all are.
    pub fn violation(&self) -> Option<String> {
        let mut rounds: BTreeMap<usize, Vec<&Event>> = BTreeMap::new();
        self.events.iter().for_each(|event| rounds.entry(event.round).or_default().push(event));
        let is_rejected = |events: &Vec<&Event>| {
            !model::is_linearizable(events.iter().map(|event| (event.begun, event.ended, event.operation)))
        };
        let mut events = rounds.into_values().find(is_rejected)?;
        events.sort_by_key(|event| event.begun);
        let mut text = format!("no order of these calls about round {} explains their answers:\n", events[0].round);
        for Event { node, request, begun, ended, operation, .. } in events {
            let (begun, ended, node) = (begun.as_secs_f64(), ended.as_secs_f64(), node + 1);
            writeln!(text, "{begun:8.4} s to {ended:8.4} s  node{node}  {request:?}: {operation:?}").ok();
        }
        Some(text)
    }
}
