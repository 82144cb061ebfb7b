/**
 * Runs long work of all calls in slices, for a limited time in each turn of the event loop.
 *
 * Node runs all pending immediates in the same turn. If each call scheduled its own, a thousand
 * calls would run a thousand slices in every turn, and heartbeats would be late. Here all calls
 * share one immediate, which runs their slices in rotation for 10 ms:
 *
 * ```
 * a b c d │ e f a b │ c d e f      ← 10 ms → rest of the loop ← 10 ms → …
 * ```
 */
import type { RpcCall } from "@quorate/grpc";
import type { Clock, Timers } from "@quorate/platform";
import { ClientQueues } from "./client-queues.ts";
import { UnsentResponses } from "./kv/unsent-responses.ts";

/** Work that is done in slices of a few milliseconds. */
export interface SlicedTask {
  /** Size of the response that it has collected so far; undefined if it never keeps much. */
  readonly heldBytes: number | undefined;
  /** Whether the call has gone away, so that the task can be dropped. */
  readonly isCancelled: boolean;
  /** The connection that the task serves. Further requests on it wait while it has several such tasks. */
  readonly peer?: string;
  /** Works like `UnaryCall.waitForTurn`. The task leaves the rotation meanwhile. @default it never waits */
  waitForTurn?(resume: () => void): boolean;
  /** Runs the next slice. Must not throw. Returns whether there is more to do. */
  runSlice(): boolean;
}

/** Time for slices in one turn of the event loop. The last slice may exceed it. */
const loopBudgetMillis = 10;
/** When responses in memory, unfinished or unsent, reach this size, all but one of them wait. */
const defaultMaxHeldBytes = 256 * 1024 * 1024;
/** Pause between slices of that one while clients are slow to read what was sent. */
const pauseMillis = 50;

export class SliceScheduler {
  /** Decides when the requests of each connection begin. */
  readonly clients: ClientQueues;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #maxHeldBytes: number;
  readonly #tasks = new Set<SlicedTask>();
  /** The position of the rotation. The iterator of a set notices additions and removals. */
  #rotation: Iterator<SlicedTask, undefined> = this.#tasks.values();
  #heldBytes = 0;
  /**
   * The one task that continues while too much memory is held: only a finished response frees any.
   */
  #favoured: SlicedTask | undefined;
  #isScheduled = false;
  readonly #unsent = new UnsentResponses();
  /** When the favoured task may run its next slice although clients are slow. */
  #resumeMillis = 0;

  constructor(clock: Clock, timers: Timers, maxHeldBytes: number = defaultMaxHeldBytes) {
    this.#clock = clock;
    this.#timers = timers;
    this.#maxHeldBytes = maxHeldBytes;
    this.clients = new ClientQueues(clock, timers, (task) => this.add(task));
  }

  /** Whether responses hold so much memory that a new one should begin with a small slice. */
  get isFull(): boolean {
    if (!this.#isFull) return false;
    this.#unsent.count(this.#clock.monotonicMillis());
    return this.#isFull;
  }

  /** Counts a response that was sent: its memory is free only when the client has read it. */
  trackResponse(call: Pick<RpcCall, "bufferedBytes">): void {
    this.#unsent.add(call, this.#now);
  }

  /** @deprecated Use {@link SliceScheduler.trackResponse}. */
  noteAnswer(call: Pick<RpcCall, "bufferedBytes">): void {
    this.trackResponse(call);
  }

  /** Runs the first slice now, which completes most tasks, and the others in later turns. */
  begin(task: SlicedTask): void {
    if (this.#runSlice(task)) this.add(task);
  }

  /** Runs all slices in later turns. Has no effect for a task that is already waiting. */
  add(task: SlicedTask): void {
    if (task.peer !== undefined && !this.#tasks.has(task)) this.clients.countTask(task.peer, 1);
    this.#tasks.add(task);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.setImmediate(this.#runTasks);
  }

  readonly #runTasks = (): void => {
    this.#isScheduled = false;
    const hasRun = this.#run();
    if (this.#tasks.size === 0) return;
    if (hasRun) {
      this.#schedule();
    } else {
      this.#isScheduled = true;
      this.#timers.setTimer(pauseMillis, this.#runTasks);
    }
  };

  readonly #now = (): number => this.#clock.monotonicMillis();

  /** Whether held and unsent responses have reached their limit, as of the last count of unsent ones. */
  get #isFull(): boolean {
    return this.#heldBytes + this.#unsent.bytes >= this.#maxHeldBytes;
  }

  /**
   * Runs slices until the time is up, at most one of each task: in a simulation the clock may stand
   * still.
   *
   * @returns false if all remaining tasks must wait for clients.
   */
  #run(): boolean {
    const beginMillis = this.#clock.monotonicMillis();
    this.#unsent.count(beginMillis);
    let hasRun = false;
    for (let left = this.#tasks.size; left > 0; left -= 1) {
      const task = this.#next();
      if (task === undefined) break;
      if (task.isCancelled) {
        this.#heldBytes -= task.heldBytes ?? 0;
        this.#remove(task);
      } else if (task.waitForTurn?.(() => this.add(task)) === true) {
        this.#remove(task);
      } else if (this.#mayContinue(task, beginMillis)) {
        hasRun = true;
        if (!this.#runSlice(task)) this.#remove(task);
        if (this.#clock.monotonicMillis() >= beginMillis + loopBudgetMillis) break;
      }
    }
    return hasRun;
  }

  #next(): SlicedTask | undefined {
    const next = this.#rotation.next();
    if (next.done !== true) return next.value;
    this.#rotation = this.#tasks.values();
    return this.#rotation.next().value;
  }

  #mayContinue(task: SlicedTask, nowMillis: number): boolean {
    if (task.heldBytes === undefined || !this.#isFull) return true;
    this.#favoured ??= task;
    if (task !== this.#favoured) return false;
    if (this.#unsent.bytes < this.#maxHeldBytes) return true;
    if (nowMillis < this.#resumeMillis) return false;
    this.#resumeMillis = nowMillis + pauseMillis;
    return true;
  }

  #runSlice(task: SlicedTask): boolean {
    const before = task.heldBytes ?? 0;
    const hasMore = task.runSlice();
    this.#heldBytes += (hasMore ? (task.heldBytes ?? 0) : 0) - before;
    return hasMore;
  }

  #remove(task: SlicedTask): void {
    this.#tasks.delete(task);
    if (task.peer !== undefined) this.clients.countTask(task.peer, -1);
    if (task === this.#favoured) this.#favoured = undefined;
  }
}
