/** The node of an agent: keeps it alive in the catalog, and its registrations in the store. */
import { catalogParts } from "@quorate/client";
import { FailureLog, sleep } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import { CatalogWriter } from "./catalog-writer.ts";
import { CheckReports, type CheckResult } from "./check-reports.ts";
import type { CheckDefinition, Locality, Maintenance, ServiceDefinition } from "./definitions.ts";
import { Deputy } from "./deputy.ts";
import { CatalogError, isNoSpace } from "./errors.ts";
import { Expiries } from "./expiries.ts";
import { LeaseRenewer } from "./lease-renewer.ts";
import { followMaintenance } from "./maintenance-copies.ts";
import { NodeClaim } from "./node-claim.ts";
import { DesiredState } from "./owned/desired-state.ts";
import type { NodeDirectory } from "./owned/node-directory.ts";
import { OwnedRegistrations } from "./owned/owned-registrations.ts";
import { Reaper } from "./reaper.ts";
import type { RegistrationOptions, Registrations } from "./registrations.ts";
import { RegistryCopies } from "./registry-copies.ts";
import { Repairs } from "./repairs.ts";
import { ExposedRows } from "./secrets/exposed-rows.ts";
import { defaultNodeTtlSeconds, noLease } from "./states.ts";
import { StoredRegistrations } from "./stored-registrations.ts";
import { withLeasesRevoked } from "./unused-leases.ts";
import type { Check } from "./views.ts";

/** Options of a {@link LocalNode}. */
export interface LocalNodeOptions {
  readonly name: string;
  /** The node's address, which instances use if they have none of their own. */
  readonly address: string;
  /** @default none */
  readonly meta?: Readonly<Record<string, string>>;
  /** @default unknown */
  readonly locality?: Locality | undefined;
  /** How long after its last agent has stopped the node counts as dead. @default 15 */
  readonly ttlSeconds?: number;
  /** A node that has been dead for this long is removed. @default 72 hours */
  readonly removeDeadAfterMillis?: number;
  /**
   * The data directory for the node's id and registrations; the node closes it.
   * @default only the store has them
   */
  readonly directory?: NodeDirectory | undefined;
  /**
   * For an agent without a data directory: checks that no other agent serves this node. Only then
   * can this agent tell that a check has had no heartbeat.
   * @default there may be others
   */
  readonly isAlone?: () => Promise<boolean>;
}

/** What is registered with an agent, as that agent sees it. */
export type LocalView = Pick<
  Registrations,
  "node" | "instance" | "instances" | "check" | "sync" | "onChecks"
>;

const tickMillis = 1_000;
/** How often a restarted first deputy announces that it is not ready yet. */
const restartingMillis = 10_000;

/** An agent's own node. Make it before the catalog is started. */
export class LocalNode {
  readonly name: string;
  readonly catalog: Catalog;
  /** Changes the catalog directly. Agents with a data directory undo that for their nodes. */
  readonly writer: CatalogWriter;
  /**
   * The node's registrations. They may be ahead of the catalog, and work without the store.
   */
  readonly own: LocalView;
  /** @internal */
  readonly deputy: Deputy;
  readonly #directory: NodeDirectory | undefined;
  readonly #closed = new AbortController();
  readonly #renewer: LeaseRenewer;
  readonly #reports: CheckReports;
  readonly #claim: NodeClaim;
  readonly #registrations: Registrations;
  readonly #reaper: Reaper;
  readonly #expiries: Expiries;
  readonly #exposedRows: ExposedRows;
  #loops: readonly Promise<void>[] = [];

  constructor(catalog: Catalog, options: LocalNodeOptions) {
    const {
      name,
      address,
      meta = {},
      locality,
      ttlSeconds = defaultNodeTtlSeconds,
      directory,
    } = options;
    const { removeDeadAfterMillis = 72 * 3_600_000 } = options;
    const family = address.includes(":") ? "ipv6" : "ipv4";
    const purposes = ["lan", `lan_${family}`, "wan", `wan_${family}`];
    const taggedAddresses = Object.fromEntries(purposes.map((purpose) => [purpose, address]));
    const definition = {
      id: directory?.id,
      address,
      meta,
      taggedAddresses,
      locality,
      isExternal: false,
    };
    const renewer = new LeaseRenewer(catalog.client, catalog, this.#closed.signal);
    catalog.keepOwnNode(name, renewer);
    if (directory !== undefined) catalog.keep(catalogParts.id(directory.id));
    const deputy = new Deputy(catalog, name);
    let repairs: Repairs | undefined;
    // Repairs are written before any other change, because they would undo a change that came
    // first.
    const writer = new CatalogWriter(catalog, () => repairs?.write(), { isRequesting: false });
    const reports = new CheckReports(
      { name, isSole: !!directory, isAlone: options.isAlone },
      { catalog, writer, renewer },
    );
    const claim = new NodeClaim(catalog, { name, address, ttlSeconds, directory });
    const parts = { catalog, writer, reports };
    if (directory !== undefined) {
      const desired = new DesiredState({ name, definition }, directory, catalog.keys);
      if (desired.skippedLines > 0)
        catalog.client.runtime.logger?.error(
          "the file of registrations is damaged; taking what it lacks from the catalog",
          { path: directory.journal.path, lines: desired.skippedLines },
        );
      this.#registrations = new OwnedRegistrations(name, { ...parts, desired, claim });
    } else {
      repairs = new Repairs(catalog, name, reports);
      this.#registrations = new StoredRegistrations({ name, definition }, { ...parts, repairs });
    }
    this.name = name;
    this.catalog = catalog;
    this.writer = writer;
    this.deputy = deputy;
    this.own = this.#registrations;
    this.#directory = directory;
    this.#renewer = renewer;
    this.#reports = reports;
    this.#claim = claim;
    new RegistryCopies(catalog, { name, ttlSeconds, deputy }, this.#closed.signal).follow();
    followMaintenance(catalog, deputy, this.#closed.signal);
    const owned = this.#registrations;
    const deregister = owned instanceof OwnedRegistrations ? owned.reap.bind(owned) : undefined;
    this.#reaper = new Reaper({ name, removeDeadAfterMillis, deregister }, { ...parts, deputy });
    this.#expiries = new Expiries(name, { catalog, writer, deputy });
    this.#exposedRows = new ExposedRows(directory ? undefined : name, { catalog, writer, deputy });
  }

  /**
   * Whether the agent has a data directory, and so knows its registrations before it has reached
   * the store.
   */
  get isOwner(): boolean {
    return this.#directory !== undefined;
  }

  /** Whether the node has been closed, or has left. */
  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /**
   * Says which other host holds this node, so that this agent may not write it; undefined if none
   * does.
   */
  get problem(): string | undefined {
    return this.#loops.length > 0 ? this.#claim.problem : undefined;
  }

  /** How many registrations this agent has accepted that the catalog does not yet reflect. */
  get unsyncedCount(): number {
    return this.#registrations.unsyncedCount;
  }

  /**
   * Registers the node. Resolves when it is alive, however long the store is away, or when the
   * store turns out to be full.
   *
   * @throws CatalogError if a living host has the node's name or id.
   */
  async start(): Promise<void> {
    let refusal: CatalogError | undefined;
    let isInherited: boolean | undefined;
    // On a slow store, the writes of the start take longer than the node's TTL.
    const renewing = this.#repeat(() => this.#renewer.keep(this.#keptLeases()));
    await this.#repeat(async () => {
      // The rows of a member without a quorum may be too old to act on.
      if (this.catalog.ageMillis === Infinity) return this.#closed.signal.aborted;
      isInherited ??= this.#claim.isHeld;
      refusal = await this.#claim.waitForRival(this.#closed.signal);
      if (refusal !== undefined || this.#closed.signal.aborted) return true;
      try {
        await this.#repair();
        return this.#claim.isHeld && this.catalog.node(this.name) !== undefined;
      } catch (error) {
        // With a full store, the agent can still serve the catalog and deregister services.
        if (isNoSpace(error) || this.#claim.isHeld) return true;
        throw error;
      }
    });
    if (refusal !== undefined) throw refusal;
    // Each task has a loop of its own: a write that waits for the store must not hold up the
    // renewals.
    this.#loops = [
      renewing,
      this.#repeat(() => this.#repair()),
      this.#repeat(() => this.#unlessDisplaced(() => this.#reports.saveLost())),
      this.#repeat(() => this.#unlessDisplaced(() => this.#reports.revokeUnused())),
      this.#repeat(() => this.#unlessDisplaced(() => this.#reaper.reap())),
      this.#repeat(() => this.#expiries.record()),
      this.#repeat(() => this.#unlessDisplaced(() => this.#exposedRows.repair())),
      ...(isInherited === true ? [this.#announceRestart()] : []),
    ];
    this.#renewer.keep(this.#keptLeases());
  }

  /** Registers an instance. The TTLs of its checks begin anew. */
  async register(definition: ServiceDefinition, options: RegistrationOptions): Promise<void> {
    await this.#writableRegistrations().register(definition, options);
  }

  /** Removes an instance and its checks. */
  async deregister(id: string): Promise<void> {
    this.#reaper.postpone(id);
    await this.#writableRegistrations().deregister(id);
  }

  /**
   * Adds or replaces a check. @param id - The id of its instance; empty for a check of the node.
   */
  async addCheck(id: string, check: CheckDefinition, options: RegistrationOptions): Promise<void> {
    await this.#writableRegistrations().addCheck(id, check, options);
  }

  async removeCheck(checkId: string): Promise<void> {
    await this.#writableRegistrations().removeCheck(checkId);
  }

  /** Begins or ends maintenance. @param id - The id of an instance; empty for the whole node. */
  async setMaintenance(id: string, maintenance: Maintenance | undefined): Promise<void> {
    await this.#writableRegistrations().setMaintenance(id, maintenance);
  }

  /**
   * Accepts a heartbeat, or the result of a probe.
   *
   * @returns Undefined if nothing has changed; else a promise that resolves when the change is
   *   stored.
   * @throws CatalogError for a check that is not registered.
   */
  report(checkId: string, result: CheckResult): Promise<void> | undefined {
    const { problem } = this;
    if (problem !== undefined) return Promise.reject(new CatalogError("outdated", problem));
    return this.#registrations.report(checkId, result);
  }

  /**
   * Accepts a heartbeat only if its TTL check has this status in the store.
   * @returns Whether it did.
   */
  confirm(checkId: string, result: CheckResult): boolean {
    return this.#claim.problem === undefined && this.#registrations.confirm(checkId, result);
  }

  /** While the agent cannot probe a check, its instance is not removed for being critical. */
  setUntested(checkId: string, isUntested: boolean): void {
    this.#reports.setUntested(checkId, isUntested);
  }

  /**
   * The newest output of a check. The catalog gets it late, and not at all while the check passes.
   */
  outputOf({ id, status, output }: Check): string {
    const last = this.#reports.lastOf(id);
    return last?.status === status ? last.output : output;
  }

  /**
   * Stops, and removes the node and its instances from the catalog. A data directory keeps them,
   * and they return when an agent starts on it.
   *
   * @throws Errors of the store. If it is away, nothing has changed and the node goes on.
   */
  async leave(): Promise<void> {
    await this.catalog.sync(5_000);
    this.#writableRegistrations();
    this.#closed.abort();
    await Promise.all(this.#loops);
    // If this fails, the lease ends by itself.
    await this.#claim.release(this.name).catch(() => undefined);
    if (this.catalog.node(this.name) !== undefined)
      await withLeasesRevoked(this.catalog, this.name, () => this.writer.deregisterNode(this.name));
  }

  /** Stops. The node and its checks stay as they are until their leases end. */
  async close(): Promise<void> {
    if (!this.#closed.signal.aborted) {
      this.#closed.abort();
      // A last renewal gives a restart the full TTL of the leases.
      await this.#renewer.flush(this.#keptLeases()).catch(() => undefined);
    }
    this.deputy.close();
    await this.#directory?.close();
  }

  #writableRegistrations(): Registrations {
    const problem = this.#closed.signal.aborted ? "This agent is stopping" : this.problem;
    if (problem !== undefined) throw new CatalogError("outdated", problem);
    return this.#registrations;
  }

  /** Runs a task every second, until it returns true or this is closed. */
  async #repeat(task: () => Promise<boolean | void> | void): Promise<void> {
    const { timers, logger } = this.catalog.client.runtime;
    const { signal } = this.#closed;
    const failures = new FailureLog((error) =>
      logger?.warn("cannot update the catalog; trying again", { error }),
    );
    do {
      try {
        if ((await task()) === true) return;
        failures.succeeded();
      } catch (error) {
        if (!signal.aborted) failures.failed(String(error));
      }
    } while ((await sleep(timers, tickMillis, signal)) && !this.catalog.client.closed.aborted);
  }

  /**
   * Makes the second deputy stand in for the first until this agent has loaded the whole catalog.
   */
  async #announceRestart(): Promise<void> {
    const { timers } = this.catalog.client.runtime;
    do if (this.deputy.isFirst) await this.#claim.touch().catch(() => undefined);
    while (
      (await sleep(timers, restartingMillis, this.#closed.signal)) &&
      this.deputy.isFirst &&
      !this.deputy.isReady
    );
  }

  #unlessDisplaced(task: () => Promise<void>): Promise<void> | void {
    if (this.#claim.problem === undefined) return task();
  }

  /**
   * The leases of the node and of its probed checks. The checks of a node that is still starting
   * may not run yet.
   */
  #keptLeases(): readonly bigint[] {
    if (this.#claim.problem !== undefined) return [];
    const ofChecks = this.#loops.length > 0 ? this.#reports.leasesToKeep() : [];
    return [...ofChecks, this.#claim.lease].filter((each) => each !== noLease);
  }

  async #repair(): Promise<void> {
    // A full store rejects the claim, but still accepts removals.
    const refusal: unknown = await this.#claim.renew().catch((error: unknown) => error);
    if (refusal instanceof Error && !isNoSpace(refusal)) throw refusal;
    await this.catalog.acquire(...Array.from(this.#claim.formerNames, catalogParts.node));
    this.#writableRegistrations();
    if (this.#claim.problem === undefined) await this.#registrations.repair();
    if (refusal instanceof Error) throw refusal;
  }
}
