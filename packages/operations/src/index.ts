export { aggregatorSettings, type AggregatorSettings } from "./advice/aggregator-settings.ts";
export { checkReaders, checkRules } from "./advice/conflicts.ts";
export { dryRun, type DryRunRequest, type DryRunResult, type Unchecked } from "./advice/dry-run.ts";
export type { RuleVerdict } from "./advice/explain-aggregations.ts";
export { type ExplainedOutput, explainSeries, type SeriesExplanation } from "./advice/explain.ts";
export { dataSourcePages } from "./advice/grafana-sources.ts";
export { readGrafana } from "./advice/grafana.ts";
export { loadedQueryOffset } from "./advice/loaded-rules.ts";
export { planMend } from "./advice/mend.ts";
export type { Evidence, VerifiedRule } from "./advice/proof/verdicts.ts";
export {
  type FoundExpressions,
  parseExpressions,
  readExpressions,
} from "./advice/read-expressions.ts";
export { readQueryCounts } from "./advice/query-counts.ts";
export { readReceiver, receiverSight } from "./advice/receivers.ts";
export { originName, type ReaderOrigin, refreshReaders } from "./advice/refresh-readers.ts";
export { compileFiles, compileStored, type RuleSource } from "./advice/rule-source.ts";
export { type MaintainRequest, maintainRules } from "./advice/maintain.ts";
export { findReaders, suggest, type SuggestRequest } from "./advice/suggest.ts";
export { describeMetric, type MetricDetails, topMetrics } from "./advice/top.ts";
export { type Verification, type VerifiedQuery, verify } from "./advice/verify.ts";
export { budgetUsageOf, describeRejections } from "./aggregators/budget-usage.ts";
export { findInstances, findRecentInstances } from "./aggregators/find-instances.ts";
export {
  type InstanceReport,
  readInstanceReports,
  readInstanceStatus,
} from "./aggregators/instance-status.ts";
export { flattenReport, instanceTimeoutMillis, readOverview } from "./aggregators/overview.ts";
export {
  findRouters,
  readRouterReports,
  readRouters,
  type RouterSummary,
  summarizeRouter,
} from "./aggregators/routers.ts";
export { describeExplosion, readSeriesCounts } from "./aggregators/series-counts.ts";
export { statusOfRuleError } from "./api/errors.ts";
export { checkM3Change } from "./api/m3-check.ts";
export { aggregationRuleRoutes } from "./api/routes.ts";
export { collectBundle } from "./doctor/bundle.ts";
export { keepingSteps } from "./doctor/checks/data.ts";
export { diagnose } from "./doctor/diagnose.ts";
export {
  type DeletionFacts,
  readDeletionFacts,
  settleDeletions,
} from "./doctor/facts/deletions.ts";
export type { Diagnosis, Finding } from "./doctor/finding.ts";
export { readBytes, reasonOf } from "./io/files.ts";
export { request } from "./io/http-request.ts";
export { listenOn } from "./io/listen.ts";
export {
  OperationError,
  type OperationErrorCode,
  type OperationRemedy,
} from "./io/operation-error.ts";
export { failureReason } from "./io/failure-reason.ts";
export { type RequestOptions, requestPath } from "./io/remote-calls.ts";
export { type MemberFacts, readMemberFacts, readMetrics } from "./members/member-facts.ts";
export { awaitedVotersOf, type MemberMetrics } from "./members/member-metrics.ts";
export { toleranceOfMembers } from "./members/member-tolerance.ts";
export { replaceCommand } from "./members/replace-command.ts";
export { type MemberState, toleranceOf, unknownTolerance } from "./members/tolerance.ts";
export { type SetAside, withoutSetAside, withSetAside } from "./readers/set-aside.ts";
export {
  addUploads,
  forgetReaders,
  forgetUpload,
  foundOf,
  loadReaders,
  type ReaderSource,
  reinstateReader,
  saveReaders,
  saveReaderTiming,
  setReaderAside,
  type StoredReaders,
} from "./readers/stored-readers.ts";
export type { ReaderTiming } from "./readers/timing.ts";
export { numberedName } from "./readers/upload-names.ts";
export {
  type AppliedFile,
  type AppliedRules,
  applyFile,
  applyPlan,
  planApply,
} from "./rules/apply.ts";
export { withAutomaticRules } from "./rules/automatic-rules.ts";
export {
  alertConflictFinder,
  cutOverEffectsOnAlerts,
  describeLoss,
  readerNames,
} from "./rules/broken-readers.ts";
export { type CutOverEffect, cutOverEffects } from "./rules/cut-over-effects.ts";
export { changeOptionsOf, type ChangeRequest, lastCutover, toMillis } from "./rules/cutover.ts";
export { describeRule } from "./rules/describe-rule.ts";
export { type ChangedRule, changedRules, diffFiles, diffVersions } from "./rules/diff.ts";
export { ruleHistory } from "./rules/history.ts";
export { layoutWarnings } from "./rules/layout-warnings.ts";
export {
  findNamespace,
  listNamespaces,
  readStoredRules,
  type StoredRules,
} from "./rules/namespaces.ts";
export type { PlannedChange } from "./rules/planned-change.ts";
export { brokenReaderEffects, refuseBreaking } from "./rules/refusal.ts";
export { checkRollback, planRollback, rollBack } from "./rules/rollback.ts";
export {
  checkNamespaceRules,
  checkRuleFile,
  parseNamespaceRules,
  type RuleFile,
  type Validation,
  validationOf,
  withAllKinds,
} from "./rules/rule-file.ts";
export { ruleText } from "./rules/rule-text.ts";
export { ignoredByM3Effects, newNamespaceEffects } from "./rules/side-effects.ts";
export { type NamespaceVersion, versionOf } from "./rules/versions.ts";
export { openArrivals } from "./series/aggregator.ts";
export { fileSource, readLines, type TextSource, textSource } from "./series/read-series.ts";
export type { RemoteSource } from "./series/remote-source.ts";
export type { Progress, SeriesSources } from "./series/stream-series.ts";
export { describeCheck, failingChecks, outputOf } from "./services/check-text.ts";
export {
  changeMaintenance,
  changeNode,
  changeWeights,
  acquireInstances,
  instancesWith,
} from "./services/node-change.ts";
export { openCatalog } from "./services/open-catalog.ts";
export { counted } from "./text/counted.ts";
export { expressionSource } from "./text/expression-source.ts";
export { formatInstant, instantForms, parseInstant } from "./text/instant.ts";
export { firstOf, listed } from "./text/listed.ts";
export { sizeText } from "./text/size.ts";
export { oneLine, shellWord } from "./text/untrusted.ts";
