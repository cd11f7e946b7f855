//! A node that answers private lookups in the simulated network, records its calls, and delays answers on demand.

use std::{convert::Infallible, num::NonZeroUsize, sync::Arc};

use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use prost::Message;
use silhouette_lists::{DEFAULT_FINGERPRINT_BYTES, List, RoundLimits, Signing, SigningKey};
use silhouette_pir::{
    Database, HintSize, Plan, hint_digest,
    okvs::{CellSeed, HashSeed, ValueLayout, encode, public_capacity},
};
use silhouette_proto::v1::{
    self, MemberState,
    cluster_server::{Cluster, ClusterServer},
    retrieval_server::{Retrieval, RetrievalServer},
};
use tokio::{sync::watch, time::Instant};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Request, Response, Status, transport::Server};
use tonic_web::GrpcWebLayer;

use crate::{
    retrieval::shape::tests::{uid, wire, wire_of_plan},
    simulation::{Host, Simulation},
};

/// The size of the messages of a hint or an encoding.
pub(super) const MESSAGE_BYTES: u64 = 64 << 10;
/// Pairs of a round: `vertex-0` and so on, each with its number as a value.
const PAIRS: u64 = 1_000;

/// A Ready round, as a node holds it.
pub(super) struct HeldRound {
    pub(super) shape: v1::Shape,
    hint: Bytes,
    encoding: Bytes,
    database: Database,
    /// Empty unless it is a hashed list.
    manifest: Bytes,
}

impl HeldRound {
    /// A round that can be read only by queries. Another `seed` gives another uid and other digests.
    pub(super) fn new(seed: u8) -> Self {
        Self::with_pairs(seed, PAIRS)
    }

    pub(super) fn with_pairs(seed: u8, pairs: u64) -> Self {
        let wire = wire(seed, pairs);
        let plan = Plan::new(wire.capacity, ValueLayout::Fixed { bytes: 8 }, 6).expect("a plan");
        let pairs: Vec<_> =
            (0..pairs).map(|pair| (format!("vertex-{pair}").into(), pair.to_le_bytes().into())).collect();
        Self::encoded(seed, &plan, &pairs, v1::Shape { downloads: v1::Downloads::Forbidden.into(), ..wire })
    }

    /// A hashed list in one part, with a signature that never expires.
    pub(super) fn of_list(list: List, key: &SigningKey) -> Self {
        let limits = RoundLimits { max_value_bytes: u16::MAX.into(), max_bytes_per_round: 1 << 30 };
        let list = list.plan(DEFAULT_FINGERPRINT_BYTES, limits).expect("a plan for the list");
        let (buckets, draft) = list.fill(0).expect("its entries fit");
        let pairs: Vec<_> = buckets.pairs().collect();
        let (capacity, bytes) =
            (public_capacity(pairs.len() as u64, None).expect("a capacity"), pairs[0].1.len() as u32);
        let plan = Plan::with_hint_size(capacity, ValueLayout::Fixed { bytes }, 1, HintSize::Small).expect("a plan");
        let wire = v1::Shape {
            value_length: Some(v1::shape::ValueLength::FixedValueBytes(bytes)),
            expected_lookups: 1,
            small_hint: true,
            hashed: true,
            ..wire_of_plan(1, &plan)
        };
        let round = Self::encoded(1, &plan, &pairs, wire);
        let part = draft.finish("daily/1".to_owned(), round.shape.clone()).expect("the round fits the list");
        let signing = Signing { key, signed_ms: 1, expires_ms: u64::MAX };
        Self { manifest: list.manifest(vec![part], v1::ValueType::Unspecified, Some(signing)), ..round }
    }

    /// Encodes pairs as a node does, and completes their description.
    fn encoded(seed: u8, plan: &Plan, pairs: &[(Vec<u8>, Vec<u8>)], wire: v1::Shape) -> Self {
        let (hash_seed, cell_seed) = (HashSeed::from_bytes([seed; 32]), CellSeed::from_bytes([!seed; 32]));
        let accept = |encoding: &_| plan.accepts(encoding, NonZeroUsize::MIN);
        let encoding = encode(pairs, plan.shape(), &hash_seed, &cell_seed, NonZeroUsize::MIN, accept);
        let encoding = encoding.expect("an encoding");
        let database = Database::new(plan, &encoding, NonZeroUsize::MIN).expect("it fits the plan");
        let hint = database.hint(NonZeroUsize::MIN).to_bytes();
        let shape = v1::Shape {
            attempt: encoding.parameters().attempt().into(),
            encoding_digest: encoding.digest().to_vec().into(),
            hint_digest: hint_digest(&hint).to_vec().into(),
            ..wire
        };
        Self { shape, hint: hint.into(), encoding: encoding.to_bytes().into(), database, manifest: Bytes::new() }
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

/// A call, as a node has seen it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Call {
    pub(super) arrival: Instant,
    /// Its method, with the offset if it resumes a transfer.
    pub(super) name: String,
    pub(super) request: Vec<u8>,
}

/// A node that runs as long as its test's runtime.
#[derive(Clone)]
pub(super) struct Node {
    /// Its client address, where it also speaks gRPC-Web.
    pub(super) address: String,
    pub(super) host: Host,
    round: Arc<HeldRound>,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    received: Received,
    calls: Vec<Call>,
    held_method: Option<&'static str>,
    marks_list: bool,
    /// How often its list was replaced, by one with the same pairs.
    replacements: u8,
}

impl Node {
    /// Serves a round, which is also the list of the series `daily`. It lists itself as the only voter of its cluster.
    pub(super) fn start(simulation: &Simulation, round: impl Into<Arc<HeldRound>>) -> Self {
        let (host, connections) = Host::new();
        let address = simulation.address_of([&host]);
        let node = Self { address, host, round: round.into(), state: watch::Sender::default() };
        let server = Server::builder()
            .accept_http1(true)
            .layer(GrpcWebLayer::new())
            .add_service(RetrievalServer::new(node.clone()))
            .add_service(ClusterServer::new(node.clone()))
            .serve_with_incoming(UnboundedReceiverStream::new(connections).map(Ok::<_, Infallible>));
        tokio::spawn(server);
        node
    }

    /// What it has received so far.
    pub(super) fn received(&self) -> Received {
        self.state.borrow().received
    }

    /// The calls since this was last asked.
    pub(super) fn take_calls(&self) -> Vec<Call> {
        let mut calls = Vec::new();
        self.state.send_modify(|state| calls.append(&mut state.calls));
        calls
    }

    /// Waits until it has received this many queries.
    pub(super) async fn has_received(&self, queries: u64) {
        self.state.subscribe().wait_for(|state| state.received.queries >= queries).await.expect("the node runs");
    }

    /// Keeps the calls of a method waiting, as a busy server does. `None` releases them.
    pub(super) fn hold(&self, method: Option<&'static str>) {
        self.state.send_modify(|state| state.held_method = method);
    }

    /// Marks its list as possibly old, as a mirror does that cannot reach the cluster.
    pub(super) fn mark_list(&self) {
        self.state.send_modify(|state| state.marks_list = true);
    }

    pub(super) fn replace_list(&self) {
        self.state.send_modify(|state| state.replacements += 1);
    }

    /// Records a call, and waits while its method is held.
    async fn receive(&self, method: &'static str, request: &impl Message, offset: u64, queries: u64) {
        let name = if offset == 0 { method.to_owned() } else { format!("{method} from {} KiB", offset >> 10) };
        self.state.send_modify(|state| {
            state.received.requests += 1;
            state.received.queries += queries;
            state.calls.push(Call { arrival: Instant::now(), name, request: request.encode_to_vec() });
        });
        self.state.subscribe().wait_for(|state| state.held_method != Some(method)).await.expect("the node runs");
    }
}

type Answer<T> = Result<Response<T>, Status>;
type Parts<T> = BoxStream<'static, Result<T, Status>>;

/// Streams an object from an offset on. `message` gets each part, and the length of the whole.
fn in_parts<T: Send + 'static>(object: &Bytes, offset: u64, message: fn(Bytes, u64) -> T) -> Response<Parts<T>> {
    let parts = object[offset as usize..].chunks(MESSAGE_BYTES as usize);
    let messages: Vec<_> = parts.map(|part| message(object.slice_ref(part), object.len() as u64)).collect();
    Response::new(stream::iter(messages).map(Ok).boxed())
}

#[tonic::async_trait]
impl Retrieval for Node {
    type GetHintStream = Parts<v1::GetHintResponse>;
    type DownloadEncodingStream = Parts<v1::DownloadEncodingResponse>;

    async fn get_shape(&self, request: Request<v1::GetShapeRequest>) -> Answer<v1::GetShapeResponse> {
        self.receive("GetShape", request.get_ref(), 0, 0).await;
        let State { marks_list: possibly_old, replacements, .. } = *self.state.borrow();
        let (mut shape, round_id) = (self.round.shape.clone(), format!("daily/{}", 1 + replacements));
        if replacements > 0 {
            shape.round_uid = uid(!replacements).to_string();
        }
        let manifest = self.round.manifest.clone();
        Ok(Response::new(v1::GetShapeResponse { shape: Some(shape), round_id, possibly_old, manifest }))
    }

    async fn get_hint(&self, request: Request<v1::GetHintRequest>) -> Answer<Self::GetHintStream> {
        let offset = request.get_ref().offset;
        self.receive("GetHint", request.get_ref(), offset, 0).await;
        Ok(in_parts(&self.round.hint, offset, |part, total_bytes| v1::GetHintResponse { part, total_bytes }))
    }

    async fn query(&self, request: Request<v1::QueryRequest>) -> Answer<v1::QueryResponse> {
        let v1::QueryRequest { query, further_queries, .. } = request.get_ref();
        self.receive("Query", request.get_ref(), 0, 1 + further_queries.len() as u64).await;
        let answer = |query: &Bytes| self.round.database.answer(query).expect("a query").into();
        let (answer, further_answers) = (answer(query), further_queries.iter().map(answer).collect());
        let encoding_digest = self.round.shape.encoding_digest.clone();
        Ok(Response::new(v1::QueryResponse { encoding_digest, answer, further_answers, ..Default::default() }))
    }

    async fn download_encoding(
        &self,
        request: Request<v1::DownloadEncodingRequest>,
    ) -> Answer<Self::DownloadEncodingStream> {
        let offset = request.get_ref().offset;
        self.receive("DownloadEncoding", request.get_ref(), offset, 0).await;
        let message = |part, total_bytes| v1::DownloadEncodingResponse { part, total_bytes, ..Default::default() };
        Ok(in_parts(&self.round.encoding, offset, message))
    }
}

fn unimplemented<T>() -> Answer<T> {
    Err(Status::unimplemented("only members are listed here"))
}

#[tonic::async_trait]
impl Cluster for Node {
    async fn list_members(&self, request: Request<v1::ListMembersRequest>) -> Answer<v1::ListMembersResponse> {
        self.receive("ListMembers", request.get_ref(), 0, 0).await;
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

    async fn recover(&self, _: Request<v1::RecoverRequest>) -> Answer<v1::RecoverResponse> {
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
