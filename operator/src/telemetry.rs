//! The operator's logs on stderr, metrics for Prometheus, and health probes.
//!
//! No log line, metric or label carries a key, a value, a query, a seed, or a credential.

mod metrics;

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
};

use axum::{
    Router,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
pub use metrics::{Metrics, PassOutcome};
use silhouette_telemetry::Logs;
pub use silhouette_telemetry::{LogError, LogFormat, LogWriter};
use tokio::net::TcpListener;
use tracing_subscriber::{Registry, layer::SubscriberExt as _, util::SubscriberInitExt as _};

/// Silences libraries that log each failed request; this crate logs the same errors with their context.
const LOGS: Logs = Logs {
    quiet: "kube_client=off,kube_runtime=warn,hyper=warn,hyper_util=warn,tower=warn,h2=warn",
    asked_by: "--log-level",
    example: "info,silhouette_operator::controller=debug",
};

/// Writes log lines that pass `filter` to stderr, until the returned writer is dropped.
///
/// # Errors
/// If the filter is invalid, or a subscriber is already installed.
pub fn start_logs(format: LogFormat, filter: &str) -> Result<LogWriter, LogError> {
    let (lines, writer) = LOGS.lines(format, filter)?;
    Registry::default().with(lines).try_init().map_err(|_| LogError::Started)?;
    Ok(writer)
}

/// Phases of the process, in order. It never returns to an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Waiting for the API server or for the resource definition.
    Starting,
    /// Standing by: another operator holds the Lease.
    StandingBy,
    /// Holding the Lease and reading the existing clusters.
    Loading,
    Active,
}

impl Phase {
    const ALL: [Self; 4] = [Self::Starting, Self::StandingBy, Self::Loading, Self::Active];

    /// The text that `/readyz` returns.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Starting => "waiting for the API server and the definition of SilhouetteCluster",
            Self::StandingBy => "standing by: another operator holds the lease",
            Self::Loading => "active, reading existing clusters",
            Self::Active => "active",
        }
    }

    /// Whether the process is ready. A stand-by is ready, too.
    pub const fn is_ready(self) -> bool {
        matches!(self, Self::StandingBy | Self::Active)
    }
}

/// The current phase of the process, which decides whether it is ready.
#[derive(Debug, Default)]
pub struct Readiness(AtomicU8);

impl Readiness {
    pub fn enter(&self, phase: Phase) {
        self.0.store(phase as u8, Ordering::Relaxed);
    }

    pub fn phase(&self) -> Phase {
        Phase::ALL.get(usize::from(self.0.load(Ordering::Relaxed))).copied().unwrap_or(Phase::Starting)
    }
}

/// The content type that Prometheus prefers.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

#[derive(Clone)]
struct Endpoints {
    metrics: Arc<Metrics>,
    readiness: Arc<Readiness>,
}

/// Answers probes and scrapes until it is dropped.
pub async fn serve(listener: TcpListener, metrics: Arc<Metrics>, readiness: Arc<Readiness>) -> io::Result<()> {
    axum::serve(listener, router(metrics, readiness)).await
}

fn router(metrics: Arc<Metrics>, readiness: Arc<Readiness>) -> Router {
    Router::new()
        .route("/healthz", get(health))
        .route("/livez", get(health))
        .route("/readyz", get(ready))
        .route("/metrics", get(scrape))
        .with_state(Endpoints { metrics, readiness })
}

/// Always succeeds: an operator that cannot renew its Lease ends by itself.
async fn health() -> Response {
    response(StatusCode::OK, "ok\n".to_owned())
}

async fn ready(State(endpoints): State<Endpoints>) -> Response {
    let phase = endpoints.readiness.phase();
    let status = if phase.is_ready() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    response(status, format!("{}\n", phase.as_str()))
}

async fn scrape(State(endpoints): State<Endpoints>) -> Response {
    match endpoints.metrics.to_text() {
        Ok(text) => ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response(),
        Err(error) => response(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot encode metrics: {error}\n")),
    }
}

/// Builds a response that must not be cached.
fn response(status: StatusCode, text: String) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], text).into_response()
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
    };

    use super::*;

    /// The status line and the body that a real connection gets.
    async fn get_over_tcp(path: &str, readiness: &Arc<Readiness>) -> (String, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let serving = tokio::spawn(serve(listener, Arc::new(Metrics::default()), Arc::clone(readiness)));
        let mut connection = TcpStream::connect(address).await.expect("it listens");
        let request = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
        connection.write_all(request.as_bytes()).await.expect("it reads");
        let mut response = String::new();
        connection.read_to_string(&mut response).await.expect("it answers");
        serving.abort();
        let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
        (head.lines().next().unwrap_or_default().to_owned(), body.to_owned())
    }

    #[tokio::test]
    async fn a_standby_is_ready_and_an_operator_that_is_still_loading_is_not() {
        let readiness = Arc::new(Readiness::default());
        for (phase, status) in [
            (Phase::Starting, "HTTP/1.1 503 Service Unavailable"),
            (Phase::StandingBy, "HTTP/1.1 200 OK"),
            (Phase::Loading, "HTTP/1.1 503 Service Unavailable"),
            (Phase::Active, "HTTP/1.1 200 OK"),
        ] {
            readiness.enter(phase);
            assert_eq!(get_over_tcp("/readyz", &readiness).await, (status.to_owned(), format!("{}\n", phase.as_str())));
            assert_eq!(get_over_tcp("/healthz", &readiness).await.0, "HTTP/1.1 200 OK");
        }
    }

    #[tokio::test]
    async fn metrics_are_open_metrics_text() {
        let (status, body) = get_over_tcp("/metrics", &Arc::new(Readiness::default())).await;
        assert_eq!(status, "HTTP/1.1 200 OK");
        assert!(body.contains("silhouette_operator_is_leader 0") && body.ends_with("# EOF\n"), "{body}");
    }
}
