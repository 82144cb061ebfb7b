/**
 * Makes the catalog's rows of a node equal to its desired state; Consul calls this anti-entropy.
 *
 * A row counts as _out of sync_ from any change on either side until both are seen to be equal. So
 * whatever is lost or changed in the store is written again, without a periodic scan.
 */
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "@quorate/platform";
import type { Catalog } from "../catalog.ts";
import type { CatalogWriter, LeasedState } from "../catalog-writer.ts";
import type { CheckReports } from "../check-reports.ts";
import type { CheckDefinition, NodeDefinition, ServiceDefinition } from "../definitions.ts";
import { isOutage } from "../errors.ts";
import { withoutSecrets } from "../secrets/concealed-probe.ts";
import { nodeItself, type OwnerId } from "../states.ts";
import type { DesiredState } from "./desired-state.ts";

/** How many rows are written at the same time: about two transactions' worth of registrations. */
const parallelWrites = 100;

/** Whether writes should be postponed. A quorum normally confirms the catalog every two seconds. */
export function isAway({ ageMillis, client }: Catalog): boolean {
  return ageMillis > 4_000 + 2 * client.responseMillis;
}

export interface ReconcilerParts {
  readonly catalog: Catalog;
  readonly writer: CatalogWriter;
  readonly reports: CheckReports;
  readonly desired: DesiredState;
}

/** Writes the rows of one node that differ from what its agent wants. */
export class Reconciler {
  readonly outOfSync: Set<OwnerId> = new Set();
  readonly #name: string;
  readonly #parts: ReconcilerParts;
  readonly #writing = new Map<OwnerId, Promise<void>>();
  /**
   * When a write last failed, on the monotonic clock. It may have taken effect all the same. So a
   * row that only seems to be as desired stays out of sync, until the store has confirmed the
   * catalog again.
   */
  #failedMillis = -Infinity;

  constructor(name: string, parts: ReconcilerParts) {
    this.#name = name;
    this.#parts = parts;
  }

  /** Whether the catalog in memory has a row as it is desired. */
  isEqual(id: OwnerId): boolean {
    const desired = this.#desiredRow(id);
    const stored = this.storedRow(id);
    if (desired === undefined || stored === undefined) return desired === stored;
    const json = JSON.stringify(desired);
    // The same metadata may come in another order.
    return json === JSON.stringify(stored) || isDeepStrictEqual(JSON.parse(json), stored);
  }

  storedRow(id: OwnerId): NodeDefinition | ServiceDefinition | undefined {
    const { catalog } = this.#parts;
    return (id === nodeItself ? catalog.node(this.#name) : catalog.instancesOf(this.#name).get(id))
      ?.definition;
  }

  /**
   * Resolves when the row is as desired. @throws Errors of the store; the row stays out of sync.
   */
  async write(id: OwnerId): Promise<void> {
    while (this.#writing.has(id)) await this.#writing.get(id);
    if (!this.isEqual(id)) {
      const writing = this.#writeRow(id).finally(() => this.#writing.delete(id));
      this.#writing.set(id, writing);
      await writing.catch((error: unknown) => {
        this.#failedMillis = this.#now();
        throw error;
      });
    } else if (this.#parts.catalog.ageMillis > this.#now() - this.#failedMillis) return;
    if (this.isEqual(id)) this.outOfSync.delete(id);
  }

  /**
   * Writes all rows that are out of sync. A row that the store rejects holds up no other.
   * @throws The first error.
   */
  async writeAll(): Promise<void> {
    const ids = [...this.outOfSync];
    const errors: unknown[] = [];
    const write = (id: OwnerId): Promise<void> =>
      this.write(id).catch((error: unknown) => void errors.push(error));
    // Without the node's row, instances would show no address.
    if (this.outOfSync.has(nodeItself)) await write(nodeItself);
    for (let at = 0; at < ids.length && !errors.some(isOutage); at += parallelWrites)
      await Promise.all(ids.slice(at, at + parallelWrites).map(write));
    const [first] = errors;
    if (errors.length > 0) throw first instanceof Error ? first : new Error(messageOf(first));
  }

  #now(): number {
    return this.#parts.catalog.client.runtime.clock.monotonicMillis();
  }

  /** A row as the catalog is to have it. The secrets of its checks never leave the host. */
  #desiredRow(id: OwnerId): NodeDefinition | ServiceDefinition | undefined {
    const { desired } = this.#parts;
    const row = id === nodeItself ? desired.nodeDefinition : desired.instances.get(id)?.definition;
    return row && withoutSecrets(row);
  }

  async #writeRow(id: OwnerId): Promise<void> {
    const { writer } = this.#parts;
    const row = this.#desiredRow(id);
    if (row === undefined) return await writer.deregister(this.#name, id);
    const statesOf = () => this.#firstStates(row.checks);
    if ("service" in row) await writer.register(this.#name, row, { statesOf, isWhole: true });
    else await writer.replaceNode(this.#name, row, await statesOf());
  }

  /**
   * The states of new checks. They are written with the registration, so a healthy instance never
   * shows as critical.
   */
  async #firstStates(checks: readonly CheckDefinition[]): Promise<Map<string, LeasedState>> {
    const { catalog, reports } = this.#parts;
    const states = new Map<string, LeasedState>();
    for (const check of checks) {
      const result = reports.lastOf(check.id);
      if (result !== undefined && catalog.check(this.#name, check.id) === undefined)
        states.set(check.id, await reports.toState(check, result));
    }
    return states;
  }
}
