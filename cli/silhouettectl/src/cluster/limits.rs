//! `silhouettectl cluster limits`: shows or changes the limits of rounds.

use clap::Args;
use serde::Serialize;

use super::members::name;
use crate::{
    failure::{Exit, Failure},
    output::{DryRun, Table, View},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster limits
  silhouettectl cluster limits max_workers=65536 --dry-run
  silhouettectl cluster limits max_pairs=16777216 \\
    max_bytes_per_round=2000000000")]
pub(crate) struct Limits {
    /// New limits for the rounds that start afterwards. A raised limit applies only to rounds that ask for it
    /// [default: show all limits]
    #[arg(value_name = "NAME=NUMBER", value_parser = change)]
    changes: Vec<(String, u64)>,
    #[command(flatten)]
    dry: DryRun,
}

/// Reads `max_pairs=1000`, also as `rounds.max_pairs` or `max-pairs`.
fn change(text: &str) -> Result<(String, u64), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected a name and a number, such as max_workers=4096")?;
    let value = value.parse().map_err(|_| "expected a whole number without a unit after the =")?;
    Ok((name.trim_start_matches("rounds.").replace('-', "_"), value))
}

/// The limits of a cluster.
#[derive(Debug, Serialize)]
struct Listing {
    limits: silhouette_client::Limits,
}

impl View for Listing {
    fn table(&self, _wide: bool) -> String {
        let mut table = Table::new(["LIMIT"], [], "VALUE");
        for (name, value) in &self.limits {
            table.row([name.clone()], [], value.to_string());
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }
}

impl Limits {
    /// Changes the limits that are named, or shows all.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let changes: silhouette_client::Limits = self.changes.iter().cloned().collect();
        if changes.len() < self.changes.len() {
            return Err(Failure::Usage("a limit is named twice".to_owned()));
        }
        let cluster = session.client()?.cluster();
        let before = cluster.check_limits(&silhouette_client::Limits::new()).await?;
        if changes.is_empty() {
            session.show(&Listing { limits: before })?;
            return Ok(Exit::Done);
        }
        let object = name(&cluster.members().await?);
        if self.dry.dry_run {
            let limits = cluster.check_limits(&changes).await?;
            return session.show_dry_run(object, "has new limits", limits != before, Listing { limits });
        }
        let limits = cluster.set_limits(&changes).await?;
        session.show_change(object, "has new limits", limits != before, Listing { limits })
    }
}
