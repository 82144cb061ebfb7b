/**
 * Splits a batch among the shard sets, by copying the bytes of whole series:
 *
 * ```text
 * requests{route="/a",pod="1"}    a rule sums it by route    results of set 1, which owns {route="/a"}
 * requests{route="/b",pod="1"}                               results of set 2
 * up{pod="1"}                     no rule names it           originals of set 2, by the hash of its labels
 * ```
 */
import type { Placement } from "@quorate/placement";
import type { CompiledRules } from "@quorate/rules";
import { hashedLayoutOf, NotesReader, type SeriesBatch, seriesLayout } from "@quorate/samples";
import { compress } from "../model/compress.ts";
import { lookbackMillis } from "../aggregate/counter.ts";
import type { SeriesType } from "../aggregate/matching/series-type.ts";
import { spreadOfLabels } from "../model/ownership.ts";
import { compressedOf, type Share } from "../model/routed-part.ts";
import { viewOf } from "../series/interner.ts";
import { maxLabelBytes } from "../series/series-index.ts";
import { SeriesRef } from "../series/series-ref.ts";
import { type Lane, Lanes } from "./lanes.ts";
import { ShardFinder } from "./shard-finder.ts";
import { shardTablesOf } from "./shard-table.ts";

/** The series of a batch that one shard set gets for one use. */
export interface Split extends Share {
  readonly shardSet: number;
  readonly compressed: Uint8Array;
  /**
   * Whether the shard set only prepares to own shards, so that no result depends on the part yet.
   */
  readonly isEarly?: boolean;
  /** The number of samples in it. */
  readonly samples: number;
}

/** The matches are forgotten when they take more memory than this. */
const maxCacheBytes = 128 * 1024 * 1024;
const { stride } = seriesLayout;

/** Splits batches by one placement and one state of the rules. It keeps nothing of their series. */
export class Splitter {
  /** Whether any instance may pass samples through. If none does, they get no samples for that. */
  passesOriginals = true;
  readonly #rules: ReadonlyMap<string, CompiledRules>;
  readonly #tables: readonly Lanes[];
  readonly #series = new SeriesRef();
  readonly #shards: number[] = [];
  #finder: ShardFinder;
  /** Holds the batch's bytes, and behind them the part that is being put together. */
  #work = new Uint8Array(0);

  /** @param placement - It must keep histograms whole. @param gone - See {@link shardTablesOf}. */
  constructor(
    rules: ReadonlyMap<string, CompiledRules>,
    placement: Placement,
    gone: readonly number[] = [],
  ) {
    this.#rules = rules;
    this.#tables = shardTablesOf(placement, gone).map((table) => new Lanes(table));
    this.#finder = new ShardFinder(rules);
  }

  /** The window lengths of the outputs of the series so far. */
  get windowsMillis(): ReadonlySet<number> {
    return this.#finder.windowsMillis;
  }

  /**
   * @param receivedMillis - Stands in for the timestamp of exemplars and metadata that come alone.
   */
  split(batch: SeriesBatch, canRepeat: boolean, receivedMillis: number): readonly Split[] {
    if (this.#finder.selector.sizeBytes > maxCacheBytes)
      this.#finder = new ShardFinder(this.#rules);
    const tables = this.#tablesOf(batch, receivedMillis);
    for (const lanes of tables) {
      const { fromMillis, untilMillis } = lanes.table;
      lanes.clear();
      this.#assign(batch, lanes, canRepeat, receivedMillis);
      const isNow = fromMillis <= receivedMillis && receivedMillis < untilMillis;
      if (batch.metadata.length > 0 && isNow) {
        // Metadata that comes without samples concerns every shard set's types, and passes through
        // once.
        if (batch.sampleCount === 0) for (const lane of lanes.results.flat()) lane.isUsed = true;
        const [first] = lanes.originals;
        const passesAny = lanes.all.some(({ use, isUsed }) => use === "originals" && isUsed);
        if (this.passesOriginals && !passesAny && first !== undefined) first.isUsed = true;
      }
    }
    const splits: Split[] = [];
    let isCopied = false;
    for (const [at, lanes] of tables.entries()) {
      const { fromMillis, untilMillis, owners } = lanes.table;
      for (const lane of lanes.all) {
        if (!lane.isUsed) continue;
        let isEarly = !owners.has(lane.shardSet);
        // Merge the two parts, or the later one could arrive first and hide a counter reset.
        for (const { all, table } of lane.use === "results" ? tables.slice(at + 1) : []) {
          const later = all.find(
            ({ use, shardSet }) => use === lane.use && shardSet === lane.shardSet,
          );
          if (later?.isUsed !== true) continue;
          lane.absorb(later);
          isEarly &&= !table.owners.has(lane.shardSet);
        }
        const isWhole = lane.count === batch.seriesCount;
        if (!isWhole && !isCopied) this.#copyToWork(batch.bytes);
        isCopied ||= !isWhole;
        splits.push({
          shardSet: lane.shardSet,
          isEarly,
          use: lane.use,
          fromMillis: Number.isFinite(fromMillis) ? fromMillis : undefined,
          untilMillis: Number.isFinite(untilMillis) ? untilMillis : undefined,
          compressed: isWhole ? compressedOf(batch) : compress(this.#copy(batch, lane)),
          samples: lane.samples,
        });
      }
    }
    return splits;
  }

  /** The tables that apply to a sample of the batch, or to the time at which it was received. */
  #tablesOf({ numbers, sampleCount }: SeriesBatch, receivedMillis: number): readonly Lanes[] {
    if (this.#tables.length === 1) return this.#tables;
    return this.#tables.filter(({ table: { fromMillis, untilMillis } }) => {
      for (let at = 0; at <= sampleCount; at++) {
        const atMillis = at < sampleCount ? (numbers[2 * at] ?? 0) : receivedMillis;
        if (fromMillis <= atMillis && atMillis < untilMillis) return true;
      }
      return false;
    });
  }

  /** Puts each series into the lanes that its samples in the table's time belong to. */
  // Hot: test/bench/aggregator.
  #assign(
    batch: SeriesBatch,
    { table, results, originals }: Lanes,
    canRepeat: boolean,
    receivedMillis: number,
  ): void {
    const { numbers, histograms, seriesCount } = batch;
    const { layout } = batch;
    let isHashed = false;
    const series = this.#series;
    const shards = this.#shards;
    const notes = new NotesReader(batch);
    const shardCount = table.originals.length;
    series.bytes = viewOf(batch.bytes);
    for (let index = 0, first = 0; index < seriesCount; index++) {
      const place = index * stride;
      const end = layout[place + seriesLayout.samplesEnd] ?? 0;
      series.begin = layout[place + seriesLayout.labelsBegin] ?? 0;
      series.end = layout[place + seriesLayout.labelsEnd] ?? 0;
      notes.read(
        layout[place + seriesLayout.notesBegin] ?? 0,
        layout[place + seriesLayout.end] ?? 0,
      );
      const statedType = notes.kind === "gauge" && !canRepeat ? "level" : notes.kind;
      let passes = false;
      // Remote write 1.0 carries exemplars as series without samples, after the samples of their
      // scrape.
      for (let at = first; at < end || at === first; at++) {
        const atMillis = end > 0 ? (numbers[2 * Math.min(at, end - 1)] ?? 0) : receivedMillis;
        if (atMillis < table.fromMillis || atMillis >= table.untilMillis) continue;
        const histogram = histograms.size === 0 || at === end ? undefined : histograms.get(at);
        // The instance that would pass a sample through is also the one that rejects it, if that is
        // due.
        if (series.end - series.begin > maxLabelBytes) passes = true;
        else if (histogram !== undefined && "problem" in histogram) passes = true;
        else {
          const kind = statedType === "delta" ? "delta" : histogram?.kind;
          const type =
            histogram === undefined ? statedType : (`${kind ?? "gauge"}-histogram` as const);
          passes = this.#route(type, atMillis, at < end ? shardCount : 0) || passes;
        }
      }
      const samples = end - first;
      first = end;
      for (let shard; (shard = shards.pop()) !== undefined;) {
        const lanes = results[shard];
        if (lanes !== undefined) for (const lane of lanes) lane.add(index, samples);
      }
      if (!passes) continue;
      if (!isHashed) hashedLayoutOf(batch);
      isHashed = true;
      const spread = spreadOfLabels(layout, place + seriesLayout.hash);
      originals[spread % shardCount]?.add(index, samples);
    }
    series.bytes = noBytes;
    this.#finder.endBatch();
  }

  /**
   * Adds the shards that need a sample of the current series to `#shards`, unless `shardCount` is 0.
   *
   * @returns Whether the sample passes through, or a staleness marker in its place.
   */
  #route(type: SeriesType | undefined, atMillis: number, shardCount: number): boolean {
    const finder = this.#finder;
    const series = this.#series;
    const selection = finder.select(series, type, atMillis);
    // The outputs of rules that begin soon get the sample too, so that they know a counter's first
    // increase.
    for (let each = selection, fromMillis = atMillis; shardCount > 0;) {
      if (each.isTracked)
        finder.addShards(series, each, type, fromMillis, shardCount, this.#shards);
      fromMillis = each.scope.untilMillis;
      if (fromMillis > atMillis + lookbackMillis) break;
      each = finder.select(series, type, fromMillis);
    }
    if (selection.isUnfit) return true;
    // A series that a rule leaves alone may stand in for a result.
    if (!this.passesOriginals) return selection.passedDespite.length > 0;
    if (selection.isPassedThrough) return true;
    const needsMarker =
      selection.wasPassedThrough && atMillis < selection.fromMillis + lookbackMillis;
    return needsMarker && !finder.continuesSeries(series, selection, type, atMillis);
  }

  #copyToWork(bytes: Uint8Array): void {
    const isFit = this.#work.length >= 2 * bytes.length && this.#work.length <= 2 ** 24;
    if (!isFit) this.#work = new Uint8Array(3 * bytes.length);
    this.#work.set(bytes);
  }

  /** The bytes of some series, and of all metadata. They are valid until the next call. */
  #copy({ bytes, layout, metadata }: SeriesBatch, { indexes, count }: Lane): Uint8Array {
    const work = this.#work;
    let length = bytes.length;
    let runBegin = 0;
    let runEnd = 0;
    const append = (begin: number, end: number): void => {
      if (begin !== runEnd) {
        work.copyWithin(length, runBegin, runEnd);
        length += runEnd - runBegin;
        runBegin = begin;
      }
      runEnd = end;
    };
    for (let at = 0; at < count; at++) {
      const place = (indexes[at] ?? 0) * stride;
      append(layout[place + seriesLayout.begin] ?? 0, layout[place + seriesLayout.end] ?? 0);
    }
    for (const { begin, end } of metadata) append(begin, end);
    append(-1, -1);
    return work.subarray(bytes.length, length);
  }
}

const noBytes = new DataView(new ArrayBuffer(0));
