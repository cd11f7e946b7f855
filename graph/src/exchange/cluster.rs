//! A run over a cluster of Silhouette nodes.

use std::{collections::HashMap, fmt, sync::Arc};

use parking_lot::Mutex;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};

use super::{Exchange, ExchangeError, Neighbours};
use crate::{Partition, Private};

/// Length of a value: a little-endian number, as `silhouettectl round get --value-type i64` shows it.
const VALUE_BYTES: usize = size_of::<i64>();

/// One worker of a run over a cluster.
///
/// Round `degrees` of run `friends-1` is the cluster's round `friends-1/degrees`, in which vertex 17 has the key
/// `vertex-17`. What nodes see of reading follows from public numbers: the whole round is downloaded, or each vertex makes
/// [a fixed number of queries](Run::with_queries). It never depends on edges.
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
    observe: Arc<dyn Fn(&Progress) + Send + Sync>,
    /// The rounds that this worker has published to, and how many values each vertex has in them.
    rounds: Arc<Mutex<HashMap<String, (RoundUid, usize)>>>,
}

/// How far a round has come.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The name of the round.
    pub round: String,
    /// How many workers have published.
    pub published: u32,
    /// How many workers take part.
    pub workers: u32,
}

impl Run {
    /// Takes part in a run of this many workers, under a name that no other worker of the run has. All workers give the
    /// same name for the run, and a new one for each run.
    pub fn join(client: &Client, run: impl Into<String>, worker: impl Into<String>, workers: u32) -> Self {
        Self {
            client: client.clone(),
            name: run.into(),
            worker: worker.into(),
            workers,
            queries: None,
            observe: Arc::new(|_| ()),
            rounds: Arc::default(),
        }
    }

    /// Looks up neighbours by private queries, always this many for each vertex, instead of downloading each round. That
    /// takes less traffic for a worker with one or a few vertices in a large graph.
    ///
    /// If a vertex has more neighbours, this many are chosen by a hash of their numbers. One more edge then replaces a
    /// value that is read, instead of adding one.
    #[must_use]
    pub fn with_queries(mut self, queries: u32) -> Self {
        self.queries = Some(queries);
        self
    }

    /// Calls this whenever a worker has published to a round that is waited for.
    #[must_use]
    pub fn on_progress(mut self, observe: impl Fn(&Progress) + Send + Sync + 'static) -> Self {
        self.observe = Arc::new(observe);
        self
    }

    /// Waits until a round can be read, and returns how many values each vertex has in it.
    async fn ready(&self, round: &str) -> Result<(RoundUid, usize), ExchangeError> {
        let known = self.rounds.lock().get(round).copied();
        let (uid, width) = known.ok_or_else(|| ExchangeError::NotPublished(round.to_owned()))?;
        let mut last = None;
        let observe = |state: &silhouette_client::Round| {
            let (published, workers) = (state.workers_published, state.workers_expected);
            // A round changes in other ways, too.
            if last.replace(published) != Some(published) {
                (self.observe)(&Progress { round: round.to_owned(), published, workers });
            }
        };
        self.client.wait(uid).on_change(observe).await?;
        Ok((uid, width))
    }

    fn id(&self, round: &str) -> String {
        format!("{}/{round}", self.name)
    }
}

impl Exchange for Run {
    fn name(&self) -> &str {
        &self.name
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        let (round, width) = (values.round(), values.width());
        if values.values().len() != graph.vertices().len() * width {
            return Err(ExchangeError::Misfit(round.to_owned()));
        }
        // All of this is public, and the same for each worker.
        let bytes = u32::try_from(width * VALUE_BYTES).map_err(|_| ExchangeError::Misfit(round.to_owned()))?;
        let vertices = graph.all_vertices().len() as u64;
        let spec = RoundSpec::for_workers(self.workers).max_pairs(vertices).values_of(bytes);
        let uid = self.client.start_round(self.id(round), &spec).await?.uid;
        let bytes = |values: &[i64]| values.iter().flat_map(|value| value.to_le_bytes()).collect::<Vec<_>>();
        let pairs = graph.vertices().iter().zip(values.values().chunks(width));
        let pairs = pairs.map(|(&vertex, values)| (key(vertex), bytes(values)));
        self.client.publish(uid, &self.worker, pairs).await?;
        self.rounds.lock().insert(round.to_owned(), (uid, width));
        Ok(())
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        let (uid, width) = self.ready(round).await?;
        let keys = graph.all_vertices().iter().copied().map(key);
        let answers = self.client.get_many(uid, keys).mode(Mode::Download).await?;
        let values: Option<Vec<_>> = answers.values().iter().map(|value| Some(numbers(value.as_deref()?))).collect();
        // A node that lies could make them longer than this worker's own.
        let values = values.filter(|values| values.iter().all(|value| value.len() == width));
        Ok(values.ok_or_else(|| ExchangeError::Incomplete(round.to_owned()))?.concat())
    }

    async fn neighbours(&self, graph: &Partition, round: &str) -> Result<Neighbours, ExchangeError> {
        let Some(queries) = self.queries else { return Ok(Neighbours::of(graph, &self.all(graph, round).await?)) };
        let (uid, _) = self.ready(round).await?;
        let mut lists = Vec::with_capacity(graph.vertices().len());
        for neighbours in graph.lists() {
            let keys = chosen(neighbours, queries as usize).into_iter().map(key);
            let answers = self.client.get_many(uid, keys).exactly(queries).mode(Mode::Pir).await?;
            let value = |value: &Option<Vec<u8>>| match numbers(value.as_deref()?)[..] {
                [value] => Some(value),
                _ => None,
            };
            // A missing value must not change what this worker does next: nodes would see it.
            lists.push(answers.values().iter().map(|answer| value(answer).unwrap_or_default()).collect());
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
