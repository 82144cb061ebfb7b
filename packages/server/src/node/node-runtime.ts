import type { Certificates, Runtime } from "@quorate/platform";
import type { OtlpTracing } from "@quorate/telemetry";
import type { PeerSockets } from "../peer/peer-sockets.ts";
import type { RecoveryHost } from "../recovery/recovery-host.ts";
import type { NodeMetrics } from "./node-metrics.ts";

/** What the parts of a server process share. */
export interface NodeRuntime extends Runtime {
  readonly metrics: NodeMetrics;
  /** The exporter of spans; undefined while tracing is off. */
  readonly tracing: OtlpTracing | undefined;
  /** The limit of connections for each client listener. */
  readonly maxConnections: number;
  /** The certificates for serving clients; undefined without any. */
  readonly certificates: Certificates | undefined;
  readonly peerSockets: PeerSockets;
  /** What outlives the member in a process with `--join`. */
  readonly host?: RecoveryHost | undefined;
}
