//! A real API server accepts the rendered charts: in a namespace of the Pod Security Standard `restricted`, with every
//! field known to it, and without a warning.

use std::{
    collections::BTreeSet,
    fs,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_tests::{
    documentation::page::Page,
    kubernetes::{Namespace, program},
};

use crate::chart::{CLUSTER, NO_TLS, OPERATOR, Output, documents, helm, objects, run};

/// The group of kinds that no Kubernetes has of itself.
const FOREIGN: &str = "\napiVersion: monitoring.coreos.com/";

/// A namespace that refuses pods of another standard, and warns of whatever would make such pods.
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
    let folder = tempfile::tempdir().context("cannot make a folder")?;
    let [kubeconfig, file] = ["kubeconfig", "objects.yaml"].map(|name| folder.path().join(name));
    namespace.kubernetes().administrator()?.write_kubeconfig(&kubeconfig, namespace.name())?;
    fs::write(&file, documents).context("cannot write the objects")?;
    let mut command = Command::new(program("kubectl")?);
    command.args(["apply", "--server-side", "--dry-run=server", "--validate=strict", "--filename"]).arg(&file);
    run(command.env("KUBECONFIG", &kubeconfig).stdin(Stdio::null()))
}

/// All of these must be taken, without a word of warning.
fn taken(namespace: &Namespace, rendered: &str) -> Result<()> {
    let known: String = documents(rendered).filter(|document| !document.contains(FOREIGN)).collect();
    let outcome = dry_run(namespace, &known)?;
    ensure!(outcome.success && outcome.stderr.is_empty(), "{}\n{}", outcome.stderr, outcome.stdout);
    let answers = outcome.stdout.lines().filter(|line| line.ends_with("serverside-applied (server dry run)")).count();
    let sent = objects(&known)?.len();
    ensure!(answers == sent, "{sent} objects were sent: {}", outcome.stdout);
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
        taken(&namespace, &OPERATOR.rendered_in(namespace.name(), flags)?).with_context(|| format!("{flags:?}"))?;
    }
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_cluster_is_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let full = CLUSTER.full_values();
    // A dry run creates none, and pods are refused without theirs.
    namespace.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: graphs-test}}").await?;
    let cases: [&[&str]; 4] = [
        &NO_TLS,
        &["--values", &full],
        &["--set", "tls.mode=Disabled", "--set", "replicas=1", "--set-string", "resources.cpu.request=2"],
        &["--set", "tls.mode=Disabled", "--set", "fullnameOverride=a-name-of-its-own", "--set", "storage.size=1Gi"],
    ];
    for flags in cases {
        taken(&namespace, &CLUSTER.rendered_in(namespace.name(), flags)?).with_context(|| format!("{flags:?}"))?;
    }
    let metadata = OPERATOR.yaml("Chart.yaml")?;
    let examples = metadata["annotations"]["artifacthub.io/crdsExamples"].as_str().context("it shows examples")?;
    for example in serde_yaml::from_str::<Vec<Value>>(examples)? {
        taken(&namespace, &serde_yaml::to_string(&example)?)?;
    }
    namespace.passed();
    Ok(())
}

/// Manifests from the documentation, of kinds that this API server knows.
#[tokio::test(flavor = "multi_thread")]
async fn the_manifests_of_the_deployment_page_are_accepted() -> Result<()> {
    let namespace = restricted().await?;
    let page =
        Page::all()?.into_iter().find(|page| page.name == "docs/deployment.md").context("there is no such page")?;
    let mut kinds = BTreeSet::new();
    for block in page.blocks()? {
        // Elsewhere it is a part of an object.
        let Some(kind) = block.lines.iter().find_map(|line| line.strip_prefix("kind: ")) else { continue };
        if ["Job", "SilhouetteCluster"].contains(&kind) {
            let text = block.lines.join("\n").replace("  namespace: graphs\n", "");
            taken(&namespace, &text).with_context(|| format!("the {kind} of line {}", block.line))?;
            kinds.insert(kind.to_owned());
        }
    }
    ensure!(kinds.len() == 2, "the page shows {kinds:?} only");
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_breaks_a_rule_is_refused_by_the_api_server_with_its_sentence() -> Result<()> {
    let namespace = restricted().await?;
    let cases = [
        ("replicas=4", "replicas must be 1, 3 or 5"),
        ("storage.size=1Mi", "storage.size must be at least 1Gi"),
        ("image.tag=latest", "name a version"),
    ];
    for (value, sentence) in cases {
        let rendered = CLUSTER.rendered_in(namespace.name(), &[&NO_TLS[..], &["--set", value]].concat())?;
        let outcome = dry_run(&namespace, &rendered)?;
        ensure!(!outcome.success && outcome.stderr.contains(sentence), "{value}: {}", outcome.stderr);
    }
    namespace.passed();
    Ok(())
}

#[test]
fn every_chart_passes_helm_lint() -> Result<()> {
    for chart in [OPERATOR, CLUSTER] {
        let path = chart.path().display().to_string();
        for flags in [&[][..], &["--values", &chart.full_values()]] {
            let outcome = helm(&[&["lint", "--strict", &path], flags].concat())?;
            ensure!(outcome.success, "{} {flags:?}: {}{}", chart.name, outcome.stdout, outcome.stderr);
        }
    }
    Ok(())
}
