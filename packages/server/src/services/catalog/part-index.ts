/** The rows of a catalog in memory, by the parts that they belong to. It does no I/O. */
import { catalogParts, deputyCount } from "@quorate/api";
import type { Key } from "@quorate/mvcc";
import { HostLinks } from "./host-links.ts";
import type { IndexedRow, Roots } from "./indexed-row.ts";

/** A key that was written or deleted. */
export interface RowChange {
  readonly key: Key;
  readonly row: IndexedRow | undefined;
}

/** What a part has gained and lost in one group. */
export interface PartDelta {
  readonly part: string;
  readonly group: string;
  readonly puts: readonly IndexedRow[];
  readonly removals: readonly Key[];
  /** The change of the sum of the part's checksums. */
  readonly digestChange: number;
}

type Rows = ReadonlyMap<Key, IndexedRow>;
type Move = readonly [key: Key, before: IndexedRow | undefined, after: IndexedRow | undefined];

interface Group {
  readonly rows: Map<Key, IndexedRow>;
  /** The rows that name a part, by that part. */
  readonly named: Map<string, Set<IndexedRow>>;
  /** The rows by their identity, and by the key of each of their companions. */
  readonly linked: Map<string, Set<IndexedRow>>;
}

const noRows: Rows = new Map();

/**
 * A part is a union of pieces, one from each *group*: the rows of one node. A piece depends on its
 * group alone, so the work for a change does not grow with the catalog.
 */
export class PartIndex {
  readonly #alivePrefix: Key;
  readonly #rows = new Map<Key, IndexedRow>();
  readonly #groups = new Map<string, Group>();
  readonly #groupsOfPart = new Map<string, Set<string>>();
  readonly #links = new HostLinks();
  readonly #alive = new Set<Key>();
  #deputies: Rows = noRows;

  constructor(roots: Roots) {
    this.#alivePrefix = `${roots.catalog}alive/`;
  }

  /** The groups in which a part may have rows. */
  groupsOf(part: string): Iterable<string> {
    if (part === catalogParts.whole) return this.#groups.keys();
    if (part === catalogParts.deputies || isNodePart(part)) return [part];
    return this.#groupsOfPart.get(part) ?? [];
  }

  /** The rows that a part has in a group. The result is valid until the next change. */
  pieceOf(part: string, groupName: string): Rows {
    if (part === catalogParts.deputies) return this.#deputies;
    const group = this.#groups.get(groupName);
    if (part === catalogParts.whole || isNodePart(part)) return group?.rows ?? noRows;
    const named = group?.named.get(part);
    if (group === undefined || named === undefined) return noRows;
    const piece = new Map<Key, IndexedRow>();
    for (const row of named)
      for (const each of group.linked.get(row.identity ?? "") ?? [row]) piece.set(each.key, each);
    // The iteration also visits the rows that it adds.
    for (const { companions } of piece.values())
      for (const key of companions) {
        const row = group.rows.get(key);
        if (row !== undefined) piece.set(key, row);
      }
    for (const { key, isLink } of named) if (isLink) piece.delete(key);
    return piece;
  }

  /**
   * Applies changes, at most one for each key.
   *
   * @param followed - The parts whose deltas are wanted.
   */
  apply(changes: Iterable<RowChange>, followed: { has(part: string): boolean }): PartDelta[] {
    const movesByGroup = new Map<string, Move[]>();
    const note = (group: string, move: Move): void => {
      if (movesByGroup.get(group)?.push(move) === undefined) movesByGroup.set(group, [move]);
    };
    let mayChangeDeputies = false;
    const links = new Map<Key, IndexedRow | undefined>();
    const change = (key: Key, row: IndexedRow | undefined): void => {
      const before = this.#rows.get(key);
      const isStaying = before?.group === row?.group;
      if (before !== undefined) note(before.group, [key, before, isStaying ? row : undefined]);
      if (row !== undefined && !isStaying) note(row.group, [key, undefined, row]);
      if (row === undefined) this.#rows.delete(key);
      else this.#rows.set(key, row);
    };
    for (const { key, row } of changes) {
      for (const link of this.#links.move(this.#rows.get(key), row)) links.set(...link);
      change(key, row);
      if (!key.startsWith(this.#alivePrefix)) continue;
      mayChangeDeputies ||= this.#mayBeDeputy(key);
      if (row === undefined) this.#alive.delete(key);
      else this.#alive.add(key);
    }
    for (const link of links) change(...link);
    const deltas = [...movesByGroup].flatMap(([group, moves]) =>
      this.#applyToGroup(group, moves, followed),
    );
    if (mayChangeDeputies) deltas.push(...this.#chooseDeputies());
    return deltas;
  }

  #applyToGroup(
    name: string,
    moves: readonly Move[],
    followed: { has(part: string): boolean },
  ): readonly PartDelta[] {
    const parts = this.#partsTouched(name, moves).filter((part) => followed.has(part));
    const pieces = parts.map((part) => [part, this.pieceOf(part, name)] as const);
    for (const move of moves) this.#move(name, move);
    const containers = isNodePart(name) ? [catalogParts.whole, name] : [catalogParts.whole];
    const stored = moves.filter(([, before, after]) => (before ?? after)?.isLink !== true);
    return [
      ...containers.flatMap((part) => (followed.has(part) ? toDelta(part, name, stored) : [])),
      ...pieces.flatMap(([part, before]) =>
        toDelta(part, name, differences(before, this.pieceOf(part, name))),
      ),
    ];
  }

  /**
   * The parts whose pieces may change. A node can have thousands of instances, of which a change
   * concerns one.
   */
  #partsTouched(name: string, moves: readonly Move[]): readonly string[] {
    const linked = this.#groups.get(name)?.linked;
    const rows = new Set(moves.flatMap(([, before, after]) => [before ?? [], after ?? []].flat()));
    // The iteration also visits the rows that it adds.
    for (const { key, identity = "" } of rows)
      for (const link of [key, identity]) for (const row of linked?.get(link) ?? []) rows.add(row);
    return [...new Set([...rows].flatMap(({ parts }) => parts))];
  }

  #move(name: string, [key, before, after]: Move): void {
    const group = this.#groups.get(name) ?? {
      rows: new Map(),
      named: new Map(),
      linked: new Map(),
    };
    for (const link of linksOf(before)) removeFrom(group.linked, link, before);
    for (const link of linksOf(after)) addTo(group.linked, link, after);
    for (const part of before?.parts ?? []) {
      removeFrom(group.named, part, before);
      if (!group.named.has(part)) removeFrom(this.#groupsOfPart, part, name);
    }
    for (const part of after?.parts ?? []) {
      addTo(group.named, part, after);
      addTo(this.#groupsOfPart, part, name);
    }
    if (after === undefined) group.rows.delete(key);
    else if (after.isLink !== true) group.rows.set(key, after);
    if (group.rows.size + group.named.size === 0) this.#groups.delete(name);
    else this.#groups.set(name, group);
  }

  #mayBeDeputy(key: Key): boolean {
    const keys = [...this.#deputies.keys()];
    return keys.length < deputyCount || keys.some((each) => key <= each);
  }

  #chooseDeputies(): readonly PartDelta[] {
    const before = this.#deputies;
    const first = [...this.#alive].sort().slice(0, deputyCount);
    const rows = first.flatMap((key) => this.#rows.get(key) ?? []);
    this.#deputies = new Map(rows.map((row) => [row.key, row]));
    const part = catalogParts.deputies;
    return toDelta(part, part, differences(before, this.#deputies));
  }
}

/** Whether a part is that of a node, and so is a group. */
export function isNodePart(part: string): boolean {
  return part.startsWith("node:");
}

function linksOf(row: IndexedRow | undefined): readonly string[] {
  return row === undefined ? [] : row.companions.concat(row.identity ?? []);
}

function differences(before: Rows, after: Rows): readonly Move[] {
  const moves: Move[] = [];
  for (const [key, row] of before)
    if (after.get(key) !== row) moves.push([key, row, after.get(key)]);
  for (const [key, row] of after) if (!before.has(key)) moves.push([key, undefined, row]);
  return moves;
}

function toDelta(part: string, group: string, moves: readonly Move[]): readonly PartDelta[] {
  if (moves.length === 0) return [];
  const puts = moves.flatMap(([, , after]) => after ?? []);
  const removals = moves.flatMap(([key, , after]) => (after === undefined ? key : []));
  let digestChange = 0;
  for (const [, before, after] of moves)
    digestChange += (after?.checksum ?? 0) - (before?.checksum ?? 0);
  return [{ part, group, puts, removals, digestChange }];
}

function addTo<Value>(sets: Map<string, Set<Value>>, name: string, value: Value): void {
  sets.set(name, (sets.get(name) ?? new Set<Value>()).add(value));
}

function removeFrom<Value>(sets: Map<string, Set<Value>>, name: string, value: Value): void {
  const set = sets.get(name);
  if (set?.delete(value) === true && set.size === 0) sets.delete(name);
}
