//! Lookup tables for rounds, so that no operation visits all of them. Volatile: they are rebuilt from the rounds.
//! Tombstones have tables of their own.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::RangeInclusive,
};

use silhouette_proto::series_of;

use super::{Limits, PhaseName, Round};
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
    /// Those of them that were published as lists.
    lists: BTreeSet<(String, u64, RoundUid)>,
    /// The same, and those that may still become lists.
    begun_lists: BTreeSet<(String, u64, RoundUid)>,
    /// Ready hashed rounds that no manifest names yet.
    unattached: BTreeSet<RoundUid>,
    open: BTreeSet<RoundUid>,
    /// Open rounds, by the time at which the leader next has to propose something for them.
    open_timers: BTreeSet<(ClusterTime, RoundUid)>,
    /// All other rounds that are not shredded yet, whether they have ended or not.
    closing: BTreeSet<RoundUid>,
    /// Live and shredded rounds, by the end of their retention or of their wait for a manifest: nothing else can become due.
    retained: BTreeSet<(ClusterTime, RoundUid)>,
    /// Ended and shredded rounds, by the time at which their names may be reused.
    retired: BTreeSet<(ClusterTime, RoundUid)>,
    by_revision: BTreeSet<(LogIndex, RoundUid)>,
    /// The entries of `by_revision` that belong to tombstones, oldest first.
    recent_tombstones: VecDeque<(LogIndex, RoundUid)>,
    listings: BTreeMap<RoundUid, Listing>,
    phases: BTreeMap<PhaseName, usize>,
    sums: Sums,
}

/// Sizes of one round, or of all. Each round's may be as large as a `u64`.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Sums {
    reserved: u128,
    charged: u128,
    unwritten: u128,
    /// The number of live rounds that are steps of runs.
    steps: u128,
    notes: u128,
}

impl Sums {
    fn of(round: &Round) -> Self {
        Self {
            reserved: round.reserved.into(),
            charged: round.charge.into(),
            unwritten: round.unwritten_bytes().into(),
            steps: round.spec().step.is_some().into(),
            notes: round.note_bytes().into(),
        }
    }

    fn combine(self, other: Self, operation: fn(u128, u128) -> u128) -> Self {
        Self {
            reserved: operation(self.reserved, other.reserved),
            charged: operation(self.charged, other.charged),
            unwritten: operation(self.unwritten, other.unwritten),
            steps: operation(self.steps, other.steps),
            notes: operation(self.notes, other.notes),
        }
    }

    pub(super) const fn steps(self) -> usize {
        self.steps as usize
    }

    pub(super) const fn note_bytes(self) -> u64 {
        self.notes as u64
    }

    pub(super) fn reserved_bytes(self) -> u64 {
        u64::try_from(self.reserved).unwrap_or(u64::MAX)
    }

    pub(super) fn charged_bytes(self) -> u64 {
        u64::try_from(self.charged).unwrap_or(u64::MAX)
    }

    pub(super) fn unwritten_bytes(self) -> u64 {
        u64::try_from(self.unwritten).unwrap_or(u64::MAX)
    }
}

/// The values under which a round is listed, which are needed to remove it once they have changed.
#[derive(Debug, Clone, Copy)]
struct Listing {
    revision: LogIndex,
    retained_until: Option<ClusterTime>,
    retired_until: Option<ClusterTime>,
    open_timer: Option<ClusterTime>,
    phase: PhaseName,
    sizes: Sums,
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
            open_timer: round.open_timer(limits),
            phase: round.phase().name(),
            sizes: Sums::of(round),
        };
        self.by_id.insert(round.id().clone(), uid);
        self.live.extend((!round.is_ended()).then_some((round.record.order, uid)));
        self.by_series.extend(place_in_series(round).filter(|_| !round.is_ended()));
        self.lists.extend(round.is_published_list().then(|| place_in_series(round)).flatten());
        let is_begun_list = !round.is_ended() && (round.is_published_list() || round.is_unfinished_list());
        self.begun_lists.extend(is_begun_list.then(|| place_in_series(round)).flatten());
        self.unattached.extend(round.abandoned_at().map(|_| uid));
        if listing.phase == PhaseName::Open {
            self.open.insert(uid);
        } else if !is_shredded {
            self.closing.insert(uid);
        }
        self.open_timers.extend(listing.open_timer.map(|at| (at, uid)));
        self.retained.extend(listing.retained_until.map(|until| (until, uid)));
        self.retired.extend(listing.retired_until.map(|until| (until, uid)));
        self.by_revision.insert((listing.revision, uid));
        *self.phases.entry(listing.phase).or_default() += 1;
        self.sums = self.sums.combine(listing.sizes, u128::saturating_add);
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
            self.lists.remove(&place);
            self.begun_lists.remove(&place);
        }
        self.unattached.remove(&uid);
        self.open.remove(&uid);
        self.closing.remove(&uid);
        if let Some(at) = listing.open_timer {
            self.open_timers.remove(&(at, uid));
        }
        if let Some(until) = listing.retained_until {
            self.retained.remove(&(until, uid));
        }
        if let Some(until) = listing.retired_until {
            self.retired.remove(&(until, uid));
        }
        self.by_revision.remove(&(listing.revision, uid));
        *self.phases.entry(listing.phase).or_default() -= 1;
        self.sums = self.sums.combine(listing.sizes, u128::saturating_sub);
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

    /// The rounds whose ids begin like this.
    pub(super) fn with_prefix(&self, prefix: RoundId) -> impl Iterator<Item = RoundUid> {
        let following = self.by_id.range(prefix.clone()..);
        following.take_while(move |(id, _)| id.as_str().starts_with(prefix.as_str())).map(|(_, uid)| *uid)
    }

    pub(super) fn live(&self) -> impl ExactSizeIterator<Item = RoundUid> {
        self.live.values().copied()
    }

    /// The live rounds of a series, each with its number, lowest first.
    pub(super) fn of_series(&self, series: &str) -> impl DoubleEndedIterator<Item = (u64, RoundUid)> + use<'_> {
        self.by_series.range(places_in(series)).map(|(_, number, uid)| (*number, *uid))
    }

    pub(super) fn has_begun_list(&self, series: &str) -> bool {
        self.begun_lists.range(places_in(series)).next().is_some()
    }

    pub(super) fn changed_after(&self, revision: LogIndex) -> impl DoubleEndedIterator<Item = (LogIndex, RoundUid)> {
        self.by_revision.range((LogIndex(revision.0 + 1), RoundUid([0; 16]))..).copied()
    }

    /// The published list with the highest number in each series.
    pub(super) fn newest_lists(&self) -> impl Iterator<Item = RoundUid> {
        let following = self.lists.iter().skip(1).map(|(series, ..)| Some(series)).chain([None]);
        self.lists.iter().zip(following).filter(|((series, ..), next)| Some(series) != *next).map(|((.., uid), _)| *uid)
    }

    pub(super) fn unattached(&self) -> impl Iterator<Item = RoundUid> {
        self.unattached.iter().copied()
    }

    pub(super) fn open(&self) -> impl Iterator<Item = RoundUid> {
        self.open.iter().copied()
    }

    /// Open rounds, each with the time of its next timer, earliest first.
    pub(super) fn open_timers(&self) -> impl Iterator<Item = (ClusterTime, RoundUid)> {
        self.open_timers.iter().copied()
    }

    pub(super) fn closing(&self) -> impl Iterator<Item = RoundUid> {
        self.closing.iter().copied()
    }

    pub(super) fn count(&self, phase: PhaseName) -> usize {
        self.phases.get(&phase).copied().unwrap_or(0)
    }

    /// Live and shredded rounds, each with the end of its retention, earliest first.
    pub(super) fn retained(&self) -> impl Iterator<Item = (ClusterTime, RoundUid)> {
        self.retained.iter().copied()
    }

    /// The ended and shredded round whose name may be reused first, with that time.
    pub(super) fn next_retired(&self) -> Option<(ClusterTime, RoundUid)> {
        self.retired.first().copied()
    }

    pub(super) fn sums(&self) -> Sums {
        self.sums
    }
}

fn places_in(series: &str) -> RangeInclusive<(String, u64, RoundUid)> {
    (series.to_owned(), 0, RoundUid([0; 16]))..=(series.to_owned(), u64::MAX, RoundUid([u8::MAX; 16]))
}

fn place_in_series(round: &Round) -> Option<(String, u64, RoundUid)> {
    series_of(round.id().as_str()).map(|(series, number)| (series.to_owned(), number, round.uid()))
}
