//! Clients that call every node at random, without retries, and record what each answer shows.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use silhouette_harness::{cluster::Cluster, waiting::eventually, wire::Wire};
use tokio::{task::JoinSet, time::sleep};

use super::{
    Event,
    calls::{Call, Request, Target, WORKERS},
    model::{Operation, Spec, View},
};

/// Pause between two calls. They do not wait for each other, so a paused node finds fresh ones when it continues.
const CALL_PAUSE: Duration = Duration::from_millis(20);
/// Calls are about one of this many latest rounds, ...
const ROUNDS_IN_USE: usize = 3;
/// ... to which one is added after about this many calls. The checker needs the history of a round to be short.
const CALLS_PER_ROUND: u32 = 30;

/// How often each request is made. Most rounds live through all their phases before they are deleted.
const WEIGHTS: [(Request, usize); 12] = [
    (Request::Start, 3),
    (Request::StartAndPublish, 2),
    (Request::Exchange, 2),
    (Request::PublishBatch, 3),
    (Request::PublishValues, 2),
    (Request::Seal, 1),
    (Request::Delete, 1),
    (Request::Get, 6),
    (Request::List, 2),
    (Request::Watch, 2),
    (Request::Lookup, 2),
    (Request::WaitAndDownload, 2),
];

/// The clients of a schedule.
pub(super) struct Clients {
    shared: Arc<Shared>,
    at_random: JoinSet<()>,
}

struct Shared {
    nodes: Vec<(String, Wire)>,
    begun: Instant,
    has_large_rounds: bool,
    random: Mutex<fastrand::Rng>,
    /// The uid of each round, once an answer has shown it.
    uids: Mutex<Vec<Option<String>>>,
    calls: Mutex<JoinSet<()>>,
    events: Mutex<Vec<Event>>,
}

impl Clients {
    pub(super) fn begin(cluster: &Cluster, random: fastrand::Rng, has_large_rounds: bool) -> Result<Self> {
        let node = |index| Ok((cluster.endpoints().remove(index), cluster.node(index).wire()?));
        let shared = Arc::new(Shared {
            nodes: (0..cluster.nodes().len()).map(node).collect::<Result<_>>()?,
            begun: Instant::now(),
            has_large_rounds,
            random: Mutex::new(random),
            uids: Mutex::new(vec![None]),
            calls: Mutex::default(),
            events: Mutex::default(),
        });
        let at_random = [Arc::clone(&shared).call_at_random()].into_iter().collect();
        Ok(Self { shared, at_random })
    }

    /// Starts a new round at a node, and returns it once the node has acknowledged that.
    pub(super) async fn start_at(&self, node: usize) -> Result<usize> {
        let round = self.shared.add_round();
        eventually("a round is started", async || {
            if self.call(node, round, Request::Start).await.is_none() {
                // A random call may have started it with another spec, and lost its answer.
                self.call(node, round, Request::Get).await;
            }
            ensure!(self.knows_uid(round), "no answer has shown its uid");
            Ok(round)
        })
        .await
    }

    /// Makes every call but a deletion about a round at a node, and does not wait for the answers.
    pub(super) fn ask(&self, node: usize, round: usize) {
        let requests = WEIGHTS.into_iter().filter(|(request, _)| *request != Request::Delete);
        requests.for_each(|(request, _)| self.shared.spawn(node, round, request));
    }

    /// Stops calling at random, and waits for the calls under way.
    pub(super) async fn stop(&mut self) {
        self.at_random.shutdown().await;
        let calls = std::mem::take(&mut *self.shared.calls.lock());
        calls.join_all().await;
    }

    /// Returns the number of a round that no call has named yet.
    pub(super) fn add_round(&self) -> usize {
        self.shared.add_round()
    }

    /// Whether an answer has shown that the round was started.
    pub(super) fn knows_uid(&self, round: usize) -> bool {
        self.shared.uids.lock()[round].is_some()
    }

    /// Makes a call, records it, and returns the last thing that it has shown of the round.
    pub(super) async fn call(&self, node: usize, round: usize, request: Request) -> Option<View> {
        self.shared.call(node, round, request, usual_spec(round)).await
    }

    pub(super) fn into_events(self) -> Vec<Event> {
        std::mem::take(&mut *self.shared.events.lock())
    }
}

/// Every other round is plain, and half of each kind have no bound.
fn usual_spec(round: usize) -> Spec {
    Spec { max_pairs: (round % 4 < 2).then_some(2), plain: round % 2 == 1 }
}

impl Shared {
    /// Whether a round without a bound outgrows its first charge. Few do, since their publications and encodings are slow.
    fn is_large(&self, round: usize) -> bool {
        self.has_large_rounds && round % 8 == 2
    }

    async fn call_at_random(self: Arc<Self>) {
        let requests: Vec<_> = WEIGHTS.into_iter().flat_map(|(request, weight)| vec![request; weight]).collect();
        let mut random = self.random.lock().fork();
        loop {
            if random.u32(..CALLS_PER_ROUND) == 0 {
                self.add_round();
            }
            let rounds = self.uids.lock().len();
            let round = random.usize(rounds.saturating_sub(ROUNDS_IN_USE)..rounds);
            self.spawn(random.usize(..self.nodes.len()), round, requests[random.usize(..requests.len())]);
            sleep(CALL_PAUSE).await;
        }
    }

    fn add_round(&self) -> usize {
        let mut uids = self.uids.lock();
        uids.push(None);
        uids.len() - 1
    }

    fn spawn(self: &Arc<Self>, node: usize, round: usize, request: Request) {
        let (shared, mut spec) = (Arc::clone(self), usual_spec(round));
        // One start in five differs, in one option or the other.
        match self.random.lock().u8(..10) {
            0 => spec.max_pairs = Some(if self.is_large(round) { 20_000 } else { 3 }),
            1 => spec.plain = !spec.plain,
            _ => {}
        }
        self.calls.lock().spawn(async move {
            shared.call(node, round, request, spec).await;
        });
    }

    async fn call(&self, node: usize, round: usize, request: Request, spec: Spec) -> Option<View> {
        let uid = self.uids.lock()[round].clone();
        let call = self.draw_call(request, spec, uid.is_some());
        let (endpoint, wire) = self.nodes[node].clone();
        let target = Target {
            endpoint,
            wire,
            id: format!("round-{round}"),
            uid: uid.unwrap_or_default(),
            is_large: self.is_large(round),
        };
        let begun = self.begun.elapsed();
        let operations = Box::pin(call.make(target)).await;
        let (ended, mut seen) = (self.begun.elapsed(), None);
        for operation in operations {
            if let Operation::Saw(view) = operation {
                seen = Some(view);
            }
            self.events.lock().push(Event { round, node, request: call.request, begun, ended, operation });
        }
        if let Some(View::Round { uid, .. } | View::Uid(uid)) = seen {
            self.uids.lock()[round] = Some(format!("{uid:032x}"));
        }
        seen
    }

    /// Draws the arguments of a request, or of a substitute if that request cannot be made.
    fn draw_call(&self, mut request: Request, spec: Spec, knows_uid: bool) -> Call {
        let mut random = self.random.lock();
        if request.needs_uid() && !knows_uid {
            request = if random.bool() { Request::Start } else { Request::StartAndPublish };
        }
        Call { request, spec, worker: random.usize(..WORKERS.len()), value: random.u8(..2) }
    }
}
