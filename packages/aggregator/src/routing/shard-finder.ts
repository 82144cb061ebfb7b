/**
 * Finds the shards of an input series' outputs, without keeping anything of the series. Series that the same
 * rules match have outputs that differ only in the values of the kept labels, so the first one gives a shape:
 *
 * ```text
 * first series    latency_bucket{job="a",le="1",pod="x"}    its shard is that of latency{job="a"}
 * shape                                                     latency{the label at position 1}
 * ```
 */
import { shardOf } from "@quorate/placement";
import { shardOfBytes } from "@quorate/placement/internal";
import { type Plan, planFor, type PlanOptions, resultKeysOf, lastKeyOf } from "@quorate/planner";
import { type CompiledRules, prometheusMetric, type Tag } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import { RuleIndex } from "../aggregate/matching/rule-index.ts";
import { type Selection, Selector } from "../aggregate/matching/selector.ts";
import { type SeriesType, typeLabel } from "../aggregate/matching/series-type.ts";
import { shardKeyOf } from "../model/ownership.ts";
import { copyBytes, viewOf } from "../series/interner.ts";
import { maxLabelBytes, SeriesIndex } from "../series/series-index.ts";
import { fieldEnd, type SeriesRef } from "../series/series-ref.ts";

/** The labels that decide a shard: the position of an input label, or the bytes of a label that a rule sets. */
type Shape = readonly (number | DataView)[];

/** What all series of one selection have in common. */
interface Outputs {
  /** The shapes of the outputs; undefined if label values change more than the label sets, so that each series must be planned. */
  readonly shapes: readonly Shape[] | undefined;
  /** Whether an output has the labels of the input series. */
  readonly continuesSeries: boolean;
}

/** A router plans as if pass-through were on. An instance that has it off ignores what it then gets. */
const options: PlanOptions = { passesOriginals: true, latenessMillis: 0 };

const key = viewOf(new Uint8Array(4 * maxLabelBytes));
const offsets = new Int32Array(maxLabelBytes / 8 + 2);

/** Matches series against one state of the rules. */
export class ShardFinder {
  /** The window lengths of the outputs so far. */
  readonly windowsMillis: Set<number> = new Set();
  readonly selector: Selector;
  readonly #rules: RuleIndex;
  readonly #outputs: (Outputs | undefined)[] = [];

  constructor(namespaces: ReadonlyMap<string, CompiledRules>) {
    this.#rules = new RuleIndex(namespaces, "");
    this.selector = new Selector(this.#rules, new SeriesIndex(), options, () => undefined);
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
    const { bytes, end } = series;
    let count = 0;
    for (let at = series.begin; at < end; at = fieldEnd(bytes, at)) offsets[count++] = at;
    offsets[count] = end;
    for (const shape of shapes) {
      let length = 0;
      for (const part of shape) {
        length =
          typeof part === "number"
            ? copyBytes(bytes, offsets[part] ?? 0, offsets[part + 1] ?? 0, key, length)
            : copyBytes(part, 0, part.byteLength, key, length);
      }
      shards.push(shardOfBytes(key, length, shardCount));
    }
  }

  /** Whether an output goes on under the series' own labels, so that the series needs no staleness marker. */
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

  /** A series without a stated type is planned both ways, as only the instances know the sender's metadata. */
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

/** Whether each label of an output is either a copy of the input's, or the same for all input series. */
function hasPlainLabels(output: SeriesKey, input: readonly Tag[]): boolean {
  const valueOf = (name: string): string | undefined =>
    input.find((label) => label.name === name)?.value;
  if (valueOf(typeLabel) !== undefined || output.length > 2 * maxLabelBytes) return false;
  return decodeLabels(output).every(({ name, value }) => {
    const isRenamed = name.startsWith("exported_") && valueOf(name.slice(9)) === value;
    return name === "__name__" || (!isRenamed && (valueOf(name) ?? value) === value);
  });
}

function shapeOf(output: SeriesKey, input: readonly Tag[]): Shape {
  return decodeLabels(output).map((label) => {
    const place = input.findIndex(({ name }) => name === label.name);
    const isGiven = place < 0 || label.name === "__name__";
    return isGiven ? viewOf(Buffer.from(encodeLabels([label]), "latin1")) : place;
  });
}
