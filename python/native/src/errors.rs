//! Turns errors of the Rust libraries into Python exceptions.

use std::{fmt::Display, io};

use pyo3::prelude::*;
use silhouette_client::{
    Error, Reason,
    lists::{AddError, FileError, InvalidKey, SpillError},
};
use silhouette_graph::{
    AlgorithmError, EpsilonError, ExchangeError, GroupsError, LedgerError, PartitionError, VertexListError,
    VertexListProblem, simulation::UnknownAlgorithm,
};

/// The commands that the nodes and the client library suggest, with the calls that do the same in Python.
const PYTHON_CALLS: [(&str, &str); 5] = [
    ("see silhouettectl round list", "see Client.list_rounds"),
    ("with silhouettectl round wait", "with Client.wait"),
    ("with silhouettectl round delete", "with Client.delete_round"),
    ("`silhouettectl series get`", "Series.get_many"),
    ("`silhouettectl series list`", "Series.rounds"),
];

/// Why a call failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// An error of the client, an exception of `silhouette_client`.
    Client(Error),
    /// An error of a graph's computation, a `silhouette_graph.GraphError` with this reason and message.
    Graph(&'static str, String),
    /// A key cannot be published in a hashed list, an `InvalidKeyError`.
    InvalidKey(InvalidKey),
    /// The content of a list file is refused with this message, an `InvalidArgumentError`.
    ListFile(String),
    /// A file cannot be used: an `OSError`, or the exception that Python raised while it read the file.
    File(io::Error),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Client(error)
    }
}

impl Failure {
    pub(crate) fn invalid(error: &impl Display) -> Self {
        Self::Client(Error::InvalidArgument(error.to_string()))
    }

    /// The exception, or the one that prevented its creation.
    pub(crate) fn exception(&self, py: Python<'_>) -> PyErr {
        let exception = match self {
            // A temporary file of a list, and not a node's disk.
            Self::Client(error @ Error::Precondition { .. }) if error.reason() == "DISK_FULL" => {
                return io::Error::other(error.to_string()).into();
            }
            Self::Client(error) => client_exception(py, error),
            Self::Graph(reason, message) => create(py, "silhouette_graph.errors", "GraphError", message, reason),
            Self::InvalidKey(problem) => {
                create(py, "silhouette_client.errors", "InvalidKeyError", &format!("a key is {problem}"), "INVALID_KEY")
            }
            Self::ListFile(message) => {
                client_exception(py, &Error::InvalidArgument(message.clone())).and_then(with_note_on_options)
            }
            Self::File(error) => {
                let raised = error.get_ref().and_then(|cause| cause.downcast_ref::<PyErr>());
                return raised.map_or_else(
                    || io::Error::new(error.kind(), error.to_string()).into(),
                    |exception| exception.clone_ref(py),
                );
            }
        };
        exception.map_or_else(|failure| failure, PyErr::from_value)
    }
}

/// Adds a note for a message that names the command line's options for lists.
fn with_note_on_options(exception: Bound<'_, PyAny>) -> PyResult<Bound<'_, PyAny>> {
    let note = "In Python, options are keyword arguments: --min-keys 5 is min_keys=5, and each --from is a Source. In place of \
                --format and --no-header, read the file yourself, and pass its keys; in place of --header, name the column.";
    exception.call_method1("add_note", (note,))?;
    Ok(exception)
}

/// The exception for an error outside of a call.
pub(crate) fn raise(error: impl Into<Failure>) -> PyErr {
    let failure = error.into();
    Python::attach(|py| failure.exception(py))
}

fn client_exception<'py>(py: Python<'py>, error: &Error) -> PyResult<Bound<'py, PyAny>> {
    let class = match error {
        Error::Refused(_) => "RefusedError",
        Error::Unreachable { .. } => "UnreachableError",
        Error::TimedOut { .. } => "TimedOutError",
        Error::OutcomeUnknown { .. } => "OutcomeUnknownError",
        Error::Inconsistent { .. } => "InconsistentError",
        Error::RoundFailed { .. } => "RoundFailedError",
        Error::RoundGone { .. } => "RoundGoneError",
        Error::InvalidArgument(_) => "InvalidArgumentError",
        _ => match error.reason() {
            "INVALID_KEY" => "InvalidKeyError",
            "LIST_NOT_SIGNED" => "ListNotSignedError",
            "LIST_EXPIRED" => "ListExpiredError",
            "LIST_TOO_SHORT" => "ListTooShortError",
            _ => "SilhouetteError",
        },
    };
    let message =
        PYTHON_CALLS.iter().fold(error.to_string(), |message, (command, call)| message.replace(command, call));
    let exception = create(py, "silhouette_client.errors", class, &message, error.reason())?;
    exception.setattr("is_retryable", error.is_retryable())?;
    exception.setattr("request_id", error.request_id().map(|id| id.to_string()))?;
    if let Error::Refused(refusal) = error {
        exception.setattr("retry_after", refusal.retry_after().map(|after| after.as_secs_f64()))?;
        exception.setattr("key", refusal.key())?;
    }
    match error.known_reason() {
        // Not every message with these reasons names an option.
        Some(Reason::ListTooShort | Reason::ListNotSigned | Reason::SeriesMixed) if message.contains("--") => {
            with_note_on_options(exception)
        }
        _ => Ok(exception),
    }
}

fn create<'py>(py: Python<'py>, module: &str, class: &str, message: &str, reason: &str) -> PyResult<Bound<'py, PyAny>> {
    let exception = py.import(module)?.getattr(class)?.call1((message,))?;
    exception.setattr("reason", reason)?;
    Ok(exception)
}

impl From<SpillError> for Failure {
    fn from(error: SpillError) -> Self {
        Self::File(io::Error::other(error))
    }
}

impl From<AddError> for Failure {
    fn from(error: AddError) -> Self {
        match error {
            AddError::InvalidKey(problem) => Self::InvalidKey(problem),
            AddError::Spill(error) => error.into(),
        }
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        match error {
            FileError::Unreadable(error) => Self::File(error),
            FileError::Spill(error) => error.into(),
            _ => Self::ListFile(error.to_string()),
        }
    }
}

impl From<AlgorithmError> for Failure {
    fn from(error: AlgorithmError) -> Self {
        match error {
            AlgorithmError::Ledger(error) => error.into(),
            AlgorithmError::Exchange(error) => error.into(),
            _ => Self::Graph("GRAPH_TOO_LARGE", error.to_string()),
        }
    }
}

impl From<ExchangeError> for Failure {
    fn from(error: ExchangeError) -> Self {
        let reason = match error {
            ExchangeError::Client(error) => return error.into(),
            ExchangeError::Ledger(error) => return error.into(),
            ExchangeError::RunName(_) | ExchangeError::RoundName(_) | ExchangeError::NotAWorker(_) => {
                return Self::invalid(&error);
            }
            ExchangeError::VerticesNotDeclared => "VERTICES_NOT_DECLARED",
            ExchangeError::NoLedger => "LEDGER_MISSING",
            ExchangeError::RunReused(_) => "RUN_REUSED",
            ExchangeError::Expired(_) => "RUN_EXPIRED",
            ExchangeError::JoinedDifferently(_) => "RELEASE_DIFFERS",
            ExchangeError::Disagreement { .. }
            | ExchangeError::WorkerNameTaken(_)
            | ExchangeError::WorkerTooOld(_)
            | ExchangeError::NotAgreed => "WORKERS_DISAGREE",
            ExchangeError::CannotPay(_) => "BUDGET_EXCEEDED",
            ExchangeError::NoOwner { .. } | ExchangeError::TwoOwners { .. } => "VERTEX_OWNERS",
            ExchangeError::Deadline { .. } => "DEADLINE_PASSED",
            ExchangeError::TooLarge(_) => "GRAPH_TOO_LARGE",
            ExchangeError::Incomplete(_) => "ROUND_INCOMPLETE",
            _ => "VALUES_MISFIT",
        };
        Self::Graph(reason, error.to_string())
    }
}

impl From<LedgerError> for Failure {
    fn from(error: LedgerError) -> Self {
        let message = error.to_string();
        let reason = match error {
            LedgerError::Overspent { .. } => "BUDGET_EXCEEDED",
            LedgerError::Differs { .. } => "RELEASE_DIFFERS",
            LedgerError::PartChanged(_) => "PART_CHANGED",
            LedgerError::Replaced(_) => "LEDGER_REPLACED",
            LedgerError::Exists(_) => "LEDGER_EXISTS",
            LedgerError::InUse(_) => {
                let advice =
                    "end that process, or let it call Partition.close() or use the partition in a `with` block";
                return Self::Graph("LEDGER_IN_USE", format!("{message}; {advice}"));
            }
            LedgerError::Unusable { source, .. } => return Self::File(io::Error::new(source.kind(), message)),
            LedgerError::NoEpsilon | LedgerError::Sensitivity => return Self::invalid(&error),
            _ => "LEDGER_DAMAGED",
        };
        Self::Graph(reason, message)
    }
}

impl From<PartitionError> for Failure {
    fn from(error: PartitionError) -> Self {
        let message = error.to_string();
        match error {
            PartitionError::Ledger(error) => error.into(),
            PartitionError::Exists(_) | PartitionError::OtherParty(_) => Self::Graph("PARTITION_EXISTS", message),
            PartitionError::NoLedger(_) => Self::Graph("LEDGER_MISSING", message),
            PartitionError::Unusable { source, .. } => Self::File(io::Error::new(source.kind(), message)),
            error => Self::invalid(&error),
        }
    }
}

impl From<VertexListError> for Failure {
    fn from(error: VertexListError) -> Self {
        match &error.problem {
            VertexListProblem::Unreadable(cause) => Self::File(io::Error::new(cause.kind(), error.to_string())),
            _ => Self::invalid(&error),
        }
    }
}

impl From<GroupsError> for Failure {
    fn from(error: GroupsError) -> Self {
        let problem = if let GroupsError::File { problem, .. } = &error { problem } else { &error };
        match problem {
            GroupsError::List(VertexListProblem::Unreadable(cause)) => {
                Self::File(io::Error::new(cause.kind(), error.to_string()))
            }
            _ => Self::invalid(&error),
        }
    }
}

impl From<EpsilonError> for Failure {
    fn from(error: EpsilonError) -> Self {
        Self::invalid(&error)
    }
}

impl From<UnknownAlgorithm> for Failure {
    fn from(error: UnknownAlgorithm) -> Self {
        Self::invalid(&error)
    }
}
