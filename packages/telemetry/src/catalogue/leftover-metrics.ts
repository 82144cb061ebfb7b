/**
 * Metrics of etcd that have no meaning here and are always 0: those of its proxy, of its store
 * before version 3, and of phases that this database does not have.
 */
export const leftoverMetrics = {
  etcd_grpc_proxy_cache_hits_total: {
    type: "gauge",
    help: "Responses from the cache of etcd's proxy, which is a separate program; always 0.",
    isAlwaysZero: true,
  },
  etcd_grpc_proxy_cache_keys_total: {
    type: "gauge",
    help: "Keys in the cache of etcd's proxy; always 0.",
    isAlwaysZero: true,
  },
  etcd_grpc_proxy_cache_misses_total: {
    type: "gauge",
    help: "Requests that were not in the cache of etcd's proxy; always 0.",
    isAlwaysZero: true,
  },
  etcd_grpc_proxy_watchers_coalescing_total: {
    type: "gauge",
    help: "Watchers that etcd's proxy has coalesced; always 0.",
    isAlwaysZero: true,
  },
  etcd_grpc_proxy_events_coalescing_total: {
    type: "counter",
    help: "Events that etcd's proxy has coalesced; always 0.",
    isAlwaysZero: true,
  },
  etcd_debugging_store_expires_total: {
    type: "counter",
    help: "Keys that expired in etcd's store of version 2; always 0.",
    isAlwaysZero: true,
  },
  etcd_debugging_store_watch_requests_total: {
    type: "counter",
    help: "Watches of etcd's store of version 2; always 0.",
    isAlwaysZero: true,
  },
  etcd_debugging_store_watchers: {
    type: "gauge",
    help: "Watchers of etcd's store of version 2; always 0.",
    isAlwaysZero: true,
  },
  etcd_debugging_snap_save_marshalling_duration_seconds: {
    type: "histogram",
    help: "Time to encode a raft snapshot file, which members here do not need; always 0.",
    buckets: { start: 0.001, factor: 2, count: 14 },
    isAlwaysZero: true,
  },
  etcd_debugging_snap_save_total_duration_seconds: {
    type: "histogram",
    help: "Time to save a raft snapshot file; always 0.",
    buckets: { start: 0.001, factor: 2, count: 14 },
    isAlwaysZero: true,
  },
  etcd_snap_fsync_duration_seconds: {
    type: "histogram",
    help: "Time of one fsync of a raft snapshot file; always 0.",
    buckets: { start: 0.001, factor: 2, count: 14 },
    isAlwaysZero: true,
  },
  etcd_debugging_disk_backend_commit_rebalance_duration_seconds: {
    type: "histogram",
    help: "Phase of a commit that this database does not have; always 0.",
    buckets: { start: 0.001, factor: 2, count: 14 },
    isAlwaysZero: true,
  },
  etcd_debugging_disk_backend_commit_spill_duration_seconds: {
    type: "histogram",
    help: "Phase of a commit that this database does not have; always 0.",
    buckets: { start: 0.001, factor: 2, count: 14 },
    isAlwaysZero: true,
  },
  etcd_mvcc_hash_duration_seconds: {
    type: "histogram",
    help: "Time to hash the whole database, which only etcd's own tests request; always 0.",
    buckets: { start: 0.01, factor: 2, count: 15 },
    isAlwaysZero: true,
  },
} as const;
