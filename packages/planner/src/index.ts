export { predict, type PredictedResult, type Prediction, type PredictOptions } from "./predict.ts";

// The exports below are meant for Quorate's other packages, and stay here because earlier releases
// had them. New ones go into internal.ts.
export { matchSeries, type Matched } from "./match.ts";
export {
  convertedPolicy,
  fedPlanOf,
  isAlike,
  isSamePlan,
  isSameTiming,
  keyOfId,
  lastKeyOf,
  nameOfKey,
  nextPlanOf,
  overflowKeyOf,
  planOf,
  resultKeysOf,
  withLabel,
  type Destination,
  type Hold,
  type Plan,
  type Timing,
} from "./plan.ts";
export { dropsSamples, keepsSamples, planFor, type PlanOptions } from "./planner.ts";
export {
  addStep,
  labelledType,
  outputKindNames,
  seriesTypes,
  shareOf,
  typeLabel,
  type BucketFeed,
  type CapFeed,
  type Feed,
  type OutputKindName,
  type SeriesFeed,
  type SeriesType,
  type Statistic,
} from "./output-spec.ts";
