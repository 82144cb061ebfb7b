/**
 * The node of an agent: keeps it alive in the catalog, and its registrations in the store.
 *
 * The store is the only record, so several agents can serve one node, and an agent needs no disk.
 * What the store loses of the node, its agents write again from memory: see `repairs.ts`.
 */
import { compare, op } from "@quorate/client";
import { sleep } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import { CatalogWriter, type LeasedState } from "./catalog-writer.ts";
import { CheckReports, type CheckResult } from "./check-reports.ts";
import type { CheckDefinition, NodeDefinition, ServiceDefinition, Status } from "./definitions.ts";
import { CatalogError } from "./errors.ts";
import { Expiries } from "./expiries.ts";
import { LeaseRenewer } from "./lease-renewer.ts";
import { Reaper } from "./reaper.ts";
import { RegistryCopies } from "./registry-copies.ts";
import { Repairs } from "./repairs.ts";
import { agentCheckId, type Check, type Instance, type Node } from "./views.ts";

/** Options of a {@link LocalNode}. */
export interface LocalNodeOptions {
  readonly name: string;
  /** For instances that have none of their own. */
  readonly address: string;
  /** @default none */
  readonly meta?: Readonly<Record<string, string>>;
  /** How long after its last agent has stopped the node counts as dead. @default 15 */
  readonly ttlSeconds?: number;
  /** A node that has been dead for this long is removed. @default 72 hours */
  readonly removeDeadAfterMillis?: number;
}

/** Who makes a registration, and how its new checks begin. */
export interface RegistrationOptions {
  readonly by: string;
  /** By check id. @default critical */
  readonly statuses?: ReadonlyMap<string, Status>;
  /** Whether checks that are not named any more go, and maintenance ends. @default they stay */
  readonly isReplacingChecks?: boolean;
}

const tickMillis = 1_000;

/** See the head of the file. Make it before the catalog is started. */
export class LocalNode {
  readonly name: string;
  readonly catalog: Catalog;
  readonly writer: CatalogWriter;
  readonly #definition: Omit<NodeDefinition, "checks">;
  readonly #ttlSeconds: number;
  readonly #closed = new AbortController();
  readonly #renewer: LeaseRenewer;
  readonly #reports: CheckReports;
  readonly #reaper: Reaper;
  readonly #repairs: Repairs;
  readonly #expiries: Expiries;
  #node: Node | undefined;

  constructor(catalog: Catalog, options: LocalNodeOptions) {
    const {
      name,
      address,
      meta = {},
      ttlSeconds = 15,
      removeDeadAfterMillis = 72 * 3_600_000,
    } = options;
    // Repairs come first: they would undo a later change.
    const writer = new CatalogWriter(catalog, () => this.#repairs.write());
    this.name = name;
    this.catalog = catalog;
    this.writer = writer;
    this.#definition = {
      address,
      meta,
      taggedAddresses: { lan: address, wan: address },
      isExternal: false,
    };
    this.#ttlSeconds = ttlSeconds;
    this.#renewer = new LeaseRenewer(catalog.client, this.#closed.signal);
    this.#reports = new CheckReports(name, { catalog, writer, renewer: this.#renewer });
    this.#repairs = new Repairs(catalog, name, this.#reports);
    catalog.listen(new RegistryCopies(catalog, { name, ttlSeconds }, this.#closed.signal).listener);
    this.#reaper = new Reaper(
      { name, removeDeadAfterMillis },
      { catalog, writer, reports: this.#reports },
    );
    this.#expiries = new Expiries(name, catalog, writer);
    catalog.listen({
      onRows: (update) => this.#repairs.handleUpdate(update),
      onNode: (node) => this.#handleNode(node),
      onInstance: (previous, next) => this.#handleInstance(previous, next),
    });
  }

  /** Registers the node. Resolves when it is alive, however long the store is away. */
  async start(): Promise<void> {
    await this.#repeat(async () => {
      await this.writer.registerNode(this.name, this.#definition);
      await this.#stayAlive();
      return true;
    });
    // Each has a loop of its own: a write that waits for the store must not hold up the renewals.
    void this.#repeat(() => this.#renew());
    void this.#repeat(() => this.#repair());
    void this.#repeat(() => this.#reaper.reap());
    void this.#repeat(() => this.#expiries.record());
  }

  /** Registers an instance. The TTLs of its checks begin anew. */
  async register(definition: ServiceDefinition, options: RegistrationOptions): Promise<void> {
    const states = await this.#firstStates(definition.checks, options);
    const { isReplacingChecks = false } = options;
    await this.writer.register(this.name, definition, { states, isReplacingChecks });
    await this.#confirm(definition.checks, options.by);
  }

  /** Removes an instance and its checks. */
  async deregister(id: string): Promise<void> {
    await this.writer.deregister(this.name, id);
  }

  /** Adds or replaces a check. @param id - Of its instance; empty for a check of the node. */
  async addCheck(id: string, check: CheckDefinition, options: RegistrationOptions): Promise<void> {
    await this.writer.addCheck(this.name, id, check, await this.#firstStates([check], options));
    await this.#confirm([check], options.by);
  }

  /**
   * Takes a heartbeat, or the result of a probe.
   *
   * @returns Undefined if nothing has changed; else it resolves when the change is stored.
   * @throws CatalogError for a check that the catalog in memory does not have.
   */
  report(checkId: string, result: CheckResult): Promise<void> | undefined {
    const check = this.catalog.check(this.name, checkId)?.check;
    if (check?.definition === undefined)
      throw new CatalogError("not-found", `Unknown check ID "${checkId}"`);
    return this.#reports.report(check, check.definition, result);
  }

  /** Takes a heartbeat only if its TTL check has this status in the store. @returns Whether it did. */
  confirm(checkId: string, result: CheckResult): boolean {
    const check = this.catalog.check(this.name, checkId)?.check;
    if (check?.definition?.probe.kind !== "ttl") return false;
    return this.#reports.confirm(check, check.definition, result);
  }

  /** The newest output of a check. The catalog has that of its last change of status. */
  outputOf({ id, status, output }: Check): string {
    const last = this.#reports.lastOf(id);
    return last?.status === status ? last.output : output;
  }

  /** Stops. The node and its checks stay as they are until their leases end. */
  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    // A restart gets all the time that the leases allow.
    this.#renew();
    this.#closed.abort();
    await this.#renewer.flush().catch(() => undefined);
  }

  /** Runs a task every second, until it returns true or this is closed. */
  async #repeat(task: () => Promise<boolean | void> | void): Promise<void> {
    const { timers, logger } = this.catalog.client.runtime;
    const { signal } = this.#closed;
    let lastError = "";
    do {
      try {
        if ((await task()) === true) return;
        lastError = "";
      } catch (error) {
        if (!signal.aborted && String(error) !== lastError)
          logger?.warn("cannot update the catalog; trying again", { error: String(error) });
        lastError = String(error);
      }
    } while ((await sleep(timers, tickMillis, signal)) && !this.catalog.client.closed.aborted);
  }

  #renew(): void {
    this.#reports.renew();
    const lease = this.#node?.checks.find(({ id }) => id === agentCheckId)?.lease ?? 0n;
    if (lease !== 0n) this.#renewer.renew(lease, 1);
  }

  async #repair(): Promise<void> {
    await this.#stayAlive();
    await this.#repairs.write();
    const isMissing = this.catalog.node(this.name)?.definition.isExternal !== false;
    if (isMissing) await this.writer.registerNode(this.name, this.#definition);
    await this.#reports.saveLost();
  }

  async #stayAlive(): Promise<void> {
    const { client, keys } = this.catalog;
    if (this.#node?.checks.some(({ id, lease }) => id === agentCheckId && lease !== 0n) === true)
      return;
    const key = keys.alive(this.name);
    const { id: lease } = await client.lease.grant(this.#ttlSeconds);
    const { revision } = await client
      .txn()
      .if(compare.missing(key))
      .then(op.put(key, "", { lease }), op.delete(keys.state(this.name, agentCheckId)))
      .commit();
    await this.catalog.waitFor(revision, 5_000);
  }

  async #firstStates(
    checks: readonly CheckDefinition[],
    { statuses, by }: RegistrationOptions,
  ): Promise<ReadonlyMap<string, LeasedState>> {
    const states = new Map<string, LeasedState>();
    for (const check of checks) {
      const status = statuses?.get(check.id) ?? "critical";
      if (status === "critical" || this.catalog.check(this.name, check.id) !== undefined) continue;
      states.set(check.id, await this.#reports.toState(check, { status, output: "", by }));
    }
    return states;
  }

  async #confirm(checks: readonly CheckDefinition[], by: string): Promise<void> {
    for (const { id } of checks) {
      const { status = "critical", output = "" } = this.catalog.check(this.name, id)?.check ?? {};
      if (status !== "critical") await this.report(id, { status, output, by });
    }
  }

  #handleNode(node: Node): void {
    if (node.name !== this.name) return;
    const before = this.#node?.checks ?? [];
    this.#node = node;
    this.#reports.handleChange(before, node.checks);
    if (!this.#repairs.has(this.catalog.keys.node(this.name))) this.#reports.forget(before);
  }

  #handleInstance(previous: Instance | undefined, next: Instance | undefined): void {
    if ((next ?? previous)?.node.name !== this.name) return;
    this.#reports.handleChange(previous?.checks ?? [], next?.checks ?? []);
    if (previous !== undefined && !this.#repairs.has(previous.key))
      this.#reports.forget(previous.checks);
  }
}
