import { type Instance, instanceProblems, type OptionNames, optionProblems } from "@quorate/client";
import { InvalidInstanceError } from "./errors.ts";

/** The instance to register. */
export type InstanceInit = Pick<Instance, "service" | "id" | "address"> &
  Partial<Pick<Instance, "metadata" | "tags" | "weight">>;

/** An invalid row in the registry. */
export interface ForeignRow {
  readonly key: string;
  readonly problem: string;
  readonly modRevision: number;
}

/** An instance as stored in the registry. */
export interface RegisteredInstance extends Instance {
  /** Key of the row. */
  readonly key: string;
  /** Create revision of the row. Together with the lease it identifies one registration. */
  readonly token: number;
  readonly modRevision: number;
  /** Lease the row is bound to; 0n for a permanent row. */
  readonly leaseId: bigint;
}

/** The instances of a service at one revision. */
export interface Resolved {
  readonly revision: number;
  readonly instances: readonly RegisteredInstance[];
  /** Invalid rows, which were skipped. */
  readonly foreign: readonly ForeignRow[];
}

const instanceNames: OptionNames<InstanceInit> = {
  service: true,
  id: true,
  address: true,
  metadata: true,
  tags: true,
  weight: true,
};

/**
 * Fills in defaults and checks every field.
 *
 * @throws {@link InvalidInstanceError} listing all mistakes.
 */
export function toInstance(init: InstanceInit & Partial<RegisteredInstance>): Instance {
  // An instance that was read from the registry may be registered as it is.
  const { key: _key, token: _token, modRevision: _revision, leaseId: _lease, ...given } = init;
  const instance = { ...given, metadata: given.metadata ?? {}, tags: given.tags ?? [] };
  const problems = [...optionProblems(given, instanceNames), ...instanceProblems(instance)];
  if (problems.length > 0) throw new InvalidInstanceError(problems);
  return instance;
}
