//! `silhouettectl token list`: shows the record of tokens.

use std::time::SystemTime;

use clap::Args;
use serde::Serialize;
use silhouette_tls::Revocation;

use crate::{
    certificates::{AccessFile, Directory, Event, IssuedToken, Record},
    failure::{Exit, Failure},
    output::{Table, View, or_none},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl token list
  silhouettectl token list -o json",
    after_help = "\
The list has the tokens that issued.jsonl in this directory records, oldest
first. The tokens themselves are not kept."
)]
pub(crate) struct List {
    #[command(flatten)]
    directory: Directory,
}

#[derive(Debug, Serialize)]
struct Listing {
    tokens: Vec<Row>,
}

#[derive(Debug, Serialize)]
struct Row {
    #[serde(flatten)]
    token: IssuedToken,
    status: &'static str,
}

impl View for Listing {
    fn table(&self, wide: bool) -> String {
        let mut table = Table::new(["ID", "ROLE", "WORKER", "STATUS", "EXPIRES"], wide.then_some("STORAGE"), "ROUNDS");
        for Row { token: IssuedToken { id, grant, expires }, status } in &self.tokens {
            let rights = &grant.rights;
            let cells = [
                id.clone(),
                rights.role.to_string(),
                or_none(rights.worker.as_deref()),
                (*status).to_owned(),
                humantime::format_rfc3339_seconds(*expires).to_string(),
            ];
            let rounds = rights.rounds.as_ref().map_or_else(|| "*".to_owned(), |rounds| rounds.join(","));
            table.row(cells, wide.then(|| or_none(grant.memory)), rounds);
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.tokens.iter().map(|row| format!("token/{}", row.token.id)).collect())
    }
}

impl List {
    pub(super) fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.directory.folder();
        let (access, record) = (AccessFile::read(&folder)?, Record::read(&folder)?);
        session.terminal.warn(record.damage.as_slice());
        let revoked: Vec<_> = access.revocations().chain(record.revocations()).collect();
        let present_key = record.events.iter().rposition(|event| matches!(event, Event::NewTokenKey));
        let mut tokens = Vec::new();
        for (position, event) in record.events.into_iter().enumerate() {
            let Event::Token(token) = event else { continue };
            let status = if token.expires < SystemTime::now() {
                "expired"
            } else if Some(position) < present_key || revoked.contains(&Revocation::Id(token.id.clone())) {
                "revoked"
            } else {
                "valid"
            };
            tokens.push(Row { token, status });
        }
        session.show(&Listing { tokens })?;
        Ok(Exit::Done)
    }
}
