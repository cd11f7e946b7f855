//! Limits the bytes of entries in memory: committed entries that wait to be applied, and proposed bulk commands.
//!
//! On a leader few entries wait to be applied, because proposals hold their share of the bulk budget until then. A
//! follower, however, acknowledges entries once they are on disk, so it could receive them faster than it applies them
//! and fill its memory. Above the limit, the node stops reading the streams that bring entries, and their senders stop.
//! Votes and heartbeats use another stream. The raft thread itself never waits.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use parking_lot::Mutex;
use raft::prelude::Entry;
use tokio::sync::{oneshot, watch};

use crate::ids::{RoundUid, WorkerName};

/// The committed entries that wait to be applied, counted in bytes.
pub(super) struct Backlog {
    bytes: watch::Sender<usize>,
    limit: usize,
}

impl Backlog {
    /// Creates an empty backlog, which has room while it holds less than `limit` bytes.
    pub(super) fn new(limit: usize) -> Self {
        Self { bytes: watch::Sender::new(0), limit }
    }

    pub(super) fn add<'a>(&self, entries: impl Iterator<Item = &'a Entry>) {
        let added = bytes(entries);
        self.bytes.send_modify(|bytes| *bytes += added);
    }

    /// Removes `applied` bytes, as counted by [`bytes()`].
    pub(super) fn remove(&self, applied: usize) {
        self.bytes.send_modify(|bytes| *bytes -= applied);
    }

    pub(super) fn bytes(&self) -> usize {
        *self.bytes.borrow()
    }

    /// Waits until the backlog has room.
    pub(super) async fn room(&self) {
        // The wait cannot fail, because `self` owns the sender.
        self.bytes.subscribe().wait_for(|bytes| *bytes < self.limit).await.ok();
    }
}

/// Returns the size of the entries in bytes.
pub(super) fn bytes<'a>(entries: impl Iterator<Item = &'a Entry>) -> usize {
    entries.map(|entry| entry.data.len()).sum()
}

/// A publisher; each has its own queue.
pub(super) type Publisher = (RoundUid, WorkerName);

/// A byte budget with one queue per publisher.
#[derive(Clone)]
pub(super) struct ByteBudget {
    queues: Arc<Mutex<Queues>>,
    capacity: usize,
}

struct Queues {
    available: usize,
    waiting: BTreeMap<Publisher, VecDeque<Waiter>>,
    /// Waiting publishers, in the order of their turns.
    turns: VecDeque<Publisher>,
}

struct Waiter {
    bytes: usize,
    grant: oneshot::Sender<Permit>,
}

/// A share of the budget; returned when dropped.
pub(super) struct Permit {
    bytes: usize,
    queues: Arc<Mutex<Queues>>,
}

impl ByteBudget {
    /// Creates a budget of `capacity` bytes.
    pub(super) fn new(capacity: usize) -> Self {
        let queues = Queues { available: capacity, waiting: BTreeMap::new(), turns: VecDeque::new() };
        Self { queues: Arc::new(Mutex::new(queues)), capacity }
    }

    /// Waits for `bytes`, or for the whole budget if `bytes` exceeds it.
    pub(super) async fn acquire(&self, publisher: Publisher, bytes: usize) -> Permit {
        let (grant, granted) = oneshot::channel();
        {
            let mut queues = self.queues.lock();
            let queue = queues.waiting.entry(publisher.clone()).or_default();
            queue.push_back(Waiter { bytes: bytes.min(self.capacity), grant });
            if queue.len() == 1 {
                queues.turns.push_back(publisher);
            }
            queues.grant(&self.queues);
        }
        granted.await.expect("a waiter is dropped only after its bytes were granted")
    }
}

impl Queues {
    /// Grants bytes in turn, while enough are available for the next waiter.
    fn grant(&mut self, owner: &Arc<Mutex<Self>>) {
        while let Some(publisher) = self.turns.pop_front() {
            let Some(queue) = self.waiting.get_mut(&publisher) else { continue };
            let Some(waiter) = queue.pop_front_if(|waiter| waiter.bytes <= self.available) else {
                self.turns.push_front(publisher);
                return;
            };
            if queue.is_empty() {
                self.waiting.remove(&publisher);
            } else if waiter.grant.is_closed() {
                // A caller that has gone does not cost its publisher a turn.
                self.turns.push_front(publisher);
            } else {
                self.turns.push_back(publisher);
            }
            self.available -= waiter.bytes;
            let permit = Permit { bytes: waiter.bytes, queues: Arc::clone(owner) };
            if let Err(mut unwanted) = waiter.grant.send(permit) {
                // The caller has gone. Dropping the permit with its bytes would lock these queues again.
                self.available += std::mem::take(&mut unwanted.bytes);
            }
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.bytes > 0 {
            let mut queues = self.queues.lock();
            queues.available += self.bytes;
            queues.grant(&self.queues);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt as _, future::BoxFuture};

    use super::*;

    #[test]
    fn there_is_room_again_once_enough_is_applied() {
        let entry = |bytes| Entry { data: vec![0; bytes], ..Entry::default() };
        let backlog = Backlog::new(100);
        assert!(backlog.room().now_or_never().is_some());
        backlog.add([entry(60), entry(60)].iter());
        assert_eq!(backlog.bytes(), 120);
        let mut waits = backlog.room().boxed();
        assert!((&mut waits).now_or_never().is_none());
        backlog.remove(20);
        assert!((&mut waits).now_or_never().is_none(), "all of it is taken");
        backlog.remove(1);
        assert!(waits.now_or_never().is_some());
    }

    fn publisher(name: &str) -> Publisher {
        (RoundUid([0; 16]), name.parse().unwrap())
    }

    fn ask<'a>(budget: &'a ByteBudget, name: &str, bytes: usize) -> BoxFuture<'a, Permit> {
        let mut asked = budget.acquire(publisher(name), bytes).boxed();
        assert!((&mut asked).now_or_never().is_none(), "{name} must wait");
        asked
    }

    #[test]
    fn publishers_take_turns_while_bytes_are_scarce() {
        let budget = ByteBudget::new(10);
        let held = budget.acquire(publisher("held"), 10).now_or_never().unwrap();
        let mut greedy: Vec<_> = (0..3).map(|_| ask(&budget, "greedy", 10)).collect();
        let mut modest = ask(&budget, "modest", 10);
        drop(held);
        let first = greedy.remove(0).now_or_never().unwrap();
        assert!((&mut modest).now_or_never().is_none());
        drop(first);
        let second = modest.now_or_never().expect("it is the modest publisher's turn");
        assert!((&mut greedy[0]).now_or_never().is_none());
        drop(second);
        assert!((&mut greedy[0]).now_or_never().is_some());
    }

    #[test]
    fn a_cancelled_caller_returns_its_bytes() {
        let budget = ByteBudget::new(10);
        let held = budget.acquire(publisher("a"), 10).now_or_never().unwrap();
        drop(ask(&budget, "b", 10));
        drop(held);
        assert!(budget.acquire(publisher("c"), 10).now_or_never().is_some());
    }

    #[test]
    fn a_publisher_that_asks_again_keeps_its_turn() {
        let budget = ByteBudget::new(10);
        let held = budget.acquire(publisher("held"), 10).now_or_never().unwrap();
        drop(ask(&budget, "again", 10));
        let mut other = ask(&budget, "other", 10);
        let again = ask(&budget, "again", 10);
        drop(held);
        assert!(again.now_or_never().is_some());
        assert!((&mut other).now_or_never().is_some());
    }

    #[test]
    fn a_command_beyond_the_budget_takes_all_of_it() {
        let budget = ByteBudget::new(10);
        let held = budget.acquire(publisher("a"), 1000).now_or_never().unwrap();
        let waits = ask(&budget, "b", 1);
        drop(held);
        assert!(waits.now_or_never().is_some());
    }
}
