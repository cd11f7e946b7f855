//! Workers as users run them: pods of a Job.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{batch::v1::Job as JobObject, core::v1::ConfigMap};
use kube::api::PostParams;
use serde_json::{Value, from_value, json};
use silhouette_harness::waiting::within;

use super::sandbox::{NAME, Sandbox};
use crate::kubernetes::TIME_LIMIT;

/// The image of all pods.
const IMAGE: &str = concat!("silhouette:", env!("CARGO_PKG_VERSION"));

/// A Job each of whose pods runs `silhouettectl` once.
pub struct Job<'a> {
    sandbox: &'a Sandbox,
    name: String,
}

impl<'a> Job<'a> {
    /// Starts this many pods, each with these arguments, in which `$(JOB_COMPLETION_INDEX)` is the pod's number and
    /// `/input` has the files.
    pub async fn start(
        sandbox: &'a Sandbox,
        name: &str,
        pods: usize,
        arguments: &[&str],
        files: &[(String, String)],
    ) -> Result<Self> {
        Self::start_as(sandbox, None, name, pods, arguments, files).await
    }

    /// Like [`start`](Self::start), but over TLS with this service account's tokens, if one is named.
    pub async fn start_as(
        sandbox: &'a Sandbox,
        account: Option<&str>,
        name: &str,
        pods: usize,
        arguments: &[&str],
        files: &[(String, String)],
    ) -> Result<Self> {
        let data: serde_json::Map<String, Value> =
            files.iter().map(|(file, content)| (file.clone(), json!(content))).collect();
        let input: ConfigMap = from_value(json!({ "metadata": { "name": name }, "data": data }))?;
        sandbox.api().create(&PostParams::default(), &input).await.context("cannot create the Job's input")?;
        let mut job = job(name, pods, arguments);
        if let Some(account) = account {
            add_credentials(&mut job, account, sandbox.name());
        }
        let job: JobObject = from_value(job)?;
        sandbox.api().create(&PostParams::default(), &job).await.context("cannot create the Job")?;
        Ok(Self { sandbox, name: name.to_owned() })
    }

    /// Waits until all of its pods have succeeded, and returns their logs.
    pub async fn succeeds(&self) -> Result<String> {
        within(TIME_LIMIT, &format!("the Job {} ends", self.name), async || {
            let job = self.sandbox.api::<JobObject>().get(&self.name).await?;
            let status = job.status.unwrap_or_default();
            // Other conditions say why it is about to end.
            let is_end = |kind: &str| ["Complete", "Failed"].contains(&kind);
            let mut conditions = status.conditions.into_iter().flatten();
            let ended = conditions.find(|condition| is_end(&condition.type_) && condition.status == "True");
            ended.map(|condition| condition.type_).context("it is still running")
        })
        .await
        .and_then(|outcome| {
            ensure!(outcome == "Complete", "the Job {} is {outcome}", self.name);
            Ok(())
        })?;
        let selector = format!("job-name={}", self.name);
        self.sandbox.kubectl(&["logs", "--selector", &selector, "--tail=-1", "--max-log-requests=16"]).await
    }
}

/// What a worker needs for TLS: its own token, and the authorities of the cluster.
fn add_credentials(job: &mut Value, account: &str, namespace: &str) {
    let audience = format!("silhouette.dev/{namespace}/{NAME}");
    let sources = json!([
        { "serviceAccountToken": { "audience": audience, "path": "token" } },
        { "configMap": { "name": format!("{NAME}-trust") } },
    ]);
    let pod = &mut job["spec"]["template"]["spec"];
    pod["serviceAccountName"] = json!(account);
    let variables = [("SILHOUETTECTL_CACERT", "ca.crt"), ("SILHOUETTECTL_TOKEN_FILE", "token")];
    if let Some(volumes) = pod["volumes"].as_array_mut() {
        volumes.push(json!({ "name": "credentials", "projected": { "sources": sources } }));
    }
    let container = &mut pod["containers"][0];
    if let Some(mounts) = container["volumeMounts"].as_array_mut() {
        mounts.push(json!({ "name": "credentials", "mountPath": "/credentials", "readOnly": true }));
    }
    if let Some(environment) = container["env"].as_array_mut() {
        environment
            .extend(variables.map(|(name, file)| json!({ "name": name, "value": format!("/credentials/{file}") })));
    }
}

fn job(name: &str, pods: usize, arguments: &[&str]) -> Value {
    let restricted = json!({
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": { "drop": ["ALL"] },
    });
    let container = json!({
        "name": "worker",
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": ["silhouettectl"],
        "args": arguments,
        "env": [
            { "name": "SILHOUETTECTL_ENDPOINTS", "value": format!("{NAME}:7601,{NAME}-retrieval:7601") },
            { "name": "SILHOUETTECTL_TIMEOUT", "value": "2m" },
        ],
        "securityContext": restricted,
        "volumeMounts": [{ "name": "input", "mountPath": "/input", "readOnly": true }],
    });
    json!({
        "metadata": { "name": name },
        "spec": {
            "completionMode": "Indexed",
            "completions": pods,
            "parallelism": pods,
            "backoffLimit": 0,
            "template": { "spec": {
                "restartPolicy": "Never",
                "automountServiceAccountToken": false,
                "enableServiceLinks": false,
                "securityContext": {
                    "runAsNonRoot": true,
                    "runAsUser": 65532,
                    "seccompProfile": { "type": "RuntimeDefault" },
                },
                "containers": [container],
                "volumes": [{ "name": "input", "configMap": { "name": name } }],
            } },
        },
    })
}
