/**
 * Finds the pass-through samples that a thinning rule applies to, and the interval that each lies
 * in. `series-order.ts` then keeps the first sample of each interval, and `last-samples.ts` the last
 * one of a series.
 *
 * The intervals of each target begin at a time of their own, which follows from the label
 * `instance`:
 *
 * ```text
 * instance a   |●  ○  ○  ○ |●  ○  ○  ○ |      ● is kept
 * instance b    ○  ○ |●  ○  ○  ○ |●  ○
 * ```
 *
 * So the series of one scrape are kept together, whichever shard set gets them, and receivers get
 * an even flow. If all intervals began together, a scraper would fall silent for most of each, and
 * Mimir would switch to the other one of its HA pair.
 */
import { matchSeries, thinningOf } from "@quorate/planner";
import {
  type CompiledRules,
  defaultNamespace,
  type LabelMatcher,
  prometheusMetric,
  type ThinningVersion,
} from "@quorate/rules";
import { decodeLabels, isStaleMarker, type SeriesBatch, seriesLayout } from "@quorate/samples";
import { mix } from "../../model/mix.ts";
import { viewOf } from "../../series/interner.ts";
import { maxLabelBytes } from "../../series/series-index.ts";
import {
  contentOf,
  fieldEnd,
  findMetricName,
  isInstance,
  labelAt,
  SeriesRef,
} from "../../series/series-ref.ts";
import { ByteCache } from "./byte-cache.ts";
import { namespaceLabels } from "./rule-index.ts";

/** A time in which no rule changes. */
interface Period {
  readonly id: number;
  readonly fromMillis: number;
  readonly untilMillis: number;
  readonly hasThinning: boolean;
}

/** What decides whether the series of one metric name are thinned. */
interface Name {
  readonly id: number;
  /** Whether other labels than the name can matter. */
  readonly needsLabels: boolean;
}

/** The caches are cleared when they exceed this size. */
const maxCacheBytes = 32 * 1024 * 1024;

const key = new Int32Array(maxLabelBytes / 8 + 2);
const keyBytes = viewOf(key);

/** Matches one state of the rules, once for all series that they treat alike. */
export class ThinnedSeries {
  readonly #namespaces: ReadonlyMap<string, CompiledRules>;
  readonly #versions: readonly ThinningVersion[];
  /** The times at which an aggregation or thinning rule changes, ascending. */
  readonly #cutovers: readonly number[];
  /** The conditions of those rules, by label. */
  readonly #matchers: ReadonlyMap<string, readonly LabelMatcher[]>;
  readonly #series = new SeriesRef();
  #period: Period;
  #caches = createCaches();

  /** @returns Undefined if there never was a thinning rule. */
  static of(namespaces: ReadonlyMap<string, CompiledRules>): ThinnedSeries | undefined {
    const versions = namespaces.get(defaultNamespace)?.thinning ?? [];
    return versions.length === 0 ? undefined : new ThinnedSeries(namespaces, versions);
  }

  private constructor(
    namespaces: ReadonlyMap<string, CompiledRules>,
    versions: readonly ThinningVersion[],
  ) {
    this.#namespaces = namespaces;
    this.#versions = versions;
    const others = [...namespaces.values()].flatMap(({ aggregations }) => aggregations.versions);
    const all = [...versions, ...others];
    const cutovers = all.flatMap(({ fromMillis, untilMillis }) => [fromMillis, untilMillis]);
    this.#cutovers = [...new Set(cutovers)].toSorted((a, b) => a - b);
    const matchers = [
      ...all.flatMap(({ selector }) => selector.alternatives.flat()),
      ...versions.flatMap(({ exceptions }) => exceptions.alternatives.flat()),
    ].filter(({ label }) => label !== "__name__");
    const distinct = new Map(matchers.map((each) => [`${each.label} ${each.text}`, each]));
    this.#matchers = Map.groupBy(distinct.values(), ({ label }) => label);
    this.#period = this.#periodAt(0);
  }

  /**
   * For each sample of a batch, the beginning and the length of its interval. The length is 0 for a
   * sample that must be kept, such as a staleness marker.
   *
   * @returns Undefined if all must be kept.
   */
  // Hot: once for each pass-through series. See test/bench/aggregator.
  intervalsOf(batch: SeriesBatch): Float64Array | undefined {
    const { layout, numbers, seriesCount, sampleCount } = batch;
    const { stride, labelsBegin, labelsEnd, samplesEnd } = seriesLayout;
    const { names, labels, values, intervals: known } = this.#caches;
    if (names.sizeBytes + labels.sizeBytes + values.sizeBytes + known.sizeBytes > maxCacheBytes)
      this.#caches = createCaches();
    const series = this.#series;
    series.bytes = viewOf(batch.bytes);
    let intervals: Float64Array | undefined;
    for (let place = 0, at = 0; place < seriesCount * stride; place += stride) {
      series.begin = layout[place + labelsBegin] ?? 0;
      series.end = layout[place + labelsEnd] ?? 0;
      for (const end = layout[place + samplesEnd] ?? 0; at < end; at++) {
        const atMillis = numbers[2 * at] ?? 0;
        const lengthMillis = this.#intervalOf(series, atMillis);
        if (lengthMillis === 0 || isStaleMarker(numbers[2 * at + 1] ?? 0)) continue;
        const phaseMillis = hashOfTarget(series) % lengthMillis;
        const count = Math.floor((atMillis - phaseMillis) / lengthMillis);
        intervals ??= new Float64Array(2 * sampleCount);
        intervals[2 * at] = count * lengthMillis + phaseMillis;
        intervals[2 * at + 1] = lengthMillis;
      }
    }
    // Drops the reference, so that the request's buffer can be freed.
    series.bytes = keyBytes;
    return intervals;
  }

  /** The interval to which a series is thinned at a time; 0 if it is not. */
  #intervalOf(series: SeriesRef, atMillis: number): number {
    if (atMillis < this.#period.fromMillis || atMillis >= this.#period.untilMillis)
      this.#period = this.#periodAt(atMillis);
    if (!this.#period.hasThinning) return 0;
    const { bytes, begin, end } = series;
    const name = this.#nameOf(series);
    key[0] = this.#period.id;
    key[1] = name.id;
    let length = 2;
    for (let at = begin, place = 0; name.needsLabels && at < end; place++) {
      const next = fieldEnd(bytes, at);
      const number = this.#classOf(bytes, at, next, place);
      if (number !== 0) key[length++] = number;
      at = next;
    }
    const { intervals } = this.#caches;
    return (
      intervals.get(keyBytes, 0, 4 * length) ??
      intervals.add(keyBytes, 0, 4 * length, this.#match(series, atMillis))
    );
  }

  #match(series: SeriesRef, atMillis: number): number {
    const metric = prometheusMetric(decodeLabels(series.key()));
    const matched = matchSeries(this.#namespaces, metric, atMillis);
    const version = thinningOf(this.#namespaces, metric, atMillis, matched);
    return version?.snapshot.thinning.intervalMillis ?? 0;
  }

  #periodAt(atMillis: number): Period {
    const id = this.#cutovers.findLastIndex((millis) => millis <= atMillis);
    return {
      id,
      fromMillis: this.#cutovers[id] ?? -Infinity,
      untilMillis: this.#cutovers[id + 1] ?? Infinity,
      hasThinning: this.#versions.some(
        ({ fromMillis, untilMillis }) => fromMillis <= atMillis && atMillis < untilMillis,
      ),
    };
  }

  #nameOf(series: SeriesRef): Name {
    const { bytes } = series;
    const begin = findMetricName(series);
    const end = fieldEnd(bytes, begin);
    const { names } = this.#caches;
    const known = names.get(bytes, begin, end);
    if (known !== undefined) return known;
    const needsLabels = this.#needsLabels(labelAt(bytes, begin, end).value);
    return names.add(bytes, begin, end, { id: names.size, needsLabels });
  }

  #needsLabels(name: string): boolean {
    const isConditional = (matchers: readonly LabelMatcher[]): boolean =>
      matchers.some(({ label }) => label !== "__name__") &&
      matchers.every((each) => each.label !== "__name__" || each.matches(name));
    const own = this.#versions.flatMap(({ selector, exceptions }) => [selector, exceptions]);
    return (
      own.some(({ alternatives }) => alternatives.some(isConditional)) ||
      [...this.#namespaces.values()].some(
        ({ aggregations }) => aggregations.candidates(name).length > 0,
      )
    );
  }

  /** A number that is equal for all values of a label that no rule tells apart; 0 if none reads it. */
  #classOf(bytes: DataView, begin: number, end: number, place: number): number {
    const { labels, values, classes } = this.#caches;
    const nameBegin = contentOf(bytes, begin);
    // A cache's key needs four bytes or more, so the tag after the label name is included.
    const nameEnd = fieldEnd(bytes, nameBegin) + 1;
    const isRead =
      labels.get(bytes, nameBegin, nameEnd, place) ??
      labels.add(bytes, nameBegin, nameEnd, this.#reads(labelAt(bytes, begin, end).name));
    if (!isRead) return 0;
    const known = values.get(bytes, begin, end, place);
    if (known !== undefined) return known;
    const { name, value } = labelAt(bytes, begin, end);
    const isNamespace = namespaceLabels.includes(name) && this.#namespaces.has(value);
    const fits = this.#matchers.get(name)?.map((each) => Number(each.matches(value)));
    const text = JSON.stringify([name, isNamespace && value, fits]);
    return values.add(bytes, begin, end, classes.getOrInsert(text, classes.size + 1));
  }

  #reads(label: string): boolean {
    return this.#matchers.has(label) || namespaceLabels.includes(label);
  }
}

function createCaches() {
  return {
    names: new ByteCache<Name>(),
    /** Whether a rule reads the label of a name. */
    labels: new ByteCache<boolean>(),
    /** The class of each label with its value. */
    values: new ByteCache<number>(),
    classes: new Map<string, number>(),
    /** The intervals by period, name and the classes of the labels. */
    intervals: new ByteCache<number>(),
  };
}

/** A hash of the label `instance`, the same in every process; 0 without that label. */
function hashOfTarget({ bytes, begin, end }: SeriesRef): number {
  while (begin < end && !isInstance(bytes, begin)) begin = fieldEnd(bytes, begin);
  if (begin >= end) return 0;
  const last = fieldEnd(bytes, begin) - 4;
  let hash = 0;
  // The first twelve bytes hold only lengths and the label's name.
  for (let at = begin + 12; at < last; at += 4) hash = mix(hash ^ bytes.getInt32(at, true));
  return mix(hash ^ bytes.getInt32(last, true)) >>> 2;
}
