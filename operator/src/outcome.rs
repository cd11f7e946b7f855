//! Outcomes of a step. The loop's next action depends only on the outcome, not on details of an error.

use kube::core::Status;

/// Messages that the API server returns with code 500 although only an administrator can fix the cause: an apply with
/// unknown fields, and a pod that two budgets cover.
const PERMANENT_REFUSALS: [&str; 2] = ["failed to create typed patch object", "more than one PodDisruptionBudget"];

/// How a step ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The step is done, or was done already.
    Done,
    /// The state has changed since it was observed: observe and plan again.
    Overtaken,
    /// Temporary failure: the budget refuses, or there was no answer. The same step may succeed later.
    Postponed,
    /// Permanent failure: the step needs manual action first.
    Refused,
}

impl Outcome {
    pub const ALL: [Self; 4] = [Self::Done, Self::Overtaken, Self::Postponed, Self::Refused];

    /// The outcome for an error of the API server or of the connection to it.
    pub(crate) fn of_api_error(error: &kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.is_not_found() || status.is_conflict() || status.is_already_exists() => {
                Self::Overtaken
            }
            kube::Error::Api(status) => match status.code {
                500 if needs_manual_action(status) => Self::Refused,
                408 | 429 | 500.. => Self::Postponed,
                _ => Self::Refused,
            },
            // A JSON error will occur again on the next attempt.
            kube::Error::SerdeError(_) | kube::Error::BuildRequest(_) => Self::Refused,
            _ => Self::Postponed,
        }
    }

    /// The name in metrics and logs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Overtaken => "overtaken",
            Self::Postponed => "postponed",
            Self::Refused => "refused",
        }
    }
}

/// Whether the error needs manual action, whatever its code.
pub(crate) fn needs_manual_action(status: &Status) -> bool {
    PERMANENT_REFUSALS.iter().any(|phrase| status.message.contains(phrase))
}
