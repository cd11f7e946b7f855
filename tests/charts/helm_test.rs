//! Runs the steps of the rendered `helm test` pod against real nodes.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Outcome};

use crate::chart::{CLUSTER, NO_TLS, only};

/// Where the kubelet would mount the pod's pairs.
const PAIRS: &str = "/pairs/pairs.tsv";

/// Runs the pod's containers one after the other, as a kubelet does, until one fails.
async fn run(cluster: &Cluster, pod: &Value, uid: &str) -> Result<Vec<Outcome>> {
    let annotations = &pod["metadata"]["annotations"];
    let pairs = annotations["silhouette.dev/pairs"].as_str().context("the pod has no pairs")?;
    let file = tempfile::NamedTempFile::new().context("cannot make a file")?;
    std::fs::write(file.path(), pairs).context("cannot write pairs")?;
    let steps = ["initContainers", "containers"].map(|list| pod["spec"][list].as_array().cloned().unwrap_or_default());
    let mut outcomes = Vec::new();
    for container in steps.concat() {
        ensure!(
            container["command"] == serde_json::json!(["silhouettectl"]),
            "another program: {}",
            container["command"]
        );
        let arguments = container["args"].as_array().context("no arguments")?;
        let arguments = arguments.iter().map(|argument| argument.as_str().context("an argument is not text"));
        let arguments = arguments.collect::<Result<Vec<_>>>()?;
        let replaced = arguments
            .iter()
            .map(|argument| argument.replace("$(ROUND)", uid).replace(PAIRS, &file.path().display().to_string()));
        let replaced: Vec<String> = replaced.collect();
        let outcome = cluster.control().run(&replaced.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        let failed = outcome.code != 0;
        outcomes.push(outcome);
        if failed {
            break;
        }
    }
    Ok(outcomes)
}

#[tokio::test(flavor = "multi_thread")]
async fn helm_test_runs_a_round_and_fails_on_a_wrong_value() -> Result<()> {
    let objects = CLUSTER.objects(&NO_TLS)?;
    let mut pod = only(&objects, "Pod")?.clone();
    ensure!(pod["metadata"]["annotations"]["helm.sh/hook"] == "test", "the pod is not a test hook");
    let cluster = Cluster::of(1, Configuration::short_times()).await?;

    let outcomes = run(&cluster, &pod, "58c1f2e4-0001").await?;
    ensure!(outcomes.len() == 4 && outcomes.iter().all(|outcome| outcome.code == 0), "{outcomes:?}");
    ensure!(outcomes[3].stdout.contains("vertex-17   3"), "{outcomes:?}");

    // With another value the lookup must fail. It would pass if it read the earlier test's round.
    pod["metadata"]["annotations"]["silhouette.dev/pairs"] = Value::from("vertex-17\t4\n");
    let outcomes = run(&cluster, &pod, "58c1f2e4-0002").await?;
    ensure!(outcomes.len() == 4 && outcomes[3].code == 1, "{outcomes:?}");
    cluster.passed();
    Ok(())
}
