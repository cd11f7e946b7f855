//! Caches descriptions, hints and downloaded encodings of rounds that were read.

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::AtomicU64},
};

use parking_lot::Mutex;
use silhouette_pir::{Client as Reader, okvs::Encoding};
use tokio::sync::OnceCell;

use super::Shape;
use crate::{Error, RoundUid};

/// How many started rounds are remembered: far more than are read at a time, and only a few kilobytes.
const STARTED_ROUNDS: usize = 256;

/// The rounds that were read last.
#[derive(Debug)]
pub(crate) struct KeptRounds {
    most: usize,
    rounds: Mutex<VecDeque<Arc<KeptRound>>>,
    /// The expected lookups of rounds that this client started, from its own specs; latest first.
    started: Mutex<VecDeque<(RoundUid, u32)>>,
}

/// Cached data of one round. A Ready round never changes, so the data cannot become outdated.
pub(super) struct KeptRound {
    pub(super) shape: Shape,
    /// Created from the hint for the first query.
    pub(super) reader: OnceCell<Reader>,
    /// Downloaded when it is first needed.
    pub(super) encoding: OnceCell<Encoding>,
    /// Lookups made by queries so far, including dummies.
    pub(super) lookups: AtomicU64,
}

impl KeptRounds {
    /// Creates a cache for this many rounds, at least one.
    pub(crate) fn new(most: usize) -> Self {
        Self { most: most.max(1), rounds: Mutex::default(), started: Mutex::default() }
    }

    /// Remembers the expected lookups from the spec of a round that was started. 0 leaves the number to the cluster.
    pub(crate) fn note_started(&self, uid: RoundUid, expected_lookups: u32) {
        let mut started = self.started.lock();
        if expected_lookups > 0 && started.iter().all(|(known, _)| *known != uid) {
            started.push_front((uid, expected_lookups));
            started.truncate(STARTED_ROUNDS);
        }
    }

    /// Rejects a description whose expected lookups differ from the spec that the round was started with. Otherwise a
    /// malicious node could claim 1 and would see how many keys are looked up.
    pub(super) fn check_expected_lookups(&self, shape: &Shape) -> Result<(), Error> {
        let found = shape.expected_lookups();
        let started = self.started.lock().iter().find(|(uid, _)| *uid == shape.uid()).copied();
        match started {
            Some((_, expected)) if expected != found => {
                let problem = format!("it expects {found} lookups, but the round was started with {expected}");
                Err(Error::inconsistent("the round's description", problem))
            }
            _ => Ok(()),
        }
    }

    /// Finds a cached round.
    pub(super) fn find(&self, uid: RoundUid) -> Option<Arc<KeptRound>> {
        let mut rounds = self.rounds.lock();
        let index = rounds.iter().position(|round| round.shape.uid() == uid)?;
        let round = rounds.remove(index)?;
        rounds.push_front(Arc::clone(&round));
        Some(round)
    }

    /// Caches a round, and drops the least recently used one. If the round is already cached with the same description,
    /// its data is kept.
    pub(super) fn keep(&self, shape: &Shape) -> Arc<KeptRound> {
        if let Some(kept) = self.find(shape.uid()).filter(|kept| kept.shape == *shape) {
            return kept;
        }
        let round = Arc::new(KeptRound {
            shape: *shape,
            reader: OnceCell::new(),
            encoding: OnceCell::new(),
            lookups: AtomicU64::new(0),
        });
        let mut rounds = self.rounds.lock();
        rounds.retain(|kept| kept.shape.uid() != shape.uid());
        rounds.push_front(Arc::clone(&round));
        rounds.truncate(self.most);
        round
    }
}

impl std::fmt::Debug for KeptRound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeptRound").field("shape", &self.shape).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retrieval::shape::tests::{shape, uid};

    #[test]
    fn the_least_recently_read_round_is_evicted_first() {
        let kept = KeptRounds::new(2);
        kept.keep(&shape(1));
        kept.keep(&shape(2));
        assert!(kept.find(uid(1)).is_some());
        kept.keep(&shape(3));
        assert!(kept.find(uid(1)).is_some() && kept.find(uid(2)).is_none() && kept.find(uid(3)).is_some());
    }

    #[test]
    fn a_round_is_kept_once() {
        let kept = KeptRounds::new(2);
        let first = kept.keep(&shape(1));
        assert!(Arc::ptr_eq(&first, &kept.keep(&shape(1))));
        assert_eq!(kept.rounds.lock().len(), 1);
    }
}
