/**
 * What an agent wants the catalog to hold of its node. The journal's keys:
 *
 * ```text
 * node                 NodeDefinition; its checks and its maintenance count
 * instance/<id>        ServiceDefinition
 * result/<check id>    a heartbeat that the store has not got yet, and when it expires
 * complete             true once the catalog's registrations have been adopted
 * ```
 */
import * as z from "zod";
import type { CheckResult } from "../check-reports.ts";
import type { NodeDefinition, ServiceDefinition } from "../definitions.ts";
import { CatalogError } from "../errors.ts";
import { NodeRows, type OwnedCheck } from "../node-rows.ts";
import { type CatalogKeys, findProblem, toNodeRow, toServiceRow } from "../rows.ts";
import { nodeItself, noLease, type OwnerId, ownerIdOf, sharedHolder } from "../states.ts";
import type { Instance, Node } from "../views.ts";
import type { Journal } from "./journal.ts";
import type { NodeDirectory } from "./node-directory.ts";

/** A result with the time at which it expires, in milliseconds since 1970. */
export interface SavedResult extends CheckResult {
  readonly untilMillis: number;
}

const savedResult = z.object({
  status: z.enum(["passing", "warning", "critical"]),
  output: z.string(),
  by: z.string(),
  untilMillis: z.number(),
});
/**
 * Largest row. The store accepts requests of 1.5 MiB, and every row that is accepted here must fit.
 */
const maxRowBytes = 1024 * 1024;
const stamp = { createRevision: 0, modRevision: 0 };

/** The definitions of a node, in memory and in its journal. Their views have no check states. */
export class DesiredState {
  readonly journal: Journal;
  readonly results: Map<string, SavedResult> = new Map();
  /**
   * Whether the directory has all of this host's registrations. A new or damaged one may lack some.
   */
  isComplete: boolean;
  /** How many lines of the journal could not be read when it was opened. */
  readonly skippedLines: number;
  readonly #keys: CatalogKeys;
  readonly #rows: NodeRows;
  readonly #base: Omit<NodeDefinition, "checks">;
  #node: NodeDefinition;

  constructor(
    own: { readonly name: string; readonly definition: Omit<NodeDefinition, "checks"> },
    { journal, values }: NodeDirectory,
    keys: CatalogKeys,
  ) {
    this.journal = journal;
    this.#keys = keys;
    this.#base = own.definition;
    this.#node = { ...own.definition, checks: [] };
    this.#rows = new NodeRows(own.name);
    this.#rows.set(
      keys.alive(own.name),
      { ...stamp, node: own.name, kind: "alive", lease: noLease, holder: sharedHolder },
      0,
    );
    this.#showNode(this.#node);
    let skipped = journal.damagedLines;
    for (const [key, value] of values) {
      try {
        if (key === "node") this.#showNode(toNodeRow(value));
        else if (key.startsWith("instance/")) this.#showInstance(toServiceRow(value));
        else if (key.startsWith("result/"))
          this.results.set(key.slice("result/".length), savedResult.parse(value));
      } catch {
        skipped += 1;
        journal.set(key, undefined);
      }
    }
    this.#rows.refresh();
    this.skippedLines = skipped;
    this.isComplete = values.has("complete") && skipped === 0;
    if (!this.isComplete) journal.set("complete", undefined);
  }

  get node(): Node | undefined {
    return this.#rows.view;
  }

  get nodeDefinition(): NodeDefinition {
    return this.#node;
  }

  get instances(): ReadonlyMap<string, Instance> {
    return this.#rows.instances;
  }

  check(checkId: string): OwnedCheck | undefined {
    return this.#rows.check(checkId);
  }

  /** Replaces the node's checks and its maintenance. @throws CatalogError */
  setNode(given: Pick<NodeDefinition, "checks" | "maintenance">): void {
    const definition = { ...this.#node, checks: given.checks, maintenance: given.maintenance };
    this.#checkRow(nodeItself, definition);
    this.#showNode(definition);
    this.#rows.refresh();
    this.journal.set("node", JSON.stringify(this.#node));
  }

  /** Adds or replaces an instance. @throws CatalogError */
  setInstance(given: ServiceDefinition): void {
    this.#checkRow(given.id, given);
    const definition = toServiceRow(given);
    this.#showInstance(definition);
    this.#rows.refresh();
    this.journal.set(`instance/${given.id}`, JSON.stringify(definition));
  }

  deleteInstance(id: string): void {
    this.#hide(id);
    this.#rows.refresh();
    this.journal.set(`instance/${id}`, undefined);
  }

  setResult(checkId: string, result: SavedResult | undefined): void {
    if (result === undefined) this.results.delete(checkId);
    else this.results.set(checkId, result);
    this.journal.set(`result/${checkId}`, result && JSON.stringify(result));
  }

  markComplete(): void {
    this.isComplete = true;
    this.journal.set("complete", "true");
  }

  #checkRow(id: OwnerId, definition: NodeDefinition | ServiceDefinition): void {
    const taken = definition.checks.find((each) => {
      const found = this.check(each.id);
      return found !== undefined && ownerIdOf(found.instance) !== id;
    });
    const problem =
      findProblem("service" in definition ? "instance" : "node", definition) ??
      (taken && `another service on this node has the check "${taken.id}"`) ??
      (Buffer.byteLength(JSON.stringify(definition)) > maxRowBytes
        ? "it is too large: expected at most 1 MiB with all its checks"
        : undefined);
    if (problem === undefined) return;
    const name = id === nodeItself ? this.#rows.name : id;
    throw new CatalogError("conflict", `Cannot register "${name}": ${problem}`);
  }

  #showNode({ checks, maintenance }: NodeDefinition): void {
    const definition = toNodeRow({ ...this.#base, checks, maintenance });
    this.#node = definition;
    const node = this.#rows.name;
    this.#rows.set(this.#keys.node(node), { ...stamp, node, kind: "node", definition }, 0);
  }

  #showInstance(definition: ServiceDefinition): void {
    const node = this.#rows.name;
    this.#hide(definition.id);
    const key = this.#keys.instance(node, definition);
    this.#rows.set(key, { ...stamp, node, kind: "instance", definition }, 0);
  }

  #hide(id: string): void {
    const { key, definition } = this.#rows.instances.get(id) ?? {};
    if (key === undefined || definition === undefined) return;
    this.#rows.delete(key, { ...stamp, node: this.#rows.name, kind: "instance", definition }, 0, 0);
  }
}
