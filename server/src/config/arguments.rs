//! Defines the command line of `silhouette-server`.

use std::{net::SocketAddr, path::PathBuf};

use clap::{Parser, Subcommand};
use serde::Serialize;
use serde_json::Value;

use super::{LogFormat, MirrorArguments, Origin, Problem, origin::Assignment};

const EXAMPLES: &str = "\
Examples:
  Run a single-node cluster on a laptop:
    silhouette-server --dev --data-dir /tmp/silhouette
  then, in another terminal, publish a signed list and check a name against it:
    KEY=$(silhouettectl -q series keygen blocklist.key)
    echo phishing.example | silhouettectl series publish blocklist --from - \\
      --keys domain --sign-with blocklist.key
    silhouettectl series check blocklist phishing.example --public-key $KEY

  Run three nodes on one machine, each in its own terminal (N is 1, 2 or 3):
    silhouette-server --data-dir /tmp/silhouette/N \\
      --client-addr 127.0.0.1:761N --peer-addr 127.0.0.1:762N \\
      --http-addr 127.0.0.1:763N
  then create the cluster, once:
    silhouettectl cluster create \\
      --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613

  Print the resulting configuration, and check whether a node would start:
    silhouette-server --config node.yaml --print-config

Environment:
  Every configuration key can be set by a variable: SILHOUETTE__, then its
  section and name, joined by two underscores. For example,
  SILHOUETTE__RAFT__TICK sets raft.tick. An empty variable counts as not set.
  RUST_LOG also sets log.level, but SILHOUETTE__LOG__LEVEL takes precedence.

Flags override the environment, which overrides the configuration file, which
overrides the defaults. The node reads them once, at startup.
docs/reference/configuration.md lists all keys.

Exit codes: 0 stopped by a signal, 1 failed to start or stopped after an error,
2 invalid flags or configuration.";

/// Run one Silhouette node, which serves lists and rounds without learning which keys readers look up.
///
/// A node with a new data directory does not belong to a cluster yet. It serves probes and waits until `silhouettectl
/// cluster create` or `cluster add` assigns it to one.
#[derive(Debug, Clone, Default, Parser)]
#[command(name = "silhouette-server", version, after_help = EXAMPLES, after_long_help = EXAMPLES)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent command-line flag")]
pub struct Arguments {
    /// YAML configuration file; --print-config shows all keys and the source of each value.
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,

    /// Directory for the node's data, created if it does not exist.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,

    /// Name of the node in logs and listings [default: the host name and the client port].
    #[arg(long, global = true, value_name = "NAME")]
    pub name: Option<String>,

    /// IP address and port for clients and administrators [default: 127.0.0.1:7601].
    #[arg(long, global = true, value_name = "IP:PORT")]
    pub client_addr: Option<SocketAddr>,

    /// Address at which clients reach the node [default: --client-addr].
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise_client_addr: Option<String>,

    /// IP address and port for other members [default: 127.0.0.1:7602].
    #[arg(long, value_name = "IP:PORT")]
    pub peer_addr: Option<SocketAddr>,

    /// Address at which other members reach the node [default: --peer-addr].
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise_peer_addr: Option<String>,

    /// IP address and port for probes and metrics [default: 127.0.0.1:7603].
    #[arg(long, global = true, value_name = "IP:PORT")]
    pub http_addr: Option<SocketAddr>,

    /// Address at which probes reach the node [default: --http-addr].
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise_http_addr: Option<String>,

    /// IP address and port at which browsers and programs look keys up by URL [default: none].
    #[arg(long, global = true, value_name = "IP:PORT")]
    pub web_addr: Option<SocketAddr>,

    /// Origins of the pages that may use --web-addr, such as `https://app.example`, or `*` for all [default: none].
    #[arg(long, global = true, value_name = "ORIGIN,..", value_delimiter = ',')]
    pub web_origins: Option<Vec<String>>,

    /// Let anyone who may query these series download them too [default: none].
    #[arg(long, global = true, value_name = "NAME,..", value_delimiter = ',')]
    pub public_downloads: Option<Vec<String>>,

    /// Run a single-node cluster on loopback; an empty data directory is bootstrapped automatically.
    #[arg(long)]
    pub dev: bool,

    /// Directory with the node's certificate and the rights of callers; see silhouettectl certificates create.
    #[arg(long, global = true, value_name = "DIR")]
    pub tls_dir: Option<PathBuf>,

    /// Allow addresses other than loopback without TLS, although nothing is encrypted or authenticated.
    #[arg(long, global = true)]
    pub insecure: bool,

    /// Log format.
    #[arg(long, global = true, value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,

    /// Log level, or a filter such as `info,silhouette_server::consensus=debug` [default: info].
    #[arg(long, global = true, value_name = "FILTER")]
    pub log_level: Option<String>,

    /// Print the resulting configuration as YAML, with the source of each value; check it and exit.
    #[arg(long, global = true)]
    pub print_config: bool,

    /// Print the reference of all configuration keys as Markdown and exit.
    #[arg(long)]
    pub print_config_reference: bool,

    #[command(subcommand)]
    pub mode: Option<Mode>,
}

/// What the program runs, if not a node.
#[derive(Debug, Clone, Subcommand)]
pub enum Mode {
    Mirror(MirrorArguments),
}

impl Arguments {
    /// The values that the flags set; what is wrong with them is added to `problems`.
    pub(super) fn assignments(&self, problems: &mut Vec<Problem>) -> Vec<Assignment> {
        let mut assignments = Vec::new();
        for Flag { path, name, value } in self.flags() {
            match value {
                Ok(Value::Null) => {}
                Ok(value) => assignments.push(Assignment { path: path.to_owned(), value, origin: Origin::Flag(name) }),
                Err(source) => problems.push(Problem::NotUtf8 { flag: name, source }),
            }
        }
        assignments
    }

    /// Every flag that sets a configuration key, in the order of the help.
    pub(super) fn flags(&self) -> [Flag; 20] {
        // The flag can only turn the setting on.
        let insecure = self.insecure.then_some(true);
        let mirror = self.mode.clone().map_or_default(|Mode::Mirror(mirror)| mirror);
        [
            Flag::new("storage.data_dir", "--data-dir", self.data_dir.as_ref()),
            Flag::new("name", "--name", self.name.as_ref()),
            Flag::new("client.addr", "--client-addr", self.client_addr.as_ref()),
            Flag::new("client.advertise_addr", "--advertise-client-addr", self.advertise_client_addr.as_ref()),
            Flag::new("peer.addr", "--peer-addr", self.peer_addr.as_ref()),
            Flag::new("peer.advertise_addr", "--advertise-peer-addr", self.advertise_peer_addr.as_ref()),
            Flag::new("http.addr", "--http-addr", self.http_addr.as_ref()),
            Flag::new("http.advertise_addr", "--advertise-http-addr", self.advertise_http_addr.as_ref()),
            Flag::new("web.addr", "--web-addr", self.web_addr.as_ref()),
            Flag::new("web.origins", "--web-origins", self.web_origins.as_ref()),
            Flag::new("retrieval.public_downloads", "--public-downloads", self.public_downloads.as_ref()),
            Flag::new("tls.directory", "--tls-dir", self.tls_dir.as_ref()),
            Flag::new("insecure", "--insecure", insecure.as_ref()),
            Flag::new("log.format", "--log-format", self.log_format.as_ref()),
            Flag::new("log.level", "--log-level", self.log_level.as_ref()),
            Flag::new("mirror.of", "--of", mirror.of.as_ref()),
            Flag::new("mirror.series", "--series", mirror.series.as_ref()),
            Flag::new("mirror.public_series", "--public-series", mirror.public_series.as_ref()),
            Flag::new("mirror.rounds", "--rounds", mirror.rounds.as_ref()),
            Flag::new("mirror.token_file", "--token-file", mirror.token_file.as_ref()),
        ]
    }
}

/// A flag that sets a configuration key.
#[derive(Debug)]
pub(super) struct Flag {
    /// The key.
    pub(super) path: &'static str,
    /// The flag, with its dashes.
    pub(super) name: &'static str,
    /// The value that was given, or null. An error if it is a path that is not valid UTF-8.
    value: serde_json::Result<Value>,
}

impl Flag {
    fn new(path: &'static str, name: &'static str, value: Option<&impl Serialize>) -> Self {
        Self { path, name, value: serde_json::to_value(value) }
    }
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsString, os::unix::ffi::OsStringExt as _};

    use clap::CommandFactory;

    use super::*;
    use crate::config::keys::Keys;

    #[test]
    fn the_command_line_is_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_help_fits_a_narrow_terminal() {
        silhouette_pages::check_help(&Arguments::command());
    }

    #[test]
    fn each_flag_exists_and_is_a_key() {
        let (command, keys) = (Arguments::command(), Keys::new());
        for Flag { path, name, .. } in Arguments::default().flags() {
            assert!(keys.find(path).is_some(), "{name} is {path}, which is not a key");
            let long = name.trim_start_matches('-');
            let of_mirror = command.get_subcommands().flat_map(clap::Command::get_arguments);
            assert!(
                command.get_arguments().chain(of_mirror).any(|argument| argument.get_long() == Some(long)),
                "there is no {name}"
            );
        }
    }

    #[test]
    fn a_path_that_is_not_text_is_refused() {
        let data_dir = Some(OsString::from_vec(vec![b'/', 0xff]).into());
        let mut problems = Vec::new();
        assert!(Arguments { data_dir, ..Arguments::default() }.assignments(&mut problems).is_empty());
        assert!(problems[0].to_string().starts_with("--data-dir: "), "{problems:?}");
    }
}
