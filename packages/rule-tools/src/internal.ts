export { DelayCheck, describeDelay, type ExpressionDelay } from "./delay/delay-check.ts";
export { rawStream, type Stream } from "./delay/result-age.ts";
export { type Drops, findDrops } from "./drops/drops.ts";
export { formatDrops, seriesOf, type Spelling } from "./drops/relabel-file.ts";
export { type Conflict, conflictsOf, type Harm } from "./expressions/conflicts.ts";
export { offsetFor } from "./delay/result-age.ts";
export { readerNameOf } from "./expressions/policy.ts";
export { otherLabel } from "./expressions/replacement.ts";
export { seriesMatching } from "./expressions/supposed-series.ts";
export type { Reader } from "./suggest/readers.ts";
export { hasLabel } from "./expressions/label-set.ts";
export { admitsName, durationOf, namesOf, type Use } from "./expressions/uses.ts";
export { processLabel, prometheusMetric } from "./suggest/family-rule.ts";
export { loggedPlace, Policy, waiverOfWhole, waiverTexts } from "./expressions/policy.ts";
export { maySelect, mentions, wordsOf } from "./expressions/words.ts";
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
  literalPattern,
  narrowed,
  type Operands,
  operandsOf,
  selectorsOf,
  allowsFolding,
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
