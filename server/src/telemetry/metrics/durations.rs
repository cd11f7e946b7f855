//! Histograms of how long a node's operations take.

use prometheus_client::{
    metrics::histogram::{Histogram, exponential_buckets},
    registry::{Registry, Unit},
};

/// Buckets for the duration of a call or a write: 0.5 ms to 8 s, doubling.
pub(super) fn short_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.000_5, 2.0, 15))
}

/// Buckets for durations that grow with the size of a round: 10 ms to 160 s, doubling.
fn long_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.01, 2.0, 15))
}

/// Buckets for durations that include waiting for workers: 10 ms to 87 minutes, doubling.
fn round_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.01, 2.0, 20))
}

/// Durations of a node's operations.
#[derive(Debug)]
pub(super) struct Durations {
    pub(super) syncs: Histogram,
    pub(super) start_to_ready: Histogram,
    pub(super) seal_to_ready: Histogram,
    pub(super) encodes: Histogram,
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
            start_to_ready: durations(
                "silhouette_round_start_to_ready",
                "Time from starting a round until it is Ready",
                round_durations(),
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
