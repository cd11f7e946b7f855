//! A real API server accepts the rendered charts: in a namespace of the Pod Security Standard `restricted`, with every
//! field known to it, and without a warning.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_tests::{documentation::page::Page, kubernetes::Namespace};

use crate::chart::{CLUSTER, NO_TLS, OPERATOR, Output, documents, helm, kubectl, objects};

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

#[tokio::test(flavor = "multi_thread")]
async fn every_cluster_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let full = CLUSTER.full_values();
    // A pod is refused unless its service account exists, and a dry run creates none.
    namespace.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: graphs-test}}").await?;
    let cases: [&[&str]; 4] = [
        &NO_TLS,
        &["--values", &full],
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
async fn the_job_of_the_deployment_page_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let page =
        Page::all()?.into_iter().find(|page| page.name == "docs/deployment.md").context("there is no such page")?;
    let job = page.blocks()?.into_iter().find(|block| block.lines.iter().any(|line| line == "kind: Job"));
    ensure_accepted(&namespace, &job.context("the page shows no Job")?.lines.join("\n"))?;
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
