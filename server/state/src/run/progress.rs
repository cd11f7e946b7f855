//! How far a run has come, and whom it waits for. None of this is stored: it follows from the run's record and its rounds.

use super::{Agreement, Attendance, Run, RunWorker};
use crate::{
    Phase, Rejection, Round, State,
    ids::{ClusterTime, LogIndex, WorkerName},
};

/// How long workers may wait for others before their run counts as stalled.
const STALL_MS: u64 = 600_000;

/// While no worker waits, the run is stalled only after this many times the duration of its last step, since all may be computing.
const QUIET_STEPS: u64 = 10;

/// How a run is doing; `runs.proto` describes each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunState {
    Joining,
    Running,
    Stalled,
    Stopped,
    Finishing,
    Failed,
}

impl State {
    /// The round of a step, if it is still kept.
    pub fn step_round(&self, run: &Run, number: u64) -> Option<&Round> {
        self.live_round(*run.rounds.get(&number)?)
    }

    /// The step after the newest sealed one, if a worker has started it.
    pub fn open_step(&self, run: &Run) -> Option<&Round> {
        self.step_round(run, run.step + 1)
    }

    /// The newest step that is Ready, with its number.
    pub fn ready_step(&self, run: &Run) -> Option<(u64, &Round)> {
        let mut rounds = run.rounds.iter().rev().filter_map(|(number, uid)| Some((*number, self.live_round(*uid)?)));
        rounds.find(|(_, round)| round.ready().is_some())
    }

    /// The workers that have not published the next step, in the order of the spec.
    fn missing_workers<'a>(&'a self, run: &'a Run) -> impl Iterator<Item = (&'a WorkerName, &'a RunWorker)> {
        let open = self.open_step(run);
        let missing = run
            .spec
            .workers
            .iter()
            .filter(move |name| open.is_none_or(|round| !round.record.published.contains_key(*name)));
        missing.filter_map(|name| run.workers.get_key_value(name))
    }

    /// When the open step is to be sealed, if it has its minimum: at once, unless it waits for an active worker.
    pub(crate) fn sealing_time(&self, run: &Run) -> Option<ClusterTime> {
        let is_waiting = || self.missing_workers(run).any(|(_, worker)| worker.attendance.is_awaited());
        run.minimum_at.map(|at| if is_waiting() { at.after(run.spec.grace_period_ms) } else { at })
    }

    /// Fails if the next step cannot get its minimum without workers that have finished, or have failed after the entry `after`.
    fn check_minimum_is_in_reach(&self, run: &Run, after: LogIndex) -> Result<(), Rejection> {
        let with = |attendance, after| {
            let missing = self.missing_workers(run);
            let left = missing.filter(move |(_, worker)| worker.attendance == attendance && worker.left_at > after);
            left.map(|(name, _)| name.clone()).collect::<Vec<_>>()
        };
        let (failed, finished) = (with(Attendance::Failed, after), with(Attendance::Finished, LogIndex(0)));
        let spare = run.workers.len() - run.spec.min_workers as usize;
        if finished.len() > spare {
            Err(Rejection::WorkersFinished { id: run.name.step_id(run.step + 1), workers: finished })
        } else if finished.len() + failed.len() > spare {
            Err(Rejection::WorkersFailed { id: run.name.step_id(run.step + 1), workers: failed })
        } else {
            Ok(())
        }
    }

    /// Whether the wait of a worker for step `number` is over, because that step or a later one is Ready. For step 0, the workers
    /// only have to agree. It fails if waiting is of no use.
    pub fn has_reached_step(&self, run: &Run, worker: &WorkerName, number: u64) -> Result<bool, Rejection> {
        let waiting = run.worker(worker)?;
        match &run.agreement {
            Agreement::Failed(why) => return Err(Rejection::WorkersDisagree { why: why.clone() }),
            Agreement::Reached if number == 0 => return Ok(true),
            Agreement::Reached | Agreement::Pending => {}
        }
        if number == 0 || number > run.step {
            return self
                .check_minimum_is_in_reach(run, waiting.resumed_at)
                .and_then(|()| self.check_rounds(run))
                .map(|()| false);
        }
        if self.ready_step(run).is_some_and(|(ready, _)| ready >= number) {
            return Ok(true);
        }
        self.check_rounds(run)?;
        self.step_round(run, run.step).map(|_| false).ok_or(Rejection::StepGone { id: run.name.step_id(run.step) })
    }

    /// Fails if a round of the run has failed.
    pub(crate) fn check_rounds(&self, run: &Run) -> Result<(), Rejection> {
        let failure = |round: &Round| match round.phase() {
            Phase::Failed { reason, .. } => Some(Rejection::StepFailed { id: round.id().clone(), why: reason.clone() }),
            _ => None,
        };
        run.rounds.values().filter_map(|uid| self.live_round(*uid)).find_map(failure).map_or(Ok(()), Err)
    }

    /// Why a run can never continue, if it cannot.
    pub fn run_failure(&self, run: &Run) -> Option<String> {
        match &run.agreement {
            Agreement::Failed(why) => Some(why.clone()),
            Agreement::Pending | Agreement::Reached => self.check_rounds(run).err().map(|failure| failure.to_string()),
        }
    }

    /// Whether no worker has published for so long that all were probably killed. Before the first step, nothing tells how long that is.
    fn has_gone_quiet(&self, run: &Run) -> bool {
        let ready_at = |number| Some(self.step_round(run, number)?.ready()?.ready_at);
        let Some(last) = ready_at(run.step).filter(|_| self.open_step(run).is_none()) else { return false };
        let duration_ms = last.0.saturating_sub(ready_at(run.step - 1).unwrap_or(run.started_at).0);
        run.changed_at.after(STALL_MS.max(QUIET_STEPS * duration_ms)) <= self.clock()
    }

    pub fn run_state(&self, run: &Run) -> RunState {
        if self.run_failure(run).is_some() {
            return RunState::Failed;
        }
        let is_joining = run.agreement == Agreement::Pending;
        let waiting_since =
            if is_joining { Some(run.started_at) } else { self.open_step(run).map(|round| round.record.started_at) };
        let is_stalled = match self.check_minimum_is_in_reach(run, LogIndex(0)) {
            // Workers finish one after another.
            Err(Rejection::WorkersFinished { .. }) => waiting_since.is_some(),
            Err(_) => true,
            Ok(()) => run.minimum_at.is_none() && waiting_since.is_some_and(|at| at.after(STALL_MS) <= self.clock()),
        };
        let attendances = || run.workers.values().map(|worker| worker.attendance);
        if is_stalled {
            RunState::Stalled
        } else if attendances().any(|attendance| attendance == Attendance::Finished) {
            RunState::Finishing
        } else if attendances().all(Attendance::has_left) {
            RunState::Stopped
        } else if is_joining {
            RunState::Joining
        } else if self.has_gone_quiet(run) {
            RunState::Stalled
        } else {
            RunState::Running
        }
    }

    /// The workers that have yet to join, to publish the next step, or to finish, in a run with this state.
    pub fn awaited_workers<'a>(&'a self, run: &'a Run, state: RunState) -> impl Iterator<Item = &'a WorkerName> {
        let active = run.workers.values().filter(|worker| worker.attendance.is_awaited()).count();
        let has_enough = state != RunState::Stalled && active >= run.spec.min_workers as usize;
        let is_awaited = move |attendance: Attendance| match state {
            RunState::Failed => false,
            RunState::Finishing => attendance != Attendance::Finished,
            _ if run.agreement == Agreement::Pending => attendance != Attendance::Active,
            _ => attendance.is_awaited() || !has_enough,
        };
        self.missing_workers(run).filter(move |(_, worker)| is_awaited(worker.attendance)).map(|(name, _)| name)
    }
}

impl Run {
    pub fn worker(&self, name: &WorkerName) -> Result<&RunWorker, Rejection> {
        self.workers
            .get(name)
            .ok_or_else(|| Rejection::WorkerNotExpected { worker: name.clone(), id: self.name.step_id(1) })
    }
}
