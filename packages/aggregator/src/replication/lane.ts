/**
 * The path of one tenant's samples to one receiver, for one window length. Each lane reads the
 * queue at its own pace, and has its own progress in the log, under the name of the receiver and
 * the tenant.
 *
 * ```text
 * flushes      1   2   3   4   5
 * tenant a     x   x   x   x   x     sent: up to 5
 * tenant b     x       ·       ·     sent: up to 1, and failing
 * receiver                           sent: up to 2. The progress of lanes is kept only beyond that
 * ```
 */
import { type Flush, laneName, progressId } from "../model/flush.ts";
import { byTenant } from "../model/queued-request.ts";
import type { StateMachine } from "../pipeline/state-machine.ts";
import type { Sent } from "../storage/entry.ts";

export class Lane {
  readonly receiver: string;
  readonly windowMillis: number;
  readonly tenant: string;
  /** Stands for the receiver in this lane's entries. */
  readonly name: string;
  readonly #state: StateMachine;

  constructor(state: StateMachine, receiver: string, windowMillis: number, tenant: string) {
    this.#state = state;
    this.receiver = receiver;
    this.windowMillis = windowMillis;
    this.tenant = tenant;
    this.name = laneName(receiver, tenant);
  }

  /** The receiver has the tenant's part of all flushes up to this end. */
  get sentMillis(): number {
    const of = (name: string) => this.#state.sent.get(progressId(this.windowMillis, name)) ?? 0;
    return Math.max(of(this.name), of(this.receiver));
  }

  /** The progress beyond that; see `gated-queue.ts`. */
  get ahead(): readonly Sent[] {
    return this.#state.ahead.filter(
      ({ receiver }) => receiver === this.name || receiver === this.receiver,
    );
  }

  /** The end of the next flush in which the tenant has a part; Infinity if there is none. */
  nextEndMillis(afterMillis: number = this.sentMillis): number {
    return this.#state.queue.nextEndMillis(this.windowMillis, afterMillis, this.tenant);
  }

  /**
   * The tenant's part of that flush.
   * @param prepare - Changes the whole flush first.
   * @throws FileSystemError
   */
  async next(
    afterMillis: number,
    prepare?: (flush: Flush) => Promise<Flush>,
  ): Promise<Flush | undefined> {
    const queued = await this.#state.queue.next(this.windowMillis, afterMillis, this.tenant);
    if (queued === undefined) return undefined;
    const flush = (await prepare?.(queued)) ?? queued;
    return byTenant(flush).get(this.tenant) ?? { ...flush, requests: [], samples: 0 };
  }
}

/** The lanes of the tenants that have anything in the queue. */
export function lanesOf(
  state: StateMachine,
  receiver: string,
  windowMillis: number,
): readonly Lane[] {
  return state.queue
    .tenants(windowMillis)
    .map((tenant) => new Lane(state, receiver, windowMillis, tenant));
}

/** The end of the oldest flush that one of the lanes has yet to send; Infinity if there is none. */
export function unsentMillis(lanes: readonly Lane[]): number {
  return lanes.reduce((oldest, lane) => Math.min(oldest, lane.nextEndMillis()), Infinity);
}
