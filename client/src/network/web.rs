//! Reads at a URL, as browsers do: by gRPC-Web over HTTP/1.1, which passes proxies and gateways.
//!
//! # Invariants
//! - Nothing that a server sends comes back to it: there are no cookies, no HTTP cache, and no memory of redirects.
//! - A token goes only to the origin of its endpoint, and a proxy's credentials only to the proxy.
//! - A redirect never leads from `https` to `http`.

mod connector;
mod frames;
mod status;

use std::{
    collections::HashMap,
    env,
    sync::Arc,
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use connector::WebConnector;
use http::{
    HeaderMap, HeaderValue, Method, Request, Response, StatusCode,
    header::{AUTHORIZATION, CONTENT_TYPE, LOCATION, PROXY_AUTHORIZATION, TE, USER_AGENT},
    uri::Scheme,
};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper_util::{
    client::legacy::Client,
    rt::{TokioExecutor, TokioTimer},
};
use parking_lot::Mutex;
use silhouette_http::{Proxies, retry_after};
use silhouette_tls::{ServerName, TlsError, WebTls};
use tokio::time::Instant;
use tonic::body::Body;
use url::Url;

use super::{Address, Dialer, Failure, failure::innermost, metered::Meter};
use crate::Error;

/// The path of the only service that a URL has.
const SERVICE: &str = "/silhouette.v1.Retrieval/";
const MAX_REDIRECTS: usize = 5;
/// Less than the minute after which most gateways close an idle connection.
const IDLE_TIME: Duration = Duration::from_secs(50);
/// The longest time for which one `Retry-After` holds up other calls, so that a mistaken one does not stop a reader for hours.
const LONGEST_HOLD: Duration = Duration::from_mins(1);

/// What a client's connections to URLs share.
#[derive(Debug)]
pub(crate) struct Web {
    proxies: Proxies,
    dialer: Dialer,
    /// A system without CAs can still read at `http` URLs.
    tls: Result<WebTls, TlsError>,
    server_name: Option<ServerName<'static>>,
    /// The time limits for a TCP connection, and for that together with its tunnel and handshakes.
    dial_timeout: Duration,
    open_timeout: Duration,
    /// The URLs that have sent `Retry-After`, with their status and the end of the pause.
    holds: Mutex<HashMap<Address, (StatusCode, Instant)>>,
}

impl Web {
    /// Reads the proxy variables of the environment. Fails if an endpoint needs one that is malformed.
    pub(crate) fn new(
        endpoints: &[Address],
        dialer: Dialer,
        dial_timeout: Duration,
        open_timeout: Duration,
        tls: Result<WebTls, TlsError>,
        server_name: Option<ServerName<'static>>,
    ) -> Result<Self, Error> {
        let proxies = Proxies::read(|name| env::var(name).ok());
        for url in endpoints.iter().filter(|endpoint| endpoint.is_url() && !endpoint.is_loopback()) {
            proxies.named_for(url.as_str()).map_err(|error| Error::InvalidArgument(error.to_string()))?;
        }
        Ok(Self { proxies, dialer, tls, server_name, dial_timeout, open_timeout, holds: Mutex::default() })
    }

    /// The host and port of the proxy for an endpoint, without its credentials.
    pub(crate) fn proxy_name(&self, address: &Address) -> Option<String> {
        Some(connector::host_and_port(self.proxies.choose(&address.as_str().parse().ok()?).ok()??.uri()))
    }
}

/// A pool of connections to one URL, which are opened as they are needed.
#[derive(Debug)]
pub(super) struct WebChannel {
    web: Arc<Web>,
    address: Address,
    meter: Meter,
    client: Client<WebConnector, Full<Bytes>>,
}

impl WebChannel {
    pub(super) fn new(web: Arc<Web>, address: Address, meter: Meter) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIME)
            .build(WebConnector::new(Arc::clone(&web), meter.clone()));
        Self { web, address, meter, client }
    }

    /// Translates a request of gRPC into gRPC-Web, and its response back.
    pub(super) async fn call(self: Arc<Self>, request: Request<Body>) -> Result<Response<Body>, Failure> {
        let (mut head, body) = request.into_parts();
        if !head.uri.path().starts_with(SERVICE) {
            return Err(Failure::NotAtUrl);
        }
        // In one piece, since some proxies refuse a request without a length.
        let body = body.collect().await.map_err(|status| Failure::from_status(&status))?.to_bytes();
        head.headers.remove(TE);
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc-web+proto"));
        let mut response = self.fetch(Method::POST, head.uri.path(), head.headers, body).await?;
        if response.status() == StatusCode::OK && is_grpc(response.headers()) {
            let meter = Meter::new();
            response.extensions_mut().insert(meter.clone());
            let note = move |frame| {
                meter.note_arrival();
                frame
            };
            return Ok(response.map(|body| frames::to_grpc(body.map_frame(note))));
        }
        Err(status::of_response(response.status(), response.headers()))
    }

    /// Asks whether a server behind the URL is ready. A gateway need not route this path, so only a server error counts against it.
    pub(super) async fn probe(&self) -> Result<(), Failure> {
        let response = self.fetch(Method::GET, "/readyz", HeaderMap::new(), Bytes::new()).await?;
        let status = response.status();
        if status.is_server_error() { Err(status::of_response(status, response.headers())) } else { Ok(()) }
    }

    /// Sends a request, unless the URL has asked for a pause that is not over yet.
    async fn fetch(
        &self,
        method: Method,
        path: &str,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Incoming>, Failure> {
        let hold = self.web.holds.lock().get(&self.address).copied();
        if let Some((status, end)) = hold.filter(|(_, end)| *end > Instant::now()) {
            return Err(status::throttled(status, Some(end - Instant::now())));
        }
        let response = self.follow_redirects(method, path, headers, body).await?;
        let status = response.status();
        if status::is_temporary(status)
            && let Some(pause) = retry_after(response.headers(), SystemTime::now())
        {
            self.web.holds.lock().insert(self.address.clone(), (status, Instant::now() + pause.min(LONGEST_HOLD)));
            return Err(status::throttled(status, Some(pause)));
        }
        Ok(response)
    }

    async fn follow_redirects(
        &self,
        method: Method,
        path: &str,
        mut headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Incoming>, Failure> {
        // Web application firewalls refuse requests without one.
        headers.insert(USER_AGENT, HeaderValue::from_static("silhouette"));
        let mut url = format!("{}{}", self.address, path.trim_start_matches('/'));
        for _ in 0..=MAX_REDIRECTS {
            let request = Request::builder().method(&method).uri(&url).body(Full::new(body.clone()));
            let mut request = request.map_err(|_| Failure::foreign("it redirects to an invalid URL"))?;
            request.headers_mut().clone_from(&headers);
            let response = self.send(request).await?;
            let Some((from, to)) = redirect(&url, &response) else { return Ok(response) };
            if to.origin() != from.origin() {
                headers.remove(AUTHORIZATION);
            }
            url = to.into();
        }
        Err(Failure::foreign(format!("it redirects more than {MAX_REDIRECTS} times")))
    }

    async fn send(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Incoming>, Failure> {
        // With TLS, the credentials go into the request for the tunnel instead.
        if request.uri().scheme() == Some(&Scheme::HTTP)
            && let Ok(Some(proxy)) = self.web.proxies.choose(request.uri())
            && let Some(credentials) = proxy.basic_auth()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        self.client.request(request).await.map_err(|error| match Failure::find(&error) {
            Some(failure) => failure.clone(),
            None if self.meter.read().is_http2 => {
                Failure::foreign("it speaks only HTTP/2; if it is a client address, write it as HOST:PORT")
            }
            None => Failure::Broken(innermost(&error)),
        })
    }
}

/// The old and the new URL of a redirect that may be followed. Other statuses would turn the call into a GET without its body.
fn redirect(url: &str, response: &Response<Incoming>) -> Option<(Url, Url)> {
    let keeps_body = matches!(response.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    let location = response.headers().get(LOCATION).filter(|_| keeps_body)?.to_str().ok()?;
    let from = Url::parse(url).ok()?;
    let to = from.join(location).ok().filter(|to| ["https", from.scheme()].contains(&to.scheme()))?;
    Some((from, to))
}

/// Whether a response has the content type of gRPC or gRPC-Web.
pub(super) fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
}
