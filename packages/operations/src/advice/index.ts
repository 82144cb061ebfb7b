export { type AggregatorSettings, aggregatorSettings } from "./aggregator-settings.ts";
export { withConcernedAlerts } from "./concerned-alerts.ts";
export { dryRun, type DryRunRequest, type DryRunResult, type Unchecked } from "./dry-run.ts";
export { type ExplainedOutput, explainSeries, type SeriesExplanation } from "./explain.ts";
export type { RuleVerdict } from "./explain-aggregations.ts";
export { type FoundExpressions, parseExpressions, readExpressions } from "./read-expressions.ts";
export { compileFiles, compileStored, type RuleSource } from "./rule-source.ts";
export { findReaders, suggest, type SuggestRequest } from "./suggest.ts";
export { topMetrics } from "./top.ts";
