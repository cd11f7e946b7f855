//! `AttachManifest`: puts a hashed round into service as the list of its series.

use silhouette_proto::{MAX_LIST_PARTS, SERIES_WORKER, v1};

use super::find_round;
use crate::{
    access::Caller,
    client_api::{
        validate::{other_uid, uid},
        wire,
    },
    error::{ApiError, RoundName},
    ids::{RoundUid, WorkerName},
    node::Member,
    state::{Command, Pruning, State},
};

/// Attaches a manifest, for a caller who may publish the round's series.
pub(super) async fn attach(
    member: Member,
    caller: Caller,
    request: v1::AttachManifestRequest,
) -> Result<v1::AttachManifestResponse, ApiError> {
    let v1::AttachManifestRequest { round_uid, manifest, replaces_uid, part_uids, expires_ms, spare_uid } = request;
    let uid = uid(&round_uid)?;
    let optional_uid = |field, text: &str| (!text.is_empty()).then(|| other_uid(field, text)).transpose();
    let replaces = optional_uid("replaces_uid", &replaces_uid)?;
    let pruning = spare_uid.map(|spare| optional_uid("spare_uid", &spare)).transpose()?.map(|spare| Pruning { spare });
    let parts = part_uids.iter().map(|part| other_uid("part_uids", part)).collect::<Result<Vec<_>, _>>()?;
    let expires_ms = (expires_ms > 0).then_some(expires_ms);
    let publisher: WorkerName = SERIES_WORKER.parse().expect("the worker of a series has a valid name");
    let decide = |state: &State| {
        let check = |round: &RoundUid| caller.check_publisher(state, *round, &publisher);
        // The audit log names the round that is checked last. More parts than these are refused anyway.
        let of_parts = parts.iter().take(MAX_LIST_PARTS).try_for_each(check);
        check(&uid).and(of_parts)?;
        let is_new = state.check_manifest(uid, &manifest, replaces, &parts)?;
        let may_prune = state.rounds_before(uid).all(|round| caller.may_prune(round.id()));
        Ok((is_new, pruning.filter(|_| may_prune)))
    };
    let (is_new, pruning) = member.decide_write(decide, |(is_new, _)| *is_new).await?;
    if is_new {
        member.propose(Command::AttachManifest { uid, manifest, replaces, parts, expires_ms, pruning }).await?;
    }
    let state = member.consensus.state();
    let round = wire::round(&state, find_round(&state, &RoundName::Uid(uid))?);
    Ok(v1::AttachManifestResponse { round: Some(round), pruned: pruning.is_some() })
}
