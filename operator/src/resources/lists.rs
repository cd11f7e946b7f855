//! Builds the objects that publish a list: a `CronJob`, its account, and the Job that runs at once.

use std::collections::BTreeSet;

use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::ServiceAccount,
    },
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference},
};
use kube::{Resource as _, ResourceExt as _};
use serde_json::{Value, json};

use super::{
    LIST_CONTAINER, ResourcesError, Subject, short_hash, stateful_set::service_account, template::list_template,
};
use crate::{
    api::{ListEntry, SilhouetteCluster},
    ids::ClusterId,
    labels,
};

/// Kubernetes waits 10, 20, 40 and 80 s before these retries, which outlasts a restart of a node.
const RETRIES: u32 = 4;

/// The exit code of `silhouettectl --job-report` for failures that a retry cannot fix, such as a 404 or a wrong key.
const EXIT_CODE_WITHOUT_RETRY: i32 = 7;

/// A Job is ended after six hours, so that one that hangs does not hold up all later ones.
const DEADLINE_SECONDS: u32 = 6 * 3600;

/// A finished Job is deleted after a day, so that alerts about failed Jobs resolve. The status remembers its outcome.
const RETENTION_SECONDS: u32 = 24 * 3600;

/// The longest name of a `CronJob`: Kubernetes adds 11 characters for the names of its Jobs.
const MAX_NAME_LENGTH: usize = 52;

/// Name of the `CronJob` and the ServiceAccount of a list. If the series' name does not fit, a hash keeps it unique.
pub fn list(cluster: &str, series: &str) -> String {
    let whole = format!("{cluster}-list-{series}");
    let valid = whole.to_ascii_lowercase().replace(|character: char| !character.is_ascii_alphanumeric(), "-");
    if valid == whole && whole.len() <= MAX_NAME_LENGTH && !whole.ends_with('-') {
        return whole;
    }
    let hash = short_hash("silhouette.dev v1 operator list name", &format!("{cluster}/{series}"));
    let start = &valid[..valid.len().min(MAX_NAME_LENGTH - hash.len() - 1)];
    format!("{}-{hash}", start.trim_end_matches('-'))
}

/// Identifies what a Job publishes, and to which cluster. When it changes, a Job runs at once.
pub fn list_revision(list: &ListEntry, cluster: &ClusterId) -> String {
    short_hash("silhouette.dev v1 operator list revision", &json!([fields_of_jobs(list), cluster.0]).to_string())
}

/// Identifies what an entry asks for. Suspension is part of that, since a list that is resumed has to be published again.
pub fn entry_revision(list: &ListEntry) -> String {
    let suffix = if list.suspend == Some(true) { "-suspended" } else { "" };
    published_revision(list) + suffix
}

/// The revision that the Jobs of an entry publish.
pub fn published_revision(list: &ListEntry) -> String {
    short_hash("silhouette.dev v1 operator entry revision", &json!(fields_of_jobs(list)).to_string())
}

/// The entry without the fields that make no difference to a Job.
fn fields_of_jobs(list: &ListEntry) -> ListEntry {
    ListEntry {
        schedule: String::new(),
        public: None,
        public_downloads: None,
        stale_after_seconds: None,
        suspend: None,
        ..list.clone()
    }
}

/// The objects of one list, as server-side apply requests. Those with a pod template are JSON, since typed structs would
/// drop unknown fields of the user's template.
#[derive(Debug)]
pub struct ListObjects {
    pub account: ServiceAccount,
    metadata: ObjectMeta,
    schedule: String,
    job_template: Value,
}

impl ListObjects {
    /// `with_headers` names those of the Secrets with a source's URL that also have headers. `min_keys` applies unless the
    /// entry has a minimum of its own.
    pub fn of(
        cluster: &SilhouetteCluster,
        entry: &ListEntry,
        with_headers: &BTreeSet<String>,
        min_keys: Option<u64>,
    ) -> Result<Self, ResourcesError> {
        let subject = Subject::of(cluster)?;
        let name = list(subject.name, &entry.name);
        let mut metadata = subject.metadata_of(labels::LIST, &name);
        let own = [(labels::LIST_OF, subject.name), (labels::LIST_NAME, &name)];
        metadata.labels.get_or_insert_default().extend(own.map(|(label, value)| (label.to_owned(), value.to_owned())));
        let has_flag = entry.args.iter().any(|argument| argument.starts_with("--min-keys"));
        let with_minimum = ListEntry { min_keys: entry.min_keys.or(min_keys.filter(|_| !has_flag)), ..entry.clone() };
        let template = list_template(subject, &with_minimum, with_headers, metadata.clone())?;
        let mut annotations = metadata.annotations.clone().unwrap_or_default();
        let hash = short_hash("silhouette.dev v1 operator job template", &template.to_string());
        annotations.insert(labels::JOB_TEMPLATE.to_owned(), hash);
        annotations.insert(labels::ENTRY_REVISION.to_owned(), published_revision(entry));
        let mut job_template = json!({
            "metadata": { "labels": metadata.labels, "annotations": annotations },
            "spec": {
                "backoffLimit": RETRIES,
                "activeDeadlineSeconds": DEADLINE_SECONDS,
                "ttlSecondsAfterFinished": RETENTION_SECONDS,
                "template": template,
            },
        });
        // Kubernetes refuses the policy if the user's template has another value.
        if template["spec"]["restartPolicy"] == "Never" {
            let codes =
                json!({ "containerName": LIST_CONTAINER, "operator": "In", "values": [EXIT_CODE_WITHOUT_RETRY] });
            job_template["spec"]["podFailurePolicy"] =
                json!({ "rules": [{ "action": "FailJob", "onExitCodes": codes }] });
        }
        let account = ServiceAccount { metadata: metadata.clone(), ..service_account(subject) };
        Ok(Self { account, metadata, schedule: entry.schedule.clone(), job_template })
    }

    /// A scheduled run that has not started within `deadline_seconds` is skipped.
    pub fn cron_job(&self, is_suspended: bool, deadline_seconds: Option<i64>) -> Value {
        let mut cron_job = json!({
            "apiVersion": CronJob::api_version(&()),
            "kind": CronJob::kind(&()),
            "metadata": self.metadata,
            "spec": {
                "schedule": self.schedule,
                "suspend": is_suspended,
                "concurrencyPolicy": "Forbid",
                "jobTemplate": self.job_template,
            },
        });
        if let Some(seconds) = deadline_seconds {
            cron_job["spec"]["startingDeadlineSeconds"] = json!(seconds);
        }
        cron_job
    }

    /// The name and the content of the Job that publishes a revision at once. The name stays until the `CronJob` changes,
    /// so a pass that is repeated starts no second Job.
    pub fn job(&self, owner: &CronJob, revision: &str) -> (String, Value) {
        let last_start = owner.annotations().get(labels::START_TIME);
        let occasion = json!([owner.uid(), owner.meta().generation, last_start, revision]).to_string();
        let name = format!("{}-{}", owner.name_any(), short_hash("silhouette.dev v1 operator job name", &occasion));
        let mut job = self.job_template.clone();
        (job["apiVersion"], job["kind"]) = (json!(Job::api_version(&())), json!(Job::kind(&())));
        job["metadata"]["name"] = json!(name);
        job["metadata"]["annotations"][labels::STARTED] = json!(revision);
        // As its controller, the `CronJob` deletes it once it is old.
        let reference = owner.owner_ref(&()).map(|reference| OwnerReference { controller: Some(true), ..reference });
        job["metadata"]["ownerReferences"] = json!([reference]);
        (name, job)
    }
}
