//! The metrics of the lists that a node serves. They name no series, since a node's metrics may be open to callers who must not
//! learn those names.

use std::{
    collections::BTreeMap,
    fmt::Error,
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use prost::Message as _;
use silhouette_proto::v1::{Manifest, ManifestEnvelope};

use super::format::MetricsEncoder;
use crate::state::{Round, State};

const PUBLIC_KEY_BYTES: usize = 32;
/// Enough of a public key to notice a mistake. Servers verify no signature, so a label says nothing about forgeries.
const LABEL_BYTES: usize = 4;
/// Publishers choose their keys, so a node reports only this many signers, and the rest as [`OTHER_SIGNERS`].
const MAX_SIGNERS: usize = 64;
const OTHER_SIGNERS: &str = "other";
pub(super) const NO_SIGNER: &str = "none";

/// The label for the signer of a manifest, which may be any bytes.
pub(super) fn signer_of(manifest: &Bytes) -> Option<String> {
    let key = ManifestEnvelope::decode(manifest.clone()).ok()?.public_key;
    (key.len() == PUBLIC_KEY_BYTES).then(|| hex::encode(&key[..LABEL_BYTES]))
}

/// When the entries of a list last changed, since 1970, if its manifest says so.
pub(super) fn change_time_of(manifest: &Bytes) -> Option<Duration> {
    let envelope = ManifestEnvelope::decode(manifest.clone()).ok()?;
    let changed_ms = Manifest::decode(envelope.manifest).ok()?.changed_ms;
    (changed_ms > 0).then(|| Duration::from_millis(changed_ms))
}

/// The newest list of each series, at the time of a scrape.
#[derive(Debug, Default)]
pub(crate) struct SeriesFigures {
    signed: BTreeMap<String, u64>,
    unsigned: u64,
    lost: u64,
    /// The smallest share of its validity that a signature has left, if any list is signed.
    signature_share: Option<f64>,
}

impl SeriesFigures {
    pub(super) fn of(state: &State, now: SystemTime) -> Self {
        let shares = state.lists_in_service().filter_map(|list| signature_share(state, list, now));
        let mut figures = Self { signature_share: shares.reduce(f64::min), ..Self::default() };
        for list in state.lists_in_service() {
            figures.count(list.record.manifest.as_ref());
            figures.lost += u64::from(state.is_list_lost(list));
        }
        figures
    }

    fn count(&mut self, manifest: Option<&Bytes>) {
        match manifest.and_then(signer_of) {
            Some(signer) => *self.signed.entry(signer).or_default() += 1,
            None => self.unsigned += 1,
        }
    }

    /// Unsigned lists are always among them, so that the sum exists even without any list.
    fn by_signer(&self) -> impl Iterator<Item = (&str, u64)> {
        let named = self.signed.iter().take(MAX_SIGNERS).map(|(signer, lists)| (signer.as_str(), *lists));
        let others: u64 = self.signed.values().skip(MAX_SIGNERS).sum();
        named.chain((others > 0).then_some((OTHER_SIGNERS, others))).chain([(NO_SIGNER, self.unsigned)])
    }

    pub(super) fn encode(&self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        out.gauges(
            "silhouette_rounds_lists",
            "Series that have a list, by the signer of their newest one",
            self.by_signer().map(|(signer, lists)| ([("signer", signer)], lists)),
        )?;
        out.gauge("silhouette_rounds_lists_lost", "Series whose newest list is damaged on all members", self.lost)?;
        out.gauge(
            "silhouette_rounds_signature_remaining_ratio",
            "Fraction of a signature's validity that remains, lowest among the series' newest lists; 1 if none is signed",
            self.signature_share.unwrap_or(1.0),
        )
    }
}

fn signature_share(state: &State, list: &Round, now: SystemTime) -> Option<f64> {
    let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let left = Duration::from_millis(list.record.signature_expires_ms?).saturating_sub(now);
    let age = Duration::from_millis(state.clock().0.saturating_sub(list.ready()?.ready_at.0));
    Some(if left.is_zero() { 0.0 } else { left.div_duration_f64(left + age) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signed_by(key: &[u8]) -> Bytes {
        ManifestEnvelope { public_key: Bytes::copy_from_slice(key), ..Default::default() }.encode_to_vec().into()
    }

    #[test]
    fn only_a_whole_public_key_names_a_signer() {
        let signed = signed_by(&[0xab; 32]);
        assert_eq!(signer_of(&signed).as_deref(), Some("abababab"));
        let cut = (0..signed.len()).map(|length| signed.slice(..length));
        for manifest in cut.chain([signed_by(&[1]), signed_by(&[1; 33]), vec![0xff; 100].into()]) {
            assert_eq!(signer_of(&manifest), None, "{manifest:?}");
        }
    }

    #[test]
    fn signers_beyond_the_limit_share_one_label() {
        let mut figures = SeriesFigures::default();
        assert!(figures.by_signer().eq([("none", 0)]));
        for key in (0..100).chain([63]) {
            figures.count(Some(&signed_by(&[key; 32])));
        }
        figures.count(None);
        assert!(figures.by_signer().skip(MAX_SIGNERS - 1).eq([("3f3f3f3f", 2), ("other", 36), ("none", 1)]));
    }
}
