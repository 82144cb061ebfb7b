/**
 * Measures on the leader how fresh each receiver's data are, in two ways. The newest accepted
 * timestamp lets an alerting system judge by its own clock, and reveals samples that have not even
 * arrived. Overdue samples in the queue reveal a single failing tenant.
 */
import type { FreshnessStatus } from "@quorate/placement";
import type { Clock } from "@quorate/platform";
import { passThroughWindow, progressId } from "../model/flush.ts";
import type { Log } from "../pipeline/log.ts";
import type { PassThroughDelays } from "../remote-write/pass-through/pass-through-feed.ts";
import type { SendResult } from "../remote-write/remote-writer.ts";
import { type Lane, lanesOf } from "./lane.ts";

interface FreshnessDependencies {
  readonly log: Pick<Log, "state">;
  readonly clock: Clock;
  /** The shard set whose last samples a lane waits for, if any. */
  awaitedBy(lane: Lane): number | undefined;
  /** The gate of the first wait for overtaken requests that is not over, or Infinity. */
  waitGateMillis(): number;
}

export class Freshness {
  readonly #delays: PassThroughDelays;
  readonly #dependencies: FreshnessDependencies;
  /** The newest accepted timestamp, by the `progressId` of a receiver. */
  readonly #newest = new Map<string, number>();
  /** The lanes of which everything has been rejected lately, with the first and the last time. */
  readonly #rejected = new Map<Lane, readonly [firstMillis: number, lastMillis: number]>();
  /**
   * How much of each lane's delay was spent waiting for the receiver, and since when it waits now.
   */
  readonly #waits = new Map<string, { readonly millis: number; readonly sinceMillis?: number }>();

  constructor(delays: PassThroughDelays, dependencies: FreshnessDependencies) {
    this.#delays = delays;
    this.#dependencies = dependencies;
  }

  /**
   * Counts the time until the result is disposed of as the receiver's. All other delay is the
   * aggregator's.
   */
  awaitReceiver(lane: Lane): Disposable {
    const id = idOf(lane);
    const overdueMillis = this.#dueMillis(lane.windowMillis) - lane.nextEndMillis();
    const isGated = this.#gateOf(lane) !== undefined;
    this.#waits.set(id, {
      millis: isGated ? 0 : Math.min(this.#waitedMillis(lane), Math.max(0, overdueMillis)),
      sinceMillis: this.#dependencies.clock.monotonicMillis(),
    });
    return { [Symbol.dispose]: () => this.#waits.set(id, { millis: this.#waitedMillis(lane) }) };
  }

  /** @param newestMillis - The newest timestamp in what was sent. */
  note(lane: Lane, newestMillis: number, { accepted, refused }: SendResult): void {
    const nowMillis = this.#dependencies.clock.wallMillis();
    if (accepted > 0) {
      const id = progressId(lane.windowMillis, lane.receiver);
      this.#newest.set(id, Math.max(newestMillis, this.#newest.get(id) ?? 0));
      this.#rejected.delete(lane);
    } else if (Object.values(refused).some((count) => count > 0))
      this.#rejected.set(lane, [this.#rejected.get(lane)?.[0] ?? nowMillis, nowMillis]);
  }

  /** Forgets a lane that has been idle for long. */
  forget(lane: Lane): void {
    this.#rejected.delete(lane);
    this.#waits.delete(idOf(lane));
  }

  /** @param windowsWaitFor - Why windows are not closed, if that is known. */
  of(receiver: string, windowsWaitFor?: string): readonly FreshnessStatus[] {
    const { log, clock } = this.#dependencies;
    const nowMillis = clock.wallMillis();
    const kinds = [
      ["results", log.state.finished.map(([windowMillis]) => windowMillis)],
      ["pass-through", [passThroughWindow]],
    ] as const;
    return kinds.map(([kind, lengths]) => {
      const newest = lengths.map((each) => this.#newest.get(progressId(each, receiver)) ?? 0);
      const newestMillis = Math.max(...newest);
      const [millis, cause] = lengths
        .flatMap((each) => [
          ...this.#overdue(receiver, each, windowsWaitFor ?? "windows close late"),
        ])
        .reduce((worst, each) => (each[0] > worst[0] ? each : worst), [0]);
      const ageSeconds =
        newestMillis > 0 ? Math.max(0, nowMillis - newestMillis) / 1_000 : undefined;
      const expected = this.#expected(receiver, lengths, newestMillis);
      const isOld = nowMillis - expected.newestMillis > 1_000 * expected.usualAgeSeconds;
      const otherCause = isOld
        ? (windowsWaitFor ?? "their senders are silent or behind")
        : undefined;
      const overdueSeconds = millis / 1_000;
      const times = expected.newestMillis > 0 && expected;
      return { kind, ageSeconds, ...times, overdueSeconds, cause: cause ?? otherCause };
    });
  }

  /**
   * @param acceptedMillis - The newest timestamp that this leader has sent. If there is none, the
   *   progress that an earlier leader recorded is used.
   */
  #expected(
    receiver: string,
    lengths: readonly number[],
    acceptedMillis: number,
  ): { readonly newestMillis: number; readonly usualAgeSeconds: number } {
    const { sent, finished, aggregation, deliveries } = this.#dependencies.log.state;
    const { latenessMillis, originalsDelayMillis = 0 } = this.#delays;
    const newestMillis =
      acceptedMillis ||
      Math.max(0, ...lengths.map((each) => sent.get(progressId(each, receiver)) ?? 0));
    const isPassThrough = lengths[0] === passThroughWindow;
    const usualMillis = isPassThrough
      ? Math.max(latenessMillis, originalsDelayMillis) + deliveries.pauseMillis
      : latenessMillis + Math.min(...lengths);
    // Time in which senders or windows advanced without samples of this kind counts as idle, not as
    // delay.
    const reachedMillis = isPassThrough
      ? deliveries.known.newestMillis
      : Math.max(...finished.map(([, endMillis]) => endMillis));
    const isIdle = reachedMillis > newestMillis && (isPassThrough || !aggregation.hasLag);
    const idleMillis = isIdle ? reachedMillis - newestMillis : 0;
    return { newestMillis, usualAgeSeconds: (usualMillis + idleMillis) / 1_000 };
  }

  *#overdue(
    receiver: string,
    windowMillis: number,
    windowsWaitFor: string,
  ): Generator<readonly [millis: number, cause?: string]> {
    const { state } = this.#dependencies.log;
    const dueMillis = this.#dueMillis(windowMillis);
    const finishedMillis = new Map(state.finished).get(windowMillis) ?? 0;
    if (
      finishedMillis > 0 &&
      [...state.aggregation.outputCounts.values()].some((count) => count > 0)
    )
      yield [dueMillis - finishedMillis - windowMillis, windowsWaitFor];
    for (const lane of lanesOf(state, receiver, windowMillis)) {
      const overdueMillis = dueMillis - lane.nextEndMillis();
      yield [overdueMillis, this.#gateOf(lane) ?? this.#causeOf(lane, overdueMillis)];
    }
    for (const [lane, [firstMillis, lastMillis]] of this.#rejected)
      if (lane.receiver === receiver && lane.windowMillis === windowMillis)
        yield [lastMillis - firstMillis, `the receiver rejects everything${forTenant(lane)}`];
  }

  /** What some of a lane's samples are withheld for, if any are. */
  #gateOf(lane: Lane): string | undefined {
    const { awaitedBy, waitGateMillis } = this.#dependencies;
    const shardSet = awaitedBy(lane);
    if (shardSet !== undefined)
      return `shard set ${shardSet} has not sent its last samples of the shards that moved`;
    const isWaiting =
      lane.windowMillis === passThroughWindow &&
      lane.ahead.length > 0 &&
      waitGateMillis() < Infinity;
    return isWaiting ? "a sender's backlog waits for its oldest requests" : undefined;
  }

  #causeOf(lane: Lane, overdueMillis: number): string {
    // A new leader does not know what the delay before its term was spent on.
    return this.#waitedMillis(lane) > Math.min(overdueMillis / 2, this.#delays.latenessMillis)
      ? `the receiver fails or is slow${forTenant(lane)}`
      : "the aggregator itself has held them up";
  }

  #waitedMillis(lane: Lane): number {
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    const { millis = 0, sinceMillis = nowMillis } = this.#waits.get(idOf(lane)) ?? {};
    return millis + nowMillis - sinceMillis;
  }

  /** The time up to which flushes should have been sent by now. */
  #dueMillis(windowMillis: number): number {
    const { latenessMillis, originalsDelayMillis = 0 } = this.#delays;
    const heldMillis = windowMillis === passThroughWindow ? originalsDelayMillis : 0;
    return this.#dependencies.clock.wallMillis() - Math.max(latenessMillis, heldMillis);
  }
}

function idOf({ windowMillis, name }: Lane): string {
  return progressId(windowMillis, name);
}

function forTenant({ tenant }: Lane): string {
  return tenant === "" ? "" : ` for tenant ${JSON.stringify(tenant)}`;
}
