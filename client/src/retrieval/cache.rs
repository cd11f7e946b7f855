//! Caches descriptions, hints and downloaded encodings of rounds that were read.

use std::{
    collections::{HashMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use silhouette_lists::{ChosenList, KnownList, ListChoice, PublicKey};
use silhouette_pir::Client as Reader;
use silhouette_proto::v1;
use tokio::sync::OnceCell;

use super::{Shape, download::Download};
use crate::{Agreement, Error, RoundUid};

/// How many started rounds are remembered: far more than are read at a time, and only a few kilobytes.
const STARTED_ROUNDS: usize = 256;

/// The rounds that were read last.
#[derive(Debug)]
pub(crate) struct RoundCache {
    capacity: usize,
    rounds: Mutex<VecDeque<Arc<CachedRound>>>,
    /// The expected lookups of rounds that this client started, from its own specs; latest first.
    started: Mutex<VecDeque<(RoundUid, u32)>>,
    /// The list of each series that was last read or published, for each set of public keys.
    lists: Mutex<HashMap<String, HashMap<Vec<PublicKey>, KnownList>>>,
}

/// Cached data of one round. A Ready round never changes, so the data cannot become outdated.
pub(crate) struct CachedRound {
    pub(crate) shape: Shape,
    /// Whether a majority gave this description. Clones of a client share the cache, but may differ in whom they trust.
    pub(super) is_agreed: AtomicBool,
    /// Created from the hint for the first query.
    pub(super) reader: OnceCell<Reader>,
    /// Whether a node has turned out to take only one query in a call.
    pub(super) has_older_node: AtomicBool,
    /// Downloaded when it is first needed.
    pub(super) encoding: OnceCell<Download>,
    /// Queries sent so far, including dummies and the copies for a majority.
    pub(super) queries: AtomicU64,
    /// The other parts, if this round carries the manifest of a list. So a list takes one place in the cache.
    parts: Mutex<Vec<Arc<Self>>>,
}

impl CachedRound {
    fn new(shape: &Shape) -> Arc<Self> {
        Arc::new(Self {
            shape: *shape,
            is_agreed: AtomicBool::new(false),
            reader: OnceCell::new(),
            has_older_node: AtomicBool::new(false),
            encoding: OnceCell::new(),
            queries: AtomicU64::new(0),
            parts: Mutex::default(),
        })
    }

    /// All parts of the list that this round ends, by their descriptions in its manifest. Cached data is kept only for an
    /// equal description.
    pub(crate) fn with_parts(self: Arc<Self>, shapes: &[v1::Shape]) -> Result<Vec<Arc<Self>>, Error> {
        let others = shapes.split_last().map_or(shapes, |(_, others)| others);
        let others = others.iter().map(Shape::from_wire).collect::<Result<Vec<_>, _>>()?;
        let mut parts = self.parts.lock();
        if !parts.iter().map(|part| &part.shape).eq(&others) {
            *parts = others.iter().map(Self::new).collect();
        }
        Ok(parts.iter().chain([&self]).cloned().collect())
    }
}

impl RoundCache {
    /// Creates a cache for this many rounds, at least one.
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), rounds: Mutex::default(), started: Mutex::default(), lists: Mutex::default() }
    }

    /// Remembers the expected lookups from the spec of a round that was started. 0 leaves the number to the cluster.
    pub(crate) fn note_started(&self, uid: RoundUid, expected_lookups: u32) {
        let mut started = self.started.lock();
        if expected_lookups > 0 && started.iter().all(|(known, _)| *known != uid) {
            started.push_front((uid, expected_lookups));
            started.truncate(STARTED_ROUNDS);
        }
    }

    /// Begins to choose the list of a series for a lookup.
    pub(crate) fn begin_choice(&self, series: &str, public_keys: &[PublicKey], now_ms: u64) -> ListChoice {
        let known = self.lists.lock().get(series).and_then(|known| known.get(public_keys)).cloned();
        ListChoice::new(series.to_owned(), public_keys.to_vec(), known.unwrap_or_default(), now_ms)
    }

    /// Remembers the list that was chosen.
    pub(crate) fn end_choice(&self, series: &str, public_keys: &[PublicKey], choice: &ListChoice, chosen: &ChosenList) {
        let mut lists = self.lists.lock();
        let known = lists.entry(series.to_owned()).or_default().entry(public_keys.to_vec()).or_default();
        *known = choice.to_remember(chosen, known);
    }

    /// Remembers a list that this client has put into service, for readers with these keys and all that have read the series.
    pub(crate) fn note_list(&self, series: &str, public_keys: &[PublicKey], round_id: &str) {
        let mut lists = self.lists.lock();
        let readers = lists.entry(series.to_owned()).or_default();
        readers.entry(public_keys.to_vec()).or_default();
        for known in readers.values_mut() {
            round_id.clone_into(&mut known.round_id);
        }
    }

    /// Forgets a round that this client has deleted, so that no lookup is answered from its download.
    pub(crate) fn forget(&self, uid: RoundUid) {
        self.rounds.lock().retain(|cached| cached.shape.uid() != uid);
    }

    /// Checks and caches a description that nodes have given with this agreement.
    pub(crate) fn accept(&self, shape: &Shape, agreement: Agreement) -> Result<Arc<CachedRound>, Error> {
        self.check_expected_lookups(shape)?;
        let cached = self.insert(shape);
        cached.is_agreed.fetch_or(agreement == Agreement::Majority, Ordering::Relaxed);
        Ok(cached)
    }

    /// Rejects a description whose expected lookups differ from the spec that the round was started with. Otherwise a
    /// malicious node could claim 1 and would see how many keys are looked up.
    fn check_expected_lookups(&self, shape: &Shape) -> Result<(), Error> {
        let found = shape.expected_lookups();
        let started = self.started.lock().iter().find(|(uid, _)| *uid == shape.uid()).copied();
        match started {
            Some((_, expected)) if expected != found && !shape.is_plain() => {
                let problem = format!("it expects {found} lookups, but the round was started with {expected}");
                Err(Error::inconsistent("the round's description", problem))
            }
            _ => Ok(()),
        }
    }

    /// Finds a cached round.
    pub(super) fn find(&self, uid: RoundUid) -> Option<Arc<CachedRound>> {
        let mut rounds = self.rounds.lock();
        let index = rounds.iter().position(|round| round.shape.uid() == uid)?;
        let round = rounds.remove(index)?;
        rounds.push_front(Arc::clone(&round));
        Some(round)
    }

    /// Caches a round, and drops the least recently used one. If the round is already cached with the same description,
    /// its data is kept.
    fn insert(&self, shape: &Shape) -> Arc<CachedRound> {
        if let Some(cached) = self.find(shape.uid()).filter(|round| round.shape == *shape) {
            return cached;
        }
        let round = CachedRound::new(shape);
        let mut rounds = self.rounds.lock();
        rounds.retain(|cached| cached.shape.uid() != shape.uid());
        rounds.push_front(Arc::clone(&round));
        rounds.truncate(self.capacity);
        round
    }
}

impl std::fmt::Debug for CachedRound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CachedRound").field("shape", &self.shape).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retrieval::shape::tests::{shape, uid};

    #[test]
    fn the_least_recently_read_round_is_evicted_first() {
        let cache = RoundCache::new(2);
        cache.insert(&shape(1));
        cache.insert(&shape(2));
        assert!(cache.find(uid(1)).is_some());
        cache.insert(&shape(3));
        assert!(cache.find(uid(1)).is_some() && cache.find(uid(2)).is_none() && cache.find(uid(3)).is_some());
    }

    #[test]
    fn a_round_is_cached_once() {
        let cache = RoundCache::new(2);
        let first = cache.insert(&shape(1));
        assert!(Arc::ptr_eq(&first, &cache.insert(&shape(1))));
        assert_eq!(cache.rounds.lock().len(), 1);
    }
}
