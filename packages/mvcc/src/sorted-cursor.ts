import type { ReadBudget } from "@quorate/platform";
import type { FoundVersion } from "./key-index/key-history.ts";
import { decodeStored, withoutValue } from "./key-value.ts";
import { rangeEndNone, type Key } from "./key.ts";
import { hasFilters, pairOrderOf, passesFilters, type RangePair } from "./range-order.ts";
import type { RangeSource } from "./range-reader.ts";
import type { RangeCursor, RangeQuery, SortTarget } from "./range.ts";
import type { Revision } from "./revision.ts";
import { SortedRuns } from "./sorted-runs.ts";

/**
 * Reads a range that is sorted or filtered: every key has to be looked at before the first pair is
 * known.
 *
 *     a, b and c were written last at 9, 3 and 5; sorted by mod revision, limit 2
 *
 *     step(2)    looks at a and b
 *     step(2)    looks at c; all seen, so the pairs can be put in order: b c a
 *     next(10)   b, c          the values are read only now
 */
export class SortedCursor implements RangeCursor {
  readonly revision: Revision;
  readonly #source: RangeSource;
  readonly #query: RangeQuery;
  readonly #at: number;
  readonly #budget: ReadBudget | undefined;
  readonly #target: SortTarget;
  /** Most pairs of the answer. */
  readonly #limit: number;
  /**
   * Take this many pairs in key order and ignore the others. Where the answer stays in key order
   * that is one more than the limit, which shows whether the limit cut anything off. etcd does the
   * same for order `none` with another target than the key, and then sorts only those.
   */
  readonly #maxPairs: number;
  readonly #pairs: SortedRuns;
  readonly #hasFilters: boolean;
  /** First key not looked at yet; undefined when all were. */
  #begin: Key | undefined;
  #count = 0;
  readonly #isCountKnown: boolean;
  /** Pairs handed out. */
  #taken = 0;

  /**
   * @param at - The revision to read; `newest` only if the caller finishes within this turn.
   * @param count - Number of keys in the range at that revision, if known: fewer are looked at.
   */
  constructor(
    source: RangeSource,
    query: RangeQuery,
    at: number,
    revision: Revision,
    count: number | undefined,
    budget?: ReadBudget,
  ) {
    const limit = Math.max(0, query.limit ?? 0);
    const order = query.sortOrder ?? "none";
    this.revision = revision;
    this.#source = source;
    this.#query = query;
    this.#at = at;
    this.#budget = budget;
    this.#target = query.sortTarget ?? "key";
    this.#limit = limit === 0 ? Number.MAX_SAFE_INTEGER : limit;
    this.#hasFilters = hasFilters(query);
    const pairOrder = pairOrderOf(this.#target, order === "descend");
    const isCutFirst = pairOrder === undefined || (order === "none" && !this.#hasFilters);
    this.#maxPairs = isCutFirst && limit > 0 ? limit + 1 : Number.MAX_SAFE_INTEGER;
    if (query.countOnly === true) this.#maxPairs = 0;
    this.#pairs = new SortedRuns(pairOrder, this.#limit);
    this.#isCountKnown = count !== undefined;
    this.#count = count ?? 0;
    this.#begin = query.key;
    this.#endIfKnown();
  }

  get isReady(): boolean {
    return this.#begin === undefined;
  }

  get count(): number {
    this.#finishLooking();
    return this.#count;
  }

  get more(): boolean {
    this.#finishLooking();
    return this.#query.countOnly !== true && this.#pairs.size > this.#limit;
  }

  get isDone(): boolean {
    return this.isReady && this.#rest === 0;
  }

  step(maxKeys: number): boolean {
    if (this.#begin === undefined) return true;
    this.#source.checkReadable(this.#at);
    const rangeEnd = this.#query.rangeEnd ?? rangeEndNone;
    const { reader } = this.#source;
    const left = this.#isCountKnown ? this.#maxPairs - this.#pairs.size : maxKeys;
    const keys = Math.min(maxKeys, left);
    this.#begin = reader.collectSlice(this.#begin, rangeEnd, this.#at, keys, (key, found) => {
      this.#look(key, found);
    });
    this.#endIfKnown();
    if (this.#begin !== undefined) return false;
    this.#pairs.seal();
    return true;
  }

  next(maxKeys: number, maxBytes?: number): readonly Uint8Array[] {
    this.#finishLooking();
    const kvs: Uint8Array[] = [];
    let rest = this.#rest;
    if (rest === 0) return kvs;
    this.#source.checkReadable(this.#at);
    let bytesLeft = maxBytes ?? Number.MAX_SAFE_INTEGER;
    for (; rest > 0 && kvs.length < maxKeys && bytesLeft > 0; rest--) {
      const pair = this.#pairs.take();
      if (pair === undefined) break;
      this.#taken++;
      const kv = this.#encode(pair);
      kvs.push(kv);
      bytesLeft -= kv.length;
    }
    return kvs;
  }

  /** Pairs that were found and not handed out. */
  get #rest(): number {
    return Math.min(this.#pairs.size, this.#limit) - this.#taken;
  }

  #finishLooking(): void {
    while (!this.isReady) this.step(Number.MAX_SAFE_INTEGER);
  }

  /** Stops looking once all pairs are taken, unless the keys still have to be counted. */
  #endIfKnown(): void {
    if (this.#isCountKnown && this.#pairs.size >= this.#maxPairs) this.#begin = undefined;
  }

  #look(key: Key, found: FoundVersion): void {
    if (!this.#isCountKnown) this.#count++;
    if (this.#pairs.size >= this.#maxPairs) return;
    if (this.#hasFilters && !passesFilters(this.#query, found)) return;
    const { main, sub, create, version } = found;
    const row = this.#target === "value" ? this.#source.reader.row(main, sub) : undefined;
    const value = row === undefined ? undefined : decodeStored(row).value;
    // Rows that are kept count twice, as in a response. A sort that took all room would leave none
    // for other requests.
    const copyBytes = this.#pairs.size < this.#limit ? (row?.length ?? 0) : 0;
    this.#budget?.take(row?.length ?? key.length, copyBytes);
    if (copyBytes > 0) this.#budget?.hold(copyBytes);
    this.#pairs.add({ key, main, sub, create, version, row, value });
  }

  #encode(pair: RangePair): Uint8Array {
    const { key, row } = pair;
    const keysOnly = this.#query.keysOnly === true;
    if (row === undefined) return this.#source.reader.encode(key, pair, keysOnly);
    return keysOnly ? withoutValue(row, key) : row;
  }
}
