import { escapeControls } from "@quorate/platform";
import type { StoredRuleSet } from "@quorate/rule-store";
import {
  allRules,
  definitionsOf,
  diffRules,
  formatRules,
  mergeRules,
  parseRules,
  RuleDocumentError,
  type RuleDefinitions,
} from "@quorate/rules";

/**
 * The stored rules as a file that can be applied again, with the comments of the file applied last.
 */
export function ruleText({ document, ruleSet }: StoredRuleSet): string {
  const rules = { ...definitionsOf(ruleSet), namespace: ruleSet.namespace };
  // Printing escapes control characters, which keeps their meaning only within double quotes.
  if (document === undefined || escapeControls(document.text) !== document.text)
    return formatRules(rules);
  const { text, isCurrent } = document;
  return isCurrent && isComplete(text, rules) && !namesOther(text, rules)
    ? text
    : mergeRules(text, rules);
}

/**
 * Whether the text names another namespace: a file can be applied to any, and is stored unchanged.
 */
function namesOther(text: string, { namespace }: RuleDefinitions): boolean {
  try {
    const [only, second] = parseRules(text);
    return second === undefined && (only?.namespace ?? namespace) !== namespace;
  } catch (error) {
    // A newer release may have stored a text that this release cannot parse.
    if (error instanceof RuleDocumentError) return false;
    throw error;
  }
}

/**
 * Whether the text has all rules. Older releases leave options, aggregation rules and intervals out
 * of it.
 */
function isComplete(text: string, rules: RuleDefinitions): boolean {
  if (
    allRules(rules).every(
      ({ kind, rule }) => (kind === "mapping" || kind === "rollup") && rule.options === undefined,
    )
  )
    return true;
  return parseRules(text).some(
    (document) =>
      diffRules(document, rules).length === 0 &&
      !document.omissions?.some(({ severity }) => severity === "error"),
  );
}
