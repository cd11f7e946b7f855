//! A run over a cluster of Silhouette nodes.

mod attempts;
mod blocks;
mod joining;
mod migration;
mod packing;
mod values;
mod waiting;

use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use attempts::AttemptRounds;
use blocks::Positions;
use packing::Packing;
use parking_lot::Mutex;
use silhouette_client::{Agreement, Client, Round, RoundUid, Wait};
use tokio::time::{Instant, timeout};
use values::Publication;

use super::{Exchange, ExchangeError, Neighbours, Owners, check_declared};
use crate::{
    Ledger, Origin, Partition, Private,
    privacy::{Features, Proposal},
};

/// What [`Progress::round`] is while workers join.
pub const AGREEMENT: &str = "agreement";
/// What [`Progress::round`] is while workers confirm that they agree.
pub const CONFIRMATION: &str = "confirmation";
/// Larger graphs are always packed: by default, a round has no room for more keys.
const MAX_UNPACKED_VERTICES: usize = 1 << 20;
/// How long the cluster keeps a run's finished rounds. A worker that starts again reads all of them, so this is the week
/// that the others wait for it, and a day for the steps before.
const RETENTION: Duration = Duration::from_hours(8 * 24);
/// Time limit for the one call by which a worker withdraws. A person who has pressed Ctrl-C is waiting for it.
const WITHDRAWING: Duration = Duration::from_secs(5);

/// One worker of a run over a cluster.
///
/// Round `degrees` of run `friends-1` is the cluster's round `friends-1/degrees`, in which vertex 17 has the key
/// `vertex-17`, unless the run is [packed](Run::packed). What nodes see of reading follows from public numbers: the
/// whole round is downloaded, or each vertex makes [a fixed number of queries](Run::with_queries). It never depends on
/// edges. If no worker makes queries, the rounds are [plain](silhouette_client::RoundSpec::plain).
///
/// A node that lies could raise what an edge costs if workers make queries or count triangles. Such a worker therefore
/// believes only a [majority](Agreement::Majority), and is refused with fewer than three endpoints, unless its client
/// was built with [`Agreement::AnyNode`].
///
/// A run needs [declared vertices](Origin) and a ledger on disk, unless it is a [simulation](Run::simulation).
///
/// ```no_run
/// use silhouette_client::Client;
/// use silhouette_graph::{Ledger, Partition, Run, algorithms::core_numbers};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::builder().endpoint("127.0.0.1:7601").build()?;
/// let run = Run::join(&client, "friends-1", "worker-3", 16).packed();
/// let graph = Partition::open("parts/3.txt")?;
/// let mut ledger = Ledger::open("parts/3.ledger")?;
/// let cores = core_numbers(&run, &graph, &mut ledger, "0.5".parse()?, 2).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Run {
    client: Client,
    name: String,
    worker: String,
    workers: u32,
    queries: Option<u32>,
    deadline: Option<Duration>,
    is_simulation: bool,
    wants_packing: bool,
    observe: Arc<dyn Fn(&Progress) + Send + Sync>,
    warn: Arc<dyn Fn(&Warning) + Send + Sync>,
    remind: Arc<dyn Fn(&str) + Send + Sync>,
    state: Arc<Mutex<State>>,
}

/// What a worker has learnt during a run.
#[derive(Debug)]
struct State {
    /// When the current algorithm began.
    begun: Instant,
    /// The names of all workers, if they were given or have been learnt.
    names: Arc<[String]>,
    /// Whether each vertex is known to have one owner.
    has_owners: bool,
    /// Who they are, if the workers have agreed.
    owners: Option<Arc<Owners>>,
    /// How many lookups rounds are planned for; `None` if no worker is known to make any.
    lookups: Option<u32>,
    /// Whether the current algorithm charges a release to one end of an edge, so that all must read the same order.
    is_one_ended: bool,
    /// What all workers have in common.
    features: Features,
    /// Whether the run was begun without an agreement.
    skips_agreements: bool,
    /// The attempt that this worker has confirmed, until all others have.
    confirmed_attempt: Option<u32>,
    /// The rounds that the workers have agreed to pack.
    packed_rounds: HashSet<String>,
    /// The rounds that this worker has published to.
    rounds: HashMap<String, Publication>,
    /// The rest of the call that has published to the latest of them, until that round is waited for.
    latest_wait: Option<(RoundUid, Wait<'static>)>,
    /// Where the neighbours' values were in the last round.
    positions: Option<Positions>,
}

/// How far a round has come.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The name of the round, [`AGREEMENT`] or [`CONFIRMATION`].
    pub round: String,
    /// How many workers have published.
    pub published: u32,
    /// How many workers take part.
    pub workers: u32,
}

/// What people should know about a run, although it goes on.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Warning {
    /// A worker has published without agreeing.
    #[error(
        "a worker has published in this run without an agreement, so the workers' arguments and vertices are not compared"
    )]
    NoAgreement,
    /// A worker reads by queries, and cannot make up for the neighbours that it leaves out.
    #[error(
        "{worker} reads at most {queries} neighbours of a vertex, which lowers core numbers from about {queries} up"
    )]
    Capped {
        /// The worker with the fewest queries.
        worker: String,
        /// Their number for each vertex.
        queries: u32,
    },
    /// Another worker reads by queries, so this one gets fewer releases than it would have made.
    #[error(
        "{worker} reads by queries, so the run has one release instead of two, which can double this worker's error; a \
         new run with --releases 2 (releases=2 in Python) avoids that, but lowers core numbers to about the number \
         of queries"
    )]
    OneRelease {
        /// The worker with the fewest queries.
        worker: String,
    },
    /// This worker has given up, but the cluster has not recorded that.
    #[error(
        "this worker could not withdraw from the run, so the others may still be charged; start it again, or tell them"
    )]
    NotWithdrawn,
    /// A mirror has voted among too few nodes, so one node that lies could be believed.
    #[error("{0}")]
    WeakMajority(String),
}

impl Run {
    /// Takes part in a run of this many workers, under a name that no other worker of the run has. All workers give the
    /// same name for the run, and a new one for each run.
    pub fn join(client: &Client, run: impl Into<String>, worker: impl Into<String>, workers: u32) -> Self {
        let state = State {
            begun: Instant::now(),
            names: Arc::default(),
            has_owners: false,
            owners: None,
            lookups: None,
            is_one_ended: false,
            features: Features::default(),
            skips_agreements: false,
            confirmed_attempt: None,
            packed_rounds: HashSet::new(),
            rounds: HashMap::new(),
            latest_wait: None,
            positions: None,
        };
        let worker = worker.into();
        Self {
            client: client.listing_only(Some(&worker)),
            name: run.into(),
            worker,
            workers,
            queries: None,
            deadline: None,
            is_simulation: false,
            wants_packing: false,
            observe: Arc::new(|_| ()),
            warn: Arc::new(|warning| tracing::warn!("{warning}")),
            remind: Arc::new(|sentence| tracing::warn!("{sentence}")),
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Like [`join`](Self::join), with the names of all workers, so that a [long wait](Self::on_long_wait) or a
    /// [deadline](Self::with_deadline) can name those that never came.
    pub fn join_named(client: &Client, run: impl Into<String>, worker: impl Into<String>, names: Vec<String>) -> Self {
        let joined = Self::join(client, run, worker, names.len() as u32);
        joined.state.lock().names = names.into();
        joined
    }

    /// Looks up neighbours by private queries, always this many for each vertex, instead of downloading each round. That
    /// takes less traffic for a worker with one or a few vertices in a large graph.
    ///
    /// If a vertex has more neighbours, this many are chosen by a hash of their numbers. One more edge then replaces a
    /// value that is read, instead of adding one, which doubles the sensitivity of a sum of values with both signs.
    /// See [`core_numbers_with`](crate::algorithms::core_numbers_with) for what it does to core numbers.
    #[must_use]
    pub fn with_queries(mut self, queries: u32) -> Self {
        self.queries = Some(queries);
        self
    }

    /// Publishes the values of many vertices under one key, with only as many bytes as they need. That is many times
    /// faster, but all workers must ask for it. Graphs of more than 2^20 vertices are always packed.
    #[must_use]
    pub fn packed(mut self) -> Self {
        self.wants_packing = true;
        self
    }

    /// Gives up an algorithm that still waits for other workers after this time. Without it, workers have a day to
    /// agree, and then a week for each round of values.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// Accepts ledgers in memory, vertices that were not declared, and a single endpoint. **Nothing then limits what nodes
    /// learn**, so this is for tests and benchmarks with nodes that may see the whole graph.
    #[must_use]
    pub fn simulation(mut self) -> Self {
        self.is_simulation = true;
        self
    }

    /// Calls this whenever a worker has published to a round that is waited for.
    #[must_use]
    pub fn on_progress(mut self, observe: impl Fn(&Progress) + Send + Sync + 'static) -> Self {
        self.observe = Arc::new(observe);
        self
    }

    /// Calls this with each warning, instead of logging it through `tracing`.
    #[must_use]
    pub fn on_warning(mut self, warn: impl Fn(&Warning) + Send + Sync + 'static) -> Self {
        self.warn = Arc::new(warn);
        self
    }

    /// Calls this with a sentence that names the missing workers, instead of logging it through `tracing`: once a round
    /// has been waited for ten seconds, and then at growing intervals of up to an hour.
    #[must_use]
    pub fn on_long_wait(mut self, remind: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.remind = Arc::new(remind);
        self
    }

    /// Takes back this worker's confirmation if others have yet to confirm, so that they do not pay for a run that it
    /// has left. Call it after cancelling an algorithm, as on Ctrl-C; one that fails withdraws by itself.
    pub async fn withdraw(&self) {
        let Some(number) = self.state.lock().confirmed_attempt else { return };
        let started = timeout(WITHDRAWING, AttemptRounds { run: self, number }.next().start_offers()).await;
        // Only now, so that a concurrent call waits for the cluster too.
        let is_first = self.state.lock().confirmed_attempt.take().is_some();
        if is_first && !matches!(started, Ok(Ok(_))) {
            (self.warn)(&Warning::NotWithdrawn);
        }
    }

    /// Refuses what would show edges to the nodes.
    fn check_protection(&self, graph: &Partition, is_durable: bool) -> Result<(), ExchangeError> {
        match graph.origin() {
            _ if self.is_simulation => Ok(()),
            Origin::OwnEdges => Err(ExchangeError::VerticesNotDeclared),
            _ if !is_durable => Err(ExchangeError::NoLedger),
            _ => Ok(()),
        }
    }

    fn is_packed(&self, graph: &Partition) -> bool {
        self.wants_packing || graph.all_vertices().len() > MAX_UNPACKED_VERTICES
    }

    /// Whether a node that lies could raise what an edge costs.
    fn needs_majority(&self) -> bool {
        self.queries.is_some() || self.state.lock().is_one_ended
    }

    /// Refuses to depend on a single node, unless the user has chosen to.
    fn check_endpoints(&self) -> Result<(), silhouette_client::Error> {
        const TOO_FEW: &str = "a run that makes queries or counts triangles needs three or more nodes as endpoints, since \
                               a single node that lies could learn neighbours or double what an edge costs; name them, or \
                               pass --trust any-node (trust=\"any-node\" in Python) if you trust every node; nothing was \
                               charged";
        let trusts_any_node = self.client.with_default_agreement(Agreement::Majority).agreement() == Agreement::AnyNode;
        if self.needs_majority() && !trusts_any_node && self.client.endpoint_count() < Agreement::ENOUGH_ENDPOINTS {
            return Err(silhouette_client::Error::InvalidArgument(TOO_FEW.to_owned()));
        }
        Ok(())
    }

    /// The client that reads what workers have published.
    fn reader(&self) -> Client {
        if self.needs_majority() && self.client.endpoint_count() >= Agreement::ENOUGH_ENDPOINTS {
            self.client.with_default_agreement(Agreement::Majority)
        } else {
            self.client.clone()
        }
    }

    /// Checks that a Ready round has this uid, if a majority is to be believed. One node could have named another
    /// round's.
    async fn check_uid(&self, round: &str, uid: RoundUid) -> Result<(), ExchangeError> {
        let reader = self.reader();
        if reader.agreement() == Agreement::Majority && reader.shape(self.id(round)).await?.uid() != uid {
            return Err(self.reused());
        }
        Ok(())
    }

    fn id(&self, round: &str) -> String {
        format!("{}/{round}", self.name)
    }

    fn reused(&self) -> ExchangeError {
        ExchangeError::RunReused(self.name.clone())
    }

    fn expired(&self, round: &str) -> ExchangeError {
        ExchangeError::Expired(self.id(round))
    }

    fn other_workers(&self, round: &Round) -> ExchangeError {
        disagreement("the number of workers", self.workers.to_string(), round.workers_expected.to_string())
    }
}

/// A difference from the spec of a round that another worker has started.
fn disagreement(subject: &'static str, own: String, other: String) -> ExchangeError {
    ExchangeError::Disagreement { subject, own, worker: "the worker that started the run".to_owned(), other }
}

impl Exchange for Run {
    fn name(&self) -> &str {
        &self.name
    }

    fn queries(&self) -> Option<u32> {
        self.queries
    }

    async fn agree(&self, graph: &Partition, ledger: &mut Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
        self.check_protection(graph, ledger.is_durable())?;
        self.state.lock().begun = Instant::now();
        self.state.lock().is_one_ended = proposal.plan.is_one_ended();
        if !self.is_simulation {
            check_declared(&self.name, graph, ledger, proposal)?;
            self.check_endpoints()?;
        }
        if let Err(error) = joining::join(self, graph, ledger, proposal).await {
            self.withdraw().await;
            return Err(error);
        }
        // Only the votes on the agreement have shown which endpoints are mirrors.
        let reader = self.reader();
        for warning in reader.take_warnings().into_iter().filter(|_| reader.agreement() == Agreement::Majority) {
            (self.warn)(&Warning::WeakMajority(warning));
        }
        if proposal.can_pay { self.reserve(graph, proposal).await } else { Ok(()) }
    }

    fn owners(&self) -> Option<Arc<Owners>> {
        self.state.lock().owners.clone()
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        self.check_protection(graph, values.is_durable)?;
        self.publish_values(graph, &values).await
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        self.download(graph, round, Packing::unpack).await
    }

    async fn neighbours(&self, graph: &Partition, round: &str) -> Result<Neighbours, ExchangeError> {
        match self.queries {
            Some(queries) => self.query(graph, round, queries).await,
            None => {
                self.download(graph, round, |packing, found| {
                    packing.neighbours(graph, found, &mut self.state.lock().positions)
                })
                .await
            }
        }
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Run").field("name", &self.name).field("worker", &self.worker).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Epsilon, Ledger,
        algorithms::{core_numbers, triangles},
    };

    #[test]
    fn computations_may_be_spawned() {
        const fn is_send<T: Send>(_: &T) {}
        let client = Client::builder().endpoint("127.0.0.1:1").build().expect("a client");
        let (run, epsilon) = (Run::join(&client, "r", "w0", 1), Epsilon::ZERO);
        let graph = Partition::new([], []).expect("no vertices");
        let ledger = &mut Ledger::in_memory(epsilon);
        is_send(&core_numbers(&run, &graph, ledger, epsilon, 2));
        is_send(&triangles(&run, &graph, ledger, epsilon));
    }
}
