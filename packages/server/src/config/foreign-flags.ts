/**
 * Flags of etcd that do nothing here.
 *
 * Operators who migrate from etcd bring them along in a systemd unit, a manifest or the
 * environment. Most can be ignored. Others must not be: if `discovery-srv` were silently dropped,
 * each member would found a cluster of its own.
 */
import type { FlagKind } from "./flags.ts";

/** How a flag that does nothing is handled. */
export interface ForeignFlag {
  /** A `boolean` may come without a value, as in `--memory-mlock`. */
  readonly kind: FlagKind;
  /**
   * - `ignored`: etcd ignores it as well, so any value is accepted.
   * - `silent`: the value must be one that etcd accepts; nothing is logged.
   * - `warned`: as `silent`, and the log says that the flag has no effect.
   * - `refused`: the member does not start.
   */
  readonly handling: "ignored" | "silent" | "warned" | "refused";
  /** The values that etcd accepts, if it does not accept any text. */
  readonly pattern?: RegExp;
  /** Describes `pattern` in an error message. */
  readonly expected?: string;
}

/** One of etcd's feature gates. */
export interface FeatureGate {
  readonly stage: "ALPHA" | "BETA";
  /** Whether a member has this behaviour by default. */
  readonly isOn: boolean;
  /** The flag that the gate stands for. Without one, `--feature-gates` cannot switch it. */
  readonly flag?: string;
}

const offAlpha: FeatureGate = { stage: "ALPHA", isOn: false };
const onBeta: FeatureGate = { stage: "BETA", isOn: true };

/** etcd's feature gates, by name. */
export const featureGates: ReadonlyMap<string, FeatureGate> = new Map([
  ["AllAlpha", offAlpha],
  ["AllBeta", { stage: "BETA", isOn: false }],
  ["StopGRPCServiceOnDefrag", offAlpha],
  ["InitialCorruptCheck", { stage: "ALPHA", isOn: true, flag: "initial-corrupt-check" }],
  ["CompactHashCheck", { ...offAlpha, flag: "compact-hash-check-enabled" }],
  ["TxnModeWriteWithSharedBuffer", onBeta],
  ["LeaseCheckpoint", { ...offAlpha, flag: "enable-lease-checkpoint" }],
  ["LeaseCheckpointPersist", offAlpha],
  ["SetMemberLocalAddr", offAlpha],
  ["FastLeaseKeepAlive", onBeta],
  ["PriorityRequest", offAlpha],
]);
const featureGateNames = [...featureGates.keys()];
/** All of them, by name. */
export const foreignFlags: ReadonlyMap<string, ForeignFlag> = new Map<string, ForeignFlag>([
  ...all({ kind: "boolean", handling: "ignored" }, [
    ...["cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force"],
    ...["max-result-buffer", "max-retry-attempts", "peer-heartbeat-interval"],
    ...["peer-election-timeout", "retry-interval", "snapshot", "v", "vv"],
  ]),
  ...all({ kind: "text", handling: "silent" }, ["backend-bbolt-freelist-type"]),
  // The v2 API is served unless this says false.
  ...all({ kind: "boolean", handling: "silent" }, ["enable-v2"]),
  ...all({ kind: "boolean", handling: "warned" }, [
    ...["socket-reuse-port", "socket-reuse-address", "enable-pprof"],
    ...["enable-log-rotation", "unsafe-no-fsync", "memory-mlock"],
    ...["discovery-insecure-transport"],
    ...["discovery-insecure-skip-tls-verify"],
    // From etcd 3.4 to 3.6: features that have a gate today, and flags that were removed.
    ...["enable-lease-checkpoint-persist", "txn-mode-write-with-shared-buffer"],
    ...["stop-grpc-service-on-defrag", "set-member-localaddr", "debug"],
    ...["next-cluster-version-compatible"],
  ]),
  ...all({ kind: "integer", handling: "warned" }, [
    ...["proxy-failure-wait", "proxy-refresh-interval"],
    ...["proxy-dial-timeout", "proxy-write-timeout", "proxy-read-timeout"],
  ]),
  ...all({ kind: "duration", handling: "warned" }, [
    ...["downgrade-check-time", "raft-read-timeout", "raft-write-timeout"],
    ...["discovery-dial-timeout", "discovery-request-timeout", "discovery-keepalive-time"],
    ...["discovery-keepalive-timeout", "wait-cluster-ready-timeout"],
  ]),
  ...all({ kind: "text", handling: "warned" }, [
    ...["log-rotation-config-json"],
    ...["discovery-srv-name", "discovery-cert", "discovery-key", "discovery-cacert"],
    ...["discovery-user", "discovery-password", "discovery-proxy"],
    ...["log-package-levels", "enable-v2v3"],
  ]),
  matching("discovery-fallback", "exit|proxy", "exit or proxy"),
  matching(
    "feature-gates",
    listOf(`(${featureGateNames.join("|")})=(1|0|[tT]|[fF]|true|false|True|False|TRUE|FALSE)`),
    `a list such as CompactHashCheck=true, of ${featureGateNames.join(", ")}`,
  ),
  ...all({ kind: "text", handling: "refused" }, [
    ...["discovery-srv", "discovery-endpoints", "discovery-token", "discovery", "proxy"],
  ]),
]);

function all(flag: ForeignFlag, names: readonly string[]): readonly [string, ForeignFlag][] {
  return names.map((name) => [name, flag]);
}

function matching(name: string, pattern: string, expected: string): [string, ForeignFlag] {
  const whole = new RegExp(`^(${pattern})$`);
  return [name, { kind: "text", handling: "warned", pattern: whole, expected }];
}

function listOf(item: string): string {
  return `(${item})(,(${item}))*`;
}
