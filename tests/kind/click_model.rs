//! The example of federated learning finishes with one model, although a worker and the leader lose their pods.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::waiting::within;
use silhouette_tests::{
    kind::{NAME, Sandbox, kind},
    kubernetes::TIME_LIMIT,
};

const PROGRAM: &str = include_str!("../../deploy/examples/click-model/click_model.py");

/// Every worker invents the same items, so each may publish them. An item is clicked if its first number is positive.
const PREPARE: &str = r#"
import sys, numpy as np, silhouette_client as sc
client, vectors = sc.connect(), np.random.default_rng(0).standard_normal((300, 16), np.float32)
items = client.start_round("items", sc.RoundSpec(workers=1, value_type=np.dtype((np.float32, 16))))
client.publish_array(items, "owner", np.arange(300), vectors)
seen = np.random.default_rng(list(sys.argv[1].encode())).choice(300, 240)
np.savetxt(sys.argv[1] + ".txt", np.c_[seen, vectors[seen, 0] > 0], "%d")
"#;

/// It ends by printing the shared weights.
const WORK: &str = "me=w$JOB_COMPLETION_INDEX && python3 /programs/prepare.py $me && \
    python3 /programs/click_model.py $me.txt --items items --run clicks --worker $me --workers w0,w1,w2 --min-workers 2 --resume && \
    head -n 1 $me.model";

/// Starts three workers that share a volume, with the image of the other example.
async fn start_workers(sandbox: &Sandbox) -> Result<()> {
    let programs = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "programs" },
        "data": { "prepare.py": PREPARE, "click_model.py": PROGRAM },
    });
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "work" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    let worker = json!({
        "name": "worker", "image": "shortest-paths:1", "command": ["sh", "-c", WORK], "workingDir": "/work",
        "env": [{ "name": "SILHOUETTECTL_ENDPOINTS", "value": sandbox.services()[0] }],
        "volumeMounts": [{ "name": "programs", "mountPath": "/programs" }, { "name": "work", "mountPath": "/work" }],
        "securityContext": {
            "runAsNonRoot": true, "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] },
            "seccompProfile": { "type": "RuntimeDefault" },
        },
    });
    let volumes = json!([
        { "name": "programs", "configMap": { "name": "programs" } },
        { "name": "work", "persistentVolumeClaim": { "claimName": "work" } },
    ]);
    let pod = json!({
        "restartPolicy": "OnFailure", "terminationGracePeriodSeconds": 1, "containers": [worker], "volumes": volumes,
    });
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "clicks" },
        "spec": {
            "completions": 3, "parallelism": 3, "completionMode": "Indexed", "podReplacementPolicy": "Failed",
            "template": { "spec": pod },
        },
    });
    sandbox.create(&format!("{programs}\n---\n{claim}\n---\n{job}")).await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn all_workers_learn_the_same_model_although_one_and_the_leader_are_deleted() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    kind(&["load", "docker-image", "shortest-paths:1"]).await?;
    let (client, leader) = (sandbox.client()?, sandbox.leader(3).await?);
    start_workers(&sandbox).await?;
    within(TIME_LIMIT, "all workers have published steps", async || {
        let run = client.get_run("clicks").await?;
        ensure!(run.workers.iter().all(|worker| worker.step >= 3), "{run:?}");
        Ok(())
    })
    .await?;
    let first_worker = "--selector=job-name=clicks,batch.kubernetes.io/job-completion-index=0";
    sandbox.kubectl(&["delete", "pod", first_worker, "--wait=false"]).await?;
    sandbox.kubectl(&["delete", "pod", &leader]).await?;

    sandbox.kubectl(&["wait", "--for=condition=Complete", "job/clicks", "--timeout=10m"]).await?;
    let printed = sandbox.kubectl(&["logs", "--selector=job-name=clicks", "--tail=1"]).await?;
    let models: BTreeSet<_> = printed.lines().collect();
    ensure!(printed.lines().count() == 3 && models.len() == 1, "{printed}");
    let weights = models.first().context("there is no model")?.split(' ').map(str::parse::<f64>);
    let weights = weights.collect::<Result<Vec<_>, _>>()?;
    ensure!(
        weights[1..].iter().all(|weight| weight.abs() < weights[0]),
        "it has not learnt what is clicked: {weights:?}"
    );
    sandbox.wait(&format!("slc/{NAME}"), "condition=Ready").await?;
    ensure!(client.list_runs().await?.is_empty(), "the run has not finished");
    sandbox.passed().await
}
