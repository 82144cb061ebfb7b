/** While this much of large responses is unsent, no further one is composed. */
const maxUnsentBytes = 1024 * 1024;
/** More calls than this do not wait for their turn. */
const maxWaitingCalls = 10_000;

/** A call that waits for its turn. */
export interface TurnWaiter {
  /** The call's turn has come: it goes on, or waits again. */
  onTurn(): void;
  /** The call gets no turn, and must end. */
  onNoTurn(): void;
}

/**
 * Lets the large responses of one connection take turns. Their handlers wait before they compose
 * them, so a client that asks for much at once costs 1 MiB and one response, however slowly it
 * reads.
 */
export class ResponseTurns {
  readonly #stallMillis: number;
  readonly #waiters = new Set<TurnWaiter>();
  #unsentBytes = 0;
  #hasProgress = false;
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param stallMillis - The calls that wait are ended if the client reads nothing for this long.
   */
  constructor(stallMillis: number) {
    this.#stallMillis = stallMillis;
  }

  /** Whether a large response has to wait. */
  get isFull(): boolean {
    return this.#unsentBytes >= maxUnsentBytes;
  }

  /** Queues a call. It gets one of its two events, unless it leaves before. */
  wait(waiter: TurnWaiter): void {
    if (this.#waiters.size >= maxWaitingCalls) {
      waiter.onNoTurn();
      return;
    }
    this.#waiters.add(waiter);
    if (this.#timer === undefined) this.#watch();
  }

  leave(waiter: TurnWaiter): void {
    this.#waiters.delete(waiter);
  }

  /** Counts a response that has had its turn. */
  add(bytes: number): void {
    this.#unsentBytes += bytes;
  }

  /** Bytes of such a response were sent or discarded. */
  release(bytes: number): void {
    this.#unsentBytes -= bytes;
    this.#hasProgress = true;
    // At half, so that the next responses are ready before the client has read the last ones.
    if (this.#timer === undefined || this.#unsentBytes * 2 > maxUnsentBytes) return;
    for (const waiter of this.#takeWaiters()) waiter.onTurn();
  }

  #watch(): void {
    this.#hasProgress = false;
    this.#timer = setTimeout(() => {
      if (this.#hasProgress) this.#watch();
      else for (const waiter of this.#takeWaiters()) waiter.onNoTurn();
    }, this.#stallMillis).unref();
  }

  #takeWaiters(): readonly TurnWaiter[] {
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    return waiters;
  }
}
