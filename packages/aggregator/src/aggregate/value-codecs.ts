/**
 * Codecs for values that checkpoint formats 1 and 2 both contain. The field names in this file are
 * written to disk and must not change.
 */
import {
  aggregationTypes,
  type AggregationType,
  type AppliedOp,
  transformations,
} from "@quorate/rules";
import type { Buckets, NativeHistogram } from "@quorate/samples";
import type { ExactSum } from "./exact-sum.ts";
import type { QuantileSketch } from "./quantile-sketch.ts";
import type { Statistics } from "./statistics.ts";
import type { StepMemory } from "./steps.ts";
import {
  boolean,
  type Codec,
  list,
  map,
  number,
  oneOf,
  optional,
  plain,
  record,
  sparseList,
  text,
  union,
} from "../model/record-codec.ts";

const buckets = record<Buckets>({
  indexes: ["indexes", list(number)],
  counts: ["counts", list(number)],
});

const histogram = record<NativeHistogram>({
  kind: ["kind", oneOf("counter", "delta", "gauge")],
  hasReset: ["hasReset", boolean],
  count: ["count", number],
  sum: ["sum", number],
  schema: ["schema", number],
  customValues: ["customValues", optional<readonly number[]>(list(number))],
  zeroThreshold: ["zeroThreshold", number],
  zeroCount: ["zeroCount", number],
  positive: ["positive", buckets],
  negative: ["negative", buckets],
});

/** The codec of a native histogram. Only one with custom buckets has the field `customValues`. */
export const histogramCodec: Codec<NativeHistogram> = {
  write: histogram.write,
  read: (stored) => {
    const { customValues, ...others } = histogram.read(stored);
    return customValues === undefined ? others : { ...others, customValues };
  },
};

const exactSum = record<ExactSum>({ high: ["high", number], low: ["low", number] });

export const sketchCodec: Codec<QuantileSketch> = record<QuantileSketch>({
  count: ["count", number],
  values: ["values", optional(list(number))],
  positive: ["positive", map(number, number)],
  negative: ["negative", map(number, number)],
  zeros: ["zeros", number],
});

export const statisticsCodec: Codec<Statistics> = record<Statistics>({
  count: ["count", number],
  sum: ["sum", exactSum],
  squares: ["squares", exactSum],
  min: ["min", number],
  max: ["max", number],
  last: ["last", number],
  lastMillis: ["lastMillis", number],
  sketch: ["sketch", optional(sketchCodec)],
});

export const aggregationsCodec: Codec<readonly AggregationType[]> = list(
  oneOf(...aggregationTypes),
);

const step = union<"type", AppliedOp>("type", {
  transformation: record({
    type: ["type", oneOf("transformation")],
    transformation: ["transformation", oneOf(...transformations)],
  }),
  rollup: record({
    type: ["type", oneOf("rollup")],
    id: ["id", text],
    aggregations: ["aggregations", aggregationsCodec],
  }),
});

export const stepsCodec: Codec<readonly AppliedOp[]> = list(step);

/** The state of an output's steps, such as its running totals. */
export const memoriesCodec: Codec<StepMemory[]> = sparseList(
  record<StepMemory>({
    total: ["total", number],
    previous: ["previous", number],
    previousMillis: ["previousMillis", number],
  }),
);

/**
 * An output's position in a chain of outputs that feed each other. It is range-checked because it
 * is used as an array index.
 */
export const levelCodec: Codec<number> = plain(
  "a level below 65536",
  (value): value is number => typeof value === "number" && value === (value & 0xffff),
);
