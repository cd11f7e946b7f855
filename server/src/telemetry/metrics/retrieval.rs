//! Metrics of private queries.

use std::time::Duration;

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::{Registry, Unit},
};

use super::durations::short_durations;

/// Label of refused queries.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RefusalLabel {
    /// The exceeded setting, in section `retrieval`.
    limit: &'static str,
}

/// Metrics of private queries. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct RetrievalMetrics {
    queries: Histogram,
    passes: Histogram,
    batches: Histogram,
    waiting: Gauge,
    refused: Family<RefusalLabel, Counter>,
}

impl RetrievalMetrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            queries: short_durations(),
            passes: short_durations(),
            // 1 to 64, doubling; 64 is the maximum of `retrieval.batch_queries`.
            batches: Histogram::new(exponential_buckets(1.0, 2.0, 7)),
            waiting: Gauge::default(),
            refused: Family::default(),
        };
        let queries = metrics.queries.clone();
        registry.register_with_unit(
            "silhouette_pir_query",
            "Latency of private queries, from arrival to answer, including the wait",
            Unit::Seconds,
            queries,
        );
        let passes = metrics.passes.clone();
        registry.register_with_unit(
            "silhouette_pir_pass",
            "Duration of passes over the matrix of a round",
            Unit::Seconds,
            passes,
        );
        registry.register("silhouette_pir_pass_queries", "Queries answered per pass", metrics.batches.clone());
        registry.register(
            "silhouette_pir_queries_waiting",
            "Private queries waiting for a thread",
            metrics.waiting.clone(),
        );
        for limit in ["waiting_queries", "waiting_queries_per_connection", "waiting_bytes", "waiting_time"] {
            drop(metrics.refused.get_or_create(&RefusalLabel { limit }));
        }
        let refused = metrics.refused.clone();
        registry.register(
            "silhouette_pir_queries_refused",
            "Queries refused, by the setting that was exceeded",
            refused,
        );
        metrics
    }

    /// Records the time from a query's arrival to its answer.
    pub(crate) fn observe_query(&self, duration: Duration) {
        self.queries.observe(duration.as_secs_f64());
    }

    /// Records the duration of a pass.
    pub(crate) fn observe_pass(&self, duration: Duration) {
        self.passes.observe(duration.as_secs_f64());
    }

    /// Records the number of queries in a pass.
    pub(crate) fn observe_batch(&self, queries: usize) {
        self.batches.observe(queries as f64);
    }

    /// Sets the number of waiting queries.
    pub(crate) fn set_waiting(&self, queries: usize) {
        self.waiting.set(queries as i64);
    }

    /// Counts a query that was refused because of this setting.
    pub(crate) fn refuse(&self, setting: &'static str) {
        self.refused.get_or_create(&RefusalLabel { limit: setting }).inc();
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn recorded_values_appear_in_the_text() {
        let mut registry = Registry::default();
        let metrics = RetrievalMetrics::register(&mut registry);
        metrics.observe_query(Duration::from_millis(3));
        metrics.observe_pass(Duration::from_millis(2));
        metrics.observe_batch(5);
        metrics.set_waiting(7);
        metrics.refuse("waiting_bytes");
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).expect("text is written");
        for line in [
            "silhouette_pir_query_seconds_count 1",
            "silhouette_pir_pass_seconds_count 1",
            "silhouette_pir_pass_queries_sum 5.0",
            "silhouette_pir_pass_queries_bucket{le=\"8.0\"} 1",
            "silhouette_pir_queries_waiting 7",
            "silhouette_pir_queries_refused_total{limit=\"waiting_bytes\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
    }
}
