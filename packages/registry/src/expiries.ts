/**
 * Records when a check's status has expired, or a node has died. The store only deletes a row then,
 * so a catalog that starts later could not tell why the check is critical, or since when.
 *
 * The record is a critical state with an empty `by`: see `noResult`. An agent writes those
 * of its own node, and the first deputy those of dead ones.
 */
import { compare, op } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter, Plan } from "./catalog-writer.ts";
import type { CheckState } from "./definitions.ts";
import type { Deputy } from "./deputy.ts";
import { noResult } from "./states.ts";
import { agentCheckId } from "./views.ts";

/** A record has up to three conditions, and a transaction may have 128. */
const recordsPerTransaction = 40;

/** Writes a critical state for each expired check and dead node, which says why and since when. */
export class Expiries {
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #deputy: Deputy;
  readonly #name: string;
  /** Expiries that have no record in the store yet, by the key of the state. */
  readonly #unrecorded = new Map<string, { readonly node: string; readonly id: string }>();

  constructor(
    name: string,
    parts: { readonly catalog: Catalog; readonly writer: CatalogWriter; readonly deputy: Deputy },
  ) {
    const { catalog, writer, deputy } = parts;
    this.#deputy = deputy;
    this.#catalog = catalog;
    this.#writer = writer;
    this.#name = name;
    const noteDeath = (node: string): void =>
      void this.#unrecorded.set(catalog.keys.state(node, agentCheckId), { node, id: agentCheckId });
    // Nodes that died while there was no deputy have not been recorded yet.
    deputy.onChange(() => {
      for (const node of deputy.isOwner ? catalog.loaded.nodes() : [])
        if (!node.isAlive) noteDeath(node.name);
    });
    catalog.listen({
      onRows: ({ changes }) => {
        for (const { key, row, previous } of changes) {
          if (!deputy.isReady && (row ?? previous)?.node !== name) continue;
          if (row === undefined && previous?.kind === "alive") noteDeath(previous.node);
          else if (row === undefined && previous?.kind === "state")
            this.#unrecorded.set(key, { node: previous.node, id: previous.checkId });
          else this.#unrecorded.delete(key);
        }
      },
    });
  }

  /** Must be called every second. @throws Errors of the store. */
  async record(): Promise<void> {
    // An outdated catalog may have missed a recovery.
    const maxAgeMillis = 5_000 + this.#catalog.client.responseMillis;
    while (this.#catalog.ageMillis < maxAgeMillis && this.#plan().operations.length > 0)
      await this.#writer.commit(() => this.#plan());
  }

  #plan(): Plan {
    const { client, keys } = this.#catalog;
    const plans: Plan[] = [];
    for (const [key, { node: name, id }] of this.#unrecorded) {
      if (name !== this.#name && !this.#deputy.isReady) {
        this.#unrecorded.delete(key);
        continue;
      }
      const node = this.#catalog.node(name);
      const { check, instance } = this.#catalog.check(name, id) ?? {};
      const isDeath = check?.definition === undefined;
      const isOver = check?.status !== "critical" || this.#catalog.revisionOf(key) > 0;
      if (node === undefined || isOver || (isDeath && name === this.#name))
        this.#unrecorded.delete(key);
      else if (name === this.#name || (!node.isAlive && this.#deputy.isOwner)) {
        const { modRevision } = instance ?? node;
        const isThere = compare.modRevision(instance?.key ?? keys.node(name), "==", modRevision);
        const sinceMillis = check.sinceMillis || client.runtime.clock.wallMillis();
        const state: CheckState = { ...noResult, output: check.output, sinceMillis };
        const operations = [op.put(key, JSON.stringify(state))];
        const stillDead = isDeath ? [compare.missing(keys.alive(name))] : [];
        plans.push({ conditions: [compare.missing(key), isThere, ...stillDead], operations });
      }
      if (plans.length === recordsPerTransaction) break;
    }
    return {
      conditions: plans.flatMap((plan) => plan.conditions),
      operations: plans.flatMap((plan) => plan.operations),
    };
  }
}
