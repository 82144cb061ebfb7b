/** An input that cannot be taken. Sending it again does not help. */
export class InputError extends Error {
  override readonly name = "InputError";
  readonly code = "invalid-input";
  /** HTTP status that says so. */
  readonly status: 400 | 404 | 405 | 413 | 415;

  /**
   * @param what - What cannot be read, such as `remote write 1.0`.
   * @param problem - What is wrong and where, and what would be right.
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
