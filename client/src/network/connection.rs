//! What the generated gRPC clients send their requests to. All code above it is the same for both transports.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::{TryFutureExt as _, future::BoxFuture};
use http::{Request, Response};
use hyper::body::Body as _;
use tonic::{Status, body::Body, transport::Channel};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};
use tower::Service;

use super::{
    Address, Failure,
    metered::Meter,
    web::{WebChannel, is_grpc},
};
use crate::request::{TokenFile, add_metadata};

/// How requests reach a server.
#[derive(Debug, Clone)]
pub(super) enum Transport {
    /// gRPC over HTTP/2, at a client address.
    Grpc(Channel, Meter),
    /// gRPC-Web over HTTP/1.1, at a URL.
    Web(Arc<WebChannel>),
}

/// A connection whose requests carry the id of their call, and the token if there is one.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub(crate) address: Address,
    transport: Transport,
    token: Option<TokenFile>,
}

impl Connection {
    pub(super) const fn new(address: Address, transport: Transport, token: Option<TokenFile>) -> Self {
        Self { address, transport, token }
    }

    /// Sends a health check. Any answer of the server counts, even a refusal.
    pub(super) async fn probe(self) -> Result<(), Failure> {
        if let Transport::Web(channel) = &self.transport {
            return channel.probe().await;
        }
        let answer = HealthClient::new(self).check(HealthCheckRequest::default()).await;
        match answer.map_err(|status| Failure::from_status(&status)) {
            Ok(_) | Err(Failure::Refused(_) | Failure::Foreign { .. }) => Ok(()),
            Err(failure) => Err(failure),
        }
    }
}

impl Service<Request<Body>> for Connection {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Response<Body>, Status>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        match &mut self.transport {
            Transport::Grpc(channel, _) => {
                channel.poll_ready(context).map_err(|error| Status::from_error(error.into()))
            }
            Transport::Web(_) => Poll::Ready(Ok(())),
        }
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        add_metadata(request.headers_mut(), self.token.as_ref());
        match &mut self.transport {
            Transport::Web(channel) => Box::pin(Arc::clone(channel).call(request).map_err(Status::from)),
            Transport::Grpc(channel, meter) => {
                let (response, meter) = (channel.call(request), meter.clone());
                Box::pin(async move { check_protocol(response.await, &meter) })
            }
        }
    }
}

/// Recognises a web server at what was given as a client address. Tonic would only report a malformed frame.
fn check_protocol(
    outcome: Result<Response<Body>, tonic::transport::Error>,
    meter: &Meter,
) -> Result<Response<Body>, Status> {
    let problem = match outcome.map_err(|error| Status::from_error(error.into())) {
        Ok(response) if !is_grpc(response.headers()) && !response.body().is_end_stream() => {
            format!("it answered with HTTP status {}", response.status())
        }
        Err(status) if !meter.read().is_http2 && matches!(Failure::from_status(&status), Failure::Broken(_)) => {
            "it accepted the connection, but did not answer in gRPC".to_owned()
        }
        outcome => return outcome,
    };
    Err(Failure::Broken(format!("{problem}; if it is a web address, give its URL, with https:// or http://")).into())
}
