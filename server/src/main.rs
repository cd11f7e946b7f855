//! The program `silhouette-server`, which runs one node or one mirror.

use std::{
    env,
    fmt::Display,
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{Command, ExitCode},
    time::{Duration, Instant},
};

use clap::Parser as _;
#[cfg(feature = "default")]
use silhouette_features as _;
use silhouette_server::{
    config::{Arguments, EffectiveConfiguration, Settings, advice_for_silhouette_db, reference},
    daemon::{self, NodeError},
    process::{self, Allowance},
    telemetry::{self, Traces},
};
use tikv_jemallocator::Jemalloc;
use tokio::runtime;

/// Exit code if the node could not start, or stopped after an error.
const FAILED: u8 = 1;

/// Exit code for invalid flags or configuration.
const MISUSED: u8 = 2;

/// Time limit for tasks to finish with the database, far longer than a single call to it takes.
const CLOSING_LIMIT: Duration = Duration::from_secs(10);

/// With glibc's allocator a round keeps up to 10 MiB more, and with mimalloc a Ready round takes two to five times its
/// memory. `RocksDB` uses it, too.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// jemalloc keeps freed pages briefly, including those of large allocations; a background thread then returns them to the
/// operating system. More arenas would keep more memory. Admission by memory relies on these settings. On macOS there is no
/// background thread, so an idle node keeps freed memory until it allocates again.
#[expect(unsafe_code, reason = "jemalloc looks for its settings under this name, as a pointer to a C string")]
#[cfg_attr(target_vendor = "apple", unsafe(export_name = "_rjem_malloc_conf"))]
#[cfg_attr(not(target_vendor = "apple"), unsafe(export_name = "malloc_conf"))]
static ALLOCATOR_SETTINGS: &[u8; 67] = b"narenas:4,dirty_decay_ms:300,muzzy_decay_ms:0,oversize_threshold:0\0";

/// The static C++ library takes seeds from this function if the builder's C library has it. The server would then need
/// glibc 2.36, which RHEL 9 and Ubuntu 22.04 lack.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "it stands in for a function of the C library")]
#[unsafe(no_mangle)]
extern "C" fn arc4random() -> u32 {
    getrandom::u32().expect("Linux always has random bytes")
}

fn main() -> ExitCode {
    // Must come before any secret is read. If it fails, the node still works, and logs a warning.
    let asked = [
        ("cannot disable core dumps, which would contain secrets", process::forbid_core_dumps()),
        ("cannot raise the limit on open files", process::raise_open_files()),
    ];
    // Once the file has been replaced, as by an upgrade, Linux no longer gives its path.
    let program = env::current_exe();
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) => return refuse(&error),
    };
    if arguments.print_config_reference {
        print(&reference());
        return ExitCode::SUCCESS;
    }
    let effective = match EffectiveConfiguration::read(&arguments, env::vars_os()) {
        Ok(effective) => effective.fitted(Allowance::read()),
        Err(error) => return complain(MISUSED, &error),
    };
    // Also if no node would start with it: the error follows, and the exit code.
    if arguments.print_config {
        print(&effective.annotated_yaml());
    }
    let settings = match Settings::of(effective, arguments.dev) {
        Ok(_) if arguments.print_config => return ExitCode::SUCCESS,
        Ok(settings) => settings,
        Err(error) => return complain(MISUSED, &error),
    };
    let runtime = match runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return complain(FAILED, &error),
    };
    // The trace exporter runs on this runtime.
    let entered = runtime.enter();
    let traces = match Traces::start(&settings.name) {
        Ok(traces) => traces,
        Err(error) => return complain(MISUSED, &error),
    };
    drop(entered);
    let log = &settings.configuration.log;
    let logs = match telemetry::start_logs(log.format, &log.level, traces.as_ref()) {
        Ok(logs) => logs,
        Err(error) => return complain(MISUSED, &error),
    };
    for (what, outcome) in asked {
        if let Err(error) = outcome {
            tracing::warn!(%error, "{what}");
        }
    }
    let outcome = runtime.block_on(daemon::run(settings));
    if let Some(traces) = traces {
        traces.stop();
    }
    // Tasks that are still running have nothing left to lose, since everything acknowledged is on disk. But they may be
    // using the database, which must be closed before the process exits and destroys what its C++ code needs.
    let closing = Instant::now();
    runtime.shutdown_timeout(CLOSING_LIMIT);
    if closing.elapsed() >= CLOSING_LIMIT {
        tracing::warn!(limit = ?CLOSING_LIMIT, "the database was still in use when the process ended");
    }
    if matches!(outcome, Err(NodeError::StorageRecovered)) {
        tracing::warn!("the data directory can be written again; restarting this node");
    } else if matches!(outcome, Err(NodeError::RecoveryRequested)) {
        tracing::warn!("restarting this node to recover its cluster");
    }
    // Flush the log first, so that the error is the last line.
    drop(logs);
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(cause @ (NodeError::StorageRecovered | NodeError::RecoveryRequested)) => start_again(program, &cause),
        Err(error) => complain(FAILED, &error),
    }
}

/// Answers a command line that clap has not accepted. That includes requests for the help or the version.
fn refuse(error: &clap::Error) -> ExitCode {
    let words: Option<Vec<_>> = env::args_os().skip(1).map(|word| word.into_string().ok()).collect();
    match words.filter(|_| error.use_stderr()).and_then(|words| advice_for_silhouette_db(&words)) {
        Some(advice) => complain(MISUSED, &advice),
        None => error.exit(),
    }
}

/// Replaces the process with the same program and arguments. If that fails, a supervisor has to restart the node.
fn start_again(program: io::Result<PathBuf>, cause: &NodeError) -> ExitCode {
    let mut arguments = env::args_os();
    let name = arguments.next();
    let error = match program {
        Ok(program) => Command::new(&program).arg0(name.unwrap_or(program.into())).args(arguments).exec(),
        Err(error) => error,
    };
    complain(FAILED, &format_args!("{cause}: {error}"))
}

/// Ignores errors: a reader that has seen enough, such as `head`, closes the pipe.
fn print(text: &str) {
    io::stdout().write_all(text.as_bytes()).ok();
}

fn complain(code: u8, error: &dyn Display) -> ExitCode {
    let line = format!("error: {error}\n");
    telemetry::write_or_give_up(move || {
        io::stderr().write_all(line.as_bytes()).ok();
    });
    ExitCode::from(code)
}
