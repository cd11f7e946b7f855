//! Decides which rounds a mirror copies next, and keeps them and the copies in progress within its budget of memory.

use std::{cmp::Reverse, mem};

use super::{Catalogue, Content, Entry, Listed, RoundCopy};
use crate::ids::RoundUid;

/// Each lane copies one round at a time, so that a small list does not wait for a large one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::mirror) enum Lane {
    /// Also takes the rounds whose size is not known yet.
    Small,
    Large,
}

impl Lane {
    /// Enough for a million keys, which take a fraction of a second to copy.
    const MAX_SMALL_BYTES: u64 = 32 << 20;

    /// The lane for a round whose files have this size.
    pub(in crate::mirror) const fn of(bytes: u64) -> Self {
        if bytes <= Self::MAX_SMALL_BYTES { Self::Small } else { Self::Large }
    }
}

impl Catalogue {
    /// The size of the encodings, hints and manifests in memory.
    pub(in crate::mirror) fn held_bytes(&self) -> u64 {
        self.rounds.values().map(Entry::held_bytes).sum()
    }

    /// The missing rounds of a lane, apart from those that are known not to fit. The newest list of each series comes first.
    pub(in crate::mirror) fn to_copy(&self, lane: Lane) -> Vec<Listed> {
        let missing = self.rounds.values().filter(|entry| entry.is_missing() && entry.lane == lane);
        let mut fitting: Vec<_> =
            missing.filter(|entry| entry.lacks_memory.is_none_or(|needed| needed <= self.room_for(entry))).collect();
        fitting.sort_by_cached_key(|entry| (self.has_newer_list(entry.id()), Reverse(entry.number())));
        fitting.into_iter().map(|entry| entry.listed.clone()).collect()
    }

    /// Leaves a round to another lane.
    pub(in crate::mirror) fn assign(&mut self, uid: RoundUid, lane: Lane) {
        if let Some(entry) = self.rounds.get_mut(&uid) {
            entry.lane = lane;
        }
    }

    /// Reserves `needed` bytes for a lane's copy of a round, until [`Self::record`], and drops as many superseded lists as that
    /// takes. If they are not enough, it drops nothing, and fails with the number of bytes that it could offer.
    pub(in crate::mirror) fn reserve(&mut self, lane: Lane, uid: RoundUid, needed: u64) -> Result<Vec<RoundCopy>, u64> {
        let entry = self.rounds.get(&uid);
        let room = entry.map_or(0, |entry| self.room_for(entry));
        let spare: Vec<_> =
            entry.into_iter().flat_map(|entry| self.spare_for(entry)).map(|list| list.listed.uid).collect();
        if room < needed {
            self.leave_out(uid, needed);
            return Err(room);
        }
        let mut dropped = Vec::new();
        for uid in spare {
            if self.free_bytes() < needed {
                dropped.extend(self.leave_out(uid, self.rounds[&uid].held_bytes()));
            }
        }
        self.reserved_bytes.insert(lane, needed);
        Ok(dropped)
    }

    fn free_bytes(&self) -> u64 {
        self.budget_bytes.saturating_sub(self.held_bytes()).saturating_sub(self.reserved_bytes.values().sum())
    }

    fn room_for(&self, entry: &Entry) -> u64 {
        self.free_bytes() + self.spare_for(entry).map(Entry::held_bytes).sum::<u64>()
    }

    /// The lists that a round may displace. A superseded one displaces none, or they would take turns forever.
    fn spare_for(&self, entry: &Entry) -> impl Iterator<Item = &Entry> {
        let has_priority = !self.is_superseded(entry);
        self.rounds.values().filter(move |list| has_priority && list.is_held() && self.is_superseded(list))
    }

    /// Does without a round until this many bytes are free.
    fn leave_out(&mut self, uid: RoundUid, needed: u64) -> Option<RoundCopy> {
        let entry = self.rounds.get_mut(&uid)?;
        entry.lacks_memory = Some(needed);
        entry.is_held().then(|| mem::replace(&mut entry.content, Content::Missing(None)))?.into_copy()
    }
}
