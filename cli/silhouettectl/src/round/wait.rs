//! `silhouettectl round wait`: waits until a round is Ready, and says which workers it is waiting for.

use clap::Args;
use silhouette_client::{Phase, Round, Workers};

use super::view::{RoundDocument, name};
use crate::{
    failure::{Exit, Failure},
    output::Change,
    session::Session,
    terminal::Bar,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round wait levels-1
  silhouettectl round wait levels-1 --timeout 10m")]
pub(crate) struct Wait {
    /// Id of the round
    id: String,
}

impl Wait {
    /// Waits until the round is Ready, at most for `--timeout`.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        let round = client.get_round(self.id.as_str()).await?;
        let has_names = matches!(round.spec.workers, Workers::Named(_));
        show_ready(session, &until_ready(session, client.wait(round.uid).without_download(), has_names).await?)
    }
}

/// Runs a wait with a spinner, at most for `--timeout`. The spinner may name the missing workers.
pub(super) async fn until_ready(
    session: &Session,
    wait: silhouette_client::Wait<'static>,
    shows_names: bool,
) -> Result<Round, Failure> {
    let terminal = session.terminal;
    let bar = Bar::of_waiting(terminal);
    let observe = |round: &Round| bar.set_message(state(round));
    let wait = wait.on_long_wait(move |sentence| terminal.report_beside_bar(sentence));
    let mut wait = if shows_names { wait.on_change(observe) } else { wait.on_progress(observe) };
    if let Some(time_limit) = session.globals.connection.timeout() {
        wait = wait.timeout(time_limit);
    }
    let ready = wait.await;
    drop(bar);
    let round = ready?;
    terminal.warn(round.describe_early_sealing().as_slice());
    Ok(round)
}

pub(super) fn show_ready(session: &Session, round: &Round) -> Result<Exit, Failure> {
    session.show_unless_quiet(&Change::new(name(round), "ready", RoundDocument::from(round)))?;
    Ok(Exit::Done)
}

/// The text beside the spinner.
fn state(round: &Round) -> String {
    let id = &round.id;
    match (round.phase, round.describe_missing_workers(&[])) {
        (Phase::Open, Some(missing)) => format!("{id} is Open, and is waiting for {missing}"),
        (Phase::Sealed, _) => format!("{id} is Sealed: the members are encoding it"),
        (phase, _) => format!("{id} is {phase}"),
    }
}
