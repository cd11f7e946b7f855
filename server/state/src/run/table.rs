//! All runs, with lookup tables, so that no operation visits all of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use super::{Run, RunRecord};
use crate::{
    RECORD_BYTES, Rejection, State,
    ids::{ClusterTime, RunName, RunUid},
};

/// Memory for each worker of a run, which has its name three times.
const WORKER_BYTES: u64 = 400;

#[derive(Debug, Default)]
pub(crate) struct Runs {
    records: BTreeMap<RunUid, RunRecord>,
    live: BTreeMap<RunName, RunUid>,
    ended: BTreeMap<RunName, RunUid>,
    by_expiry: BTreeSet<(ClusterTime, RunUid)>,
    by_end: BTreeSet<(ClusterTime, RunUid)>,
    /// The runs whose open step has its minimum, and waits for more workers.
    in_grace: BTreeSet<RunUid>,
    /// Memory that the live runs take.
    bytes: u64,
}

impl Runs {
    /// Adds a run that is not in the table. Runs are changed by taking them out and putting them back.
    pub(crate) fn put(&mut self, record: RunRecord) {
        match &record {
            RunRecord::Live(run) => {
                self.live.insert(run.name.clone(), run.uid);
                self.by_expiry.insert((run.expires_at(), run.uid));
                self.in_grace.extend(run.minimum_at.map(|_| run.uid));
                self.bytes += memory_bytes(run);
            }
            RunRecord::Ended(run) => {
                self.ended.insert(run.name.clone(), run.uid);
                self.by_end.insert((run.at, run.uid));
            }
        }
        self.records.insert(record.uid(), record);
    }

    /// Takes a run out of the table, if it is live.
    pub(crate) fn take(&mut self, uid: RunUid) -> Option<Box<Run>> {
        self.records.get(&uid)?.live()?;
        let RunRecord::Live(run) = self.records.remove(&uid)? else { return None };
        self.live.remove(&run.name);
        self.by_expiry.remove(&(run.expires_at(), uid));
        self.in_grace.remove(&uid);
        self.bytes -= memory_bytes(&run);
        Some(run)
    }

    /// When the oldest ended run has ended.
    pub(crate) fn first_end(&self) -> Option<ClusterTime> {
        self.by_end.first().map(|(at, _)| *at)
    }

    /// Forgets that run, and returns its uid.
    pub(crate) fn remove_first_ended(&mut self) -> Option<RunUid> {
        let (_, uid) = self.by_end.pop_first()?;
        self.ended.remove(self.records.remove(&uid)?.name());
        Some(uid)
    }

    /// Live runs, each with the time of its expiry, earliest first.
    pub(crate) fn by_expiry(&self) -> impl Iterator<Item = (ClusterTime, RunUid)> {
        self.by_expiry.iter().copied()
    }

    pub(crate) fn in_grace(&self) -> impl Iterator<Item = &Run> {
        self.in_grace.iter().filter_map(|uid| self.records.get(uid)?.live())
    }

    pub(crate) fn live_count(&self) -> usize {
        self.live.len()
    }

    pub(crate) fn ended_count(&self) -> usize {
        self.ended.len()
    }

    pub(crate) const fn memory_bytes(&self) -> u64 {
        self.bytes
    }
}

fn memory_bytes(run: &Run) -> u64 {
    RECORD_BYTES + run.workers.len() as u64 * WORKER_BYTES + run.spec.settings_bytes() as u64
}

impl State {
    /// A run, which may have ended.
    pub fn run_record(&self, uid: RunUid) -> Option<&RunRecord> {
        self.runs.records.get(&uid)
    }

    /// The run with this name, which may have ended.
    pub fn run_named(&self, name: &RunName) -> Option<&RunRecord> {
        self.run_record(*self.runs.live.get(name).or_else(|| self.runs.ended.get(name))?)
    }

    /// A run that has not ended. The rejection is for its workers.
    pub fn live_run(&self, uid: RunUid) -> Result<&Run, Rejection> {
        match self.run_record(uid) {
            Some(RunRecord::Live(run)) => Ok(run),
            Some(RunRecord::Ended(run)) => Err(Rejection::RunEnded { name: run.name.clone(), end: run.end }),
            None => Err(Rejection::RunUnknown),
        }
    }

    /// The live runs in the order of their names, beginning after this one.
    pub fn live_runs(&self, after: Option<&RunName>) -> impl Iterator<Item = &Run> {
        let uids = self.runs.live.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        uids.filter_map(|(_, uid)| self.run_record(*uid)?.live())
    }

    /// All runs, including ended ones, in the order of their uids.
    pub fn run_records(&self) -> impl Iterator<Item = &RunRecord> {
        self.runs.records.values()
    }

    /// The same state with its stored runs.
    #[must_use]
    pub fn with_runs(mut self, records: impl IntoIterator<Item = RunRecord>) -> Self {
        records.into_iter().for_each(|record| self.runs.put(record));
        self
    }
}
