/** Finds storage policies on which rules and receivers disagree. Neither is wrong by itself. */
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
  /** Without it, mapping rules make no results. */
  readonly passesOriginals: boolean;
}

/** A sentence for each policy that only receivers have, or only rules in their newest versions. */
export function policyWarnings(
  ruleSets: readonly RuleSet[],
  { receivers, passesOriginals }: PolicyOptions,
): readonly string[] {
  const named = new Set(receivers.flatMap(({ storagePolicies = [] }) => storagePolicies));
  // Without receivers, the finest results are scraped.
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
  // Aggregation rules have no retention, and go to all who name the length of their windows.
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

function newest<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
): readonly Snapshot[] {
  return rules
    .flatMap(({ snapshots }) => snapshots.slice(-1))
    .filter(({ tombstoned }) => !tombstoned);
}
