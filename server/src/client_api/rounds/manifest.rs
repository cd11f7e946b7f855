//! `AttachManifest`: puts a hashed round into service as the list of its series.

use silhouette_proto::{SERIES_WORKER, v1};

use super::find;
use crate::{
    access::Caller,
    client_api::{validate::uid, wire},
    error::{ApiError, RoundName},
    ids::{RoundUid, WorkerName},
    node::Member,
    state::{Command, State},
};

/// Attaches a manifest, for a caller who may publish the round's series.
pub(super) async fn attach(
    member: Member,
    caller: Caller,
    request: v1::AttachManifestRequest,
) -> Result<v1::AttachManifestResponse, ApiError> {
    let v1::AttachManifestRequest { round_uid, manifest, replaces_uid, .. } = request;
    let uid = uid(&round_uid)?;
    let replaces = (!replaces_uid.is_empty()).then(|| replaces_uid.parse::<RoundUid>()).transpose();
    let replaces = replaces.map_err(|error| ApiError::field("replaces_uid", error.to_string()))?;
    let publisher: WorkerName = SERIES_WORKER.parse().expect("the worker of a series has a valid name");
    // This refuses all but hashed rounds, so the command reaches no cluster whose members cannot read it.
    let decide = |state: &State| {
        caller.check_publisher(state, uid, &publisher)?;
        Ok(state.check_manifest(uid, &manifest, replaces)?)
    };
    if member.decide_write(decide, |is_new| *is_new).await? {
        member.propose(Command::AttachManifest { uid, manifest, replaces }).await?;
    }
    let state = member.consensus.state();
    Ok(v1::AttachManifestResponse { round: Some(wire::round(&state, find(&state, &RoundName::Uid(uid))?)) })
}
