/**
 * Dates the first rules of a store back, so that an aggregator which starts right afterwards passes
 * none of their inputs through.
 */
import { PlacementStore, presencePrefix } from "@quorate/placement";
import { type RuleStore, RuleStoreError } from "@quorate/rule-store";
import { allRules, type RuleSet } from "@quorate/rules";
import { isDenied } from "./broken-readers.ts";
import { readStoredRules } from "./namespaces.ts";
import type { PlannedChange } from "./planned-change.ts";

/** The rules also cover the samples that senders have queued. */
const ageMillis = 24 * 3_600_000;
/** In a larger store, the search for aggregators is given up. */
const maxKeys = 10_000;

/**
 * The cut-over for plans that bring a store's first aggregation rules. It is undefined for all
 * others, and if an aggregator may have passed series through: it needs a cut-over in the future.
 */
export async function firstRulesCutover(
  store: RuleStore,
  plans: readonly PlannedChange[],
  nowMillis: number,
): Promise<bigint | undefined> {
  const adds = plans.some(({ changes }) => changes.some(({ kind }) => kind === "aggregation"));
  if (!adds || plans.some(hasHadRules)) return undefined;
  try {
    const stored = await readStoredRules(store);
    if ([...stored.values()].some(hasHadRules) || (await mayHaveAggregator(store)))
      return undefined;
  } catch (error) {
    if (isDenied(error) || error instanceof RuleStoreError) return undefined;
    throw error;
  }
  return BigInt(Math.floor(nowMillis) - ageMillis) * 1_000_000n;
}

function hasHadRules({ ruleSet }: { readonly ruleSet: RuleSet }): boolean {
  return allRules(ruleSet).length > 0;
}

/** Looks for the keys of shard sets, under any prefix, and of instances that have run lately. */
async function mayHaveAggregator({ client }: RuleStore): Promise<boolean> {
  const { kvs, more } = await client.range({ prefix: "" }, { keysOnly: true, limit: maxKeys });
  const marks = ["shard-sets/", presencePrefix(new PlacementStore(client).prefix)];
  return more || kvs.some((kv) => marks.some((mark) => kv.keyText().includes(mark)));
}
