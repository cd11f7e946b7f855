//! `silhouettectl run`: commands for computations of many rounds.

mod view;
mod watch;

use clap::{Args, Subcommand};
use view::{RunDocument, Runs, name};

use crate::{
    failure::{Exit, Failure},
    output::DryRun,
    session::Session,
};

/// The run commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl run list
  silhouettectl run watch training/1
  silhouettectl run delete training/1")]
pub(crate) enum RunCommand {
    /// List the runs, and the workers that they are waiting for
    #[command(visible_alias = "ls")]
    List(List),
    /// Show each step of a run until it has ended or failed
    Watch(watch::Watch),
    /// Show a run and each of its workers
    Describe(Describe),
    /// Delete a run and its rounds, which stops its workers
    #[command(visible_alias = "rm")]
    Delete(Delete),
}

impl RunCommand {
    /// Runs the command.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        match self {
            Self::List(List {}) => {
                session.show(&Runs(client.list_runs().await?.into_iter().map(RunDocument::from).collect()))?;
            }
            Self::Watch(watch) => watch.run(session, &client).await?,
            Self::Describe(Describe { name }) => session.show(&RunDocument::from(client.get_run(&name).await?))?,
            Self::Delete(delete) => return delete.run(session, &client).await,
        }
        Ok(Exit::Done)
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl run list
  silhouettectl run list -o json | jq '.[] | select(.state == \"Stalled\").name'",
    after_help = "\
STEP is the newest sealed step, and WORKERS counts those that have joined and
are neither absent nor gone. Nodes do not notice that a worker was killed, so
look at SINCE, the time of the last change. The states are:
  Joining    too few workers have joined
  Running    workers compute or publish
  Stalled    a step needs a worker that has failed or finished, or has been
             waiting for ten minutes; or no worker has published for that
             long, and for ten times as long as the last step took
  Stopped    all workers have left, and can resume
  Finishing  some workers have finished
  Failed     the run cannot continue; `run describe` says why"
)]
pub(crate) struct List {}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl run describe training/1
  silhouettectl run describe training/1 -o json | jq .waitingFor")]
pub(crate) struct Describe {
    /// Name of the run
    name: String,
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl run delete training/1
  silhouettectl run delete training/1 --yes")]
pub(crate) struct Delete {
    /// Name of the run, which cannot be reused for 24 hours
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

impl Delete {
    async fn run(self, session: &Session, client: &silhouette_client::Client) -> Result<Exit, Failure> {
        let run = client.get_run(&self.name).await?;
        if self.dry.dry_run {
            return session.show_dry_run(name(&run.name), "deleted", true, RunDocument::from(run));
        }
        let consequence = format!("it is {} at step {}, and its workers can never resume it", run.state, run.step);
        session.confirm(&format!("deleting run {}", run.name), &consequence).await?;
        client.delete_run(run.uid).await?;
        session.show_change(name(&run.name), "deleted", true, RunDocument::from(run))
    }
}
