//! `Revoke`: replicates revocations of certificates and tokens. They cannot be taken back, so mistakes that would lock
//! everyone out are refused.

use std::time::{Duration, SystemTime};

use silhouette_proto::v1;
use silhouette_tls::Revocation;

use super::check_cluster;
use crate::{
    access::{Access, Caller},
    client_api::validate::cluster_id,
    error::ApiError,
    node::Member,
    state::Command,
};

/// Keeps an entry of the log small, and its line in the audit log whole.
const MAX_ENTRIES: usize = 200;

/// How far the caller's clock may be ahead. A holder that is revoked into the future could not get a new certificate.
const CLOCK_TOLERANCE: Duration = Duration::from_mins(5);

pub(super) async fn revoke(
    member: &Member,
    access: &Access,
    caller: &Caller,
    request: &v1::RevokeRequest,
) -> Result<v1::RevokeResponse, ApiError> {
    if !caller.may_see_all() {
        return Err(ApiError::Forbidden { why: "a caller that is limited to some rounds may not revoke".to_owned() });
    }
    check_cluster(member, &cluster_id(&request.cluster_id)?)?;
    let revocations = read(&request.entries).map_err(|sentence| ApiError::field("entries", sentence))?;
    member.read_index().await?;
    if access.would_revoke_all_nodes(&revocations.iter().cloned().collect()) {
        let sentence = "this would revoke every node of the cluster; give them other certificates first";
        return Err(ApiError::field("entries", sentence));
    }
    let known = member.consensus.state().revoked().clone();
    let entries: Vec<_> =
        revocations.iter().map(Revocation::to_string).filter(|entry| !known.contains(entry)).collect();
    let changed = !entries.is_empty();
    if changed {
        member.propose(Command::Revoke { entries }).await?;
    }
    Ok(v1::RevokeResponse { changed, revocations: member.consensus.state().revoked().len() as u64 })
}

fn read(entries: &[String]) -> Result<Vec<Revocation>, String> {
    if entries.is_empty() || entries.len() > MAX_ENTRIES {
        return Err(format!("name between 1 and {MAX_ENTRIES} entries"));
    }
    let read_one = |entry: &String| match entry.parse()? {
        Revocation::Holder { until, .. } if until > SystemTime::now() + CLOCK_TOLERANCE => {
            Err(format!("the time in {entry:?} is in the future, by the leader's clock"))
        }
        revocation => Ok(revocation),
    };
    entries.iter().map(read_one).collect()
}
