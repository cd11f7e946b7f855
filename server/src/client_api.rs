//! The calls that a node answers on its client address.
//!
//! Each call validates its request (`validate`), asks consensus or the state, converts the answer to messages
//! (`wire`), and reports errors with a stable reason ([`ApiError`]). Any node accepts writes and forwards them to the
//! leader (`forward`); any node answers reads. A final answer comes from a log entry or from a state that a read index
//! has confirmed, except where docs/reference/api.md says that it may be stale.
//!
//! Nothing here logs a key, a value or a query.

mod cluster;
mod forward;
mod mirroring;
mod retrieval;
mod rounds;
mod runs;
mod validate;
mod wire;

use std::io;

pub use cluster::ClusterService;
pub(crate) use cluster::upgrade;
use http::Response;
use mirroring::MirroringService;
pub use retrieval::RetrievalService;
pub use rounds::RoundsService;
use runs::RunsService;
use silhouette_proto::v1::{
    cluster_server::ClusterServer, mirroring_server::MirroringServer, retrieval_server::RetrievalServer,
    rounds_server::RoundsServer, runs_server::RunsServer,
};
use tonic::{
    Code, Status,
    body::Body,
    service::{LayerExt, Routes},
};
use tower::util::MapResponseLayer;

use crate::{
    consensus::ProposeError,
    error::{ApiError, RoundName},
    node::{Member, NodeHandle},
    sealing::SealError,
    state::{Command, EncodingPlanError, FieldViolation, Phase, Rejection, Reply, Round, State},
};

/// Finds a round that was neither deleted nor expired. The error tells these from a mistyped name while their tombstone exists.
fn find_round<'a>(state: &'a State, name: &RoundName) -> Result<&'a Round, ApiError> {
    let live = match name {
        RoundName::Id(id) => state.round_by_id(id),
        RoundName::Uid(uid) => state.live_round(*uid),
    };
    live.ok_or_else(|| {
        let ended = match name {
            RoundName::Id(id) => state.tombstone(id),
            RoundName::Uid(uid) => state.round(*uid),
        };
        match ended.as_deref().map(Round::phase) {
            Some(Phase::Ended { cause, .. }) => ApiError::RoundEnded { round: name.clone(), cause: *cause },
            _ => ApiError::RoundNotFound { round: name.clone() },
        }
    })
}

/// The services of the client address. On a mirror, all but `Retrieval` refuse their calls. Fails if the operating system cannot start threads.
pub fn routes(node: NodeHandle) -> io::Result<Routes> {
    let message_bytes = node.settings().configuration.limits.message_bytes.get();
    let with_reason = MapResponseLayer::new(move |response| add_reason(response, message_bytes));
    let message_bytes = message_bytes as usize;
    let rounds = RoundsService::new(node.clone());
    let runs = RunsServer::new(RunsService(rounds.clone())).max_decoding_message_size(message_bytes);
    let rounds = RoundsServer::new(rounds).max_decoding_message_size(message_bytes);
    let retrieval =
        RetrievalServer::new(RetrievalService::start(node.clone())?).max_decoding_message_size(message_bytes);
    let mirroring = MirroringServer::new(MirroringService(node.clone())).max_decoding_message_size(message_bytes);
    let cluster = ClusterServer::new(ClusterService::new(node)).max_decoding_message_size(message_bytes);
    let routes = Routes::new(with_reason.named_layer(rounds))
        .add_service(with_reason.named_layer(runs))
        .add_service(with_reason.named_layer(retrieval))
        .add_service(with_reason.named_layer(mirroring))
        .add_service(with_reason.named_layer(cluster));
    Ok(routes)
}

/// Adds an error reason to a response if tonic itself rejected the request as unreadable.
///
/// The services give each of their own statuses a reason, in its details.
fn add_reason(response: Response<Body>, message_bytes: u32) -> Response<Body> {
    match Status::from_header_map(response.headers()) {
        Some(status) if is_unreadable(&status) => unreadable(&status, message_bytes).into_http(),
        _ => response,
    }
}

/// Whether a message could not be decoded, or was too large.
fn is_unreadable(status: &Status) -> bool {
    matches!(status.code(), Code::Internal | Code::OutOfRange) && status.details().is_empty()
}

/// The same error with a reason of the protocol, from a node that accepts messages up to `message_bytes`.
fn unreadable(status: &Status, message_bytes: u32) -> Status {
    match status.code() {
        Code::OutOfRange => ApiError::MessageTooLarge { limit: message_bytes }.into(),
        _ => ApiError::Unreadable { why: status.message().to_owned() }.into(),
    }
}

/// What the services ask of consensus, with errors translated to the protocol's.
impl Member {
    /// Proposes a command and waits until it is applied.
    async fn propose(&self, command: Command) -> Result<Reply, ApiError> {
        self.consensus.propose(command).await.map_err(|error| self.api_error(error))
    }

    /// Waits until the local state is at least as recent as the call that is answered from it.
    async fn read_index(&self) -> Result<(), ApiError> {
        tokio::select! {
            confirmed = self.consensus.read_index() => confirmed.map(drop).map_err(|error| self.api_error(error)),
            () = self.consensus.out_of_contact() => Err(ApiError::NoLeader),
        }
    }

    /// Decides a write from the state. A leader may have been replaced without knowing it. That does no harm if the
    /// decision `leads_to_entry`, because such a leader cannot commit one. But before the call is refused, or answered
    /// without an entry, the state is confirmed and the write is decided again.
    async fn decide_write<T>(
        &self,
        decide: impl Fn(&State) -> Result<T, ApiError>,
        leads_to_entry: impl Fn(&T) -> bool,
    ) -> Result<T, ApiError> {
        if self.consensus.leader_time().is_some() {
            let unconfirmed = decide(&self.consensus.state());
            if unconfirmed.as_ref().is_ok_and(leads_to_entry) {
                return unconfirmed;
            }
        }
        self.read_index().await?;
        decide(&self.consensus.state())
    }

    /// Translates a failed proposal or read for the caller.
    fn api_error(&self, error: ProposeError) -> ApiError {
        ApiError::of_proposal(error, &self.consensus.state())
    }

    /// Translates a failed sealing for the caller.
    fn sealing_error(&self, error: SealError) -> ApiError {
        match error {
            SealError::Propose(error) => self.api_error(error),
            // The round was sealed or has ended since it was checked. Repeating the call shows which.
            SealError::Plan(EncodingPlanError::NotSealable) => ApiError::Busy,
            SealError::Plan(EncodingPlanError::NoVersion) => Rejection::ClusterForming.into(),
            SealError::Plan(error) => {
                let sentence = format!("the round cannot be encoded: {error}");
                Rejection::InvalidRequest { violations: vec![FieldViolation { field: "round_uid", sentence }] }.into()
            }
            SealError::Randomness(error) => no_randomness(error),
        }
    }
}

/// A reply from the state machine that does not match the command. Whatever the command did is done.
fn unexpected(reply: &Reply) -> ApiError {
    tracing::error!(?reply, "the state machine's reply does not match the command");
    ApiError::OutcomeUnknown { leader: None }
}

/// No random bytes are available here; another node may have some.
fn no_randomness(error: getrandom::Error) -> ApiError {
    tracing::error!(%error, "cannot get random bytes from the operating system");
    ApiError::Busy
}

/// Random bytes from the operating system.
fn random<const BYTES: usize>() -> Result<[u8; BYTES], ApiError> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(no_randomness)?;
    Ok(bytes)
}

/// A blocking task that did not finish: it panicked, or the runtime is stopping.
fn task_failed(error: &tokio::task::JoinError) -> ApiError {
    if error.is_panic() {
        // The panic hook has logged the panic itself. Its message is not repeated here, because it may contain secrets.
        tracing::error!("a blocking task panicked");
        return ApiError::Busy;
    }
    ApiError::Draining
}

#[cfg(test)]
mod tests {
    use tonic_types::StatusExt;

    use super::*;

    fn with_reason(status: Status) -> Status {
        let response = add_reason(status.into_http(), 64);
        Status::from_header_map(response.headers()).expect("a status")
    }

    #[test]
    fn a_request_that_cannot_be_read_is_an_invalid_one() {
        let status = with_reason(Status::internal("invalid wire type"));
        assert_eq!(status.code(), Code::InvalidArgument);
        assert_eq!(status.get_details_error_info().expect("an ErrorInfo").reason, "INVALID_REQUEST");
        assert!(status.message().contains("invalid wire type"), "{}", status.message());
    }

    #[test]
    fn an_oversized_request_is_reported_as_an_exceeded_limit() {
        let status = with_reason(Status::out_of_range("decoded message length too large"));
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert_eq!(status.get_details_error_info().expect("an ErrorInfo").reason, "MESSAGE_TOO_LARGE");
        assert!(status.message().contains("64 bytes"), "{}", status.message());
    }

    #[test]
    fn errors_of_the_services_pass_unchanged() {
        let refused = with_reason(ApiError::OffsetOutOfRange { offset: 2, total: 1 }.into());
        assert_eq!(refused.get_details_error_info().expect("an ErrorInfo").reason, "OFFSET_OUT_OF_RANGE");
        assert_eq!(with_reason(Status::unimplemented("no such method")).code(), Code::Unimplemented);
        assert!(Status::from_header_map(add_reason(Response::new(Body::empty()), 64).headers()).is_none());
    }
}

#[cfg(test)]
pub(crate) mod scenario;
