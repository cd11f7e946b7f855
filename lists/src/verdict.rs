//! What a list says about one key.

use std::fmt;

use crate::{InvalidKey, ListError};

/// The entry that a key has matched.
#[derive(Clone, PartialEq, Eq)]
pub struct Hit {
    /// The entry in normal form: the key itself, or a domain, URL or range of addresses that covers it.
    pub entry: Vec<u8>,
    /// Its value; empty if it has none.
    pub value: Vec<u8>,
}

impl fmt::Debug for Hit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hit(redacted)")
    }
}

/// The result for one key. `Debug` shows no key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The key matches an entry.
    Listed(Hit),
    /// The key is valid, and matches no entry.
    Unlisted,
    /// The list cannot answer for this key. What the key was meant to name may well be listed.
    Invalid(InvalidKey),
}

impl Verdict {
    /// The results for calls that have only two answers, such as `get`.
    ///
    /// # Errors
    /// [`ListError::InvalidKey`] for the first key that is invalid.
    pub fn into_hits(verdicts: Vec<Self>) -> Result<Vec<Option<Hit>>, ListError> {
        let into_hit = |(index, verdict)| match verdict {
            Self::Listed(hit) => Ok(Some(hit)),
            Self::Unlisted => Ok(None),
            Self::Invalid(problem) => Err(ListError::InvalidKey { index, problem }),
        };
        verdicts.into_iter().enumerate().map(into_hit).collect()
    }
}
