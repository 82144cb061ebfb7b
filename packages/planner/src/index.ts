export { typeOfName } from "@quorate/rules";
export { familyKeyOf, familyNameOf } from "./histogram-family.ts";
export { type Matched, matchSeries } from "./match.ts";
export {
  addStep,
  type CapFeed,
  type Feed,
  labelledType,
  type OutputKindName,
  outputKindNames,
  type SeriesFeed,
  type SeriesType,
  seriesTypes,
  shareOf,
  type Statistic,
  typeLabel,
} from "./output-spec.ts";
export { type PassCause, passCauses, type PassedDespite } from "./pass-cause.ts";
export {
  convertedPolicy,
  type Destination,
  fedPlanOf,
  type Hold,
  isAlike,
  isSamePlan,
  isSameTiming,
  keyOfId,
  lastKeyOf,
  nameOfKey,
  nextPlanOf,
  overflowKeyOf,
  type Plan,
  planOf,
  resultKeysOf,
  withLabel,
} from "./plan.ts";
export { dropsSamples, planFor, type PlanOptions } from "./planner.ts";
export { predict, type Prediction, type PredictOptions } from "./predict.ts";
export { thinningOf } from "./thinning.ts";

// Only quorate-client passes these on.
/** @public */
export type { PredictedResult } from "./predict.ts";
