# Alerts of docs/operating/monitoring.md, for pods that the PodMonitor discovers. The chart replaces MANUAL, or leaves the links out.
groups:
  - name: silhouette-clusters
    rules:
      - alert: SilhouetteClusterStalled
        expr: silhouette_operator_cluster_condition{condition="Stalled"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} needs manual action
          description: The condition Stalled of the SilhouetteCluster says what to do.
          runbook_url: MANUAL/operating/troubleshooting.md#the-cluster-is-stalled-or-a-change-does-not-finish
      - alert: SilhouetteClusterDegraded
        expr: silhouette_operator_cluster_condition{condition="Degraded"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: One more failure may stop cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }}
          description: The condition Degraded of the SilhouetteCluster names the reason.
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-is-not-ready
      # While any node is scraped, SilhouetteNoLeader knows better: the operator alone may be unable to reach them.
      - alert: SilhouetteClusterDown
        expr: >-
          max by (namespace, silhouette_cluster) (silhouette_operator_cluster_condition{condition="Quorate"}) == 0
          unless on (namespace, silhouette_cluster) silhouette_operator_cluster_hibernated == 1
          unless on (namespace, silhouette_cluster) silhouette_raft_has_leader
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is down
          description: No majority of voters answers. The condition Ready of the SilhouetteCluster says why.
          runbook_url: MANUAL/operating/troubleshooting.md#writes-fail-with-no_leader
      - alert: SilhouetteNoLeader
        expr: max by (namespace, silhouette_cluster) (silhouette_raft_has_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} has no leader
          description: Rounds neither start nor become Ready. A majority of voters is down, or they cannot reach each other.
          runbook_url: MANUAL/operating/troubleshooting.md#writes-fail-with-no_leader
      - alert: SilhouetteFailedCalls
        expr: >-
          sum by (namespace, silhouette_cluster)
          (rate(grpc_server_handled_total{silhouette_cluster!="", grpc_code=~"Unavailable|Unknown"}[5m]))
          / sum by (namespace, silhouette_cluster) (rate(grpc_server_handled_total{silhouette_cluster!=""}[5m])) > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 1 % of the calls to {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} fail
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-is-not-ready
  - name: silhouette-nodes
    rules:
      - alert: SilhouetteNodeAway
        expr: up{silhouette_cluster!=""} == 0 or silhouette_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} is not Ready
          description: One more failure may stop the cluster. The condition Degraded says why the node is away.
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-is-not-ready
      - alert: SilhouetteMemberFenced
        expr: silhouette_member_fenced == 1
        labels:
          severity: critical
        annotations:
          summary: The pairs of {{ $labels.namespace }}/{{ $labels.pod }} are wrong, and it serves nothing
          runbook_url: MANUAL/operating/troubleshooting.md#a-member-is-fenced-or-degraded
      - alert: SilhouetteEncodingDamaged
        expr: silhouette_encoding_degraded_rounds > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} cannot repair a damaged encoding
          runbook_url: MANUAL/operating/troubleshooting.md#a-member-is-fenced-or-degraded
      - alert: SilhouettePairsOverdue
        expr: max by (namespace, silhouette_cluster) (silhouette_rounds_with_overdue_pairs) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} keeps the pairs of Ready rounds for too long
          description: Pairs are destroyed only once a majority of the nodes has stored the encoding.
          runbook_url: MANUAL/operating/troubleshooting.md#a-disk-is-full-or-broken
      - alert: SilhouetteStorageFailed
        expr: silhouette_raft_storage_failed == 1 or silhouette_disk_writable == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} cannot write to its disk
          runbook_url: MANUAL/operating/troubleshooting.md#a-disk-is-full-or-broken
      - alert: SilhouetteDiskFillsUp
        expr: silhouette_disk_free_bytes / silhouette_disk_size_bytes < 0.2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} has {{ $value | humanizePercentage }} left
          runbook_url: MANUAL/operating/troubleshooting.md#a-disk-is-full-or-broken
      - alert: SilhouetteSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (namespace, silhouette_cluster, pod, le)
          (rate(silhouette_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} delays every publication
          runbook_url: MANUAL/operating/troubleshooting.md#elections-are-frequent-or-a-node-is-slow
      - alert: SilhouetteWritesStopped
        expr: silhouette_rocksdb_write_stopped == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} cannot keep up
          runbook_url: MANUAL/operating/troubleshooting.md#elections-are-frequent-or-a-node-is-slow
      - alert: SilhouetteElections
        expr: increase(silhouette_raft_leader_changes_seen_total[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: The leader of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} changes again and again
          runbook_url: MANUAL/operating/troubleshooting.md#elections-are-frequent-or-a-node-is-slow
      - alert: SilhouetteMemberBehind
        expr: silhouette_raft_apply_pending > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.pod }} cannot keep up
          runbook_url: MANUAL/operating/troubleshooting.md#elections-are-frequent-or-a-node-is-slow
      - alert: SilhouetteRoundsMissing
        expr: silhouette_rounds_ready > silhouette_rounds_held
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} cannot fetch or load an encoding
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-is-not-ready
      - alert: SilhouetteEncodingsWait
        expr: silhouette_okvs_encodes_pending > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Rounds wait for their encoding on {{ $labels.namespace }}/{{ $labels.pod }}
          runbook_url: MANUAL/operating/troubleshooting.md#rounds-are-refused-or-take-long-to-encode
      - alert: SilhouetteMemoryReserved
        expr: silhouette_memory_reserved_bytes / silhouette_memory_budget_bytes > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} may refuse the next round
          runbook_url: MANUAL/operating/troubleshooting.md#rounds-are-refused-or-take-long-to-encode
      # Nodes of version 0.2 lack the ratio; for them only the 20 days count.
      - alert: SilhouetteCertificateExpires
        expr: >-
          silhouette_tls_certificate_expiry_timestamp_seconds > 0
          and silhouette_tls_certificate_expiry_timestamp_seconds - time() < 20 * 86400
          unless silhouette_tls_chain_remaining_ratio >= 0.2
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.namespace }}/{{ $labels.pod }} expires soon
          description: The certificate of the node or one of its CAs expires at {{ $value | humanizeTimestamp }}.
          runbook_url: MANUAL/operating/troubleshooting.md#a-certificate-is-about-to-expire
      - alert: SilhouetteTlsFiles
        expr: silhouette_tls_reload_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} cannot use its new TLS files
          runbook_url: MANUAL/operating/troubleshooting.md#a-certificate-is-about-to-expire
  - name: silhouette-mirrors
    rules:
      # Pods that do not run are not scraped, so only the operator knows of them.
      - alert: SilhouetteNoMirrorReady
        expr: >-
          max by (namespace, mirror_of) (silhouette_mirror_ready or 0 * up{mirror_of!=""}
          or label_replace(silhouette_operator_mirrors_ready and silhouette_operator_mirrors_wanted > 0,
          "mirror_of", "$1", "silhouette_cluster", "(.*)")) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No mirror of {{ $labels.namespace }}/{{ $labels.mirror_of }} is ready
          description: Readers who use the mirrors get no answer.
          runbook_url: MANUAL/operating/troubleshooting.md#a-mirror-is-not-ready
      - alert: SilhouetteMirrorBehind
        expr: >-
          up{mirror_of!=""} == 0 or silhouette_mirror_ready == 0 or silhouette_mirror_rounds_missing > 0
          or silhouette_mirror_patterns_refused > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Mirror {{ $labels.namespace }}/{{ $labels.pod }} is down, out of contact, or cannot copy a round
          description: Its log and its /readyz?verbose give the reason.
          runbook_url: MANUAL/operating/troubleshooting.md#a-mirror-is-behind
      - alert: SilhouetteMirrorOutOfContact
        expr: silhouette_mirror_silence_seconds > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: No node has answered mirror {{ $labels.namespace }}/{{ $labels.pod }} for {{ $value | humanizeDuration }}
          description: By default it now serves only public lists, marked as possibly old, and those for a day.
          runbook_url: MANUAL/operating/troubleshooting.md#a-mirror-is-out-of-contact
      - alert: SilhouetteMirrorsOverloaded
        expr: >-
          sum by (namespace, mirror_of) (rate(silhouette_grpc_refused_total{mirror_of!="", reason=~"TOO_MANY_.*"}[5m]))
          / sum by (namespace, mirror_of) (rate(grpc_server_handled_total{mirror_of!=""}[5m])) > 0.01
          or sum by (namespace, mirror_of) (rate(silhouette_connections_refused_total{mirror_of!=""}[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The mirrors of {{ $labels.namespace }}/{{ $labels.mirror_of }} refuse connections, or more than 1 % of their calls
          runbook_url: MANUAL/operating/troubleshooting.md#mirrors-refuse-or-fail-calls
      - alert: SilhouetteMirrorFailedCalls
        expr: >-
          sum by (namespace, mirror_of) (rate(grpc_server_handled_total{mirror_of!="", grpc_code=~"Unavailable|Unknown"}[5m]))
          / sum by (namespace, mirror_of) (rate(grpc_server_handled_total{mirror_of!=""}[5m])) > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 1 % of the calls to the mirrors of {{ $labels.namespace }}/{{ $labels.mirror_of }} fail
          runbook_url: MANUAL/operating/troubleshooting.md#mirrors-refuse-or-fail-calls
  - name: silhouette-lists
    rules:
      - alert: SilhouetteListMissing
        expr: max by (namespace, mirror_of, series) (silhouette_series_list_number) == 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: No mirror of {{ $labels.namespace }}/{{ $labels.mirror_of }} has a list of {{ $labels.series }}
          description: The series was never published, was deleted or lost, is mistyped, or cannot be copied.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-missing
      - alert: SilhouetteListStale
        expr: max by (namespace, silhouette_cluster, series) (silhouette_operator_list_fresh) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The list {{ $labels.series }} of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is stale
          description: status.lists of the SilhouetteCluster says why its job fails.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-stale
      # For lists without a known schedule: a list that changed several times this week has not changed for two days.
      - alert: SilhouetteListNotReplaced
        expr: >-
          min by (namespace, mirror_of, series) (silhouette_series_list_age_seconds) > 2 * 86400
          and changes((max by (namespace, mirror_of, series) (silhouette_series_list_number) > 0)[7d:1h]) >= 3
        labels:
          severity: warning
        annotations:
          summary: The mirrors of {{ $labels.namespace }}/{{ $labels.mirror_of }} serve a list of {{ $labels.series }} that is {{ $value | humanizeDuration }} old
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-stale
      - alert: SilhouetteSignatureExpires
        expr: min by (namespace, silhouette_cluster) (silhouette_rounds_signature_remaining_ratio) < 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The signature of a list in {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} expires soon
          description: Readers who have the public key then get errors. silhouettectl series list shows the expiries.
          runbook_url: MANUAL/operating/troubleshooting.md#a-signature-is-about-to-expire
      # Likewise with less than a quarter of the validity left. A mirror may serve an older list than the nodes.
      - alert: SilhouetteMirroredSignatureExpires
        expr: >-
          min by (namespace, mirror_of, series) (silhouette_series_signature_expiry_timestamp_seconds
          and silhouette_series_signature_expiry_timestamp_seconds - time() < silhouette_series_list_age_seconds / 3)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A mirror of {{ $labels.namespace }}/{{ $labels.mirror_of }} serves a list of {{ $labels.series }} whose signature expires soon
          description: Readers who have the public key get errors from {{ $value | humanizeTimestamp }} on.
          runbook_url: MANUAL/operating/troubleshooting.md#a-signature-is-about-to-expire
  - name: silhouette-operator
    rules:
      - alert: SilhouetteOperatorAway
        expr: absent(silhouette_operator_is_leader == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No operator manages the Silhouette clusters
          description: Repairs, scaling and updates wait, and neither certificates nor the keys that verify tokens are renewed.
          runbook_url: MANUAL/operating/troubleshooting.md#the-operator-is-down
      - alert: SilhouetteOperatorFails
        expr: increase(silhouette_operator_reconciles_total{outcome="failed"}[10m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator cannot observe a Silhouette cluster; its log has the error
          runbook_url: MANUAL/operating/troubleshooting.md#the-operator-is-down
