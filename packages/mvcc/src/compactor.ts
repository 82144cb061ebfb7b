import type { Clock, Timer, Timers } from "@quorate/platform";
import { metaKeys, type Backend } from "./backend/backend.ts";
import type { KeyIndex } from "./key-index/key-index.ts";
import type { Key } from "./key.ts";
import { writeRevision } from "./rebuild.ts";
import { revisionKey } from "./revision-key.ts";
import type { StoreInstruments } from "./store-stats.ts";

/** Tuning of physical compaction. */
export interface CompactorOptions {
  /** Stored versions removed in one slice. */
  readonly batchLimit: number;
  /** Pause after a slice that removed that many, in milliseconds. */
  readonly pauseMillis: number;
}

/** What a compactor needs. */
export interface CompactorDependencies {
  readonly backend: Backend;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly instruments: StoreInstruments;
  /** The index in force. */
  readonly index: () => KeyIndex;
  /**
   * Called before anything is removed; the removal waits for a promise that it returns. If that is
   * rejected, all removal ends: the backend has failed and has reported it.
   */
  readonly beforeRemoval: (bound: number) => Promise<void> | undefined;
}

/** Keys looked at in one slice: some milliseconds when nothing is to be removed. */
const maxSliceKeys = 10_000;

/**
 * Removes old versions in slices: walks the index, drops the versions that can no longer be read
 * and deletes their rows.
 *
 *     a: put at 2, put at 5, put at 9     compaction at 6 removes 2.0; at 6, a is the put of 5
 *     b: put at 3, deleted at 4           compaction at 6 removes both
 *
 * Each slice is one unit of the backend, and the versions of a key go oldest first. So after a
 * crash between two slices the same walk, begun again, removes the rest. The last slice records the
 * revision as finished.
 */
export class Compactor {
  readonly #options: CompactorOptions;
  readonly #dependencies: CompactorDependencies;
  readonly #queue: Job[] = [];
  #next: Key = "\0";
  #timer: Timer | undefined;
  #startedMillis = 0;
  #removedTotal = 0;
  #holds = 0;
  /** A slice was due while removal was held. */
  #isHeldUp = false;
  #hasWaited = false;

  constructor(options: CompactorOptions, dependencies: CompactorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Stored versions removed so far. */
  get removedTotal(): number {
    return this.#removedTotal;
  }

  /** Whether the removal that is under way was held up before, or is now. */
  get hasWaited(): boolean {
    return this.#hasWaited;
  }

  /** Removes nothing until the returned function is called, once. */
  hold(): () => void {
    this.#holds++;
    return () => {
      if (--this.#holds > 0 || !this.#isHeldUp) return;
      this.#isHeldUp = false;
      this.#continue(0);
    };
  }

  /** Queues the removal up to a revision; bounds come in ascending order. */
  schedule(bound: number): Promise<void> {
    const promise = new Promise<void>((resolve) => {
      this.#queue.push({ bound, resolve });
    });
    if (this.#queue.length === 1) this.#begin();
    return promise;
  }

  /** Resolves when the queue is empty. */
  async finished(): Promise<void> {
    const last = this.#queue[this.#queue.length - 1];
    if (last === undefined) return;
    await new Promise<void>((resolve) => {
      const before = last.resolve;
      last.resolve = () => {
        before();
        resolve();
      };
    });
  }

  /**
   * Gives up, because the state was replaced or the store closes. Promises of `schedule` resolve.
   */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isHeldUp = false;
    this.#hasWaited = false;
    for (const job of this.#queue.splice(0)) job.resolve();
  }

  #begin(): void {
    this.#next = "\0";
    this.#startedMillis = this.#dependencies.clock.monotonicMillis();
    const [job] = this.#queue;
    const held = job === undefined ? undefined : this.#dependencies.beforeRemoval(job.bound);
    if (held === undefined) this.#continue(0);
    else {
      held.then(
        () => {
          if (this.#queue[0] === job) this.#continue(0);
        },
        () => this.stop(),
      );
    }
  }

  #continue(delayMillis: number): void {
    const { timers } = this.#dependencies;
    const run = (): void => {
      this.#timer = undefined;
      if (this.#holds > 0) this.#isHeldUp = true;
      else this.#runSlice();
      this.#hasWaited ||= this.#isHeldUp;
    };
    this.#timer = delayMillis === 0 ? timers.setImmediate(run) : timers.setTimer(delayMillis, run);
  }

  #runSlice(): void {
    const [job] = this.#queue;
    if (job === undefined) return;
    const { backend, clock, index, instruments } = this.#dependencies;
    const startMillis = clock.monotonicMillis();
    const limits = { maxKeys: maxSliceKeys, maxVersions: this.#options.batchLimit };
    let removed = 0;
    const next = index().compactSlice(this.#next, job.bound, limits, (main, sub, isTombstone) => {
      removed++;
      backend.delete("key", revisionKey(main, sub, isTombstone));
    });
    instruments.indexPauseMillis?.observe(clock.monotonicMillis() - startMillis);
    this.#removedTotal += removed;
    instruments.compactionKeys?.add(removed);
    if (next === undefined) this.#finish(job);
    backend.endUnit();
    instruments.compactionPauseMillis?.observe(clock.monotonicMillis() - startMillis);
    if (next !== undefined) {
      this.#next = next;
      this.#continue(removed >= this.#options.batchLimit ? this.#options.pauseMillis : 0);
    }
  }

  #finish(job: Job): void {
    const { backend, clock, instruments } = this.#dependencies;
    writeRevision(backend, metaKeys.finishedCompactRevision, job.bound);
    instruments.compactionTotalMillis?.observe(clock.monotonicMillis() - this.#startedMillis);
    instruments.lastCompactionSeconds?.set(Math.floor(clock.wallMillis() / 1000));
    this.#queue.shift();
    this.#hasWaited = false;
    job.resolve();
    if (this.#queue.length > 0) this.#begin();
  }
}

interface Job {
  readonly bound: number;
  resolve: () => void;
}
