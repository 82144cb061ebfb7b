/**
 * Warns of storage policies that only rules or only receivers name, which is valid but likely a
 * mistake.
 */
import {
  formatStoragePolicy,
  parseStoragePolicy,
  type Rule,
  type RuleSet,
  type RuleSnapshot,
  type StoragePolicy,
} from "@quorate/rules";
import { type Receiver, shownName } from "./receiver.ts";

/** The settings that decide which results go where. */
export interface PolicyOptions {
  readonly receivers: readonly Receiver[];
  /** Whether `--originals` is `send`. Otherwise mapping rules produce no results. */
  readonly passesOriginals: boolean;
}

/**
 * One warning for each storage policy that a receiver names and no current rule produces, or the
 * reverse.
 */
export function policyWarnings(
  ruleSets: readonly RuleSet[],
  { receivers, passesOriginals }: PolicyOptions,
): readonly string[] {
  const named = new Set(receivers.flatMap(({ storagePolicies = [] }) => storagePolicies));
  // If there is no receiver, the finest results still count as used: they are served for scraping.
  const isFinestUsed =
    receivers.length === 0 || receivers.some((each) => each.storagePolicies === undefined);
  const offered = new Set<string>();
  const unused = new Map<string, Set<string>>();
  for (const [rule, policies] of ruleSets.flatMap((each) => policyListsOf(each, passesOriginals))) {
    const isUsed = (other: StoragePolicy): boolean =>
      named.has(formatStoragePolicy(other)) ||
      (isFinestUsed && policies.every(({ windowNanos }) => windowNanos >= other.windowNanos));
    for (const policy of policies) {
      const name = formatStoragePolicy(policy);
      offered.add(name);
      if (policies.some((other) => other.windowNanos === policy.windowNanos && isUsed(other)))
        continue;
      unused.set(name, (unused.get(name) ?? new Set<string>()).add(rule));
    }
  }
  // Aggregation rules have no retention. Their results go to every policy whose window is their
  // interval.
  const intervals = new Set(
    ruleSets.flatMap(({ aggregationRules = [] }) =>
      newest(aggregationRules).map(
        ({ aggregate }) => BigInt(aggregate.intervalMillis) * 1_000_000n,
      ),
    ),
  );
  const ofReceivers = receivers.flatMap((receiver) =>
    (receiver.storagePolicies ?? [])
      .filter((name) => !offered.has(name) && !intervals.has(parseStoragePolicy(name).windowNanos))
      .map(
        (name) =>
          `Receiver ${shownName(receiver)} gets no results for ${name}: no rule makes results with that storage policy`,
      ),
  );
  const ofRules = [...unused].map(([name, [first, ...others]]) => {
    const rules = others.length === 0 ? first : `${first} and ${others.length} more`;
    return `No receiver gets the results for ${name} of rule ${rules}: add it to the storage-policies of one`;
  });
  return [...ofReceivers, ...ofRules];
}

function policyListsOf(
  { namespace, tombstoned, mappingRules, rollupRules }: RuleSet,
  passesOriginals: boolean,
): readonly (readonly [rule: string, policies: readonly StoragePolicy[]])[] {
  if (tombstoned) return [];
  return [
    ...newest(passesOriginals ? mappingRules : []),
    ...newest(rollupRules).flatMap(({ name, targets }) =>
      targets.map((each) => ({ ...each, name })),
    ),
  ].map(({ name, storagePolicies }) => [`"${name}" in namespace "${namespace}"`, storagePolicies]);
}

/** The latest version of each rule that is not deleted. */
export function newest<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
): readonly Snapshot[] {
  return rules
    .flatMap(({ snapshots }) => snapshots.slice(-1))
    .filter(({ tombstoned }) => !tombstoned);
}
