//! `silhouettectl token`: signs tokens for callers without certificates.

use std::time::Duration;

use clap::{Args, Subcommand};
use silhouette_tls::{Authority, Rights, Role};

use crate::{
    certificates::{Directory, Folder},
    failure::{Exit, Failure},
    session::Session,
    terminal,
};

/// The token commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl token create --worker w3 --rounds 'levels-*' --for 24h \\
    > w3.token")]
pub(crate) enum TokenCommand {
    /// Print a new token
    Create(Create),
}

impl TokenCommand {
    /// Runs the command.
    pub(crate) fn run(self, session: &Session) -> Result<Exit, Failure> {
        match self {
            Self::Create(command) => command.run(session),
        }
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl token create --worker w3 --rounds 'levels-*' --for 24h \\
    > w3.token
  silhouettectl token create --role reader --for 7d > readers.token
  silhouettectl round list --cacert certs/ca.crt --token-file w3.token",
    after_help = "\
Anyone who has the token has its rights until it expires, so write it to a file
that only its user can read. To revoke it earlier, add its id, which the command
prints to standard error, to `revoked` in access.yaml."
)]
pub(crate) struct Create {
    /// Name of the worker that may publish with the token
    #[arg(long, value_name = "NAME", required_unless_present = "role", conflicts_with = "role")]
    worker: Option<String>,
    /// Role of any other caller: reader, coordinator, operator, administrator or metrics
    #[arg(long, value_name = "ROLE")]
    role: Option<Role>,
    /// Rounds that the caller may use; `*` stands for any text [default: all]
    #[arg(long, value_name = "PATTERN,..", value_delimiter = ',')]
    rounds: Option<Vec<String>>,
    /// How long the token is valid
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "24h")]
    valid: Duration,
    #[command(flatten)]
    directory: Directory,
}

impl Create {
    fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("it prints a token")?;
        let role = self.role.unwrap_or(Role::Worker);
        if role == Role::Node || (role == Role::Worker && self.worker.is_none()) {
            return Err(Failure::Usage(format!("--role {role} is not possible; use --worker NAME, or a certificate")));
        }
        let (key, cluster) = Folder::new(self.directory.dir).token_key()?;
        let rights = Rights { role, worker: self.worker, rounds: self.rounds };
        let (token, id) = key.sign(&cluster, rights, &Authority::valid_for(self.valid))?;
        terminal::print(&format!("{token}\n"))?;
        session
            .terminal
            .report_step(format!("to revoke this {role}'s token early, add its id to `revoked` in access.yaml: {id}"));
        Ok(Exit::Done)
    }
}
