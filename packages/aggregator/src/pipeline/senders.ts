import { patienceMillis } from "../model/times.ts";
import type { RequestEntry } from "../storage/entry.ts";
import { Deliveries } from "./deliveries.ts";
import { InputTally } from "./input-tally.ts";
import type { SteadyClock } from "./steady-clock.ts";
import { Watermarks } from "./watermarks.ts";

/**
 * What the requests in the log reveal about their senders. Results depend on it only through a leader's
 * entries. Followers track it too, so that a new leader knows at once which windows must wait.
 */
export class Senders {
  readonly tally: InputTally = new InputTally();
  readonly clock: SteadyClock;
  readonly deliveries: Deliveries;
  readonly watermarks: Watermarks;
  /** The monotonic time of the last StatsD lines that other replicas may have got too. */
  linesMillis: number = -Infinity;
  #disorderMillis = -Infinity;

  constructor(latenessMillis: number, clock: SteadyClock) {
    this.clock = clock;
    this.deliveries = new Deliveries(latenessMillis, clock);
    this.watermarks = new Watermarks(latenessMillis, clock);
  }

  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  get expectDisorder(): boolean {
    return this.clock.monotonicMillis() - this.#disorderMillis < patienceMillis;
  }

  note(request: RequestEntry): void {
    const { clock, deliveries } = this;
    const { source, samples, newestMillis, oldestMillis, heardMillis } = request;
    const nowMillis = clock.monotonicMillis();
    if (request.expectsDisorder === true) this.#disorderMillis = nowMillis;
    if (request.lines?.isSingle === false) this.linesMillis = nowMillis;
    if (heardMillis !== undefined) deliveries.note(heardMillis);
    if (newestMillis > -Infinity) {
      if (request.lines === undefined) clock.observe(newestMillis, samples);
      deliveries.note(newestMillis, source, oldestMillis);
    }
  }
}
