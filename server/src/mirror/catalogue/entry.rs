//! What a mirror knows and holds of one round. A hashed list in parts counts as one round: that with the manifest.

use std::{
    cmp::Reverse,
    iter,
    sync::Arc,
    time::{Duration, Instant},
};

use silhouette_proto::{series_of, v1};

use super::Lane;
use crate::{
    consensus::ReadyRound,
    encoding::LoadedRound,
    error::ApiError,
    ids::{IdError, RoundId, RoundUid},
};

/// A round that a mirror can serve.
#[derive(Clone)]
pub(crate) struct MirroredRound {
    pub(crate) ready: ReadyRound,
    pub(crate) held: Arc<LoadedRound>,
}

/// A mirror's copy of a round, and of all other parts of its list.
pub(in crate::mirror) struct RoundCopy {
    pub(in crate::mirror) round: MirroredRound,
    pub(in crate::mirror) parts: Vec<MirroredRound>,
}

impl RoundCopy {
    fn rounds(&self) -> impl Iterator<Item = &MirroredRound> {
        iter::once(&self.round).chain(&self.parts)
    }

    /// The size of its matrices, hints and manifest in memory.
    pub(super) fn bytes(&self) -> u64 {
        let manifest = self.round.ready.manifest.as_ref().map_or(0, |manifest| manifest.bytes.len());
        let files: usize = self.rounds().map(|round| round.held.content().len() + round.held.hint().len()).sum();
        (files + manifest) as u64
    }
}

/// A Ready round, as a node lists it.
#[derive(Clone)]
pub(in crate::mirror) struct Listed {
    pub(in crate::mirror) uid: RoundUid,
    pub(in crate::mirror) id: RoundId,
    /// The other rounds of its list.
    pub(in crate::mirror) parts: Vec<RoundUid>,
    pub(super) is_for_nodes: bool,
    /// Whether anyone may look keys up in it.
    pub(super) is_public: bool,
    /// Time until it expires.
    pub(super) retention_left: Duration,
    /// Time since it became Ready.
    pub(super) age: Duration,
    /// When its signature expires, since 1970.
    pub(super) signature_expiry: Option<Duration>,
}

impl Listed {
    pub(in crate::mirror) fn from_wire(
        entry: &v1::CatalogueEntry,
        is_public: impl Fn(&RoundId) -> bool,
    ) -> Result<Self, IdError> {
        let id = entry.round_id.parse()?;
        Ok(Self {
            uid: entry.round_uid.parse()?,
            parts: entry.part_uids.iter().map(|uid| uid.parse()).collect::<Result<_, _>>()?,
            is_for_nodes: entry.for_nodes_only,
            is_public: is_public(&id),
            retention_left: Duration::from_millis(entry.retention_left_ms()),
            age: Duration::from_millis(entry.age_ms()),
            signature_expiry: entry.signature_expires_ms.map(Duration::from_millis),
            id,
        })
    }
}

pub(super) struct Entry {
    pub(super) listed: Listed,
    pub(super) first_listed: Instant,
    pub(super) last_listed: Instant,
    /// Whether the cluster no longer lists it, and it only stands in for later lists that the mirror does not hold.
    pub(super) is_stand_in: bool,
    /// How often the cluster has been rebuilt since it last listed the round.
    pub(super) rebuilds: u64,
    /// The bytes that it needs at least, if memory was too short for it at some time.
    pub(super) lacks_memory: Option<u64>,
    pub(super) lane: Lane,
    pub(super) content: Content,
}

pub(super) enum Content {
    /// It is plain, or the mirror may not download it.
    ForNodes,
    /// With the reason why the last attempt to copy it failed.
    Missing(Option<String>),
    Held(RoundCopy),
}

impl Content {
    pub(super) fn into_copy(self) -> Option<RoundCopy> {
        if let Self::Held(copy) = self { Some(copy) } else { None }
    }
}

impl Entry {
    pub(super) const fn new(listed: Listed, asked: Instant) -> Self {
        let content = if listed.is_for_nodes { Content::ForNodes } else { Content::Missing(None) };
        Self {
            listed,
            first_listed: asked,
            last_listed: asked,
            is_stand_in: false,
            rebuilds: 0,
            lacks_memory: None,
            lane: Lane::Small,
            content,
        }
    }

    pub(super) const fn id(&self) -> &RoundId {
        &self.listed.id
    }

    pub(super) fn series(&self) -> Option<&str> {
        series_of(self.id().as_str()).map(|(series, _)| series)
    }

    pub(super) fn number(&self) -> Option<u64> {
        series_of(self.id().as_str()).map(|(_, number)| number)
    }

    /// Orders the lists of a series from old to new. A rebuilt cluster numbers its lists from 1 again.
    pub(super) fn recency(&self) -> (Reverse<u64>, Option<u64>) {
        (Reverse(self.rebuilds), self.number())
    }

    pub(super) const fn is_missing(&self) -> bool {
        matches!(self.content, Content::Missing(_))
    }

    pub(super) const fn is_held(&self) -> bool {
        matches!(self.content, Content::Held(_))
    }

    pub(super) fn held_parts(&self) -> impl Iterator<Item = &Arc<LoadedRound>> {
        let copy = if let Content::Held(copy) = &self.content { Some(copy) } else { None };
        copy.into_iter().flat_map(RoundCopy::rounds).map(|round| &round.held)
    }

    pub(super) fn held_bytes(&self) -> u64 {
        if let Content::Held(copy) = &self.content { copy.bytes() } else { 0 }
    }

    /// Why the last attempt to copy it failed.
    pub(super) fn problem(&self) -> Option<&str> {
        if let Content::Missing(problem) = &self.content { problem.as_deref() } else { None }
    }

    /// Whether its retention is not over.
    pub(super) fn is_retained(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.last_listed) < self.listed.retention_left
    }

    /// Time since it became Ready.
    pub(super) fn age(&self, now: Instant) -> Duration {
        self.listed.age.saturating_add(now.saturating_duration_since(self.last_listed))
    }

    /// The round itself, or its part with this uid.
    pub(super) fn serve(&self, uid: RoundUid) -> Result<MirroredRound, ApiError> {
        let found = match &self.content {
            Content::ForNodes => return Err(ApiError::OnlyAtNodes { id: self.id().clone() }),
            Content::Missing(_) => None,
            Content::Held(copy) => copy.rounds().find(|round| round.ready.uid == uid),
        };
        found.cloned().ok_or_else(|| ApiError::RoundNotHeld { id: self.id().clone(), holders: Vec::new() })
    }
}
