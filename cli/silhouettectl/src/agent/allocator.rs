//! Makes glibc return the memory of replaced lists to the system.
//!
//! By default, glibc raises its threshold for separate mappings to the size of each large block that is freed. Later downloads
//! then go into each thread's arena and stay there, so an agent grew from 15 to 80 MB in six replacements. A fixed threshold prevents that.
//! Without unsafe code, it can be set only by a variable at the start of the process.

use std::{env, os::unix::process::CommandExt as _, process::Command};

use crate::failure::Failure;

/// Blocks of this many bytes get a mapping of their own. It is the value with which glibc begins.
const MMAP_THRESHOLD: (&str, &str) = ("MALLOC_MMAP_THRESHOLD_", "131072");
/// Twice as much, which is glibc's own ratio, so that checks do not return and fetch the same pages again and again.
const TRIM_THRESHOLD: (&str, &str) = ("MALLOC_TRIM_THRESHOLD_", "262144");

/// Runs this program again in the same process, with fixed thresholds. Returns if they are set already, or there is no glibc.
pub(super) fn restart_with_fixed_thresholds() -> Result<(), Failure> {
    let (variable, value) = MMAP_THRESHOLD;
    if !cfg!(all(target_os = "linux", target_env = "gnu")) || env::var_os(variable).is_some() {
        return Ok(());
    }
    let error = match env::current_exe() {
        Ok(program) => Command::new(program).args(env::args_os().skip(1)).envs([MMAP_THRESHOLD, TRIM_THRESHOLD]).exec(),
        Err(error) => error,
    };
    Err(Failure::Usage(format!("cannot restart with a setting for the allocator: {error}; set {variable}={value}")))
}
