//! Defines the id of a call.

use std::fmt;

/// The id of a call: 16 hexadecimal digits. Servers log it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RequestId(u64);

impl RequestId {
    /// Creates a random id.
    pub(crate) fn random() -> Self {
        // Ids only help to find log lines and need not be secure. Without randomness, calls share an id.
        Self(getrandom::u64().unwrap_or_default())
    }

    /// Parses an id from a server's answer.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text, 16).ok().map(Self)
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Appends the id of a request to a message.
pub(crate) struct RequestSuffix(pub(crate) Option<RequestId>);

impl fmt::Display for RequestSuffix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |id| write!(f, " (request {id})"))
    }
}
