//! Why a reader gets no verdict from a list.

use silhouette_lookup::Inconsistency;
use thiserror::Error;

use crate::{InvalidKey, PublicKey};

/// Why a list or a lookup in it was refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ListError {
    /// What a server sent is damaged or forged.
    #[error(transparent)]
    Inconsistent(#[from] Inconsistency),
    /// The reader has public keys, but the list has no signature.
    #[error(
        "{round_id} is not signed, so it cannot be verified; its publisher must use --keys and --sign-with, or else a server \
         has removed the signature"
    )]
    NotSigned {
        /// The list.
        round_id: String,
    },
    /// The list is signed, but with none of the reader's public keys.
    #[error(
        "{round_id} is signed with another key, {signer}; ask the list's publisher for the public key, since a server could \
         have signed a list of its own"
    )]
    OtherSigner {
        /// The list.
        round_id: String,
        /// The key that has signed it.
        signer: PublicKey,
    },
    /// The signature has expired.
    #[error(
        "the signature of {round_id} expired {} ago; its publisher must publish the list again, unless this computer's clock \
         is wrong", rough_duration(*.ago_ms)
    )]
    Expired {
        /// The list.
        round_id: String,
        /// How long ago, in milliseconds.
        ago_ms: u64,
    },
    /// The time of signing is more than a day in the future.
    #[error(
        "the signature of {round_id} is dated {} in the future; correct this computer's clock, or else the publisher's",
        rough_duration(*.ahead_ms)
    )]
    SignedInFuture {
        /// The list.
        round_id: String,
        /// How far, in milliseconds.
        ahead_ms: u64,
    },
    /// The list cannot answer for a key.
    #[error("key {} is {problem}", .index + 1)]
    InvalidKey {
        /// Its position among the keys of the lookup, from 0.
        index: usize,
        /// What it should have been.
        problem: InvalidKey,
    },
    /// A later release has published the list in a format that this one does not know.
    #[error("the list has a newer format than this client reads; update the client")]
    NewerFormat,
}

impl ListError {
    /// The stable name of the error, as in `docs/reference/errors.md`.
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::Inconsistent(_) => "INCONSISTENT",
            Self::NotSigned { .. } | Self::OtherSigner { .. } => "LIST_NOT_SIGNED",
            Self::Expired { .. } | Self::SignedInFuture { .. } => "LIST_EXPIRED",
            Self::InvalidKey { .. } => "INVALID_KEY",
            Self::NewerFormat => "CLIENT_TOO_OLD",
        }
    }
}

/// A duration in the largest unit of which it has at least two.
fn rough_duration(milliseconds: u64) -> String {
    let seconds = milliseconds / 1000;
    let units = [(86_400, "days"), (3_600, "hours"), (60, "minutes"), (1, "seconds")];
    let unit = units.into_iter().find(|(length, _)| seconds >= 2 * length);
    unit.map_or_else(|| "a moment".to_owned(), |(length, name)| format!("{} {name}", seconds / length))
}
