//! Where the programs under test are: beside the one that runs, and those of the released version where
//! `make released-programs` has built them.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};

/// Commit of the released version; the Makefile reads it here.
const RELEASED: &str = "cd1cf39";

/// The variable that names another folder than `~/.cache/silhouette/released`.
const RELEASED_FOLDER: &str = "SILHOUETTE_RELEASED";

/// Which version of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    Current,
    /// The one that users have.
    Released,
}

impl Version {
    /// Path of this version's program, such as `silhouette-server`.
    pub fn program(self, name: &str) -> Result<PathBuf> {
        match self {
            Self::Current => binary(name),
            Self::Released => released(name),
        }
    }
}

/// Path of a program that Cargo built beside this one, such as `silhouette-server`.
pub fn binary(name: &str) -> Result<PathBuf> {
    let current = std::env::current_exe().context("cannot find the path of this program")?;
    // Binaries lie in `<target>/release`, test executables one folder deeper in `deps`.
    for folder in current.ancestors().skip(1).take(2) {
        let path = folder.join(name);
        if path.is_file() {
            return Ok(path);
        }
    }
    bail!("{name} is not beside {}; build it first: cargo build --release --bins (or make build)", current.display())
}

fn released(name: &str) -> Result<PathBuf> {
    let folder = match std::env::var_os(RELEASED_FOLDER) {
        Some(folder) => PathBuf::from(folder),
        None => PathBuf::from(std::env::var_os("HOME").context("HOME is not set")?).join(".cache/silhouette/released"),
    };
    let path = folder.join(RELEASED).join(name);
    ensure!(path.is_file(), "{} does not exist; build it first: make released-programs", path.display());
    Ok(path)
}
