//! `silhouettectl`: the command-line client of Silhouette.
//!
//! Each command has its own file with its arguments, examples and implementation. Data goes to standard output,
//! everything else to standard error. [`failure::Exit`] lists the exit codes.

#![forbid(unsafe_code)]

mod agent;
mod arguments;
mod certificates;
mod cluster;
mod destination;
mod failure;
mod help;
mod input;
mod job_report;
mod output;
mod report;
mod round;
mod row;
mod run;
mod series;
mod session;
mod terminal;
mod text;
mod token;
mod value_type;
mod verdicts;
mod version;

use std::process::ExitCode;

use arguments::{Arguments, Command};
use failure::{Exit, Failure};
use session::Session;
#[cfg(feature = "default")]
use silhouette_features as _;
use tokio::{runtime::Runtime, signal::ctrl_c};

/// The log filter of `--debug`: the client library's own steps, without the frames of every connection.
const DEBUG_FILTER: &str = "warn,silhouette_client=debug";

fn main() -> ExitCode {
    let Arguments { globals, command } = Arguments::read();
    // The agent has a log of its own.
    if globals.debug && !matches!(command, Command::Agent(_)) {
        let ours = tracing_subscriber::EnvFilter::new(DEBUG_FILTER);
        tracing_subscriber::fmt().with_env_filter(ours).with_ansi(false).with_writer(std::io::stderr).init();
    }
    let session = Session::new(globals);
    let report = command.job_report();
    let outcome = run(&session, command);
    if let Some(sentence) = outcome.as_ref().err().and_then(Failure::sentence) {
        session.terminal.report(&sentence);
    }
    match report {
        Some(path) => job_report::finish(&path, session.terminal, &outcome).into(),
        None => outcome.unwrap_or_else(|failure| failure.exit()).into(),
    }
}

fn run(session: &Session, command: Command) -> Result<Exit, Failure> {
    let runtime = Runtime::new()?;
    let is_agent = matches!(command, Command::Agent(_));
    let outcome = runtime.block_on(async {
        tokio::select! {
            outcome = dispatch(session, command) => outcome,
            never = session.report_long_wait(), if !is_agent => never,
            _ = ctrl_c() => Err(Failure::Interrupted),
        }
    });
    // A thread that is still waiting for standard input must not keep the process alive.
    runtime.shutdown_background();
    outcome
}

async fn dispatch(session: &Session, command: Command) -> Result<Exit, Failure> {
    match command {
        Command::Cluster(command) => command.run(session).await,
        Command::Round(command) => command.run(session).await,
        Command::Run(command) => command.run(session).await,
        Command::Series(command) => command.run(session).await,
        Command::Agent(command) => command.run(session).await,
        Command::Certificates(command) => command.run(session).await,
        Command::Token(command) => command.run(session).await,
        Command::Report(command) => command.run(session).await,
        Command::Version(command) => command.run(session).await,
        Command::Completion(command) => command.run(&mut arguments::command()),
        Command::Man(command) => command.run(arguments::command()),
    }
}
