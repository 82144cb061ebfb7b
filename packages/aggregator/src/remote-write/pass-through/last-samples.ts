/**
 * Keeps thinning from losing the last sample of a series. Nothing tells a series that is pushed when
 * it changes from one that is scraped, so a sample that is left out stays in the log's state until
 * its series has a newer one. If none comes for an interval, it is sent after all.
 *
 * ```text
 * scraped    |●  ○  ○  ○ |●  ○  ○  ○ |●        ● is sent at once
 * pushed     |●  ○  ◐    |           |         ◐ is sent one interval later
 * ```
 *
 * Samples are kept compressed, by request. Only the leader knows which request has the newest sample
 * of each series, and it logs when a request has none left.
 */
import {
  BatchSelection,
  hashedLayoutOf,
  rereadBatch,
  Scratch,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import type { LeftOut, LeftOutChanges } from "../../model/left-out.ts";
import { compressedOf } from "../../model/routed-part.ts";
import { uncompress } from "../../storage/state-format.ts";
import { entryWords, OrderTable, reservedMax, word } from "./order-table.ts";
import { type SeriesOrder, verdicts } from "./series-order.ts";

/** What {@link LastSamples.note} must know of a request. */
interface Judged extends Pick<LeftOut, "tenant" | "prometheusUrl" | "hasStartTimes"> {
  /** The result and the argument of `SeriesOrder.add`. */
  readonly verdicts: Uint8Array | undefined;
  readonly intervals: Float64Array | undefined;
}

/** The samples of a request that wait for newer ones. */
interface Waiting {
  readonly dueMillis: number;
  /** How many of them are the newest of their series; Infinity if an earlier leader kept them. */
  newest: number;
}

/** Decides for one leader which samples that were left out must be sent after all. */
export class LastSamples {
  readonly #order: SeriesOrder;
  readonly #kept: ReadonlyMap<number, LeftOut>;
  readonly #nowMillis: () => number;
  readonly #waiting = new Map<number, Waiting>();
  /** Each series' newest timestamp, and as its request the id that keeps that sample, or 0. */
  readonly #table = new OrderTable();
  readonly #scratch = new Scratch();
  #id = 0;
  readonly #leftOut: LeftOut[] = [];
  readonly #settled: number[] = [];

  /**
   * @param kept - The log's samples, by id. The caller must log {@link LastSamples.takeChanges}.
   * @param nowMillis - Reads a clock that does not jump.
   */
  constructor(order: SeriesOrder, kept: ReadonlyMap<number, LeftOut>, nowMillis: () => number) {
    this.#order = order;
    this.#kept = kept;
    this.#nowMillis = nowMillis;
    for (const { id, intervalMillis } of kept.values())
      this.#waiting.set(id, { dueMillis: nowMillis() + intervalMillis, newest: Infinity });
  }

  /** Keeps those thinned samples of a hashed batch that are the newest of their series. */
  // Hot: once for each pass-through series, under a thinning rule.
  note(batch: SeriesBatch, judged: Judged): void {
    const { tenant, prometheusUrl, hasStartTimes, verdicts: all, intervals } = judged;
    if (intervals === undefined && this.#waiting.size === 0) return;
    const { layout, numbers, seriesCount } = batch;
    const nowMillis = this.#nowMillis();
    const second = Math.floor(nowMillis / 1_000) | 0;
    const id = this.#nextId();
    const selection = new BatchSelection(batch, true);
    let newest = 0;
    let intervalMillis = 0;
    for (let first = 0, sample = 0; first < seriesCount; first += reservedMax) {
      const count = Math.min(seriesCount - first, reservedMax);
      const hashes = this.#order.hashesOf(tenant, layout, first, count);
      this.#table.reserve(count, second, this.#order.entriesMax);
      const { words, times } = this.#table.entries;
      for (let i = 0, at = -entryWords; i < count; i += 1) {
        at = this.#table.obtainAfter(at, hashes[2 * i] ?? 0, hashes[2 * i + 1] ?? 0);
        const end = layout[(first + i) * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
        let last = -1;
        for (; sample < end; sample += 1) {
          const atMillis = numbers[2 * sample] ?? 0;
          if (atMillis <= (times[(at + word.newest) >> 1] ?? 0)) continue;
          times[(at + word.newest) >> 1] = atMillis;
          last = sample;
        }
        if (last < 0) continue;
        const formerId = words[at + word.request] ?? 0;
        if (formerId === id) newest -= 1;
        else if (formerId !== 0) this.#supersede(formerId);
        const isLeftOut = all?.[last] === verdicts.thinned;
        words[at + word.request] = isLeftOut ? id : 0;
        words[at + word.second] = second;
        if (!isLeftOut) continue;
        selection.keepSample(first + i, last);
        newest += 1;
        intervalMillis = intervals?.[2 * last + 1] ?? 0;
      }
    }
    const selected = newest > 0 ? selection.finish(this.#scratch) : undefined;
    if (selected === undefined) return;
    this.#waiting.set(id, { dueMillis: nowMillis + intervalMillis, newest });
    const content = { samples: selected.sampleCount, hasStartTimes, body: compressedOf(selected) };
    this.#leftOut.push({ id, tenant, prometheusUrl, intervalMillis, ...content });
  }

  /**
   * Settles the oldest request that has waited for an interval.
   *
   * @param isUrgent - Whether all are due at once.
   * @returns Undefined if none is due. `batch` has its samples that are still the last of their
   *   series, and is valid until the next call of a method.
   */
  takeDue(isUrgent: boolean): (LeftOut & { readonly batch: SeriesBatch | undefined }) | undefined {
    const nowMillis = isUrgent ? Infinity : this.#nowMillis();
    for (const [id, { dueMillis }] of this.#waiting) {
      if (dueMillis > nowMillis) continue;
      this.#settle(id);
      const kept = this.#kept.get(id);
      if (kept !== undefined) return { ...kept, batch: this.#lastOf(kept) };
    }
    return undefined;
  }

  /** What has changed since the last call. */
  takeChanges(): LeftOutChanges {
    const leftOut = this.#leftOut.length > 0 ? this.#leftOut.splice(0) : undefined;
    const settled = this.#settled.length > 0 ? this.#settled.splice(0) : undefined;
    return { leftOut, settled };
  }

  #lastOf({ tenant, body, hasStartTimes }: LeftOut): SeriesBatch | undefined {
    const batch = rereadBatch(uncompress(body, this.#scratch), this.#scratch);
    const layout = hashedLayoutOf(batch);
    const selection = new BatchSelection(batch, false);
    for (let series = 0, sample = 0; series < batch.seriesCount; series += 1) {
      const sentMillis = this.#order.newestMillis(tenant, layout, series);
      const hashes = this.#order.hashesOf(tenant, layout, series, 1);
      const seenMillis = this.#table.newestMillis(hashes[0] ?? 0, hashes[1] ?? 0);
      const end = layout[series * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
      for (; sample < end; sample += 1) {
        const atMillis = batch.numbers[2 * sample] ?? 0;
        if (atMillis > sentMillis && atMillis >= seenMillis) selection.keepSample(series, sample);
      }
    }
    const last = selection.finish();
    return last && hasStartTimes === true ? { ...last, hasStartTimes } : last;
  }

  #supersede(id: number): void {
    const waiting = this.#waiting.get(id);
    if (waiting !== undefined && --waiting.newest === 0) this.#settle(id);
  }

  #settle(id: number): void {
    this.#waiting.delete(id);
    this.#settled.push(id);
  }

  #nextId(): number {
    do this.#id = (this.#id + 1) | 0;
    while (this.#id === 0 || this.#kept.has(this.#id));
    return this.#id;
  }
}
