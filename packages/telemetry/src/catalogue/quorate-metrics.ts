/** Metrics that etcd does not have. */
export const quorateMetrics = {
  quorate_event_loop_delay_seconds: {
    type: "histogram",
    help: "Delay of a periodic timer, which shows how long the event loop was blocked.",
    buckets: { start: 0.001, factor: 2, count: 12 },
  },
  quorate_event_loop_stall_seconds: {
    type: "histogram",
    help: "Delays of 10 ms and longer by their cause: garbage collection, waiting for a processor or the disk, or work of the member itself.",
    labels: { cause: ["garbage_collection", "waiting", "work"] },
    buckets: { start: 0.016, factor: 2, count: 10 },
  },
  quorate_proposal_queue_requests: {
    type: "gauge",
    help: "Requests waiting to be written to the log.",
  },
  quorate_proposal_queue_bytes: {
    type: "gauge",
    help: "Bytes of the requests waiting to be written to the log.",
  },
  quorate_proposal_batch_requests: {
    type: "histogram",
    help: "Requests packed into one log entry.",
    buckets: { start: 1, factor: 2, count: 12 },
  },
  quorate_requests_shed_total: {
    type: "counter",
    help: "Requests refused because a limit was reached.",
    labels: {
      bound: [
        "proposal-queue",
        "apply-gap",
        "read-queue",
        "watch-buffer",
        "connections",
        "client-queue",
      ],
    },
  },
  quorate_read_rounds_total: {
    type: "counter",
    help: "Rounds that confirmed leadership for linearizable reads.",
  },
  quorate_read_round_requests: {
    type: "histogram",
    help: "Reads that shared one round to confirm leadership.",
    buckets: { start: 1, factor: 2, count: 12 },
  },
  quorate_read_round_duration_seconds: {
    type: "histogram",
    help: "Time of one round to confirm leadership.",
    buckets: { start: 0.0001, factor: 2, count: 16 },
  },
  quorate_apply_batch_entries: {
    type: "histogram",
    help: "Log entries applied in one turn of the event loop.",
    buckets: { start: 1, factor: 2, count: 12 },
  },
  quorate_wal_batch_bytes: {
    type: "histogram",
    help: "Bytes of the write-ahead log made durable by one fsync.",
    buckets: { start: 256, factor: 4, count: 10 },
  },
  quorate_backend_overlay_bytes: {
    type: "gauge",
    help: "Bytes applied and not yet committed to the database.",
  },
  quorate_backend_commit_rows: {
    type: "histogram",
    help: "Rows written by one commit of the database.",
    buckets: { start: 1, factor: 4, count: 10 },
  },
  quorate_watch_buffered_bytes: {
    type: "gauge",
    help: "Bytes of events buffered in all watch streams.",
  },
  quorate_watch_fallbacks_total: {
    type: "counter",
    help: "Watchers that fell behind and had to read past events from the store.",
  },
  quorate_grpc_connections: {
    type: "gauge",
    help: "Open client connections.",
  },
  quorate_connections_refused_total: {
    type: "counter",
    help: "Connections closed before they were served, by reason.",
    labels: {
      reason: ["connection-cap", "first-bytes-timeout", "tls-error", "protocol", "socket-error"],
    },
  },
  quorate_certificate_expiry_timestamp_seconds: {
    type: "gauge",
    help: "When the first certificate of a file in use expires, in seconds since 1970.",
    labels: { listener: ["client", "peer"], usage: ["server", "client", "ca"] },
  },
  quorate_certificate_reload_failed: {
    type: "gauge",
    help: "1 if the certificate files have changed and cannot be used, otherwise 0.",
    labels: { listener: ["client", "peer"] },
  },
  quorate_backup_interval_seconds: {
    type: "gauge",
    help: "Time between scheduled backups; 0 if the member saves none.",
  },
  quorate_backup_last_success_timestamp_seconds: {
    type: "gauge",
    help: "Unix time of the member's newest scheduled backup; 0 if there is none.",
  },
  quorate_backup_failures_total: {
    type: "counter",
    help: "Failed attempts to save a scheduled backup or to delete an old one.",
  },
  quorate_backup_command_failures_total: {
    type: "counter",
    help: "Runs of --backup-command that failed or reached their deadline.",
  },
  quorate_backup_command_failing: {
    type: "gauge",
    help: "1 if the last run of --backup-command failed, else 0.",
  },
  quorate_build_info: {
    type: "gauge",
    help: "1, with the release of Quorate that the member runs.",
    labels: { version: "text", commit: "text" },
  },
  quorate_time_seconds: {
    type: "gauge",
    help: "The member's clock at the scrape, in seconds since 1970.",
  },
  quorate_auto_compaction_enabled: {
    type: "gauge",
    help: "1 if the member compacts the history by itself while it leads, otherwise 0.",
  },
  quorate_data_comparison_enabled: {
    type: "gauge",
    help: "1 if the member has the members' data compared at intervals or after compactions, otherwise 0.",
  },
  quorate_users_required: {
    type: "gauge",
    help: "1 if the member serves only root's certificate while authentication is disabled, otherwise 0.",
  },
  quorate_quarantined: {
    type: "gauge",
    help: "1 if the member serves no clients because its data differ from the others', otherwise 0.",
  },
  quorate_standing_by: {
    type: "gauge",
    help: "1 while a process with --join runs no member, with the reason. It then reports nothing else but etcd_server_has_leader.",
    labels: { reason: ["joining", "unusable-data", "other-cluster", "last-copy", "recovering"] },
  },
  quorate_awaited_voters: {
    type: "gauge",
    help: "1 for each member that was added as a voter and has no vote until it has caught up.",
    labels: { server_id: "text" },
  },
  quorate_disk_free_bytes: {
    type: "gauge",
    help: "Bytes that the member may still write to the file system of a directory.",
    labels: { directory: ["data", "wal", "backup"] },
  },
  quorate_wal_recent_syncs: {
    type: "gauge",
    help: "Syncs of the log in the last five minutes; a slow one took more than 100 ms.",
    labels: { speed: ["normal", "slow"] },
  },
  quorate_wal_sync_pending_seconds: {
    type: "gauge",
    help: "How long the present sync of the log has lasted; 0 if there is none.",
  },
  quorate_mass_deletion_keys: {
    type: "gauge",
    help: "Keys removed by each of the last ten mass deletions since the member started.",
    labels: { revision: "text" },
  },
  quorate_mass_deletion_timestamp_seconds: {
    type: "gauge",
    help: "Unix time of each of the last ten mass deletions since the member started.",
    labels: { revision: "text" },
  },
  quorate_refused_clients: {
    type: "gauge",
    help: "1 for each program that says that the store refuses it or that it refuses the store, and each host whose TLS handshakes keep failing.",
    labels: { program: "text", name: "text", address: "text", reason: "text" },
  },
  quorate_saturated_seconds: {
    type: "gauge",
    help: "How long the member has been so slow that leases wait for it; 0 if it is not.",
  },
  quorate_greedy_client_requests: {
    type: "gauge",
    help: "The most waiting requests of each client that has lately asked more than the member could do.",
    labels: { address: "text", user: "text" },
  },
  quorate_election_timeout_seconds: {
    type: "gauge",
    help: "The member's --election-timeout.",
  },
  quorate_peer_recent_round_trip_seconds: {
    type: "gauge",
    help: "The shortest of the last ten round trips to a peer.",
    labels: { To: "text" },
  },
  quorate_log_lines_dropped_total: {
    type: "counter",
    help: "Log lines dropped because the log output was too slow.",
  },
  quorate_audit_log_lines_dropped_total: {
    type: "counter",
    help: "Lines of the audit log dropped because its file was too slow or could not be written.",
  },
  quorate_handler_errors_total: {
    type: "counter",
    help: "Calls that failed because of an unexpected error in the server.",
  },
  quorate_scrape_duration_seconds: {
    type: "histogram",
    help: "Time on the event loop for each slice of a scrape.",
    buckets: { start: 0.0005, factor: 2, count: 10 },
  },
  quorate_metric_series_refused_total: {
    type: "counter",
    help: "Uses of label combinations that are not exposed because the metric has too many.",
  },
} as const;
