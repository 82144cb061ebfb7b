import { formatInstant } from "@quorate/operations/text";
import type { RuleHistoryEntry } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { openRules, toMillis } from "./rule-access.ts";

/** Lists the changes of a namespace, or of one of its rules. */
export async function history(
  context: Context,
  flags: { readonly environment: string | undefined },
  [namespace = "default", rule]: readonly string[],
): Promise<void> {
  const store = await openRules(context, flags);
  const changes = await store.history(namespace);
  const isMeant = ({ from, to }: RuleHistoryEntry): boolean =>
    rule === undefined || rule === to.name || rule === from?.name;
  const rows = changes
    .map((change) => ({
      version: change.version ?? null,
      atMillis: toMillis(change.atNanos),
      cutoverMillis: toMillis(change.cutoverNanos),
      author: change.author,
      reason: change.reason,
      rules: change.rules.filter(isMeant).map(({ kind, op, to }) => ({ kind, op, name: to.name })),
    }))
    .filter(({ rules }) => rule === undefined || rules.length > 0);
  if (rule !== undefined && rows.length === 0) {
    const known = new Set(changes.flatMap(({ rules }) => rules.map(({ to }) => `"${to.name}"`)));
    const names = [...known].join(", ") || "none";
    throw new Failure("error", `Cannot find rule "${rule}" in "${namespace}": it has ${names}`);
  }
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
