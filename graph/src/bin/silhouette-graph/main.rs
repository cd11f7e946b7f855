//! `silhouette-graph`: private computation on graphs, on one machine or as a worker of a run over a cluster.
//!
//! Results go to standard output and to the file that `--output` names, everything else to standard error. Results that
//! reveal edges go only to files that nobody but their owner can read.

#![forbid(unsafe_code)]

mod arguments;
mod compute;
mod job;
mod output;
mod parts;
mod plot;
mod progress;
mod server;
mod simulate;

use std::process::ExitCode;

use arguments::{Arguments, Command};
use silhouette_connection::with_flag_names;
use tokio::{runtime::Runtime, signal::ctrl_c};

/// Shells use the same code after Ctrl-C.
const INTERRUPTED: u8 = 130;

fn main() -> ExitCode {
    let Arguments { command } = Arguments::read();
    let outcome = Runtime::new().map_err(anyhow::Error::from).and_then(|runtime| {
        runtime.block_on(async {
            tokio::select! {
                outcome = run(command) => outcome.map(|()| ExitCode::SUCCESS),
                _ = ctrl_c() => Ok(ExitCode::from(INTERRUPTED)),
            }
        })
    });
    outcome.unwrap_or_else(|error| {
        progress::report(&format!("error: {}", with_flag_names(&sentence(&error))));
        ExitCode::FAILURE
    })
}

/// An error and its causes, each once: the library's errors already end with their cause.
fn sentence(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |sentence, cause| match &*sentence {
        "" => cause,
        message if message.ends_with(&cause) => sentence,
        message => format!("{message}: {cause}"),
    })
}

async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Cores(cores) => cores.run().await,
        Command::Degrees(degrees) => degrees.run().await,
        Command::Densest(densest) => densest.run().await,
        Command::Triangles(triangles) => triangles.run().await,
        Command::Simulate(simulate) => simulate.run().await,
        Command::Split(split) => split.run(),
        Command::Ledger(ledger) => ledger.run(),
    }
}
