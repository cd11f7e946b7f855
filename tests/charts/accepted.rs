//! A real API server accepts the rendered charts: in a namespace of the Pod Security Standard `restricted`, with every
//! field known to it, and without a warning.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_tests::{documentation::page::root, kubernetes::Namespace};

use crate::chart::{CLUSTER, Chart, NO_TLS, OPERATOR, Output, documents, helm, kubectl, objects, only};

/// Marks objects of the Prometheus Operator, whose kinds this API server does not know.
const PROMETHEUS_GROUP: &str = "\napiVersion: monitoring.coreos.com/";

/// A namespace that refuses pods which are not `restricted`, and warns of workloads that would create them.
async fn restricted() -> Result<Namespace> {
    let namespace = Namespace::new().await?;
    let levels = ["enforce", "warn"].map(|mode| format!("pod-security.kubernetes.io/{mode}: restricted"));
    let name = namespace.name();
    let labelled =
        format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}, labels: {{{}}}}}}}", levels.join(", "));
    namespace.apply(&labelled).await?;
    Ok(namespace)
}

/// The output of `kubectl apply --dry-run=server` for these documents.
fn dry_run(namespace: &Namespace, documents: &str) -> Result<Output> {
    let file = tempfile::NamedTempFile::new().context("cannot make a file")?;
    fs::write(file.path(), documents).context("cannot write the objects")?;
    let path = file.path().display().to_string();
    kubectl(namespace, &["apply", "--server-side", "--dry-run=server", "--validate=strict", "--filename", &path])
}

/// Fails unless the API server accepts all objects without a warning.
fn ensure_accepted(namespace: &Namespace, rendered: &str) -> Result<()> {
    let known: String = documents(rendered).filter(|document| !document.contains(PROMETHEUS_GROUP)).collect();
    let output = dry_run(namespace, &known)?;
    ensure!(output.success && output.stderr.is_empty(), "{}\n{}", output.stderr, output.stdout);
    let answers = output.stdout.lines().filter(|line| line.ends_with("serverside-applied (server dry run)")).count();
    let sent = objects(&known)?.len();
    ensure!(answers == sent, "{sent} objects were sent: {}", output.stdout);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_object_of_the_operators_chart_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let listed = format!("watch.namespaces={{{}}}", namespace.name());
    let full = OPERATOR.full_values();
    let cases: [&[&str]; 4] = [
        &[],
        &["--set", "watch.scope=Own"],
        &["--set", "watch.scope=Listed", "--set", &listed, "--set", "replicas=3"],
        // It has a different pod security context, to show that the default is replaced and not merged.
        &["--values", &full, "--set", &listed, "--set", "podSecurityContext.runAsNonRoot=true"],
    ];
    for flags in cases {
        ensure_accepted(&namespace, &OPERATOR.rendered_in(namespace.name(), flags)?)
            .with_context(|| format!("{flags:?}"))?;
    }
    namespace.passed();
    Ok(())
}

/// Unless they are quoted, Kubernetes reads such names as booleans and numbers.
#[tokio::test(flavor = "multi_thread")]
async fn a_release_may_have_a_name_that_looks_like_another_type() -> Result<()> {
    let namespace = restricted().await?;
    namespace.apply("{apiVersion: v1, kind: Namespace, metadata: {name: '2026'}}").await?;
    for (release, flags) in [("n", &[][..]), ("7", &["--set-string", "fullnameOverride=on,watch.scope=Own"])] {
        let rendered = Chart { release, ..OPERATOR }.rendered_in("2026", flags)?;
        ensure_accepted(&namespace, &rendered).with_context(|| format!("the release {release}"))?;
    }
    namespace.passed();
    Ok(())
}

#[test]
fn common_labels_and_annotations_reach_every_object_and_replace_none_of_its_own() -> Result<()> {
    let labels = r#"commonLabels={"unit":"n","release":"common","app.kubernetes.io/name":"other"}"#;
    let annotations = r#"commonAnnotations={"owner":"1","helm.sh/resource-policy":"none"}"#;
    let full = OPERATOR.full_values();
    let flags = ["--values", &full, "--set", "crds.install=true", "--set-json", labels, "--set-json", annotations];
    let objects = OPERATOR.objects(&flags)?;
    let pod = &only(&objects, "Deployment")?["spec"]["template"];
    for object in objects.iter().chain([pod]) {
        let (labels, annotations) = (&object["metadata"]["labels"], &object["metadata"]["annotations"]);
        let has_common = labels["unit"] == "n" && annotations["owner"] == "1";
        ensure!(has_common && labels["app.kubernetes.io/name"] == "silhouette-operator", "{:#}", object["metadata"]);
    }
    ensure!(only(&objects, "ServiceMonitor")?["metadata"]["labels"]["release"] == "prometheus", "its label is lost");
    let definition = only(&objects, "CustomResourceDefinition")?;
    ensure!(definition["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep", "it would be deleted");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_cluster_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let (full, public) = (CLUSTER.full_values(), CLUSTER.public_list_values());
    // A pod is refused unless its service account exists, and a dry run creates none.
    for account in ["graphs-test", "demo-test"] {
        namespace.apply(&format!("{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {account}}}}}")).await?;
    }
    let cases: [&[&str]; 6] = [
        &NO_TLS,
        &["--values", &full],
        // This API server does not know the kinds of the Gateway API; the tests on kind cover them.
        &["--values", &public, "--set", "mirrorHttpRoute=null,mirrorTlsRoute=null"],
        &["--values", &public, "--set", "mirrorHttpRoute=null,mirrorTlsRoute=null,mirrorIngress=null,mirrors=null"],
        &["--set", "tls.mode=Disabled", "--set", "replicas=1", "--set-string", "resources.cpu.request=2"],
        &["--set", "tls.mode=Disabled", "--set", "fullnameOverride=a-name-of-its-own", "--set", "storage.size=1Gi"],
    ];
    for flags in cases {
        ensure_accepted(&namespace, &CLUSTER.rendered_in(namespace.name(), flags)?)
            .with_context(|| format!("{flags:?}"))?;
    }
    let metadata = OPERATOR.yaml("Chart.yaml")?;
    let examples =
        metadata["annotations"]["artifacthub.io/crdsExamples"].as_str().context("the chart has no examples")?;
    for example in serde_yaml::from_str::<Vec<Value>>(examples)? {
        ensure_accepted(&namespace, &serde_yaml::to_string(&example)?)?;
    }
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_workers_are_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let graph =
        ["split", "cores", "results", "party/part", "party/cores"].map(|name| format!("graph/examples/{name}.yaml"));
    for example in graph.iter().map(String::as_str).chain(["deploy/examples/workers/job.yaml"]) {
        ensure_accepted(&namespace, &fs::read_to_string(root().join(example))?).context(example.to_owned())?;
    }
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_sidecar_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    ensure_accepted(&namespace, &fs::read_to_string(root().join("deploy/examples/agent/sidecar.yaml"))?)?;
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_server_refuses_invalid_values_with_the_message_of_the_rule() -> Result<()> {
    let namespace = restricted().await?;
    let cases = [
        ("replicas=4", "replicas must be 1, 3 or 5"),
        ("storage.size=1Mi", "storage.size must be at least 1Gi"),
        ("image.tag=latest", "name a version"),
    ];
    for (value, message) in cases {
        let rendered = CLUSTER.rendered_in(namespace.name(), &[&NO_TLS[..], &["--set", value]].concat())?;
        let output = dry_run(&namespace, &rendered)?;
        ensure!(!output.success && output.stderr.contains(message), "{value}: {}", output.stderr);
    }
    namespace.passed();
    Ok(())
}

#[test]
fn every_chart_passes_helm_lint() -> Result<()> {
    for chart in [OPERATOR, CLUSTER] {
        let path = chart.path().display().to_string();
        for flags in [&[][..], &["--values", &chart.full_values()]] {
            let output = helm(&[&["lint", "--strict", &path], flags].concat())?;
            ensure!(output.success, "{} {flags:?}: {}{}", chart.name, output.stdout, output.stderr);
        }
    }
    Ok(())
}
