//! The agent's routes, and what a request must meet to reach them. `openapi.json` describes both.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use humantime::format_rfc3339_seconds;
use hyper::{
    HeaderMap, Method, Request, StatusCode,
    body::Incoming,
    header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, HOST, HeaderValue, ORIGIN},
    http::uri::Authority,
};
use percent_encoding::percent_decode_str;
use serde::Serialize;
use tokio::time::{Instant, timeout_at};

use super::{
    check::{Check, read_check},
    error::{ApiError, Mistake},
    list::ServedList,
    metrics::{Metrics, OPEN_METRICS},
};
use crate::verdicts::Answer;

/// The longest body, in bytes: a kilobyte for each of the most keys.
const MAX_BODY_BYTES: usize = 1 << 20;
const JSON: &str = "application/json";

type Response = hyper::Response<Full<Bytes>>;

/// What an address serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Port {
    /// Everything, on loopback.
    Checks,
    /// Probes and metrics, for callers on other machines.
    Probes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Route {
    Check,
    Readiness,
    Liveness,
    Metrics,
    Description,
}

impl Port {
    const fn routes(self) -> &'static [Route] {
        match self {
            Self::Checks => &[Route::Check, Route::Readiness, Route::Liveness, Route::Metrics, Route::Description],
            Self::Probes => &[Route::Readiness, Route::Liveness, Route::Metrics],
        }
    }
}

impl Route {
    const fn method(self) -> &'static str {
        if matches!(self, Self::Check) { "POST" } else { "GET" }
    }

    const fn path(self) -> &'static str {
        match self {
            Self::Check => "/v1/lists/{series}/check",
            Self::Readiness => "/readyz",
            Self::Liveness => "/livez",
            Self::Metrics => "/metrics",
            Self::Description => "/openapi.json",
        }
    }

    /// If the path is this route's, the series in it, which may contain slashes; empty for a route without one.
    fn series_in(self, path: &str) -> Option<&str> {
        match self.path().split_once("{series}") {
            Some((before, after)) => path.strip_prefix(before)?.strip_suffix(after),
            None => (path == self.path()).then_some(""),
        }
    }
}

/// The body of an error. It shares no field with an answer, so a caller that decodes it as one finds no verdict.
#[derive(Debug, Serialize)]
struct ErrorBody<'a> {
    error: &'a ApiError,
}

/// The body of `/readyz`.
#[derive(Debug, Serialize)]
struct Readiness<'a> {
    ready: bool,
    lists: Vec<ListReadiness<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListReadiness<'a> {
    series: &'a str,
    ready: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    round_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    possibly_old: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ApiError>,
}

impl<'a> ListReadiness<'a> {
    fn of(list: &'a ServedList) -> Self {
        let status = list.status();
        let expires_at = status.expires_at().map(|time| format_rfc3339_seconds(time).to_string());
        let (round_id, possibly_old) = status.edition.map(|edition| (edition.round_id, edition.possibly_old)).unzip();
        let error = status.problem;
        Self { series: list.name(), ready: error.is_none(), round_id, possibly_old, expires_at, error }
    }
}

/// Answers requests.
#[derive(Debug)]
pub(super) struct Routes {
    lists: Vec<Arc<ServedList>>,
    metrics: Metrics,
    /// How long a request may take, from the end of its headers.
    pub(super) deadline: Duration,
}

impl Routes {
    pub(super) fn new(lists: Vec<Arc<ServedList>>, deadline: Duration) -> Self {
        Self { lists, metrics: Metrics::default(), deadline }
    }

    pub(super) async fn answer(&self, port: Port, request: Request<Incoming>) -> Response {
        self.try_answer(port, request).await.unwrap_or_else(|error| self.failure(&error))
    }

    async fn try_answer(&self, port: Port, request: Request<Incoming>) -> Result<Response, ApiError> {
        let (until, (head, body)) = (Instant::now() + self.deadline, request.into_parts());
        // Even a refused body is read, or its sender might see a reset connection instead of the refusal.
        let body = timeout_at(until, read_body(body)).await;
        refuse_web_pages(port, &head.headers)?;
        let (route, series) = find_route(port, head.uri.path())?;
        // Hyper leaves the body out of the response to HEAD.
        let method = if head.method == Method::HEAD { Method::GET } else { head.method };
        if method != route.method() {
            let mut response = self.failure(&Mistake::WrongMethod.with(format!("use {}", route.method())));
            response.headers_mut().insert(ALLOW, HeaderValue::from_static(route.method()));
            return Ok(response);
        }
        Ok(match route {
            Route::Check => {
                let list = self.find_list(series)?;
                require_json(&head.headers)?;
                let body = body.map_err(|_| Mistake::SlowBody.with("the body did not arrive within --deadline"))??;
                self.check(list, read_check(&body)?, until).await?
            }
            Route::Readiness => self.readiness(),
            Route::Liveness => respond(StatusCode::OK, "text/plain", "ok\n"),
            Route::Metrics => respond(
                StatusCode::OK,
                OPEN_METRICS,
                self.metrics.to_text(&self.lists).expect("a string takes any text"),
            ),
            Route::Description => respond(StatusCode::OK, JSON, include_str!("openapi.json")),
        })
    }

    fn find_list(&self, encoded_name: &str) -> Result<&ServedList, ApiError> {
        let name = percent_decode_str(encoded_name).decode_utf8_lossy();
        self.lists.iter().map(Arc::as_ref).find(|list| list.name() == name).ok_or_else(|| {
            let names: Vec<_> = self.lists.iter().map(|list| list.name()).collect();
            Mistake::UnknownSeries.with(format!("this agent serves only these series: {}", names.join(", ")))
        })
    }

    async fn check(&self, list: &ServedList, check: Check, until: Instant) -> Result<Response, ApiError> {
        let checked =
            list.check(check, until).await.inspect_err(|error| self.metrics.count_failure(list.name(), error))?;
        self.metrics.count_answer(list.name(), checked.edition.possibly_old);
        Ok(respond_with_json(StatusCode::OK, &Answer::from(checked)))
    }

    fn readiness(&self) -> Response {
        let lists: Vec<_> = self.lists.iter().map(|list| ListReadiness::of(list)).collect();
        let ready = lists.iter().all(|list| list.ready);
        let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        respond_with_json(status, &Readiness { ready, lists })
    }

    fn failure(&self, error: &ApiError) -> Response {
        if error.status.is_client_error() {
            self.metrics.count_refusal(error);
        }
        respond_with_json(error.status, &ErrorBody { error })
    }
}

fn find_route(port: Port, path: &str) -> Result<(Route, &str), ApiError> {
    port.routes().iter().find_map(|route| Some((*route, route.series_in(path)?))).ok_or_else(|| {
        let routes: Vec<_> = port.routes().iter().map(|route| format!("{} {}", route.method(), route.path())).collect();
        Mistake::UnknownRoute.with(format!("this address has only these routes: {}", routes.join(", ")))
    })
}

/// A page in a browser on this machine can reach loopback. Its requests have an `Origin`, or, if its own name has been made to
/// resolve to loopback, that name as their `Host`.
fn refuse_web_pages(port: Port, headers: &HeaderMap) -> Result<(), ApiError> {
    if headers.contains_key(ORIGIN) {
        return Err(Mistake::WebPage.with("the agent does not answer web pages, so the request must have no Origin"));
    }
    if port == Port::Checks && !headers.get(HOST).is_some_and(names_loopback) {
        return Err(Mistake::ForeignHost.with("the Host header must be localhost or a loopback address"));
    }
    Ok(())
}

fn names_loopback(host: &HeaderValue) -> bool {
    Authority::try_from(host.as_bytes()).is_ok_and(|authority| {
        let host = authority.host().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    })
}

/// A form cannot send this type, and a script must first ask for permission.
fn require_json(headers: &HeaderMap) -> Result<(), ApiError> {
    let media_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
    if media_type.is_some_and(|media_type| media_type.trim().eq_ignore_ascii_case(JSON)) {
        return Ok(());
    }
    Err(Mistake::WrongContentType.with(format!("send the header Content-Type: {JSON}")))
}

/// Reads a body to its end, but keeps no more than the limit.
async fn read_body(mut body: Incoming) -> Result<Vec<u8>, ApiError> {
    let (mut kept, mut length) = (Vec::new(), 0_usize);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Mistake::InvalidRequest.with("the body is incomplete"))?;
        let Some(data) = frame.data_ref() else { continue };
        length = length.saturating_add(data.len());
        if length <= MAX_BODY_BYTES {
            kept.extend_from_slice(data);
        }
    }
    if length > MAX_BODY_BYTES {
        let message = format!("the body has {length} bytes; send at most {MAX_BODY_BYTES} at a time");
        return Err(Mistake::BodyTooLarge.with(message));
    }
    Ok(kept)
}

fn respond_with_json(status: StatusCode, document: &impl Serialize) -> Response {
    let text = serde_json::to_string(document).expect("all names in these documents are strings");
    respond(status, JSON, silhouette_text::printable_json(text) + "\n")
}

fn respond(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_loopback_are_accepted_as_the_host() {
        let is_accepted = |host| names_loopback(&HeaderValue::from_static(host));
        for host in ["localhost", "LocalHost:7606", "127.0.0.1:7606", "127.8.9.10", "[::1]:7606", "[::1]"] {
            assert!(is_accepted(host), "{host}");
        }
        for host in ["", "page.example:7606", "localhost.page.example", "127.0.0.1.page.example", "0.0.0.0:7606"] {
            assert!(!is_accepted(host), "{host}");
        }
    }
}
