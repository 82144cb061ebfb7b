/**
 * The queued pass-through samples that one receiver may get now. A series that has moved here waits until its
 * former owner has sent all older samples. The others go ahead, since that owner may in turn wait for them.
 *
 * ```text
 * flushes                  1   2   3   4   5
 * series that stayed       x   x   x   x        ahead: up to 4, with the gate at 12:00
 * those moved at 12:00     x   ·   ·   ·        sent: up to 1. Once the gate opens, the queue is read from there
 * ```
 */
import type { Flush } from "../model/flush.ts";
import { decodeQueued } from "../model/queued-request.ts";
import type { StateMachine } from "../pipeline/state-machine.ts";

export class GatedQueue {
  /** The first flush of which samples were withheld, and the gate from then on. */
  withheld: { readonly endMillis: number; readonly gateMillis: number } | undefined;
  readonly #state: StateMachine;
  readonly #receiver: string;
  readonly #gateMillis: () => number;

  /** @param gateMillis - Gives the oldest cut-over whose former owner has not finished, or Infinity. */
  constructor(state: StateMachine, receiver: string, gateMillis: () => number) {
    [this.#state, this.#receiver, this.#gateMillis] = [state, receiver, gateMillis];
  }

  async next(windowMillis?: number, afterMillis?: number): Promise<Flush | undefined> {
    const flush = await this.#state.queue.next(windowMillis, afterMillis);
    const gateMillis = this.withheld?.gateMillis ?? this.#gateMillis();
    const ahead = this.#state.ahead.filter(({ receiver }) => receiver === this.#receiver);
    if (flush === undefined || (gateMillis === Infinity && ahead.length === 0)) return flush;
    const { endMillis } = flush;
    const requests = flush.requests.filter((request) => {
      const { movedMillis = 0 } = decodeQueued(request);
      if (ahead.some((each) => endMillis <= each.endMillis && movedMillis < (each.gateMillis ?? 0)))
        return false;
      if (movedMillis >= gateMillis) this.withheld ??= { endMillis, gateMillis };
      return movedMillis < gateMillis;
    });
    return { ...flush, requests };
  }
}
