import type { Counterexample } from "./check.ts";
import { isCompleted, type Operation } from "./history.ts";
import type { Model } from "./model.ts";

/** How many operations of the order are shown; earlier ones are only counted. */
const maxShown = 20;

/**
 * Formats a counterexample for people to read: the longest order that was found, the state after
 * it, and the operation that cannot follow.
 *
 * @returns For example, for a stale read:
 * ```text
 * An order of the first 2 of 3 operations:
 *   [1, 2] a: write x = "1"
 *   [3, 4] a: write x = "2"
 * leads to the state "2". There and at any earlier place this is impossible:
 *   [5, 6] b: read x, answered "1"
 * ```
 */
export function formatCounterexample<State extends NonNullable<unknown>, Input, Output>(
  model: Model<State, Input, Output>,
  { part, order, state, blocked }: Counterexample<State, Input, Output>,
): string {
  const line = (operation: Operation<Input, Output>): string => {
    const { input, output, client, callTime } = operation;
    const end = isCompleted(operation) ? operation.returnTime : "no answer";
    return `  [${callTime}, ${end}] ${client}: ${model.describe(input, output)}`;
  };
  const shown = order.slice(-maxShown);
  const open = overlapping(blocked, part, order);
  const skipped = order.length - shown.length;
  return [
    `An order of the first ${order.length} of ${part.length} operations:`,
    ...(skipped === 0 ? [] : [`  (${skipped} before)`]),
    ...shown.map(line),
    `leads to the state ${model.describeState?.(state) ?? model.stateKey(state)}. ` +
      "There and at any earlier place this is impossible:",
    line(blocked),
    ...(open.length === 0 ? [] : ["while these went on, without a place in that order:"]),
    ...open.slice(0, maxShown).map(line),
  ].join("\n");
}

/** The operations that are not in the order and overlap with the blocked one. */
function overlapping<Input, Output>(
  blocked: Operation<Input, Output>,
  part: readonly Operation<Input, Output>[],
  order: readonly Operation<Input, Output>[],
): readonly Operation<Input, Output>[] {
  const placed = new Set([...order, blocked]);
  return part.filter(
    (operation) =>
      !placed.has(operation) &&
      operation.callTime <= (blocked.returnTime ?? operation.callTime) &&
      (operation.returnTime ?? blocked.callTime) >= blocked.callTime,
  );
}
