/**
 * Tracks how much of the log in memory is on the disk, with several writes under way.
 *
 * The caller writes in order, but the log may be overwritten while writes are still under way. Here
 * `6(t1)` is entry 6 of term 1:
 *
 * ```
 *   write 1: 5(t1) 6(t1)      under way
 *   write 2: 5(t2)            under way; on disk it removes 6(t1)
 *   write 3: 5(t1) 6(t1)      under way; a leader of term 3 has sent the old entries again
 *   Write 1 is done. Is 6(t1) durable? No: write 2 will still remove it.
 *   It is durable when write 3 is done.
 * ```
 *
 * Comparing terms when write 1 is done would say yes (the ABA problem). Instead, every overwrite at
 * once lowers what all earlier writes will acknowledge: after write 2 was handed out, write 1
 * acknowledges nothing from index 5 on.
 */
import { assert } from "@quorate/encoding";
import type { SnapshotMark } from "./configuration.ts";
import type { Ready } from "./ready.ts";

/** One write handed to the caller. */
export interface LogWrite {
  /** Replaces everything when set. */
  readonly snapshot: SnapshotMark | undefined;
  /** When the write is done, entries through this index are durable. Overwrites lower it. */
  throughIndex: number;
}

/** Knows up to which index a log is durable. */
export class WriteTracker {
  #persistedIndex: number;
  #handedOutIndex: number;
  readonly #inFlight: LogWrite[] = [];

  constructor(index: number) {
    this.#persistedIndex = index;
    this.#handedOutIndex = index;
  }

  /** Every entry of the log in memory through this index is durable and will stay so. */
  get persistedIndex(): number {
    return this.#persistedIndex;
  }

  /** Entries through this index were handed out to be written. */
  get handedOutIndex(): number {
    return this.#handedOutIndex;
  }

  /** Registers a write that ends with the log's `lastIndex`. */
  handOut(snapshot: SnapshotMark | undefined, lastIndex: number): LogWrite {
    const write: LogWrite = { snapshot, throughIndex: lastIndex };
    this.#inFlight.push(write);
    this.#handedOutIndex = lastIndex;
    return write;
  }

  /** The oldest write under way is durable. */
  complete(write: LogWrite): void {
    assert(this.#inFlight.shift() === write, "writes complete in the order of their Readys");
    this.#persistedIndex = Math.max(this.#persistedIndex, write.throughIndex);
  }

  /** The log in memory lost `index` and everything after it. */
  truncateFrom(index: number): void {
    this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);
    this.#handedOutIndex = Math.min(this.#handedOutIndex, index - 1);
    for (const write of this.#inFlight) {
      write.throughIndex = Math.min(write.throughIndex, index - 1);
    }
  }

  /** The log in memory was replaced by a snapshot at `index`, which is yet to be written. */
  reset(index: number): void {
    this.#persistedIndex = 0;
    this.#handedOutIndex = index;
    for (const write of this.#inFlight) write.throughIndex = 0;
  }
}

/** A Ready that is not yet durable. */
export interface PendingReady {
  readonly ready: Ready;
  readonly write: LogWrite;
}
