import type { Catalog } from "../catalog.ts";
import type { CatalogWriter } from "../catalog-writer.ts";
import type { CheckDefinition } from "../definitions.ts";
import type { Deputy } from "../deputy.ts";
import { CatalogError } from "../errors.ts";
import { nodeItself, type OwnerId } from "../states.ts";
import type { Node } from "../views.ts";
import { isExposed } from "./check-keys.ts";

interface Parts {
  readonly catalog: Catalog;
  readonly writer: CatalogWriter;
  readonly deputy: Deputy;
}

/**
 * Keeps the secrets of checks out of the catalog's rows, where 0.6.0 wrote them. An agent mends its
 * own node, and a deputy those without an agent. The node of another agent is left to that one,
 * which may not be upgraded yet, and then needs the rows as they are.
 */
export class ExposedRows {
  /** The agent's node; undefined if it has a data directory, from which it writes all its rows. */
  readonly #ownNode: string | undefined;
  readonly #parts: Parts;
  /** The rows that show secrets, by key. */
  readonly #rows = new Map<string, { readonly node: string; readonly id: OwnerId }>();
  #mayLackKeys = false;

  /** Create it before the catalog is started. */
  constructor(ownNode: string | undefined, parts: Parts) {
    const { catalog } = parts;
    this.#ownNode = ownNode;
    this.#parts = parts;
    catalog.listen({
      onRows: ({ isReload }) => void (this.#mayLackKeys ||= isReload),
      onNode: (node) =>
        this.#note(catalog.keys.node(node.name), node, nodeItself, node.definition.checks),
      onInstance: (previous, next) => {
        if (previous !== undefined) this.#rows.delete(previous.key);
        if (next !== undefined)
          this.#note(next.key, next.node, next.definition.id, next.definition.checks);
      },
    });
  }

  /** Rewrites those rows, and puts back keys that a restore has lost. */
  async repair(): Promise<void> {
    const { writer, deputy } = this.#parts;
    if (this.#mayLackKeys) await writer.checkKeys.repair();
    this.#mayLackKeys = false;
    for (const { node, id } of [...this.#rows.values()])
      if (node === this.#ownNode || deputy.isOwner)
        await writer.sealRow(node, id).catch(ignoreRemoved);
  }

  #note(key: string, node: Node, id: OwnerId, checks: readonly CheckDefinition[]): void {
    const isOurs = node.name === this.#ownNode || node.definition.isExternal;
    if (isOurs && checks.some(isExposed)) this.#rows.set(key, { node: node.name, id });
    else this.#rows.delete(key);
  }
}

function ignoreRemoved(error: unknown): void {
  if (!(error instanceof CatalogError && error.code === "not-found")) throw error;
}
