//! Decides which hashed list of a series is in service: of its rounds with a manifest, the one with the highest number.
//!
//! # Invariants
//! - Either all live rounds of a series are hashed, or none is.
//! - Only a Ready, hashed round has a manifest, and that manifest never changes.
//! - Attaching a manifest always puts its round into service, in place of the list that the publisher has named.

use bytes::Bytes;
use silhouette_proto::{MAX_MANIFEST_BYTES, series_of};

use super::Changes;
use crate::{
    ids::{RoundId, RoundUid},
    state::{FieldViolation, Rejection, Reply, Round, RoundSpec, State},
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

    /// The hashed list in service in this round's series, with its number.
    fn list_in_service(&self, round: &Round) -> Option<(u64, &Round)> {
        let (series, _) = series_of(round.id().as_str())?;
        self.rounds_of_series(series).rfind(|(_, list)| list.record.manifest.is_some())
    }

    /// Checks a manifest for a round, and returns whether it is new. If not, the round already has it.
    pub fn check_manifest(
        &self,
        uid: RoundUid,
        manifest: &[u8],
        replaces: Option<RoundUid>,
    ) -> Result<bool, Rejection> {
        if !(1..=MAX_MANIFEST_BYTES).contains(&manifest.len()) {
            return Err(invalid("manifest", format!("a manifest must have 1 to {MAX_MANIFEST_BYTES} bytes")));
        }
        let round = self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        let id = round.id();
        let Some((_, number)) = series_of(id.as_str()).filter(|_| round.spec().hashed) else {
            return Err(invalid("round_uid", format!("round {id} is not hashed, so it cannot have a manifest")));
        };
        if round.ready().is_none() {
            return Err(Rejection::RoundNotReady { id: id.clone(), phase: round.phase().name() });
        }
        if let Some(attached) = &round.record.manifest {
            let sentence = || format!("round {id} already has another manifest; publish a new list instead");
            return if attached == manifest { Ok(false) } else { Err(invalid("manifest", sentence())) };
        }
        match self.list_in_service(round) {
            None if replaces.is_none() => Ok(true),
            Some((earlier, list)) if replaces == Some(list.uid()) && earlier < number => Ok(true),
            other => {
                Err(Rejection::ListReplaced { id: id.clone(), in_service: other.map(|(_, list)| list.id().clone()) })
            }
        }
    }

    pub(super) fn attach_manifest(
        &mut self,
        uid: RoundUid,
        manifest: Bytes,
        replaces: Option<RoundUid>,
        changes: &mut Changes,
    ) -> Result<Reply, Rejection> {
        if self.check_manifest(uid, &manifest, replaces)?
            && let Some(round) = self.rounds.get_mut(&uid)
        {
            round.record.manifest = Some(manifest);
            round.reserve(&self.cluster.limits);
            self.save(uid, changes);
        }
        Ok(Reply::Done)
    }

    pub(super) fn delete_unless_in_service(
        &mut self,
        uid: RoundUid,
        changes: &mut Changes,
    ) -> Result<Reply, Rejection> {
        match self.live_round(uid).and_then(|round| self.list_in_service(round)) {
            Some((_, list)) if list.uid() == uid => Err(Rejection::ListInService { id: list.id().clone() }),
            _ => self.delete_round(uid, changes),
        }
    }
}

fn invalid(field: &'static str, sentence: String) -> Rejection {
    Rejection::InvalidRequest { violations: vec![FieldViolation { field, sentence }] }
}
