/**
 * Writes again what the store has wrongly lost of one node.
 *
 * **The store went back in time.** Every change of a registration raises the node's write count. If
 * the count falls, the rows are put back as this agent knew them, and the count is set above the
 * one that it knew. Another agent of the node that reconnects later then finds nothing to repair:
 *
 *     both agents know     count 40     a, c
 *     restored             count 37     a, b
 *     first agent          count 41     a, c        puts c back, deletes b
 *     a registration       count 42     a, c, d
 *     second agent                                  42 is above 40: it accepts the store
 *
 * **An instance was taken for dead.** The reaper leaves a note. If it was another node's agent, or
 * the checks pass here, it could not know better, and the instance is put back.
 */
import { compare, op, type MirrorChange, type MirrorUpdate, type Operation } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import { CatalogWriter, type Plan } from "./catalog-writer.ts";
import type { CheckReports } from "./check-reports.ts";
import type { Row, Writes } from "./rows.ts";

const rowsPerTransaction = 100;
const bytesPerTransaction = 256 * 1024;

/**
 * Writes a node's registrations again after a restore has lost them, or a reaper has wrongly
 * removed them.
 */
export class Repairs {
  readonly #catalog: Catalog;
  readonly #node: string;
  readonly #reports: CheckReports;
  readonly #writer: CatalogWriter;
  /** Rows to put back, or to delete if undefined. */
  readonly #rows = new Map<string, string | undefined>();
  /** The write count before the store went back; undefined once the store's is higher. */
  #lostCount: number | undefined;
  #writing: Promise<void> | undefined;

  constructor(catalog: Catalog, node: string, reports: CheckReports) {
    this.#catalog = catalog;
    this.#node = node;
    this.#reports = reports;
    this.#writer = new CatalogWriter(catalog);
  }

  /** Whether a row is about to be written again. */
  has(key: string): boolean {
    return this.#rows.has(key);
  }

  /** @returns Undefined if nothing is to be repaired; else it resolves when all is. */
  write(): Promise<void> | undefined {
    if (!this.#isPending()) return undefined;
    this.#writing ??= this.#writeAll().finally(() => (this.#writing = undefined));
    return this.#writing;
  }

  /** Must be called with every update of the catalog's rows. */
  handleUpdate({ changes, isReload }: MirrorUpdate<Row>): void {
    const own = changes.filter(({ row, previous }) => (row ?? previous)?.node === this.#node);
    const writes = this.#catalog.writesOf(this.#node);
    const known = own.find(({ previous }) => previous?.kind === "writes")?.previous;
    if (isReload && known?.kind === "writes" && hasGoneBack(known, writes)) {
      this.#findLost(own, known, writes);
    } else if (this.#lostCount === undefined) {
      for (const { key, row } of own) if (row !== undefined) this.#rows.delete(key);
      this.#findReaped(own);
    } else if (countOf(writes) > this.#lostCount) {
      this.#lostCount = undefined;
      this.#rows.clear();
    }
  }

  #isPending(): boolean {
    return this.#rows.size > 0 || this.#lostCount !== undefined;
  }

  #findLost(own: readonly MirrorChange<Row>[], known: Writes, writes: Writes | undefined): void {
    // A row that is younger than all this agent knew was not brought back by the restore.
    const lastRevision = writes?.createRevision === known.createRevision ? known.modRevision : 0;
    for (const { key, row, previous } of own) {
      const [was, is] = [previous, row].map((each) =>
        each && "definition" in each ? JSON.stringify(each.definition) : undefined,
      );
      const isNew = was === undefined && (row?.createRevision ?? 0) > lastRevision;
      if (was !== is && !isNew && !this.#rows.has(key)) this.#rows.set(key, was);
    }
    this.#lostCount ??= countOf(known);
    this.#reports.distrustStore();
    this.#catalog.client.runtime.logger?.warn(
      "the store has lost registrations of this node; writing them again",
      { rows: this.#rows.size },
    );
  }

  #findReaped(own: readonly MirrorChange<Row>[]): void {
    const notes = new Map(
      own.flatMap(({ row }) => (row?.kind === "reaped" ? [[row.id, row] as const] : [])),
    );
    if (notes.size === 0) return;
    for (const { key, row, previous } of own) {
      if (row !== undefined || previous?.kind !== "instance") continue;
      const { definition, modRevision } = previous;
      const note = notes.get(definition.id);
      if (note === undefined || note.modRevision < modRevision) continue;
      if (this.#catalog.instancesOf(this.#node).has(definition.id)) continue;
      if (note.by !== this.#node || this.#reports.isLiving(definition))
        this.#rows.set(key, JSON.stringify(definition));
    }
  }

  async #writeAll(): Promise<void> {
    while (this.#isPending()) {
      let some: readonly (readonly [string, string | undefined])[] = [];
      await this.#writer.commit(() => this.#plan((some = this.#take())));
      for (const [key, value] of some) if (this.#rows.get(key) === value) this.#rows.delete(key);
    }
  }

  #take(): readonly (readonly [string, string | undefined])[] {
    const some: (readonly [string, string | undefined])[] = [];
    let bytes = 0;
    for (const entry of this.#rows) {
      bytes += Buffer.byteLength(entry[1] ?? "");
      if (some.length === rowsPerTransaction || (some.length > 0 && bytes > bytesPerTransaction))
        break;
      some.push(entry);
    }
    return some;
  }

  /**
   * Plans to write rows back, provided that nobody has changed the node meanwhile, such as its
   * other agent.
   */
  #plan(some: readonly (readonly [string, string | undefined])[]): Plan {
    if (!this.#isPending()) return { conditions: [], operations: [] };
    const key = this.#catalog.keys.writes(this.#node);
    const { modRevision = 0, version = 0, offset = 0 } = this.#catalog.writesOf(this.#node) ?? {};
    const lostCount = some.length === this.#rows.size ? (this.#lostCount ?? 0) : 0;
    const operations: Operation<unknown>[] = some.map(([row, value]) =>
      value === undefined ? op.delete(row) : op.put(row, value),
    );
    operations.push(op.put(key, String(Math.max(offset, lostCount - version))));
    return { conditions: [compare.modRevision(key, "==", modRevision)], operations };
  }
}

function countOf(writes: Writes | undefined): number {
  return writes === undefined ? 0 : writes.offset + writes.version;
}

function hasGoneBack(known: Writes, writes: Writes | undefined): boolean {
  if (countOf(writes) === countOf(known)) return writes?.modRevision !== known.modRevision;
  return countOf(writes) < countOf(known);
}
