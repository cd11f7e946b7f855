//! Decides which key indexes stay in memory. An evicted one is built again from its chunks when an entry needs it.
//!
//! The apply thread never waits for memory, but no entry is applied while it builds an index. So if large rounds are filled side by
//! side, the leader lets them take turns, instead of having them evict each other with every chunk.

use std::time::{Duration, Instant};

use lru::LruCache;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::{cache_misses::MissCounter, ids::RoundUid};

/// An index of this size is built in about ten milliseconds, so its chunks never wait.
const QUICK_BYTES: u64 = 1 << 20;

/// A round counts as being filled for this long after its last chunk. That is longer than the largest default index takes to build.
const ACTIVE_TIME: Duration = Duration::from_millis(500);

/// How often a waiting chunk looks for room. Nothing signals that a round is no longer being filled.
const POLL_PAUSE: Duration = Duration::from_millis(25);

#[derive(Clone, Copy)]
struct IndexUse {
    bytes: u64,
    at: Instant,
}

struct Indexes {
    by_use: LruCache<RoundUid, IndexUse>,
    bytes: u64,
}

pub(super) struct IndexCache {
    limit_bytes: u64,
    indexes: Mutex<Indexes>,
    pub(super) misses: MissCounter,
}

impl IndexCache {
    pub(super) fn new(limit_bytes: u64) -> Self {
        let indexes = Mutex::new(Indexes { by_use: LruCache::unbounded(), bytes: 0 });
        Self { limit_bytes, indexes, misses: MissCounter::default() }
    }

    /// Records that an entry has used a round's index, which now takes `bytes`. Returns the rounds whose indexes must be evicted.
    pub(super) fn record_use(&self, uid: RoundUid, bytes: u64, now: Instant) -> Vec<RoundUid> {
        let mut indexes = self.indexes.lock();
        indexes.put(uid, IndexUse { bytes, at: now });
        let mut evicted = Vec::new();
        while indexes.bytes > self.limit_bytes
            && let Some(other) = indexes.next_to_evict(uid, now)
        {
            indexes.remove(other);
            evicted.push(other);
        }
        evicted
    }

    /// Records that a round has no index any more.
    pub(super) fn forget(&self, uid: RoundUid) {
        self.indexes.lock().remove(uid);
    }

    /// Records that no round has an index, as after a snapshot.
    pub(super) fn clear(&self) {
        *self.indexes.lock() = Indexes { by_use: LruCache::unbounded(), bytes: 0 };
    }

    /// Waits until a round's index of `bytes` is in memory, or fits beside those of the rounds that are being filled. Gives up after
    /// `time_limit`, since waiting only saves time.
    pub(super) async fn wait_for_room(&self, uid: RoundUid, bytes: u64, time_limit: Duration) {
        if bytes <= QUICK_BYTES {
            return;
        }
        let waiting = async {
            while !self.claim_room(uid, bytes, Instant::now()) {
                sleep(POLL_PAUSE).await;
            }
        };
        timeout(time_limit, waiting).await.ok();
    }

    fn claim_room(&self, uid: RoundUid, bytes: u64, now: Instant) -> bool {
        let mut indexes = self.indexes.lock();
        if indexes.by_use.contains(&uid) {
            return true;
        }
        let active_bytes: u64 = indexes.active(now).map(|(_, bytes)| bytes).sum();
        let has_room = active_bytes == 0 || active_bytes + bytes <= self.limit_bytes;
        if has_room {
            // It is built only once the chunk is committed, but other rounds must not take its room meanwhile.
            indexes.put(uid, IndexUse { bytes, at: now });
        }
        has_room
    }
}

impl Indexes {
    fn put(&mut self, uid: RoundUid, used: IndexUse) {
        self.remove(uid);
        self.bytes += used.bytes;
        self.by_use.put(uid, used);
    }

    fn remove(&mut self, uid: RoundUid) {
        self.bytes -= self.by_use.pop(&uid).map_or(0, |used| used.bytes);
    }

    /// The rounds that are being filled, with the sizes of their indexes.
    fn active(&self, now: Instant) -> impl Iterator<Item = (RoundUid, u64)> {
        let recent =
            self.by_use.iter().take_while(move |(_, used)| now.saturating_duration_since(used.at) < ACTIVE_TIME);
        recent.map(|(uid, used)| (*uid, used.bytes))
    }

    /// The least recently used index. If all rounds are being filled, it is the smallest instead: that is the quickest to build
    /// again, and the largest rounds get finished.
    fn next_to_evict(&self, kept: RoundUid, now: Instant) -> Option<RoundUid> {
        let (&oldest, used) = self.by_use.peek_lru()?;
        if now.saturating_duration_since(used.at) >= ACTIVE_TIME {
            return Some(oldest);
        }
        self.active(now).filter(|(uid, _)| *uid != kept).min_by_key(|(_, bytes)| *bytes).map(|(uid, _)| uid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn uid(round: u8) -> RoundUid {
        RoundUid([round; 16])
    }

    #[test]
    fn idle_indexes_are_evicted_first_and_then_the_smallest() {
        let (cache, start) = (IndexCache::new(100), Instant::now());
        let later = start + ACTIVE_TIME;
        assert_eq!(cache.record_use(uid(1), 40, start), []);
        assert_eq!(cache.record_use(uid(2), 45, later), []);
        assert_eq!(cache.record_use(uid(3), 10, later), []);
        assert_eq!(cache.record_use(uid(4), 30, later), [uid(1)]);
        assert_eq!(cache.record_use(uid(4), 50, later), [uid(3)]);
    }

    #[test]
    fn one_index_may_exceed_the_limit() {
        let (cache, now) = (IndexCache::new(100), Instant::now());
        cache.record_use(uid(1), 10, now);
        assert_eq!(cache.record_use(uid(2), 500, now), [uid(1)]);
        assert_eq!(cache.record_use(uid(2), 600, now), []);
    }

    #[test]
    fn a_round_with_an_evicted_index_waits_only_for_rounds_that_are_being_filled() {
        let (cache, start) = (IndexCache::new(100), Instant::now());
        cache.record_use(uid(1), 80, start);
        assert!(cache.claim_room(uid(1), 80, start) && !cache.claim_room(uid(2), 500, start));
        let later = start + ACTIVE_TIME;
        assert!(cache.claim_room(uid(2), 500, later) && !cache.claim_room(uid(3), 10, later));
        cache.forget(uid(2));
        assert!(cache.claim_room(uid(3), 10, later));
    }
}
