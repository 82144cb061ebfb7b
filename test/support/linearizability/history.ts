/** A history: the operations that clients have called, when, and what was returned. */

/** An operation that has returned. */
export interface CompletedOperation<Input, Output> {
  /** The name of the caller, shown in counterexamples only. */
  readonly client: string;
  readonly input: Input;
  readonly output: Output;
  /** When it was called, in any unit that increases with time. */
  readonly callTime: number;
  /** When it returned: at or after `callTime`. */
  readonly returnTime: number;
}

/**
 * An operation that never returned, for example because of a timeout. It may take effect at any
 * time after its call, or never. Leave an operation out if it is known to have had no effect.
 */
export interface PendingOperation<Input> {
  readonly client: string;
  readonly input: Input;
  readonly output: undefined;
  readonly callTime: number;
  readonly returnTime: undefined;
}

/** One operation of a history. A history may list its operations in any order. */
export type Operation<Input, Output> = CompletedOperation<Input, Output> | PendingOperation<Input>;

/** Whether an operation has returned. */
export function isCompleted<Input, Output>(
  operation: Operation<Input, Output>,
): operation is CompletedOperation<Input, Output> {
  return operation.returnTime !== undefined;
}

/** A history is impossible: an operation returns before it is called. */
export class InvalidHistoryError extends Error {
  override readonly name = "InvalidHistoryError";
  readonly code = "invalid-history";
}
