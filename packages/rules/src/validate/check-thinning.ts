import { parseSelector } from "../aggregation/series-selector.ts";
import type { RuleDocument, ThinningDefinition } from "../change/rule-definition.ts";
import { defaultNamespace } from "../metric/metric.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import type { RuleCheck } from "./rule-check.ts";

/** Kept samples can be almost two intervals apart, and a query looks back five minutes. */
const maxIntervalMillis = 120_000;

/** Checks a thinning rule, by itself and against the others of its document. */
export function checkThinning(
  rule: ThinningDefinition,
  { namespace = defaultNamespace, thinningRules = [] }: RuleDocument,
  check: RuleCheck,
): void {
  const { intervalMillis, except } = rule.thinning;
  if (namespace !== defaultNamespace)
    check.error("name", `thinning applies to all series; move it to "${defaultNamespace}"`);
  if (rule !== thinningRules[0])
    check.error("name", "there can be only one thinning rule; join the two", true);
  const isWithin = intervalMillis >= 1_000 && intervalMillis <= maxIntervalMillis;
  if (!isWithin || !Number.isInteger(intervalMillis))
    check.error(
      "interval",
      "expected 1s to 2m, such as 1m; with fewer samples, queries would lose sight of the series",
    );
  checkSelector("match", rule.filter, check);
  for (const [index, text] of except.entries()) checkSelector(`except[${index}]`, text, check);
}

function checkSelector(path: string, text: string, check: RuleCheck): void {
  try {
    parseSelector(text);
  } catch (error) {
    if (!(error instanceof RuleTextError)) throw error;
    check.error(path, error.message);
  }
}
