//! `silhouettectl certificates rotate`: takes the next step of replacing the authority, once the nodes are ready for it.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use silhouette_proto::v1::TlsStatus;

use super::{
    access::AccessFile,
    folder::{ADMINISTRATOR, Directory, VALID, validity},
    holders::Holders,
    rotation::{Rotation, Step},
};
use crate::{
    failure::{Exit, Failure},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl certificates rotate \\
    --endpoints a.example:7601,b.example:7601,c.example:7601",
    after_help = "\
Run it three times, and after each step copy the directories to the nodes and
callers, and ca.crt to all clients:
  1. trust: everyone trusts the old and a new CA
  2. issue: every certificate is issued again by the new CA
  3. finish: the old CA is no longer trusted
The command asks every node whether it has received the previous step, and
refuses to go on until all have. Nodes read new files within seconds; nothing is
restarted. If a step is interrupted, repeat the command. Revoked holders get no
new certificate, and other CAs in ca.crt stay."
)]
pub(crate) struct Rotate {
    /// How long new certificates are valid
    #[arg(long, value_name = "DURATION", value_parser = validity, default_value = VALID)]
    valid_for: Duration,
    #[command(flatten)]
    directory: Directory,
}

/// A step of a rotation, as a document.
#[derive(Debug, Serialize)]
struct StepDocument {
    step: Step,
}

impl Rotate {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.directory.folder();
        let rotation = Rotation::next(&folder)?;
        let holders = Holders::read(&folder, AccessFile::read(&folder)?.revocations())?;
        if !rotation.resumes {
            require_previous_step(session, &holders, &rotation).await?;
        }
        let _lock = folder.lock();
        if Rotation::next(&folder)? != rotation {
            return Err(Failure::Rotation("another command has taken this step meanwhile".to_owned()));
        }
        rotation.run(&folder, self.valid_for)?;
        let (name, next) = match rotation.step {
            Step::Trust => (
                "trust",
                "copy the directories to the nodes and callers, and ca.crt to all clients; then repeat the command"
                    .to_owned(),
            ),
            Step::Issue => {
                ("issue", "copy the directories to the nodes and callers; then repeat the command".to_owned())
            }
            // The date shows a folder without rotation.json that only looked like one in the middle of a rotation.
            Step::Finish => (
                "finish",
                format!(
                    "removed the CA {}; the one of ca.key is valid since {}\n\
                     copy the directories to the nodes and ca.crt to the clients; then the rotation is complete: do not \
                     repeat the command",
                    rotation.old,
                    humantime::format_rfc3339_seconds(folder.authority()?.certificate().not_before)
                ),
            ),
        };
        let document = StepDocument { step: rotation.step };
        let exit = session.show_change("authority", &format!("rotated: {name}"), true, document)?;
        next.lines().for_each(|line| session.terminal.report_step(line));
        Ok(exit)
    }
}

async fn require_previous_step(session: &Session, holders: &Holders<'_>, rotation: &Rotation) -> Result<(), Failure> {
    match rotation.step {
        Step::Trust => Ok(()),
        Step::Issue => {
            let trusts_it = |tls: &TlsStatus| rotation.new.as_ref().is_some_and(|new| tls.authorities.contains(new));
            require_of_every_node(session, holders, "does not trust the new CA yet", trusts_it).await
        }
        Step::Finish => {
            let is_present = |tls: &TlsStatus| {
                holders.entries.iter().any(|entry| entry.certificate.fingerprint.as_str() == tls.certificate)
            };
            require_of_every_node(session, holders, "still uses a certificate of the old CA", is_present).await
        }
    }
}

/// Asks every node that is not revoked, and fails if one has not reached the previous step.
async fn require_of_every_node(
    session: &Session,
    holders: &Holders<'_>,
    problem: &str,
    holds: impl Fn(&TlsStatus) -> bool,
) -> Result<(), Failure> {
    let client = match holders.entry(ADMINISTRATOR) {
        Some(own) if !holders.is_revoked(own) => session.client_of(&holders.folder.path().join(ADMINISTRATOR))?,
        _ if session.has_credentials() => session.client()?,
        _ => {
            return Err(Failure::Usage(
                "the certificate of the administrator is revoked or missing; issue one with silhouettectl certificates \
                 create --client administrator"
                    .to_owned(),
            ));
        }
    };
    let cluster = client.cluster();
    // All members, also those that are not among the endpoints.
    let members = cluster.members().await?;
    for (address, status) in cluster.statuses().await {
        match status.map(|status| status.message.tls) {
            Ok(Some(tls)) if holds(&tls) || holders.is_revoked_for_good(&tls.certificate) => {}
            Ok(_) => {
                return Err(Failure::Rotation(format!(
                    "node {address} {problem}; run silhouettectl certificates create, copy its directory to it, and \
                     give it ten seconds to read it"
                )));
            }
            Err(_) if holders.node_at(&members, address.as_str()).is_some_and(|node| holders.is_revoked(node)) => {}
            Err(error) => {
                return Err(Failure::Rotation(format!(
                    "node {address} does not answer: {error}; if it is gone for good, remove it with silhouettectl \
                     cluster remove"
                )));
            }
        }
    }
    Ok(())
}
