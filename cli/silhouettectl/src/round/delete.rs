//! `silhouettectl round delete`: deletes rounds and destroys their data.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Client, Round};

use super::{
    hashed_list,
    view::{RoundDocument, name},
};
use crate::{
    failure::{Exit, Failure},
    output::{Change, DryRun},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round delete levels-1
  silhouettectl round delete levels-1 levels-2 --yes
  silhouettectl round delete levels-1 --dry-run")]
pub(crate) struct Delete {
    /// Ids of the rounds, which cannot be reused for 24 hours. If one of them does not exist, nothing is deleted
    #[arg(value_name = "ID", required = true)]
    ids: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

/// A deleted round, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DeletedDocument {
    round_id: String,
    round_uid: String,
    deleted: bool,
}

impl Delete {
    /// Deletes the rounds that currently have these ids.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        let rounds = self.find_rounds(session, &client).await?;
        if self.dry.dry_run {
            let change = |round| Change::new(name(round), "deleted (dry run)", RoundDocument::from(round));
            self.show(session, &rounds.iter().map(change).collect::<Vec<_>>())?;
            return Ok(Exit::Done);
        }
        confirm(session, &rounds).await?;
        let (mut changes, mut outcome) = (Vec::new(), Ok(Exit::Done));
        for round in rounds {
            if let Err(error) = client.delete_round(round.uid).await {
                outcome = Err(error.into());
                break;
            }
            let object = name(&round);
            let document = DeletedDocument { round_id: round.id, round_uid: round.uid.to_string(), deleted: true };
            changes.push(Change::new(object, "deleted", document));
        }
        // After a failure too, so that the user knows which rounds are left.
        self.show(session, &changes)?;
        outcome
    }

    /// Reads each round once, and warns if deleting it takes other rounds with it.
    async fn find_rounds(&self, session: &Session, client: &Client) -> Result<Vec<Round>, Failure> {
        let mut rounds: Vec<Round> = Vec::new();
        for id in &self.ids {
            if rounds.iter().any(|round| round.id == *id) {
                continue;
            }
            let round = client.get_round(id.as_str()).await?;
            if let Some((list, parts)) = hashed_list::parts_with(client, &round).await? {
                let parts = parts.join(", ");
                session
                    .terminal
                    .warn(&[format!("{id} is a part of the list {list}, so all its parts go with it: {parts}")]);
            }
            rounds.push(round);
        }
        Ok(rounds)
    }

    /// The document is that of the round if there is one id, and otherwise an array of them.
    fn show<D: Serialize>(&self, session: &Session, changes: &[Change<D>]) -> Result<(), Failure> {
        match changes {
            [] => Ok(()),
            [change] if self.ids.len() == 1 => session.show_unless_quiet(change),
            _ => session.show_unless_quiet(&changes),
        }
    }
}

async fn confirm(session: &Session, rounds: &[Round]) -> Result<(), Failure> {
    if let [round] = rounds {
        let consequence = format!("it is {}, and its data will be destroyed permanently", round.phase);
        return session.confirm(&format!("deleting round {}", round.id), &consequence).await;
    }
    let listed: Vec<_> = rounds.iter().map(|round| format!("{} ({})", round.id, round.phase)).collect();
    let consequence = format!("the data of {} will be destroyed permanently", listed.join(", "));
    session.confirm(&format!("deleting {} rounds", rounds.len()), &consequence).await
}
