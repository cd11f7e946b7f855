//! Reads the certificate folders of release 0.2, which wrote neither `rotation.json` nor `issued.jsonl`.
//!
//! Its rotations make the same writes in the same order as recorded ones, so the keys and `ca.crt` show how far one has
//! come. Its certificates need no conversion: revoking a holder also covers those that the record lacks.

use silhouette_tls::Certificate;

/// The authority that the second step of an unrecorded rotation has replaced: one of the same cluster that is not younger
/// than the present one. That step ends by moving the present one to the front of `ca.crt`, and removing the `next` key.
pub(super) fn replaced_authority<'a>(
    present: &Certificate,
    next: Option<&String>,
    trusted: &'a [Certificate],
) -> Option<&'a str> {
    let candidates = match next {
        None => &trusted[trusted.iter().position(|known| known == present)?..],
        Some(next) if next == present.fingerprint.as_str() => trusted,
        Some(_) => return None,
    };
    let is_old = |other: &&Certificate| {
        other.subject == present.subject && other.not_before <= present.not_before && *other != present
    };
    candidates.iter().find(is_old).map(|old| old.fingerprint.as_str())
}
