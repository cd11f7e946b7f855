//! The lists of a series. Most are one round, but a hashed list may have parts: further rounds that its manifest names.

use silhouette_proto::{SERIES_WORKER, series_of};

use super::{ExpectedWorkers, Round, State};
use crate::ids::ClusterTime;

impl State {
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
        let (series, number) = series_of(list.id().as_str()).filter(|_| list.is_list())?;
        let mut earlier = self.rounds_of_series(series).take_while(|(earlier, _)| *earlier < number);
        earlier.find_map(|(_, other)| other.is_list().then_some(other))
    }
}

impl Round {
    /// Whether this round of a series is Ready and was published as a list. A hashed round needs a manifest for that.
    fn is_list(&self) -> bool {
        if self.spec().hashed {
            return self.record.manifest.is_some();
        }
        let ExpectedWorkers::Names(workers) = &self.spec().expected else { return false };
        self.ready().is_some() && workers.iter().all(|worker| worker.as_str() == SERIES_WORKER)
    }
}
