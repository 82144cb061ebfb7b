/**
 * Finds the rules that match a series, looking only at what can decide that. Rules are then matched
 * once for all series that agree in these two things:
 *
 * ```text
 * requests{code="200",pod="a"}    1. its name: the rules that can match, by time (a scope)
 *                                 2. the names of its labels, and which patterns their values fit
 * ```
 *
 * If no rule can match its metric name, a series needs only the first step.
 */
import { dropsSamples, type Matched, planFor, type PlanOptions } from "@quorate/planner";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { viewOf, withRoom } from "../../series/interner.ts";
import { maxLabelBytes, type SeriesIndex } from "../../series/series-index.ts";
import {
  contentOf,
  fieldEnd,
  isMetricName,
  isPlainName,
  type SeriesRef,
  textOf,
} from "../../series/series-ref.ts";
import { ByteCache } from "./byte-cache.ts";
import type { AnyVersion, RuleIndex, Scope } from "./rule-index.ts";
import { type SeriesType, seriesTypes } from "./series-type.ts";

/** What happens to the samples of an input series, apart from which outputs they go into. */
export interface Disposition {
  /**
   * Whether the series has outputs, on this instance or another. Only then does it get a row in the
   * series table.
   */
  readonly isTracked: boolean;
  readonly isPassedThrough: boolean;
  /**
   * Whether the series passed through before the last cut-over and no longer does, so it needs a
   * staleness marker.
   */
  readonly wasPassedThrough: boolean;
  /**
   * Whether a rule asks for an aggregation that is impossible for the series' native histograms.
   */
  readonly isUnfit: boolean;
  /** The cut-over from which this disposition applies. */
  readonly fromMillis: number;
}

/** A class of input series that have the same label names and match the same rules. */
export interface Selection extends Disposition {
  readonly id: number;
  /** Whether pass-through is on and no rule drops these series outright. */
  readonly isKept: boolean;
  /**
   * Whether no rule has ever concerned this metric name, so its series need no lookup and no
   * marker.
   */
  readonly isUntouched: boolean;
  readonly metric: MetricRules;
  readonly scope: Scope;
  /**
   * Which labels, by position, decide the outputs; undefined if each series has outputs of its own.
   */
  readonly keeps: readonly boolean[] | undefined;
}

/** The rules that can match the series of one metric name. */
export interface MetricRules {
  readonly name: string;
  readonly hasNameLabel: boolean;
  readonly candidates: readonly AnyVersion[];
  /**
   * The time ranges with unchanging rules that have been looked up so far, the last one added
   * first.
   */
  readonly scopes: NumberedScope[];
}

interface CachedName {
  readonly name: string;
  /** The rules for series without the label `name`, and for those with it. */
  readonly metrics: MetricRules[];
  /** The tenant that last sent this name. */
  tenant: string | undefined;
}

interface NumberedScope {
  readonly id: number;
  readonly scope: Scope;
  /**
   * The selection for each {@link typeNumber}. Used only if no rule can match the metric name in
   * this time range.
   */
  readonly selections: (Selection | undefined)[];
}

/**
 * Finds and caches the selection of each series. A selector is valid for one state of the rules.
 */
export class Selector {
  readonly #rules: RuleIndex;
  readonly #index: SeriesIndex;
  readonly #options: PlanOptions;
  readonly #notice: (tenant: string, name: string) => void;
  readonly #asksForName: boolean;
  readonly #names = new ByteCache<CachedName>();
  readonly #metrics = new Map<string, MetricRules>();
  readonly #labelNames = new ByteCache<{ readonly id: number; readonly isRead: boolean }>();
  readonly #labelClasses = new ByteCache<number>();
  readonly #classes = new Map<string, number>();
  readonly #selections = new ByteCache<Selection>();
  /** The class of each label, by its id in the series index; 0 if not known yet. */
  #classesById: Int32Array = new Int32Array(0);
  #removedLabels = 0;
  #lastId = 0;

  /** @param notice - Called at least once with each metric name that a tenant sends. */
  constructor(
    rules: RuleIndex,
    index: SeriesIndex,
    options: PlanOptions,
    notice: (tenant: string, name: string) => void,
  ) {
    this.#rules = rules;
    this.#index = index;
    this.#options = options;
    this.#notice = notice;
    this.#asksForName = rules.asksFor("name");
  }

  /** An estimate of the memory that the caches use. */
  get sizeBytes(): number {
    const caches = [this.#names, this.#labelNames, this.#labelClasses, this.#selections];
    return caches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 400 * this.#lastId);
  }

  /**
   * @param type - The type that the request states, if any.
   * @param labelIds - {@link SeriesIndex.missedLabels} of this series, which saves reading its
   *   bytes again.
   */
  // Hot: once for each pass-through sample. See test/bench/aggregator.
  select(
    series: SeriesRef,
    type: SeriesType | undefined,
    atMillis: number,
    labelIds?: Int32Array,
  ): Selection {
    const metric = this.#metricOf(series);
    const { id, scope, selections } = this.#numberedScope(metric, atMillis);
    const number = typeNumber(type);
    if (scope.isEmpty) {
      return (selections[number] ??= this.#match(series, type, metric, scope, atMillis));
    }
    key[0] = id;
    key[1] = number;
    const length = 2 + ((labelIds && this.#recall(labelIds)) ?? this.#classify(series, labelIds));
    return (
      this.#selections.get(keyBytes, 0, 4 * length) ??
      this.#selections.add(
        keyBytes,
        0,
        4 * length,
        this.#match(series, type, metric, scope, atMillis),
      )
    );
  }

  /**
   * The time range around `atMillis` in which the rules that can match a metric name do not change.
   */
  scopeAt(name: string, hasNameLabel: boolean, atMillis: number): Scope {
    return this.#numberedScope(this.#metricNamed(name, hasNameLabel), atMillis).scope;
  }

  /**
   * Writes the cached class of each label into `key`.
   * @returns The number of labels; undefined if one is not cached.
   */
  #recall(labelIds: Int32Array): number | undefined {
    const { removedLabels, missedLabelCount: count } = this.#index;
    // The id of a removed label can be reused, which would make the cache wrong.
    if (removedLabels !== this.#removedLabels) this.#classesById = new Int32Array(0);
    this.#removedLabels = removedLabels;
    const classes = this.#classesById;
    for (let place = 0; place < count; place++) {
      const number = classes[labelIds[place] ?? 0] ?? 0;
      if (number === 0) return undefined;
      key[2 + place] = number;
    }
    return count;
  }

  /**
   * Writes the class of each label into `key`, computed from its bytes.
   * @returns The number of labels.
   */
  #classify({ bytes, begin, end }: SeriesRef, labelIds: Int32Array | undefined): number {
    let count = 0;
    if (isMetricName(bytes, begin)) {
      key[2 + count++] = nameClass;
      begin = fieldEnd(bytes, begin);
    }
    for (let at = begin; at < end; count++) {
      const next = fieldEnd(bytes, at);
      key[2 + count] = this.#classOf(bytes, at, next, count);
      at = next;
    }
    for (let place = 0; labelIds !== undefined && place < count; place++) {
      const id = labelIds[place] ?? 0;
      (this.#classesById = withRoom(this.#classesById, id + 1))[id] = key[2 + place] ?? 0;
    }
    return count;
  }

  #metricOf(series: SeriesRef): MetricRules {
    const { bytes, end } = series;
    let begin = series.begin;
    // `__name__` is nearly always the first label: only names with a capital or digit first sort
    // before it.
    while (!isMetricName(bytes, begin)) begin = fieldEnd(bytes, begin);
    const nameEnd = fieldEnd(bytes, begin);
    const named =
      this.#names.get(bytes, begin, nameEnd) ??
      this.#names.add(bytes, begin, nameEnd, {
        name: labelAt(bytes, begin, nameEnd).value,
        metrics: [],
        tenant: undefined,
      });
    if (named.tenant !== series.tenant) {
      named.tenant = series.tenant;
      this.#notice(series.tenant, named.name);
    }
    // If no filter asks for the label `name`, its presence does not matter, and the search is
    // skipped.
    let hasNameLabel = !this.#asksForName;
    for (let at = nameEnd; at < end && !hasNameLabel; at = fieldEnd(bytes, at))
      hasNameLabel = isPlainName(bytes, at);
    return (named.metrics[Number(hasNameLabel)] ??= this.#metricNamed(named.name, hasNameLabel));
  }

  #metricNamed(name: string, hasNameLabel: boolean): MetricRules {
    const id = `${Number(hasNameLabel)}${name}`;
    let metric = this.#metrics.get(id);
    if (metric !== undefined) return metric;
    const candidates = this.#rules.candidates(name, hasNameLabel);
    metric = { name, hasNameLabel, candidates, scopes: [] };
    this.#metrics.set(id, metric);
    return metric;
  }

  #numberedScope({ scopes, candidates }: MetricRules, atMillis: number): NumberedScope {
    for (const each of scopes)
      if (each.scope.fromMillis <= atMillis && atMillis < each.scope.untilMillis) return each;
    const scope = this.#rules.scopeAt(candidates, atMillis);
    const numbered = { id: ++this.#lastId, scope, selections: [] };
    scopes.unshift(numbered);
    return numbered;
  }

  /** The class of a label: a number, never 0, shared by all its values that no rule tells apart. */
  #classOf(bytes: DataView, begin: number, end: number, place: number): number {
    const nameBegin = contentOf(bytes, begin);
    // The interner needs four bytes or more, so the tag after the label name is included.
    const nameEnd = fieldEnd(bytes, nameBegin) + 1;
    const { id, isRead } =
      this.#labelNames.get(bytes, nameBegin, nameEnd, place) ??
      this.#labelNames.add(bytes, nameBegin, nameEnd, {
        id: 1 + this.#labelNames.size,
        isRead: this.#rules.reads(labelAt(bytes, begin, end).name),
      });
    if (!isRead) return id;
    const known = this.#labelClasses.get(bytes, begin, end, place);
    if (known !== undefined) return known;
    const { name, value } = labelAt(bytes, begin, end);
    const text = `${id} ${this.#rules.classOf(name, value)}`;
    const number = this.#classes.get(text) ?? -1 - this.#classes.size;
    this.#classes.set(text, number);
    return this.#labelClasses.add(bytes, begin, end, number);
  }

  #match(
    series: SeriesRef,
    type: SeriesType | undefined,
    rules: MetricRules,
    scope: Scope,
    atMillis: number,
  ): Selection {
    const labels = series.key();
    const metric = prometheusMetric(decodeLabels(labels));
    // The type can default to gauge here, because a counter would differ only in its outputs.
    const planned = { metric, key: labels, stream: "", tenant: "", type: type ?? "gauge", scope };
    const planOf = (matched: Matched) => planFor(matched, planned, this.#options);
    const matched = this.#rules.match(metric, atMillis);
    const { plans, isPassedOn: isPassedThrough, isOwn, isUnfit, isKept } = planOf(matched);
    const { fromMillis } = scope;
    const isDropped = this.#options.passesOriginals && !isKept;
    const wasPassedThrough = isDropped && planOf(this.#rules.match(metric, fromMillis - 1)).isKept;
    return {
      id: ++this.#lastId,
      metric: rules,
      scope,
      fromMillis,
      isTracked: plans.length > 0,
      isPassedThrough,
      isKept: this.#options.passesOriginals && !dropsSamples(matched),
      wasPassedThrough,
      isUntouched: scope.isEmpty && !this.#asksForName && plans.length === 0 && !wasPassedThrough,
      isUnfit,
      keeps: isOwn ? undefined : plans.length > 0 ? this.#rules.keptBy(metric, atMillis) : [],
    };
  }
}

/** A small array index for a series type; 0 for an unknown type. */
export function typeNumber(type: SeriesType | undefined): number {
  return type === undefined ? 0 : 1 + seriesTypes.indexOf(type);
}

/**
 * The metric's name needs no lookup, since a key begins with a scope of that name. No other label
 * has this class.
 */
const nameClass = 2 ** 29;
const key = new Int32Array(maxLabelBytes / 8 + 2);
const keyBytes = viewOf(key);

function labelAt(bytes: DataView, begin: number, end: number): { name: string; value: string } {
  const [{ name, value } = { name: "", value: "" }] = decodeLabels(textOf(bytes, begin, end));
  return { name, value };
}
