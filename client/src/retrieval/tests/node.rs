//! A node that answers private lookups over loopback, counts requests, and delays answers on demand.

use std::{num::NonZeroUsize, sync::Arc};

use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use silhouette_pir::{
    Database, Plan, hint_digest,
    okvs::{CellSeed, HashSeed, ValueLayout, encode},
};
use silhouette_proto::v1::{
    self, MemberState,
    cluster_server::{Cluster, ClusterServer},
    retrieval_server::{Retrieval, RetrievalServer},
};
use tokio::{net::TcpListener, sync::watch};
use tonic::{
    Request, Response, Status,
    transport::{Server, server::TcpIncoming},
};

use crate::retrieval::shape::tests::wire;

/// Pairs of a round: `vertex-0` and so on, each with its number as a value.
const PAIRS: u64 = 1_000;

/// A Ready round, as a node holds it.
pub(super) struct HeldRound {
    pub(super) shape: v1::Shape,
    hint: Bytes,
    encoding: Bytes,
    database: Database,
}

impl HeldRound {
    /// A round that can be read only by queries. Another `seed` gives another uid and other digests.
    pub(super) fn new(seed: u8) -> Self {
        Self::with_pairs(seed, PAIRS)
    }

    pub(super) fn with_pairs(seed: u8, pairs: u64) -> Self {
        let wire = wire(seed, pairs);
        let plan = Plan::new(wire.capacity, ValueLayout::Fixed { bytes: 8 }, 6).expect("a plan");
        let pairs: Vec<_> = (0..pairs).map(|pair| (format!("vertex-{pair}"), pair.to_le_bytes())).collect();
        let (hash_seed, cell_seed) = (HashSeed::from_bytes([seed; 32]), CellSeed::from_bytes([!seed; 32]));
        let accept = |encoding: &_| plan.accepts(encoding, NonZeroUsize::MIN);
        let encoding = encode(&pairs, plan.shape(), &hash_seed, &cell_seed, NonZeroUsize::MIN, accept);
        let encoding = encoding.expect("an encoding");
        let database = Database::new(&plan, &encoding, NonZeroUsize::MIN).expect("it fits the plan");
        let hint = database.hint(NonZeroUsize::MIN).to_bytes();
        let shape = v1::Shape {
            attempt: encoding.parameters().attempt().into(),
            encoding_digest: encoding.digest().to_vec().into(),
            hint_digest: hint_digest(&hint).to_vec().into(),
            downloads: v1::Downloads::Forbidden.into(),
            ..wire
        };
        Self { shape, hint: hint.into(), encoding: encoding.to_bytes().into(), database }
    }
}

/// Requests that a node has received.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Received {
    /// All of them.
    pub(super) requests: u64,
    /// Private queries.
    pub(super) queries: u64,
}

/// A node that runs as long as its test's runtime.
pub(super) struct Node {
    /// Its client address.
    pub(super) address: String,
    received: watch::Sender<Received>,
    answering: watch::Sender<bool>,
}

impl Node {
    /// Serves a round. It lists itself as the only voter of its cluster.
    pub(super) async fn start(round: HeldRound) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("an address").to_string();
        let (received, answering) = (watch::Sender::default(), watch::Sender::new(true));
        let service = Service {
            round: Arc::new(round),
            address: address.clone(),
            received: received.clone(),
            answering: answering.subscribe(),
        };
        let server = Server::builder()
            .add_service(RetrievalServer::new(service.clone()))
            .add_service(ClusterServer::new(service))
            .serve_with_incoming(TcpIncoming::from(listener));
        tokio::spawn(server);
        Self { address, received, answering }
    }

    /// What it has received so far.
    pub(super) fn received(&self) -> Received {
        *self.received.borrow()
    }

    /// Waits until it has received this many queries.
    pub(super) async fn has_received(&self, queries: u64) {
        self.received.subscribe().wait_for(|received| received.queries >= queries).await.expect("the node runs");
    }

    /// Whether it answers queries; those that it does not answer wait.
    pub(super) fn answer_queries(&self, answering: bool) {
        self.answering.send_replace(answering);
    }
}

#[derive(Clone)]
struct Service {
    round: Arc<HeldRound>,
    address: String,
    received: watch::Sender<Received>,
    answering: watch::Receiver<bool>,
}

impl Service {
    fn count(&self, queries: u64) {
        self.received.send_modify(|received| {
            received.requests += 1;
            received.queries += queries;
        });
    }
}

type Answer<T> = Result<Response<T>, Status>;
type Parts<T> = BoxStream<'static, Result<T, Status>>;

#[tonic::async_trait]
impl Retrieval for Service {
    type GetHintStream = Parts<v1::GetHintResponse>;
    type DownloadEncodingStream = Parts<v1::DownloadEncodingResponse>;

    async fn get_shape(&self, _: Request<v1::GetShapeRequest>) -> Answer<v1::GetShapeResponse> {
        self.count(0);
        Ok(Response::new(v1::GetShapeResponse { shape: Some(self.round.shape.clone()), ..Default::default() }))
    }

    async fn get_hint(&self, _: Request<v1::GetHintRequest>) -> Answer<Self::GetHintStream> {
        self.count(0);
        let part = self.round.hint.clone();
        let whole = v1::GetHintResponse { total_bytes: part.len() as u64, part };
        Ok(Response::new(stream::iter([Ok(whole)]).boxed()))
    }

    async fn query(&self, request: Request<v1::QueryRequest>) -> Answer<v1::QueryResponse> {
        let v1::QueryRequest { query, further_queries, .. } = request.into_inner();
        self.count(1 + further_queries.len() as u64);
        self.answering.clone().wait_for(|answering| *answering).await.expect("the test runs");
        let answer = |query: &Bytes| self.round.database.answer(query).expect("a query").into();
        let (answer, further_answers) = (answer(&query), further_queries.iter().map(answer).collect());
        let encoding_digest = self.round.shape.encoding_digest.clone();
        Ok(Response::new(v1::QueryResponse { encoding_digest, answer, further_answers, ..Default::default() }))
    }

    async fn download_encoding(&self, _: Request<v1::DownloadEncodingRequest>) -> Answer<Self::DownloadEncodingStream> {
        self.count(0);
        let part = self.round.encoding.clone();
        let whole = v1::DownloadEncodingResponse { total_bytes: part.len() as u64, part, ..Default::default() };
        Ok(Response::new(stream::iter([Ok(whole)]).boxed()))
    }
}

fn unimplemented<T>() -> Answer<T> {
    Err(Status::unimplemented("only members are listed here"))
}

#[tonic::async_trait]
impl Cluster for Service {
    async fn list_members(&self, _: Request<v1::ListMembersRequest>) -> Answer<v1::ListMembersResponse> {
        self.count(0);
        let addresses = v1::Addresses { client: self.address.clone(), ..v1::Addresses::default() };
        let state = MemberState::Voter.into();
        let itself = v1::Member { member_id: 1, addresses: Some(addresses), state, ..v1::Member::default() };
        let configuration = v1::Configuration { members: vec![itself], ..v1::Configuration::default() };
        Ok(Response::new(v1::ListMembersResponse { configuration: Some(configuration) }))
    }

    async fn get_identity(&self, _: Request<v1::GetIdentityRequest>) -> Answer<v1::GetIdentityResponse> {
        unimplemented()
    }

    async fn bootstrap(&self, _: Request<v1::BootstrapRequest>) -> Answer<v1::BootstrapResponse> {
        unimplemented()
    }

    async fn allocate_member(&self, _: Request<v1::AllocateMemberRequest>) -> Answer<v1::AllocateMemberResponse> {
        unimplemented()
    }

    async fn join(&self, _: Request<v1::JoinRequest>) -> Answer<v1::JoinResponse> {
        unimplemented()
    }

    async fn change_members(&self, _: Request<v1::ChangeMembersRequest>) -> Answer<v1::ChangeMembersResponse> {
        unimplemented()
    }

    async fn transfer_leadership(
        &self,
        _: Request<v1::TransferLeadershipRequest>,
    ) -> Answer<v1::TransferLeadershipResponse> {
        unimplemented()
    }

    async fn raise_version(&self, _: Request<v1::RaiseVersionRequest>) -> Answer<v1::RaiseVersionResponse> {
        unimplemented()
    }

    async fn set_limits(&self, _: Request<v1::SetLimitsRequest>) -> Answer<v1::SetLimitsResponse> {
        unimplemented()
    }

    async fn revoke(&self, _: Request<v1::RevokeRequest>) -> Answer<v1::RevokeResponse> {
        unimplemented()
    }

    async fn learn_peers(&self, _: Request<v1::LearnPeersRequest>) -> Answer<v1::LearnPeersResponse> {
        unimplemented()
    }

    async fn set_log_level(&self, _: Request<v1::SetLogLevelRequest>) -> Answer<v1::SetLogLevelResponse> {
        unimplemented()
    }

    async fn get_status(&self, _: Request<v1::GetStatusRequest>) -> Answer<v1::GetStatusResponse> {
        unimplemented()
    }

    async fn inspect_state(&self, _: Request<v1::InspectStateRequest>) -> Answer<v1::InspectStateResponse> {
        unimplemented()
    }

    async fn get_diagnostics(&self, _: Request<v1::GetDiagnosticsRequest>) -> Answer<v1::GetDiagnosticsResponse> {
        unimplemented()
    }
}
