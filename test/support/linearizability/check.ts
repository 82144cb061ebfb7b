import { InvalidHistoryError, isCompleted, type Operation } from "./history.ts";
import type { Model } from "./model.ts";
import { Search, type Budget } from "./search.ts";

/** How long {@link checkLinearizability} may search. */
export interface CheckOptions {
  /**
   * Most attempts to place an operation, in all parts together. After that the verdict is
   * `unknown`.
   *
   * @default 1000000
   */
  readonly maxSteps?: number;
  /**
   * Called every 1,024 steps; return true to give up, for example after some time. @default never
   */
  readonly shouldStop?: () => boolean;
}

/** The result of checking a history. */
export type Judgement<State, Input, Output> =
  | {
      readonly verdict: "ok";
      readonly steps: number;
      /** For each part, an order that explains every answer. */
      readonly orders: readonly (readonly Operation<Input, Output>[])[];
    }
  | { readonly verdict: "unknown"; readonly steps: number }
  | {
      readonly verdict: "illegal";
      readonly steps: number;
      readonly counterexample: Counterexample<State, Input, Output>;
    };

/** Why a history is not linearizable. */
export interface Counterexample<State, Input, Output> {
  /** All operations of the part that cannot be ordered, in the order of the history. */
  readonly part: readonly Operation<Input, Output>[];
  /**
   * The longest possible beginning: an order of all operations that returned before `blocked`, and
   * perhaps some that had only been called by then.
   */
  readonly order: readonly Operation<Input, Output>[];
  /** The state after `order`. */
  readonly state: State;
  /**
   * The operation that cannot be placed. All earlier returns can be explained, but no order
   * explains this one, whichever of the operations called by then take effect before it.
   */
  readonly blocked: Operation<Input, Output>;
}

/**
 * Checks whether concurrent operations could have taken effect one after another, each at one
 * moment between its call and its return.
 *
 * @param history - In any order. If one operation returns at the very time at which another is
 *   called, they count as concurrent. If you know their order, give them different times.
 * @returns `illegal` as soon as one part cannot be ordered, `unknown` if the search was stopped
 *   before that, otherwise `ok`.
 * @throws {@link InvalidHistoryError} for an operation that returns before it is called.
 * @remarks Time and memory grow with the number of steps. That is about one per operation if few
 *   operations overlap, but exponential in the worst case: the problem is NP-complete.
 * @example
 * ```ts
 * import { checkLinearizability, registerModel } from "./index.ts";
 *
 * const write = { key: "x", kind: "write", value: "1" } as const;
 * const read = { key: "x", kind: "read" } as const;
 * const seen = { kind: "value", value: undefined } as const;
 * const { verdict } = checkLinearizability(registerModel, [
 *   { client: "a", input: write, output: { kind: "done" }, callTime: 1, returnTime: 2 },
 *   { client: "b", input: read, output: seen, callTime: 3, returnTime: 4 },
 * ]);
 * console.log(verdict); // illegal: the read is stale
 * ```
 */
export function checkLinearizability<State extends NonNullable<unknown>, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  options: CheckOptions = {},
): Judgement<State, Input, Output> {
  checkTimes(history);
  const budget: Budget = {
    steps: 0,
    maxSteps: options.maxSteps ?? 1_000_000,
    shouldStop: options.shouldStop ?? (() => false),
  };
  const orders: (readonly Operation<Input, Output>[])[] = [];
  const parts = model.partition?.(history) ?? [history];
  for (const part of parts) {
    const result = new Search(model, part, budget).run();
    if (result.kind === "illegal") {
      const counterexample = { part, ...result.furthest };
      return { verdict: "illegal", steps: budget.steps, counterexample };
    }
    if (result.kind === "exhausted") return { verdict: "unknown", steps: budget.steps };
    orders.push(result.order);
  }
  return { verdict: "ok", steps: budget.steps, orders };
}

function checkTimes(history: readonly Operation<unknown, unknown>[]): void {
  for (const operation of history) {
    const { client, callTime } = operation;
    const returnTime = isCompleted(operation) ? operation.returnTime : callTime;
    if (callTime <= returnTime) continue;
    const times = `called at ${callTime}, returned at ${returnTime}`;
    throw new InvalidHistoryError(`Cannot judge the operation of "${client}": ${times}`);
  }
}
