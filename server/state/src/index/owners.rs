//! The upload that each key of a round belongs to: hash tables with linear probing.
//!
//! Nearly all the time goes into waiting for memory. Here a key needs one cache line, and that can be fetched ahead. The
//! standard table needs two, and does not tell which.

use std::{hint::black_box, mem};

use super::{KeyDigest, UploadNumber};

/// How many keys are fetched ahead together; the processor waits for a few dozen cache lines at a time.
const PREFETCHED_KEYS: usize = 64;
const FIRST_SLOTS: usize = 4;

/// A table for each value of a digest's last byte.
///
/// A table that grows moves all its keys, and no entry is applied meanwhile. A single one would take over a second for that
/// in a round of 2^24 pairs, and would need its old and its new memory at once.
#[derive(Default)]
pub(super) struct Owners(Vec<Table>);

/// At least a quarter of its slots is free. Their number is a power of two.
#[derive(Default)]
struct Table {
    slots: Vec<Slot>,
    keys: usize,
}

/// A key and its upload; free if that is 0.
type Slot = (KeyDigest, UploadNumber);

impl Owners {
    pub(super) fn get(&self, key: &KeyDigest) -> Option<UploadNumber> {
        let table = self.table_of(key)?;
        Some(table.slots[table.find(key)].1).filter(|owner| *owner != 0)
    }

    /// Gives a key to an upload, unless it has an owner, which is then returned.
    pub(super) fn claim(&mut self, key: KeyDigest, number: UploadNumber) -> Option<UploadNumber> {
        if self.0.is_empty() {
            self.0.resize_with(256, Table::default);
        }
        let table = &mut self.0[usize::from(key[15])];
        if 4 * (table.keys + 1) > 3 * table.slots.len() {
            table.grow();
        }
        let position = table.find(&key);
        if table.slots[position].1 != 0 {
            return Some(table.slots[position].1);
        }
        table.slots[position] = (key, number);
        table.keys += 1;
        None
    }

    /// Removes a key, and returns its owner.
    pub(super) fn remove(&mut self, key: &KeyDigest) -> Option<UploadNumber> {
        let owner = self.get(key)?;
        self.0[usize::from(key[15])].remove(key);
        Some(owner)
    }

    /// For a loop over `keys` that has reached `position`: from time to time, brings the slots of the next keys into the cache.
    pub(super) fn prefetch(&self, keys: &[KeyDigest], position: usize) {
        if position.is_multiple_of(PREFETCHED_KEYS) {
            let owner_at_home = |key| self.table_of(key).map_or(0, |table| table.slots[table.home(key)].1);
            black_box(
                keys[position..].iter().take(PREFETCHED_KEYS).map(owner_at_home).fold(0, |all, owner| all | owner),
            );
        }
    }

    /// The memory of all tables.
    pub(super) fn bytes(&self) -> usize {
        self.0.iter().map(|table| size_of::<Table>() + size_of_val(&table.slots[..])).sum()
    }

    fn table_of(&self, key: &KeyDigest) -> Option<&Table> {
        self.0.get(usize::from(key[15])).filter(|table| !table.slots.is_empty())
    }

    #[cfg(test)]
    pub(super) fn capacities(&self) -> Vec<usize> {
        self.0.iter().map(|table| table.slots.len() * 3 / 4).collect()
    }
}

impl Table {
    /// Where the search for a key begins. Digests are as good as random.
    fn home(&self, key: &KeyDigest) -> usize {
        u64::from_le_bytes(key.as_chunks().0[0]) as usize & (self.slots.len() - 1)
    }

    /// The slot with this key, or else the free one where it belongs.
    fn find(&self, key: &KeyDigest) -> usize {
        let mut position = self.home(key);
        while self.slots[position].1 != 0 && self.slots[position].0 != *key {
            position = (position + 1) & (self.slots.len() - 1);
        }
        position
    }

    fn grow(&mut self) {
        let larger = vec![Slot::default(); FIRST_SLOTS.max(2 * self.slots.len())];
        for slot in mem::replace(&mut self.slots, larger).into_iter().filter(|(_, owner)| *owner != 0) {
            let position = self.find(&slot.0);
            self.slots[position] = slot;
        }
    }

    /// Removes a key that is there. A search ends at a free slot, so the keys behind it are inserted again.
    fn remove(&mut self, key: &KeyDigest) {
        let mut position = self.find(key);
        self.slots[position] = Slot::default();
        self.keys -= 1;
        loop {
            position = (position + 1) & (self.slots.len() - 1);
            let slot = mem::take(&mut self.slots[position]);
            if slot.1 == 0 {
                return;
            }
            let place = self.find(&slot.0);
            self.slots[place] = slot;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn owners_are_those_of_a_standard_table(steps in prop::collection::vec((0..40_u8, 0..3_u8, 0..2_u8, 0..4_u32), 0..400)) {
            let (mut owners, mut reference) = (Owners::default(), HashMap::new());
            for (home, variant, table, number) in steps {
                // Few tables and few homes, so that keys collide.
                let key = [home.wrapping_mul(13), 0, 0, 0, 0, 0, 0, 0, variant, 0, 0, 0, 0, 0, 0, table];
                if number == 0 {
                    prop_assert_eq!(owners.remove(&key), reference.remove(&key));
                } else {
                    prop_assert_eq!(owners.claim(key, number), reference.get(&key).copied());
                    reference.entry(key).or_insert(number);
                }
                prop_assert!(reference.iter().all(|(key, owner)| owners.get(key) == Some(*owner)));
            }
        }
    }
}
