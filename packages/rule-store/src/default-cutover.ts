import {
  allRules,
  suggestCutover,
  type CutoverOptions,
  type Rule,
  type RuleChange,
  type RuleKind,
  type RuleSet,
  type RuleSnapshot,
} from "@quorate/rules";

import { longestWindow } from "./longest-window.ts";

/**
 * From when on changes hold if nobody says otherwise: as early as possible, but not before an
 * earlier change of the same rule that has been made the same way and is still on its way.
 *
 * ```text
 * 12:00:05   "cpu" gets windows of 1 min    holds from 12:02:00
 * 12:00:10   "cpu" is deleted               could hold from 12:01:10, and holds from 12:02:00
 * ```
 *
 * A version that is scheduled for much later is left to `ChangeOptions.scheduled`.
 */
export function defaultCutover(
  ruleSet: RuleSet,
  changes: readonly RuleChange[],
  options: CutoverOptions,
): bigint {
  const earliest = suggestCutover(ruleSet, changes, options);
  // The clocks of two authors may differ by a small part of the delay.
  const tolerance = options.propagationDelayNanos / 10n;
  const touched = new Set(
    changes.map(
      (each) => `${each.kind} ${each.op === "add" ? `name ${each.rule.name}` : `id ${each.id}`}`,
    ),
  );
  const isTouched = (kind: RuleKind, { uuid, snapshots }: Rule<RuleSnapshot>): boolean =>
    touched.has(`${kind} id ${uuid}`) || touched.has(`${kind} name ${snapshots.at(-1)?.name}`);
  const underWay = allRules(ruleSet).flatMap(({ kind, rule }) => {
    if (!isTouched(kind, rule)) return [];
    const { snapshots } = rule;
    const cutover = snapshots.at(-1)?.cutoverNanos ?? 0n;
    return cutover - earliest <= longestWindow(snapshots) + tolerance ? [cutover] : [];
  });
  const latest = underWay.reduce((last, cutover) => (cutover > last ? cutover : last), earliest);
  // The earlier change may hold from the middle of a window that this one brings.
  const propagationDelayNanos = latest - options.nowNanos;
  return suggestCutover(ruleSet, changes, { ...options, propagationDelayNanos });
}
