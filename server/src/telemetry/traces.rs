//! Spans of calls are sent over OTLP if OpenTelemetry's standard variables ask for it.
//!
//! `OTEL_EXPORTER_OTLP_ENDPOINT` or `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` turns this on. `OTEL_SERVICE_NAME`,
//! `OTEL_RESOURCE_ATTRIBUTES`, `OTEL_TRACES_SAMPLER` and `OTEL_BSP_*` have their usual meanings, and so have the two switches that
//! turn it off, which the library does not read.

use std::{
    env,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use opentelemetry::{Key, KeyValue, trace::TracerProvider as _};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithExportConfig as _, WithTonicConfig as _};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    resource::{EnvResourceDetector, ResourceDetector as _},
    trace::{SdkTracer, SdkTracerProvider, SpanData},
};
use tonic::{Code, transport::ClientTlsConfig};

/// The variables that turn on traces. The first takes precedence.
const ENDPOINTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];

/// Time limit for sending a batch to the collector.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for sending the remaining spans at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// The service name in traces, unless the environment sets another.
const SERVICE: &str = "silhouette-server";

static COLLECTED: OnceLock<()> = OnceLock::new();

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
        let is_off = has_value("OTEL_SDK_DISABLED", "true") || has_value("OTEL_TRACES_EXPORTER", "none");
        let Some(endpoint) = ENDPOINTS.into_iter().find_map(value).filter(|_| !is_off) else { return Ok(None) };
        let mut exporter = SpanExporter::builder().with_tonic().with_timeout(EXPORT_TIMEOUT);
        // Reading the roots fails on a machine that has none, which plaintext does not need.
        if !endpoint.starts_with("http://") {
            exporter = exporter.with_tls_config(ClientTlsConfig::new().with_native_roots());
        }
        let exporter = exporter.build()?;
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

/// The value of a variable, unless that is empty.
fn value(variable: &str) -> Option<String> {
    env::var(variable).ok().filter(|value| !value.is_empty())
}

fn has_value(variable: &str, expected: &str) -> bool {
    value(variable).is_some_and(|value| value.eq_ignore_ascii_case(expected))
}

/// Identifies the node that the spans come from.
fn resource(name: &str) -> Resource {
    let builder = Resource::builder().with_attributes([
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("service.instance.id", name.to_owned()),
    ]);
    let is_named = value("OTEL_SERVICE_NAME").is_some()
        || EnvResourceDetector::new().detect().get(&Key::from_static_str("service.name")).is_some();
    if is_named { builder.build() } else { builder.with_service_name(SERVICE).build() }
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
pub(crate) fn code_name(code: Code) -> &'static str {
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
