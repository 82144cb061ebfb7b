import { compare } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter } from "./catalog-writer.ts";
import type { Check, Instance } from "./views.ts";

/**
 * Removes instances whose checks have been critical for longer than they allow, and nodes that have
 * been dead for long. An agent does so for its own node and for dead ones.
 *
 * Times count on this process's own clock, from when it saw the failure.
 */
export class Reaper {
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #name: string;
  readonly #removeDeadAfterMillis: number;
  /** By the key of the instance. */
  readonly #failing = new Map<
    string,
    { readonly instance: Instance; readonly dueMillis: number }
  >();
  /** When dead nodes are removed. */
  readonly #dead = new Map<string, number>();

  constructor(
    catalog: Catalog,
    writer: CatalogWriter,
    own: { readonly name: string; readonly removeDeadAfterMillis: number },
  ) {
    this.#catalog = catalog;
    this.#writer = writer;
    this.#name = own.name;
    this.#removeDeadAfterMillis = own.removeDeadAfterMillis;
    catalog.listen({
      onInstance: (previous, next) => this.#handleInstance(previous, next),
      onNode: ({ name, isAlive }) => {
        if (isAlive || name === this.#name) this.#dead.delete(name);
        else if (!this.#dead.has(name))
          this.#dead.set(name, this.#now() + this.#removeDeadAfterMillis);
      },
    });
  }

  /** Removes what is due. Must be called every second. @throws Errors of the store. */
  async reap(): Promise<void> {
    const { client, keys } = this.#catalog;
    // What it has not heard of may be a recovery.
    if (this.#catalog.ageMillis > 5_000) return;
    for (const [key, { instance, dueMillis }] of this.#failing) {
      const { node, definition } = instance;
      if (dueMillis > this.#now() || (node.isAlive && node.name !== this.#name)) continue;
      await this.#writer.commit(() => {
        if (this.#failing.get(key)?.instance !== instance)
          return { conditions: [], operations: [] };
        const { conditions, operations } = this.#writer.planRemoval(node.name, definition.id);
        const unchanged = fatalChecks(instance).map(({ id, modRevision }) =>
          compare.modRevision(keys.state(node.name, id), "<", modRevision + 1),
        );
        return { conditions: [...conditions, ...unchanged], operations };
      });
      const fields = { node: node.name, service: definition.service, id: definition.id };
      if (!this.#failing.has(key))
        client.runtime.logger?.info("removed an instance that stayed critical", fields);
    }
    for (const [node, dueMillis] of this.#dead) {
      if (dueMillis > this.#now()) continue;
      await this.#writer.deregisterNode(node);
      this.#dead.delete(node);
      client.runtime.logger?.info("removed a node that stayed dead", { node });
    }
  }

  #handleInstance(previous: Instance | undefined, next: Instance | undefined): void {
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

function fatalChecks({ checks }: Instance): readonly Check[] {
  return checks.filter(
    ({ status, definition }) =>
      status === "critical" && (definition?.deregisterAfterMillis ?? 0) > 0,
  );
}
