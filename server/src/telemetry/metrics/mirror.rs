//! The metrics that are read from a mirror's state at the time of a scrape.

use std::{fmt::Error, time::Duration};

use super::format::MetricsEncoder;

/// A mirror's state at the time of a scrape.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MirrorFigures {
    /// Number of rounds that it serves.
    pub(crate) held: u64,
    /// Number of rounds that it has yet to copy, apart from superseded lists.
    pub(crate) missing: u64,
    pub(crate) held_bytes: u64,
    /// Time since a node last confirmed the rounds, or since the mirror started.
    pub(crate) silence: Duration,
    pub(crate) failed_copies: u64,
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
        out.counter("silhouette_mirror_copies_failed", "Attempts to copy a round that failed", self.failed_copies)
    }
}
