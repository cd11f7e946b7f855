//! Defines refusals: a server's reason for not carrying out a call, with a message and structured details.

use std::{collections::BTreeMap, fmt, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use silhouette_proto::ERROR_DOMAIN;
use silhouette_text::printable;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::{Reason, RequestId, request_id::RequestSuffix};

/// Metadata that contains the user's key that caused the refusal, in base64.
const KEY: &str = "key";

/// The metadata with which a mirror says that a round is not among its own.
const MIRROR: &str = "mirror";

/// The metadata with which a mirror adds that its settings exclude the round or series.
const EXCLUDED: &str = "excluded";

/// A server's answer if it refuses a call.
///
/// The reason and the names of the metadata are stable; the message is not. `Display` shows the message and, if a key
/// caused the refusal, that key: it is meant for the user who published it. `Debug` omits the key, for logs.
#[derive(Clone, PartialEq, Eq)]
pub struct Refusal {
    reason: String,
    message: String,
    metadata: BTreeMap<String, String>,
    retry_after: Option<Duration>,
    /// Whether the refusal is due to the node's current load.
    node_is_overloaded: bool,
    try_again: TryAgain,
    request: Option<RequestId>,
}

/// Whether and where a refused call can be retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TryAgain {
    /// The call can be retried at this node or another.
    Repeat,
    /// This node cannot serve the call in its current state; another may.
    Elsewhere,
    /// Retrying does not help: the caller must do something else first.
    Never,
}

impl Refusal {
    /// Reads the `ErrorInfo` of `status`; `None` if it is not from a Silhouette server.
    pub(crate) fn from_status(status: &Status) -> Option<Self> {
        let info = status.get_details_error_info().filter(|info| info.domain == ERROR_DOMAIN)?;
        let retry_after = status.get_details_retry_info().and_then(|info| info.retry_delay);
        let try_again = match (status.code(), Reason::from_name(&info.reason)) {
            (
                _,
                Some(
                    Reason::Uninitialised
                    | Reason::Removed
                    | Reason::Fenced
                    | Reason::Mirror
                    | Reason::WrongCluster
                    | Reason::WrongMember,
                ),
            ) => TryAgain::Elsewhere,
            // A node may have a round that a mirror does not serve.
            _ if info.metadata.contains_key(MIRROR) => TryAgain::Elsewhere,
            // Other calls are using a limited resource, or the node does not know the token's key yet.
            (Code::ResourceExhausted | Code::Unauthenticated, _) if retry_after.is_some() => TryAgain::Repeat,
            (_, Some(Reason::OutcomeUnknown)) | (Code::Unavailable, _) => TryAgain::Repeat,
            _ => TryAgain::Never,
        };
        Some(Self {
            reason: printable(&info.reason),
            message: printable(status.message()),
            metadata: info.metadata.into_iter().collect(),
            retry_after,
            node_is_overloaded: status.code() == Code::ResourceExhausted && try_again == TryAgain::Repeat,
            try_again,
            request: status.get_details_request_info().and_then(|info| RequestId::parse(&info.request_id)),
        })
    }

    /// The final refusal that a node would give, where the client has found the cause before making the call.
    pub(crate) fn foreseen(reason: Reason, message: String, metadata: &[(&str, &str)]) -> Self {
        Self {
            reason: reason.as_str().to_owned(),
            message,
            metadata: metadata.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
            retry_after: None,
            node_is_overloaded: false,
            try_again: TryAgain::Never,
            request: None,
        }
    }

    /// The stable name of the reason, such as `ROUND_NOT_FOUND`, as the node sent it.
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// The reason; `None` if a newer node sent one that this version does not know.
    pub fn known_reason(&self) -> Option<Reason> {
        Reason::from_name(&self.reason)
    }

    pub(crate) fn is(&self, reason: Reason) -> bool {
        self.reason == reason.as_str()
    }

    /// The server's message, with control characters escaped. It may change between versions.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// A detail of the refusal by its stable name, such as `roundId`.
    pub fn metadata(&self, name: &str) -> Option<&str> {
        self.metadata.get(name).map(String::as_str)
    }

    /// How long the server asks the client to wait before it retries the call.
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }

    /// The id of the refused call, as in the servers' logs.
    pub fn request_id(&self) -> Option<RequestId> {
        self.request
    }

    /// Sets the id of the refused call, unless the server gave one.
    pub(crate) fn set_request_id(&mut self, call: RequestId) {
        self.request = self.request.or(Some(call));
    }

    /// Appends advice that only the client can give.
    pub(crate) fn advise(&mut self, advice: &str) {
        self.message = format!("{}; {advice}", self.message);
    }

    /// The published key that caused the refusal. Show it only to the user who published it.
    pub fn key(&self) -> Option<Vec<u8>> {
        STANDARD.decode(self.metadata(KEY)?).ok()
    }

    pub(crate) fn try_again(&self) -> TryAgain {
        self.try_again
    }

    pub(crate) const fn node_is_overloaded(&self) -> bool {
        self.node_is_overloaded
    }

    /// Whether the refusal is due to the node's state and not to the call, so that other nodes should be asked first.
    pub(crate) fn is_specific_to_node(&self) -> bool {
        (self.try_again == TryAgain::Elsewhere && !self.is(Reason::Mirror) && self.metadata(MIRROR).is_none())
            || self.node_is_overloaded
            || matches!(self.known_reason(), Some(Reason::Draining | Reason::StorageFailed))
    }

    /// Whether the cluster has no room for a start or a publication, but expects other rounds to make some.
    pub(crate) fn is_waiting_for_room(&self) -> bool {
        use Reason::{DiskFull, MemoryBudgetExceeded, TooManyEndedRounds, TooManyOpenRounds, TooManyRounds};
        let lacks_room = matches!(
            self.known_reason(),
            Some(TooManyOpenRounds | TooManyRounds | TooManyEndedRounds | MemoryBudgetExceeded | DiskFull)
        );
        self.node_is_overloaded && lacks_room
    }

    /// Whether a mirror never serves the round or series, and so cannot tell whether it exists.
    pub(crate) fn is_excluded_by_mirror(&self) -> bool {
        self.metadata(EXCLUDED).is_some()
    }

    /// Whether the node does not accept the caller's credentials.
    pub(crate) fn rejects_credentials(&self) -> bool {
        self.is(Reason::Unauthenticated)
    }

    /// Whether the node that answered, or the one that it forwarded the call to, does not belong to a cluster.
    pub(crate) fn means_no_cluster(&self) -> bool {
        self.is(Reason::Uninitialised)
    }

    /// Addresses of the nodes that the refusal recommends instead, best first.
    pub(crate) fn suggested_nodes(&self) -> impl Iterator<Item = &str> {
        let leader = self.metadata("leader").into_iter();
        let holders = self.metadata("holders").into_iter().flat_map(|holders| holders.split(','));
        leader.chain(holders).map(str::trim).filter(|address| !address.is_empty())
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if let Some(key) = self.key() {
            write!(f, " (key \"{}\")", key.escape_ascii())?;
        }
        RequestSuffix(self.request).fmt(f)
    }
}

impl fmt::Debug for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let metadata: BTreeMap<_, _> = self.metadata.iter().filter(|(name, _)| *name != KEY).collect();
        f.debug_struct("Refusal")
            .field("reason", &self.reason)
            .field("message", &self.message)
            .field("metadata", &metadata)
            .field("retry_after", &self.retry_after)
            .field("request", &self.request)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic_types::ErrorDetails;

    use super::*;

    fn status(code: Code, reason: &str, metadata: &[(&str, &str)]) -> Status {
        let metadata: HashMap<_, _> = metadata.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        Status::with_error_details(code, "sentence", ErrorDetails::with_error_info(reason, ERROR_DOMAIN, metadata))
    }

    #[test]
    fn a_key_is_shown_to_its_user_and_kept_out_of_logs() {
        let status = status(Code::AlreadyExists, "KEY_CONFLICT", &[("key", &STANDARD.encode(b"level\x00-17"))]);
        let refusal = Refusal::from_status(&status).expect("it carries an ErrorInfo");
        assert_eq!(refusal.key().as_deref(), Some(&b"level\x00-17"[..]));
        assert_eq!(refusal.to_string(), "sentence (key \"level\\x00-17\")");
        let logged = format!("{refusal:?}");
        assert!(!logged.contains("level") && !logged.contains(&STANDARD.encode(b"level\x00-17")), "{logged}");
    }

    #[test]
    fn a_reason_from_a_newer_node_keeps_its_name_and_its_code_decides_about_retries() {
        let refusal = Refusal::from_status(&status(Code::Unavailable, "FROM_A_LATER_VERSION", &[])).expect("ours");
        let error = crate::Error::Refused(refusal);
        assert_eq!((error.reason(), error.known_reason()), ("FROM_A_LATER_VERSION", None));
        assert!(error.is_retryable());
    }

    #[test]
    fn only_silhouettes_own_statuses_are_refusals() {
        assert!(Refusal::from_status(&Status::unavailable("proxy")).is_none());
        let foreign = ErrorDetails::with_error_info("ROUND_CLOSED", "example.org", HashMap::new());
        assert!(Refusal::from_status(&Status::with_error_details(Code::Aborted, "no", foreign)).is_none());
    }

    #[test]
    fn the_code_says_whether_to_retry_and_the_metadata_says_where() {
        let read = |code, reason, metadata: &[_]| Refusal::from_status(&status(code, reason, metadata));
        let held = read(Code::Unavailable, "ROUND_NOT_HELD", &[("holders", "a:1, b:2")]).expect("ours");
        assert_eq!(held.try_again(), TryAgain::Repeat);
        assert_eq!(held.suggested_nodes().collect::<Vec<_>>(), ["a:1", "b:2"]);
        let unknown = read(Code::Unknown, "OUTCOME_UNKNOWN", &[]).expect("ours");
        assert_eq!(unknown.try_again(), TryAgain::Repeat);
        let uninitialised = read(Code::FailedPrecondition, "UNINITIALISED", &[]).expect("ours");
        assert_eq!(uninitialised.try_again(), TryAgain::Elsewhere);
        let stranger = read(Code::FailedPrecondition, "WRONG_CLUSTER", &[]).expect("ours");
        assert_eq!(stranger.try_again(), TryAgain::Elsewhere);
        assert!(uninitialised.means_no_cluster() && !stranger.means_no_cluster());
        let fenced = read(Code::Unavailable, "FENCED", &[]).expect("ours");
        assert_eq!(fenced.try_again(), TryAgain::Elsewhere, "waiting does not help a fenced node");
        let full = read(Code::ResourceExhausted, "ROUND_TOO_LARGE", &[]).expect("ours");
        assert_eq!(full.try_again(), TryAgain::Never);
        let closed = read(Code::FailedPrecondition, "ROUND_CLOSED", &[]).expect("ours");
        assert_eq!(closed.try_again(), TryAgain::Never);
    }

    #[test]
    fn an_overloaded_node_is_retried_and_an_oversized_round_is_not() {
        let read = |reason, details: ErrorDetails| {
            let status = Status::with_error_details(Code::ResourceExhausted, reason, details);
            Refusal::from_status(&status).expect("ours")
        };
        let info = |reason: &str| ErrorDetails::with_error_info(reason, ERROR_DOMAIN, HashMap::new());
        let mut waits = info("TOO_MANY_CALLS");
        waits.set_retry_info(Some(Duration::from_millis(500)));
        let busy = read("TOO_MANY_CALLS", waits);
        assert_eq!((busy.try_again(), busy.is_specific_to_node()), (TryAgain::Repeat, true));
        let full = read("TOO_MANY_PAIRS", info("TOO_MANY_PAIRS"));
        assert_eq!((full.try_again(), full.is_specific_to_node()), (TryAgain::Never, false));
    }
}
