/** Work that can be deferred to a later iteration of the event loop. */
export interface DeferredWork {
  /** Called once for each `hold`, even if the work has become unnecessary. Must not throw. */
  runDeferred(): void;
}

/** Clock and scheduling of the event loop. Tests provide their own. */
export interface EventLoop {
  /** Monotonic milliseconds. */
  now(): number;
  /**
   * Runs the callback after all sockets that are ready now, and before any that become ready later.
   */
  setImmediate(callback: () => void): void;
}

/** Settings of a {@link LoopBudget}. */
export interface LoopBudgetOptions {
  /** How long data from sockets may be handled before the rest of the event loop runs. */
  readonly sliceMillis: number;
  /** How many bytes may be deferred. Beyond that, nothing is deferred, whatever the time. */
  readonly maxHeldBytes: number;
  /** Called with the time that deferred work has waited. @default none */
  readonly onDelay?: ((millis: number) => void) | undefined;
}

/**
 * Five milliseconds. Everything read in one slice usually reaches a later stage together, and
 * handling it there may take six times as long.
 */
export const defaultLoopBudgetOptions: LoopBudgetOptions = {
  sliceMillis: 5,
  maxHeldBytes: 67_108_864,
};

const nodeEventLoop: EventLoop = {
  now: () => performance.now(),
  setImmediate: (callback) => void setImmediate(callback),
};

/**
 * Keeps a burst on many sockets from delaying timers, disk and consensus.
 *
 * Node handles all sockets that are ready before it looks at anything else. If 10,000 clients send
 * at once, a heartbeat may wait for half a second. So data that arrives more than a few
 * milliseconds after the first is deferred, and handled in slices, one in each iteration of the
 * event loop:
 *
 * ```
 * sockets: c c c c c │ h h h h h h h      sockets: c c │ h      sockets:
 *          ← 5 ms →  held                                                    c = chunk handled
 *                           rest of the loop, slice      rest, slice         h = chunk held
 * ```
 *
 * Each new iteration again starts by handling new data immediately. So a client that arrives after
 * the burst does not wait until the whole backlog is done.
 */
export class LoopBudget {
  readonly #options: LoopBudgetOptions;
  readonly #eventLoop: EventLoop;
  readonly #run = (): void => this.#slice();
  readonly #work = new Backlog();
  readonly #closes = new Backlog();
  #heldBytes = 0;
  /** When the current slice ends. May be outdated if its iteration is over. */
  #endMillis = 0;
  /** Whether a callback is scheduled for the end of this iteration. */
  #isArmed = false;

  constructor(
    options: LoopBudgetOptions = defaultLoopBudgetOptions,
    eventLoop: EventLoop = nodeEventLoop,
  ) {
    this.#options = options;
    this.#eventLoop = eventLoop;
  }

  /** Whether data that arrives now must be deferred. */
  // Hot: called for each chunk. Scheduling happens only once per slice.
  isSpent(nowMillis: number): boolean {
    return nowMillis >= this.#endMillis && !this.#begin(nowMillis);
  }

  /** Defers work to a later iteration. */
  hold(taker: DeferredWork, bytes: number): void {
    this.#heldBytes += bytes;
    this.#work.push(taker, this.#endMillis);
  }

  /** Releases the bytes of {@link LoopBudget.hold}. The deferred work still runs. */
  release(bytes: number): void {
    this.#heldBytes -= bytes;
  }

  /**
   * As {@link LoopBudget.hold}, for closing connections. They have a queue of their own, so that
   * requests do not wait for them.
   */
  holdClose(taker: DeferredWork): void {
    this.#closes.push(taker, this.#endMillis);
  }

  /**
   * Starts a new slice if none is running. Returns false if the time is up and more can be
   * deferred.
   */
  #begin(nowMillis: number): boolean {
    if (this.#isArmed) return this.#heldBytes >= this.#options.maxHeldBytes;
    this.#arm(nowMillis);
    return true;
  }

  #arm(nowMillis: number): void {
    this.#isArmed = true;
    this.#endMillis = nowMillis + this.#options.sliceMillis;
    this.#eventLoop.setImmediate(this.#run);
  }

  /** Runs work from both queues alternately until the time is up. */
  #slice(): void {
    this.#isArmed = false;
    if (this.#isEmpty()) return;
    const nowMillis = this.#eventLoop.now();
    const endMillis = nowMillis + this.#options.sliceMillis;
    if (!this.#work.isEmpty) this.#options.onDelay?.(nowMillis - this.#work.sinceMillis);
    try {
      do {
        this.#work.shift()?.runDeferred();
        this.#closes.shift()?.runDeferred();
      } while (!this.#isEmpty() && this.#eventLoop.now() < endMillis);
    } finally {
      if (!this.#isEmpty()) this.#arm(this.#eventLoop.now());
    }
  }

  #isEmpty(): boolean {
    return this.#work.isEmpty && this.#closes.isEmpty;
  }
}

/** A first-in, first-out queue. */
class Backlog {
  #in: DeferredWork[] = [];
  #out: DeferredWork[] = [];
  #next = 0;
  /** When each item of `#in`, and of `#out`, was added. */
  #inMillis: number[] = [];
  #outMillis: number[] = [];

  /** The time at which the oldest waiting work was added. */
  get sinceMillis(): number {
    return this.#outMillis[this.#next] ?? this.#inMillis[0] ?? Infinity;
  }

  get isEmpty(): boolean {
    return this.#in.length === 0 && this.#next === this.#out.length;
  }

  push(taker: DeferredWork, nowMillis: number): void {
    this.#in.push(taker);
    this.#inMillis.push(nowMillis);
  }

  shift(): DeferredWork | undefined {
    if (this.#next === this.#out.length) {
      this.#out = this.#in;
      this.#outMillis = this.#inMillis;
      this.#in = [];
      this.#inMillis = [];
      this.#next = 0;
    }
    const taker = this.#out[this.#next];
    if (taker !== undefined) this.#next += 1;
    return taker;
  }
}
