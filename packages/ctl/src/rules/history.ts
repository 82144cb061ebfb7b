import { formatInstant, ruleHistory } from "@quorate/operations";
import type { RuleHistoryEntry } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { openRules } from "./rule-access.ts";

/** Lists the changes of a namespace, or of one of its rules. */
export async function history(
  context: Context,
  flags: { readonly environment: string | undefined },
  [namespace = "default", rule]: readonly string[],
): Promise<void> {
  const rows = await ruleHistory(await openRules(context, flags), namespace, rule);
  await context.output.print(rows, () =>
    formatTable(
      ["version", "changed", "in force from", "by", "rules", "reason"],
      rows.map((row) => [
        String(row.version ?? ""),
        formatInstant(row.atMillis),
        formatInstant(row.cutoverMillis),
        row.author,
        row.rules.map(({ op, name }) => `${signs[op]} ${name}`).join("\n"),
        row.reason,
      ]),
    ),
  );
}

const signs: Readonly<Record<RuleHistoryEntry["op"], string>> = {
  add: "+",
  change: "~",
  delete: "-",
};
