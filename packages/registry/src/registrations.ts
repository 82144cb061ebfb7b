import type { CheckResult } from "./check-reports.ts";
import type { CheckDefinition, Maintenance, ServiceDefinition, Status } from "./definitions.ts";
import type { OwnedCheck } from "./node-rows.ts";
import type { OwnerId } from "./states.ts";
import type { Instance, Node } from "./views.ts";

/** Who makes a registration, and the initial statuses of its new checks. */
export interface RegistrationOptions {
  readonly by: string;
  /** The initial status of new checks, by check id. @default critical */
  readonly statuses?: ReadonlyMap<string, Status>;
  /**
   * Whether checks that the registration omits are removed, and maintenance ends.
   * @default they stay
   */
  readonly isReplacingChecks?: boolean;
}

/**
 * The registrations of an agent. Their source of truth is its data directory, or without one the
 * store. Changes throw `CatalogError`, and errors of the disk or the store. The id `nodeItself`
 * means the node.
 */
export interface Registrations {
  /** How many rows this agent has accepted that the catalog does not yet reflect. */
  readonly unsyncedCount: number;
  /**
   * The node with its own checks; undefined if there is no data directory and the store lacks the
   * node.
   */
  node(): Node | undefined;
  instance(id: string): Instance | undefined;
  instances(): readonly Instance[];
  check(checkId: string): OwnedCheck | undefined;
  /** Resolves when the methods above show all changes that were acknowledged before. */
  sync(): Promise<void>;
  /** Calls back with the ids of checks that may have come, gone or changed. */
  onChecks(listener: (checkIds: readonly string[]) => void): void;

  /** Adds an instance, or replaces its fields. The TTLs of its checks begin anew. */
  register(definition: ServiceDefinition, options: RegistrationOptions): Promise<void>;
  /** Removes an instance and its checks. */
  deregister(id: string): Promise<void>;
  /** Adds or replaces a check. */
  addCheck(id: OwnerId, check: CheckDefinition, options: RegistrationOptions): Promise<void>;
  removeCheck(checkId: string): Promise<void>;
  /** Begins or ends maintenance. If it has begun already, its first reason stays. */
  setMaintenance(id: OwnerId, maintenance: Maintenance | undefined): Promise<void>;

  /** Accepts a heartbeat or the result of a probe, as `LocalNode.report` does. */
  report(checkId: string, result: CheckResult): Promise<void> | undefined;
  /** Accepts a heartbeat that changes nothing, as `LocalNode.confirm` does. */
  confirm(checkId: string, result: CheckResult): boolean;
  /** Writes what the store lacks. Called every second, unless another host holds the node. */
  repair(): Promise<void>;
}
