export { convertRules } from "./import/convert.ts";
export { ImportError } from "./import/find-sections.ts";
export { type Effect, EffectTally } from "./effect.ts";
export { ExpressionCheck, type ExpressionReport } from "./expressions/broken-expressions.ts";
export {
  type Analysis,
  analyzeExpression,
  type Merge,
  type Reading,
  type Use,
} from "./expressions/uses.ts";
export { formatAdvice } from "./suggest/advice-file.ts";
export { costliestMetrics, type MetricCost } from "./suggest/costs.ts";
export { Readers } from "./suggest/readers.ts";
export { SeriesTable } from "./suggest/series-table.ts";
export type { Advice, SuggestOptions } from "./suggest/advice.ts";
export { suggestRules } from "./suggest/suggest.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export type { Arrivals, SeriesList } from "./effect.ts";
export { FamilyTypes } from "./family-types.ts";
export { ExpressionFinder, type PlacedExpression } from "./expressions/find-expressions.ts";
export { hasLabel, type LabelSet } from "./expressions/label-set.ts";
export {
  type Cadence,
  type Replacement,
  whyTooLate,
  whyValueChanges,
} from "./expressions/replacement.ts";
export { admitsName, namesOf } from "./expressions/uses.ts";
