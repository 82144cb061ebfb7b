/**
 * Reads the outputs and series of checkpoint format 1, which earlier releases wrote, so that they
 * can be migrated. This release never writes that format.
 */
import type { AggregationType, AppliedOp } from "@quorate/rules";
import type { NativeHistogram, SeriesKey, SeriesKind } from "@quorate/samples";
import type { Statistics } from "../aggregate/statistics.ts";
import type { StepMemory } from "../aggregate/steps.ts";
import {
  type Codec,
  list,
  map,
  number,
  numbers,
  oneOf,
  optional,
  record,
  text,
  union,
} from "../model/record-codec.ts";
import {
  aggregationsCodec,
  histogramCodec,
  levelCodec,
  memoriesCodec,
  statisticsCodec,
  stepsCodec,
} from "../aggregate/value-codecs.ts";

/** One record of a checkpoint in the older format 1. All outputs come before the series. */
export type OldPart = OldOutputs | OldSeries;

/** A batch of outputs that are on the same level of a rollup pipeline. */
export interface OldOutputs {
  readonly part: "outputs";
  readonly level: number;
  readonly outputs: readonly OldOutput[];
}

/**
 * An output in the older checkpoint format 1, where a single output computed all aggregations of a
 * rule.
 */
export interface OldOutput {
  readonly plan: {
    readonly key: SeriesKey;
    readonly windowMillis: number;
    /**
     * What {@link OldWindow.values} holds for each input series:
     * - `increases`: its increase, used by all aggregations.
     * - `counter`: its increase, used by a sum that is a running total.
     * - `gauge`: its last value, used by the sum.
     */
    readonly mode: "increases" | "counter" | "gauge" | "samples";
    readonly aggregations: readonly AggregationType[];
    readonly steps: readonly AppliedOp[];
  };
  readonly windows: readonly OldWindow[];
  /**
   * The state of the steps. Each aggregation has one entry per step, then one for the running
   * total.
   */
  readonly memories: StepMemory[];
  readonly histogramTotal: NativeHistogram | undefined;
}

/** A window that was open when the state was saved. */
export interface OldWindow {
  readonly endMillis: number;
  readonly values: readonly number[];
  readonly statistics: Statistics | undefined;
  readonly histograms: ReadonlyMap<SeriesKey, NativeHistogram> | undefined;
}

/**
 * Where a series' last value went: the output's index in the state, the window, and the index in
 * its values.
 */
export type OldShare = readonly [output: number, endMillis: number, slot: number];

/** A batch of input series, as parallel arrays with one element for each series. */
export interface OldSeries {
  readonly part: "series";
  readonly keys: readonly SeriesKey[];
  readonly kinds: readonly SeriesKind[];
  /** The timestamp of each series' last sample, which may be a staleness marker. */
  readonly lastMillis: readonly number[];
  readonly lastValues: readonly number[];
  readonly lastHistograms: ReadonlyMap<SeriesKey, NativeHistogram> | undefined;
  /** The windows to which each series' last value contributed. */
  readonly shares: readonly (readonly OldShare[])[];
}

const histograms = optional<ReadonlyMap<string, NativeHistogram>>(map(text, histogramCodec));

const window = record<OldWindow>({
  endMillis: ["endMillis", number],
  values: ["values", list(number)],
  statistics: ["statistics", optional(statisticsCodec)],
  histograms: ["histograms", histograms],
});

const plan = record<OldOutput["plan"]>({
  key: ["key", text],
  windowMillis: ["windowMillis", number],
  mode: ["mode", oneOf("increases", "counter", "gauge", "samples")],
  aggregations: ["aggregations", aggregationsCodec],
  steps: ["steps", stepsCodec],
});

const output = record<OldOutput>({
  plan: ["plan", plan],
  windows: ["windows", list(window)],
  memories: ["memories", memoriesCodec],
  histogramTotal: ["histogramTotal", optional(histogramCodec)],
});

/** The codec of the records `outputs` and `series` in the older checkpoint format 1. */
export const oldPartCodec: Codec<OldPart> = union<"part", OldPart>("part", {
  outputs: record({
    part: ["part", oneOf("outputs")],
    level: ["level", levelCodec],
    outputs: ["outputs", list(output)],
  }),
  series: record({
    part: ["part", oneOf("series")],
    keys: ["keys", list(text)],
    kinds: ["kinds", list(oneOf("counter", "delta", "gauge", "timer"))],
    lastMillis: ["lastMillis", list(number)],
    lastValues: ["lastValues", list(number)],
    lastHistograms: ["lastHistograms", histograms],
    shares: ["contributions", list<readonly OldShare[]>(list(numbers<OldShare>(3)))],
  }),
});
