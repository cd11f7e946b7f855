//! The requests that a node answers on its HTTP address: probes and metrics, for kubelets, load balancers and
//! Prometheus.

use std::{fmt::Write as _, future::pending, sync::Arc};

use axum::{
    Extension, Router,
    extract::{MatchedPath, RawQuery, Request, State},
    http::{HeaderMap, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{net::TcpListener, task::spawn_blocking, time::timeout};
use tonic::transport::server::Connected as _;

use crate::{
    access::Facts,
    config::LimitsSection,
    date_header::with_date,
    error::ApiError,
    limits::{CallerInfo, Connection, connections::Acceptor},
    node::NodeHandle,
    readiness::{Liveness, Verdict},
    telemetry::{Exposition, Port},
};

/// Serves probes and scrapes until the future is dropped.
pub(crate) async fn serve(listener: TcpListener, node: NodeHandle) {
    serve_connections(listener, router(node.clone()), &node).await;
}

fn router(node: NodeHandle) -> Router {
    Router::new()
        .route("/health", get(health))
        .route("/livez", get(health))
        .route("/ready", get(ready))
        .route("/readyz", get(ready))
        .route("/startupz", get(started))
        .route("/metrics", get(metrics))
        .layer(middleware::from_fn_with_state(node.clone(), count))
        .with_state(node)
}

async fn health(State(node): State<NodeHandle>) -> Response {
    respond(describe_liveness(&node.liveness()))
}

async fn ready(State(node): State<NodeHandle>, RawQuery(query): RawQuery) -> Response {
    respond(describe_verdict(&node.verdict(), is_verbose(query.as_deref())))
}

async fn started(State(node): State<NodeHandle>) -> Response {
    respond(describe_start(node.is_started()))
}

async fn metrics(
    State(node): State<NodeHandle>,
    Extension(caller): Extension<CallerInfo>,
    headers: HeaderMap,
) -> Response {
    let facts = Facts::from_address(caller.address);
    if let Err(error) = node.access().authorise_scrape(&caller.protection, &headers, &facts) {
        node.audit().refuse("ReadMetrics", &facts, error.reason());
        let status = match error {
            ApiError::Forbidden { .. } => StatusCode::FORBIDDEN,
            _ => StatusCode::UNAUTHORIZED,
        };
        return respond((status, format!("{error}\n")));
    }
    let accept = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let exposition = Exposition::asked_by(accept);
    let written = spawn_blocking(move || node.metrics_text()).await;
    match written {
        Ok(Ok(text)) => ([(header::CONTENT_TYPE, exposition.content_type())], exposition.write(text)).into_response(),
        Ok(Err(error)) => metrics_error(&error),
        Err(error) => metrics_error(&error),
    }
}

fn metrics_error(error: &dyn std::error::Error) -> Response {
    respond((StatusCode::INTERNAL_SERVER_ERROR, format!("cannot write metrics: {error}\n")))
}

/// Counts a request by its route.
async fn count(State(node): State<NodeHandle>, request: Request, next: Next) -> Response {
    let path = request.extensions().get::<MatchedPath>().map(|path| path.as_str().to_owned());
    let response = next.run(request).await;
    node.metrics().requests().answered(path.as_deref(), response.status().as_u16());
    response
}

/// Probe results must not be cached.
fn respond((status, text): ProbeResult) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], text).into_response()
}

/// The result of a probe: a status code and a human-readable text.
type ProbeResult = (StatusCode, String);

/// Fails if a restart would help.
fn describe_liveness(liveness: &Liveness) -> ProbeResult {
    match liveness {
        Liveness::Alive => passes(),
        Liveness::Stalled { silence } => {
            fails(format!("the raft thread has been stalled for {:.1} s\n", silence.as_secs_f64()))
        }
    }
}

/// Whether the node is ready. A failure always lists each check.
fn describe_verdict(verdict: &Verdict, verbose: bool) -> ProbeResult {
    match (verdict.ready, verbose) {
        (true, false) => passes(),
        (true, true) => (StatusCode::OK, list_checks(verdict)),
        (false, _) => fails(list_checks(verdict)),
    }
}

/// Whether storage is open and recovered.
fn describe_start(started: bool) -> ProbeResult {
    if started { passes() } else { fails("the data directory is not open yet\n".to_owned()) }
}

/// Whether a query string asks for every check: `verbose`, with or without a value.
fn is_verbose(query: Option<&str>) -> bool {
    query.is_some_and(|query| query.split('&').any(|part| part == "verbose" || part.starts_with("verbose=")))
}

/// Lists one check per line, in the same format as the Kubernetes components.
fn list_checks(verdict: &Verdict) -> String {
    let mut text = String::new();
    for check in &verdict.checks {
        let line = if check.ok {
            writeln!(text, "[+]{} ok", check.name)
        } else {
            writeln!(text, "[-]{} failed: {}", check.name, check.message)
        };
        line.expect("a string takes any text");
    }
    if let Some(note) = &verdict.note {
        writeln!(text, "{note}").expect("a string takes any text");
    }
    text.push_str(if verdict.ready { "ready\n" } else { "not ready\n" });
    text
}

fn passes() -> ProbeResult {
    (StatusCode::OK, "ok\n".to_owned())
}

fn fails(text: String) -> ProbeResult {
    (StatusCode::SERVICE_UNAVAILABLE, text)
}

/// Maximum size of a request's headers, in bytes: the smallest value that hyper accepts. Kubelets and Prometheus send a
/// few hundred bytes.
const HEADER_BYTES: usize = 8 << 10;

/// Maximum number of header lines.
const HEADERS: usize = 64;

/// A server for HTTP/1 that bounds the size of headers and the wait for them.
pub(crate) fn http1_server(limits: &LimitsSection) -> http1::Builder {
    let mut server = http1::Builder::new();
    server
        .timer(TokioTimer::new())
        .header_read_timeout(limits.handshake_timeout)
        .max_headers(HEADERS)
        .max_buf_size(HEADER_BYTES);
    server
}

/// Serves connections until the future is dropped.
async fn serve_connections(listener: TcpListener, router: Router, node: &NodeHandle) {
    let limits = node.settings().configuration.limits.clone();
    let server = http1_server(&limits);
    let serve = |connection: Connection| {
        let secured =
            connection.secured(node.access().clone(), Arc::clone(node.audit()), Port::Http, limits.handshake_timeout);
        let (server, router) = (server.clone(), router.clone());
        let served = async move {
            let Ok(connection) = secured.await else { return };
            let dated = middleware::map_response(async |response: Response| with_date(response));
            let router = router.layer(Extension(connection.connect_info())).layer(dated);
            // Errors are ignored: the client has noticed them, or is gone.
            server.serve_connection(TokioIo::new(connection), TowerToHyperService::new(router)).await.ok();
        };
        // A client that has not read its response within the age limit for connections never will.
        timeout(limits.connection_age, served)
    };
    Acceptor::for_http(listener, &limits, node.metrics()).serve(pending(), serve).await;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use clap::Parser as _;
    use silhouette_proto::v1::Addresses;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
    };

    use super::*;
    use crate::{
        access::Access,
        config::{Arguments, Settings},
        readiness::{Check, CheckName},
    };

    /// Returns the status and the text of `GET path` from a node whose data directory is not open yet.
    async fn get(path: &str) -> (u16, String) {
        get_as(path, "*/*").await
    }

    /// Does the same with an `Accept` header.
    async fn get_as(path: &str, accept: &str) -> (u16, String) {
        let arguments =
            Arguments::try_parse_from(["silhouette-server", "--data-dir", "/nowhere"]).expect("the flags parse");
        let node = NodeHandle::new(
            Settings::new(&arguments).expect("the settings make sense"),
            Addresses::default(),
            Access::default(),
        );
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("it is bound");
        let server = tokio::spawn(serve(listener, node));
        let mut stream = TcpStream::connect(address).await.expect("it listens");
        let request = format!("GET {path} HTTP/1.1\r\nHost: node\r\nAccept: {accept}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("it is sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("it answers");
        server.abort();
        let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        (status, answer)
    }

    #[tokio::test]
    async fn a_starting_node_is_healthy_and_neither_started_nor_ready() {
        for path in ["/health", "/livez"] {
            assert_eq!(get(path).await.0, 200, "{path}");
        }
        for path in ["/startupz", "/ready", "/readyz", "/readyz?verbose"] {
            assert_eq!(get(path).await.0, 503, "{path}");
        }
        assert!(get("/ready").await.1.contains("[-]voter failed: the node is starting"));
    }

    #[tokio::test]
    async fn metrics_are_served_as_openmetrics() {
        let (status, text) = get_as("/metrics", "application/openmetrics-text; version=1.0.0").await;
        assert_eq!(status, 200);
        assert!(text.contains("application/openmetrics-text"), "{text}");
        assert!(text.contains("silhouette_build_info") && text.contains("silhouette_raft_has_leader 0"), "{text}");
        assert!(text.trim_end().ends_with("# EOF"), "{text}");
    }

    #[tokio::test]
    async fn metrics_are_served_in_the_older_format_to_a_client_that_does_not_ask() {
        let (status, text) = get("/metrics").await;
        assert_eq!(status, 200);
        assert!(text.contains("text/plain; version=0.0.4"), "{text}");
        assert!(text.contains("# TYPE silhouette_build_info gauge") && !text.contains("# EOF"), "{text}");
    }

    #[tokio::test]
    async fn other_paths_are_not_found() {
        assert_eq!(get("/").await.0, 404);
    }

    fn verdict(ready: bool) -> Verdict {
        let check = |name, ok, message: &str| Check::new(name, ok, || message.to_owned());
        let leader = check(CheckName::Leader, ready, if ready { "" } else { "has not heard from a leader for 4.0 s" });
        let note = (!ready).then(|| "all checks must pass for another 2.0 s".to_owned());
        Verdict { ready, checks: vec![check(CheckName::Voter, true, ""), leader], note }
    }

    #[test]
    fn a_ready_node_says_so_and_names_its_checks_when_asked() {
        assert_eq!(describe_verdict(&verdict(true), false), (StatusCode::OK, "ok\n".to_owned()));
        assert_eq!(
            describe_verdict(&verdict(true), true),
            (StatusCode::OK, "[+]voter ok\n[+]leader ok\nready\n".to_owned())
        );
    }

    #[test]
    fn a_node_that_is_not_ready_says_why() {
        let text = "[+]voter ok\n[-]leader failed: has not heard from a leader for 4.0 s\n\
                    all checks must pass for another 2.0 s\nnot ready\n";
        assert_eq!(describe_verdict(&verdict(false), false), (StatusCode::SERVICE_UNAVAILABLE, text.to_owned()));
    }

    #[test]
    fn a_stalled_raft_thread_is_unhealthy() {
        assert_eq!(describe_liveness(&Liveness::Alive).0, StatusCode::OK);
        let (status, text) = describe_liveness(&Liveness::Stalled { silence: Duration::from_secs(61) });
        assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
        assert!(text.contains("61.0 s"), "{text}");
    }

    #[test]
    fn verbose_must_be_a_whole_query_parameter() {
        for (query, verbose) in [
            (None, false),
            (Some(""), false),
            (Some("verbose"), true),
            (Some("a=1&verbose=true"), true),
            (Some("verbosely"), false),
        ] {
            assert_eq!(is_verbose(query), verbose, "{query:?}");
        }
    }
}
