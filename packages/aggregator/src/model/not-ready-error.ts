/** The instance cannot ingest a request now. The sender gets status 503, and retries. */
export class NotReadyError extends Error {
  override readonly name = "NotReadyError";
  /** The reason, which completes the message. */
  readonly problem: string;
  /** False if another attempt may succeed at once, as during a change of leader. */
  readonly isFinal: boolean;

  constructor(
    problem: string,
    { isFinal = true, ...options }: ErrorOptions & { readonly isFinal?: boolean | undefined } = {},
  ) {
    super(`Cannot accept samples: ${problem}`, options);
    this.problem = problem;
    this.isFinal = isFinal;
  }
}
