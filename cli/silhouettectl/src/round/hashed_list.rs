//! Renders what the manifest of a hashed list says about it.

use std::time::SystemTime;

use humantime::format_rfc3339_seconds;
use serde::Serialize;
use silhouette_client::{HashedList, ListSignature};

use crate::{
    output::{Fields, age, or_none},
    value_type::ValueType,
};

/// The titles of [`cells`].
pub(crate) const TITLES: [&str; 4] = ["KEYS", "ENTRIES", "SIGNER", "EXPIRES"];

/// How many digits of a public key a narrow table shows: enough to tell a publisher's keys apart.
const SIGNER_DIGITS: usize = 8;

/// A hashed list, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HashedListDocument {
    keys: String,
    /// Rounded up.
    entries: u64,
    value_type: Option<&'static str>,
    signature: Option<SignatureDocument>,
}

/// A list's signature, as a document. Times are in the form of RFC 3339.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SignatureDocument {
    signer: String,
    signed_at: String,
    expires_at: String,
}

impl From<&HashedList> for HashedListDocument {
    fn from(list: &HashedList) -> Self {
        Self {
            keys: list.key_kind.to_string(),
            entries: list.entries,
            value_type: list.value_type.map(|recorded| ValueType::from(recorded).name()),
            signature: list.signature.as_ref().map(SignatureDocument::from),
        }
    }
}

impl From<&ListSignature> for SignatureDocument {
    fn from(signature: &ListSignature) -> Self {
        Self {
            signer: signature.signer.to_string(),
            signed_at: format_rfc3339_seconds(signature.signed_at).to_string(),
            expires_at: format_rfc3339_seconds(signature.expires_at).to_string(),
        }
    }
}

impl HashedListDocument {
    /// Adds the fields below a heading.
    pub(super) fn add_to(&self, fields: &mut Fields) {
        fields.add_below("Keys", &self.keys);
        fields.add_below("Entries", &format!("up to {}", self.entries));
        fields.add_below("Value type", &or_none(self.value_type));
        fields.add_below("Signer", &or_none(self.signature.as_ref().map(|signature| &signature.signer)));
        if let Some(signature) = &self.signature {
            fields.add_below("Signed", &signature.signed_at);
            fields.add_below("Expires", &signature.expires_at);
        }
    }
}

/// When a list was signed and when its signature expires, as in "signed at .., valid until ..".
pub(crate) fn validity(signature: &ListSignature) -> String {
    let SignatureDocument { signed_at, expires_at, .. } = signature.into();
    let end = if signature.expires_at > SystemTime::now() { "valid until" } else { "expired at" };
    format!("signed at {signed_at}, {end} {expires_at}")
}

/// The cells below [`TITLES`].
pub(crate) fn cells(list: &HashedList, wide: bool) -> [String; 4] {
    let signer = list.signature.as_ref().map(|signature| {
        signature.signer.to_string().chars().take(if wide { usize::MAX } else { SIGNER_DIGITS }).collect::<String>()
    });
    let expires = list.signature.as_ref().map(|signature| {
        signature.expires_at.duration_since(SystemTime::now()).map_or_else(|_| "expired".to_owned(), age)
    });
    [list.key_kind.to_string(), format!("<={}", list.entries), or_none(signer), or_none(expires)]
}
