export {
  type AppliedFile,
  type AppliedRules,
  applyFile,
  type ApplyOptions,
  applyPlan,
  planApply,
} from "./apply.ts";
export { withAutomaticRules } from "./automatic-rules.ts";
export {
  alertConflictFinder,
  cutOverEffectsOnAlerts,
  describeLoss,
  readerNames,
} from "./broken-readers.ts";
export { type CutOverEffect, cutOverEffects } from "./cut-over-effects.ts";
export { changeOptionsOf, type ChangeRequest, lastCutover, toMillis } from "./cutover.ts";
export { describeRule } from "./describe-rule.ts";
export { type ChangedRule, changedRules, diffFiles, diffVersions } from "./diff.ts";
export { type HistoryEntry, ruleHistory } from "./history.ts";
export { layoutWarnings } from "./layout-warnings.ts";
export {
  findNamespace,
  listNamespaces,
  type NamespaceSummary,
  readStoredRules,
  type StoredRules,
} from "./namespaces.ts";
export type { PlannedChange } from "./planned-change.ts";
export { brokenReaderEffects, refuseBreaking } from "./refusal.ts";
export { checkRollback, planRollback, rollBack } from "./rollback.ts";
export {
  checkNamespaceRules,
  checkRuleFile,
  parseNamespaceRules,
  type RuleFile,
  type Validation,
  validationOf,
  withAllKinds,
} from "./rule-file.ts";
export { ruleText } from "./rule-text.ts";
export { ignoredByM3Effects, newNamespaceEffects, type SideEffect } from "./side-effects.ts";
export { type NamespaceVersion, versionOf } from "./versions.ts";
