/** Time for handshakes in one turn of the event loop. The last one may exceed it. */
const turnBudgetMillis = 10;

/** A connection whose handshake has not begun. */
export interface WaitingHandshake {
  /** The client's address, without its port. */
  readonly host: string;
  /** Begins the handshake. Its work may go on in the next tick, as that of `node:tls` does. */
  begin(): void;
}

/**
 * Begins TLS handshakes, for a limited time in each turn of the event loop. Each takes two to four
 * milliseconds, and after an outage hundreds of clients connect at once: in one turn, their
 * handshakes would cost a leader its leadership. Hosts take turns, so that one that opens thousands of
 * connections delays only its own.
 */
export class HandshakeQueue {
  readonly #onDelay: (millis: number) => void;
  readonly #nowMillis: () => number;
  /** The handshakes of each host, with the times at which they were added. The next host comes first. */
  readonly #hosts = new Map<string, Map<WaitingHandshake, number>>();
  #isScheduled = false;

  /** @param onDelay - Told how long each handshake has waited. */
  constructor(
    onDelay: (millis: number) => void,
    nowMillis: () => number = () => performance.now(),
  ) {
    this.#onDelay = onDelay;
    this.#nowMillis = nowMillis;
  }

  add(handshake: WaitingHandshake): void {
    const own = this.#hosts.get(handshake.host) ?? new Map<WaitingHandshake, number>();
    this.#hosts.set(handshake.host, own.set(handshake, this.#nowMillis()));
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#run);
  }

  /** Drops a handshake whose connection has closed. Does nothing if it has begun. */
  delete(handshake: WaitingHandshake): void {
    const own = this.#hosts.get(handshake.host);
    if (own?.delete(handshake) === true && own.size === 0) this.#hosts.delete(handshake.host);
  }

  readonly #run = (): void => {
    const endMillis = this.#nowMillis() + turnBudgetMillis;
    let hasBegun = false;
    const step = (): void => {
      const [own] = this.#hosts.values();
      const [[handshake, sinceMillis = 0] = []] = own ?? [];
      this.#isScheduled = handshake !== undefined;
      if (own === undefined || handshake === undefined) return;
      const nowMillis = this.#nowMillis();
      if (nowMillis >= endMillis && hasBegun) return void setImmediate(this.#run);
      own.delete(handshake);
      this.#hosts.delete(handshake.host);
      if (own.size > 0) this.#hosts.set(handshake.host, own);
      this.#onDelay(nowMillis - sinceMillis);
      hasBegun = true;
      handshake.begin();
      process.nextTick(step);
    };
    step();
  };
}
