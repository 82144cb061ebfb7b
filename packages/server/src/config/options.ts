/**
 * The settings of a member, typed and checked. All problems are collected before any is reported.
 */
import {
  type AutoCompaction,
  type CorruptionCheckTiming,
  splitInitialCluster,
} from "@quorate/member";
import { parseDuration, type LogLevel } from "@quorate/platform";
import { parseList } from "@quorate/program";
import type { BackupOptions } from "@quorate/snapshot";
import { checkSharedAuthority } from "../tls/shared-authority.ts";
import { readTls, type TlsSettings } from "../tls/tls-settings.ts";
import { checkPeerPort } from "../tls/unprotected-urls.ts";
import type { AccessOptions } from "../services/auth/access.ts";
import { readAccess } from "./access.ts";
import { readCorruptionCheck } from "./corruption-check.ts";
import { readLeaseCheckpointMillis } from "./feature-gates.ts";
import { flags } from "./flags.ts";
import { type JoinOptions, readJoin } from "./join.ts";
import type { Problems } from "./problems.ts";
import type { Setting } from "./setting.ts";
import type { TextReader } from "./text-reader.ts";
import { readTracing, type TracingOptions } from "./tracing.ts";

/** What all members of a cluster must agree on. */
export interface ClusterOptions {
  /** Peer URLs by member name at bootstrap. */
  readonly initialCluster: ReadonlyMap<string, readonly string[]>;
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  readonly heartbeatMillis: number;
  readonly electionTimeoutMillis: number;
  readonly isPreVote: boolean;
  readonly isStrictReconfigCheck: boolean;
  readonly learnersMax: number;
  readonly transactionOperationsMax: number;
  readonly requestBytesMax: number;
}

/** Settings of one process. */
export interface MemberOptions {
  readonly name: string;
  readonly dataDirectory: string;
  /** The log's directory; undefined if it is inside the data directory. */
  readonly walDirectory: string | undefined;
  readonly listenClientUrls: readonly string[];
  readonly listenPeerUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  /** Serve only HTTP. If there are any, `listenClientUrls` serve only gRPC. @default none */
  readonly listenClientHttpUrls?: readonly string[];
  readonly advertiseClientUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  readonly isInitialElectionTickAdvance: boolean;
  /** Whether the other members are lost for good and this one continues alone. @default false */
  readonly isNewClusterForced?: boolean;
  /** @default the member needs `initialCluster`, and an operator replaces it */
  readonly join?: JoinOptions | undefined;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  /** The size of a segment; undefined for the default of the write-ahead log. */
  readonly walSegmentBytes: number | undefined;
  /** The quota; undefined if there is no limit. */
  readonly quotaBytes: number | undefined;
  /** Defragment before serving if that frees at least this much; 0: never. @default 0 */
  readonly bootstrapDefragmentBytes?: number;
  readonly backendBatchMillis: number;
  readonly backendBatchOperations: number;
  readonly autoCompaction: AutoCompaction;
  readonly compactionBatchRevisions: number;
  readonly compactionSleepMillis: number;
  readonly concurrentStreamsMax: number;
  readonly keepaliveMinMillis: number;
  readonly keepaliveIntervalMillis: number;
  readonly keepaliveTimeoutMillis: number;
  /** Which HTTP/2 implementation serves gRPC. */
  readonly grpcTransport: "native" | "grpc-js";
  /** Names of the APIs besides the member's own; `*` allows all. Undefined if none are listed. */
  readonly hostAllowList: readonly string[] | undefined;
  /** Names of the console besides the member's own; `*` allows all. @default `hostAllowList` */
  readonly consoleHosts?: readonly string[];
  /** @default none */
  readonly corsOrigins?: readonly string[];
  /** @default false */
  readonly hasJsonGateway?: boolean;
  /** Whether the gateway also serves etcd's v2 API. @default true */
  readonly hasV2Api?: boolean;
  /** Whether the client ports serve the web console. @default false */
  readonly hasConsole?: boolean;
  /** @default no certificates, so no URL with https */
  readonly clientTls?: TlsSettings | undefined;
  /** The same for connections between members. */
  readonly peerTls?: TlsSettings | undefined;
  /** @default none */
  readonly backups?: BackupOptions | undefined;
  /** @default only when another member asks for it */
  readonly corruptionCheck?: CorruptionCheckTiming;
  /** Time between checkpoints of leases. @default there are none */
  readonly leaseCheckpointMillis?: number | undefined;
  /** @default no spans */
  readonly tracing?: TracingOptions | undefined;
  /** How users are known. @default as etcd */
  readonly access?: AccessOptions;
  readonly logLevel: LogLevel;
  readonly logFormat: "json" | "console";
  readonly logOutputs: readonly string[];
  /** The file that says who wrote or deleted which key. @default none */
  readonly auditLogPath?: string | undefined;
  readonly hasExtensiveMetrics: boolean;
  readonly warningApplyMillis: number;
  readonly warningRequestMillis: number;
  readonly watchProgressMillis: number;
}

/** All settings. */
export interface ServerOptions {
  readonly cluster: ClusterOptions;
  readonly member: MemberOptions;
  /** False for a member inside another program, which measures the process itself. @default true */
  readonly hasProcessMetrics?: boolean;
  /** How often due leases are looked for. A member inside another program may do so less often. */
  readonly leaseScanMillis?: number;
}

/**
 * Gives every flag that was not set its default, which may depend on other settings.
 *
 * @param given - Settings by flag name.
 * @returns One for each flag of the server.
 */
export function completeSettings(given: ReadonlyMap<string, Setting>): Map<string, Setting> {
  const settings = new Map<string, Setting>();
  for (const { name, defaultText } of flags) {
    const byDefault = { text: defaultText, label: `--${name}`, origin: "default" };
    settings.set(name, given.get(name) ?? byDefault);
  }
  const textOf = (name: string): string => settings.get(name)?.text ?? "";
  const derive = (name: string, text: string | undefined): void => {
    const setting = settings.get(name);
    const isOpen = setting?.origin === "default" || setting?.text === "";
    if (setting !== undefined && isOpen && text !== undefined)
      settings.set(name, { ...setting, text });
  };
  derive("data-dir", `${textOf("name")}.etcd`);
  if (!given.has("advertise-client-urls")) {
    derive("advertise-client-urls", dialable(textOf("listen-client-urls")));
  }
  if (!given.has("initial-advertise-peer-urls")) {
    const cluster = splitInitialCluster(textOf("initial-cluster"));
    const own = typeof cluster === "string" ? undefined : cluster.get(textOf("name"))?.join(",");
    derive("initial-advertise-peer-urls", own ?? dialable(textOf("listen-peer-urls")));
  }
  const ownUrls = [...new Set(parseList(textOf("initial-advertise-peer-urls")))];
  derive("initial-cluster", ownUrls.map((url) => `${textOf("name")}=${url}`).join(","));
  return settings;
}

/**
 * Returns undefined for URLs that cannot be dialled: a wildcard address, or port 0 for any free
 * port.
 */
function dialable(urls: string): string | undefined {
  return /\/\/(0\.0\.0\.0|\[::\])|:0(,|$)/.test(urls) ? undefined : urls;
}

/**
 * Interprets the texts of {@link completeSettings}.
 *
 * @param reader - Records one sentence for each problem.
 */
export function readOptions(
  settings: ReadonlyMap<string, Setting>,
  reader: TextReader,
  problems: Problems,
): ServerOptions {
  const member = readMember(reader);
  const cluster = readCluster(reader, problems);
  checkTiming(cluster, problems);
  checkAdvertised(settings, problems);
  return { cluster, member: { ...member, join: readJoin(settings, reader, member.peerTls) } };
}

function readMember(reader: TextReader): MemberOptions {
  const name = reader.text("name");
  const quota = reader.integer("quota-backend-bytes", Number.MIN_SAFE_INTEGER);
  if (quota > 0 && quota < minQuotaBytes) {
    reader.refuse(
      "quota-backend-bytes",
      `expected at least ${minQuotaBytes} bytes; 8 GiB are ${8 * 1024 ** 3}`,
    );
  }
  const listenClientUrls = reader.urls("listen-client-urls", true);
  const listenPeerUrls = reader.urls("listen-peer-urls", true);
  const listenMetricsUrls = reader.urls("listen-metrics-urls", true);
  const listenClientHttpUrls = reader.urls("listen-client-http-urls", true);
  const clientTls = readTls(reader, "", {
    "listen-client-urls": listenClientUrls,
    "listen-metrics-urls": listenMetricsUrls,
    "listen-client-http-urls": listenClientHttpUrls,
  });
  const peerTls = readTls(reader, "peer-", { "listen-peer-urls": listenPeerUrls });
  checkPeerPort(reader, listenPeerUrls);
  return {
    name,
    dataDirectory: reader.text("data-dir"),
    walDirectory: reader.text("wal-dir") || undefined,
    listenClientUrls,
    listenPeerUrls,
    listenMetricsUrls,
    listenClientHttpUrls,
    advertiseClientUrls: reader.urls("advertise-client-urls", false),
    advertisePeerUrls: reader.urls("initial-advertise-peer-urls", false),
    isInitialElectionTickAdvance: reader.boolean("initial-election-tick-advance"),
    isNewClusterForced: reader.boolean("force-new-cluster"),
    snapshotCount: reader.integer("snapshot-count", 0) || 10_000,
    snapshotCatchupEntries: reader.integer("snapshot-catchup-entries", 0) || 5_000,
    walSegmentBytes: readSegmentBytes(reader),
    quotaBytes: quota < 0 ? undefined : quota || 2 * 1024 ** 3,
    bootstrapDefragmentBytes: reader.integer("bootstrap-defrag-threshold-megabytes", 0) * 1024 ** 2,
    backendBatchMillis: reader.duration("backend-batch-interval") || 500,
    backendBatchOperations: reader.integer("backend-batch-limit", 0) || 65_536,
    autoCompaction: readAutoCompaction(reader),
    compactionBatchRevisions: reader.integer("compaction-batch-limit", 0) || 1_000,
    compactionSleepMillis: reader.duration("compaction-sleep-interval") || 10,
    concurrentStreamsMax: reader.integer("max-concurrent-streams", 1),
    keepaliveMinMillis: reader.duration("grpc-keepalive-min-time"),
    keepaliveIntervalMillis: reader.duration("grpc-keepalive-interval"),
    keepaliveTimeoutMillis: reader.duration("grpc-keepalive-timeout") || 20_000,
    grpcTransport: reader.choice("grpc-transport", ["native", "grpc-js"]),
    ...readHosts(reader),
    corsOrigins: reader.list("cors"),
    clientTls,
    peerTls,
    access: {
      ...readAccess(reader),
      usersProblem: checkSharedAuthority(reader, clientTls, peerTls),
    },
    corruptionCheck: readCorruptionCheck(reader),
    leaseCheckpointMillis: readLeaseCheckpointMillis(reader),
    backups: readBackups(reader),
    tracing: readTracing(reader),
    hasJsonGateway: reader.boolean("enable-grpc-gateway"),
    hasV2Api: reader.text("enable-v2") === "" || reader.boolean("enable-v2"),
    // Who has switched off access to the keys by HTTP does not get another one.
    hasConsole: reader.boolean("enable-console") && reader.boolean("enable-grpc-gateway"),
    logLevel: readLogLevel(reader),
    logFormat: reader.choice("log-format", ["json", "console"]),
    logOutputs: reader.list("log-outputs"),
    auditLogPath: reader.text("audit-log") || undefined,
    hasExtensiveMetrics: reader.choice("metrics", ["basic", "extensive"]) === "extensive",
    warningApplyMillis: reader.duration("warning-apply-duration"),
    warningRequestMillis: reader.duration("warning-unary-request-duration"),
    watchProgressMillis: Math.max(
      100,
      reader.duration("watch-progress-notify-interval") || 600_000,
    ),
  };
}

/** `*` opens etcd's APIs to all names. It opens the console only if the operator gives it alone. */
function readHosts(reader: TextReader): Pick<MemberOptions, "hostAllowList" | "consoleHosts"> {
  const hosts = reader.list("host-whitelist");
  const names = hosts.filter((host) => host !== "*");
  return {
    hostAllowList: hosts.length === 0 ? undefined : hosts,
    consoleHosts: names.length === 0 ? hosts : names,
  };
}

const maxBackupCommandMillis = 7 * 24 * 3_600_000;

function readBackups(reader: TextReader): BackupOptions | undefined {
  const directory = reader.text("backup-dir");
  const intervalMillis = reader.duration("backup-interval");
  const count = reader.integer("backup-count", 1);
  if (intervalMillis < 1_000) reader.refuse("backup-interval", "expected at least 1s");
  const text = reader.text("backup-command").trim();
  const timeoutMillis = reader.duration("backup-command-timeout");
  if (timeoutMillis < 1_000 || timeoutMillis > maxBackupCommandMillis)
    reader.refuse("backup-command-timeout", "expected 1s to 168h");
  if (directory === "") {
    if (text !== "") reader.refuse("backup-command", 'there are no backups without "--backup-dir"');
    return undefined;
  }
  const memberDirectories = [reader.text("data-dir"), reader.text("wal-dir")].filter(Boolean);
  const command = text === "" ? undefined : { text, timeoutMillis };
  return { directory, intervalMillis, count, command, memberDirectories };
}

/** Less than an empty database takes: a smaller value is in a wrong unit. */
const minQuotaBytes = 16 * 1024;

function readCluster(reader: TextReader, problems: Problems): ClusterOptions {
  const initialCluster = splitInitialCluster(reader.text("initial-cluster"));
  if (/[,=]/.test(reader.text("name"))) {
    reader.refuse(
      "name",
      'expected one without "," and "=", which separate the entries of --initial-cluster',
    );
  } else if (typeof initialCluster === "string") {
    problems.add(initialCluster);
  }
  reader.choice("logger", ["zap"]);
  const v2Stages = ["write-only", "write-only-skip-check", "write-only-drop-data", "gone"] as const;
  reader.choice("v2-deprecation", v2Stages);
  return {
    initialCluster: typeof initialCluster === "string" ? new Map() : initialCluster,
    initialClusterState: reader.choice("initial-cluster-state", ["new", "existing"]),
    initialClusterToken: reader.text("initial-cluster-token"),
    heartbeatMillis: reader.integer("heartbeat-interval", 1),
    electionTimeoutMillis: reader.integer("election-timeout", 1),
    isPreVote: reader.boolean("pre-vote"),
    isStrictReconfigCheck: reader.boolean("strict-reconfig-check"),
    learnersMax: reader.integer("max-learners", 0),
    transactionOperationsMax: reader.integer("max-txn-ops", 1),
    requestBytesMax: reader.integer("max-request-bytes", 1),
  };
}

function readLogLevel(reader: TextReader): LogLevel {
  const level = reader.choice("log-level", ["debug", "info", "warn", "error", "panic", "fatal"]);
  return level === "panic" || level === "fatal" ? "error" : level;
}

/** Checks the limits of the write-ahead log here, so that they are reported before it is opened. */
function readSegmentBytes(reader: TextReader): number | undefined {
  const bytes = reader.integer("wal-segment-bytes", 0);
  if (bytes === 0) return undefined;
  if (bytes < 4096 || bytes > 2 ** 30) {
    reader.refuse("wal-segment-bytes", `expected 4096 to ${2 ** 30}, or 0`);
  }
  return bytes;
}

function readAutoCompaction(reader: TextReader): AutoCompaction {
  const mode = reader.choice("auto-compaction-mode", ["periodic", "revision"]);
  const text = reader.text("auto-compaction-retention");
  const refuse = (expected: string): void => {
    reader.refuse("auto-compaction-retention", `expected ${expected}`);
  };
  if (mode === "revision") {
    if (!/^\d+$/.test(text)) refuse("a number of revisions");
    return Number(text) > 0
      ? { mode: "revision", retentionRevisions: Number(text) }
      : { mode: "off" };
  }
  const millis = /^\d+$/.test(text) ? Number(text) * 3_600_000 : parseDuration(text);
  if (millis === undefined || millis < 0) {
    refuse("hours or a duration such as 30m");
  }
  return (millis ?? 0) > 0 ? { mode: "periodic", retentionMillis: millis ?? 0 } : { mode: "off" };
}

function checkTiming(
  { heartbeatMillis, electionTimeoutMillis }: ClusterOptions,
  problems: Problems,
): void {
  if (electionTimeoutMillis < 5 * heartbeatMillis) {
    problems.add(
      `--election-timeout[${electionTimeoutMillis}ms] should be at least as 5 times as ` +
        `--heartbeat-interval[${heartbeatMillis}ms]`,
    );
  }
  if (electionTimeoutMillis > 50_000) {
    problems.add(
      `--election-timeout[${electionTimeoutMillis}ms] is too long, ` +
        "and should be set less than 50000ms",
    );
  }
}

function checkAdvertised(settings: ReadonlyMap<string, Setting>, problems: Problems): void {
  const listen = settings.get("listen-client-urls");
  const isOpen = settings.get("advertise-client-urls")?.origin === "default";
  if (listen === undefined || !isOpen || dialable(listen.text) !== undefined) return;
  problems.add(
    `--advertise-client-urls is required when ${listen.label} is "${listen.text}": ` +
      "expected an address that clients can dial",
  );
}
