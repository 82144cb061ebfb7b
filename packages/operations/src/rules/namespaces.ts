/** Reads the stored rules of namespaces. */
import type { CallOptions } from "@quorate/client";
import { NamespaceNotFoundError, type RuleStore, type StoredRuleSet } from "@quorate/rule-store";
import { definitionsOf } from "@quorate/rules";
import { toMillis } from "./cutover.ts";

/** The stored rules by namespace. Deleted namespaces are included, as the aggregator sees them. */
export type StoredRules = ReadonlyMap<string, StoredRuleSet>;

/** A namespace in a list, with the number of its rules of each kind. */
export interface NamespaceSummary {
  readonly namespace: string;
  readonly version: number;
  readonly aggregationRules: number;
  readonly mappingRules: number;
  readonly rollupRules: number;
  readonly lastUpdatedAtMillis: number;
  readonly lastUpdatedBy: string;
}

/** Lists the namespaces that are not deleted. */
export async function listNamespaces(store: RuleStore): Promise<readonly NamespaceSummary[]> {
  const { namespaces } = await store.namespaces();
  const live = namespaces.filter(({ snapshots }) => snapshots.at(-1)?.tombstoned === false);
  return await Promise.all(live.map(async ({ name }) => summaryOf(await store.get(name))));
}

/** Reads the rules of all namespaces. */
export async function readStoredRules(
  store: RuleStore,
  call: CallOptions = {},
): Promise<StoredRules> {
  const all = new Map<string, StoredRuleSet>();
  for (const { name } of (await store.namespaces(call)).namespaces) {
    const stored = await findNamespace(store, name, call);
    if (stored !== undefined) all.set(name, stored);
  }
  return all;
}

/** Reads the rules of a namespace, even a deleted one; undefined if it has never existed. */
export async function findNamespace(
  store: RuleStore,
  namespace: string,
  call: CallOptions = {},
): Promise<StoredRuleSet | undefined> {
  try {
    return await store.get(namespace, call);
  } catch (error) {
    if (error instanceof NamespaceNotFoundError) return undefined;
    throw error;
  }
}

function summaryOf({ ruleSet, version }: StoredRuleSet): NamespaceSummary {
  const { mappingRules, rollupRules, aggregationRules = [] } = definitionsOf(ruleSet);
  return {
    namespace: ruleSet.namespace,
    version,
    aggregationRules: aggregationRules.length,
    mappingRules: mappingRules.length,
    rollupRules: rollupRules.length,
    lastUpdatedAtMillis: toMillis(ruleSet.lastUpdatedAtNanos),
    lastUpdatedBy: ruleSet.lastUpdatedBy,
  };
}
