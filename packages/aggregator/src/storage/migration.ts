/**
 * Converts a checkpoint in format 1, which earlier releases wrote, to the current state, so that
 * open windows and running totals continue after an upgrade.
 */
import { addStep, nameOfKey, type Plan, planOf } from "@quorate/planner";
import type { AggregationType } from "@quorate/rules";
import { Aggregation, type AggregationOptions } from "../aggregate/aggregation.ts";
import type { Output, SavedWindow } from "../aggregate/output.ts";
import type { OutputSet } from "../aggregate/output-set.ts";
import { createStatistics } from "../aggregate/statistics.ts";
import type { StepMemory } from "../aggregate/steps.ts";
import { Binding } from "../aggregate/matching/binding.ts";
import type { SeriesType } from "../aggregate/matching/series-type.ts";
import { absent } from "../series/interner.ts";
import { SeriesRef } from "../series/series-ref.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { OldOutput, OldPart, OldSeries } from "./format-1.ts";
import { statisticsCodec } from "../aggregate/value-codecs.ts";

/**
 * An output from the older checkpoint format 1 that awaits conversion. `rows` maps a window's end
 * and a slot in its values to the row of the series whose last value is in that slot.
 */
interface Pending {
  readonly old: OldOutput;
  readonly level: number;
  readonly rows: Map<string, number>;
  /** Whether the output's input series are native histograms. */
  hasHistograms: boolean;
}

/**
 * Collects the records of a checkpoint in the older format 1, and builds an {@link Aggregation}
 * from them.
 */
export class Migration {
  readonly #aggregation: Aggregation;
  readonly #pending: Pending[] = [];
  /**
   * Placeholder bindings. Their empty signature fits no rules, so each series is matched anew when
   * needed.
   */
  readonly #bindings = new Map<string, Binding>();

  constructor(options: AggregationOptions, outputs: OutputSet) {
    this.#aggregation = new Aggregation(options, { outputs });
  }

  add(part: OldPart): void {
    if (part.part === "series") {
      for (const at of part.keys.keys()) this.#addSeries(part, at);
      return;
    }
    for (const old of part.outputs) {
      const hasHistograms =
        old.histogramTotal !== undefined || old.windows.some((each) => each.histograms);
      this.#pending.push({ old, level: part.level, rows: new Map(), hasHistograms });
    }
  }

  finish(): Aggregation {
    for (const pending of this.#pending) {
      for (const plan of plansOf(pending)) {
        const output = this.#aggregation.outputs.obtain(plan, pending.level);
        if (output.firstEndMillis === Infinity) this.#fill(output, pending);
      }
    }
    this.#aggregation.noteClosed();
    return this.#aggregation;
  }

  #addSeries(part: OldSeries, at: number): void {
    const { table, bindings } = this.#aggregation;
    const key = part.keys[at] ?? "";
    const histogram = part.lastHistograms?.get(key);
    const state = new SeriesState();
    state.lastMillis = part.lastMillis[at] ?? -Infinity;
    state.lastValue = histogram?.count ?? part.lastValues[at] ?? Number.NaN;
    if (Number.isFinite(state.lastValue)) state.baseline = state.lastValue;
    const shares = part.shares[at] ?? [];
    // Checkpoint format 1 has no flag for staleness. The last sample was a staleness marker if it
    // is NaN, or if it is newer than a window that has the series' last value.
    const hasEnded =
      Number.isNaN(state.lastValue) || shares.some(([, end]) => end <= state.lastMillis);
    state.flags = seriesFlags.mayHaveEnded | (hasEnded ? seriesFlags.hasEnded : 0);
    const kind = part.kinds[at] ?? "gauge";
    state.owner = bindings.move(
      absent,
      this.#bindingOf(key, histogram ? `${histogram.kind}-histogram` : kind),
    );
    const series = SeriesRef.of(key);
    if (table.index.find(series) !== absent) throw new TypeError("a series is there twice");
    const row = table.add(series, state);
    if (histogram !== undefined) table.histograms.set(row, histogram);
    for (const [output, endMillis, slot] of shares) {
      const pending = this.#pending[output];
      if (pending === undefined) continue;
      pending.hasHistograms ||= histogram !== undefined;
      if (!hasEnded) pending.rows.set(`${endMillis} ${slot}`, row);
    }
  }

  #bindingOf(key: string, type: SeriesType): Binding {
    const name = nameOfKey(key);
    const id = `${type} ${name}`;
    const common = { name, hasNameLabel: true, tenant: "", statedType: type, type, signature: "" };
    const disposition = {
      isTracked: true,
      isPassedThrough: false,
      wasPassedThrough: false,
      isUnfit: false,
    };
    const binding = this.#bindings.get(id) ?? new Binding({ ...common, ...disposition }, []);
    this.#bindings.set(id, binding);
    return binding;
  }

  #fill(output: Output, { old, rows }: Pending): void {
    const { plan } = output;
    const memories = memoriesOf(old, plan);
    const hasResults = memories.some(() => true) || old.histogramTotal !== undefined;
    const saved = old.windows.flatMap(({ endMillis, statistics }): SavedWindow[] => {
      if (plan.kind !== "sample-statistics") return [];
      const accumulator = statisticsCodec.write(statistics ?? createStatistics([]));
      return [{ endMillis, liveSeries: 0, accumulator }];
    });
    output.restore({
      plan,
      windows: saved,
      memories,
      histogramTotal: old.histogramTotal,
      activeMillis: output.group.closedMillis,
      openResults: hasResults ? 2 ** plan.aggregations.length - 1 : 0,
      isLive: false,
      isRenamed: false,
    });
    if (plan.kind === "sample-statistics") return;
    for (const { endMillis, values, histograms = new Map() } of old.windows) {
      const window = output.windowAt(endMillis - 1);
      for (const [key, histogram] of histograms) window.accumulator.addHistogram?.(histogram, key);
      for (const [slot, value] of values.entries()) {
        const row = rows.get(`${endMillis} ${slot}`);
        // Skip a series' last value: closing the window adds it, unless a newer sample arrives
        // first.
        if (output.consumes === "latest" && row !== undefined) continue;
        if (output.consumes === "latest") window.liveSeries += 1;
        window.accumulator.add(value, 1, row ?? -1 - slot, endMillis);
      }
    }
  }
}

/**
 * The plans that replace an output from checkpoint format 1. That format computed a sum and other
 * aggregations in one output; the sum may now need an output of its own.
 */
function plansOf({ old, hasHistograms }: Pending): readonly Plan[] {
  const { key, windowMillis, mode, aggregations: all, steps } = old.plan;
  const plan = (kind: Plan["kind"], aggregations: readonly AggregationType[]): readonly Plan[] => {
    const isTotal = mode === "counter" && aggregations.includes("Sum");
    const typeLabel = all.length > 1 ? "agg" : "none";
    const made = {
      kind,
      aggregations,
      typeLabel,
      steps: isTotal ? [addStep, ...steps] : steps,
    } as const;
    const timing = {
      windowMillis,
      delayMillis: 0,
      hold: undefined,
      storagePolicies: [],
      isFinest: true,
    };
    return aggregations.length === 0 ? [] : [planOf(key, "", "", made, timing)];
  };
  const sum = all.filter((type) => type === "Sum");
  const others = all.filter((type) => type !== "Sum");
  if (hasHistograms) {
    if (mode === "gauge") return plan("histogram-latest", sum);
    if (mode !== "samples" || sum.length > 0) return plan("histogram-growth", sum);
    return plan("histogram-latest", all.includes("Last") ? ["Last"] : []);
  }
  if (mode === "samples") return plan("sample-statistics", all);
  return [
    ...plan(mode === "gauge" ? "latest-sum" : "growth-sum", sum),
    ...plan(mode === "increases" ? "growth-statistics" : "sample-statistics", others),
  ];
}

function memoriesOf(
  { plan: old, memories }: OldOutput,
  { aggregations, steps }: Plan,
): StepMemory[] {
  const moved: StepMemory[] = [];
  const stride = old.steps.length + 1;
  for (const [index, type] of aggregations.entries()) {
    for (const place of steps.keys()) {
      // Checkpoint format 1 kept the running total after the steps; now it is the first step.
      const oldPlace = steps.length === stride ? (place + stride - 1) % stride : place;
      const memory =
        memories[old.aggregations.findIndex((each) => each === type) * stride + oldPlace];
      if (memory !== undefined) moved[index * steps.length + place] = memory;
    }
  }
  return moved;
}
