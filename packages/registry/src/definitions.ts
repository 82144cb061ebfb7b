/** What is registered, in the form in which it is stored. `rows.ts` has the keys. */

/** The health of a check, an instance or a node. */
export type Status = "passing" | "warning" | "critical";

/** An instance of a service on a node. */
export interface ServiceDefinition {
  readonly service: string;
  /** The instance's id, which is unique on its node. */
  readonly id: string;
  /** The instance's address; empty to use the node's. */
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** The share of traffic in each state. */
  readonly weights: { readonly passing: number; readonly warning: number };
  /** Further addresses by purpose, such as `grpc` or `wan`. */
  readonly taggedAddresses: Readonly<
    Record<string, { readonly address: string; readonly port: number }>
  >;
  readonly enableTagOverride: boolean;
  /** Named ports; `port` is the default one's. */
  readonly ports?: readonly NamedPort[] | undefined;
  /** The path of a Unix socket, in place of an address and a port. */
  readonly socketPath?: string | undefined;
  readonly locality?: Locality | undefined;
  readonly checks: readonly CheckDefinition[];
  readonly maintenance?: Maintenance | undefined;
  /** Whether the instance comes from a service file of the agent, and is removed with that file. */
  readonly isFromFile?: boolean | undefined;
}

/** One of several ports of an instance. */
export interface NamedPort {
  readonly name: string;
  readonly port: number;
  readonly isDefault: boolean;
}

/** Where an instance or a node runs; either part may be empty. */
export interface Locality {
  readonly region: string;
  readonly zone: string;
}

/** A host. Its checks and its maintenance apply to all its instances. */
export interface NodeDefinition {
  /** A UUID. A node with an agent has one if that agent has a data directory. */
  readonly id?: string | undefined;
  readonly address: string;
  readonly taggedAddresses: Readonly<Record<string, string>>;
  readonly meta: Readonly<Record<string, string>>;
  readonly locality?: Locality | undefined;
  /** Whether the node has no agent. Then nobody runs its checks, and it never counts as dead. */
  readonly isExternal: boolean;
  readonly checks: readonly CheckDefinition[];
  readonly maintenance?: Maintenance | undefined;
}

/** Why an instance or a node is out of service. */
export interface Maintenance {
  readonly reason: string;
  readonly sinceMillis: number;
  readonly by: string;
}

/** A health check. */
export interface CheckDefinition {
  /** The check's id, which is unique on its node. */
  readonly id: string;
  readonly name: string;
  readonly notes: string;
  readonly probe: Probe;
  /** The TTL of a `ttl` check, or the time between two probes. */
  readonly intervalMillis: number;
  readonly timeoutMillis: number;
  /** Results in a row that it takes to reach each status; 0 and 1 mean at once. */
  readonly thresholds: Readonly<Record<Status, number>>;
  /** The instance is removed when the check has been critical for this long; 0: never. */
  readonly deregisterAfterMillis: number;
  /** Whether the check comes from a service file of the agent, and is removed with that file. */
  readonly isFromFile?: boolean | undefined;
}

/** How a check gets its results. */
export type Probe =
  /** The service sends heartbeats. */
  | { readonly kind: "ttl" }
  /**
   * The program that registered the check sets its status, and `details` are stored for that
   * program as given. If `runs` is present, the node's agent runs that probe and sets the status.
   */
  | {
      readonly kind: "external";
      readonly details?: Readonly<Record<string, unknown>> | undefined;
      readonly runs?: AgentProbe | undefined;
    }
  | {
      readonly kind: "http";
      readonly url: string;
      readonly method: string;
      readonly headers: Readonly<Record<string, readonly string[]>>;
      readonly body: string;
      readonly followsRedirects: boolean;
      readonly tls: ProbeTls;
    }
  | { readonly kind: "tcp"; readonly address: string; readonly tls?: ProbeTls | undefined }
  | {
      readonly kind: "grpc";
      readonly address: string;
      /** The gRPC service to ask about; empty for the whole server. */
      readonly service: string;
      readonly tls?: ProbeTls | undefined;
    };

/** Further probes that an agent runs. They are stored inside an `external` probe. */
export type AgentProbe =
  /** A script check. Its command is not stored; only the agent's service files have it. */
  | { readonly kind: "script" }
  | { readonly kind: "udp"; readonly address: string }
  | { readonly kind: "h2ping"; readonly address: string; readonly tls?: ProbeTls | undefined }
  /**
   * An alias has the status of an instance, or of a node if `serviceId` is empty. An empty `node`
   * is the check's own.
   */
  | { readonly kind: "alias"; readonly node: string; readonly serviceId: string };

/**
 * The longest TTL, interval or timeout of a check: a year. A longer one in a row counts as this.
 */
export const maxCheckMillis: number = 365 * 86_400_000;

/** How a probe verifies its server. */
export interface ProbeTls {
  /** The name that the certificate must have; empty for the host of the address. */
  readonly serverName: string;
  readonly skipVerify: boolean;
}

/** The last change of a check's status. */
export interface CheckState {
  readonly status: Status;
  readonly output: string;
  /** When the status changed, in milliseconds since 1970, by the clock of the agent that saw it. */
  readonly sinceMillis: number;
  /**
   * Who reported the result: the agent, and the user if there is one. Empty if there is no result,
   * or it has expired.
   */
  readonly by: string;
  /** The TTL of the row's lease; 0 if it has none. */
  readonly ttlSeconds: number;
}

/** The worst of some statuses; `passing` if there are none. */
export function worstOf(checks: readonly { readonly status: Status }[]): Status {
  if (checks.some(({ status }) => status === "critical")) return "critical";
  return checks.some(({ status }) => status === "warning") ? "warning" : "passing";
}
