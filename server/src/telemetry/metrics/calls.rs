//! Counts gRPC calls as they start and end.

use std::{collections::HashMap, sync::Arc, time::Instant};

use http::HeaderMap;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::{Registry, Unit},
};
use prost::Message as _;
use prost_types::{FileDescriptorSet, MethodDescriptorProto};
use tonic::Code;

use super::durations::short_durations;
use crate::error::Reason;

/// Labels of a call that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    #[prometheus(flatten)]
    method: MethodLabels,
    grpc_code: String,
}

#[derive(Debug)]
pub(crate) struct CallMetrics {
    methods: Methods,
    started: Family<MethodLabels, Counter>,
    handled: Family<OutcomeLabels, Counter>,
    handling: Family<MethodLabels, Histogram, fn() -> Histogram>,
    refused: Family<RefusalLabels, Counter>,
    sent: Family<MethodLabels, Counter>,
}

/// Labels of a call that has ended with an error.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RefusalLabels {
    /// One of [`Reason::ALL`], or [`NO_REASON`].
    reason: &'static str,
}

/// The `reason` label of an error from a library, which has no reason.
const NO_REASON: &str = "none";

impl CallMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let counts = Self {
            methods: Methods::default(),
            started: Family::default(),
            handled: Family::default(),
            handling: Family::new_with_constructor(short_durations),
            refused: Family::default(),
            sent: Family::default(),
        };
        for reason in Reason::ALL.iter().map(|reason| reason.as_str()).chain([NO_REASON]) {
            drop(counts.refused.get_or_create(&RefusalLabels { reason }));
        }
        registry.register(
            "silhouette_grpc_refused",
            "Calls that ended with an error, by reason",
            counts.refused.clone(),
        );
        registry.register("grpc_server_started", "Calls that started", counts.started.clone());
        registry.register("grpc_server_handled", "Calls that ended, by outcome", counts.handled.clone());
        registry.register_with_unit(
            "grpc_server_handling",
            "Duration of calls",
            Unit::Seconds,
            counts.handling.clone(),
        );
        registry.register_with_unit(
            "silhouette_grpc_sent",
            "Bytes sent in responses to calls",
            Unit::Bytes,
            counts.sent.clone(),
        );
        counts
    }

    /// Whether there is a method at this path.
    pub(crate) fn knows(&self, path: &str) -> bool {
        self.methods.knows(path)
    }

    /// Counts a call that ended with an error of this reason.
    pub(crate) fn count_refusal(&self, reason: Option<&str>) {
        let known = Reason::ALL.iter().map(|known| known.as_str()).find(|known| Some(*known) == reason);
        self.refused.get_or_create(&RefusalLabels { reason: known.unwrap_or(NO_REASON) }).inc();
    }
}

/// A call in progress. If it is dropped before it ends, it was cancelled.
pub(crate) struct CountedCall {
    metrics: Arc<CallMetrics>,
    method: Arc<MethodLabels>,
    begun: Instant,
    sent: Counter,
    ended: bool,
}

impl CountedCall {
    pub(crate) fn begin(metrics: Arc<CallMetrics>, path: &str) -> Self {
        let method = metrics.methods.at(path);
        metrics.started.get_or_create(&method).inc();
        let sent = metrics.sent.get_or_create(&method).clone();
        Self { metrics, method, begun: Instant::now(), sent, ended: false }
    }

    /// Counts bytes that were sent to the caller.
    pub(crate) fn sent(&self, bytes: u64) {
        self.sent.inc_by(bytes);
    }

    pub(crate) fn end(&mut self, code: Code) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }
        let labels = OutcomeLabels { method: (*self.method).clone(), grpc_code: code_name(code) };
        self.metrics.handled.get_or_create(&labels).inc();
        self.metrics.handling.get_or_create(&self.method).observe(self.begun.elapsed().as_secs_f64());
    }

    /// Ends the call with the status in its headers or trailers, if there is one.
    pub(crate) fn end_with(&mut self, headers: &HeaderMap) {
        if let Some(status) = headers.get("grpc-status") {
            self.end(Code::from_bytes(status.as_bytes()));
        }
    }
}

impl Drop for CountedCall {
    fn drop(&mut self) {
        self.end(Code::Cancelled);
    }
}

/// The code's name as the Go gRPC middleware writes it, for which many dashboards exist.
fn code_name(code: Code) -> String {
    match code {
        Code::Ok => "OK".to_owned(),
        Code::Cancelled => "Canceled".to_owned(),
        other => format!("{other:?}"),
    }
}

/// The descriptors of all services.
const DESCRIPTORS: [&[u8]; 4] = [
    silhouette_proto::FILE_DESCRIPTOR_SET,
    tonic_health::pb::FILE_DESCRIPTOR_SET,
    tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
    tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
#[expect(clippy::struct_field_names, reason = "they are the labels' names")]
pub(super) struct MethodLabels {
    /// Full name, such as `silhouette.v1.Rounds`.
    pub(super) grpc_service: String,
    /// Name within the service.
    pub(super) grpc_method: String,
    /// `unary`, `client_stream`, `server_stream` or `bidi_stream`.
    pub(super) grpc_type: String,
}

/// All methods, by path.
#[derive(Debug)]
pub(super) struct Methods {
    known: HashMap<String, Arc<MethodLabels>>,
    unknown: Arc<MethodLabels>,
}

impl Default for Methods {
    fn default() -> Self {
        let files = DESCRIPTORS.iter().filter_map(|bytes| FileDescriptorSet::decode(*bytes).ok());
        let mut known = HashMap::new();
        for file in files.flat_map(|set| set.file) {
            for service in &file.service {
                let name = format!("{}.{}", file.package(), service.name());
                for method in &service.method {
                    let path = format!("/{name}/{}", method.name());
                    known.insert(path, Arc::new(labels(name.clone(), method)));
                }
            }
        }
        let unknown = || "unknown".to_owned();
        let unknown = MethodLabels { grpc_service: unknown(), grpc_method: unknown(), grpc_type: unknown() };
        Self { known, unknown: Arc::new(unknown) }
    }
}

impl Methods {
    /// Whether there is a method at this path.
    pub(super) fn knows(&self, path: &str) -> bool {
        self.known.contains_key(path)
    }

    pub(super) fn at(&self, path: &str) -> Arc<MethodLabels> {
        Arc::clone(self.known.get(path).unwrap_or(&self.unknown))
    }
}

fn labels(service: String, method: &MethodDescriptorProto) -> MethodLabels {
    let kind = match (method.client_streaming(), method.server_streaming()) {
        (false, false) => "unary",
        (true, false) => "client_stream",
        (false, true) => "server_stream",
        (true, true) => "bidi_stream",
    };
    MethodLabels { grpc_service: service, grpc_method: method.name().to_owned(), grpc_type: kind.to_owned() }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode_registry;

    use super::*;

    const PATH: &str = "/silhouette.v1.Rounds/StartRound";

    fn lines(registry: &Registry) -> String {
        let mut text = String::new();
        encode_registry(&mut text, registry).expect("text is written");
        text
    }

    #[test]
    fn a_call_is_counted_once_with_its_outcome() {
        let mut registry = Registry::default();
        let metrics = Arc::new(CallMetrics::register(&mut registry));
        let mut call = CountedCall::begin(Arc::clone(&metrics), PATH);
        call.end_with(
            &[("grpc-status".parse().expect("a name"), "14".parse().expect("a value"))].into_iter().collect(),
        );
        drop(call);
        let text = lines(&registry);
        let labels = "grpc_service=\"silhouette.v1.Rounds\",grpc_method=\"StartRound\",grpc_type=\"unary\"";
        for line in [
            format!("grpc_server_started_total{{{labels}}} 1"),
            format!("grpc_server_handled_total{{{labels},grpc_code=\"Unavailable\"}} 1"),
            format!("grpc_server_handling_seconds_count{{{labels}}} 1"),
        ] {
            assert!(text.contains(&line), "{line}\n{text}");
        }
        assert!(!text.contains("Canceled"), "{text}");
    }

    #[test]
    fn a_call_that_is_dropped_was_cancelled() {
        let mut registry = Registry::default();
        let metrics = Arc::new(CallMetrics::register(&mut registry));
        drop(CountedCall::begin(Arc::clone(&metrics), PATH));
        assert!(lines(&registry).contains("grpc_code=\"Canceled\"} 1"));
    }

    #[test]
    fn paths_that_do_not_exist_make_one_series() {
        let mut registry = Registry::default();
        let metrics = Arc::new(CallMetrics::register(&mut registry));
        for path in ["/a/b", "/c/d"] {
            drop(CountedCall::begin(Arc::clone(&metrics), path));
        }
        let unknown = "grpc_service=\"unknown\",grpc_method=\"unknown\",grpc_type=\"unknown\"";
        assert!(lines(&registry).contains(&format!("grpc_server_started_total{{{unknown}}} 2")));
    }

    #[test]
    fn each_method_has_its_labels_and_all_others_share_one() {
        let methods = Methods::default();
        for (path, kind) in [
            ("/silhouette.v1.Rounds/StartRound", "unary"),
            ("/silhouette.v1.Rounds/PublishValues", "bidi_stream"),
            ("/silhouette.v1.Rounds/WatchRound", "server_stream"),
            ("/silhouette.v1.Raft/Exchange", "client_stream"),
            ("/grpc.health.v1.Health/Check", "unary"),
            ("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "bidi_stream"),
            ("/silhouette.v1.Rounds/made-up", "unknown"),
            ("", "unknown"),
        ] {
            assert_eq!(methods.at(path).grpc_type, kind, "{path}");
        }
    }
}
