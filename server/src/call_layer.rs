//! The layer around all gRPC services. It counts each call, and refuses it if the caller may not make it. A client's
//! call also gets a request id and a span, and is refused if it exceeds a limit. Endless streams are ended when the
//! node shuts down.
//!
//! What is known of the connection comes with each request, as [`CallerInfo`]. Services find the caller's rights there,
//! as [`Caller`].

use std::{
    future::ready,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::Buf as _;
use futures::future::BoxFuture;
use http::{HeaderMap, Request, Response, header};
use http_body::{Body, Frame, SizeHint};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::{Code, Status};
use tower::{Layer, Service};

use crate::{
    access::{Access, Caller, Protection},
    error::ApiError,
    limits::{CallLimits, CallerInfo, Permits},
    telemetry::{CallSpan, CountedCall, Metrics},
};

/// Methods of library services whose streams stay open for as long as the caller likes. `WatchRound` ends its own
/// streams.
const ENDLESS_STREAMS: [&str; 3] = [
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

#[derive(Debug, Clone)]
pub(crate) struct CallLayer {
    metrics: Arc<Metrics>,
    access: Access,
    clients: Option<Arc<ClientCalls>>,
}

#[derive(Debug)]
struct ClientCalls {
    limits: CallLimits,
    stop: CancellationToken,
}

impl CallLayer {
    /// For calls of clients. Endless streams end when `stop` is cancelled.
    pub(crate) fn for_clients(
        metrics: Arc<Metrics>,
        access: Access,
        limits: CallLimits,
        stop: CancellationToken,
    ) -> Self {
        Self { metrics, access, clients: Some(Arc::new(ClientCalls { limits, stop })) }
    }

    /// For calls of other members.
    pub(crate) fn for_peers(metrics: Arc<Metrics>, access: Access) -> Self {
        Self { metrics, access, clients: None }
    }
}

impl ClientCalls {
    /// Admits a call whose caller may make it, and tells the service who the caller is.
    fn admit<B>(&self, access: &Access, request: &mut Request<B>) -> Result<Permits, ApiError> {
        let info = request.extensions().get::<CallerInfo>();
        let address = info.and_then(CallerInfo::connection).map(|address| address.ip());
        let protection = protection(request);
        access.strip_node_headers(&protection, request.headers_mut());
        let permits = self.limits.admit(request)?;
        let caller: Caller = access.authorise(&protection, address, request.uri().path(), request.headers())?;
        request.extensions_mut().insert(caller);
        Ok(permits)
    }
}

fn protection<B>(request: &Request<B>) -> Protection {
    request.extensions().get::<CallerInfo>().map(|info| info.protection.clone()).unwrap_or_default()
}

/// The open connection of another member, for streams that outlast a change of the access rules.
#[derive(Debug, Clone)]
pub(crate) struct PeerConnection {
    access: Access,
    protection: Protection,
}

impl PeerConnection {
    /// Fails once the other end is no longer accepted as a member.
    pub(crate) fn check(&self) -> Result<(), ApiError> {
        self.access.authorise_peer(&self.protection)
    }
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

impl<S, B, R> Service<Request<B>> for CallService<S>
where
    S: Service<Request<B>, Response = Response<R>>,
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

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        let CallLayer { metrics, access, clients } = &self.layer;
        let counted = CountedCall::begin(Arc::clone(metrics.calls()), request.uri().path());
        let mut call = Call { counted, span: None, permits: None, stop: None };
        let Some(clients) = clients else {
            let connection = PeerConnection { access: access.clone(), protection: protection(&request) };
            if let Err(error) = connection.check() {
                return Box::pin(ready(Ok(call.refuse(error))));
            }
            request.extensions_mut().insert(connection);
            let response = self.inner.call(request);
            return Box::pin(async move { Ok(call.answer(response.await?.map(Some))) });
        };
        let span = CallSpan::begin(Arc::clone(metrics), request.uri().path(), request.headers());
        match clients.admit(access, &mut request) {
            Ok(permits) => call.permits = Some(permits),
            Err(error) => {
                call.span = Some(span);
                return Box::pin(ready(Ok(call.refuse(error))));
            }
        }
        if ENDLESS_STREAMS.contains(&request.uri().path()) {
            call.stop = Some(Box::pin(clients.stop.clone().cancelled_owned()));
        }
        let response = span.enter(|| self.inner.call(request));
        Box::pin(async move {
            let response = span.run(response).await?;
            call.span = Some(span);
            Ok(call.answer(response.map(Some)))
        })
    }
}

/// A call in progress. If it is dropped before it ends, it was cancelled.
struct Call {
    counted: CountedCall,
    span: Option<CallSpan>,
    permits: Option<Permits>,
    stop: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
}

impl Call {
    fn refuse<R>(self, error: ApiError) -> Response<CallBody<R>> {
        self.answer(Status::from(error).into_http::<()>().map(|()| None))
    }

    /// The response as the client gets it; a refused call has no body.
    fn answer<R>(mut self, mut response: Response<Option<R>>) -> Response<CallBody<R>> {
        if let Some(span) = &mut self.span {
            span.answer(response.headers_mut());
        }
        self.counted.end_with(response.headers());
        response.map(|inner| CallBody { inner, call: self })
    }
}

/// The body of a response. It holds the call's permits, and its trailers contain the call's status.
pub(crate) struct CallBody<B> {
    inner: Option<B>,
    call: Call,
}

type PolledFrame<B> = Poll<Option<Result<Frame<<B as Body>::Data>, <B as Body>::Error>>>;

impl<B: Body + Unpin> CallBody<B> {
    /// The next frame of the service, or the end of the stream if the node shuts down.
    fn poll_inner(&mut self, context: &mut Context<'_>) -> PolledFrame<B> {
        let Some(inner) = &mut self.inner else { return Poll::Ready(None) };
        if self.call.stop.as_mut().is_some_and(|stop| stop.as_mut().poll(context).is_ready()) {
            self.inner = None;
            return Poll::Ready(Some(Ok(Frame::trailers(draining_trailers()))));
        }
        match &self.call.span {
            Some(span) => span.enter(|| Pin::new(inner).poll_frame(context)),
            None => Pin::new(inner).poll_frame(context),
        }
    }
}

impl<B: Body + Unpin> Body for CallBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        let mut frame = ready!(self.poll_inner(context));
        let Call { counted, span, .. } = &mut self.call;
        match &mut frame {
            Some(Ok(frame)) => {
                if let Some(data) = frame.data_ref() {
                    counted.sent(data.remaining() as u64);
                }
                if let Some(trailers) = frame.trailers_mut() {
                    if let Some(span) = span {
                        span.end_with(trailers);
                    }
                    counted.end_with(trailers);
                }
            }
            Some(Err(_)) => counted.end(Code::Internal),
            // The stream ended without the status that gRPC requires.
            None => counted.end(Code::Unknown),
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        match &self.inner {
            None => SizeHint::with_exact(0),
            Some(_) if self.call.stop.is_some() => SizeHint::default(),
            Some(inner) => inner.size_hint(),
        }
    }
}

/// The trailers of a stream that the node has ended.
fn draining_trailers() -> HeaderMap {
    let mut trailers = Status::from(ApiError::Draining).into_http::<()>().into_parts().0.headers;
    trailers.remove(header::CONTENT_TYPE);
    trailers
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, future::poll_fn};

    use bytes::Bytes;
    use tonic_types::StatusExt as _;
    use tower::service_fn;

    use super::*;
    use crate::config::LimitsSection;

    const REQUEST_ID: &str = "silhouette-request-id";
    const ID: &str = "00000000000000a7";

    fn layer(stop: &CancellationToken) -> CallLayer {
        let metrics = Arc::<Metrics>::default();
        let limits = CallLimits::new(&LimitsSection::default(), &metrics);
        CallLayer::for_clients(metrics, Access::default(), limits, stop.clone())
    }

    fn request(path: &str) -> Request<()> {
        Request::builder().uri(path).header(REQUEST_ID, ID).body(()).expect("a request")
    }

    async fn trailers(body: &mut (impl Body<Error = Infallible> + Unpin)) -> Option<HeaderMap> {
        let frame = poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await;
        frame.map(|frame| frame.expect("no error").into_trailers().ok().expect("trailers"))
    }

    /// A body that consists only of trailers.
    struct Trailers(Option<HeaderMap>);

    impl Body for Trailers {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
            Poll::Ready(self.0.take().map(|trailers| Ok(Frame::trailers(trailers))))
        }
    }

    fn headers(status: &Status) -> HeaderMap {
        let mut headers = HeaderMap::new();
        status.add_header(&mut headers).expect("a status can be written");
        headers
    }

    /// The response to a call with id [`ID`] for which the service returns these headers and trailers.
    async fn answer(headers: HeaderMap, last: Option<HeaderMap>) -> (HeaderMap, Option<HeaderMap>) {
        let service = service_fn(move |_: Request<()>| {
            let mut response = Response::new(Trailers(last.clone()));
            response.headers_mut().extend(headers.clone());
            async { Ok::<_, Infallible>(response) }
        });
        let mut service = layer(&CancellationToken::new()).layer(service);
        let response = service.call(request("/silhouette.v1.Rounds/GetRound")).await.expect("an answer");
        let (head, mut body) = response.into_parts();
        (head.headers, trailers(&mut body).await)
    }

    fn request_id_in(headers: &HeaderMap) -> Option<String> {
        let info = Status::from_header_map(headers)?.get_details_request_info()?;
        Some(info.request_id)
    }

    #[tokio::test]
    async fn each_error_names_its_request_beside_its_reason() {
        let error = headers(&ApiError::NoLeader.into());
        let (head, _) = answer(error.clone(), None).await;
        assert_eq!(request_id_in(&head).as_deref(), Some(ID));
        let status = Status::from_header_map(&head).expect("a status");
        assert_eq!(status.get_details_error_info().expect("an ErrorInfo").reason, "NO_LEADER");
        assert!(status.get_details_retry_info().is_some());
        let (_, trailers) = answer(HeaderMap::new(), Some(error)).await;
        assert_eq!(trailers.as_ref().and_then(request_id_in).as_deref(), Some(ID), "at the end of a stream");
        let (head, _) = answer(headers(&Status::unimplemented("")), None).await;
        assert_eq!(request_id_in(&head).as_deref(), Some(ID), "of a library");
    }

    #[tokio::test]
    async fn each_answer_names_its_request_in_its_metadata() {
        let (head, trailers) = answer(HeaderMap::new(), Some(headers(&Status::ok("")))).await;
        assert_eq!(head.get(REQUEST_ID).expect("an id"), ID);
        assert!(trailers.expect("trailers").get("grpc-status-details-bin").is_none());
    }

    /// A stream that never sends anything.
    struct SilentBody;

    impl Body for SilentBody {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
            Poll::Pending
        }
    }

    #[tokio::test]
    async fn a_stopping_node_ends_a_watch_and_says_why() {
        let stop = CancellationToken::new();
        let mut service =
            layer(&stop).layer(service_fn(async |_: Request<()>| Ok::<_, Infallible>(Response::new(SilentBody))));
        let mut body = service.call(request(ENDLESS_STREAMS[0])).await.expect("an answer").into_body();
        stop.cancel();
        let status = Status::from_header_map(&trailers(&mut body).await.expect("trailers")).expect("a status");
        assert_eq!(status.code(), Code::Unavailable);
        assert!(trailers(&mut body).await.is_none());
    }
}
