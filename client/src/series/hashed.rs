//! What the manifest of a hashed list says, in the types of this library.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use silhouette_lists::{KeyKind, Manifest, PublicKey};

use crate::{Error, Reason, Round, ValueType, rounds::value_type_from_wire};

/// The last millisecond of the year 9999. Later times cannot be written as in RFC 3339.
const LATEST_MS: u64 = 253_402_300_799_999;

/// The public description of a hashed list. It is the publisher's only if the list is [verified](crate::Edition::verified).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct HashedList {
    /// The kind of its keys.
    pub key_kind: KeyKind,
    /// The number of its entries, including covered ones: rounded up by at most 9.1 %, and at least 1,024.
    pub entries: u64,
    /// The type of its values, if it records one.
    pub value_type: Option<ValueType>,
    /// Its signature, if it has one.
    pub signature: Option<ListSignature>,
    /// When the entries of its series last changed, by the publisher's clock. `None` if its manifest does not record it.
    pub changed_at: Option<SystemTime>,
    /// The number of its parts. A lookup queries each.
    pub parts: usize,
    /// The length of each key's fingerprint, in bytes.
    pub fingerprint_bytes: usize,
    /// A key that is not listed is reported as listed at most once in this many lookups; for domains and URLs, in this many
    /// labels, segments and parameters.
    /// It is [`u64::MAX`] if false positives are rarer still.
    pub false_hits_one_in: u64,
}

/// Who has signed a list, and when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListSignature {
    /// The key that has signed it.
    pub signer: PublicKey,
    /// The time of signing, by the publisher's clock.
    pub signed_at: SystemTime,
    /// The time from which readers with public keys refuse the list.
    pub expires_at: SystemTime,
}

impl HashedList {
    pub(crate) fn of(manifest: &Manifest) -> Self {
        let time = |milliseconds: u64| UNIX_EPOCH + Duration::from_millis(milliseconds.min(LATEST_MS));
        Self {
            key_kind: manifest.key_kind(),
            entries: manifest.entries(),
            value_type: value_type_from_wire(manifest.value_type().into()),
            signature: manifest.signature().map(|signature| ListSignature {
                signer: signature.signer,
                signed_at: time(signature.signed_ms),
                expires_at: time(signature.expires_ms),
            }),
            changed_at: manifest.changed_ms().map(time),
            parts: manifest.parts(),
            fingerprint_bytes: manifest.fingerprint_bytes(),
            false_hits_one_in: one_in(manifest.false_hit_rate()),
        }
    }
}

/// The inverse of a probability. The conversion saturates.
pub(super) const fn one_in(probability: f64) -> u64 {
    probability.recip() as u64
}

/// This computer's time, in milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    unix_ms(SystemTime::now())
}

pub(super) fn unix_ms(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}

/// When the entries last changed before this list. Lists of a series that agree in this have the same entries.
pub(super) fn changed_ms(list: &Round) -> Option<u64> {
    list.manifest()?.changed_ms()
}

/// Fails if a rollback to this round would give readers a list that they refuse.
pub(super) fn check_not_expired(restored: &Round) -> Result<(), Error> {
    match restored.hashed_list().and_then(|list| list.signature) {
        Some(ListSignature { expires_at, .. }) if expires_at <= SystemTime::now() => {
            let problem = format!(
                "the signature of {} expired at {}, so readers would refuse it; publish its file again instead",
                restored.id,
                humantime::format_rfc3339_seconds(expires_at)
            );
            Err(Error::precondition(Reason::ListExpired, problem))
        }
        _ => Ok(()),
    }
}

/// Says so if a rollback would not help readers.
pub(super) fn rollback_warning(deleted: &Round, restored: &Round) -> Option<String> {
    let (from, to) = (deleted.hashed_list()?, restored.hashed_list()?);
    let [signer, restored_signer] = [from, to].map(|list| list.signature.map(|signature| signature.signer));
    let (deleted, restored) = (&deleted.id, &restored.id);
    if signer.is_some() && signer != restored_signer {
        Some(format!(
            "{restored} is not signed with the key of {deleted}, so readers that have only that key will refuse it"
        ))
    } else if from.changed_at.is_some() && from.changed_at == to.changed_at {
        Some(format!(
            "{restored} has the same entries as {deleted}, so the rollback changes no verdict; publish a corrected file instead"
        ))
    } else {
        None
    }
}
