//! Answers the lookups and downloads of browsers and other readers at a URL, by gRPC-Web over HTTP/1.1, on an address of its own.
//!
//! The client address would not do: its TLS handshake asks for a certificate, at which a browser may show a dialog, and
//! browsers would compete with workers for its connections.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    extract::{Request, State},
    middleware::{Next, from_fn_with_state, map_request},
    response::{IntoResponse as _, Response},
    routing::get,
};
use futures::{FutureExt as _, TryFutureExt as _};
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use tokio::{
    net::TcpListener,
    select,
    time::{Instant, sleep, timeout},
};
use tonic::{service::Routes, transport::server::Connected as _};
use tonic_web::GrpcWebLayer;
use tower::{ServiceBuilder, ServiceExt as _, service_fn};
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::{
    access::{DOWNLOAD_METHOD, LOOKUP_METHODS},
    call_layer::CallLayer,
    config::WebSection,
    date_header::with_date,
    error::PUSHBACK,
    http_api::http1_server,
    limits::{
        Connection,
        connections::{Acceptor, Lifetime},
    },
    node::NodeHandle,
    telemetry::Port,
};

/// Headers that a page may send, besides the standard ones. The library `grpc-web` sends the last.
const REQUEST_HEADERS: [&str; 5] = ["content-type", "authorization", "grpc-timeout", "x-grpc-web", "x-user-agent"];
/// Headers that a page may read: those of a refusal.
const RESPONSE_HEADERS: [&str; 4] = ["grpc-status", "grpc-message", "grpc-status-details-bin", PUSHBACK];
/// How long a browser may skip its preflight request, which costs a round trip: the most that Chromium accepts.
const PREFLIGHT_AGE: Duration = Duration::from_hours(2);

/// What a person sees who opens the address.
const PURPOSE: &str = "this address answers only lookups by gRPC-Web\n";

/// Serves the lookups among `services` until the node is leaving, then finishes the calls in flight.
pub(super) async fn serve_browsers(listener: TcpListener, node: &NodeHandle, services: Routes, layer: CallLayer) {
    let configuration = &node.settings().configuration;
    let (limits, idle_timeout) = (&configuration.limits, configuration.web.idle_timeout);
    let mut server = http1_server(limits);
    // This time begins as soon as a connection is idle.
    server.header_read_timeout(idle_timeout);
    let router = router(node, services, layer);
    let serve = |connection: Connection| {
        let first_timeout = limits.handshake_timeout;
        let secured = connection.secured(node.access().clone(), Arc::clone(node.audit()), Port::Web, first_timeout);
        let (server, router, node) = (server.clone(), router.clone(), node.clone());
        let Lifetime { age, grace } = Lifetime::draw(limits, false);
        async move {
            let Ok(connection) = secured.await else { return };
            let (caller, expiry, is_used) = (connection.connect_info(), Instant::now() + age, AtomicBool::new(false));
            let node = &node;
            let service = service_fn(|mut request: Request<_>| {
                is_used.store(true, Ordering::Relaxed);
                request.extensions_mut().insert(caller.clone());
                router.clone().oneshot(request).map_ok(move |response| announce_end(with_date(response), node, expiry))
            });
            let mut served = pin!(server.serve_connection(TokioIo::new(connection), TowerToHyperService::new(service)));
            let is_silent = sleep(first_timeout).map(|()| !is_used.load(Ordering::Relaxed));
            // Errors are ignored: the browser has noticed them, or is gone.
            select! {
                _ = &mut served => return,
                true = is_silent => return,
                () = node.leaving().cancelled() => {}
                // By now it would have ended, unless its client does not read the last response.
                () = sleep(age + idle_timeout) => {}
            }
            served.as_mut().graceful_shutdown();
            timeout(grace, served).await.ok();
        }
    };
    Acceptor::for_browsers(listener, limits, node.metrics()).serve(node.leaving().cancelled(), serve).await;
}

/// Makes a response the last of its connection if that is old, the node is shutting down, or connections are running out.
/// Closing an idle connection instead would fail a request that a proxy is sending at that moment.
fn announce_end(mut response: Response, node: &NodeHandle, expiry: Instant) -> Response {
    let open = node.metrics().limits().connections(Port::Web).get();
    let is_crowded = 4 * open > 3 * i64::from(node.settings().configuration.limits.web_connections.get());
    if Instant::now() >= expiry || node.is_draining() || is_crowded {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

fn router(node: &NodeHandle, services: Routes, layer: CallLayer) -> Router {
    let web = Arc::new(node.settings().configuration.web.clone());
    let lookups = ServiceBuilder::new().layer(GrpcWebLayer::new()).layer(layer).service(services);
    let methods = LOOKUP_METHODS.into_iter().chain([DOWNLOAD_METHOD]);
    let router = methods.fold(Router::new(), |router, path| router.route_service(path, lookups.clone()));
    let listed = Arc::clone(&web);
    let cors = CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(move |origin, _| is_listed(&listed, origin)))
        .allow_methods(Method::POST)
        .allow_headers(REQUEST_HEADERS.map(HeaderName::from_static))
        .expose_headers(RESPONSE_HEADERS.map(HeaderName::from_static))
        .max_age(PREFLIGHT_AGE);
    router
        .route("/", get(ready))
        .route("/readyz", get(ready))
        .with_state(node.clone())
        .fallback(async || (StatusCode::NOT_FOUND, PURPOSE))
        .layer(map_request(async |request| restore_content_type(request)))
        .layer(from_fn_with_state(web, guard))
        .layer(cors)
}

/// For load balancers that can check only the port to which they send traffic. The public does not learn which check fails.
async fn ready(State(node): State<NodeHandle>) -> Response {
    let is_ready = node.verdict().ready && !node.is_draining();
    let (status, word) =
        if is_ready { (StatusCode::OK, "ready") } else { (StatusCode::SERVICE_UNAVAILABLE, "not ready") };
    (status, [(header::CACHE_CONTROL, "no-store")], format!("{word}\n{PURPOSE}")).into_response()
}

/// Pages label their requests as `text/plain`, for which browsers need no preflight. Any page can send such a request, so this relies
/// on [`guard`].
fn restore_content_type(mut request: Request) -> Request {
    if let Some(given) = request.headers_mut().get_mut(header::CONTENT_TYPE)
        && given.as_bytes().starts_with(b"text/plain")
    {
        *given = HeaderValue::from_static("application/grpc-web+proto");
    }
    request
}

fn is_listed(web: &WebSection, origin: &HeaderValue) -> bool {
    web.origins.iter().any(|listed| listed == "*" || listed == origin)
}

/// Limits the time until a response begins, and refuses pages of other origins. CORS alone would not stop a page whose host name
/// resolves to this node.
async fn guard(State(web): State<Arc<WebSection>>, request: Request, next: Next) -> Response {
    if request.headers().get(header::ORIGIN).is_some_and(|origin| !is_listed(&web, origin)) {
        return (StatusCode::FORBIDDEN, "the origin of this page is not in the node's --web-origins\n").into_response();
    }
    timeout(web.call_timeout, next.run(request)).await.unwrap_or_else(|_| StatusCode::GATEWAY_TIMEOUT.into_response())
}
