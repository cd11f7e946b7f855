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
use calls::Request;
use clients::Clients;
pub use episodes::Episode;
use model::Operation;
use silhouette_harness::cluster::Cluster;

/// What one call has shown about a round. A call may have several of these: its changes, and the round that it returns.
#[derive(Debug, Clone)]
pub struct Event {
    round: usize,
    node: usize,
    request: Request,
    /// Both count from the start of the schedule.
    begun: Duration,
    ended: Duration,
    operation: Operation,
}

/// The calls of one schedule.
#[derive(Debug, Clone)]
pub struct History {
    pub events: Vec<Event>,
}

impl History {
    /// Runs these episodes one after another on a cluster [with links and syncs](Cluster::with_links_and_syncs).
    /// Fails if one has no effect, or if the cluster makes no progress afterwards. Large rounds need a memory budget of 64 MiB.
    pub async fn record(
        cluster: &mut Cluster,
        episodes: &[Episode],
        seed: u64,
        has_large_rounds: bool,
    ) -> Result<Self> {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut clients = Clients::begin(cluster, random.fork(), has_large_rounds)?;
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

/// Wrong answers that real nodes once gave, after a leader was replaced without noticing it.
#[cfg(test)]
mod tests {
    use silhouette_client::Reason;

    use super::{
        model::{Answer, Change, Spec, View},
        *,
    };

    const REPLACED_LEADER: usize = 0;
    const SUCCESSOR: usize = 1;

    /// The successor acknowledges the start of a round after 100 ms. The replaced leader is asked about it at `begun_ms`.
    fn violation(begun_ms: u64, request: Request, answer: Operation) -> Option<String> {
        let event = |node, begun_ms, request, operation| {
            let (begun, ended) = (Duration::from_millis(begun_ms), Duration::from_millis(begun_ms + 100));
            Event { round: 7, node, request, begun, ended, operation }
        };
        let start = Operation::Answered(Change::Start(Spec::default()), Answer::Done);
        let events =
            vec![event(SUCCESSOR, 0, Request::Start, start), event(REPLACED_LEADER, begun_ms, request, answer)];
        History { events }.violation()
    }

    fn is_wrong_only_after_the_start(request: Request, answer: Operation) {
        let found = violation(101, request, answer).expect("the answer is wrong");
        assert!(found.contains("round 7") && found.contains(&format!("node1  {request:?}")), "{found}");
        assert_eq!(violation(99, request, answer), None);
    }

    #[test]
    fn a_replaced_leader_that_refuses_writes_from_its_outdated_state_is_found() {
        let publish = Change::Publish { worker: 0, value: 1 };
        for (request, change) in [(Request::PublishBatch, publish), (Request::Delete, Change::Delete)] {
            is_wrong_only_after_the_start(request, Operation::Answered(change, Answer::Refused(Reason::RoundNotFound)));
        }
    }

    #[test]
    fn a_read_that_is_stale_after_a_late_confirmation_is_found() {
        is_wrong_only_after_the_start(Request::Get, Operation::Saw(View::NotFound));
    }
}
