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
 *
 * The rotation is one of clients. The tasks of a client share its turns, in a rotation of their
 * own.
 */
import type { RpcCall } from "@quorate/grpc";
import { type Clock, shortListBytes, type Timers } from "@quorate/platform";
import { ClientQueues } from "./client-queues.ts";

/** Work that is done in slices of a few milliseconds. */
export interface SlicedTask {
  /** Size of the response that it has collected so far; undefined if it never keeps much. */
  readonly heldBytes: number | undefined;
  /** Whether the call has gone away, so that the task can be dropped. */
  readonly isCancelled: boolean;
  /**
   * The connection that the task serves. Further requests on it wait while it has several such
   * tasks.
   */
  readonly peer?: string;
  /** Whose turns it uses. @default those of the peer's client; without a peer, turns of its own */
  readonly owner?: object;
  /**
   * Works like `UnaryCall.waitForTurn`. The task leaves the rotation meanwhile.
   * @default it never waits
   */
  waitForTurn?(resume: () => void): boolean;
  /** Runs the next slice. Must not throw. Returns whether there is more to do. */
  runSlice(): boolean;
}

/** Time for slices in one turn of the event loop. The last slice may exceed it. */
const loopBudgetMillis = 10;
/**
 * When unfinished responses reach this size, all long ones but one wait. Otherwise they would grow
 * side by side, and none might fit.
 */
export const defaultMaxHeldBytes: number = 256 * 1024 * 1024;

export class SliceScheduler {
  /** Decides when the requests of each client begin. */
  readonly clients: ClientQueues;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #maxHeldBytes: number;
  /** Each task, with the owner of its turns. */
  readonly #tasks = new Map<SlicedTask, object>();
  /** The tasks of each owner. The first task of the first owner is next. */
  readonly #rotation = new Map<object, Set<SlicedTask>>();
  #heldBytes = 0;
  /**
   * The one long task that continues while too much memory is held: only a finished response frees
   * any.
   */
  #favoured: SlicedTask | undefined;
  #isScheduled = false;

  /** @param userOf - Tells the clients at one address apart. */
  constructor(
    clock: Clock,
    timers: Timers,
    maxHeldBytes: number = defaultMaxHeldBytes,
    userOf: (call: RpcCall) => string = () => "",
  ) {
    this.#clock = clock;
    this.#timers = timers;
    this.#maxHeldBytes = maxHeldBytes;
    this.clients = new ClientQueues(clock, timers, (task) => this.add(task), userOf);
  }

  /**
   * Whether unfinished responses hold so much memory that a new one should begin with a small
   * slice.
   */
  get isFull(): boolean {
    return this.#heldBytes >= this.#maxHeldBytes;
  }

  /** Runs the first slice now, which completes most tasks, and the others in later turns. */
  begin(task: SlicedTask): void {
    if (this.#runSlice(task)) this.add(task);
  }

  /** Runs all slices in later turns. Has no effect for a task that is already waiting. */
  add(task: SlicedTask): void {
    if (this.#tasks.has(task)) return;
    const owner =
      task.peer === undefined ? (task.owner ?? task) : this.clients.countTask(task.peer, 1);
    this.#tasks.set(task, owner);
    this.#rotation.set(owner, (this.#rotation.get(owner) ?? new Set()).add(task));
    this.#schedule();
  }

  /** Refuses the reads that still wait for their turn. Those that have begun are finished. */
  stop(): void {
    this.clients.stop();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.setImmediate(this.#runTasks);
  }

  readonly #runTasks = (): void => {
    this.#isScheduled = false;
    this.#run();
    if (this.#tasks.size > 0) this.#schedule();
  };

  /**
   * Runs slices until the time is up, and no more than there are tasks: in a simulation the clock
   * may stand still.
   */
  #run(): void {
    const beginMillis = this.#clock.monotonicMillis();
    let left = this.#tasks.size;
    // The iterator of a map also visits what is added meanwhile, so this goes round.
    for (const [owner, tasks] of this.#rotation) {
      if (--left < 0) return;
      this.#rotation.delete(owner);
      this.#rotation.set(owner, tasks);
      this.#takeTurn(tasks);
      if (this.#clock.monotonicMillis() >= beginMillis + loopBudgetMillis) return;
    }
  }

  /** Runs a slice of the first task that may continue. */
  #takeTurn(tasks: Set<SlicedTask>): void {
    let left = tasks.size;
    for (const task of tasks) {
      if (--left < 0) return;
      tasks.delete(task);
      tasks.add(task);
      if (task.isCancelled) {
        this.#heldBytes -= task.heldBytes ?? 0;
        this.#remove(task);
      } else if (task.waitForTurn?.(() => this.add(task)) === true) {
        this.#remove(task);
      } else if (this.#mayContinue(task)) {
        if (!this.#runSlice(task)) this.#remove(task);
        return;
      }
    }
  }

  #mayContinue(task: SlicedTask): boolean {
    if (!this.isFull || (task.heldBytes ?? 0) < shortListBytes) return true;
    this.#favoured ??= task;
    return task === this.#favoured;
  }

  #runSlice(task: SlicedTask): boolean {
    const before = task.heldBytes ?? 0;
    const hasMore = task.runSlice();
    this.#heldBytes += (hasMore ? (task.heldBytes ?? 0) : 0) - before;
    return hasMore;
  }

  #remove(task: SlicedTask): void {
    const owner = this.#tasks.get(task) ?? task;
    const own = this.#rotation.get(owner);
    if (own?.delete(task) === true && own.size === 0) this.#rotation.delete(owner);
    this.#tasks.delete(task);
    if (task.peer !== undefined) this.clients.countTask(task.peer, -1);
    if (task === this.#favoured) this.#favoured = undefined;
  }
}
