//! `kubectl silhouette status` shows the lists, and says when no operator keeps the status current. Other commands
//! record the field manager that they are given.
//!
//! The clusters hibernate, so the plugin asks no node. The tests on kind cover that part.

use std::{env, path::Path, process::Command};

use anyhow::{Result, ensure};
use kube::api::{Patch, PatchParams};
use serde_json::json;
use silhouette_harness::command::output;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, Operator, program};
use tempfile::NamedTempFile;

use super::RESOURCE;

async fn with_cluster() -> Result<Namespace> {
    let namespace = Namespace::new().await?;
    namespace.apply(&format!("{RESOURCE}  hibernated: true\n")).await?;
    Ok(namespace)
}

async fn status(namespace: &Namespace, flags: &[&str]) -> Result<String> {
    plugin(namespace, "status", flags).await
}

/// The plugin, as the namespace's administrator. It needs the file for as long as it runs.
pub(crate) fn plugin_command(namespace: &Namespace, action: &str, flags: &[&str]) -> Result<(Command, NamedTempFile)> {
    let kubeconfig = NamedTempFile::new()?;
    namespace.kubernetes().administrator()?.write_kubeconfig(kubeconfig.path(), namespace.name())?;
    let path = format!("{}:{}", program("kubectl")?.with_file_name("").display(), env::var("PATH")?);
    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../operator/kubectl-silhouette"));
    command.args([action, "demo"]).args(flags).env("PATH", path).env("KUBECONFIG", kubeconfig.path());
    Ok((command, kubeconfig))
}

/// What the plugin prints, with single spaces between words.
pub(crate) async fn plugin(namespace: &Namespace, action: &str, flags: &[&str]) -> Result<String> {
    let (command, _kubeconfig) = plugin_command(namespace, action, flags)?;
    let shown = output(command, "").await?;
    ensure!(shown.status.success(), "{shown:?}");
    Ok(String::from_utf8(shown.stdout)?.split_whitespace().collect::<Vec<_>>().join(" "))
}

async fn shows(namespace: &Namespace, flags: &[&str], expected: &str) -> Result<()> {
    let shown = status(namespace, flags).await?;
    ensure!(shown.contains(expected), "{expected:?} is not in: {shown}");
    Ok(())
}

/// Creates the Deployment of an operator with these arguments. This control plane makes no pods for it.
async fn install_operator(namespace: &Namespace, arguments: &[&str]) -> Result<()> {
    let labels = json!({ "app.kubernetes.io/name": "silhouette-operator" });
    let pod = json!({ "containers": [{ "name": "operator", "image": "operator", "args": arguments }] });
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "renamed", "labels": labels },
        "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } },
    });
    namespace.apply(&deployment.to_string()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_is_called_stale_unless_an_operator_renews_its_lease() -> Result<()> {
    let namespace = with_cluster().await?;
    let watched = format!("--namespace={}", namespace.name());
    install_operator(&namespace, &[&format!("{watched}-other")]).await?;
    shows(&namespace, &[], "may be stale: found no operator").await?;
    install_operator(&namespace, &["--lease-name=silhouette-operator", &watched]).await?;
    shows(&namespace, &[], "has not taken its Lease").await?;

    let operator = Operator::start(&namespace, &[]).await?;
    let shown = status(&namespace, &[]).await?;
    ensure!(!shown.contains("stale") && !shown.contains("Lease"), "{shown}");
    operator.kill()?;
    shows(&namespace, &[], "/silhouette-operator last renewed its Lease at").await?;
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_sees_its_lists_although_it_may_not_see_the_operator() -> Result<()> {
    let namespace = with_cluster().await?;
    let rights = "
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: tenant}
rules: [{apiGroups: [silhouette.dev, apps], resources: [silhouetteclusters, deployments], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: tenant}
subjects: [{kind: User, name: tenant}]
";
    namespace.apply(rights).await?;
    // The API server drops fields that the definition lacks, so this also checks their names.
    let published = json!({
        "name": "hosts", "cronJob": "demo-list-hosts", "state": "Fresh", "round": "hosts/7", "entries": 12_000_000,
        "signer": "3bbf", "expiryTime": "2030-01-09T00:00:00Z", "lastChangeTime": "2030-01-01T00:00:00Z",
        "warnings": ["a line has no effect"],
    });
    let lists = json!({ "status": { "lists": [published, { "name": "new", "cronJob": "demo-list-new" }] } });
    namespace.api::<SilhouetteCluster>().patch_status("demo", &PatchParams::default(), &Patch::Merge(lists)).await?;
    let expected = "LIST STATE ROUND ENTRIES EXPIRES CHANGED SIGNER \
                    hosts Fresh hosts/7 12000000 2030-01-09T00:00:00Z 2030-01-01T00:00:00Z 3bbf \
                    new - - - - - - \
                    warning: hosts: a line has no effect \
                    note: cannot read the operator's Lease";
    shows(&namespace, &["--as=tenant"], expected).await?;
    namespace.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_belong_to_the_given_field_manager() -> Result<()> {
    const MANAGER: &str = "flux-client-side-apply";
    let namespace = with_cluster().await?;
    plugin(&namespace, "wake", &[]).await?;
    for (action, field) in [("pause", "pause-reconciliation"), ("hibernate", "hibernated")] {
        plugin(&namespace, action, &["--field-manager", MANAGER]).await?;
        let managers = namespace.api::<SilhouetteCluster>().get("demo").await?.metadata.managed_fields;
        let own = managers.iter().flatten().find(|entry| entry.manager.as_deref() == Some(MANAGER));
        ensure!(json!(own).to_string().contains(field), "{managers:?}");
    }
    namespace.passed();
    Ok(())
}
