//! Reads, lists and deletes runs.

use std::{fmt, time::Duration};

use silhouette_proto::v1::{self, DeleteRunRequest, GetRunRequest, ListRunsRequest, get_run_request};

use crate::{
    Client, Error, Round, RunUid,
    network::{Call, runs},
    rounds::listed,
};

/// How a run is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RunState {
    /// Too few workers have joined for the first step.
    Joining,
    /// Workers compute or publish.
    Running,
    /// The next step needs a worker that has failed or finished, or has been waiting for its minimum for ten minutes.
    Stalled,
    /// All workers have left without finishing. They can resume.
    Stopped,
    /// Some workers have finished.
    Finishing,
    /// The workers disagree, or a step's round has failed. The run cannot continue.
    Failed,
}

/// What the nodes know of a worker. They do not learn that a worker was killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Attendance {
    /// It has not joined yet.
    Expected,
    /// Steps wait for it.
    Active,
    /// It has missed a step, so steps do not wait for it until it joins or publishes again.
    Absent,
    /// It has [stopped](crate::Run::stop).
    Stopped,
    /// It has [failed](crate::Run::fail).
    Failed,
    /// It has [finished](crate::Run::finish).
    Finished,
}

/// The state of one worker of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunWorker {
    /// The worker's name.
    pub worker: String,
    /// What it last did.
    pub attendance: Attendance,
    /// The last step that has its publication, which may still be open.
    pub step: u64,
    /// Cluster time of its last publication or change of attendance.
    pub since: Duration,
}

/// The state of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunStatus {
    /// The name that its workers gave it.
    pub name: String,
    /// Distinguishes the run from earlier ones with the same name.
    pub uid: RunUid,
    /// How it is doing.
    pub state: RunState,
    /// Why it has failed, if it has.
    pub failure: Option<String>,
    /// The newest sealed step; 0 before the first.
    pub step: u64,
    /// All workers, in the order of its spec.
    pub workers: Vec<RunWorker>,
    /// The workers that have yet to join, to publish the next step, or to finish.
    pub waiting_for: Vec<String>,
    /// The number of workers that a step needs.
    pub min_workers: u32,
    /// Cluster time when it was created.
    pub started: Duration,
    /// Cluster time of its last change.
    pub changed: Duration,
    /// Cluster time at which this state was read.
    pub cluster_time: Duration,
}

/// A Ready step of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Step {
    /// Its number, from 1.
    pub number: u64,
    /// Its round, in which to look values up. The nodes delete it once two later steps are Ready.
    pub round: Round,
    /// The workers that are in it, in the order of the run's spec.
    pub publications: Vec<StepPublication>,
    /// Cluster time since the previous step was Ready. For the first step, it counts from the round's start.
    pub duration: Duration,
}

/// What a step shows of one worker.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StepPublication {
    /// The worker's name.
    pub worker: String,
    /// Its [note](crate::StepCall::note); `None` if the caller may not read values, or if release 0.10 has published the step.
    pub note: Option<Vec<u8>>,
    /// Cluster time at which it has published; zero if release 0.10 has.
    pub published: Duration,
}

impl Client {
    /// Reads a run. The result includes every change that was acknowledged before the call.
    ///
    /// # Errors
    /// [`Error::Refused`] with `RUN_NOT_FOUND`, also if the run has ended.
    pub async fn get_run(&self, name: &str) -> Result<RunStatus, Error> {
        let request = GetRunRequest { run: Some(get_run_request::Run::Name(name.to_owned())), step: 0 };
        RunStatus::from_wire(self.read_run(request).await?.run.unwrap_or_default())
    }

    pub(super) async fn read_run(&self, request: GetRunRequest) -> Result<v1::GetRunResponse, Error> {
        let ask = |connection| {
            let request = request.clone();
            async move { runs(connection).get_run(request).await }
        };
        self.network.call(Call::reads("reading the run"), ask).await
    }

    /// Reads all runs, in the order of their names.
    pub async fn list_runs(&self) -> Result<Vec<RunStatus>, Error> {
        let (mut listed, mut page_token) = (Vec::new(), String::new());
        loop {
            let ask = |connection| {
                let request = ListRunsRequest { page_token: page_token.clone() };
                async move { runs(connection).list_runs(request).await }
            };
            let page = self.network.call(Call::reads("listing the runs"), ask).await?;
            listed.extend(page.runs);
            if page.next_page_token.is_empty() {
                return listed.into_iter().map(RunStatus::from_wire).collect();
            }
            page_token = page.next_page_token;
        }
    }

    /// Deletes a run and its rounds, which stops its workers. Its name cannot be reused for 24 hours. Deleting a run again is not an
    /// error.
    pub async fn delete_run(&self, run: RunUid) -> Result<(), Error> {
        let ask = |connection| async move {
            runs(connection).delete_run(DeleteRunRequest { run_uid: run.to_string() }).await
        };
        self.network.call(Call::changes("deleting the run"), ask).await.map(drop)
    }
}

impl RunStatus {
    /// Names the first few workers that the run is waiting for, as in `north, west(failed)`; `None` if there are none.
    pub fn describe_waiting_for(&self) -> Option<String> {
        let describe = |RunWorker { worker, attendance, .. }: &RunWorker| match attendance {
            Attendance::Expected | Attendance::Active => worker.clone(),
            _ => format!("{worker}({attendance})"),
        };
        let awaited = self.workers.iter().filter(|worker| self.waiting_for.contains(&worker.worker));
        Some(listed(&awaited.map(describe).collect::<Vec<_>>())).filter(|names| !names.is_empty())
    }

    pub(super) fn from_wire(run: v1::Run) -> Result<Self, Error> {
        let state = match run.state() {
            v1::RunState::Joining => RunState::Joining,
            v1::RunState::Running => RunState::Running,
            v1::RunState::Stalled => RunState::Stalled,
            v1::RunState::Stopped => RunState::Stopped,
            v1::RunState::Finishing => RunState::Finishing,
            v1::RunState::Failed => RunState::Failed,
            v1::RunState::Unspecified => return Err(Error::inconsistent("the run", "it is in no state")),
        };
        Ok(Self {
            name: run.name,
            uid: read_uid(&run.run_uid)?,
            state,
            failure: Some(run.failure_reason).filter(|reason| !reason.is_empty()),
            step: run.step,
            workers: run.workers.into_iter().map(read_worker).collect(),
            waiting_for: run.waiting_for,
            min_workers: run.min_workers,
            started: Duration::from_millis(run.started_ms),
            changed: Duration::from_millis(run.changed_ms),
            cluster_time: Duration::from_millis(run.cluster_time_ms),
        })
    }
}

impl Step {
    pub(super) fn from_wire(step: v1::Step) -> Result<Self, Error> {
        let publication = |publication: v1::StepPublication| StepPublication {
            worker: publication.worker,
            note: publication.note.map(Vec::from),
            published: Duration::from_millis(publication.published_ms),
        };
        Ok(Self {
            number: step.number,
            round: Round::from_response(step.round)?,
            publications: step.publications.into_iter().map(publication).collect(),
            duration: Duration::from_millis(step.duration_ms),
        })
    }
}

/// The request for a run and one of its steps, or its newest Ready step if that is 0.
pub(super) fn run_request(uid: RunUid, step: u64) -> GetRunRequest {
    GetRunRequest { run: Some(get_run_request::Run::RunUid(uid.to_string())), step }
}

pub(super) fn read_uid(text: &str) -> Result<RunUid, Error> {
    text.parse().map_err(|_| Error::inconsistent("the run", "its uid is not 32 hexadecimal digits"))
}

fn read_worker(worker: v1::RunWorker) -> RunWorker {
    let attendance = match worker.attendance() {
        v1::Attendance::Expected | v1::Attendance::Unspecified => Attendance::Expected,
        v1::Attendance::Active => Attendance::Active,
        v1::Attendance::Absent => Attendance::Absent,
        v1::Attendance::Stopped => Attendance::Stopped,
        v1::Attendance::Failed => Attendance::Failed,
        v1::Attendance::Finished => Attendance::Finished,
    };
    RunWorker { worker: worker.worker, attendance, step: worker.step, since: Duration::from_millis(worker.since_ms) }
}

impl fmt::Display for RunState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{self:?}"))
    }
}

impl fmt::Display for Attendance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{self:?}").to_lowercase())
    }
}

impl fmt::Debug for StepPublication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StepPublication").field("worker", &self.worker).finish_non_exhaustive()
    }
}
