/** A request is rejected because it is invalid or too large. The sender should not retry it. */
export class InputError extends Error {
  override readonly name = "InputError";
  readonly code = "invalid-input";
  /** The HTTP status to respond with. */
  readonly status: 400 | 404 | 405 | 413 | 415;

  /**
   * @param what - The name of the unreadable format, such as `remote write 1.0`.
   * @param problem - What is wrong and where, and what was expected.
   */
  constructor(
    what: string,
    problem: string,
    { status = 400, cause }: { status?: InputError["status"]; cause?: unknown } = {},
  ) {
    super(`Cannot read ${what}: ${problem}`, { cause });
    this.status = status;
  }
}
