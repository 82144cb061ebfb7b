/**
 * Measures how fresh the data of each receiver are, on the leader. The age of the newest accepted sample also grows
 * while there is nothing to send, so alerts go by how long something is overdue.
 */
import type { FreshnessStatus } from "@quorate/placement/internal";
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
}

export class Freshness {
  readonly #delays: PassThroughDelays;
  readonly #dependencies: FreshnessDependencies;
  /** The newest accepted timestamp, by the `progressId` of a receiver. */
  readonly #newest = new Map<string, number>();
  /** The lanes of which everything has been rejected lately, with the first and the last time. */
  readonly #rejected = new Map<Lane, readonly [firstMillis: number, lastMillis: number]>();

  constructor(delays: PassThroughDelays, dependencies: FreshnessDependencies) {
    [this.#delays, this.#dependencies] = [delays, dependencies];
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
  }

  /** @param windowsWaitFor - Why windows are not closed, if that is known. */
  of(receiver: string, windowsWaitFor: string = "windows close late"): readonly FreshnessStatus[] {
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
        .flatMap((each) => [...this.#overdue(receiver, each, windowsWaitFor)])
        .reduce((worst, each) => (each[0] > worst[0] ? each : worst), [0]);
      const ageSeconds =
        newestMillis > 0 ? Math.max(0, nowMillis - newestMillis) / 1_000 : undefined;
      return { kind, ageSeconds, overdueSeconds: millis / 1_000, cause };
    });
  }

  *#overdue(
    receiver: string,
    windowMillis: number,
    windowsWaitFor: string,
  ): Generator<readonly [millis: number, cause?: string]> {
    const {
      log: { state },
      clock,
      awaitedBy,
    } = this.#dependencies;
    const { latenessMillis, originalsDelayMillis = 0 } = this.#delays;
    const heldMillis = windowMillis === passThroughWindow ? originalsDelayMillis : 0;
    const dueMillis = clock.wallMillis() - Math.max(latenessMillis, heldMillis);
    const finishedMillis = new Map(state.finished).get(windowMillis) ?? 0;
    if (
      finishedMillis > 0 &&
      [...state.aggregation.outputCounts.values()].some((count) => count > 0)
    )
      yield [dueMillis - finishedMillis - windowMillis, windowsWaitFor];
    for (const lane of lanesOf(state, receiver, windowMillis)) {
      const shardSet = awaitedBy(lane);
      const cause =
        shardSet === undefined
          ? `the receiver fails or is slow${forTenant(lane)}`
          : `shard set ${shardSet} has not sent its last samples of the shards that moved`;
      yield [dueMillis - lane.nextEndMillis(), cause];
    }
    for (const [lane, [firstMillis, lastMillis]] of this.#rejected)
      if (lane.receiver === receiver && lane.windowMillis === windowMillis)
        yield [lastMillis - firstMillis, `the receiver rejects everything${forTenant(lane)}`];
  }
}

function forTenant({ tenant }: Lane): string {
  return tenant === "" ? "" : ` for tenant ${JSON.stringify(tenant)}`;
}
