//! The flags with which `silhouettectl` and `silhouette-graph` reach a cluster.
//!
//! A program flattens [`Connection`] into its arguments, and passes its command line through
//! [`ignore_empty_variables`].
//!
//! # Invariants
//! - A flag takes precedence over its environment variable.
//! - Without `--trust`, the client has no agreement of its own, so a program can choose one with
//!   [`Client::with_default_agreement`].
//! - A client presents a certificate or a token, never both, because a node would go by the token. The certificate is
//!   chosen, unless only the token is on the command line.

use std::{
    env,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueEnum, builder::FalseyValueParser, parser::ValueSource};
use silhouette_client::{Agreement, Client, ClientBuilder};
use silhouette_text::SizeLimit;

/// The heading of the flags in `--help`.
pub const HEADING: &str = "Connection options";

/// The nodes to call, and the caller's credentials.
#[derive(Debug, Clone)]
pub struct Connection(Flags);

/// Why the flags do not make a client.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    #[error("--cert and --key need each other")]
    IncompleteCertificate,
    #[error(transparent)]
    Client(#[from] silhouette_client::Error),
}

#[derive(Debug, Clone, Args)]
struct Flags {
    /// Client addresses of nodes; one reachable node is enough, the others are discovered. Readers can give a list's URL
    /// instead, which is reached through any proxy in `HTTPS_PROXY`
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_ENDPOINTS",
        hide_env_values = true,
        value_name = "HOST:PORT|URL,..",
        value_delimiter = ',',
        default_value = "127.0.0.1:7601",
        help_heading = HEADING
    )]
    endpoints: Vec<String>,
    /// Use only the endpoints, as behind a load balancer, gateway or port-forward
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_NO_DISCOVERY",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = HEADING
    )]
    no_discovery: bool,
    /// Which nodes to believe when looking up values [default: any-node]
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_TRUST",
        hide_env_values = true,
        value_name = "WHOM",
        value_enum,
        help_heading = HEADING
    )]
    trust: Option<Trust>,
    /// Use TLS, and trust the CAs in this PEM file
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_CACERT",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = HEADING
    )]
    cacert: Option<PathBuf>,
    /// Use TLS, and trust this system's CAs instead of those in --cacert
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_SYSTEM_CA",
        hide_env_values = true,
        value_parser = FalseyValueParser::new(),
        help_heading = HEADING
    )]
    system_ca: bool,
    /// Certificate to present to nodes (PEM); needs --key
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_CERT",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = HEADING
    )]
    cert: Option<PathBuf>,
    /// Private key of --cert (PEM)
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_KEY",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = HEADING
    )]
    key: Option<PathBuf>,
    /// File with a token to send to nodes; not used with --cert
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_TOKEN_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = HEADING
    )]
    token_file: Option<PathBuf>,
    /// Name to expect in the nodes' certificates, instead of the host in --endpoints
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_SERVER_NAME",
        hide_env_values = true,
        value_name = "NAME",
        help_heading = HEADING
    )]
    server_name: Option<String>,
    /// Give up after this time without progress, such as 5s [default: 30s]
    #[arg(
        long,
        global = true,
        env = "SILHOUETTECTL_TIMEOUT",
        hide_env_values = true,
        value_name = "DURATION",
        value_parser = humantime::parse_duration,
        help_heading = HEADING
    )]
    timeout: Option<Duration>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Trust {
    /// Whichever node answers; works while a majority is down
    AnyNode,
    /// Only answers on which a majority agrees; name three or more nodes in --endpoints
    Majority,
}

impl Connection {
    /// Creates a client. It connects when it is first used.
    pub fn client(&self) -> Result<Client, ConnectionError> {
        Ok(self.0.builder()?.build()?)
    }

    /// Creates a client with `ca.crt`, `tls.crt` and `tls.key` of a directory, unless another certificate was given.
    pub fn client_with_default_certificate(&self, directory: &Path) -> Result<Client, ConnectionError> {
        if self.0.cert.is_some() {
            return self.client();
        }
        // Nodes may show clients a certificate of another authority. But an older copy of the directory's own must not
        // replace that, since it lacks the next authority during a rotation.
        let own = directory.join("ca.crt");
        let text = |path: &Path| {
            String::from_utf8_lossy(&SizeLimit::SMALL_FILE.read_file(path).unwrap_or_default()).into_owned()
        };
        let other = self.0.cacert.clone().filter(|given| !text(&own).contains(text(given).trim()));
        let builder = Flags { token_file: None, cacert: other.or(Some(own)), ..self.0.clone() }.builder()?;
        Ok(builder.certificate(directory.join("tls.crt"), directory.join("tls.key")).build()?)
    }

    /// The timeout, if one was given.
    pub const fn timeout(&self) -> Option<Duration> {
        self.0.timeout
    }
}

impl Flags {
    fn builder(&self) -> Result<ClientBuilder, ConnectionError> {
        // A list such as `a:1, b:2,` has spaces and an empty item.
        let endpoints = self.endpoints.iter().map(|endpoint| endpoint.trim()).filter(|endpoint| !endpoint.is_empty());
        let mut builder = Client::builder().endpoints(endpoints).discover_members(!self.no_discovery);
        if let Some(trust) = self.trust {
            builder = builder.agreement(match trust {
                Trust::AnyNode => Agreement::AnyNode,
                Trust::Majority => Agreement::Majority,
            });
        }
        if let Some(timeout) = self.timeout {
            builder = builder.timeout(timeout);
        }
        if let Some(file) = &self.cacert {
            builder = builder.ca_certificate(file);
        }
        if self.system_ca {
            builder = builder.system_ca();
        }
        if let Some(name) = &self.server_name {
            builder = builder.server_name(name);
        }
        match (&self.cert, &self.key, &self.token_file) {
            (Some(certificate), Some(key), _) => Ok(builder.certificate(certificate, key)),
            (None, None, Some(token)) => Ok(builder.token_file(token)),
            (None, None, None) => Ok(builder),
            _ => Err(ConnectionError::IncompleteCertificate),
        }
    }

    /// Lets credentials on the command line replace those of another kind in the environment.
    fn prefer_typed_credentials(&mut self, matches: &ArgMatches) {
        let is_typed = |flag| matches.value_source(flag) == Some(ValueSource::CommandLine);
        if is_typed("token_file") && !is_typed("cert") {
            (self.cert, self.key) = (None, None);
        }
        if is_typed("cacert") && !is_typed("system_ca") {
            self.system_ca = false;
        }
    }
}

// Not derived, because derived code does not tell where a value came from.
impl FromArgMatches for Connection {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Flags::from_arg_matches(matches)?;
        flags.prefer_typed_credentials(matches);
        Ok(Self(flags))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)?;
        self.0.prefer_typed_credentials(matches);
        Ok(())
    }
}

impl Args for Connection {
    fn augment_args(command: Command) -> Command {
        Flags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Flags::augment_args_for_update(command)
    }
}

/// Makes blank environment variables count as not set, for all flags of a command and its subcommands.
pub fn ignore_empty_variables(command: Command) -> Command {
    command.mut_subcommands(ignore_empty_variables).mut_args(|argument| {
        let value = argument.get_env().and_then(env::var_os);
        let is_empty = value.is_some_and(|value| value.to_str().is_some_and(|value| value.trim().is_empty()));
        if is_empty { argument.env(None::<&'static str>) } else { argument }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command() -> Command {
        let command = Connection::augment_args(Command::new("program").no_binary_name(true));
        command.mut_args(|argument| argument.env(None::<&str>))
    }

    fn parse(command: Command, arguments: &[&str]) -> Connection {
        let matches = command.try_get_matches_from(arguments).expect("the arguments are valid");
        Connection::from_arg_matches(&matches).expect("the arguments are valid")
    }

    #[test]
    fn endpoints_default_to_this_machine_and_may_have_blanks() {
        let endpoints = |arguments: &[&str]| {
            let endpoints = parse(command(), arguments).client().expect("a client").cluster().endpoints();
            endpoints.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(endpoints(&[]), ["127.0.0.1:7601"]);
        assert_eq!(endpoints(&["--endpoints", "a:1, b:2 ,"]), ["a:1", "b:2"]);
    }

    #[test]
    fn a_program_chooses_whom_to_trust_only_if_the_user_has_not() {
        let agreements = |arguments: &[&str]| {
            let client = parse(command(), arguments).client().expect("a client");
            [client.agreement(), client.with_default_agreement(Agreement::Majority).agreement()]
        };
        assert_eq!(agreements(&[]), [Agreement::AnyNode, Agreement::Majority]);
        assert_eq!(agreements(&["--trust", "any-node"]), [Agreement::AnyNode; 2]);
        assert_eq!(agreements(&["--trust", "majority"]), [Agreement::Majority; 2]);
    }

    #[test]
    fn a_token_on_the_command_line_replaces_a_certificate_from_elsewhere() {
        // A default stands in for SILHOUETTECTL_CERT, because setting a variable would affect other tests.
        let has_certificate = |arguments: &[&str]| {
            let command = command().mut_arg("cert", |argument| argument.default_value("tls.crt"));
            parse(command, arguments).0.cert.is_some()
        };
        assert!(!has_certificate(&["--token-file", "w0.token"]));
        assert!(has_certificate(&[]));
        assert!(has_certificate(&["--token-file", "w0.token", "--cert", "a.crt", "--key", "a.key"]));
    }

    #[test]
    fn a_certificate_and_its_key_need_each_other() {
        for flag in ["--cert", "--key"] {
            let error = parse(command(), &[flag, "file"]).client().expect_err(flag);
            assert!(matches!(error, ConnectionError::IncompleteCertificate), "{error}");
        }
    }

    #[test]
    fn an_error_of_the_library_names_the_flag_and_the_setting() {
        let message = parse(command(), &["--server-name", "a"]).client().expect_err("TLS is off").to_string();
        assert!(message.contains("--cacert") && message.contains("`ca_certificate`"), "{message}");
    }
}
