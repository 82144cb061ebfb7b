# Alerts for Prometheus. Each includes a remedy.
groups:
  - name: quorate
    rules:
      - alert: QuorateMemberDown
        expr: up{job="quorate"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.instance }} does not answer"
          description: The store works as long as a majority of its members does. Start this one again.
      - alert: QuorateNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.instance }} has no leader"
          description: It refuses writes. Either a majority is down, or it cannot reach the others.
      - alert: QuorateTwoClusters
        expr: quorate_standing_by{reason="other-cluster"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.instance }} is in another cluster than its peers"
          description: It serves no clients. quoratectl recover shows both clusters, and keeps one.
      - alert: QuorateMemberStandingBy
        expr: quorate_standing_by{reason!="other-cluster"} == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.instance }} stands by: {{ $labels.reason }}"
          description: It serves no clients. quoratectl doctor says why, and whether to run quoratectl recover.
      - alert: QuorateMemberCorrupt
        expr: etcd_debugging_server_alarms{alarm_type="CORRUPT"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The data of member {{ $labels.instance }} differ from those of the others"
          description: The store refuses writes. quoratectl doctor says which member to replace.
      - alert: QuorateDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of member {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync"
          description: Each write waits for a majority of the disks. See what else uses this one.
      - alert: QuorateMemberSaturated
        expr: quorate_saturated_seconds > 30
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.instance }} has been overloaded for {{ $value | humanizeDuration }}"
          description: Requests are slow, and dead instances and locks expire late. Give it more processor time, or find the load with quoratectl doctor.
      - alert: QuorateGreedyClient
        expr: quorate_greedy_client_requests > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A client at {{ $labels.address }} asks more of {{ $labels.instance }} than it can do"
          description: Its requests wait or are refused, and other clients go first. Limit the requests that it keeps open.
      - alert: QuorateDatabaseNearQuota
        expr: etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The database of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its quota"
          description: At 100% the store refuses writes. Compact and defragment it, or raise the quota. With automatic compaction, a full store recovers by itself, but only once less than half of the quota is in use, which can take hours.
      - alert: QuorateCertificateExpiring
        expr: quorate_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.usage }} certificate of {{ $labels.instance }} for {{ $labels.listener }}s expires within a week"
          description: New connections will then fail. Replace the file; no restart is needed.
      - alert: QuorateCertificateReloadFailed
        expr: quorate_certificate_reload_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot load its new certificates for {{ $labels.listener }}s"
          description: The old certificates and revocations stay in use until it restarts. Its log says why.
      - alert: QuorateBackupFailing
        expr: increase(quorate_backup_failures_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.instance }} cannot save its backups"
          description: Its log gives the reason. Check the free space and the permissions of --backup-dir.
      - alert: QuorateBackupCommandFailing
        expr: quorate_backup_command_failing == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The command after the backups of member {{ $labels.instance }} fails"
          description: Its backups may exist only on its own disk. Its log has the output of --backup-command.
      - alert: QuorateBackupOverdue
        expr: >-
          time() - quorate_backup_last_success_timestamp_seconds
          > 2 * (quorate_backup_interval_seconds > 0) + 60
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.instance }} has saved no backup for two intervals"
          description: Check its log and its clock, and save a backup with quoratectl snapshot save meanwhile.

  - name: quorate-aggregator
    rules:
      - alert: QuorateAggregatorDown
        expr: up{job="quorate-aggregator"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Aggregator {{ $labels.instance }} does not answer"
          description: Start it again. Meanwhile another replica that is in sync sends the results, if there is one.
      - alert: QuorateAggregatorAbsent
        # The second part sees targets that have vanished, and the third a shard set whose replicas all have.
        expr: >-
          max by (job) (up{job="quorate-aggregator"}) == 0
          or max by (job) (max_over_time(up{job="quorate-aggregator"}[1h])) unless max by (job) (up{job="quorate-aggregator"})
          or count by (job) (count by (job, shard_set) (quorate_aggregator_is_leader)) < max by (job) (quorate_aggregator_shard_sets)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No replica of an aggregator runs"
          description: Receivers get nothing new from it, so alerts that read its results may be wrong. quoratectl doctor names the instances.
      - alert: QuorateAggregatorNoLeader
        expr: sum by (job, shard_set) (quorate_aggregator_is_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Nobody leads shard set {{ $labels.shard_set }}"
          description: Senders are asked to retry. Only a replica that is in sync can take over, and it needs the store for that.
      - alert: QuorateAggregatorSeveralLeaders
        expr: sum by (job, shard_set) (quorate_aggregator_is_leader) > 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} instances lead shard set {{ $labels.shard_set }}"
          description: They use different stores or prefixes, so that results are sent twice.
      - alert: QuorateAggregatorResultsLate
        expr: >-
          quorate_aggregator_window_lag_seconds > 2 * quorate_aggregator_window_seconds
          and on (job, instance) quorate_aggregator_is_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Results of {{ $labels.window }} windows are {{ $value | humanizeDuration }} late"
          description: A receiver takes none, or windows wait for a sender. quoratectl aggregator status says which.
      - alert: QuorateAggregatorReceiverStale
        # It has no `for`, so that it precedes alerts that wait for a minute. Only leaders have the metrics.
        # The second part takes the age by the time of the scrape, and so trusts no aggregator's clock.
        # The aggregator itself may hold pass-through samples for 70 s, so those get that much more.
        expr: >-
          quorate_aggregator_receiver_overdue_seconds{kind="results"} > 30
          or quorate_aggregator_receiver_overdue_seconds > 100
          or timestamp(quorate_aggregator_receiver_newest_timestamp_seconds{kind="results"})
          - quorate_aggregator_receiver_newest_timestamp_seconds - quorate_aggregator_receiver_usual_age_seconds > 30
          or timestamp(quorate_aggregator_receiver_newest_timestamp_seconds)
          - quorate_aggregator_receiver_newest_timestamp_seconds - quorate_aggregator_receiver_usual_age_seconds > 100
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} late with {{ $labels.kind }} for {{ $labels.url }}"
          description: Alerts that read them may be wrong. quoratectl doctor names the cause, such as a sender, overload, a clock or the receiver.
      - alert: QuorateAggregatorReceiverStale
        expr: >-
          quorate_aggregator_receiver_overdue_seconds{kind="pass-through"} > 30
          or timestamp(quorate_aggregator_receiver_newest_timestamp_seconds{kind="pass-through"})
          - quorate_aggregator_receiver_newest_timestamp_seconds - quorate_aggregator_receiver_usual_age_seconds > 30
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} late with {{ $labels.kind }} for {{ $labels.url }}"
          description: Alerts that read them may be wrong. After an outage they can wait 70 s for older samples. quoratectl doctor names the cause.
      - alert: QuorateAggregatorSenderLate
        expr: quorate_aggregator_sender_lag_seconds > 45
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A sender of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: The results that it alone feeds are as late, and others lack its gauges. quoratectl doctor names it.
      - alert: QuorateAggregatorOutputsWaiting
        expr: quorate_aggregator_backlog_wait_seconds > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Outputs of {{ $labels.instance }} have waited {{ $value | humanizeDuration }} for a backlog"
          description: Their sender is silent or behind, so alerts on them are blind. quoratectl doctor names one. If the sender is gone for good, this ends after 45 minutes.
      - alert: QuorateAggregatorReceiverFailing
        expr: >-
          quorate_aggregator_receiver_is_failing == 1
          and on (job, instance) quorate_aggregator_is_leader == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.url }} takes no results"
          description: They are kept up to 4 GiB. Then the oldest are dropped if other receivers or tenants are served; otherwise senders are asked to retry.
      - alert: QuorateAggregatorResultsRefused
        expr: >-
          rate(quorate_aggregator_rejected_samples_total[5m])
          > 0.1 * rate(quorate_aggregator_sent_samples_total[5m])
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.url }} refuses {{ $value | humanize }} results a second for good"
          description: They are lost there. quorate_aggregator_lost_samples_total and the leader's log say why.
      - alert: QuorateAggregatorSamplesRefused
        expr: >-
          rate(quorate_aggregator_refused_samples_total{cause!~"repeated|over_budget"}[5m])
          > on (job, instance) group_left 0.001 * rate(quorate_aggregator_samples_total[5m])
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leaves out {{ $value | humanize }} samples a second: {{ $labels.cause }}"
          description: Results lack them. Senders are too slow, their clocks are wrong, or there are too many series.
      # Late gauges, quantiles and native histograms that a rule leaves alone are right as they are.
      - alert: QuorateAggregatorSeriesNotAggregated
        expr: sum by (job, rule, cause) (quorate_aggregator_unaggregated_series{cause=~"unknown_type|series_limit"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The rule {{ $labels.rule }} leaves {{ $value | humanize }} series alone: {{ $labels.cause }}"
          description: >-
            {{ if eq $labels.cause "unknown_type" }}Add "type: gauge" or "type: counter" to the rule.{{ else }}Raise --max-series, or narrow the rules.{{ end }}
            Until then they pass through, and averages and results with a name of their own lack them.
      - alert: QuorateRuleSavingLost
        expr: max by (job, rule, label) (quorate_aggregator_rule_saving_is_lost) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The rule {{ $labels.rule }} no longer saves series, because of the new label {{ $labels.label }}"
          description: If nothing reads the label, add it to the rule's "without". quoratectl doctor shows how many series it costs.
      - alert: QuorateBudgetExceeded
        expr: max by (job, budget, pool, metric, label) (quorate_aggregator_budget_exceeded) > 0
        labels: { severity: warning }
        annotations:
          summary: "The budget {{ $labels.budget }} {{ $labels.pool }} rejects new series of {{ $labels.metric }}{{ with $labels.label }}, by the label {{ . }}{{ end }}"
          description: Its known series go on. Remove the label by a rule, or raise the budget. See quoratectl aggregator budgets.
      - alert: QuorateAggregatorNoSamples
        expr: rate(quorate_aggregator_samples_total[5m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} takes no samples"
          description: No sender writes to its shard set, or it gets no entries from its leader.
      - alert: QuorateAggregatorOutOfSync
        expr: quorate_aggregator_is_in_sync == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not in sync with its leader"
          description: It cannot take over. Replicas must reach each other at their --advertise-url. Its /status says why.
      - alert: QuorateAggregatorTotalsRestarted
        expr: time() - (quorate_aggregator_lost_state_timestamp_seconds > 0) < 900
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has begun to lead without the state of its shard set"
          description: No replica had it. Open windows and unsent samples are lost, and totals restart from 0, which rate() treats as a counter reset.
      - alert: QuorateAggregatorRulesUncertain
        expr: quorate_aggregator_rules_silent_seconds > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not heard of the store for {{ $value | humanizeDuration }}"
          description: It accepts and sends samples under the rules that it has. Changes of rules, shards and leaders wait for the store.
      - alert: QuorateAggregatorRulesFileRejected
        expr: quorate_aggregator_rules_file_rejected == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Aggregator {{ $labels.instance }} cannot use its --rules-file"
          description: The last valid rules stay in force. The aggregator's log says what is wrong with the file.
      - alert: QuorateAggregatorRulesLost
        expr: quorate_aggregator_rules_are_lost == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} uses rules that the store has lost"
          description: It forgets them if it restarts. Apply the rule files again, or restore a backup that has them.
      - alert: QuorateAggregatorRulesLate
        expr: increase(quorate_aggregator_late_rule_changes_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} heard of a change of the rules too late"
          description: Some results follow the rules of before. Change rules with a longer propagation delay.
      - alert: QuorateLabelExploding
        expr: max by (metric, label, sender_job, state) (quorate_aggregator_exploding_series{state!="removed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.label }} gives {{ $labels.metric }} of {{ $labels.sender_job }} {{ $value | humanize }} series"
          description: "`quoratectl rules explosions` shows the rule that would remove the label, or why there is none."

  - name: quorate-router
    rules:
      - alert: QuorateRouterDown
        expr: up{job="quorate-router"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Router {{ $labels.instance }} does not respond"
          description: Senders use the other routers. Start this one before those fail, too.
      - alert: QuorateRouterNotReady
        expr: quorate_router_is_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Router {{ $labels.instance }} accepts no samples"
          description: It cannot read the store, or the placement needs an upgrade. Its /status says which.
      - alert: QuorateRouterShardSetDown
        expr: max by (job, instance, shard_set) (quorate_router_replica_is_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reaches no replica of shard set {{ $labels.shard_set }}"
          description: It asks senders to retry, which holds back the samples of all shard sets; with --down-shard-set drop, those of this set are lost instead. Start a replica of that set.
      - alert: QuorateRouterReplicaDown
        expr: quorate_router_replica_is_up == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver to {{ $labels.replica }}"
          description: The router depends on the other replicas of that shard set. The router's /status says why.

  # Every agent reports the whole catalog, so alerts on services take one value for all agents.
  - name: quorate-agent
    rules:
      - alert: QuorateAgentDown
        expr: up{job="quorate-agent"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Agent {{ $labels.instance }} does not respond"
          description: Unless another agent serves its node, the node's instances are critical. Start it again.
      - alert: QuorateServiceNoHealthyInstance
        # An agent with a stale catalog must not hide a failure. Maintenance alone is no failure.
        expr: >-
          max by (service) (
            quorate_agent_instances{state=~"passing|warning"}
            unless on (job, instance) quorate_agent_catalog_age_seconds > 30
          ) == 0
          and on (service) quorate_agent_instances{state="critical"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Service {{ $labels.service }} has no healthy instance"
          description: "/v1/health/service/{{ $labels.service }} on any agent shows which checks fail, and their output."
      # The next two need the job quorate-instances. An instance in maintenance is not "critical".
      - alert: QuorateInstanceCritical
        expr: min by (service, node, id, instance) (quorate_instance_state{state="critical"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Instance {{ $labels.id }} of {{ $labels.service }} on {{ $labels.node }} is critical"
          description: "`quoratectl services show {{ $labels.service }}` says which check fails, why, and since when."
      - alert: QuorateInstanceFlapping
        expr: >-
          max by (service, node, id, instance) (changes(quorate_instance_state{state="critical"}[15m])) >= 6
          and on (service, node, id) quorate_instance_state{state="maintenance"} == 0
        labels: { severity: warning }
        annotations:
          summary: "Instance {{ $labels.id }} of {{ $labels.service }} on {{ $labels.node }} keeps failing and recovering"
          description: "`quoratectl services show {{ $labels.service }}` lists the last changes of its checks, with their output."
      - alert: QuorateServiceProtected
        expr: max by (service) (quorate_agent_protected_instances) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} critical instances of {{ $labels.service }} still get traffic"
          description: Too many failed at once. Repair them or their checks; deregister those that are gone.
      - alert: QuorateAgentCatalogStale
        expr: quorate_agent_catalog_age_seconds > 30
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not heard from the store for {{ $value | humanizeDuration }}"
          description: It serves the last catalog that it knew, and nobody learns of its changes. Check its connection and the store's quorum.
      - alert: QuorateAgentNotInSync
        expr: quorate_agent_unsynced_registrations > 0 unless on (job, instance) quorate_agent_catalog_age_seconds > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The catalog lacks {{ $value }} changes of {{ $labels.instance }}"
          description: The store is full or refuses them, or another host has taken the node's name. The agent's log says which.
      - alert: QuorateAgentCannotProbe
        expr: rate(quorate_agent_skipped_probes_total[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot probe its services"
          description: Their checks keep their last statuses. The agent's log says what it lacks, such as descriptors, memory or processor time.
      - alert: QuorateAgentServiceFilesNotApplied
        expr: quorate_agent_service_files_applied == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service files of {{ $labels.instance }} are not in effect"
          description: Its log says why. "quorate-agent validate", run as its user, checks them.
      - alert: QuorateStoreConflict
        expr: quorate_agent_store_conflict == 1 or quorate_aggregator_store_conflict == 1 or quorate_router_store_conflict == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} finds the store {{ $labels.kind }}"
          description: Untrusted, it has lost its users or data. Split, the endpoints lead to several clusters. Run "quoratectl doctor".
      - alert: QuorateStoreRefused
        expr: count(count by (program, name, address) (quorate_refused_clients{reason="store"})) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} programs refuse the store"
          description: It has lost its users or its history. "quoratectl doctor" names them; if that was meant, run "quoratectl recover --accept".
      - alert: QuorateCatalogInvalidRows
        expr: max(quorate_agent_catalog_invalid_rows) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} rows of the catalog cannot be read"
          description: Their instances cannot be found. The agents log the keys; correct or delete them.
