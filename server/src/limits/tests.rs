//! Tests which calls are accepted.

use std::{convert::Infallible, num::NonZeroU32};

use bytes::Bytes;
use http::Response;
use http_body::{Body, Frame};
use prometheus_client::metrics::gauge::Gauge;
use silhouette_proto::FILE_DESCRIPTOR_SET;
use tokio_util::sync::CancellationToken;
use tonic::{Status, body::Body as RequestBody};
use tonic_types::StatusExt as _;
use tower::{Layer as _, Service as _};

use super::*;
use crate::{
    access::Access,
    audit::AuditLog,
    call_layer::{CallLayer, ClientCalls},
    config::LogSection,
};

const START: &str = "/silhouette.v1.Rounds/StartRound";
const QUERY: &str = "/silhouette.v1.Retrieval/Query";
const PUBLISH: &str = "/silhouette.v1.Rounds/PublishValues";
const WATCH: &str = "/silhouette.v1.Rounds/WatchRound";
const HINT: &str = "/silhouette.v1.Retrieval/GetHint";
const STATUS: &str = "/silhouette.v1.Cluster/GetStatus";

/// Limits that all have different values.
fn section() -> LimitsSection {
    let count = |number| NonZeroU32::new(number).expect("it is not zero");
    LimitsSection {
        calls: count(2),
        publications: count(3),
        watches: count(4),
        downloads: count(5),
        administration_calls: count(6),
        connections: count(7),
        ..LimitsSection::default()
    }
}

fn limits() -> CallLimits {
    CallLimits::new(&section(), &Metrics::default())
}

fn client(calls: u32, is_extra: bool) -> Client {
    let section = LimitsSection { calls_per_connection: NonZeroU32::new(calls).expect("it is not zero"), ..section() };
    Client::new("192.0.2.1:7".parse().expect("an address"), &section, is_extra)
}

/// Makes as many calls as the limits allow, and returns the error of the next one.
fn fill(limits: &CallLimits, path: &str, client: Option<&Client>) -> (Vec<Permits>, ApiError) {
    let mut permits = Vec::new();
    for _ in 0..100 {
        match limits.acquire(path, &HeaderMap::new(), client) {
            Ok(permit) => permits.push(permit),
            Err(error) => return (permits, error),
        }
    }
    panic!("{path} takes all calls that come");
}

fn reached(limit: NodeLimit, allowed: u32) -> ApiError {
    ApiError::LimitReached { limit, allowed }
}

#[test]
fn each_kind_of_call_has_an_independent_limit() {
    let limits = limits();
    let mut held = Vec::new();
    for (path, limit, allowed) in [
        (QUERY, NodeLimit::Calls, 2),
        (PUBLISH, NodeLimit::Publications, 3),
        (WATCH, NodeLimit::Watches, 4),
        (HINT, NodeLimit::Downloads, 5),
        (STATUS, NodeLimit::AdministrationCalls, 6),
    ] {
        let (permits, error) = fill(&limits, path, None);
        assert_eq!((permits.len(), error), (allowed as usize, reached(limit, allowed)), "{path}");
        held.extend(permits);
    }
    drop(held);
    assert_eq!(fill(&limits, QUERY, None).0.len(), 2, "permits are given back");
}

#[test]
fn each_connection_has_its_own_call_limit() {
    let (first, second) = (client(1, false), client(1, false));
    let limits = limits();
    let (held, error) = fill(&limits, QUERY, Some(&first));
    assert_eq!((held.len(), error), (1, reached(NodeLimit::CallsOfConnection, 1)));
    assert_eq!(fill(&limits, QUERY, Some(&second)).0.len(), 1);
}

#[test]
fn the_watches_of_a_connection_leave_room_for_its_other_calls() {
    let (limits, client) = (limits(), client(1, false));
    let (watches, error) = fill(&limits, WATCH, Some(&client));
    assert_eq!((watches.len(), error), (4, reached(NodeLimit::WatchesOfConnection, 4)));
    assert_eq!(fill(&limits, PUBLISH, Some(&client)).0.len(), 1);
}

#[test]
fn an_excess_connection_serves_only_administrators_and_members() {
    let limits = limits();
    let client = client(10, true);
    let (held, error) = fill(&limits, QUERY, Some(&client));
    assert_eq!((held.len(), error), (0, reached(NodeLimit::Connections, 7)));
    assert!(limits.acquire(STATUS, &HeaderMap::new(), Some(&client)).is_ok());
    assert!(limits.acquire(START, &forwarded(), Some(&client)).is_ok());
}

#[test]
fn forwarded_calls_are_exempt_from_limits() {
    let limits = limits();
    let client = client(1, false);
    let _held = [PUBLISH, WATCH].map(|path| fill(&limits, path, Some(&client)));
    for path in [START, PUBLISH, STATUS] {
        for _ in 0..20 {
            assert!(limits.acquire(path, &forwarded(), Some(&client)).is_ok(), "{path}");
        }
    }
    // Members answer these calls themselves, so they always count.
    for path in [QUERY, WATCH, HINT] {
        assert!(limits.acquire(path, &forwarded(), Some(&client)).is_err(), "{path}");
    }
}

fn forwarded() -> HeaderMap {
    HeaderMap::from_iter([(http::HeaderName::from_static(FORWARDED), http::HeaderValue::from_static("1"))])
}

/// A body that never ends.
struct EndlessBody;

impl Body for EndlessBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        std::task::Poll::Pending
    }
}

#[tokio::test]
async fn a_stream_keeps_its_permit_until_it_is_dropped() {
    let audit = AuditLog::new(&LogSection::default(), &Metrics::default());
    let (stop, request_timeout) = (CancellationToken::new(), section().request_timeout);
    let calls = ClientCalls { limits: limits(), stop, request_timeout, is_mirror: false };
    let layer = CallLayer::for_clients(Arc::default(), Access::default(), audit, calls);
    let mut service =
        layer.layer(tower::service_fn(async |_: Request<RequestBody>| Ok::<_, Infallible>(Response::new(EndlessBody))));
    let mut call = async |path: &str| {
        let request = Request::builder().uri(path).body(RequestBody::empty()).expect("a request");
        let response = service.call(request).await.expect("it never fails");
        match Status::from_header_map(response.headers()) {
            Some(status) => Err(status),
            None => Ok(response),
        }
    };
    let first = call(QUERY).await.expect("two are allowed");
    let _second = call(QUERY).await.expect("one is allowed");
    let refused = call(QUERY).await.err().expect("none is left");
    let details = refused.get_error_details();
    assert_eq!(details.error_info().expect("an ErrorInfo").reason, "TOO_MANY_CALLS");
    assert!(details.retry_info().is_some() && refused.message().contains("limits.calls"), "{refused:?}");
    drop(first);
    assert!(call(QUERY).await.is_ok());
}

#[test]
fn every_stream_of_the_interface_has_a_class_of_its_own() {
    use prost::Message as _;
    let files = prost_types::FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("the descriptors read back").file;
    let mut streams = 0;
    for file in &files {
        for service in file.service.iter().filter(|service| service.name() != "Raft") {
            for method in &service.method {
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                // An exchange is a call until its publication is durable, and a watch from then on.
                let is_stream = (method.client_streaming() || method.server_streaming()) && path != EXCHANGE_METHOD;
                let class = Class::of(&path);
                assert_eq!(is_stream, !matches!(class, Class::Call | Class::Administration), "{path} is {class:?}");
                streams += usize::from(is_stream);
            }
        }
    }
    assert!(streams >= 4, "{streams}");
}

#[test]
fn only_status_calls_are_exempt_from_limits() {
    for path in ["/grpc.health.v1.Health/List", "/silhouette.v1.Cluster/GetStatus", "/silhouette.v1.Cluster/Join"] {
        assert_eq!(Class::of(path), Class::Administration, "{path}");
    }
    for path in ["/silhouette.v1.Cluster/InspectState", "/silhouette.v1.Rounds/ListRounds", "/made/up", ""] {
        assert_eq!(Class::of(path), Class::Call, "{path}");
    }
}

#[test]
fn a_call_beyond_the_limit_is_refused_until_a_slot_is_freed() {
    let in_use = Gauge::default();
    let limit = ConcurrencyLimit::new(NodeLimit::Watches, 2, in_use.clone());
    let first = limit.take().expect("two are free");
    let second = limit.take().expect("one is free");
    assert_eq!(limit.take().err(), Some(reached(NodeLimit::Watches, 2)));
    assert_eq!(in_use.get(), 2);
    drop(first);
    assert_eq!(in_use.get(), 1);
    let third = limit.take().expect("one is free again");
    drop((second, third));
    assert_eq!(in_use.get(), 0);
}

fn rates(all: u32, each: u32) -> Rates {
    let number = |number| NonZeroU32::new(number).expect("it is not zero");
    Rates::new(number(all), number(each))
}

fn address(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

/// How many calls in a row are accepted, and why the next one is not. A slow machine accepts more, since time
/// passes.
fn accepted(rates: &Rates, addresses: &[&str]) -> (usize, ApiError) {
    let calls = addresses.iter().cycle().take(1_000_000).map(|caller| rates.take(address(caller)));
    let refused = calls.enumerate().find_map(|(accepted, call)| Some((accepted, call.err()?)));
    refused.expect("a million calls are more than are allowed")
}

#[test]
fn each_address_has_its_own_call_limit() {
    let rates = rates(1_000_000, 3);
    let refused = reached(NodeLimit::RequestsOfAddress, 3);
    for caller in ["192.0.2.1", "192.0.2.2"] {
        let (calls, error) = accepted(&rates, &[caller]);
        assert!(calls >= 3, "{caller}: {calls}");
        assert_eq!(error, refused);
    }
}

#[test]
fn all_addresses_share_a_total_call_limit() {
    let (calls, error) = accepted(&rates(5, 1_000_000), &["192.0.2.1", "192.0.2.2"]);
    assert!(calls >= 5, "{calls}");
    assert_eq!(error, reached(NodeLimit::Requests, 5));
}

#[test]
fn an_ipv6_network_is_one_caller_and_a_mapped_address_counts_as_ipv4() {
    assert_eq!(caller_of(address("2001:db8::1")), caller_of(address("2001:db8::ffff:1:2:3")));
    assert_ne!(caller_of(address("2001:db8::1")), caller_of(address("2001:db8:0:1::1")));
    assert_eq!(caller_of(address("::ffff:192.0.2.1")), address("192.0.2.1"));
}
