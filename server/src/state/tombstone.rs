//! What is kept of a round that has ended and was shredded, until its name may be reused.
//!
//! No limit counts these, and a busy cluster ends tens of thousands of rounds in a day. So in memory they take only what is
//! needed to write their records again, which are stored and sent in the form that earlier releases read.

use std::borrow::Cow;

use super::{EndCause, ExpectedWorkers, Limits, Phase, Round, RoundSpec, State};
use crate::ids::{ClusterTime, LogIndex, MemberId, RoundId, RoundUid};

#[derive(Debug)]
pub(super) struct Tombstone {
    id: RoundId,
    cause: EndCause,
    started_at: ClusterTime,
    ended_at: ClusterTime,
    workers: u32,
    order: u64,
    revision: LogIndex,
    destroyed_by: Box<[MemberId]>,
}

impl Tombstone {
    /// `None` unless the tombstone would give exactly this round again, in a cluster founded with these limits.
    fn of(round: &Round, founding: &Limits) -> Option<Self> {
        let record = &round.record;
        let Phase::Ended { cause, at } = record.phase else { return None };
        let tombstone = Self {
            id: record.id.clone(),
            cause,
            started_at: record.started_at,
            ended_at: at,
            workers: record.spec.expected.workers(),
            order: record.order,
            revision: record.revision,
            destroyed_by: record.destroyed_by.iter().copied().collect(),
        };
        (tombstone.to_round(record.uid, founding).record == *record).then_some(tombstone)
    }

    fn to_round(&self, uid: RoundUid, founding: &Limits) -> Round {
        let spec = RoundSpec::new(ExpectedWorkers::Count(self.workers), founding);
        let mut round = Round::open(uid, self.id.clone(), spec, self.order, self.revision, self.started_at);
        round.record.phase = Phase::Ended { cause: self.cause, at: self.ended_at };
        round.record.shredded = true;
        round.record.destroyed_by = self.destroyed_by.iter().copied().collect();
        round
    }
}

impl State {
    /// A round in any phase, including [`Phase::Ended`]. Calls from users need [`State::live_round`].
    pub fn round(&self, uid: RoundUid) -> Option<Cow<'_, Round>> {
        let from_tombstone = || Some(Cow::Owned(self.tombstones.get(&uid)?.to_round(uid, &self.cluster.limits)));
        self.rounds.get(&uid).map(Cow::Borrowed).or_else(from_tombstone)
    }

    /// All stored rounds in the order of their uids, including deleted and expired ones whose names cannot be reused yet.
    pub fn rounds(&self) -> impl Iterator<Item = Cow<'_, Round>> {
        self.lookup.all().filter_map(|uid| self.round(uid))
    }

    /// The number of [`State::rounds`].
    pub fn round_count(&self) -> usize {
        self.rounds.len() + self.tombstones.len()
    }

    /// Keeps only the tombstone of a round, if that is all that is left of it.
    pub(super) fn shrink(&mut self, uid: RoundUid) {
        if let Some(tombstone) = self.rounds.get(&uid).and_then(|round| Tombstone::of(round, &self.cluster.limits)) {
            self.rounds.remove(&uid);
            self.tombstones.insert(uid, tombstone);
        }
    }

    /// Removes a round in any phase, but not from the lookup tables.
    pub(super) fn take_round(&mut self, uid: RoundUid) -> Option<Round> {
        self.rounds.remove(&uid).or_else(|| Some(self.tombstones.remove(&uid)?.to_round(uid, &self.cluster.limits)))
    }
}
