//! The service `Rounds`: workers publish, and follow a round's progress.

mod admission;
mod batch;
mod comparison;
mod exchange;
mod index_turns;
mod manifest;
mod migration;
mod publish;
mod room;
pub(super) mod start;
mod upload;
pub(super) mod watch;

use std::{pin::Pin, sync::Arc};

use futures::{Stream, StreamExt as _};
use prost::Message as _;
use silhouette_proto::v1::{
    self, get_round_request, publish_values_response::Event, rounds_client::RoundsClient, rounds_server::Rounds,
};
use start::Starts;
use tonic::{Request, Response, Status, Streaming};
use watch::Watching;

use super::{
    find_round, forward,
    forward::{Forwarder, Route, Traffic},
    validate::{other_uid, round_name, uid},
    wire,
};
use crate::{
    access::Caller,
    consensus::ProposeError,
    error::{ApiError, RoundName},
    ids::RoundUid,
    node::{Member, NodeHandle},
    sealing::{self, SealError},
    state::{Phase, Reply, State},
};

/// Messages of a stream to a client.
pub(super) type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The service `Rounds` of a node.
#[derive(Clone)]
pub struct RoundsService {
    pub(super) node: NodeHandle,
    pub(super) forwarder: Arc<Forwarder>,
    pub(super) starts: Starts,
}

impl RoundsService {
    pub fn new(node: NodeHandle) -> Self {
        let forwarder = Arc::new(Forwarder::new(&node));
        let starts = Starts::new(node.settings().memory_shares());
        Self { node, forwarder, starts }
    }

    /// The caller of a request about this round. Fails if its role may not call the method.
    fn caller<T>(&self, request: &Request<T>, round: Option<RoundName>) -> Result<Caller, ApiError> {
        let caller = Caller::of(request);
        match (round, self.node.member()) {
            (Some(RoundName::Id(id)), _) => caller.facts().round(&id),
            (Some(round), Ok(member)) => caller.record_round(&member.consensus.state(), &round),
            _ => {}
        }
        caller.check_method().map(|()| caller)
    }
}

#[tonic::async_trait]
impl Rounds for RoundsService {
    async fn start_round(
        &self,
        request: Request<v1::StartRoundRequest>,
    ) -> Result<Response<v1::StartRoundResponse>, Status> {
        let caller = self.caller(&request, request.get_ref().round_id.parse().ok().map(RoundName::Id))?;
        let local = |member: Member, request: v1::StartRoundRequest| async move {
            let uid = self.starts.start(&member, &caller, &request, start::Confirmation::ByReadIndex).await?;
            let state = member.consensus.state();
            let round = wire::round_for(&state, find_round(&state, &RoundName::Uid(uid))?, &request.only_worker);
            Ok(v1::StartRoundResponse { round: Some(round) })
        };
        let forward = |leader, request| async move { RoundsClient::new(leader).start_round(request).await };
        self.forwarder.execute(self.node.member()?, request, local, forward).await
    }

    type PublishValuesStream = ResponseStream<v1::PublishValuesResponse>;

    async fn publish_values(
        &self,
        request: Request<Streaming<v1::PublishValuesRequest>>,
    ) -> Result<Response<Self::PublishValuesStream>, Status> {
        let (member, caller) = (self.node.member()?, Caller::of(&request));
        let (metadata, _, mut parts) = request.into_parts();
        let configuration = &self.node.settings().configuration;
        let bounds = publish::Bounds {
            window: configuration.publishing.window_chunks,
            message_bytes: configuration.limits.message_bytes.get(),
        };
        let header = publish::header(&mut parts, bounds).await?;
        match self.forwarder.route(&member, &caller, &metadata, Traffic::Streams).await? {
            Route::Local => {
                let events = publish::publish(member, &caller, self.starts.clone(), &header, parts, bounds).await?;
                let events = events.inspect(move |event| {
                    if let Ok(v1::PublishValuesResponse { event: Some(Event::Published(_)) }) = event {
                        caller.facts().succeeded();
                    }
                });
                Ok(Response::new(events.boxed()))
            }
            Route::Leader(leader) if header.relay => {
                Ok(Response::new(forward::relay(leader, &caller, header, parts).await?))
            }
            Route::Leader(_) => Err(Forwarder::redirection(&member).into()),
        }
    }

    async fn publish_batch(
        &self,
        request: Request<v1::PublishBatchRequest>,
    ) -> Result<Response<v1::PublishBatchResponse>, Status> {
        let forward = |leader, request| async move { RoundsClient::new(leader).publish_batch(request).await };
        let caller = Caller::of(&request);
        let local = |member, request| batch::publish(member, caller, request, &self.starts);
        self.forwarder.execute(self.node.member()?, request, local, forward).await
    }

    type ExchangeStream = ResponseStream<v1::RoundsExchangeResponse>;

    async fn exchange(
        &self,
        request: Request<v1::RoundsExchangeRequest>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        Ok(Response::new(exchange::exchange(self, request).await?))
    }

    async fn seal_round(
        &self,
        request: Request<v1::SealRoundRequest>,
    ) -> Result<Response<v1::SealRoundResponse>, Status> {
        let forward = |leader, request| async move { RoundsClient::new(leader).seal_round(request).await };
        let caller = self.caller(&request, request.get_ref().round_uid.parse().ok().map(RoundName::Uid))?;
        self.forwarder
            .execute(
                self.node.member()?,
                request,
                |member, request| seal(member, caller, request, &self.starts),
                forward,
            )
            .await
    }

    async fn attach_manifest(
        &self,
        request: Request<v1::AttachManifestRequest>,
    ) -> Result<Response<v1::AttachManifestResponse>, Status> {
        let forward = |leader, request| async move { RoundsClient::new(leader).attach_manifest(request).await };
        let caller = self.caller(&request, request.get_ref().round_uid.parse().ok().map(RoundName::Uid))?;
        let local = |member, request| manifest::attach(member, caller, request);
        self.forwarder.execute(self.node.member()?, request, local, forward).await
    }

    async fn delete_round(
        &self,
        request: Request<v1::DeleteRoundRequest>,
    ) -> Result<Response<v1::DeleteRoundResponse>, Status> {
        let forward = |leader, request| async move { RoundsClient::new(leader).delete_round(request).await };
        let caller = self.caller(&request, request.get_ref().round_uid.parse().ok().map(RoundName::Uid))?;
        self.forwarder
            .execute(self.node.member()?, request, |member, request| delete(member, caller, request), forward)
            .await
    }

    async fn get_round(&self, request: Request<v1::GetRoundRequest>) -> Result<Response<v1::GetRoundResponse>, Status> {
        Ok(Response::new(get(&self.node.member()?, &Caller::of(&request), request.get_ref()).await?))
    }

    async fn list_rounds(
        &self,
        request: Request<v1::ListRoundsRequest>,
    ) -> Result<Response<v1::ListRoundsResponse>, Status> {
        Ok(Response::new(list(&self.node.member()?, &Caller::of(&request), request.get_ref()).await?))
    }

    type WatchRoundStream = ResponseStream<v1::WatchRoundResponse>;

    async fn watch_round(
        &self,
        request: Request<v1::WatchRoundRequest>,
    ) -> Result<Response<Self::WatchRoundStream>, Status> {
        Ok(Response::new(watch::watch(self.node.clone(), Watching::of(&request)?, request.get_ref()).await?))
    }
}

/// Closes an open round with the publications that it has. A round that is closed already stays as it is.
async fn seal(
    member: Member,
    caller: Caller,
    request: v1::SealRoundRequest,
    starts: &Starts,
) -> Result<v1::SealRoundResponse, ApiError> {
    let uid = uid(&request.round_uid)?;
    let decide = |state: &State| {
        caller.check_round(state, &RoundName::Uid(uid))?;
        starts.waiting_to_grow.check_none(state, uid)?;
        is_open(state, uid)
    };
    if member.decide_write(decide, |is_open| *is_open).await? {
        match sealing::seal(&member.consensus, uid, 0).await {
            Ok(()) => {}
            // It may have been closed since it was checked.
            Err(error @ (SealError::Plan(_) | SealError::Propose(ProposeError::Rejected(_)))) => {
                member.read_index().await?;
                if is_open(&member.consensus.state(), uid)? {
                    return Err(member.sealing_error(error));
                }
            }
            Err(error) => return Err(member.sealing_error(error)),
        }
    }
    let state = member.consensus.state();
    Ok(v1::SealRoundResponse { round: Some(wire::round(&state, find_round(&state, &RoundName::Uid(uid))?)) })
}

/// Whether a round can still be sealed; an error if it has failed, or is a step that lacks workers.
fn is_open(state: &State, uid: RoundUid) -> Result<bool, ApiError> {
    let round = find_round(state, &RoundName::Uid(uid))?;
    match round.phase() {
        Phase::Open => Ok(state.check_minimum(round).map(|()| true)?),
        Phase::Failed { reason, .. } => Err(ApiError::RoundFailed { id: round.id().clone(), why: reason.clone() }),
        Phase::Sealed(_) | Phase::Ready(_) | Phase::Ended { .. } => Ok(false),
    }
}

/// Removes a round in any phase, or rolls a series back.
async fn delete(
    member: Member,
    caller: Caller,
    request: v1::DeleteRoundRequest,
) -> Result<v1::DeleteRoundResponse, ApiError> {
    let uid = uid(&request.round_uid)?;
    let if_kept = Some(&request.only_if_kept_uid).filter(|kept| !kept.is_empty());
    let if_kept = if_kept.map(|kept| other_uid("only_if_kept_uid", kept)).transpose()?;
    let decide = |state: &State| {
        let check = |round| caller.check_round(state, &RoundName::Uid(round));
        // The audit log names the round that is checked last.
        let of_kept = if_kept.map_or(Ok(()), check);
        check(uid).and(of_kept)?;
        // This also refuses a round that this member does not know, for which the caller's rights cannot be checked.
        Ok(state.decide_deletion(uid, request.unless_in_service, if_kept)?)
    };
    let command = member.decide_write(decide, |_| true).await?;
    let unfinished_round_ids = match member.propose(command).await? {
        Reply::RolledBack { unfinished } => {
            unfinished.iter().filter(|id| caller.may_see(id)).map(ToString::to_string).collect()
        }
        _ => Vec::new(),
    };
    Ok(v1::DeleteRoundResponse { unfinished_round_ids })
}

async fn get(
    member: &Member,
    caller: &Caller,
    request: &v1::GetRoundRequest,
) -> Result<v1::GetRoundResponse, ApiError> {
    let name = round_name(request.round.as_ref().map(|round| match round {
        get_round_request::Round::RoundId(id) => Ok(id.as_str()),
        get_round_request::Round::RoundUid(uid) => Err(uid.as_str()),
    }))?;
    member.read_index().await?;
    let state = member.consensus.state();
    caller.check_round(&state, &name)?;
    let round = wire::round_for(&state, find_round(&state, &name)?, &request.only_worker);
    Ok(v1::GetRoundResponse { round: Some(round) })
}

/// Approximate size of a page in bytes: half the default message limit of gRPC libraries.
pub(super) const PAGE_BYTES: usize = 2 << 20;

/// All rounds, or a page of them, in the order in which they were started.
async fn list(
    member: &Member,
    caller: &Caller,
    request: &v1::ListRoundsRequest,
) -> Result<v1::ListRoundsResponse, ApiError> {
    let page = Page::read(request)?;
    member.read_index().await?;
    let state = member.consensus.state();
    let rounds =
        state.live_rounds().filter(|round| caller.may_see(round.id())).map(|round| (round.record.order, round));
    let limits = state.limits().changeable().map(|(name, value)| (name.to_owned(), value)).collect();
    let cluster_version = state.version();
    Ok(v1::ListRoundsResponse { limits, cluster_version, ..page.of(rounds, |round| wire::round(&state, round)) })
}

/// The requested part of the list.
#[derive(Debug, Default)]
struct Page {
    /// The last round that the caller has already received, by its start order.
    after: Option<u64>,
    /// Maximum number of rounds; `None` for all, however many there are.
    max_rounds: Option<usize>,
}

impl Page {
    fn read(request: &v1::ListRoundsRequest) -> Result<Self, ApiError> {
        let size = usize::try_from(request.page_size)
            .map_err(|_| ApiError::field("page_size", "page_size must not be negative"))?;
        let after = match &*request.page_token {
            "" => None,
            token => Some(token.parse().map_err(|_| ApiError::field("page_token", "invalid page_token"))?),
        };
        let max_rounds = match (size, after) {
            (0, None) => None,
            (0, Some(_)) => Some(usize::MAX),
            (size, _) => Some(size),
        };
        Ok(Self { after, max_rounds })
    }

    /// Builds the page from rounds with their start orders.
    fn of<R>(
        &self,
        rounds: impl Iterator<Item = (u64, R)>,
        to_message: impl Fn(R) -> v1::Round,
    ) -> v1::ListRoundsResponse {
        let mut page = v1::ListRoundsResponse::default();
        let (mut last, mut bytes) = (0, 0);
        for (order, round) in rounds.skip_while(|(order, _)| self.after.is_some_and(|after| *order <= after)) {
            let round = to_message(round);
            bytes += round.encoded_len();
            let is_full =
                |max_rounds| page.rounds.len() >= max_rounds || (bytes > PAGE_BYTES && !page.rounds.is_empty());
            if self.max_rounds.is_some_and(is_full) {
                page.next_page_token = last.to_string();
                break;
            }
            page.rounds.push(round);
            last = order;
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rounds 1, 3, 5 and so on, of this many bytes.
    fn rounds(count: u64, bytes: usize) -> impl Iterator<Item = (u64, v1::Round)> {
        (0..count).map(move |number| 2 * number + 1).map(move |order| {
            let (round_id, round_uid) = (order.to_string(), "0".repeat(bytes));
            (order, v1::Round { round_id, round_uid, ..v1::Round::default() })
        })
    }

    fn list(page_size: i32, page_token: &str, bytes: usize) -> v1::ListRoundsResponse {
        let request = v1::ListRoundsRequest { page_size, page_token: page_token.to_owned() };
        Page::read(&request).expect("it makes sense").of(rounds(10, bytes), |round| round)
    }

    #[test]
    fn a_request_without_paging_returns_all_rounds() {
        let all = list(0, "", 1 << 20);
        assert_eq!((all.rounds.len(), &*all.next_page_token), (10, ""));
    }

    #[test]
    fn pages_hold_every_round_once_and_are_small_enough_for_every_client() {
        for (size, bytes, pages) in [(1, 1, 10), (3, 1, 4), (10, 1, 1), (11, 1, 1), (10, 1 << 20, 10), (10, 500_000, 3)]
        {
            let (mut found, mut token, mut asked) = (Vec::new(), String::new(), 0);
            loop {
                let page = list(size, &token, bytes);
                assert!(page.encoded_len() < 4 << 20);
                found.extend(page.rounds.into_iter().map(|round| round.round_id));
                (token, asked) = (page.next_page_token, asked + 1);
                if token.is_empty() {
                    break;
                }
            }
            assert_eq!(found, rounds(10, bytes).map(|(_, round)| round.round_id).collect::<Vec<_>>());
            assert_eq!(asked, pages, "{size} of {bytes} bytes");
        }
    }

    #[test]
    fn a_page_continues_behind_a_round_that_has_ended_meanwhile() {
        assert_eq!(list(1, "4", 1).rounds[0].round_id, "5");
        assert_eq!(list(0, "4", 1).rounds.len(), 8);
    }

    #[test]
    fn an_invalid_page_is_refused() {
        for (page_size, page_token) in [(-1, ""), (1, "second"), (1, "-1")] {
            let request = v1::ListRoundsRequest { page_size, page_token: page_token.to_owned() };
            assert!(Page::read(&request).is_err(), "{request:?}");
        }
    }
}
