import { columns } from "@quorate/program";

/** How the text of a flag is parsed; `bytes` and `millis` are whole numbers, too. */
export type FlagKind =
  | "text"
  | "path"
  | "list"
  | "boolean"
  | "integer"
  | "bytes"
  | "millis"
  | "duration"
  | "url-list";

/** One flag of the server. Flags that etcd has keep its name and default. */
export interface Flag {
  readonly name: string;
  readonly kind: FlagKind;
  readonly defaultText: string;
  /** One line for `--help`. */
  readonly help: string;
}

function flag(name: string, kind: FlagKind, defaultText: string, help: string): Flag {
  return { name, kind, defaultText, help };
}

/** The flags for the certificates of one side, which begin alike. */
function tlsFlags(side: "" | "peer-", whose: string): readonly Flag[] {
  const file = (name: string, help: string): Flag => flag(side + name, "path", "", help);
  return [
    flag(
      `${side}auto-tls`,
      "boolean",
      "false",
      `Make a certificate for ${whose} unless one is given; it is signed by nobody.`,
    ),
    file("cert-file", `Certificate for ${whose}, in PEM; URLs with https need it.`),
    file("key-file", "Its key."),
    file("client-cert-file", `Certificate for connections to ${whose}; the same when empty.`),
    file("client-key-file", "Its key."),
    file("trusted-ca-file", `Authorities that sign the certificates of ${whose}.`),
    flag(`${side}client-cert-auth`, "boolean", "false", `Require certificates of ${whose}.`),
  ];
}

/** The flags, by the heading of `--help` that lists them. */
const groups: Readonly<Record<string, readonly Flag[]>> = {
  Member: [
    flag("name", "text", "default", "Name of this member."),
    flag("data-dir", "path", "", "Data directory; <name>.etcd when empty."),
    flag(
      "wal-dir",
      "path",
      "",
      "Separate directory for the log; in the data directory when empty.",
    ),
    flag(
      "config-file",
      "path",
      "",
      "YAML or JSON file; other flags and variables are then ignored, or refused if they protect.",
    ),
    flag("listen-client-urls", "url-list", "http://localhost:2379", "URLs to serve clients on."),
    flag(
      "listen-peer-urls",
      "url-list",
      "http://localhost:2380",
      "URLs to serve other members on.",
    ),
    flag("listen-metrics-urls", "url-list", "", "URLs that serve only metrics and health checks."),
    flag(
      "listen-client-http-urls",
      "url-list",
      "",
      "URLs to serve only HTTP on; --listen-client-urls then serves only gRPC.",
    ),
    flag("heartbeat-interval", "millis", "100", "Milliseconds between heartbeats of the leader."),
    flag("election-timeout", "millis", "1000", "Milliseconds without a leader before an election."),
    flag("initial-election-tick-advance", "boolean", "true", "Shorten the first election wait."),
    flag(
      "snapshot-count",
      "integer",
      "10000",
      "Log entries between snapshots of the log; 0 is 10000.",
    ),
    flag(
      "snapshot-catchup-entries",
      "integer",
      "5000",
      "Log entries kept for slow followers; 0 is 5000.",
    ),
    flag("version", "boolean", "false", "Print the version and exit."),
    flag("help", "boolean", "false", "Print this text and exit."),
  ],
  Cluster: [
    flag(
      "initial-advertise-peer-urls",
      "url-list",
      "http://localhost:2380",
      "Peer URLs announced to other members; by default those in --initial-cluster or --listen-peer-urls.",
    ),
    flag(
      "advertise-client-urls",
      "url-list",
      "http://localhost:2379",
      "Client URLs announced to clients; by default those in --listen-client-urls.",
    ),
    flag(
      "initial-cluster",
      "text",
      "",
      "Members of a new cluster: name=url,...; <name>=<initial-advertise-peer-urls> when empty.",
    ),
    flag(
      "join",
      "url-list",
      "",
      "Peer URLs of all members, in place of --initial-cluster: found, join or rejoin the cluster as needed.",
    ),
    flag(
      "join-token-file",
      "path",
      "",
      "Secret of all members, if --join has no peer certificates.",
    ),
    flag(
      "initial-cluster-state",
      "text",
      "new",
      "new or existing. With --join, existing never founds a cluster.",
    ),
    flag(
      "initial-cluster-token",
      "text",
      "etcd-cluster",
      "Part of the cluster id; keeps clusters apart.",
    ),
    flag(
      "force-new-cluster",
      "boolean",
      "false",
      "Continue alone with the data of this member because the others are lost; for one start only.",
    ),
    flag(
      "strict-reconfig-check",
      "boolean",
      "true",
      "Refuse membership changes that would lose the quorum.",
    ),
    flag(
      "pre-vote",
      "boolean",
      "true",
      "Start an election only if the other members would vote in it.",
    ),
    flag(
      "enable-lease-checkpoint",
      "boolean",
      "false",
      "Record every 5m how long leases have left, so that a new leader does not restart their TTL.",
    ),
    flag("max-learners", "integer", "1", "Maximum number of learners."),
  ],
  Security: [
    ...tlsFlags("", "clients"),
    flag("client-crl-file", "path", "", "Certificates of clients that were revoked."),
    flag("client-cert-allowed-cn", "list", "", "Common names that clients may have."),
    flag("client-cert-allowed-hostname", "list", "", "Hosts that clients may be."),
    ...tlsFlags("peer-", "other members"),
    flag("peer-crl-file", "path", "", "Certificates of members that were revoked."),
    flag("peer-cert-allowed-cn", "list", "", "Common names that members may have."),
    flag("peer-cert-allowed-hostname", "list", "", "Hosts that members may be."),
    flag(
      "peer-skip-client-san-verification",
      "boolean",
      "false",
      "Accept a member's certificate from any address, as behind NAT or a proxy.",
    ),
    flag(
      "auth-token",
      "text",
      "simple",
      "simple, or jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m for signed tokens.",
    ),
    flag(
      "require-users",
      "boolean",
      "false",
      "While authentication is not enabled, serve only the client certificate of root.",
    ),
    flag("auth-token-ttl", "integer", "300", "Seconds until an unused token expires."),
    flag("bcrypt-cost", "integer", "10", "Cost of password hashes, 4 to 31."),
    flag("self-signed-cert-validity", "integer", "1", "Years, with --auto-tls."),
    flag("tls-min-version", "text", "TLS1.2", "TLS1.2 or TLS1.3."),
    flag("tls-max-version", "text", "", "The same; the newest when empty."),
    flag("cipher-suites", "list", "", "Cipher suites of TLS 1.2; those of Node when empty."),
  ],
  Storage: [
    flag("backup-dir", "path", "", "Directory to save snapshots to; none when empty."),
    flag("backup-interval", "duration", "24h", "How often."),
    flag("backup-count", "integer", "7", "How many of this member are kept."),
    flag(
      "backup-command",
      "text",
      "",
      'Shell command to run after each backup, whose path is "$1".',
    ),
    flag("backup-command-timeout", "duration", "1h", "Time after which that command is ended."),
    flag(
      "quota-backend-bytes",
      "bytes",
      "0",
      "Size at which writes are refused; 0 is 2 GiB, negative is no limit.",
    ),
    flag(
      "backend-batch-interval",
      "duration",
      "0",
      "Maximum time between commits of the store; 0 is 500ms.",
    ),
    flag(
      "backend-batch-limit",
      "integer",
      "0",
      "Maximum number of operations between commits of the store; 0 is 65536.",
    ),
    flag(
      "initial-corrupt-check",
      "boolean",
      "true",
      "Compare the data of all members when this one starts or receives a snapshot.",
    ),
    flag(
      "corrupt-check-time",
      "duration",
      "1h",
      "Time between comparisons of the data of all members; 0 is off.",
    ),
    flag(
      "compact-hash-check-enabled",
      "boolean",
      "false",
      "Compare the data of all members after compactions, too.",
    ),
    flag(
      "compact-hash-check-time",
      "duration",
      "1m",
      "Least time between comparisons that follow compactions.",
    ),
    flag("auto-compaction-mode", "text", "periodic", "periodic or revision."),
    flag(
      "auto-compaction-retention",
      "text",
      "0",
      "Duration or hours (periodic), number of revisions (revision); 0 is off. If on, a full store also recovers by itself.",
    ),
    flag(
      "compaction-batch-limit",
      "integer",
      "0",
      "Revisions removed in one step of a compaction; 0 is 1000.",
    ),
    flag(
      "compaction-sleep-interval",
      "duration",
      "0",
      "Pause between the steps of a compaction; 0 is 10ms.",
    ),
    flag(
      "max-snapshots",
      "integer",
      "5",
      "Accepted for compatibility; snapshots are removed once installed.",
    ),
    flag(
      "max-wals",
      "integer",
      "5",
      "Accepted for compatibility; log segments are removed once they are no longer needed.",
    ),
    flag(
      "wal-segment-bytes",
      "bytes",
      "0",
      "Size up to which the files of the log grow; 0 is 64 MiB.",
    ),
    flag(
      "bootstrap-defrag-threshold-megabytes",
      "integer",
      "0",
      "Defragment before serving if that frees at least this many MiB; 0 is never.",
    ),
    flag(
      "v2-deprecation",
      "text",
      "write-only",
      "Accepted for compatibility; there is no store of version 2.",
    ),
  ],
  Network: [
    flag("max-txn-ops", "integer", "128", "Maximum number of operations in a transaction."),
    flag("max-request-bytes", "bytes", "1572864", "Maximum size of a request for the log."),
    flag(
      "max-concurrent-streams",
      "integer",
      "4294967295",
      "Maximum number of streams on one connection.",
    ),
    flag("grpc-keepalive-min-time", "duration", "5s", "Minimum time between pings of a client."),
    flag(
      "grpc-keepalive-interval",
      "duration",
      "2h",
      "Silence after which a client is pinged; 0, as all above 60s, is 60s.",
    ),
    flag(
      "grpc-keepalive-timeout",
      "duration",
      "20s",
      "Time limit for the response to a ping; 0 is 20s.",
    ),
    flag("grpc-transport", "text", "native", "native, or grpc-js as a slower fallback."),
    flag(
      "host-whitelist",
      "list",
      "",
      "Host names accepted over plain HTTP besides this member's own; * allows all.",
    ),
    flag("cors", "list", "", "Origins whose pages may use HTTP; * allows all."),
    flag("enable-grpc-gateway", "boolean", "true", "Serve RPCs as JSON below /v3/."),
    flag("enable-console", "boolean", "true", "Serve the web console; it needs the gateway."),
  ],
  Logging: [
    flag("logger", "text", "zap", "Accepted for compatibility: zap."),
    flag("log-level", "text", "info", "debug, info, warn, error, panic or fatal."),
    flag("log-format", "text", "json", "json or console."),
    flag("log-outputs", "list", "default", "default, stderr, stdout, systemd/journal or files."),
    flag(
      "audit-log",
      "path",
      "",
      "File that says who wrote or deleted which key; none when empty.",
    ),
    flag("metrics", "text", "basic", "extensive adds latency histograms for each RPC."),
  ],
  Tracing: [
    flag("enable-distributed-tracing", "boolean", "false", "Export OpenTelemetry spans."),
    flag(
      "distributed-tracing-address",
      "text",
      "localhost:4317",
      "Collector that accepts OTLP over gRPC; begin with https:// for TLS.",
    ),
    flag("distributed-tracing-service-name", "text", "etcd", "The same for all members."),
    flag("distributed-tracing-instance-id", "text", "", "Unique for each member."),
    flag(
      "distributed-tracing-sampling-rate",
      "integer",
      "0",
      "Calls per million to trace, of those that bring no trace context.",
    ),
  ],
  Tuning: [
    flag(
      "warning-apply-duration",
      "duration",
      "100ms",
      "Log a warning if applying an entry takes longer.",
    ),
    flag(
      "warning-unary-request-duration",
      "duration",
      "300ms",
      "Log a warning if a request takes longer, at most one per second.",
    ),
    flag(
      "watch-progress-notify-interval",
      "duration",
      "0",
      "Time between progress notifications; 0 is 10m.",
    ),
  ],
};

/** Every flag that the server accepts. */
export const flags: readonly Flag[] = Object.values(groups).flat();

/** Every flag by its name. */
export const flagsByName: ReadonlyMap<string, Flag> = new Map(
  flags.map((each) => [each.name, each]),
);

/** The flags that keep callers out or data safe, so that a member must not start without them. */
export const protectingFlags: ReadonlySet<string> = new Set([
  ...flags
    .map(({ name }) => name)
    .filter((name) => /(cert|key|ca|crl)-file$|cert-auth$|cert-allowed|auto-tls$/.test(name)),
  ...["require-users", "join-token-file", "tls-min-version", "cipher-suites", "host-whitelist"],
  ...["enable-grpc-gateway", "enable-console", "audit-log", "backup-dir", "backup-command"],
]);

/**
 * The flags that could stand in place of the last word. None for a value, so that shells offer
 * files.
 */
export function completeFlags(words: readonly string[]): readonly string[] {
  const begun = words.at(-1) ?? "";
  if (!begun.startsWith("-")) return [];
  return flags.map(({ name }) => `--${name}`).filter((each) => each.startsWith(begun));
}

/** The text of `--help`. */
export function helpText(): string {
  const lines = [
    "Usage: quorate [flags]",
    "       quorate validate [flags]",
    "       quorate version | help",
    "       quorate completion bash | zsh | fish",
    "",
    'Starts one member. "validate" checks the settings, and starts nothing.',
    "Each flag may also be set as ETCD_<NAME> or QUORATE_<NAME> in the environment.\n",
  ];
  for (const [group, own] of Object.entries(groups)) {
    const rows = own.map(
      ({ name, defaultText, help }) =>
        [`--${name}`, defaultText === "" ? help : `${help} (default ${defaultText})`] as const,
    );
    lines.push(`${group}:\n${columns(rows)}`);
  }
  return lines.join("\n");
}
