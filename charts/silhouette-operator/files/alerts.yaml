# Alerts of docs/operating/monitoring.md, for pods that the PodMonitor discovers. The chart replaces MANUAL, or leaves the links out.
# Rules that compare the present with earlier samples lose that history after a day without samples.
# The order within a group matters, since some rules use the results of earlier ones.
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
      # Without an operator, the cluster is down if no node can be scraped.
      - alert: SilhouetteClusterDown
        expr: >-
          (max by (namespace, silhouette_cluster) (silhouette_operator_cluster_condition{condition="Quorate"})
          or max by (namespace, silhouette_cluster) (up{silhouette_cluster!=""})) == 0
          unless on (namespace, silhouette_cluster) silhouette_operator_cluster_hibernated == 1
          unless on (namespace, silhouette_cluster) silhouette_raft_has_leader
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is down
          description: No majority of voters answers. On Kubernetes, the condition Ready of the SilhouetteCluster says why.
          runbook_url: MANUAL/operating/troubleshooting.md#writes-fail-with-no_leader
      # If the last node fails too, this keeps firing until SilhouetteClusterDown does.
      - alert: SilhouetteNoLeader
        expr: >-
          max by (namespace, silhouette_cluster) (silhouette_raft_has_leader) == 0
          or (max by (namespace, silhouette_cluster) (ALERTS{alertname="SilhouetteNoLeader", alertstate="firing"})
          and on (namespace, silhouette_cluster) ALERTS{alertname="SilhouetteClusterDown", alertstate="pending"})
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
          description: One more failure may stop the cluster. The condition Degraded says why the node is unavailable.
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
      - alert: SilhouetteFilesDamaged
        expr: silhouette_storage_damaged_files > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} has damaged files that it cannot repair
          description: It still serves, but may not start again. Replace it while the other members are healthy.
          runbook_url: MANUAL/operating/troubleshooting.md#a-data-directory-is-damaged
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
          summary: The leader of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} keeps changing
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
          summary: The lists in service fill the memory of {{ $labels.namespace }}/{{ $labels.pod }}
          description: The cluster may refuse the next list, and any large round.
          runbook_url: MANUAL/operating/troubleshooting.md#rounds-are-refused-or-take-long-to-encode
      - alert: SilhouetteRoundOversized
        expr: silhouette_rounds_oversized > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} has too little memory to encode or load a round
          description: Nothing is lost. silhouettectl cluster status names the round.
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-has-too-little-memory
      # Misses alone are harmless: a small table loads at once. So this goes by the time that they take.
      - alert: SilhouetteCacheThrashes
        expr: rate(silhouette_cache_load_seconds_total[5m]) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.namespace }}/{{ $labels.pod }} spends most of its time refilling its {{ $labels.cache }} cache
          description: The rounds in use do not fit into its memory together, so lookups or publications are slow.
          runbook_url: MANUAL/operating/troubleshooting.md#a-node-has-too-little-memory
      - alert: SilhouetteRoundsAbandoned
        expr: max by (namespace, silhouette_cluster) (silhouette_rounds_blocking) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Abandoned rounds leave no room for new ones in cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }}
          runbook_url: MANUAL/operating/troubleshooting.md#rounds-are-refused-or-take-long-to-encode
      # Kubernetes restarts a failed worker within five minutes, so a run that stays stalled for longer needs a person.
      - alert: SilhouetteRunStalled
        expr: max by (namespace, silhouette_cluster) (silhouette_runs{state="stalled"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A run in cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is waiting for a worker that has failed or is gone
          description: silhouettectl run list names the run and the worker.
          runbook_url: MANUAL/operating/troubleshooting.md#a-run-is-stalled
      - alert: SilhouetteEndedRoundsNearLimit
        expr: max by (namespace, silhouette_cluster) (silhouette_rounds_retired / (silhouette_rounds_retired_limit > 0)) > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} ends almost as many rounds per day as its memory allows
          runbook_url: MANUAL/operating/troubleshooting.md#rounds-are-refused-or-take-long-to-encode
      - alert: SilhouetteCertificateExpires
        expr: >-
          silhouette_tls_certificate_expiry_timestamp_seconds > 0
          and silhouette_tls_certificate_expiry_timestamp_seconds - time() < 20 * 86400
          and silhouette_tls_chain_remaining_ratio < 0.2
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.namespace }}/{{ $labels.pod }} expires soon
          description: The certificate of the node or one of its CAs expires at {{ $value | humanizeTimestamp }}.
          runbook_url: MANUAL/operating/troubleshooting.md#a-certificate-is-about-to-expire
      - alert: SilhouetteCertificateExpired
        expr: (silhouette_tls_certificate_expiry_timestamp_seconds > 0) <= time()
        labels:
          severity: critical
        annotations:
          summary: A certificate of {{ $labels.namespace }}/{{ $labels.pod }} has expired
          description: Clients and other nodes have refused it since {{ $value | humanizeTimestamp }}.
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
          description: By default it now serves only public lists, marks them as possibly old, and stops after a day.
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
      # The lists in service by their signers, according to the node and the mirror that are furthest ahead.
      - record: silhouette:lists:by_signer
        expr: >-
          sum by (namespace, silhouette_cluster, mirror_of, series, signer) (
          (silhouette_rounds_lists and ignoring (signer) topk by (namespace, silhouette_cluster) (1, silhouette_raft_proposals_applied_total))
          or (silhouette_series_list_signer and ignoring (signer) topk by (namespace, mirror_of, series) (1, silhouette_series_list_number)))
      - alert: SilhouetteListMissing
        expr: max by (namespace, mirror_of, series) (silhouette_series_list_number) == 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: No mirror of {{ $labels.namespace }}/{{ $labels.mirror_of }} has a list of {{ $labels.series }}
          description: The series was never published, was deleted or lost, is mistyped, or cannot be copied.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-missing
      - record: silhouette:lists:count
        expr: sum by (namespace, silhouette_cluster) (silhouette:lists:by_signer{silhouette_cluster!=""})
      # The highest count of the last day. It is kept for as long as readers miss a list.
      - record: silhouette:lists:expected_count
        expr: >-
          (last_over_time(silhouette:lists:expected_count[1d])
          and on (namespace, silhouette_cluster) last_over_time(ALERTS{alertname="SilhouetteListGone"}[1d]))
          or max_over_time(silhouette:lists:count[1d])
      # Nodes do not know which series should exist, so only failing readers tell a loss from a deliberate deletion.
      - alert: SilhouetteListGone
        expr: >-
          silhouette:lists:count < silhouette:lists:expected_count
          and on (namespace, silhouette_cluster) increase(grpc_server_handled_total{grpc_method="GetShape", grpc_code="NotFound"}[1h]) > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: A list of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is gone, and lookups fail with ROUND_NOT_FOUND
          description: A series was deleted, has reached the end of its retention, or was lost with the cluster.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-missing
      - alert: SilhouetteListLost
        expr: max by (namespace, silhouette_cluster) (silhouette_rounds_lists_lost) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No node of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} has an intact copy of a list
          description: Readers get the previous list, or errors. silhouettectl cluster status names the damaged list.
          runbook_url: MANUAL/operating/troubleshooting.md#a-round-is-lost
      - alert: SilhouetteListUnreadable
        expr: max by (namespace, silhouette_cluster, series) (silhouette_operator_list_readable) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Readers cannot use the list {{ $labels.series }} of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }}
          description: It is missing, has expired, or has the wrong signer. The condition ListsFresh of the SilhouetteCluster says which.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-unreadable
      - alert: SilhouetteListStale
        expr: max by (namespace, silhouette_cluster, series) (silhouette_operator_list_fresh) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The list {{ $labels.series }} of {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} is stale, or its changed settings are not published yet
          description: status.lists of the SilhouetteCluster says why its job fails.
          runbook_url: MANUAL/operating/troubleshooting.md#a-list-is-stale
      # The operator's figure gets the labels of the mirrors, so that a list raises one alert.
      - record: silhouette:lists:changed_timestamp_seconds
        expr: >-
          max by (namespace, mirror_of, series) (silhouette_series_list_changed_timestamp_seconds
          or label_replace(silhouette_operator_list_changed_timestamp_seconds, "mirror_of", "$1", "silhouette_cluster", "(.+)"))
      # A list that was published several times this week has not been for two days. Or its entries, which used to change as
      # often, have been the same for four days, which allows for a feed that rests over a long weekend.
      # The alert then remembers itself, since those changes leave the week.
      - alert: SilhouetteListNotReplaced
        expr: >-
          min by (namespace, mirror_of, series) (silhouette_series_list_age_seconds) > 2 * 86400
          and on (namespace, mirror_of, series)
          (changes((max by (namespace, mirror_of, series) (silhouette_series_list_number) > 0)[7d:1h]) >= 3
          or last_over_time(ALERTS{alertname="SilhouetteListNotReplaced"}[1d]))
          or on (namespace, mirror_of, series) label_replace(
          time() - silhouette:lists:changed_timestamp_seconds > 4 * 86400
          and on (namespace, mirror_of, series)
          (changes(silhouette:lists:changed_timestamp_seconds[9d:1h]) >= 3
          or last_over_time(ALERTS{alertname="SilhouetteListNotReplaced", cause="SameEntries"}[1d])),
          "cause", "SameEntries", "", "")
        labels:
          severity: warning
        annotations:
          summary: The list {{ $labels.series }} of {{ $labels.namespace }}/{{ $labels.mirror_of }} has not changed for {{ $value | humanizeDuration }}
          description: Its publishing job has stopped, or its source is no longer updated.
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
      - alert: SilhouetteSignatureExpired
        expr: min by (namespace, silhouette_cluster) (silhouette_rounds_signature_remaining_ratio) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The signature of a list in {{ $labels.namespace }}/{{ $labels.silhouette_cluster }} has expired
          description: Readers who have the public key get errors. silhouettectl series list shows the expiries.
          runbook_url: MANUAL/operating/troubleshooting.md#a-signature-is-about-to-expire
      - alert: SilhouetteMirroredSignatureExpired
        expr: min by (namespace, mirror_of, series) (silhouette_series_signature_expiry_timestamp_seconds) <= time()
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A mirror of {{ $labels.namespace }}/{{ $labels.mirror_of }} serves a list of {{ $labels.series }} whose signature has expired
          description: Readers who have the public key have been getting errors since {{ $value | humanizeTimestamp }}.
          runbook_url: MANUAL/operating/troubleshooting.md#a-signature-is-about-to-expire
      # Since when a signer has had more lists than were accepted, while another has had fewer.
      - record: silhouette:lists:signer_changed_timestamp_seconds
        expr: >-
          (last_over_time(silhouette:lists:signer_changed_timestamp_seconds[1d]) or 0 * silhouette:lists:by_signer + time())
          and (silhouette:lists:by_signer > 0 unless silhouette:lists:by_signer <= max_over_time(silhouette:lists:accepted_by_signer[1d]))
          and ignoring (signer) (max_over_time(silhouette:lists:accepted_by_signer{signer!="none"}[1d])
          unless silhouette:lists:by_signer >= max_over_time(silhouette:lists:accepted_by_signer[1d]))
      # A new signer is accepted after 30 days. The rule repeats its own result until then, so it needs no long retention.
      - record: silhouette:lists:accepted_by_signer
        expr: >-
          (max_over_time(silhouette:lists:accepted_by_signer[1d])
          and ignoring (signer) time() - silhouette:lists:signer_changed_timestamp_seconds < 30 * 86400)
          or (silhouette:lists:by_signer unless ignoring (signer) time() - silhouette:lists:signer_changed_timestamp_seconds < 30 * 86400)
      # For the entries of spec.lists, the operator knows whether the change was intended.
      - alert: SilhouetteSignerChanged
        expr: >-
          (silhouette:lists:signer_changed_timestamp_seconds
          unless on (namespace, silhouette_cluster)
          count by (namespace, silhouette_cluster) (silhouette_operator_list_readable) >= silhouette:lists:count
          unless on (namespace, mirror_of, series)
          label_replace(silhouette_operator_list_readable, "mirror_of", "$1", "silhouette_cluster", "(.*)"))
          or max by (namespace, silhouette_cluster, series) (silhouette_operator_list_signer_changed_timestamp_seconds)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A list of {{ $labels.namespace }}/{{ or $labels.silhouette_cluster $labels.mirror_of }} has a new signer
          description: Readers who have only the earlier public key have been getting errors since {{ $value | humanizeTimestamp }}.
          runbook_url: MANUAL/operating/troubleshooting.md#the-signer-has-changed
  - name: silhouette-operator
    rules:
      - alert: SilhouetteOperatorAway
        expr: absent(silhouette_operator_is_leader == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No operator manages the Silhouette clusters
          description: Repairs, scaling and updates wait, and neither certificates nor the keys that verify tokens are renewed. A list that the operator was publishing or retrying is not published again, since its CronJob stays suspended.
          runbook_url: MANUAL/operating/troubleshooting.md#the-operator-is-down
      # Pods that do not exist are not scraped, so SilhouetteClusterDown needs the operator to notice their absence.
      - alert: SilhouetteNothingRuns
        expr: absent(silhouette_operator_is_leader == 1) and absent(up{silhouette_cluster!=""})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Neither the operator nor any Silhouette node runs
          description: All clusters are down, and nothing repairs them.
          runbook_url: MANUAL/operating/troubleshooting.md#the-operator-is-down
      - alert: SilhouetteOperatorFails
        expr: increase(silhouette_operator_reconciles_total{outcome="failed"}[10m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator cannot observe a Silhouette cluster; its log has the error
          runbook_url: MANUAL/operating/troubleshooting.md#the-operator-is-down
