//! Defines the errors of calls.

use std::{collections::HashSet, time::Duration};

use parking_lot::Mutex;
use silhouette_lists::ListError;
use silhouette_text::printable;

use crate::{Address, Reason, Refusal, RequestId, request_id::RequestSuffix};

/// Why a call failed.
///
/// `Display` escapes control characters, since a server may have chosen a part of the text.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A server refused the call; the refusal has a reason.
    #[error("{0}")]
    Refused(Refusal),
    /// No node could be reached within the timeout.
    #[error("cannot reach {}{}{}", any_of(.addresses), printable(.cause), RequestSuffix(*.request))]
    #[non_exhaustive]
    Unreachable {
        /// Every address that was tried, separated by commas.
        addresses: String,
        /// The last address that was tried, and its error.
        cause: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// The call did not finish within the timeout.
    #[error("{what} did not finish within {}{}{}", for_people(*.after), after_colon(.cause.as_deref()), RequestSuffix(*.request))]
    #[non_exhaustive]
    TimedOut {
        /// The call, as in "listing the rounds".
        what: &'static str,
        /// The timeout.
        after: Duration,
        /// The server that was asked last and what it did, if the call was waiting for one.
        cause: Option<String>,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// A change may or may not have been made. It is safe to repeat the same call, which then gives a definite answer.
    #[error("the outcome of {what} is unknown ({}); repeat the same call{}", printable(.cause), RequestSuffix(*.request))]
    #[non_exhaustive]
    OutcomeUnknown {
        /// The call, as in "sealing the round".
        what: &'static str,
        /// Why there was no answer.
        cause: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// The response is not from a Silhouette server, but for example from a proxy.
    #[error("unexpected response from {server}{}: {}{}", grpc_code(.code), printable(.message), RequestSuffix(*.request))]
    #[non_exhaustive]
    Foreign {
        /// Its address or URL, and any proxy on the way.
        server: String,
        /// The gRPC code, which is `Unknown` if the response was not gRPC.
        code: String,
        /// Its message.
        message: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// A server's answer contradicts the protocol or earlier answers. The most important case is a wrong digest.
    #[error("{object} is invalid: {}{}", printable(.problem), RequestSuffix(*.request))]
    #[non_exhaustive]
    Inconsistent {
        /// What is invalid.
        object: &'static str,
        /// Why it is invalid.
        problem: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// The round ended without an encoding.
    #[error("round {} failed: {}{}", printable(.round), printable(.why), RequestSuffix(*.request))]
    #[non_exhaustive]
    RoundFailed {
        /// The round's id.
        round: String,
        /// The cluster's reason.
        why: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// The round was deleted or has expired.
    #[error("round {} is gone{}", printable(.round), RequestSuffix(*.request))]
    #[non_exhaustive]
    RoundGone {
        /// The round's id.
        round: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// The nodes are in a state that does not allow the operation. Nothing was changed, unless the message says so.
    #[error("{}{}", printable(.problem), RequestSuffix(*.request))]
    #[non_exhaustive]
    Precondition {
        /// A stable reason, if possible the same that a server would give.
        reason: &'static str,
        /// What prevents the operation.
        problem: String,
        /// The call that failed, as servers log it.
        request: Option<RequestId>,
    },
    /// An argument is invalid; no server was asked.
    #[error("{}", printable(.0))]
    InvalidArgument(String),
    /// The operating system provided no random bytes.
    #[error("the operating system provided no random bytes")]
    Randomness,
}

/// A single address is not repeated, since the cause begins with it.
fn any_of(addresses: &str) -> String {
    if addresses.contains(", ") { format!("any of {addresses}: ") } else { String::new() }
}

fn after_colon(text: Option<&str>) -> String {
    text.map_or_default(|text| format!(": {}", printable(text)))
}

fn grpc_code(code: &str) -> String {
    match code {
        "Unknown" => String::new(),
        "Unimplemented" => format!(" (if this is a Silhouette server, update it): {code}"),
        _ => format!(" (is this a Silhouette server?): {code}"),
    }
}

/// Formats a measured duration: to the millisecond below a second, to a tenth of a second below a minute, and else to the
/// second.
pub(crate) fn for_people(duration: Duration) -> humantime::FormattedDuration {
    let step_ms = match duration.as_secs() {
        0 => 1,
        1..60 => 100,
        _ => 1_000,
    };
    let steps = (duration.as_micros() / 500 / step_ms).div_ceil(2);
    humantime::format_duration(Duration::from_millis(u64::try_from(steps * step_ms).unwrap_or(u64::MAX)))
}

impl Error {
    /// The stable name of the error's [`Reason`], such as `ROUND_NOT_FOUND`. A newer node may send a name that this
    /// version does not know, which is returned as it is.
    pub fn reason(&self) -> &str {
        let reason = match self {
            Self::Refused(refusal) => return refusal.reason(),
            Self::Precondition { reason, .. } => return reason,
            Self::Unreachable { .. } => Reason::Unreachable,
            Self::TimedOut { .. } => Reason::TimedOut,
            Self::OutcomeUnknown { .. } => Reason::OutcomeUnknown,
            Self::Foreign { .. } => Reason::Foreign,
            Self::Inconsistent { .. } => Reason::Inconsistent,
            Self::RoundFailed { .. } => Reason::RoundFailed,
            Self::RoundGone { .. } => Reason::RoundGone,
            Self::InvalidArgument(_) => Reason::InvalidArgument,
            Self::Randomness => Reason::NoRandomness,
        };
        reason.as_str()
    }

    /// The reason, for programs to branch on. `None` if a newer node sent one that this version does not know;
    /// [`Error::reason`] then has its name.
    ///
    /// ```no_run
    /// use silhouette_client::Reason;
    ///
    /// # async fn run(client: silhouette_client::Client) -> Result<(), silhouette_client::Error> {
    /// let round = match client.get_round("levels-1").await {
    ///     Ok(round) => Some(round),
    ///     Err(error) if error.known_reason() == Some(Reason::RoundNotFound) => None,
    ///     Err(error) => return Err(error),
    /// };
    /// # Ok(())
    /// # }
    /// ```
    pub fn known_reason(&self) -> Option<Reason> {
        Reason::from_name(self.reason())
    }

    /// Whether the same call may succeed if it is repeated.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.try_again() == crate::refusal::TryAgain::Repeat,
            Self::Unreachable { .. } | Self::TimedOut { .. } | Self::OutcomeUnknown { .. } => true,
            Self::Foreign { .. }
            | Self::Inconsistent { .. }
            | Self::RoundFailed { .. }
            | Self::RoundGone { .. }
            | Self::Precondition { .. }
            | Self::InvalidArgument(_)
            | Self::Randomness => false,
        }
    }

    /// The id of the call that failed, as in the servers' logs. `None` if no server was asked.
    pub fn request_id(&self) -> Option<RequestId> {
        match self {
            Self::Refused(refusal) => refusal.request_id(),
            Self::Unreachable { request, .. }
            | Self::TimedOut { request, .. }
            | Self::OutcomeUnknown { request, .. }
            | Self::Foreign { request, .. }
            | Self::Inconsistent { request, .. }
            | Self::RoundFailed { request, .. }
            | Self::RoundGone { request, .. }
            | Self::Precondition { request, .. } => *request,
            Self::InvalidArgument(_) | Self::Randomness => None,
        }
    }

    pub(crate) fn precondition(reason: Reason, problem: String) -> Self {
        Self::Precondition { reason: reason.as_str(), problem, request: None }
    }

    pub(crate) fn inconsistent(object: &'static str, problem: impl Into<String>) -> Self {
        Self::Inconsistent { object, problem: problem.into(), request: None }
    }

    /// Converts an error of the lists' rules. A `From` implementation would make that type a part of the public API.
    pub(crate) fn of_list(error: ListError) -> Self {
        match error {
            ListError::Inconsistent(error) => Self::inconsistent(error.object, error.problem),
            error => Self::Precondition { reason: error.reason(), problem: error.to_string(), request: None },
        }
    }

    /// If the error is about invalid data, names the servers that have sent it.
    pub(crate) fn sent_by<'a>(mut self, servers: impl IntoIterator<Item = &'a Address>) -> Self {
        let servers: Vec<_> = servers.into_iter().map(Address::as_str).collect();
        if let Self::Inconsistent { problem, .. } = &mut self
            && !servers.is_empty()
        {
            *problem = format!("{problem} (sent by {})", servers.join(" or "));
        }
        self
    }

    pub(crate) fn timed_out(what: &'static str, after: Duration) -> Self {
        Self::TimedOut { what, after, cause: None, request: None }
    }

    /// Adds the id of the call to the error, unless it already has one.
    pub(crate) fn in_request(mut self, id: RequestId) -> Self {
        match &mut self {
            Self::Refused(refusal) => refusal.set_request_id(id),
            Self::Unreachable { request, .. }
            | Self::TimedOut { request, .. }
            | Self::OutcomeUnknown { request, .. }
            | Self::Foreign { request, .. }
            | Self::Inconsistent { request, .. }
            | Self::RoundFailed { request, .. }
            | Self::RoundGone { request, .. }
            | Self::Precondition { request, .. } => *request = request.or(Some(id)),
            // No server was asked.
            Self::InvalidArgument(_) | Self::Randomness => {}
        }
        self
    }
}

/// What a client's user should know although the calls succeed. Each warning is given once.
#[derive(Debug, Default)]
pub(crate) struct Warnings {
    given: Mutex<HashSet<String>>,
    pending: Mutex<Vec<String>>,
}

impl Warnings {
    pub(crate) fn add(&self, warning: &str) {
        let warning = printable(warning);
        if self.given.lock().insert(warning.clone()) {
            tracing::warn!("{warning}");
            self.pending.lock().push(warning);
        }
    }

    pub(crate) fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.pending.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_transient_errors_are_retryable() {
        let after = Duration::from_secs(30);
        let lost = Error::OutcomeUnknown { what: "sealing the round", cause: "broken pipe".to_owned(), request: None };
        let late = Error::timed_out("listing the rounds", after);
        let gone = Error::RoundGone { round: "r1".to_owned(), request: None };
        let unsafe_change = Error::precondition(Reason::ChangeUnsafe, "two voters would result".to_owned());
        assert!(lost.is_retryable() && late.is_retryable());
        assert!(!gone.is_retryable() && !unsafe_change.is_retryable());
    }

    #[test]
    fn reasons_keep_their_released_names() {
        let (text, request) = (String::new, None);
        for (error, name) in [
            (Error::Unreachable { addresses: text(), cause: text(), request }, "UNREACHABLE"),
            (Error::timed_out("a call", Duration::ZERO), "TIMED_OUT"),
            (Error::OutcomeUnknown { what: "a call", cause: text(), request }, "OUTCOME_UNKNOWN"),
            (Error::Foreign { server: text(), code: text(), message: text(), request }, "FOREIGN"),
            (Error::inconsistent("an answer", ""), "INCONSISTENT"),
            (Error::RoundFailed { round: text(), why: text(), request }, "ROUND_FAILED"),
            (Error::RoundGone { round: text(), request }, "ROUND_GONE"),
            (Error::precondition(Reason::NotSecured, text()), "NOT_SECURED"),
            (Error::precondition(Reason::Unimplemented, text()), "UNIMPLEMENTED"),
            (Error::precondition(Reason::NoVoter, text()), "NO_VOTER"),
            (Error::InvalidArgument(text()), "INVALID_ARGUMENT"),
            (Error::Randomness, "NO_RANDOMNESS"),
        ] {
            assert_eq!((error.reason(), error.known_reason().map(Reason::as_str)), (name, Some(name)));
        }
    }

    #[test]
    fn no_error_or_warning_shows_a_servers_control_characters() {
        let (text, request) = (|| "a\r\u{1b}[2K\u{9b}\u{202e}".to_owned(), None);
        let errors = [
            Error::Unreachable { addresses: String::new(), cause: text(), request },
            Error::TimedOut { what: "a call", after: Duration::ZERO, cause: Some(text()), request },
            Error::OutcomeUnknown { what: "a call", cause: text(), request },
            Error::Foreign { server: String::new(), code: String::new(), message: text(), request },
            Error::inconsistent("an answer", text()),
            Error::RoundFailed { round: text(), why: text(), request },
            Error::RoundGone { round: text(), request },
            Error::precondition(Reason::NotSecured, text()),
            Error::InvalidArgument(text()),
        ];
        let warnings = Warnings::default();
        warnings.add(&text());
        for shown in errors.iter().map(Error::to_string).chain(warnings.take()) {
            assert!(shown.contains(r"a\r\u{1b}[2K\u{9b}\u{202e}") && !shown.contains('\r'), "{shown:?}");
        }
    }

    #[test]
    fn a_server_that_lacks_a_call_is_to_be_updated() {
        let (server, code) = ("a:1".to_owned(), format!("{:?}", tonic::Code::Unimplemented));
        let error = Error::Foreign { server, code, message: String::new(), request: None };
        assert!(error.to_string().contains("update it"), "{error}");
    }

    #[test]
    fn durations_are_rounded() {
        let microseconds = [5_416, 999_700, 1_500_000, 4_997_012, 90_400_000];
        let texts = microseconds.map(|count| for_people(Duration::from_micros(count)).to_string());
        assert_eq!(texts, ["5ms", "1s", "1s 500ms", "5s", "1m 30s"]);
    }

    #[test]
    fn errors_say_what_happened_and_what_to_do() {
        let lost = Error::OutcomeUnknown { what: "sealing the round", cause: "broken pipe".to_owned(), request: None };
        assert_eq!(lost.to_string(), "the outcome of sealing the round is unknown (broken pipe); repeat the same call");
        let late = Error::timed_out("listing the rounds", Duration::from_secs(30));
        assert_eq!(late.to_string(), "listing the rounds did not finish within 30s");
    }
}
