/**
 * Commits the changes of a draft, if the rows that it rests on are as they were read.
 *
 * A store takes 128 conditions and 128 steps, and Consul's 128 operations can need three times as
 * many. Steps then go into nested transactions. Conditions cannot, so they are merged: no row
 * between the first and the last is newer than the read. That would miss a deletion, but a put that
 * keeps its row's lease fails without the row.
 */
import { entryMagic, hasEntryMagic } from "@quorate/api";
import {
  type CallOptions,
  type Client,
  compare,
  type Comparison,
  EtcdError,
  type KeyValue,
  op,
  type Operation,
} from "@quorate/client";
import { merge, type Span, spanBelow, spanOf } from "../acl/spans.ts";
import type { Changes, KvOperation } from "./draft.ts";
import { decodeEntry, encodeEntry, type KvRows } from "./kv-rows.ts";
import { withRightsFor } from "./nested-rights.ts";
import { maxStoreOperations, type Snapshot } from "./snapshot.ts";

/** What a draft rests on. */
export interface Basis {
  readonly snapshot: Snapshot;
  /** The rows that were asked for. */
  readonly asked: Readonly<Record<"kv" | "delays" | "sessions", readonly string[]>>;
  readonly found: ReadonlyMap<string, KeyValue>;
}

/** The revisions of the store around a commit; equal if it changed nothing. */
export interface Committed {
  readonly before: number;
  readonly after: number;
}

/** How many nested transactions there may be, at least. */
const branches = 8;
/** A larger value costs more to send twice than a second round trip does. */
const maxUnreadBytes = 4_096;
/** The values between these two are those that begin as a header does. */
const headed = spanBelow(entryMagic);

/** Whether {@link putUnread} can try an operation. */
export function isPlainPut({ verb, flags, value }: KvOperation): boolean {
  return verb === "set" && flags === "0" && value.length <= maxUnreadBytes && !hasEntryMagic(value);
}

/**
 * Writes a value in one round trip. A row that has this value already keeps its index.
 *
 * @returns False if nothing was done, because the row has a header, of which a part must stay.
 * @throws Errors of the store.
 */
export async function putUnread(
  client: Client,
  row: string,
  value: Uint8Array,
  call: CallOptions,
): Promise<boolean> {
  // No condition on a value holds for a missing row, so the put is in the branches that fail.
  const key = Buffer.from(row);
  const unlessSame = client
    .txn()
    .if(compare.value(key, "==", value))
    .else(op.put(key, value));
  const unlessHeaded = client
    .txn()
    .if(compare.value(key, ">", headed.begin), compare.value(key, "<", headed.end))
    .else(unlessSame.nested());
  const outcome = await withRightsFor(client, [op.delete(key, { previous: true })])
    .then(unlessHeaded.nested())
    .commit(call);
  return outcome.succeeded && !outcome.results[0].succeeded;
}

/** @returns Undefined if a row has changed. @throws Errors of the store. */
export async function commit(
  changes: Changes,
  basis: Basis,
  { rows, hasHints }: { readonly rows: KvRows; readonly hasHints: boolean },
): Promise<Committed | undefined> {
  const { snapshot, asked, found } = basis;
  const { client } = snapshot;
  const isAsRead = (key: string): Comparison =>
    compare.modRevision(key, "==", found.get(key)?.modRevision ?? 0);
  const { added, removed } = hintsOf(hasHints ? changes.keys : new Map(), found, rows);
  let conditions = [...asked.kv, ...asked.delays, ...asked.sessions].map(isAsRead);
  let steps = [...stepsOf(changes, rows, new Map()), ...added, ...removed];
  if (Math.max(conditions.length, steps.length) > maxStoreOperations) {
    const written = new Set(writtenRows(changes, rows));
    const isMergeable = (key: string): boolean => !found.has(key) || written.has(key);
    conditions = [
      ...[...asked.kv.filter((key) => !isMergeable(key)), ...asked.sessions].map(isAsRead),
      ...[asked.kv.filter(isMergeable), asked.delays]
        .filter((keys) => keys.length > 0)
        .map((keys) => compare.modRevision(spanAround(keys), "<", snapshot.revision + 1)),
    ];
    // Hints that stay go with their session.
    const hints = conditions.length > maxStoreOperations / 2 ? added : [...added, ...removed];
    steps = await nest(snapshot, [...stepsOf(changes, rows, found), ...hints], conditions.length);
  }
  try {
    const { succeeded, revision, results } = await client
      .txn()
      .if(conditions)
      .then(...steps)
      .commit(snapshot.patience.call);
    if (!succeeded) return undefined;
    return { before: results.some(hasWritten) ? revision - 1 : revision, after: revision };
  } catch (error) {
    if (error instanceof EtcdError && error.code === "key-not-found") return undefined;
    throw error;
  }
}

/** @param required - Rows that must exist to be written. */
function stepsOf(
  changes: Changes,
  rows: KvRows,
  required: ReadonlyMap<string, KeyValue>,
): Operation<unknown>[] {
  const steps: Operation<unknown>[] = [];
  // A transaction may not both delete and write a row.
  const holes = merge(writtenRows(changes, rows).map(spanOf));
  const trees = changes.deletedPrefixes.map((prefix) => spanBelow(rows.keyOf("kv", prefix)));
  for (const tree of merge(trees)) {
    let { begin } = tree;
    for (const hole of [...holes, { begin: tree.end, end: tree.end }]) {
      const end = Buffer.compare(hole.begin, tree.end) < 0 ? hole.begin : tree.end;
      if (Buffer.compare(begin, end) < 0) steps.push(op.delete({ begin, end }));
      if (Buffer.compare(begin, hole.end) < 0) begin = hole.end;
    }
  }
  for (const [key, entry] of changes.keys) {
    const row = rows.keyOf("kv", key);
    const options = { ignoreLease: required.has(row) };
    steps.push(entry === undefined ? op.delete(row) : op.put(row, encodeEntry(entry), options));
  }
  return steps;
}

/** Keeps `held/` up to date. What a deleted folder leaves there goes with the session. */
function hintsOf(
  keys: Changes["keys"],
  found: ReadonlyMap<string, KeyValue>,
  rows: KvRows,
): Record<"added" | "removed", Operation<unknown>[]> {
  const added: Operation<unknown>[] = [];
  const removed: Operation<unknown>[] = [];
  for (const [key, entry] of keys) {
    const row = found.get(rows.keyOf("kv", key));
    const before = row && decodeEntry(row).holder?.id;
    const after = entry?.holder?.id;
    if (before === after) continue;
    if (before !== undefined) removed.push(op.delete(rows.keyOf("held", `${before}/${key}`)));
    if (after !== undefined) added.push(op.put(rows.keyOf("held", `${after}/${key}`), ""));
  }
  return { added, removed };
}

function writtenRows({ keys }: Changes, rows: KvRows): string[] {
  return [...keys].flatMap(([key, entry]) => (entry === undefined ? [] : rows.keyOf("kv", key)));
}

function spanAround(keys: readonly string[]): Span {
  const spans = merge(keys.map(spanOf));
  return spans.reduce(({ begin }, { end }) => ({ begin, end }));
}

/**
 * A nested transaction may have as many steps as the outer one leaves over. That leaves no room to
 * check their permissions, so this is done first.
 */
async function nest(
  { client, patience }: Snapshot,
  steps: Operation<unknown>[],
  conditionCount: number,
): Promise<Operation<unknown>[]> {
  if (steps.length <= maxStoreOperations) return steps;
  await Promise.all(
    cut(steps, maxStoreOperations).map((part) => withRightsFor(client, part).commit(patience.call)),
  );
  const size = Math.max(maxStoreOperations - Math.max(conditionCount, branches), 1);
  return cut(steps, size).map((part) =>
    client
      .txn()
      .then(...part)
      .nested(),
  );
}

function cut<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  );
}

/** @param result - Of a put, a deletion or a nested transaction. */
function hasWritten(result: unknown): boolean {
  if (typeof result !== "object" || result === null) return false;
  if ("results" in result && Array.isArray(result.results)) return result.results.some(hasWritten);
  return !("deleted" in result) || result.deleted !== 0;
}
