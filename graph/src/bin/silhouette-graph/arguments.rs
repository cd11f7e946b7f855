//! Defines the command line.

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use silhouette_connection::{HEADING, ignore_empty_variables};

use crate::{
    compute::{Cores, Degrees, Densest, Katz},
    parts::{Ledger, Part, Split},
    simulate::Simulate,
    totals::{Clustering, Groups, Histogram, Triangles},
};

/// Help pages start with examples, because most users look for a line to adapt.
const HELP: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

const CONNECTION_HEADING: &str = "Connection options (with --run)";
const TRUST: &str = "Which nodes to trust [default: majority for --queries, triangles and clustering, which then need \
                     three or more endpoints; else any-node]";

/// Analyse a graph while protecting its edges with local differential privacy.
///
/// Each worker holds a partition of the graph, with the neighbours of its own vertices, and publishes only noisy
/// values. Epsilon limits what others can learn about any one edge: 0.1 protects well, 1 protects moderately, and 10
/// hardly protects at all. Each partition has a ledger, which adds up the epsilon of all runs and keeps the total
/// within a privacy budget.
#[derive(Debug, Parser)]
#[command(
    name = "silhouette-graph",
    version,
    before_help = "\
Examples:
  Simulate a k-core decomposition with four workers, and see its accuracy:
    silhouette-graph cores friends.txt --publish --epsilon 1 --local 4

  Compare the accuracy of several epsilons:
    silhouette-graph simulate cores friends.txt --epsilon 0.1,0.5,1 --runs 20 \\
      --plot accuracy.svg

  Make a partition from your own edges, then join a run on a cluster:
    silhouette-graph part contacts.csv --vertices people.csv --worker north \\
      --to north.txt
    silhouette-graph cores north.txt --run friends-1 --worker north \\
      --workers north,south --epsilon 0.5 --packed --output cores.csv

The input is an edge list, or a partition made by the part or split command.
Edge lists may come from SNAP, Matrix Market, NetworkX, pandas, R or Gephi,
and their vertices may be numbers or names.",
    after_help = "\
Exit codes: 0 done, 1 failed, 2 invalid usage, 130 interrupted.
See docs/guides/graph-analysis.md for what is protected, and what is not, and
docs/reference/algorithms.md for the methods and their accuracy."
)]
pub(crate) struct Arguments {
    /// The command to run.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Cores(Cores),
    Degrees(Degrees),
    Densest(Densest),
    Katz(Katz),
    Triangles(Triangles),
    Clustering(Clustering),
    Histogram(Histogram),
    Groups(Groups),
    Simulate(Simulate),
    Split(Split),
    Part(Part),
    Ledger(Ledger),
}

impl Arguments {
    /// Parses the process's command line. Exits for `--help`, `--version` and usage errors.
    pub(crate) fn read() -> Self {
        Self::from_arg_matches(&command().get_matches()).unwrap_or_else(|error| error.exit())
    }
}

/// The complete command line. Every help page has the same layout, and empty environment variables count as not set.
fn command() -> clap::Command {
    fn arranged(command: clap::Command) -> clap::Command {
        command.help_template(HELP).mut_subcommands(arranged).mut_args(|argument| match argument.get_help_heading() {
            Some(HEADING) if argument.get_id() == "trust" => argument.help_heading(CONNECTION_HEADING).help(TRUST),
            Some(HEADING) => argument.help_heading(CONNECTION_HEADING),
            _ => argument,
        })
    }
    ignore_empty_variables(arranged(Arguments::command()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        Arguments::from_arg_matches(&command().try_get_matches_from(line.split(' '))?)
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
    fn every_command_has_an_example() {
        for command in command().get_subcommands() {
            let before = command.get_before_help().map_or_default(ToString::to_string);
            assert!(before.starts_with("Examples:\n  silhouette-graph"), "{}", command.get_name());
        }
    }

    #[test]
    fn invalid_arguments_are_refused() {
        for line in [
            "silhouette-graph cores",
            "silhouette-graph cores f.txt",
            "silhouette-graph cores f.txt --epsilon 0",
            "silhouette-graph cores f.txt --epsilon 1 --local 0",
            "silhouette-graph cores f.txt --epsilon 1 --run r",
            "silhouette-graph cores f.txt --epsilon 1 --run r --worker w",
            "silhouette-graph cores f.txt --epsilon 1 --local 2 --run r --worker w --workers 2",
            "silhouette-graph cores f.txt --epsilon 1 --publish --releases 2",
            "silhouette-graph cores f.txt --epsilon 1 --run r --worker w --workers 0",
            "silhouette-graph cores f.txt --epsilon 1 --run r --worker w --workers two",
            "silhouette-graph cores f.txt --epsilon 1 --columns 1",
            "silhouette-graph groups f.txt --epsilon 1",
            "silhouette-graph katz f.txt --epsilon 1 --damping 0",
            "silhouette-graph katz f.txt --epsilon 1 --damping NaN",
            "silhouette-graph simulate groups f.txt --epsilon 1 --by team",
            "silhouette-graph split f.txt --to parts",
            "silhouette-graph part f.txt --vertices v.txt --to mine.txt",
            "silhouette-graph simulate paths f.txt --epsilon 1",
            "silhouette-graph split f.txt --workers 0 --to parts",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
        for line in [
            "silhouette-graph cores f.txt --epsilon 1",
            "silhouette-graph triangles f.txt --epsilon 0.5 --run r --worker w --workers 2 --endpoints a:1,b:2",
            "silhouette-graph simulate cores f.txt --epsilon 0.1,1",
        ] {
            assert!(parse(line).is_ok(), "{line}");
        }
    }
}
