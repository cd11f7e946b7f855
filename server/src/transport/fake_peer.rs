//! A peer for unit tests, which does only what it is given to do.

use bytes::Bytes;
use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use silhouette_proto::v1::{
    self,
    raft_server::{Raft, RaftServer},
};
use tokio::{net::TcpListener, sync::mpsc};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, Streaming, transport::Server};

use crate::{error::ApiError, ids::MemberId};

/// Size of the parts in which it sends a file.
const PART_BYTES: usize = 4;

pub(crate) enum FakePeer {
    /// Passes on the messages that it receives.
    Collector(mpsc::UnboundedSender<v1::ExchangeRequest>),
    /// Refuses messages, as a member that has removed the sender does.
    Remover,
    /// Sends this many parts of an encoding per call, and then fails.
    Source { file: &'static [u8], parts: usize },
}

/// Serves on a free port until the test's runtime ends, and returns the address.
pub(crate) async fn serve<T: Raft>(server: RaftServer<T>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    tokio::spawn(Server::builder().add_service(server).serve_with_incoming(TcpListenerStream::new(listener)));
    address
}

type Answer<T> = Result<Response<T>, Status>;

fn unimplemented<T>() -> Answer<T> {
    Err(Status::unimplemented("not here"))
}

#[tonic::async_trait]
impl Raft for FakePeer {
    type FetchSnapshotStream = BoxStream<'static, Result<v1::FetchSnapshotResponse, Status>>;
    type FetchEncodingStream = BoxStream<'static, Result<v1::FetchEncodingResponse, Status>>;

    async fn exchange(&self, request: Request<Streaming<v1::ExchangeRequest>>) -> Answer<v1::ExchangeResponse> {
        let Self::Collector(received) = self else { return Err(ApiError::Removed { member: MemberId(1) }.into()) };
        let mut batches = request.into_inner();
        while let Some(batch) = batches.message().await? {
            received.send(batch).ok();
        }
        Ok(Response::new(v1::ExchangeResponse {}))
    }

    async fn fetch_encoding(&self, request: Request<v1::FetchEncodingRequest>) -> Answer<Self::FetchEncodingStream> {
        let &Self::Source { file, parts } = self else { return unimplemented() };
        let (offset, total_bytes) = (request.into_inner().offset as usize, file.len() as u64);
        let parts = file[offset..].chunks(PART_BYTES).take(parts).map(Bytes::from_static);
        let parts = parts.map(move |part| Ok(v1::FetchEncodingResponse { part, total_bytes }));
        Ok(Response::new(stream::iter(parts.chain([Err(Status::unavailable("broken off"))])).boxed()))
    }

    async fn fetch_snapshot(&self, _: Request<v1::FetchSnapshotRequest>) -> Answer<Self::FetchSnapshotStream> {
        unimplemented()
    }

    async fn submit_report(&self, _: Request<v1::SubmitReportRequest>) -> Answer<v1::SubmitReportResponse> {
        unimplemented()
    }

    async fn prepare_version(&self, _: Request<v1::PrepareVersionRequest>) -> Answer<v1::PrepareVersionResponse> {
        unimplemented()
    }
}
