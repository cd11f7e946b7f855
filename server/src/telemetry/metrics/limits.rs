//! Metrics of how much of its limits a node uses, and of refused connections. Refused calls are counted by reason with
//! all other calls.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use crate::error::NodeLimit;

/// One of a node's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Port {
    /// For clients and administrators.
    Client,
    Peer,
    /// For probes and metrics.
    Http,
    /// For browsers.
    Web,
}

impl Port {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
            Self::Http => "http",
            Self::Web => "web",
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
const CONCURRENCY_LIMITS: [NodeLimit; 9] = [
    NodeLimit::Calls,
    NodeLimit::Publications,
    NodeLimit::Watches,
    NodeLimit::PublicStreams,
    NodeLimit::Downloads,
    NodeLimit::AdministrationCalls,
    NodeLimit::AnonymousCalls,
    NodeLimit::AnonymousDownloads,
    NodeLimit::TransferBytes,
];

/// Metrics of the use of a node's limits.
#[derive(Debug)]
pub(crate) struct LimitMetrics {
    connections: Family<PortLabel, Gauge>,
    connections_refused: Family<PortLabel, Counter>,
    connections_aged: Counter,
    skipped_audit_lines: Counter,
    in_use: Family<SettingLabel, Gauge>,
}

impl LimitMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            connections: Family::default(),
            connections_refused: Family::default(),
            connections_aged: Counter::default(),
            skipped_audit_lines: Counter::default(),
            in_use: Family::default(),
        };
        for port in [Port::Client, Port::Peer, Port::Http, Port::Web] {
            drop(metrics.connections(port));
            drop(metrics.connections_refused.get_or_create(&PortLabel { port: port.as_str() }));
        }
        for limit in CONCURRENCY_LIMITS {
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
            "silhouette_log_audit_refusals_skipped",
            "Refusals that have no line in the audit log, because there were too many",
            metrics.skipped_audit_lines.clone(),
        );
        registry.register(
            "silhouette_limits_in_use",
            "Calls, streams and bytes in progress that count towards a limit, by configuration key",
            metrics.in_use.clone(),
        );
        metrics
    }

    /// Counts the refusals that the audit log leaves out.
    pub(crate) fn skipped_audit_lines(&self) -> Counter {
        self.skipped_audit_lines.clone()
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
    fn the_use_of_a_limit_is_labelled_with_its_configuration_key() {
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
}
