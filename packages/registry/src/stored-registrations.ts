import type { Catalog } from "./catalog.ts";
import type { CatalogWriter, LeasedState } from "./catalog-writer.ts";
import type { CheckReports, CheckResult } from "./check-reports.ts";
import type {
  CheckDefinition,
  Maintenance,
  NodeDefinition,
  ServiceDefinition,
} from "./definitions.ts";
import { CatalogError } from "./errors.ts";
import type { OwnedCheck } from "./node-rows.ts";
import { isAway } from "./owned/reconciler.ts";
import type { RegistrationOptions, Registrations } from "./registrations.ts";
import type { Repairs } from "./repairs.ts";
import type { OwnerId } from "./states.ts";
import type { Check, Instance, Node } from "./views.ts";

/**
 * The registrations of an agent without a data directory. The store is their only record, so
 * several agents can serve one node. The agents rewrite from memory whatever the store loses: see
 * `repairs.ts`.
 *
 * A change is acknowledged only when the store has it, since memory does not outlast a restart.
 */
export class StoredRegistrations implements Registrations {
  readonly unsyncedCount = 0;
  readonly #name: string;
  readonly #definition: Omit<NodeDefinition, "checks">;
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #reports: CheckReports;
  readonly #repairs: Repairs;
  readonly #listeners: ((checkIds: readonly string[]) => void)[] = [];
  #hasRegistered = false;

  constructor(
    { name, definition }: { name: string; definition: Omit<NodeDefinition, "checks"> },
    parts: {
      readonly catalog: Catalog;
      readonly writer: CatalogWriter;
      readonly reports: CheckReports;
      readonly repairs: Repairs;
    },
  ) {
    const { catalog, repairs } = parts;
    this.#name = name;
    this.#definition = definition;
    this.#catalog = catalog;
    this.#writer = parts.writer;
    this.#reports = parts.reports;
    this.#repairs = repairs;
    let nodeChecks: readonly Check[] = [];
    catalog.listen({
      onRows: (update) => repairs.handleUpdate(update),
      onNode: (node) => {
        if (node.name !== name) return;
        this.#handleChange(catalog.keys.node(name), nodeChecks, node.checks);
        nodeChecks = node.checks;
      },
      onInstance: (previous, next) => {
        const { key = "", node } = previous ?? next ?? {};
        if (node?.name !== name) return;
        this.#handleChange(key, previous?.checks ?? [], next?.checks ?? []);
      },
    });
  }

  node(): Node | undefined {
    return this.#catalog.node(this.#name);
  }

  instance(id: string): Instance | undefined {
    return this.#catalog.instancesOf(this.#name).get(id);
  }

  instances(): readonly Instance[] {
    return [...this.#catalog.instancesOf(this.#name).values()];
  }

  check(checkId: string): OwnedCheck | undefined {
    return this.#catalog.check(this.#name, checkId);
  }

  async sync(): Promise<void> {
    await this.#catalog.sync(5_000);
    // An instance that a restore has lost must not pass for unknown, since it is about to return.
    await this.#repairs.write();
  }

  onChecks(listener: (checkIds: readonly string[]) => void): void {
    this.#listeners.push(listener);
  }

  async register(definition: ServiceDefinition, options: RegistrationOptions): Promise<void> {
    const statesOf = () => this.#firstStates(definition.checks, options);
    const { isReplacingChecks = false } = options;
    await this.#writer.register(this.#name, definition, { statesOf, isReplacingChecks });
    await this.#restartTtls(definition.checks, options.by);
  }

  deregister(id: string): Promise<void> {
    return this.#writer.deregister(this.#name, id);
  }

  async addCheck(id: OwnerId, check: CheckDefinition, options: RegistrationOptions): Promise<void> {
    await this.#writer.addCheck(this.#name, id, check, await this.#firstStates([check], options));
    await this.#restartTtls([check], options.by);
  }

  removeCheck(checkId: string): Promise<void> {
    return this.#writer.removeCheck(this.#name, checkId);
  }

  setMaintenance(id: OwnerId, maintenance: Maintenance | undefined): Promise<void> {
    return this.#writer.setMaintenance(this.#name, id, maintenance);
  }

  /** A new status that the store lacks is not acknowledged, but is written as soon as possible. */
  report(checkId: string, result: CheckResult): Promise<void> | undefined {
    const check = this.check(checkId)?.check;
    if (check?.definition === undefined)
      throw new CatalogError("not-found", `Unknown check ID "${checkId}"`);
    if (this.#reports.confirm(check, check.definition, result)) return undefined;
    if (!isAway(this.#catalog)) return this.#reports.report(check, check.definition, result);
    this.#reports.keep(check.definition, result);
    // Only a heartbeat has somebody who waits for the response.
    if (check.definition.probe.kind !== "ttl") return undefined;
    const problem = "No cluster leader: the new status is lost if this agent restarts now";
    return Promise.reject(new CatalogError("outdated", problem));
  }

  confirm(checkId: string, result: CheckResult): boolean {
    const check = this.check(checkId)?.check;
    if (check?.definition?.probe.kind !== "ttl") return false;
    return this.#reports.confirm(check, check.definition, result);
  }

  async repair(): Promise<void> {
    await this.#repairs.write();
    if (this.#hasRegistered && this.node()?.definition.isExternal === false) return;
    const { address, isExternal } = this.node()?.definition ?? {};
    if (this.node()?.isAlive === true && !isExternal && address !== this.#definition.address)
      this.#catalog.client.runtime.logger?.warn(
        "this node has had another address; if two hosts have its name, give one another --node, and both a --data-dir",
        { node: this.#name, "other-address": address },
      );
    await this.#writer.registerNode(this.#name, this.#definition);
    this.#hasRegistered = true;
  }

  async #firstStates(
    checks: readonly CheckDefinition[],
    { statuses, by }: RegistrationOptions,
  ): Promise<ReadonlyMap<string, LeasedState>> {
    const states = new Map<string, LeasedState>();
    for (const check of checks) {
      const status = statuses?.get(check.id) ?? "critical";
      if (status === "critical" || this.check(check.id) !== undefined) continue;
      states.set(check.id, await this.#reports.toState(check, { status, output: "", by }));
    }
    return states;
  }

  async #restartTtls(checks: readonly CheckDefinition[], by: string): Promise<void> {
    for (const { id } of checks) {
      const { status = "critical", output = "" } = this.check(id)?.check ?? {};
      if (status !== "critical") await this.report(id, { status, output, by });
    }
  }

  /**
   * Tells the listeners of changed checks, and forgets removed ones.
   * @param key - The key of the checks' row.
   */
  #handleChange(key: string, before: readonly Check[], after: readonly Check[]): void {
    if (!this.#repairs.has(key))
      for (const { id } of before) if (this.check(id) === undefined) this.#reports.forget(id);
    const ids = [...before, ...after].map(({ id }) => id);
    for (const listener of this.#listeners) listener(ids);
  }
}
