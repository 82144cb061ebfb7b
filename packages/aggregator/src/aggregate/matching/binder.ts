import { labelledType, lastKeyOf, type Plan, planFor, type PlanOptions } from "@quorate/planner";
import {
  type AggregationVersion,
  type CompiledRules,
  type Metric,
  prometheusMetric,
} from "@quorate/rules";
import { decodeLabels, type FamilyMetadata, type SeriesKey } from "@quorate/samples";
import type { Output } from "../output.ts";
import type { OutputSet } from "../output-set.ts";
import type { Ownership } from "../../model/ownership.ts";
import { viewOf } from "../../series/interner.ts";
import { maxLabelBytes, type SeriesIndex } from "../../series/series-index.ts";
import type { SeriesRef } from "../../series/series-ref.ts";
import { ByteCache } from "./byte-cache.ts";
import { PlanTemplate } from "./plan-template.ts";
import { Binding, untypedSuffix } from "./binding.ts";
import { PassedSeries } from "./passed-series.ts";
import { RuleIndex, type Scope } from "./rule-index.ts";
import { type Selection, Selector, typeNumber } from "./selector.ts";
import { guessedTypeOf, MetricTypes, type SeriesType, type TypeException } from "./series-type.ts";
import { owningKeyOf } from "./stand-in.ts";

export interface BinderOptions extends PlanOptions {
  /** The rules that this instance currently knows, by namespace. */
  rules(): ReadonlyMap<string, CompiledRules>;
  /** Tells which output series belong to this instance's shards. */
  readonly ownership: Pick<Ownership, "has" | "signature">;
}

/** Cached results of matching, valid until rules or shards change. */
interface Caches {
  readonly rules: RuleIndex;
  readonly selector: Selector;
  /** Bindings by selection, series type and the ids of the labels that the rules keep. */
  bindings: ByteCache<Binding>;
  removedLabels: number;
  /** Plan templates by selection and series type; undefined where no template is possible. */
  readonly templates: Map<Selection, Map<SeriesType | undefined, PlanTemplate | undefined>>;
}

/** The caches are cleared when they exceed this size. */
const maxCacheBytes = 128 * 1024 * 1024;

/** An upper bound on how long windows wait for a sender that catches up. */
const maxCatchUpMillis = 3_600_000;

/** Raise it when the same rules give other plans, so that restored bindings are planned again. */
const planningVersion = 2;

const key = new Int32Array(maxLabelBytes / 8 + 3);
const keyBytes = viewOf(key);

/**
 * Finds the binding of each input series. A new series is looked up by the labels that its rules
 * keep, so rules are matched at most once for each output, not for each pod. A binding stays valid,
 * even through a restart, as long as the rules that can match its metric name stay the same.
 */
export class Binder {
  readonly types: MetricTypes = new MetricTypes();
  readonly passed: PassedSeries = new PassedSeries(this.types);
  readonly #options: BinderOptions;
  readonly #index: SeriesIndex;
  readonly #outputs: OutputSet;
  #caches: Caches | undefined;
  /** Incremented whenever bindings may have become invalid. */
  #generation = 0;

  constructor(options: BinderOptions, index: SeriesIndex, outputs: OutputSet) {
    this.#index = index;
    this.#options = options;
    this.#outputs = outputs;
  }

  /** Changes whenever bindings may have become invalid. */
  get generation(): number {
    return this.#generation;
  }

  /** Clears the cached matches. The caller must call it after each change of rules or shards. */
  invalidate(): void {
    this.#caches = undefined;
    this.#generation += 1;
  }

  /** Learns metric types from a batch's metadata. Call it before each batch. */
  begin(tenant: string, metadata: readonly FamilyMetadata[]): void {
    const caches = this.#current();
    if (caches.selector.sizeBytes + caches.bindings.sizeBytes > maxCacheBytes) {
      this.#caches = this.#createCaches(caches.rules);
    }
    this.types.forgetChanges();
    for (const each of metadata) if (this.types.learn(tenant, each)) this.#generation += 1;
  }

  /** Takes over what a leader has learnt about types. */
  adoptTypes(changes: readonly TypeException[]): void {
    for (const each of changes) if (this.types.set(each)) this.#generation += 1;
    this.types.forgetChanges();
  }

  /** Learns from the name and labels of a series what they say about the types of others. */
  notice(series: SeriesRef): void {
    this.#current().selector.notice(series);
  }

  /** The output series whose shard set passes a series through if it cannot be counted. */
  owningKeyOf(series: SeriesRef, selection: Selection, atMillis: number): SeriesKey | undefined {
    const key = series.key();
    const metric = prometheusMetric(decodeLabels(key));
    const { scope, type = "gauge" } = selection;
    const planned = { metric, key, stream: "", tenant: "", type, scope };
    const { plans } = planFor(
      this.#current().rules.match(metric, atMillis),
      planned,
      this.#options,
    );
    return owningKeyOf(plans, selection.metric.name);
  }

  /**
   * Whether a binding is valid for samples at `atMillis`. If so, the binding remembers the time
   * range around `atMillis` in which its rules do not change (its scope), which makes the next
   * check fast.
   */
  // Hot: test/bench/aggregator.
  revalidate(binding: Binding, atMillis: number): boolean {
    const isChecked = binding.generation === this.#generation;
    if (isChecked && binding.fromMillis <= atMillis && atMillis < binding.untilMillis) return true;
    const scope = this.#scopeOf(binding, atMillis);
    if (scope === undefined) return false;
    binding.scope = scope;
    binding.generation = this.#generation;
    return true;
  }

  /** Checks a binding like {@link Binder.revalidate}, but does not change it. */
  isCurrent(binding: Binding, atMillis: number): boolean {
    return this.#scopeOf(binding, atMillis) !== undefined;
  }

  /** The aggregation rules that match a series. */
  aggregationsOf(metric: Metric, atMillis: number): readonly AggregationVersion[] {
    return this.#current().rules.match(metric, atMillis).aggregations;
  }

  /**
   * Finds the rules that match a series.
   * @param statedType - The type that the request states, if any.
   */
  select(series: SeriesRef, statedType: SeriesType | undefined, atMillis: number): Selection {
    return this.#current().selector.select(series, statedType, atMillis);
  }

  /** A faster {@link Binder.select} for the series that the index has just failed to find. */
  selectNew(series: SeriesRef, statedType: SeriesType | undefined, atMillis: number): Selection {
    return this.#current().selector.select(series, statedType, atMillis, this.#index.missedLabels);
  }

  /** When the version of a rule with the cut-over `fromMillis` stops being in force. */
  endOf(rule: string, fromMillis: number): number {
    return this.#current().rules.endOf(rule, fromMillis);
  }

  /** Returns the binding of the series in `row`, and creates its outputs if they are missing. */
  bind(
    selection: Selection,
    row: number,
    tenant: string,
    statedType: SeriesType | undefined,
    atMillis: number,
  ): Binding {
    const { id, keeps, metric } = selection;
    const type = statedType ?? this.types.typeOf(tenant, metric.name);
    if (keeps === undefined) return this.#create(selection, row, tenant, statedType, atMillis);
    const caches = this.#current();
    // The id of a removed label can be reused, which would make cache keys wrong.
    if (caches.removedLabels !== this.#index.removedLabels) caches.bindings = new ByteCache();
    caches.removedLabels = this.#index.removedLabels;
    key[0] = id;
    key[1] = typeNumber(type);
    const end = 4 * this.#index.project(row, keeps, tenant !== "", key, 2);
    const binding = caches.bindings.get(keyBytes, 0, end);
    if (binding === undefined) {
      const created = this.#create(selection, row, tenant, statedType, atMillis);
      return caches.bindings.add(keyBytes, 0, end, created);
    }
    // The binding's outputs may have been removed as idle while no series used it.
    if (binding.rows === 0)
      binding.outputs = binding.outputs.map((each) => this.#outputs.revive(each));
    return binding;
  }

  /**
   * The time range around `atMillis` in which the binding's rules do not change; undefined if other
   * rules or another metric type apply at that time.
   */
  #scopeOf(binding: Binding, atMillis: number): Scope | undefined {
    const { name, hasNameLabel, tenant, statedType } = binding;
    // The series of a restored binding never pass through the selector.
    this.#notice(tenant, name);
    const scope = this.#current().selector.scopeAt(name, hasNameLabel, atMillis);
    const type = statedType ?? this.types.typeOf(tenant, name);
    if (signatureOf(scope, type) !== binding.signature) return undefined;
    return type === undefined || type === binding.type ? scope : undefined;
  }

  #create(
    selection: Selection,
    row: number,
    tenant: string,
    statedType: SeriesType | undefined,
    atMillis: number,
  ): Binding {
    const { metric, scope, isTracked, isPassedThrough, wasPassedThrough, isUnfit } = selection;
    const { name, hasNameLabel } = metric;
    const type = statedType ?? this.types.typeOf(tenant, name);
    const template = this.#current().templates.get(selection)?.get(type);
    const plans =
      template?.plansOf(this.#index, row, tenant) ??
      this.#match(selection, row, statedType, type, atMillis);
    let outputs: readonly Output[] = [];
    for (const plan of plans) {
      // Other shard sets wait for this one to close each window. So the plan's windows are
      // scheduled even if its output belongs to another shard.
      this.#outputs.groupOf(plan);
      if (!this.#options.ownership.has(lastKeyOf(plan))) continue;
      const output = this.#outputs.obtain(plan, 0);
      output.isRenamed ||= output.name !== name;
      // Opens the window at the cut-over, so that known series count in it even if their next
      // samples are later. An active output closes that window anyway, and would take it for the
      // end of its lag.
      if (
        !output.isActive &&
        scope.fromMillis >= Math.max(output.group.closedMillis, atMillis - maxCatchUpMillis)
      )
        output.windowAt(scope.fromMillis);
      if (!outputs.includes(output)) outputs = outputs.concat(output);
    }
    const binding = new Binding(
      {
        name,
        hasNameLabel,
        tenant,
        statedType,
        type: type ?? guessedTypeOf(name),
        signature: signatureOf(scope, type),
        isTracked,
        isPassedThrough,
        wasPassedThrough,
        isUnfit,
      },
      outputs,
    );
    binding.scope = scope;
    binding.generation = this.#generation;
    return binding;
  }

  /**
   * Computes a series' plans by matching the rules, and keeps them as a template for similar series
   * if possible.
   */
  #match(
    selection: Selection,
    row: number,
    statedType: SeriesType | undefined,
    type: SeriesType | undefined,
    atMillis: number,
  ): readonly Plan[] {
    const { rules, templates } = this.#current();
    const series = this.#index.read(row);
    const labels = series.key();
    const tags = decodeLabels(labels);
    const metric = prometheusMetric(tags);
    const matched = rules.match(metric, atMillis);
    const planned = {
      metric,
      key: labels,
      stream: series.stream(),
      tenant: series.tenant,
      type: statedType ?? labelledType(metric) ?? type,
      scope: selection.scope,
    };
    const { plans } = planFor(matched, planned, this.#options);
    if (selection.keeps === undefined || templates.get(selection)?.has(type) === true) return plans;
    const isCopied = !rules.setsLabelOf(metric, atMillis);
    const template = isCopied ? PlanTemplate.of(tags, matched.result, plans) : undefined;
    templates.set(selection, new Map(templates.get(selection)).set(type, template));
    return plans;
  }

  #notice(tenant: string, name: string, isQuantile = false): void {
    if (this.types.notice(tenant, name, isQuantile)) this.#generation += 1;
  }

  #current(): Caches {
    if (this.#caches !== undefined) return this.#caches;
    const { passesOriginals, latenessMillis, storagePolicies, ownership } = this.#options;
    const settings = [passesOriginals, latenessMillis, storagePolicies, ownership.signature];
    const salt = [planningVersion, ...settings];
    this.#caches = this.#createCaches(new RuleIndex(this.#options.rules(), JSON.stringify(salt)));
    return this.#caches;
  }

  #createCaches(rules: RuleIndex): Caches {
    const selector = new Selector(rules, this.#index, this.#options, {
      typeOf: (tenant, name) => this.types.typeOf(tenant, name),
      notice: (tenant, name, isQuantile) => this.#notice(tenant, name, isQuantile),
    });
    return { rules, selector, bindings: new ByteCache(), removedLabels: 0, templates: new Map() };
  }
}

function signatureOf({ signature }: Scope, type: SeriesType | undefined): string {
  return type === undefined ? signature + untypedSuffix : signature;
}
