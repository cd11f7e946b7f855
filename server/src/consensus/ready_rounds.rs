//! What lookups need to know about Ready rounds. It is a copy, so that they do not wait while entries are applied to
//! the state.

use std::{cmp::Reverse, collections::BTreeMap};

use bytes::Bytes;
use parking_lot::RwLock;
use silhouette_okvs::ValueLayout;
use silhouette_proto::{RowType, series_of};

use crate::{
    error::RoundName,
    ids::{Digest, RoundId, RoundUid},
    state::{Downloads, Round, State, ValueType},
};

/// A Ready round, as far as lookups are concerned. Apart from getting its manifest, it does not change until it ends.
#[derive(Debug, Clone)]
pub(crate) struct ReadyRound {
    pub(crate) uid: RoundUid,
    pub(crate) id: RoundId,
    /// Number of keys that a client typically looks up.
    pub(crate) expected_lookups: u32,
    /// Whether the encoding may be downloaded.
    pub(crate) downloads: Downloads,
    pub(crate) values: ValueLayout,
    pub(crate) value_type: Option<ValueType>,
    pub(crate) row_type: Option<RowType>,
    /// Whether it holds the buckets of a hashed list.
    pub(crate) hashed: bool,
    /// Whether it was started for a list, or for a part of one. Only nodes know that.
    pub(crate) is_for_list: bool,
    pub(crate) manifest: Option<Manifest>,
    /// With a manifest: the other rounds of its list.
    pub(crate) parts: Vec<RoundUid>,
}

/// The manifest of a hashed list, with the digest by which readers say that they already have it.
#[derive(Debug, Clone)]
pub(crate) struct Manifest {
    pub(crate) bytes: Bytes,
    pub(crate) digest: Digest,
}

impl Manifest {
    pub(crate) fn new(bytes: Bytes) -> Self {
        Self { digest: Digest(*blake3::hash(&bytes).as_bytes()), bytes }
    }
}

impl ReadyRound {
    pub(crate) fn of(round: &Round) -> Self {
        let spec = round.spec();
        Self {
            uid: round.uid(),
            id: round.id().clone(),
            expected_lookups: spec.expected_lookups,
            downloads: spec.downloads,
            values: round.parameters().map_or(spec.values, |parameters| parameters.values(spec)),
            value_type: spec.value_type,
            row_type: spec.row_type,
            hashed: spec.hashed,
            is_for_list: round.is_for_list(),
            manifest: round.record.manifest.clone().map(Manifest::new),
            parts: round.record.parts.clone(),
        }
    }

    /// Whether readers may get it as a list. A hashed round needs a manifest for that, which a part never has.
    pub(crate) const fn is_list(&self) -> bool {
        !self.hashed || self.manifest.is_some()
    }

    /// The rounds that a server must hold to offer this list: its parts, and itself.
    pub(crate) fn rounds(&self) -> impl Iterator<Item = RoundUid> {
        self.parts.iter().copied().chain([self.uid])
    }
}

/// All Ready rounds. The apply thread updates them before it answers a call, so a deleted round is never served.
#[derive(Default)]
pub(super) struct ReadyRounds(RwLock<Tables>);

#[derive(Default)]
struct Tables {
    by_uid: BTreeMap<RoundUid, ReadyRound>,
    by_id: BTreeMap<RoundId, RoundUid>,
}

impl ReadyRounds {
    pub(super) fn get(&self, name: &RoundName) -> Option<ReadyRound> {
        let tables = self.0.read();
        let uid = match name {
            RoundName::Id(id) => tables.by_id.get(id)?,
            RoundName::Uid(uid) => uid,
        };
        tables.by_uid.get(uid).cloned()
    }

    /// The lists of a series, newest first.
    pub(super) fn of_series(&self, series: &RoundId) -> Vec<ReadyRound> {
        let tables = self.0.read();
        let alike = tables.by_id.range(series..).take_while(|(id, _)| id.as_str().starts_with(series.as_str()));
        let number = |id: &RoundId| series_of(id.as_str()).filter(|(name, _)| *name == series.as_str()).map(|of| of.1);
        let mut numbered: Vec<_> = alike.filter_map(|(id, uid)| Some((number(id)?, uid))).collect();
        numbered.sort_by_key(|(number, _)| Reverse(*number));
        let rounds = numbered.into_iter().filter_map(|(_, uid)| tables.by_uid.get(uid));
        rounds.filter(|round| round.is_list()).cloned().collect()
    }

    /// Copies these rounds from the state, or removes them if they are not Ready there.
    pub(super) fn update(&self, state: &State, rounds: impl IntoIterator<Item = RoundUid>) {
        for uid in rounds {
            let ready = state.live_round(uid).filter(|round| round.ready().is_some()).map(ReadyRound::of);
            let Tables { by_uid, by_id } = &mut *self.0.write();
            if let Some(round) = ready {
                by_id.insert(round.id.clone(), uid);
                by_uid.insert(uid, round);
            } else if let Some(ended) = by_uid.remove(&uid) {
                // If a later round has the same name, lookups by name find it in the state.
                by_id.remove(&ended.id);
            }
        }
    }

    /// Follows a state that has replaced the previous one.
    pub(super) fn update_all(&self, state: &State) {
        let known: Vec<_> = self.0.read().by_uid.keys().copied().collect();
        self.update(state, known.into_iter().chain(state.live_rounds().map(Round::uid)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::Scenario,
        state::{Command, ExpectedWorkers, Limits, RoundSpec},
    };

    #[test]
    fn a_hashed_round_is_found_by_name_at_once_and_in_its_series_only_with_its_manifest() {
        let (mut scenario, rounds, uid) = (Scenario::new(), ReadyRounds::default(), RoundUid([1; 16]));
        let spec = RoundSpec { hashed: true, ..RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default()) };
        scenario.apply(Command::StartRound { uid, id: "daily/1".parse().expect("an id"), spec });
        scenario.ready(uid);
        rounds.update(&scenario.state, [uid]);
        let lists = || rounds.of_series(&"daily".parse().expect("an id"));
        assert!(rounds.get(&RoundName::Uid(uid)).is_some_and(|round| !round.is_list()));
        assert!(lists().is_empty());

        let manifest = Bytes::from_static(b"manifest");
        scenario.apply(Command::AttachManifest {
            uid,
            manifest,
            replaces: None,
            parts: Vec::new(),
            expires_ms: None,
            pruning: None,
        });
        rounds.update(&scenario.state, [uid]);
        let manifests: Vec<_> = lists().into_iter().map(|list| list.manifest.map(|manifest| manifest.bytes)).collect();
        assert_eq!(manifests, [Some(Bytes::from_static(b"manifest"))]);
    }
}
