//! Runs kubectl, Helm, Docker and kind.

use std::process::{Command, Output};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::command::output;

/// What `kubectl` prints; an error if it fails.
pub async fn kubectl(arguments: &[&str]) -> Result<String> {
    stdout_of("kubectl", arguments).await
}

/// What `helm` prints; an error if it fails.
pub async fn helm(arguments: &[&str]) -> Result<String> {
    stdout_of("helm", arguments).await
}

/// What `docker` prints; an error if it fails.
pub async fn docker(arguments: &[&str]) -> Result<String> {
    stdout_of("docker", arguments).await
}

/// What `kind` prints; an error if it fails.
pub async fn kind(arguments: &[&str]) -> Result<String> {
    stdout_of("kind", arguments).await
}

/// Runs `kubectl` with this standard input, and returns its outcome.
pub async fn kubectl_with(arguments: &[&str], input: &str) -> Result<Output> {
    run("kubectl", arguments, input).await
}

async fn stdout_of(program: &str, arguments: &[&str]) -> Result<String> {
    let output = run(program, arguments, "").await?;
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{program} {}: {}: {stderr}{stdout}", arguments.join(" "), output.status);
    Ok(stdout.into_owned())
}

async fn run(program: &str, arguments: &[&str], input: &str) -> Result<Output> {
    let mut command = Command::new(program);
    command.args(arguments);
    output(command, input).await.with_context(|| format!("{program}: are the tests run by make test-kind?"))
}
