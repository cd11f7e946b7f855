//! The context of a call: its request id, its span, and its position in a trace. The response contains the id in its
//! metadata and in the details of an error, and requests to other nodes propagate the context.

use std::{fmt, str::FromStr, sync::Arc};

use http::{HeaderMap, HeaderName, HeaderValue};
use opentelemetry::propagation::{Extractor, Injector, TextMapPropagator as _};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use tonic::{Code, Status, metadata::MetadataMap};
use tonic_types::{ErrorDetails, StatusExt as _};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

use super::{Metrics, traces};

/// The metadata key of the request id, in requests and responses. The id is not in the Raft log: it would stay in all
/// logs and snapshots for the sake of one debug line.
const REQUEST_ID: &str = "silhouette-request-id";

/// The headers of W3C Trace Context.
const TRACE_HEADERS: [&str; 2] = ["traceparent", "tracestate"];

/// Method name for calls of a method that does not exist, so that clients cannot write text of their choice into logs
/// and traces.
const OTHER: &str = "_OTHER";

/// The span of a call. Attributes that only traces need are left out if traces are not collected, so that they do not
/// appear in log lines.
fn span(method: &str, request: RequestId) -> Span {
    if !traces::are_collected() {
        return tracing::info_span!("call", request_id = %request, method, round = tracing::field::Empty);
    }
    let span = tracing::info_span!(
        "call",
        otel.name = method,
        otel.kind = "server",
        request_id = %request,
        method,
        round = tracing::field::Empty
    );
    span.set_attribute("rpc.system.name", "grpc");
    span.set_attribute("rpc.method", method.to_owned());
    span
}

/// The request id and the span of a call. If they are dropped before it ends, it was cancelled.
pub(crate) struct CallSpan {
    context: CallContext,
    span: Span,
    metrics: Arc<Metrics>,
    ended: bool,
}

impl CallSpan {
    /// Begins a call of the method at `path`. Its errors are counted by reason.
    pub(crate) fn begin(metrics: Arc<Metrics>, path: &str, headers: &HeaderMap) -> Self {
        let context = CallContext::read(headers);
        let known = metrics.calls().knows(path);
        let span = span(if known { path.trim_start_matches('/') } else { OTHER }, context.request);
        context.adopt(&span);
        Self { context, span, metrics, ended: false }
    }

    pub(crate) fn request_id(&self) -> String {
        self.context.request.to_string()
    }

    /// Does `work` within the call.
    pub(crate) fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        self.span.in_scope(|| self.context.within(work))
    }

    /// Adds the id to the headers of the response.
    pub(crate) fn answer(&mut self, headers: &mut HeaderMap) {
        self.context.request.add_to(headers);
        self.end_with(headers);
    }

    /// Adds the id to the status in headers or trailers, if there is one, and records the status in the span.
    pub(crate) fn end_with(&mut self, headers: &mut HeaderMap) {
        let Some(status) = Status::from_header_map(headers) else { return };
        self.log_end(status.code());
        if status.code() == Code::Ok {
            return;
        }
        let mut details: ErrorDetails = status.get_error_details();
        self.metrics.calls().count_refusal(details.error_info().map(|info| info.reason.as_str()));
        details.set_request_info(self.context.request.to_string(), "");
        let identified = Status::with_error_details(status.code(), status.message(), details);
        // The original status could be written, so this one, with an id added, can be written too.
        identified.add_header(headers).ok();
    }

    fn log_end(&mut self, code: Code) {
        self.ended = true;
        let name = traces::code_name(code);
        self.span.set_attribute("rpc.status_code", name);
        if traces::is_fault(code) {
            self.span.set_attribute("error.type", name);
            self.span.set_status(opentelemetry::trace::Status::error(""));
        }
        self.span.in_scope(|| tracing::debug!(code = name, "answered"));
    }
}

impl Drop for CallSpan {
    fn drop(&mut self) {
        if !self.ended {
            self.log_end(Code::Cancelled);
        }
    }
}

tokio::task_local! {
    /// The call that is being handled.
    static CURRENT: CallContext;
}

/// The context of one call.
#[derive(Debug, Clone)]
struct CallContext {
    /// The request id: the client's own, or a new one.
    request: RequestId,
    /// The call's position in the client's trace, as received.
    trace: Arc<HeaderMap>,
}

impl CallContext {
    /// Reads the context from a request's headers.
    fn read(headers: &HeaderMap) -> Self {
        let given = headers.get(REQUEST_ID).and_then(|id| id.to_str().ok()).and_then(|id| id.parse().ok());
        let trace = TRACE_HEADERS.into_iter().filter_map(|name| {
            let value = headers.get(name)?;
            Some((HeaderName::from_static(name), value.clone()))
        });
        Self { request: given.unwrap_or_else(RequestId::draw), trace: Arc::new(trace.collect()) }
    }

    /// Makes the client's span the parent of `span`, which must not have been entered yet.
    fn adopt(&self, span: &Span) {
        let parent = TraceContextPropagator::new().extract(&Headers(&self.trace));
        // Fails if traces are not collected; then there is nothing to set.
        span.set_parent(parent).ok();
    }

    /// Runs `work` within this context.
    fn within<T>(&self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self.clone(), work)
    }
}

/// Passes the context of the current call, if there is one, on to a request to another node.
pub(crate) fn propagate_context(metadata: &mut MetadataMap) {
    let headers: &mut HeaderMap = metadata.as_mut();
    CURRENT
        .try_with(|call| {
            call.request.add_to(headers);
            headers.extend(HeaderMap::clone(&call.trace));
        })
        // Fails for a request that the node makes on its own behalf.
        .ok();
    // If traces are collected, this node's span replaces the client's as the parent.
    TraceContextPropagator::new().inject_context(&Span::current().context(), &mut HeadersMut(headers));
}

/// Records which round the current call is about.
pub(crate) fn record_round(uid: crate::ids::RoundUid) {
    Span::current().record("round", tracing::field::display(uid));
}

struct Headers<'a>(&'a HeaderMap);

impl Extractor for Headers<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.to_str().ok()
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(HeaderName::as_str).collect()
    }
}

struct HeadersMut<'a>(&'a mut HeaderMap);

impl Injector for HeadersMut<'_> {
    fn set(&mut self, key: &str, value: String) {
        // The propagator also sets an empty state for a trace that has none.
        if value.is_empty() {
            return;
        }
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(key), HeaderValue::try_from(value)) {
            self.0.insert(name, value);
        }
    }
}

/// Number of digits in a request id.
const DIGITS: usize = 16;

/// The id of a call: 16 lower-case hexadecimal digits. Any other id from a client is ignored, so that clients cannot
/// write text of their choice into logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct RequestId(u64);

impl RequestId {
    /// Draws a new id, for a call whose client sent none.
    fn draw() -> Self {
        // The id only helps to find log lines, so it need not be secure: without randomness, calls share an id.
        Self(getrandom::u64().unwrap_or_default())
    }

    fn add_to(self, headers: &mut HeaderMap) {
        if let Ok(mut id) = HeaderValue::try_from(self.to_string()) {
            // Keeps it out of the table of header compression, where it would only push out headers that do repeat.
            id.set_sensitive(true);
            headers.insert(REQUEST_ID, id);
        }
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The text is not 16 lower-case hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a request id must be {DIGITS} lower-case hexadecimal digits")]
struct MalformedRequestId;

impl FromStr for RequestId {
    type Err = MalformedRequestId;

    fn from_str(text: &str) -> Result<Self, MalformedRequestId> {
        let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if text.len() != DIGITS || !text.bytes().all(is_digit) {
            return Err(MalformedRequestId);
        }
        u64::from_str_radix(text, 16).map(Self).map_err(|_| MalformedRequestId)
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use tracing::field::Field;
    use tracing_subscriber::{Registry, layer::SubscriberExt as _};

    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    fn headers(entries: &[(&'static str, &'static str)]) -> HeaderMap {
        entries.iter().map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn a_call_continues_under_its_id_and_in_its_trace() {
        let given = headers(&[(REQUEST_ID, "00000000000000a7"), ("traceparent", PARENT), ("authorization", "secret")]);
        let mut metadata = MetadataMap::new();
        CallContext::read(&given).within(|| propagate_context(&mut metadata));
        let sent: &HeaderMap = metadata.as_ref();
        assert_eq!(sent, &headers(&[(REQUEST_ID, "00000000000000a7"), ("traceparent", PARENT)]));
    }

    #[test]
    fn a_call_with_a_malformed_id_gets_another() {
        let context = CallContext::read(&headers(&[(REQUEST_ID, "a-users-own-name")]));
        assert_eq!(context.request.to_string().len(), 16);
    }

    #[test]
    fn a_nodes_own_request_carries_no_context() {
        let mut metadata = MetadataMap::new();
        propagate_context(&mut metadata);
        assert!(metadata.is_empty());
    }

    #[test]
    fn an_id_reads_back_and_nothing_else_does() {
        let id = RequestId(0x5f3a);
        assert_eq!(id.to_string(), "0000000000005f3a");
        assert_eq!(id.to_string().parse(), Ok(id));
        for other in ["", "5f3a", "0000000000005F3A", "+000000000005f3a", "0000000000005f3a0", "a-users-own-name"] {
            assert_eq!(other.parse::<RequestId>(), Err(MalformedRequestId), "{other}");
        }
    }

    #[test]
    fn a_call_that_its_client_gives_up_is_reported_as_cancelled() {
        let reported = LoggedCodes::default();
        // While there is only one subscriber, the first thread to reach a log line decides for all threads whether it
        // is enabled. That could be a test that runs in parallel and has logs disabled.
        let _another = tracing::Dispatch::new(Registry::default());
        tracing::subscriber::with_default(Registry::default().with(reported.clone()), || {
            drop(CallSpan::begin(Arc::default(), "/silhouette.v1.Rounds/WatchRound", &HeaderMap::new()));
        });
        assert_eq!(*reported.0.lock(), ["CANCELLED"]);
    }

    /// The status codes in the log lines.
    #[derive(Clone, Default)]
    struct LoggedCodes(Arc<Mutex<Vec<String>>>);

    impl<S: tracing::Subscriber> tracing_subscriber::Layer<S> for LoggedCodes {
        fn on_event(&self, event: &tracing::Event<'_>, _: tracing_subscriber::layer::Context<'_, S>) {
            event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
                if field.name() == "code" {
                    self.0.lock().push(format!("{value:?}").replace('"', ""));
                }
            });
        }
    }
}
