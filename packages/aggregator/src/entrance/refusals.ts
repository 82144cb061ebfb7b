import { patienceMillis, senderRetryMillis } from "../model/times.ts";

/** The requests whose senders were asked to retry. An entrance counts them as its own until they can have done so. */
export class Refusals {
  /** The refusals that no later one covers: each is newer in both times than the one before. All are monotonic. */
  readonly #recent: { readonly atMillis: number; readonly oldestMillis: number }[] = [];
  /** The start of the present run of refusals. */
  #firstMillis = 0;

  /** @param oldestMillis - The time of the request's oldest sample, or that of its arrival. */
  add(atMillis: number, oldestMillis: number): void {
    this.#expire(atMillis);
    if (this.#recent.length === 0) this.#firstMillis = atMillis;
    while ((this.#recent.at(-1)?.oldestMillis ?? -Infinity) >= oldestMillis) this.#recent.pop();
    this.#recent.push({ atMillis, oldestMillis });
  }

  /** The oldest time in a request that is yet to come again; Infinity if there is none, or patience has run out. */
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
