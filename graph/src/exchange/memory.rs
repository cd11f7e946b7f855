//! A run in memory, for simulations and for graphs that are in one place.

use std::{
    collections::{BTreeMap, HashMap},
    mem,
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::{
    Exchange, ExchangeError, Owners,
    agreement::{Offer, Share, compare, find_owners},
    check_declared,
};
use crate::{
    Ledger, LedgerError, Partition, Private,
    migration::Revision,
    privacy::{Features, Proposal, Standing},
};

/// One worker of a run within this process.
#[derive(Debug, Clone)]
pub struct Local {
    worker: usize,
    run: Arc<Run>,
}

#[derive(Debug)]
struct Run {
    name: String,
    workers: usize,
    rounds: Mutex<HashMap<String, Round>>,
    /// The digest of what each worker has published to each round.
    digests: Mutex<HashMap<(usize, String), blake3::Hash>>,
    offers: Mutex<Offers>,
    owners: Mutex<Option<Arc<Owners>>>,
    /// Changes whenever all workers have made an offer, or have published to a round.
    published: watch::Sender<()>,
}

/// What workers have offered in order to agree.
#[derive(Debug, Default)]
struct Offers {
    /// How often all workers have made an offer.
    completed: u64,
    /// Those offers, from the last time.
    last: Arc<(Vec<Offer>, Vec<Share>)>,
    /// The offers of those who wait for the others.
    waiting: BTreeMap<usize, (Offer, Share)>,
}

/// Of each worker that has published, its vertices and their values.
type Publications = HashMap<usize, (Vec<u64>, Private)>;

#[derive(Debug)]
enum Round {
    Open(Publications),
    /// The values of all vertices or owners, in order.
    Ready(Arc<[i64]>),
}

impl Local {
    /// A run of one worker, which has the whole graph.
    pub fn alone(run: impl Into<String>) -> Self {
        Self::of_workers(run, 1).swap_remove(0)
    }

    /// A name that no other run has. Under an earlier run's name, a ledger would repeat that run's releases.
    pub fn new_name() -> Result<String, LedgerError> {
        Ok(format!("local-{:016x}", getrandom::u64()?))
    }

    /// A run of this many workers, at least one. They must run at the same time, since each waits for the others.
    pub fn of_workers(run: impl Into<String>, workers: usize) -> Vec<Self> {
        let workers = workers.max(1);
        let (published, _) = watch::channel(());
        let (rounds, digests, offers, owners) = Default::default();
        let run = Arc::new(Run { name: run.into(), workers, rounds, digests, offers, owners, published });
        (0..workers).map(|worker| Self { worker, run: Arc::clone(&run) }).collect()
    }

    /// Adds this worker's offer. Returns how often all workers had made one before.
    fn offer(&self, offer: Offer, share: Share) -> u64 {
        let mut offers = self.run.offers.lock();
        let before = offers.completed;
        offers.waiting.insert(self.worker, (offer, share));
        if offers.waiting.len() == self.run.workers {
            offers.last = Arc::new(mem::take(&mut offers.waiting).into_values().unzip());
            offers.completed += 1;
            self.run.published.send_replace(());
        }
        before
    }

    /// The values of a round, once all workers have published.
    fn ready(&self, graph: &Partition, name: &str) -> Result<Option<Arc<[i64]>>, ExchangeError> {
        let mut rounds = self.run.rounds.lock();
        let round = rounds.get_mut(name).ok_or_else(|| ExchangeError::NotPublished(name.to_owned()))?;
        let publications = match round {
            Round::Ready(values) => return Ok(Some(Arc::clone(values))),
            Round::Open(publications) if publications.len() < self.run.workers => return Ok(None),
            Round::Open(publications) => &*publications,
        };
        let values: Arc<[i64]> =
            join(graph, publications).ok_or_else(|| ExchangeError::Incomplete(name.to_owned()))?.into();
        *round = Round::Ready(Arc::clone(&values));
        Ok(Some(values))
    }
}

/// The values of all vertices or owners, in order. `None` unless each vertex is in one publication.
fn join(graph: &Partition, publications: &Publications) -> Option<Vec<i64>> {
    let width = publications.values().next().map_or(1, |(_, values)| values.width());
    if width == 0 {
        let mut by_first_vertex: Vec<_> = publications.values().collect();
        by_first_vertex.sort_by_key(|(vertices, _)| vertices.first());
        return Some(by_first_vertex.into_iter().flat_map(|(_, values)| values.values()).copied().collect());
    }
    let mut all = vec![None; graph.all_vertices().len()];
    for (vertices, values) in publications.values() {
        for (&vertex, values) in vertices.iter().zip(values.values().chunks(width)) {
            if all[graph.vertex_set().position(vertex)?].replace(values).is_some() {
                return None;
            }
        }
    }
    Some(all.into_iter().collect::<Option<Vec<_>>>()?.concat())
}

impl Exchange for Local {
    fn name(&self) -> &str {
        &self.run.name
    }

    async fn agree(&self, graph: &Partition, ledger: &mut Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
        check_declared(&self.run.name, graph, ledger, proposal)?;
        // A run in memory stores no agreement, so its first release says which revision it has.
        let mut earlier = ledger.entries().iter().filter(|entry| entry.run == self.run.name);
        let revision = match earlier.find(|entry| entry.round == proposal.plan.first_round()) {
            Some(first) => Revision::of_release(first),
            None => Revision::LATEST,
        };
        // The other features matter only over a cluster.
        proposal.settlement.get_or_init(|| Features { revision, ..Features::default() });
        if self.run.digests.lock().contains_key(&(self.worker, proposal.plan.first_round().to_owned())) {
            let is_reused = proposal.standing == Standing::New;
            return if is_reused { Err(ExchangeError::RunReused(self.run.name.clone())) } else { Ok(()) };
        }
        let share = Share::of(graph);
        let own = Offer::new(&format!("worker {}", self.worker), graph, &share, proposal);
        let mut changes = self.run.published.subscribe();
        let before = self.offer(own.clone(), share);
        while proposal.can_pay && self.run.offers.lock().completed == before {
            // The sender is in `self.run`, so there will be changes.
            let _ = changes.changed().await;
        }
        let last = Arc::clone(&self.run.offers.lock().last);
        let (offers, shares) = &*last;
        compare(&self.run.name, &own, offers)?;
        let owners = find_owners(graph.vertex_set(), offers, shares)?;
        *self.run.owners.lock() = Some(Arc::new(owners));
        Ok(())
    }

    fn owners(&self) -> Option<Arc<Owners>> {
        self.run.owners.lock().clone()
    }

    #[expect(clippy::unused_async_trait_impl, reason = "nothing may be published before the future is polled")]
    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        if !values.fits(graph.vertices().len()) {
            return Err(ExchangeError::Misfit(values.round().to_owned()));
        }
        let digest = values.digest();
        if *self.run.digests.lock().entry((self.worker, values.round().to_owned())).or_insert(digest) != digest {
            return Err(ExchangeError::RunReused(self.run.name.clone()));
        }
        let mut rounds = self.run.rounds.lock();
        let round = rounds.entry(values.round().to_owned()).or_insert_with(|| Round::Open(HashMap::new()));
        if let Round::Open(publications) = round {
            // A worker that publishes again changes nothing, as in a cluster.
            publications.entry(self.worker).or_insert_with(|| (graph.vertices().to_vec(), values));
            if publications.len() == self.run.workers {
                self.run.published.send_replace(());
            }
        }
        Ok(())
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        let mut published = self.run.published.subscribe();
        loop {
            if let Some(values) = self.ready(graph, round)? {
                return Ok(values.to_vec());
            }
            // The sender is in `self.run`, so there will be changes.
            let _ = published.changed().await;
        }
    }
}
