//! The context that every command gets: the global flags, the client and the output.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, builder::FalseyValueParser};
use serde::Serialize;
use silhouette_client::{Client, ClientBuilder};

use crate::{
    failure::{Exit, Failure},
    output::{Change, Format, View},
    terminal,
    terminal::{Color, Terminal},
};

const GLOBAL: &str = "Global options";

/// Global flags. Each can also be set by an environment variable. The flag takes precedence, and an empty variable
/// counts as not set.
#[derive(Debug, Clone, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag")]
pub(crate) struct Globals {
    /// Client addresses of nodes; one reachable node is enough, the others are discovered
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_ENDPOINTS",
        hide_env_values = true,
        value_name = "HOST:PORT,..",
        value_delimiter = ',',
        default_value = "127.0.0.1:7601",
        help_heading = GLOBAL
    )]
    pub(crate) endpoints: Vec<String>,
    /// Use only the endpoints, as behind a load balancer, gateway or port-forward
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_NO_DISCOVERY",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = GLOBAL
    )]
    pub(crate) no_discovery: bool,
    /// Speak TLS with nodes whose certificates were issued by an authority in this PEM file
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_CACERT",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = GLOBAL
    )]
    pub(crate) cacert: Option<PathBuf>,
    /// Certificate to present to nodes (PEM); needs --key
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_CERT",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = GLOBAL
    )]
    pub(crate) cert: Option<PathBuf>,
    /// Private key of --cert (PEM)
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_KEY",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = GLOBAL
    )]
    pub(crate) key: Option<PathBuf>,
    /// File with a token to send to nodes; not used with --cert
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_TOKEN_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = GLOBAL
    )]
    pub(crate) token_file: Option<PathBuf>,
    /// Name to expect in the nodes' certificates, instead of the host in --endpoints
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_SERVER_NAME",
        hide_env_values = true,
        value_name = "NAME",
        help_heading = GLOBAL
    )]
    pub(crate) server_name: Option<String>,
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
    /// Give up after this time without progress, such as 5s [default: 30s; `round wait`: no limit]
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_TIMEOUT",
        hide_env_values = true,
        value_name = "DURATION",
        value_parser = humantime::parse_duration,
        help_heading = GLOBAL
    )]
    pub(crate) timeout: Option<Duration>,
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

impl Globals {
    /// A client with the endpoints, credentials and timeout that were given.
    fn builder(&self) -> Result<ClientBuilder, Failure> {
        let Globals { timeout, cacert, cert, key, token_file, server_name, .. } = self;
        let mut builder = Client::builder().endpoints(self.endpoints()).discover_members(!self.no_discovery);
        if let Some(timeout) = timeout {
            builder = builder.timeout(*timeout);
        }
        if let Some(file) = cacert {
            builder = builder.ca_certificate(file);
        }
        builder = match (cert, key) {
            (Some(certificate), Some(key)) => builder.certificate(certificate, key),
            (None, None) => builder,
            _ => return Err(Failure::Usage("--cert and --key need each other".to_owned())),
        };
        // Both could be set, one of them in the environment, and a node would take the token.
        if let Some(file) = token_file.as_ref().filter(|_| cert.is_none()) {
            builder = builder.token_file(file);
        }
        if let Some(name) = server_name {
            builder = builder.server_name(name);
        }
        Ok(builder)
    }

    /// The endpoints, without the blanks and empty items of a list such as `a:1, b:2,`.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = &str> {
        self.endpoints.iter().map(|endpoint| endpoint.trim()).filter(|endpoint| !endpoint.is_empty())
    }
}

/// The context of one run of the program.
#[derive(Debug)]
pub(crate) struct Session {
    /// The flags.
    pub(crate) globals: Globals,
    /// Standard output and standard error.
    pub(crate) terminal: Terminal,
}

impl Session {
    /// Creates a session with these flags.
    pub(crate) fn new(globals: Globals) -> Self {
        let terminal = Terminal::detect(globals.color, globals.quiet, globals.no_input);
        Self { globals, terminal }
    }

    /// Creates a client for the endpoints.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        Ok(self.globals.builder()?.build()?)
    }

    /// Creates a client with the certificate in a directory, unless another one was given.
    pub(crate) fn client_of(&self, directory: &Path) -> Result<Client, Failure> {
        if self.globals.cert.is_some() {
            return self.client();
        }
        let without_token = Globals { token_file: None, ..self.globals.clone() };
        let builder = without_token.builder()?.ca_certificate(directory.join("ca.crt"));
        Ok(builder.certificate(directory.join("tls.crt"), directory.join("tls.key")).build()?)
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
        if self.globals.output.is_document() {
            terminal::print(&rendered)
        } else {
            self.terminal.print_styled(&rendered)
        }
    }

    /// Prints one of a series of results. Fails once the reader has closed the pipe.
    pub(crate) fn show_one_of_many(&self, view: &impl View) -> Result<(), Failure> {
        terminal::print_on(&self.globals.output.render_one_of_many(view)?)
    }

    /// Prints what was changed, or that nothing had to be changed. Returns the exit code.
    pub(crate) fn show_change<D: Serialize>(
        &self,
        object: impl Into<String>,
        happened: &str,
        changed: bool,
        document: D,
    ) -> Result<Exit, Failure> {
        if self.globals.output.is_document() || !self.terminal.is_quiet() {
            self.show(&Change::new(object, if changed { happened } else { "unchanged" }, document))?;
        }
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
