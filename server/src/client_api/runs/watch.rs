//! `WatchRun`: sends a run's current state, and then every change.

use futures::{StreamExt as _, stream};
use silhouette_proto::v1;
use tokio::sync::watch::Receiver;
use tonic::Status;

use super::{find, wire};
use crate::{
    access::Caller,
    client_api::rounds::{ResponseStream, watch::unless_leaving},
    error::ApiError,
    ids::{LogIndex, RunUid},
    node::NodeHandle,
    state::RunRecord,
};

pub(super) async fn watch(
    node: NodeHandle,
    caller: Caller,
    uid: RunUid,
) -> Result<ResponseStream<v1::WatchRunResponse>, ApiError> {
    let member = node.member()?;
    member.read_index().await?;
    find(&member.consensus.state(), &caller, uid)?;
    let changes = member.consensus.run_changes(uid);
    let watcher = Watcher { node, caller, uid, changes, revision_sent: LogIndex(0), step_sent: 0 };
    let events = stream::try_unfold(Some(watcher), |watcher| async move {
        let Some(mut watcher) = watcher else { return Ok::<_, Status>(None) };
        let change = watcher.next_change().await?;
        let goes_on = change.end() == v1::RunEnd::Unspecified;
        Ok(Some((change, goes_on.then_some(watcher))))
    });
    Ok(events.boxed())
}

/// One stream of changes.
struct Watcher {
    node: NodeHandle,
    caller: Caller,
    uid: RunUid,
    changes: Receiver<()>,
    revision_sent: LogIndex,
    step_sent: u64,
}

impl Watcher {
    async fn next_change(&mut self) -> Result<v1::WatchRunResponse, ApiError> {
        loop {
            self.changes.mark_unchanged();
            if let Some(change) = self.change()? {
                return Ok(change);
            }
            // The sender is dropped once the member has stopped.
            unless_leaving(&self.node, self.changes.changed()).await?.map_err(|_| ApiError::Draining)?;
        }
    }

    /// The run, if it has changed since the last event.
    fn change(&mut self) -> Result<Option<v1::WatchRunResponse>, ApiError> {
        // What a fenced member applies may be wrong.
        let member = self.node.member()?;
        let state = member.consensus.state();
        let run = match find(&state, &self.caller, self.uid)? {
            RunRecord::Ended(run) => return Ok(Some(wire::end(run))),
            RunRecord::Live(run) if run.revision == self.revision_sent => return Ok(None),
            RunRecord::Live(run) => run,
        };
        let step = state.ready_step(run).filter(|(number, _)| *number > self.step_sent);
        (self.revision_sent, self.step_sent) = (run.revision, step.map_or(self.step_sent, |(number, _)| number));
        let step = step.map(|step| wire::step(&state, &self.caller, run, step)).transpose()?;
        Ok(Some(v1::WatchRunResponse { run: Some(wire::run(&state, run)), step, ..Default::default() }))
    }
}
