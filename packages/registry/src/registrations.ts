import type { CheckResult } from "./check-reports.ts";
import type { CheckDefinition, Maintenance, ServiceDefinition, Status } from "./definitions.ts";
import type { OwnedCheck } from "./node-rows.ts";
import type { Instance, Node } from "./views.ts";

/** Who makes a registration, and how its new checks begin. */
export interface RegistrationOptions {
  readonly by: string;
  /** By check id. @default critical */
  readonly statuses?: ReadonlyMap<string, Status>;
  /** Whether checks that are not named any more go, and maintenance ends. @default they stay */
  readonly isReplacingChecks?: boolean;
}

/**
 * What is registered with an agent. The record is the store, or else the agent's data directory.
 * Changes throw `CatalogError`, and errors of whichever it is. An empty instance id means the node.
 */
export interface Registrations {
  /** The node with its own checks; undefined while the store is the record and lacks it. */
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
  addCheck(id: string, check: CheckDefinition, options: RegistrationOptions): Promise<void>;
  removeCheck(checkId: string): Promise<void>;
  /** Begins or ends maintenance. If it has begun already, its first reason stays. */
  setMaintenance(id: string, maintenance: Maintenance | undefined): Promise<void>;

  /** See `LocalNode.report`. */
  report(checkId: string, result: CheckResult): Promise<void> | undefined;
  /** See `LocalNode.confirm`. */
  confirm(checkId: string, result: CheckResult): boolean;
  /** Writes what the store lacks. Called every second, while no rival has the node. */
  repair(): Promise<void>;
}
