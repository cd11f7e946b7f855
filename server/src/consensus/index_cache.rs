//! Decides which key indexes stay in memory. An evicted one is built again from its chunks when an entry needs it.

use lru::LruCache;

use crate::ids::RoundUid;

/// The sizes of the indexes in memory, by their last use. Only the apply thread uses it.
pub(super) struct IndexCache {
    limit_bytes: u64,
    by_use: LruCache<RoundUid, u64>,
    bytes: u64,
}

impl IndexCache {
    pub(super) fn new(limit_bytes: u64) -> Self {
        Self { limit_bytes, by_use: LruCache::unbounded(), bytes: 0 }
    }

    /// Records that an entry has used a round's index, which now takes `bytes`. Returns the rounds whose indexes must be evicted. That
    /// is never this one, since applying an entry must not wait for memory.
    pub(super) fn record_use(&mut self, uid: RoundUid, bytes: u64) -> Vec<RoundUid> {
        self.bytes = self.bytes + bytes - self.by_use.put(uid, bytes).unwrap_or(0);
        let mut evicted = Vec::new();
        while self.bytes > self.limit_bytes
            && self.by_use.len() > 1
            && let Some((oldest, bytes)) = self.by_use.pop_lru()
        {
            self.bytes -= bytes;
            evicted.push(oldest);
        }
        evicted
    }

    /// Records that a round has no index any more.
    pub(super) fn forget(&mut self, uid: RoundUid) {
        self.bytes -= self.by_use.pop(&uid).unwrap_or(0);
    }

    /// Records that no round has an index, as after a snapshot.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.limit_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn uid(round: u8) -> RoundUid {
        RoundUid([round; 16])
    }

    #[test]
    fn the_least_recently_used_indexes_are_evicted() {
        let mut cache = IndexCache::new(100);
        for round in [1, 2, 3, 1] {
            assert_eq!(cache.record_use(uid(round), 30), []);
        }
        assert_eq!(cache.record_use(uid(4), 30), [uid(2)]);
        cache.forget(uid(1));
        assert_eq!(cache.record_use(uid(4), 70), []);
    }

    #[test]
    fn one_index_may_exceed_the_limit() {
        let mut cache = IndexCache::new(100);
        cache.record_use(uid(1), 10);
        assert_eq!(cache.record_use(uid(2), 500), [uid(1)]);
        assert_eq!(cache.record_use(uid(2), 600), []);
    }
}
