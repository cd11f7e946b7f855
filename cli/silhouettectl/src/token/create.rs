//! `silhouettectl token create`: signs a token, and records its id.

use std::{num::NonZeroU32, time::Duration};

use clap::Args;
use silhouette_tls::{Authority, Grant, Rights, Role, TokenKey, series_pattern};

use crate::{
    certificates::{AccessFile, Directory, Event, IssuedToken, Record, validity},
    failure::{Exit, Failure},
    session::Session,
    terminal,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl token create --worker w3 --rounds 'levels-*' --for 24h \\
    > w3.token
  silhouettectl token create --worker 'w{any}' --rounds 'levels-*' > pool.token
  silhouettectl token create --role reader --for 7d > readers.token
  silhouettectl token create --role publisher --series blocklist > daily.token
  silhouettectl token create --role coordinator --rounds 'team-a/*' \\
    --storage 2GiB --open-rounds 16 > team-a.token
  silhouettectl round list --cacert certs/ca.crt --token-file w3.token",
    after_help = "\
Anyone who has the token has its rights until it expires, so write it to a file
that only its user can read. Nodes accept a token for 60 seconds after its end,
since clocks differ. To end it earlier, give its id, which the command prints to
standard error, to `token revoke`."
)]
pub(crate) struct Create {
    /// Name of the worker that may publish with the token; `{any}` stands for any text, as in `w{any}`
    #[arg(long, value_name = "NAME", required_unless_present = "role", conflicts_with = "role")]
    worker: Option<String>,
    /// Role of any other caller: reader, publisher, coordinator, operator, administrator, mirror or metrics
    #[arg(long, value_name = "ROLE")]
    role: Option<Role>,
    /// Rounds that the caller may use; `*` stands for any text [default: all]
    #[arg(long, value_name = "PATTERN,..", value_delimiter = ',', value_parser = pattern, group = "scope")]
    rounds: Option<Vec<String>>,
    /// Series that the caller may use, and no other rounds
    #[arg(long, value_name = "NAME,..", value_delimiter = ',', value_parser = series_pattern, group = "scope")]
    series: Option<Vec<String>>,
    /// Disk space that all rounds of --rounds or --series may take together on each node, such as 512MiB
    #[arg(long, alias = "memory", value_name = "SIZE", value_parser = silhouette_memory::parse_size, requires = "scope")]
    storage: Option<u64>,
    /// How many of these rounds may be open at a time
    #[arg(long, value_name = "COUNT", requires = "scope")]
    open_rounds: Option<NonZeroU32>,
    /// How long the token is valid
    #[arg(long = "for", value_name = "DURATION", value_parser = validity, default_value = "24h")]
    valid: Duration,
    #[command(flatten)]
    directory: Directory,
}

fn pattern(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("a pattern is empty, and would fit no round"),
        pattern if pattern.contains(char::is_whitespace) => {
            Err("round ids cannot contain spaces; separate patterns by commas")
        }
        pattern => Ok(pattern.to_owned()),
    }
}

impl Create {
    pub(super) fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("it prints a token")?;
        let role = self.role.unwrap_or(Role::Worker);
        if role == Role::Node || (role == Role::Worker && self.worker.is_none()) {
            return Err(Failure::Usage(format!("--role {role} is not possible; use --worker NAME, or a certificate")));
        }
        if role == Role::Publisher && self.series.is_none() {
            return Err(Failure::Usage(
                "--role publisher needs the series that it may replace; add --series".to_owned(),
            ));
        }
        let folder = self.directory.folder();
        let key = TokenKey::read(&folder.name_of("token.key"), &folder.read("token.key")?)?;
        let mut warnings = Vec::new();
        let cluster = match AccessFile::read(&folder) {
            Ok(access) => {
                if !access.accepts(&key)? {
                    warnings.push(format!(
                        "{} lacks the key of this token, so nodes with that file refuse it; see silhouettectl token init",
                        folder.name_of("access.yaml")
                    ));
                }
                access.cluster().clone()
            }
            // Our own authority names the cluster, too.
            Err(failure) => folder.authority().map_err(|_| failure)?.cluster().clone(),
        };
        let grant = Grant {
            rights: Rights { role, worker: self.worker, rounds: self.rounds.or(self.series) },
            memory: self.storage,
            open_rounds: self.open_rounds,
        };
        let valid = Authority::valid_for(self.valid);
        let (token, id) = key.sign(&cluster, grant.clone(), &valid)?;
        let issued = IssuedToken { id: id.clone(), grant, expires: valid.end };
        if let Err(failure) = Record::append(&folder, &Event::Token(issued)) {
            warnings
                .push(format!("{failure}; the token works, but `token list` will not show it, so keep its id: {id}"));
        }
        terminal::print(&format!("{token}\n"))?;
        session.terminal.warn(&warnings);
        session.terminal.report_step(format!("to revoke this {role}'s token early: silhouettectl token revoke {id}"));
        Ok(Exit::Done)
    }
}
