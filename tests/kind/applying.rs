//! "Try it on kind" of docs/operating/kubernetes.md, with kubectl and with Helm. The README shows the same commands.
//!
//! Other tests wait while one of these runs. They are first in the alphabet, so that those install the chart only once.

use anyhow::{Result, ensure};
use regex::Regex;
use silhouette_tests::{
    documentation::page::Page,
    kind::{Terminal, ensure_printed},
};

const PREPARE: &str = "Try it on kind";
const WITH_KUBECTL: &str = "Start three nodes with kubectl";
const WITH_HELM: &str = "Start three nodes with Helm";
const ROUND: &str = "Run a round";

#[test]
fn the_readme_shows_only_commands_that_these_tests_run() -> Result<()> {
    let without_comment = |line: &String| line.split(" #").next().unwrap_or_default().trim().to_owned();
    let mut tested = Vec::new();
    for heading in [PREPARE, WITH_KUBECTL, WITH_HELM, ROUND] {
        tested.extend(Terminal::commands_under(heading)?.iter().map(without_comment));
    }
    let blocks = Page::named("README.md")?.blocks()?;
    let lines = blocks.iter().flat_map(|block| &block.lines).map(without_comment);
    let uses_kubernetes = |line: &String| line.split(' ').any(|word| ["kind", "kubectl", "helm"].contains(&word));
    let shown: Vec<_> = lines.filter(uses_kubernetes).collect();
    ensure!(shown.iter().any(|line| line.starts_with("helm install")), "the README does not show Helm: {shown:?}");
    for line in shown {
        ensure!(tested.contains(&line), "the README has a command that \"{PREPARE}\" lacks: {line}");
    }
    Ok(())
}

#[tokio::test]
async fn kubectl_alone_starts_three_nodes_on_one_machine_that_answer_lookups() -> Result<()> {
    let terminal = Terminal::with_one_machine().await?;
    let commands = Terminal::commands_under(WITH_KUBECTL)?;
    ensure!(!commands.iter().any(|line| line.contains("helm")), "the page needs Helm: {commands:?}");
    let printed = terminal.follow(&[PREPARE, WITH_KUBECTL, ROUND]).await?;
    ensure_printed(&printed, &["alice 3"])?;
    terminal.sandbox().until_reported("Degraded", "CoLocated", "demo-0 and demo-1 and demo-2").await?;
    terminal.passed().await
}

/// The commands `helm upgrade RELEASE CHART` of all pages, both in blocks and within sentences.
fn upgrades() -> Result<Vec<String>> {
    let command = Regex::new(r"helm upgrade \S+ charts/(?:\\\n|[^`\n])*")?;
    let pages = Page::all()?;
    let found = pages.iter().flat_map(|page| command.find_iter(&page.text)).map(|found| found.as_str().to_owned());
    // This Kubernetes lacks the kinds of the Prometheus Operator.
    let upgrades: Vec<_> = found.filter(|command| !command.contains("serviceMonitor")).collect();
    ensure!(!upgrades.is_empty(), "no page upgrades a release");
    Ok(upgrades)
}

async fn install_upgrade_and_uninstall(terminal: Terminal) -> Result<()> {
    let printed = terminal.follow(&[PREPARE, WITH_HELM, ROUND]).await?;
    ensure_printed(&printed, &["Phase: Succeeded", "alice 3"])?;

    terminal.run(&upgrades()?.join("\n")).await?;
    let cluster = terminal.sandbox().get("slc/demo").await?;
    ensure!(cluster["spec"]["storage"]["size"] == "1Gi", "an upgrade has lost the release's values: {cluster}");

    let uninstall = Terminal::commands_under("Uninstall")?;
    let with_helm = uninstall.iter().filter_map(|line| line.find("helm uninstall").map(|start| &line[start..]));
    terminal.run(&with_helm.collect::<Vec<_>>().join("\n")).await?;
    let left =
        terminal.run("helm list --all-namespaces --short --filter '^silhouette-operator$'; helm list --short").await?;
    ensure!(left.is_empty(), "these releases are left: {left}");
    terminal.passed().await
}

#[tokio::test]
async fn the_manuals_commands_install_upgrade_and_uninstall_with_helm() -> Result<()> {
    install_upgrade_and_uninstall(Terminal::with_one_machine().await?).await
}

#[tokio::test]
#[ignore = "needs Helm 3: make soak-kubernetes"]
async fn the_manuals_commands_install_upgrade_and_uninstall_with_helm_3() -> Result<()> {
    install_upgrade_and_uninstall(Terminal::with_one_machine().await?.with_helm_3().await?).await
}
