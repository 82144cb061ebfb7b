import { compare, op, type Comparison } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter } from "./catalog-writer.ts";
import type { CheckReports } from "./check-reports.ts";
import type { Deputy } from "./deputy.ts";
import { removeLeftOver } from "./steering.ts";
import { withLeasesRevoked } from "./unused-leases.ts";
import { agentCheckId, type Check, type Instance, type Node } from "./views.ts";

/**
 * How long the `reaped` row of a removal stays, so that an agent that was cut off learns of it.
 * Rows for the agent's own instances are many, and stay only briefly.
 */
const noteSeconds = { own: 600, dead: 24 * 3_600 } as const;
const noPlan = { conditions: [], operations: [] };

/**
 * Removes instances whose checks have been critical for longer than they allow, and nodes that have
 * been dead for long. An agent removes critical instances only on its own node: to other agents, a
 * healthy service whose agent is down looks like a dead one. The first deputy removes dead nodes,
 * and after the same time the witness of a service that has crashed and not come back.
 *
 * Times count on this process's own clock, from when it saw the failure.
 */
export class Reaper {
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #reports: CheckReports;
  readonly #deputy: Deputy;
  readonly #name: string;
  readonly #removeDeadAfterMillis: number;
  readonly #deregister: ((id: string) => Promise<void>) | undefined;
  /** Critical instances and when each is due for removal, by the key of the instance. */
  readonly #failing = new Map<
    string,
    { readonly instance: Instance; readonly dueMillis: number }
  >();
  /** When each dead node is due for removal, by its name. */
  readonly #dead = new Map<string, number>();
  /** When each service that may have been abandoned loses its witness, by its name. */
  readonly #abandoned = new Map<string, number>();
  /** The leases of `reaped` rows, by TTL. New rows share a lease for a tenth of its TTL. */
  readonly #noteLeases = new Map<number, { readonly id: bigint; readonly untilMillis: number }>();

  constructor(
    own: {
      readonly name: string;
      readonly removeDeadAfterMillis: number;
      /** Removes an instance from the agent's data directory, if it has one. */
      readonly deregister: ((id: string) => Promise<void>) | undefined;
    },
    parts: {
      readonly catalog: Catalog;
      readonly writer: CatalogWriter;
      readonly reports: CheckReports;
      readonly deputy: Deputy;
    },
  ) {
    const { catalog, writer, reports, deputy } = parts;
    this.#deputy = deputy;
    this.#reports = reports;
    this.#catalog = catalog;
    this.#writer = writer;
    this.#name = own.name;
    this.#removeDeadAfterMillis = own.removeDeadAfterMillis;
    this.#deregister = own.deregister;
    catalog.listen({
      onRows: ({ isReload, changes }) => {
        // A restore may have lost these leases.
        if (isReload) this.#noteLeases.clear();
        // A node may have come back and died again while this agent was cut off. Only its new
        // record shows that.
        for (const { row, previous } of this.#dead.size > 0 ? changes : []) {
          const each = row ?? previous;
          if (each?.kind !== "state" || each.checkId !== agentCheckId) continue;
          if (row?.modRevision !== previous?.modRevision && this.#dead.has(each.node))
            this.#dead.set(each.node, this.#now() + this.#removeDeadAfterMillis);
        }
      },
      onInstance: (previous, next) => {
        this.#handleInstance(previous, next);
        if (next === undefined) this.#watchService(previous);
      },
      onRegistryInstance: (previous, next) => this.#watchService(next ?? previous),
      onNode: (node) => this.#handleNode(node),
    });
    deputy.onChange(() => {
      if (!deputy.isReady) {
        this.#dead.clear();
        return this.#abandoned.clear();
      }
      for (const node of catalog.loaded.nodes()) this.#handleNode(node);
      for (const { instances } of catalog.loaded.services())
        this.#watchService(instances.find(isWitness));
    });
  }

  /**
   * Restarts the time until an instance is removed. Its id may be registered again before the
   * catalog shows it gone.
   */
  postpone(id: string): void {
    const instance = this.#catalog.instancesOf(this.#name).get(id);
    if (instance === undefined) return;
    this.#failing.delete(instance.key);
    this.#handleInstance(undefined, instance);
  }

  /** Removes what is due. Must be called every second. @throws Errors of the store. */
  async reap(): Promise<void> {
    const { client, keys } = this.#catalog;
    // An outdated catalog may have missed a recovery.
    if (this.#catalog.ageMillis > 5_000 + client.responseMillis) return;
    for (const { instance, dueMillis } of this.#failing.values()) {
      const { node, definition } = instance;
      if (dueMillis > this.#now() || this.#reports.isLiving(definition)) continue;
      const unchanged = fatalChecks(instance)
        .map(({ id }) => keys.state(node.name, id))
        .map((key) => compare.modRevision(key, "<", this.#catalog.revisionOf(key) + 1));
      if (this.#deregister === undefined) await this.#remove(instance, unchanged);
      else await this.#deregister(definition.id);
      if (!this.#catalog.instancesOf(node.name).has(definition.id))
        client.runtime.logger?.info("removed an instance that stayed critical", {
          node: node.name,
          service: definition.service,
          id: definition.id,
        });
    }
    for (const [node, dueMillis] of this.#dead) {
      if (dueMillis > this.#now() || !this.#deputy.isOwner) continue;
      await withLeasesRevoked(this.#catalog, node, async () => {
        for (const instance of this.#catalog.instancesOf(node).values())
          if (this.#dead.has(node)) await this.#remove(instance, []);
        await this.#writer.commit(() => {
          if (!this.#dead.has(node) || this.#catalog.instancesOf(node).size > 0) return noPlan;
          const { conditions, operations } = this.#writer.planNodeRemoval(node);
          return { conditions: [...conditions, compare.missing(keys.alive(node))], operations };
        });
      });
      if (this.#catalog.node(node) === undefined && this.#dead.delete(node))
        client.runtime.logger?.info("removed a node that stayed dead", { node });
    }
    for (const [service, dueMillis] of this.#abandoned) {
      if (dueMillis > this.#now() || !this.#deputy.isOwner) continue;
      for (const witness of this.#catalog.service(service).instances.filter(isWitness)) {
        await removeLeftOver(this.#catalog, witness);
        client.runtime.logger?.info("removed a service that stayed crashed", { service });
      }
      if (this.#abandoned.get(service) === dueMillis) this.#abandoned.delete(service);
    }
  }

  /** Removes an instance unless it has changed, or its node has come back to life. */
  async #remove(instance: Instance, further: readonly Comparison[]): Promise<void> {
    const { keys } = this.#catalog;
    const node = instance.node.name;
    const { id } = instance.definition;
    const stillDead = node === this.#name ? [] : [compare.missing(keys.alive(node))];
    const lease = await this.#leaseForNotes(noteSeconds[node === this.#name ? "own" : "dead"]);
    await this.#writer.commit(() => {
      if (this.#catalog.instancesOf(node).get(id) !== instance) return noPlan;
      const { conditions, operations } = this.#writer.planRemoval(node, id);
      return {
        conditions: [...conditions, ...further, ...stillDead],
        operations: [...operations, op.put(keys.reaped(node, id), this.#name, { lease })],
      };
    });
  }

  async #leaseForNotes(ttlSeconds: number): Promise<bigint> {
    const known = this.#noteLeases.get(ttlSeconds);
    if (known !== undefined && known.untilMillis > this.#now()) return known.id;
    const { id } = await this.#catalog.client.lease.grant(ttlSeconds);
    this.#noteLeases.set(ttlSeconds, { id, untilMillis: this.#now() + 100 * ttlSeconds });
    return id;
  }

  /** Starts the time of an instance's service anew. Its witness is listed only after a crash. */
  #watchService(instance: Instance | undefined): void {
    if (instance === undefined || !this.#deputy.isReady) return;
    this.#abandoned.set(instance.definition.service, this.#now() + this.#removeDeadAfterMillis);
  }

  #handleNode({ name, isAlive }: Node): void {
    if (isAlive || name === this.#name || !this.#deputy.isReady) this.#dead.delete(name);
    else if (!this.#dead.has(name)) this.#dead.set(name, this.#now() + this.#removeDeadAfterMillis);
  }

  #handleInstance(previous: Instance | undefined, next: Instance | undefined): void {
    if ((next ?? previous)?.node.name !== this.#name) return;
    const before = previous && this.#failing.get(previous.key);
    if (previous !== undefined) this.#failing.delete(previous.key);
    const delays = next
      ? fatalChecks(next).map(({ definition }) => definition?.deregisterAfterMillis ?? 0)
      : [];
    if (next === undefined || delays.length === 0) return;
    const dueMillis = before?.dueMillis ?? this.#now() + Math.min(...delays);
    this.#failing.set(next.key, { instance: next, dueMillis });
  }

  #now(): number {
    return this.#catalog.client.runtime.clock.monotonicMillis();
  }
}

function isWitness({ origin }: Instance): boolean {
  return origin?.kind === "witness";
}

function fatalChecks({ checks }: Instance): readonly Check[] {
  return checks.filter(
    ({ status, definition }) =>
      status === "critical" && (definition?.deregisterAfterMillis ?? 0) > 0,
  );
}
