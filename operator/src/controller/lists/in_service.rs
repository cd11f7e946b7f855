//! Asks the leader which lists readers get, and describes them in the status.

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use prost::Message as _;
use silhouette_proto::{min_successor_entries, v1};

use crate::{
    api::{ListEntry, ListStatus, SilhouetteCluster},
    context::Context,
    observe,
    observed::Observed,
};

/// What `entries` shows for all shorter lists.
const SHORT_LIST_ENTRIES: u64 = 1024;

/// The lists in service; `None` if no leader answers, and a disk may still have them.
pub(super) async fn ask_leader(
    context: &Context,
    cluster: &SilhouetteCluster,
    observed: &Observed,
) -> Option<Vec<v1::ListStatus>> {
    // Jobs have to know of the loss before a new cluster accepts their lists.
    if !observed.replicas.is_empty() && observed.replicas.values().all(|replica| replica.answer.blank().is_some()) {
        let without_round = |list: &ListEntry| v1::ListStatus { series: list.name.clone(), ..<_>::default() };
        return Some(cluster.spec.lists.iter().map(without_round).collect());
    }
    let leader = observe::node(context, cluster, observed.led()?.leader()?.ordinal).await.ok()?;
    let series = cluster.spec.lists.iter().map(|list| list.name.clone()).collect();
    let status = leader.status_with_lists(series).await.inspect_err(|error| tracing::debug!("{error}"));
    Some(status.ok()?.lists)
}

/// Replaces the description in `status` with the leader's.
pub(super) fn describe(status: &mut ListStatus, entry: &ListEntry, list: &v1::ListStatus, now: &Time) {
    let served = is_served(list).then_some(list);
    let has_existed = status.last_published_time.is_some() || status.round.is_some() || status.missing_since.is_some();
    let is_missing = served.is_none() && has_existed;
    status.missing_since = is_missing.then(|| status.missing_since.take().unwrap_or_else(|| now.clone()));

    let envelope = served.and_then(|list| v1::ManifestEnvelope::decode(&*list.manifest).ok()).unwrap_or_default();
    let manifest = v1::Manifest::decode(&*envelope.manifest).unwrap_or_default();
    let signer = <[u8; 32]>::try_from(&*envelope.public_key).ok().map(hex::encode);
    status.round = served.map(|list| list.round_id.clone());
    let entries = served.map(|list| if list.manifest.is_empty() { list.capacity } else { manifest.entries });
    status.entries = entries.and_then(|entries| entries.try_into().ok());
    if let Some(entries) = entries {
        status.min_keys = min_keys(entries, manifest.rough_entries);
    }
    status.signed_time = time(manifest.signed_ms).filter(|_| signer.is_some());
    status.expiry_time = time(manifest.expires_ms).filter(|_| signer.is_some());
    status.last_change_time = time(manifest.changed_ms);
    if entry.public_key.is_some() {
        status.signer_change_time = None;
    } else if served.is_some() && status.signer.is_some() && status.signer != signer {
        status.signer_change_time = Some(now.clone());
    }
    // Readers still have the key of a missing list, so its successor is compared with it.
    if !is_missing {
        status.signer = signer;
    }
}

/// The fewest keys that `silhouettectl` accepts by default in place of a list of this size.
fn min_keys(entries: u64, rough_entries: u32) -> Option<u64> {
    min_successor_entries(if entries > SHORT_LIST_ENTRIES { entries } else { rough_entries.into() })
}

pub(super) fn is_served(list: &v1::ListStatus) -> bool {
    !list.round_id.is_empty() && !list.lost
}

/// In whole seconds, as the API server stores it. 0 means unknown.
fn time(milliseconds: u64) -> Option<Time> {
    let seconds = i64::try_from(milliseconds / 1000).ok().filter(|seconds| *seconds > 0)?;
    Timestamp::from_second(seconds).ok().map(Time)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    const NOW: &str = "2026-11-25T03:00:00Z";

    fn signed_by(key: u8) -> v1::ListStatus {
        let manifest =
            v1::Manifest { entries: 2048, changed_ms: 1500, signed_ms: 2500, expires_ms: 9500, ..<_>::default() };
        let (manifest, public_key) = (manifest.encode_to_vec().into(), vec![key; 32].into());
        let envelope = v1::ManifestEnvelope { manifest, public_key, ..<_>::default() };
        v1::ListStatus { round_id: "a/1".to_owned(), manifest: envelope.encode_to_vec().into(), ..<_>::default() }
    }

    /// The status after these answers of the leader.
    fn after(answers: &[v1::ListStatus]) -> Value {
        let entry = from_value(json!({ "name": "a", "schedule": "@hourly" })).expect("an entry");
        let mut status = ListStatus::default();
        for answer in answers {
            describe(&mut status, &entry, answer, &from_value(json!(NOW)).expect("a time"));
        }
        json!(status)
    }

    #[test]
    fn a_list_is_described_by_its_manifest() {
        let expected = json!({
            "name": "", "cronJob": "", "round": "a/1", "entries": 2048, "minKeys": 1024, "signer": "07".repeat(32),
            "lastChangeTime": "1970-01-01T00:00:01Z", "signedTime": "1970-01-01T00:00:02Z",
            "expiryTime": "1970-01-01T00:00:09Z",
        });
        assert_eq!(after(&[signed_by(7), signed_by(7)]), expected);
    }

    #[test]
    fn half_the_size_of_the_last_list_is_required_only_while_it_is_missing() {
        let required = |answers: &[v1::ListStatus]| {
            from_value::<ListStatus>(after(answers)).expect("a status").min_keys_while_missing()
        };
        let answers = [signed_by(7), v1::ListStatus::default(), v1::ListStatus::default(), signed_by(7)];
        assert_eq!([1, 2, 3, 4].map(|count| required(&answers[..count])), [None, Some(1024), Some(1024), None]);
    }

    #[test]
    fn a_short_list_does_not_count_as_one_of_1024_entries() {
        assert_eq!([0, 90, 300].map(|rough| min_keys(1024, rough)), [None, None, Some(150)]);
    }

    #[test]
    fn a_deleted_or_lost_list_is_missing_and_its_signer_is_remembered() {
        for gone in [v1::ListStatus::default(), v1::ListStatus { lost: true, ..signed_by(7) }] {
            let answers = [signed_by(7), gone.clone(), gone, signed_by(8)];
            assert_eq!(after(&answers[..3])["missingSince"], NOW);
            let status = after(&answers);
            assert!(status["missingSince"].is_null() && status["signerChangeTime"] == NOW, "{status}");
        }
        assert_eq!(after(&[v1::ListStatus::default()]), after(&[]), "it has never existed");
    }
}
