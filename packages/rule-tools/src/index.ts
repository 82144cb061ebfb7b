export { convertRules } from "./import/convert.ts";
export { ImportError } from "./import/find-sections.ts";
export { type Arrivals, type Effect, EffectTally, type SeriesList } from "./effect.ts";
export { ExpressionCheck, type ExpressionReport } from "./expressions/broken-expressions.ts";
export { FamilyTypes } from "./family-types.ts";
export { ExpressionFinder, type PlacedExpression } from "./expressions/find-expressions.ts";
export { hasLabel, type LabelSet } from "./expressions/label-set.ts";
export {
  type Cadence,
  type Replacement,
  whyTooLate,
  whyValueChanges,
} from "./expressions/replacement.ts";
export {
  admitsName,
  type Analysis,
  analyzeExpression,
  type Merge,
  namesOf,
  type Reading,
  type Use,
} from "./expressions/uses.ts";
export { formatAdvice } from "./suggest/advice-file.ts";
export { costliestMetrics, type MetricCost } from "./suggest/costs.ts";
export { Readers } from "./suggest/readers.ts";
export { SeriesTable } from "./suggest/series-table.ts";
export { type Advice, suggestRules, type SuggestOptions } from "./suggest/suggest.ts";
