//! Finds the programs under test: those of this checkout, and those of released versions.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};

/// The commits of the released versions. tests/tests.mk reads these lines.
const RELEASED: &str = "5f3fdd8e";
const V0_7: &str = "d94da2fa";
const V0_6: &str = "3aa3037d";
const V0_5: &str = "d82d2b70";
const V0_4: &str = "c71060cc";
const V0_3: &str = "783c33ba";
const V0_2: &str = "44871a4";
const V0_1: &str = "cd1cf39";

/// The variable that names another folder than `~/.cache/silhouette/released`.
const RELEASED_FOLDER: &str = "SILHOUETTE_RELEASED";

/// The variable that names a folder with other builds of this checkout's programs, such as those of `make build`.
const BINARIES_FOLDER: &str = "SILHOUETTE_BINARIES";

/// A version of the programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// This checkout.
    Current,
    /// The latest release, 0.8.
    Released,
    /// Release 0.7, which knows cluster versions up to 7.
    V0_7,
    /// Release 0.6, which knows cluster versions up to 7.
    V0_6,
    /// Release 0.5, which knows cluster versions up to 6.
    V0_5,
    /// Release 0.4, which knows cluster versions up to 5.
    V0_4,
    /// Release 0.3, which knows cluster versions up to 4.
    V0_3,
    /// Release 0.2, which knows cluster versions up to 3.
    V0_2,
    /// The first release. It has no TLS, and knows only cluster version 1.
    V0_1,
}

impl Version {
    /// The path of a program of this version, such as `silhouette-server`.
    pub fn program(self, name: &str) -> Result<PathBuf> {
        let make_target = if self == Self::Released { "released-programs" } else { "older-programs" };
        self.commit().map_or_else(|| binary(name), |commit| released(commit, name, make_target))
    }

    /// The commit of a release.
    pub fn commit(self) -> Option<&'static str> {
        match self {
            Self::Current => None,
            Self::Released => Some(RELEASED),
            Self::V0_7 => Some(V0_7),
            Self::V0_6 => Some(V0_6),
            Self::V0_5 => Some(V0_5),
            Self::V0_4 => Some(V0_4),
            Self::V0_3 => Some(V0_3),
            Self::V0_2 => Some(V0_2),
            Self::V0_1 => Some(V0_1),
        }
    }
}

/// The path of a program that Cargo built with the running one, such as `silhouette-server`.
pub fn binary(name: &str) -> Result<PathBuf> {
    let current = std::env::current_exe().context("cannot find the path of this program")?;
    let folder = current.parent().context("a program is in a folder")?;
    // Programs are in the profile's folder, such as `target/debug`; tests and benchmarks are in `deps` below it.
    let folder = folder.parent().filter(|_| folder.ends_with("deps")).unwrap_or(folder);
    let folder = std::env::var_os(BINARIES_FOLDER).map_or_else(|| folder.to_owned(), PathBuf::from);
    let path = folder.join(name);
    if !path.is_file() {
        let command = if folder.ends_with("release") { "cargo build --release --workspace" } else { "make programs" };
        bail!("{} is missing; run `{command}` first", path.display());
    }
    Ok(path)
}

fn released(commit: &str, name: &str, make_target: &str) -> Result<PathBuf> {
    let folder = match std::env::var_os(RELEASED_FOLDER) {
        Some(folder) => PathBuf::from(folder),
        None => PathBuf::from(std::env::var_os("HOME").context("HOME is not set")?).join(".cache/silhouette/released"),
    };
    let path = folder.join(commit).join(name);
    ensure!(path.is_file(), "{} is missing; run `make {make_target}` first", path.display());
    Ok(path)
}
