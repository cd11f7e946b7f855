//! `silhouette-operator plan` shows what a resource would cause, and changes nothing.

use std::{
    path::Path,
    process::{Command, Output},
};

use anyhow::{Result, ensure};
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Service};
use kube::api::ListParams;
use serde_json::Value;
use silhouette_harness::{binaries::binary, command::output};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::Namespace;

use crate::RESOURCE;

/// `silhouette-operator plan -f -` with these flags, and this on its standard input.
async fn plan(kubeconfig: &Path, flags: &[&str], input: &str) -> Result<Output> {
    let mut command = Command::new(binary("silhouette-operator")?);
    command.args(["plan", "-f", "-"]).args(flags).env("KUBECONFIG", kubeconfig);
    output(command, input).await
}

#[tokio::test]
async fn planning_a_new_resource_lists_steps_and_creates_nothing() -> Result<()> {
    let namespace = Namespace::new().await?;
    let kubeconfig = namespace.kubernetes().folder().join(format!("plan-{}.kubeconfig", namespace.name()));
    namespace.kubernetes().administrator()?.write_kubeconfig(&kubeconfig, namespace.name())?;

    let outcome = plan(&kubeconfig, &[], RESOURCE).await?;
    let (stdout, stderr) = (String::from_utf8(outcome.stdout)?, String::from_utf8(outcome.stderr)?);
    ensure!(outcome.status.code() == Some(1), "{}: {stderr}", outcome.status);
    ensure!(stdout.lines().any(|line| line == "apply statefulset: it is missing"), "{stdout}");

    let outcome = plan(&kubeconfig, &["-o", "json"], RESOURCE).await?;
    let document: Value = serde_json::from_slice(&outcome.stdout)?;
    let first = &document["plan"][0];
    ensure!(document["name"] == "demo" && document["namespace"] == namespace.name(), "{document}");
    ensure!(first["action"] == "apply" && first["reason"].is_string(), "{document}");

    let everything = ListParams::default();
    ensure!(namespace.api::<SilhouetteCluster>().list(&everything).await?.items.is_empty(), "the resource was created");
    ensure!(namespace.api::<StatefulSet>().list(&everything).await?.items.is_empty(), "a StatefulSet was created");
    ensure!(namespace.api::<Service>().list(&everything).await?.items.is_empty(), "a Service was created");
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_planning_failure_is_distinguished_from_an_empty_or_pending_plan() -> Result<()> {
    let namespace = Namespace::new().await?;
    let kubeconfig = namespace.kubernetes().folder().join(format!("plan-{}.kubeconfig", namespace.name()));
    namespace.kubernetes().administrator()?.write_kubeconfig(&kubeconfig, namespace.name())?;
    let elsewhere = RESOURCE.replace("{name: demo}", "{name: demo, namespace: elsewhere}");
    for (flags, input, why) in [
        (&[][..], "kind: Pod", "standard input is not a valid SilhouetteCluster: its kind is \"Pod\""),
        (&["--namespace", namespace.name()], elsewhere.as_str(), "the file sets namespace elsewhere"),
    ] {
        let outcome = plan(&kubeconfig, flags, input).await?;
        let stderr = String::from_utf8(outcome.stderr)?;
        ensure!(outcome.status.code() == Some(3) && outcome.stdout.is_empty(), "{}: {stderr}", outcome.status);
        ensure!(stderr.contains(why), "{stderr}");
    }
    namespace.passed();
    Ok(())
}
