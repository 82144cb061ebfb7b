import { endWith, type OutputSet } from "../aggregate/output-set.ts";
import type { Flush, FlushWindow } from "../model/flush.ts";
import type { Ownership } from "../model/ownership.ts";
import { patienceMillis } from "../model/times.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import { partsOfFlush } from "../storage/state-transfer.ts";

/**
 * Keeps the last results of the shards that an instance gives away, in memory, for their new
 * owners.
 */
export class LastFlushes {
  readonly #ownership: Ownership;
  readonly #outputs: () => OutputSet;
  #kept: readonly Flush[] = [];

  constructor(ownership: Ownership, outputs: () => OutputSet) {
    this.#ownership = ownership;
    this.#outputs = outputs;
  }

  /**
   * Whether a flush has a last window before a move of shards. Rules with a lateness have theirs in
   * later flushes.
   */
  precedes({ windowMillis, endMillis }: FlushWindow, moveMillis: number): boolean {
    const { groups = [] } = this.#outputs().schedules.get(windowMillis) ?? {};
    const lastMillis = Math.ceil(moveMillis / windowMillis) * windowMillis;
    return groups.some((group) => endWith(group, endMillis) === lastMillis);
  }

  /** Takes note of a new flush, and forgets old ones. */
  offer(flush: Flush): void {
    const kept = this.#kept.filter(
      ({ windowMillis, endMillis }) => endMillis + windowMillis + patienceMillis > flush.endMillis,
    );
    const isLast = this.#ownership.cutoffsMillis.some((millis) => this.precedes(flush, millis));
    this.#kept = isLast ? [...kept, flush] : kept;
  }

  /** Streams the flush of the window that follows `afterMillis`, if it is kept. */
  *serve(windowMillis: number, afterMillis: number): Generator<TransferredState> {
    const flush = this.#kept.find(
      (each) => each.windowMillis === windowMillis && each.endMillis === afterMillis + windowMillis,
    );
    if (flush !== undefined) yield* partsOfFlush(flush);
  }
}
