//! Metrics of how much of its limits a node uses, and of refused connections. Refused calls are counted by reason with
//! all other calls.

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

use super::metrics::short_durations;
use crate::error::NodeLimit;

/// One of a node's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Port {
    /// For clients and administrators.
    Client,
    Peer,
    /// For probes and metrics.
    Http,
}

impl Port {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
            Self::Http => "http",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PortLabel {
    port: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SettingLabel {
    setting: &'static str,
}

/// Limits on concurrent use, as opposed to limits per second.
const COUNTED: [NodeLimit; 5] = [
    NodeLimit::Calls,
    NodeLimit::Publications,
    NodeLimit::Watches,
    NodeLimit::Downloads,
    NodeLimit::AdministrationCalls,
];

/// Metrics of the use of a node's limits.
#[derive(Debug)]
pub(crate) struct LimitMetrics {
    connections: Family<PortLabel, Gauge>,
    connections_refused: Family<PortLabel, Counter>,
    connections_aged: Counter,
    in_use: Family<SettingLabel, Gauge>,
}

impl LimitMetrics {
    /// Creates and registers the metrics.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            connections: Family::default(),
            connections_refused: Family::default(),
            connections_aged: Counter::default(),
            in_use: Family::default(),
        };
        for port in [Port::Client, Port::Peer, Port::Http] {
            drop(metrics.connections(port));
            drop(metrics.connections_refused.get_or_create(&PortLabel { port: port.as_str() }));
        }
        for limit in COUNTED {
            drop(metrics.in_use(limit));
        }
        registry.register("silhouette_connections", "Open connections, by port", metrics.connections.clone());
        registry.register(
            "silhouette_connections_refused",
            "Connections closed at once because there were too many",
            metrics.connections_refused.clone(),
        );
        registry.register(
            "silhouette_connections_aged",
            "Connections closed gracefully because of their age",
            metrics.connections_aged.clone(),
        );
        registry.register(
            "silhouette_limits_in_use",
            "Calls and streams in progress that count towards a limit, by configuration key",
            metrics.in_use.clone(),
        );
        metrics
    }

    /// The number of open connections to a port.
    pub(crate) fn connections(&self, port: Port) -> Gauge {
        self.connections.get_or_create_owned(&PortLabel { port: port.as_str() })
    }

    /// Counts a connection that was closed at once.
    pub(crate) fn count_refused_connection(&self, port: Port) {
        self.connections_refused.get_or_create(&PortLabel { port: port.as_str() }).inc();
    }

    /// Counts a connection that was closed gracefully because of its age.
    pub(crate) fn count_aged_connection(&self) {
        self.connections_aged.inc();
    }

    /// How much of a limit is in use.
    pub(crate) fn in_use(&self, limit: NodeLimit) -> Gauge {
        self.in_use.get_or_create_owned(&SettingLabel { setting: limit.setting() })
    }
}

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
    /// Creates and registers the metrics.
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
            "Time from the arrival of a private query to its answer, including the wait",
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
        for limit in ["waiting_queries", "waiting_queries_per_connection", "waiting_bytes"] {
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
    use prometheus_client::encoding::text;

    use super::*;

    fn text(registry: &Registry) -> String {
        let mut text = String::new();
        text::encode_registry(&mut text, registry).expect("text is written");
        text
    }

    #[test]
    fn what_is_in_use_is_reported_by_the_key_that_limits_it() {
        let mut registry = Registry::default();
        let metrics = LimitMetrics::register(&mut registry);
        metrics.in_use(NodeLimit::Watches).inc();
        metrics.connections(Port::Peer).inc();
        metrics.count_refused_connection(Port::Http);
        let text = text(&registry);
        for line in [
            "silhouette_limits_in_use{setting=\"limits.watches\"} 1",
            "silhouette_connections{port=\"peer\"} 1",
            "silhouette_connections_refused_total{port=\"http\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
    }

    #[test]
    fn what_is_counted_is_reported() {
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
