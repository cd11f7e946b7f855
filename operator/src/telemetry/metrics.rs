//! Metrics of the operator, and their text format for Prometheus.

use std::{collections::BTreeMap, fmt, hash::Hash, time::Duration};

use parking_lot::Mutex;
use prometheus_client::{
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

use crate::{
    execute,
    observe::ReadMode,
    status::lists::{Freshness, ListState},
};

/// How a pass over one cluster ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PassOutcome {
    /// There was nothing to do.
    Rested,
    /// Steps are left, but all of them are blocked.
    Waited,
    /// A step was carried out, or was refused by the API server or a node.
    Stepped,
    Failed,
}

impl PassOutcome {
    const ALL: [Self; 4] = [Self::Rested, Self::Waited, Self::Stepped, Self::Failed];

    /// The name in logs and metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rested => "rested",
            Self::Waited => "waited",
            Self::Stepped => "stepped",
            Self::Failed => "failed",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PassLabels {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReadLabels {
    mode: &'static str,
}

/// A step, by its verb, such as `evict` or `change-members`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StepLabels {
    action: &'static str,
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BlockerLabels {
    code: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClusterCountLabels {
    condition: &'static str,
}

/// A condition of one cluster. The nodes' metrics have the same two names, if the chart's `PodMonitor` discovers them.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ConditionLabels {
    namespace: String,
    silhouette_cluster: String,
    condition: &'static str,
}

/// One cluster, by the same names.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClusterLabels {
    namespace: String,
    silhouette_cluster: String,
}

impl ClusterLabels {
    /// `cluster` is `namespace/name`.
    fn of(cluster: &str) -> Self {
        let (namespace, name) = cluster.split_once('/').unwrap_or(("", cluster));
        Self { namespace: namespace.to_owned(), silhouette_cluster: name.to_owned() }
    }
}

/// A list of one cluster. The metrics of nodes and mirrors have the label `series` too.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ListLabels {
    namespace: String,
    silhouette_cluster: String,
    series: String,
}

/// A request to the API server. The resource includes the subresource, such as `pods/eviction`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ApiCallLabels {
    verb: &'static str,
    resource: String,
    code: String,
}

/// The metrics that `/metrics` serves.
pub struct Metrics {
    registry: Registry,
    is_leader: Gauge,
    passes: Family<PassLabels, Counter>,
    pass_durations: Histogram,
    observation_durations: Family<ReadLabels, Histogram>,
    steps: Family<StepLabels, Counter>,
    blocked: Family<BlockerLabels, Counter>,
    clusters: Family<ClusterCountLabels, Gauge>,
    cluster_conditions: Family<ConditionLabels, Gauge>,
    hibernated: Family<ClusterLabels, Gauge>,
    mirrors_ready: Family<ClusterLabels, Gauge>,
    mirrors_wanted: Family<ClusterLabels, Gauge>,
    lists_fresh: Family<ListLabels, Gauge>,
    lists_readable: Family<ListLabels, Gauge>,
    lists_signer_changed: Family<ListLabels, Gauge>,
    lists_published: Family<ListLabels, Gauge>,
    lists_changed: Family<ListLabels, Gauge>,
    /// The lists that have metrics, by cluster (`namespace/name`).
    lists: Mutex<BTreeMap<String, Vec<ListLabels>>>,
    api_calls: Family<ApiCallLabels, Counter>,
    api_durations: Histogram,
}

/// Buckets for durations of calls and passes: 1 ms to 33 s, doubling.
fn durations() -> Histogram {
    Histogram::new(exponential_buckets(0.001, 2.0, 16))
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::default();
        registry.register(
            "silhouette_operator_build",
            "Version of the operator",
            Info::new([("version", env!("CARGO_PKG_VERSION"))]),
        );
        let metrics = Self {
            is_leader: Gauge::default(),
            passes: Family::default(),
            pass_durations: durations(),
            observation_durations: Family::new_with_constructor(durations),
            steps: Family::default(),
            blocked: Family::default(),
            clusters: Family::default(),
            cluster_conditions: Family::default(),
            hibernated: Family::default(),
            mirrors_ready: Family::default(),
            mirrors_wanted: Family::default(),
            lists_fresh: Family::default(),
            lists_readable: Family::default(),
            lists_signer_changed: Family::default(),
            lists_published: Family::default(),
            lists_changed: Family::default(),
            lists: Mutex::default(),
            api_calls: Family::default(),
            api_durations: durations(),
            registry,
        };
        metrics.registered()
    }
}

impl Metrics {
    fn registered(mut self) -> Self {
        // Creates all series at start: `rate` would miss the first event of a series that appears with it.
        for outcome in PassOutcome::ALL {
            drop(self.passes.get_or_create(&PassLabels { outcome: outcome.as_str() }));
        }
        for mode in ["cached", "fresh"] {
            drop(self.observation_durations.get_or_create(&ReadLabels { mode }));
        }
        let registry = &mut self.registry;
        registry.register(
            "silhouette_operator_is_leader",
            "Whether this operator is active: 1 if it holds the lease",
            self.is_leader.clone(),
        );
        registry.register("silhouette_operator_reconciles", "Passes over clusters, by outcome", self.passes.clone());
        registry.register_with_unit(
            "silhouette_operator_reconcile_duration",
            "Duration of a pass over a cluster: observe, plan, at most one step, and report",
            Unit::Seconds,
            self.pass_durations.clone(),
        );
        registry.register_with_unit(
            "silhouette_operator_look_duration",
            "Duration of observing a cluster's objects and nodes; fresh ones read from the API server, bypassing all caches",
            Unit::Seconds,
            self.observation_durations.clone(),
        );
        registry.register(
            "silhouette_operator_steps",
            "Steps that the operator tried, by verb and outcome",
            self.steps.clone(),
        );
        registry.register(
            "silhouette_operator_steps_blocked",
            "Passes in which all planned steps were blocked, by the code of the first blocker",
            self.blocked.clone(),
        );
        registry.register(
            "silhouette_operator_clusters",
            "Clusters for which a condition is true, by condition; All counts every cluster",
            self.clusters.clone(),
        );
        registry.register(
            "silhouette_operator_cluster_condition",
            "Whether a condition of a cluster is true (1) or not (0), by namespace, cluster and condition",
            self.cluster_conditions.clone(),
        );
        registry.register(
            "silhouette_operator_cluster_hibernated",
            "Whether a cluster's spec asks for hibernation (1) or not (0), by namespace and cluster",
            self.hibernated.clone(),
        );
        registry.register(
            "silhouette_operator_mirrors_ready",
            "Mirrors of a cluster that are ready",
            self.mirrors_ready.clone(),
        );
        registry.register(
            "silhouette_operator_mirrors_wanted",
            "Mirrors that a cluster's spec or its autoscaler asks for",
            self.mirrors_wanted.clone(),
        );
        registry.register(
            "silhouette_operator_list_fresh",
            "Whether a list in spec.lists is fresh (1), or else outdated, stale, unreadable or never published (0)",
            self.lists_fresh.clone(),
        );
        registry.register(
            "silhouette_operator_list_readable",
            "0 if a list in spec.lists is missing, has expired or is not signed by its publicKey, and otherwise 1",
            self.lists_readable.clone(),
        );
        registry.register_with_unit(
            "silhouette_operator_list_signer_changed_timestamp",
            "When the signer of a list without publicKey last changed, in seconds since 1970",
            Unit::Seconds,
            self.lists_signer_changed.clone(),
        );
        registry.register_with_unit(
            "silhouette_operator_list_published_timestamp",
            "When a Job last published a list in spec.lists, in seconds since 1970",
            Unit::Seconds,
            self.lists_published.clone(),
        );
        registry.register_with_unit(
            "silhouette_operator_list_changed_timestamp",
            "When the entries of a hashed list last changed, in seconds since 1970",
            Unit::Seconds,
            self.lists_changed.clone(),
        );
        registry.register(
            "silhouette_operator_api_requests",
            "Requests to the API server, by verb, resource and HTTP status; error means no response",
            self.api_calls.clone(),
        );
        registry.register_with_unit(
            "silhouette_operator_api_request_duration",
            "Time from sending a request to the API server to receiving the response headers",
            Unit::Seconds,
            self.api_durations.clone(),
        );
        self
    }

    /// Sets whether this operator is active.
    pub fn set_leader(&self, is_leader: bool) {
        self.is_leader.set(i64::from(is_leader));
    }

    pub fn record_pass(&self, outcome: PassOutcome, took: Duration) {
        self.passes.get_or_create(&PassLabels { outcome: outcome.as_str() }).inc();
        self.pass_durations.observe(took.as_secs_f64());
    }

    pub fn record_observation(&self, mode: ReadMode, took: Duration) {
        let mode = match mode {
            ReadMode::Cached => "cached",
            ReadMode::Fresh => "fresh",
        };
        self.observation_durations.get_or_create(&ReadLabels { mode }).observe(took.as_secs_f64());
    }

    /// Counts a step that was tried.
    pub fn record_step(&self, action: &'static str, outcome: execute::Outcome) {
        self.steps.get_or_create(&StepLabels { action, outcome: outcome.as_str() }).inc();
    }

    /// Counts a pass in which all steps were blocked.
    pub fn record_blocked(&self, code: &'static str) {
        self.blocked.get_or_create(&BlockerLabels { code }).inc();
    }

    /// Sets how many clusters have this condition.
    pub fn set_cluster_count(&self, condition: &'static str, count: usize) {
        self.clusters.get_or_create(&ClusterCountLabels { condition }).set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    /// Sets whether a condition of a cluster (`namespace/name`) holds; `None` removes it.
    pub fn set_condition(&self, cluster: &str, condition: &'static str, holds: Option<bool>) {
        let ClusterLabels { namespace, silhouette_cluster } = ClusterLabels::of(cluster);
        set(
            &self.cluster_conditions,
            &ConditionLabels { namespace, silhouette_cluster, condition },
            holds.map(i64::from),
        );
    }

    /// Sets whether a cluster (`namespace/name`) is to hibernate; `None` removes it.
    pub fn set_hibernated(&self, cluster: &str, is_hibernated: Option<bool>) {
        set(&self.hibernated, &ClusterLabels::of(cluster), is_hibernated.map(i64::from));
    }

    /// Sets how many mirrors of a cluster (`namespace/name`) are ready, and how many are wanted; `None` removes both.
    pub(crate) fn set_mirrors(&self, cluster: &str, count: Option<(i32, i32)>) {
        let (labels, (ready, wanted)) = (ClusterLabels::of(cluster), count.unzip());
        set(&self.mirrors_ready, &labels, ready.map(i64::from));
        set(&self.mirrors_wanted, &labels, wanted.map(i64::from));
    }

    /// Sets the state of these lists of a cluster (`namespace/name`), and removes its other lists.
    pub(crate) fn set_lists(&self, cluster: &str, lists: &[ListState<'_>]) {
        let mut current = Vec::new();
        for list in lists {
            let ClusterLabels { namespace, silhouette_cluster } = ClusterLabels::of(cluster);
            let labels = ListLabels { namespace, silhouette_cluster, series: list.entry.name.clone() };
            set(&self.lists_fresh, &labels, Some(i64::from(list.freshness == Freshness::Fresh)));
            set(&self.lists_readable, &labels, Some(i64::from(list.freshness.is_readable())));
            let [published, changed, signer_changed] =
                [&list.status.last_published_time, &list.status.last_change_time, &list.status.signer_change_time]
                    .map(|time| time.as_ref().map(|time| time.0.as_second()));
            set(&self.lists_published, &labels, published);
            set(&self.lists_changed, &labels, changed);
            set(&self.lists_signer_changed, &labels, signer_changed);
            current.push(labels);
        }
        let mut clusters = self.lists.lock();
        for gone in clusters.remove(cluster).iter().flatten().filter(|labels| !current.contains(labels)) {
            for family in [
                &self.lists_fresh,
                &self.lists_readable,
                &self.lists_published,
                &self.lists_changed,
                &self.lists_signer_changed,
            ] {
                family.remove(gone);
            }
        }
        clusters.extend((!current.is_empty()).then(|| (cluster.to_owned(), current)));
    }

    /// Counts a request to the API server with its status; `None` means no response.
    pub fn record_api_call(&self, verb: &'static str, resource: &str, status: Option<u16>, took: Duration) {
        let code = status.map_or_else(|| "error".to_owned(), |status| status.to_string());
        self.api_calls.get_or_create(&ApiCallLabels { verb, resource: resource.to_owned(), code }).inc();
        self.api_durations.observe(took.as_secs_f64());
    }

    /// The metrics as `OpenMetrics` text.
    pub fn to_text(&self) -> Result<String, fmt::Error> {
        let mut written = String::new();
        text::encode(&mut written, &self.registry)?;
        Ok(written)
    }
}

/// Sets a gauge; `None` removes it.
fn set<Labels: Clone + Eq + Hash>(gauges: &Family<Labels, Gauge>, labels: &Labels, value: Option<i64>) {
    match value {
        Some(value) => drop(gauges.get_or_create(labels).set(value)),
        None => drop(gauges.remove(labels)),
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    //! Generates docs/reference/operator-metrics.md from the registered metrics, and checks that it is up to date.

    use std::{collections::BTreeMap, fmt::Write as _};

    use silhouette_telemetry::Family;

    use super::*;

    /// Notes on interpreting metrics, with proposed alerts.
    const NOTES: &[(&str, &str)] = &[
        (
            "silhouette_operator_is_leader",
            "The sum over all operators is 1. Alert: 0 for 1 minute. Clusters keep running, but no operator manages \
             them.",
        ),
        (
            "silhouette_operator_reconciles",
            "Alert: `failed` grows for 10 minutes. The log shows the error with the cluster's namespace and name.",
        ),
        ("silhouette_operator_clusters", "The number of clusters, for dashboards."),
        (
            "silhouette_operator_cluster_condition",
            "Alert: `Stalled` is 1. The cluster needs manual action; the condition's message says which.",
        ),
        (
            "silhouette_operator_cluster_hibernated",
            "Alert: this and `Quorate` are 0 for 5 minutes. The cluster is down.",
        ),
        (
            "silhouette_operator_steps",
            "Does not grow while clusters match their specs. `refused` steps keep failing until you fix the cause.",
        ),
        ("silhouette_operator_mirrors_ready", "Absent without mirrors, and during hibernation."),
        (
            "silhouette_operator_list_fresh",
            "Alert: 0 for 15 minutes. `status.lists` says why the last attempt failed. Absent during hibernation.",
        ),
        ("silhouette_operator_steps_blocked", "`code` is the same as in `status.plan[].blockedBy`."),
        (
            "silhouette_operator_api_requests",
            "While clusters match their specs, the operator only restarts watches, renews the lease, and polls the \
             objects of mirrors and lists.",
        ),
        ("silhouette_operator_look_duration_seconds", "A node that hangs adds `--node-timeout`."),
    ];

    /// All metrics by name, after one event of each kind.
    fn entries() -> BTreeMap<String, Family> {
        let metrics = Metrics::default();
        metrics.record_pass(PassOutcome::Rested, Duration::ZERO);
        metrics.record_observation(ReadMode::Cached, Duration::ZERO);
        metrics.record_step("evict", execute::Outcome::Done);
        metrics.record_blocked("NoLeader");
        metrics.set_cluster_count("Ready", 1);
        metrics.set_condition("graphs/demo", "Ready", Some(true));
        metrics.set_hibernated("graphs/demo", Some(false));
        metrics.set_mirrors("graphs/demo", Some((1, 2)));
        let list = ListLabels { namespace: "graphs".into(), silhouette_cluster: "demo".into(), series: "a".into() };
        set(&metrics.lists_fresh, &list, Some(1));
        set(&metrics.lists_readable, &list, Some(1));
        set(&metrics.lists_signer_changed, &list, Some(1));
        set(&metrics.lists_published, &list, Some(1));
        set(&metrics.lists_changed, &list, Some(1));
        metrics.record_api_call("patch", "pods", Some(200), Duration::ZERO);
        let text = metrics.to_text().expect("text is written");
        Family::all(&text)
    }

    fn page() -> String {
        let mut page = String::from(
            "# Operator metrics\n\n\
             `GET /metrics` at the operator's HTTP address (`--http-addr`) returns these metrics as OpenMetrics text. A \
             stand-by\n\
             returns the same metrics with zeros, and none about clusters.\n\n\
             This page is generated from the code: change the metric, then run `make docs`. The nodes' own metrics are \
             in\n\
             [Metrics](metrics.md).\n\n\
             | Name | Type | Labels | Meaning | Notes |\n|---|---|---|---|---|\n",
        );
        for (name, entry) in entries() {
            let labels: Vec<String> = entry.labels.iter().map(|label| format!("`{label}`")).collect();
            let notes = NOTES.iter().find(|(of, _)| *of == name).map_or("", |(_, notes)| *notes);
            writeln!(
                page,
                "| `{}` | {} | {} | {} | {notes} |",
                entry.stored_name(&name),
                entry.kind,
                labels.join(" "),
                entry.help
            )
            .expect("writing to a string cannot fail");
        }
        page
    }

    #[test]
    fn the_generated_page_of_the_operators_metrics_is_up_to_date() {
        silhouette_pages::check("docs/reference/operator-metrics.md", &page());
    }

    #[test]
    fn notes_name_existing_metrics_and_every_help_text_is_a_sentence() {
        let entries = entries();
        for (name, _) in NOTES {
            assert!(entries.contains_key(*name), "{name} is documented, but there is no such metric");
        }
        for (name, entry) in entries {
            assert!(name.starts_with("silhouette_operator_"), "{name}");
            assert!(entry.help.len() > 5 && entry.help.ends_with('.'), "{name}: help is a sentence: {}", entry.help);
        }
    }
}
