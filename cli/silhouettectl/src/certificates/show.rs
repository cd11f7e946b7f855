//! `silhouettectl certificates show`, and the list of certificates that `create` prints too.

use clap::Args;
use serde::Serialize;

use super::{
    access::AccessFile,
    folder::{Directory, Entry},
    holders::Holders,
};
use crate::{
    failure::{Exit, Failure},
    output::{Table, View, or_none},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl certificates show
  silhouettectl certificates show -o wide
  silhouettectl certificates show --dir /root/certs -o json")]
pub(crate) struct Show {
    #[command(flatten)]
    directory: Directory,
}

impl Show {
    pub(super) fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.directory.folder();
        // Says how to create the directory if there is none.
        folder.read("ca.crt")?;
        let access = AccessFile::read(&folder);
        if let Err(error) = &access {
            session.terminal.warn(&[format!("revoked certificates may not be marked: {error}")]);
        }
        let holders = Holders::read(&folder, access.iter().flat_map(AccessFile::revocations))?;
        session.terminal.warn(holders.record.damage.as_slice());
        session.show(&Listing::new(&holders, None))?;
        Ok(Exit::Done)
    }
}

/// The certificates of a folder, and what a command did with them.
#[derive(Debug, Serialize)]
pub(super) struct Listing {
    /// Whether the command could change something.
    #[serde(skip)]
    changes: bool,
    certificates: Vec<Row>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    role: String,
    hosts: Vec<String>,
    expires: String,
    fingerprint: String,
    revoked: bool,
    /// What was done, or null.
    change: Option<&'static str>,
}

impl Listing {
    /// `changes` says what was done, by name.
    pub(super) fn new(holders: &Holders<'_>, changes: Option<&[(String, &'static str)]>) -> Self {
        let row = |entry: &Entry| {
            let Entry { name, certificate, .. } = entry;
            let identity = certificate.identity().filter(|_| certificate.allows_clients());
            Row {
                name: name.clone(),
                role: identity.map_or_default(|identity| identity.role.to_string()),
                hosts: certificate.hosts.clone(),
                expires: humantime::format_rfc3339_seconds(certificate.not_after).to_string(),
                fingerprint: certificate.fingerprint.to_string(),
                revoked: holders.is_revoked(entry),
                change: changes.into_iter().flatten().find(|(changed, _)| changed == name).map(|(_, change)| *change),
            }
        };
        Self { changes: changes.is_some(), certificates: holders.entries.iter().map(row).collect() }
    }
}

impl View for Listing {
    fn table(&self, wide: bool) -> String {
        let header = ["NAME", "ROLE", "EXPIRES"].into_iter().chain(self.changes.then_some("CHANGE"));
        let mut table = Table::new(header, wide.then_some("FINGERPRINT"), "HOSTS");
        for row in &self.certificates {
            let expires = if row.revoked { "<revoked>".to_owned() } else { row.expires.clone() };
            let change = self.changes.then(|| or_none(row.change));
            let cells = [row.name.clone(), or_none(Some(&row.role)), expires].into_iter().chain(change);
            table.row(cells, wide.then(|| row.fingerprint.clone()), or_none(Some(row.hosts.join(","))));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.certificates.iter().map(|row| format!("certificate/{}", row.name)).collect())
    }
}
