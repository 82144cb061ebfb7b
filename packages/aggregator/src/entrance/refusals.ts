import { patienceMillis, senderRetryMillis } from "../model/times.ts";

/**
 * The requests whose senders were told to retry. An entrance counts them as held until the retry is
 * due and passed on.
 */
export class Refusals {
  /**
   * The refusals that no later refusal supersedes. The times are monotonic, and the oldest samples
   * come first.
   */
  readonly #recent: { readonly dueMillis: number; readonly oldestMillis: number }[] = [];
  /** The start of the current run of refusals. */
  #firstMillis = 0;
  readonly #held: Iterable<{ readonly arrivedMillis: number }>;

  /**
   * @param held - The unacknowledged requests, oldest first. Any that came in time may be a retry.
   */
  constructor(held: Iterable<{ readonly arrivedMillis: number }>) {
    this.#held = held;
  }

  /**
   * @param oldestMillis - The time of the request's oldest sample, or else of its arrival.
   * @param pauseMillis - How long its sender may pause.
   */
  add(atMillis: number, oldestMillis: number, pauseMillis: number = 0): void {
    this.#expire(atMillis);
    if (this.#recent.length === 0) this.#firstMillis = atMillis;
    let dueMillis = atMillis + Math.max(senderRetryMillis, pauseMillis);
    while ((this.#recent.at(-1)?.oldestMillis ?? -Infinity) >= oldestMillis)
      dueMillis = Math.max(dueMillis, this.#recent.pop()?.dueMillis ?? 0);
    this.#recent.push({ dueMillis, oldestMillis });
  }

  /**
   * The oldest time in a request that awaits its retry; Infinity if there is none, or after
   * `patienceMillis`.
   */
  oldestMillis(nowMillis: number): number {
    this.#expire(nowMillis);
    if (nowMillis - this.#firstMillis > patienceMillis) return Infinity;
    return this.#recent[0]?.oldestMillis ?? Infinity;
  }

  #expire(nowMillis: number): void {
    const [{ arrivedMillis = nowMillis } = {}] = this.#held;
    while (arrivedMillis > (this.#recent[0]?.dueMillis ?? Infinity)) this.#recent.shift();
  }
}
