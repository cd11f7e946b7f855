//! Why a step of the module fails.

use prost::DecodeError;
use silhouette_lists::{KeyError, ListError};
use silhouette_lookup::Inconsistency;
use silhouette_pir::{AnswerError, ClientError};
use thiserror::Error;

#[derive(Debug, Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    List(#[from] ListError),
    #[error(transparent)]
    PublicKey(#[from] KeyError),
    #[error(transparent)]
    Inconsistent(#[from] Inconsistency),
    #[error("the node's response is invalid: {0}")]
    Response(#[from] DecodeError),
    #[error("the answer is invalid: {0}")]
    Answer(#[from] AnswerError),
    #[error(transparent)]
    Query(#[from] ClientError),
    #[error("the browser provides no randomness")]
    Randomness,
    #[error("the steps of the lookup are out of order")]
    Order,
}

impl LookupError {
    pub(crate) const fn reason(&self) -> &'static str {
        match self {
            Self::List(error) => error.reason(),
            Self::PublicKey(_) => "INVALID_ARGUMENT",
            Self::Randomness | Self::Query(ClientError::Randomness(_)) => "NO_RANDOMNESS",
            _ => "INCONSISTENT",
        }
    }
}
