export type { ChangeOptions, RuleEdit } from "./change-options.ts";
export { checkRules } from "./check-rules.ts";
export { usualMaxRuleBytes } from "./commit.ts";
export {
  ChangeUnknownError,
  InvalidRulesError,
  NamespaceNotFoundError,
  RuleConflictError,
  RuleStoreError,
} from "./errors.ts";
export { authorize, type SimpleAuth } from "./http/authorize.ts";
export { maxYamlBytes, readDocument } from "./http/read-document.ts";
export { ruleApi, type RuleApiOptions } from "./http/rule-api.ts";
export { ruleRoutes } from "./http/rule-routes.ts";
export { inSlice } from "./in-slice.ts";
export { isRulesKey, m3Keys } from "./keys.ts";
export { Matcher, type MatcherOptions, type MatcherStatus } from "./matcher.ts";
export type { RuleView } from "./rule-mirror.ts";
export { RuleStore, type RuleStoreOptions } from "./rule-store.ts";
export type { StoredRuleSet } from "./stored-rules.ts";

// Only quorate-client passes these on.
/** @public */
export type { Match, PredictionOptions } from "./matcher.ts";
