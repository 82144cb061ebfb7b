/** The outputs and series of format 1, as far as they are needed to migrate them. Only read. */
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

/** Outputs come before series. */
export type OldPart = OldOutputs | OldSeries;

/** Some of the outputs of one level. */
export interface OldOutputs {
  readonly part: "outputs";
  readonly level: number;
  readonly outputs: readonly OldOutput[];
}

/** One output made all aggregations of a rule. */
export interface OldOutput {
  readonly plan: {
    readonly key: SeriesKey;
    readonly windowMillis: number;
    /**
     * What a series has in {@link OldWindow.values}. `increases`: its growth, for all aggregations.
     * `counter`: its growth, for a sum that is a running total. `gauge`: its last value, for the sum.
     */
    readonly mode: "increases" | "counter" | "gauge" | "samples";
    readonly aggregations: readonly AggregationType[];
    readonly steps: readonly AppliedOp[];
  };
  readonly windows: readonly OldWindow[];
  /** By aggregation: one for each step, and then one for the total of counters. */
  readonly memories: StepMemory[];
  readonly histogramTotal: NativeHistogram | undefined;
}

/** An open window. */
export interface OldWindow {
  readonly endMillis: number;
  readonly values: readonly number[];
  readonly statistics: Statistics | undefined;
  readonly histograms: ReadonlyMap<SeriesKey, NativeHistogram> | undefined;
}

/** The number of an output in the order of the state, the end of a window, and a place in its values. */
export type OldShare = readonly [output: number, endMillis: number, slot: number];

/** Lists of equal length, one element for each series. */
export interface OldSeries {
  readonly part: "series";
  readonly keys: readonly SeriesKey[];
  readonly kinds: readonly SeriesKind[];
  /** Also of staleness markers. */
  readonly lastMillis: readonly number[];
  readonly lastValues: readonly number[];
  readonly lastHistograms: ReadonlyMap<SeriesKey, NativeHistogram> | undefined;
  /** Where its last value has gone. */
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

/** The records `outputs` and `series` of format 1. */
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
