//! Renders runs for documents and tables.

use std::time::Duration;

use serde::Serialize;
use silhouette_client::{Attendance, RunStatus};

use crate::output::{Fields, Table, View, age, milliseconds, or_none};

/// A run's name with its kind, such as `run/training/1`.
pub(super) fn name(run: &str) -> String {
    format!("run/{run}")
}

/// A run, as a document. Times are cluster time in milliseconds.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RunDocument {
    name: String,
    run_uid: String,
    state: String,
    failure_reason: Option<String>,
    step: u64,
    min_workers: u32,
    workers: Vec<WorkerDocument>,
    waiting_for: Vec<String>,
    started_ms: u64,
    changed_ms: u64,
    cluster_time_ms: u64,
    #[serde(skip)]
    status: RunStatus,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct WorkerDocument {
    worker: String,
    status: String,
    step: u64,
    since_ms: u64,
}

impl From<RunStatus> for RunDocument {
    fn from(run: RunStatus) -> Self {
        let workers = run.workers.iter().map(|worker| WorkerDocument {
            worker: worker.worker.clone(),
            status: worker.attendance.to_string(),
            step: worker.step,
            since_ms: milliseconds(worker.since),
        });
        Self {
            name: run.name.clone(),
            run_uid: run.uid.to_string(),
            state: run.state.to_string(),
            failure_reason: run.failure.clone(),
            step: run.step,
            min_workers: run.min_workers,
            workers: workers.collect(),
            waiting_for: run.waiting_for.clone(),
            started_ms: milliseconds(run.started),
            changed_ms: milliseconds(run.changed),
            cluster_time_ms: milliseconds(run.cluster_time),
            status: run,
        }
    }
}

impl View for RunDocument {
    fn table(&self, _wide: bool) -> String {
        let run = &self.status;
        let mut fields = Fields::default();
        fields.add("Name", &run.name);
        fields.add("Uid", &run.uid);
        fields.add("State", &run.state);
        if let Some(failure) = &run.failure {
            fields.add("Failure", failure);
        }
        fields.add("Step", &run.step);
        fields.add("Needs", &format!("{} of {} workers", run.min_workers, run.workers.len()));
        fields.add("Waiting for", &or_none(run.describe_waiting_for()));
        fields.add("Age", &age_of(run, run.started));
        fields.add_heading("Workers");
        let mut table = Table::new(["WORKER", "STATUS", "STEP"], None, "SINCE");
        for worker in &run.workers {
            let cells = [worker.worker.clone(), worker.attendance.to_string(), worker.step.to_string()];
            table.row(cells, None, age_of(run, worker.since));
        }
        fields.indent(&table.render());
        fields.into_text()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(vec![name(&self.name)])
    }
}

/// All runs, in the order of their names.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub(super) struct Runs(pub(super) Vec<RunDocument>);

impl View for Runs {
    fn table(&self, wide: bool) -> String {
        let header = ["NAME", "STATE", "STEP", "WORKERS", "WAITING-FOR", "SINCE"];
        let mut table = Table::new(header, wide.then_some("UID"), "AGE");
        for RunDocument { status: run, .. } in &self.0 {
            let is_present = |attendance| matches!(attendance, Attendance::Active | Attendance::Finished);
            let present = run.workers.iter().filter(|worker| is_present(worker.attendance)).count();
            let cells = [
                run.name.clone(),
                run.state.to_string(),
                run.step.to_string(),
                format!("{present}/{}", run.workers.len()),
                // Without spaces, so that scripts can split a row at them.
                or_none(run.describe_waiting_for().map(|names| names.replace(", ", ",").replace(' ', "-"))),
                age_of(run, run.changed),
            ];
            table.row(cells, wide.then(|| run.uid.to_string()), age_of(run, run.started));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.0.iter().map(|run| name(&run.name)).collect())
    }
}

/// How long ago a cluster time was when the run was read.
fn age_of(run: &RunStatus, time: Duration) -> String {
    age(run.cluster_time.saturating_sub(time))
}
