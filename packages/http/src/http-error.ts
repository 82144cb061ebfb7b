/** Ends a request with a status and a message for the caller. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;
  /** Whether the server is at fault, so that the error is logged. */
  readonly isFailure: boolean;

  /**
   * @param options - `isFailure` is false for a caller's mistake that a protocol gives the status 500.
   */
  constructor(status: number, message: string, options: { readonly isFailure?: boolean } = {}) {
    super(message);
    this.isFailure = options.isFailure ?? status === 500;
    this.status = status;
  }
}
