import type { CallOptions, Client } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { definitionsOf, diffRules } from "@quorate/rules";

/** The last change of the rules of a namespace. */
export interface RuleChange {
  readonly namespace: string;
  /** The version of the namespace that the change created. */
  readonly version: number;
  readonly atMillis: number;
  readonly cutoverMillis: number;
  readonly author: string;
  readonly reason: string;
  readonly rules: readonly { readonly op: "add" | "change" | "delete"; readonly name: string }[];
  /** Number of earlier changes to the namespace's rules within the reported period. */
  readonly earlierChanges: number;
  readonly isNamespaceDeleted: boolean;
}

/**
 * The last change of each namespace that was made, or takes effect, after `afterMillis`. A
 * namespace whose changes cancel each other out is skipped.
 *
 * @throws Errors of the store.
 */
export async function readRuleChanges(
  client: Client,
  afterMillis: number,
  call: CallOptions,
): Promise<readonly RuleChange[]> {
  const store = new RuleStore(client);
  const changes: RuleChange[] = [];
  for (const { name: namespace, snapshots } of (await store.namespaces(call)).namespaces) {
    const history = await store.history(namespace, call);
    const [last, ...earlier] = history.filter(
      ({ atNanos, cutoverNanos, rules }) =>
        rules.length > 0 && Math.max(toMillis(atNanos), toMillis(cutoverNanos)) > afterMillis,
    );
    if (last === undefined) continue;
    const version = history[history.indexOf(earlier.at(-1) ?? last) + 1]?.version;
    if (earlier.length > 0 && version !== undefined) {
      const before = await store.getAt(namespace, { version }, call);
      const { ruleSet } = await store.get(namespace, call);
      // The changes were rolled back. Advising to undo the rollback would restore the bad rule.
      if (diffRules(definitionsOf(before), definitionsOf(ruleSet)).length === 0) continue;
    }
    changes.push({
      namespace,
      version: last.version ?? (await store.get(namespace, call)).version,
      atMillis: toMillis(last.atNanos),
      cutoverMillis: toMillis(last.cutoverNanos),
      author: last.author,
      reason: last.reason,
      rules: last.rules.map(({ op, to }) => ({ op, name: to.name })),
      earlierChanges: earlier.length,
      isNamespaceDeleted: snapshots.at(-1)?.tombstoned === true,
    });
  }
  return changes;
}

function toMillis(nanos: bigint): number {
  return Number(nanos / 1_000_000n);
}
