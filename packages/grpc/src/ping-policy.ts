const maxStrikes = 2;

/**
 * Limits the HTTP/2 pings of one connection, by the rule of grpc-go's server with
 * `PermitWithoutStream`.
 *
 * A ping that comes too soon after the previous one is a strike, and the third strike ends the
 * connection. When the server sends headers or data, the next ping is free and the strikes
 * are reset. With an interval of 5 s and an open call that receives nothing:
 *
 *   0 s ping   2 s ping, strike 1   4 s ping, strike 2   6 s ping, strike 3: closed
 */
export class PingPolicy {
  readonly #intervalMillis: number;
  #lastPingMillis = Number.NEGATIVE_INFINITY;
  #strikes = 0;
  #isForgiven = false;

  /**
   * @param intervalMillis - Minimum time between two pings; 0 allows all pings.
   */
  constructor(intervalMillis: number) {
    this.#intervalMillis = intervalMillis;
  }

  /** Call this when data or headers were sent: the next ping is then free. */
  forgive(): void {
    this.#isForgiven = true;
  }

  /**
   * Counts one ping.
   *
   * @param nowMillis - Monotonic time.
   * @returns Whether to close the connection with ENHANCE_YOUR_CALM.
   */
  isAbuse(nowMillis: number): boolean {
    const sinceLast = nowMillis - this.#lastPingMillis;
    this.#lastPingMillis = nowMillis;
    if (this.#intervalMillis === 0) return false;
    if (this.#isForgiven) {
      this.#isForgiven = false;
      this.#strikes = 0;
      return false;
    }
    if (sinceLast < this.#intervalMillis) this.#strikes += 1;
    return this.#strikes > maxStrikes;
  }
}
