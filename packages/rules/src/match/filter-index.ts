/**
 * Finds which of many filters match a metric without trying all of them.
 *
 * Every filter is filed under one of its clauses, and only tried for metrics that fit the literal
 * part of that clause. The clause is the one that the fewest filters share:
 *
 * ```text
 * name:http_requests service:web     service = web         name=http_requests is shared by both
 * name:http_requests service:api*    service starts api
 * name:*_errors                      name ends _errors
 * region:!eu                         has a region           nothing literal to look up
 * ```
 *
 * `http_requests{region="us",service="web"}` tries the first and the last, however many others ask
 * for other services.
 */
import type { Literals } from "../filter/pattern.ts";
import type { Tag } from "../model.ts";
import { LiteralTree } from "./literal-tree.ts";

/** What a value must be, start with or end with, or texts of which it must contain one. */
type Needed = Literals | { readonly kind: "parts"; readonly values: readonly string[] };

/** A condition that only a metric with the tag can meet. */
export interface IndexedClause {
  readonly tag: string;
  readonly pattern: { literals(): Needed | undefined };
}

interface Filter {
  readonly clauses: readonly IndexedClause[];
  matches(tags: readonly Tag[]): boolean;
}

/** An index over filters, which it names by their positions. */
export class FilterIndex {
  readonly #filters: readonly Filter[];
  readonly #byTag = new Map<string, TagEntry>();
  /** The filters without a clause, which match every metric. */
  readonly #matchAll: number[] = [];

  constructor(filters: readonly Filter[]) {
    this.#filters = filters;
    const sharing = countSharing(filters);
    for (const [position, { clauses }] of filters.entries()) {
      const [rarest] = clauses
        .map((clause) => ({ clause, shared: sharedBy(clause, sharing) }))
        .toSorted((a, b) => a.shared - b.shared);
      if (rarest === undefined) this.#matchAll.push(position);
      else this.#file(rarest.clause, position);
    }
  }

  /** Positions of the filters that match, ascending. */
  find(tags: readonly Tag[]): readonly number[] {
    const found = [...this.#matchAll];
    const tryOne = (position: number): void => {
      if (this.#filters[position]?.matches(tags)) found.push(position);
    };
    for (const { name, value } of tags) {
      const entry = this.#byTag.get(name);
      if (entry === undefined) continue;
      entry.values.get(value)?.forEach(tryOne);
      entry.starts.visit(value, tryOne);
      entry.ends.visit(value, tryOne);
      entry.others.forEach(tryOne);
      if (entry.parts === undefined) continue;
      const contained = new Set<number>();
      for (let at = 0; at < value.length; at++)
        entry.parts.visit(value, (position) => contained.add(position), at);
      contained.forEach(tryOne);
    }
    return found.length < 2 ? found : found.sort((a, b) => a - b);
  }

  #file({ tag, pattern }: IndexedClause, position: number): void {
    let entry = this.#byTag.get(tag);
    if (entry === undefined) this.#byTag.set(tag, (entry = emptyEntry()));
    const literals = pattern.literals();
    switch (literals?.kind) {
      case undefined:
        entry.others.push(position);
        break;
      case "values":
        for (const value of literals.values) {
          entry.values.getOrInsert(value, []).push(position);
        }
        break;
      case "parts":
        for (const text of literals.values)
          (entry.parts ??= new LiteralTree("start")).add(text, position);
        break;
      case "start":
        entry.starts.add(literals.text, position);
        break;
      case "end":
        entry.ends.add(literals.text, position);
    }
  }
}

/** Filters that are filed under one tag. */
interface TagEntry {
  readonly values: Map<string, number[]>;
  readonly starts: LiteralTree;
  readonly ends: LiteralTree;
  parts?: LiteralTree;
  /** Tried for every metric that has the tag. */
  readonly others: number[];
}

function emptyEntry(): TagEntry {
  return {
    values: new Map(),
    starts: new LiteralTree("start"),
    ends: new LiteralTree("end"),
    others: [],
  };
}

/** How many filters have a clause with the same literal. */
function countSharing(filters: readonly Filter[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { clauses } of filters)
    for (const clause of clauses)
      for (const key of keysOf(clause)) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}

function sharedBy(clause: IndexedClause, sharing: ReadonlyMap<string, number>): number {
  const counts = keysOf(clause).map((key) => sharing.get(key) ?? 0);
  return counts.reduce((most, count) => Math.max(most, count), 0);
}

function keysOf({ tag, pattern }: IndexedClause): readonly string[] {
  // The counts only guide a choice, so the start of a very long tag will do.
  const start = tag.slice(0, 100);
  return textsOf(pattern.literals()).map((text) => `${start}:${text}`);
}

function textsOf(literals: Needed | undefined): readonly string[] {
  switch (literals?.kind) {
    case undefined:
      return ["*"];
    case "values":
    case "parts":
      return literals.values;
    case "start":
      return [`${literals.text}*`];
    case "end":
      return [`*${literals.text}`];
  }
}
