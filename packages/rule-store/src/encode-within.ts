import {
  dropOldHistory,
  encodeRuleOptions,
  encodeRuleSet,
  historyOf,
  type RuleSet,
} from "@quorate/rules";

/** Rules, and the values of their two keys. */
export interface EncodedRules {
  readonly ruleSet: RuleSet;
  readonly bytes: Uint8Array;
  /** The value of the options key; undefined if no version of any rule has options. */
  readonly options: Uint8Array | undefined;
  readonly sizeBytes: number;
}

/**
 * Encodes a rule set, without the older half of its history if it is too large, and half of the
 * rest if it still is.
 *
 * Every change adds a version to its rules, and M3 never removes one. After some thousand changes
 * the value would be larger than a request may be, and the rules could not be changed any more.
 *
 * @param inForceSinceNanos - What holds at this instant or later stays in any case.
 * @returns The rules and their bytes, which exceed the limit if the present rules alone do.
 */
export function encodeWithin(
  ruleSet: RuleSet,
  maxBytes: number,
  inForceSinceNanos: bigint,
): EncodedRules {
  let kept = encode(ruleSet);
  while (kept.sizeBytes > maxBytes) {
    const changesMax = Math.max(1, historyOf(kept.ruleSet).length >> 1);
    const shorter = encode(dropOldHistory(kept.ruleSet, { changesMax, inForceSinceNanos }));
    if (shorter.sizeBytes >= kept.sizeBytes) break;
    kept = shorter;
  }
  return kept;
}

function encode(ruleSet: RuleSet): EncodedRules {
  const bytes = encodeRuleSet(ruleSet);
  const options = encodeRuleOptions(ruleSet);
  return { ruleSet, bytes, options, sizeBytes: bytes.length + (options?.length ?? 0) };
}
