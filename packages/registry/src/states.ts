/** Names for the states that rows and public arguments store as empty values. */
import type { CheckState, ServiceDefinition } from "./definitions.ts";

/** Names the row that a check belongs to: the id of an instance, or {@link nodeItself}. */
export type OwnerId = string;

/** The owner id of a node's own row. No instance can have it. */
export const nodeItself: OwnerId = "";

/** The owner of a check that belongs to this instance, or without one to the node. */
export function ownerIdOf(
  instance: { readonly definition: ServiceDefinition } | undefined,
): OwnerId {
  return instance?.definition.id ?? nodeItself;
}

/** The state of a check that nobody has reported on, or whose result has expired. */
export const noResult: CheckState = {
  status: "critical",
  output: "",
  sinceMillis: 0,
  by: "",
  ttlSeconds: 0,
};

/**
 * Whether somebody has reported this state. Otherwise it is {@link noResult}, perhaps with a
 * reason.
 */
export function hasResult({ by }: Pick<CheckState, "by">): boolean {
  return by !== noResult.by;
}

/**
 * How long a node counts as alive after its agent has last renewed it, unless the agent says
 * otherwise.
 */
export const defaultNodeTtlSeconds = 15;

/** The lease id of a row that is attached to no lease. */
export const noLease = 0n;

/** The node in the key of a program under `quoratectl run` of 0.6.0. */
export const noNode = "";

/** The holder in the `alive` row of agents without a data directory, which all share it. */
export const sharedHolder = "";

/** The `check` of a history entry that records the removal of the instance. */
export const wholeInstance = "";
