//! Attaches the encoding of a small round to the event that announces it as Ready, which saves the worker a download.

use std::slice;

use silhouette_proto::{MAX_ATTACHED_BYTES, SMALL_TABLE_BYTES, v1};
use tokio::time::timeout;

use super::{
    READY_WAIT,
    finding::{FoundRound, hold_within},
    servable::{Form, LOAD_WAIT},
};
use crate::{
    access::{Caller, DOWNLOAD_METHOD},
    error::RoundName,
    ids::RoundUid,
    node::Member,
    state::{Downloads, Round},
};

/// Returns the whole encoding of a Ready round if it is small, and if `DownloadEncoding` would send it to this caller. Whatever is in
/// the way, a separate download will report it.
pub(in crate::client_api) async fn small_table(
    member: &Member,
    caller: &Caller,
    uid: RoundUid,
) -> Option<v1::SmallTable> {
    let caller = caller.for_method(DOWNLOAD_METHOD)?;
    let is_wanted = |round: &Round| is_small(round) && caller.may_download(round.id());
    if !member.consensus.state().live_round(uid).is_some_and(is_wanted) {
        return None;
    }
    // The other members may have been quicker.
    hold_within(member, uid, READY_WAIT).await;
    let (ready, held) = (member.consensus.ready_round(&RoundName::Uid(uid))?, member.encodings.get(uid)?);
    let round = FoundRound { ready, held }.serve(member, &caller, Form::Records).await.ok()?;
    round.check_download(&caller).ok()?;
    let encoding = match &round.copy {
        Some(records) => records.encoding(),
        None => {
            timeout(LOAD_WAIT, member.encodings.tables(slice::from_ref(&round.held))).await.ok()??.first()?.encoding()
        }
    };
    Some(v1::SmallTable { shape: Some(round.shape_for(&caller)), encoding })
}

/// Whether its workers would download it anyway. The publisher of a list waits for it, but does not read it.
fn is_small(round: &Round) -> bool {
    let (spec, Some(parameters)) = (round.spec(), round.parameters()) else { return false };
    let fits = || match parameters.plain_bytes {
        Some(bytes) => bytes <= MAX_ATTACHED_BYTES,
        None => parameters.plan(spec).is_ok_and(|plan| plan.encoding_bytes() <= SMALL_TABLE_BYTES),
    };
    round.is_sorted() || (spec.downloads == Downloads::Allowed && !round.is_for_list() && fits())
}
