//! Records every change of a cluster's pods: the order in which they left, and how few were Ready.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use anyhow::{Context as _, Result, ensure};
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt as _,
    runtime::{WatchStreamExt as _, watcher},
};
use parking_lot::Mutex;
use silhouette_harness::waiting::eventually;
use tokio::task::JoinHandle;

use super::sandbox::Sandbox;

#[derive(Debug)]
pub struct PodWatcher {
    state: Arc<Mutex<State>>,
    task: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct State {
    /// Whether each pod is Ready, by its name.
    ready: BTreeMap<String, bool>,
    /// The pods that are leaving, by uid.
    leaving: Vec<String>,
    /// The final summary.
    roll: Option<Roll>,
}

/// What happened to the pods of a cluster.
#[derive(Debug, Clone)]
pub struct Roll {
    /// Names of pods in the order in which they were asked to leave.
    pub left: Vec<String>,
    /// The lowest number of Ready pods after any change.
    pub fewest_ready: usize,
    /// How many were Ready at first.
    pub ready_before: usize,
    /// When the first pod stopped being Ready.
    pub missing_from: Option<Instant>,
    /// When all were Ready again.
    pub missing_until: Option<Instant>,
    /// The number of changes.
    pub changes: usize,
}

impl PodWatcher {
    /// Starts, and waits until it sees this many pods Ready.
    pub async fn of(sandbox: &Sandbox, ready: usize) -> Result<Self> {
        let state = Arc::new(Mutex::new(State::default()));
        let task = tokio::spawn(watch(sandbox.api(), Arc::clone(&state)));
        eventually("the watcher sees all pods", async || {
            let count = state.lock().ready_count();
            ensure!(count == ready, "{count} are Ready");
            Ok(())
        })
        .await?;
        state.lock().roll = Some(Roll {
            left: Vec::new(),
            fewest_ready: ready,
            ready_before: ready,
            missing_from: None,
            missing_until: None,
            changes: 0,
        });
        Ok(Self { state, task })
    }

    /// Stops watching, and returns the record.
    pub fn end(self) -> Result<Roll> {
        self.task.abort();
        let roll = self.state.lock().roll.clone().context("the watcher has not started")?;
        ensure!(roll.changes > 0, "no pod has changed");
        Ok(roll)
    }
}

impl Drop for PodWatcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn watch(pods: Api<Pod>, state: Arc<Mutex<State>>) {
    let ours = watcher::Config::default().labels("silhouette.dev/cluster");
    let mut changes = Box::pin(watcher(pods, ours).default_backoff());
    while let Some(change) = changes.next().await {
        match change {
            Ok(watcher::Event::Apply(pod) | watcher::Event::InitApply(pod)) => state.lock().update(&pod),
            Ok(watcher::Event::Delete(pod)) => state.lock().remove(&pod),
            // An interrupted watch is restarted.
            Ok(watcher::Event::Init | watcher::Event::InitDone) | Err(_) => {}
        }
    }
}

impl State {
    fn ready_count(&self) -> usize {
        self.ready.values().filter(|ready| **ready).count()
    }

    fn update(&mut self, pod: &Pod) {
        self.ready.insert(pod.name_any(), is_ready(pod));
        let uid = pod.uid().unwrap_or_default();
        let begins_to_leave = pod.metadata.deletion_timestamp.is_some() && !self.leaving.contains(&uid);
        if begins_to_leave {
            self.leaving.push(uid);
        }
        self.record(begins_to_leave.then(|| pod.name_any()));
    }

    fn remove(&mut self, pod: &Pod) {
        self.ready.remove(&pod.name_any());
        self.record(None);
    }

    fn record(&mut self, left: Option<String>) {
        let (ready, now) = (self.ready_count(), Instant::now());
        if let Some(roll) = &mut self.roll {
            if ready < roll.ready_before {
                roll.missing_from.get_or_insert(now);
                roll.missing_until = None;
            } else if roll.missing_from.is_some() {
                roll.missing_until.get_or_insert(now);
            }
            roll.left.extend(left);
            roll.fewest_ready = roll.fewest_ready.min(ready);
            roll.changes += 1;
        }
    }
}

/// Whether Services route to a pod. A terminating pod that is still Ready still answers.
fn is_ready(pod: &Pod) -> bool {
    let conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.filter(|condition| condition.type_ == "Ready").any(|condition| condition.status == "True")
}
