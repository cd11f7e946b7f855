//! The service `Retrieval`: serves the Ready rounds that this node holds, with or without a leader, or those
//! that this mirror has copied.

mod parts;
mod pool;
mod queue;
mod series;

use std::{io, iter, mem, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream, stream::BoxStream};
use pool::{PoolError, PoolSettings, QueryPool};
use queue::{Bounds, Origin, QueueFull};
use silhouette_proto::{
    MAX_LIST_PARTS, MIRROR_HEADER,
    v1::{self, get_shape_request, retrieval_server::Retrieval},
};
use tokio::time::timeout;
use tonic::{Request, Response, Status, metadata::AsciiMetadataValue};

use super::{
    find_round,
    validate::{self, RoundQuery, round_name},
    wire,
};
use crate::{
    access::Caller,
    consensus::ReadyRound,
    encoding::{FilePart, HeldRound, LoadedRound, RoundFile, TableShape},
    error::{ApiError, RoundName},
    ids::{MemberId, RoundId, RoundUid},
    limits::CallerInfo,
    mirror::{MirroredRound, OldLists},
    node::{Member, NodeHandle},
    state::{AgreedEncoding, Downloads, Phase, Round, State},
};

/// How long a call waits for a Ready round that this node does not hold yet. Workers ask as soon as a round is Ready, and
/// a node holds its own encoding only a moment later. If all nodes refused them, they would pause for half a second.
const HOLD_WAIT: Duration = Duration::from_millis(20);

/// How long a download waits for its round to become Ready, if it asks to. It counts towards the limit on downloads
/// meanwhile. Compared with a longer wait, a watch costs little.
const READY_WAIT: Duration = Duration::from_millis(250);

/// How long a query waits for its table to be loaded. Clients abandon an attempt after five seconds.
const LOAD_WAIT: Duration = Duration::from_secs(3);

/// More further queries than any plan allows in a call.
const TOO_MANY_FOR_A_CALL: usize = 64;

/// Maximum size of a part of a download without credentials. Smaller parts take less memory while a client does not read,
/// and show the progress of a slow one sooner.
const ANONYMOUS_PART_BYTES: usize = 64 << 10;

/// The service `Retrieval` of a node.
#[derive(Clone)]
pub struct RetrievalService {
    node: NodeHandle,
    pool: Arc<QueryPool<LoadedRound>>,
}

impl RetrievalService {
    /// Starts the service of `node`, with the threads that answer its queries.
    pub fn start(node: NodeHandle) -> io::Result<Self> {
        let retrieval = &node.settings().configuration.retrieval;
        let settings = PoolSettings {
            threads: node.settings().query_threads,
            batch_queries: retrieval.batch_queries,
            bounds: Bounds {
                queries: retrieval.waiting_queries as u64,
                queries_per_connection: retrieval.waiting_queries_per_connection as u64,
                bytes: retrieval.waiting_bytes as u64,
                time: retrieval.waiting_time,
            },
        };
        let pool = QueryPool::start(settings, node.metrics().retrieval().clone())?;
        Ok(Self { node, pool: Arc::new(pool) })
    }

    /// Streams a file of the round from an offset. Ends with an error if the node no longer holds the round.
    fn parts(
        &self,
        caller: &Caller,
        round: &ServableRound,
        file: RoundFile,
        offset: u64,
    ) -> Result<impl Stream<Item = Result<FilePart, ApiError>> + Send + use<>, ApiError> {
        let id = round.ready.id.clone();
        let mut part_bytes = self.node.settings().configuration.retrieval.part_bytes;
        if caller.is_anonymous() && matches!(file, RoundFile::Encoding) {
            part_bytes = part_bytes.min(ANONYMOUS_PART_BYTES);
        }
        let parts = match &round.copy {
            Some(copy) => stream::iter(copy.parts(file, offset, part_bytes)?).left_stream(),
            None => self.node.member()?.encodings.parts(&round.held, file, offset, part_bytes)?.right_stream(),
        };
        Ok(parts.map(move |part| part.ok_or_else(|| ApiError::RoundNotHeld { id: id.clone(), holders: Vec::new() })))
    }

    /// The tables that answer a query about the `first` round and its further parts. A node may have to load them.
    async fn tables(
        &self,
        first: ServableRound,
        further_parts: Vec<ServableRound>,
    ) -> Result<Vec<Arc<LoadedRound>>, ApiError> {
        let (uid, id) = (first.ready.uid, first.ready.id.clone());
        let rounds = iter::once(first).chain(further_parts);
        if self.node.mirror().is_some() {
            return Ok(rounds.filter_map(|round| round.copy).collect());
        }
        let (member, held) = (self.node.member()?, rounds.map(|round| round.held).collect::<Vec<_>>());
        if let Ok(Some(tables)) = timeout(LOAD_WAIT, member.encodings.tables(&held)).await {
            return Ok(tables);
        }
        let state = member.consensus.state();
        let agreed = state.live_round(uid).and_then(Round::ready);
        let holders = agreed.map_or_default(|agreed| other_holders(&state, agreed, member.consensus.member_id()));
        Err(ApiError::TableNotLoaded { id, holders })
    }

    /// The round that a request for a shape names, and whether it is a list that may be old.
    async fn named_round(
        &self,
        caller: &Caller,
        request: &v1::GetShapeRequest,
    ) -> Result<(ServableRound, bool), ApiError> {
        let name = match &request.round {
            Some(get_shape_request::Round::Series(series)) => {
                let series = series.parse::<RoundId>().map_err(|error| ApiError::field("series", error.to_string()))?;
                let old_lists = if request.as_list { OldLists::Accepted } else { OldLists::Refused };
                return series::newest_list(&self.node, caller, &series, old_lists).await;
            }
            Some(get_shape_request::Round::RoundId(id)) => round_name(Some(Ok(id))),
            Some(get_shape_request::Round::RoundUid(uid)) => round_name(Some(Err(uid))),
            None => round_name(None),
        }?;
        if request.as_list {
            return series::named_list(&self.node, caller, &name).await;
        }
        Ok((self.round(caller, &name, OldLists::Refused).await?, false))
    }

    async fn round(&self, caller: &Caller, name: &RoundName, old_lists: OldLists) -> Result<ServableRound, ApiError> {
        match self.node.mirror() {
            Some(mirror) => mirror.round(caller, name, old_lists).await.map(ServableRound::from),
            None => servable_round(&self.node.member()?, caller, name).await,
        }
    }

    /// A response that a client may count as a vote. All mirrors together have only one.
    fn vote<T>(&self, message: T) -> Response<T> {
        let mut response = Response::new(message);
        if self.node.mirror().is_some() {
            response.metadata_mut().insert(MIRROR_HEADER, AsciiMetadataValue::from_static("1"));
        }
        response
    }

    /// The round with the encoding that a request names.
    async fn round_with_encoding(
        &self,
        caller: &Caller,
        uid: &str,
        encoding: &[u8],
    ) -> Result<ServableRound, ApiError> {
        let query = RoundQuery::read(uid, encoding)?;
        // The caller has chosen the round by its description, which has any mark.
        let round = self.round(caller, &RoundName::Uid(query.uid), OldLists::Accepted).await?;
        if round.held.files.encoding == query.encoding {
            Ok(round)
        } else {
            Err(ApiError::EncodingMismatch { id: round.ready.id })
        }
    }

    /// Waits briefly until this node holds a round. Returns it, and a message that describes it.
    async fn await_round(
        &self,
        caller: &Caller,
        uid: &str,
    ) -> Result<(ServableRound, v1::DownloadEncodingResponse), ApiError> {
        let (member, uid) = (self.node.member()?, validate::uid(uid)?);
        hold_within(&member, uid, READY_WAIT).await;
        let found = servable_round(&member, caller, &RoundName::Uid(uid)).await?;
        if found.ready.hashed {
            return Err(ApiError::HashedNotAccepted { id: found.ready.id });
        }
        let state = member.consensus.state();
        let round = state.live_round(uid).ok_or(ApiError::RoundNotFound { round: RoundName::Uid(uid) })?;
        // The public must not learn what only `GetRound` says, such as the names of workers.
        let round = caller.has_own_grant_for(&found.ready.id).then(|| wire::round(&state, round));
        let shape = Some(found.shape_for(caller));
        Ok((found, v1::DownloadEncodingResponse { shape, round, ..Default::default() }))
    }
}

fn origin<T>(request: &Request<T>, caller: &Caller) -> Origin {
    Origin { connection: CallerInfo::address_in(request.extensions()), is_anonymous: caller.is_anonymous() }
}

/// Cuts off a repeated field at a length that will be refused. Empty elements take up to 28 times their length in memory, and
/// finding the round may take a while.
fn at_most<T>(mut elements: Vec<T>, length: usize) -> Vec<T> {
    elements.truncate(length);
    elements.shrink_to_fit();
    elements
}

fn too_many_queries(QueueFull { setting, limit, backlog }: QueueFull) -> ApiError {
    ApiError::TooManyQueries { setting, limit, backlog }
}

/// Finds a Ready round that this node holds. Only if there is none does it wait for the state's lock, to find out why.
async fn servable_round(member: &Member, caller: &Caller, name: &RoundName) -> Result<ServableRound, ApiError> {
    if let Some(ready) =
        member.consensus.ready_round(name).filter(|ready| caller.may_look_up(&ready.id, ready.is_for_list))
        && let Some(held) = member.encodings.get(ready.uid)
    {
        return Ok(ServableRound { ready, held, copy: None });
    }
    let find = || {
        let state = member.consensus.state();
        caller.check_round(&state, name)?;
        find_servable(&state, member.consensus.member_id(), name, |uid| member.encodings.get(uid))
    };
    let found = match find() {
        // This node may be behind. Every other answer is about a Ready round, which never changes.
        Err(
            ApiError::RoundNotFound { .. }
            | ApiError::RoundEnded { .. }
            | ApiError::RoundNotReady { .. }
            | ApiError::RoundFailed { .. },
        ) => {
            member.read_index().await?;
            find()
        }
        answer => answer,
    };
    if let (Err(ApiError::RoundNotHeld { .. }), Some(ready)) = (&found, member.consensus.ready_round(name))
        && hold_within(member, ready.uid, HOLD_WAIT).await
    {
        return find();
    }
    found
}

/// Whether this node holds a round within this time.
async fn hold_within(member: &Member, uid: RoundUid, time_limit: Duration) -> bool {
    timeout(time_limit, member.encodings.until_held(uid)).await.is_ok()
}

#[tonic::async_trait]
impl Retrieval for RetrievalService {
    async fn get_shape(&self, request: Request<v1::GetShapeRequest>) -> Result<Response<v1::GetShapeResponse>, Status> {
        let caller = Caller::of(&request);
        if matches!(request.get_ref().round, Some(get_shape_request::Round::Series(_))) {
            // Every lookup in a series begins here. A refusal now saves making, sending and reading its queries.
            self.pool.admit_lookup(origin(&request, &caller)).map_err(too_many_queries)?;
        }
        let request = request.into_inner();
        let (round, possibly_old) = self.named_round(&caller, &request).await?;
        if round.ready.hashed && !request.accepts_hashed {
            return Err(ApiError::HashedNotAccepted { id: round.ready.id }.into());
        }
        if !request.accepts_plain {
            round.table()?;
        }
        let shape = round.shape_for(&caller);
        let unknown = round.ready.manifest.filter(|manifest| request.known_manifest_digest != manifest.digest.0[..]);
        let (round_id, manifest) = (round.ready.id.into(), unknown.map_or_default(|manifest| manifest.bytes));
        Ok(self.vote(v1::GetShapeResponse { shape: Some(shape), round_id, possibly_old, manifest }))
    }

    type GetHintStream = BoxStream<'static, Result<v1::GetHintResponse, Status>>;

    async fn get_hint(&self, request: Request<v1::GetHintRequest>) -> Result<Response<Self::GetHintStream>, Status> {
        let caller = Caller::of(&request);
        let v1::GetHintRequest { round_uid, encoding_digest, offset, further_parts } = request.into_inner();
        let further_parts = at_most(further_parts, MAX_LIST_PARTS);
        let round = self.round_with_encoding(&caller, &round_uid, &encoding_digest).await?;
        round.table()?;
        let mut hints = vec![self.parts(&caller, &round, RoundFile::Hint, offset)?];
        for part in self.further_parts(&caller, &round, further_parts).await? {
            hints.push(self.parts(&caller, &part, RoundFile::Hint, 0)?);
        }
        let messages = stream::iter(hints).flatten().map(|part| {
            let FilePart { bytes, total_bytes } = part?;
            Ok(v1::GetHintResponse { part: bytes, total_bytes })
        });
        Ok(Response::new(messages.boxed()))
    }

    async fn query(&self, request: Request<v1::QueryRequest>) -> Result<Response<v1::QueryResponse>, Status> {
        let caller = Caller::of(&request);
        let origin = origin(&request, &caller);
        let v1::QueryRequest { round_uid, encoding_digest, query, further_queries, further_parts } =
            request.into_inner();
        let further_queries = at_most(further_queries, TOO_MANY_FOR_A_CALL);
        let further_parts = at_most(further_parts, MAX_LIST_PARTS);
        let round = self.round_with_encoding(&caller, &round_uid, &encoding_digest).await?;
        let further_parts = self.further_parts(&caller, &round, further_parts).await?;
        parts::check_alike(&round, &further_parts)?;
        let plan = round.table()?.plan;
        let (expected, most) = (plan.query_bytes(), plan.queries_per_call_to(1 + further_parts.len()));
        let shape = Some(round.shape_for(&caller));
        let id = round.ready.id.clone();
        if further_queries.len() >= most {
            let sentence = format!("a call may have at most {most} queries about this round");
            return Err(ApiError::field("further_queries", sentence).into());
        }
        let queries: Vec<_> = iter::once(query).chain(further_queries).collect();
        let found = queries.iter().map(|query| query.len() as u64).find(|&found| found != expected).unwrap_or(expected);
        let malformed = ApiError::QueryMalformed { id, expected, found };
        // Check this before queries wait for their turn, because a waiting query takes memory.
        if found != expected {
            return Err(malformed.into());
        }
        let matrices = self.tables(round, further_parts).await?;
        let answers = self.pool.answer(origin, &matrices, &queries).await.map_err(|why| match why {
            PoolError::Malformed => malformed,
            PoolError::Full(full) => too_many_queries(full),
            PoolError::Panicked => ApiError::Busy,
        })?;
        let mut answers = answers.into_iter().map(Bytes::from);
        let answer = answers.next().unwrap_or_default();
        let further_answers = answers.by_ref().take(queries.len() - 1).collect();
        let answers_of = |part: &Arc<LoadedRound>| v1::PartAnswers {
            encoding_digest: part.encoding_digest().0.to_vec().into(),
            answers: answers.by_ref().take(queries.len()).collect(),
        };
        let further_parts = matrices[1..].iter().map(answers_of).collect();
        Ok(self.vote(v1::QueryResponse { encoding_digest, answer, further_answers, shape, further_parts }))
    }

    type DownloadEncodingStream = BoxStream<'static, Result<v1::DownloadEncodingResponse, Status>>;

    async fn download_encoding(
        &self,
        request: Request<v1::DownloadEncodingRequest>,
    ) -> Result<Response<Self::DownloadEncodingStream>, Status> {
        let caller = Caller::of(&request);
        let v1::DownloadEncodingRequest { round_uid, encoding_digest, offset, wait } = request.into_inner();
        let (round, mut description) = match (wait, encoding_digest.is_empty()) {
            (true, true) => self.await_round(&caller, &round_uid).await?,
            (true, false) => return Err(ApiError::field("wait", "a download that waits names no encoding").into()),
            (false, _) => (
                self.round_with_encoding(&caller, &round_uid, &encoding_digest).await?,
                v1::DownloadEncodingResponse::default(),
            ),
        };
        if round.ready.downloads == Downloads::Forbidden && !caller.is_mirror_of(&round.ready.id) {
            return Err(ApiError::DownloadsForbidden { id: round.ready.id }.into());
        }
        round.check_downloader(&caller)?;
        let parts = self.parts(&caller, &round, RoundFile::Encoding, offset)?;
        let messages = parts.map(move |part| {
            let FilePart { bytes, total_bytes } = part?;
            Ok(v1::DownloadEncodingResponse { part: bytes, total_bytes, ..mem::take(&mut description) })
        });
        Ok(Response::new(messages.boxed()))
    }
}

/// A round that this node can serve.
struct ServableRound {
    ready: ReadyRound,
    held: Arc<HeldRound>,
    /// A mirror has no files, and keeps its rounds in memory.
    copy: Option<Arc<LoadedRound>>,
}

impl From<MirroredRound> for ServableRound {
    fn from(MirroredRound { ready, held }: MirroredRound) -> Self {
        Self { ready, held: Arc::new(held.held()), copy: Some(held) }
    }
}

impl ServableRound {
    /// The shape of its table; a refusal if the round is plain.
    fn table(&self) -> Result<&TableShape, ApiError> {
        self.held.table.as_ref().ok_or_else(|| ApiError::RoundPlain { id: self.ready.id.clone() })
    }

    /// Fails unless the caller may download the round if its spec allows that.
    fn check_downloader(&self, caller: &Caller) -> Result<(), ApiError> {
        let id = &self.ready.id;
        let why = if self.held.table.is_none() && !caller.may_see_pairs(id) {
            let who = if caller.is_mirror_of(id) { "a mirror" } else { "the public" };
            format!("{who} may not download a plain round")
        } else if caller.may_download(id) {
            return Ok(());
        } else {
            format!("round {id} is not in this server's --public-downloads; use private queries, or credentials for it")
        };
        Err(ApiError::Forbidden { why })
    }

    /// The description, which allows downloads only if this caller may make one. Otherwise a client would choose to
    /// download a small round, and be refused.
    fn shape_for(&self, caller: &Caller) -> v1::Shape {
        let mut shape = wire::shape(&self.ready, &self.held);
        if self.check_downloader(caller).is_err() {
            shape.set_downloads(v1::Downloads::Forbidden);
        }
        shape
    }
}

/// Looks up a round in `state`, and its encoding on `member` with `held`.
fn find_servable(
    state: &State,
    member: MemberId,
    name: &RoundName,
    held: impl FnOnce(RoundUid) -> Option<Arc<HeldRound>>,
) -> Result<ServableRound, ApiError> {
    let round = find_round(state, name)?;
    let id = round.id().clone();
    let agreed = match round.phase() {
        Phase::Ready(agreed) => agreed,
        Phase::Failed { reason, .. } => return Err(ApiError::RoundFailed { id, why: reason.clone() }),
        phase @ (Phase::Open | Phase::Sealed(_) | Phase::Ended { .. }) => {
            return Err(ApiError::RoundNotReady { id, phase: phase.name() });
        }
    };
    let Some(held) = held(round.uid()) else {
        return Err(ApiError::RoundNotHeld { id, holders: other_holders(state, agreed, member) });
    };
    Ok(ServableRound { ready: ReadyRound::of(round), held, copy: None })
}

/// The client addresses of the members that hold an encoding, except for `member`.
fn other_holders(state: &State, agreed: &AgreedEncoding, member: MemberId) -> Vec<String> {
    let others = agreed.held_by.iter().filter(|holder| **holder != member);
    others.filter_map(|holder| state.client_address(*holder)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::Scenario,
        consensus::tests::{
            Node,
            cluster::stop,
            commands::{start, uid},
            settings,
        },
        encoding::{Encodings, fixture},
        error::Reason,
        ids::UploadId,
        sealing,
        state::Command,
    };

    const MEMBER: MemberId = MemberId(1);

    /// Looks for a round on a member that holds every one.
    fn find_in(scenario: &Scenario, name: &RoundName) -> Result<ReadyRound, ApiError> {
        find_servable(&scenario.state, MEMBER, name, |_| Some(Arc::new(fixture::round(1).held())))
            .map(|round| round.ready)
    }

    #[test]
    fn a_round_is_served_once_it_is_ready_under_both_of_its_names() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        let names = [RoundName::Uid(uid), RoundName::Id("r1".parse().expect("an id"))];
        let reasons = |scenario: &Scenario| {
            names.clone().map(|name| find_in(scenario, &name).map(drop).map_err(|no| no.reason()))
        };
        assert_eq!(reasons(&scenario), [Err(Reason::RoundNotReady); 2]);
        scenario.seal(uid);
        assert_eq!(reasons(&scenario), [Err(Reason::RoundNotReady); 2]);

        let uid = scenario.open(2);
        scenario.ready(uid);
        let round = find_in(&scenario, &RoundName::Uid(uid)).expect("it is served");
        assert_eq!((round.expected_lookups, round.downloads), (6, Downloads::Allowed));
        scenario.apply(Command::DeleteRound { uid });
        let gone = find_in(&scenario, &RoundName::Uid(uid)).expect_err("it is deleted");
        assert_eq!(gone.reason(), Reason::RoundNotFound);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_lookup_does_not_wait_while_an_entry_is_applied() {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        node.wait_to_lead().await;
        let consensus = node.consensus().clone();
        let encodings = Encodings::start(consensus.clone(), fixture::settings()).expect("started");
        consensus.propose(start(1)).await.expect("started");
        sealing::seal(&consensus, uid(1), 0).await.expect("sealed");
        encodings.until_held(uid(1)).await;
        // Its tasks would wait for the state.
        encodings.clone().stop().await;
        let member = Member { consensus, encodings };
        // Once this is applied, so are all entries before it.
        member.consensus.propose(Command::Tick).await.expect("applied");

        let reader = node.hold_state();
        let applying = member.consensus.submit(Command::Tick).await.expect("proposed");
        while member.consensus.state_if_free().is_some() {
            tokio::task::yield_now().await;
        }
        servable_round(&member, &Caller::unrestricted(), &RoundName::Uid(uid(1))).await.expect("it is served");
        assert!(member.consensus.state_if_free().is_none(), "the entry is still not applied");
        reader.release();
        applying.outcome().await.expect("applied");
        drop(member);
        stop(vec![node]).await;
    }

    #[test]
    fn a_node_without_the_encoding_names_others_that_hold_it() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.ready(uid);
        let id: RoundId = "r1".parse().expect("an id");
        let holders = |member| {
            find_servable(&scenario.state, member, &RoundName::Uid(uid), |_| None).map(drop).expect_err("not held")
        };
        let none = Vec::new();
        assert_eq!(
            holders(MEMBER),
            ApiError::RoundNotHeld { id: id.clone(), holders: none },
            "it does not name itself"
        );
        assert_eq!(holders(MemberId(2)), ApiError::RoundNotHeld { id, holders: vec!["a:1".to_owned()] });
    }

    #[test]
    fn a_failed_round_says_why() {
        let mut scenario = Scenario::new();
        let why = "its deadline passed".to_owned();
        let uid = scenario.failed(1, UploadId([1; 16]), &why);
        let refused = find_in(&scenario, &RoundName::Uid(uid)).expect_err("it failed");
        assert_eq!(refused, ApiError::RoundFailed { id: "r1".parse().expect("an id"), why });
    }
}
