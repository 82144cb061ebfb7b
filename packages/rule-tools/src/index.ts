export { DelayCheck, describeDelay } from "./delay/delay-check.ts";
export { offsetFor, rawStream, type Stream } from "./delay/result-age.ts";
export { type Drops, findDrops } from "./drops/drops.ts";
export { type PastedDrops, readPastedDrops } from "./drops/read-spellings.ts";
export { formatDrops, seriesOf } from "./drops/relabel-file.ts";
export { pasteHints, type Spelling } from "./drops/spellings.ts";
export { type Arrivals, EffectTally, type SeriesList } from "./effect.ts";
export { ExpressionCheck, type ExpressionReport } from "./expressions/broken-expressions.ts";
export { type Conflict, conflictsOf, type Harm } from "./expressions/conflicts.ts";
export { ExpressionFinder, type PlacedExpression } from "./expressions/find-expressions.ts";
export { hasLabel } from "./expressions/label-set.ts";
export {
  loggedPlace,
  Policy,
  readerNameOf,
  waiverOfWhole,
  waiverTexts,
} from "./expressions/policy.ts";
export { type Cadence, otherLabel, whyTooLate } from "./expressions/replacement.ts";
export { seriesMatching } from "./expressions/supposed-series.ts";
export { whyThinningBreaks } from "./expressions/thinning.ts";
export {
  admitsName,
  analyzeExpression,
  durationOf,
  namesOf,
  type Use,
} from "./expressions/uses.ts";
export { NameIndex } from "./expressions/name-index.ts";
export { maySelect, mentions, wordsOf } from "./expressions/words.ts";
export { FamilyTypes } from "./family-types.ts";
export { convertRules } from "./import/convert.ts";
export { formatAdvice } from "./suggest/advice-file.ts";
export type { Advice, SuggestOptions } from "./suggest/advice.ts";
export { costliestMetrics, type MetricCost } from "./suggest/costs.ts";
export { processLabel, prometheusMetric } from "./suggest/family-rule.ts";
export { type Maintained, maintainDrops } from "./suggest/maintained-drops.ts";
export { type CommentedRule, MaintainedRules } from "./suggest/maintained-rules.ts";
export { placeOf, type Reader, Readers } from "./suggest/readers.ts";
export { type Change, type OwnRule, type Revision, reviseRules } from "./suggest/revisions.ts";
export { RuleYield } from "./suggest/rule-yields.ts";
export { SeriesTable } from "./suggest/series-table.ts";
export { suggestRules } from "./suggest/suggest.ts";
export {
  describeThinning,
  formatThinning,
  ownThinningMillis,
  reviseThinning,
} from "./suggest/thinning-file.ts";
export { planThinning, type ThinningPlan } from "./suggest/thinning.ts";
export {
  type Allowance,
  compareAlerts,
  compareValues,
  type Curve,
  type Difference,
  type Episode,
  type Sides,
  type Verdict,
  weightOf,
} from "./verify/compare.ts";
export {
  allowsFolding,
  literalPattern,
  narrowed,
  type Operands,
  operandsOf,
  selectorsOf,
  withinShare,
  withMatcher,
  withoutLabels,
} from "./verify/query-parts.ts";
export {
  hasComparison,
  lookbackOf,
  openSelectorsOf,
  queryOf,
  ruleKeyOf,
  withChoices,
} from "./verify/query-text.ts";
export { storedNamesOf } from "./stored-names.ts";
