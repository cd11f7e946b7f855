//! Sets up a node's log, and sends spans to a trace collector.

use std::{
    env,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use opentelemetry::{KeyValue, trace::TracerProvider as _};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithExportConfig as _};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    trace::{SdkTracer, SdkTracerProvider, SpanData},
};
pub use silhouette_telemetry::{LogError, LogWriter, write_or_give_up};
use silhouette_telemetry::{LogFormat, Logs, replace_filter};
use tonic::Code;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::{
    Layer as _, Registry, filter::Targets, layer::SubscriberExt as _, util::SubscriberInitExt as _,
};

/// The raft library is quiet, since it logs each step of an election; this crate logs the important ones itself. The
/// tracing library is quiet, too: this crate reports when spans cannot be sent.
const LOGS: Logs = Logs {
    quiet: "raft=warn,opentelemetry=off,opentelemetry_sdk=off,opentelemetry-otlp=off",
    asked_by: "--log-level, RUST_LOG or log.level",
    example: "info,silhouette_server::consensus=debug",
};

/// This crate. Only its spans are sent to a collector.
const OURS: &str = "silhouette_server";

/// Writes lines that pass `filter` to standard error until the returned writer is dropped, and sends the spans of calls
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
            .with_filter(Targets::new().with_target(OURS, LevelFilter::INFO))
    });
    Registry::default().with(lines).with(spans).try_init().map_err(|_| LogError::Started)?;
    Ok(writer)
}

/// Maximum length of a filter that is set by a call, in bytes.
const LONGEST_FILTER: usize = 1_024;

/// Whether an administrator may set this filter by a call. At `trace`, libraries log parts of requests, which may hold
/// other callers' tokens. A mistyped level is refused too, since it reads as a module to trace.
pub(crate) fn is_allowed_filter(filter: &str) -> bool {
    filter.len() <= LONGEST_FILTER
        && LOGS
            .filter(filter)
            .is_ok_and(|filter| filter.max_level_hint().is_some_and(|most| most <= LevelFilter::DEBUG))
}

/// Logs what passes `filter` from now on.
pub(crate) fn change_filter(filter: &str) -> Result<(), LogError> {
    let parsed = LOGS.filter(filter)?;
    // Before the change, so that the log shows why it fell silent.
    tracing::warn!(filter, "an administrator changed the log level");
    replace_filter(parsed);
    Ok(())
}

// Spans of calls are sent over OTLP if OpenTelemetry's standard variables ask for it.
//
// `OTEL_EXPORTER_OTLP_ENDPOINT` or `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` turns this on. `OTEL_SERVICE_NAME`,
// `OTEL_RESOURCE_ATTRIBUTES`, `OTEL_TRACES_SAMPLER` and `OTEL_BSP_*` have their usual meanings.

/// The variables that turn on traces.
const ENDPOINTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];

/// Time limit for sending a batch to the collector.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for sending the remaining spans at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// The service name in traces, unless `OTEL_SERVICE_NAME` sets another.
const SERVICE: &str = "silhouette-server";

static COLLECTED: OnceLock<()> = OnceLock::new();

/// Whether traces are collected.
pub(super) fn are_collected() -> bool {
    COLLECTED.get().is_some()
}

/// Sends spans until it is stopped.
#[derive(Debug)]
pub struct Traces {
    provider: SdkTracerProvider,
}

impl Traces {
    /// Starts to send the spans of node `name`, if the environment asks for it. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// If the variables are invalid. An unreachable collector is not an error.
    pub fn start(name: &str) -> Result<Option<Self>, ExporterBuildError> {
        if !ENDPOINTS.into_iter().any(is_set) {
            return Ok(None);
        }
        let exporter = SpanExporter::builder().with_tonic().with_timeout(EXPORT_TIMEOUT).build()?;
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(ReportingExporter { exporter, failing: AtomicBool::new(false) })
            .with_resource(resource(name))
            .build();
        COLLECTED.get_or_init(|| ());
        Ok(Some(Self { provider }))
    }

    pub(super) fn tracer(&self) -> SdkTracer {
        self.provider.tracer(SERVICE)
    }

    /// Sends the remaining spans, within a time limit. Blocks.
    pub fn stop(self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::debug!(%error, "could not send the last spans");
        }
    }
}

/// Whether a variable is set and not empty.
fn is_set(variable: &str) -> bool {
    env::var_os(variable).is_some_and(|value| !value.is_empty())
}

/// Identifies the node that the spans come from.
fn resource(name: &str) -> Resource {
    let builder = Resource::builder().with_attributes([
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("service.instance.id", name.to_owned()),
    ]);
    if is_set("OTEL_SERVICE_NAME") { builder.build() } else { builder.with_service_name(SERVICE).build() }
}

/// Logs once when the collector stops accepting spans, and once when it accepts them again. The library itself would
/// log every failed batch.
#[derive(Debug)]
struct ReportingExporter<E> {
    exporter: E,
    failing: AtomicBool,
}

impl<E: opentelemetry_sdk::trace::SpanExporter> opentelemetry_sdk::trace::SpanExporter for ReportingExporter<E> {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let outcome = self.exporter.export(batch).await;
        match (&outcome, self.failing.swap(outcome.is_err(), Ordering::Relaxed)) {
            (Err(error), false) => tracing::warn!(%error, "the trace collector does not accept spans; dropping them"),
            (Ok(()), true) => tracing::info!("the trace collector accepts spans again"),
            (Err(_), true) | (Ok(()), false) => {}
        }
        outcome
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.exporter.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

/// The code's name in OpenTelemetry's semantic conventions.
pub(super) fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

/// Whether a code is an error of the server, by the semantic conventions for server spans.
pub(super) fn is_fault(code: Code) -> bool {
    matches!(
        code,
        Code::Unknown
            | Code::DeadlineExceeded
            | Code::Unimplemented
            | Code::Internal
            | Code::Unavailable
            | Code::DataLoss
    )
}

#[cfg(test)]
mod tests {
    use std::{io, sync::Arc};

    use parking_lot::Mutex;
    use tracing_slog::TracingSlogDrain;
    use tracing_subscriber::fmt;

    use super::*;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Written {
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
        let written = Written::default();
        let writer = written.clone();
        let lines =
            fmt::layer().with_writer(move || writer.clone()).with_filter(LOGS.filter(filter).expect("a filter"));
        // As in `context`: otherwise a test that runs in parallel could decide whether these lines are enabled.
        let _another = tracing::Dispatch::new(Registry::default());
        tracing::subscriber::with_default(Registry::default().with(lines), || {
            let raft = slog::Logger::root(TracingSlogDrain, slog::o!());
            slog::info!(raft, # "raft::raft", "became pre-candidate at term 2");
            tracing::info!("a leader is known");
        });
        String::from_utf8(written.0.lock().clone()).expect("lines are text")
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
