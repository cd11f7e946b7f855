//! The operator's executable.

mod command;

use std::process::ExitCode;

use clap::Parser as _;
#[cfg(feature = "default")]
use silhouette_features as _;

use command::Arguments;

fn main() -> ExitCode {
    command::execute(Arguments::parse())
}
