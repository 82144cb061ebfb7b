/** Time for handshakes in one turn of the event loop. The last one may exceed it. */
const turnBudgetMillis = 10;
/** The maximum number of consecutive event-loop turns that only accept connections. */
const maxAcceptingTurns = 16;

/** A connection whose handshake has not begun. */
export interface WaitingHandshake {
  /** The client's address, without its port. */
  readonly host: string;
  /** Starts the handshake. The work may continue in the next tick, as it does in `node:tls`. */
  begin(waitedMillis: number): void;
}

/**
 * Begins TLS handshakes, for a limited time in each turn of the event loop. Each takes several
 * milliseconds, and after an outage hundreds of clients connect at once: in one turn, their
 * handshakes would cost a leader its leadership. Hosts take turns, so that one that opens thousands
 * of connections delays only its own.
 */
export class HandshakeQueue {
  readonly #nowMillis: () => number;
  /**
   * Each host's handshakes, with the times at which they were added. The first host is served next.
   */
  readonly #hosts = new Map<string, Map<WaitingHandshake, number>>();
  #isScheduled = false;
  #hasAccepted = false;
  #acceptingTurns = 0;

  constructor(nowMillis: () => number = () => performance.now()) {
    this.#nowMillis = nowMillis;
  }

  /**
   * Records a new connection. Node accepts only one per turn, so more may wait in the kernel, where
   * we can neither measure their delay nor see which were abandoned. Handshakes pause until all of
   * them are accepted.
   */
  noteAccepted(): void {
    this.#hasAccepted = true;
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
    const isAccepting = this.#hasAccepted && this.#acceptingTurns < maxAcceptingTurns;
    this.#hasAccepted = false;
    this.#acceptingTurns = isAccepting ? this.#acceptingTurns + 1 : 0;
    if (isAccepting) return void setImmediate(this.#run);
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
      hasBegun = true;
      handshake.begin(nowMillis - sinceMillis);
      process.nextTick(step);
    };
    step();
  };
}
