//! All metrics of a node, and the text that Prometheus scrapes.
//!
//! [`Metrics`] counts events as they happen. [`Figures`] are read from the node at the time of a scrape.

mod calls;
#[cfg(test)]
mod catalogue;
mod divergence;
mod durations;
mod figures;
mod format;
mod limits;
mod lists;
mod memory;
mod mirror;
mod requests;
mod retrieval;
mod round_counts;
mod rounds;
mod run_counts;
mod system;

use std::{fmt, sync::Arc, time::Duration};

use calls::CallMetrics;
pub(crate) use calls::CountedCall;
pub use divergence::DivergenceMetrics;
use durations::Durations;
pub(crate) use figures::Figures;
pub(crate) use format::Exposition;
use limits::LimitMetrics;
pub(crate) use limits::Port;
pub(crate) use mirror::{ListFigures, MirrorFigures};
use prometheus_client::{encoding::text, metrics::info::Info, registry::Registry};
use requests::RequestMetrics;
pub(crate) use retrieval::RetrievalMetrics;
use rounds::RoundChanges;

/// Metrics for `/metrics`, with one field per area of the node.
///
/// To add an area, put a struct with `register(registry: &mut Registry) -> Self` into a file in `metrics/`, add a field
/// and an accessor here, and describe the metrics for administrators in `catalogue.rs`. `register` should create all
/// series whose labels are known: if a series appears only with its first event, `rate` misses that event.
pub struct Metrics {
    registry: Registry,
    durations: Durations,
    divergence: DivergenceMetrics,
    calls: Arc<CallMetrics>,
    limits: LimitMetrics,
    requests: RequestMetrics,
    retrieval: RetrievalMetrics,
    round_changes: RoundChanges,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::default();
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("silhouette_build", "Version of silhouette-server", version);
        let durations = Durations::register(&mut registry);
        let divergence = DivergenceMetrics::register(&mut registry);
        let calls = Arc::new(CallMetrics::register(&mut registry));
        let limits = LimitMetrics::register(&mut registry);
        let requests = RequestMetrics::register(&mut registry);
        let retrieval = RetrievalMetrics::register(&mut registry);
        let round_changes = RoundChanges::register(&mut registry);
        Self { registry, durations, divergence, calls, limits, requests, retrieval, round_changes }
    }
}

impl Metrics {
    /// Metrics of data that differ from what the cluster agreed on.
    pub fn divergence(&self) -> &DivergenceMetrics {
        &self.divergence
    }

    /// Counts of gRPC calls.
    pub(crate) fn calls(&self) -> &Arc<CallMetrics> {
        &self.calls
    }

    /// Metrics of the use of the node's limits.
    pub(crate) fn limits(&self) -> &LimitMetrics {
        &self.limits
    }

    /// Counts of HTTP requests.
    pub(crate) fn requests(&self) -> &RequestMetrics {
        &self.requests
    }

    /// Metrics of private queries.
    pub(crate) fn retrieval(&self) -> &RetrievalMetrics {
        &self.retrieval
    }

    /// Counts of phase changes of rounds.
    pub(crate) fn round_changes(&self) -> &RoundChanges {
        &self.round_changes
    }

    /// Records the duration of a synced database write.
    pub fn observe_sync(&self, duration: Duration) {
        self.durations.syncs.observe(duration.as_secs_f64());
    }

    /// Records the time from starting a round until it became Ready.
    pub fn observe_start_to_ready(&self, duration: Duration) {
        self.durations.start_to_ready.observe(duration.as_secs_f64());
    }

    /// Records the time from sealing a round until it became Ready.
    pub fn observe_seal_to_ready(&self, duration: Duration) {
        self.durations.seal_to_ready.observe(duration.as_secs_f64());
    }

    /// Records the time to encode a round, including its hint.
    pub fn observe_encode(&self, duration: Duration) {
        self.durations.encodes.observe(duration.as_secs_f64());
    }

    /// The counters, and the current values in `figures`, as `OpenMetrics` text.
    pub(crate) fn to_text(&self, figures: Figures) -> Result<String, fmt::Error> {
        let mut current = Registry::default();
        current.register_collector(Box::new(figures));
        let mut written = String::new();
        text::encode_registry(&mut written, &self.registry)?;
        text::encode_registry(&mut written, &current)?;
        text::encode_eof(&mut written)?;
        Ok(written)
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, time::Duration};

    use super::*;

    fn text() -> String {
        let metrics = Metrics::default();
        metrics.observe_encode(Duration::from_millis(30));
        metrics.to_text(Figures::default()).expect("text is written")
    }

    #[test]
    fn the_text_is_well_formed() {
        let text = text();
        let (body, end) = text.split_at(text.len() - "# EOF\n".len());
        assert_eq!(end, "# EOF\n");
        let mut typed = BTreeSet::new();
        for line in body.lines() {
            if let Some(declared) = line.strip_prefix("# TYPE ") {
                let (name, _) = declared.split_once(' ').expect("a type follows the name");
                assert!(typed.insert(name.to_owned()), "{name} is declared twice");
            } else if !line.starts_with('#') {
                let (name, value) = line.rsplit_once(' ').expect("a value follows the name");
                let name = name.split('{').next().unwrap_or(name);
                assert!(typed.iter().any(|family| name.starts_with(family.as_str())), "{line}");
                assert!(value.parse::<f64>().is_ok(), "{line}");
            }
        }
    }

    #[test]
    fn recorded_values_appear_in_the_text() {
        let text = text();
        for line in [
            concat!("silhouette_build_info{version=\"", env!("CARGO_PKG_VERSION"), "\"} 1"),
            "silhouette_okvs_encode_seconds_count 1",
            "silhouette_okvs_encode_seconds_bucket{le=\"0.04\"} 1",
            "silhouette_pir_query_seconds_count 0",
            "silhouette_disk_wal_fsync_duration_seconds_count 0",
            "silhouette_round_seal_to_ready_seconds_count 0",
            "silhouette_rounds_held 0",
            "silhouette_raft_has_leader 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
    }
}
