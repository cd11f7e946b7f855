//! Runs a program with text on its standard input.

use std::{
    io::Write as _,
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, Result};
use tokio::task::spawn_blocking;

/// Runs a command with this on its standard input, until it ends.
pub async fn output(mut command: Command, input: &str) -> Result<Output> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let input = input.to_owned();
    spawn_blocking(move || {
        let mut child = command.spawn().with_context(|| format!("cannot run {}", command.get_program().display()))?;
        // A program that does not read its input may have exited; its exit status says more than this error.
        child.stdin.take().context("it has a standard input")?.write_all(input.as_bytes()).ok();
        child.wait_with_output().context("cannot wait for it")
    })
    .await?
}
