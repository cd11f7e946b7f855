//! Runs the gRPC servers: one for clients and administrators, one for other members.

use std::{future::pending, io, sync::Arc, time::Duration};

use futures::{Stream, StreamExt, future::OptionFuture, stream};
use silhouette_proto::{FILE_DESCRIPTOR_SET, v1};
use tokio::{join, net::TcpListener, select, time::sleep};
use tonic::{service::Routes, transport::Server};
use tonic_health::pb::{
    FILE_DESCRIPTOR_SET as HEALTH_DESCRIPTOR_SET,
    health_server::{self, HealthServer},
};
use tonic_reflection::server::Builder;
use tonic_types::pb::FILE_DESCRIPTOR_SET as DETAILS_DESCRIPTOR_SET;

use super::{NodeError, health::HealthService, web::serve_browsers};
use crate::{
    call_layer::{CallLayer, ClientCalls},
    client_api,
    config::STREAM_WINDOW_BYTES,
    limits::{
        CallLimits, Connection,
        connections::{Acceptor, Lifetime},
    },
    node::NodeHandle,
    telemetry::Port,
};

/// Interval of HTTP/2 keep-alive pings on an idle connection, and the time limit for their answers.
const KEEPALIVE: Duration = Duration::from_secs(20);

/// Flow-control window of a client connection. The node does not read a publication stream while it waits for its turn.
/// The stream's window must be smaller than this one, or the stream would block other calls on its connection.
///
/// h2 also closes a connection once its unread frames, each counted as 256 bytes less its length, exceed half of this window, and
/// hyper has no setting for that. A stream's window holds 32,768 chunks of 8 bytes, which may all arrive before the node has read
/// enough of them to refuse the stream.
const CONNECTION_WINDOW_BYTES: u32 = 64 * STREAM_WINDOW_BYTES;
/// The same on a mirror, which takes no publications.
const MIRROR_CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// Maximum size of a call's headers, in bytes: far more than the client sends, and what HTTP/2 libraries allow.
const HEADER_BYTES: u32 = 16 << 10;

/// Maximum size of a request for health or reflection, which anyone may send. It contains only a name.
const PUBLIC_MESSAGE_BYTES: usize = 4 << 10;
/// Maximum size of a frame on a mirror: the smallest that HTTP/2 allows. Each connection keeps a buffer for its longest frame.
const MIRROR_FRAME_BYTES: u32 = 16 << 10;

/// Maximum number of open streams per connection. A member that forwards calls uses one connection for all of its
/// clients, so this is only a last resort; the limits on calls are reached long before. HTTP/2
/// makes further calls wait in the client, without a reason; a refusal names the limit.
const STREAMS: u32 = 16 << 10;

/// Services of the client address that reflection lists.
const LISTED_SERVICES: [&str; 6] = [
    v1::rounds_server::SERVICE_NAME,
    v1::runs_server::SERVICE_NAME,
    v1::retrieval_server::SERVICE_NAME,
    v1::mirroring_server::SERVICE_NAME,
    v1::cluster_server::SERVICE_NAME,
    health_server::SERVICE_NAME,
];

/// Serves clients, administrators and browsers until the node is leaving, then finishes the calls in flight.
pub(crate) async fn serve_clients(
    listener: TcpListener,
    web: Option<TcpListener>,
    node: NodeHandle,
    health: HealthServer<HealthService>,
) -> Result<(), NodeError> {
    let reflection = || {
        let builder = Builder::configure()
            .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(HEALTH_DESCRIPTOR_SET)
            // Lets tools such as grpcurl show the details of an error.
            .register_encoded_file_descriptor_set(DETAILS_DESCRIPTOR_SET);
        LISTED_SERVICES.into_iter().fold(builder, Builder::with_service_name)
    };
    let (leaving, metrics) = (node.leaving().clone(), Arc::clone(node.metrics()));
    let limits = node.settings().configuration.limits.clone();
    let is_mirror = node.settings().is_mirror;
    let calls = ClientCalls {
        limits: CallLimits::new(&limits, &metrics),
        stop: leaving.clone(),
        request_timeout: limits.request_timeout,
        is_mirror,
    };
    let layer = CallLayer::for_clients(Arc::clone(&metrics), node.access().clone(), Arc::clone(node.audit()), calls);
    let services = client_api::routes(node.clone())
        .map_err(NodeError::Threads)?
        .add_service(health.max_decoding_message_size(PUBLIC_MESSAGE_BYTES))
        .add_service(reflection().build_v1()?.max_decoding_message_size(PUBLIC_MESSAGE_BYTES))
        .add_service(reflection().build_v1alpha()?.max_decoding_message_size(PUBLIC_MESSAGE_BYTES))
        .prepare();
    let browsers = web.map(|listener| serve_browsers(listener, &node, services.clone(), layer.for_browsers()));
    // No member forwards calls to a mirror, and it has little memory for each connection.
    let server = if is_mirror {
        builder()
            .max_frame_size(MIRROR_FRAME_BYTES)
            .max_concurrent_streams(limits.calls_per_connection.get())
            .initial_connection_window_size(MIRROR_CONNECTION_WINDOW_BYTES)
    } else {
        builder().initial_connection_window_size(CONNECTION_WINDOW_BYTES)
    };
    let server = server.initial_stream_window_size(STREAM_WINDOW_BYTES).layer(layer);
    let stop = leaving.clone();
    let serve = |connection: Connection| {
        let lifetime = Lifetime::draw(&limits, connection.is_extra());
        let (ended, distrusted) = (connection.ended(), connection.distrusted());
        let (leaving, metrics) = (leaving.clone(), Arc::clone(&metrics));
        let go_away = async move {
            select! {
                () = ended.cancelled() => {}
                () = leaving.cancelled() => {}
                () = distrusted.cancelled() => {}
                () = sleep(lifetime.age) => metrics.limits().count_aged_connection(),
            }
        };
        // Tonic gives all connections of a server the same age, so connections that were made together would end
        // together. Hence each connection has its own server, which closes it gracefully once the future resolves, and
        // cuts it off after the grace period.
        let server = server.clone().max_connection_age(lifetime.age).max_connection_age_grace(lifetime.grace);
        let secured =
            connection.secured(node.access().clone(), Arc::clone(node.audit()), Port::Client, limits.handshake_timeout);
        server.serve_with_incoming_shutdown(services.clone(), single_connection(secured), go_away)
    };
    let clients = Acceptor::for_clients(listener, &limits, &metrics).serve(stop.cancelled(), serve);
    join!(clients, OptionFuture::from(browsers));
    Ok(())
}

/// Serves other members until the future is dropped.
pub(crate) async fn serve_peers(listener: TcpListener, node: NodeHandle) -> Result<(), NodeError> {
    let limits = &node.settings().configuration.limits;
    let services = Routes::new(node.peers().server()).prepare();
    let layer = CallLayer::for_peers(Arc::clone(node.metrics()), node.access().clone(), Arc::clone(node.audit()));
    let server = builder().layer(layer);
    let serve = |connection: Connection| {
        let (ended, distrusted) = (connection.ended(), connection.distrusted());
        let go_away = async move {
            select! {
                () = ended.cancelled() => {}
                () = distrusted.cancelled() => {}
            }
        };
        let secured =
            connection.secured(node.access().clone(), Arc::clone(node.audit()), Port::Peer, limits.handshake_timeout);
        server.clone().serve_with_incoming_shutdown(services.clone(), single_connection(secured), go_away)
    };
    Acceptor::for_peers(listener, limits, node.metrics()).serve(pending(), serve).await;
    Ok(())
}

/// A stream with only this connection. It stays open until the server shuts down.
fn single_connection(
    connection: impl Future<Output = io::Result<Connection>>,
) -> impl Stream<Item = io::Result<Connection>> {
    stream::once(connection).chain(stream::pending())
}

fn builder() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE))
        .http2_keepalive_timeout(Some(KEEPALIVE))
        .http2_max_header_list_size(HEADER_BYTES)
        .max_concurrent_streams(STREAMS)
        // With the default of 16 KiB, chunks and queries would be read and copied in many pieces.
        .max_frame_size(STREAM_WINDOW_BYTES)
}
