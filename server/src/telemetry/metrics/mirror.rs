//! The metrics that are read from a mirror's state at the time of a scrape.

use std::{collections::BTreeMap, fmt::Error, time::Duration};

use bytes::Bytes;

use super::{
    format::MetricsEncoder,
    lists::{NO_SIGNER, change_time_of, signer_of},
};

/// A mirror's state at the time of a scrape.
#[derive(Debug, Default)]
pub(crate) struct MirrorFigures {
    /// Each series that it is configured to serve, and its list if it has one.
    pub(crate) lists: BTreeMap<String, Option<ListFigures>>,
    pub(crate) refused_patterns: u64,
    /// Number of rounds that it serves. A list with several parts counts as one round.
    pub(crate) held: u64,
    /// Number of rounds that it has yet to copy, apart from superseded lists.
    pub(crate) missing: u64,
    pub(crate) held_bytes: u64,
    /// Time since a node last confirmed the rounds, or since the mirror started.
    pub(crate) silence: Duration,
    pub(crate) failed_copies: u64,
}

/// The list that a mirror serves for a series.
#[derive(Debug)]
pub(crate) struct ListFigures {
    pub(crate) number: u64,
    pub(crate) age: Duration,
    /// When its signature expires, since 1970.
    pub(crate) signature_expiry: Option<Duration>,
    pub(crate) manifest: Option<Bytes>,
}

impl MirrorFigures {
    pub(super) fn encode(&self, ready: bool, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        out.gauge("silhouette_mirror_ready", "Whether the mirror is ready, as reported by /ready", u64::from(ready))?;
        out.gauge("silhouette_mirror_rounds_held", "Rounds that the mirror serves", self.held)?;
        out.gauge("silhouette_mirror_rounds_missing", "Rounds that the mirror has yet to copy", self.missing)?;
        out.gauge(
            "silhouette_mirror_held_bytes",
            "Size of the encodings, hints and manifests in memory",
            self.held_bytes,
        )?;
        out.gauge(
            "silhouette_mirror_silence_seconds",
            "Time since a node last confirmed the mirror's rounds",
            self.silence.as_secs_f64(),
        )?;
        out.gauge(
            "silhouette_mirror_patterns_refused",
            "Series and patterns of the mirror that its grants on the nodes do not cover",
            self.refused_patterns,
        )?;
        out.counter("silhouette_mirror_copies_failed", "Attempts to copy a round that failed", self.failed_copies)?;
        self.encode_lists(out)
    }

    fn encode_lists(&self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        let by_series = |figure: fn(Option<&ListFigures>) -> Option<u64>| {
            self.lists
                .iter()
                .filter_map(move |(series, list)| Some(([("series", series.as_str())], figure(list.as_ref())?)))
        };
        out.gauges(
            "silhouette_series_list_number",
            "Number of the list that the mirror serves; 0 if it has none",
            by_series(|list| Some(list.map_or(0, |list| list.number))),
        )?;
        out.gauges(
            "silhouette_series_list_age_seconds",
            "Time since the served list became Ready",
            by_series(|list| Some(list?.age.as_secs())),
        )?;
        out.gauges(
            "silhouette_series_list_changed_timestamp_seconds",
            "When the entries of the served list last changed, in seconds since 1970; only for hashed lists",
            by_series(|list| Some(change_time_of(list?.manifest.as_ref()?)?.as_secs())),
        )?;
        out.gauges(
            "silhouette_series_signature_expiry_timestamp_seconds",
            "When the signature of the served list expires, in seconds since 1970; only for signed lists",
            by_series(|list| Some(list?.signature_expiry?.as_secs())),
        )?;
        let lists = self.lists.iter().filter_map(|(series, list)| Some((series.as_str(), list.as_ref()?)));
        let signers: Vec<_> =
            lists.map(|(series, list)| (series, list.manifest.as_ref().and_then(signer_of))).collect();
        out.gauges(
            "silhouette_series_list_signer",
            "Always 1; the label names the signer of the list that the mirror serves",
            signers
                .iter()
                .map(|(series, signer)| ([("series", *series), ("signer", signer.as_deref().unwrap_or(NO_SIGNER))], 1)),
        )
    }
}
