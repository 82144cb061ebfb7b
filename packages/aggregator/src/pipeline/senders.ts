import type { RequestEntry } from "../storage/entry.ts";
import type { Moment, SavedWatermarks } from "../storage/saved-senders.ts";
import { InputTally } from "./input-tally.ts";
import type { StateMachine } from "./state-machine.ts";
import type { SteadyClock } from "./steady-clock.ts";
import { Watermarks } from "./watermarks.ts";

/**
 * What a process knows of senders and of the time beyond its log. A leader's heartbeats hand it to
 * the followers.
 */
export class Senders {
  readonly tally: InputTally = new InputTally();
  readonly clock: SteadyClock;
  readonly watermarks: Watermarks;
  readonly #latenessMillis: number;
  /**
   * How far the log's clock is ahead of the monotonic one; undefined until this process has led or
   * followed.
   */
  #offsetMillis: number | undefined;

  constructor(latenessMillis: number, clock: SteadyClock) {
    this.#latenessMillis = latenessMillis;
    this.clock = clock;
    this.watermarks = new Watermarks(latenessMillis, clock);
  }

  get now(): Moment {
    const logMillis = this.clock.monotonicMillis() + (this.#offsetMillis ?? 0);
    return { wallMillis: this.clock.wallMillis(), logMillis };
  }

  /** Takes over a leader's clock and watermarks, as far as its release has them. */
  follow(logMillis: number | undefined, watermarks: SavedWatermarks | undefined): void {
    this.#offsetMillis = logMillis && logMillis - this.clock.monotonicMillis();
    this.watermarks.adopt(watermarks);
  }

  /** Begins a term. A process that has followed no leader goes on from its log. */
  lead({
    deliveries,
    receivedMillis,
    closedMillis,
  }: Pick<StateMachine, "deliveries" | "receivedMillis" | "closedMillis">): void {
    const { now } = this;
    const { at, watermarks, watermarksMillis } = deliveries.known;
    const own = this.#offsetMillis === undefined ? deliveries.momentAt(now.wallMillis) : now;
    const logMillis = Math.max(own.logMillis, at.logMillis);
    this.#offsetMillis = logMillis - this.clock.monotonicMillis();
    if (watermarks !== undefined || receivedMillis === undefined)
      return this.watermarks.begin(watermarks, logMillis - watermarksMillis);
    // Earlier releases logged no watermarks. Their entrances may have held any sample of the open
    // windows.
    const openMillis = closedMillis > 0 ? receivedMillis - closedMillis - this.#latenessMillis : 0;
    const any = {
      entrance: "",
      sentMillis: 0,
      heardMillis: 0,
      heldMillis: Math.max(0, openMillis),
    };
    const ageMillis = Math.max(0, now.wallMillis - receivedMillis);
    this.watermarks.begin({ nowMillis: 0, entrances: [any] }, ageMillis);
  }

  note({ lines, samples, newestMillis }: RequestEntry): void {
    if (newestMillis > -Infinity && lines === undefined) this.clock.observe(newestMillis, samples);
  }
}
