//! The cluster's version: raising it, and keeping out members that do not support it.
//!
//! An entry that a member's program does not know stops this member permanently. So before the first such entry is
//! logged, every member marks its data directory, and programs that do not know the new version can no longer open it.

use std::sync::Arc;

use futures::future::join_all;
use silhouette_proto::v1;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::check_cluster;
use crate::{
    client_api::{task_failed, validate::RaiseRequest},
    error::{ApiError, Reason},
    ids::MemberId,
    node::Member,
    state::{Command, FIRST_VERSION, LATEST_VERSION, MemberAction, MemberState, State},
};

/// Raises the cluster's version, unless it has that version or a later one. Members must not be added at the same time,
/// because they would not have been asked.
pub(super) async fn raise(
    member: Member,
    request: v1::RaiseVersionRequest,
) -> Result<v1::RaiseVersionResponse, ApiError> {
    let RaiseRequest { cluster, version, dry_run } = RaiseRequest::read(&request)?;
    check_cluster(&member, &cluster)?;
    let term = member.consensus.status().borrow().term;
    // Once this is applied, so are all membership changes that were logged before it.
    member.propose(Command::Tick).await?;
    let version = version.unwrap_or(LATEST_VERSION);
    let current = member.consensus.state().version();
    if current >= version {
        return Ok(v1::RaiseVersionResponse { version: current });
    }
    let members = members_to_prepare(&member.consensus.state(), version)?;
    prepare(&member, &members, version, false).await?;
    if dry_run {
        return Ok(v1::RaiseVersionResponse { version });
    }
    prepare(&member, &members, version, true).await?;
    let still_leads = {
        let status = member.consensus.status();
        let status = status.borrow();
        status.leads() && status.term == term
    };
    if !still_leads {
        // Another leader may have added members.
        return Err(ApiError::NoLeader);
    }
    member.propose(Command::RaiseVersion { version }).await?;
    tracing::info!(version, "raised the cluster's version");
    Ok(v1::RaiseVersionResponse { version })
}

/// Prepares the members that a change adds for the cluster's version. An outdated program is then rejected with a
/// reason, instead of being stopped by the log.
pub(super) async fn admit(member: &Member, parts: &[(MemberId, MemberAction)]) -> Result<(), ApiError> {
    let (version, joining) = {
        let state = member.consensus.state();
        // A change that adds a member in any other state is rejected for that reason later.
        let joins = |id: MemberId| state.member_state(id) == Some(MemberState::Joining);
        let added = parts.iter().filter(|(id, action)| *action == MemberAction::AddLearner && joins(*id));
        (state.version(), added.map(|(id, _)| *id).collect::<Vec<_>>())
    };
    if version == FIRST_VERSION { Ok(()) } else { prepare(member, &joining, version, true).await }
}

/// The members that receive the log. Fails if one of them has registered that it does not support the version.
fn members_to_prepare(state: &State, version: u32) -> Result<Vec<MemberId>, ApiError> {
    let configuration = state.configuration();
    if configuration.raft.is_joint() {
        return Err(ApiError::ChangeInFlight { index: configuration.index });
    }
    let members = state.members().filter(|record| configuration.raft.contains(record.id));
    let members = members.map(|record| {
        // A member that has not registered yet is asked like all others.
        let is_supported = !record.is_registered() || record.encoding_version >= version;
        if is_supported { Ok(record.id) } else { Err(ApiError::VersionUnsupported { member: record.id, version }) }
    });
    members.collect()
}

/// Asks members whether they support this cluster version and, if `commit` is set, has them mark their data
/// directories.
async fn prepare(member: &Member, asked: &[MemberId], version: u32, commit: bool) -> Result<(), ApiError> {
    let answers = asked.iter().copied().map(|asked| async move {
        if asked == member.consensus.member_id() {
            return if commit { mark(member, version).await } else { Ok(()) };
        }
        let answer = member.consensus.transport().prepare_version(asked, version, commit).await;
        answer.map_err(|status| explain(asked, version, &status))
    });
    join_all(answers).await.into_iter().collect()
}

/// Marks this member's own data directory.
async fn mark(member: &Member, version: u32) -> Result<(), ApiError> {
    let store = Arc::clone(member.consensus.store());
    let marking = tokio::task::spawn_blocking(move || store.prepare_version(version));
    Ok(marking.await.map_err(|error| task_failed(&error))??)
}

/// Explains why a member did not agree.
fn explain(member: MemberId, version: u32, status: &Status) -> ApiError {
    let refused =
        status.get_details_error_info().is_some_and(|info| info.reason == Reason::VersionUnsupported.as_str());
    // Silhouette 0.1 does not know the call.
    if refused || status.code() == Code::Unimplemented {
        return ApiError::VersionUnsupported { member, version };
    }
    ApiError::MemberUnreachable { member, why: status.message().to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{client_api::scenario::Scenario, state::MemberRecord};

    /// A cluster of one voter that has registered this version.
    fn registered(encoding_version: u32) -> State {
        let mut scenario = Scenario::new();
        let founder = scenario.state.members().next().expect("there is a founder").clone();
        scenario.apply(Command::RegisterMember { record: MemberRecord { encoding_version, ..founder } });
        scenario.state
    }

    #[test]
    fn a_member_with_an_earlier_version_blocks_the_upgrade() {
        let refused = ApiError::VersionUnsupported { member: MemberId(1), version: 2 };
        assert_eq!(members_to_prepare(&registered(1), 2), Err(refused));
        assert_eq!(members_to_prepare(&registered(2), 2), Ok(vec![MemberId(1)]));
        assert_eq!(members_to_prepare(&registered(3), 2), Ok(vec![MemberId(1)]));
    }

    #[test]
    fn a_program_that_does_not_know_the_call_is_distinguished_from_a_silent_one() {
        let member = MemberId(3);
        let unsupported = ApiError::VersionUnsupported { member, version: 2 };
        assert_eq!(explain(member, 2, &Status::unimplemented("")), unsupported);
        assert_eq!(explain(member, 2, &unsupported.clone().into()), unsupported);
        let silent = explain(member, 2, &Status::deadline_exceeded("Timeout expired"));
        assert_eq!(silent, ApiError::MemberUnreachable { member, why: "Timeout expired".to_owned() });
    }
}
