//! `WatchRound`: sends a round's current state, and then every change, so that clients need not poll.

use std::mem;

use futures::{StreamExt, stream};
use silhouette_proto::v1;
use tokio::time::{Duration, Instant, sleep_until, timeout};
use tonic::{Request, Status};

use super::ResponseStream;
use crate::{
    access::Caller,
    client_api::{retrieval::small_table, validate::uid, wire},
    consensus::RoundChanges,
    error::{ApiError, RoundName},
    ids::{LogIndex, RoundUid},
    limits::WaitingPermits,
    node::{Member, NodeHandle},
    state::{EndCause, Phase, PhaseName, Round, State},
};

/// Each worker of a round watches it, so progress would cost the square of their number. For watches that omit workers, the
/// pause between two events of a phase grows by the configured one for every so many workers.
const WORKERS_PER_PAUSE: u32 = 16;

/// A watch that only waits for its round sends nothing for this long, unless the round is decided. Most small rounds then take one event.
pub(in crate::client_api) const QUIET_TIME: Duration = Duration::from_millis(500);

/// Who watches, and what the call counts towards.
pub(in crate::client_api) struct Watching {
    pub(in crate::client_api) caller: Caller,
    pub(super) permits: WaitingPermits,
}

impl Watching {
    /// Without the call layer, nothing is allowed.
    pub(in crate::client_api) fn of<T>(request: &Request<T>) -> Result<Self, ApiError> {
        let permits = request.extensions().get().cloned().ok_or(ApiError::Busy)?;
        Ok(Self { caller: Caller::of(request), permits })
    }

    /// The table of a Ready round, if it is small and the call may bring it.
    pub(in crate::client_api) async fn table(&self, member: &Member, uid: RoundUid) -> Option<Box<v1::SmallTable>> {
        // Boxed, or each watch would carry the space that loading a table takes.
        let table = Box::pin(small_table(member, &self.caller, uid)).await;
        table.filter(|_| self.permits.add_download()).map(Box::new)
    }
}

/// Follows a round from the revision in the request.
pub(super) async fn watch(
    node: NodeHandle,
    watching: Watching,
    request: &v1::WatchRoundRequest,
) -> Result<ResponseStream<v1::WatchRoundResponse>, ApiError> {
    let uid = uid(&request.round_uid)?;
    let member = node.member()?;
    // Its outcome will then come from a later entry, and a Ready round never changes.
    let is_quiet = request.until_ready && is_under_way(&member.consensus.state(), uid);
    if !is_quiet {
        member.read_index().await?;
    }
    watching.caller.check_round(&member.consensus.state(), &RoundName::Uid(uid))?;
    let workers = member.consensus.state().round(uid).map_or(0, |round| round.spec().expected.workers());
    let pauses = if request.omit_workers { workers.div_ceil(WORKERS_PER_PAUSE) } else { 1 };
    let watcher = Watcher {
        changes: member.consensus.round_changes(uid),
        pause: node.settings().configuration.watching.pause.saturating_mul(pauses),
        node,
        member,
        uid,
        describe: if request.omit_workers { wire::round_in_brief } else { wire::round },
        revision_sent: LogIndex(request.after_revision),
        phase_sent: None,
        not_before: Instant::now(),
        end: if request.until_ready { End::WithOutcome } else { End::WithRound },
        table_for: request.with_table.then_some(watching),
        is_quiet,
        is_over: false,
    };
    // Reject an unknown round at once rather than within the stream.
    if !watcher.member.consensus.state().has_round(uid) {
        return Err(ApiError::RoundNotFound { round: RoundName::Uid(uid) });
    }
    Ok(stream::try_unfold(watcher, |mut watcher| async move {
        let change = watcher.change().await.map_err(Status::from)?;
        Ok(change.map(|change| (change, watcher)))
    })
    .boxed())
}

/// Converts a round for an event.
type Describe = fn(&State, &Round) -> v1::Round;

/// When a stream ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    /// Once the round is Ready or has failed.
    WithOutcome,
    /// Once the round is gone.
    WithRound,
}

/// One stream of changes.
struct Watcher {
    node: NodeHandle,
    member: Member,
    uid: RoundUid,
    describe: Describe,
    /// Revision of the last change that was sent.
    revision_sent: LogIndex,
    /// Phase of the round in that change.
    phase_sent: Option<PhaseName>,
    changes: RoundChanges,
    /// Minimum time between two messages of the same phase; changes in between are combined.
    pause: Duration,
    not_before: Instant,
    end: End,
    /// The caller, if it has asked for a small table and the round has not been Ready yet.
    table_for: Option<Watching>,
    /// Whether the quiet time has yet to pass. Until then, the state is not confirmed.
    is_quiet: bool,
    is_over: bool,
}

impl Watcher {
    /// Waits for the next change; `None` after the last one.
    async fn change(&mut self) -> Result<Option<v1::WatchRoundResponse>, ApiError> {
        if mem::take(&mut self.is_quiet)
            && unless_leaving(&self.node, timeout(QUIET_TIME, self.outcome())).await?.is_err()
        {
            // This node may be cut off from the others.
            unless_leaving(&self.node, self.member.read_index()).await??;
        }
        while !self.is_over {
            unless_leaving(&self.node, self.finish_pause()).await?;
            self.changes.any.mark_unchanged();
            // What a fenced member applies may be wrong.
            self.node.member()?;
            let (update, phase) = {
                let state = self.member.consensus.state();
                (check_round(&state, self.uid, self.revision_sent, self.describe)?, self.phase(&state))
            };
            let is_decided = !matches!(phase, Some(PhaseName::Open | PhaseName::Sealed));
            self.is_over = update.is_last || (is_decided && self.end == End::WithOutcome);
            if let Some(mut change) = update.change {
                if let Some(watching) = self.table_for.take_if(|_| phase == Some(PhaseName::Ready)) {
                    change.table = watching.table(&self.member, self.uid).await;
                }
                self.revision_sent = LogIndex(change.revision);
                self.phase_sent = phase;
                self.not_before = Instant::now() + self.pause;
                return Ok(Some(change));
            }
            if !self.is_over {
                let mut changes = self.changes.any.clone();
                // The sender is dropped once the member has stopped.
                unless_leaving(&self.node, changes.changed()).await?.map_err(|_| ApiError::Draining)?;
            }
        }
        Ok(None)
    }

    /// Waits until the round is Ready, has failed or is gone, or until this member must no longer answer.
    async fn outcome(&self) {
        let mut milestones = self.changes.milestones.clone();
        milestones.mark_unchanged();
        while is_under_way(&self.member.consensus.state(), self.uid) && self.node.member().is_ok() {
            if milestones.changed().await.is_err() {
                return;
            }
        }
    }

    /// Waits for the end of the pause, or until the round enters another phase: that is what most clients wait for.
    async fn finish_pause(&self) {
        let mut milestones = self.changes.milestones.clone();
        milestones.mark_unchanged();
        while self.phase(&self.member.consensus.state()) == self.phase_sent {
            tokio::select! {
                () = sleep_until(self.not_before) => return,
                Ok(()) = milestones.changed() => {}
            }
        }
    }

    fn phase(&self, state: &State) -> Option<PhaseName> {
        state.round(self.uid).map(|round| round.phase().name())
    }
}

/// Waits, but only while the node is serving.
pub(in crate::client_api) async fn unless_leaving<T>(
    node: &NodeHandle,
    wait: impl Future<Output = T>,
) -> Result<T, ApiError> {
    tokio::select! {
        biased;
        () = node.leaving().cancelled() => Err(ApiError::Draining),
        waited = wait => Ok(waited),
    }
}

fn is_under_way(state: &State, uid: RoundUid) -> bool {
    state.live_round(uid).is_some_and(|round| matches!(round.phase(), Phase::Open | Phase::Sealed(_)))
}

/// The result of a check of the state.
struct WatchUpdate {
    /// The round, if it has changed.
    change: Option<v1::WatchRoundResponse>,
    /// Whether no more changes can follow.
    is_last: bool,
}

/// Checks whether a round has changed since revision `revision_sent`.
fn check_round(
    state: &State,
    uid: RoundUid,
    revision_sent: LogIndex,
    describe: Describe,
) -> Result<WatchUpdate, ApiError> {
    let round = state.round(uid).ok_or(ApiError::RoundNotFound { round: RoundName::Uid(uid) })?;
    let revision = round.record.revision;
    let change = (revision > revision_sent).then(|| v1::WatchRoundResponse {
        round: Some(describe(state, &round)),
        revision: revision.0,
        deleted: matches!(round.phase(), Phase::Ended { cause: EndCause::Deleted | EndCause::DeletedByRun, .. }),
        table: None,
    });
    Ok(WatchUpdate { change, is_last: round.is_ended() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{client_api::scenario::Scenario, ids::UploadId, state::Command};

    fn update(scenario: &Scenario, uid: RoundUid, after: u64) -> WatchUpdate {
        check_round(&scenario.state, uid, LogIndex(after), wire::round).expect("the round is known")
    }

    #[test]
    fn a_change_is_seen_once() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        let first = update(&scenario, uid, 0).change.expect("the round as it is");
        assert_eq!(first.round.as_ref().map(v1::Round::phase), Some(v1::Phase::Open));
        assert!(update(&scenario, uid, first.revision).change.is_none());
        scenario.open(2);
        assert!(update(&scenario, uid, first.revision).change.is_none(), "another round changed");
        scenario.publish(uid, UploadId([1; 16]));
        let second = update(&scenario, uid, first.revision).change.expect("a publication");
        assert!(second.revision > first.revision);
        assert_eq!(second.round.map(|round| round.workers_published), Some(1));
    }

    #[test]
    fn a_brief_change_counts_workers_and_names_none() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.publish(uid, UploadId([1; 16]));
        let workers = |describe| {
            let change = check_round(&scenario.state, uid, LogIndex(0), describe).ok()?.change?;
            change.round.map(|round| (round.workers_published, round.workers.len()))
        };
        assert_eq!((workers(wire::round), workers(wire::round_in_brief)), (Some((1, 1)), Some((1, 0))));
    }

    #[test]
    fn the_end_of_a_round_is_the_last_change() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        assert!(!update(&scenario, uid, 0).is_last);
        scenario.apply(Command::DeleteRound { uid });
        let WatchUpdate { change, is_last } = update(&scenario, uid, 0);
        let change = change.expect("the end");
        assert!(is_last && change.deleted);
        assert_eq!(change.round.map(|round| round.round_id), Some("r1".to_owned()));
        assert!(update(&scenario, uid, change.revision).is_last, "a watch that resumes after it gets nothing more");
    }

    #[test]
    fn an_unknown_round_cannot_be_watched() {
        assert!(check_round(&Scenario::new().state, RoundUid([9; 16]), LogIndex(0), wire::round).is_err());
    }
}
