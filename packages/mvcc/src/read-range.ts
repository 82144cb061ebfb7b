import type { ReadBudget } from "@quorate/platform";
import { rangeEndNone } from "./key.ts";
import { isInKeyOrder } from "./range-order.ts";
import { newest, type RangeReader } from "./range-reader.ts";
import type { RangeQuery, RangeResult } from "./range.ts";
import type { Revision } from "./revision.ts";
import { SortedCursor } from "./sorted-cursor.ts";

/**
 * Reads a whole range in this turn, with every quirk of etcd's `Range`.
 *
 * @param at - Revision to read, {@link newest} for the current state.
 * @param revision - For the result.
 */
export function readRange(
  reader: RangeReader,
  query: RangeQuery,
  at: number,
  revision: Revision,
  budget?: ReadBudget,
): RangeResult {
  const rangeEnd = query.rangeEnd ?? rangeEndNone;
  if (query.countOnly === true) {
    return { revision, count: reader.count(query.key, rangeEnd, at), more: false, kvs: [] };
  }
  if (!isInKeyOrder(query)) return readSorted(reader, query, at, revision, budget);
  const limit = Math.max(0, query.limit ?? 0);
  const keysOnly = query.keysOnly === true;
  const kvs: Uint8Array[] = [];
  reader.collect(query.key, rangeEnd, at, limit, (key, version) => {
    const kv = reader.encode(key, version, keysOnly);
    budget?.take(kv.length);
    kvs.push(kv);
    return true;
  });
  const isCut = limit > 0 && kvs.length >= limit;
  const count = isCut ? reader.count(query.key, rangeEnd, at) : kvs.length;
  return { revision, count, more: count > kvs.length, kvs };
}

function readSorted(
  reader: RangeReader,
  query: RangeQuery,
  at: number,
  revision: Revision,
  budget?: ReadBudget,
): RangeResult {
  // Nothing can be compacted within the turn.
  const source = { reader, currentRevision: revision, checkReadable: () => undefined };
  const rangeEnd = query.rangeEnd ?? rangeEndNone;
  const count = at === newest ? reader.count(query.key, rangeEnd, at) : undefined;
  const cursor = new SortedCursor(source, query, at, revision, count, budget);
  const kvs: Uint8Array[] = [];
  while (!cursor.isDone) {
    for (const kv of cursor.next(Infinity, 1024 * 1024)) {
      budget?.take(kv.length);
      kvs.push(kv);
    }
  }
  return { revision, count: cursor.count, more: cursor.more, kvs };
}
