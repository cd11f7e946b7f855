//! Proxies in front of real nodes, one of which forges what its node serves.
//!
//! Clients choose their first node at random. So that the lie is told in every run, the liar is whichever proxy first
//! gets a request that it can forge.

use std::{
    convert::Infallible,
    future::poll_fn,
    iter,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use silhouette_client::RoundUid;
use silhouette_harness::{addresses::own_host, wire, wire::Wire};
use silhouette_proto::v1::{
    self, get_shape_request,
    mirroring_client::MirroringClient,
    mirroring_server::{Mirroring, MirroringServer},
    retrieval_server::{Retrieval, RetrievalServer},
    rounds_server, runs_server,
};
use tokio::{net::TcpListener, task::JoinSet};
use tonic::{
    Request, Response, Status,
    body::Body,
    codegen::{BoxFuture, Service, http},
    server::NamedService,
    transport::{Channel, Server, server::TcpIncoming},
};

/// What the liar does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forgery {
    /// Describes and serves this other round under the uid that was asked for, with digests that match.
    Description(RoundUid),
    /// Describes this other round under this id.
    OtherList(RoundUid, &'static str),
    /// Flips a bit of the seed in each description.
    Seed,
    /// Changes a byte of each hint and encoding.
    Transfer,
    /// Sends the first half of a hint or encoding with a byte changed, and leaves the rest to another node.
    HalfTransfer,
    /// Announces a hint or encoding that is too long.
    Length,
    /// Refuses hints and encodings, as a node with another encoding does.
    Refusal,
    /// Changes the columns of the first shard in each answer, and leaves the other shards intact.
    Shard,
    /// Passes calls about the round with the first id on to that with the second, which is equally long. Every proxy does
    /// this, as if the liar had got all calls of the service `Rounds`.
    OtherRound(&'static str, &'static str),
    /// Replaces the first note of a step with the second, which is equally long.
    Note(&'static str, &'static str),
}

/// The requests for hints, encodings and answers that a proxy has received.
#[derive(Debug, Clone, Default)]
pub struct Received {
    /// The offset of each request for a hint or an encoding.
    pub transfers: Vec<u64>,
    pub queries: Vec<Bytes>,
}

/// A proxy for each node. They serve rounds, runs and retrieval but no list of members, and end when they are dropped.
#[derive(Debug)]
pub struct Proxies {
    endpoints: Vec<String>,
    shared: Arc<Shared>,
    _servers: JoinSet<Result<(), tonic::transport::Error>>,
}

#[derive(Debug)]
struct Shared {
    forgery: Forgery,
    liar: OnceLock<usize>,
    is_honest: AtomicBool,
    received: Mutex<Vec<Received>>,
}

impl Shared {
    /// Whether the proxy with this index is the liar. It becomes the liar if there is none yet.
    fn lies(&self, index: usize) -> bool {
        !self.is_honest.load(Ordering::SeqCst) && *self.liar.get_or_init(|| index) == index
    }
}

impl Proxies {
    /// Starts a proxy on a free port for each of these client addresses.
    pub async fn start(nodes: &[String], forgery: Forgery) -> Result<Self> {
        let received = Mutex::new(vec![Received::default(); nodes.len()]);
        let shared = Arc::new(Shared { forgery, liar: OnceLock::new(), is_honest: AtomicBool::new(false), received });
        let (mut endpoints, mut servers) = (Vec::new(), JoinSet::new());
        for (index, node) in nodes.iter().enumerate() {
            let listener = TcpListener::bind((own_host(), 0)).await.context("a proxy cannot listen")?;
            endpoints.push(listener.local_addr()?.to_string());
            let node = wire::connect(node)?;
            let server = Server::builder()
                .add_service(RoundsProxy { index, node: node.channel.clone(), shared: Arc::clone(&shared) })
                .add_service(RunsProxy { index, node: node.channel.clone(), shared: Arc::clone(&shared) })
                .add_service(MirroringServer::new(MirroringProxy(node.channel.clone())))
                .add_service(RetrievalServer::new(RetrievalProxy { index, node, shared: Arc::clone(&shared) }));
            servers.spawn(server.serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true))));
        }
        Ok(Self { endpoints, shared, _servers: servers })
    }

    /// Their addresses, in the order of the nodes.
    pub fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// The index of the liar, once there is one.
    pub fn liar(&self) -> Option<usize> {
        self.shared.liar.get().copied()
    }

    /// Makes the liar honest. A lie that was told only once could be overtaken by the answer to a second attempt.
    pub fn stop_lying(&self) {
        self.shared.is_honest.store(true, Ordering::SeqCst);
    }

    /// What each has received, in the order of the nodes.
    pub fn received(&self) -> Vec<Received> {
        self.shared.received.lock().clone()
    }
}

/// Passes a service on without decoding its messages.
#[derive(Clone)]
struct BytesProxy<const IS_FOR_RUNS: bool> {
    index: usize,
    node: Channel,
    shared: Arc<Shared>,
}

type RoundsProxy = BytesProxy<false>;
type RunsProxy = BytesProxy<true>;

impl<const IS_FOR_RUNS: bool> NamedService for BytesProxy<IS_FOR_RUNS> {
    const NAME: &'static str = if IS_FOR_RUNS { runs_server::SERVICE_NAME } else { rounds_server::SERVICE_NAME };
}

impl<const IS_FOR_RUNS: bool> Service<http::Request<Body>> for BytesProxy<IS_FOR_RUNS> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let Self { index, mut node, shared } = self.clone();
        let forgery = shared.forgery;
        let forge = move |bytes: Bytes| match forgery {
            Forgery::OtherRound(asked, other) => replace(&bytes, asked.as_bytes(), other.as_bytes()),
            _ => bytes,
        };
        let request = request.map(|body| Body::new(body.map_frame(move |frame| frame.map_data(forge))));
        let forge_note = move |bytes: Bytes| match forgery {
            Forgery::Note(note, other) => {
                let forged = replace(&bytes, note.as_bytes(), other.as_bytes());
                if forged != bytes && shared.lies(index) { forged } else { bytes }
            }
            _ => bytes,
        };
        let response = async move {
            poll_fn(|context| node.poll_ready(context)).await?;
            let forge = |body: Body| Body::new(body.map_frame(move |frame| frame.map_data(&forge_note)));
            node.call(request).await.map(|response| response.map(forge))
        };
        Box::pin(async {
            Ok(response.await.unwrap_or_else(|error| Status::unavailable(error.to_string()).into_http()))
        })
    }
}

fn replace(bytes: &[u8], old: &[u8], new: &[u8]) -> Bytes {
    let mut bytes = bytes.to_vec();
    if let Some(at) = bytes.windows(old.len()).position(|window| window == old) {
        bytes[at..at + old.len()].copy_from_slice(new);
    }
    bytes.into()
}

struct RetrievalProxy {
    index: usize,
    node: Wire,
    shared: Arc<Shared>,
}

type Answer<T> = Result<Response<T>, Status>;
type Parts<T> = BoxStream<'static, Result<T, Status>>;

impl RetrievalProxy {
    fn lies(&self) -> bool {
        self.shared.lies(self.index)
    }

    async fn shape(&self, uid: String) -> Result<v1::Shape, Status> {
        let request =
            v1::GetShapeRequest { round: Some(get_shape_request::Round::RoundUid(uid)), ..Default::default() };
        Ok(self.node.retrieval.clone().get_shape(request).await?.into_inner().shape.unwrap_or_default())
    }

    /// Redirects a request to the other round if it names that round's encoding.
    async fn redirect(&self, uid: &mut String, digest: &Bytes) -> Result<(), Status> {
        if let Forgery::Description(other) = self.shared.forgery
            && self.shape(other.to_string()).await?.encoding_digest == digest
        {
            *uid = other.to_string();
        }
        Ok(())
    }

    /// Records a request for a hint or an encoding, and changes it as the forgery needs.
    async fn begin_transfer(&self, uid: &mut String, digest: &mut Bytes, offset: u64) -> Result<(), Status> {
        self.shared.received.lock()[self.index].transfers.push(offset);
        if self.shared.forgery == Forgery::Refusal && self.lies() {
            *digest = vec![0; digest.len()].into();
        }
        self.redirect(uid, digest).await
    }

    /// The bytes to send of a hint or an encoding, and the length to announce.
    fn forge_transfer(&self, mut bytes: Vec<u8>, mut total_bytes: u64) -> (Bytes, u64) {
        let middle = bytes.len() / 2;
        match self.shared.forgery {
            Forgery::Transfer if self.lies() => bytes[middle] ^= 1,
            Forgery::HalfTransfer if self.lies() => {
                bytes[middle] ^= 1;
                bytes.truncate(middle + 1);
            }
            Forgery::Length if self.lies() => total_bytes += 1,
            _ => {}
        }
        (bytes.into(), total_bytes)
    }
}

#[tonic::async_trait]
impl Retrieval for RetrievalProxy {
    type GetHintStream = Parts<v1::GetHintResponse>;
    type DownloadEncodingStream = Parts<v1::DownloadEncodingResponse>;

    async fn get_shape(&self, request: Request<v1::GetShapeRequest>) -> Answer<v1::GetShapeResponse> {
        let mut response = self.node.retrieval.clone().get_shape(request.into_inner()).await?.into_inner();
        let shape = response.shape.get_or_insert_default();
        match self.shared.forgery {
            Forgery::Description(other) => {
                // Fetched before the liar is chosen, so that the lie is also the first answer.
                let forged = v1::Shape { round_uid: shape.round_uid.clone(), ..self.shape(other.to_string()).await? };
                if self.lies() {
                    *shape = forged;
                }
            }
            Forgery::OtherList(other, id) if self.lies() => {
                (*shape, response.round_id) = (self.shape(other.to_string()).await?, id.to_owned());
            }
            Forgery::Seed if self.lies() => {
                shape.hash_seed = [&[shape.hash_seed[0] ^ 1], &shape.hash_seed[1..]].concat().into();
            }
            _ => {}
        }
        Ok(Response::new(response))
    }

    async fn get_hint(&self, request: Request<v1::GetHintRequest>) -> Answer<Self::GetHintStream> {
        let mut request = request.into_inner();
        self.begin_transfer(&mut request.round_uid, &mut request.encoding_digest, request.offset).await?;
        let parts: Vec<_> = self.node.retrieval.clone().get_hint(request).await?.into_inner().try_collect().await?;
        let bytes = parts.iter().map(|part| &part.part[..]).collect::<Vec<_>>().concat();
        let (part, total_bytes) = self.forge_transfer(bytes, parts[0].total_bytes);
        Ok(Response::new(stream::iter([Ok(v1::GetHintResponse { part, total_bytes })]).boxed()))
    }

    async fn download_encoding(
        &self,
        request: Request<v1::DownloadEncodingRequest>,
    ) -> Answer<Self::DownloadEncodingStream> {
        let mut request = request.into_inner();
        self.begin_transfer(&mut request.round_uid, &mut request.encoding_digest, request.offset).await?;
        let parts = self.node.retrieval.clone().download_encoding(request).await?.into_inner();
        let parts: Vec<_> = parts.try_collect().await?;
        let bytes = parts.iter().map(|part| &part.part[..]).collect::<Vec<_>>().concat();
        let (part, total_bytes) = self.forge_transfer(bytes, parts[0].total_bytes);
        Ok(Response::new(
            stream::iter([Ok(v1::DownloadEncodingResponse { part, total_bytes, ..parts[0].clone() })]).boxed(),
        ))
    }

    async fn query(&self, request: Request<v1::QueryRequest>) -> Answer<v1::QueryResponse> {
        let mut request = request.into_inner();
        self.shared.received.lock()[self.index]
            .queries
            .extend(iter::once(&request.query).chain(&request.further_queries).cloned());
        self.redirect(&mut request.round_uid, &request.encoding_digest).await?;
        let shards = self.shape(request.round_uid.clone()).await?.shards as usize;
        let mut response = self.node.retrieval.clone().query(request).await?.into_inner();
        // The other round's own description would give the lie away.
        response.shape.take_if(|_| matches!(self.shared.forgery, Forgery::Description(_)));
        if self.shared.forgery == Forgery::Shard && self.lies() {
            for answer in iter::once(&mut response.answer).chain(&mut response.further_answers) {
                let mut forged = answer.to_vec();
                // The shard's last byte may also hold bits of the next shard.
                forged[..answer.len() / shards - 1].iter_mut().for_each(|byte| *byte = !*byte);
                *answer = forged.into();
            }
        }
        Ok(Response::new(response))
    }
}

/// Passes the calls of mirrors for their catalogue on.
#[derive(Debug)]
struct MirroringProxy(Channel);

#[tonic::async_trait]
impl Mirroring for MirroringProxy {
    async fn get_catalogue(
        &self,
        request: Request<v1::GetCatalogueRequest>,
    ) -> Result<Response<v1::GetCatalogueResponse>, Status> {
        MirroringClient::new(self.0.clone()).get_catalogue(request.into_inner()).await
    }
}
