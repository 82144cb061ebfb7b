import { messageOf } from "./untyped.ts";

/** Logs the failure of a task that is retried once, and again only if its reason changes. */
export class FailureLog {
  readonly #log: (reason: string) => void;
  #reason: string | undefined;

  constructor(log: (reason: string) => void) {
    this.#log = log;
  }

  /** Why the last attempt failed; undefined if it succeeded. */
  get reason(): string | undefined {
    return this.#reason;
  }

  failed(error: unknown): void {
    const reason = messageOf(error);
    if (reason === this.#reason) return;
    this.#reason = reason;
    this.#log(reason);
  }

  /** The next failure is logged again, whatever its reason. */
  succeeded(): void {
    this.#reason = undefined;
  }
}
