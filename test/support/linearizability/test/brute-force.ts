import { isCompleted, type Model, type Operation } from "../index.ts";

/**
 * Whether any order explains a history. Tries every subset of the operations that need not have
 * taken effect, and every permutation that respects their times. Only for about six operations.
 *
 * @param end - Judges the history up to this time: operations called later are left out, and those
 *   that returned later need not have taken effect yet.
 */
export function isLinearizableByBruteForce<State extends NonNullable<unknown>, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  end: number = Number.POSITIVE_INFINITY,
): boolean {
  const begun = history.filter(({ callTime }) => callTime <= end);
  const isNeeded = (operation: Operation<Input, Output>): boolean =>
    isCompleted(operation) && operation.returnTime <= end;
  const needed = begun.filter(isNeeded);
  const possible = begun.filter((operation) => !isNeeded(operation));
  for (let subset = 0; subset < 2 ** possible.length; subset++) {
    const chosen = possible.filter((_, index) => (subset & (2 ** index)) !== 0);
    if (hasOrder(model, model.initial, [...needed, ...chosen])) return true;
  }
  return false;
}

function hasOrder<State extends NonNullable<unknown>, Input, Output>(
  model: Model<State, Input, Output>,
  state: State,
  rest: readonly Operation<Input, Output>[],
): boolean {
  if (rest.length === 0) return true;
  return rest.some((operation) => {
    const others = rest.filter((other) => other !== operation);
    const isTooEarly = others.some(
      (other) => isCompleted(other) && other.returnTime < operation.callTime,
    );
    if (isTooEarly) return false;
    const next = model.step(state, operation.input, operation.output);
    return next !== undefined && hasOrder(model, next, others);
  });
}
