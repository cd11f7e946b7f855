//! Classifies failed attempts and derives the error of the whole call. Pure.

use std::{error::Error as StdError, iter::successors, sync::Arc, time::Duration};

use silhouette_proto::{connect_error, is_outcome_unknown};
use silhouette_text::printable;
use silhouette_tls::TlsError;
use tonic::{Code, Status};

use crate::{Error, Reason, Refusal, error::for_people, refusal::TryAgain};

/// Why an attempt at one node failed. The causes may quote the server, or its certificate, so `Display` escapes them.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Failure {
    /// There was no connection to the node, so it has not received the call.
    #[error("{}", printable(.0))]
    NotSent(String),
    /// The node and this client do not trust each other, so there was no connection.
    #[error("{}", printable(.0))]
    NotSecured(String),
    /// There was no answer. The node may have received the call and carried it out.
    #[error("{}", printable(.0))]
    Broken(String),
    /// The node answers nothing, while another does. Only lookups give up so early.
    #[error("no answer, not even to a health check")]
    Silent,
    /// The node refused the call.
    #[error("{}", .0.message())]
    Refused(Refusal),
    /// A web server limits this client's rate, or has asked for a pause.
    #[error("{cause}")]
    Throttled { cause: String, pause: Option<Duration> },
    /// The call is neither a lookup nor a download, so it was not sent to a URL.
    #[error("a URL serves only lookups and downloads")]
    NotAtUrl,
    /// The answer did not come from a Silhouette server.
    #[error("{}", printable(.message))]
    Foreign {
        /// The gRPC code, which is `Unknown` if the answer was not gRPC.
        code: Code,
        /// Its message.
        message: String,
    },
}

impl Failure {
    /// Reads the status of a failed call.
    pub(crate) fn from_status(status: &Status) -> Self {
        if let Some(failure) = Self::find(status) {
            return failure.clone();
        }
        if let Some(refusal) = Refusal::from_status(status) {
            return Self::Refused(refusal);
        }
        if let Some(refused) = status.source().and_then(TlsError::find)
            && !matches!(refused, TlsError::Unreachable(_))
        {
            return Self::NotSecured(refused.to_string());
        }
        if connect_error(status).is_some() {
            return Self::NotSent(status.message().to_owned());
        }
        let (code, message) = (status.code(), status.message().to_owned());
        if is_outcome_unknown(code) {
            return Self::Broken(status.source().map_or(message, innermost));
        }
        Self::Foreign { code, message }
    }

    /// The failure among the causes of an error, if a transport has already classified it.
    pub(super) fn find<'a>(error: &'a (dyn StdError + 'static)) -> Option<&'a Self> {
        successors(Some(error), |&error| error.source()).find_map(|error| error.downcast_ref())
    }

    /// Something other than a gRPC server has answered.
    pub(super) fn foreign(message: impl Into<String>) -> Self {
        Self::Foreign { code: Code::Unknown, message: message.into() }
    }

    pub(super) fn no_connection(after: Duration) -> Self {
        Self::NotSent(format!("no connection within {}", for_people(after)))
    }

    /// The node did not respond within this time.
    pub(crate) fn silent(after: Duration) -> Self {
        Self::Broken(format!("no answer within {}", for_people(after)))
    }

    /// Whether and where the call can be retried.
    pub(crate) fn try_again(&self) -> TryAgain {
        match self {
            Self::NotSent(_) | Self::Broken(_) | Self::Silent | Self::Throttled { .. } => TryAgain::Repeat,
            Self::Refused(refusal) => refusal.try_again(),
            Self::NotSecured(_) | Self::Foreign { .. } | Self::NotAtUrl => TryAgain::Elsewhere,
        }
    }

    /// Whether the call may have been carried out despite the failure.
    pub(crate) fn is_ambiguous(&self) -> bool {
        match self {
            Self::Broken(_) | Self::Silent => true,
            Self::Refused(refusal) => refusal.is(Reason::OutcomeUnknown),
            Self::NotSent(_) | Self::NotSecured(_) | Self::Foreign { .. } | Self::Throttled { .. } | Self::NotAtUrl => {
                false
            }
        }
    }

    /// How long the server asks the client to wait.
    pub(super) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Refused(refusal) => refusal.retry_after(),
            Self::Throttled { pause, .. } => *pause,
            _ => None,
        }
    }
}

impl From<&TlsError> for Failure {
    fn from(error: &TlsError) -> Self {
        match error {
            TlsError::Unreachable(cause) => Self::NotSent(cause.clone()),
            refused => Self::NotSecured(refused.to_string()),
        }
    }
}

/// Carries a failure through a generated client, to `Failure::from_status`.
impl From<Failure> for Status {
    fn from(failure: Failure) -> Self {
        let mut status = Self::unavailable(failure.to_string());
        status.set_source(Arc::new(failure));
        status
    }
}

/// The innermost cause of an error, which is the most informative one.
pub(super) fn innermost(error: &dyn StdError) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

/// Collects the failures of a call's attempts.
#[derive(Debug, Default)]
pub(crate) struct AttemptErrors {
    refused: Option<Refusal>,
    /// The refusal of a mirror that excludes the round. It counts only if no other server has failed, since that one may have it.
    excluded: Option<Refusal>,
    /// With the server at which it happened.
    last: Option<(String, Failure)>,
    ambiguous: Option<String>,
}

impl AttemptErrors {
    pub(crate) fn add(&mut self, server: String, failure: Failure) {
        // Beside a URL, the failure of a node is the one that matters.
        if matches!(failure, Failure::NotAtUrl) && self.last.is_some() {
            return;
        }
        if let Failure::Refused(refusal) = &failure
            && refusal.is_excluded_by_mirror()
        {
            self.excluded = Some(refusal.clone());
            return;
        }
        if failure.is_ambiguous() {
            self.ambiguous = Some(match &failure {
                Failure::Refused(refusal) => refusal.message().to_owned(),
                _ => format!("{server}: {failure}"),
            });
        }
        if let Failure::Refused(refusal) = &failure {
            // A temporary refusal says more about the call than one that is only due to a single node's state.
            let is_temporary = |refusal: &Refusal| refusal.try_again() == TryAgain::Repeat;
            // A node that is not the leader, or knows none, must not hide which members the leader is waiting for.
            let hides_upgrade = (refusal.is(Reason::NotLeader) || refusal.is(Reason::NoLeader))
                && self.refused.as_ref().is_some_and(|earlier| earlier.is(Reason::UpgradePending));
            if !hides_upgrade && (is_temporary(refusal) || !self.refused.as_ref().is_some_and(is_temporary)) {
                self.refused = Some(refusal.clone());
            }
        }
        self.last = Some((server, failure));
    }

    /// Clears the failures after progress. If the answer to a change was lost, its outcome remains unknown.
    pub(crate) fn progressed(&mut self) {
        self.refused = None;
        self.excluded = None;
        self.last = None;
    }

    /// The error of the whole call. `changes` says whether it may have changed anything.
    pub(crate) fn conclude(self, what: &'static str, changes: bool, after: Duration, addresses: String) -> Error {
        if let (true, Some(mut cause)) = (changes, self.ambiguous) {
            if let Some(refusal) = self.refused.filter(|refusal| refusal.message() != cause) {
                cause = format!("{cause}; the last refusal was {}: {}", refusal.reason(), refusal.message());
            }
            return Error::OutcomeUnknown { what, cause, request: None };
        }
        // A node that answered knows more than one that cannot be reached.
        if let Some(refusal) = self.refused {
            return Error::Refused(refusal);
        }
        let Some((server, failure)) = self.last else {
            return self.excluded.map_or_else(|| Error::timed_out(what, after), Error::Refused);
        };
        let (cause, request) = (format!("{server}: {failure}"), None);
        match failure {
            Failure::Refused(refusal) => Error::Refused(refusal),
            Failure::NotSecured(_) => {
                Error::precondition(Reason::NotSecured, format!("no secure connection to {cause}"))
            }
            Failure::NotSent(_) | Failure::Throttled { .. } => Error::Unreachable { addresses, cause, request },
            Failure::Foreign { code, message } => {
                Error::Foreign { server, code: format!("{code:?}"), message, request }
            }
            Failure::Broken(_) | Failure::Silent => Error::TimedOut { what, after, cause: Some(cause), request },
            Failure::NotAtUrl => {
                Error::InvalidArgument(format!("{cause}; {what} needs a node's client address, as HOST:PORT"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;

    fn refused(reason: Reason) -> Failure {
        let details = ErrorDetails::with_error_info(reason.as_str(), silhouette_proto::ERROR_DOMAIN, HashMap::new());
        Failure::from_status(&Status::with_error_details(reason.code(), "sentence", details))
    }

    fn conclude(failures: impl IntoIterator<Item = Failure>, changes: bool) -> Error {
        let mut errors = AttemptErrors::default();
        failures.into_iter().for_each(|failure| errors.add("a:1".to_owned(), failure));
        errors.conclude("the test", changes, Duration::from_secs(1), "a:1".to_owned())
    }

    #[test]
    fn a_lost_answer_to_a_change_leaves_its_outcome_unknown() {
        let broken = || Failure::from_status(&Status::unknown("broken pipe"));
        let not_sent = || Failure::NotSent("connection refused".to_owned());
        assert_eq!(conclude([broken(), not_sent()], true).known_reason(), Some(Reason::OutcomeUnknown));
        assert_eq!(
            conclude([refused(Reason::OutcomeUnknown), not_sent()], true).known_reason(),
            Some(Reason::OutcomeUnknown)
        );
        assert_eq!(conclude([broken()], false).known_reason(), Some(Reason::TimedOut));
        assert_eq!(conclude([not_sent()], true).known_reason(), Some(Reason::Unreachable));
    }

    #[test]
    fn an_unknown_outcome_names_the_last_refusal_and_a_rounded_time() {
        let failures = [refused(Reason::MemberUnreachable), Failure::silent(Duration::from_nanos(5_416_485))];
        assert_eq!(
            conclude(failures, true).to_string(),
            "the outcome of the test is unknown (a:1: no answer within 5ms; the last refusal was MEMBER_UNREACHABLE: sentence); \
             repeat the same call"
        );
    }

    #[test]
    fn a_timeout_names_the_last_server_and_what_it_did() {
        let error = conclude([Failure::silent(Duration::from_millis(5))], false);
        assert_eq!(error.to_string(), "the test did not finish within 1s: a:1: no answer within 5ms");
    }

    #[test]
    fn a_url_among_the_endpoints_does_not_hide_that_the_nodes_are_down() {
        let down = Failure::NotSent("connection refused".to_owned());
        assert_eq!(conclude([down, Failure::NotAtUrl], true).known_reason(), Some(Reason::Unreachable));
        assert_eq!(conclude([Failure::NotAtUrl], true).known_reason(), Some(Reason::InvalidArgument));
    }

    #[test]
    fn a_refusal_takes_precedence_over_a_failed_connection() {
        let failures = [refused(Reason::NoLeader), Failure::NotSent("connection refused".to_owned())];
        assert_eq!(conclude(failures, true).known_reason(), Some(Reason::NoLeader));
    }

    #[test]
    fn a_pending_upgrade_is_retried_and_its_message_ends_the_call() {
        assert_eq!(refused(Reason::UpgradePending).try_again(), TryAgain::Repeat);
        let down = Failure::NotSent("connection refused".to_owned());
        let error = conclude([refused(Reason::UpgradePending), down], true);
        assert_eq!((error.known_reason(), &*error.to_string()), (Some(Reason::UpgradePending), "sentence"));
        // A follower refers publications to the leader, and a member that is still joining knows no leader.
        for later in [Reason::NotLeader, Reason::NoLeader] {
            let error = conclude([refused(Reason::UpgradePending), refused(later)], true);
            assert_eq!(error.known_reason(), Some(Reason::UpgradePending));
        }
    }

    #[test]
    fn a_node_without_a_cluster_does_not_hide_other_answers() {
        let failures = || [refused(Reason::NoLeader), refused(Reason::Uninitialised)];
        assert_eq!(conclude(failures(), true).known_reason(), Some(Reason::NoLeader));
        assert_eq!(conclude(failures().into_iter().rev(), true).known_reason(), Some(Reason::NoLeader));
        assert_eq!(conclude(failures().into_iter().skip(1), true).known_reason(), Some(Reason::Uninitialised));
    }

    #[test]
    fn statuses_are_classified_by_whether_a_retry_may_help() {
        let read = |status: Status| Failure::from_status(&status).try_again();
        assert_eq!(read(Status::unavailable("connection reset")), TryAgain::Repeat);
        assert_eq!(read(Status::internal("h2 protocol error")), TryAgain::Repeat);
        assert_eq!(read(Status::unimplemented("no such service")), TryAgain::Elsewhere);
        assert_eq!(refused(Reason::RoundClosed).try_again(), TryAgain::Never);
        assert_eq!(refused(Reason::NoLeader).try_again(), TryAgain::Repeat);
    }

    #[test]
    fn a_failure_to_connect_is_distinguished_from_a_lost_answer() {
        let error = tonic::ConnectError("connection refused".into());
        assert!(matches!(Failure::from_status(&Status::from_error(Box::new(error))), Failure::NotSent(_)));
        assert!(Failure::from_status(&Status::unavailable("proxy")).is_ambiguous());
    }

    #[test]
    fn enhance_your_calm_leaves_the_outcome_unknown() {
        let status = || Status::resource_exhausted("h2 protocol error: ENHANCE_YOUR_CALM");
        assert_eq!(conclude([Failure::from_status(&status())], true).known_reason(), Some(Reason::OutcomeUnknown));
        assert_eq!(Failure::from_status(&status()).try_again(), TryAgain::Repeat);
        // An overloaded node refuses with a reason, so the outcome is known.
        assert!(!refused(Reason::TooManyCalls).is_ambiguous());
    }
}
