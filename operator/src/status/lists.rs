//! Derives the condition `ListsFresh` from the status of the lists and the time. Pure.

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};
use silhouette_proto::Reason;

use super::{Truth, of_resource::with_transition_time};
use crate::{
    api::{ListEntry, ListStatus, SilhouetteCluster},
    resources::{entry_revision, published_revision},
};

/// The type of the condition. Only resources with lists have it, and it has no effect on the others.
pub(crate) const LISTS_FRESH: &str = "ListsFresh";

/// Its reason while no Jobs run.
const HIBERNATED: &str = "Hibernated";

/// Whether readers get a list that is as recent as its entry asks for, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Freshness {
    Fresh,
    /// The entry has changed since the list was published.
    Outdated,
    NeverPublished,
    /// The last attempt failed, and the entry allows no time for another.
    PublicationFailed,
    Stale,
    /// Its `CronJob` or its Jobs cannot be created.
    Refused,
    WrongSigner,
    Expired,
    Missing,
}

impl Freshness {
    /// The states in which readers get errors.
    pub(crate) const UNREADABLE: [Self; 3] = [Self::WrongSigner, Self::Expired, Self::Missing];

    /// The states that every new or changed entry passes through.
    pub(crate) const PENDING: [Self; 2] = [Self::Outdated, Self::NeverPublished];

    fn of(entry: &ListEntry, status: &ListStatus, now: Timestamp) -> Self {
        let is_signer = |key: &String| status.signer.as_ref().is_some_and(|signer| signer.eq_ignore_ascii_case(key));
        let age = publication_time(status).map(|published| now.duration_since(published.0).as_secs());
        match (age, entry.stale_after_seconds) {
            _ if status.missing_since.is_some() => Self::Missing,
            _ if status.expiry_time.as_ref().is_some_and(|expiry| expiry.0 <= now) => Self::Expired,
            _ if status.round.is_some() && !entry.public_key.as_ref().is_none_or(is_signer) => Self::WrongSigner,
            _ if status.refusal.is_some() => Self::Refused,
            (None, _) => Self::NeverPublished,
            (Some(age), Some(limit)) if age > limit.into() => Self::Stale,
            (Some(_), None) if status.last_failure.is_some() => Self::PublicationFailed,
            (Some(_), _) if is_outdated(entry, status) => Self::Outdated,
            (Some(_), _) => Self::Fresh,
        }
    }

    pub(crate) fn is_readable(self) -> bool {
        !Self::UNREADABLE.contains(&self)
    }

    /// The condition's reason.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Fresh => "Fresh",
            Self::Outdated => "Outdated",
            Self::NeverPublished => "NeverPublished",
            Self::PublicationFailed => "PublicationFailed",
            Self::Stale => "Stale",
            Self::Refused => "Refused",
            Self::WrongSigner => "WrongSigner",
            Self::Expired => "Expired",
            Self::Missing => "Missing",
        }
    }
}

/// When the list in service was published; `None` until a Job has succeeded. After a rollback, or a publication by hand, only
/// the signature has the right time.
fn publication_time(status: &ListStatus) -> Option<&Time> {
    status.last_published_time.as_ref().map(|by_job| status.signed_time.as_ref().unwrap_or(by_job))
}

/// Whether the entry was changed or resumed after the list was last published.
pub(crate) fn is_outdated(entry: &ListEntry, status: &ListStatus) -> bool {
    let current = [entry_revision(entry), published_revision(entry)];
    status.revision.as_ref().is_some_and(|revision| !current.contains(revision))
}

/// Whether readers cannot use the list, or it has used half of its signature's validity.
pub(crate) fn needs_replacement(entry: &ListEntry, status: &ListStatus, now: Timestamp) -> bool {
    let validity = status.signed_time.as_ref().zip(status.expiry_time.as_ref());
    !Freshness::of(entry, status, now).is_readable()
        || validity.is_some_and(|(signed, expiry)| now.duration_since(signed.0) >= expiry.0.duration_since(now))
}

/// A list of the spec at some time.
#[derive(Debug)]
pub(crate) struct ListState<'a> {
    pub(crate) entry: &'a ListEntry,
    /// With its `state` and `remedy`.
    pub(crate) status: ListStatus,
    pub(crate) freshness: Freshness,
}

impl<'a> ListState<'a> {
    /// The states of all lists of a resource. Also sets `state` and `remedy` in `statuses`.
    pub(crate) fn assess(cluster: &'a SilhouetteCluster, statuses: &mut [ListStatus], now: &Time) -> Vec<Self> {
        let is_hibernated = cluster.spec.hibernated == Some(true);
        let state = |entry: &'a ListEntry| {
            let mut unobserved = ListStatus::default();
            let status = statuses.iter_mut().find(|status| status.name == entry.name).unwrap_or(&mut unobserved);
            let freshness = Freshness::of(entry, status, now.0);
            status.state = Some(if is_hibernated { HIBERNATED } else { freshness.as_str() }.to_owned());
            status.remedy = remedy(cluster, entry, status, freshness).filter(|_| !is_hibernated);
            Self { entry, status: status.clone(), freshness }
        };
        cluster.spec.lists.iter().map(state).collect()
    }

    /// What is wrong with a list that is not fresh, why, and what would help.
    fn explanation(&self) -> String {
        let (name, status) = (&self.entry.name, &self.status);
        let state = match (self.freshness, &status.expiry_time, publication_time(status)) {
            (Freshness::Missing, ..) => format!("{name} was deleted from the nodes, or lost"),
            (Freshness::Expired, Some(expiry), _) => format!("{name} expired at {:.0}", expiry.0),
            (Freshness::WrongSigner, ..) => match &status.signer {
                Some(signer) => format!("{name} is signed by {signer} instead of its publicKey"),
                None => format!("{name} has a publicKey but no signature"),
            },
            (.., Some(published)) if is_outdated(self.entry, status) => {
                format!("{name} was last published at {:.0}, without the latest change of its entry", published.0)
            }
            (.., Some(published)) => format!("{name} was last published at {:.0}", published.0),
            (.., None) => format!("{name} has not been published yet"),
        };
        let cause = match (&status.refusal, &status.last_failure) {
            (Some(refusal), _) => format!(", and its objects are refused: {refusal}"),
            _ if self.entry.suspend == Some(true) => ", and is suspended".to_owned(),
            (None, Some(failure)) => format!(", and its last attempt failed: {}", failure.message),
            (None, None) => String::new(),
        };
        format!("{state}{cause}{}", status.remedy.as_ref().map_or_default(|remedy| format!("; {remedy}")))
    }
}

/// What the owner of a list should do, if anything.
fn remedy(cluster: &SilhouetteCluster, entry: &ListEntry, status: &ListStatus, freshness: Freshness) -> Option<String> {
    let namespace = cluster.metadata.namespace.as_deref().unwrap_or_default();
    let run = format!("run `kubectl -n {namespace} create job now-$RANDOM --from=cronjob/{}`", status.cron_job);
    let secret = entry.signing_key_secret_name.as_deref().unwrap_or_default();
    let is_fresh = freshness == Freshness::Fresh;
    Some(match (&status.refusal, &status.last_failure) {
        (Some(refusal), _) if refusal.contains("spec.schedule") => {
            "correct its schedule, in which Sunday is 0".to_owned()
        }
        (Some(_), _) => "correct its entry, or what refuses it".to_owned(),
        _ if !is_fresh && cluster.desired().is_ok_and(|desired| desired.paused) => "resume the operator".to_owned(),
        _ if entry.suspend == Some(true) => return (!is_fresh).then(|| "remove suspend to publish it".to_owned()),
        (_, Some(failure)) if failure.has_reason(Reason::WrongSigner.as_str()) => format!(
            "put the right key into the Secret {secret} and {run}, or set publicKey to the new key once readers have it"
        ),
        (_, Some(failure)) if failure.has_reason(Reason::ListTooShort.as_str()) => {
            format!(
                "if the source is right, set minKeys to at most its number of valid keys; otherwise repair it and {run}"
            )
        }
        (_, Some(failure)) if failure.is_rate_limit() => "wait, or choose a schedule that the source allows".to_owned(),
        (_, Some(_)) if is_outdated(entry, status) => format!(
            "correct the resource, or repair the source or the Secret; the operator keeps trying, and to try now, {run}"
        ),
        (_, Some(_)) => format!("correct the resource, or repair the source or the Secret and {run}"),
        _ if !freshness.is_readable() => "the operator publishes it again when the nodes are ready".to_owned(),
        _ if is_outdated(entry, status) => "wait for its Job, which runs as soon as the nodes are ready".to_owned(),
        _ if freshness == Freshness::Stale => format!("check that its schedule fits staleAfterSeconds, and {run}"),
        _ if status.signer_change_time.is_some() => {
            "the signer has changed; set publicKey to the key that readers have".to_owned()
        }
        _ => return None,
    })
}

/// The condition; `None` without lists.
pub(crate) fn lists_fresh(cluster: &SilhouetteCluster, lists: &[ListState<'_>], now: &Time) -> Option<Condition> {
    let worst = lists.iter().map(|list| list.freshness).max()?;
    let (truth, explanation) = if cluster.spec.hibernated == Some(true) {
        (Truth::Unknown, (HIBERNATED, "no list is published during hibernation".to_owned()))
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
        let (mut statuses, now) = ([from_value(status).expect("a status")], from_value(json!("2026-11-25T03:00:00Z")));
        let now = now.expect("a time");
        let condition =
            lists_fresh(&cluster, &ListState::assess(&cluster, &mut statuses, &now), &now).expect("a condition");
        format!("{} {}: {}", condition.status, condition.reason, condition.message)
    }

    #[test]
    fn a_list_is_stale_after_its_time_or_else_after_a_failure() {
        let (none, failed) =
            (json!({}), json!({ "lastFailure": { "time": "2026-11-25T02:30:00Z", "message": "503" } }));
        let published = "a was last published at 2026-11-25T02:00:00Z";
        assert_eq!(condition(&none, &none), "True Fresh: every list is fresh");
        let expected = format!("False PublicationFailed: {published}, and its last attempt failed: 503; correct");
        assert!(condition(&none, &failed).starts_with(&expected));
        assert_eq!(condition(&json!({ "staleAfterSeconds": 3600 }), &failed), "True Fresh: every list is fresh");
        let stale = condition(&json!({ "staleAfterSeconds": 3599 }), &none);
        assert!(stale.starts_with(&format!("False Stale: {published}; check that its schedule")), "{stale}");
        assert_eq!(
            condition(&json!({ "staleAfterSeconds": 60, "suspend": true }), &none),
            format!("False Stale: {published}, and is suspended; remove suspend to publish it")
        );
        let never = condition(&none, &json!({ "lastPublishedTime": null }));
        assert_eq!(never, "False NeverPublished: a has not been published yet");
    }

    #[test]
    fn the_remedy_follows_the_reason_of_a_failure() {
        for (reason, remedy) in [
            (Some("WRONG_SIGNER"), "put the right key"),
            (Some("LIST_TOO_SHORT"), "set minKeys"),
            (Some("FEED_RATE_LIMITED"), "choose a schedule"),
            (None, "correct the resource"),
        ] {
            let failure = json!({ "time": "2026-11-25T02:30:00Z", "message": "[WRONG_SIGNER]", "reason": reason });
            let condition = condition(&json!({}), &json!({ "lastFailure": failure }));
            assert!(condition.contains(remedy), "{condition}");
        }
    }

    #[test]
    fn a_list_is_outdated_while_its_entry_asks_for_another() {
        let entry = from_value(json!({ "name": "a", "url": "http://a", "schedule": "@daily" })).expect("an entry");
        let mut status = json!({ "revision": published_revision(&entry) });
        for unchanged in [json!({ "public": true }), json!({ "suspend": true }), json!({ "suspend": false })] {
            assert_eq!(condition(&unchanged, &status), "True Fresh: every list is fresh");
        }
        let lacking = "a was last published at 2026-11-25T02:00:00Z, without the latest change of its entry";
        let changed = json!({ "allow": ["a.example"] });
        assert!(condition(&changed, &status).starts_with(&format!("False Outdated: {lacking}; wait for its Job")));
        assert_eq!(
            condition(&json!({ "allow": ["a.example"], "suspend": true }), &status),
            format!("False Outdated: {lacking}, and is suspended; remove suspend to publish it")
        );
        status["lastFailure"] = json!({ "time": "2026-11-25T02:30:00Z", "message": "503" });
        assert!(condition(&changed, &status).starts_with(&format!("False PublicationFailed: {lacking}")));
    }

    #[test]
    fn the_list_in_service_counts_more_than_a_successful_job() {
        let entry = json!({ "publicKey": "AB", "staleAfterSeconds": 3600 });
        for (status, expected) in [
            (json!({ "round": "a/1", "signer": "ab", "expiryTime": "2026-11-25T03:00:01Z" }), "True Fresh"),
            (json!({ "expiryTime": "2026-11-25T03:00:00Z" }), "False Expired: a expired at 2026-11-25T03:00:00Z; the"),
            (json!({ "round": "a/1", "signer": "cd" }), "False WrongSigner: a is signed by cd instead"),
            (json!({ "round": "a/1" }), "False WrongSigner: a has a publicKey but no signature"),
            (json!({ "missingSince": "2026-11-25T02:30:00Z" }), "False Missing: a was deleted"),
            (json!({ "signedTime": "2026-11-25T01:00:00Z" }), "False Stale: a was last published at 2026-11-25T01"),
        ] {
            let condition = condition(&entry, &status);
            assert!(condition.starts_with(expected), "{condition}");
        }
    }

    #[test]
    fn a_list_is_replaced_after_half_its_validity() {
        let at = |second| Timestamp::from_second(second).expect("a time");
        let entry = from_value(json!({ "name": "a", "schedule": "@monthly" })).expect("an entry");
        let status =
            ListStatus { signed_time: Some(Time(at(100))), expiry_time: Some(Time(at(200))), ..<_>::default() };
        assert_eq!([149, 150, 300].map(|now| needs_replacement(&entry, &status, at(now))), [false, true, true]);
    }
}
