/**
 * The queued pass-through samples that one lane may send now. A series that has moved here waits
 * until its former owner has sent all older samples. The others go ahead, since that owner may in
 * turn wait for them. A backlog is held in the same way until its oldest requests have been
 * retried; see `overtaking.ts`. Each request says until when it is held, and the _gate_ is the
 * earliest such time that is still waited for.
 *
 * ```text
 * flushes                  1   2   3   4   5
 * series that stayed       x   x   x   x        ahead: up to 4, with the gate at 12:00
 * those moved at 12:00     x   ·   ·   ·        sent: up to 1. Once the gate opens, the queue is read from there
 * ```
 */
import type { Flush } from "../model/flush.ts";
import { decodeQueued } from "../model/queued-request.ts";
import type { Lane } from "./lane.ts";

export class GatedQueue {
  /** The first flush of which samples were withheld, and the gate from then on. */
  withheld: { readonly endMillis: number; readonly gateMillis: number } | undefined;
  readonly #lane: Lane;
  readonly #gateMillis: () => number;

  /**
   * @param gateMillis - Gives the oldest cut-over whose former owner has not finished, the gate of
   *   the first hold, or Infinity.
   */
  constructor(lane: Lane, gateMillis: () => number) {
    this.#lane = lane;
    this.#gateMillis = gateMillis;
  }

  async next(_windowMillis?: number, afterMillis: number = -Infinity): Promise<Flush | undefined> {
    const flush = await this.#lane.next(afterMillis);
    const gateMillis = this.withheld?.gateMillis ?? this.#gateMillis();
    const { ahead } = this.#lane;
    if (flush === undefined || (gateMillis === Infinity && ahead.length === 0)) return flush;
    const { endMillis } = flush;
    const requests = flush.requests.filter((request) => {
      const { heldUntilMillis = 0 } = decodeQueued(request);
      if (
        ahead.some(
          (each) => endMillis <= each.endMillis && heldUntilMillis < (each.gateMillis ?? 0),
        )
      )
        return false;
      if (heldUntilMillis >= gateMillis) this.withheld ??= { endMillis, gateMillis };
      return heldUntilMillis < gateMillis;
    });
    return { ...flush, requests };
  }
}
