/**
 * Finds the shards of an input series' outputs, without keeping anything of the series. Series that
 * the same rules match have outputs that differ only in the values of the kept labels, so the first
 * one gives a shape:
 *
 * ```text
 * first series    latency_bucket{job="a",le="1",pod="x"}    its shard is that of latency{job="a"}
 * shape                                                     latency{the label at position 1}
 * ```
 */
import { ShardHasher, shardOf } from "@quorate/placement";
import { type Plan, planFor, type PlanOptions, resultKeysOf, lastKeyOf } from "@quorate/planner";
import { type CompiledRules, prometheusMetric, type Tag } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import { RuleIndex } from "../aggregate/matching/rule-index.ts";
import { type Selection, Selector, type TypeSource } from "../aggregate/matching/selector.ts";
import { type SeriesType, typeLabel } from "../aggregate/matching/series-type.ts";
import { shardKeyOf } from "../model/ownership.ts";
import { viewOf } from "../series/interner.ts";
import { maxLabelBytes, SeriesIndex } from "../series/series-index.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import { LabelPlaces } from "./label-places.ts";

/** The labels that decide a shard, in order. */
type Shape = readonly Piece[];

/**
 * The input labels from position `first` to before `end`, or else the `end` bytes of a label that a
 * rule sets.
 */
interface Piece {
  readonly given: DataView | undefined;
  readonly first: number;
  end: number;
}

/** What all series of one selection have in common. */
interface Outputs {
  /**
   * The shapes of the outputs; undefined if label values change more than the label sets, so that
   * each series must be planned.
   */
  readonly shapes: readonly Shape[] | undefined;
  /** Whether an output has the labels of the input series. */
  readonly continuesSeries: boolean;
}

/** A router plans as if pass-through were on, since its instances may differ in that. */
const options: PlanOptions = { passesOriginals: true, latenessMillis: 0 };

/**
 * Only the instances know the senders' metadata. So a router takes every series for typed, and the
 * shard set of its result passes it through if it is not.
 */
const typed: TypeSource = { typeOf: () => "gauge", notice: () => undefined };

/** Matches series against one state of the rules. */
export class ShardFinder {
  /** The window lengths of the outputs so far. */
  readonly windowsMillis: Set<number> = new Set();
  readonly selector: Selector;
  readonly #rules: RuleIndex;
  readonly #outputs: (Outputs | undefined)[] = [];
  readonly #hasher = new ShardHasher();
  readonly #places = new LabelPlaces();
  /**
   * Says for each label of a selection's series whether rules can depend on its value, by the
   * selection's id.
   */
  readonly #reads: (readonly boolean[] | undefined)[] = [];
  /** The selection of the series in `#places`, and the type that it was made for. */
  #last: Selection | undefined;
  #lastType: SeriesType | undefined;

  constructor(namespaces: ReadonlyMap<string, CompiledRules>) {
    this.#rules = new RuleIndex(namespaces, "");
    this.selector = new Selector(this.#rules, new SeriesIndex(), options, typed);
  }

  /**
   * Works like {@link Selector.select}, and is faster for a series that resembles the one before
   * it.
   */
  // Hot: test/bench/aggregator.
  select(series: SeriesRef, type: SeriesType | undefined, atMillis: number): Selection {
    const last = this.#last;
    if (last !== undefined && type === this.#lastType) {
      const isInScope = last.scope.fromMillis <= atMillis && atMillis < last.scope.untilMillis;
      if (isInScope && this.#places.moveIfAlike(series, this.#reads[last.id] ?? [])) return last;
    }
    const selection = this.selector.select(series, type, atMillis);
    // The selector needs only the name of a series that no rule can match.
    this.#last = selection.scope.isEmpty ? undefined : selection;
    this.#lastType = type;
    if (selection.scope.isEmpty) return selection;
    this.#places.offsetsOf(series);
    this.#reads[selection.id] ??= decodeLabels(series.key()).map(
      ({ name }) => name === "__name__" || this.#rules.reads(name),
    );
    return selection;
  }

  /** Forgets the last series. The caller must call it before the bytes of that series change. */
  endBatch(): void {
    this.#last = undefined;
    this.#places.clear();
  }

  /**
   * Appends the shard of each output of a series to `shards`.
   *
   * @param selection - The series' selection for `type` at `atMillis`.
   */
  // Hot: test/bench/aggregator.
  addShards(
    series: SeriesRef,
    selection: Selection,
    type: SeriesType | undefined,
    atMillis: number,
    shardCount: number,
    shards: number[],
  ): void {
    const { shapes } = this.#outputsOf(series, selection, type, atMillis);
    if (shapes === undefined) {
      for (const plan of this.#plansOf(series, selection, type, atMillis))
        shards.push(shardOf(shardKeyOf(lastKeyOf(plan)), shardCount));
      return;
    }
    const hasher = this.#hasher;
    const offsets = this.#places.offsetsOf(series);
    for (const shape of shapes) {
      for (const { given, first, end } of shape) {
        if (given === undefined) hasher.add(series.bytes, offsets[first] ?? 0, offsets[end] ?? 0);
        else hasher.add(given, 0, end);
      }
      shards.push(hasher.finish(shardCount));
    }
  }

  /**
   * Whether an output goes on under the series' own labels, so that the series needs no staleness
   * marker.
   */
  continuesSeries(
    series: SeriesRef,
    selection: Selection,
    type: SeriesType | undefined,
    atMillis: number,
  ): boolean {
    return this.#outputsOf(series, selection, type, atMillis).continuesSeries;
  }

  #outputsOf(
    series: SeriesRef,
    selection: Selection,
    type: SeriesType | undefined,
    atMillis: number,
  ): Outputs {
    const known = this.#outputs[selection.id];
    if (known !== undefined) return known;
    const own = series.key();
    const labels = decodeLabels(own);
    const plans = this.#plansOf(series, selection, type, atMillis);
    for (const { windowMillis } of plans) this.windowsMillis.add(windowMillis);
    const keys = [...new Set(plans.map((plan) => shardKeyOf(lastKeyOf(plan))))];
    const isCopied =
      !this.#rules.setsLabelOf(prometheusMetric(labels), atMillis) &&
      keys.every((each) => hasPlainLabels(each, labels));
    return (this.#outputs[selection.id] = {
      shapes: isCopied ? keys.map((each) => shapeOf(each, labels)) : undefined,
      continuesSeries: plans.some((plan) => resultKeysOf(plan).includes(own)),
    });
  }

  /**
   * A series without a stated type is planned both ways, as only the instances know the sender's
   * metadata.
   */
  #plansOf(
    series: SeriesRef,
    { scope }: Selection,
    statedType: SeriesType | undefined,
    atMillis: number,
  ): readonly Plan[] {
    const labels = series.key();
    const metric = prometheusMetric(decodeLabels(labels));
    const matched = this.#rules.match(metric, atMillis);
    const types: readonly SeriesType[] = statedType ? [statedType] : ["counter", "gauge"];
    return types.flatMap(
      (type) =>
        planFor(matched, { metric, key: labels, stream: "", tenant: "", type, scope }, options)
          .plans,
    );
  }
}

/**
 * Whether each label of an output is either a copy of the input's, or the same for all input
 * series.
 */
function hasPlainLabels(output: SeriesKey, input: readonly Tag[]): boolean {
  const valueOf = (name: string): string | undefined =>
    input.find((label) => label.name === name)?.value;
  if (valueOf(typeLabel) !== undefined || output.length > 2 * maxLabelBytes) return false;
  return decodeLabels(output).every(({ name, value }) => {
    // A label in the way of a rule's own is renamed with as many `exported_` as it takes.
    const isRenamed = input.some(
      (label) =>
        label.value === value && name.startsWith("exported_") && name.endsWith(`_${label.name}`),
    );
    return name === "__name__" || (!isRenamed && (valueOf(name) ?? value) === value);
  });
}

function shapeOf(output: SeriesKey, input: readonly Tag[]): Shape {
  const pieces: Piece[] = [];
  for (const label of decodeLabels(output)) {
    const first = input.findIndex(({ name }) => name === label.name);
    const last = pieces.at(-1);
    if (first < 0 || label.name === "__name__") {
      const given = viewOf(Buffer.from(encodeLabels([label]), "latin1"));
      pieces.push({ given, first: 0, end: given.byteLength });
    } else if (last?.given === undefined && last?.end === first) last.end += 1;
    else pieces.push({ given: undefined, first, end: first + 1 });
  }
  return pieces;
}
