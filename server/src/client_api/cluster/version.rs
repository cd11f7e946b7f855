//! The cluster's version: raising it, and keeping out members that do not support it.
//!
//! An entry that a member's program does not know stops this member permanently. So before the first such entry is
//! logged, every member marks its data directory, and programs that do not know the new version can no longer open it.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use silhouette_proto::{MINIMUM_VERSION, v1};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::check_cluster;
use crate::{
    client_api::{task_failed, validate::RaiseRequest},
    error::{ApiError, Reason},
    ids::MemberId,
    node::{Member, NodeHandle},
    state::{Command, LATEST_VERSION, MemberAction, MemberState, State},
};

/// Pause between a leader's attempts to raise the version of an old cluster. Writes wait meanwhile.
const UPGRADE_PAUSE: Duration = Duration::from_millis(200);

/// How long a new leader waits before it logs which members hold up the raise. Updated ones register their release meanwhile.
const REGISTRATION_TIME: Duration = Duration::from_secs(3);

/// Pause between a leader's checks whether the latest version is due. Nothing waits for that.
const DELAY_PAUSE: Duration = Duration::from_secs(1);

/// Raises the version of a cluster that an earlier release created, whenever this member leads it. Returns once any leader has.
pub(crate) async fn upgrade(node: NodeHandle, member: Member) {
    raise_to_minimum(&node, &member).await;
    raise_after_delay(&node, &member).await;
}

async fn raise_to_minimum(node: &NodeHandle, member: &Member) {
    let consensus = &member.consensus;
    let (mut logged, mut quiet_until) = (Vec::new(), Instant::now() + REGISTRATION_TIME);
    while consensus.state().awaits_upgrade() {
        let leads = consensus.leader_time().is_some();
        let asked = if leads { participants(&consensus.state()) } else { Vec::new() };
        // Without the lock, since a member that does not answer must remain removable.
        let refusals = refusals(member, &asked, MINIMUM_VERSION, false).await;
        let blockers: Vec<_> = refusals.iter().map(|(blocker, _)| *blocker).collect();
        consensus.upgrade_blockers().lock().clone_from(&blockers);
        if !leads {
            quiet_until = Instant::now() + REGISTRATION_TIME;
        }
        if Instant::now() >= quiet_until && std::mem::replace(&mut logged, blockers.clone()) != blockers {
            for (_, why) in &refusals {
                tracing::warn!(%why, "cannot raise the cluster's version, so writes have to wait");
            }
        }
        if leads
            && blockers.is_empty()
            && let Err(error) = raise_to(node, member, MINIMUM_VERSION, false).await
        {
            tracing::warn!(%error, "could not raise the cluster's version; trying again");
        }
        sleep(UPGRADE_PAUSE).await;
    }
    consensus.upgrade_blockers().lock().clear();
}

/// Raises the version to the latest, once all members have supported that for `upgrade.delay` within one term of this leader. So the
/// way back stays open until the new release has shown that it can lead.
async fn raise_after_delay(node: &NodeHandle, member: &Member) {
    let (consensus, delay) = (&member.consensus, node.settings().configuration.upgrade.delay);
    let (mut supported_since, mut has_warned) = (None, false);
    while consensus.state().version() < LATEST_VERSION {
        let term = consensus.status().borrow().term;
        let is_supported =
            consensus.leader_time().is_some() && consensus.state().encoding_version() >= Some(LATEST_VERSION);
        supported_since = supported_since
            .filter(|(begun, _)| *begun == term)
            .or(Some((term, Instant::now())))
            .filter(|_| is_supported);
        if supported_since.is_some_and(|(_, since)| since.elapsed() >= delay) {
            let raised = async {
                // First without the lock, since a member that does not answer must remain removable.
                let members = participants(&consensus.state());
                prepare(member, &members, LATEST_VERSION, false).await?;
                raise_to(node, member, LATEST_VERSION, false).await
            };
            if let Err(error) = raised.await
                && !std::mem::replace(&mut has_warned, true)
            {
                tracing::warn!(%error, "cannot raise the cluster's version yet");
            }
        }
        sleep(DELAY_PAUSE).await;
    }
}

/// Raises the cluster's version for an administrator.
pub(super) async fn raise(
    node: &NodeHandle,
    member: &Member,
    request: &v1::RaiseVersionRequest,
) -> Result<v1::RaiseVersionResponse, ApiError> {
    let RaiseRequest { cluster, version, dry_run } = RaiseRequest::read(request)?;
    check_cluster(member, &cluster)?;
    let version = raise_to(node, member, version.unwrap_or(LATEST_VERSION), dry_run).await?;
    Ok(v1::RaiseVersionResponse { version })
}

/// Raises the cluster's version, unless it has that version or a later one. Returns the resulting version.
async fn raise_to(node: &NodeHandle, member: &Member, version: u32, dry_run: bool) -> Result<u32, ApiError> {
    // Members must not be added at the same time, because they would not have been asked.
    let _exclusive = node.membership().write().await;
    let term = member.consensus.status().borrow().term;
    // Once this is applied, so are all membership changes that were logged before it.
    member.propose(Command::Tick).await?;
    let members = {
        let state = member.consensus.state();
        if state.version() >= version {
            return Ok(state.version());
        }
        if state.configuration().raft.is_joint() {
            return Err(ApiError::ChangeInFlight { index: state.configuration().index });
        }
        participants(&state)
    };
    prepare(member, &members, version, false).await?;
    if dry_run {
        return Ok(version);
    }
    prepare(member, &members, version, true).await?;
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
    Ok(version)
}

/// Prepares the members that a change adds for the cluster's version, or for the one that it is about to get. An outdated
/// program is then rejected with a reason, instead of being stopped by the log.
pub(super) async fn admit(member: &Member, parts: &[(MemberId, MemberAction)]) -> Result<(), ApiError> {
    let (version, joining) = {
        let state = member.consensus.state();
        // A change that adds a member in any other state is rejected for that reason later.
        let joins = |id: MemberId| state.member_state(id) == Some(MemberState::Joining);
        let added = parts.iter().filter(|(id, action)| *action == MemberAction::AddLearner && joins(*id));
        (state.version().max(MINIMUM_VERSION), added.map(|(id, _)| *id).collect::<Vec<_>>())
    };
    prepare(member, &joining, version, true).await
}

/// The members that receive the log.
fn participants(state: &State) -> Vec<MemberId> {
    state.members().map(|record| record.id).filter(|id| state.configuration().raft.contains(*id)).collect()
}

/// Like [`refusals`], but fails with the first one.
async fn prepare(member: &Member, asked: &[MemberId], version: u32, commit: bool) -> Result<(), ApiError> {
    refusals(member, asked, version, commit).await.into_iter().next().map_or(Ok(()), |(_, why)| Err(why))
}

/// Asks members whether they support this cluster version and, if `commit` is set, has them mark their data
/// directories. Returns those that have not agreed, with the reasons.
async fn refusals(member: &Member, asked: &[MemberId], version: u32, commit: bool) -> Vec<(MemberId, ApiError)> {
    let answers = asked.iter().copied().map(|asked| async move {
        let answer = ask(member, asked, version, commit).await;
        answer.err().map(|why| (asked, why))
    });
    join_all(answers).await.into_iter().flatten().collect()
}

async fn ask(member: &Member, asked: MemberId, version: u32, commit: bool) -> Result<(), ApiError> {
    check_registration(&member.consensus.state(), asked, version)?;
    if asked == member.consensus.member_id() {
        return if commit { mark(member, version).await } else { Ok(()) };
    }
    let answer = member.consensus.transport().prepare_version(asked, version, commit).await;
    answer.map_err(|status| explain(asked, version, &status))
}

/// Fails if a member has registered that it does not support the version. One that has not registered yet is asked like all
/// others.
fn check_registration(state: &State, member: MemberId, version: u32) -> Result<(), ApiError> {
    match state.member(member) {
        Some(record) if record.is_registered() && record.encoding_version < version => {
            Err(ApiError::VersionUnsupported { member, version })
        }
        _ => Ok(()),
    }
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
        assert_eq!(check_registration(&registered(1), MemberId(1), 2), Err(refused));
        assert_eq!(check_registration(&registered(2), MemberId(1), 2), Ok(()));
        assert_eq!(check_registration(&registered(3), MemberId(1), 2), Ok(()));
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
