/**
 * How long the store has lately taken to respond, as TCP estimates its round trip (RFC 6298).
 *
 * A store on another continent is slow without being broken. A client that took it for silent would
 * send each read twice and never keep a connection.
 * @internal
 */
export class ResponseTimes {
  #usualMillis = 0;

  get usualMillis(): number {
    return this.#usualMillis;
  }

  note(tookMillis: number): void {
    this.#usualMillis += (tookMillis - this.#usualMillis) / 4;
  }

  /** Notes a response that may have been delayed on purpose, so it can only lower the estimate. */
  noteAtMost(tookMillis: number): void {
    if (tookMillis < this.#usualMillis) this.note(tookMillis);
  }

  /** How long to wait for a response before asking again; at least `leastMillis`. */
  patienceMillis(leastMillis: number): number {
    return Math.max(leastMillis, 2 * this.#usualMillis);
  }
}
