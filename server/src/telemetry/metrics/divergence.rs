//! Metrics of data that differ from what the cluster agreed on.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use crate::encoding::DamagedPart;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PartLabel {
    part: &'static str,
}

/// Metrics of fencing, damage and integrity checks.
#[derive(Debug)]
pub struct DivergenceMetrics {
    fenced: Gauge,
    degraded: Gauge,
    damaged_files: Gauge,
    damages: Family<PartLabel, Counter>,
    rehashes: Counter,
}

impl DivergenceMetrics {
    /// Registers the metrics, all at zero.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let (fenced, degraded, damaged_files) = (Gauge::default(), Gauge::default(), Gauge::default());
        let (damages, rehashes) = (Family::<PartLabel, Counter>::default(), Counter::default());
        for part in DamagedPart::ALL {
            drop(damages.get_or_create(&PartLabel { part: part.name() }));
        }
        let help = "Whether this member is fenced: it no longer serves requests and must be replaced";
        registry.register("silhouette_member_fenced", help, fenced.clone());
        let help = "Ready rounds that are damaged on this member and not yet repaired";
        registry.register("silhouette_encoding_degraded_rounds", help, degraded.clone());
        let help = "Files in the data directory that are damaged or missing, and that the node cannot repair";
        registry.register("silhouette_storage_damaged_files", help, damaged_files.clone());
        registry.register("silhouette_encoding_damages", "Damaged data found, by part", damages.clone());
        registry.register(
            "silhouette_encoding_rehashes",
            "Rounds whose encoding was hashed again to check its integrity",
            rehashes.clone(),
        );
        Self { fenced, degraded, damaged_files, damages, rehashes }
    }

    /// Sets the member's current condition.
    pub(crate) fn set_condition(&self, fenced: bool, degraded_rounds: usize) {
        self.fenced.set(fenced.into());
        self.degraded.set(i64::try_from(degraded_rounds).unwrap_or(i64::MAX));
    }

    /// Sets the number of damaged files that the node cannot repair.
    pub fn set_damaged_files(&self, files: usize) {
        self.damaged_files.set(i64::try_from(files).unwrap_or(i64::MAX));
    }

    /// Counts damage that was found.
    pub(crate) fn count_damage(&self, part: DamagedPart) {
        self.damages.get_or_create(&PartLabel { part: part.name() }).inc();
    }

    /// Counts an encoding that was hashed again.
    pub(crate) fn count_rehash(&self) {
        self.rehashes.inc();
    }
}
