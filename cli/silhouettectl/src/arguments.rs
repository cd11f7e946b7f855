//! Defines the command line: the global flags and the commands.

use std::{ffi::OsString, path::PathBuf};

use clap::{
    CommandFactory as _, FromArgMatches as _, Parser, Subcommand,
    error::{ContextKind, ContextValue},
};
use silhouette_connection::ignore_empty_variables;

use crate::{
    agent::Agent,
    certificates::CertificatesCommand,
    cluster::ClusterCommand,
    failure::Exit,
    help::{Completion, ManualPages},
    input::Source,
    report::Report,
    round::RoundCommand,
    run::RunCommand,
    series::SeriesCommand,
    session::Globals,
    token::TokenCommand,
    version::Version,
};

/// Help pages start with examples, because most users look for a line to adapt.
const HELP: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

/// Publish signed lists, check keys against them without revealing the keys, and manage clusters.
#[derive(Debug, Parser)]
#[command(
    name = "silhouettectl",
    version,
    before_help = "\
Examples:
  silhouettectl series keygen blocklist.key
  silhouettectl series publish blocklist --keys domain --from hosts.txt \\
    --sign-with blocklist.key
  silhouettectl series check blocklist phishing.example \\
    --public-key \"$(silhouettectl series public-key blocklist.key)\"
  silhouettectl cluster status

See docs/guides/command-line.md and the manual pages, such as
silhouettectl-series-check(1), for details.",
    after_help = Exit::HELP
)]
pub(crate) struct Arguments {
    /// Global flags.
    #[command(flatten)]
    pub(crate) globals: Globals,
    /// The command to run.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Publish lists, and check keys against them
    #[command(subcommand)]
    Series(SeriesCommand),
    /// Check keys in signed lists for local programs, over HTTP
    Agent(Agent),
    /// Create and manage a cluster
    #[command(subcommand, visible_alias = "clusters")]
    Cluster(ClusterCommand),
    /// Start rounds, publish to them and look up their values
    #[command(subcommand, visible_alias = "rounds")]
    Round(RoundCommand),
    /// Watch and delete computations of many rounds
    #[command(subcommand, visible_alias = "runs")]
    Run(RunCommand),
    /// Create, revoke and replace the certificates of nodes and callers
    #[command(subcommand, visible_alias = "certs")]
    Certificates(CertificatesCommand),
    /// Create and revoke tokens for callers without certificates
    #[command(subcommand)]
    Token(TokenCommand),
    /// Collect diagnostics from all nodes (no keys or values)
    Report(Report),
    /// Show the versions of the client and the servers
    Version(Version),
    /// Print a shell completion script
    Completion(Completion),
    /// Write the manual pages
    #[command(hide = true)]
    Man(ManualPages),
}

impl Command {
    /// The file of `--job-report`.
    pub(crate) fn job_report(&self) -> Option<PathBuf> {
        match self {
            Self::Series(SeriesCommand::Publish(publish)) => publish.job_report.clone(),
            _ => None,
        }
    }
}

impl Arguments {
    /// Parses the process's command line. Exits for `--help`, `--version` and usage errors.
    pub(crate) fn read() -> Self {
        let arguments = command().try_get_matches().and_then(|matches| Self::from_arg_matches(&matches));
        arguments.unwrap_or_else(|error| without_credentials(error).exit())
    }
}

/// Shortens a misplaced URL in a usage error to its origin, since the rest may contain an API key.
fn without_credentials(mut error: clap::Error) -> clap::Error {
    for kind in [ContextKind::InvalidArg, ContextKind::InvalidValue, ContextKind::InvalidSubcommand] {
        if let Some(ContextValue::String(typed)) = error.get(kind)
            && let url @ Source::Url(_) = Source::from(OsString::from(typed))
        {
            error.insert(kind, ContextValue::String(url.to_string()));
        }
    }
    error
}

/// The complete command line. Every help page has the same layout, and empty environment variables count as not set.
pub(crate) fn command() -> clap::Command {
    fn arranged(command: clap::Command) -> clap::Command {
        command.help_template(HELP).mut_subcommands(arranged)
    }
    let timeout_help =
        "Give up after this time without progress, such as 5s [default: 30s; waiting for a round: no limit]";
    ignore_empty_variables(arranged(Arguments::command()).mut_arg("timeout", |timeout| timeout.help(timeout_help)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::output::Format;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        let matches = command().try_get_matches_from(line.split(' '))?;
        Arguments::from_arg_matches(&matches)
    }

    /// One row per command that does something.
    fn rows(command: &clap::Command, path: &str, table: &mut Vec<String>) {
        for command in command.get_subcommands().filter(|command| !command.is_hide_set()) {
            let path = format!("{path} {}", command.get_name());
            if command.has_subcommands() {
                rows(command, &path, table);
            } else {
                let about = command.get_about().map_or_default(ToString::to_string);
                table.push(format!("| `{}` | {about} |\n", path.trim()));
            }
        }
    }

    #[test]
    fn the_generated_page_lists_every_command() {
        let mut table = vec!["| command | purpose |\n|---|---|\n".to_owned()];
        rows(&command(), "", &mut table);
        silhouette_pages::check_part("docs/guides/command-line.md", "commands", &table.concat());
    }

    #[test]
    fn the_generated_page_lists_the_common_flags() {
        let item = |flag: &clap::Arg| Some(format!("- `--{}`: {}.\n", flag.get_long()?, flag.get_help()?));
        let items: String = command().get_arguments().filter_map(item).collect();
        silhouette_pages::check_part("docs/guides/command-line.md", "flags", &items);
    }

    #[test]
    fn the_generated_page_lists_the_exit_codes() {
        let mut table = vec!["| code | meaning |\n|---|---|\n".to_owned()];
        let codes = Exit::HELP.lines().filter_map(|line| line.trim().split_once("  "));
        table.extend(codes.map(|(code, meaning)| format!("| {code} | {meaning} |\n")));
        silhouette_pages::check_part("docs/guides/command-line.md", "exit-codes", &table.concat());
    }

    #[test]
    fn clap_accepts_the_declaration() {
        command().debug_assert();
    }

    #[test]
    fn the_help_fits_a_narrow_terminal() {
        silhouette_pages::check_help(&command());
    }

    #[test]
    fn global_flags_work_before_and_after_a_command() {
        let before = parse("silhouettectl --endpoints a:1,b:2 -o json round list").expect("parses").globals;
        let after = parse("silhouettectl round list --endpoints a:1,b:2 --output json").expect("parses").globals;
        for globals in [before, after] {
            let endpoints = globals.connection.client().expect("a client").cluster().endpoints();
            assert_eq!(endpoints.iter().map(ToString::to_string).collect::<Vec<_>>(), ["a:1", "b:2"]);
            assert_eq!(globals.output, Format::Json);
            assert_eq!((globals.connection.timeout(), globals.yes, globals.quiet), (None, false, false));
        }
        let globals = parse("silhouettectl version --timeout 1m30s -q").expect("parses").globals;
        assert_eq!((globals.connection.timeout(), globals.quiet), (Some(Duration::from_secs(90)), true));
    }

    #[test]
    fn invalid_arguments_exit_with_the_usage_code() {
        let wrong = [
            "silhouettectl round",
            "silhouettectl round list --output xml",
            "silhouettectl round start r1",
            "silhouettectl round start r1 --workers 0",
            "silhouettectl round start r1 --workers 2 --max-value-bytes 8 --fixed-value-bytes 8",
            "silhouettectl round start r1 --workers 2 --on-deadline seal",
            "silhouettectl round start r1 --workers 2 --deadline soon",
            "silhouettectl round start r1 --workers 2 --retention 0s",
            "silhouettectl round publish r1 --from x",
            "silhouettectl round publish r1 --worker w0",
            "silhouettectl round get r1",
            "silhouettectl series publish s",
            "silhouettectl series publish s --from x --allow y",
            "silhouettectl series publish s --from x --keys domains",
            "silhouettectl series publish s --from x --column url",
            "silhouettectl series publish s --from x --sign-with s.key",
            "silhouettectl series publish s --from x --keys text --public-key 00",
            "silhouettectl series publish s --from x --keys text --valid-for 1d",
            "silhouettectl series publish s --from x --keys text --sign-with s.key --valid-for 0s",
            "silhouettectl series publish s --from x --keys text --sign-with=",
            "silhouettectl series check s key",
            "silhouettectl series check s --public-key 00",
            "silhouettectl agent s",
            "silhouettectl agent --public-key 00",
            "silhouettectl agent s --public-key 00 --listen 0.0.0.0:7606",
            "silhouettectl agent s --public-key 00 --deadline 0s",
            "silhouettectl cluster remove 0",
            "silhouettectl cluster add",
        ];
        for line in wrong {
            let error = parse(line).expect_err(line);
            assert_eq!(error.exit_code(), i32::from(Exit::Usage as u8), "{line}");
        }
    }

    #[test]
    fn help_leads_with_examples_and_ends_with_exit_codes() {
        let help = command().render_long_help().to_string();
        let [examples, usage, codes] = ["Examples:", "Usage:", "Exit codes:"].map(|part| help.find(part));
        assert!(examples.is_some() && examples < usage && usage < codes, "{help}");
    }

    #[test]
    fn every_command_has_an_example() {
        fn check(command: &clap::Command) {
            let before = command.get_before_help().map_or_default(ToString::to_string);
            assert!(before.starts_with("Examples:\n  silhouettectl"), "{}", command.get_name());
            command.get_subcommands().for_each(check);
        }
        check(&command());
    }
}
