/** The options of a rule as text. Rule files, M3's API and the store all spell them this way. */
import { type RuleOptions } from "../model.ts";
import { formatMillis, parseMillis } from "../text/duration.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import { type ObjectReader } from "./object-reader.ts";

/** Reads the options among the keys of a rule. @returns Undefined if it has none. */
export function readOptions(rule: ObjectReader): RuleOptions | undefined {
  const inputType = rule.parsed("type", parseInputType);
  const latenessMillis = rule.parsed("lateness", parseMillis);
  const gaps = rule.parsed("gaps", parseGaps);
  const options = {
    ...(inputType !== undefined && { inputType }),
    ...(latenessMillis !== undefined && { latenessMillis }),
    ...(gaps === "keep-total" && { keepsTotal: true as const }),
  };
  return Object.keys(options).length === 0 ? undefined : options;
}

/** Turns options into the keys that a rule has for them: `{ type: "gauge", lateness: "6m" }`. */
export function plainRuleOptions(options: RuleOptions = {}): Readonly<Record<string, string>> {
  const { inputType, latenessMillis, keepsTotal } = options;
  return {
    ...(inputType !== undefined && { type: inputType }),
    ...(latenessMillis !== undefined && {
      lateness: formatMillis(latenessMillis),
    }),
    ...(keepsTotal && { gaps: "keep-total" }),
  };
}

function parseGaps(text: string): "keep-rate" | "keep-total" {
  if (text === "keep-rate" || text === "keep-total") return text;
  throw new RuleTextError("gaps", text, "expected keep-rate or keep-total");
}

function parseInputType(text: string): "counter" | "gauge" {
  if (text === "counter" || text === "gauge") return text;
  const advice = /^(?:histogram|summary)$/i.test(text)
    ? '. The buckets, sum and count of a histogram or summary are counters, so write "type: counter"'
    : "";
  throw new RuleTextError("type", text, `expected counter or gauge${advice}`);
}
