import type { OutputKindName } from "@quorate/planner";
import type { OutputKind } from "./accumulator.ts";
import { BucketCounts } from "./bucket-counts.ts";
import { DistinctCount } from "./distinct-count.ts";
import { IncreaseStatistics } from "./increase-statistics.ts";
import { IncreaseSum, IncreaseSumWithFirst, IncreaseSumWithoutFirst } from "./increase-sum.ts";
import { histogramSum } from "./histogram-sum.ts";
import { LatestSum } from "./latest-sum.ts";
import { SampleQuantiles } from "./sample-quantiles.ts";
import { NumberStatistics, SampleStatistics } from "./sample-statistics.ts";
import { SeriesSamples } from "./series-samples.ts";
import { values } from "./values.ts";

/** The accumulator class for each kind that a plan can name. */
export const outputKinds: Readonly<Record<OutputKindName, OutputKind>> = {
  "growth-sum": IncreaseSum,
  "growth-sum-with-first": IncreaseSumWithFirst,
  "growth-sum-without-first": IncreaseSumWithoutFirst,
  "growth-statistics": IncreaseStatistics,
  "latest-sum": LatestSum,
  "latest-values": values("latest"),
  "sample-statistics": SampleStatistics,
  "sample-values": values("samples"),
  "sample-quantiles": SampleQuantiles,
  "number-statistics": NumberStatistics,
  "distinct-count": DistinctCount,
  "histogram-growth": histogramSum("increase"),
  "histogram-latest": histogramSum("latest"),
  "series-samples": SeriesSamples,
  "bucket-counts": BucketCounts,
};
