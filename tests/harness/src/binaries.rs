//! Finds the programs under test: those of this checkout, and those of the last release.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};

/// The commit of the last release. tests/tests.mk reads this line.
///
/// After a release, also name its commit in `docs/operating/upgrading.md`, and begin the changelog again, keeping its warnings about
/// stored data. Add an archive to `released_data_opens_whole.rs`, replace the package of `web/tests/released.test.ts` and the list
/// in `released-addresses.txt`, and delete the code that only the programs of the release before it needed.
const RELEASED: &str = "ebb55650";

/// The variable that names another folder than `~/.cache/silhouette/released`.
const RELEASED_FOLDER: &str = "SILHOUETTE_RELEASED";

/// The variable that names a folder with other builds of this checkout's programs, such as those of `make build`.
const BINARIES_FOLDER: &str = "SILHOUETTE_BINARIES";

/// A version of the programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// This checkout.
    Current,
    /// The last release, 0.10.
    Released,
}

impl Version {
    /// The path of a program of this version, such as `silhouette-server`.
    pub fn program(self, name: &str) -> Result<PathBuf> {
        self.commit().map_or_else(|| binary(name), |commit| released(commit, name))
    }

    /// The commit of a release.
    pub fn commit(self) -> Option<&'static str> {
        (self == Self::Released).then_some(RELEASED)
    }
}

/// The path of a program that Cargo built with the running one, such as `silhouette-server`.
pub fn binary(name: &str) -> Result<PathBuf> {
    let current = std::env::current_exe().context("cannot find the path of this program")?;
    let folder = current.parent().context("a program is in a folder")?;
    // Programs are in the profile's folder, such as `target/debug`; tests and benchmarks are in `build/PACKAGE/HASH/out` below it.
    let folder = folder.ancestors().nth(4).filter(|_| folder.ends_with("out")).unwrap_or(folder);
    let folder = std::env::var_os(BINARIES_FOLDER).map_or_else(|| folder.to_owned(), PathBuf::from);
    let path = folder.join(name);
    if !path.is_file() {
        let command = if folder.ends_with("release") { "cargo build --release --workspace" } else { "make programs" };
        bail!("{} is missing; run `{command}` first", path.display());
    }
    Ok(path)
}

fn released(commit: &str, name: &str) -> Result<PathBuf> {
    let folder = match std::env::var_os(RELEASED_FOLDER) {
        Some(folder) => PathBuf::from(folder),
        None => PathBuf::from(std::env::var_os("HOME").context("HOME is not set")?).join(".cache/silhouette/released"),
    };
    let path = folder.join(commit).join(name);
    ensure!(path.is_file(), "{} is missing; run `make released-programs` first", path.display());
    Ok(path)
}
