//! Sets up a node's log, and changes its filter.

use silhouette_telemetry::{AuditWriter, LogFormat, Logs, audit_lines, replace_filter};
pub use silhouette_telemetry::{LogError, write_or_give_up};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::{
    Layer as _, Registry, filter::Targets, layer::SubscriberExt as _, util::SubscriberInitExt as _,
};

use super::traces::Traces;

/// The raft library is quiet, since it logs each step of an election; this crate logs the important ones itself. The
/// tracing library is quiet, too: this crate reports when spans cannot be sent.
const LOGS: Logs = Logs {
    quiet: "raft=warn,opentelemetry=off,opentelemetry_sdk=off,opentelemetry-otlp=off",
    asked_by: "--log-level, RUST_LOG or log.level",
    example: "info,silhouette_server::consensus=debug",
};

/// This crate. Only its spans are sent to a collector.
const OWN_TARGET: &str = "silhouette_server";

/// Keep it until the program ends: when it is dropped, it writes the remaining lines, within a time limit.
#[derive(Debug)]
#[must_use = "lines are written only until it is dropped"]
pub struct LogWriter {
    _audit: AuditWriter,
    _others: silhouette_telemetry::LogWriter,
}

/// Writes audit lines, and lines that pass `filter`, to standard error until the returned writer is dropped, and sends the spans of calls
/// to `traces`.
///
/// # Errors
/// If the filter is invalid, or the process already has a subscriber.
pub fn start_logs(format: LogFormat, filter: &str, traces: Option<&Traces>) -> Result<LogWriter, LogError> {
    let (lines, writer) = LOGS.lines(format, filter)?;
    let spans = traces.map(|traces| {
        tracing_opentelemetry::layer()
            .with_tracer(traces.tracer())
            .with_location(false)
            .with_threads(false)
            .with_tracked_inactivity(false)
            .with_filter(Targets::new().with_target(OWN_TARGET, LevelFilter::INFO))
    });
    let (audit, audit_writer) = audit_lines(format);
    Registry::default().with(lines).with(audit).with(spans).try_init().map_err(|_| LogError::Started)?;
    Ok(LogWriter { _audit: audit_writer, _others: writer })
}

/// Maximum length of a filter that is set by a call, in bytes.
const MAX_FILTER_BYTES: usize = 1_024;

/// Whether an administrator may set this filter by a call. At `trace`, libraries log parts of requests, which may hold
/// other callers' tokens. A mistyped level is refused too, since it reads as a module to trace.
pub(crate) fn is_allowed_filter(filter: &str) -> bool {
    filter.len() <= MAX_FILTER_BYTES
        && LOGS.filter(filter).is_ok_and(|filter| filter.max_level_hint().is_some_and(|max| max <= LevelFilter::DEBUG))
}

/// Logs what passes `filter` from now on.
pub(crate) fn change_filter(filter: &str) -> Result<(), LogError> {
    let parsed = LOGS.filter(filter)?;
    // Before the change, so that the log shows why it fell silent.
    tracing::warn!(filter, "an administrator changed the log level");
    replace_filter(parsed);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::{io, sync::Arc};

    use parking_lot::Mutex;
    use tracing_slog::TracingSlogDrain;
    use tracing_subscriber::fmt;

    use super::*;

    #[derive(Clone, Default)]
    struct LogBuffer(Arc<Mutex<Vec<u8>>>);

    impl io::Write for LogBuffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Which lines pass a filter: two of the raft library about an election, and one of this crate.
    fn written(filter: &str) -> String {
        let buffer = LogBuffer::default();
        let writer = buffer.clone();
        let lines =
            fmt::layer().with_writer(move || writer.clone()).with_filter(LOGS.filter(filter).expect("a filter"));
        // As in `context`: otherwise a test that runs in parallel could decide whether these lines are enabled.
        let _another = tracing::Dispatch::new(Registry::default());
        tracing::subscriber::with_default(Registry::default().with(lines), || {
            let raft = slog::Logger::root(TracingSlogDrain, slog::o!());
            slog::info!(raft, # "raft::raft", "became pre-candidate at term 2");
            tracing::info!("a leader is known");
        });
        String::from_utf8(buffer.0.lock().clone()).expect("lines are text")
    }

    #[test]
    fn elections_are_reported_by_this_crate_alone_unless_raft_is_asked_for() {
        for filter in ["info", "trace", "debug,silhouette_server=trace"] {
            let lines = written(filter);
            assert!(lines.contains("a leader is known") && !lines.contains("pre-candidate"), "{filter}: {lines}");
        }
        assert!(written("info,raft=info").contains("pre-candidate"));
    }
}
