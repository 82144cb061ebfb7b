import type { MetricsPage } from "./metrics-page.ts";

/**
 * The values from a member's `/metrics`. A field is undefined if the member does not report it;
 * etcd lacks several.
 */
export interface MemberMetrics {
  /** The member ID in hexadecimal, as are all IDs here. */
  readonly id: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly hasLeader: boolean;
  /** All members of the cluster, as far as this member knows. */
  readonly knownMemberIds: readonly string[];
  /** The peers to which this member has a connection. */
  readonly connectedMemberIds: readonly string[];
  /** Whether the member has stopped serving clients, because its data differ from the others'. */
  readonly isQuarantined: boolean;
  /** Members that were added as voters, and have no vote until they have caught up. */
  readonly awaitedVoterIds: readonly string[];
  /** The program's version, such as `0.1.0 (commit 1a2b3c4)` for Quorate, or `etcd 3.7.1`. */
  readonly version: string | undefined;
  /** Quorate's version and commit; absent for etcd, and for releases that do not report them. */
  readonly release: { readonly version: string; readonly commit: string } | undefined;
  readonly commitIndex: number | undefined;
  readonly appliedIndex: number | undefined;
  readonly revision: number | undefined;
  /** The revision of the last compaction; 0 if there was none. */
  readonly compactRevision: number;
  /** The time of the last compaction; absent if there was none since the member started. */
  readonly compactedAtMillis: number | undefined;
  /** Whether the member reports the time of compactions; etcd 3.4 does not. */
  readonly hasCompactionTime: boolean;
  readonly isAutoCompacting: boolean | undefined;
  /** Whether the members' data are compared at intervals or after compactions. */
  readonly isComparingData: boolean | undefined;
  /** Whether it has `--require-users`. */
  readonly requiresUsers: boolean;
  /** Whether its release knows that flag, and it is not set. */
  readonly lacksRequireUsers: boolean;
  /** How long the present sync of the WAL has lasted. */
  readonly syncingMillis: number;
  readonly electionTimeoutMillis: number | undefined;
  /** The usual round trip to the farthest connected peer; 0 if it is unknown. */
  readonly roundTripMillis: number;
  /** Number of backups that clients have fetched since the member started. */
  readonly sentSnapshots: number;
  readonly refusedClients: readonly RefusedClient[];
  /** How long the member has been so slow that leases wait for it; 0 if it is not. */
  readonly saturatedMillis: number;
  /**
   * The clients that have lately asked more than the member could do, with their most waiting
   * requests.
   */
  readonly greedyClients: readonly {
    readonly address: string;
    readonly user: string;
    readonly requests: number;
  }[];
  readonly keys: number | undefined;
  readonly sizeBytes: number | undefined;
  readonly sizeInUseBytes: number | undefined;
  /** The backend quota; absent if there is no limit. */
  readonly quotaBytes: number | undefined;
  /** The alarms raised for this member: `NOSPACE`, `CORRUPT`. */
  readonly alarms: readonly string[];
  /** The free space for each directory: `data`, `wal` or `backup`. */
  readonly disks: readonly { readonly directory: string; readonly freeBytes: number }[];
  /** The WAL syncs of the last five minutes. A slow one took more than 100 ms. */
  readonly syncs: { readonly count: number; readonly slowCount: number } | undefined;
  /** The scheduled backups; absent if the member saves none. */
  readonly backups: BackupFacts | undefined;
  readonly certificates: readonly CertificateFacts[];
  /** Listeners whose certificate files have changed and cannot be used. */
  readonly failedCertificateReloads: readonly string[];
  /** The last ten mass deletions since the member started. */
  readonly massDeletions: readonly MassDeletion[];
  readonly startedAtMillis: number | undefined;
  /** The member's clock at the scrape. All its other timestamps are by this clock. */
  readonly nowMillis: number | undefined;
}

/** A client that a member is refusing. Only the address is verified. */
interface RefusedClient {
  /** The kind of program and its name; empty if the TLS handshake fails. */
  readonly program: string;
  readonly name: string;
  readonly address: string;
  /** `sign-in`, `permission`, `tls`, or `store` if the program refuses. */
  readonly reason: string;
}

/** The scheduled backups of a member. */
export interface BackupFacts {
  readonly intervalMillis: number;
  /** The time of the last successful backup; absent if there is none. */
  readonly lastAtMillis: number | undefined;
  /** Number of failed backups since the member started. */
  readonly failures: number;
  /** Whether the last run of `--backup-command` failed. */
  readonly isCommandFailing?: boolean;
}

/** A certificate file in use. */
export interface CertificateFacts {
  /** The listener that uses the certificate: `client` or `peer`. */
  readonly listener: string;
  /** The certificate's role: `server`, `client` or `ca`. */
  readonly usage: string;
  readonly expiresAtMillis: number;
}

/** A request that deleted a range of at least 100 keys, or of 10 that were a tenth of the store. */
export interface MassDeletion {
  readonly revision: number;
  readonly keys: number;
  readonly atMillis: number;
}

/**
 * Extracts a member's values from a page of metrics; returns undefined if the page is not a
 * member's.
 */
export function toMemberMetrics(page: MetricsPage): MemberMetrics | undefined {
  const [id] = page.labels("etcd_server_id", "server_id");
  if (id === undefined) return undefined;
  const alarms = page.labels("etcd_debugging_server_alarms", "alarm_type");
  const quarantined = page.value("quorate_quarantined");
  const compactedAt = page.value("etcd_debugging_mvcc_db_compaction_last");
  const quotaBytes = page.value("etcd_server_quota_backend_bytes") ?? 0;
  const compaction = page.value("quorate_auto_compaction_enabled");
  return {
    id,
    isLeader: page.value("etcd_server_is_leader") === 1,
    isLearner: page.value("etcd_server_is_learner") === 1,
    hasLeader: page.value("etcd_server_has_leader") === 1,
    knownMemberIds: page.labels("etcd_network_known_peers", "Remote"),
    connectedMemberIds: page.labels("etcd_network_active_peers", "Remote"),
    isQuarantined: quarantined === undefined ? alarms.includes("CORRUPT") : quarantined === 1,
    awaitedVoterIds: page.labels("quorate_awaited_voters", "server_id"),
    ...versionsOf(page),
    commitIndex: page.value("etcd_server_proposals_committed_total"),
    appliedIndex: page.value("etcd_server_proposals_applied_total"),
    revision: page.value("etcd_debugging_mvcc_current_revision"),
    compactRevision: Math.max(0, page.value("etcd_debugging_mvcc_compact_revision") ?? 0),
    compactedAtMillis: millisOf(compactedAt),
    hasCompactionTime: compactedAt !== undefined,
    isAutoCompacting: compaction === undefined ? undefined : compaction === 1,
    ...upkeepOf(page),
    refusedClients: page.samples("quorate_refused_clients").map(({ labels }) => {
      const { program = "", name = "", address = "", reason = "" } = labels;
      return { program, name, address, reason };
    }),
    saturatedMillis: millisOf(page.value("quorate_saturated_seconds")) ?? 0,
    greedyClients: page.samples("quorate_greedy_client_requests").map(({ labels, value }) => {
      const { address = "", user = "" } = labels;
      return { address, user, requests: value };
    }),
    keys: page.value("etcd_debugging_mvcc_keys_total"),
    sizeBytes: page.value("etcd_mvcc_db_total_size_in_bytes"),
    sizeInUseBytes: page.value("etcd_mvcc_db_total_size_in_use_in_bytes"),
    quotaBytes: quotaBytes > 0 ? quotaBytes : undefined,
    alarms,
    disks: page
      .samples("quorate_disk_free_bytes")
      .map(({ labels, value }) => ({ directory: labels["directory"] ?? "", freeBytes: value })),
    syncs: syncsOf(page),
    syncingMillis: millisOf(page.value("quorate_wal_sync_pending_seconds")) ?? 0,
    lacksRequireUsers: page.value("quorate_users_required") === 0,
    backups: backupsOf(page),
    certificates: certificatesOf(page),
    failedCertificateReloads: page.labels("quorate_certificate_reload_failed", "listener"),
    massDeletions: massDeletionsOf(page),
    startedAtMillis: millisOf(page.value("process_start_time_seconds")),
    nowMillis: millisOf(page.value("quorate_time_seconds")),
  };
}

/** The ids of the awaited voters, as the member that has applied the most knows them. */
export function awaitedVotersOf(all: readonly (MemberMetrics | undefined)[]): readonly string[] {
  const [newest] = all
    .flatMap((metrics) => metrics ?? [])
    .sort((one, other) => (other.appliedIndex ?? 0) - (one.appliedIndex ?? 0));
  return newest?.awaitedVoterIds ?? [];
}

/** Stands for the version of a member whose release does not report one. */
export const earlierQuorate = "an earlier Quorate";

function versionsOf(page: MetricsPage): Pick<MemberMetrics, "version" | "release"> {
  const { version, commit } = page.samples("quorate_build_info")[0]?.labels ?? {};
  if (version !== undefined && commit !== undefined)
    return { version: `${version} (commit ${commit})`, release: { version, commit } };
  // Every release of Quorate has this metric. Its `etcd_server_version` is only the version of the
  // API.
  if (page.value("quorate_grpc_connections") !== undefined)
    return { version: earlierQuorate, release: undefined };
  const [etcd] = page.labels("etcd_server_version", "server_version");
  return { version: etcd && `etcd ${etcd}`, release: undefined };
}

function upkeepOf(
  page: MetricsPage,
): Pick<
  MemberMetrics,
  | "isComparingData"
  | "requiresUsers"
  | "electionTimeoutMillis"
  | "roundTripMillis"
  | "sentSnapshots"
> {
  const comparison = page.value("quorate_data_comparison_enabled");
  const roundTrips = page
    .labels("etcd_network_active_peers", "Remote")
    .map((To) => page.value("quorate_peer_recent_round_trip_seconds", { To }) ?? 0);
  return {
    isComparingData: comparison === undefined ? undefined : comparison === 1,
    requiresUsers: page.value("quorate_users_required") === 1,
    electionTimeoutMillis: millisOf(page.value("quorate_election_timeout_seconds")),
    roundTripMillis: Math.round(1_000 * Math.max(0, ...roundTrips)),
    sentSnapshots: page.value("grpc_server_started_total", { grpc_method: "Snapshot" }) ?? 0,
  };
}

function certificatesOf(page: MetricsPage): readonly CertificateFacts[] {
  return page.samples("quorate_certificate_expiry_timestamp_seconds").map(({ labels, value }) => ({
    listener: labels["listener"] ?? "",
    usage: labels["usage"] ?? "",
    expiresAtMillis: Math.round(value * 1_000),
  }));
}

function syncsOf(page: MetricsPage): MemberMetrics["syncs"] {
  const normal = page.value("quorate_wal_recent_syncs", { speed: "normal" });
  const slow = page.value("quorate_wal_recent_syncs", { speed: "slow" });
  if (normal === undefined || slow === undefined) return undefined;
  return { count: normal + slow, slowCount: slow };
}

function backupsOf(page: MetricsPage): BackupFacts | undefined {
  const intervalMillis = millisOf(page.value("quorate_backup_interval_seconds"));
  if (intervalMillis === undefined) return undefined;
  return {
    intervalMillis,
    lastAtMillis: millisOf(page.value("quorate_backup_last_success_timestamp_seconds")),
    failures: page.value("quorate_backup_failures_total") ?? 0,
    isCommandFailing: page.value("quorate_backup_command_failing") === 1,
  };
}

function massDeletionsOf(page: MetricsPage): readonly MassDeletion[] {
  return page.samples("quorate_mass_deletion_keys").flatMap(({ labels, value }) => {
    const { revision = "" } = labels;
    const atMillis = millisOf(page.value("quorate_mass_deletion_timestamp_seconds", { revision }));
    return atMillis === undefined ? [] : [{ revision: Number(revision), keys: value, atMillis }];
  });
}

/** Converts seconds to milliseconds. These metrics use 0 for "none", which becomes undefined. */
function millisOf(seconds: number | undefined): number | undefined {
  return seconds === undefined || seconds === 0 ? undefined : Math.round(seconds * 1_000);
}
