//! Lookup tables for rounds, so that no operation visits all of them. Volatile: they are rebuilt from the rounds.
//! Tombstones have tables of their own.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use silhouette_proto::series_of;

use super::{Limits, Round};
use crate::ids::{ClusterTime, LogIndex, RoundId, RoundUid};

/// Number of tombstones that stay listed by revision, so that the tasks which follow the state see their rounds end. A task that falls
/// further behind finds those rounds missing, as it does after a snapshot.
const RECENT_TOMBSTONES: usize = 4_096;

#[derive(Debug, Default)]
pub(super) struct Lookup {
    by_id: BTreeMap<RoundId, RoundUid>,
    /// Rounds that have not ended, by start order.
    live: BTreeMap<u64, RoundUid>,
    /// The same rounds, if they belong to a series: by its name and their numbers.
    by_series: BTreeSet<(String, u64, RoundUid)>,
    /// Rounds that are not shredded yet, whether they have ended or not.
    unshredded: BTreeSet<RoundUid>,
    /// Live and shredded rounds, by the end of their retention or of their wait for a manifest: nothing else can become due.
    retained: BTreeSet<(ClusterTime, RoundUid)>,
    /// Ended and shredded rounds, by the time at which their names may be reused.
    retired: BTreeSet<(ClusterTime, RoundUid)>,
    by_revision: BTreeSet<(LogIndex, RoundUid)>,
    /// The entries of `by_revision` that belong to tombstones, oldest first.
    recent_tombstones: VecDeque<(LogIndex, RoundUid)>,
    listings: BTreeMap<RoundUid, Listing>,
    /// The sum of all reservations, each of which may be as large as a `u64`.
    reserved: u128,
}

/// The values under which a round is listed, which are needed to remove it once they have changed.
#[derive(Debug, Clone, Copy)]
struct Listing {
    revision: LogIndex,
    retained_until: Option<ClusterTime>,
    retired_until: Option<ClusterTime>,
    reserved: u64,
}

impl Lookup {
    /// Records a new or changed round.
    pub(super) fn update(&mut self, round: &Round, limits: &Limits) {
        self.forget(round);
        let (uid, is_shredded) = (round.uid(), round.is_shredded());
        let listing = Listing {
            revision: round.record.revision,
            retained_until: round
                .retained_until()
                .into_iter()
                .chain(round.abandoned_at())
                .min()
                .filter(|_| is_shredded),
            retired_until: round.retired_until(limits).filter(|_| is_shredded),
            reserved: round.reserved,
        };
        self.by_id.insert(round.id().clone(), uid);
        self.live.extend((!round.is_ended()).then_some((round.record.order, uid)));
        self.by_series.extend(place_in_series(round).filter(|_| !round.is_ended()));
        self.unshredded.extend((!is_shredded).then_some(uid));
        self.retained.extend(listing.retained_until.map(|until| (until, uid)));
        self.retired.extend(listing.retired_until.map(|until| (until, uid)));
        self.by_revision.insert((listing.revision, uid));
        self.reserved += u128::from(listing.reserved);
        self.listings.insert(uid, listing);
    }

    /// Removes a round from all tables.
    pub(super) fn forget(&mut self, round: &Round) {
        let uid = round.uid();
        let Some(listing) = self.listings.remove(&uid) else { return };
        self.by_id.remove(round.id());
        self.live.remove(&round.record.order);
        if let Some(place) = place_in_series(round) {
            self.by_series.remove(&place);
        }
        self.unshredded.remove(&uid);
        if let Some(until) = listing.retained_until {
            self.retained.remove(&(until, uid));
        }
        if let Some(until) = listing.retired_until {
            self.retired.remove(&(until, uid));
        }
        self.by_revision.remove(&(listing.revision, uid));
        self.reserved -= u128::from(listing.reserved);
    }

    /// Removes a round that has become a tombstone from all tables, except that it stays listed by revision for a while.
    pub(super) fn keep_only_revision(&mut self, round: &Round) {
        self.forget(round);
        let listed = (round.record.revision, round.uid());
        self.by_revision.insert(listed);
        self.recent_tombstones.push_back(listed);
        if self.recent_tombstones.len() > RECENT_TOMBSTONES
            && let Some(oldest) = self.recent_tombstones.pop_front()
        {
            self.by_revision.remove(&oldest);
        }
    }

    pub(super) fn by_id(&self, id: &RoundId) -> Option<RoundUid> {
        self.by_id.get(id).copied()
    }

    pub(super) fn live(&self) -> impl ExactSizeIterator<Item = RoundUid> {
        self.live.values().copied()
    }

    /// The live rounds of a series, each with its number, lowest first.
    pub(super) fn of_series(&self, series: &str) -> impl DoubleEndedIterator<Item = (u64, RoundUid)> + use<'_> {
        let first = (series.to_owned(), 0, RoundUid([0; 16]));
        let last = (series.to_owned(), u64::MAX, RoundUid([u8::MAX; 16]));
        self.by_series.range(first..=last).map(|(_, number, uid)| (*number, *uid))
    }

    pub(super) fn changed_after(&self, revision: LogIndex) -> impl DoubleEndedIterator<Item = (LogIndex, RoundUid)> {
        self.by_revision.range((LogIndex(revision.0 + 1), RoundUid([0; 16]))..).copied()
    }

    pub(super) fn unshredded(&self) -> impl Iterator<Item = RoundUid> {
        self.unshredded.iter().copied()
    }

    /// Live and shredded rounds, each with the end of its retention, earliest first.
    pub(super) fn retained(&self) -> impl Iterator<Item = (ClusterTime, RoundUid)> {
        self.retained.iter().copied()
    }

    /// The ended and shredded round whose name may be reused first, with that time.
    pub(super) fn next_retired(&self) -> Option<(ClusterTime, RoundUid)> {
        self.retired.first().copied()
    }

    pub(super) fn reserved_bytes(&self) -> u64 {
        u64::try_from(self.reserved).unwrap_or(u64::MAX)
    }
}

fn place_in_series(round: &Round) -> Option<(String, u64, RoundUid)> {
    series_of(round.id().as_str()).map(|(series, number)| (series.to_owned(), number, round.uid()))
}
