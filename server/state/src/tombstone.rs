//! The compact form of rounds that have ended and were shredded, which are kept until their names may be reused.
//!
//! A busy cluster ends hundreds of thousands of rounds in a day. So in memory they take only what is needed to write their records
//! again, which are stored and sent in the same form as those of other rounds.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
};

use hashbrown::HashTable;
use serde::{Deserialize, Serialize};
use slab::Slab;

use super::{EndCause, ExpectedWorkers, Limits, Phase, Round, RoundRecord, RoundSecret, RoundSpec};
use crate::ids::{ClusterTime, LogIndex, MemberId, RoundId, RoundUid};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tombstone {
    pub(super) uid: RoundUid,
    /// The length of the round's name in one byte, the name, and the [`Details`] as MessagePack. Most numbers in those are small.
    /// Snapshots share it with the state, since a leader may hold three of them at once.
    packed: Arc<[u8]>,
}

const CAUSES: [EndCause; 3] = [EndCause::Deleted, EndCause::Expired, EndCause::DeletedByRun];

fn position(cause: EndCause) -> usize {
    CAUSES.iter().position(|each| *each == cause).expect("all causes are listed")
}

#[derive(Serialize, Deserialize)]
struct Details {
    /// The position of its cause in [`CAUSES`].
    cause: u8,
    started_at: ClusterTime,
    ended_at: ClusterTime,
    workers: u32,
    retention_ms: u64,
    order: u64,
    revision: LogIndex,
    destroyed_by: BTreeSet<MemberId>,
}

impl Tombstone {
    /// `None` unless the tombstone would give exactly this record again.
    fn of(record: &RoundRecord) -> Option<Self> {
        let Phase::Ended { cause, at } = record.phase else { return None };
        let details = Details {
            cause: position(cause) as u8,
            started_at: record.started_at,
            ended_at: at,
            workers: record.spec.expected.workers(),
            retention_ms: record.spec.retention_ms,
            order: record.order,
            revision: record.revision,
            destroyed_by: record.destroyed_by.clone(),
        };
        let (name, numbers) = (record.id.as_str().as_bytes(), rmp_serde::to_vec(&details).ok()?);
        let packed = [&[u8::try_from(name.len()).ok()?][..], name, &numbers].concat();
        let is_exact = details.into_record(record.uid, record.id.clone()) == *record;
        is_exact.then(|| Self { uid: record.uid, packed: packed.into() })
    }

    fn name(&self) -> &[u8] {
        &self.packed[1..=usize::from(self.packed[0])]
    }

    pub(super) fn to_record(&self) -> RoundRecord {
        let id = str::from_utf8(self.name()).ok().and_then(|name| name.parse().ok());
        let details = rmp_serde::from_slice::<Details>(&self.packed[1 + self.name().len()..]).ok();
        let (id, details) = id.zip(details).expect("a tombstone is unpacked as it was packed");
        details.into_record(self.uid, id)
    }

    pub(super) fn to_round(&self) -> Round {
        Round::of(self.to_record(), RoundSecret::default())
    }
}

impl Details {
    fn into_record(self, uid: RoundUid, id: RoundId) -> RoundRecord {
        let defaults = RoundSpec::new(ExpectedWorkers::Count(self.workers), &Limits::default());
        let spec = RoundSpec { retention_ms: self.retention_ms, ..defaults };
        let cause = CAUSES[usize::from(self.cause)];
        RoundRecord {
            phase: Phase::Ended { cause, at: self.ended_at },
            shredded: true,
            destroyed_by: self.destroyed_by,
            ..RoundRecord::open(uid, id, spec, self.order, self.revision, self.started_at)
        }
    }
}

/// The position of a tombstone in the slab. With a uid or a name in its place, the indexes would be larger than the tombstones.
type Slot = u32;

/// Tombstones, by uid, by name, and in the order in which their rounds ended.
#[derive(Debug, Default)]
pub(super) struct Tombstones {
    slab: Slab<Tombstone>,
    hasher: RandomState,
    by_uid: HashTable<Slot>,
    by_name: HashTable<Slot>,
    /// For each of the [`CAUSES`], since that decides how long a tombstone is kept.
    by_end: [BinaryHeap<Reverse<(ClusterTime, Slot)>>; CAUSES.len()],
}

impl Tombstones {
    /// Adds or updates the tombstone of a round. Returns false if the record has more than a tombstone can hold.
    pub(super) fn put(&mut self, record: &RoundRecord) -> bool {
        let (Phase::Ended { cause, at }, Some(tombstone)) = (&record.phase, Tombstone::of(record)) else {
            return false;
        };
        if let Some(slot) = self.slot_of(record.uid) {
            self.slab[slot] = tombstone;
            return true;
        }
        let slot = self.slab.insert(tombstone) as Slot;
        let uid_hash = |slot: &Slot| self.hasher.hash_one(self.slab[*slot as usize].uid);
        let name_hash = |slot: &Slot| self.hasher.hash_one(self.slab[*slot as usize].name());
        self.by_uid.insert_unique(uid_hash(&slot), slot, uid_hash);
        self.by_name.insert_unique(name_hash(&slot), slot, name_hash);
        self.by_end[position(*cause)].push(Reverse((*at, slot)));
        true
    }

    fn slot_of(&self, uid: RoundUid) -> Option<usize> {
        let found = self.by_uid.find(self.hasher.hash_one(uid), |slot| self.slab[*slot as usize].uid == uid);
        found.map(|slot| *slot as usize)
    }

    pub(super) fn get(&self, uid: RoundUid) -> Option<&Tombstone> {
        Some(&self.slab[self.slot_of(uid)?])
    }

    pub(super) fn by_id(&self, id: &RoundId) -> Option<&Tombstone> {
        let name = id.as_str().as_bytes();
        let slot = self.by_name.find(self.hasher.hash_one(name), |slot| self.slab[*slot as usize].name() == name)?;
        Some(&self.slab[*slot as usize])
    }

    pub(super) fn len(&self) -> usize {
        self.slab.len()
    }

    /// All tombstones, in an order that differs between members.
    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Tombstone> {
        self.slab.iter().map(|(_, tombstone)| tombstone)
    }

    /// When the next tombstone is due to be removed, and why its round ended.
    pub(super) fn next_removal(&self, limits: &Limits) -> Option<(ClusterTime, EndCause)> {
        let oldest = self.by_end.iter().zip(CAUSES).filter_map(|(ends, cause)| Some((ends.peek()?.0.0, cause)));
        oldest.map(|(at, cause)| (at.after(cause.tombstone_ms(limits)), cause)).min_by_key(|(until, _)| *until)
    }

    /// Removes the oldest tombstone with this cause, and returns its uid.
    pub(super) fn remove_first(&mut self, cause: EndCause) -> Option<RoundUid> {
        let Reverse((_, slot)) = self.by_end[position(cause)].pop()?;
        let tombstone = self.slab.remove(slot as usize);
        let hashes = [self.hasher.hash_one(tombstone.uid), self.hasher.hash_one(tombstone.name())];
        for (index, hash) in [&mut self.by_uid, &mut self.by_name].into_iter().zip(hashes) {
            if let Ok(entry) = index.find_entry(hash, |found| *found == slot) {
                entry.remove();
            }
        }
        Some(tombstone.uid)
    }
}
