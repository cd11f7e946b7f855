//! Errors of commands, their messages for users, and exit codes.

use std::{io, path::PathBuf, time::Duration};

use silhouette_client::{
    Error, Reason,
    lists::{InvalidKey, SpillError},
};
use silhouette_connection::ConnectionError;
use silhouette_tls::TlsError;

use crate::value_type::TypeMismatch;
use crate::{input::InputError, value_type::ValueError};

/// Why a command did not succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The client library failed or a server refused the call.
    #[error(transparent)]
    Call(#[from] Error),
    /// The arguments contradict each other or the output format.
    #[error("{0}")]
    Usage(String),
    /// The input is missing or malformed.
    #[error(transparent)]
    Input(#[from] InputError),
    /// One of the several downloads of a list has failed.
    #[error("{title}: {cause}")]
    InSource { title: String, cause: Box<Self> },
    /// A dry run found that the command would be refused.
    #[error("the command would be refused: {0}")]
    WouldBeRefused(String),
    /// The next step of a rotation of the CA is not safe yet, or has been taken.
    #[error("cannot continue the rotation: {0}")]
    Rotation(String),
    /// The run that was being watched can never continue.
    #[error("run {name} has failed: {cause}")]
    RunFailed { name: String, cause: String },
    /// The round does not accept these pairs.
    #[error("{0}; nothing was published")]
    InvalidPairs(String),
    /// The beginning of the input already exceeds a limit of the round, which the nodes would refuse with this reason.
    #[error("{problem} [{}]", reason.as_str())]
    TooLarge { problem: String, reason: Reason },
    /// No round belongs to the series with this name.
    #[error("series {0} not found; see silhouettectl series list")]
    NoSeries(String),
    /// A value that was looked up is not of the type given by `--value-type`.
    #[error("key {position}: {error}; see --value-type")]
    Value {
        /// Position of its key among the requested keys, from 1.
        position: usize,
        error: ValueError,
    },
    /// A key is not of the hashed list's kind, so it is neither listed nor unlisted.
    #[error("{place} is {cause} [{}]", Reason::InvalidKey.as_str())]
    InvalidKey {
        /// Its position among the requested keys, or its line in a file.
        place: String,
        cause: InvalidKey,
    },
    /// A value that was looked up differs from the expected one.
    #[error("key {position} does not have the value given by --expect")]
    NotAsExpected {
        /// Position of its key among the requested keys, from 1.
        position: usize,
    },
    /// The output cannot be written: the reader has closed the pipe, or the disk is full.
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),
    /// A certificate, key or token cannot be used or created.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A file cannot be written.
    #[error("cannot write {}: {source}", .path.display())]
    Unwritable { path: PathBuf, source: io::Error },
    /// The temporary file of a long list cannot be written.
    #[error("{0} [{reason}]", reason = Reason::DiskFull.as_str())]
    Spill(SpillError),
    /// The output cannot be serialised.
    #[error("cannot write the output: {0}")]
    Document(String),
    /// The user did not confirm the change.
    #[error("not confirmed; nothing was changed")]
    NotConfirmed,
    /// Confirmation is needed, but the command may not or cannot prompt for it.
    #[error("{0} needs confirmation, but there is no terminal to ask on; repeat the command with --yes")]
    NoTerminal(String),
    #[error("interrupted")]
    Interrupted,
}

impl From<ConnectionError> for Failure {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Client(error) => Self::Call(error),
            ConnectionError::IncompleteCertificate => Self::Usage(error.to_string()),
        }
    }
}

impl From<TypeMismatch> for Failure {
    fn from(mismatch: TypeMismatch) -> Self {
        Self::Usage(mismatch.to_string())
    }
}

impl Failure {
    /// The process's exit code.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Call(error) => Exit::of_reason(error.known_reason(), error.is_retryable()),
            Self::InSource { cause, .. } => cause.exit(),
            // A reader such as `head` has seen enough of a command that would not end by itself.
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => Exit::Done,
            Self::WouldBeRefused(_)
            | Self::Rotation(_)
            | Self::RunFailed { .. }
            | Self::InvalidPairs(_)
            | Self::TooLarge { .. }
            | Self::NoSeries(_)
            | Self::Value { .. }
            | Self::NotAsExpected { .. }
            | Self::Output(_)
            | Self::Document(_)
            | Self::Unwritable { .. }
            | Self::Spill(_)
            | Self::NotConfirmed => Exit::Refused,
            Self::Usage(_) | Self::Input(_) | Self::InvalidKey { .. } | Self::Tls(_) | Self::NoTerminal(_) => {
                Exit::Usage
            }
            Self::Interrupted => Exit::Interrupted,
        }
    }

    /// Whether repeating a publication soon would fail in the same way, or would pester its feed.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            // Refused credentials are not among these, since a new grant takes a moment to reach the nodes.
            Self::Call(error) => matches!(
                error.known_reason(),
                Some(
                    Reason::InvalidArgument
                        | Reason::InvalidRequest
                        | Reason::KeyTooLong
                        | Reason::ValueTooLong
                        | Reason::TooManyPairs
                        | Reason::RoundTooLarge
                        | Reason::ClientTooOld
                        | Reason::SeriesMixed
                        | Reason::ListReplaced
                        // A rollback has deleted the unfinished round, and a retry would undo it.
                        | Reason::RoundNotFound
                        | Reason::RoundGone
                        | Reason::ListTooShort
                        | Reason::WrongSigner
                        | Reason::WrongClock
                )
            ),
            Self::Input(InputError::Download { cause, .. }) => cause.is_permanent(),
            Self::InSource { cause, .. } => cause.is_permanent(),
            Self::InvalidPairs(_) | Self::TooLarge { .. } => true,
            _ => self.exit() == Exit::Usage,
        }
    }

    /// The stable reason, if the failure has one.
    pub(crate) fn reason(&self) -> Option<String> {
        match self {
            Self::Call(error) => Some(error.reason().to_owned()),
            Self::TooLarge { reason, .. } => Some(reason.as_str().to_owned()),
            Self::Spill(_) => Some(Reason::DiskFull.as_str().to_owned()),
            Self::InvalidKey { .. } => Some(Reason::InvalidKey.as_str().to_owned()),
            Self::Input(InputError::Download { cause, .. }) => cause.reason().map(str::to_owned),
            Self::InSource { cause, .. } => cause.reason(),
            _ => None,
        }
    }

    /// The pause that a feed has asked for with `Retry-After`.
    pub(crate) fn requested_pause(&self) -> Option<Duration> {
        match self {
            Self::Input(InputError::Download { cause, .. }) => cause.requested_pause(),
            Self::InSource { cause, .. } => cause.requested_pause(),
            _ => None,
        }
    }

    /// The message for the user: what happened, what to do and the stable reason. `None` if there is nothing to say.
    pub(crate) fn sentence(&self) -> Option<String> {
        match self {
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => None,
            Self::Call(error) => {
                let advice = advice(error).map_or_default(|advice| format!("; {advice}"));
                Some(format!("{error}{advice} [{}]", error.reason()))
            }
            _ => Some(self.to_string()),
        }
    }
}

/// Whether a URL did not lead to a server. The error then has its own advice, about the proxy or gateway on the way.
pub(crate) fn is_about_url(error: &Error) -> bool {
    matches!(error, Error::Unreachable { addresses: server, .. } | Error::Foreign { server, .. } if server.contains("://"))
}

/// What to do about an error. The messages of the reasons that are missing here already say so.
fn advice(error: &Error) -> Option<&'static str> {
    Some(match error.known_reason()? {
        _ if is_about_url(error) => return None,
        Reason::Unreachable => "is a server running there? see --endpoints",
        Reason::Foreign => "check --endpoints",
        Reason::TimedOut => "to wait longer, raise --timeout",
        Reason::NotLeader => "see silhouettectl cluster status",
        Reason::Inconsistent => "try another server, or see silhouettectl cluster status",
        // Only the refusal of a visitor names a series, whose name is probably mistyped.
        Reason::Forbidden if matches!(error, Error::Refused(refusal) if refusal.metadata("series").is_some()) => {
            return None;
        }
        Reason::Unauthenticated | Reason::Forbidden => "see --token-file, --cert and --key",
        Reason::Removed if matches!(error, Error::Refused(_)) => "see silhouettectl cluster members",
        Reason::ClusterForming | Reason::MemberNotFound | Reason::WrongMember | Reason::WrongInstance => {
            "see silhouettectl cluster members"
        }
        Reason::NotCaughtUp => "wait until it has caught up; see silhouettectl cluster status",
        Reason::RoundGone => "see silhouettectl round list",
        Reason::RoundIdRetired => "choose another id",
        Reason::RoundSpecDiffers => "see silhouettectl round describe, or choose another id",
        Reason::RoundClosed | Reason::RoundFailed | Reason::WorkerNotExpected => "see silhouettectl round describe",
        Reason::RoundPlain => "leave out --mode pir",
        Reason::ListInService => "see silhouettectl series rollback",
        _ => return None,
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Exit {
    /// Done, or already done before.
    Done = 0,
    /// A server refused or sent an invalid answer, a list is not to be trusted, or a value is not the expected one.
    Refused = 1,
    /// The command line or its input is invalid; clap uses the same code.
    Usage = 2,
    /// Nothing had to be changed, and `--error-unchanged` was given.
    Unchanged = 3,
    /// No server could be reached, or none could serve the call for now.
    Unreachable = 4,
    /// The cluster is unhealthy.
    Unhealthy = 5,
    /// A change may or may not have been made.
    OutcomeUnknown = 6,
    /// A retry cannot fix the failure, and `--job-report` was given.
    DoNotRetry = 7,
    /// `series check` has found a listed key.
    Listed = 8,
    /// `series check` has found an invalid key, and no listed one.
    InvalidKey = 9,
    /// The command timed out; timeout(1) uses the same code.
    TimedOut = 124,
    /// Interrupted by Ctrl-C; shells use the same code.
    Interrupted = 130,
}

impl Exit {
    /// The exit codes, as `--help` explains them.
    pub(crate) const HELP: &str = "\
Exit codes:
    0  done, or already done before
    1  refused, not verified, or a value differs from --expect
    2  invalid usage or input; nothing was changed
    3  nothing had to be changed (with --error-unchanged)
    4  no server reached, or no leader
    5  the cluster is unhealthy (cluster status)
    6  the outcome is unknown; repeat the same command
    7  an immediate retry would not help (series publish with --job-report)
    8  a key is listed (series check)
    9  a key is invalid, and none is listed (series check)
  124  timed out
  130  interrupted";

    /// The exit code for an error of the client library. It also covers reasons that only later versions know.
    ///
    /// `reason` and `retryable` are the error's own.
    pub(crate) fn of_reason(reason: Option<Reason>, retryable: bool) -> Self {
        match reason {
            Some(Reason::OutcomeUnknown) => Self::OutcomeUnknown,
            Some(Reason::TimedOut) => Self::TimedOut,
            Some(Reason::InvalidArgument | Reason::InvalidKey) => Self::Usage,
            // The nodes have answered all along, although waiting even longer might have helped.
            Some(
                Reason::TooManyOpenRounds
                | Reason::TooManyRounds
                | Reason::TooManyEndedRounds
                | Reason::MemoryBudgetExceeded,
            ) => Self::Refused,
            _ if retryable => Self::Unreachable,
            _ => Self::Refused,
        }
    }
}

impl From<Exit> for std::process::ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_pipe_ends_quietly() {
        let closed = Failure::from(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!((closed.exit(), closed.sentence()), (Exit::Done, None));
        let full = Failure::from(io::Error::from(io::ErrorKind::StorageFull));
        assert_eq!(full.exit(), Exit::Refused);
        assert!(full.sentence().is_some());
    }

    #[test]
    fn an_error_of_the_library_ends_with_its_reason() {
        let failure = Failure::from(Error::InvalidArgument("endpoint \"x\" is not host:port".to_owned()));
        assert_eq!(failure.exit(), Exit::Usage);
        assert_eq!(failure.sentence().as_deref(), Some("endpoint \"x\" is not host:port [INVALID_ARGUMENT]"));
        assert_eq!(Failure::from(Error::Randomness).exit(), Exit::Refused);
    }

    #[test]
    fn confirmation_without_a_terminal_suggests_yes() {
        let failure = Failure::NoTerminal("removing member 3".to_owned());
        assert_eq!(failure.exit(), Exit::Usage);
        assert!(failure.sentence().is_some_and(|sentence| sentence.contains("--yes")));
        assert_eq!(Failure::NotConfirmed.exit(), Exit::Refused);
        assert_eq!(Failure::Interrupted.exit(), Exit::Interrupted);
    }

    #[test]
    fn every_reason_has_an_exit_code() {
        let codes = [
            (Some(Reason::Unreachable), true, Exit::Unreachable),
            (Some(Reason::NoLeader), true, Exit::Unreachable),
            (Some(Reason::ClusterForming), true, Exit::Unreachable),
            (Some(Reason::RoundNotHeld), true, Exit::Unreachable),
            (Some(Reason::TimedOut), true, Exit::TimedOut),
            (Some(Reason::OutcomeUnknown), true, Exit::OutcomeUnknown),
            (Some(Reason::InvalidArgument), false, Exit::Usage),
            (Some(Reason::InvalidKey), false, Exit::Usage),
            (Some(Reason::ListNotSigned), false, Exit::Refused),
            (Some(Reason::ListExpired), false, Exit::Refused),
            (Some(Reason::ListTooShort), false, Exit::Refused),
            (Some(Reason::InvalidRequest), false, Exit::Refused),
            (Some(Reason::RoundNotFound), false, Exit::Refused),
            (Some(Reason::AlreadyInitialised), false, Exit::Refused),
            (Some(Reason::RoundFailed), false, Exit::Refused),
            (Some(Reason::RoundGone), false, Exit::Refused),
            (Some(Reason::Inconsistent), false, Exit::Refused),
            (Some(Reason::Foreign), false, Exit::Refused),
            (None, false, Exit::Refused),
            (None, true, Exit::Unreachable),
        ];
        for (reason, retryable, exit) in codes {
            assert_eq!(Exit::of_reason(reason, retryable), exit, "{reason:?}");
        }
    }

    #[test]
    fn the_help_names_every_code() {
        let all = [
            Exit::Done,
            Exit::Refused,
            Exit::Usage,
            Exit::Unchanged,
            Exit::Unreachable,
            Exit::Unhealthy,
            Exit::OutcomeUnknown,
            Exit::DoNotRetry,
            Exit::Listed,
            Exit::InvalidKey,
            Exit::TimedOut,
            Exit::Interrupted,
        ];
        let named: Vec<_> = Exit::HELP.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
        assert_eq!(named, all.map(|exit| (exit as u8).to_string()));
    }
}
