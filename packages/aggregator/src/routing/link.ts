import type { RouteStatus } from "@quorate/placement/internal";
import { type Clock, type Logger, messageOf, redactUrl } from "@quorate/platform";
import { Fifo } from "../model/fifo.ts";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";

/** An instance that a router sends to. */
export interface Target {
  readonly id: string;
  readonly url: string;
  readonly shardSet: number;
}

/** An open connection to an instance, which responds to parts in their order. */
export interface Connection {
  write(part: RoutedPart): void;
  /** One receipt for each part. It ends or throws when the connection is lost, or the instance refuses a part. */
  readonly receipts: AsyncIterable<Receipt>;
}

export interface LinkDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Tells this router's process from all others. */
  readonly router: string;
  /** Opens a connection, which lasts until the signal aborts. */
  connect(target: Target, signal: AbortSignal): Promise<Connection>;
}

interface Entry {
  readonly part: RoutedPart;
  readonly samples: number;
  /** The monotonic time at which it was queued. */
  readonly queuedMillis: number;
  /** The same time by the wall clock. */
  readonly routedMillis: number;
  /** Gets the receipt, or undefined once the instance is down. */
  settle: ((receipt: Receipt | undefined) => void) | undefined;
}

/** The interval of {@link Link.tick}. Times are counted in ticks, so that a stalled router blames nobody. */
export const tickMillis = 250;
/** An instance that leaves parts unconfirmed for this long is down, and is no longer waited for. */
const downTicks = 5_000 / tickMillis;
/** A connection that stays silent this long is replaced. */
const silentTicks = 30_000 / tickMillis;
/** The pause after a failed connection. */
const retryTicks = 1_000 / tickMillis;
/** A connection is replaced at this age, because a server ends a request after five minutes. */
const connectionMillis = 240_000;
/** An instance that was down is waited for again once it confirms parts this soon. */
const caughtUpMillis = 1_000;
/** The most bytes that are on their way at a time. */
const maxUnconfirmedBytes = 4 * 1024 * 1024;
/** Windows wait ten minutes for a backlog, so an older one is of no use. */
export const maxBacklogMillis = 600_000;

/** Delivers parts to one instance in their order, and keeps them in memory while it is down. */
export class Link {
  readonly target: Target;
  /** The bytes of the parts that wait to be written. */
  backlogBytes = 0;
  /** Whether the instance has said that it passes nothing through. One that is down may return with other settings. */
  dropsOriginals = false;
  readonly #dependencies: LinkDependencies;
  readonly #waiting = new Fifo<Entry>();
  #unconfirmed: Entry[] = [];
  #unconfirmedBytes = 0;
  #connection: Connection | undefined;
  #connectedMillis = 0;
  /** Ends the connection that is open or being opened. */
  #attempt: AbortController | undefined;
  /** The ticks since the last receipt while one is due, or since the last connection failed. */
  #ticks = retryTicks;
  #problem: string | undefined;
  #isLeading = false;
  #isClosed = false;
  #sentSamples = 0;
  #droppedSamples = 0;
  #lastDroppedMillis: number | undefined;

  constructor(target: Target, dependencies: LinkDependencies) {
    this.target = target;
    this.#dependencies = dependencies;
  }

  /** Why the instance is down; undefined if it confirms parts as they come. */
  get problem(): string | undefined {
    return this.#problem;
  }

  get status(): RouteStatus {
    return {
      ...this.target,
      url: redactUrl(this.target.url),
      problem: this.#problem,
      isLeading: this.#isLeading,
      backlogBytes: this.backlogBytes,
      sentSamples: this.#sentSamples,
      droppedSamples: this.#droppedSamples,
      lastDroppedMillis: this.#lastDroppedMillis,
    };
  }

  /**
   * Queues a part. A receipt for it implies that the instance has all earlier ones that were not dropped.
   *
   * @returns The receipt; undefined as soon as the instance is down. The part then stays queued.
   */
  send(part: RoutedPart, samples: number): Promise<Receipt | undefined> {
    return new Promise((resolve) => {
      const isDown = this.#problem !== undefined;
      if (isDown) resolve(undefined);
      // A backlog of StatsD lines could count twice, on top of a state that was copied from a replica.
      if (isDown && part.samples?.canRepeat === false) this.#countDropped(samples);
      else this.#queue(part, samples, isDown ? undefined : resolve);
    });
  }

  /** Sends a part without samples, unless the instance is down and has something else to confirm. */
  notify(part: RoutedPart): void {
    const isIdle = this.#waiting.length + this.#unconfirmed.length === 0;
    if (isIdle || this.#problem === undefined) this.#queue(part, 0, undefined);
  }

  /** Watches the deadlines. The caller must call it every {@link tickMillis}. */
  tick(): void {
    const tooOldMillis = this.#dependencies.clock.monotonicMillis() - maxBacklogMillis;
    while ((this.#waiting.first?.queuedMillis ?? Infinity) < tooOldMillis) this.dropOldest();
    if (this.#connection === undefined || this.#unconfirmed.length > 0) this.#ticks += 1;
    if (this.#attempt === undefined) this.#write();
    else if (this.#ticks >= silentTicks) this.#attempt.abort(new Error("it does not respond"));
    else if (this.#ticks >= downTicks) this.#markDown("it does not respond");
  }

  /** Drops the oldest part of the backlog. The instance will adopt the totals of its leader. */
  dropOldest(): void {
    const entry = this.#waiting.shift();
    if (entry === undefined) return;
    this.backlogBytes -= entry.part.compressed.length;
    this.#countDropped(entry.samples);
    entry.settle?.(undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#markDown("it has left");
    this.#attempt?.abort();
  }

  #countDropped(samples: number): void {
    this.#droppedSamples += samples;
    if (samples > 0) this.#lastDroppedMillis = this.#dependencies.clock.wallMillis();
  }

  #queue(part: RoutedPart, samples: number, settle: Entry["settle"]): void {
    const { clock } = this.#dependencies;
    const [queuedMillis, routedMillis] = [clock.monotonicMillis(), clock.wallMillis()];
    this.#waiting.push({ part, samples, queuedMillis, routedMillis, settle });
    this.backlogBytes += part.compressed.length;
    this.#write();
  }

  #write(): void {
    if (this.#isClosed || this.#waiting.length === 0) return;
    const connection = this.#connection;
    if (connection === undefined) {
      if (this.#attempt === undefined && this.#ticks >= retryTicks) void this.#run();
      return;
    }
    if (this.#dependencies.clock.monotonicMillis() - this.#connectedMillis > connectionMillis) {
      if (this.#unconfirmed.length === 0) this.#attempt?.abort(renewal);
      return;
    }
    const { router } = this.#dependencies;
    const isBacklog = this.#problem === undefined ? undefined : true;
    for (
      let entry;
      this.#unconfirmedBytes < maxUnconfirmedBytes && (entry = this.#waiting.shift());
    ) {
      this.backlogBytes -= entry.part.compressed.length;
      this.#unconfirmedBytes += entry.part.compressed.length;
      this.#unconfirmed.push(entry);
      connection.write({ ...entry.part, router, routedMillis: entry.routedMillis, isBacklog });
    }
  }

  /** Opens a connection, and reads its receipts until it ends. */
  async #run(): Promise<void> {
    const { signal } = (this.#attempt = new AbortController());
    let problem = "it has closed the connection";
    this.#ticks = 0;
    try {
      const connection = await this.#dependencies.connect(this.target, signal);
      this.#connection = connection;
      this.#connectedMillis = this.#dependencies.clock.monotonicMillis();
      this.#write();
      for await (const receipt of connection.receipts) this.#confirm(receipt);
    } catch (error) {
      problem = messageOf(signal.aborted ? signal.reason : error);
    }
    this.#attempt.abort();
    this.#attempt = this.#connection = undefined;
    this.#ticks = signal.reason === renewal ? retryTicks : 0;
    if (signal.reason === renewal) return this.#write();
    this.#markDown(problem);
    this.#requeue();
  }

  #confirm(receipt: Receipt): void {
    const entry = this.#unconfirmed.shift();
    if (entry === undefined) throw new Error("it has confirmed more parts than it got");
    const { clock, logger } = this.#dependencies;
    this.#unconfirmedBytes -= entry.part.compressed.length;
    this.#sentSamples += entry.samples;
    this.#isLeading = receipt.isLeading;
    this.dropsOriginals = receipt.dropsOriginals === true;
    this.#ticks = 0;
    entry.settle?.(receipt);
    const oldestMillis = (this.#unconfirmed[0] ?? this.#waiting.first)?.queuedMillis ?? Infinity;
    if (this.#problem !== undefined && clock.monotonicMillis() - oldestMillis < caughtUpMillis) {
      this.#problem = undefined;
      logger.info("An instance has caught up", { id: this.target.id });
    }
    this.#write();
  }

  #markDown(problem: string): void {
    const wasDown = this.#problem !== undefined;
    if (!wasDown && !this.#isClosed)
      this.#dependencies.logger.warn("An instance is down", { id: this.target.id, problem });
    [this.#problem, this.#isLeading, this.dropsOriginals] = [problem, false, false];
    if (wasDown) return;
    for (const entry of [...this.#unconfirmed, ...this.#waiting]) {
      entry.settle?.(undefined);
      entry.settle = undefined;
    }
  }

  /** Puts the unconfirmed parts back, apart from those that must not arrive twice, and heartbeats. */
  #requeue(): void {
    const all = [...this.#unconfirmed, ...this.#waiting];
    this.#waiting.clear();
    [this.#unconfirmed, this.#unconfirmedBytes, this.backlogBytes] = [[], 0, 0];
    for (const entry of all) {
      if (entry.part.samples?.canRepeat === true) {
        this.#waiting.push(entry);
        this.backlogBytes += entry.part.compressed.length;
      } else this.#countDropped(entry.samples);
    }
  }
}

/** The reason for ending a connection that works, so that a new one takes its place. */
const renewal = new Error("the connection is renewed");
