import { rulesFileAuthor } from "@quorate/placement";
import { counted } from "../../text/counted.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { Facts } from "../facts/gather.ts";
import type { RuleChange } from "../facts/rule-changes.ts";
import { type Finding, step } from "../finding.ts";
import { firstOf, timeOf } from "../wording.ts";

/**
 * Reports recent changes of rules as notices, since only their author can tell whether they are
 * mistakes.
 */
export function checkRuleChanges({ ruleChanges, nowMillis }: Facts): readonly Finding[] {
  return "error" in ruleChanges ? [] : ruleChanges.map((change) => toNotice(change, nowMillis));
}

function toNotice(change: RuleChange, nowMillis: number): Finding {
  const { namespace, version, author, reason, atMillis, cutoverMillis, earlierChanges } = change;
  const verbs = { add: "added", change: "changed", delete: "deleted" };
  const word = shellWord(namespace, "NAMESPACE");
  const undo = change.isNamespaceDeleted
    ? "quoratectl rules apply -f FILE"
    : version > 1
      ? `quoratectl rules rollback ${word} --to ${version - 1}`
      : `quoratectl rules delete ${word} --all`;
  const advice = "If series are missing or wrong since then, take the change back";
  return {
    code: "rules-changed",
    severity: "notice",
    summary:
      `The rules of ${JSON.stringify(namespace)} were changed at ${timeOf(atMillis)} by ${JSON.stringify(author)}. ` +
      `Version ${version} ${cutoverMillis > nowMillis ? "takes" : "took"} effect at ${timeOf(cutoverMillis)}.`,
    details: [
      ...firstOf(change.rules.map(({ op, name }) => `${verbs[op]} ${JSON.stringify(name)}`)),
      ...(reason === "" ? [] : [`reason: ${reason}`]),
      ...(earlierChanges === 0 ? [] : [`${counted(earlierChanges, "change")} came shortly before`]),
    ],
    steps: [
      author === rulesFileAuthor
        ? step(`${advice} in the aggregator's --rules-file.`)
        : step(`${advice}:`, `quoratectl rules history ${word}`, undo),
    ],
  };
}
