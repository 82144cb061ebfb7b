import { type RuleSnapshot } from "../model.ts";

/**
 * Finds the versions of a rule that hold at an instant or later, in the order in which they do.
 *
 * At any time t the last one of the list whose cut-over is at or before t holds. One that was added
 * later therefore replaces those before it for ever, also one with a later cut-over:
 *
 * ```text
 * cut-overs in the list:  12:00  18:00  13:00
 * in force:               12:00 to 13:00 the first, from then on the third; never the second
 * ```
 */
export function versionsInForce<Snapshot extends RuleSnapshot>(
  snapshots: readonly Snapshot[],
  sinceNanos: bigint,
): Snapshot[] {
  const inForce: Snapshot[] = [];
  let endNanos: bigint | undefined;
  for (let index = snapshots.length - 1; index >= 0; index -= 1) {
    const snapshot = snapshots[index];
    if (snapshot === undefined) continue;
    if (endNanos !== undefined && snapshot.cutoverNanos >= endNanos) continue;
    inForce.push(snapshot);
    endNanos = snapshot.cutoverNanos;
    if (endNanos <= sinceNanos) break;
  }
  return inForce.reverse();
}
