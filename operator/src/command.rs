//! Defines the command line.

mod plan;
mod run;

use std::{
    env, fmt,
    io::{self, Write as _},
    process::ExitCode,
};

use clap::{Args, Parser, Subcommand};
use silhouette_operator::{api, context::Platform};
use tokio::runtime;

/// Help pages begin with examples, because most users look for a command to adapt.
const HELP: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

/// Run Silhouette clusters as described by SilhouetteCluster resources
#[derive(Debug, Parser)]
#[command(
    name = "silhouette-operator",
    version,
    help_template = HELP,
    before_help = "\
Examples:
  Install the resource definition, then manage the clusters of all namespaces:
    silhouette-operator crd | kubectl apply --server-side -f -
    silhouette-operator run

  Serve a signed list, and check a name against it. First create the key and
  edit the file, as docs/guides/kubernetes-list.md describes:
    kubectl apply --server-side -f deploy/examples/public-list.yaml
    kubectl wait --for=condition=ListsFresh slc/demo --timeout=10m
    silhouettectl series check blocklist phishing.example \\
      --endpoints https://lists.example/ --public-key PUBLIC_KEY

  Preview the steps that a changed resource would cause:
    silhouette-operator plan -f demo.yaml

The operator finds the API server as kubectl does: from KUBECONFIG or
~/.kube/config, or else from its pod.",
    after_help = "\
See docs/reference/operator.md for how the operator decides, what it needs
and what it never does."
)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Run(Box<run::Run>),
    Plan(plan::PlanCommand),
    Crd(Crd),
}

/// Runs the command and returns its exit code.
pub(crate) fn execute(arguments: Arguments) -> ExitCode {
    let result = match arguments.command {
        Command::Crd(_) => Crd::execute(),
        Command::Run(run) => run_async(run.execute()),
        Command::Plan(plan) => run_async(plan.execute()),
    };
    result.unwrap_or_else(CommandError::report)
}

fn run_async(command: impl Future<Output = Result<ExitCode, CommandError>>) -> Result<ExitCode, CommandError> {
    let runtime = runtime::Builder::new_multi_thread().enable_all().build().map_err(CommandError::failed)?;
    let result = runtime.block_on(command);
    // The process must end at once if another operator may hold the lease, so it does not wait for calls that hang.
    runtime.shutdown_background();
    result
}

/// Ignores write errors: a reader such as `head` may close the pipe early.
fn print(text: &str) {
    io::stdout().write_all(text.as_bytes()).ok();
}

/// Print the CustomResourceDefinition of SilhouetteCluster as YAML
///
/// The definition matches this release of the operator. Newer definitions only add fields, so apply the new definition
/// first, then upgrade the operator.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouette-operator crd | kubectl apply --server-side -f -")]
struct Crd {}

impl Crd {
    fn execute() -> Result<ExitCode, CommandError> {
        print(&api::manifest().map_err(CommandError::failed)?);
        Ok(ExitCode::SUCCESS)
    }
}

/// Where the operator runs.
#[derive(Debug, Args)]
struct PlatformFlags {
    /// Do not read Kubernetes nodes, so that no cluster-wide permission is needed. The operator then cannot name lost
    /// machines, or restart a cluster whose pods are all stuck
    #[arg(long, env = "SILHOUETTE_OPERATOR_IGNORE_MACHINES", hide_env_values = true)]
    ignore_machines: bool,
}

impl PlatformFlags {
    fn read(&self) -> Platform {
        // The chart's Deployment sets it.
        let pod_ip = env::var("POD_IP").ok().and_then(|address| address.parse().ok());
        Platform { pod_ip, ignores_machines: self.ignore_machines }
    }
}

/// Exit code if the command failed.
const FAILED: u8 = 1;

/// Exit code for invalid arguments.
const USAGE: u8 = 2;

/// Exit code of `plan` if it could not compute a plan; 0 means no steps, and 1 means steps.
const UNDETERMINED: u8 = 3;

/// Why a command failed, with its exit code.
#[derive(Debug)]
pub(crate) struct CommandError {
    code: u8,
    error: anyhow::Error,
}

impl CommandError {
    pub(crate) fn failed(error: impl Into<anyhow::Error>) -> Self {
        Self { code: FAILED, error: error.into() }
    }

    pub(crate) fn usage(error: impl Into<anyhow::Error>) -> Self {
        Self { code: USAGE, error: error.into() }
    }

    /// The plan could not be computed.
    pub(crate) fn undetermined(error: impl Into<anyhow::Error>) -> Self {
        Self { code: UNDETERMINED, error: error.into() }
    }

    /// Prints the error to stderr and returns the exit code.
    pub(crate) fn report(self) -> ExitCode {
        eprintln!("error: {self}");
        ExitCode::from(self.code)
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.error)
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_help_fits_a_narrow_terminal() {
        silhouette_pages::check_help(&Arguments::command());
    }
}
