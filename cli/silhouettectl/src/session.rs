//! The context that every command gets: the global flags, the client and the output.

use std::{future::pending, path::Path, time::Duration};

use clap::{ArgMatches, Args, Command, FromArgMatches, builder::FalseyValueParser};
use parking_lot::Mutex;
use serde::Serialize;
use silhouette_client::{Address, Client, Error};
use silhouette_connection::Connection;
use tokio::time::sleep;

use crate::{
    failure::{Exit, Failure},
    output::{Change, Format, View},
    terminal,
    terminal::{Color, Terminal},
};

const GLOBAL: &str = "Global options";

/// How long a call may go unanswered before the command says what it is waiting for. A node keeps a start in line for three
/// seconds before it gives the reason, and must not look dead meanwhile.
const LONG_WAIT: Duration = Duration::from_secs(4);

/// Global flags. Each can also be set by an environment variable. The flag takes precedence, and an empty variable
/// counts as not set.
#[derive(Debug, Clone, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag")]
pub(crate) struct Globals {
    #[command(flatten)]
    pub(crate) connection: Connection,
    #[command(flatten)]
    credentials: Credentials,
    /// Output format
    #[arg(
        short,
        long,
        global = true,
        env = "SILHOUETTECTL_OUTPUT",
        hide_env_values = true,
        value_name = "FORMAT",
        value_enum,
        default_value_t = Format::Table,
        help_heading = GLOBAL
    )]
    pub(crate) output: Format,
    /// When to use colours
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_COLOR",
        hide_env_values = true,
        value_name = "WHEN",
        value_enum,
        default_value_t = Color::Auto,
        help_heading = GLOBAL
    )]
    pub(crate) color: Color,
    /// Print neither confirmations of changes nor progress
    #[arg(
        short,
        long,
        global = true,
        env = "SILHOUETTECTL_QUIET",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) quiet: bool,
    /// Skip confirmation prompts
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_YES",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) yes: bool,
    /// Never prompt; fail if confirmation is needed
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_NO_INPUT",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) no_input: bool,
    /// Exit with code 3 if nothing had to be changed
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_ERROR_UNCHANGED",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) error_unchanged: bool,
    /// Log failed attempts, which are retried, to standard error
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_DEBUG",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) debug: bool,
}

/// Whether the flags of the connection name a certificate or a token. It adds no flag of its own.
#[derive(Debug, Clone, Copy)]
struct Credentials {
    given: bool,
}

impl FromArgMatches for Credentials {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { given: ["cert", "key", "token_file"].into_iter().any(|flag| matches.contains_id(flag)) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.given |= Self::from_arg_matches(matches)?.given;
        Ok(())
    }
}

impl Args for Credentials {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// The context of one run of the program.
#[derive(Debug)]
pub(crate) struct Session {
    /// The flags.
    pub(crate) globals: Globals,
    /// Standard output and standard error.
    pub(crate) terminal: Terminal,
    /// The client that was created last.
    client: Mutex<Option<Client>>,
}

impl Session {
    /// Creates a session with these flags.
    pub(crate) fn new(globals: Globals) -> Self {
        let terminal = Terminal::detect(globals.color, globals.quiet, globals.no_input);
        Self { globals, terminal, client: Mutex::default() }
    }

    /// Creates a client whose endpoints may all be URLs.
    pub(crate) fn reader(&self) -> Result<Client, Failure> {
        Ok(self.remember(self.globals.connection.client()?))
    }

    /// Creates a client for a command that needs a node.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        require_node(self.reader()?)
    }

    /// Creates a client with the certificate in a directory, unless another one was given.
    pub(crate) fn client_of(&self, directory: &Path) -> Result<Client, Failure> {
        require_node(self.remember(self.globals.connection.client_with_default_certificate(directory)?))
    }

    fn remember(&self, client: Client) -> Client {
        self.client.lock().insert(client).clone()
    }

    /// Says once which server the command is waiting for, if a call takes long, and once that the cluster has no room for its round.
    /// Never returns.
    pub(crate) async fn report_long_wait<T>(&self) -> T {
        let mut at_least = LONG_WAIT;
        loop {
            sleep(LONG_WAIT / 10).await;
            let Some(client) = self.client.lock().clone() else { continue };
            // Only a wait for room is named however short it is. A node reports it after some seconds in line.
            if let Some(wait) = client.waiting_for(Duration::MAX) {
                self.terminal.report_beside_bar(format_args!("still waiting for {wait}"));
                return pending().await;
            }
            if let Some(wait) = client.waiting_for(at_least) {
                self.terminal.report_beside_bar(format_args!("still waiting for {wait}"));
                at_least = Duration::MAX;
            }
        }
    }

    /// Whether a certificate or a token was given, by a flag or a variable.
    pub(crate) const fn has_credentials(&self) -> bool {
        self.globals.credentials.given
    }

    /// Rejects `--output name`, before anything is done, for commands whose output has no names.
    pub(crate) fn refuse_names(&self, why: &str) -> Result<(), Failure> {
        match self.globals.output {
            Format::Name => Err(Failure::Usage(format!("--output name is not available for this command: {why}"))),
            Format::Table | Format::Wide | Format::Json | Format::Yaml => Ok(()),
        }
    }

    /// Prints a command's result in the requested format.
    pub(crate) fn show(&self, view: &impl View) -> Result<(), Failure> {
        let rendered = self.globals.output.render(view)?;
        // Removing styles takes long in a large table, and only `cluster status` has any.
        if rendered.contains('\x1b') { self.terminal.print_styled(&rendered) } else { terminal::print(&rendered) }
    }

    /// Prints one of a series of results. Fails once the reader has closed the pipe.
    pub(crate) fn show_one_of_many(&self, view: &impl View) -> Result<(), Failure> {
        terminal::print_streamed(&self.globals.output.render_one_of_many(view)?)
    }

    /// Like [`Self::show`], but with `--quiet` it prints only a document.
    pub(crate) fn show_unless_quiet(&self, view: &impl View) -> Result<(), Failure> {
        if self.globals.output.is_document() || !self.terminal.is_quiet() { self.show(view) } else { Ok(()) }
    }

    /// Prints what was changed, or that nothing had to be changed. Returns the exit code.
    pub(crate) fn show_change<D: Serialize>(
        &self,
        object: impl Into<String>,
        happened: &str,
        changed: bool,
        document: D,
    ) -> Result<Exit, Failure> {
        self.show_unless_quiet(&Change::new(object, if changed { happened } else { "unchanged" }, document))?;
        Ok(self.exit_after(changed))
    }

    /// The exit code after a command that changed something, or had nothing to change.
    pub(crate) fn exit_after(&self, changed: bool) -> Exit {
        if !changed && self.globals.error_unchanged { Exit::Unchanged } else { Exit::Done }
    }

    /// Prints what would be changed, or that nothing would have to be changed. Returns the exit code.
    pub(crate) fn show_dry_run<D: Serialize>(
        &self,
        object: impl Into<String>,
        happened: &str,
        changed: bool,
        document: D,
    ) -> Result<Exit, Failure> {
        let happened = if changed { happened } else { "unchanged" };
        self.show_change(object, &format!("{happened} (dry run)"), true, document)?;
        Ok(self.exit_after(changed))
    }

    /// Asks for confirmation unless `--yes` was given.
    pub(crate) async fn confirm(&self, action: &str, consequence: &str) -> Result<(), Failure> {
        if self.globals.yes { Ok(()) } else { self.terminal.confirm(action, consequence).await }
    }
}

/// Fails before the command has read any input, if it could not work at these endpoints.
fn require_node(client: Client) -> Result<Client, Failure> {
    if client.cluster().endpoints().iter().all(Address::is_url) {
        let problem = "a URL serves only series check, series get, round get and agent; this command needs a node's \
                       client address in --endpoints, as HOST:PORT";
        return Err(Error::InvalidArgument(problem.to_owned()).into());
    }
    Ok(client)
}
