/**
 * Reads on their way to the state.
 *
 * **Linearizable reads** must see every write that had been acknowledged before they arrived. All
 * reads of a turn share one *round*: the leader notes its commit index and asks a majority whether
 * it still leads (thesis §6.4). Once that index is applied here, the reads may look at the state.
 * Reads that arrive while a round is under way wait for the next one:
 *
 * ```
 * reads a, b arrive     round 1 asked
 * read c arrives        round 1 confirmed at index 10      round 2 asked, for c
 * entry 10 is applied   a and b are served                 round 2 confirmed at index 12
 * entry 12 is applied   c is served
 * ```
 *
 * **A round that takes long** may be lost, or the members may be far apart. So another round is
 * started, and the first stays open. A response confirms the reads of its own round and of earlier
 * ones, which had all arrived when that round started, and never those of a later round.
 *
 * **Renewals** have a queue of their own, so that they never wait behind the reads of clients.
 *
 * **Time.** Serving is bounded to a slice of each turn of the event loop, as heartbeats must go
 * out. Many events make reads ready: a confirmed round, applied entries, a restored snapshot. If
 * each served a slice and scheduled another, such chains would pile up in one turn and never end
 * while reads arrive. So while a backlog is left only one scheduled continuation serves reads, and
 * it serves whatever is ready by then.
 */
import type { Clock, Timers } from "@quorate/platform";
import type { MemberMeter } from "../member-meter.ts";
import type { MemberPart } from "../member-part.ts";
import type { MemberLimits, MemberTiming } from "../member-timing.ts";

/** Why a read could not be served. */
export type ReadFailure = "timeout" | "no-leader" | "stopped" | "too-many-requests";

/** Called once: undefined means the state may be read now. */
export type ReadListener = (failure: ReadFailure | undefined) => void;

/** A read on its way. An object with a method, so that a service's read needs no closure. */
// Hot: one for each linearizable Range.
export interface QueuedRead {
  /** Monotonic milliseconds; set by the queue. */
  deadlineMillis: number;
  /** Whether the read may take long, so that the clock is checked after it. @default false */
  readonly isLong?: boolean;
  /** Called once; see {@link ReadListener}. */
  settle(failure: ReadFailure | undefined): void;
}

/** A read that calls a function. */
export class ListenedRead implements QueuedRead {
  deadlineMillis = 0;
  readonly isLong = true;
  readonly #listener: ReadListener;

  constructor(listener: ReadListener) {
    this.#listener = listener;
  }

  settle(failure: ReadFailure | undefined): void {
    this.#listener(failure);
  }
}

/** What the queue works with. */
export interface ReadQueueDependencies {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "setImmediate">;
  readonly timing: Pick<MemberTiming, "requestTimeoutMillis">;
  readonly limits: Pick<MemberLimits, "readsMax">;
  readonly meter: Pick<
    MemberMeter,
    "readRounds" | "readRoundRequests" | "readRoundSeconds" | "readsFailed" | "slowReads"
  >;
}

interface Round {
  readonly requestId: number;
  readonly beganMillis: number;
  /** The reads that arrived after the previous round was asked for. */
  reads: QueuedRead[];
  /** Whether it has taken so long that another round should follow. */
  isSlow: boolean;
}

interface ConfirmedRound {
  readonly index: number;
  readonly confirmedMillis: number;
  readonly reads: QueuedRead[];
}

/** A round without a response is followed by another after this. */
const retryMillis = 500;
/** Longest time spent on reads in one turn. */
const sliceMillis = 10;
/** Short reads that are served between two looks at the clock. */
const readsPerLook = 16;

/** Holds reads until a quorum has confirmed them and the state is new enough. */
export class ReadQueue implements MemberPart {
  readonly #dependencies: ReadQueueDependencies;
  readonly #appliedIndex: () => number | undefined;
  readonly #ids: { next: number };
  /** Linearizable reads that no round has been asked for yet. */
  #waiting: QueuedRead[] = [];
  /** Rounds without a response, oldest first. The oldest has reads; all but the last are slow. */
  readonly #rounds: Round[] = [];
  /** Confirmed rounds with unserved reads, ascending by index. */
  #confirmed: ConfirmedRound[] = [];
  #size = 0;
  /** A backlog is left, and its continuation scheduled. */
  #isContinuing = false;
  /** When the current slice ends. */
  #endMillis = 0;

  /**
   * @param appliedIndex - How much is applied; undefined while the state cannot be read.
   * @param ids - The ids of rounds, which the queues of a member share.
   */
  constructor(
    dependencies: ReadQueueDependencies,
    appliedIndex: () => number | undefined,
    ids: { next: number } = { next: 1 },
  ) {
    this.#dependencies = dependencies;
    this.#appliedIndex = appliedIndex;
    this.#ids = ids;
  }

  /** Linearizable reads that wait, whether for a round or for an index. */
  get size(): number {
    return this.#size;
  }

  /** Adds a linearizable read. */
  add(nowMillis: number, read: QueuedRead): void {
    const { limits, timing } = this.#dependencies;
    if (this.#size >= limits.readsMax) {
      this.#refuse(read);
      return;
    }
    this.#size += 1;
    read.deadlineMillis = nowMillis + timing.requestTimeoutMillis;
    this.#waiting.push(read);
  }

  /** How long the oldest read has waited since a quorum confirmed it. */
  delayMillis(nowMillis: number): number {
    return nowMillis - (this.#confirmed[0]?.confirmedMillis ?? nowMillis);
  }

  /**
   * Begins a round if reads wait, unless one is under way and not yet slow.
   *
   * @returns The id to ask consensus with.
   */
  startRound(): number | undefined {
    if (!(this.#rounds.at(-1)?.isSlow ?? this.#waiting.length > 0)) return undefined;
    const { clock, meter } = this.#dependencies;
    const requestId = this.#ids.next++;
    const reads = this.#waiting;
    this.#waiting = [];
    meter.readRounds.add();
    meter.readRoundRequests?.observe(reads.length);
    this.#rounds.push({ requestId, beganMillis: clock.monotonicMillis(), reads, isSlow: false });
    return requestId;
  }

  /** Consensus dropped the round: its reads wait for the next one. */
  abandon(requestId: number): void {
    const at = this.#rounds.findIndex((round) => round.requestId === requestId);
    const round = this.#rounds[at];
    if (round === undefined) return;
    this.#rounds.splice(at, 1);
    const next = this.#rounds[at];
    if (next === undefined) this.#waiting = round.reads.concat(this.#waiting);
    else next.reads = round.reads.concat(next.reads);
  }

  /**
   * A quorum confirmed the round: its reads, and those of earlier rounds, may be served once
   * `index` is applied. The reads of later rounds may have arrived after the response was given.
   */
  confirm(requestId: number, index: number): void {
    const at = this.#rounds.findIndex((round) => round.requestId === requestId);
    const round = this.#rounds[at];
    if (round === undefined) return;
    const { clock, meter } = this.#dependencies;
    const confirmedMillis = clock.monotonicMillis();
    meter.readRoundSeconds?.observe((confirmedMillis - round.beganMillis) / 1000);
    for (const { reads } of this.#rounds.splice(0, at + 1))
      if (reads.length > 0) this.#confirmed.push({ index, confirmedMillis, reads });
    this.#dropNeedlessRounds();
  }

  /** Serves reads that are ready, for one slice; does nothing while a continuation is scheduled. */
  serve(): void {
    if (this.#isContinuing || this.#confirmed.length === 0) return;
    const index = this.#appliedIndex();
    if (index === undefined) return;
    this.#endMillis = this.#dependencies.clock.monotonicMillis() + sliceMillis;
    if (this.#serveConfirmed(index)) this.#continueLater();
  }

  /** Notes that a round is slow, and fails reads whose time is up. */
  tick(nowMillis: number, hasLeader = true): void {
    const last = this.#rounds.at(-1);
    if (last?.isSlow === false && nowMillis - last.beganMillis >= retryMillis) {
      this.#dependencies.meter.slowReads.add();
      last.isSlow = true;
    }
    const late: QueuedRead[] = [];
    for (const round of this.#rounds) round.reads = takeLate(round.reads, nowMillis, late);
    this.#dropNeedlessRounds();
    this.#waiting = takeLate(this.#waiting, nowMillis, late);
    if (this.#confirmed.length > 0) {
      // Applying may be stuck because of a disk or a snapshot.
      this.#confirmed = this.#confirmed.flatMap(({ index, confirmedMillis, reads }) => {
        const rest = takeLate(reads, nowMillis, late);
        return rest.length === 0 ? [] : [{ index, confirmedMillis, reads: rest }];
      });
    }
    this.#fail(late, hasLeader ? "timeout" : "no-leader");
  }

  close(): void {
    const reads = [...this.#rounds.splice(0).flatMap((round) => round.reads), ...this.#waiting];
    for (const round of this.#confirmed) for (const read of round.reads) reads.push(read);
    this.#waiting = [];
    this.#confirmed = [];
    this.#fail(reads, "stopped");
  }

  /** Forgets the rounds whose response would confirm no read. */
  #dropNeedlessRounds(): void {
    while (this.#rounds[0]?.reads.length === 0) this.#rounds.shift();
  }

  /** @returns Whether reads are left that are ready. */
  #serveConfirmed(appliedIndex: number): boolean {
    let unseen = 0;
    let isEnough = false;
    for (;;) {
      // Rounds are confirmed one after the other, so their indexes ascend.
      const [first] = this.#confirmed;
      if (first === undefined || first.index > appliedIndex) return false;
      // Checked between rounds, too: many rounds of a single read share the time.
      if (isEnough) return true;
      this.#confirmed.shift();
      const { index, confirmedMillis, reads } = first;
      let served = 0;
      for (const read of reads) {
        served += 1;
        unseen += 1;
        this.#size -= 1;
        read.settle(undefined);
        if (unseen < readsPerLook && read.isLong !== true) continue;
        unseen = 0;
        isEnough = this.#isSliceOver();
        if (isEnough) break;
      }
      if (served === reads.length) continue;
      this.#confirmed.unshift({ index, confirmedMillis, reads: reads.slice(served) });
      return true;
    }
  }

  #continueLater(): void {
    this.#isContinuing = true;
    this.#dependencies.timers.setImmediate(() => {
      this.#isContinuing = false;
      this.serve();
    });
  }

  #isSliceOver(): boolean {
    return this.#dependencies.clock.monotonicMillis() >= this.#endMillis;
  }

  #refuse(read: QueuedRead): void {
    this.#dependencies.meter.readsFailed.add(1);
    read.settle("too-many-requests");
  }

  #fail(reads: readonly QueuedRead[], failure: ReadFailure): void {
    if (reads.length === 0) return;
    this.#size -= reads.length;
    this.#dependencies.meter.readsFailed.add(reads.length);
    for (const read of reads) read.settle(failure);
  }
}

/**
 * Moves reads past their deadline to `late` and returns the others. They are in order of deadline.
 */
function takeLate(reads: QueuedRead[], nowMillis: number, late: QueuedRead[]): QueuedRead[] {
  let count = 0;
  for (const read of reads) {
    if (read.deadlineMillis > nowMillis) break;
    late.push(read);
    count += 1;
  }
  return count === 0 ? reads : reads.slice(count);
}
