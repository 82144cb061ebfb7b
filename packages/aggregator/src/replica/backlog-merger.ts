/**
 * Merges the backlogs of several routers at a replica, into the order in which the routers got the samples.
 * Behind a load balancer each backlog has some samples of every series, and the series table can insert
 * only a few samples out of order.
 *
 * ```text
 * router 1    12:00:00          12:00:30          …
 * router 2             12:00:15          12:00:45 …     a part waits until the other router has shown a later one
 * ```
 *
 * Only backlogs wait. The parts of a router that has none can overtake the backlog of a router that is cut off.
 */
import type { Clock, Timer, Timers } from "@quorate/platform";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";
import { Fifo } from "../model/fifo.ts";

export interface BacklogMergerDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  /**
   * Must begin to ingest a part before it returns.
   *
   * @param isOvertaken - Whether the part is from a backlog, and later parts may have been ingested before it.
   */
  ingest(part: RoutedPart, isOvertaken: boolean): Promise<Receipt>;
}

/** The parts from one router. */
interface Lane {
  /** A router sends only a few megabytes without a receipt, which bounds this queue. */
  readonly waiting: Fifo<Waiting>;
  /** The `routedMillis` of the last part, and whether that was from a backlog. */
  routedMillis: number;
  isBehind: boolean;
  /** The `routedMillis` of the last part whose samples were ingested. */
  ingestedMillis: number;
  /** The monotonic time at which the last part arrived. */
  heardMillis: number;
  /** Whether the router has been waited for in vain since its last part. */
  isAbsent: boolean;
}

interface Waiting {
  readonly part: RoutedPart;
  readonly routedMillis: number;
  readonly isBacklog: boolean;
  /** The monotonic time at which the part arrived. */
  readonly arrivedMillis: number;
  readonly resolve: (receipt: Promise<Receipt>) => void;
}

/** How long a router that has a backlog, and sends nothing, is waited for. */
const absentMillis = 10_000;
/** The longest that a part waits. A router gives up a connection that is silent for 30 s. */
const maxWaitMillis = 25_000;
/** The clocks of two routers may differ by this much, so the order of parts that are closer is not certain. */
const skewMillis = 10_000;
/** The interval at which the deadlines of waiting parts are checked. */
const checkMillis = 250;
/** A router that has been silent for this long is forgotten. */
const forgetMillis = 600_000;

export class BacklogMerger {
  readonly #dependencies: BacklogMergerDependencies;
  readonly #lanes = new Map<string, Lane>();
  #marked: ReadonlySet<string> = new Set();
  /** When the previous process last ingested samples, from whichever router. */
  #restoredMillis = -Infinity;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(dependencies: BacklogMergerDependencies) {
    this.#dependencies = dependencies;
  }

  /** Reports when the previous process of this replica last ingested samples. */
  restored(receivedMillis: number): void {
    this.#restoredMillis = receivedMillis;
  }

  /** Reports the routers that have a backlog mark for this replica. */
  setMarked(routers: ReadonlySet<string>): void {
    this.#marked = routers;
    for (const router of routers) this.#laneOf(router);
  }

  /** Ingests a part when it is its turn. The parts of one router keep their order. */
  add(part: RoutedPart): Promise<Receipt> {
    const { router = "", routedMillis = -Infinity } = part;
    const arrivedMillis = this.#dependencies.clock.monotonicMillis();
    const lane = this.#laneOf(router);
    lane.routedMillis = routedMillis;
    lane.isBehind = part.isBacklog === true;
    lane.heardMillis = arrivedMillis;
    lane.isAbsent = false;
    // The first parts of a backlog were written before the router knew that the replica is down.
    const isBacklog = part.samples !== undefined && (lane.isBehind || this.#marked.has(router));
    return new Promise((resolve) => {
      lane.waiting.push({ part, routedMillis, isBacklog, arrivedMillis, resolve });
      this.#release();
    });
  }

  /** Stops waiting, and hands on the parts that are left. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#release();
  }

  #laneOf(router: string): Lane {
    let lane = this.#lanes.get(router);
    if (lane !== undefined) return lane;
    const heardMillis = this.#dependencies.clock.monotonicMillis();
    for (const [each, other] of this.#lanes) {
      const isGone = heardMillis - other.heardMillis > forgetMillis && other.waiting.length === 0;
      if (isGone && !this.#marked.has(each)) this.#lanes.delete(each);
    }
    const waiting = new Fifo<Waiting>();
    lane = {
      waiting,
      routedMillis: -Infinity,
      ingestedMillis: -Infinity,
      isBehind: false,
      heardMillis,
      isAbsent: false,
    };
    this.#lanes.set(router, lane);
    return lane;
  }

  /** Ingests all parts whose turn has come, the oldest first. */
  #release(): void {
    for (;;) {
      let next: Lane | undefined;
      let [oldestMillis, isWaiting] = [Infinity, false];
      for (const lane of this.#lanes.values()) {
        const { first } = lane.waiting;
        if (first === undefined || first.routedMillis >= oldestMillis) continue;
        if (this.#mustWait(first)) isWaiting = true;
        else [next, oldestMillis] = [lane, first.routedMillis];
      }
      const waiting = next?.waiting.shift();
      if (next === undefined || waiting === undefined)
        return isWaiting ? this.#checkSoon() : undefined;
      waiting.resolve(this.#ingest(next, waiting));
    }
  }

  /** Whether another router may still send an earlier part. Gives up on routers that stay silent. */
  #mustWait({ routedMillis, isBacklog, arrivedMillis }: Waiting): boolean {
    if (!isBacklog || this.#isClosed) return false;
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    let mustWait = false;
    for (const [router, lane] of this.#lanes) {
      if (lane.waiting.length > 0 || lane.routedMillis >= routedMillis) continue;
      if (!lane.isBehind && !this.#marked.has(router)) continue;
      lane.isAbsent ||= nowMillis - Math.max(arrivedMillis, lane.heardMillis) >= absentMillis;
      mustWait ||= !lane.isAbsent;
    }
    return mustWait && nowMillis - arrivedMillis < maxWaitMillis;
  }

  /** The time of the newest samples that were ingested from other routers. */
  #newestBeside(lane: Lane): number {
    const others = [...this.#lanes.values()].filter((each) => each !== lane);
    return Math.max(this.#restoredMillis, ...others.map(({ ingestedMillis }) => ingestedMillis));
  }

  #checkSoon(): void {
    this.#timer ??= this.#dependencies.timers.setTimer(checkMillis, () => {
      this.#timer = undefined;
      this.#release();
    });
  }

  async #ingest(lane: Lane, { part, routedMillis, isBacklog }: Waiting): Promise<Receipt> {
    const isOvertaken = isBacklog && routedMillis < this.#newestBeside(lane) + skewMillis;
    const { ingestedMillis } = lane;
    if (part.samples !== undefined) lane.ingestedMillis = routedMillis;
    try {
      return await this.#dependencies.ingest(part, isOvertaken);
    } catch (error) {
      // The router will send this part again, and those after it.
      [lane.routedMillis, lane.isBehind] = [-Infinity, true];
      lane.ingestedMillis = Math.min(lane.ingestedMillis, ingestedMillis);
      throw error;
    }
  }
}
