//! Generates the list of metrics, docs/reference/metrics.md, from what a node exposes, and checks that the page is up to date.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc, time::Duration};

use prost::Message as _;
use silhouette_proto::v1::{Manifest, ManifestEnvelope};
use silhouette_telemetry::Family;

use super::{
    CountedCall, Figures, ListFigures, Metrics, MirrorFigures,
    system::{DatabaseFigures, ProcessFigures},
};
use crate::{
    consensus::{MemberProgress, RaftStatus},
    ids::{LogIndex, MemberId},
    storage::Store,
};

/// Units that a metric's name may end with, before `_total`.
const UNITS: [&str; 4] = ["seconds", "bytes", "ratio", "info"];

/// Histograms that count things and therefore have no unit.
const COUNTING_HISTOGRAMS: [&str; 2] = ["silhouette_pir_pass_queries", "silhouette_round_workers"];

/// Sections of the page: a prefix of the metrics' names, the section's title and its introduction, in the page's order.
const AREAS: [(&str, &str, &str); 24] = [
    ("silhouette_build", "Node", ""),
    ("silhouette_ready", "Node", ""),
    ("silhouette_log_", "Node", ""),
    ("silhouette_raft_", "Raft", "Consensus as this member sees it. Counters start at zero with each process."),
    (
        "silhouette_round",
        "Rounds",
        "Rounds of the cluster as this member has applied them. Every member counts every round, so take the `max` of counts\n\
         over a cluster's nodes, and not their `sum`. For quantiles and averages, you can sum the histograms of all nodes.\n\n\
         A member adds a round to the histograms when it applies the log entry that makes the round Ready. It leaves out rounds\n\
         that are already Ready on its disk after a restart, or in a snapshot. Durations are in cluster time, so they are the same\n\
         on all members, even on one that catches up later. If the leader changes during a round, they lack the time\n\
         between the old leader's last entry and the election.",
    ),
    ("silhouette_runs", "Rounds", ""),
    ("silhouette_okvs_", "Encodings", "Creation and storage of encodings."),
    ("silhouette_encoding_", "Encodings", "Creation and storage of encodings."),
    ("silhouette_member_", "Node", ""),
    (
        "silhouette_connections",
        "Limits",
        "Connections and calls that count towards a limit, and those that were refused.",
    ),
    ("silhouette_limits_", "Limits", "Connections and calls that count towards a limit, and those that were refused."),
    ("silhouette_pir_", "Private queries", ""),
    (
        "silhouette_mirror_",
        "Mirrors",
        "Only mirrors export these metrics. They also export those for limits, queries, TLS, calls and the process.",
    ),
    (
        "silhouette_series_",
        "Series",
        "Only mirrors export these metrics, for each name in `mirror.series` and `mirror.public_series`.",
    ),
    (
        "silhouette_tls_",
        "TLS",
        "These metrics describe a node with `--tls-dir`. See [access control](../operating/access-control.md).",
    ),
    ("silhouette_memory_", "Memory", "The budget for rounds, and the caches within it."),
    ("silhouette_cache_", "Memory", "The budget for rounds, and the caches within it."),
    ("silhouette_disk_", "Disk", ""),
    ("silhouette_storage_", "Disk", ""),
    ("silhouette_rocksdb_", "RocksDB", "By column family: `log`, `raft`, `rounds`, `chunks`."),
    ("silhouette_http_", "HTTP", ""),
    ("silhouette_grpc_", "gRPC", ""),
    ("grpc_", "gRPC", "The names are those of the Go gRPC middleware, so existing dashboards work."),
    ("process_", "Process", "Only on Linux; a node on macOS leaves them out."),
];

/// Advice for administrators on a metric, where its description is not enough. The alerts are suggestions.
const ADVICE: &[(&str, &str)] = &[
    ("silhouette_ready", "Alert: 0 for 5 minutes on a node that is not shutting down."),
    (
        "silhouette_log_lines_dropped",
        "Alert: above 0. The terminal is paused or the log collector is too slow; the node itself keeps working.",
    ),
    (
        "silhouette_raft_has_leader",
        "Alert: 0 for 1 minute. Without a leader, rounds neither start nor close; Ready rounds can still be read.",
    ),
    ("silhouette_mirror_ready", "Alert: 0 for 5 minutes. `/readyz` says why."),
    ("silhouette_mirror_silence_seconds", "Alert: above 30. At `mirror.contact_timeout`, the mirror stops serving."),
    (
        "silhouette_mirror_rounds_missing",
        "Alert: above 0 for 10 minutes. A list with several parts counts as one round.",
    ),
    ("silhouette_mirror_patterns_refused", "Alert: above 0 for 10 minutes. The log names them."),
    ("silhouette_series_list_number", "Alert: 0 for 15 minutes."),
    ("silhouette_series_list_age_seconds", "Alert: above three times the interval at which you publish."),
    ("silhouette_series_list_changed_timestamp_seconds", "Alert: four days old, for a list that used to change often."),
    ("silhouette_series_signature_expiry_timestamp_seconds", "Alert: less than a quarter of the validity is left."),
    (
        "silhouette_rounds_signature_remaining_ratio",
        "Alert: below 0.25. `silhouettectl series list` shows the expiries.",
    ),
    ("silhouette_series_list_signer", "`signer` is the first eight digits of the public key, or `none`."),
    (
        "silhouette_rounds_lists",
        "`signer` is the first eight digits of the public key, `none`, or `other` beyond 64 signers.",
    ),
    ("silhouette_runs", "Alert: `stalled` above 0 for 15 minutes."),
    ("silhouette_rounds_lists_lost", "Alert: above 0. `silhouettectl cluster status` names the lists."),
    ("silhouette_raft_is_leader", "The sum over all nodes of a cluster should be 1. Alert: 0 or 2 for 1 minute."),
    (
        "silhouette_raft_leader_changes_seen",
        "Alert: more than 3 in 15 minutes. Caused by slow disks, busy CPUs or network problems.",
    ),
    ("silhouette_raft_proposals_pending", "Grows when the disk or another voter is slow."),
    ("silhouette_raft_proposals_failed", "If the rate stays above 0 for minutes, clients have to retry calls."),
    (
        "silhouette_raft_apply_pending",
        "Alert: above 1,000 for 5 minutes. This member's state is stale, and it is not ready.",
    ),
    ("silhouette_raft_peer_lag_entries", "Alert: increasing for 10 minutes. That member is slow, unreachable or down."),
    ("silhouette_raft_ticks_dropped", "The process did not run for a while: it was paused or got no CPU time."),
    (
        "silhouette_raft_storage_failed",
        "Alert: 1. The member serves nothing until it is restarted with a working disk.",
    ),
    (
        "silhouette_raft_snapshots_installed",
        "If a member keeps needing snapshots, it is too slow or `raft.keep_entries` is too low.",
    ),
    (
        "silhouette_raft_commit_duration_seconds",
        "Only the leader records it, so take the `sum` over a cluster's nodes. It leaves out entries that were still \
         uncommitted when their leader was replaced. If it is far above `silhouette_disk_wal_fsync_duration_seconds`, the \
         network or the followers are slow.",
    ),
    ("silhouette_raft_apply_duration_seconds", "Alert: the 99th percentile above 1 s. The disk is slow."),
    (
        "silhouette_raft_log_first_index",
        "The last index minus this one is the number of entries that a member may lag and still catch up without a \
         snapshot.",
    ),
    (
        "silhouette_raft_entries_applied",
        "`publish`, `append_chunk` and `commit_publication` come from publishing workers, and `report_encoding` from \
         rounds on their way to Ready.",
    ),
    ("silhouette_rounds_failed", "Workers must repeat these rounds. `silhouettectl round describe` shows the cause."),
    (
        "silhouette_rounds_failures",
        "Alert: above 0. `stage` is `open` if the round's deadline passed, and `sealed` if the members did not agree \
         on an encoding.",
    ),
    (
        "silhouette_rounds_resealed",
        "Alert: above 0. A member's encoding differs from that of the others: its disk or memory is faulty.",
    ),
    (
        "silhouette_rounds_retired",
        "Alert: above 90 % of `silhouette_rounds_retired_limit`, at which new rounds are refused with \
         `TOO_MANY_ENDED_ROUNDS`.",
    ),
    (
        "silhouette_rounds_held",
        "If it stays below `silhouette_rounds_ready` for minutes, this member can neither fetch nor create an \
         encoding.",
    ),
    (
        "silhouette_member_fenced",
        "Alert: 1. The member serves nothing and must be replaced; `/readyz?verbose` shows the cause.",
    ),
    (
        "silhouette_encoding_degraded_rounds",
        "Alert: above 0 for minutes. A round is damaged on this member and has not been repaired; check the disk.",
    ),
    ("silhouette_round_start_to_ready_seconds", "It includes the wait for the slowest worker."),
    (
        "silhouette_round_workers",
        "Divide the rate of `_sum` by that of `_count` for the average. A round that is sealed early has fewer workers \
         than it expected.",
    ),
    ("silhouette_round_seal_to_ready_seconds", "The time that workers wait after the last publication."),
    (
        "silhouette_okvs_encodes_pending",
        "Alert: above 0 for longer than it takes to encode a round. Encoding is too slow or fails; see the log.",
    ),
    (
        "silhouette_tls_certificate_expiry_timestamp_seconds",
        "Alert: above 0, and less than 20 days ahead of `time()`. `silhouettectl certificates create` renews certificates.",
    ),
    (
        "silhouette_tls_chain_remaining_ratio",
        "Issuers renew when a third is left, so a fifth means that renewal failed.",
    ),
    ("silhouette_tls_revocations", "A node with fewer than the others still lets revoked callers read."),
    ("silhouette_log_audit_refusals_skipped", "More were refused than `log.audit_refusals_per_second`."),
    ("silhouette_tls_reload_failed", "Alert: 1 for 5 minutes. `silhouettectl cluster status` shows the cause."),
    ("silhouette_tls_plaintext_callers", "0 on every node means that plaintext can be refused."),
    ("silhouette_memory_reserved_bytes", "A new round must fit into the rest of `silhouette_memory_budget_bytes`."),
    ("silhouette_cache_load_seconds", "A rate near 1 means that the cache thrashes."),
    (
        "silhouette_memory_budget_bytes",
        "If it is below `silhouette_memory_offered_bytes`, another voter offers less memory and limits the cluster.",
    ),
    (
        "silhouette_disk_free_bytes",
        "Alert: below a fifth of `silhouette_disk_size_bytes`. A full disk stops the member.",
    ),
    ("silhouette_storage_damaged_files", "Alert: above 0. The node may not survive a restart."),
    ("silhouette_disk_writable", "Alert: 0 for 1 minute. The node is not ready."),
    (
        "silhouette_disk_wal_fsync_duration_seconds",
        "Alert: the 99th percentile above 0.1 s. Every publication waits for it.",
    ),
    ("silhouette_rocksdb_pending_compaction_bytes", "If it keeps growing, the disk is too slow for the write load."),
    ("silhouette_rocksdb_write_stopped", "Alert: 1 for 1 minute. This member cannot accept publications."),
    ("silhouette_rocksdb_background_errors_seen", "Alert: above 0. The disk is failing."),
    (
        "silhouette_grpc_refused",
        "`reason` is an error reason from docs/reference/errors.md, or `none` for an error from a library. Exceeded limits show up \
         here first.",
    ),
    (
        "silhouette_grpc_sent_bytes",
        "`GetHint` is for hints, `DownloadEncoding` for downloads, public ones included, and `Query` for answers; \
         `FetchSnapshot` is for snapshots between members.",
    ),
    ("grpc_server_handled", "Alert: `Unavailable` or `Unknown` above 1 % of all calls for 10 minutes."),
    (
        "process_open_fds",
        "Alert: above four fifths of `process_max_fds`. A node that cannot open more files stops accepting connections \
         until some are closed.",
    ),
    ("process_resident_memory_bytes", "Compare it with the cgroup's memory limit."),
];

/// All metrics of a node after each kind of event has happened once.
fn exposition() -> String {
    let metrics = Metrics::default();
    drop(CountedCall::begin(Arc::clone(metrics.calls()), "/silhouette.v1.Rounds/GetRound"));
    metrics.requests().answered(Some("/metrics"), 200);
    let directory = tempfile::tempdir().expect("a temporary directory");
    let store = Store::open(directory.path()).expect("the directory opens");
    let follower = MemberProgress {
        member: MemberId(2),
        matched: LogIndex(0),
        active: true,
        keeps_up: true,
        silence: Duration::ZERO,
        snapshot: false,
    };
    let raft = RaftStatus { progress: vec![follower], ..RaftStatus::initial(LogIndex(0)) };
    let process = Some(ProcessFigures::default());
    let figures = Figures { raft: Some(raft), database: DatabaseFigures::of(&store), process, ..Figures::default() };
    let manifest = Manifest { changed_ms: 1, ..Manifest::default() }.encode_to_vec().into();
    let manifest = Some(ManifestEnvelope { manifest, ..ManifestEnvelope::default() }.encode_to_vec().into());
    let list = ListFigures { number: 1, age: Duration::ZERO, signature_expiry: Some(Duration::ZERO), manifest };
    let mirror = MirrorFigures { lists: [("daily".to_owned(), Some(list))].into(), ..MirrorFigures::default() };
    let of_mirror = Figures { mirror: Some(mirror), ..Figures::default() };
    [of_mirror, figures].map(|figures| metrics.to_text(figures).expect("text is written")).concat()
}

/// The metrics in that text, by name.
fn entries() -> BTreeMap<String, Family> {
    Family::all(&exposition())
}

fn unit(name: &str) -> &'static str {
    UNITS.into_iter().find(|unit| name.ends_with(&format!("_{unit}")) && *unit != "info").unwrap_or("")
}

fn page() -> String {
    let entries = entries();
    let mut page = String::from(
        "# Metrics\n\n\
         `GET /metrics` at a node's HTTP address returns these metrics, as OpenMetrics if the `Accept` header asks\n\
         for it and otherwise in the Prometheus text format. Labels never identify a key, a query or a reader. The only\n\
         label whose values clients choose is `signer`, for the publishers of signed lists.\n\n\
         This page is generated from the code: change the metric, then run `make docs`. See\n\
         [monitoring](../operating/monitoring.md) for logs and traces.\n",
    );
    let mut titles: Vec<&str> = Vec::new();
    for title in AREAS.iter().map(|(_, title, _)| *title) {
        if !titles.contains(&title) {
            titles.push(title);
        }
    }
    let area = |name: &str| {
        AREAS
            .iter()
            .find(|(prefix, ..)| name.starts_with(prefix))
            .map(|(_, title, _)| *title)
            .expect("every metric has a section")
    };
    for title in titles {
        let introduction = AREAS
            .iter()
            .find(|(_, of, introduction)| *of == title && !introduction.is_empty())
            .map(|(.., introduction)| *introduction);
        write!(page, "\n## {title}\n\n").expect("a string takes any text");
        if let Some(introduction) = introduction {
            write!(page, "{introduction}\n\n").expect("a string takes any text");
        }
        page.push_str("| Name | Type | Unit | Labels | Description | Notes and alerts |\n|---|---|---|---|---|---|\n");
        for (name, entry) in entries.iter().filter(|(name, _)| area(name) == title) {
            let labels: Vec<String> = entry.labels.iter().map(|label| format!("`{label}`")).collect();
            let advice = ADVICE.iter().find(|(of, _)| of == name).map_or("", |(_, advice)| *advice);
            writeln!(
                page,
                "| `{}` | {} | {} | {} | {} | {advice} |",
                entry.stored_name(name),
                entry.kind,
                unit(name),
                labels.join(" "),
                entry.help,
            )
            .expect("a string takes any text");
        }
    }
    page
}

#[test]
fn the_generated_page_of_metrics_is_the_one_in_docs() {
    silhouette_pages::check("docs/reference/metrics.md", &page());
}

#[test]
fn names_follow_prometheus_rules() {
    let abbreviations = ["ms", "secs", "msec", "milliseconds", "kb", "mb", "kib", "mib", "percent", "minutes", "hours"];
    for (name, entry) in entries() {
        let kind = entry.kind.as_str();
        assert!(
            ["silhouette_", "grpc_", "process_"].iter().any(|prefix| name.starts_with(prefix)),
            "{name}: whose is it?"
        );
        assert!(
            name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_')),
            "{name}: letters, digits, _"
        );
        assert!(!name.ends_with("_total"), "{name}: a counter gets its suffix, and nothing else has it");
        assert!(
            !name.ends_with("_count") && !name.ends_with("_sum") && !name.ends_with("_bucket"),
            "{name} is a histogram's"
        );
        assert!(!name.split('_').any(|word| abbreviations.contains(&word)), "{name}: base units, in full");
        assert!(!name.contains(kind), "{name}: the type is not part of the name");
        let counts = COUNTING_HISTOGRAMS.contains(&name.as_str());
        assert!(kind != "histogram" || counts || !unit(&name).is_empty(), "{name}: a histogram has a unit");
        assert!(entry.help.len() > 5 && entry.help.ends_with('.'), "{name}: help is a sentence: {}", entry.help);
        for label in &entry.labels {
            assert!(label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_')), "{name}: label {label}");
        }
    }
}

#[test]
fn every_catalogue_entry_exists() {
    let entries = entries();
    for (name, _) in ADVICE {
        assert!(entries.contains_key(*name), "{name} has a description, and there is no such metric");
    }
}
