//! The opening commands of docs/operating/kubernetes.md: from `kubectl apply` to a verified verdict, without Helm.

use std::{fs, process::Command};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::command::output;
use silhouette_tests::{
    documentation::page::root,
    kind::{Sandbox, kubectl},
};

/// The commands that `make test-kind` has replaced by its own.
const PREPARED: [&str; 2] = ["kind create cluster", "docker build"];

/// The lines of the shell blocks in the page's first section.
fn opening_commands(page: &str) -> Vec<&str> {
    let section = page.split("\n## ").nth(1).unwrap_or_default();
    let blocks = section.split("```sh\n").skip(1).filter_map(|rest| rest.split_once("```"));
    blocks.flat_map(|(block, _)| block.lines()).collect()
}

/// Other tests wait while this one runs. It is first in the alphabet, so that they install the chart only once, afterwards.
#[tokio::test]
async fn kubectl_alone_installs_the_operator_and_a_cluster_that_answers_a_lookup() -> Result<()> {
    let sandbox = Sandbox::without_any_operator().await?;
    // The commands name no namespace, so they get a kubeconfig whose default is the sandbox.
    let kubeconfig = sandbox.write("kubeconfig", &kubectl(&["config", "view", "--raw"]).await?)?;
    let flag = format!("--kubeconfig={}", kubeconfig.display());
    kubectl(&["config", "set-context", "--current", "--namespace", sandbox.name(), &flag]).await?;

    let page = fs::read_to_string(root().join("docs/operating/kubernetes.md"))?;
    let mut commands = opening_commands(&page);
    commands.retain(|line| !PREPARED.iter().any(|prepared| line.starts_with(prepared)));
    ensure!(!commands.iter().any(|line| line.contains("helm")), "the page needs Helm: {commands:?}");
    // One shell runs them all, since they share a variable. It stops at the first failure, which its trace then names.
    let mut shell = Command::new("sh");
    shell.arg("-exc").arg(commands.join("\n")).current_dir(root()).env("KUBECONFIG", &kubeconfig);
    let result = output(shell, "").await.context("cannot run the page's commands")?;
    let (printed, trace) = (String::from_utf8(result.stdout)?, String::from_utf8_lossy(&result.stderr));
    ensure!(result.status.success(), "the commands ended with {}:\n{printed}\n{trace}", result.status);
    for expected in ["listed www.phishing.example matches phishing.example", "unlisted news.example", "exit code 8"] {
        let is_printed = printed.lines().any(|line| line.split_whitespace().eq(expected.split(' ')));
        ensure!(is_printed, "the commands did not print {expected:?}:\n{printed}\n{trace}");
    }
    sandbox.passed().await
}
