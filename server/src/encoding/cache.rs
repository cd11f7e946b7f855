//! The tables in memory that can be loaded from their files again, and the order in which they are evicted.

use std::{collections::HashSet, sync::Arc};

use lru::LruCache;

use super::LoadedRound;
use crate::ids::RoundUid;

/// Evicted tables. The caller drops them outside its lock, since freeing a large one takes a while.
pub(super) type Evicted = Vec<Arc<LoadedRound>>;

/// Tables by their last use, with the sum of their sizes.
struct Tier {
    tables: LruCache<RoundUid, Arc<LoadedRound>>,
    bytes: u64,
}

impl Default for Tier {
    fn default() -> Self {
        Self { tables: LruCache::unbounded(), bytes: 0 }
    }
}

impl Tier {
    fn remove(&mut self, uid: RoundUid) -> Option<Arc<LoadedRound>> {
        self.tables.pop(&uid).inspect(|table| self.bytes -= table.memory_bytes())
    }
}

#[derive(Default)]
pub(super) struct TableCache {
    ordinary: Tier,
    /// The tables of `lists` and of `wanted`, which are evicted only as a last resort.
    favoured: Tier,
    /// The rounds of lists that are in service, or are about to be.
    lists: HashSet<RoundUid>,
    /// The rounds that are being loaded for a query, which needs all of them at once. Several queries may want the same.
    wanted: Vec<RoundUid>,
}

impl TableCache {
    /// Returns a table, and counts that as a use.
    pub(super) fn get(&mut self, uid: RoundUid) -> Option<&Arc<LoadedRound>> {
        self.tier_of(uid).tables.get(&uid)
    }

    pub(super) fn peek(&self, uid: RoundUid) -> Option<&Arc<LoadedRound>> {
        self.ordinary.tables.peek(&uid).or_else(|| self.favoured.tables.peek(&uid))
    }

    /// Adds a table, and returns the one that it replaces.
    pub(super) fn insert(&mut self, table: Arc<LoadedRound>) -> Option<Arc<LoadedRound>> {
        let replaced = self.remove(table.uid());
        let tier = self.tier_of(table.uid());
        tier.bytes += table.memory_bytes();
        tier.tables.put(table.uid(), table);
        replaced
    }

    pub(super) fn remove(&mut self, uid: RoundUid) -> Option<Arc<LoadedRound>> {
        self.ordinary.remove(uid).or_else(|| self.favoured.remove(uid))
    }

    fn tier_of(&mut self, uid: RoundUid) -> &mut Tier {
        if self.lists.contains(&uid) || self.wanted.contains(&uid) { &mut self.favoured } else { &mut self.ordinary }
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = &Arc<LoadedRound>> {
        self.ordinary.tables.iter().chain(&self.favoured.tables).map(|(_, table)| table)
    }

    pub(super) fn ordinary_bytes(&self) -> u64 {
        self.ordinary.bytes
    }

    pub(super) fn favoured_bytes(&self) -> u64 {
        self.favoured.bytes
    }

    pub(super) fn set_lists(&mut self, lists: &[RoundUid]) {
        let earlier = std::mem::replace(&mut self.lists, lists.iter().copied().collect());
        let changed: Vec<_> = earlier.symmetric_difference(&self.lists).copied().collect();
        self.sort(&changed);
    }

    pub(super) fn add_wanted(&mut self, rounds: &[RoundUid]) {
        self.wanted.extend(rounds);
        self.sort(rounds);
    }

    pub(super) fn remove_wanted(&mut self, rounds: &[RoundUid]) {
        for uid in rounds {
            if let Some(position) = self.wanted.iter().position(|wanted| wanted == uid) {
                self.wanted.swap_remove(position);
            }
        }
        self.sort(rounds);
    }

    /// Moves the tables of these rounds into the tier where they now belong.
    fn sort(&mut self, rounds: &[RoundUid]) {
        for uid in rounds {
            if let Some(table) = self.remove(*uid) {
                self.insert(table);
            }
        }
    }

    /// Evicts the least recently used ordinary tables, until the others take at most `kept_bytes`.
    pub(super) fn evict_ordinary(&mut self, kept_bytes: u64) -> Evicted {
        let mut evicted = Vec::new();
        while self.ordinary.bytes > kept_bytes
            && let Some((&uid, _)) = self.ordinary.tables.peek_lru()
        {
            evicted.extend(self.ordinary.remove(uid));
        }
        evicted
    }

    /// Likewise for the favoured tables. Wanted ones go last, or a query's parts would evict each other.
    pub(super) fn evict_favoured(&mut self, kept_bytes: u64) -> Evicted {
        let mut evicted = Vec::new();
        while self.favoured.bytes > kept_bytes
            && let Some((&uid, _)) = self.favoured.tables.iter().rev().min_by_key(|(uid, _)| self.wanted.contains(uid))
        {
            evicted.extend(self.favoured.remove(uid));
        }
        evicted
    }
}
