/** How often the event loop has turned, and how many events it has handled. */
export interface LoopCounts {
  readonly loopCount: number;
  readonly events: number;
}

/**
 * Decides who waits for a file to be synced: a thread of Node's pool, or the event loop itself.
 *
 * The pool has to wake two threads, which costs a client that writes alone a quarter of its rate.
 * So the event loop waits in place as long as it has nothing else to do, which means one event in a
 * turn, and the disk has been quick. A disk that has been slow once must be quick a hundred times
 * before the event loop relies on it again. Should it hang from one sync to the next, the process
 * stands still as if it were suspended: other members elect a leader without it.
 */
export class SyncPatience {
  #quickSyncsMissing = quickSyncsWanted;
  #lastMillis = 0;
  #last: LoopCounts = { loopCount: 0, events: 0 };

  /** Whether to wait in place, given all that the event loop has done so far. */
  isInPlace(nowMillis: number, counts: LoopCounts): boolean {
    const { loopCount, events } = this.#last;
    this.#last = counts;
    if (counts.events - events > counts.loopCount - loopCount) return false;
    // A disk may have gone to sleep.
    return this.#quickSyncsMissing === 0 && nowMillis - this.#lastMillis < awakeMillis;
  }

  /** To be called after each sync, wherever it was waited for. */
  note(beganMillis: number, endedMillis: number): void {
    this.#lastMillis = endedMillis;
    if (endedMillis - beganMillis >= slowMillis) this.#quickSyncsMissing = quickSyncsWanted;
    else if (this.#quickSyncsMissing > 0) this.#quickSyncsMissing -= 1;
  }
}

const quickSyncsWanted = 100;
/** Half of what passes between two heartbeats. */
const slowMillis = 50;
const awakeMillis = 10_000;
