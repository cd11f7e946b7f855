//! The operator that serves all namespaces.

use std::net::SocketAddr;

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{probe, waiting::within};
use tokio::sync::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::programs::{helm, kubectl};
use crate::{documentation::page::root, kubernetes::TIME_LIMIT};

pub const SYSTEM: &str = "silhouette-system";
/// The name of its release, and of its Deployment.
pub const OPERATOR: &str = "silhouette-operator";
pub(super) const PODS: &str = "app.kubernetes.io/name=silhouette-operator";

/// Installs the operator's chart, or changes its release, and waits until the operator is ready.
pub async fn install_operator(flags: &[&str]) -> Result<()> {
    let chart = root().join("charts/silhouette-operator");
    let chart = chart.to_str().context("the checkout's path is not UTF-8")?;
    let release = ["upgrade", "--install", OPERATOR, chart, "--namespace", SYSTEM, "--create-namespace"];
    let wait = ["--wait", "--timeout", "5m"];
    helm(&[&release[..], &wait, flags].concat()).await.context("the operator's chart cannot be installed")?;
    Ok(())
}

/// Tests share the operator, except for one that installs its own.
static ACCESS: RwLock<()> = RwLock::const_new(());
static IS_CHART_INSTALLED: Mutex<bool> = Mutex::const_new(false);

/// A test's right to use the operator, until it is dropped.
pub(super) enum Access {
    Shared { _guard: RwLockReadGuard<'static, ()> },
    Exclusive { _guard: RwLockWriteGuard<'static, ()> },
}

/// Shares the operator from the chart, which is installed first if necessary.
pub(super) async fn share() -> Result<Access> {
    let access = Access::Shared { _guard: ACCESS.read().await };
    let mut is_installed = IS_CHART_INSTALLED.lock().await;
    if !*is_installed {
        // Helm refuses to take over objects that the manifest has created.
        if helm(&["status", OPERATOR, "--namespace", SYSTEM]).await.is_err() {
            delete_manifest().await?;
        }
        install_operator(&[]).await?;
        *is_installed = true;
    }
    Ok(access)
}

/// Waits until no other test uses the operator, and removes it with its definition and its namespace.
pub(super) async fn remove() -> Result<Access> {
    let access = Access::Exclusive { _guard: ACCESS.write().await };
    *IS_CHART_INSTALLED.lock().await = false;
    helm(&["uninstall", OPERATOR, "--namespace", SYSTEM, "--ignore-not-found"]).await?;
    delete_manifest().await?;
    Ok(access)
}

async fn delete_manifest() -> Result<()> {
    let manifest = format!("--filename={}", root().join("deploy/operator.yaml").display());
    kubectl(&["delete", &manifest, "--ignore-not-found", "--timeout=5m"]).await.map(drop)
}

/// Runs `action` while the operator is stopped, and then starts the operator again.
pub async fn without_operator<T>(action: impl AsyncFnOnce() -> Result<T>) -> Result<T> {
    let deployment = format!("deployment/{OPERATOR}");
    let scale = async |replicas: &str| kubectl(&["--namespace", SYSTEM, "scale", &deployment, replicas]).await;
    scale("--replicas=0").await?;
    let stopped = kubectl(&["--namespace", SYSTEM, "wait", "--for=delete", "pods", "-l", PODS, "--timeout=2m"]).await;
    let outcome = match stopped {
        Ok(_) => action().await,
        Err(error) => Err(error),
    };
    scale("--replicas=2").await?;
    kubectl(&["--namespace", SYSTEM, "rollout", "status", &deployment, "--timeout=5m"]).await?;
    outcome
}

/// The machine that the active operator runs on.
pub async fn machine_of_operator() -> Result<String> {
    let holder =
        kubectl(&["--namespace", SYSTEM, "get", "lease", OPERATOR, "-o", "jsonpath={.spec.holderIdentity}"]).await?;
    let (pod, _) = holder.rsplit_once('_').with_context(|| format!("{holder:?} holds the Lease"))?;
    kubectl(&["--namespace", SYSTEM, "get", "pod", pod, "-o", "jsonpath={.spec.nodeName}"]).await
}

/// For each running operator, the sum of a metric over all series with these labels, such as `outcome="done"`.
pub async fn operator_metric(name: &str, labels: &[&str]) -> Result<Vec<f64>> {
    let addresses = ["get", "pods", "-l", PODS, "-o", "jsonpath={.items[*].status.podIP}"];
    let addresses = kubectl(&[&["--namespace", SYSTEM], &addresses[..]].concat()).await?;
    let mut sums = Vec::new();
    for address in addresses.split_whitespace() {
        let page = probe::get(SocketAddr::new(address.parse()?, 7605), "/metrics").await?;
        sums.push(page.metric(name, labels)?);
    }
    Ok(sums)
}

/// Waits for several more passes of the operator, to show that it does not act.
pub async fn until_observed_again() -> Result<()> {
    const PASSES: f64 = 5.0;
    let passes = async || {
        Ok::<f64, anyhow::Error>(operator_metric("silhouette_operator_reconciles_total", &[]).await?.iter().sum())
    };
    let before = passes().await?;
    within(TIME_LIMIT, "the operator has finished several more passes", async || {
        let more = passes().await? - before;
        ensure!(more >= PASSES, "it has finished {more}");
        Ok(())
    })
    .await
}
