/** The exit codes. They are etcdctl's, so that existing scripts keep working. */
export const exitCodes = {
  error: 1,
  badConnection: 2,
  invalidInput: 3,
  serverError: 4,
  watchEnded: 5,
  /** The code that shells report for a program that Ctrl-C ended. */
  interrupted: 130,
  io: 6,
  badArguments: 128,
} as const;

/** Ends the program with a sentence for its user and an exit code. */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly exitCode: number;

  /**
   * @param exitCode - A name, or the exit code of a child program that is passed on.
   * @param message - What went wrong, why, and what would be right. May have several lines.
   */
  constructor(exitCode: keyof typeof exitCodes | number, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.exitCode = typeof exitCode === "number" ? exitCode : exitCodes[exitCode];
  }
}
