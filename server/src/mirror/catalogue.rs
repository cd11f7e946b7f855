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

impl MirroredRound {
    /// The size of its matrix, hint and manifest in memory.
    fn bytes(&self) -> u64 {
        let manifest = self.ready.manifest.as_ref().map_or(0, |manifest| manifest.bytes.len());
        (self.held.content().len() + self.held.hint().len() + manifest) as u64
    }
}

/// Whether a call may get a list that the cluster does not confirm. Clients of 0.4 would not notice its mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldLists {
    Accepted,
    Refused,
}

/// A Ready round, as a node lists it.
pub(super) struct Listed {
    uid: RoundUid,
    id: RoundId,
    is_for_nodes: bool,
    /// Time until it expires. Nodes of 0.4 do not say.
    retention_left: Option<Duration>,
}

impl Listed {
    pub(super) fn from_wire(entry: &v1::CatalogueEntry) -> Result<Self, IdError> {
        Ok(Self {
            uid: entry.round_uid.parse()?,
            id: entry.round_id.parse()?,
            is_for_nodes: entry.for_nodes_only,
            retention_left: entry.retention_left_ms.map(Duration::from_millis),
        })
    }
}

#[derive(Default)]
pub(super) struct Catalogue {
    /// When the mirror asked for the last confirmation that it got.
    pub(super) confirmed: Option<Instant>,
    /// Why the last request for one failed.
    pub(super) problem: Option<String>,
    rounds: BTreeMap<RoundUid, Entry>,
    /// Whether it has lacked nothing at some time since it started or last dropped all rounds.
    was_complete: bool,
}

struct Entry {
    listed: Listed,
    first_listed: Instant,
    last_listed: Instant,
    /// Whether the cluster has deleted it, and it only stands in for later lists that the mirror does not hold.
    is_pruned: bool,
    /// Whether memory was too short for it at some time.
    lacks_memory: bool,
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
    fn new(listed: Listed, asked: Instant) -> Self {
        let content = if listed.is_for_nodes { Content::ForNodes } else { Content::Missing(None) };
        Self { listed, first_listed: asked, last_listed: asked, is_pruned: false, lacks_memory: false, content }
    }

    const fn id(&self) -> &RoundId {
        &self.listed.id
    }

    fn series(&self) -> Option<&str> {
        series_of(self.id().as_str()).map(|(series, _)| series)
    }

    fn number(&self) -> Option<u64> {
        series_of(self.id().as_str()).map(|(_, number)| number)
    }

    const fn is_missing(&self) -> bool {
        matches!(self.content, Content::Missing(_))
    }

    const fn is_held(&self) -> bool {
        matches!(self.content, Content::Held(_))
    }

    fn is_expired(&self, now: Instant) -> bool {
        self.listed.retention_left.is_some_and(|left| now.saturating_duration_since(self.last_listed) >= left)
    }

    fn is_offered(&self, old_lists: OldLists, now: Instant) -> bool {
        !self.is_pruned || (old_lists == OldLists::Accepted && !self.is_expired(now))
    }

    fn serve(&self) -> Result<MirroredRound, ApiError> {
        match &self.content {
            Content::ForNodes => Err(ApiError::OnlyAtNodes { id: self.id().clone() }),
            Content::Missing(_) => Err(ApiError::RoundNotHeld { id: self.id().clone(), holders: Vec::new() }),
            Content::Held(round) => Ok(round.clone()),
        }
    }
}

impl Catalogue {
    /// Adopts the rounds that were asked for at this time. Returns the copies that it no longer needs.
    pub(super) fn confirm(&mut self, asked: Instant, rounds: Vec<Listed>) -> Vec<MirroredRound> {
        let mut before = mem::take(&mut self.rounds);
        for listed in rounds {
            let entry = match before.remove(&listed.uid) {
                Some(known) => Entry { listed, last_listed: asked, is_pruned: false, ..known },
                None => Entry::new(listed, asked),
            };
            self.rounds.insert(entry.listed.uid, entry);
        }
        let mut unlisted: Vec<_> = before.into_values().filter(Entry::is_held).collect();
        unlisted.sort_by_key(|entry| Reverse(entry.number()));
        let mut dropped = Vec::new();
        for entry in unlisted {
            if self.needs_stand_in(&entry, asked) {
                self.rounds.insert(entry.listed.uid, Entry { is_pruned: true, ..entry });
            } else {
                dropped.extend(entry.serve().ok());
            }
        }
        self.confirmed = Some(asked);
        self.note_completeness();
        dropped
    }

    /// Whether to keep a list that the cluster has deleted: its series has only later lists, and all of them are missing.
    /// Pruning deletes the oldest lists first, so a list that goes before an earlier one was taken back.
    fn needs_stand_in(&self, list: &Entry, now: Instant) -> bool {
        let is_retained = list.listed.retention_left.is_some() && !list.is_expired(now);
        is_retained
            && self.lists_of(list.series()).next().is_some()
            && self.lists_of(list.series()).all(|other| other.is_missing() && other.number() > list.number())
    }

    /// The lists of a series; none without a series.
    fn lists_of<'a>(&'a self, series: Option<&'a str>) -> impl Iterator<Item = &'a Entry> {
        series.into_iter().flat_map(move |name| self.rounds.values().filter(move |entry| entry.series() == Some(name)))
    }

    /// Whether the mirror holds a later list of the same series.
    fn is_superseded(&self, list: &Entry) -> bool {
        self.lists_of(list.series()).any(|other| other.is_held() && other.number() > list.number())
    }

    /// Forgets all rounds, and returns their copies.
    pub(super) fn clear(&mut self) -> Vec<MirroredRound> {
        self.was_complete = false;
        mem::take(&mut self.rounds).values().filter_map(|entry| entry.serve().ok()).collect()
    }

    /// Frees `needed` bytes of the budget for a round, and returns the superseded lists that had to go. If that is not
    /// enough, it drops nothing, and fails with the number of bytes that it could offer.
    pub(super) fn make_room(&mut self, uid: RoundUid, needed: u64, budget: u64) -> Result<Vec<MirroredRound>, u64> {
        // Otherwise superseded lists would displace each other forever.
        let has_priority = self.rounds.get(&uid).is_some_and(|entry| !self.is_superseded(entry));
        let (mut room, mut spare) = (budget.saturating_sub(self.held_bytes()), Vec::new());
        for entry in self.rounds.values().filter(|_| has_priority) {
            if let Content::Held(round) = &entry.content
                && room < needed
                && self.is_superseded(entry)
            {
                room += round.bytes();
                spare.push(round.clone());
            }
        }
        if room < needed {
            self.leave_out(uid);
            return Err(room);
        }
        for round in &spare {
            self.leave_out(round.ready.uid);
        }
        Ok(spare)
    }

    /// Does without a round for lack of memory.
    fn leave_out(&mut self, uid: RoundUid) {
        let Some(entry) = self.rounds.get_mut(&uid) else { return };
        entry.lacks_memory = true;
        if entry.is_held() {
            entry.content = Content::Missing(None);
        }
    }

    /// Records an attempt to copy a round, unless the round has been dropped meanwhile.
    pub(super) fn record(&mut self, uid: RoundUid, copied: Result<MirroredRound, String>) {
        let Some(entry) = self.rounds.get_mut(&uid) else { return };
        entry.content = copied.map_or_else(|problem| Content::Missing(Some(problem)), Content::Held);
        self.note_completeness();
    }

    fn note_completeness(&mut self) {
        let is_complete = self.was_complete || self.lacking().next().is_none();
        self.was_complete = is_complete;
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
        missing.into_iter().map(|(uid, entry)| (*uid, entry.id().clone())).collect()
    }

    /// The number of missing rounds, apart from superseded lists, which only a rollback needs.
    pub(super) fn backlog(&self) -> usize {
        self.rounds.values().filter(|entry| entry.is_missing() && !self.is_superseded(entry)).count()
    }

    /// The missing rounds that count for readiness. A list does not if the mirror holds another of its series. A round that is
    /// too large is so for all mirrors alike, so it counts only for a new mirror that has nothing else to serve.
    fn lacking(&self) -> impl Iterator<Item = &Entry> {
        let is_in_service = self.was_complete || self.held().next().is_some();
        let missing = self.rounds.values().filter(|entry| entry.is_missing());
        let fitting = missing.filter(move |entry| !(entry.lacks_memory && is_in_service));
        fitting.filter(move |entry| !self.lists_of(entry.series()).any(Entry::is_held))
    }

    /// What makes the mirror unready, as sentences. Once it has lacked nothing, a new round may take the time of `grace`:
    /// otherwise each new round would take all mirrors out of service at once.
    pub(super) fn overdue(&self, now: Instant, grace: Duration) -> Vec<String> {
        let late = self.lacking().filter(|entry| !self.was_complete || now >= entry.first_listed + grace);
        let describe = |entry: &Entry| match self.problem_of(entry.listed.uid) {
            None => format!("round {} is being copied", entry.id()),
            Some(problem) => format!("round {} cannot be copied: {problem}", entry.id()),
        };
        late.map(describe).collect()
    }

    pub(super) fn held(&self) -> impl Iterator<Item = &MirroredRound> {
        self.rounds.values().filter_map(|entry| match &entry.content {
            Content::Held(round) => Some(round),
            Content::ForNodes | Content::Missing(_) => None,
        })
    }

    /// The size of the encodings, hints and manifests in memory.
    pub(super) fn held_bytes(&self) -> u64 {
        self.held().map(MirroredRound::bytes).sum()
    }

    /// Whether the cluster has a list of the same series with a higher number.
    pub(super) fn has_newer_list(&self, list: &RoundId) -> bool {
        let Some((series, number)) = series_of(list.as_str()) else { return false };
        self.lists_of(Some(series)).any(|other| other.number() > Some(number))
    }

    /// The round with this name; `None` unless it is listed or stands in, and the caller `may_see` it.
    pub(super) fn round(
        &self,
        name: &RoundName,
        old_lists: OldLists,
        now: Instant,
        may_see: impl Fn(&RoundId) -> bool,
    ) -> Option<Result<MirroredRound, ApiError>> {
        let entry = match name {
            RoundName::Uid(uid) => self.rounds.get(uid),
            RoundName::Id(id) => self.rounds.values().find(|entry| entry.id() == id),
        };
        entry.filter(|entry| entry.is_offered(old_lists, now) && may_see(entry.id())).map(Entry::serve)
    }

    /// Likewise, the newest round of a series, without those that are still missing if there are others.
    pub(super) fn newest_round(
        &self,
        series: &RoundId,
        old_lists: OldLists,
        now: Instant,
        may_see: impl Fn(&RoundId) -> bool,
    ) -> Option<Result<MirroredRound, ApiError>> {
        let lists = self.lists_of(Some(series.as_str()));
        let lists = lists.filter(|entry| entry.is_offered(old_lists, now) && may_see(entry.id()));
        lists.max_by_key(|entry| (!entry.is_missing(), entry.number())).map(Entry::serve)
    }
}

#[cfg(test)]
mod tests;
