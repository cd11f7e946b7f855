//! Renders what the manifest of a hashed list says about it.

use std::time::SystemTime;

use humantime::format_rfc3339_seconds;
use serde::Serialize;
use silhouette_client::{Client, Error, HashedList, ListSignature, Round};

use crate::{
    output::{Fields, age, or_none},
    value_type::ValueType,
};

/// The header of [`cells`].
pub(crate) const HEADER: [&str; 4] = ["KEYS", "ENTRIES", "SIGNER", "EXPIRES"];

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
    /// When the entries last changed.
    changed_at: Option<String>,
    parts: usize,
    fingerprint_bytes: usize,
    false_hits_one_in: u64,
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
            value_type: list.value_type.map(ValueType::name),
            signature: list.signature.as_ref().map(SignatureDocument::from),
            changed_at: list.changed_at.map(|time| format_rfc3339_seconds(time).to_string()),
            parts: list.parts,
            fingerprint_bytes: list.fingerprint_bytes,
            false_hits_one_in: list.false_hits_one_in,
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
        fields.add_below("Changed", &or_none(self.changed_at.as_ref()));
        fields.add_below("Parts", &self.parts);
        fields.add_below("Fingerprints", &format!("{} bytes", self.fingerprint_bytes));
        fields.add_below("False positives", &false_hits(self.false_hits_one_in));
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

/// How often a key that is not listed matches, as in "at most 1 in 270 million". The number is rounded down.
pub(crate) fn false_hits(one_in: u64) -> String {
    let digits = one_in.checked_ilog10().unwrap_or(0);
    let rounded = one_in - one_in % 10_u64.pow(digits.saturating_sub(1));
    match digits {
        ..6 => format!("at most 1 in {rounded}"),
        6..9 => format!("at most 1 in {} million", rounded / 1_000_000),
        9..12 => format!("at most 1 in {} billion", rounded / 1_000_000_000),
        12.. => format!("at most 1 in 10^{digits}"),
    }
}

/// If a round is one of several parts, the last of them, which has the manifest and gives the list its name.
pub(super) fn list_of<'a>(round: &'a Round, rounds: &'a [Round]) -> Option<&'a Round> {
    if round.parts.is_empty() { rounds.iter().find(|list| list.parts.contains(&round.uid)) } else { Some(round) }
}

/// If a round is one of several parts, the id of its list and those of all parts.
pub(super) async fn parts_with(client: &Client, round: &Round) -> Result<Option<(String, Vec<String>)>, Error> {
    if round.parts.is_empty() && !round.is_part {
        return Ok(None);
    }
    let rounds = client.list_rounds().await?;
    Ok(list_of(round, &rounds).map(|list| {
        let parts = rounds.iter().filter(|part| list.parts.contains(&part.uid)).chain([list]);
        (list.id.clone(), parts.map(|part| part.id.clone()).collect())
    }))
}

/// The cells below [`HEADER`].
pub(crate) fn cells(list: &HashedList, wide: bool) -> [String; 4] {
    let signer = list.signature.as_ref().map(|signature| {
        signature.signer.to_string().chars().take(if wide { usize::MAX } else { SIGNER_DIGITS }).collect::<String>()
    });
    let expires = list.signature.as_ref().map(|signature| {
        signature.expires_at.duration_since(SystemTime::now()).map_or_else(|_| "expired".to_owned(), age)
    });
    [list.key_kind.to_string(), format!("<={}", list.entries), or_none(signer), or_none(expires)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_of_false_hits_is_never_understated() {
        for (one_in, text) in
            [(0, "0"), (1_999, "1900"), (279_999_999, "270 million"), (1 << 32, "4 billion"), (u64::MAX, "10^19")]
        {
            assert_eq!(false_hits(one_in), format!("at most 1 in {text}"));
        }
    }
}
