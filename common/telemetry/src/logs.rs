//! Writes log lines: compact on a terminal, and one JSON document per line elsewhere.

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    env, io,
    io::IsTerminal,
    panic,
    sync::{OnceLock, mpsc},
    thread,
    time::Duration,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tracing::Subscriber;
use tracing_appender::non_blocking::{ErrorCounter, NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::{
    EnvFilter, Layer,
    filter::{FilterExt as _, filter_fn},
    fmt::{self, MakeWriter},
    registry::LookupSpan,
    reload,
};

use crate::AUDIT_TARGET;

/// Maximum number of lines that wait to be written to standard error; further ones are dropped. They take up a few
/// megabytes at most.
const MAX_WAITING_LINES: usize = 16 << 10;

/// How long a program waits for its last lines to be written when it ends: slightly longer than the library's own
/// limit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Counts dropped lines. There is only one standard error per process, and so only one counter.
static DROPPED: OnceLock<ErrorCounter> = OnceLock::new();

/// Replaces the filter of the process's log.
static REPLACE_FILTER: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// Logs what passes `filter` from now on. Does nothing in a process without a log.
pub fn replace_filter(filter: EnvFilter) {
    if let Some(replace) = REPLACE_FILTER.get() {
        replace(filter);
    }
}

/// Number of lines that were dropped because standard error was not read fast enough.
pub fn dropped_lines() -> u64 {
    DROPPED.get().map_or(0, |dropped| dropped.dropped_lines() as u64)
}

/// Writes lines to standard error on a separate thread, so that the program does not block if the reader stops reading.
/// Keep it until the program ends: when it is dropped, it writes the remaining lines, within a time limit.
#[derive(Debug)]
#[must_use = "lines are written only until it is dropped"]
pub struct LogWriter {
    worker: Option<WorkerGuard>,
}

impl LogWriter {
    /// Starts the process's writer; also returns the handle through which it receives lines.
    fn start() -> (NonBlocking, Self) {
        let (lines, worker) = NonBlockingBuilder::default()
            .lossy(true)
            .buffered_lines_limit(MAX_WAITING_LINES)
            .thread_name("log")
            .finish(io::stderr());
        DROPPED.get_or_init(|| lines.error_counter());
        log_panics();
        (lines, Self { worker: Some(worker) })
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        let worker = self.worker.take();
        write_or_give_up(move || drop(worker));
    }
}

/// Runs `write`, which writes to standard output or standard error before the program ends, and waits for it only for a
/// limited time, since the reader may have stopped reading.
pub fn write_or_give_up(write: impl FnOnce() + Send + 'static) {
    let (done, ended) = mpsc::channel();
    thread::spawn(move || {
        write();
        done.send(()).ok();
    });
    ended.recv_timeout(EXIT_TIMEOUT).ok();
}

/// Sends panics to the log. By default, the panicking thread writes to standard error itself; if nothing reads that,
/// the thread would block, and with it whatever waits for the thread.
fn log_panics() {
    panic::set_hook(Box::new(|panic| {
        let backtrace = Backtrace::capture();
        let backtrace = (backtrace.status() == BacktraceStatus::Captured).then(|| tracing::field::display(backtrace));
        tracing::error!(thread = thread::current().name(), backtrace, "{panic}");
    }));
}

/// Log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Compact on a terminal, JSON elsewhere.
    #[default]
    Auto,
    /// Short, human-readable lines.
    Compact,
    /// One JSON document per line.
    Json,
}

impl LogFormat {
    /// A layer that writes lines of this format to `writer`, which leads to standard error.
    pub(crate) fn layer<S>(self, writer: impl for<'a> MakeWriter<'a> + Send + Sync + 'static) -> Lines<S>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let terminal = io::stderr().is_terminal();
        let lines = fmt::layer().with_writer(writer);
        match self {
            Self::Compact => lines.compact().with_ansi(terminal && allows_colour()).boxed(),
            Self::Auto if terminal => lines.compact().with_ansi(allows_colour()).boxed(),
            // A line includes the call or pass that it belongs to; outer spans would add nothing useful.
            Self::Auto | Self::Json => lines.json().flatten_event(true).with_span_list(false).with_ansi(false).boxed(),
        }
    }
}

/// Why logging cannot be set up.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogError {
    /// The filter is invalid.
    #[error("{filter:?} ({asked_by}) is not a valid log level or filter such as {example}: {source}")]
    Filter {
        /// The filter, as it was given.
        filter: String,
        /// Where users set the filter.
        asked_by: &'static str,
        /// A valid filter.
        example: &'static str,
        /// Why the filter is invalid.
        source: tracing_subscriber::filter::ParseError,
    },
    /// The process already has a subscriber.
    #[error("logging is already set up")]
    Started,
}

/// The layer of a subscriber that writes log lines.
pub(crate) type Lines<S> = Box<dyn Layer<S> + Send + Sync>;

/// A program's log settings.
#[derive(Debug, Clone, Copy)]
pub struct Logs {
    /// Default filter for noisy targets. Users can override it by naming a target.
    pub quiet: &'static str,
    /// Where users set the filter, for error messages.
    pub asked_by: &'static str,
    /// A valid filter, for error messages.
    pub example: &'static str,
}

impl Logs {
    /// Returns a layer that writes lines passing `filter` to standard error, and the writer behind it.
    ///
    /// # Errors
    /// [`LogError::Filter`].
    pub fn lines<S>(&self, format: LogFormat, filter: &str) -> Result<(Lines<S>, LogWriter), LogError>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let (filter, handle) = reload::Layer::<_, S>::new(self.filter(filter)?);
        // It fails only once the subscriber is gone.
        REPLACE_FILTER.get_or_init(|| Box::new(move |filter| handle.reload(filter).unwrap_or_default()));
        let (waiting, writer) = LogWriter::start();
        // Without a hint, this filter would make every event of any level worth asking about.
        let others = filter_fn(|metadata| metadata.target() != AUDIT_TARGET).with_max_level_hint(tracing::Level::TRACE);
        let filter = filter.and(others);
        Ok((format.layer(waiting).with_filter(filter).boxed(), writer))
    }

    /// Parses `filter`, on top of the default filter for noisy targets.
    ///
    /// # Errors
    /// [`LogError::Filter`].
    pub fn filter(&self, filter: &str) -> Result<EnvFilter, LogError> {
        // Later directives win, so users can override the default.
        EnvFilter::try_new(format!("{},{filter}", self.quiet)).map_err(|source| LogError::Filter {
            filter: filter.to_owned(),
            asked_by: self.asked_by,
            example: self.example,
            source,
        })
    }
}

/// Follows the conventions `NO_COLOR` and `TERM=dumb`.
fn allows_colour() -> bool {
    env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && env::var_os("TERM").is_none_or(|term| term != "dumb")
}

#[cfg(test)]
mod tests {
    use std::{
        io::Write,
        sync::{Arc, Mutex},
    };

    use super::*;

    /// Collects lines in memory.
    #[derive(Clone, Default)]
    struct LogBuffer(Arc<Mutex<Vec<u8>>>);

    impl Write for LogBuffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().expect("it is not poisoned").write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_panic_is_a_line_of_the_log() {
        let buffer = LogBuffer::default();
        let writer = buffer.clone();
        let lines = tracing_subscriber::fmt().json().with_writer(move || writer.clone()).finish();
        let before = panic::take_hook();
        log_panics();
        let panicked =
            tracing::subscriber::with_default(lines, || panic::catch_unwind(|| panic!("a broken invariant")));
        panic::set_hook(before);
        assert!(panicked.is_err());
        let log = String::from_utf8(buffer.0.lock().expect("it is not poisoned").clone()).expect("text");
        assert!(log.contains(r#""level":"ERROR""#) && log.contains("a broken invariant"), "{log}");
    }

    const LOGS: Logs = Logs { quiet: "library=off", asked_by: "--log-level", example: "info,ours=debug" };

    #[test]
    fn a_filter_that_does_not_parse_is_named() {
        let error = LOGS.filter("ours=loud").expect_err("there is no such level").to_string();
        assert!(
            error.starts_with(
                r#""ours=loud" (--log-level) is not a valid log level or filter such as info,ours=debug: "#
            ),
            "{error}"
        );
    }

    #[test]
    fn libraries_are_quiet_unless_they_are_asked_for_by_name() {
        let quiet = LOGS.filter("debug").expect("a filter").to_string();
        assert!(quiet.contains("library=off"), "{quiet}");
        let filter = LOGS.filter("info,library=debug").expect("a filter").to_string();
        assert!(filter.contains("library=debug") && !filter.contains("library=off"), "{filter}");
    }
}
