export { RuleStore, type RuleStoreOptions } from "./rule-store.ts";
export type { ChangeOptions, ChangeStamp, RuleEdit } from "./change-options.ts";
export type { Moment, RuleSetChange } from "./history.ts";
export type { AppliedDocument, KeyState, StoredNamespaces, StoredRuleSet } from "./stored-rules.ts";
export { m3Keys, type RuleKeys } from "./keys.ts";
export {
  ChangeUnknownError,
  InvalidRulesError,
  NamespaceNotFoundError,
  OptionsDeniedError,
  RuleConflictError,
  RulesTooLargeError,
  RuleStoreError,
  UnreadableRulesError,
  VersionNotFoundError,
} from "./errors.ts";
export {
  Matcher,
  type LateChange,
  type Match,
  type MatcherOptions,
  type MatcherStatus,
  type PredictionOptions,
} from "./matcher.ts";
export type { LostRules } from "./lost-rules.ts";
export type { RuleCount } from "./rule-counts.ts";
export type { MirroredRuleSet, RuleView, UnreadableKey } from "./rule-mirror.ts";
export { ruleApi, ruleRoutes, type RequestHandler, type RuleApiOptions } from "./http/rule-api.ts";
export type { SimpleAuth } from "./http/authorize.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { checkRules } from "./check-rules.ts";
export { usualMaxRuleBytes } from "./commit.ts";
export { pause } from "./pause.ts";
export {
  /** @deprecated Use `Mirror` of `@quorate/client`. */
  WatchAge,
} from "@quorate/client";
export {
  /** @deprecated Import it from `@quorate/http`. */
  HttpError,
  /** @deprecated Import it from `@quorate/http`. */
  readBody,
} from "@quorate/http";
