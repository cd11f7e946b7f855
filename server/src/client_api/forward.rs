//! Forwards writes that reach a follower to the leader, at most once.
//!
//! The caller gets the leader's answer. If the write certainly never left this node, the error is `NO_LEADER`; if its
//! answer was lost, it is `OUTCOME_UNKNOWN`, because the leader may have carried out the write.

use std::time::Duration;

use futures::{StreamExt, stream};
use parking_lot::Mutex;
use silhouette_proto::{
    connect_error, is_outcome_unknown,
    v1::{
        PublishHeader, PublishValuesRequest, PublishValuesResponse, publish_values_request::Part,
        rounds_client::RoundsClient,
    },
};
use tonic::{
    Request, Response, Status, Streaming,
    metadata::{AsciiMetadataValue, MetadataMap},
    transport::{Channel, Endpoint},
};
use tonic_types::StatusExt;

use crate::{
    access::{Access, Caller, FORWARDED},
    consensus::ProposeError,
    error::{ApiError, DOMAIN, REVOKED, Reason},
    node::{Member, NodeHandle},
    telemetry::propagate_context,
};

/// The caller's deadline, which also applies to the leader.
const DEADLINE: &str = "grpc-timeout";

/// About how long a follower takes to notice that the leader's process has ended.
const DETECTION_TIME: Duration = Duration::from_millis(20);

/// Kinds of traffic to the leader. Each has its own connection: a stream that the leader does not read fills its
/// connection's window, and calls must not wait behind it.
#[derive(Debug, Clone, Copy)]
pub(super) enum Traffic {
    /// Calls with one request.
    Calls,
    Streams,
}

/// Where a write is carried out.
#[derive(Debug)]
pub(super) enum Route {
    Local,
    Leader(Channel),
}

/// Forwards calls to the leader.
#[derive(Debug)]
pub(super) struct Forwarder {
    /// Timeout of a connection attempt, and of a connection that has gone silent.
    time_limit: Duration,
    access: Access,
    calls: Mutex<Option<LeaderConnection>>,
    streams: Mutex<Option<LeaderConnection>>,
}

/// A connection to the last leader.
#[derive(Debug)]
struct LeaderConnection {
    address: String,
    /// The TLS files with which it was opened: the leader may not accept the previous ones much longer.
    generation: u64,
    channel: Channel,
}

impl Forwarder {
    pub(super) fn new(node: &NodeHandle) -> Self {
        let time_limit = node.settings().configuration.raft.connect_timeout;
        Self { time_limit, access: node.access().clone(), calls: Mutex::new(None), streams: Mutex::new(None) }
    }

    /// Decides where a write with this metadata is carried out. During an election, the write waits for its result: a
    /// client that was sent away would pause for longer.
    pub(super) async fn route(
        &self,
        member: &Member,
        caller: &Caller,
        metadata: &MetadataMap,
        traffic: Traffic,
    ) -> Result<Route, ApiError> {
        member.consensus.wait_for_election().await;
        let (leads, leader) = {
            let status = member.consensus.status();
            let status = status.borrow();
            (status.leads(), status.leader)
        };
        if leads {
            return Ok(Route::Local);
        }
        let address = leader.and_then(|leader| member.consensus.state().client_address(leader));
        let leader = forwarding_target(address, metadata)?;
        caller.facts().forwarded();
        self.connect(leader, traffic).map(Route::Leader)
    }

    /// The error for a call that only a leader answers.
    pub(super) fn redirection(member: &Member) -> ApiError {
        let leader = member.consensus.status().borrow().leader;
        member.api_error(ProposeError::NotLeader { leader })
    }

    /// Carries out a write with `local`, or has the leader do it through `forward`.
    pub(super) async fn execute<Q, A, H, T>(
        &self,
        member: Member,
        request: Request<Q>,
        local: impl FnOnce(Member, Q) -> H,
        forward: impl FnOnce(Channel, Request<Q>) -> T,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, ApiError>>,
        T: Future<Output = Result<Response<A>, Status>>,
    {
        let caller = Caller::of(&request);
        match self.route(&member, &caller, request.metadata(), Traffic::Calls).await? {
            Route::Local => Ok(Response::new(local(member, request.into_inner()).await?)),
            Route::Leader(leader) => {
                let deadline = deadline(request.metadata());
                // Boxed, or each of the leader's own calls would carry and copy the space that a client takes.
                let answer = Box::pin(forward(leader, forwarded(request.into_inner(), &caller, deadline))).await;
                answer.map(|answer| Response::new(answer.into_inner())).map_err(translate_status)
            }
        }
    }

    /// The connection to a leader; opened when it is first used.
    fn connect(&self, leader: String, traffic: Traffic) -> Result<Channel, ApiError> {
        let mut connection = match traffic {
            Traffic::Calls => self.calls.lock(),
            Traffic::Streams => self.streams.lock(),
        };
        let generation = self.access.generation();
        if let Some(known) = &*connection
            && (&known.address, known.generation) == (&leader, generation)
        {
            return Ok(known.channel.clone());
        }
        let endpoint = Endpoint::from_shared(format!("http://{leader}")).map_err(|_| ApiError::NoLeader)?;
        let endpoint = endpoint
            .connect_timeout(self.time_limit)
            .http2_keep_alive_interval(self.time_limit)
            .keep_alive_timeout(self.time_limit);
        let channel = match self.access.connector() {
            Some(connector) => connector.channel(&endpoint),
            None => endpoint.connect_lazy(),
        };
        *connection = Some(LeaderConnection { address: leader, generation, channel: channel.clone() });
        Ok(channel)
    }
}

/// The leader to forward a request to, given its address if that is known.
fn forwarding_target(leader: Option<String>, metadata: &MetadataMap) -> Result<String, ApiError> {
    match leader {
        None => Err(ApiError::NoLeader),
        Some(leader) if metadata.contains_key(FORWARDED) => Err(ApiError::NotLeader { leader: Some(leader) }),
        Some(leader) => Ok(leader),
    }
}

/// A request in the form that is sent to the leader, which checks it against the caller's rights.
pub(super) fn forwarded<Q>(message: Q, caller: &Caller, deadline: Option<AsciiMetadataValue>) -> Request<Q> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    caller.write_headers(metadata.as_mut());
    metadata.insert(FORWARDED, AsciiMetadataValue::from_static("1"));
    propagate_context(metadata);
    if let Some(deadline) = deadline {
        metadata.insert(DEADLINE, deadline);
    }
    request
}

pub(super) fn deadline(metadata: &MetadataMap) -> Option<AsciiMetadataValue> {
    metadata.get(DEADLINE).cloned()
}

/// Translates the status of a forwarded call for its caller.
pub(super) fn translate_status(status: Status) -> Status {
    if let Some(info) = status.get_details_error_info()
        && info.domain == DOMAIN
    {
        if [Reason::Uninitialised, Reason::Fenced].map(Reason::as_str).contains(&&*info.reason) {
            // The leader has lost its disk, or is about to hand over leadership. That is about the node, not about the
            // call.
            return ApiError::NoLeader.into();
        }
        if [Reason::Unauthenticated, Reason::TlsRequired].map(Reason::as_str).contains(&&*info.reason)
            && !info.metadata.contains_key(REVOKED)
        {
            // The leader rejects this node's credentials, not the caller's, which were already verified.
            tracing::warn!(why = status.message(), "the leader does not accept this node's credentials");
            return ApiError::NoLeader.into();
        }
        // Drops the metadata of the connection between the nodes.
        return Status::with_details(status.code(), status.message(), status.details().to_vec().into());
    }
    if connect_error(&status).is_some() {
        return unreachable_leader();
    }
    if is_outcome_unknown(status.code()) { ApiError::OutcomeUnknown { leader: None }.into() } else { status }
}

/// `NO_LEADER`, with a short pause. The write may have come just before this node noticed that the leader is gone. Its next
/// attempt then waits here for the election, which usually ends long before the default pause would.
fn unreachable_leader() -> Status {
    let status = Status::from(ApiError::NoLeader);
    let mut details = status.get_error_details();
    details.set_retry_info(Some(DETECTION_TIME));
    Status::with_error_details(status.code(), status.message(), details)
}

/// Forwards a stream, whose header has already been read, to the leader, and the leader's events back.
pub(super) async fn relay(
    leader: Channel,
    caller: &Caller,
    header: PublishHeader,
    parts: Streaming<PublishValuesRequest>,
) -> Result<stream::BoxStream<'static, Result<PublishValuesResponse, Status>>, Status> {
    let first = PublishValuesRequest { part: Some(Part::Header(header)) };
    // If the worker's stream breaks, the forwarded one ends too, before its commit. The staged chunks stay for the next
    // one.
    let rest =
        parts.take_while(|part| std::future::ready(part.is_ok())).filter_map(|part| std::future::ready(part.ok()));
    let parts = stream::iter([first]).chain(rest);
    let answer =
        RoundsClient::new(leader).publish_values(forwarded(parts, caller, None)).await.map_err(translate_status)?;
    Ok(answer.into_inner().map(|event| event.map_err(translate_status)).boxed())
}

#[cfg(test)]
mod tests {
    use tonic::{Code, ConnectError};

    use super::*;
    use crate::ids::MemberId;

    fn reason(status: &Status) -> String {
        status.get_details_error_info().expect("an ErrorInfo").reason
    }

    #[test]
    fn a_request_is_forwarded_once() {
        let fresh = MetadataMap::new();
        let leader = || Some("a:1".to_owned());
        assert_eq!(forwarding_target(leader(), &fresh), Ok("a:1".to_owned()));
        assert_eq!(forwarding_target(None, &fresh), Err(ApiError::NoLeader));
        let again = forwarded((), &Caller::unrestricted(), None);
        assert_eq!(forwarding_target(leader(), again.metadata()), Err(ApiError::NotLeader { leader: leader() }));
        assert_eq!(forwarding_target(None, again.metadata()), Err(ApiError::NoLeader));
    }

    #[test]
    fn the_callers_deadline_is_forwarded() {
        let mut given = Request::new(());
        given.set_timeout(Duration::from_secs(7));
        let sent = forwarded((), &Caller::unrestricted(), deadline(given.metadata()));
        assert_eq!(sent.metadata().get(DEADLINE), given.metadata().get(DEADLINE));
        assert!(sent.metadata().get(DEADLINE).is_some());
        assert!(forwarded((), &Caller::unrestricted(), None).metadata().get(DEADLINE).is_none());
    }

    #[test]
    fn the_leaders_refusal_is_the_answer() {
        let status = translate_status(ApiError::Busy.into());
        assert_eq!((status.code(), reason(&status)), (Code::Unavailable, Reason::Busy.as_str().to_owned()));
    }

    #[test]
    fn a_leader_that_lost_its_disk_or_is_fenced_is_not_a_leader() {
        assert_eq!(reason(&translate_status(ApiError::Uninitialised.into())), "NO_LEADER");
        assert_eq!(reason(&translate_status(ApiError::Fenced { member: MemberId(1) }.into())), "NO_LEADER");
    }

    #[test]
    fn a_write_that_finds_the_leader_gone_may_be_repeated_soon() {
        let status = translate_status(Status::from_error(Box::new(ConnectError("connection refused".into()))));
        let pause = status.get_details_retry_info().and_then(|info| info.retry_delay);
        assert_eq!((status.code(), pause), (Code::Unavailable, Some(Duration::from_millis(20))));
    }

    #[test]
    fn a_lost_answer_is_distinguished_from_a_call_that_was_never_sent() {
        let never = Status::from_error(Box::new(ConnectError("connection refused".into())));
        assert_eq!(reason(&translate_status(never)), "NO_LEADER");
        assert_eq!(reason(&translate_status(Status::unavailable("connection reset"))), "OUTCOME_UNKNOWN");
        assert_eq!(reason(&translate_status(Status::cancelled("timeout expired"))), "OUTCOME_UNKNOWN");
        assert_eq!(reason(&translate_status(Status::resource_exhausted("ENHANCE_YOUR_CALM"))), "OUTCOME_UNKNOWN");
        assert_eq!(translate_status(Status::unimplemented("an older version")).code(), Code::Unimplemented);
    }
}
