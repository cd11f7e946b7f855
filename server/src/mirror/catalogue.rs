//! The rounds that a mirror is to serve, and those that it holds. Pure: the time is passed in.
//!
//! Methods return the copies that they drop, so that their memory is not freed under the catalogue's lock.

mod entry;
mod room;

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    mem,
    sync::Arc,
    time::{Duration, Instant},
};

pub(crate) use entry::MirroredRound;
use entry::{Content, Entry};
pub(super) use entry::{Listed, RoundCopy};
pub(super) use room::Lane;
use silhouette_proto::series_of;

use super::Founding;
use crate::{
    config::ContactTimeouts,
    encoding::LoadedRound,
    error::{ApiError, RoundName},
    ids::{RoundId, RoundUid},
    telemetry::ListFigures,
};

/// Whether a call may get a list that the cluster does not confirm. Only a client that knows of its mark may.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldLists {
    Accepted,
    Refused,
}

pub(super) struct Catalogue {
    /// When the mirror asked for the last confirmation that it got.
    pub(super) confirmed: Option<Instant>,
    /// Why the last request for one failed.
    pub(super) problem: Option<String>,
    /// Why the nodes refuse some of the mirror's patterns, as a sentence for each.
    pub(super) refusals: Vec<String>,
    /// The founding that the latest confirmation came from.
    founding: Option<Founding>,
    rounds: BTreeMap<RoundUid, Entry>,
    timeouts: ContactTimeouts,
    budget_bytes: u64,
    /// The memory of the copy that is in progress in each lane.
    reserved_bytes: BTreeMap<Lane, u64>,
    /// Whether the nodes have granted all patterns at some time since it started.
    was_granted: bool,
    /// Whether it has lacked nothing at some time since it started or last dropped all rounds.
    was_complete: bool,
}

impl Catalogue {
    pub(super) const fn new(timeouts: ContactTimeouts, budget_bytes: u64) -> Self {
        Self {
            confirmed: None,
            problem: None,
            refusals: Vec::new(),
            founding: None,
            rounds: BTreeMap::new(),
            timeouts,
            budget_bytes,
            reserved_bytes: BTreeMap::new(),
            was_granted: false,
            was_complete: false,
        }
    }

    /// Notes the founding of an answer, before [`Self::confirm`]. Returns whether the cluster was rebuilt since the last one.
    pub(super) fn note_founding(&mut self, founding: Founding) -> bool {
        let is_rebuilt = self.founding.get_or_insert_with(|| founding.clone()).update(founding);
        if is_rebuilt {
            self.rounds.values_mut().for_each(|entry| entry.rebuilds += 1);
        }
        is_rebuilt
    }

    /// Adopts the answer that was asked for at this time.
    pub(super) fn confirm(&mut self, asked: Instant, rounds: Vec<Listed>, refusals: Vec<String>) -> Vec<RoundCopy> {
        let mut before = mem::take(&mut self.rounds);
        for listed in rounds {
            let entry = match before.remove(&listed.uid) {
                Some(known) => Entry { listed, last_listed: asked, is_stand_in: false, rebuilds: 0, ..known },
                None => Entry::new(listed, asked),
            };
            self.rounds.insert(entry.listed.uid, entry);
        }
        let mut unlisted: Vec<_> = before.into_values().filter(Entry::is_held).collect();
        unlisted.sort_by_key(|entry| Reverse(entry.recency()));
        let mut dropped = Vec::new();
        for entry in unlisted {
            if self.needs_stand_in(&entry, asked) {
                self.rounds.insert(entry.listed.uid, Entry { is_stand_in: true, ..entry });
            } else {
                dropped.extend(entry.content.into_copy());
            }
        }
        self.was_granted |= refusals.is_empty();
        (self.confirmed, self.refusals) = (Some(asked), refusals);
        self.note_completeness();
        dropped
    }

    /// Whether to keep a list that the cluster does not have, because all later lists of its series are missing. Without a
    /// later one, the list was rolled back or its series deleted, unless the cluster was rebuilt.
    fn needs_stand_in(&self, list: &Entry, now: Instant) -> bool {
        let mut later = self.lists_after(list).peekable();
        let may_stay = if list.rebuilds > 0 { self.may_serve_unconfirmed(list, now) } else { later.peek().is_some() };
        may_stay && list.is_retained(now) && later.all(Entry::is_missing)
    }

    /// The later lists of the same series.
    fn lists_after<'a>(&'a self, list: &'a Entry) -> impl Iterator<Item = &'a Entry> {
        self.lists_of(list.series()).filter(|other| other.recency() > list.recency())
    }

    /// The lists of a series; none without a series.
    fn lists_of<'a>(&'a self, series: Option<&'a str>) -> impl Iterator<Item = &'a Entry> {
        series.into_iter().flat_map(move |name| self.rounds.values().filter(move |entry| entry.series() == Some(name)))
    }

    /// Whether the mirror holds a later list of the same series.
    fn is_superseded(&self, list: &Entry) -> bool {
        self.lists_after(list).any(Entry::is_held)
    }

    /// Whether the cluster has a list of the same series with a higher number.
    pub(super) fn has_newer_list(&self, list: &RoundId) -> bool {
        let Some((series, number)) = series_of(list.as_str()) else { return false };
        self.lists_of(Some(series)).any(|other| other.rebuilds == 0 && other.number() > Some(number))
    }

    /// Whether a list with this id is left from before the cluster was rebuilt.
    pub(super) fn is_of_earlier_founding(&self, list: &RoundId) -> bool {
        self.rounds.values().any(|entry| entry.rebuilds > 0 && entry.id() == list)
    }

    pub(super) fn is_in_contact(&self, now: Instant) -> bool {
        self.confirmed.is_some_and(|asked| now.saturating_duration_since(asked) < self.timeouts.default)
    }

    /// Whether it is in contact, or still has a public list to serve without.
    pub(super) fn is_serving(&self, now: Instant) -> bool {
        self.is_in_contact(now) || self.rounds.values().any(|entry| self.is_offered(entry, OldLists::Accepted, now))
    }

    fn is_offered(&self, entry: &Entry, old_lists: OldLists, now: Instant) -> bool {
        let may_be_old = old_lists == OldLists::Accepted && entry.is_retained(now);
        if self.is_in_contact(now) && entry.rebuilds == 0 {
            may_be_old || !entry.is_stand_in
        } else {
            may_be_old && self.may_serve_unconfirmed(entry, now)
        }
    }

    /// Whether a round is a public list whose own cluster was heard from recently enough.
    fn may_serve_unconfirmed(&self, entry: &Entry, now: Instant) -> bool {
        let confirmed = if entry.rebuilds > 0 { Some(entry.last_listed) } else { self.confirmed };
        let is_recent = confirmed.is_some_and(|asked| now.saturating_duration_since(asked) < self.timeouts.public);
        entry.listed.is_public && entry.is_held() && is_recent
    }

    /// Forgets the rounds that it may no longer serve for lack of contact.
    pub(super) fn drop_unconfirmed(&mut self, now: Instant) -> Vec<RoundCopy> {
        if self.is_in_contact(now) {
            return Vec::new();
        }
        let (kept, dropped): (_, BTreeMap<_, _>) = mem::take(&mut self.rounds)
            .into_iter()
            .partition(|(_, entry)| self.is_offered(entry, OldLists::Accepted, now));
        self.rounds = kept;
        self.was_complete &= !self.rounds.is_empty();
        dropped.into_values().filter_map(|entry| entry.content.into_copy()).collect()
    }

    /// Ends a lane's attempt to copy a round. Drops the copy if the round is no longer missing, or else the list that stood in for it.
    pub(super) fn record(&mut self, lane: Lane, uid: RoundUid, copied: Result<RoundCopy, String>) -> Option<RoundCopy> {
        self.reserved_bytes.remove(&lane);
        let Some(entry) = self.rounds.get_mut(&uid).filter(|entry| entry.is_missing()) else { return copied.ok() };
        entry.content = copied.map_or_else(|problem| Content::Missing(Some(problem)), Content::Held);
        self.note_completeness();
        // A series has at most one stand-in. At the next confirmation its successor may be deleted, and it would be served again.
        let stand_in = self.rounds.values().find(|entry| entry.is_stand_in && self.is_superseded(entry))?.listed.uid;
        self.rounds.remove(&stand_in)?.content.into_copy()
    }

    /// Every round in memory, including each part of a list.
    pub(super) fn held_parts(&self) -> impl Iterator<Item = &Arc<LoadedRound>> {
        self.rounds.values().flat_map(Entry::held_parts)
    }

    /// Drops the copy that this part belongs to, so that its round is missing again. Earlier lists of its series go too, or they
    /// would come back into service meanwhile.
    pub(super) fn drop_damaged(&mut self, part: RoundUid) -> Vec<RoundCopy> {
        let has_part = |entry: &&Entry| entry.listed.uid == part || entry.listed.parts.contains(&part);
        let Some(damaged) = self.rounds.values().find(has_part) else { return Vec::new() };
        let earlier =
            self.lists_of(damaged.series()).filter(|list| list.is_held() && list.recency() < damaged.recency());
        let uids: Vec<_> = earlier.chain([damaged]).map(|entry| entry.listed.uid).collect();
        let take_copy = |uid| mem::replace(&mut self.rounds.get_mut(uid)?.content, Content::Missing(None)).into_copy();
        uids.iter().filter_map(take_copy).collect()
    }

    fn note_completeness(&mut self) {
        let is_complete = self.was_complete || self.lacking().next().is_none();
        self.was_complete = is_complete;
    }

    /// Whether a failure to copy a round is worth a warning: it is new, and more than a rollback needs the round.
    pub(super) fn is_new_problem(&self, uid: RoundUid, problem: &str) -> bool {
        self.rounds.get(&uid).is_some_and(|entry| entry.problem() != Some(problem) && !self.is_superseded(entry))
    }

    /// The number of missing rounds, apart from superseded lists, which only a rollback needs.
    pub(super) fn backlog(&self) -> usize {
        self.rounds.values().filter(|entry| entry.is_missing() && !self.is_superseded(entry)).count()
    }

    pub(super) fn held_rounds(&self) -> usize {
        self.rounds.values().filter(|entry| entry.is_held()).count()
    }

    /// The missing rounds that count for readiness. A list does not if the mirror holds another of its series. A round that is
    /// too large is so for all mirrors alike, so it counts only for a new mirror that has nothing else to serve.
    fn lacking(&self) -> impl Iterator<Item = &Entry> {
        let is_in_service = self.was_complete || self.held_rounds() > 0;
        let missing = self.rounds.values().filter(|entry| entry.is_missing());
        let fitting = missing.filter(move |entry| !(entry.lacks_memory.is_some() && is_in_service));
        fitting.filter(move |entry| !self.lists_of(entry.series()).any(Entry::is_held))
    }

    /// What makes the mirror unready, as sentences. Once it has lacked nothing, a new round may take the time of `grace`, and
    /// a grant may be withdrawn: otherwise either would take all mirrors out of service at once.
    pub(super) fn overdue(&self, now: Instant, grace: Duration) -> Vec<String> {
        let late = self.lacking().filter(|entry| !self.was_complete || now >= entry.first_listed + grace);
        let describe = |entry: &Entry| match entry.problem() {
            None => format!("round {} is being copied", entry.id()),
            Some(problem) => format!("round {} cannot be copied: {problem}", entry.id()),
        };
        self.refusals.iter().filter(|_| !self.was_granted).cloned().chain(late.map(describe)).collect()
    }

    /// The round with this name; `None` unless it is offered, and the caller `may_see` it. A part is found by its uid, and
    /// only while the mirror holds its whole list.
    pub(super) fn round(
        &self,
        name: &RoundName,
        old_lists: OldLists,
        now: Instant,
        may_see: impl Fn(&RoundId) -> bool,
    ) -> Option<Result<MirroredRound, ApiError>> {
        let mut entries = self.rounds.values();
        let (entry, uid) = match name {
            RoundName::Uid(uid) => {
                (self.rounds.get(uid).or_else(|| entries.find(|entry| entry.listed.parts.contains(uid)))?, *uid)
            }
            RoundName::Id(id) => {
                // A rebuilt cluster uses the same ids again.
                let entry = entries
                    .filter(|entry| entry.id() == id)
                    .max_by_key(|entry| (!entry.is_missing(), entry.recency()))?;
                (entry, entry.listed.uid)
            }
        };
        (self.is_offered(entry, old_lists, now) && may_see(entry.id())).then(|| entry.serve(uid))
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
        let lists = lists.filter(|entry| self.is_offered(entry, old_lists, now) && may_see(entry.id()));
        // A client that cannot be given a stand-in must not go back to the rollback list before it.
        let lists = lists.filter(|entry| !self.lists_after(entry).any(|later| later.is_stand_in));
        let newest = lists.max_by_key(|entry| (!entry.is_missing(), entry.recency()))?;
        Some(newest.serve(newest.listed.uid))
    }

    /// The newest list of a series that the mirror serves, for a scrape.
    pub(super) fn list_figures(&self, series: &str, now: Instant) -> Option<ListFigures> {
        let held = self.lists_of(Some(series)).filter(|entry| entry.is_held());
        let list =
            held.filter(|entry| self.is_offered(entry, OldLists::Accepted, now)).max_by_key(|list| list.recency())?;
        let manifest = list.serve(list.listed.uid).ok()?.ready.manifest.map(|manifest| manifest.bytes);
        Some(ListFigures {
            number: list.number()?,
            age: list.age(now),
            signature_expiry: list.listed.signature_expiry,
            manifest,
        })
    }
}

#[cfg(test)]
mod tests;
