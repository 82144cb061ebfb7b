/** Records that both formats of the state have. The strings in this file are the format. */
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

/** A native histogram. */
export const histogramCodec: Codec<NativeHistogram> = record<NativeHistogram>({
  kind: ["kind", oneOf("counter", "delta", "gauge")],
  hasReset: ["hasReset", boolean],
  count: ["count", number],
  sum: ["sum", number],
  schema: ["schema", number],
  zeroThreshold: ["zeroThreshold", number],
  zeroCount: ["zeroCount", number],
  positive: ["positive", buckets],
  negative: ["negative", buckets],
});

const exactSum = record<ExactSum>({ high: ["high", number], low: ["low", number] });

/** Values of which quantiles are asked for. */
export const sketchCodec: Codec<QuantileSketch> = record<QuantileSketch>({
  count: ["count", number],
  values: ["values", optional(list(number))],
  positive: ["positive", map(number, number)],
  negative: ["negative", map(number, number)],
  zeros: ["zeros", number],
});

/** Statistics of a window. */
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

/** The aggregations of a plan. */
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

/** The steps of a plan. */
export const stepsCodec: Codec<readonly AppliedOp[]> = list(step);

/** What the steps of an output remember. */
export const memoriesCodec: Codec<StepMemory[]> = sparseList(
  record<StepMemory>({
    total: ["total", number],
    previous: ["previous", number],
    previousMillis: ["previousMillis", number],
  }),
);

/** It is used as an index. */
export const levelCodec: Codec<number> = plain(
  "a level below 65536",
  (value): value is number => typeof value === "number" && value === (value & 0xffff),
);
