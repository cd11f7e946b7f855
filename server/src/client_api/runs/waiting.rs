//! Waits for a step on behalf of a worker: for `WaitForStep`, and for the rest of an `Exchange`.

use std::pin::pin;

use futures::FutureExt as _;
use silhouette_proto::v1;
use tokio::{select, time::sleep};

use super::{find_for_worker, wire};
use crate::{
    client_api::{
        rounds::watch::{QUIET_TIME, Watching, unless_leaving},
        validate::StepName,
    },
    error::ApiError,
    ids::RoundUid,
    node::{Member, NodeHandle},
};

/// One worker's wait for a step.
pub(in crate::client_api) struct StepWait {
    pub(in crate::client_api) node: NodeHandle,
    pub(in crate::client_api) watching: Watching,
    pub(in crate::client_api) step: StepName,
    pub(in crate::client_api) with_table: bool,
}

impl StepWait {
    /// Returns the newest Ready step, once that is the awaited one or a later one.
    pub(in crate::client_api) async fn until_ready(self) -> Result<v1::Step, ApiError> {
        let member = self.node.member()?;
        let (mut step, round) = unless_leaving(&self.node, self.outcome(&member)).await??;
        if let Some(uid) = round.filter(|_| self.with_table) {
            step.table = self.watching.table(&member, uid).await;
        }
        Ok(step)
    }

    /// A Ready step never changes, so it needs no confirmation from the leader. A refusal does, since this member may be behind.
    async fn outcome(&self, member: &Member) -> Result<(v1::Step, Option<RoundUid>), ApiError> {
        let (mut changes, mut quiet_time) =
            (member.consensus.run_changes(self.step.run), pin!(sleep(QUIET_TIME).fuse()));
        loop {
            changes.mark_unchanged();
            let mut reached = self.reached_step();
            if reached.is_err() {
                member.read_index().await?;
                reached = self.reached_step();
            }
            if let Some(step) = reached? {
                return Ok(step);
            }
            select! {
                // The sender is dropped once the member has stopped.
                changed = changes.changed() => changed.map_err(|_| ApiError::Draining)?,
                // This node may be cut off from the others.
                () = &mut quiet_time => member.read_index().await?,
            }
        }
    }

    /// The step that ends the wait, and its round unless it is step 0.
    fn reached_step(&self) -> Result<Option<(v1::Step, Option<RoundUid>)>, ApiError> {
        // What a fenced member applies may be wrong.
        let (member, caller) = (self.node.member()?, &self.watching.caller);
        let (state, StepName { run, number, worker }) = (member.consensus.state(), &self.step);
        let run = find_for_worker(&state, caller, *run, worker)?;
        if !state.has_reached_step(run, worker, *number)? {
            return Ok(None);
        }
        let Some(ready) = state.ready_step(run).filter(|_| *number > 0) else { return Ok(Some(Default::default())) };
        let step =
            v1::Step { is_counted: run.worker(worker)?.step >= *number, ..wire::step(&state, caller, run, ready)? };
        Ok(Some((step, Some(ready.1.uid()))))
    }
}
