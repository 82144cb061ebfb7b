/**
 * Connects the metric catalogue to the parts of a member: defines which part writes to which
 * instrument, and what is read from the state of the member at each scrape.
 */
import {
  createMemberMetrics,
  type MemberInstruments,
  type MemberMetrics,
  type RpcMethodName,
} from "@quorate/telemetry";
import type { Member, MemberMeter, SnapshotMeter } from "@quorate/member";
import type { BackendMeter, StoreInstruments, StoreStats } from "@quorate/mvcc";
import type { Clock, Histogram } from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import type { WalInstruments } from "@quorate/wal";
import type { BackupMeter } from "@quorate/snapshot";
import { featureGates } from "../config/foreign-flags.ts";
import type { MemberOptions } from "../config/options.ts";
import type { PeerTransportMeter } from "../peer/socket-peer-transport.ts";
import { alarmName } from "../services/maintenance/maintenance-service.ts";
import type { ServiceMeter } from "../services/service-meter.ts";
import { commit, protocolVersion, softwareVersion } from "../version.ts";
import { MassDeletions } from "./mass-deletions.ts";
import { RecentSyncs } from "./recent-syncs.ts";
import { RefusedClients } from "./refused-clients.ts";

/** All instruments of a member's process. */
export interface NodeMetrics extends MemberMetrics {
  readonly wal: WalInstruments;
  readonly store: StoreInstruments;
  readonly backend: Omit<BackendMeter, "clock">;
  readonly member: MemberMeter;
  readonly services: ServiceMeter;
  readonly backups: BackupMeter;
  readonly massDeletions: MassDeletions;
  readonly refusedClients: RefusedClients;
  /** @param local - Id of this member in hex. */
  peers(local: string): PeerTransportMeter;
}

/** Creates the instruments. */
export function createNodeMetrics(
  rpcMethods: readonly RpcMethodName[],
  isExtensive: boolean,
  clock: Clock,
  hasProcessMetrics: boolean = true,
): NodeMetrics {
  const metrics = createMemberMetrics({ rpcMethods, isExtensive, hasProcessMetrics });
  const i = metrics.instruments;
  const writtenBytes = i.etcd_disk_wal_write_bytes_total;
  const massDeletions = new MassDeletions(i, clock);
  i.quorate_build_info.with({ version: softwareVersion, commit }).set(1);
  metrics.registry.onCollect(() => i.quorate_time_seconds.set(clock.wallMillis() / 1_000));
  const refusedClients = new RefusedClients(clock);
  metrics.registry.onCollect(() => refusedClients.collect(i));
  return {
    ...metrics,
    massDeletions,
    refusedClients,
    wal: {
      syncSeconds: createSyncMeter(metrics, clock),
      writeSeconds: i.etcd_disk_wal_write_duration_seconds,
      // It only grows, but it is a gauge in etcd.
      writtenBytes: { add: (amount = 1) => writtenBytes.shift(amount) },
      syncedBytes: i.quorate_wal_batch_bytes,
    },
    store: {
      compactionPauseMillis: i.etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds,
      indexPauseMillis: i.etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds,
      lastCompactionSeconds: i.etcd_debugging_mvcc_db_compaction_last,
      compactionTotalMillis: i.etcd_debugging_mvcc_db_compaction_total_duration_milliseconds,
      compactionKeys: i.etcd_debugging_mvcc_db_compaction_keys_total,
      hashSeconds: i.etcd_mvcc_hash_rev_duration_seconds,
      onRangeDeleted: (deletion) => massDeletions.add(deletion),
    },
    backend: {
      commitSeconds: {
        observe: (seconds) => {
          i.etcd_disk_backend_commit_duration_seconds.observe(seconds);
          i.etcd_debugging_disk_backend_commit_write_duration_seconds.observe(seconds);
        },
      },
      commitRows: i.quorate_backend_commit_rows,
      defragmentSeconds: i.etcd_disk_backend_defrag_duration_seconds,
      defragmenting: i.etcd_disk_defrag_inflight,
      snapshotSeconds: i.etcd_disk_backend_snapshot_duration_seconds,
    },
    member: createMemberMeter(i),
    services: {
      rangeSeconds: i.etcd_server_range_duration_seconds.with({ success: "true" }),
      failedRangeSeconds: i.etcd_server_range_duration_seconds.with({ success: "false" }),
      watchEventsSeconds: i.etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds,
      watchEventSeconds:
        i.etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds,
      watchControlSeconds: i.etcd_debugging_server_watch_send_loop_control_stream_duration_seconds,
      watchProgressSeconds: i.etcd_debugging_server_watch_send_loop_progress_duration_seconds,
    },
    backups: {
      intervalSeconds: i.quorate_backup_interval_seconds,
      lastSuccessSeconds: i.quorate_backup_last_success_timestamp_seconds,
      failures: i.quorate_backup_failures_total,
      command: {
        failures: i.quorate_backup_command_failures_total,
        failing: i.quorate_backup_command_failing,
      },
    },
    peers: (local) => createPeerMeter(i, local),
  };
}

/**
 * Updates the counter of dropped log lines at each scrape.
 *
 * @param read - Returns the number of lines dropped since the process started.
 */
export function countLostLines({ instruments, registry }: MemberMetrics, read: () => number): void {
  let counted = 0;
  registry.onCollect(() => {
    const lines = read();
    instruments.quorate_log_lines_dropped_total.add(lines - counted);
    counted = lines;
  });
}

function createSyncMeter({ registry, instruments: i }: MemberMetrics, clock: Clock): Histogram {
  const recent = new RecentSyncs(clock);
  registry.onCollect(() => {
    const counts = recent.count();
    for (const speed of ["normal", "slow"] as const)
      i.quorate_wal_recent_syncs.with({ speed }).set(counts[speed]);
  });
  return {
    observe: (seconds) => {
      i.etcd_disk_wal_fsync_duration_seconds.observe(seconds);
      recent.add(seconds);
    },
  };
}

function createMemberMeter(i: MemberInstruments): MemberMeter {
  const snapshotSend: SnapshotMeter = {
    begin: (peer) => {
      i.etcd_network_snapshot_send_inflights_total.with({ To: peer }).shift(1);
    },
    end: (peer, isOk, seconds) => {
      const labels = { To: peer };
      i.etcd_network_snapshot_send_inflights_total.with(labels).shift(-1);
      i.etcd_network_snapshot_send_total_duration_seconds.with(labels).observe(seconds);
      if (isOk) i.etcd_network_snapshot_send_success.with(labels).add();
      else i.etcd_network_snapshot_send_failures.with(labels).add();
    },
  };
  const snapshotReceive: SnapshotMeter = {
    synced: (seconds) => i.etcd_snap_db_fsync_duration_seconds.observe(seconds),
    begin: (peer) => {
      i.etcd_network_snapshot_receive_inflights_total.with({ From: peer }).shift(1);
    },
    end: (peer, isOk, seconds) => {
      const labels = { From: peer };
      i.etcd_network_snapshot_receive_inflights_total.with(labels).shift(-1);
      i.etcd_network_snapshot_receive_total_duration_seconds.with(labels).observe(seconds);
      if (isOk) {
        i.etcd_network_snapshot_receive_success.with(labels).add();
        i.etcd_snap_db_save_total_duration_seconds.observe(seconds);
      } else i.etcd_network_snapshot_receive_failures.with(labels).add();
    },
  };
  const applyLabels = { version: "v3", op: "unknown", success: "true" } as const;
  return {
    leaderChanges: i.etcd_server_leader_changes_seen_total,
    leasesGranted: i.etcd_debugging_lease_granted_total,
    leasesRevoked: i.etcd_debugging_lease_revoked_total,
    leasesRenewed: i.etcd_debugging_lease_renewed_total,
    leasesExpired: i.etcd_debugging_server_lease_expired_total,
    leaseTtlSeconds: i.etcd_debugging_lease_ttl_total,
    proposalsFailed: i.etcd_server_proposals_failed_total,
    proposalsShed: i.quorate_requests_shed_total.with({ bound: "proposal-queue" }),
    batchRequests: i.quorate_proposal_batch_requests,
    readRounds: i.quorate_read_rounds_total,
    readRoundRequests: i.quorate_read_round_requests,
    readRoundSeconds: i.quorate_read_round_duration_seconds,
    readsFailed: i.etcd_server_read_indexes_failed_total,
    slowReads: i.etcd_server_slow_read_indexes_total,
    slowApplies: i.etcd_server_slow_apply_total,
    applyBatchEntries: i.quorate_apply_batch_entries,
    lateHeartbeats: i.etcd_server_heartbeat_send_failures_total,
    promotions: i.etcd_server_learner_promote_successes,
    countRefusedPromotion: (Reason) =>
      i.etcd_server_learner_promote_failures.with({ Reason }).add(),
    applySeconds: i.etcd_server_apply_duration_seconds.with(applyLabels),
    snapshotSend,
    snapshotReceive,
    snapshotApplyInProgress: i.etcd_server_snapshot_apply_in_progress_total,
  };
}

/** Makes what belongs to a member once, and keeps it. */
function keepEach<T>(make: (member: MemberId) => T): (member: MemberId) => T {
  const kept = new Map<MemberId, T>();
  return (member) => {
    const known = kept.get(member);
    if (known !== undefined) return known;
    const made = make(member);
    kept.set(member, made);
    return made;
  };
}

function createPeerMeter(i: MemberInstruments, local: string): PeerTransportMeter {
  const hex = (id: MemberId): string => id.toString(16);
  // Hot: counted for each message between members.
  const sent = keepEach((to) => i.etcd_network_peer_sent_bytes_total.with({ To: hex(to) }));
  const received = keepEach((from) =>
    i.etcd_network_peer_received_bytes_total.with({ From: hex(from) }),
  );
  const roundTrips = keepEach((): number[] => []);
  return {
    sentBytes: (to, bytes) => {
      sent(to).add(bytes);
    },
    receivedBytes: (from, bytes) => {
      received(from).add(bytes);
    },
    sendFailure: (to) => {
      i.etcd_network_peer_sent_failures_total.with({ To: hex(to) }).add();
    },
    receiveFailure: (from) => {
      i.etcd_network_peer_received_failures_total.with({ From: hex(from) }).add();
    },
    roundTrip: (to, seconds) => {
      i.etcd_network_peer_round_trip_time_seconds.with({ To: hex(to) }).observe(seconds);
      // A single round trip may have waited for a busy process.
      const recent = roundTrips(to);
      if (recent.push(seconds) < 10) return;
      i.quorate_peer_recent_round_trip_seconds.with({ To: hex(to) }).set(Math.min(...recent));
      recent.shift();
    },
    connection: (peer, isUp) => {
      const labels = { Local: local, Remote: hex(peer) };
      i.etcd_network_active_peers.with(labels).set(isUp ? 1 : 0);
      if (!isUp) i.etcd_network_disconnected_peers_total.with(labels).add();
    },
  };
}

/** Reads the member's state at each scrape. */
export function collectMember(
  { registry, instruments: i }: NodeMetrics,
  member: Member,
  { quotaBytes, corruptionCheck, autoCompaction, leaseCheckpointMillis, access }: MemberOptions,
): void {
  const local = member.memberId.toString(16);
  i.etcd_server_version.with({ server_version: protocolVersion }).set(1);
  i.etcd_server_id.with({ server_id: local }).set(1);
  i.etcd_server_go_version.with({ server_go_version: process.version }).set(1);
  i.etcd_server_quota_backend_bytes.set(quotaBytes ?? -1);
  i.quorate_auto_compaction_enabled.set(autoCompaction.mode === "off" ? 0 : 1);
  const { periodMillis = 0, afterCompactionMillis = 0 } = corruptionCheck ?? {};
  i.quorate_data_comparison_enabled.set(periodMillis + afterCompactionMillis > 0 ? 1 : 0);
  i.quorate_users_required.set(access?.requiresUsers === true ? 1 : 0);
  const switched = new Map([
    ["InitialCorruptCheck", corruptionCheck?.isInitial === true],
    ["CompactHashCheck", afterCompactionMillis > 0],
    ["LeaseCheckpoint", leaseCheckpointMillis !== undefined],
    ["LeaseCheckpointPersist", leaseCheckpointMillis !== undefined],
  ]);
  for (const [name, { stage, isOn }] of featureGates) {
    i.etcd_server_feature_enabled.with({ name, stage }).set((switched.get(name) ?? isOn) ? 1 : 0);
  }
  const countStore = createStoreCounter(i);
  registry.onCollect(() => {
    const { log } = member.status();
    const { store, members, clusterVersion } = member.state;
    i.etcd_debugging_auth_revision.set(member.state.auth.revision);
    i.etcd_server_has_leader.set(member.leader === undefined ? 0 : 1);
    i.etcd_server_is_leader.set(member.isLeader ? 1 : 0);
    i.etcd_server_is_learner.set(member.isLearner ? 1 : 0);
    i.quorate_quarantined.set(member.isQuarantined ? 1 : 0);
    i.quorate_awaited_voters.clear();
    for (const id of members.awaitedVoters)
      i.quorate_awaited_voters.with({ server_id: id.toString(16) }).set(1);
    i.etcd_server_proposals_committed_total.set(log.commitIndex);
    i.etcd_server_proposals_applied_total.set(member.state.appliedIndex);
    i.etcd_server_proposals_pending.set(member.pendingProposals);
    i.quorate_proposal_queue_requests.set(member.pendingProposals);
    i.quorate_proposal_queue_bytes.set(member.pendingProposalBytes);
    i.etcd_mvcc_db_total_size_in_bytes.set(store.backend.sizeBytes);
    i.quorate_backend_overlay_bytes.set(store.backend.stagedBytes);
    i.etcd_mvcc_db_total_size_in_use_in_bytes.set(store.backend.sizeInUseBytes);
    i.etcd_mvcc_db_open_read_transactions.set(store.backend.openReadTransactions ?? 0);
    const setKnown = (id: bigint, isMember: 0 | 1): void => {
      i.etcd_network_known_peers.with({ Local: local, Remote: id.toString(16) }).set(isMember);
    };
    for (const { id } of members.members) setKnown(id, 1);
    for (const id of members.removedIds) setKnown(id, 0);
    if (clusterVersion !== undefined) {
      const minor = clusterVersion.replace(/\.\d+$/, "");
      i.etcd_cluster_version.clear();
      i.etcd_cluster_version.with({ cluster_version: minor }).set(1);
    }
    collectAlarms(i, member, local);
    countStore(store.stats());
  });
}

function collectAlarms(i: MemberInstruments, member: Member, local: string): void {
  const raised = new Set(
    member.state.alarms
      .list()
      .filter(({ memberId }) => memberId === member.memberId)
      .map(({ alarm }) => alarmName(alarm)),
  );
  for (const alarm_type of ["NOSPACE", "CORRUPT"] as const) {
    const labels = { server_id: local, alarm_type };
    i.etcd_debugging_server_alarms.with(labels).set(raised.has(alarm_type) ? 1 : 0);
  }
}

/** Turns the totals of the store into counters. */
function createStoreCounter(i: MemberInstruments): (stats: StoreStats) => void {
  const counters = [
    ["rangeTotal", i.etcd_mvcc_range_total],
    ["putTotal", i.etcd_mvcc_put_total],
    ["deleteTotal", i.etcd_mvcc_delete_total],
    ["txnTotal", i.etcd_mvcc_txn_total],
    ["eventsTotal", i.etcd_debugging_mvcc_events_total],
    ["fallbacksTotal", i.quorate_watch_fallbacks_total],
  ] as const;
  let previous: StoreStats | undefined;
  return (stats) => {
    for (const [name, counter] of counters) {
      counter.add(Math.max(0, stats[name] - (previous?.[name] ?? 0)));
    }
    previous = stats;
    i.etcd_debugging_mvcc_keys_total.set(stats.keysTotal);
    i.etcd_debugging_mvcc_current_revision.set(stats.currentRevision);
    i.etcd_debugging_mvcc_compact_revision.set(stats.compactRevision);
    i.etcd_debugging_mvcc_watch_stream_total.set(stats.watchStreamTotal);
    i.etcd_debugging_mvcc_watcher_total.set(stats.watcherTotal);
    i.etcd_debugging_mvcc_slow_watcher_total.set(stats.slowWatcherTotal);
    i.etcd_debugging_mvcc_pending_events_total.set(stats.pendingRevisions);
    i.etcd_debugging_mvcc_total_put_size_in_bytes.set(stats.totalPutSizeBytes);
  };
}
