//! `silhouette-graph`: differentially private computation on graphs, on one machine or as a worker of a run over a cluster.
//!
//! Results go to standard output and to the file that `--output` names, everything else to standard error. Results that
//! reveal edges go only to files that nobody but their owner can read.

#![forbid(unsafe_code)]

mod arguments;
mod compute;
mod destination;
mod input;
mod job;
mod local;
mod output;
mod parts;
mod progress;
mod results;
mod server;
mod simulate;
mod summary;
mod totals;

use std::{
    process::{self, ExitCode},
    sync::Arc,
    time::Duration,
};

use arguments::{Arguments, Command};
use tokio::{runtime::Runtime, signal::ctrl_c, sync::Notify, time::sleep};

/// Shells use the same code after Ctrl-C.
const INTERRUPTED: u8 = 130;

fn main() -> ExitCode {
    let Arguments { command } = Arguments::read();
    let outcome = Runtime::new().map_err(anyhow::Error::from).and_then(|runtime| {
        let interrupted = Arc::new(Notify::new());
        runtime.spawn(watch_for_interrupt(Arc::clone(&interrupted)));
        runtime.block_on(async {
            tokio::select! {
                outcome = run(command) => outcome.map(|()| ExitCode::SUCCESS),
                () = interrupted.notified() => {
                    job::withdraw().await;
                    Ok(ExitCode::from(INTERRUPTED))
                }
            }
        })
    });
    outcome.unwrap_or_else(|error| {
        progress::report(&format!("error: {}", sentence(&error)));
        ExitCode::FAILURE
    })
}

/// Lets the command clean up after Ctrl-C, and ends the process if the command is too busy computing to do that. Files are
/// written completely or not at all, and a local node gets the signal itself.
async fn watch_for_interrupt(interrupted: Arc<Notify>) {
    const CLEANING_UP: Duration = Duration::from_millis(500);
    if ctrl_c().await.is_ok() {
        interrupted.notify_one();
        sleep(CLEANING_UP).await;
        job::withdraw().await;
        process::exit(INTERRUPTED.into());
    }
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
        Command::Katz(katz) => katz.run().await,
        Command::Triangles(triangles) => triangles.run().await,
        Command::Clustering(clustering) => clustering.run().await,
        Command::Histogram(histogram) => histogram.run().await,
        Command::Groups(groups) => groups.run().await,
        Command::Simulate(simulate) => simulate.run().await,
        Command::Split(split) => split.run(),
        Command::Part(part) => part.run(),
        Command::Ledger(ledger) => ledger.run(),
    }
}
