//! `deploy/operator.yaml` matches the operator's chart, and `kubectl` alone installs it and the examples.

use std::{fs, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_pages::check;
use silhouette_tests::{
    documentation::page::root,
    kubernetes::{Kubernetes, Namespace, program},
};

use crate::chart::{OPERATOR, examples, kubectl, objects, run};

const MANIFEST: &str = "deploy/operator.yaml";

const DEFINITION: &str = "crd/silhouetteclusters.silhouette.dev";

#[test]
fn the_generated_manifest_is_up_to_date() -> Result<()> {
    let output = run(Command::new(root().join("deploy/manifest.sh")).env("HELM", program("helm")?))?;
    ensure!(output.success, "{}", output.stderr);
    check(MANIFEST, &output.stdout);
    Ok(())
}

fn remove_helm_metadata(value: &mut Value) {
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|key, _| !key.starts_with("helm.sh/") && key != "app.kubernetes.io/managed-by");
        fields.values_mut().for_each(remove_helm_metadata);
    }
}

/// The script filters lines of text; this compares the objects.
#[test]
fn the_manifest_has_the_namespace_and_the_objects_of_the_chart() -> Result<()> {
    let text = fs::read_to_string(root().join(MANIFEST))?;
    ensure!(!text.to_lowercase().contains("helm"), "{MANIFEST} mentions Helm");

    let mut expected = vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": OPERATOR.namespace}})];
    expected.extend(OPERATOR.objects(&[])?);
    expected.iter_mut().for_each(remove_helm_metadata);
    let found = objects(&text)?;
    ensure!(found.len() == expected.len(), "{MANIFEST} has {} objects, not {}", found.len(), expected.len());
    for (found, expected) in found.iter().zip(&expected) {
        ensure!(found == expected, "{} {} differs from the chart's", found["kind"], found["metadata"]["name"]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_installs_the_manifest_and_then_every_example() -> Result<()> {
    // A control plane of its own, because the test begins by deleting the definition.
    let namespace = Namespace::of(Kubernetes::start().await?).await?;
    let succeed = |arguments: &[&str]| -> Result<()> {
        let output = kubectl(&namespace, arguments)?;
        ensure!(output.success && output.stderr.is_empty(), "kubectl {arguments:?}: {}", output.stderr);
        Ok(())
    };
    let manifest = root().join(MANIFEST).display().to_string();
    succeed(&["delete", DEFINITION])?;

    // Users also apply without --server-side, which fails for large definitions.
    succeed(&["apply", "--validate=strict", "--filename", &manifest])?;
    succeed(&["apply", "--server-side", "--validate=strict", "--filename", &manifest])?;
    succeed(&["wait", "--for=condition=Established", DEFINITION, "--timeout=2m"])?;
    succeed(&["get", "deployment/silhouette-operator", "--namespace", OPERATOR.namespace])?;

    for example in examples()? {
        let example = example.to_str().context("the path is not text")?;
        succeed(&["apply", "--server-side", "--validate=strict", "--filename", example])?;
        succeed(&["delete", "--filename", example])?;
    }
    namespace.passed();
    Ok(())
}
