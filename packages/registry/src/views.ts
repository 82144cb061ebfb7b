/**
 * What a `Catalog` returns. Views never change; a change makes new ones, so they can key caches.
 */
import type {
  CheckDefinition,
  CheckState,
  NodeDefinition,
  ServiceDefinition,
  Status,
} from "./definitions.ts";
import type { Stamp } from "./rows.ts";

/** The id of the check that says whether a node's agent lives; Consul's name for it. */
export const agentCheckId = "serfHealth";

/** A check with its state. Maintenance and the life of the agent appear as checks, too. */
export interface Check extends CheckState, Stamp {
  readonly id: string;
  readonly name: string;
  readonly notes: string;
  /**
   * The registered definition; undefined for the built-in checks of maintenance and of the agent's
   * liveness.
   */
  readonly definition: CheckDefinition | undefined;
  /** The lease of the state's row; 0n if there is none. */
  readonly lease: bigint;
}

/** A host with its checks. */
export interface Node extends Stamp {
  readonly name: string;
  readonly definition: NodeDefinition;
  /** Whether an agent renews its lease; an external node always lives. */
  readonly isAlive: boolean;
  readonly checks: readonly Check[];
}

/** An instance with its health. */
export interface Instance extends Stamp {
  /** The key of the instance's row. */
  readonly key: string;
  readonly definition: ServiceDefinition;
  readonly node: Node;
  /** The instance's own address, or else that of its node; an IPv6 address has no brackets. */
  readonly address: string;
  /** The instance's own checks, without those of its node. */
  readonly checks: readonly Check[];
  /** The worst of its own checks and those of its node. */
  readonly status: Status;
  /** `catalog`, or the format in which it has registered itself. */
  readonly source: string;
  /** The row of an instance that has registered itself. @internal */
  readonly origin?: Origin;
  /** The address as another program has registered it, if that is an HTTP URL. */
  readonly url?: string | undefined;
}

/** The row of an instance that has registered itself. @internal */
export interface Origin {
  readonly key: string;
  /**
   * - `steerable`: its writer keeps what operators set in the row.
   * - `program`: written by `quoratectl run` of 0.6.0, which has a second row for maintenance.
   * - `plain`: its writer knows neither.
   * - `witness`: what is left of a service whose last instance has crashed.
   */
  readonly kind: "steerable" | "program" | "plain" | "witness";
  /** The node whose maintenance the row has a copy of. */
  readonly maintainedNode?: string | undefined;
}

/** All instances of one name, which is compared without case. */
export interface Service {
  /** All instances, sorted by node and id. */
  readonly instances: readonly Instance[];
  /** The instances that should get traffic: all that are not critical, and the protected ones. */
  readonly available: readonly Instance[];
  /** Critical instances that stay available because too many failed at once. */
  readonly protected: ReadonlySet<Instance>;
}

/** Whether an instance, or its node, was taken out of service on purpose. */
export function isInMaintenance({ definition, node }: Instance): boolean {
  return definition.maintenance !== undefined || node.definition.maintenance !== undefined;
}

/** Whether an instance has all of these tags, which are compared without case. */
export function hasTags({ definition }: Instance, tags: readonly string[]): boolean {
  return tags.every((tag) =>
    definition.tags.some((own) => own.toLowerCase() === tag.toLowerCase()),
  );
}

/**
 * The zone by the locality or the metadata `zone`, or else by those of the node. Empty if unknown.
 */
export function zoneOf(owner: Instance | Node): string {
  const { locality, meta } = owner.definition;
  return locality?.zone || meta["zone"] || ("node" in owner ? zoneOf(owner.node) : "");
}

/** An instance's weight in its present state. A protected one counts as a warning. */
export function weightOf({ definition, status }: Instance): number {
  return definition.weights[status === "passing" ? "passing" : "warning"];
}

/** `host:port`, with an IPv6 address in brackets; the host alone if there is no port. */
export function hostPortOf({ address, definition: { port } }: Instance): string {
  if (port === 0) return address;
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
