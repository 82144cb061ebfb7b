import type { CallOptions, Client } from "@quorate/client";
import { PlacementStore } from "@quorate/placement";
import { redactUrl } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { definitionsOf, diffRules } from "@quorate/rules";
import { findInstancesIn, type FoundInstances } from "../aggregator/find-instances.ts";
import { type InstanceStatus, toStatus } from "../aggregator/instance-status.ts";
import { toMillis } from "../rules/rule-access.ts";
import { callOf, get, type Reach, whyNot } from "./reach.ts";

/** The aggregator instances that are registered in the store, or that were given by URL. */
export interface AggregatorFacts extends Omit<FoundInstances, "instances"> {
  /** The key prefix of the aggregators. */
  readonly prefix: string;
  readonly instances: readonly {
    readonly url: string;
    /** The instance's id in the store; absent if the instance was given by URL. */
    readonly id?: string;
    readonly status?: InstanceStatus;
    readonly error?: string;
  }[];
}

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
 * Finds the aggregator instances, and reads the status of each. @throws Errors of the store, unless URLs
 * are given.
 */
export async function readAggregatorFacts(
  client: Client,
  options: Reach & {
    readonly aggregatorUrls?: readonly string[];
    readonly aggregatorPrefix?: string;
  },
): Promise<AggregatorFacts> {
  const { aggregatorUrls: urls = [], aggregatorPrefix: prefix } = options;
  const store = new PlacementStore(client, prefix === undefined ? {} : { prefix });
  const found =
    urls.length === 0
      ? await findInstancesIn(store, callOf(options))
      : { instances: urls.map((url) => ({ url })), missing: [], placedIds: [], isUsed: true };
  const instances = await Promise.all(
    found.instances.map(async (instance) => {
      const url = redactUrl(instance.url);
      try {
        return {
          ...instance,
          url,
          status: toStatus(url, await get(instance.url, "status", options)),
        };
      } catch (error) {
        return { ...instance, url, error: whyNot(error) };
      }
    }),
  );
  return { ...found, prefix: store.prefix, instances };
}

/**
 * The last change of each namespace that was made, or takes effect, after `afterMillis`. A namespace
 * whose changes cancel each other out is skipped.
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
