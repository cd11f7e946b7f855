//! Tests what the layer adds to responses, and how it ends streams.

use std::convert::Infallible;

use tonic_types::StatusExt as _;
use tower::service_fn;

use super::*;
use crate::config::{LimitsSection, LogSection};

const REQUEST_ID: &str = "silhouette-request-id";
const ID: &str = "00000000000000a7";

fn layer(stop: &CancellationToken) -> CallLayer {
    let metrics = Arc::<Metrics>::default();
    let section = LimitsSection::default();
    let (limits, request_timeout) = (CallLimits::new(&section, &metrics), section.request_timeout);
    let calls = ClientCalls { limits, stop: stop.clone(), request_timeout, is_mirror: false };
    let audit = AuditLog::new(&LogSection::default(), &metrics);
    CallLayer::for_clients(metrics, Access::default(), audit, calls)
}

fn request(path: &str) -> Request<RequestBody> {
    Request::builder().uri(path).header(REQUEST_ID, ID).body(RequestBody::empty()).expect("a request")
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
    let service = service_fn(move |_: Request<RequestBody>| {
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

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        Poll::Pending
    }
}

#[tokio::test]
async fn a_stopping_node_ends_a_watch_and_says_why() {
    let stop = CancellationToken::new();
    let mut service =
        layer(&stop).layer(service_fn(async |_: Request<RequestBody>| Ok::<_, Infallible>(Response::new(SilentBody))));
    let mut body = service.call(request(ENDLESS_STREAMS[0])).await.expect("an answer").into_body();
    stop.cancel();
    let status = Status::from_header_map(&trailers(&mut body).await.expect("trailers")).expect("a status");
    assert_eq!(status.code(), Code::Unavailable);
    assert!(trailers(&mut body).await.is_none());
}
