//! The layer around all gRPC services. It counts each call, and refuses it if the caller may not make it. A client's
//! call also gets a request id and a span, and is refused if it exceeds a limit, and may get a line in the audit log.
//! The request of a lookup is received here, before it counts towards the limit of concurrent calls.
//! Calls are cut off when their caller loses its rights, and endless streams when the node shuts down.
//!
//! What is known of the connection comes with each request, as [`CallerInfo`]. Services find the caller's rights there,
//! as [`Caller`](crate::access::Caller).

use std::{
    future::poll_fn,
    mem,
    net::SocketAddr,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt as _, future::BoxFuture};
use http::{HeaderMap, Request, Response, header};
use http_body::{Body, Frame, SizeHint};
use tokio::{task::coop::unconstrained, time::timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status, body::Body as RequestBody};
use tower::{Layer, Service};

use crate::{
    access::{
        Access, CutOff, DOWNLOAD_METHOD, EXCHANGE_METHOD, Facts, LOOKUP_METHODS, Protection, WAIT_FOR_STEP_METHOD,
        WATCH_METHOD,
    },
    audit::{AuditLog, AuditedCall},
    date_header::with_date,
    error::ApiError,
    limits::{CallLimits, CallerInfo, Permits, Transfer, discard},
    telemetry::{CallSpan, CountedCall, Metrics},
};

/// Methods of library services whose streams stay open for as long as the caller likes. Our own methods end their
/// streams themselves.
const ENDLESS_STREAMS: [&str; 3] = [
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

const HEALTH_CHECK: &str = "/grpc.health.v1.Health/Check";

/// How the paths of Silhouette's own methods begin.
const OWN_SERVICES: &str = "/silhouette.v1.";
/// The same for the only one of these services that a mirror has.
const RETRIEVAL: &str = "/silhouette.v1.Retrieval/";

#[derive(Debug, Clone)]
pub(crate) struct CallLayer {
    metrics: Arc<Metrics>,
    access: Access,
    audit: Arc<AuditLog>,
    clients: Option<Arc<ClientCalls>>,
    is_for_browsers: bool,
}

/// What applies to the calls of clients only.
#[derive(Debug)]
pub(crate) struct ClientCalls {
    pub(crate) limits: CallLimits,
    /// Endless streams end when it is cancelled.
    pub(crate) stop: CancellationToken,
    /// Time limit for the request of a lookup to arrive. The address for browsers has its own.
    pub(crate) request_timeout: Duration,
    pub(crate) is_mirror: bool,
}

/// An admitted lookup whose request has yet to arrive.
struct Arrival {
    clients: Arc<ClientCalls>,
    transfer: Transfer,
    is_anonymous: bool,
    time_limit: Duration,
}

impl CallLayer {
    /// For calls of clients.
    pub(crate) fn for_clients(metrics: Arc<Metrics>, access: Access, audit: Arc<AuditLog>, calls: ClientCalls) -> Self {
        Self { metrics, access, audit, clients: Some(Arc::new(calls)), is_for_browsers: false }
    }

    /// For calls of other members.
    pub(crate) fn for_peers(metrics: Arc<Metrics>, access: Access, audit: Arc<AuditLog>) -> Self {
        Self { metrics, access, audit, clients: None, is_for_browsers: false }
    }

    /// The same layer for the calls of browsers, which count towards the same limits.
    pub(crate) fn for_browsers(&self) -> Self {
        Self { is_for_browsers: true, ..self.clone() }
    }

    /// Whether a call is a lookup or a download without credentials; without TLS, a token does not count. On the client
    /// address, that makes a difference only if a grant allows such calls: otherwise they are refused, or no client has
    /// credentials.
    fn is_anonymous<B>(&self, protection: &Protection, request: &Request<B>) -> bool {
        let path = request.uri().path();
        let has_token = request.headers().contains_key(header::AUTHORIZATION) && self.access.verifies_credentials();
        let has_credentials = has_token || matches!(protection, Protection::Tls(Some(_)));
        !has_credentials
            && (LOOKUP_METHODS.contains(&path) || path == DOWNLOAD_METHOD)
            && (self.is_for_browsers || self.access.admits_anyone())
    }

    /// The name of the method at `path`. Callers cannot write text of their choice into the audit log.
    fn action<'a>(&self, path: &'a str) -> &'a str {
        path.rsplit('/').next().filter(|_| self.metrics.calls().knows(path)).unwrap_or("UnknownMethod")
    }

    /// Admits a client's call if its caller may make it, and tells the service who the caller is.
    fn admit_client<B>(
        &self,
        clients: &Arc<ClientCalls>,
        request: &mut Request<B>,
        call: &mut Call,
    ) -> Result<Option<Arrival>, ApiError> {
        let (protection, address) = connection(request);
        self.access.strip_node_headers(&protection, request.headers_mut());
        let (path, facts) = (request.uri().path(), Facts::from_address(address));
        facts.client_version(request.headers());
        let span = call.span.insert(CallSpan::begin(Arc::clone(&self.metrics), path, request.headers()));
        if path == HEALTH_CHECK {
            // Anyone may ask, so there is nothing to authorise or to audit.
            call.permits = clients.limits.admit_health_check(request)?;
            return Ok(None);
        }
        let audited = call.audited.insert(match path {
            EXCHANGE_METHOD => self.audit.begin_exchange(span.request_id(), facts.clone()),
            _ => self.audit.begin(self.action(path), span.request_id(), facts.clone()),
        });
        let is_anonymous = self.is_anonymous(&protection, request);
        // A proxy in front of a public list may end TLS. Such a call has no credentials that it could expose.
        let is_public = is_anonymous && self.is_for_browsers && self.access.admits_anyone();
        let protection = if is_public { Protection::Tls(None) } else { protection };
        // Where the public can reach them, downloads count like lookups, so that memory is bounded whatever is sent.
        let is_exposed = clients.is_mirror || self.is_for_browsers || is_anonymous;
        let is_lookup = LOOKUP_METHODS.contains(&path) || (is_exposed && path.starts_with(RETRIEVAL));
        // Before the credentials, whose signatures are costly to verify.
        let (permits, transfer) = if is_lookup {
            clients.limits.begin_lookup(request, is_anonymous).map(|(permits, transfer)| (permits, Some(transfer)))?
        } else {
            (clients.limits.admit(request)?, None)
        };
        let authorised = self.access.authorise(&protection, address, path, request.headers(), facts);
        let (caller, cut_off) = authorised.map_err(|error| self.explain(error, request.headers()))?;
        let caller = if self.is_for_browsers { self.access.limit_browser(caller) } else { caller };
        let caller = self.access.allow_public_downloads(caller);
        audited.check_backlog()?;
        if clients.is_mirror && !is_lookup && path.starts_with(OWN_SERVICES) {
            return Err(ApiError::Mirror);
        }
        let stop = || clients.stop.clone().cancelled_owned().map(|()| ApiError::Draining).boxed();
        (call.permits, call.cut_off) = (permits, cut_off.or_else(|| ENDLESS_STREAMS.contains(&path).then(stop)));
        if [WATCH_METHOD, EXCHANGE_METHOD, WAIT_FOR_STEP_METHOD].contains(&path) {
            clients.limits.share_with_service(request, &mut call.permits);
        }
        request.extensions_mut().insert(caller.with_anonymity(is_anonymous));
        let time_limit = if self.is_for_browsers { Duration::MAX } else { clients.request_timeout };
        Ok(transfer.map(|transfer| Arrival { clients: Arc::clone(clients), transfer, is_anonymous, time_limit }))
    }

    /// Browsers and callers with a token mean to use TLS. If their call arrives in plaintext, a proxy has ended it.
    fn explain(&self, error: ApiError, headers: &HeaderMap) -> ApiError {
        let expects_tls = self.is_for_browsers || headers.contains_key(header::AUTHORIZATION);
        if error == ApiError::TlsRequired && expects_tls { ApiError::TlsEndedEarly } else { error }
    }

    fn admit_peer<B>(&self, request: &Request<B>, call: &mut Call) -> Result<(), ApiError> {
        let (protection, address) = connection(request);
        let facts = Facts::from_address(address);
        let authorised = self.access.authorise_peer(protection, &facts);
        let action = self.action(request.uri().path());
        call.cut_off = authorised.inspect_err(|error| self.audit.refuse(action, &facts, error.reason()))?;
        Ok(())
    }
}

fn connection<B>(request: &Request<B>) -> (Protection, Option<SocketAddr>) {
    request.extensions().get::<CallerInfo>().map_or_default(|info| (info.protection.clone(), info.address))
}

impl<S> Layer<S> for CallLayer {
    type Service = CallService<S>;

    fn layer(&self, inner: S) -> CallService<S> {
        CallService { inner, layer: self.clone() }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct CallService<S> {
    inner: S,
    layer: CallLayer,
}

impl<S, R> Service<Request<RequestBody>> for CallService<S>
where
    S: Service<Request<RequestBody>, Response = Response<R>> + Clone + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
    R: Send + 'static,
{
    type Response = Response<CallBody<R>>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Self::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<RequestBody>) -> Self::Future {
        let counted = CountedCall::begin(Arc::clone(self.layer.metrics.calls()), request.uri().path());
        let mut call =
            Call { counted, span: None, audited: None, permits: Permits::default(), transfer: None, cut_off: None };
        let admitted = match &self.layer.clients {
            Some(clients) => self.layer.admit_client(clients, &mut request, &mut call),
            None => self.layer.admit_peer(&request, &mut call).map(|()| None),
        };
        // It is the original that is ready, and not its clone.
        let clone = self.inner.clone();
        let (mut inner, is_for_browsers) = (mem::replace(&mut self.inner, clone), self.layer.is_for_browsers);
        Box::pin(async move {
            let received = match admitted {
                Ok(Some(arrival)) => call.receive(arrival, &mut request).await,
                admitted => admitted.map(drop),
            };
            if let Err(error) = received {
                let refusal = call.refuse(error);
                // HTTP/1 can end an upload only by closing the connection, and then a browser does not see the refusal.
                if is_for_browsers {
                    discard(request.body_mut()).await;
                }
                return Ok(refusal);
            }
            let response = pin!(call.enter(|| inner.call(request)));
            Ok(match call.until_cut_off(response).await {
                Ok(response) => call.answer(response?.map(Some)),
                Err(error) => call.refuse(error),
            })
        })
    }
}

/// A call in progress. If it is dropped before it ends, it was cancelled.
struct Call {
    counted: CountedCall,
    span: Option<CallSpan>,
    audited: Option<AuditedCall>,
    permits: Permits,
    /// Set once the request of a lookup has arrived.
    transfer: Option<Transfer>,
    cut_off: Option<CutOff>,
}

impl Call {
    /// Does `work` within the call's span, if it has one.
    fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        match &self.span {
            Some(span) => span.enter(work),
            None => work(),
        }
    }

    /// Receives the request of a lookup, and then counts it as a concurrent call.
    async fn receive(&mut self, arrival: Arrival, request: &mut Request<RequestBody>) -> Result<(), ApiError> {
        let Arrival { clients, transfer, is_anonymous, time_limit } = arrival;
        let received = self.until_cut_off(pin!(timeout(time_limit, transfer.receive(request.body_mut())))).await?;
        let transfer = received.map_err(|_| ApiError::RequestTooSlow { time_limit })??;
        clients.limits.admit_lookup(request, is_anonymous, &mut self.permits)?;
        self.transfer = Some(transfer);
        Ok(())
    }

    /// Does `work` within the call's span, unless the call is cut off first.
    async fn until_cut_off<F: Future>(&mut self, mut work: Pin<&mut F>) -> Result<F::Output, ApiError> {
        poll_fn(|context| match self.poll_cut_off(context) {
            Poll::Ready(error) => Poll::Ready(Err(error)),
            Poll::Pending => self.enter(|| work.as_mut().poll(context)).map(Ok),
        })
        .await
    }

    /// Whether the call must end. This is asked before its service may do anything more, such as commit an upload.
    fn poll_cut_off(&mut self, context: &mut Context<'_>) -> Poll<ApiError> {
        let Some(cut_off) = &mut self.cut_off else { return Poll::Pending };
        // Otherwise a task that has used up its turn is told to come back later, while its service may still go on.
        let error = ready!(pin!(unconstrained(cut_off)).poll(context));
        self.cut_off = None;
        if let Some(audited) = &mut self.audited {
            audited.cut_off(error.reason());
        }
        Poll::Ready(error)
    }

    /// Ends the call if these headers or trailers contain its status.
    fn end_with(&mut self, headers: &HeaderMap) {
        self.counted.end_with(headers);
        if let Some(audited) = &mut self.audited {
            audited.end_with(headers);
        }
    }

    fn refuse<R>(self, error: ApiError) -> Response<CallBody<R>> {
        self.answer(Status::from(error).into_http::<()>().map(|()| None))
    }

    /// The response as the client gets it; a refused call has no body.
    fn answer<R>(mut self, mut response: Response<Option<R>>) -> Response<CallBody<R>> {
        if let Some(span) = &mut self.span {
            span.answer(response.headers_mut());
        }
        self.end_with(response.headers());
        with_date(response).map(|inner| CallBody { inner, call: self })
    }
}

/// The body of a response. It holds the call's permits, and its trailers contain the call's status.
pub(crate) struct CallBody<B> {
    inner: Option<B>,
    call: Call,
}

type PolledFrame<B> = Poll<Option<Result<Frame<<B as Body>::Data>, <B as Body>::Error>>>;

impl<B: Body + Unpin> CallBody<B> {
    /// The next frame of the service, or the end of the stream if it is cut off.
    fn poll_inner(&mut self, context: &mut Context<'_>) -> PolledFrame<B> {
        let Some(inner) = &mut self.inner else { return Poll::Ready(None) };
        if let Poll::Ready(error) = self.call.poll_cut_off(context) {
            self.inner = None;
            return Poll::Ready(Some(Ok(Frame::trailers(trailers(error)))));
        }
        self.call.enter(|| Pin::new(inner).poll_frame(context))
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for CallBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        let mut frame = ready!(self.poll_inner(context));
        let call = &mut self.call;
        match &mut frame {
            Some(Ok(frame)) => {
                if let Some(data) = frame.data_mut() {
                    call.counted.sent(data.len() as u64);
                    if let Some(transfer) = &call.transfer {
                        *data = call.permits.count(transfer, mem::take(data));
                    }
                }
                if let Some(trailers) = frame.trailers_mut() {
                    if let Some(span) = &mut call.span {
                        span.end_with(trailers);
                    }
                    call.end_with(trailers);
                }
            }
            Some(Err(_)) => call.counted.end(Code::Internal),
            // The stream ended without the status that gRPC requires.
            None => call.counted.end(Code::Unknown),
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        match &self.inner {
            None => SizeHint::with_exact(0),
            Some(_) if self.call.cut_off.is_some() => SizeHint::default(),
            Some(inner) => inner.size_hint(),
        }
    }
}

/// The trailers of a stream that the node has ended.
fn trailers(error: ApiError) -> HeaderMap {
    let mut trailers = Status::from(error).into_http::<()>().into_parts().0.headers;
    trailers.remove(header::CONTENT_TYPE);
    trailers
}

#[cfg(test)]
mod tests;
