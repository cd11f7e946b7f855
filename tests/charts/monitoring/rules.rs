//! Evaluates the alerts and the dashboard's queries with Prometheus' own `promtool test rules`.

use std::{env, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::promtool::RuleTest;

use crate::chart::{OPERATOR, only};

const DAY: i64 = 86_400;

/// Runs a test on the rules that the chart renders.
pub(super) fn run(test: &RuleTest) -> Result<()> {
    let tools = env::var_os("SILHOUETTE_TOOLS").context("are the tests run by make test-charts?")?;
    let objects = OPERATOR.objects(&["--set", "metrics.prometheusRule.enabled=true"])?;
    test.run(&PathBuf::from(tools).join("platform/promtool"), &only(&objects, "PrometheusRule")?["spec"].to_string())
}

/// Feeds the chart's rules these series, each a name and its values per minute, and checks the result of a query at
/// each given minute. Time starts at 0.
fn evaluate(series: &[(String, String)], query: &str, expected: &[(u32, Vec<(String, u32)>)]) -> Result<()> {
    let mut test = RuleTest::new(1, 1);
    for (name, values) in series {
        test.add_series(name, values);
    }
    for (minute, samples) in expected {
        test.expect(*minute, query, samples.iter().cloned());
    }
    run(&test)
}

/// A series of the cluster `demo` in a namespace.
fn of_cluster(metric: &str, namespace: &str, labels: &str, values: &str) -> (String, String) {
    (format!(r#"{metric}{{namespace="{namespace}", silhouette_cluster="demo", {labels}}}"#), values.to_owned())
}

#[test]
fn each_outage_raises_one_critical_alert_and_hibernation_none() -> Result<()> {
    let quorate = |namespace, values| {
        of_cluster("silhouette_operator_cluster_condition", namespace, r#"condition="Quorate", pod="operator""#, values)
    };
    let hibernated = |namespace, values| {
        of_cluster("silhouette_operator_cluster_hibernated", namespace, r#"pod="operator""#, values)
    };
    let has_leader = |namespace, values| of_cluster("silhouette_raft_has_leader", namespace, r#"pod="demo-0""#, values);
    let series = [
        ("silhouette_operator_is_leader".to_owned(), "1+0x20".to_owned()),
        // All pods are gone from minute 2 to minute 12.
        quorate("down", "1 1 0+0x9 1+0x5"),
        hibernated("down", "0+0x20"),
        has_leader("down", "1 1 stale"),
        quorate("asleep", "0+0x20"),
        of_cluster("up", "asleep", r#"pod="demo-0""#, "0+0x20"),
        hibernated("asleep", "1+0x20"),
        quorate("leaderless", "1 1 0+0x9 1+0x5"),
        has_leader("leaderless", "1 1 0+0x9 1+0x5"),
        // Only the operator cannot reach the nodes.
        quorate("unseen", "0+0x20"),
        has_leader("unseen", "1+0x20"),
        // Only Prometheus cannot.
        quorate("unscraped", "1+0x20"),
        of_cluster("up", "unscraped", r#"pod="demo-0""#, "0+0x20"),
    ];
    let alert = |name: &str, namespace: &str| (format!(r#"{{alertname="{name}", namespace="{namespace}"}}"#), 1);
    let (down, leaderless) = (alert("SilhouetteClusterDown", "down"), alert("SilhouetteNoLeader", "leaderless"));
    evaluate(
        &series,
        r#"count by (alertname, namespace) (ALERTS{alertstate="firing", severity="critical"})"#,
        &[(1, vec![]), (6, vec![leaderless.clone()]), (8, vec![down, leaderless]), (13, vec![])],
    )
}

#[test]
fn a_certificate_is_reported_with_less_than_a_fifth_of_its_life_and_less_than_twenty_days_left() -> Result<()> {
    let (mut series, mut expected) = (Vec::new(), Vec::new());
    for (pod, expiry, ratio, is_reported) in [
        ("day-fresh", DAY * 9 / 10, 0.9, false),
        ("day-due-for-renewal", DAY / 3, 0.33, false),
        ("day-late", DAY / 6, 0.17, true),
        ("expired", 1, 0.0, true),
        ("year-with-a-month-left", 30 * DAY, 0.08, false),
        ("year-late", 19 * DAY, 0.05, true),
        ("without-tls", 0, 0.0, false),
    ] {
        let of_pod =
            |metric, value: String| of_cluster(metric, "a", &format!(r#"pod="{pod}""#), &format!("{value}+0x5"));
        series.push(of_pod("silhouette_tls_certificate_expiry_timestamp_seconds", expiry.to_string()));
        series.push(of_pod("silhouette_tls_chain_remaining_ratio", f64::to_string(&ratio)));
        expected.extend(is_reported.then(|| (format!(r#"{{pod="{pod}"}}"#), 1)));
    }
    let query = r#"count by (pod) (ALERTS{alertname="SilhouetteCertificateExpires", alertstate="firing"})"#;
    evaluate(&series, query, &[(2, expected)])
}

#[test]
fn the_dashboard_keeps_clusters_of_one_name_apart() -> Result<()> {
    let dashboard = OPERATOR.yaml("files/dashboard.json")?;
    let panels = dashboard["panels"].as_array().context("the dashboard has no panels")?;
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let queries = targets.filter_map(|target| Some((target["expr"].as_str()?, target["legendFormat"].as_str()?)));
    let queries: Vec<_> = queries.filter(|(query, _)| query.contains("$cluster")).collect();
    for (query, legend) in &queries {
        ensure!(query.matches(" by (").count() == query.matches(" by (namespace, ").count(), "{query}");
        ensure!(legend.starts_with("{{namespace}}/"), "{query} has the legend {legend}");
    }
    let (ready, _) = queries.iter().find(|(query, _)| query.contains("(silhouette_ready{")).context("no such panel")?;
    let node = |namespace, pod: &str| of_cluster("silhouette_ready", namespace, &format!(r#"pod="{pod}""#), "1");
    let nodes = |namespace: &str, count| (format!(r#"{{namespace="{namespace}", silhouette_cluster="demo"}}"#), count);
    evaluate(
        &[node("a", "demo-0"), node("a", "demo-1"), node("b", "demo-0")],
        &ready.replace("$namespace", ".*").replace("$cluster", ".*"),
        &[(0, vec![nodes("a", 2), nodes("b", 1)])],
    )
}

#[test]
fn a_mirror_is_reported_if_it_stays_unready_or_behind() -> Result<()> {
    let series = [
        ("silhouette_mirror_ready", "out-of-contact", "0+0x20"),
        ("silhouette_mirror_ready", "starting", "0 0 0 1+0x20"),
        ("silhouette_mirror_rounds_missing", "too-small", "1+0x20"),
        ("silhouette_mirror_rounds_missing", "copying", "1 1 0+0x20"),
        ("silhouette_mirror_patterns_refused", "not-granted", "1+0x20"),
        ("up", "down", "0+0x20"),
    ];
    let series =
        series.map(|(metric, pod, values)| (format!(r#"{metric}{{mirror_of="demo", pod="{pod}"}}"#), values.into()));
    let reported = ["down", "not-granted", "out-of-contact", "too-small"].map(|pod| (format!(r#"{{pod="{pod}"}}"#), 1));
    let query = r#"count by (pod) (ALERTS{alertstate="firing", pod!=""})"#;
    evaluate(&series, query, &[(9, vec![]), (11, reported.into())])
}

/// A series of a mirror of the cluster `demo` in a namespace.
fn of_mirror(metric: &str, namespace: &str, labels: &str, values: &str) -> (String, String) {
    (format!(r#"{metric}{{namespace="{namespace}", mirror_of="demo", {labels}}}"#), values.to_owned())
}

/// Checks in which namespaces an alert fires at each given minute.
fn check_firing(alert: &str, series: &[(String, String)], expected: &[(u32, &[&str])]) -> Result<()> {
    let samples =
        |namespaces: &[&str]| namespaces.iter().map(|name| (format!(r#"{{namespace="{name}"}}"#), 1)).collect();
    let expected: Vec<_> = expected.iter().map(|(minute, namespaces)| (*minute, samples(namespaces))).collect();
    evaluate(
        series,
        &format!(r#"count by (namespace) (ALERTS{{alertname="{alert}", alertstate="firing"}})"#),
        &expected,
    )
}

#[test]
fn a_cache_is_reported_if_misses_keep_taking_most_of_the_time() -> Result<()> {
    let loading = |namespace, cache: &str, values| {
        of_cluster("silhouette_cache_load_seconds_total", namespace, &format!(r#"cache="{cache}""#), values)
    };
    let series = [
        loading("tables", "table", "0+55x30"),
        loading("indexes", "index", "0+40x30"),
        loading("some-misses", "table", "0+6x30"),
        loading("one-large-list", "table", "0+0x4 300+0x25"),
    ];
    check_firing("SilhouetteCacheThrashes", &series, &[(14, &[]), (21, &["indexes", "tables"])])
}

#[test]
fn an_oversized_round_is_reported_until_the_node_has_more_memory() -> Result<()> {
    let oversized = |namespace, values| of_cluster("silhouette_rounds_oversized", namespace, r#"pod="a""#, values);
    let series = [oversized("too-small", "1+0x9 0+0x5"), oversized("deleted-at-once", "0 1 1 0+0x12")];
    check_firing("SilhouetteRoundOversized", &series, &[(4, &[]), (6, &["too-small"]), (11, &[])])
}

#[test]
fn losing_all_mirrors_is_reported_even_if_none_is_scraped() -> Result<()> {
    let of_operator = |count: &str, namespace, values| {
        of_cluster(&format!("silhouette_operator_mirrors_{count}"), namespace, r#"pod="operator""#, values)
    };
    let series = [
        of_mirror("silhouette_mirror_ready", "unready", r#"pod="a""#, "0+0x9"),
        of_mirror("up", "unready", r#"pod="a""#, "1+0x9"),
        of_mirror("up", "down", r#"pod="a""#, "0+0x9"),
        of_mirror("silhouette_mirror_ready", "one-left", r#"pod="a""#, "1+0x9"),
        of_mirror("up", "one-left", r#"pod="a""#, "1+0x9"),
        of_mirror("up", "one-left", r#"pod="b""#, "0+0x9"),
        of_operator("ready", "pending", "0+0x9"),
        of_operator("wanted", "pending", "2+0x9"),
        of_operator("ready", "scaled-to-zero", "0+0x9"),
        of_operator("wanted", "scaled-to-zero", "0+0x9"),
    ];
    check_firing("SilhouetteNoMirrorReady", &series, &[(1, &[]), (3, &["down", "pending", "unready"])])
}

#[test]
fn a_mirror_that_is_ready_without_contact_is_reported() -> Result<()> {
    let silence = |namespace, values| of_mirror("silhouette_mirror_silence_seconds", namespace, r#"pod="a""#, values);
    let series = [silence("outage", "0+60x9"), silence("restart", "0 45 1+0x9")];
    check_firing("SilhouetteMirrorOutOfContact", &series, &[(2, &[]), (4, &["outage"])])
}

#[test]
fn mirrors_are_reported_if_they_keep_refusing_or_failing_calls() -> Result<()> {
    let handled = |namespace, code: &str, values| {
        of_mirror("grpc_server_handled_total", namespace, &format!(r#"grpc_code="{code}""#), values)
    };
    let refused = |namespace, reason: &str, values| {
        of_mirror("silhouette_grpc_refused_total", namespace, &format!(r#"reason="{reason}""#), values)
    };
    let mut series = vec![
        refused("crowded", "TOO_MANY_QUERIES", "0+50x20"),
        refused("burst", "TOO_MANY_QUERIES", "0 500+0x20"),
        refused("mistyped", "ROUND_NOT_FOUND", "0+50x20"),
        of_mirror("silhouette_connections_refused_total", "full", r#"port="web""#, "0+60x20"),
        handled("failing", "Unavailable", "0+50x20"),
        handled("mistyped", "NotFound", "0+50x20"),
    ];
    series.extend(["crowded", "burst", "mistyped", "full", "failing"].map(|name| handled(name, "OK", "0+1000x20")));
    check_firing("SilhouetteMirrorsOverloaded", &series, &[(9, &[]), (15, &["crowded", "full"])])?;
    check_firing("SilhouetteMirrorFailedCalls", &series, &[(9, &[]), (15, &["failing"])])
}

#[test]
fn a_series_is_reported_if_no_mirror_has_a_list() -> Result<()> {
    let number = |namespace, labels, values| of_mirror("silhouette_series_list_number", namespace, labels, values);
    let series = [
        number("mistyped", r#"pod="a", series="dialy""#, "0+0x20"),
        number("mistyped", r#"pod="a", series="weekly""#, "3+0x20"),
        number("first-list", r#"pod="a", series="daily""#, "0+0x9 1+0x10"),
        number("one-starting", r#"pod="a", series="daily""#, "7+0x20"),
        number("one-starting", r#"pod="b", series="daily""#, "0+0x20"),
    ];
    check_firing("SilhouetteListMissing", &series, &[(14, &[]), (16, &["mistyped"])])
}

#[test]
fn a_list_is_reported_if_the_operator_finds_it_stale() -> Result<()> {
    let fresh =
        |namespace, values| of_cluster("silhouette_operator_list_fresh", namespace, r#"series="daily""#, values);
    let series = [fresh("broken", "1 0+0x20 1+0x5"), fresh("new", "0+0x5 1+0x20")];
    check_firing("SilhouetteListStale", &series, &[(15, &[]), (17, &["broken"]), (23, &[])])
}

#[test]
fn a_list_is_reported_if_it_used_to_be_replaced_and_no_longer_is() -> Result<()> {
    let of_list = |metric: &str, namespace, values| {
        of_mirror(&format!("silhouette_series_list_{metric}"), namespace, r#"series="daily""#, values)
    };
    let series = [
        // The last list comes after four hours.
        of_list("number", "stopped", "1+1x239 241+0x3000"),
        of_list("age_seconds", "stopped", "0+0x239 0+60x3000"),
        of_list("number", "published-once", "1+0x3240"),
        of_list("age_seconds", "published-once", "0+60x3240"),
    ];
    check_firing("SilhouetteListNotReplaced", &series, &[(51 * 60, &[]), (53 * 60, &["stopped"])])
}

#[test]
fn a_signature_is_reported_with_less_than_a_quarter_of_its_validity_left() -> Result<()> {
    let (mut of_nodes, mut of_mirrors) = (Vec::new(), Vec::new());
    for (namespace, age, left) in
        [("hour-fresh", 60, 3_540), ("week-half", 3 * DAY, 4 * DAY), ("week-late", 6 * DAY, DAY), ("expired", DAY, 0)]
    {
        let share = format!("{}+0x9", left as f64 / (age + left) as f64);
        of_nodes.push(of_cluster("silhouette_rounds_signature_remaining_ratio", namespace, r#"pod="a""#, &share));
        for (metric, values) in
            [("list_age_seconds", format!("{age}+60x9")), ("signature_expiry_timestamp_seconds", format!("{left}+0x9"))]
        {
            of_mirrors.push(of_mirror(&format!("silhouette_series_{metric}"), namespace, r#"series="daily""#, &values));
        }
    }
    check_firing("SilhouetteSignatureExpires", &of_nodes, &[(6, &["expired", "week-late"])])?;
    check_firing("SilhouetteMirroredSignatureExpires", &of_mirrors, &[(6, &["expired", "week-late"])])
}
