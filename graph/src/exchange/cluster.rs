//! A run over a cluster of Silhouette nodes.

mod attempts;
mod joining;
mod waiting;

use std::{collections::HashMap, fmt, sync::Arc, time::Duration};

use parking_lot::Mutex;
use silhouette_client::{Client, Mode, Phase, Reason, Round, RoundSpec, RoundUid};
use tokio::time::Instant;

use super::{Exchange, ExchangeError, Neighbours};
use crate::{
    Ledger, Origin, Partition, Private,
    privacy::{Drawing, Proposal, Standing},
};

/// What [`Progress::round`] is while workers join.
pub const AGREEMENT: &str = "agreement";
/// What [`Progress::round`] is while workers confirm that they agree.
pub const CONFIRMATION: &str = "confirmation";
/// Length of a value: a little-endian number, as `silhouettectl round get --value-type i64` shows it.
const VALUE_BYTES: usize = size_of::<i64>();

/// One worker of a run over a cluster.
///
/// Round `degrees` of run `friends-1` is the cluster's round `friends-1/degrees`, in which vertex 17 has the key
/// `vertex-17`. What nodes see of reading follows from public numbers: the whole round is downloaded, or each vertex makes
/// [a fixed number of queries](Run::with_queries). It never depends on edges.
///
/// A run needs [declared vertices](Origin) and a ledger on disk, unless it is a [simulation](Run::simulation).
///
/// ```no_run
/// use silhouette_client::Client;
/// use silhouette_graph::{Ledger, Partition, Run, algorithms::core_numbers};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::builder().endpoint("127.0.0.1:7601").build()?;
/// let run = Run::join(&client, "friends-1", "worker-3", 16);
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
    observe: Arc<dyn Fn(&Progress) + Send + Sync>,
    warn: Arc<dyn Fn(&Warning) + Send + Sync>,
    state: Arc<Mutex<State>>,
}

/// What a worker has learnt during a run.
#[derive(Debug)]
struct State {
    /// When the current algorithm began.
    begun: Instant,
    /// The names of all workers, if they were given or have been learnt.
    names: Vec<String>,
    /// Whether each vertex is known to have one owner.
    has_owners: bool,
    /// Whether a worker of version 0.2 takes part.
    has_older_worker: bool,
    /// The rounds that this worker has published to.
    rounds: HashMap<String, Publication>,
}

#[derive(Debug, Clone, Copy)]
struct Publication {
    uid: RoundUid,
    /// How many values each vertex has.
    width: usize,
    digest: blake3::Hash,
    /// Whether the round was seen to be Ready, so that reading it again neither waits nor reports progress.
    is_ready: bool,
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
    /// The part was split from a graph without declared vertices.
    #[error(
        "the vertices of this part were taken from the edges, so they show who has an edge at all; declare them with \
         split --vertices"
    )]
    VerticesNotDeclared,
    /// A worker has published without agreeing.
    #[error(
        "a worker of version 0.2 has published in this run, so the workers' arguments and vertices are not compared"
    )]
    NoAgreement,
    /// A worker reads by queries.
    #[error(
        "{worker} reads at most {queries} neighbours of a vertex, which lowers core numbers from about {queries} up"
    )]
    Capped {
        /// The worker with the fewest queries.
        worker: String,
        /// Their number for each vertex.
        queries: u32,
    },
}

impl Run {
    /// Takes part in a run of this many workers, under a name that no other worker of the run has. All workers give the
    /// same name for the run, and a new one for each run.
    pub fn join(client: &Client, run: impl Into<String>, worker: impl Into<String>, workers: u32) -> Self {
        let state = State {
            begun: Instant::now(),
            names: Vec::new(),
            has_owners: false,
            has_older_worker: false,
            rounds: HashMap::new(),
        };
        Self {
            client: client.clone(),
            name: run.into(),
            worker: worker.into(),
            workers,
            queries: None,
            deadline: None,
            is_simulation: false,
            observe: Arc::new(|_| ()),
            warn: Arc::new(|warning| tracing::warn!("{warning}")),
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Like [`join`](Self::join), with the names of all workers, so that a [deadline](Self::with_deadline) can name those
    /// that never came.
    pub fn join_named(client: &Client, run: impl Into<String>, worker: impl Into<String>, names: Vec<String>) -> Self {
        let joined = Self::join(client, run, worker, names.len() as u32);
        joined.state.lock().names = names;
        joined
    }

    /// Looks up neighbours by private queries, always this many for each vertex, instead of downloading each round. That
    /// takes less traffic for a worker with one or a few vertices in a large graph.
    ///
    /// If a vertex has more neighbours, this many are chosen by a hash of their numbers. One more edge then replaces a
    /// value that is read, instead of adding one. So no core number of this worker's vertices is greater than `queries`.
    #[must_use]
    pub fn with_queries(mut self, queries: u32) -> Self {
        self.queries = Some(queries);
        self
    }

    /// Gives up an algorithm that still waits for other workers after this time. Without it, workers have a day to agree, and then
    /// wait for each other's values without a limit.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// Accepts ledgers in memory and vertices that were not declared. **Nothing then limits what nodes learn**, so this is
    /// for tests and benchmarks with nodes that may see the whole graph.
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

    /// Refuses what would show edges to the nodes.
    fn check_protection(&self, graph: &Partition, is_durable: bool) -> Result<(), ExchangeError> {
        match graph.origin() {
            _ if self.is_simulation => Ok(()),
            Origin::OwnEdges => Err(ExchangeError::VerticesNotDeclared),
            _ if !is_durable => Err(ExchangeError::NoLedger),
            _ => Ok(()),
        }
    }

    /// Starts a round with this many values for each vertex. Its spec is public, and the same for each worker.
    async fn start(&self, graph: &Partition, round: &str, width: usize) -> Result<Round, ExchangeError> {
        let bytes = u32::try_from(width * VALUE_BYTES).map_err(|_| ExchangeError::Misfit(round.to_owned()))?;
        let vertices = graph.all_vertices().len() as u64;
        let spec = RoundSpec::for_workers(self.workers).max_pairs(vertices).values_of(bytes);
        match self.client.start_round(self.id(round), &spec).await {
            Err(error) if error.known_reason() == Some(Reason::RoundIdRetired) => Err(self.reused()),
            Err(error) if error.known_reason() == Some(Reason::RoundSpecDiffers) => {
                let other = self.client.get_round(self.id(round)).await?;
                let other_vertices = other.spec.max_pairs.unwrap_or_default();
                Err(match other.phase {
                    Phase::Open if other.workers_expected != self.workers => self.other_workers(&other),
                    Phase::Open if other_vertices != vertices => {
                        disagreement("the vertices", format!("{vertices} vertices"), other_vertices.to_string())
                    }
                    _ => self.reused(),
                })
            }
            started => Ok(started?),
        }
    }

    /// Has the cluster accept a round of each size that the plan needs, and checks that they are not those of another run.
    async fn reserve(&self, graph: &Partition, proposal: &Proposal) -> Result<(), ExchangeError> {
        let mut widths = Vec::new();
        for release in &proposal.plan.releases {
            if widths.contains(&release.width) {
                continue;
            }
            widths.push(release.width);
            let round = self.start(graph, &release.round, release.width).await?;
            let has_published = round.workers.iter().any(|worker| worker.published && worker.worker == self.worker);
            if proposal.standing == Standing::New && (has_published || round.phase != Phase::Open) {
                return Err(self.reused());
            }
        }
        Ok(())
    }

    /// Waits until a round can be read, and returns how many values each vertex has in it.
    async fn ready(&self, round: &str) -> Result<(RoundUid, usize), ExchangeError> {
        let known = self.state.lock().rounds.get(round).copied();
        let publication = known.ok_or_else(|| ExchangeError::NotPublished(round.to_owned()))?;
        let Publication { uid, width, is_ready, .. } = publication;
        if is_ready {
            return Ok((uid, width));
        }
        let ready = self.wait(uid, round).await?;
        // An administrator may have sealed it early.
        if ready.workers_published < ready.workers_expected {
            return Err(ExchangeError::Incomplete(round.to_owned()));
        }
        self.state.lock().rounds.insert(round.to_owned(), Publication { is_ready: true, ..publication });
        Ok((uid, width))
    }

    fn id(&self, round: &str) -> String {
        format!("{}/{round}", self.name)
    }

    fn reused(&self) -> ExchangeError {
        ExchangeError::RunReused(self.name.clone())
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
        if graph.origin() == Origin::Split && !self.is_simulation {
            (self.warn)(&Warning::VerticesNotDeclared);
        }
        joining::join(self, graph, ledger, proposal).await?;
        if proposal.can_pay { self.reserve(graph, proposal).await } else { Ok(()) }
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        self.check_protection(graph, values.is_durable)?;
        let (round, width, digest) = (values.round(), values.width(), values.digest());
        if values.values().len() != graph.vertices().len() * width {
            return Err(ExchangeError::Misfit(round.to_owned()));
        }
        let uid = self.start(graph, round, width).await?.uid;
        let bytes = |values: &[i64]| values.iter().flat_map(|value| value.to_le_bytes()).collect::<Vec<_>>();
        let pairs = graph.vertices().iter().zip(values.values().chunks(width));
        let pairs = pairs.map(|(&vertex, values)| (key(vertex), bytes(values)));
        let published = match self.client.publish(uid, &self.worker, pairs).await {
            Err(error) if error.known_reason() == Some(Reason::PublicationDiffers) => return Err(self.reused()),
            published => published?,
        };
        let rounds = &mut self.state.lock().rounds;
        // The cluster keeps this worker's first publication, and can no longer compare it.
        let is_first = rounds.get(round).map_or(values.drawing != Drawing::Now, |first| first.digest == digest);
        if published.unchecked && !is_first {
            return Err(self.reused());
        }
        rounds.insert(round.to_owned(), Publication { uid, width, digest, is_ready: false });
        Ok(())
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        let (uid, width) = self.ready(round).await?;
        let keys = graph.all_vertices().iter().copied().map(key);
        let answers = self.client.get_many(uid, keys).mode(Mode::Download).await?;
        let values: Option<Vec<_>> = answers.values().iter().map(|value| Some(numbers(value.as_deref()?))).collect();
        // A node that lies could make them longer than this worker's own.
        let values = values.filter(|values| values.iter().all(|value| value.len() == width));
        let values = values.ok_or_else(|| ExchangeError::Incomplete(round.to_owned()))?;
        self.state.lock().has_owners = true;
        Ok(values.concat())
    }

    async fn neighbours(&self, graph: &Partition, round: &str) -> Result<Neighbours, ExchangeError> {
        let Some(queries) = self.queries else { return Ok(Neighbours::of(graph, &self.all(graph, round).await?)) };
        // Without an agreement, only a download shows a vertex without an owner to every worker alike.
        if !self.state.lock().has_owners {
            self.all(graph, round).await?;
        }
        let (uid, _) = self.ready(round).await?;
        let mut lists = Vec::with_capacity(graph.vertices().len());
        for neighbours in graph.lists() {
            let keys = chosen(neighbours, queries as usize).into_iter().map(key);
            let answers = self.client.get_many(uid, keys).exactly(queries).mode(Mode::Pir).await?;
            let value = |value: &Option<Vec<u8>>| match numbers(value.as_deref()?)[..] {
                [value] => Some(value),
                _ => None,
            };
            // Only a node that lies can leave a value out now. It must not see this worker stop because of that.
            lists.push(answers.values().iter().filter_map(value).collect());
        }
        Ok(Neighbours::from_lists(lists))
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Run").field("name", &self.name).field("worker", &self.worker).finish_non_exhaustive()
    }
}

fn key(vertex: u64) -> String {
    format!("vertex-{vertex}")
}

fn numbers(bytes: &[u8]) -> Vec<i64> {
    bytes.as_chunks().0.iter().copied().map(i64::from_le_bytes).collect()
}

/// At most this many neighbours. Which ones depends on their numbers alone, so one edge more replaces at most one.
fn chosen(neighbours: &[u64], most: usize) -> Vec<u64> {
    let mut chosen = neighbours.to_vec();
    if chosen.len() > most {
        chosen.sort_by_cached_key(|neighbour| *blake3::hash(&neighbour.to_le_bytes()).as_bytes());
        chosen.truncate(most);
    }
    chosen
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

    #[test]
    fn one_neighbour_more_replaces_at_most_one_of_the_chosen() {
        let neighbours: Vec<u64> = (0..40).collect();
        for added in 40..60 {
            let (before, after) = (chosen(&neighbours, 10), chosen(&[&neighbours[..], &[added]].concat(), 10));
            assert_eq!(after.len(), 10);
            assert!(before.iter().filter(|vertex| !after.contains(vertex)).count() <= 1);
        }
        assert_eq!(chosen(&neighbours, 40), neighbours);
    }
}
