# promtool test rules deploy/alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s

tests:
  - name: each alert names what is wrong, and nothing that is right
    interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="one"}', values: "1x120" }
      - { series: 'up{job="quorate", instance="two"}', values: "0x120" }
      - { series: 'quorate_standing_by{instance="three", reason="other-cluster"}', values: "1x120" }
      - { series: 'quorate_standing_by{instance="four", reason="joining"}', values: "1x120" }
      - { series: 'quorate_standing_by{instance="five", reason="joining"}', values: "_x110 1x10" }
      - { series: 'etcd_server_has_leader{instance="one"}', values: "1x120" }
      - { series: 'etcd_server_has_leader{instance="two"}', values: "0x120" }
      - {
          series: 'etcd_debugging_server_alarms{instance="one", alarm_type="CORRUPT"}',
          values: "0x120",
        }
      - {
          series: 'etcd_debugging_server_alarms{instance="two", alarm_type="CORRUPT"}',
          values: "1x120",
        }
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="one", le="0.008"}'
        values: "0+100x120"
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="one", le="+Inf"}'
        values: "0+100x120"
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="two", le="0.128"}'
        values: "0+50x120"
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="two", le="0.256"}'
        values: "0+100x120"
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{instance="two", le="+Inf"}'
        values: "0+100x120"
      - { series: 'quorate_saturated_seconds{instance="one"}', values: "12x120" }
      - { series: 'quorate_saturated_seconds{instance="two"}', values: "0x115 0+15x4" }
      - { series: 'quorate_greedy_client_requests{instance="one"}', values: "_x115 900x5" }
      - { series: 'quorate_greedy_client_requests{instance="two"}', values: "900x120" }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{instance="one"}', values: "70x120" }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{instance="two"}', values: "90x120" }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{instance="no-limit"}', values: "90x120" }
      - { series: 'etcd_server_quota_backend_bytes{instance="one"}', values: "100x120" }
      - { series: 'etcd_server_quota_backend_bytes{instance="two"}', values: "100x120" }
      - { series: 'etcd_server_quota_backend_bytes{instance="no-limit"}', values: "-1x120" }
      # The first has failed once, the second fails all the time, the third saves no backups.
      - { series: 'quorate_backup_failures_total{instance="one"}', values: "0x110 1x9" }
      - { series: 'quorate_backup_failures_total{instance="two"}', values: "0+1x120" }
      - { series: 'quorate_backup_command_failing{instance="one"}', values: "0x110 1x9" }
      - { series: 'quorate_backup_command_failing{instance="two"}', values: "1x120" }
      - { series: 'quorate_backup_interval_seconds{instance="one"}', values: "60x120" }
      - { series: 'quorate_backup_interval_seconds{instance="two"}', values: "60x120" }
      - { series: 'quorate_backup_interval_seconds{instance="none"}', values: "0x120" }
      - series: 'quorate_backup_last_success_timestamp_seconds{instance="one"}'
        values: "0+15x120"
      - series: 'quorate_backup_last_success_timestamp_seconds{instance="two"}'
        values: "0x120"
      - series: 'quorate_backup_last_success_timestamp_seconds{instance="none"}'
        values: "0x120"

      - { series: 'up{job="quorate-aggregator", instance="a1"}', values: "1x120" }
      - { series: 'up{job="quorate-aggregator", instance="a4"}', values: "0x120" }
      # Shard set 0 is as it should be, 1 has no leader, 2 has two.
      - { series: 'quorate_aggregator_is_leader{instance="a1", shard_set="0"}', values: "1x120" }
      - { series: 'quorate_aggregator_is_leader{instance="a2", shard_set="0"}', values: "0x120" }
      - { series: 'quorate_aggregator_is_leader{instance="b1", shard_set="1"}', values: "0x120" }
      - { series: 'quorate_aggregator_is_leader{instance="b2", shard_set="1"}', values: "0x120" }
      - { series: 'quorate_aggregator_is_leader{instance="c1", shard_set="2"}', values: "1x120" }
      - { series: 'quorate_aggregator_is_leader{instance="c2", shard_set="2"}', values: "1x120" }
      - {
          series: 'quorate_aggregator_window_seconds{instance="a1", window="1m"}',
          values: "60x120",
        }
      - {
          series: 'quorate_aggregator_window_seconds{instance="a1", window="1h"}',
          values: "3600x120",
        }
      - {
          series: 'quorate_aggregator_window_seconds{instance="a2", window="1m"}',
          values: "60x120",
        }
      - {
          series: 'quorate_aggregator_window_lag_seconds{instance="a1", window="1m"}',
          values: "130x120",
        }
      - {
          series: 'quorate_aggregator_window_lag_seconds{instance="a1", window="1h"}',
          values: "130x120",
        }
      - {
          series: 'quorate_aggregator_window_lag_seconds{instance="a2", window="1m"}',
          values: "130x120",
        }
      # The second instance does not lead any more, and does not try again.
      - {
          series: 'quorate_aggregator_receiver_is_failing{instance="a1", url="x"}',
          values: "1x120",
        }
      - {
          series: 'quorate_aggregator_receiver_is_failing{instance="a1", url="y"}',
          values: "0x120",
        }
      - {
          series: 'quorate_aggregator_receiver_is_failing{instance="a2", url="y"}',
          values: "1x120",
        }
      - { series: 'quorate_aggregator_sent_samples_total{instance="a1", url="x"}', values: "0x120" }
      - {
          series: 'quorate_aggregator_sent_samples_total{instance="a1", url="y"}',
          values: "0+100x120",
        }
      - {
          series: 'quorate_aggregator_rejected_samples_total{instance="a1", url="x"}',
          values: "0+5x120",
        }
      - {
          series: 'quorate_aggregator_rejected_samples_total{instance="a1", url="y"}',
          values: "0+5x120",
        }
      - { series: 'quorate_aggregator_samples_total{instance="a1"}', values: "0+10000x120" }
      - { series: 'quorate_aggregator_samples_total{instance="a2"}', values: "500x120" }
      - series: 'quorate_aggregator_refused_samples_total{instance="a1", cause="repeated"}'
        values: "0+5000x120"
      - series: 'quorate_aggregator_refused_samples_total{instance="a1", cause="late"}'
        values: "0+100x120"
      - series: 'quorate_aggregator_refused_samples_total{instance="a1", cause="future"}'
        values: "0+1x120"
      - series: 'quorate_aggregator_refused_samples_total{instance="a1", cause="over_budget"}'
        values: "0+5000x120"
      - series: 'quorate_aggregator_budget_exceeded{instance="a1", budget="jobs", pool="web", metric="visits", label="user"}'
        values: "1x120"
      - {
          series: 'quorate_aggregator_backlog_wait_seconds{instance="a1"}',
          values: "0x110 120+15x10",
        }
      - { series: 'quorate_aggregator_backlog_wait_seconds{instance="b1"}', values: "0x118 120x2" }
      - { series: 'quorate_aggregator_is_in_sync{instance="a2"}', values: "0x120" }
      - { series: 'quorate_aggregator_is_in_sync{instance="b2"}', values: "1x110 0x10" }
      - series: 'quorate_aggregator_lost_state_timestamp_seconds{instance="a1"}'
        values: "0x100 1500x20"
      - series: 'quorate_aggregator_lost_state_timestamp_seconds{instance="b1"}'
        values: "0x10 150x110"
      - { series: 'quorate_aggregator_rules_silent_seconds{instance="a1"}', values: "9x120" }
      - { series: 'quorate_aggregator_rules_silent_seconds{instance="a2"}', values: "90x120" }
      - { series: 'quorate_aggregator_rules_file_rejected{instance="a1"}', values: "0x118 1x2" }
      - { series: 'quorate_aggregator_rules_file_rejected{instance="a2"}', values: "0x100 1x20" }
      - { series: 'quorate_aggregator_rules_are_lost{instance="a1"}', values: "0x120" }
      - { series: 'quorate_aggregator_rules_are_lost{instance="a2"}', values: "0x100 1x20" }
      - { series: 'quorate_aggregator_late_rule_changes_total{instance="a1"}', values: "2x120" }
      - {
          series: 'quorate_aggregator_late_rule_changes_total{instance="a2"}',
          values: "2x100 3x20",
        }
    promql_expr_test:
      - expr: count by (alertname, instance, shard_set, window, url, cause, metric, budget, pool, label) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorateMemberDown", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateMemberCorrupt", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateTwoClusters", instance="three"}', value: 1 }
          - { labels: '{alertname="QuorateMemberStandingBy", instance="four"}', value: 1 }
          - { labels: '{alertname="QuorateNoLeader", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateDiskSlow", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateMemberSaturated", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateGreedyClient", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateDatabaseNearQuota", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateBackupFailing", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateBackupCommandFailing", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateBackupOverdue", instance="two"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorDown", instance="a4"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorNoLeader", shard_set="1"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorSeveralLeaders", shard_set="2"}', value: 1 }
          - labels: '{alertname="QuorateAggregatorResultsLate", instance="a1", window="1m"}'
            value: 1
          - labels: '{alertname="QuorateAggregatorReceiverFailing", instance="a1", url="x"}'
            value: 1
          - labels: '{alertname="QuorateAggregatorResultsRefused", instance="a1", url="x"}'
            value: 1
          - labels: '{alertname="QuorateAggregatorSamplesRefused", instance="a1", cause="late"}'
            value: 1
          - labels: '{alertname="QuorateBudgetExceeded", budget="jobs", pool="web", metric="visits", label="user"}'
            value: 1
          - { labels: '{alertname="QuorateAggregatorOutputsWaiting", instance="a1"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorNoSamples", instance="a2"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorOutOfSync", instance="a2"}', value: 1 }
          - labels: '{alertname="QuorateAggregatorTotalsRestarted", instance="a1"}'
            value: 1
          - { labels: '{alertname="QuorateAggregatorRulesUncertain", instance="a2"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorRulesFileRejected", instance="a2"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorRulesLost", instance="a2"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorRulesLate", instance="a2"}', value: 1 }

  - name: series that a rule leaves alone alert with the remedy, unless that is right or brief
    interval: 1m
    input_series:
      - series: 'quorate_aggregator_unaggregated_series{instance="a1", rule="open", cause="unknown_type"}'
        values: "3x20"
      - series: 'quorate_aggregator_unaggregated_series{instance="b1", rule="open", cause="unknown_type"}'
        values: "4x20"
      - series: 'quorate_aggregator_unaggregated_series{instance="a1", rule="wide", cause="series_limit"}'
        values: "9x20"
      - series: 'quorate_aggregator_unaggregated_series{instance="a1", rule="new", cause="unknown_type"}'
        values: "_x10 5x10"
      - series: 'quorate_aggregator_unaggregated_series{instance="a1", rule="wide", cause="quantile"}'
        values: "50x20"
      - series: 'quorate_aggregator_unaggregated_series{instance="a1", rule="wide", cause="unfit_histogram"}'
        values: "50x20"
    alert_rule_test:
      - alertname: QuorateAggregatorSeriesNotAggregated
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, rule: open, cause: unknown_type }
            exp_annotations:
              summary: "The rule open leaves 7 series alone: unknown_type"
              description: >-
                Add "type: gauge" or "type: counter" to the rule.
                Until then they pass through, and averages and results with a name of their own lack them.
          - exp_labels: { severity: warning, rule: wide, cause: series_limit }
            exp_annotations:
              summary: "The rule wide leaves 9 series alone: series_limit"
              description: >-
                Raise --max-series, or narrow the rules.
                Until then they pass through, and averages and results with a name of their own lack them.

  - name: overdue samples alert within a minute, but a short delay and an idle kind do not
    interval: 15s
    input_series:
      - series: 'quorate_aggregator_receiver_overdue_seconds{url="x", kind="results"}'
        values: "0+15x4"
      - series: 'quorate_aggregator_receiver_overdue_seconds{url="y", kind="results"}'
        values: "0 0 0 10 25"
      - series: 'quorate_aggregator_receiver_overdue_seconds{url="x", kind="pass-through"}'
        values: "0x4"
      - series: 'quorate_aggregator_receiver_age_seconds{url="x", kind="pass-through"}'
        values: "900+15x4"
    promql_expr_test:
      - expr: count by (alertname, url, kind) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - labels: '{alertname="QuorateAggregatorReceiverStale", url="x", kind="results"}'
            value: 1

  - name: old samples alert though nothing is overdue, and so does a sender that is late among others
    interval: 15s
    input_series:
      - series: 'quorate_aggregator_receiver_newest_timestamp_seconds{url="slow", kind="results"}'
        values: "0+4x8"
      - series: 'quorate_aggregator_receiver_usual_age_seconds{url="slow", kind="results"}'
        values: "20x8"
      - series: 'quorate_aggregator_receiver_newest_timestamp_seconds{url="idle", kind="results"}'
        values: "0x8"
      - series: 'quorate_aggregator_receiver_usual_age_seconds{url="idle", kind="results"}'
        values: "20+15x8"
      - { series: 'quorate_aggregator_sender_lag_seconds{instance="a1"}', values: "0+20x8" }
    promql_expr_test:
      - expr: count by (alertname, url) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="QuorateAggregatorReceiverStale", url="slow"}', value: 1 }
          - { labels: '{alertname="QuorateAggregatorSenderLate"}', value: 1 }

  - name: the longest hold of pass-through samples only warns, even after a failover, but a longer delay is critical
    interval: 5s
    input_series:
      # A hold of 70 s, with no lateness to cover a part of it.
      - series: 'quorate_aggregator_receiver_overdue_seconds{url="held", kind="pass-through"}'
        values: "0+5x14 0x10"
      # Nothing new for a failover of 25 s, and then for such a hold.
      - series: 'quorate_aggregator_receiver_newest_timestamp_seconds{url="held", kind="pass-through"}'
        values: "0x19 100+5x5"
      - series: 'quorate_aggregator_receiver_usual_age_seconds{url="held", kind="pass-through"}'
        values: "0x25"
      - series: 'quorate_aggregator_receiver_overdue_seconds{url="failing", kind="pass-through"}'
        values: "0+5x25"
      - series: 'quorate_aggregator_receiver_newest_timestamp_seconds{url="silent", kind="pass-through"}'
        values: "0x25"
      - series: 'quorate_aggregator_receiver_usual_age_seconds{url="silent", kind="pass-through"}'
        values: "0x25"
    promql_expr_test:
      - expr: count by (url, severity) (max_over_time(ALERTS{alertname="QuorateAggregatorReceiverStale"}[5m]))
        eval_time: 2m
        exp_samples:
          - { labels: '{url="held", severity="warning"}', value: 1 }
          - { labels: '{url="failing", severity="warning"}', value: 1 }
          - { labels: '{url="failing", severity="critical"}', value: 1 }
          - { labels: '{url="silent", severity="warning"}', value: 1 }
          - { labels: '{url="silent", severity="critical"}', value: 1 }

  - name: it is critical if all aggregators are down or have vanished, or all of one shard set
    interval: 15s
    input_series:
      - series: 'up{job="quorate-aggregator", instance="a1"}'
        values: "1x3 0x7 1x7 stale _x7 1x15"
      - series: 'quorate_aggregator_is_leader{job="quorate-aggregator", instance="a1", shard_set="1"}'
        values: "_x36 1x8"
      - series: 'quorate_aggregator_shard_sets{job="quorate-aggregator", instance="a1"}'
        values: "_x36 2x8"
    promql_expr_test:
      - expr: count(ALERTS{alertname="QuorateAggregatorAbsent", alertstate="firing"})
        eval_time: 2m15s
        exp_samples: &absent [{ labels: "{}", value: 1 }]
      - { expr: 'count(ALERTS{severity="critical"})', eval_time: 4m30s, exp_samples: [] }
      - {
          expr: 'count(ALERTS{severity="critical", alertstate="firing"})',
          eval_time: 6m45s,
          exp_samples: *absent,
        }
      - { expr: 'count(ALERTS{severity="critical"})', eval_time: 8m30s, exp_samples: [] }
      - {
          expr: 'count(ALERTS{severity="critical", alertstate="firing"})',
          eval_time: 11m,
          exp_samples: *absent,
        }

  - name: another replica may take over, and an instance may restart, without an alert
    interval: 15s
    input_series:
      - { series: 'up{job="quorate-aggregator", instance="a1"}', values: "1x20 0x4 1x96" }
      - { series: 'up{job="quorate-aggregator", instance="a2"}', values: "1x120" }
      - series: 'quorate_aggregator_is_leader{instance="a1", shard_set="0"}'
        values: "1x20 stale _x3 0x96"
      - {
          series: 'quorate_aggregator_is_leader{instance="a2", shard_set="0"}',
          values: "0x22 1x98",
        }
      - {
          series: 'quorate_aggregator_samples_total{instance="a1"}',
          values: "0+100x20 stale _x3 0+100x96",
        }
      - { series: 'quorate_aggregator_samples_total{instance="a2"}', values: "0+100x120" }
      - { series: 'quorate_aggregator_is_in_sync{instance="a1"}', values: "1x20 stale _x3 0 1x95" }
      - series: 'quorate_aggregator_lost_state_timestamp_seconds{instance="a2"}'
        values: "0x120"
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: [] }

  - name: certificates that expire within a week, or cannot be loaded
    interval: 1m
    input_series:
      - series: 'quorate_certificate_expiry_timestamp_seconds{instance="one", listener="peer", usage="ca"}'
        values: "500000x20"
      - series: 'quorate_certificate_expiry_timestamp_seconds{instance="two", listener="peer", usage="ca"}'
        values: "700000x20"
      - series: 'quorate_certificate_reload_failed{instance="one", listener="client"}'
        values: "1x20"
      # A renewal that replaces one file after the other.
      - series: 'quorate_certificate_reload_failed{instance="two", listener="client"}'
        values: "0x8 1 1 0x10"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateCertificateExpiring", instance="one"}', value: 1 }
          - { labels: '{alertname="QuorateCertificateReloadFailed", instance="one"}', value: 1 }

  - name: alerts on services fire once for all agents, though one is stale and knows no failure
    interval: 1m
    input_series:
      - series: 'up{job="quorate-agent", instance="fresh"}'
        values: "1x20"
      - series: 'up{job="quorate-agent", instance="down"}'
        values: "0x20"
      - series: 'quorate_agent_catalog_age_seconds{instance="fresh"}'
        values: "1x20"
      - series: 'quorate_agent_catalog_age_seconds{instance="stale"}'
        values: "0+60x20"
      - series: 'quorate_agent_instances{instance="fresh", service="web", state="passing"}'
        values: "0x20"
      - series: 'quorate_agent_instances{instance="fresh", service="web", state="warning"}'
        values: "0x20"
      - series: 'quorate_agent_instances{instance="fresh", service="web", state="critical"}'
        values: "2x20"
      - series: 'quorate_agent_instances{instance="stale", service="web", state="passing"}'
        values: "2x20"
      - series: 'quorate_agent_protected_instances{instance="fresh", service="web"}'
        values: "2x20"
      - series: 'quorate_agent_protected_instances{instance="stale", service="web"}'
        values: "0x20"
      - series: 'quorate_agent_unsynced_registrations{instance="fresh"}'
        values: "1x20"
      - series: 'quorate_agent_unsynced_registrations{instance="stale"}'
        values: "1x20"
      - series: 'quorate_agent_skipped_probes_total{instance="fresh"}'
        values: "0+5x20"
      - series: 'quorate_agent_skipped_probes_total{instance="stale"}'
        values: "3x20"
      - series: 'quorate_agent_service_files_applied{instance="fresh"}'
        values: "0x20"
      - series: 'quorate_agent_service_files_applied{instance="stale"}'
        values: "1x20"
      - series: 'quorate_agent_catalog_invalid_rows{instance="fresh"}'
        values: "1x20"
      - series: 'quorate_agent_catalog_invalid_rows{instance="stale"}'
        values: "1x20"
    promql_expr_test:
      - expr: count by (alertname, instance, service) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateAgentDown", instance="down"}', value: 1 }
          - { labels: '{alertname="QuorateServiceNoHealthyInstance", service="web"}', value: 1 }
          - { labels: '{alertname="QuorateServiceProtected", service="web"}', value: 1 }
          - { labels: '{alertname="QuorateAgentCatalogStale", instance="stale"}', value: 1 }
          - {
              labels: '{alertname="QuorateAgentServiceFilesNotApplied", instance="fresh"}',
              value: 1,
            }
          - { labels: '{alertname="QuorateAgentCannotProbe", instance="fresh"}', value: 1 }
          - { labels: '{alertname="QuorateAgentNotInSync", instance="fresh"}', value: 1 }
          - { labels: '{alertname="QuorateCatalogInvalidRows"}', value: 1 }

  - name: a store that a program does not trust, or that is split, for more than a moment
    interval: 15s
    input_series:
      - { series: 'quorate_agent_store_conflict{instance="a", kind="untrusted"}', values: "1x8" }
      - { series: 'quorate_agent_store_conflict{instance="a", kind="split"}', values: "0x6 1x1" }
      - { series: 'quorate_aggregator_store_conflict{instance="b", kind="split"}', values: "1x8" }
      - { series: 'quorate_router_store_conflict{instance="c", kind="split"}', values: "1x8" }
      - { series: 'quorate_refused_clients{instance="m", name="a", reason="store"}', values: "1x8" }
    promql_expr_test:
      - expr: count(ALERTS{alertname="QuorateStoreRefused", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: "{}", value: 1 }
      - expr: count by (instance, kind) (ALERTS{alertname="QuorateStoreConflict", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{instance="a", kind="untrusted"}', value: 1 }
          - { labels: '{instance="b", kind="split"}', value: 1 }
          - { labels: '{instance="c", kind="split"}', value: 1 }

  - name: a warning, maintenance, and a new instance before its first check are no failure
    interval: 15s
    input_series:
      - series: 'quorate_agent_instances{instance="a", service="slow", state="passing"}'
        values: "0x40"
      - series: 'quorate_agent_instances{instance="a", service="slow", state="warning"}'
        values: "1x40"
      - series: 'quorate_agent_instances{instance="a", service="slow", state="critical"}'
        values: "1x40"
      - series: 'quorate_agent_instances{instance="a", service="paused", state="passing"}'
        values: "0x40"
      - series: 'quorate_agent_instances{instance="a", service="paused", state="critical"}'
        values: "0x40"
      - series: 'quorate_agent_instances{instance="a", service="paused", state="maintenance"}'
        values: "1x40"
      - series: 'quorate_agent_instances{instance="a", service="new", state="passing"}'
        values: "0 0 1x38"
      - series: 'quorate_agent_instances{instance="a", service="new", state="critical"}'
        values: "1 1 0x38"
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: [] }

  - name: an instance that fails or flaps is named once, unless it is in maintenance
    interval: 1m
    input_series:
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="down", instance="down", state="critical"}'
        values: "1x12"
      - series: 'quorate_instance_state{agent="b", service="web", node="n", id="down", instance="down", state="critical"}'
        values: "1x12"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="flaps", instance="flaps", state="critical"}'
        values: "0 1 0 1 0 1 0 1 0x4"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="flaps", instance="flaps", state="maintenance"}'
        values: "0x12"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="paused", instance="paused", state="critical"}'
        values: "0 1 0 1 0 1 0 1 0x4"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="paused", instance="paused", state="maintenance"}'
        values: "0x7 1x4"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="blip", instance="blip", state="critical"}'
        values: "0x7 1 1 1 0"
      - series: 'quorate_instance_state{agent="a", service="web", node="n", id="blip", instance="blip", state="maintenance"}'
        values: "0x12"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateInstanceCritical", instance="down"}', value: 1 }
          - { labels: '{alertname="QuorateInstanceFlapping", instance="flaps"}', value: 1 }

  - name: routers that are down, refuse samples or miss replicas are named, and so is an exploding label
    interval: 1m
    input_series:
      - { series: 'up{job="quorate-router", instance="down"}', values: "0x6" }
      - { series: 'quorate_router_is_ready{instance="refusing"}', values: "0x6" }
      - { series: 'quorate_router_is_ready{instance="half"}', values: "1x6" }
      - series: 'quorate_router_replica_is_up{instance="half", shard_set="1", replica="a"}'
        values: "1x6"
      - series: 'quorate_router_replica_is_up{instance="half", shard_set="1", replica="b"}'
        values: "0x6"
      - series: 'quorate_router_replica_is_up{instance="cut", shard_set="1", replica="a"}'
        values: "1 1 1 1 0 0 0"
      - series: 'quorate_aggregator_exploding_series{metric="a", label="id", state="proposed"}'
        values: "20000x6"
      - series: 'quorate_aggregator_exploding_series{metric="b", label="id", state="removed"}'
        values: "20000x6"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="QuorateRouterDown", instance="down"}', value: 1 }
          - { labels: '{alertname="QuorateRouterNotReady", instance="refusing"}', value: 1 }
          - { labels: '{alertname="QuorateRouterReplicaDown", instance="half"}', value: 1 }
          - { labels: '{alertname="QuorateRouterShardSetDown", instance="cut"}', value: 1 }
          - { labels: '{alertname="QuorateLabelExploding"}', value: 1 }

  - name: a lost saving is named with its label, also across a change of leader, unless it is soon back
    interval: 1m
    input_series:
      - series: 'quorate_aggregator_rule_saving_is_lost{instance="a", rule="requests", label="pod_ip"}'
        values: "1x8 stale"
      - series: 'quorate_aggregator_rule_saving_is_lost{instance="b", rule="requests", label="pod_ip"}'
        values: "_x9 1x11"
      - series: 'quorate_aggregator_rule_saving_is_lost{instance="b", rule="mended", label="node"}'
        values: "_x9 1x5 stale"
    promql_expr_test:
      - expr: count by (alertname, rule, label) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {
              labels: '{alertname="QuorateRuleSavingLost", rule="requests", label="pod_ip"}',
              value: 1,
            }
