export {
  type Aggregate,
  aggregateLimits,
  type AggregateOutput,
  needsType,
  operators,
  overflowLabel,
  type Quantity,
  type RangeFunction,
  rangeFunctions,
  sameName,
  streamOutputs,
} from "./aggregation/aggregate.ts";
export type { AggregationVersion } from "./aggregation/aggregation-index.ts";
export { LabelMatcher, type MatchOperator } from "./aggregation/label-matcher.ts";
export { defaultLatenessMillis } from "./aggregation/lateness.ts";
export { usualReplicaLabels } from "./aggregation/replica-labels.ts";
export { keepsLabel, partLabels, resultLabels, resultName } from "./aggregation/result-labels.ts";
export { formatSelector, parseSelector, SeriesSelector } from "./aggregation/series-selector.ts";
export type { Thinning } from "./aggregation/thinning.ts";
export { allRules } from "./change/all-rules.ts";
export { applyChanges } from "./change/apply-changes.ts";
export { type CutoverOptions, suggestCutover, windowsOf } from "./change/cutover.ts";
export { dropOldHistory, historyOf, type RuleHistoryEntry, ruleSetAt } from "./change/history.ts";
export { versionsInForce } from "./change/in-force.ts";
export { createNamespace, deleteNamespace, lastDeletion } from "./change/namespace-changes.ts";
export {
  type ChangeOptions,
  type RuleChange,
  RuleChangeError,
  type RuleKind,
} from "./change/rule-change.ts";
export {
  type AggregationDefinition,
  aggregationDefinition,
  type BudgetDefinition,
  definitionsOf,
  type MappingDefinition,
  type RollupDefinition,
  type RuleDefinition,
  type RuleDefinitions,
  type RuleDocument,
  type ThinningDefinition,
} from "./change/rule-definition.ts";
export { formatOutput, formatQuantity, plainAggregationRule } from "./document/aggregation-rule.ts";
export { diffRules, formatDifferences, type RuleDifference } from "./document/diff-rules.ts";
export { formatRules } from "./document/format-rules.ts";
export { joinDocuments } from "./document/join-documents.ts";
export { mergeRules } from "./document/merge-rules.ts";
export {
  type ParsedRules,
  parseRules,
  parseText,
  RuleDocumentError,
} from "./document/parse-rules.ts";
export { parseNodes } from "./document/json-nodes.ts";
export { parseYaml } from "./document/parse-yaml.ts";
export { plainRules } from "./document/plain-rules.ts";
export { planChanges } from "./document/plan-changes.ts";
export { parseR2MappingRule, parseR2RollupRule, parseR2Update } from "./document/r2-input.ts";
export {
  toR2MappingHistory,
  toR2MappingRule,
  toR2Namespaces,
  toR2RollupHistory,
  toR2RollupRule,
  toR2RuleSet,
} from "./document/r2-output.ts";
export { parseTransformation } from "./document/read-rules.ts";
export { plainRuleOptions } from "./document/rule-options.ts";
export { plainThinning, thinningRule } from "./document/thinning.ts";
export type { Tree } from "./document/tree.ts";
export { FilterError } from "./filter/filter-error.ts";
export { type FilterClause, parseFilter } from "./filter/tag-filter.ts";
export { CandidateIndex } from "./match/candidate-index.ts";
export { CompiledRules, type MatchingRule } from "./match/compiled-rules.ts";
export type { ExplainedRule, Explanation } from "./match/explain.ts";
export { type MatchJson, matchJson, stageJson, type StageJson } from "./match/match-json.ts";
export {
  type AppliedOp,
  type AppliedPipeline,
  applyDropPolicies,
  type MatchResult,
  type Stage,
} from "./match/match-result.ts";
export type { BudgetVersion, Rollup, ThinningVersion, Version } from "./match/version.ts";
export { parseM3Metric } from "./metric/m3-metric.ts";
export { MetricError } from "./metric/metric-error.ts";
export { defaultNamespace, type Metric } from "./metric/metric.ts";
export { namespaceOf } from "./metric/namespace-of.ts";
export { parseMetric } from "./metric/parse-metric.ts";
export { parsePrometheusMetric, prometheusMetric } from "./metric/prometheus-metric.ts";
export { anyRoutePattern, patternOfRoutes, routeOf } from "./metric/routes.ts";
export { typeOfName } from "./metric/type-of-name.ts";
export {
  type AggregationRule,
  type AggregationSnapshot,
  type AggregationType,
  aggregationTypes,
  type Budget,
  type BudgetSnapshot,
  type MappingRule,
  type MappingSnapshot,
  type MetricType,
  type Namespaces,
  type NamespaceSnapshot,
  type PipelineOp,
  type RollupOp,
  type RollupRule,
  type RollupSnapshot,
  type Rule,
  type RuleOptions,
  type RuleSet,
  type RuleSnapshot,
  type StoragePolicy,
  type Tag,
  type ThinningSnapshot,
  type Transformation,
  transformations,
} from "./model.ts";
export { formatProblem, type RuleProblem } from "./problem.ts";
export { decodeRuleSet } from "./stored/decode-rule-set.ts";
export { encodeRuleSet } from "./stored/encode-rule-set.ts";
export { decodeNamespaces, encodeNamespaces } from "./stored/namespaces.ts";
export { StoredFormError } from "./stored/stored-form-error.ts";
export { encodeRuleOptions, withRuleOptions } from "./stored/stored-options.ts";
export { UnsupportedRulesError } from "./stored/unsupported.ts";
export {
  aggregationTypesOf,
  defaultAggregationTypes,
  parseAggregationType,
  toAggregationId,
} from "./text/aggregation-type.ts";
export { parseDropPolicy } from "./text/drop-policy.ts";
export { formatDuration, formatMillis, parseDuration, parseMillis } from "./text/duration.ts";
export { RuleTextError } from "./text/rule-text-error.ts";
export { formatStoragePolicy, parseStoragePolicy } from "./text/storage-policy.ts";
export { ignoredByM3 } from "./validate/ignored-by-m3.ts";
export { validateBesideDefault, validateRules } from "./validate/validate-rules.ts";
export type { ValidationSettings } from "./validate/validation-settings.ts";
