//! Derives the condition `ListsFresh` from the status of the lists and the time. Pure.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use super::{Truth, of_resource::with_transition_time};
use crate::api::{ListEntry, ListStatus, SilhouetteCluster};

/// The type of the condition. Only resources with lists have it, and it has no effect on the others.
pub(crate) const LISTS_FRESH: &str = "ListsFresh";

/// Whether a list is as recent as its entry asks for, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Freshness {
    Fresh,
    NeverPublished,
    /// The last attempt failed, and the entry allows no time for another.
    PublicationFailed,
    Stale,
}

impl Freshness {
    /// The condition's reason.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Fresh => "Fresh",
            Self::NeverPublished => "NeverPublished",
            Self::PublicationFailed => "PublicationFailed",
            Self::Stale => "Stale",
        }
    }
}

/// A list of the spec at some time.
#[derive(Debug)]
pub(crate) struct ListState<'a> {
    pub(crate) entry: &'a ListEntry,
    pub(crate) published: Option<&'a Time>,
    failure: Option<&'a str>,
    pub(crate) freshness: Freshness,
}

impl<'a> ListState<'a> {
    /// The states of all lists of a resource.
    pub(crate) fn all(cluster: &'a SilhouetteCluster, statuses: &'a [ListStatus], now: &Time) -> Vec<Self> {
        let state = |entry: &'a ListEntry| {
            let status = statuses.iter().find(|status| status.name == entry.name);
            let published = status.and_then(|status| status.last_published_time.as_ref());
            let failure = status.and_then(|status| Some(status.last_failure.as_ref()?.message.as_str()));
            let age = published.map(|published| now.0.duration_since(published.0).as_secs());
            let freshness = match (age, entry.stale_after_seconds) {
                (None, _) => Freshness::NeverPublished,
                (Some(age), Some(limit)) if age > limit.into() => Freshness::Stale,
                (Some(_), None) if failure.is_some() => Freshness::PublicationFailed,
                (Some(_), _) => Freshness::Fresh,
            };
            Self { entry, published, failure, freshness }
        };
        cluster.spec.lists.iter().map(state).collect()
    }

    /// What is wrong with a list that is not fresh.
    fn explanation(&self) -> String {
        let name = &self.entry.name;
        let state = match self.published {
            Some(published) => format!("{name} was last published at {:.0}", published.0),
            None => format!("{name} has not been published yet"),
        };
        match self.failure {
            _ if self.entry.suspend == Some(true) => format!("{state}, and is suspended"),
            Some(failure) => format!("{state}, and its last attempt failed: {failure}"),
            None => state,
        }
    }
}

/// The condition; `None` without lists.
pub(crate) fn lists_fresh(cluster: &SilhouetteCluster, lists: &[ListState<'_>], now: &Time) -> Option<Condition> {
    let worst = lists.iter().map(|list| list.freshness).max()?;
    let (truth, explanation) = if cluster.spec.hibernated == Some(true) {
        (Truth::Unknown, ("Hibernated", "no list is published during hibernation".to_owned()))
    } else if worst == Freshness::Fresh {
        (Truth::True, (worst.as_str(), "every list is fresh".to_owned()))
    } else {
        let others = lists.iter().filter(|list| list.freshness != Freshness::Fresh);
        (Truth::False, (worst.as_str(), others.map(ListState::explanation).collect::<Vec<_>>().join(". ")))
    };
    Some(with_transition_time(cluster, (LISTS_FRESH, truth), explanation, now))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    /// The condition at 03:00, for a list that was published at 02:00 and a change of its entry and its status.
    fn condition(entry: &Value, status: &Value) -> String {
        let with = |mut object: Value, fields: &Value| {
            object.as_object_mut().expect("an object").extend(fields.as_object().cloned().expect("fields"));
            object
        };
        let entry = with(json!({ "name": "a", "url": "http://a", "schedule": "@hourly" }), entry);
        let status = with(json!({ "name": "a", "cronJob": "", "lastPublishedTime": "2026-11-25T02:00:00Z" }), status);
        let spec = json!({
            "image": { "name": "s:1" }, "storage": { "size": "1Gi" }, "tls": { "mode": "Disabled" }, "lists": [entry],
        });
        let cluster = SilhouetteCluster::new("demo", from_value(spec).expect("a spec"));
        let (statuses, now) = ([from_value(status).expect("a status")], from_value(json!("2026-11-25T03:00:00Z")));
        let now = now.expect("a time");
        let condition = lists_fresh(&cluster, &ListState::all(&cluster, &statuses, &now), &now).expect("a condition");
        format!("{} {}: {}", condition.status, condition.reason, condition.message)
    }

    #[test]
    fn a_list_is_stale_after_its_time_or_else_after_a_failure() {
        let (none, failed) =
            (json!({}), json!({ "lastFailure": { "time": "2026-11-25T02:30:00Z", "message": "503" } }));
        let published = "a was last published at 2026-11-25T02:00:00Z";
        assert_eq!(condition(&none, &none), "True Fresh: every list is fresh");
        assert_eq!(
            condition(&none, &failed),
            format!("False PublicationFailed: {published}, and its last attempt failed: 503")
        );
        assert_eq!(condition(&json!({ "staleAfterSeconds": 3600 }), &failed), "True Fresh: every list is fresh");
        assert_eq!(condition(&json!({ "staleAfterSeconds": 3599 }), &none), format!("False Stale: {published}"));
        assert_eq!(
            condition(&json!({ "staleAfterSeconds": 60, "suspend": true }), &none),
            format!("False Stale: {published}, and is suspended")
        );
        let never = condition(&none, &json!({ "lastPublishedTime": null }));
        assert_eq!(never, "False NeverPublished: a has not been published yet");
    }
}
