/**
 * Why an operation failed. `quoratectl` maps it to an exit code, and the servers to an HTTP status.
 */
export type OperationErrorCode =
  | "invalid-argument"
  | "invalid-input"
  | "too-large"
  | "not-found"
  | "conflict"
  | "unreachable"
  | "bad-response"
  | "io";

/** Arguments that an {@link OperationError} can point to. */
export type OperationRemedy =
  | "credentials"
  | "aggregatedCredentials"
  | "receiverCredentials"
  | "propagationDelay";

/**
 * An expected failure of an operation. Errors of the client and the rule store keep their own
 * classes.
 */
export class OperationError extends Error {
  override readonly name = "OperationError";
  readonly code: OperationErrorCode;
  /** The argument that would avoid the failure, so that a caller can name its own flag for it. */
  remedy: OperationRemedy | undefined;

  /** @param message - What went wrong, why, and what would be right. May have several lines. */
  constructor(code: OperationErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }

  withRemedy(remedy: OperationRemedy): this {
    this.remedy = remedy;
    return this;
  }
}
