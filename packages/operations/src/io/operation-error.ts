/** Why an operation failed. `quoratectl` maps it to an exit code, and the servers to an HTTP status. */
export type OperationErrorCode =
  | "invalid-argument"
  | "invalid-input"
  | "too-large"
  | "not-found"
  | "conflict"
  | "unreachable"
  | "bad-response"
  | "io";

/** An expected failure of an operation. Errors of the client and the rule store keep their own classes. */
export class OperationError extends Error {
  override readonly name = "OperationError";
  readonly code: OperationErrorCode;

  /** @param message - What went wrong, why, and what would be right. May have several lines. */
  constructor(code: OperationErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}
