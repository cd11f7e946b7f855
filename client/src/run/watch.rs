//! Watches the changes of a run.

use std::{fmt, sync::Arc};

use silhouette_proto::v1::{self, WatchRunRequest, WatchRunResponse, rounds_exchange_response};

use super::{RunStatus, Step};
use crate::{
    Client, Error, RequestId, RunUid,
    network::runs,
    request::with_given_request_id,
    subscription::{Event, Subscription},
};

/// Why a run no longer exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RunEnd {
    /// All of its workers have finished.
    Finished,
    /// Somebody has deleted it.
    Deleted,
    /// It has not changed for too long.
    Expired,
}

/// A run after a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunChange {
    /// The run goes on.
    Live {
        /// Its state.
        status: RunStatus,
        /// Its newest Ready step, unless the watch has returned that before. A slow watcher may miss steps.
        step: Option<Box<Step>>,
    },
    /// This is the last change.
    Ended {
        /// Why it has ended.
        end: RunEnd,
        /// Its last sealed step.
        step: u64,
    },
}

/// Watches a run; made by [`Client::watch_run`]. If its stream breaks, it goes on at another node.
#[derive(Debug)]
pub struct RunWatch {
    run: RunUid,
    changes: Subscription<WatchRunResponse>,
    /// The watch is a single call, even if its stream is opened several times.
    request: RequestId,
    last_step: u64,
}

impl Event for WatchRunResponse {
    fn of_exchange(_: rounds_exchange_response::Event) -> Option<Self> {
        None
    }
}

impl Client {
    /// Watches a run: returns its current state, then each change.
    pub fn watch_run(&self, run: RunUid) -> RunWatch {
        let changes = Subscription::new(Arc::clone(&self.network), "watching the run");
        RunWatch { run, changes, request: RequestId::random(), last_step: 0 }
    }
}

impl RunWatch {
    /// Waits for the next change. While nothing changes, it returns the state again a few times a minute.
    ///
    /// # Errors
    /// As for [`Watch::next`](crate::Watch::next).
    pub async fn next(&mut self) -> Result<RunChange, Error> {
        let run = self.run;
        let open =
            |connection| async move { runs(connection).watch_run(WatchRunRequest { run_uid: run.to_string() }).await };
        let response = with_given_request_id(self.request, self.changes.next(open)).await?;
        let (end, run) = (response.end(), response.run.unwrap_or_default());
        let end = match end {
            v1::RunEnd::Finished => RunEnd::Finished,
            v1::RunEnd::Deleted => RunEnd::Deleted,
            v1::RunEnd::Expired => RunEnd::Expired,
            v1::RunEnd::Unspecified => {
                let step =
                    response.step.filter(|step| step.number > self.last_step).map(Step::from_wire).transpose()?;
                self.last_step = step.as_ref().map_or(self.last_step, |step| step.number);
                return Ok(RunChange::Live { status: RunStatus::from_wire(run)?, step: step.map(Box::new) });
            }
        };
        Ok(RunChange::Ended { end, step: run.step })
    }
}

impl fmt::Display for RunEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{self:?}").to_lowercase())
    }
}
