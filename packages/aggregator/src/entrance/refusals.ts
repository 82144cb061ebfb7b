import { patienceMillis, senderRetryMillis } from "../model/times.ts";

/** The requests whose senders were told to retry. An entrance counts them as held until the retry is due. */
export class Refusals {
  /** The refusals that no later refusal supersedes. Both times are monotonic, and increase along the list. */
  readonly #recent: { readonly atMillis: number; readonly oldestMillis: number }[] = [];
  /** The start of the current run of refusals. */
  #firstMillis = 0;

  /** @param oldestMillis - The time of the request's oldest sample, or else of its arrival. */
  add(atMillis: number, oldestMillis: number): void {
    this.#expire(atMillis);
    if (this.#recent.length === 0) this.#firstMillis = atMillis;
    while ((this.#recent.at(-1)?.oldestMillis ?? -Infinity) >= oldestMillis) this.#recent.pop();
    this.#recent.push({ atMillis, oldestMillis });
  }

  /**
   * The oldest time in a request that awaits its retry; Infinity if there is none, or after `patienceMillis`.
   */
  oldestMillis(nowMillis: number): number {
    this.#expire(nowMillis);
    if (nowMillis - this.#firstMillis > patienceMillis) return Infinity;
    return this.#recent[0]?.oldestMillis ?? Infinity;
  }

  #expire(nowMillis: number): void {
    while (nowMillis - (this.#recent[0]?.atMillis ?? Infinity) > senderRetryMillis)
      this.#recent.shift();
  }
}
