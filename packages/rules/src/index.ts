export {
  aggregationTypes,
  transformations,
  type AggregationRule,
  type AggregationSnapshot,
  type AggregationType,
  type Budget,
  type BudgetSnapshot,
  type DropPolicy,
  type MappingRule,
  type MappingSnapshot,
  type MetricType,
  type Namespace,
  type Namespaces,
  type NamespaceSnapshot,
  type PipelineOp,
  type RollupOp,
  type RollupRule,
  type RollupSnapshot,
  type RollupTarget,
  type Rule,
  type RuleOptions,
  type RuleSet,
  type RuleSnapshot,
  type StoragePolicy,
  type Tag,
  type Transformation,
} from "./model.ts";
export { decodeRuleSet } from "./stored/decode-rule-set.ts";
export { encodeRuleSet } from "./stored/encode-rule-set.ts";
export { decodeNamespaces, encodeNamespaces } from "./stored/namespaces.ts";
export { encodeRuleOptions, withRuleOptions } from "./stored/stored-options.ts";
export { StoredFormError } from "./stored/stored-form-error.ts";
export { UnsupportedRulesError } from "./stored/unsupported.ts";
export {
  aggregationTypesOf,
  allowedAggregationTypes,
  defaultAggregationTypes,
  parseAggregationType,
  sortAggregationTypes,
  toAggregationId,
} from "./text/aggregation-type.ts";
export { parseDropPolicy } from "./text/drop-policy.ts";
export { formatDuration, formatMillis, parseDuration, parseMillis } from "./text/duration.ts";
export { RuleTextError } from "./text/rule-text-error.ts";
export { formatStoragePolicy, parseStoragePolicy } from "./text/storage-policy.ts";
export { allRules } from "./change/all-rules.ts";
export { applyChanges } from "./change/apply-changes.ts";
export { suggestCutover, windowsOf, type CutoverOptions } from "./change/cutover.ts";
export {
  dropOldHistory,
  historyOf,
  ruleSetAt,
  type HistoryEntry,
  type HistoryLimit,
  type RuleHistoryEntry,
} from "./change/history.ts";
export { versionsInForce } from "./change/in-force.ts";
export {
  createNamespace,
  deleteNamespace,
  lastDeletion,
  type NamespaceChange,
  type StoredRuleSet,
} from "./change/namespace-changes.ts";
export {
  RuleChangeError,
  type ChangeOptions,
  type RuleChange,
  type RuleKind,
} from "./change/rule-change.ts";
export {
  aggregationDefinition,
  definitionsOf,
  mappingDefinition,
  rollupDefinition,
  type AggregationDefinition,
  type BudgetDefinition,
  type MappingDefinition,
  type RollupDefinition,
  type RuleDefinition,
  type RuleDefinitions,
  type RuleDocument,
} from "./change/rule-definition.ts";

// Aggregation rules
export {
  aggregateLimits,
  mergeableOutputs,
  operators,
  overflowLabel,
  rangeFunctions,
  sameName,
  streamOutputs,
  type Aggregate,
  type AggregateOutput,
  type Quantity,
  type RangeFunction,
} from "./aggregation/aggregate.ts";
export type { AggregationIndex, AggregationVersion } from "./aggregation/aggregation-index.ts";
export type { BudgetVersion } from "./match/version.ts";
export { LabelMatcher, type MatchOperator } from "./aggregation/label-matcher.ts";
export { keepsLabel, resultLabels, resultName } from "./aggregation/result-labels.ts";
export { formatSelector, parseSelector, SeriesSelector } from "./aggregation/series-selector.ts";
export {
  conventionalName,
  defaultRuleName,
  formatOutput,
  formatQuantity,
  parseOutput,
  parseQuantity,
  plainAggregationRule,
} from "./document/aggregation-rule.ts";

// Documents
export { diffRules, formatDifferences, type RuleDifference } from "./document/diff-rules.ts";
export { formatRules, type FormatOptions } from "./document/format-rules.ts";
export { joinDocuments } from "./document/join-documents.ts";
export { mergeRules } from "./document/merge-rules.ts";
export { parseRules, RuleDocumentError, type ParsedRules } from "./document/parse-rules.ts";
export { parseTransformation } from "./document/read-rules.ts";
export { parseYaml, type ParsedYaml } from "./document/parse-yaml.ts";
export { planChanges } from "./document/plan-changes.ts";
export { plainMappingRule, plainRollupRule, plainRules } from "./document/plain-rules.ts";
export {
  parseR2MappingRule,
  parseR2RollupRule,
  parseR2Update,
  type R2Update,
} from "./document/r2-input.ts";
export {
  toR2MappingHistory,
  toR2MappingRule,
  toR2Namespaces,
  toR2RollupHistory,
  toR2RollupRule,
  toR2RuleSet,
} from "./document/r2-output.ts";
export { formatProblem, type RuleProblem } from "./problem.ts";

// Validation
export { ignoredByM3 } from "./validate/ignored-by-m3.ts";
export { validateBesideDefault, validateRules } from "./validate/validate-rules.ts";
export type {
  AllowedPolicies,
  MetricTypeSettings,
  PolicySettings,
  ValidationSettings,
} from "./validate/validation-settings.ts";

// Filters
export { FilterError } from "./filter/filter-error.ts";
export {
  parseFilter,
  type CheckedClause,
  type FilterClause,
  type TagFilter,
} from "./filter/tag-filter.ts";

// Metrics
export { parseM3Metric } from "./metric/m3-metric.ts";
export { defaultNamespace, type IdScheme, type Metric } from "./metric/metric.ts";
export { MetricError } from "./metric/metric-error.ts";
export { namespaceOf } from "./metric/namespace-of.ts";
export { parseMetric } from "./metric/parse-metric.ts";
export { parsePrometheusMetric, prometheusMetric } from "./metric/prometheus-metric.ts";

// Matching
export { CompiledRules, type MatchingRule } from "./match/compiled-rules.ts";
export {
  applyDropPolicies,
  type AppliedOp,
  type AppliedPipeline,
  type DropResult,
  type MatchResult,
  type NewMetric,
  type Stage,
} from "./match/match-result.ts";
export type { ExplainedRule, ExplainOptions, Explanation } from "./match/explain.ts";
export type { StoredValues } from "./match/reverse-match.ts";
export {
  explanationJson,
  matchJson,
  stageJson,
  type ExplanationJson,
  type MatchJson,
  type MatchQuestion,
  type StageJson,
} from "./match/match-json.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { parseText } from "./document/parse-rules.ts";
export type { Tree } from "./document/tree.ts";
export { plainRuleOptions } from "./document/rule-options.ts";
export type { Rollup, Target, Version } from "./match/version.ts";
