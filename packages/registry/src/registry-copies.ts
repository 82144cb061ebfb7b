/**
 * Copies healthy instances to where `Registry` of `@quorate/recipes` finds them. That class knows
 * no health, so a copy exists only while its instance is not critical.
 *
 * A copy is attached to the shortest lease that the instance's health depends on: when the host
 * dies, the store removes the copy as the instance turns critical. All other changes are written by
 * the agents of its node; for an external node, by the first deputy, and by `quoratectl` and the
 * console when they change it. Each writer compares the stored copy with the wanted one, so several
 * writers do no harm.
 */
import { createHash } from "node:crypto";
import { compare, EtcdError, isServiceName, op, type Operation } from "@quorate/client";
import { sleep } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import type { Deputy } from "./deputy.ts";
import { CatalogError, isNoSpace } from "./errors.ts";
import { noLease, noNode } from "./states.ts";
import { agentCheckId, hostPortOf, type Instance } from "./views.ts";

/** The agent whose copies are kept. Without a deputy, the caller looks after all external nodes. */
interface Own {
  readonly name: string;
  readonly ttlSeconds: number;
  readonly deputy?: Deputy;
}

/** Changes within this time are written together. */
const gatherMillis = 50;
const retryMillis = 1_000;
const syncMillis = 5_000;
const maxRounds = 5;
const copiesPerTransaction = 100;
const bytesPerTransaction = 512 * 1024;

/**
 * Brings the copies of an external or removed node up to date, for a caller that has changed it and
 * cannot count on an agent. O(rows of the registry).
 *
 * @throws Errors of the store.
 */
export async function updateRegistryCopies(catalog: Catalog, node: string): Promise<void> {
  await new RegistryCopies(catalog, { name: noNode, ttlSeconds: 0 }, catalog.client.closed).update(
    node,
  );
}

/** Keeps the copies that one agent is responsible for. */
export class RegistryCopies {
  readonly #catalog: Catalog;
  readonly #own: Own;
  readonly #signal: AbortSignal;
  /** Keys of copies that may be out of sync, with their instances. */
  readonly #outOfSync = new Map<string, { readonly node: string; readonly id: string }>();
  #isWriting = false;
  #hasWarned = false;

  constructor(catalog: Catalog, own: Own, signal: AbortSignal) {
    this.#catalog = catalog;
    this.#own = own;
    this.#signal = signal;
  }

  /** Keeps the copies in sync from now on. Call it before the catalog starts. */
  follow(): void {
    const catalog = this.#catalog;
    const { deputy } = this.#own;
    const mark = (each: Instance | undefined): void =>
      each &&
      this.#markOutOfSync(this.#keyOf(each), { node: each.node.name, id: each.definition.id });
    catalog.listen({
      onCopy: (key, copy) => this.#markOutOfSync(key, copy),
      onInstance: (...both) => both.forEach(mark),
    });
    deputy?.onChange(() => {
      if (!deputy.isOwner) return;
      for (const [key, row] of catalog.registryRows())
        if (row.kind === "copy") this.#markOutOfSync(key, row);
      for (const { name } of catalog.loaded.nodes())
        if (!this.#belongsToOtherAgent(name)) catalog.instancesOf(name).forEach(mark);
    });
  }

  /** Writes the copies of a node at once, and again if the node has changed meanwhile. */
  async update(node: string): Promise<void> {
    for (let round = 0; round < maxRounds && !this.#belongsToOtherAgent(node); round++) {
      await this.#catalog.sync(syncMillis);
      for (const [key, row] of this.#catalog.registryRows())
        if (row.kind === "copy" && row.node === node)
          this.#outOfSync.set(key, { node, id: row.id });
      for (const [id, instance] of this.#catalog.instancesOf(node)) {
        const key = this.#keyOf(instance);
        if (key !== undefined) this.#outOfSync.set(key, { node, id });
      }
      let written = 0;
      while (this.#outOfSync.size > 0) {
        const operations = this.#plan(new Map(), []);
        await this.#commit(operations);
        written += operations.length;
      }
      if (written === 0) return;
    }
  }

  #belongsToOtherAgent(node: string): boolean {
    const { name, deputy } = this.#own;
    if (node === name) return false;
    return deputy?.isOwner === false || this.#catalog.node(node)?.definition.isExternal === false;
  }

  #markOutOfSync(
    key: string | undefined,
    { node, id }: { readonly node: string; readonly id: string },
  ): void {
    if (key === undefined || this.#belongsToOtherAgent(node)) return;
    this.#outOfSync.set(key, { node, id });
    if (!this.#isWriting) void this.#write();
  }

  async #write(): Promise<void> {
    const { client } = this.#catalog;
    this.#isWriting = true;
    let delayMillis = gatherMillis;
    while (
      this.#outOfSync.size > 0 &&
      (await sleep(client.runtime.timers, delayMillis, this.#signal))
    ) {
      delayMillis = retryMillis;
      // Before both the catalog and the registry are read, every copy would seem wrong.
      if (this.#catalog.ageMillis === Infinity) continue;
      const taken = new Map<string, { readonly node: string; readonly id: string }>();
      const deletions: Operation<unknown>[] = [];
      const operations = this.#plan(taken, deletions);
      try {
        await this.#commit(operations).catch(async (error: unknown) => {
          // The copy of a dead instance must be deleted, even if there is no room for new copies.
          if (isNoSpace(error)) await this.#commit(deletions);
          throw error;
        });
        delayMillis = operations.length < copiesPerTransaction ? gatherMillis : 0;
      } catch (error) {
        if (client.closed.aborted) return;
        // An outage is reported elsewhere, and a lease may end at any time.
        const isLasting = error instanceof EtcdError && error.code === "permission-denied";
        const level = isLasting && !this.#hasWarned ? "warn" : "debug";
        this.#hasWarned ||= isLasting;
        client.runtime.logger?.[level]("cannot copy instances to the registry", {
          prefix: this.#catalog.registryRoot,
          error: String(error),
        });
        for (const [key, owner] of taken) this.#outOfSync.set(key, owner);
      }
    }
    this.#isWriting = false;
  }

  async #commit(operations: readonly Operation<unknown>[]): Promise<void> {
    if (operations.length === 0) return;
    const { client, keys } = this.#catalog;
    // A deputy that was frozen or cut off may have been replaced, and its plan be long outdated.
    const alive = keys.alive(this.#own.name);
    const inOffice = compare.modRevision(alive, "==", this.#catalog.revisionOf(alive));
    const { succeeded } = await client
      .txn()
      .if(...(this.#own.deputy?.isOwner === true ? [inOffice] : []))
      .then(...operations)
      .commit({ signal: this.#signal });
    if (!succeeded) throw new CatalogError("outdated", "This agent's node has been dead meanwhile");
  }

  /**
   * Plans one transaction for copies that are out of sync, and moves their keys to `taken`.
   *
   * @param deletions - Receives those of the operations that delete.
   */
  #plan(
    taken: Map<string, { readonly node: string; readonly id: string }>,
    deletions: Operation<unknown>[],
  ): Operation<unknown>[] {
    const puts: Operation<unknown>[] = [];
    let bytes = 0;
    for (const [key, owner] of this.#outOfSync) {
      if (puts.length + deletions.length === copiesPerTransaction || bytes > bytesPerTransaction)
        break;
      this.#outOfSync.delete(key);
      taken.set(key, owner);
      const present = this.#catalog.registryRow(key);
      if (
        this.#belongsToOtherAgent(owner.node) ||
        (present !== undefined && present.kind !== "copy")
      )
        continue;
      const instance = this.#catalog.instancesOf(owner.node).get(owner.id);
      if (
        instance === undefined ||
        instance.status === "critical" ||
        this.#keyOf(instance) !== key
      ) {
        if (present !== undefined) deletions.push(op.delete(key));
        continue;
      }
      const { meta: metadata, tags } = instance.definition;
      const value = JSON.stringify({
        address: hostPortOf(instance),
        metadata,
        tags,
        catalog: owner,
      });
      const lease = this.#leaseOf(instance);
      if (present?.value === value && present.lease === lease) continue;
      puts.push(op.put(key, value, { lease }));
      bytes += value.length;
    }
    return [...deletions, ...puts];
  }

  #leaseOf({ node, checks }: Instance): bigint {
    let shortest = { lease: noLease, ttlSeconds: Infinity };
    for (const { id, lease, ...check } of [...node.checks, ...checks]) {
      const ttlSeconds = id === agentCheckId ? this.#own.ttlSeconds : check.ttlSeconds;
      if (lease !== noLease && ttlSeconds < shortest.ttlSeconds) shortest = { lease, ttlSeconds };
    }
    return shortest.lease;
  }

  /**
   * The key of an instance's copy; undefined for a service whose name `Registry` cannot ask for.
   */
  #keyOf({ node, definition: { service, id } }: Instance): string | undefined {
    if (!isServiceName(service)) return undefined;
    const both = `${node.name}:${id}`;
    const isPlain = /^[\w.-]+:[\w.:-]+$/.test(both) && both.length <= 256;
    const name = isPlain
      ? both
      : createHash("sha256")
          .update(JSON.stringify([node.name, id]))
          .digest("hex");
    return `${this.#catalog.registryRoot}${service}/${name}`;
  }
}
