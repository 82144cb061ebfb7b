import { codeOf } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter, LeasedState } from "./catalog-writer.ts";
import type { CheckReports, CheckResult } from "./check-reports.ts";
import type {
  CheckDefinition,
  Maintenance,
  NodeDefinition,
  ServiceDefinition,
} from "./definitions.ts";
import { CatalogError, isNoSpace, isOutage } from "./errors.ts";
import type { OwnedCheck } from "./node-rows.ts";
import { DesiredState } from "./owned/desired-state.ts";
import { DesiredView, type Edit } from "./owned/desired-view.ts";
import { isAway, Reconciler } from "./owned/reconciler.ts";
import type { RegistrationOptions, Registrations } from "./registrations.ts";
import type { Repairs } from "./repairs.ts";
import { nodeItself, type OwnerId } from "./states.ts";
import type { Check, Instance, Node } from "./views.ts";

/**
 * The registrations of an agent without a data directory. The store is their only record, so
 * several agents can serve one node. The agents rewrite from memory whatever the store loses: see
 * `repairs.ts`.
 *
 * While the store is unavailable or too slow, changes are queued in memory. They are then written
 * in the same way as those of an agent with a data directory.
 */
export class StoredRegistrations implements Registrations {
  readonly #name: string;
  readonly #definition: Omit<NodeDefinition, "checks">;
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #reports: CheckReports;
  readonly #repairs: Repairs;
  readonly #listeners: ((checkIds: readonly string[]) => void)[] = [];
  #hasRegistered = false;
  /** The node with its queued changes; undefined while there are none. */
  #waiting: { readonly view: DesiredView; readonly reconciler: Reconciler } | undefined;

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
        this.#follow(nodeItself, catalog.keys.node(name));
        this.#handleChange(catalog.keys.node(name), nodeChecks, node.checks);
        nodeChecks = node.checks;
      },
      onInstance: (previous, next) => {
        const { key = "", node, definition } = previous ?? next ?? {};
        if (node?.name !== name || definition === undefined) return;
        this.#follow(definition.id, key);
        this.#handleChange(key, previous?.checks ?? [], next?.checks ?? []);
      },
    });
  }

  get unsyncedCount(): number {
    return this.#waiting?.reconciler.outOfSync.size ?? 0;
  }

  node(): Node | undefined {
    return this.#waiting?.view.node() ?? this.#catalog.node(this.#name);
  }

  instance(id: string): Instance | undefined {
    if (this.#waiting !== undefined) return this.#waiting.view.instance(id);
    return this.#catalog.instancesOf(this.#name).get(id);
  }

  instances(): readonly Instance[] {
    return this.#waiting?.view.instances() ?? [...this.#catalog.instancesOf(this.#name).values()];
  }

  check(checkId: string): OwnedCheck | undefined {
    if (this.#waiting !== undefined) return this.#waiting.view.check(checkId);
    return this.#catalog.check(this.#name, checkId);
  }

  sync(): Promise<void> {
    return this.#catalog.sync(5_000);
  }

  onChecks(listener: (checkIds: readonly string[]) => void): void {
    this.#listeners.push(listener);
  }

  register(definition: ServiceDefinition, options: RegistrationOptions): Promise<void> {
    return this.#change(
      (view) => view.planRegistration(definition, options),
      async () => {
        const statesOf = () => this.#firstStates(definition.checks, options);
        const { isReplacingChecks = false } = options;
        await this.#writer.register(this.#name, definition, { statesOf, isReplacingChecks });
        await this.#restartTtls(definition.checks, options.by);
      },
    );
  }

  deregister(id: string): Promise<void> {
    return this.#change(
      (view) => view.planDeregistration(id),
      () => this.#writer.deregister(this.#name, id),
    );
  }

  addCheck(id: OwnerId, check: CheckDefinition, options: RegistrationOptions): Promise<void> {
    return this.#change(
      (view) => view.planCheck(id, check, options),
      async () => {
        await this.#writer.addCheck(
          this.#name,
          id,
          check,
          await this.#firstStates([check], options),
        );
        await this.#restartTtls([check], options.by);
      },
    );
  }

  removeCheck(checkId: string): Promise<void> {
    return this.#change(
      (view) => view.planCheckRemoval(checkId),
      () => this.#writer.removeCheck(this.#name, checkId),
    );
  }

  setMaintenance(id: OwnerId, maintenance: Maintenance | undefined): Promise<void> {
    return this.#change(
      (view) => view.planMaintenance(id, maintenance),
      () => this.#writer.setMaintenance(this.#name, id, maintenance),
    );
  }

  report(checkId: string, result: CheckResult): Promise<void> | undefined {
    const definition = this.check(checkId)?.check.definition;
    if (definition === undefined)
      throw new CatalogError("not-found", `Unknown check ID "${checkId}"`);
    const stored = this.#catalog.check(this.#name, checkId)?.check;
    if (stored !== undefined && this.#reports.confirm(stored, definition, result)) return undefined;
    if (stored === undefined || isAway(this.#catalog))
      return void this.#reports.keep(definition, result);
    return this.#reports.report(stored, definition, result)?.catch(ignoreDelay);
  }

  confirm(checkId: string, result: CheckResult): boolean {
    const check = this.#waiting === undefined ? this.check(checkId)?.check : undefined;
    if (check?.definition?.probe.kind !== "ttl") return false;
    return this.#reports.confirm(check, check.definition, result);
  }

  async repair(): Promise<void> {
    await this.#repairs.write();
    if (!isAway(this.#catalog)) await this.#writeWaiting();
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

  /** Writes a change, or queues it if the store is unavailable or earlier changes are queued. */
  async #change(plan: (view: DesiredView) => Edit, write: () => Promise<void>): Promise<void> {
    const mayWait = this.#hasRegistered;
    let hasFailed = false;
    if (this.#waiting === undefined && !(mayWait && isAway(this.#catalog)))
      try {
        return await write();
      } catch (error) {
        if (!mayWait) throw error;
        ignoreDelay(error);
        hasFailed = true;
      }
    const waiting = this.#waiting ?? this.#beginToWait();
    const edit = plan(waiting.view);
    const ids = waiting.view.apply(edit);
    waiting.reconciler.outOfSync.add(edit.id);
    if (hasFailed) waiting.reconciler.noteFailure();
    this.#waiting = waiting;
    for (const listener of this.#listeners) listener(ids);
    // The next repair retries, and logs the error.
    if (!hasFailed && !isAway(this.#catalog)) await this.#writeWaiting().catch(() => undefined);
  }

  #beginToWait(): { readonly view: DesiredView; readonly reconciler: Reconciler } {
    const name = this.#name;
    const catalog = this.#catalog;
    const desired = new DesiredState(
      { name, definition: this.#definition },
      undefined,
      catalog.keys,
    );
    desired.setNode(catalog.node(name)?.definition ?? { checks: [] });
    for (const { key, definition } of catalog.instancesOf(name).values())
      if (!this.#repairs.has(key)) desired.setInstance(definition);
    for (const definition of this.#repairs.lost())
      if ("service" in definition) desired.setInstance(definition);
      else desired.setNode(definition);
    const parts = { catalog, writer: this.#writer, reports: this.#reports, desired };
    return {
      view: new DesiredView(name, parts),
      reconciler: new Reconciler(name, { ...parts, repairs: this.#repairs }),
    };
  }

  /**
   * Rows without a queued change follow the store, which may confirm earlier changes after the
   * queue has begun.
   */
  #follow(id: OwnerId, key: string): void {
    const { view, reconciler } = this.#waiting ?? {};
    if (reconciler === undefined || reconciler.outOfSync.has(id) || this.#repairs.has(key)) return;
    try {
      view?.apply({ id, row: reconciler.storedRow(id), results: [] });
    } catch (error) {
      // A queued change has taken the id of one of its checks.
      if (!(error instanceof CatalogError)) throw error;
    }
  }

  async #writeWaiting(): Promise<void> {
    const waiting = this.#waiting;
    await waiting?.reconciler.writeAll();
    if (waiting !== this.#waiting || waiting?.reconciler.outOfSync.size !== 0) return;
    // Another agent of the node may have changed any row meanwhile.
    const checkIds = (): string[] =>
      [this.node(), ...this.instances()].flatMap((each) => each?.checks.map(({ id }) => id) ?? []);
    const before = checkIds();
    this.#waiting = undefined;
    for (const listener of this.#listeners) listener([...before, ...checkIds()]);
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

/**
 * @throws The error, unless the store was unavailable, or so slow that a new lease expired before
 *   the write.
 */
function ignoreDelay(error: unknown): void {
  const isBehind = error instanceof CatalogError && error.code === "outdated";
  if (isNoSpace(error)) throw error;
  if (!isOutage(error) && !isBehind && codeOf(error) !== "lease-not-found") throw error;
}
