//! Puts a hashed list into service, by attaching its manifest.
//!
//! # Invariants
//! - Either all live rounds of a series are hashed, or none is.
//! - Only a Ready, hashed round has a manifest, and that manifest never changes.
//! - Attaching a manifest always puts its round into service, in place of the list that the publisher has named.
//! - A round belongs to at most one list. The one with the manifest has the highest number of its list.
//! - The rounds of a list are all Ready, and end in the same entry.

use bytes::Bytes;
use silhouette_proto::{MAX_LIST_PARTS, MAX_MANIFEST_BYTES, series_of};

use super::Changes;
use crate::{
    FieldViolation, Rejection, Round, RoundSpec, State,
    ids::{RoundId, RoundUid},
};

impl State {
    /// Rejects a new round that is hashed without a series, or whose series has rounds of the other kind.
    pub(super) fn check_series(&self, id: &RoundId, spec: &RoundSpec) -> Result<(), Rejection> {
        let Some((series, _)) = series_of(id.as_str()) else {
            let sentence = || format!("the id of a hashed round must be SERIES/NUMBER, such as {id}/1");
            return if spec.hashed { Err(invalid("round_id", sentence())) } else { Ok(()) };
        };
        match self.rounds_of_series(series).next() {
            Some((_, other)) if other.spec().hashed != spec.hashed => {
                Err(Rejection::SeriesMixed { series: series.to_owned(), is_hashed: other.spec().hashed })
            }
            _ => Ok(()),
        }
    }

    /// Rejects a new round that names another for its seed, unless that one is Ready and in the same series.
    pub(super) fn check_seed(&self, id: &RoundId, spec: &RoundSpec) -> Result<(), Rejection> {
        let Some(uid) = spec.seed_of else { return Ok(()) };
        let series = |id| series_of(id).map(|(series, _)| series);
        // The caller may have no access to other series, so their rounds look like missing ones.
        let other = self.live_round(uid).filter(|other| series(other.id().as_str()) == series(id.as_str()));
        let other = other.ok_or(Rejection::RoundNotFound { uid })?;
        if other.ready().is_none() {
            return Err(invalid("seed_of_uid", format!("round {} is not Ready, so its seed is not final", other.id())));
        }
        Ok(())
    }

    /// Rejects the first of several hashed rounds with this spec, unless the others will fit after it, one at a time.
    pub fn check_further_parts(&self, id: &RoundId, spec: &RoundSpec, further_parts: u32) -> Result<(), Rejection> {
        if !spec.hashed {
            return Err(invalid("further_parts", "only a hashed round can have further parts".to_owned()));
        }
        if further_parts as usize >= MAX_LIST_PARTS {
            return Err(too_many_parts("further_parts"));
        }
        self.check_series(id, spec)?;
        self.check_room(1 + further_parts as usize)?;
        // Starting the round says what is wrong with an invalid spec.
        if spec.violations(self.limits()).is_empty() { self.check_memory(id, spec, further_parts) } else { Ok(()) }
    }

    /// Checks a manifest for a round, and returns whether it is new. If not, the round already has it.
    pub fn check_manifest(
        &self,
        uid: RoundUid,
        manifest: &[u8],
        replaces: Option<RoundUid>,
        parts: &[RoundUid],
    ) -> Result<bool, Rejection> {
        if !(1..=MAX_MANIFEST_BYTES).contains(&manifest.len()) {
            return Err(invalid("manifest", format!("a manifest must have 1 to {MAX_MANIFEST_BYTES} bytes")));
        }
        let round = self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        let id = round.id();
        let Some((series, number)) = series_of(id.as_str()).filter(|_| round.spec().hashed) else {
            return Err(invalid("round_uid", format!("round {id} is not hashed, so it cannot have a manifest")));
        };
        if let Some(attached) = &round.record.manifest {
            let sentence =
                || format!("round {id} already has another manifest or other parts; publish a new list instead");
            let is_repeated = attached == manifest && round.record.parts == parts;
            return if is_repeated { Ok(false) } else { Err(invalid("manifest", sentence())) };
        }
        round.check_unattached("round_uid")?;
        self.check_parts(series, number, parts)?;
        match self.lists_newest_first(series).next() {
            None if replaces.is_none() => Ok(true),
            Some((earlier, list)) if replaces == Some(list.uid()) && earlier < number => Ok(true),
            other => {
                Err(Rejection::ListReplaced { id: id.clone(), in_service: other.map(|(_, list)| list.id().clone()) })
            }
        }
    }

    /// Checks the other rounds of the list whose manifest goes to this number of the series.
    fn check_parts(&self, series: &str, number: u64, parts: &[RoundUid]) -> Result<(), Rejection> {
        if parts.len() >= MAX_LIST_PARTS {
            return Err(too_many_parts("part_uids"));
        }
        for (position, &uid) in parts.iter().enumerate() {
            let part = self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?;
            let id = part.id();
            if !series_of(id.as_str()).is_some_and(|(own, lower)| own == series && lower < number) {
                let sentence = format!("round {id} cannot be a part: it must be in series {series}, before {number}");
                return Err(invalid("part_uids", sentence));
            }
            if parts[..position].contains(&uid) {
                return Err(invalid("part_uids", format!("round {id} is named twice")));
            }
            part.check_unattached("part_uids")?;
        }
        Ok(())
    }

    /// Puts a list into service, whose manifest is new and checked.
    pub(super) fn attach_manifest(
        &mut self,
        uid: RoundUid,
        manifest: Bytes,
        parts: Vec<RoundUid>,
        expires_ms: Option<u64>,
        changes: &mut Changes,
    ) {
        for &part in &parts {
            let Some(round) = self.rounds.get_mut(&part) else { continue };
            round.record.part_of = Some(uid);
            self.save(part, changes);
        }
        let Some(round) = self.rounds.get_mut(&uid) else { return };
        round.record.manifest = Some(manifest);
        round.record.parts = parts;
        round.record.signature_expires_ms = expires_ms;
        round.update_sizes(&self.cluster.limits);
        self.save(uid, changes);
    }
}

impl Round {
    /// Rejects a round that cannot join a list: it is not Ready, or already belongs to one.
    fn check_unattached(&self, field: &'static str) -> Result<(), Rejection> {
        let id = self.id();
        if self.ready().is_none() {
            return Err(Rejection::RoundNotReady { id: id.clone(), phase: self.phase().name() });
        }
        if !self.awaits_manifest() {
            return Err(invalid(field, format!("round {id} already belongs to another list")));
        }
        Ok(())
    }
}

fn too_many_parts(field: &'static str) -> Rejection {
    invalid(field, format!("a list has at most {MAX_LIST_PARTS} parts, including the one with the manifest"))
}

pub(super) fn invalid(field: &'static str, sentence: String) -> Rejection {
    Rejection::InvalidRequest { violations: vec![FieldViolation { field, sentence }] }
}
