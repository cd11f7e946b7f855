//! A relay in front of one real node. A test sees each call, and can hold it up or replace the messages of its response.

use std::{
    convert::Infallible,
    future::{pending, poll_fn},
    sync::Arc,
    task::{Context, Poll},
};

use anyhow::{Context as _, Result};
use bytes::{Buf as _, BufMut as _, Bytes};
use futures::stream;
use http_body_util::{BodyExt as _, Full, StreamBody};
use parking_lot::Mutex;
use silhouette_client::Client;
use silhouette_harness::{addresses::own_host, wire};
use silhouette_proto::v1::{mirroring_server, retrieval_server, rounds_server};
use tokio::{net::TcpListener, sync::oneshot, task::JoinSet};
use tonic::{
    Status,
    body::Body,
    codegen::{BoxFuture, Service, http},
    server::NamedService,
    transport::{Channel, Server, server::TcpIncoming},
};
use tonic_web::GrpcWebLayer;

/// What a relay does with calls. Methods have their short names, such as `GetShape`.
///
/// Clients send health checks whenever an answer is late, so only [`Interference::is_silent`] affects those.
pub trait Interference: Send + 'static {
    /// Sees the body of each request of the service `Retrieval`, before anything else happens to the call.
    fn observe(&mut self, _method: &str, _request: &Bytes) {}

    /// Whether new calls get no response at all, not even health checks.
    fn is_silent(&self) -> bool {
        false
    }

    /// Whether a call reaches the node. If not, it never gets a response.
    fn lets_pass(&mut self, _method: &str) -> bool {
        true
    }

    /// Holds a call until the receiver gets a message. If its sender is dropped instead, the call fails.
    fn hold(&mut self, _method: &str) -> Option<oneshot::Receiver<()>> {
        None
    }

    /// What to send instead of an encoded message that the node has returned. Uploads and watches pass unchanged.
    fn replace(&mut self, _method: &str, message: Bytes) -> Bytes {
        message
    }

    /// Whether the refusal of an upload loses its details, as at a proxy that limits trailers.
    fn drops_details(&self) -> bool {
        false
    }
}

/// A relay for the services `Rounds`, `Retrieval`, `Mirroring` and `Health`. It also takes gRPC-Web, and ends when it is dropped.
#[derive(Debug)]
pub struct Relay {
    endpoint: String,
    _server: JoinSet<Result<(), tonic::transport::Error>>,
}

impl Relay {
    /// Starts a relay to this client address, on a free port.
    pub async fn start(node: &str, interference: impl Interference) -> Result<Self> {
        let listener = TcpListener::bind((own_host(), 0)).await.context("the relay cannot listen")?;
        let endpoint = listener.local_addr()?.to_string();
        let (node, interference): (_, Shared) = (wire::connect(node)?.channel, Arc::new(Mutex::new(interference)));
        let services = Server::builder()
            .accept_http1(true)
            .layer(GrpcWebLayer::new())
            .add_service(Forwarder::<0>(node.clone(), Arc::clone(&interference)))
            .add_service(Forwarder::<1>(node.clone(), Arc::clone(&interference)))
            .add_service(Forwarder::<2>(node.clone(), Arc::clone(&interference)))
            .add_service(Forwarder::<3>(node, interference));
        let mut server = JoinSet::new();
        server.spawn(services.serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true))));
        Ok(Self { endpoint, _server: server })
    }

    /// Its address.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// A new client that knows only the relay.
    pub fn client(&self) -> Result<Client> {
        Ok(Client::builder().endpoint(&self.endpoint).discover_members(false).build()?)
    }
}

type Shared = Arc<Mutex<dyn Interference>>;

const HEALTH: &str = "grpc.health.v1.Health";
const SERVICES: [&str; 4] =
    [rounds_server::SERVICE_NAME, retrieval_server::SERVICE_NAME, mirroring_server::SERVICE_NAME, HEALTH];

/// Forwards the calls of the service with this index.
#[derive(Clone)]
struct Forwarder<const SERVICE: usize>(Channel, Shared);

impl<const SERVICE: usize> NamedService for Forwarder<SERVICE> {
    const NAME: &'static str = SERVICES[SERVICE];
}

impl<const SERVICE: usize> Service<http::Request<Body>> for Forwarder<SERVICE> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let Self(mut node, interference) = self.clone();
        let method = request.uri().path().rsplit('/').next().unwrap_or_default().to_owned();
        let response = async move {
            if Self::NAME == retrieval_server::SERVICE_NAME {
                let body = request.body_mut().collect().await?.to_bytes();
                interference.lock().observe(&method, &body);
                *request.version_mut() = http::Version::HTTP_2;
                *request.body_mut() = Body::new(Full::new(body));
            }
            let is_health_check = Self::NAME == HEALTH;
            let is_silent = interference.lock().is_silent();
            if is_silent || !(is_health_check || interference.lock().lets_pass(&method)) {
                return pending().await;
            }
            let release = if is_health_check { None } else { interference.lock().hold(&method) };
            if let Some(release) = release {
                release.await?;
            }
            poll_fn(|context| node.poll_ready(context)).await?;
            let response = node.call(request).await?;
            if is_health_check || matches!(method.as_str(), "PublishValues" | "WatchRound") {
                let drops_details = interference.lock().drops_details();
                let change = move |mut frame: http_body::Frame<Bytes>| {
                    if drops_details && let Some(trailers) = frame.trailers_mut() {
                        trailers.remove("grpc-status-details-bin");
                    }
                    frame
                };
                return anyhow::Ok(response.map(|body| Body::new(body.map_frame(change))));
            }
            let (head, body) = response.into_parts();
            let body = body.collect().await?;
            let trailers = body.trailers().cloned();
            let messages = replace_messages(body.to_bytes(), |message| interference.lock().replace(&method, message));
            let frames = [messages.map(http_body::Frame::data), trailers.map(http_body::Frame::trailers)];
            let frames = stream::iter(frames.into_iter().flatten().map(Ok::<_, Infallible>));
            Ok(http::Response::from_parts(head, Body::new(StreamBody::new(frames))))
        };
        Box::pin(async {
            Ok(response.await.unwrap_or_else(|error| Status::unavailable(error.to_string()).into_http()))
        })
    }
}

/// Replaces each message of a gRPC body, in which a flag and a length precede it. Returns `None` if there is no message.
fn replace_messages(mut body: Bytes, mut replace: impl FnMut(Bytes) -> Bytes) -> Option<Bytes> {
    let mut replaced = Vec::new();
    while body.has_remaining() {
        let (flag, length) = (body.get_u8(), body.get_u32());
        let message = replace(body.split_to(length as usize));
        replaced.put_u8(flag);
        replaced.put_u32(message.len() as u32);
        replaced.put(message);
    }
    (!replaced.is_empty()).then(|| replaced.into())
}
