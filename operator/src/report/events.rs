//! Publishes events, and makes up for those that an earlier operator did not live to publish.

use std::{
    collections::HashMap,
    mem,
    time::{Duration, Instant},
};

use k8s_openapi::{api::events::v1::Event as StoredEvent, apimachinery::pkg::apis::meta::v1::Condition};
use kube::{
    Api, Client, Resource as _, ResourceExt as _,
    api::ListParams,
    runtime::events::{Event, Recorder, Reporter},
};
use parking_lot::Mutex;

use super::{ClusterEvent, Error, Reason};
use crate::{api::SilhouetteCluster, resources::FIELD_MANAGER, status::ConditionKind, warnings::latest_first};

/// Time during which an event is not published twice in a row: long enough for steps that recur every few seconds, and far
/// below the hour for which the API server keeps events.
const REPEAT_AFTER: Duration = Duration::from_mins(10);
/// Maximum length of a note that the API server accepts, in bytes.
const MAX_NOTE_BYTES: usize = 1024;

/// The conditions whose last event must agree with them, each with the events for becoming true and for ceasing to be.
const FOLLOWED: [(ConditionKind, Reason, Reason); 3] = [
    (ConditionKind::Quorate, Reason::QuorumReached, Reason::QuorumLost),
    (ConditionKind::Degraded, Reason::Degraded, Reason::Restored),
    (ConditionKind::Stalled, Reason::Stalled, Reason::Resumed),
];

/// Publishes events.
pub struct Events {
    client: Client,
    reporter: Reporter,
    /// By namespace and name.
    clusters: Mutex<HashMap<(String, String), History>>,
}

/// What this operator knows of a cluster's events. It forgets all if one cannot be published.
#[derive(Debug, Default)]
struct History {
    has_read_stored: bool,
    last: Option<Published>,
}

#[derive(Debug)]
struct Published {
    uid: Option<String>,
    event: ClusterEvent,
    at: Instant,
}

impl Events {
    /// A publisher for this operator; `instance` is its pod.
    pub fn new(client: Client, instance: Option<String>) -> Self {
        Self {
            client,
            reporter: Reporter { controller: FIELD_MANAGER.to_owned(), instance },
            clusters: Mutex::default(),
        }
    }

    /// Publishes an event about a cluster, unless it only repeats the previous one.
    pub async fn publish(&self, cluster: &SilhouetteCluster, event: &ClusterEvent) -> Result<(), Error> {
        let is_same =
            |last: &Published| last.uid == cluster.uid() && last.event == *event && last.at.elapsed() < REPEAT_AFTER;
        if self.clusters.lock().get(&key(cluster)).and_then(|history| history.last.as_ref()).is_some_and(is_same) {
            return Ok(());
        }
        let published = Event {
            type_: event.reason.severity(),
            reason: event.reason.as_str().to_owned(),
            note: Some(shortened(&event.note)),
            action: event.action.to_owned(),
            secondary: event.pod.clone(),
        };
        // Each event needs a new recorder: a shared one aggregates events with the same reason under the first one's
        // note.
        let recorder = Recorder::new(self.client.clone(), self.reporter.clone());
        let outcome = recorder.publish(&published, &cluster.object_ref(&())).await.map_err(Error::Event);
        let mut clusters = self.clusters.lock();
        if outcome.is_ok() {
            let last = Published { uid: cluster.uid(), event: event.clone(), at: Instant::now() };
            clusters.entry(key(cluster)).or_default().last = Some(last);
        } else {
            clusters.remove(&key(cluster));
        }
        outcome
    }

    /// The events that the stored ones lack to agree with the cluster's status. It reads them only once, unless an event is lost.
    pub async fn missed(&self, cluster: &SilhouetteCluster) -> Vec<ClusterEvent> {
        let has_read = mem::replace(&mut self.clusters.lock().entry(key(cluster)).or_default().has_read_stored, true);
        let conditions = cluster.status.as_ref().map_or(&[][..], |status| &status.conditions);
        if has_read || conditions.is_empty() {
            return Vec::new();
        }
        let events: Api<StoredEvent> = Api::namespaced(self.client.clone(), &cluster.namespace().unwrap_or_default());
        let selected = ListParams::default().fields(&format!("regarding.uid={}", cluster.uid().unwrap_or_default()));
        match events.list(&selected).await {
            Ok(stored) => missing_from(&latest_first(stored.items), conditions),
            Err(error) => {
                tracing::warn!("cannot read the cluster's events: {error}");
                Vec::new()
            }
        }
    }

    /// Removes what is known of a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        self.clusters.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }
}

fn key(cluster: &SilhouetteCluster) -> (String, String) {
    (cluster.namespace().unwrap_or_default(), cluster.name_any())
}

/// The events that lead from what the stored ones say, the latest first, to these conditions. Events expire, so where none is left,
/// only a stall is announced again.
fn missing_from(stored: &[StoredEvent], conditions: &[Condition]) -> Vec<ClusterEvent> {
    let of_condition = |(kind, began, ended): (ConditionKind, Reason, Reason)| {
        let present = conditions.iter().find(|condition| condition.type_ == kind.as_str())?;
        let is = |event: &StoredEvent, reason: Reason| event.reason.as_deref() == Some(reason.as_str());
        let told = stored.iter().find(|event| is(event, began) || is(event, ended)).map(|event| {
            let (reason, _) = event.note.as_deref().and_then(|note| note.split_once(':')).unwrap_or_default();
            let status = if is(event, began) { "True" } else { "False" };
            Condition { status: status.to_owned(), reason: reason.to_owned(), ..present.clone() }
        });
        (told.is_some() || kind == ConditionKind::Stalled)
            .then(|| ClusterEvent::of_conditions(told.as_slice(), std::slice::from_ref(present)))
    };
    FOLLOWED.into_iter().filter_map(of_condition).flatten().collect()
}

/// Truncates a note to the length that the API server accepts.
fn shortened(note: &str) -> String {
    note[..note.floor_char_boundary(MAX_NOTE_BYTES)].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_note_is_cut_at_a_character_boundary() {
        let note = format!("{}é", "a".repeat(MAX_NOTE_BYTES - 1));
        assert_eq!(shortened(&note).len(), MAX_NOTE_BYTES - 1);
        assert_eq!(shortened("short"), "short");
    }
}
