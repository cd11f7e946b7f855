//! The memory for encoding, loading and fetching. What these jobs leave free is a [cache](super::cache) of tables.
//!
//! A job takes one permit for its peak. Small jobs have memory of their own. All others get their turn in the order in which they
//! ask, and evict tables to make room. A job that exceeds the pool runs alone, within the node's whole budget.
//!
//! # Why every job gets its permit
//! - Nobody waits for a permit while holding another one, or a table.
//! - No permit waits for Raft. While a job [waits](Pool::is_awaited), the reconciler stores results that are not Ready yet, which
//!   makes them evictable, and drops those that it cannot store.
//! - Lists are evicted for a job that cannot fit beside them.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, watch};

use super::{
    LoadedRound,
    cache::{Evicted, TableCache},
    held::HeldRound,
    permit::{Permit, Usage},
};
use crate::{ids::RoundUid, memory_shares::MemoryShares};

/// A job needs more memory than the node's whole budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the round needs more memory than this node's budget")]
pub(super) struct ExceedsBudget;

/// The tables that are in memory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[expect(clippy::struct_field_names, reason = "the postfix is the unit")]
pub(crate) struct CacheUse {
    pub(crate) table_bytes: u64,
    pub(crate) hint_bytes: u64,
    /// How much both may take while no job runs.
    pub(crate) capacity_bytes: u64,
}

impl CacheUse {
    pub(crate) fn bytes(self) -> u64 {
        self.table_bytes + self.hint_bytes
    }
}

pub(super) struct Pool {
    shares: MemoryShares,
    /// The number of rounds, whose records take their memory from the pool.
    rounds: AtomicUsize,
    small_jobs: Arc<Semaphore>,
    /// Held by the one job that may take memory from the pool next. Tokio's lock is fair.
    turn: tokio::sync::Mutex<()>,
    usage: Arc<Usage>,
    cache: Mutex<TableCache>,
    /// The number of jobs that have found no room.
    waiting: watch::Sender<usize>,
    /// Signals that a list may have to be loaded.
    pub(super) lists_due: Notify,
}

/// What a job can do at its turn.
enum Attempt {
    Proceed(Permit),
    /// Try again once these tables are dropped.
    Retry(Evicted),
    /// Wait until other jobs or queries have ended.
    Wait,
}

impl Pool {
    pub(super) fn new(shares: MemoryShares) -> Self {
        Self {
            shares,
            rounds: AtomicUsize::new(0),
            small_jobs: Arc::new(Semaphore::new(shares.small_jobs_bytes() as usize)),
            turn: tokio::sync::Mutex::default(),
            usage: Arc::default(),
            cache: Mutex::default(),
            waiting: watch::Sender::new(0),
            lists_due: Notify::new(),
        }
    }

    pub(super) fn shares(&self) -> MemoryShares {
        self.shares
    }

    pub(super) fn set_round_count(&self, rounds: usize) {
        self.rounds.store(rounds, Ordering::Relaxed);
    }

    fn capacity_bytes(&self) -> u64 {
        self.shares.pool_bytes(self.rounds.load(Ordering::Relaxed))
    }

    /// How much memory lists may keep beside a job of this size.
    fn room_for_lists(&self, job_bytes: u64) -> u64 {
        self.shares.alone_bytes(self.rounds.load(Ordering::Relaxed)).saturating_sub(job_bytes)
    }

    /// Waits for the memory of a job.
    pub(super) async fn acquire(&self, bytes: u64) -> Result<Permit, ExceedsBudget> {
        if bytes > self.shares.budget_bytes {
            return Err(ExceedsBudget);
        }
        if self.shares.is_small(bytes) {
            return Ok(self.acquire_small(bytes).await);
        }
        let _turn = self.turn.lock().await;
        let mut waiting = None;
        loop {
            match self.attempt(bytes) {
                Attempt::Proceed(permit) => return Ok(permit),
                Attempt::Retry(evicted) => drop(evicted),
                Attempt::Wait => {
                    waiting.get_or_insert_with(|| Waiter::new(&self.waiting));
                    self.usage.changed.notified().await;
                }
            }
        }
    }

    /// Takes the memory of a small job, unless that means waiting.
    pub(super) fn acquire_if_small(&self, bytes: u64) -> Option<Permit> {
        let bytes = self.shares.is_small(bytes).then_some(bytes as u32)?;
        Arc::clone(&self.small_jobs).try_acquire_many_owned(bytes).ok().map(Permit::Small)
    }

    async fn acquire_small(&self, bytes: u64) -> Permit {
        if let Some(permit) = self.acquire_if_small(bytes) {
            return permit;
        }
        let _waiting = Waiter::new(&self.waiting);
        Permit::Small(Arc::clone(&self.small_jobs).acquire_many_owned(bytes as u32).await.expect("it is never closed"))
    }

    fn attempt(&self, bytes: u64) -> Attempt {
        let (mut cache, room_for_lists) = (self.cache.lock(), self.room_for_lists(bytes));
        let (ordinary, favoured) = (cache.ordinary_bytes(), cache.favoured_bytes());
        // Other jobs, their unstored results, and evicted tables that still answer a query.
        let busy = self.usage.bytes().saturating_sub(ordinary + favoured);
        // What may stay beside the job and the lists. Even a job that runs alone tolerates a few small tables, since they never
        // stop arriving.
        let room = self.capacity_bytes().saturating_sub(favoured + bytes).max(self.shares.small_jobs_bytes());
        if busy > room {
            Attempt::Wait
        } else if favoured > room_for_lists {
            self.lists_due.notify_one();
            Attempt::Retry(cache.evict_favoured(room_for_lists))
        } else if busy + ordinary > room {
            Attempt::Retry(cache.evict_ordinary(room - busy))
        } else {
            Attempt::Proceed(self.usage.claim(bytes))
        }
    }

    /// Takes memory only if it is free, and no other job has asked for any.
    pub(super) fn acquire_if_free(&self, bytes: u64) -> Option<Permit> {
        let _turn = self.turn.try_lock().ok()?;
        (self.usage.bytes() + bytes <= self.capacity_bytes()).then(|| self.usage.claim(bytes))
    }

    /// Whether a job waits for memory.
    pub(super) fn is_awaited(&self) -> bool {
        *self.waiting.borrow() > 0
    }

    pub(super) fn watch_waiting(&self) -> watch::Receiver<usize> {
        self.waiting.subscribe()
    }

    /// Caches a table whose files are stored, in exchange for the permit of the job that made it.
    pub(super) fn insert(&self, table: Arc<LoadedRound>, job: Permit) {
        let mut cache = self.cache.lock();
        table.permit.get_or_init(|| self.usage.claim(table.memory_bytes()));
        let mut evicted = Vec::from_iter(cache.insert(table));
        // Only a small job has not made room in the pool yet.
        if matches!(job, Permit::Small(_)) {
            let excess = self.usage.bytes().saturating_sub(self.capacity_bytes());
            let kept = cache.ordinary_bytes().saturating_sub(excess).max(self.shares.small_jobs_bytes());
            evicted.extend(cache.evict_ordinary(kept));
            evicted.extend(cache.evict_favoured(self.shares.budget_bytes));
        }
        drop((job, cache));
        self.usage.changed.notify_one();
    }

    /// The round's table, if it is cached. That counts as a use.
    pub(super) fn get(&self, held: &HeldRound) -> Option<Arc<LoadedRound>> {
        self.cache.lock().get(held.uid).filter(|table| table.files() == held.files).cloned()
    }

    /// Like [`Pool::get`], but does not delay the table's eviction.
    pub(super) fn peek(&self, held: &HeldRound) -> Option<Arc<LoadedRound>> {
        self.cache.lock().peek(held.uid).filter(|table| table.files() == held.files).cloned()
    }

    pub(super) fn remove(&self, uid: RoundUid) {
        // Its memory is freed after the lock.
        let removed = self.cache.lock().remove(uid);
        drop(removed);
    }

    /// Names the rounds whose tables are evicted last.
    pub(super) fn set_lists(&self, lists: &[RoundUid]) {
        self.cache.lock().set_lists(lists);
        self.lists_due.notify_one();
    }

    /// Whether a job could get this much memory without evicting a list.
    pub(super) fn fits_beside_lists(&self, bytes: u64) -> bool {
        bytes <= self.shares.budget_bytes && self.cache.lock().favoured_bytes() <= self.room_for_lists(bytes)
    }

    /// Keeps the tables of these rounds from evicting each other, for as long as the result lives.
    pub(super) fn want<'a>(&'a self, rounds: &'a [RoundUid]) -> WantedRounds<'a> {
        self.cache.lock().add_wanted(rounds);
        WantedRounds { pool: self, rounds }
    }

    pub(super) fn cache_use(&self) -> CacheUse {
        let cache = self.cache.lock();
        let hint_bytes = cache.tables().map(|table| table.hint().len() as u64).sum();
        let table_bytes = cache.ordinary_bytes() + cache.favoured_bytes() - hint_bytes;
        CacheUse { table_bytes, hint_bytes, capacity_bytes: self.capacity_bytes() }
    }
}

/// Counts a job as waiting until this is dropped.
struct Waiter<'a>(&'a watch::Sender<usize>);

impl<'a> Waiter<'a> {
    fn new(count: &'a watch::Sender<usize>) -> Self {
        count.send_modify(|count| *count += 1);
        Self(count)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

/// See [`Pool::want`].
pub(super) struct WantedRounds<'a> {
    pool: &'a Pool,
    rounds: &'a [RoundUid],
}

impl Drop for WantedRounds<'_> {
    fn drop(&mut self) {
        self.pool.cache.lock().remove_wanted(self.rounds);
    }
}

#[cfg(test)]
mod tests;
