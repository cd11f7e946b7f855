//! The lists of a series. Most are one round, but a hashed list may have parts: further rounds that its manifest names.

use silhouette_proto::{SERIES_WORKER, series_of};

use super::{ExpectedWorkers, Phase, Round, RoundSpec, State};
use crate::ids::{ClusterTime, RoundId};

/// How long a Ready round waits for its manifest. After a day, its publisher has died or lost a race.
const MANIFEST_WAIT_MS: u64 = 24 * 3_600_000;

impl State {
    /// The list that readers of a series get, whether it is hashed or not.
    pub fn list_in_service(&self, series: &str) -> Option<&Round> {
        self.lists_newest_first(series).next().map(|(_, list)| list)
    }

    /// The newest published list of each series.
    pub fn lists_in_service(&self) -> impl Iterator<Item = &Round> {
        self.lookup.newest_lists().filter_map(|uid| self.live_round(uid))
    }

    /// The rounds of those lists, including their parts.
    pub fn rounds_in_service(&self) -> impl Iterator<Item = &Round> {
        self.lists_in_service().flat_map(|list| self.rounds_of_list(list))
    }

    /// The Ready rounds that go into service as soon as their publisher attaches a manifest.
    pub fn rounds_awaiting_manifest(&self) -> impl Iterator<Item = &Round> {
        self.lookup.unattached().filter_map(|uid| self.live_round(uid))
    }

    /// Whether a series has a round that was started for a list, and has not failed.
    pub fn has_list(&self, series: &str) -> bool {
        self.lookup.has_begun_list(series)
    }

    /// The rounds that readers of a series can get, each with its number.
    pub(super) fn lists_newest_first(&self, series: &str) -> impl Iterator<Item = (u64, &Round)> + use<'_> {
        self.rounds_of_series(series).rev().filter(|(_, round)| round.can_be_in_service())
    }

    /// The round that stands for this round's list: for a part, the one with the manifest, and otherwise the round itself.
    pub(super) fn list_of<'a>(&'a self, round: &'a Round) -> &'a Round {
        round.record.part_of.and_then(|list| self.live_round(list)).unwrap_or(round)
    }

    /// All rounds that end together with this one, including itself.
    pub(super) fn rounds_of_list<'a>(&'a self, round: &'a Round) -> impl Iterator<Item = &'a Round> {
        let list = self.list_of(round);
        list.record.parts.iter().filter_map(|part| self.live_round(*part)).chain([list])
    }

    /// Whether this round is lost, or another round of its list.
    pub fn is_list_lost(&self, round: &Round) -> bool {
        self.rounds_of_list(round).any(Round::is_lost)
    }

    /// When this round expires: with the first round of its list whose retention ends.
    pub fn list_retained_until(&self, round: &Round) -> Option<ClusterTime> {
        self.rounds_of_list(round).filter_map(Round::retained_until).min()
    }

    /// If a round belongs to a list: another list of its series with a lower number.
    pub(super) fn earlier_list(&self, round: &Round) -> Option<&Round> {
        let list = self.list_of(round);
        let (series, number) = series_of(list.id().as_str()).filter(|_| list.is_published_list())?;
        let mut earlier = self.rounds_of_series(series).take_while(|(earlier, _)| *earlier < number);
        earlier.find_map(|(_, other)| other.is_published_list().then_some(other))
    }
}

impl RoundSpec {
    /// Whether a round with this spec and name is started for a list, or for a part of one.
    pub(super) fn is_for_list(&self, id: &RoundId) -> bool {
        self.hashed || (self.is_of_publisher() && series_of(id.as_str()).is_some())
    }

    /// Whether its only worker is the publisher of a series. Other rounds may merely have the name of a list.
    pub fn is_of_publisher(&self) -> bool {
        let ExpectedWorkers::Names(workers) = &self.expected else { return false };
        workers.iter().all(|worker| worker.as_str() == SERIES_WORKER)
    }
}

impl Round {
    /// Whether this round of a series is Ready, and has a manifest if it needs one.
    fn can_be_in_service(&self) -> bool {
        if self.spec().hashed { self.record.manifest.is_some() } else { self.ready().is_some() }
    }

    pub(super) fn is_of_publisher(&self) -> bool {
        self.spec().is_of_publisher()
    }

    /// Whether it was started for a list, or for a part of one.
    pub fn is_for_list(&self) -> bool {
        self.spec().is_for_list(self.id())
    }

    /// Whether this round of a series was published as a list.
    pub fn is_published_list(&self) -> bool {
        self.can_be_in_service() && (self.spec().hashed || self.is_of_publisher())
    }

    /// Whether this round of a series may still become a list.
    pub(super) fn is_unfinished_list(&self) -> bool {
        self.awaits_manifest() || (self.is_of_publisher() && matches!(self.phase(), Phase::Open | Phase::Sealed(_)))
    }

    /// When the leader deletes this round, unless it has joined a list by then.
    pub(super) fn abandoned_at(&self) -> Option<ClusterTime> {
        self.ready().filter(|_| self.awaits_manifest()).map(|agreed| agreed.ready_at.after(MANIFEST_WAIT_MS))
    }
}
