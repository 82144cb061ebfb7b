import { shardOf } from "@quorate/placement";
import { hashedLayoutOf, type SeriesBatch, seriesLayout } from "@quorate/samples";
import { absent } from "../series/interner.ts";
import { maxHints } from "../series/row-hints.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import type { SeriesTable } from "../series/series-table.ts";

/**
 * Hints are used while more than this share of the known series is not in the order of their rows.
 */
const maxDisorder = 1 / 8;

/**
 * Finds the rows of a batch's series. While those come in the order of their rows, the index
 * guesses each one. Otherwise their hashes give hints, for a hundred series at a time. The index
 * compares each series in full.
 */
// Hot: test/bench/aggregator.
export class RowFinder {
  readonly #table: SeriesTable;
  /** The hints for the series of the batch from `#begin` to `#end`, if `#usesHints` is true. */
  readonly #hints = new Int32Array(maxHints);
  #usesHints = false;
  #begin = 0;
  #end = 0;
  #isHashed = false;
  #tenantHash = 0;
  #lastRow = absent;
  /** The known series since the last decision on hints, and how many of them were out of order. */
  #found = 0;
  #jumps = 0;

  constructor(table: SeriesTable) {
    this.#table = table;
  }

  begin({ isHashed }: SeriesBatch, tenant: string): void {
    this.#begin = this.#end = 0;
    this.#isHashed = isHashed;
    this.#tenantHash = shardOf(tenant, 2 ** 32) | 0;
  }

  /** Looks up `series`, which is at `index` in the batch. @returns Its row, or {@link absent}. */
  find(batch: SeriesBatch, index: number, series: SeriesRef): number {
    const rows = this.#table.index;
    if (index >= this.#end) this.#prepare(batch, index, series.bytes);
    const hint = this.#usesHints ? (this.#hints[index - this.#begin] ?? absent) : absent;
    const searchedBefore = rows.searchedRows;
    const row = rows.find(series, hint);
    if (row === absent) return absent;
    if (rows.searchedRows !== searchedBefore) this.learn(batch, index, series, row);
    this.#found += 1;
    if (row !== this.#lastRow + 1) this.#jumps += 1;
    return (this.#lastRow = row);
  }

  /** Remembers the row of the series at `index` in the batch, if its hash is at hand. */
  learn({ layout }: SeriesBatch, index: number, { bytes }: SeriesRef, row: number): void {
    if (this.#isHashed) this.#table.hints.set(row, this.#hashOf(layout, index, bytes));
  }

  /** Decides whether the next series get hints, and finds those. */
  #prepare(batch: SeriesBatch, begin: number, bytes: DataView): void {
    const count = Math.min(maxHints, batch.seriesCount - begin);
    this.#usesHints = this.#jumps > maxDisorder * this.#found + 1;
    this.#found = this.#jumps = 0;
    this.#begin = begin;
    this.#end = begin + count;
    if (!this.#usesHints) return;
    const layout = this.#isHashed ? batch.layout : hashedLayoutOf(batch);
    this.#isHashed = true;
    for (let at = 0; at < count; at++) this.#hints[at] = this.#hashOf(layout, begin + at, bytes);
    this.#table.hints.findAll(this.#hints, count);
  }

  /**
   * A hash of a series' labels, tenant and stream. A stream is a digest, and the last of a series'
   * notes.
   */
  #hashOf(layout: Int32Array, index: number, bytes: DataView): number {
    const place = index * seriesLayout.stride;
    const end = layout[place + seriesLayout.end] ?? 0;
    const hasStream = end - (layout[place + seriesLayout.notesBegin] ?? 0) > 16;
    const rest = this.#tenantHash ^ (hasStream ? bytes.getInt32(end - 4, true) : 0);
    const low = Math.imul((layout[place + seriesLayout.hash] ?? 0) ^ rest, 0x9e37_79b1);
    const both = low ^ (layout[place + seriesLayout.hash + 1] ?? 0);
    const mixed = Math.imul(both ^ (both >>> 16), 0x85eb_ca6b);
    return mixed ^ (mixed >>> 15);
  }
}
