/**
 * The registrations of an agent with a data directory, which is their source of truth.
 *
 * A change is acknowledged when it is on disk. While the store responds, it also waits until the
 * catalog shows it. The directory overrules the catalog, with three exceptions:
 *
 * - A new or damaged directory first adopts what the catalog has of this host.
 * - A row that was changed on purpose, as by `quoratectl`, comes with a _request_ row, and is
 *   adopted.
 * - Tags are adopted if the instance has `enableTagOverride`.
 */
import { isDeepStrictEqual } from "node:util";
import { compare, op } from "@quorate/client";
import { within } from "@quorate/platform";
import type { Catalog } from "../catalog.ts";
import { type CatalogWriter, mergeChecks } from "../catalog-writer.ts";
import type { CheckReports, CheckResult } from "../check-reports.ts";
import type { CheckDefinition, Maintenance, ServiceDefinition } from "../definitions.ts";
import { CatalogError, isNoSpace } from "../errors.ts";
import type { NodeClaim } from "../node-claim.ts";
import type { OwnedCheck } from "../node-rows.ts";
import type { RegistrationOptions, Registrations } from "../registrations.ts";
import { concealedOf } from "../secrets/concealed-probe.ts";
import { hasResult, nodeItself, type OwnerId, ownerIdOf } from "../states.ts";
import type { Check, Instance, Node } from "../views.ts";
import type { DesiredState } from "./desired-state.ts";
import { DesiredView, type Edit, type Owner } from "./desired-view.ts";
import { isAway, Reconciler, type ReconcilerParts } from "./reconciler.ts";

/** How long a change waits until the catalog shows it. */
const patienceMillis = 2_000;

/** Keeps a node's registrations on disk, and writes them to the catalog. */
export class OwnedRegistrations implements Registrations {
  readonly #name: string;
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #reports: CheckReports;
  readonly #desired: DesiredState;
  readonly #view: DesiredView;
  readonly #claim: NodeClaim;
  readonly #reconciler: Reconciler;
  readonly #listeners: ((checkIds: readonly string[]) => void)[] = [];
  /**
   * Rows with a change from this host that the catalog has not shown yet. Such a change wins over a
   * request.
   */
  readonly #changed = new Set<OwnerId>();
  /** The rows that an operator has changed, and whether that change has been adopted. */
  readonly #requests = new Map<OwnerId, "pending" | "adopted">();
  /** The ids of adopted checks whose secrets are still sealed. */
  readonly #sealed = new Set<string>();
  /**
   * Whether the first repair has run. Until then another host may hold the node, so nothing is
   * written.
   */
  #hasBegun = false;

  constructor(name: string, parts: ReconcilerParts & { readonly claim: NodeClaim }) {
    const { catalog, desired, reports } = parts;
    this.#name = name;
    this.#catalog = catalog;
    this.#writer = parts.writer;
    this.#reports = reports;
    this.#desired = desired;
    this.#view = new DesiredView(name, parts);
    this.#claim = parts.claim;
    this.#reconciler = new Reconciler(name, parts);
    for (const id of [nodeItself, ...desired.instances.keys()]) this.#reconciler.outOfSync.add(id);
    for (const [id, { untilMillis, ...result }] of desired.results) {
      const definition = desired.check(id)?.check.definition;
      const leftMillis = untilMillis - catalog.client.runtime.clock.wallMillis();
      if (definition !== undefined && leftMillis > 0) reports.keep(definition, result, leftMillis);
    }
    catalog.listen({
      onRows: ({ changes }) => {
        for (const { row, previous } of changes) {
          if (previous?.kind === "request" && previous.node === name && row === undefined)
            this.#requests.delete(previous.id);
          if (row?.kind !== "request" || row.node !== name) continue;
          // A reload lists an unchanged request again.
          if (row.modRevision !== previous?.modRevision) this.#requests.set(row.id, "pending");
          if (this.#mayWrite()) this.#adoptRequest(row.id);
        }
      },
      onNode: (node) => void (node.name === name && this.#reconciler.outOfSync.add(nodeItself)),
      onInstance: (previous, next) => {
        const { node, definition } = next ?? previous ?? {};
        if (node?.name === name && next === undefined) this.#keepResults(previous?.checks ?? []);
        if (node?.name === name && definition && previous?.definition !== next?.definition)
          this.#reconciler.outOfSync.add(definition.id);
      },
    });
  }

  /** How many rows differ between the catalog and the data directory. */
  get unsyncedCount(): number {
    return [...this.#reconciler.outOfSync].filter((id) => !this.#reconciler.isEqual(id)).length;
  }

  node(): Node | undefined {
    return this.#view.node();
  }

  instance(id: string): Instance | undefined {
    return this.#view.instance(id);
  }

  instances(): readonly Instance[] {
    return this.#view.instances();
  }

  check(checkId: string): OwnedCheck | undefined {
    return this.#view.check(checkId);
  }

  /**
   * Rejects until a new directory has adopted the catalog's rows: it cannot say yet that an id is
   * unknown.
   */
  sync(): Promise<void> {
    if (this.#desired.isComplete) return Promise.resolve();
    const problem = "No cluster leader: this agent has not read its node's registrations yet";
    return Promise.reject(new CatalogError("outdated", problem));
  }

  onChecks(listener: (checkIds: readonly string[]) => void): void {
    this.#listeners.push(listener);
    const owners = [this.#desired.nodeDefinition, ...this.#desired.instances.values()];
    listener(owners.flatMap(({ checks }) => checks.map(({ id }) => id)));
  }

  async register(given: ServiceDefinition, options: RegistrationOptions): Promise<void> {
    await this.#change(this.#view.planRegistration(given, options));
  }

  async deregister(id: string): Promise<void> {
    await this.#change(this.#view.planDeregistration(id));
  }

  /**
   * Removes an instance that stayed critical, unless the catalog still shows an earlier
   * registration of it.
   */
  async reap(id: string): Promise<void> {
    if (!this.#changed.has(id) && this.#reconciler.isEqual(id)) await this.deregister(id);
  }

  async addCheck(id: OwnerId, check: CheckDefinition, options: RegistrationOptions): Promise<void> {
    await this.#change(this.#view.planCheck(id, check, options));
  }

  async removeCheck(checkId: string): Promise<void> {
    await this.#change(this.#view.planCheckRemoval(checkId));
  }

  async setMaintenance(id: OwnerId, wanted: Maintenance | undefined): Promise<void> {
    const error = await this.#change(this.#view.planMaintenance(id, wanted));
    // Other hosts go on sending traffic to the instance, so the caller must get the error.
    if (isNoSpace(error)) throw error;
  }

  report(checkId: string, result: CheckResult): Promise<void> | undefined {
    const definition = this.#view.definitionOf(checkId);
    if (this.#confirm(definition, result)) return undefined;
    this.#reports.keep(definition, result);
    return this.#saveResult(definition);
  }

  confirm(checkId: string, result: CheckResult): boolean {
    const definition = this.#desired.check(checkId)?.check.definition;
    return definition?.probe.kind === "ttl" && this.#confirm(definition, result);
  }

  async repair(): Promise<void> {
    if (!this.#hasBegun) this.#begin();
    if (!this.#mayWrite()) return;
    for (const id of this.#requests.keys()) this.#adoptRequest(id);
    for (const id of this.#reconciler.outOfSync) this.#adoptTags(id);
    try {
      await this.#reconciler.writeAll();
    } finally {
      for (const id of this.#changed)
        if (!this.#reconciler.outOfSync.has(id)) this.#changed.delete(id);
      for (const id of this.#desired.results.keys())
        if (this.#isResultStored(id)) this.#desired.setResult(id, undefined);
    }
    await this.#removeFormerNames();
    await this.#deleteRequests();
    await this.#openSealedProbes();
  }

  #begin(): void {
    this.#hasBegun = true;
    for (const former of this.#claim.formerNames) {
      this.#inheritRequests(former);
      for (const owner of [
        this.#catalog.node(former),
        ...this.#catalog.instancesOf(former).values(),
      ])
        this.#keepResults(owner?.checks ?? []);
    }
    if (this.#desired.isComplete) return;
    const stored = this.#catalog.node(this.#name)?.definition;
    const { id, address } = this.#desired.nodeDefinition;
    // Another id at another address was another host, whose services do not run here.
    if (stored?.isExternal === false && ((stored.id ?? id) === id || stored.address === address)) {
      for (const each of [nodeItself, ...this.#catalog.instancesOf(this.#name).keys()]) {
        const own = this.#view.rowOf(each);
        const found = this.#reconciler.storedRow(each);
        if (found === undefined || (own === undefined && this.#changed.has(each))) continue;
        const checks = mergeChecks(found.checks, own?.checks ?? []);
        const maintenance = own?.maintenance ?? found.maintenance;
        this.#adopt(each, { ...(own ?? found), checks, maintenance });
      }
    }
    this.#desired.markComplete();
  }

  /**
   * Adopts the changes that an operator made under the host's former name while the agent was
   * stopped.
   */
  #inheritRequests(former: string): void {
    const stored = this.#catalog.instancesOf(former);
    for (const id of new Set([nodeItself, ...this.#desired.instances.keys(), ...stored.keys()])) {
      if (this.#catalog.revisionOf(this.#catalog.keys.request(former, id)) === 0) continue;
      const row = (id === nodeItself ? this.#catalog.node(former) : stored.get(id))?.definition;
      this.#adoptRequestedRow(id, row);
    }
  }

  /**
   * Checks whose rows go, as those of a renamed host do, keep their statuses until their next
   * results.
   */
  #keepResults(checks: readonly Check[]): void {
    for (const { id, status, output, by } of checks) {
      const definition = this.#desired.check(id)?.check.definition;
      if (definition !== undefined && hasResult({ by }) && !this.#reports.has(id))
        this.#reports.keep(definition, { status, output, by });
    }
  }

  async #removeFormerNames(): Promise<void> {
    for (const former of this.#claim.formerNames) {
      if (!this.#claim.isHeld || this.#catalog.node(former) === undefined) continue;
      await this.#desired.journal.flush();
      await this.#claim.release(former);
      await this.#writer.deregisterNode(former);
      this.#catalog.client.runtime.logger?.info("this host was renamed; removed its former node", {
        former,
      });
    }
  }

  #adoptRequest(id: OwnerId): void {
    if (this.#requests.get(id) === "adopted") return;
    this.#requests.set(id, "adopted");
    this.#adoptRequestedRow(id, this.#reconciler.storedRow(id));
  }

  #adoptRequestedRow(id: OwnerId, stored: Owner | undefined): void {
    const own = this.#view.rowOf(id);
    if (id === nodeItself && stored === undefined) return;
    if (!this.#changed.has(id)) this.#adopt(id, stored);
    else if (own && stored) this.#adopt(id, { ...own, maintenance: stored.maintenance });
  }

  /** Deletes the requests whose changes have been adopted, once those are on disk. */
  async #deleteRequests(): Promise<void> {
    const { client, keys } = this.#catalog;
    const adopted = [...this.#requests]
      .flatMap(([id, state]) => (state === "adopted" ? keys.request(this.#name, id) : []))
      .map((key) => [key, this.#catalog.revisionOf(key)] as const);
    await this.#desired.journal.flush();
    for (const [key, revision] of adopted)
      await client
        .txn()
        .if(compare.modRevision(key, "==", revision))
        .then(op.delete(key))
        .commit();
  }

  #adoptTags(id: string): void {
    const own = this.#desired.instances.get(id)?.definition;
    const { tags } = this.#catalog.instancesOf(this.#name).get(id)?.definition ?? {};
    if (own?.enableTagOverride !== true || tags === undefined || this.#changed.has(id)) return;
    if (!isDeepStrictEqual(tags, own.tags)) this.#adopt(id, { ...own, tags });
  }

  #adopt(id: OwnerId, row: Owner | undefined): void {
    try {
      this.#set({ id, row: row && this.#withOwnSecrets(row), results: [] });
    } catch (error) {
      if (!(error instanceof CatalogError)) throw error;
      const fields = { id, error: error.message };
      this.#catalog.client.runtime.logger?.warn("cannot adopt a row of the catalog", fields);
    }
  }

  /** A row of the catalog, with the probes that this agent has left out of it. */
  #withOwnSecrets(row: Owner): Owner {
    const checks = row.checks.map((check) => {
      if (concealedOf(check.probe)?.sealed !== "") return check;
      const { probe } = this.#desired.check(check.id)?.check.definition ?? check;
      return { ...check, probe };
    });
    return { ...row, checks };
  }

  /** Moves the secrets that came with adopted rows from the catalog into the directory. */
  async #openSealedProbes(): Promise<void> {
    for (const checkId of this.#sealed) {
      const { probe: stored } = this.#desired.check(checkId)?.check.definition ?? {};
      const { sealed = "" } = (stored && concealedOf(stored)) ?? {};
      const probe = await this.#writer.checkKeys.open(this.#name, checkId, sealed);
      const { definition } = this.#desired.check(checkId)?.check ?? {};
      if (!isDeepStrictEqual(definition?.probe, stored)) continue;
      this.#sealed.delete(checkId);
      if (definition === undefined || probe === undefined) continue;
      const id = ownerIdOf(this.#desired.check(checkId)?.instance);
      const edit = this.#view.planCheck(id, { ...definition, probe }, { by: this.#name });
      this.#set({ ...edit, results: [] });
    }
  }

  #set(edit: Edit): void {
    const ids = this.#view.apply(edit);
    for (const { id, probe } of edit.row?.checks ?? [])
      if (concealedOf(probe)?.sealed) this.#sealed.add(id);
    this.#reconciler.outOfSync.add(edit.id);
    for (const listener of this.#listeners) listener(ids);
  }

  /**
   * Stores a row on disk, and tries to write it to the catalog. @returns The store's error, if it
   * rejected the row.
   */
  async #change(edit: Edit): Promise<unknown> {
    const { id, results } = edit;
    this.#set(edit);
    this.#changed.add(id);
    const saved = this.#desired.journal.flush();
    saved.catch(() => undefined);
    const error = await this.#awaitStore(async () => {
      await this.#reconciler.write(id);
      if (!this.#reconciler.outOfSync.has(id)) this.#changed.delete(id);
      for (const [check] of results) await this.#reports.save(check.id);
    });
    for (const [check] of results) this.#noteResult(check);
    await Promise.all([saved, this.#desired.journal.flush()]);
    return error;
  }

  // Hot: once for every heartbeat.
  #confirm(definition: CheckDefinition, result: CheckResult): boolean {
    if (!this.#hasBegun || this.#desired.results.has(definition.id)) return false;
    const stored = this.#catalog.check(this.#name, definition.id)?.check;
    return stored !== undefined && this.#reports.confirm(stored, definition, result);
  }

  async #saveResult(definition: CheckDefinition): Promise<void> {
    await this.#awaitStore(() => this.#reports.save(definition.id));
    if (this.#noteResult(definition)) await this.#desired.journal.flush();
  }

  /**
   * Keeps a heartbeat in the journal while the store lacks it.
   * @returns Whether the journal has changed.
   */
  #noteResult({ id, probe, intervalMillis }: CheckDefinition): boolean {
    const last =
      probe.kind !== "ttl" || this.#isResultStored(id) ? undefined : this.#reports.lastOf(id);
    if (last?.status === this.#desired.results.get(id)?.status) return false;
    const untilMillis = this.#catalog.client.runtime.clock.wallMillis() + intervalMillis;
    this.#desired.setResult(id, last && { ...last, untilMillis });
    return true;
  }

  #isResultStored(checkId: string): boolean {
    const { status } = this.#reports.lastOf(checkId) ?? {};
    return (
      status === undefined || status === this.#catalog.check(this.#name, checkId)?.check.status
    );
  }

  /**
   * Runs a write unless the store is unreachable, and waits briefly for it.
   *
   * @returns The write's error. A later repair tries again.
   */
  async #awaitStore(write: () => Promise<void>): Promise<unknown> {
    const { runtime, responseMillis } = this.#catalog.client;
    if (!this.#mayWrite()) return undefined;
    const ended = write().catch((error: unknown) => error);
    return await within(runtime.timers, patienceMillis + 4 * responseMillis, ended);
  }

  #mayWrite(): boolean {
    return this.#hasBegun && !isAway(this.#catalog) && this.#claim.problem === undefined;
  }
}
