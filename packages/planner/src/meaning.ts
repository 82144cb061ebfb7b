import { formatMillis, type Metric } from "@quorate/rules";
import type { Plan } from "./plan.ts";
import type { OutputKindName, SeriesFeed, Statistic } from "./output-spec.ts";

/** Describes what the values of an output series mean, for the reports of `quoratectl rules`. */
export interface Meaning {
  /**
   * A description such as `Sum of values, every 1m`. Outputs computed differently have different
   * texts.
   */
  readonly text: string;
  readonly intervalMillis: number;
  /** How much later the output is sent than outputs with the aggregator's default lateness. */
  readonly delayMillis: number;
  /**
   * The equivalent plain aggregation, such as `sum` over a counter's values; undefined if there is
   * none.
   */
  readonly simple:
    | {
        readonly output: "sum" | "min" | "max" | "avg" | "last";
        readonly over: "values" | "samples";
        readonly type: "counter" | "gauge";
      }
    | undefined;
}

const collected: Readonly<Record<OutputKindName, string>> = {
  "growth-sum": "increase",
  "growth-sum-with-first": "increase with first values",
  "growth-sum-without-first": "increase without first values",
  "growth-statistics": "increase",
  "latest-sum": "values",
  "latest-values": "values",
  "sample-statistics": "samples",
  "sample-values": "samples",
  "sample-quantiles": "samples",
  "number-statistics": "samples",
  "distinct-count": "distinct members",
  "histogram-growth": "increase",
  "histogram-latest": "values",
  "series-samples": "samples",
  "bucket-counts": "samples in each bucket",
};

const outputs = new Map<Statistic, NonNullable<Meaning["simple"]>["output"]>([
  ["Sum", "sum"],
  ["Min", "min"],
  ["Max", "max"],
  ["Mean", "avg"],
  ["Last", "last"],
]);

/**
 * Describes the output series that a chain of plans computes from an input series.
 *
 * @param plans - The chain: first the plan that ingests the input series, last the one whose
 *   results are sent.
 */
export function meaningOf(
  input: Metric,
  [first, ...others]: readonly [Plan, ...Plan[]],
  statistic: Statistic,
): Meaning {
  const feed = first.feeds?.find((each) => each.type === "series");
  const cap = first.feeds?.find((each) => each.type === "cap");
  const main = feed === undefined ? first : (others[0] ?? first);
  // Choose the stages that the text mentions: all stages of an M3 pipeline, but of an aggregation
  // rule only the stage that aggregates across series.
  const stages = first.feeds === undefined ? [first, ...others] : [main];
  const statisticOf = ({ aggregations: [only = statistic, other] }: Plan): Statistic =>
    other === undefined ? only : statistic;
  const quantity = quantityOf(feed) ?? collected[main.kind];
  const replica = input.labels.find(({ name }) => name === feed?.replicaLabel)?.name;
  const isTotal =
    stages.length === 1 && quantity.startsWith("increase") && stepsOf(first) === "Add";
  const parts = stages.map((plan, index) => {
    const steps = isTotal ? ", as a counter" : stepsOf(plan).replace(/^./, ", then $&");
    return `${statisticOf(plan)}${index === 0 ? ` of ${quantity}` : ""}${steps}`;
  });
  const text = [
    `${parts.join(", then ")}, every ${formatMillis(first.windowMillis)}`,
    ...(replica === undefined ? [] : [`deduplicated by ${replica}`]),
    ...(feed?.dedupMillis
      ? [`deduplicated to one sample per ${formatMillis(feed.dedupMillis)}`]
      : []),
    ...(first.keepsTotal ? ["with the whole increase over gaps"] : []),
    ...(cap === undefined ? [] : [`up to ${cap.maxSeries} series`]),
  ].join(", ");
  const output = outputs.get(statisticOf(main));
  let simple: Meaning["simple"];
  // Readers see one copy of an HA pair anyway, but all series that another label tells apart.
  const mergesOthers = replica !== undefined && !replica.includes("replica");
  if (output === undefined || mergesOthers) simple = undefined;
  else if (isTotal && output === "sum") simple = { output, over: "values", type: "counter" };
  else if (first.steps.length === 0 && (quantity === "values" || quantity === "samples"))
    simple = { output, over: quantity, type: "gauge" };
  return { text, intervalMillis: first.windowMillis, delayMillis: first.delayMillis, simple };
}

function quantityOf(feed: SeriesFeed | undefined): string | undefined {
  if (feed === undefined || feed.quantity === "samples") return undefined;
  if (feed.quantity === "window-rate") return "increase per second";
  if (feed.quantity === "presence") return "series with a sample";
  return feed.rangeMillis > 0
    ? `${feed.quantity}(${formatMillis(feed.rangeMillis)})`
    : feed.quantity;
}

/** Lists the names of a plan's transformations up to its first rollup, such as `PerSecond, Add`. */
function stepsOf({ steps }: Plan): string {
  const names = [];
  for (const step of steps) {
    if (step.type === "rollup") break;
    names.push(step.transformation);
  }
  return names.join(", ");
}
