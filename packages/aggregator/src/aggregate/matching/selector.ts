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
import {
  dropsSamples,
  labelledType,
  type Matched,
  type PassedDespite,
  planFor,
  type PlanOptions,
  resultKeysOf,
} from "@quorate/planner";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { viewOf, withRoom } from "../../series/interner.ts";
import { maxLabelBytes, type SeriesIndex } from "../../series/series-index.ts";
import {
  contentOf,
  fieldEnd,
  findMetricName,
  isPlainName,
  labelAt,
  type SeriesRef,
} from "../../series/series-ref.ts";
import { ByteCache } from "./byte-cache.ts";
import type { AnyVersion, RuleIndex, Scope } from "./rule-index.ts";
import { isSumOrCount, type MetricType, type SeriesType, seriesTypes } from "./series-type.ts";
import { addsUp, gaugeWindowOf, planWithName } from "./stand-in.ts";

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
  /** The type from the request or the metric's name and metadata; undefined if it is unknown. */
  readonly type: SeriesType | undefined;
  readonly passedDespite: readonly PassedDespite[];
  /** Whether these series pass through only because their type is unknown. Routers cannot tell. */
  readonly isInDoubt: boolean;
  /** Whether a rule would take them for counters if their histogram or summary were seen. */
  readonly awaitsFamily: boolean;
  /** The rules that lack such a series if there is no room for it. */
  readonly limited: readonly PassedDespite[];
  /** Whether it then passes through. */
  readonly passesAtLimit: boolean;
  /** Whether they are gauges that pass through if they come too late for their only result. */
  readonly passesIfLate: boolean;
  /** Whether a series that passes through makes up for all results that lack it. */
  readonly addsUp: boolean;
  /** Whether they have only one output, whatever their type turns out to be. */
  readonly hasOneOutput: boolean;
  /** Whether a result has the labels of the first such series, which then needs no marker. */
  readonly continuesSeries: boolean;
  /** The window length of a gauge result with their name; see {@link gaugeWindowOf}. */
  readonly gaugeWindowMillis: number;
  /** The same before the last cut-over, if they were dropped then and pass through now; else 0. */
  readonly formerGaugeWindowMillis: number;
}

/** What a selector is told about the types of metrics, and what it tells. */
export interface TypeSource {
  typeOf(tenant: string, name: string): MetricType | undefined;
  /** Called at least once with each metric name that a tenant sends. */
  notice(tenant: string, name: string, isQuantile: boolean): void;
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
  /** Whether the first series with this name had the label `quantile`. */
  readonly hasQuantiles: boolean;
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
  readonly #types: TypeSource;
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

  constructor(rules: RuleIndex, index: SeriesIndex, options: PlanOptions, types: TypeSource) {
    this.#rules = rules;
    this.#index = index;
    this.#options = options;
    this.#types = types;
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
    const metricBegin = findMetricName(series);
    const metric = this.#metricOf(series, metricBegin);
    const { id, scope, selections } = this.#numberedScope(metric, atMillis);
    const number = typeNumber(type);
    if (scope.isEmpty) {
      return (selections[number] ??= this.#match(series, type, metric, scope, atMillis, type));
    }
    const known = type ?? this.#types.typeOf(series.tenant, metric.name);
    key[0] = id;
    key[1] = (number << 8) | typeNumber(known);
    const count =
      (labelIds && this.#recall(labelIds)) ?? this.#classify(series, metricBegin, labelIds);
    const length = 2 + count;
    return (
      this.#selections.get(keyBytes, 0, 4 * length) ??
      this.#selections.add(
        keyBytes,
        0,
        4 * length,
        this.#match(series, known, metric, scope, atMillis, type),
      )
    );
  }

  /** Lets the types learn from the name of a series, as {@link Selector.select} does. */
  notice(series: SeriesRef): void {
    this.#metricOf(series, findMetricName(series));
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
   * Writes the class of each label into `key`, computed from its bytes. A class is a number, never
   * 0, shared by all values of a label that no rule tells apart.
   * @returns The number of labels.
   */
  #classify(
    { bytes, begin, end }: SeriesRef,
    metricBegin: number,
    labelIds: Int32Array | undefined,
  ): number {
    let count = 0;
    if (begin === metricBegin) {
      key[2 + count++] = nameClass;
      begin = fieldEnd(bytes, begin);
    }
    for (let at = begin; at < end; count++) {
      const next = fieldEnd(bytes, at);
      const nameBegin = contentOf(bytes, at);
      // The interner needs four bytes or more, so the tag after the label name is included.
      const nameEnd = fieldEnd(bytes, nameBegin) + 1;
      const { id, isRead } =
        this.#labelNames.get(bytes, nameBegin, nameEnd, count) ??
        this.#labelNames.add(bytes, nameBegin, nameEnd, {
          id: 1 + this.#labelNames.size,
          isRead: this.#rules.reads(labelAt(bytes, at, next).name),
        });
      key[2 + count] = isRead ? this.#classOf(id, bytes, at, next, count) : id;
      at = next;
    }
    for (let place = 0; labelIds !== undefined && place < count; place++) {
      const id = labelIds[place] ?? 0;
      (this.#classesById = withRoom(this.#classesById, id + 1))[id] = key[2 + place] ?? 0;
    }
    return count;
  }

  #metricOf(series: SeriesRef, begin: number): MetricRules {
    const { bytes, end } = series;
    const nameEnd = fieldEnd(bytes, begin);
    const named =
      this.#names.get(bytes, begin, nameEnd) ??
      this.#names.add(bytes, begin, nameEnd, {
        name: labelAt(bytes, begin, nameEnd).value,
        hasQuantiles: isQuantile(series),
        metrics: [],
        tenant: undefined,
      });
    if (named.tenant !== series.tenant) {
      named.tenant = series.tenant;
      this.#types.notice(series.tenant, named.name, named.hasQuantiles && isQuantile(series));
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

  /** The class of a label that a rule reads. @param id - The number of its name. */
  #classOf(id: number, bytes: DataView, begin: number, end: number, place: number): number {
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
    statedType: SeriesType | undefined,
  ): Selection {
    const labels = series.key();
    const metric = prometheusMetric(decodeLabels(labels));
    const { name } = rules;
    const { passesOriginals } = this.#options;
    const planned = { metric, key: labels, stream: "", tenant: "", scope };
    const planOf = (matched: Matched, as: SeriesType | undefined) =>
      planFor(matched, { ...planned, type: as }, this.#options);
    const matched = this.#rules.match(metric, atMillis);
    const ownType = statedType ?? labelledType(metric) ?? type;
    const now = planOf(matched, ownType);
    const { plans, isPassedOn: isPassedThrough, isOwn, isUnfit, isKept, passedDespite } = now;
    // Routers take every series for typed. A counter would differ only in its outputs.
    const typed = ownType === undefined ? planOf(matched, "gauge") : now;
    const { fromMillis } = scope;
    const former = this.#rules.match(metric, fromMillis - 1);
    const wasPassedThrough =
      passesOriginals && !isKept && planOf(former, ownType ?? "gauge").isKept;
    const before = isPassedThrough && !scope.isEmpty ? planOf(former, ownType) : now;
    const hasResumed = !before.isKept && planWithName(plans, name) === undefined;
    const isWanted = passesOriginals || planWithName(plans, name) !== undefined;
    const passesAtLimit = isWanted && isStorable(statedType) && !dropsSamples(matched);
    const limited = matched.aggregations
      .filter(({ snapshot }) => snapshot.aggregate.outputs.length > 0)
      .map(({ snapshot }): PassedDespite => ({ rule: snapshot.name, cause: "series_limit" }));
    const doesAddUp = typed.plans.every((plan) => addsUp(plan, name));
    const hasOneOutput = typed.plans.length === 1;
    const gaugeWindowMillis = gaugeWindowOf(plans, name, labels);
    const standsIn = doesAddUp && hasOneOutput && gaugeWindowMillis > 0;
    return {
      id: ++this.#lastId,
      metric: rules,
      scope,
      fromMillis,
      isTracked: plans.length > 0,
      isPassedThrough,
      isKept: passesOriginals && !dropsSamples(matched),
      wasPassedThrough,
      isUntouched: scope.isEmpty && !this.#asksForName && plans.length === 0 && !wasPassedThrough,
      isUnfit,
      keeps: isOwn ? undefined : plans.length > 0 ? this.#rules.keptBy(metric, atMillis) : [],
      type,
      passedDespite,
      isInDoubt: isPassedThrough && !typed.isPassedOn,
      awaitsFamily: isSumOrCount(name) && ownType === undefined && typed.plans.length > 0,
      limited,
      passesAtLimit,
      passesIfLate: passesAtLimit && standsIn && limited.length > 0,
      addsUp: doesAddUp,
      hasOneOutput,
      continuesSeries: plans.some((plan) => resultKeysOf(plan).includes(labels)),
      gaugeWindowMillis,
      formerGaugeWindowMillis: hasResumed ? gaugeWindowOf(before.plans, name, labels) : 0,
    };
  }
}

/** Whether receivers can take the samples of a type as they are, unlike deltas and StatsD's. */
function isStorable(type: SeriesType | undefined): boolean {
  return type === undefined || /^(counter|gauge)(-histogram)?$/.test(type);
}

function isQuantile(series: SeriesRef): boolean {
  return series.key().includes("\n\bquantile\x12");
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
