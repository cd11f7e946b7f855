//! No alert calms down because its cause gets worse, or lasts.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use silhouette_tests::promtool::RuleTest;

use super::{alerts, rules::run};

const DAY_MINUTES: u32 = 24 * 60;
/// Between two evaluations, so that none sees both the last sample of a series that ends and the first of one that begins.
const FAILURE_MINUTE: u32 = 1_400;
const CRITICAL: &str = r#"severity="critical""#;

/// A series, its values while all is well, and its values at total failure. Values are a start and a step per minute, or `_`
/// for none. `NODE` and `MIRROR` stand for the labels of such a target.
type Failure = (&'static str, &'static str, &'static str);

const APPLIED: Failure = ("silhouette_raft_proposals_applied_total{NODE}", "9+0", "9+0");
const CERTIFICATE: Failure = ("silhouette_tls_certificate_expiry_timestamp_seconds{NODE}", "9000000+0", "1+0");
const SIGNATURE: Failure = ("silhouette_rounds_signature_remaining_ratio{NODE}", "1+0", "0+0");
const MIRRORED_SIGNATURE: Failure = ("silhouette_series_signature_expiry_timestamp_seconds{MIRROR}", "900000+0", "1+0");
const AGE: Failure = ("silhouette_series_list_age_seconds{MIRROR}", "0+0", "0+60");
const OPERATOR: Failure = ("silhouette_operator_is_leader", "1+0", "_");

/// The worst case of each alert that is about one cluster.
const OF_CLUSTERS: &[(&str, &[Failure])] = &[
    ("ClusterStalled", &[("silhouette_operator_cluster_condition{NODE, condition='Stalled'}", "0+0", "1+0")]),
    ("ClusterDegraded", &[("silhouette_operator_cluster_condition{NODE, condition='Degraded'}", "0+0", "1+0")]),
    ("ClusterDown", &[("up{NODE}", "1+0", "0+0"), ("silhouette_raft_has_leader{NODE}", "1+0", "_")]),
    ("NoLeader", &[("silhouette_raft_has_leader{NODE}", "1+0", "0+0")]),
    ("FailedCalls", &[("grpc_server_handled_total{NODE, grpc_code='Unavailable'}", "_", "0+60")]),
    ("NodeAway", &[("up{NODE}", "1+0", "0+0"), ("silhouette_ready{NODE}", "1+0", "_")]),
    ("MemberFenced", &[("silhouette_member_fenced{NODE}", "0+0", "1+0")]),
    ("EncodingDamaged", &[("silhouette_encoding_degraded_rounds{NODE}", "0+0", "1024+0")]),
    ("FilesDamaged", &[("silhouette_storage_damaged_files{NODE}", "0+0", "1+1")]),
    ("PairsOverdue", &[("silhouette_rounds_with_overdue_pairs{NODE}", "0+0", "1024+0")]),
    ("StorageFailed", &[("silhouette_disk_writable{NODE}", "1+0", "0+0")]),
    (
        "DiskFillsUp",
        &[("silhouette_disk_free_bytes{NODE}", "9+0", "0+0"), ("silhouette_disk_size_bytes{NODE}", "10+0", "10+0")],
    ),
    (
        "SlowDisk",
        &[
            ("silhouette_disk_wal_fsync_duration_seconds_bucket{NODE, le='0.01'}", "0+1", "1400+0"),
            ("silhouette_disk_wal_fsync_duration_seconds_bucket{NODE, le='1'}", "0+1", "1400+0"),
            ("silhouette_disk_wal_fsync_duration_seconds_bucket{NODE, le='+Inf'}", "0+1", "1400+1"),
        ],
    ),
    ("WritesStopped", &[("silhouette_rocksdb_write_stopped{NODE}", "0+0", "1+0")]),
    ("Elections", &[("silhouette_raft_leader_changes_seen_total{NODE}", "1+0", "1+60")]),
    ("MemberBehind", &[("silhouette_raft_apply_pending{NODE}", "0+0", "0+1000")]),
    (
        "RoundsMissing",
        &[("silhouette_rounds_ready{NODE}", "2+0", "2+0"), ("silhouette_rounds_held{NODE}", "2+0", "0+0")],
    ),
    ("EncodingsWait", &[("silhouette_okvs_encodes_pending{NODE}", "0+0", "64+0")]),
    (
        "MemoryReserved",
        &[
            ("silhouette_memory_reserved_bytes{NODE}", "1+0", "1+0"),
            ("silhouette_memory_budget_bytes{NODE}", "9+0", "0+0"),
        ],
    ),
    ("RoundOversized", &[("silhouette_rounds_oversized{NODE}", "0+0", "16384+0")]),
    ("CacheThrashes", &[("silhouette_cache_load_seconds_total{NODE, cache='table'}", "0+0", "0+60")]),
    ("RunStalled", &[("silhouette_runs{NODE, state='stalled'}", "0+0", "1+0")]),
    ("RoundsAbandoned", &[("silhouette_rounds_blocking{NODE}", "0+0", "1024+0")]),
    (
        "EndedRoundsNearLimit",
        &[
            ("silhouette_rounds_retired{NODE}", "450000+0", "460000+0"),
            ("silhouette_rounds_retired_limit{NODE}", "501079+0", "501079+0"),
        ],
    ),
    ("CertificateExpires", &[CERTIFICATE, ("silhouette_tls_chain_remaining_ratio{NODE}", "1+0", "0+0")]),
    (
        "CertificateExpired",
        &[CERTIFICATE, ("silhouette_tls_certificate_expiry_timestamp_seconds{MIRROR}", "0+0", "0+0")],
    ),
    ("TlsFiles", &[("silhouette_tls_reload_failed{NODE}", "0+0", "1+0")]),
    ("NoMirrorReady", &[("up{MIRROR}", "1+0", "0+0"), ("silhouette_mirror_ready{MIRROR}", "1+0", "_")]),
    ("MirrorBehind", &[("up{MIRROR}", "1+0", "0+0"), ("silhouette_mirror_ready{MIRROR}", "1+0", "_")]),
    ("MirrorOutOfContact", &[("silhouette_mirror_silence_seconds{MIRROR}", "1+0", "1+60")]),
    ("MirrorsOverloaded", &[("silhouette_connections_refused_total{MIRROR}", "0+0", "0+600")]),
    ("MirrorFailedCalls", &[("grpc_server_handled_total{MIRROR, grpc_code='Unavailable'}", "_", "0+60")]),
    ("ListMissing", &[("silhouette_series_list_number{MIRROR}", "7+0", "0+0")]),
    (
        "ListGone",
        &[
            APPLIED,
            ("silhouette_rounds_lists{NODE, signer='none'}", "1+0", "0+0"),
            ("grpc_server_handled_total{NODE, grpc_method='GetShape', grpc_code='NotFound'}", "_", "0+1"),
        ],
    ),
    ("ListLost", &[("silhouette_rounds_lists_lost{NODE}", "0+0", "1+0")]),
    ("ListUnreadable", &[("silhouette_operator_list_readable{NODE}", "1+0", "0+0")]),
    ("ListStale", &[("silhouette_operator_list_fresh{NODE}", "1+0", "0+0")]),
    ("ListNotReplaced", &[AGE, ("silhouette_series_list_number{MIRROR}", "1+1", "1400+0")]),
    ("SignatureExpires", &[SIGNATURE]),
    ("SignatureExpired", &[SIGNATURE]),
    ("MirroredSignatureExpires", &[AGE, MIRRORED_SIGNATURE]),
    ("MirroredSignatureExpired", &[MIRRORED_SIGNATURE]),
    (
        "SignerChanged",
        &[
            APPLIED,
            ("silhouette_rounds_lists{NODE, signer='aa'}", "1+0", "_"),
            ("silhouette_rounds_lists{NODE, signer='bb'}", "_", "1+0"),
        ],
    ),
    ("OperatorFails", &[("silhouette_operator_reconciles_total{NODE, outcome='failed'}", "0+0", "0+6")]),
];

/// Likewise for the alerts about absent series, which the series of the other cases would silence.
const OF_ABSENCE: &[(&str, &[Failure])] =
    &[("OperatorAway", &[OPERATOR]), ("NothingRuns", &[("up{NODE}", "1+0", "_")])];

/// Adds a series of the cluster `demo` in a namespace.
pub(super) fn add(test: &mut RuleTest, namespace: &str, series: &str, values: &str) {
    let series = series.replace("NODE", &format!("namespace='{namespace}', silhouette_cluster='demo'"));
    test.add_series(&series.replace("MIRROR", &format!("namespace='{namespace}', mirror_of='demo'")), values);
}

#[test]
fn every_alert_has_a_worst_case() -> Result<()> {
    let shipped = alerts(&["--set", "metrics.prometheusRule.enabled=true"])?;
    let shipped: BTreeSet<_> = shipped.iter().filter_map(|rule| rule["alert"].as_str().map(str::to_owned)).collect();
    let tested: BTreeSet<_> =
        OF_CLUSTERS.iter().chain(OF_ABSENCE).map(|(name, _)| format!("Silhouette{name}")).collect();
    ensure!(shipped == tested, "{:?}", shipped.symmetric_difference(&tested).collect::<Vec<_>>());
    Ok(())
}

#[test]
fn every_alert_fires_at_total_failure_and_still_does_four_weeks_later() -> Result<()> {
    for cases in [OF_CLUSTERS, OF_ABSENCE] {
        let mut test = RuleTest::new(1, 3 * 60);
        for (name, failures) in cases {
            for (series, well, failed) in *failures {
                add(&mut test, name, series, &format!("{well}x{FAILURE_MINUTE} {failed}x{}", 29 * DAY_MINUTES));
            }
            let own = format!("alertname='Silhouette{name}', namespace=~'{name}|'");
            test.expect_alerts(DAY_MINUTES / 2, &own, &[], "while all is well");
            let first_day = if *name == "ListNotReplaced" { 4 } else { 2 };
            for day in first_day..=29 {
                test.expect_alerts(day * DAY_MINUTES, &own, &[name], &format!("on day {day}"));
            }
        }
        run(&test)?;
    }
    Ok(())
}

#[test]
fn on_machines_an_outage_stays_critical_when_the_last_node_fails() -> Result<()> {
    let mut test = RuleTest::new(1, 1);
    // Two nodes fail at minute 2, and the last one at minute 10. All are back at minute 20.
    for (pod, up, has_leader) in [
        ("a", "1 1 0+0x17 1+0x5", "1 1 stale _x17 1+0x5"),
        ("b", "1 1 0+0x17 1+0x5", "1 1 stale _x17 1+0x5"),
        ("c", "1+0x9 0+0x9 1+0x5", "1 1 0+0x7 stale _x9 1+0x5"),
    ] {
        test.add_series(&format!("up{{silhouette_cluster='blue', pod='{pod}'}}"), up);
        test.add_series(&format!("silhouette_raft_has_leader{{silhouette_cluster='blue', pod='{pod}'}}"), has_leader);
    }
    for minute in 0..25 {
        let expected: &[&str] = match minute {
            3..15 => &["NoLeader"],
            15..20 => &["ClusterDown"],
            _ => &[],
        };
        test.expect_alerts(minute, CRITICAL, expected, "on machines");
    }
    run(&test)
}
