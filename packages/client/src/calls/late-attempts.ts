import type { Channel, ChannelCall } from "../endpoints/channel.ts";

/** An attempt that is still open. @internal */
export interface OpenAttempt<Outcome> {
  readonly channel: Channel;
  readonly call: ChannelCall;
  /**
   * Resolves to undefined if the attempt failed in a way that says nothing about the other
   * attempts.
   */
  readonly outcome: Promise<Outcome | undefined>;
}

/**
 * The attempts of one read whose responses are late. The read is sent again, but they stay open: a
 * silent member looks like a slow one, and a slow one would otherwise never be heard.
 * @internal
 */
export class LateAttempts<Outcome> implements Disposable {
  readonly #callerSignal: AbortSignal | undefined;
  readonly #open = new Set<OpenAttempt<Outcome>>();
  readonly #outcomes: Outcome[] = [];
  #arrived = new AbortController();
  #linked: AbortSignal;
  #allEnded = Promise.withResolvers<void>();

  constructor(callerSignal: AbortSignal | undefined) {
    this.#callerSignal = callerSignal;
    this.#linked = AbortSignal.any(
      [callerSignal, this.#arrived.signal].filter((each) => each !== undefined),
    );
  }

  /** Aborts with the caller's signal, or when there is an outcome to take. */
  get signal(): AbortSignal {
    return this.#linked;
  }

  /** Resolves when no attempt is open any more. */
  get allEnded(): Promise<void> {
    return this.#allEnded.promise;
  }

  add(attempt: OpenAttempt<Outcome>): void {
    if (this.#open.size === 0) this.#allEnded = Promise.withResolvers();
    this.#open.add(attempt);
    void attempt.outcome.then((outcome) => {
      this.#open.delete(attempt);
      if (outcome !== undefined) {
        this.#outcomes.push(outcome);
        this.#arrived.abort();
      }
      if (this.#open.size === 0) this.#allEnded.resolve();
    });
  }

  /** The attempt that is open on a connection, if there is one. */
  on(channel: Channel): OpenAttempt<Outcome> | undefined {
    return [...this.#open].find((attempt) => attempt.channel === channel);
  }

  /** The first outcome that has arrived and was not taken yet. */
  take(): Outcome | undefined {
    const outcome = this.#outcomes.shift();
    if (outcome !== undefined && this.#outcomes.length === 0) {
      this.#arrived = new AbortController();
      this.#linked = AbortSignal.any(
        [this.#callerSignal, this.#arrived.signal].filter((each) => each !== undefined),
      );
    }
    return outcome;
  }

  /** Cancels the attempts that are still open. */
  [Symbol.dispose](): void {
    for (const { call } of this.#open) call.cancel();
  }
}
