//! `silhouettectl round`: commands for workers and clients.

mod delete;
mod describe;
mod exchange;
pub(crate) mod get;
pub(crate) mod hashed_list;
mod pairs;
mod publish;
pub(crate) mod start;
pub(crate) mod view;
mod wait;
mod watch;
pub(crate) mod worker_pairs;

use clap::{Args, Subcommand};
use serde::Serialize;
use silhouette_client::{Phase, Round};
use view::{RoundDocument, RoundRow, name};

use crate::{
    failure::{Exit, Failure},
    output::{DryRun, View},
    session::Session,
};

/// The round commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl round start levels-1 --workers 2
  silhouettectl round publish levels-1 --worker w0 --from levels.tsv
  silhouettectl round wait levels-1
  silhouettectl round get levels-1 vertex-17")]
pub(crate) enum RoundCommand {
    /// Start a round
    Start(start::Start),
    /// Publish the keys and values of one worker
    Publish(publish::Publish),
    /// Start a round, publish one worker's pairs, wait for the others, and look keys up
    Exchange(Box<exchange::Exchange>),
    /// Seal a round now, with the publications received so far
    Seal(Seal),
    /// Wait until a round is Ready
    Wait(wait::Wait),
    /// Show each change of a round until it is Ready, Failed or Expired
    Watch(watch::Watch),
    /// Show the details of a round
    Describe(describe::Describe),
    /// List the rounds
    #[command(visible_alias = "ls")]
    List(List),
    /// Delete rounds in any phase and destroy their data
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
    /// Look up values without revealing the keys
    Get(get::Get),
    /// Print all pairs of a plain round
    Pairs(pairs::Pairs),
}

impl RoundCommand {
    /// Runs the command.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        match self {
            Self::Start(command) => command.run(session).await,
            Self::Publish(command) => command.run(session).await,
            Self::Exchange(command) => command.run(session).await,
            Self::Seal(command) => command.run(session).await,
            Self::Wait(command) => command.run(session).await,
            Self::Watch(command) => command.run(session).await,
            Self::Describe(command) => command.run(session).await,
            Self::List(command) => command.run(session).await,
            Self::Delete(command) => command.run(session).await,
            Self::Get(command) => command.run(session).await,
            Self::Pairs(command) => command.run(session).await,
        }
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round list
  silhouettectl round list -o wide
  silhouettectl round list -o name
  silhouettectl round list -o json |
    jq '.[] | select(.phase == \"Ready\").roundId'")]
pub(crate) struct List {}

/// All rounds, oldest first.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Rounds {
    documents: Vec<RoundDocument>,
    #[serde(skip)]
    rows: Vec<RoundRow>,
}

impl Rounds {
    pub(crate) fn new(rounds: &[Round]) -> Self {
        let documents = rounds.iter().map(RoundDocument::from).collect();
        let row = |round| {
            let mut row = RoundRow::from(round);
            row.list = hashed_list::list_of(round, rounds).map(|list| list.id.clone());
            row
        };
        Self { documents, rows: rounds.iter().map(row).collect() }
    }
}

impl View for Rounds {
    fn table(&self, wide: bool) -> String {
        let has_parts = self.rows.iter().any(|row| row.list.is_some());
        let mut table = RoundRow::table(wide, has_parts);
        self.rows.iter().for_each(|row| row.add_to(&mut table, wide, has_parts));
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.rows.iter().map(|row| format!("round/{}", row.id)).collect())
    }
}

impl List {
    /// Lists the rounds.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let rounds = session.client()?.list_rounds().await?;
        session.show(&Rounds::new(&rounds))?;
        Ok(Exit::Done)
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round seal levels-1
  silhouettectl round seal levels-1 && silhouettectl round wait levels-1
  silhouettectl round seal levels-1 --dry-run")]
pub(crate) struct Seal {
    /// Id of the round
    id: String,
    #[command(flatten)]
    dry: DryRun,
}

impl Seal {
    /// Seals the round unless it is already sealed.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        let before = client.get_round(self.id.as_str()).await?;
        if self.dry.dry_run {
            if before.phase == Phase::Failed {
                return Err(Failure::WouldBeRefused(format!("round {} has failed", before.id)));
            }
            let document = RoundDocument::from(&before);
            return session.show_dry_run(name(&before), "sealed", before.phase == Phase::Open, document);
        }
        let round = client.seal_round(before.uid).await?;
        session.show_change(name(&round), "sealed", before.phase == Phase::Open, RoundDocument::from(&round))
    }
}
