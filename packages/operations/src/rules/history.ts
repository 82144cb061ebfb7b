import type { RuleStore } from "@quorate/rule-store";
import type { RuleHistoryEntry, RuleKind } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { toMillis } from "./cutover.ts";

/** One change of a namespace. */
export interface HistoryEntry {
  /** The version that the change made; null if that is no longer known. */
  readonly version: number | null;
  readonly atMillis: number;
  readonly cutoverMillis: number;
  readonly author: string;
  readonly reason: string;
  readonly rules: readonly {
    readonly kind: RuleKind;
    readonly op: RuleHistoryEntry["op"];
    readonly name: string;
  }[];
}

/**
 * Lists the changes of a namespace, newest first.
 *
 * @param rule - Lists only the changes of the rule with this name.
 * @throws {@link OperationError} `not-found` if no rule has ever had that name.
 */
export async function ruleHistory(
  store: RuleStore,
  namespace: string,
  rule?: string,
): Promise<readonly HistoryEntry[]> {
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
    throw new OperationError(
      "not-found",
      `Cannot find rule "${rule}" in "${namespace}": it has ${names}`,
    );
  }
  return rows;
}
