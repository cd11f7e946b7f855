//! The error for anything that a node should not have sent.

use thiserror::Error;

/// What a node sent contradicts the protocol or the round's description.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{object} is invalid: {problem}")]
pub struct Inconsistency {
    /// What is invalid, as in "the hint".
    pub object: &'static str,
    /// Why it is invalid.
    pub problem: String,
}

impl Inconsistency {
    /// Says that `object` is invalid because of `problem`.
    pub fn new(object: &'static str, problem: impl std::fmt::Display) -> Self {
        Self { object, problem: problem.to_string() }
    }
}
