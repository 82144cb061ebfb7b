import type { Timer, Timers } from "@quorate/platform";
import type { SimClock, SimScheduler } from "../../support/sim/index.ts";

/** What a process tells its world. */
export interface ProcessTimersHooks {
  /** A callback of the process has run. @default nobody hears of it */
  readonly onRan?: () => void;
  /** A callback has waited so long for its turn. @default nobody hears of it */
  readonly onDelay?: (millis: number) => void;
  /** A callback has thrown: the process dies of it. */
  readonly onUncaught: (error: unknown) => void;
}

/** Something that the process has to do. */
class Task implements Timer {
  readonly callback: () => void;
  /** The virtual time from which it could run. */
  readonly dueMillis: number;
  isCancelled = false;
  timer: Timer | undefined;

  constructor(callback: () => void, dueMillis: number) {
    this.callback = callback;
    this.dueMillis = dueMillis;
  }

  cancel(): void {
    this.isCancelled = true;
    this.timer?.cancel();
  }
}

/**
 * Everything that makes one simulated process run: its timers, and what arrives for it.
 *
 * While a process works on a callback, or is paused (SIGSTOP), everything else waits. It then runs
 * in turns, as an event loop does: first the timers that are due, then what has arrived, each as an
 * event of its own (B12). A process that died runs nothing any more.
 */
export class ProcessTimers implements Timers {
  /** How long each callback keeps the process busy. */
  workMillis = 0;
  readonly #scheduler: SimScheduler;
  readonly #clock: SimClock;
  readonly #hooks: ProcessTimersHooks;
  #due: Task[] = [];
  #arrived: Task[] = [];
  /** The rest of the present turn, last task first. */
  #turn: Task[] = [];
  #isWorkingOff = false;
  #isPaused = false;
  #isAlive = true;

  /** @param clock - Its rate stretches delays, as on a machine whose clock drifts (B13). */
  constructor(scheduler: SimScheduler, clock: SimClock, hooks: ProcessTimersHooks) {
    this.#scheduler = scheduler;
    this.#clock = clock;
    this.#hooks = hooks;
  }

  /** Whether the process stands still. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  setTimer(delayMillis: number, callback: () => void): Timer {
    const task = new Task(callback, this.#scheduler.nowMillis + delayMillis / this.#clock.rate);
    if (!this.#isAlive) return task;
    task.timer = this.#scheduler.schedule(delayMillis / this.#clock.rate, () => {
      if (this.#isPaused || this.#isWorkingOff) this.#due.push(task);
      else if (!task.isCancelled) this.#run(callback);
    });
    return task;
  }

  setImmediate(callback: () => void): Timer {
    return this.setTimer(0, callback);
  }

  /** Hands the process something from outside: now, when it goes on, or never. */
  run(callback: () => void): void {
    if (this.#isPaused || this.#isWorkingOff)
      this.#arrived.push(new Task(callback, this.#scheduler.nowMillis));
    else this.#run(callback);
  }

  /** SIGSTOP. */
  pause(): void {
    this.#isPaused = true;
  }

  /** SIGCONT. */
  goOn(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#workOffLater(0);
  }

  /** Drops every callback, also those that are still being set. */
  die(): void {
    this.#isAlive = false;
    this.#due = [];
    this.#arrived = [];
    this.#turn = [];
  }

  /** What comes while there is a queue joins it: nothing overtakes. */
  #workOffLater(busyMillis: number): void {
    const waiting = this.#turn.length + this.#due.length + this.#arrived.length;
    if (this.#isWorkingOff || (waiting === 0 && busyMillis === 0)) return;
    this.#isWorkingOff = true;
    this.#scheduler.schedule(busyMillis, () => {
      this.#isWorkingOff = false;
      if (this.#isPaused) return;
      if (this.#turn.length === 0)
        this.#turn = [...this.#due.splice(0), ...this.#arrived.splice(0)].reverse();
      const task = this.#turn.pop();
      if (task !== undefined) this.#hooks.onDelay?.(this.#scheduler.nowMillis - task.dueMillis);
      if (task === undefined || task.isCancelled) this.#workOffLater(0);
      else this.#run(task.callback);
    });
  }

  #run(callback: () => void): void {
    if (!this.#isAlive) return;
    this.#workOffLater(this.workMillis);
    try {
      callback();
    } catch (error) {
      this.#hooks.onUncaught(error);
    }
    if (this.#isAlive) this.#hooks.onRan?.();
  }
}
