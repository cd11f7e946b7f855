//! Converts runs and their steps to protocol messages.

use silhouette_proto::v1;

use crate::{
    access::{Caller, DOWNLOAD_METHOD},
    client_api::wire::round_in_brief,
    error::ApiError,
    ids::WorkerName,
    state::{Attendance, EndedRun, Round, Run, RunEnd, RunState, RunWorker, State},
};

pub(super) fn run(state: &State, run: &Run) -> v1::Run {
    let (run_state, open) = (state.run_state(run), state.open_step(run));
    let worker = |(name, worker): (&WorkerName, &RunWorker)| {
        let published_at = open.and_then(|round| round.note(name)).map(|note| note.at);
        v1::RunWorker {
            worker: name.to_string(),
            attendance: attendance(worker.attendance).into(),
            step: if open.is_some_and(|round| round.record.published.contains_key(name)) {
                run.step + 1
            } else {
                worker.step
            },
            since_ms: worker.since.max(published_at.unwrap_or_default()).0,
        }
    };
    v1::Run {
        name: run.name.to_string(),
        run_uid: run.uid.to_string(),
        state: self::state(run_state).into(),
        failure_reason: state.run_failure(run).unwrap_or_default(),
        step: run.step,
        workers: run.spec.workers.iter().filter_map(|name| run.workers.get_key_value(name)).map(worker).collect(),
        waiting_for: state.awaited_workers(run, run_state).map(WorkerName::to_string).collect(),
        min_workers: run.spec.min_workers,
        started_ms: run.started_at.0,
        changed_ms: run.changed_at.0,
        cluster_time_ms: state.clock().0,
    }
}

/// The last event of a watch.
pub(super) fn end(ended: &EndedRun) -> v1::WatchRunResponse {
    let end = match ended.end {
        RunEnd::Finished => v1::RunEnd::Finished,
        RunEnd::Deleted => v1::RunEnd::Deleted,
        RunEnd::Expired => v1::RunEnd::Expired,
    };
    let run = v1::Run {
        name: ended.name.to_string(),
        run_uid: ended.uid.to_string(),
        step: ended.step,
        ..Default::default()
    };
    v1::WatchRunResponse { run: Some(run), step: None, end: end.into() }
}

/// A Ready step. Its notes are only for callers that could download them as a plain round.
pub(super) fn step(
    state: &State,
    caller: &Caller,
    run: &Run,
    (number, round): (u64, &Round),
) -> Result<v1::Step, ApiError> {
    if round.has_lost_notes() {
        return Err(ApiError::RoundNotHeld { id: round.id().clone(), holders: Vec::new() });
    }
    let shows_notes = caller.for_method(DOWNLOAD_METHOD).is_some_and(|caller| caller.may_see_pairs(round.id()));
    let publication = |worker: &WorkerName| v1::StepPublication {
        worker: worker.to_string(),
        note: round.note(worker).filter(|_| shows_notes).map(|note| note.content.clone()),
        published_ms: round.note(worker).map_or(0, |note| note.at.0),
    };
    let present = run.spec.workers.iter().filter(|worker| round.record.published.contains_key(*worker));
    let ready_at = |round: &Round| round.ready().map(|agreed| agreed.ready_at);
    let since = state.step_round(run, number - 1).and_then(ready_at).unwrap_or(round.record.started_at);
    Ok(v1::Step {
        number,
        round: Some(round_in_brief(state, round)),
        publications: present.map(publication).collect(),
        duration_ms: ready_at(round).map_or(0, |at| at.0.saturating_sub(since.0)),
        ..Default::default()
    })
}

const fn state(state: RunState) -> v1::RunState {
    match state {
        RunState::Joining => v1::RunState::Joining,
        RunState::Running => v1::RunState::Running,
        RunState::Stalled => v1::RunState::Stalled,
        RunState::Stopped => v1::RunState::Stopped,
        RunState::Finishing => v1::RunState::Finishing,
        RunState::Failed => v1::RunState::Failed,
    }
}

const fn attendance(attendance: Attendance) -> v1::Attendance {
    match attendance {
        Attendance::Expected => v1::Attendance::Expected,
        Attendance::Active => v1::Attendance::Active,
        Attendance::Absent => v1::Attendance::Absent,
        Attendance::Stopped => v1::Attendance::Stopped,
        Attendance::Failed => v1::Attendance::Failed,
        Attendance::Finished => v1::Attendance::Finished,
    }
}
