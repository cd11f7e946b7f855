//! Counters of what a node has done, and the text that Prometheus scrapes.

use std::{fmt, time::Duration};

use prometheus_client::{
    collector::Collector,
    encoding::{EncodeLabelSet, text},
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
        info::Info,
    },
    registry::{Registry, Unit},
};

use super::{
    calls::CallMetrics,
    limits::{LimitMetrics, RetrievalMetrics},
};
use crate::encoding::DamagedPart;

/// Metrics for `/metrics`, with one field per area of the node.
///
/// To add an area, put a struct with `register(registry: &mut Registry) -> Self` into a file beside this one, add a
/// field and an accessor here, and describe the metrics for administrators in `catalogue.rs`. `register` should create
/// all series whose labels are known: if a series appears only with its first event, `rate` misses that event.
pub struct Metrics {
    registry: Registry,
    durations: Durations,
    divergence: DivergenceMetrics,
    calls: CallMetrics,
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
        let calls = CallMetrics::register(&mut registry);
        let limits = LimitMetrics::register(&mut registry);
        let requests = RequestMetrics::register(&mut registry);
        let retrieval = RetrievalMetrics::register(&mut registry);
        let round_changes = RoundChanges::register(&mut registry);
        Self { registry, durations, divergence, calls, limits, requests, retrieval, round_changes }
    }
}

impl Metrics {
    pub(super) fn durations(&self) -> &Durations {
        &self.durations
    }

    /// Metrics of data that differ from what the cluster agreed on.
    pub fn divergence(&self) -> &DivergenceMetrics {
        &self.divergence
    }

    /// Counts of gRPC calls.
    pub(super) fn calls(&self) -> &CallMetrics {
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

    /// The counters, and the current values in `figures`, as `OpenMetrics` text.
    pub(crate) fn to_text(&self, figures: impl Collector) -> Result<String, fmt::Error> {
        let mut momentary = Registry::default();
        momentary.register_collector(Box::new(figures));
        let mut written = String::new();
        text::encode_registry(&mut written, &self.registry)?;
        text::encode_registry(&mut written, &momentary)?;
        text::encode_eof(&mut written)?;
        Ok(written)
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Part {
    part: &'static str,
}

/// Metrics of fencing, damage and integrity checks.
#[derive(Debug)]
pub struct DivergenceMetrics {
    fenced: Gauge,
    degraded: Gauge,
    damages: Family<Part, Counter>,
    rehashes: Counter,
}

impl DivergenceMetrics {
    /// Registers the metrics, all at zero.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let (fenced, degraded) = (Gauge::default(), Gauge::default());
        let (damages, rehashes) = (Family::<Part, Counter>::default(), Counter::default());
        for part in DamagedPart::ALL {
            drop(damages.get_or_create(&Part { part: part.name() }));
        }
        let help = "Whether this member is fenced: it no longer serves requests and must be replaced";
        registry.register("silhouette_member_fenced", help, fenced.clone());
        let help = "Ready rounds that are damaged on this member and not yet repaired";
        registry.register("silhouette_encoding_degraded_rounds", help, degraded.clone());
        registry.register("silhouette_encoding_damages", "Damaged data found, by part", damages.clone());
        registry.register(
            "silhouette_encoding_rehashes",
            "Rounds whose encoding was hashed again to check its integrity",
            rehashes.clone(),
        );
        Self { fenced, degraded, damages, rehashes }
    }

    /// Sets the member's current condition.
    pub(crate) fn show(&self, fenced: bool, degraded_rounds: usize) {
        self.fenced.set(fenced.into());
        self.degraded.set(i64::try_from(degraded_rounds).unwrap_or(i64::MAX));
    }

    /// Counts damage that was found.
    pub(crate) fn count_damage(&self, part: DamagedPart) {
        self.damages.get_or_create(&Part { part: part.name() }).inc();
    }

    /// Counts an encoding that was hashed again.
    pub(crate) fn count_rehash(&self) {
        self.rehashes.inc();
    }
}

/// Buckets for the duration of a call or a write: 0.5 ms to 8 s, doubling.
pub(super) fn short_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.000_5, 2.0, 15))
}

/// Buckets for durations that grow with the size of a round: 10 ms to 160 s, doubling.
pub(super) fn long_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.01, 2.0, 15))
}

/// Durations of a node's operations.
#[derive(Debug)]
pub(super) struct Durations {
    syncs: Histogram,
    seal_to_ready: Histogram,
    encodes: Histogram,
}

impl Durations {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let mut durations = |name: &str, help: &str, histogram: Histogram| {
            registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
            histogram
        };
        Self {
            syncs: durations(
                "silhouette_disk_wal_fsync_duration",
                "Duration of synced database writes",
                short_durations(),
            ),
            seal_to_ready: durations(
                "silhouette_round_seal_to_ready",
                "Time from sealing a round until it is Ready",
                long_durations(),
            ),
            encodes: durations(
                "silhouette_okvs_encode",
                "Time to encode a round, including its hint",
                long_durations(),
            ),
        }
    }
}

impl super::Metrics {
    /// Records the duration of a synced database write.
    pub fn observe_sync(&self, duration: Duration) {
        self.durations().syncs.observe(duration.as_secs_f64());
    }

    /// Records the time from sealing a round until it became Ready.
    pub fn observe_seal_to_ready(&self, duration: Duration) {
        self.durations().seal_to_ready.observe(duration.as_secs_f64());
    }

    /// Records the time to encode a round, including its hint.
    pub fn observe_encode(&self, duration: Duration) {
        self.durations().encodes.observe(duration.as_secs_f64());
    }
}

/// Labels of a request. Only known paths are used, so that requests for other paths do not create new series.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Request {
    path: String,
    code: u16,
}

/// Counts of HTTP requests.
#[derive(Debug)]
pub(crate) struct RequestMetrics {
    requests: Family<Request, Counter>,
}

impl RequestMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let requests = Family::default();
        registry.register("silhouette_http_requests", "Probes and scrapes, by path and status", requests.clone());
        Self { requests }
    }

    /// Counts a response; `path` is `None` if nothing is served there.
    pub(crate) fn answered(&self, path: Option<&str>, code: u16) {
        self.requests.get_or_create(&Request { path: path.unwrap_or("other").to_owned(), code }).inc();
    }
}

/// Label of the phase that a round has entered.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PhaseLabel {
    phase: &'static str,
}

/// Label of the phase in which a round failed: `open` if its deadline passed, `sealed` if no encoding was agreed on.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FailedIn {
    stage: &'static str,
}

const PHASES: [&str; 5] = ["open", "sealed", "ready", "failed", "ended"];

/// Counts of phase changes of rounds since the process started.
#[derive(Debug)]
pub(crate) struct RoundChanges {
    entered: Family<PhaseLabel, Counter>,
    failed: Family<FailedIn, Counter>,
    resealed: Counter,
}

impl RoundChanges {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let changes = Self { entered: Family::default(), failed: Family::default(), resealed: Counter::default() };
        for phase in PHASES {
            drop(changes.entered.get_or_create(&PhaseLabel { phase }));
        }
        for phase in &PHASES[..2] {
            drop(changes.failed.get_or_create(&FailedIn { stage: phase }));
        }
        registry.register("silhouette_rounds_entered", "Rounds that entered a phase", changes.entered.clone());
        registry.register(
            "silhouette_rounds_failures",
            "Rounds that failed, by the phase in which they failed",
            changes.failed.clone(),
        );
        registry.register(
            "silhouette_rounds_resealed",
            "Times that a round was sealed again because members did not agree",
            changes.resealed.clone(),
        );
        changes
    }

    /// Counts a round that entered a phase.
    pub(crate) fn entered(&self, phase: &'static str) {
        self.entered.get_or_create(&PhaseLabel { phase }).inc();
    }

    /// Counts a round that failed in a phase.
    pub(crate) fn failed(&self, phase: &'static str) {
        self.failed.get_or_create(&FailedIn { stage: phase }).inc();
    }

    /// Counts further sealings of a round.
    pub(crate) fn resealed(&self, times: u32) {
        self.resealed.inc_by(u64::from(times));
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, time::Duration};

    use super::*;
    use crate::scrape::Figures;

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
    fn what_is_counted_is_reported() {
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
