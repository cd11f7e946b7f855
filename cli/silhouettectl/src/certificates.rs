//! `silhouettectl certificates`: creates, renews, revokes and replaces the certificates of a cluster on your own
//! machines.

mod access;
mod create;
mod folder;
mod holders;
mod migration;
mod record;
mod revocation;
mod revoke;
mod rotate;
mod rotation;
mod show;
mod yaml;

use clap::Subcommand;

pub(crate) use self::{
    access::AccessFile,
    folder::{Directory, validity},
    record::{Event, IssuedToken, Record},
    revocation::{Delivery, FINGERPRINT_DIGITS, Plan, Target, nearest},
};
use crate::{
    failure::{Exit, Failure},
    session::Session,
};

/// The certificate commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl certificates create a.example b.example c.example
  silhouettectl certificates show
  silhouettectl certificates revoke worker-w0 --endpoints a.example:7601
  silhouettectl certificates rotate \\
    --endpoints a.example:7601,b.example:7601,c.example:7601")]
pub(crate) enum CertificatesCommand {
    /// Create certificates for nodes and callers, and renew those that expire soon
    Create(create::Create),
    /// List the certificates
    Show(show::Show),
    /// Revoke every certificate of a node or a caller
    Revoke(revoke::Revoke),
    /// Replace the certificate authority (CA), in three steps
    Rotate(rotate::Rotate),
}

impl CertificatesCommand {
    /// Runs the command.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        match self {
            Self::Create(command) => command.run(session),
            Self::Show(command) => command.run(session),
            Self::Revoke(command) => command.run(session).await,
            Self::Rotate(command) => command.run(session).await,
        }
    }
}
