//! Reads the warnings that Kubernetes has recorded about an object.
//!
//! A cluster that waits has a pass every two seconds, perhaps for days. So the warnings are cached, and the longer the
//! operator has been asking about an object, the less often it reads them again.

use std::{collections::HashMap, time::Duration};

use k8s_openapi::api::events::v1::Event;
use kube::{Api, Client, Resource, ResourceExt as _, api::ListParams};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The shortest and the longest time for which warnings are cached.
const MIN_AGE: Duration = Duration::from_secs(4);
const MAX_AGE: Duration = Duration::from_mins(1);

/// An object that events are about. The uid tells it from an earlier object of the same name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EventSubject {
    pub(crate) kind: String,
    name: String,
    uid: String,
}

impl EventSubject {
    pub(crate) fn of<K: Resource<DynamicType = ()>>(object: &K) -> Self {
        Self { kind: K::kind(&()).into_owned(), name: object.name_any(), uid: object.uid().unwrap_or_default() }
    }
}

#[derive(Debug)]
struct Entry {
    first_read: Instant,
    expires: Instant,
    warnings: Vec<String>,
}

/// The warnings that were read last about each object.
#[derive(Debug, Default)]
pub(crate) struct WarningCache(Mutex<HashMap<EventSubject, Entry>>);

impl WarningCache {
    fn recall(&self, about: &EventSubject, now: Instant) -> Option<Vec<String>> {
        self.0.lock().get(about).filter(|entry| now < entry.expires).map(|entry| entry.warnings.clone())
    }

    /// Also forgets objects that nobody asks about any more.
    fn remember(&self, about: &EventSubject, warnings: Vec<String>, now: Instant) {
        let mut entries = self.0.lock();
        entries.retain(|_, entry| now < entry.expires + MAX_AGE);
        let first_read = entries.get(about).map_or(now, |entry| entry.first_read);
        let expires = now + now.duration_since(first_read).clamp(MIN_AGE, MAX_AGE);
        entries.insert(about.clone(), Entry { first_read, expires, warnings });
    }
}

/// The warnings about an object, the latest first. Without permission to read events there are none.
pub(crate) async fn read(
    client: &Client,
    cache: Option<&WarningCache>,
    namespace: &str,
    about: &EventSubject,
) -> Vec<String> {
    if let Some(warnings) = cache.and_then(|cache| cache.recall(about, Instant::now())) {
        return warnings;
    }
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let EventSubject { kind, name, uid } = about;
    let selected = format!("type=Warning,regarding.kind={kind},regarding.name={name},regarding.uid={uid}");
    let warnings = match events.list(&ListParams::default().fields(&selected)).await {
        Ok(listed) => latest_first(listed.items).into_iter().filter_map(|event| event.note).collect(),
        Err(error) => {
            tracing::debug!("cannot read the events of {kind} {name}: {error}");
            Vec::new()
        }
    };
    if let Some(cache) = cache {
        cache.remember(about, warnings.clone(), Instant::now());
    }
    warnings
}

pub(crate) fn latest_first(mut events: Vec<Event>) -> Vec<Event> {
    events.sort_by_key(|event| {
        let series = event.series.as_ref().map(|series| series.last_observed_time.0);
        let last = event.deprecated_last_timestamp.as_ref().map(|time| time.0);
        let first = event.event_time.as_ref().map(|time| time.0);
        std::cmp::Reverse(series.max(last).max(first))
    });
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(uid: &str) -> EventSubject {
        EventSubject { kind: "PersistentVolumeClaim".to_owned(), name: "data-demo-0".to_owned(), uid: uid.to_owned() }
    }

    #[test]
    fn warnings_are_read_less_often_the_longer_an_object_waits() {
        let (cache, start) = (WarningCache::default(), Instant::now());
        let reads = (0..300).step_by(2).filter(|second| {
            let now = start + Duration::from_secs(*second);
            let is_read = cache.recall(&claim("c1"), now).is_none();
            if is_read {
                cache.remember(&claim("c1"), Vec::new(), now);
            }
            is_read
        });
        assert_eq!(reads.collect::<Vec<_>>(), [0, 4, 8, 16, 32, 64, 124, 184, 244]);
    }

    #[test]
    fn a_replaced_object_has_its_own_warnings_and_the_old_one_is_forgotten() {
        let (cache, start) = (WarningCache::default(), Instant::now());
        cache.remember(&claim("c1"), vec!["no such class".to_owned()], start);
        assert_eq!(cache.recall(&claim("c2"), start), None);
        cache.remember(&claim("c2"), Vec::new(), start + 2 * MAX_AGE);
        assert_eq!(cache.0.lock().len(), 1);
    }
}
