//! The Jobs of `spec.lists`. Kubernetes creates their pods, and tests run them with the real `silhouettectl`.

mod edits;
mod in_service;
pub(super) mod kubelet;
mod sources;
mod stuck;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::{Pod, ServiceAccount},
    },
    jiff::Timestamp,
};
use kube::{
    ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use kubelet::Source;
use serde_json::{Value, json};
use silhouette_harness::{binaries::Version, waiting::within};
use silhouette_operator::api::{ListStatus, SilhouetteCluster};
use silhouette_tests::kubernetes::{Namespace, TIME_LIMIT, events_about, until_gone, until_some};

use super::Fixture;

const NAME: &str = "demo-list-blocklist";

/// Every credential begins with this word.
const SECRET: &str = "confidential";

/// A schedule that no test lives to see.
pub(super) const SELDOM: &str = "0 0 29 2 *";

impl Fixture {
    pub(super) async fn for_lists() -> Result<Self> {
        Self::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await
    }

    pub(super) async fn set_lists(&self, lists: &[&Value]) -> Result<()> {
        self.edit(&json!({ "spec": { "lists": lists } })).await
    }

    async fn list_status(&self) -> Result<ListStatus> {
        let status = self.namespace.api::<SilhouetteCluster>().get("demo").await?.status;
        status.and_then(|status| status.lists.into_iter().next()).context("the status has no list")
    }

    pub(super) async fn jobs(&self) -> Result<Vec<Job>> {
        Ok(self.namespace.api::<Job>().list(&ListParams::default()).await?.items)
    }

    /// The name of the Job whose pod waits to be run.
    async fn next_job(&self) -> Result<String> {
        Ok(self.next_pod().await?.owner_references()[0].name.clone())
    }

    async fn until_failed_without_retry(&self, job: &str) -> Result<()> {
        let has_failed = |job: &Job| json!(job.status).to_string().contains("PodFailurePolicy");
        until_some(&self.namespace.api(), job, "its policy has ended it", has_failed).await.map(drop)
    }

    pub(super) async fn until_suspended(&self, is_suspended: bool) -> Result<()> {
        let matches = |found: &CronJob| json!(found)["spec"]["suspend"] == is_suspended;
        until_some(&self.namespace.api(), NAME, &format!("suspend is {is_suspended}"), matches).await.map(drop)
    }

    /// Waits for an event of the resource with this reason, and returns all that it has.
    pub(super) async fn until_event(&self, reason: &str) -> Result<Value> {
        within(TIME_LIMIT, &format!("there is an event {reason}"), async || {
            let events = events_about(self.namespace.client(), self.namespace.name(), "demo").await?;
            ensure!(events.iter().any(|event| event.reason.as_deref() == Some(reason)), "there is none");
            Ok(json!(events))
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_list_is_published_at_once_and_its_status_follows_the_source() -> Result<()> {
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start("one.example\n").await?);
    let namespace = fixture.namespace.name().to_owned();
    let labels = json!({ "pod-security.kubernetes.io/enforce": "restricted" });
    let restricted =
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace, "labels": labels } });
    fixture.namespace.apply(&restricted.to_string()).await?;
    let key_file = fixture.folder.path().join("blocklist.key");
    let public_key = fixture.control("reader", &["-q", "series", "keygen", &key_file.to_string_lossy()]).await?;
    let files =
        json!({ "signing.key": std::fs::read_to_string(key_file)?, "headers": format!("X-Key: {SECRET}-header") });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "files" }, "stringData": files });
    fixture.namespace.apply(&secret.to_string()).await?;
    let query = format!("?key={SECRET}-$(TMPDIR);$$");
    let mut list = json!({
        "name": "blocklist", "url": format!("{}/hosts.txt{query}", source.origin), "schedule": SELDOM, "keys": "Domain",
        "signingKeySecretName": "files", "secretName": "files",
    });
    fixture.set_lists(&[&list]).await?;
    let operator = fixture.operator(&[]).await?;
    fixture.until_reported("ListsFresh", "NeverPublished", "blocklist has not been published yet").await?;
    fixture.until_suspended(true).await?;
    ensure!(fixture.jobs().await?.is_empty(), "a Job runs before the cluster exists");

    fixture.run(Version::Current).await?;
    let node = fixture.namespace.api::<Pod>().get("demo-0").await?.uid();
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    let request = source.last_request();
    ensure!(request.contains(&query) && request.contains(&format!("{SECRET}-header")), "{request}");
    let is_listed = async |key: &str| {
        let arguments = ["series", "get", "blocklist", key, "--public-key", public_key.trim(), "--output=json"];
        let answer: Value = serde_json::from_str(&fixture.control("reader", &arguments).await?)?;
        ensure!(answer[0]["verified"] == true, "{answer}");
        anyhow::Ok(answer[0]["matched"].is_string())
    };
    ensure!(is_listed("www.one.example").await? && !is_listed("two.example").await?, "it is another list");
    let other = fixture.control(NAME, &["series", "publish", "other", "--from", &source.origin]).await;
    ensure!(other.as_ref().is_err_and(|error| error.to_string().contains("[FORBIDDEN]")), "{other:?}");

    source.serve("<!DOCTYPE html>\n<html><body>Service unavailable</body></html>\n");
    list["minKeys"] = json!(1);
    fixture.set_lists(&[&list]).await?;
    let job = fixture.next_job().await?;
    fixture.run_next_pod().await?;
    fixture.until_failed_without_retry(&job).await?;
    fixture.until_reported("ListsFresh", "PublicationFailed", "HTML").await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    let status = fixture.list_status().await?;
    ensure!(status.last_published_time.is_some() && status.last_failure.is_some(), "{status:?}");
    ensure!(is_listed("one.example").await?, "the last good list is gone");
    let shown = format!("{status:?} {} {}", fixture.until_event("ListFailed").await?, operator.log());
    ensure!(!shown.contains(SECRET), "{shown}");

    source.serve("two.example\n");
    list["minKeys"] = Value::Null;
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    ensure!(fixture.list_status().await?.last_failure.is_none() && is_listed("two.example").await?, "it is not new");
    let fresh = async || operator.metric("silhouette_operator_list_fresh", &["series=\"blocklist\""]).await;
    ensure!(fresh().await? > 0.5, "the metric says that it is stale");

    list["staleAfterSeconds"] = json!(10);
    fixture.set_lists(&[&list]).await?;
    fixture.until_reported("ListsFresh", "Stale", "blocklist was last published at").await?;
    fixture.until_event("ListsStale").await?;
    ensure!(fresh().await? < 0.5 && fixture.jobs().await?.len() == 3, "it counts as fresh, or was published again");

    let published = fixture.list_status().await?.last_published_time;
    list["schedule"] = json!("@every 5s");
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    within(TIME_LIMIT, "the status follows a scheduled Job", async || {
        ensure!(fixture.list_status().await?.last_published_time != published, "it is the same");
        Ok(())
    })
    .await?;

    fixture.set_lists(&[]).await?;
    until_gone(&fixture.namespace.api::<ServiceAccount>(), NAME).await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    ensure!(fixture.condition("ListsFresh").await.is_err() && fixture.list_status().await.is_err(), "it is reported");
    ensure!(!fixture.rules().await?.to_string().contains(NAME), "its grant is left");
    ensure!(is_listed("two.example").await?, "its data is gone");
    ensure!(fixture.namespace.api::<Pod>().get("demo-0").await?.uid() == node, "the node was restarted");
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_replaces_the_running_job_and_suspension_or_hibernation_stops_it() -> Result<()> {
    let mut fixture = Fixture::for_lists().await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let (pods, jobs) = (fixture.namespace.api::<Pod>(), fixture.namespace.api::<Job>());
    let node = pods.get("demo-0").await?.uid();
    let only_job = async |not: &str| {
        within(TIME_LIMIT, "one new Job exists", async || {
            fixture.deliver().await?;
            let names: Vec<_> = fixture.jobs().await?.iter().map(Job::name_any).collect();
            ensure!(names.len() == 1 && names[0] != not, "{names:?}");
            Ok(names[0].clone())
        })
        .await
    };
    // No pod runs in this test, so nothing connects to the URL.
    let mut list =
        json!({ "name": "blocklist", "url": "http://source.invalid/a", "schedule": "@every 1s", "keys": "Text" });
    fixture.set_lists(&[&list]).await?;
    let first = only_job("").await?;
    // The most that `allow` may have must fit into the annotations of a pod.
    list["allow"] = json!(vec!["a".repeat(1024); 250]);
    fixture.set_lists(&[&list]).await?;
    let second = only_job(&first).await?;

    list["suspend"] = json!(true);
    fixture.set_lists(&[&list]).await?;
    until_gone(&jobs, &second).await?;
    fixture.until_reported("ListsFresh", "NeverPublished", "is suspended").await?;
    (list["suspend"], list["secretName"]) = (json!(false), json!("missing"));
    fixture.set_lists(&[&list]).await?;
    let third = only_job(&second).await?;

    // What the kubelet reports about a Secret that does not exist.
    let pod = fixture.next_pod().await?;
    let container = kubelet::container_status(&json!({ "waiting": { "reason": "ContainerCreating" } }));
    let status = json!({ "status": { "containerStatuses": [container] } });
    pods.patch_status(&pod.name_any(), &PatchParams::default(), &Patch::Merge(status)).await?;
    let warning = json!({
        "apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": { "name": "mount" }, "type": "Warning",
        "regarding": { "kind": "Pod", "namespace": pod.namespace(), "name": pod.name_any(), "uid": pod.uid() },
        "reason": "FailedMount", "action": "Mount", "note": "secret \"missing\" not found",
        "reportingController": "kubelet", "reportingInstance": "test", "eventTime": format!("{:.6}", Timestamp::now()),
    });
    fixture.namespace.apply(&warning.to_string()).await?;
    fixture.until_reported("ListsFresh", "NeverPublished", "cannot start: secret \"missing\" not found").await?;
    ensure!(only_job("").await? == third, "the schedule has started a second Job beside the first");
    ensure!(pods.get("demo-0").await?.uid() == node, "the node was restarted");

    fixture.edit(&json!({ "spec": { "hibernated": true } })).await?;
    until_gone(&jobs, &third).await?;
    fixture.until_reported("ListsFresh", "Hibernated", "").await?;
    fixture.until_suspended(true).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_cannot_be_applied_holds_up_neither_the_cluster_nor_other_lists() -> Result<()> {
    let mut fixture = Fixture::for_lists().await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let list = |name, schedule| json!({ "name": name, "url": "http://source.invalid", "schedule": schedule });
    fixture.set_lists(&[&list("Typo/v1", "0 3 * * 7"), &list("blocklist", SELDOM)]).await?;
    fixture.until_reported("ListsFresh", "Refused", "Sunday is 0").await?;
    fixture.next_pod().await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;

    fixture.namespace.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: demo-list-taken}}").await?;
    fixture.set_lists(&[&list("taken", SELDOM)]).await?;
    fixture.until_reported("ListsFresh", "Refused", "demo-list-taken does not belong to cluster demo").await?;

    fixture.set_lists(&[&list("Typo/v1", SELDOM)]).await?;
    fixture.until_reported("ListsFresh", "NeverPublished", "").await?;
    fixture.namespace.api::<CronJob>().get(&fixture.list_status().await?.cron_job).await?;
    fixture.passed();
    Ok(())
}
