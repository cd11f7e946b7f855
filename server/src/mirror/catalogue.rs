//! The rounds that a mirror is to serve, and those that it holds. Pure: the time is passed in.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    mem,
    sync::Arc,
    time::{Duration, Instant},
};

use silhouette_proto::{series_of, v1};

use crate::{
    consensus::ReadyRound,
    encoding::HeldRound,
    error::{ApiError, RoundName},
    ids::{IdError, RoundId, RoundUid},
};

/// A mirror's copy of a round.
#[derive(Clone)]
pub(crate) struct MirroredRound {
    pub(crate) ready: ReadyRound,
    pub(crate) held: Arc<HeldRound>,
}

/// A Ready round, as a node lists it.
pub(super) struct Listed {
    uid: RoundUid,
    id: RoundId,
    is_for_nodes: bool,
}

impl Listed {
    pub(super) fn from_wire(entry: &v1::CatalogueEntry) -> Result<Self, IdError> {
        Ok(Self { uid: entry.round_uid.parse()?, id: entry.round_id.parse()?, is_for_nodes: entry.for_nodes_only })
    }
}

#[derive(Default)]
pub(super) struct Catalogue {
    /// When the mirror asked for the last confirmation that it got.
    pub(super) confirmed: Option<Instant>,
    /// Why the last request for one failed.
    pub(super) problem: Option<String>,
    rounds: BTreeMap<RoundUid, Entry>,
    /// Whether it has held all rounds at some time since it started or last lost contact.
    was_complete: bool,
}

struct Entry {
    id: RoundId,
    listed_at: Instant,
    content: Content,
}

enum Content {
    /// It is plain, or the mirror may not download it.
    ForNodes,
    /// With the reason why the last attempt to copy it failed.
    Missing(Option<String>),
    Held(MirroredRound),
}

impl Entry {
    fn number(&self) -> Option<u64> {
        series_of(self.id.as_str()).map(|(_, number)| number)
    }

    const fn is_missing(&self) -> bool {
        matches!(self.content, Content::Missing(_))
    }

    fn serve(&self) -> Result<MirroredRound, ApiError> {
        match &self.content {
            Content::ForNodes => Err(ApiError::OnlyAtNodes { id: self.id.clone() }),
            Content::Missing(_) => Err(ApiError::RoundNotHeld { id: self.id.clone(), holders: Vec::new() }),
            Content::Held(round) => Ok(round.clone()),
        }
    }
}

impl Catalogue {
    /// Adopts the list that was asked for at this time. Returns the copies of the rounds that are not in it.
    pub(super) fn confirm(&mut self, asked: Instant, listed: Vec<Listed>) -> Vec<MirroredRound> {
        let mut before = mem::take(&mut self.rounds);
        for Listed { uid, id, is_for_nodes } in listed {
            let content = if is_for_nodes { Content::ForNodes } else { Content::Missing(None) };
            self.rounds.insert(uid, before.remove(&uid).unwrap_or(Entry { id, listed_at: asked, content }));
        }
        self.confirmed = Some(asked);
        self.note_completeness();
        copies(&before)
    }

    /// Forgets all rounds, and returns their copies.
    pub(super) fn clear(&mut self) -> Vec<MirroredRound> {
        self.was_complete = false;
        copies(&mem::take(&mut self.rounds))
    }

    /// Records an attempt to copy a round, unless the round has been dropped meanwhile.
    pub(super) fn record(&mut self, uid: RoundUid, copied: Result<MirroredRound, String>) {
        let Some(entry) = self.rounds.get_mut(&uid) else { return };
        entry.content = copied.map_or_else(|problem| Content::Missing(Some(problem)), Content::Held);
        self.note_completeness();
    }

    fn note_completeness(&mut self) {
        self.was_complete |= !self.rounds.values().any(Entry::is_missing);
    }

    /// Why the last attempt to copy a round failed.
    pub(super) fn problem_of(&self, uid: RoundUid) -> Option<&String> {
        let Content::Missing(problem) = &self.rounds.get(&uid)?.content else { return None };
        problem.as_ref()
    }

    /// The rounds that remain to be copied. Of a series, the newest comes first.
    pub(super) fn missing(&self) -> Vec<(RoundUid, RoundId)> {
        let mut missing: Vec<_> = self.rounds.iter().filter(|(_, entry)| entry.is_missing()).collect();
        missing.sort_by_key(|(_, entry)| Reverse(entry.number()));
        missing.into_iter().map(|(uid, entry)| (*uid, entry.id.clone())).collect()
    }

    /// The missing rounds that make the mirror unready, as sentences. Once it has had all rounds, a new one may take
    /// the time of `grace`: otherwise each new round would take all mirrors out of service at once.
    pub(super) fn overdue(&self, now: Instant, grace: Duration) -> Vec<String> {
        let late = self.rounds.values().filter(|entry| !self.was_complete || now >= entry.listed_at + grace);
        let describe = |Entry { id, content, .. }: &Entry| match content {
            Content::Missing(None) => Some(format!("round {id} is being copied")),
            Content::Missing(Some(problem)) => Some(format!("round {id} cannot be copied: {problem}")),
            Content::ForNodes | Content::Held(_) => None,
        };
        late.filter_map(describe).collect()
    }

    pub(super) fn held(&self) -> impl Iterator<Item = &MirroredRound> {
        self.rounds.values().filter_map(|entry| match &entry.content {
            Content::Held(round) => Some(round),
            Content::ForNodes | Content::Missing(_) => None,
        })
    }

    /// The size of the encodings, hints and manifests in memory.
    pub(super) fn held_bytes(&self) -> u64 {
        let bytes = |MirroredRound { ready, held }: &MirroredRound| {
            let manifest = ready.manifest.as_ref().map_or(0, |manifest| manifest.bytes.len());
            (held.content().len() + held.hint().len() + manifest) as u64
        };
        self.held().map(bytes).sum()
    }

    /// Whether the cluster has a list of the same series with a higher number.
    pub(super) fn has_newer_list(&self, list: &RoundId) -> bool {
        let Some((series, number)) = series_of(list.as_str()) else { return false };
        let mut lists = self.rounds.values().filter_map(|entry| series_of(entry.id.as_str()));
        lists.any(|(other_series, other_number)| other_series == series && other_number > number)
    }

    /// The round with this name; `None` unless it is listed and the caller `may_see` it.
    pub(super) fn round(
        &self,
        name: &RoundName,
        may_see: impl Fn(&RoundId) -> bool,
    ) -> Option<Result<MirroredRound, ApiError>> {
        let entry = match name {
            RoundName::Uid(uid) => self.rounds.get(uid),
            RoundName::Id(id) => self.rounds.values().find(|entry| entry.id == *id),
        };
        entry.filter(|entry| may_see(&entry.id)).map(Entry::serve)
    }

    /// Likewise, the newest round of a series, without those that are still missing if there are others.
    pub(super) fn newest_round(
        &self,
        series: &RoundId,
        may_see: impl Fn(&RoundId) -> bool,
    ) -> Option<Result<MirroredRound, ApiError>> {
        let belongs = |entry: &&Entry| series_of(entry.id.as_str()).is_some_and(|(name, _)| name == series.as_str());
        let rounds = self.rounds.values().filter(belongs).filter(|entry| may_see(&entry.id));
        rounds.max_by_key(|entry| (!entry.is_missing(), entry.number())).map(Entry::serve)
    }
}

fn copies(rounds: &BTreeMap<RoundUid, Entry>) -> Vec<MirroredRound> {
    rounds.values().filter_map(|entry| entry.serve().ok()).collect()
}

#[cfg(test)]
mod tests {
    use silhouette_okvs::ValueLayout;

    use super::*;
    use crate::{encoding::fixture, error::Reason, state::Downloads};

    const GRACE: Duration = Duration::from_mins(1);

    fn listed(number: u8) -> Listed {
        Listed {
            uid: RoundUid([number; 16]),
            id: format!("list/{number}").parse().expect("an id"),
            is_for_nodes: false,
        }
    }

    fn hold(catalogue: &mut Catalogue, number: u8) {
        let Listed { uid, id, .. } = listed(number);
        let (downloads, values) = (Downloads::Allowed, ValueLayout::Fixed { bytes: 8 });
        let ready = ReadyRound {
            uid,
            id,
            expected_lookups: 1,
            downloads,
            values,
            value_type: None,
            hashed: false,
            manifest: None,
        };
        catalogue.record(uid, Ok(MirroredRound { ready, held: Arc::new(fixture::round(1)) }));
    }

    fn served(catalogue: &Catalogue) -> Option<Result<String, Reason>> {
        let found = catalogue.newest_round(&"list".parse().expect("an id"), |_| true);
        found.map(|found| found.map(|round| round.ready.id.to_string()).map_err(|error| error.reason()))
    }

    #[test]
    fn the_previous_list_is_served_until_the_next_one_is_held() {
        let (mut catalogue, now) = (Catalogue::default(), Instant::now());
        assert_eq!(served(&catalogue), None);
        catalogue.confirm(now, vec![listed(9)]);
        assert_eq!(served(&catalogue), Some(Err(Reason::RoundNotHeld)));
        hold(&mut catalogue, 9);
        catalogue.confirm(now, vec![listed(9), listed(10)]);
        assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
        assert!(catalogue.has_newer_list(&listed(9).id) && !catalogue.has_newer_list(&listed(10).id));
        hold(&mut catalogue, 10);
        assert_eq!(served(&catalogue), Some(Ok("list/10".to_owned())));
        assert_eq!(catalogue.confirm(now, vec![listed(9)]).len(), 1, "a rollback drops the newer list");
        assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
    }

    #[test]
    fn a_round_that_is_deleted_while_it_is_copied_is_not_served() {
        let (mut catalogue, now) = (Catalogue::default(), Instant::now());
        catalogue.confirm(now, vec![listed(1)]);
        catalogue.confirm(now, Vec::new());
        hold(&mut catalogue, 1);
        assert_eq!((served(&catalogue), catalogue.held_bytes()), (None, 0));
    }

    #[test]
    fn only_rounds_that_come_after_a_complete_copy_get_a_grace_period() {
        let (mut catalogue, now) = (Catalogue::default(), Instant::now());
        catalogue.confirm(now, vec![listed(1)]);
        assert_eq!(catalogue.overdue(now, GRACE), ["round list/1 is being copied"]);
        hold(&mut catalogue, 1);
        catalogue.confirm(now, vec![listed(1), listed(2)]);
        assert!(catalogue.overdue(now, GRACE).is_empty());
        assert_eq!(catalogue.overdue(now + GRACE, GRACE).len(), 1);
        catalogue.clear();
        catalogue.confirm(now, vec![listed(1)]);
        assert_eq!(catalogue.overdue(now, GRACE).len(), 1, "after a loss of contact it starts over");
    }
}
