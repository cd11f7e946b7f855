//! Decides which earlier rounds of a series a new list makes obsolete.

use std::time::Duration;

use silhouette_lists::PublicKey;
use silhouette_proto::SERIES_WORKER;

use super::hashed::{changed_ms, check_not_expired};
use crate::{Phase, Round, RoundSpec, RoundUid, Workers};

/// What publishing a list does to the earlier rounds of its series. Rounds are in the order of their numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pruning {
    /// The lists that are deleted: all but the rollback list, which is the most recent hashed list with different entries.
    /// If there is none, or its signature has expired, the previous list is kept instead. A list that would outlive the new one
    /// is never kept, since readers would then get it again.
    pub deleted: Vec<Round>,
    /// Ready rounds that have the name of a list, but were not published as one. They are kept.
    pub spared: Vec<Round>,
    /// The list that stays for a rollback.
    pub(super) kept: Option<RoundUid>,
}

/// What the choice of the rollback list needs to know about a new hashed list.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Successor {
    /// If it has the entries of the list in service: when they last changed.
    pub(super) unchanged_since: Option<u64>,
    /// The key that readers have, if the publisher was told.
    pub(super) public_key: Option<PublicKey>,
}

impl Pruning {
    /// For a new list that expires at this cluster time.
    pub(super) fn of(
        earlier: Vec<Round>,
        new_expiry: Duration,
        Successor { unchanged_since, public_key }: Successor,
    ) -> Self {
        let lists = earlier.iter().rev().filter(|round| is_list(round) && round.is_readable_list());
        // A list that readers would refuse is kept only if there is no other.
        let signer = |list: &Round| Some(list.hashed_list()?.signature?.signer);
        let public_key = public_key.filter(|key| lists.clone().any(|list| signer(list) == Some(*key)));
        let mut lists = lists.filter(|list| public_key.is_none_or(|key| signer(list) == Some(key)));
        let different = unchanged_since.and_then(|time| lists.clone().find(|list| changed_ms(list) != Some(time)));
        let mut candidates = different.filter(|list| check_not_expired(list).is_ok()).into_iter().chain(lists.next());
        let kept = candidates.find(|list| expiry_of(list, &earlier) <= new_expiry).map(|list| list.uid);
        let (mut deleted, mut spared): (Vec<_>, Vec<_>) = earlier.into_iter().partition(is_list);
        deleted.retain(|list| matches!(list.phase, Phase::Ready | Phase::Failed) || list.lacks_manifest());
        // A part goes with its list.
        deleted.retain(|list| !list.is_part && Some(list.uid) != kept);
        spared.retain(|round| round.phase == Phase::Ready);
        Self { deleted, spared, kept }
    }

    pub(super) fn warning(&self) -> Option<String> {
        let ids: Vec<_> = self.spared.iter().map(|round| round.id.as_str()).collect();
        (!ids.is_empty()).then(|| {
            format!(
                "these rounds were not published as lists, and are kept: {}; readers get the newest of them whenever the series \
                 has no later list, so delete them or choose another name",
                ids.join(", ")
            )
        })
    }
}

/// Whether a round was started by [`Series::publish`](super::Series::publish).
pub(super) fn is_list(round: &Round) -> bool {
    matches!(&round.spec.workers, Workers::Named(names) if *names == [SERIES_WORKER])
}

/// The cluster time at which a round with this spec expires, if it becomes Ready at `ready`.
pub(super) fn expiry(spec: &RoundSpec, ready: Duration) -> Duration {
    ready.saturating_add(spec.retention.unwrap_or(RoundSpec::NEVER)).min(RoundSpec::NEVER)
}

/// The cluster time at which a Ready list expires: with the first of its parts, which are among these rounds.
pub(super) fn expiry_of(list: &Round, rounds: &[Round]) -> Duration {
    let ready = list.with_parts(rounds).filter_map(|round| round.ready).min();
    expiry(&list.spec, ready.unwrap_or_default())
}
