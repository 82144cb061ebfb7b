import type { Operation } from "./history.ts";

/**
 * The sequential specification of an object: how it behaves if operations come one after another.
 *
 * States are immutable: `step` returns a new state and does not change the old one.
 */
export interface Model<State extends NonNullable<unknown>, Input, Output> {
  /** The state before the first operation. */
  readonly initial: State;
  /**
   * Applies one operation.
   *
   * @param output - What the operation returned; undefined if it is pending, so that any is
   *   possible.
   * @returns The state afterwards; undefined if the operation cannot return `output` in `state`.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined;
  /**
   * Identifies a state: two states have the same key exactly if they behave the same from then on.
   */
  stateKey(state: State): string;
  /**
   * Splits a history into independent parts, such as one for each key. The history is linearizable
   * exactly if all parts are, and checking them one by one is much faster. Without this method the
   * history is checked as a whole.
   */
  partition?(
    history: readonly Operation<Input, Output>[],
  ): readonly (readonly Operation<Input, Output>[])[];
  /** Describes an operation for a counterexample; `output` is undefined if it is pending. */
  describe(input: Input, output: Output | undefined): string;
  /** Describes a state for a counterexample. @default the result of `stateKey` */
  describeState?(state: State): string;
}

/** Groups operations by key, in the order in which the keys first appear. O(n). */
export function partitionBy<Input, Output>(
  history: readonly Operation<Input, Output>[],
  keyOf: (input: Input) => string,
): readonly (readonly Operation<Input, Output>[])[] {
  const parts = new Map<string, Operation<Input, Output>[]>();
  for (const operation of history) {
    const key = keyOf(operation.input);
    const part = parts.get(key);
    if (part === undefined) parts.set(key, [operation]);
    else part.push(operation);
  }
  return [...parts.values()];
}
