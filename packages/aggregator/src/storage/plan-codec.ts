/**
 * How a plan is stored in a checkpoint. The strings in this file are the stored format: keep them.
 */
import {
  type Feed,
  type Hold,
  outputKindNames,
  type Plan,
  planOf,
  type Statistic,
} from "@quorate/planner";
import { aggregationTypes, rangeFunctions } from "@quorate/rules";
import {
  boolean,
  type Codec,
  fieldOf,
  list,
  number,
  numbers,
  oneOf,
  optional,
  plain,
  record,
  shared,
  text,
  union,
} from "../model/record-codec.ts";
import { stepsCodec } from "../aggregate/value-codecs.ts";

const statistics = new Set<unknown>([...aggregationTypes, "Stddev", "Stdvar", "Unique"]);
const statistic = plain(
  "a statistic",
  (value): value is Statistic =>
    statistics.has(value) || (typeof value === "string" && /^Q[\d.e-]+$/.test(value)),
);

const collecting = {
  kind: ["kind", oneOf(...outputKindNames)],
  aggregations: ["aggregations", list(statistic)],
} as const;

const feed = union<"type", Feed>("type", {
  series: record({
    type: ["type", oneOf("series")],
    ...collecting,
    quantity: ["quantity", oneOf("samples", "window-rate", "presence", ...rangeFunctions)],
    rangeMillis: ["rangeMillis", number],
    replicaLabel: ["replicaLabel", text],
    dedupMillis: ["dedupMillis", number],
    isDelta: ["isDelta", boolean],
    rule: ["rule", text],
    sinceMillis: ["sinceMillis", number],
  }),
  cap: record({
    type: ["type", oneOf("cap")],
    ...collecting,
    maxSeries: ["maxSeries", number],
    rule: ["rule", text],
    labels: ["labels", list(text)],
  }),
  buckets: record({ type: ["type", oneOf("buckets")], ...collecting }),
});

const shape = shared<Omit<Plan, "key" | "stream">>({
  tenant: ["tenant", text],
  windowMillis: ["windowMillis", number],
  delayMillis: ["delayMillis", number],
  hold: ["hold", optional(numbers<Hold>(2))],
  ...collecting,
  typeLabel: ["typeLabel", oneOf("none", "agg", "quantile")],
  steps: ["steps", stepsCodec],
  feeds: ["feeds", optional<readonly Feed[]>(list(feed))],
  isShardedByName: ["isShardedByName", optional(plain("true", (value) => value === true))],
  keepsTotal: ["keepsTotal", optional(plain("true", (value) => value === true))],
  storagePolicies: ["storagePolicies", list(text)],
  isFinest: ["isFinest", boolean],
});

/** The codec of a plan. Plans that differ only in labels and stream store all other fields once. */
export const planCodec: Codec<Plan> = {
  write: (value) => [value.key, value.stream, shape.write(value)],
  read: (stored) => {
    const key = text.read(fieldOf(stored, "0"));
    const stream = text.read(fieldOf(stored, "1"));
    const read = shape.read(fieldOf(stored, "2"));
    return planOf(key, stream, read.tenant, read, read);
  },
};
