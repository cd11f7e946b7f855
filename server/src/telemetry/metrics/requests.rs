//! Counts the requests to the HTTP address.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};

/// Labels of a request. Only known paths are used, so that requests for other paths do not create new series.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    path: String,
    code: u16,
}

/// Counts of HTTP requests.
#[derive(Debug)]
pub(crate) struct RequestMetrics {
    requests: Family<RequestLabels, Counter>,
}

impl RequestMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let requests = Family::default();
        registry.register("silhouette_http_requests", "Probes and scrapes, by path and status", requests.clone());
        Self { requests }
    }

    /// Counts a response; `path` is `None` if nothing is served there.
    pub(crate) fn answered(&self, path: Option<&str>, code: u16) {
        self.requests.get_or_create(&RequestLabels { path: path.unwrap_or("other").to_owned(), code }).inc();
    }
}
