//! What a test needs of the machine. Where that is missing the test is skipped, and says so.
//!
//! With `SILHOUETTE_REQUIRE_ALL=1`, as in CI, it fails instead.

use std::{
    env,
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    thread,
};

use anyhow::{Result, ensure};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};

use super::namespaces;

const REQUIRE_ALL: &str = "SILHOUETTE_REQUIRE_ALL";
/// Names a file to which each skipped test adds what it lacks, for the summary of `make test`.
const SKIPPED_FILE: &str = "SILHOUETTE_SKIPPED";

/// Ends the calling test with `Ok(())` unless the machine meets all of these [`Need`]s.
#[macro_export]
macro_rules! needs {
    ($($need:expr),+) => {
        if $crate::needs::is_skipped(&[$($need),+])? {
            return Ok(());
        }
    };
}

/// Something that not every machine or user has.
#[derive(Debug, Clone, Copy)]
pub enum Need {
    /// `/proc`, the programs of util-linux, and file names of arbitrary bytes.
    Linux,
    /// Root on Linux. Nodes protect their memory, so nobody else may use their files in `/proc`.
    Root,
    /// The right to create network and mount namespaces, which root has outside of containers.
    Namespaces,
    /// Namespaces, the right to use loop devices, and the programs that make a disk that can lose power.
    LoopDevices,
    /// A program on the `PATH`.
    Program(&'static str),
    /// A hard limit of at least this many open files.
    OpenFiles(u64),
    /// No hard limit on the size of core dumps.
    CoreDumps,
}

impl Need {
    /// What is missing, or `None` if the need is met.
    fn missing(self) -> Result<Option<String>> {
        Ok(match self {
            Self::Linux => (!cfg!(target_os = "linux")).then(|| "Linux".to_owned()),
            Self::Root => {
                let is_root = fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0);
                (!is_root).then(|| "root on Linux".to_owned())
            }
            Self::Namespaces => {
                // On a thread of its own, whose namespaces end with it.
                let entered = thread::spawn(namespaces::enter).join();
                let entered = entered.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
                entered.err().map(|error| format!("root on Linux ({error:#})"))
            }
            Self::LoopDevices => {
                for need in [Self::Namespaces, Self::Program("mkfs.ext4"), Self::Program("cc")] {
                    if let Some(missing) = need.missing()? {
                        return Ok(Some(missing));
                    }
                }
                File::open("/dev/loop-control").err().map(|error| format!("loop devices ({error})"))
            }
            Self::Program(name) => {
                let path = env::var_os("PATH").unwrap_or_default();
                let found = env::split_paths(&path).any(|folder| folder.join(name).is_file());
                (!found).then(|| format!("the program {name}"))
            }
            Self::OpenFiles(count) => {
                let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
                (hard < count).then(|| format!("{count} open files (`ulimit -Hn` allows {hard})"))
            }
            Self::CoreDumps => {
                let (_, hard) = getrlimit(Resource::RLIMIT_CORE)?;
                (hard != RLIM_INFINITY).then(|| "core dumps (`ulimit -Hc` limits them)".to_owned())
            }
        })
    }
}

/// Whether the calling test has to be skipped. If so, prints its name and the reason. Tests use the macro `needs!`.
pub fn is_skipped(needs: &[Need]) -> Result<bool> {
    for need in needs {
        if let Some(missing) = need.missing()? {
            return report_skipped(&missing).map(|()| true);
        }
    }
    Ok(false)
}

/// Prints and counts the calling test as skipped for lack of something, or fails if no test may be skipped.
pub fn report_skipped(missing: &str) -> Result<()> {
    let required = env::var_os(REQUIRE_ALL).is_some_and(|value| !value.is_empty() && value != "0");
    ensure!(!required, "this test needs {missing}, and {REQUIRE_ALL} forbids skipping it");
    // The test runner names each thread after its test.
    let line = format!("SKIPPED {}: it needs {missing}\n", thread::current().name().unwrap_or("a test"));
    // The test runner would hide what `eprintln!` prints.
    io::stderr().write_all(line.as_bytes())?;
    if let Some(path) = env::var_os(SKIPPED_FILE) {
        // In one write, since tests run at the same time.
        File::options().append(true).open(path)?.write_all((missing.replace('\n', " ") + "\n").as_bytes())?;
    }
    Ok(())
}
