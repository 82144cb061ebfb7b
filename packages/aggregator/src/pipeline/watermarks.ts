/** The leader's record of each entrance's last watermark, and of outages in which no sender could write. */
import type { Clock } from "@quorate/platform";
import { awaited, type ClosingView, type EntranceView, staying } from "../decide/closing.ts";
import type { Watermark } from "../model/routed-part.ts";
import {
  heartbeatMillis,
  maxDrift,
  patienceMillis,
  patientLatenesses,
  senderRetryMillis,
  tickMillis,
} from "../model/times.ts";

/** The record as a leader hands it to its followers. Its times are on the leader's monotonic clock. */
export interface SavedWatermarks {
  readonly nowMillis: number;
  readonly entrances: readonly Heard[];
  readonly outage?: Outage | undefined;
}

interface Heard extends Watermark {
  /** When the entrance sent the watermark, on this process's monotonic clock. */
  readonly heardMillis: number;
  /** How long the entrance has been delaying requests. */
  readonly blockedMillis: number;
}

/**
 * Monotonic times: the watermark when an outage began, and when most and when all senders will have retried.
 */
interface Outage {
  readonly fromMillis: number;
  readonly soonMillis: number;
  readonly untilMillis: number;
}

/** The longest backoff of vmagent, including its jitter. */
const maxBackoffMillis = 70_000;
/** An entrance that is this far behind has missed a heartbeat or is delaying requests. */
const behindMillis = 2 * heartbeatMillis;

/**
 * A placeholder for the entrances of a shard set that has never had a sample, until one sends a watermark.
 */
const beforeFirst = "/first";

export class Watermarks {
  /** The monotonic times at which senders were last held up here, and at which an entrance was last overloaded. */
  blockedMillis: number = -Infinity;
  overloadedMillis: number = -Infinity;
  readonly #latenessMillis: number;
  readonly #clock: Clock;
  #entrances = new Map<string, Heard>();
  #outage: Outage | undefined;
  /**
   * The calls of {@link Watermarks.view} since the last message. They measure silence without our own stalls.
   */
  #silentLooks = 0;

  constructor(latenessMillis: number, clock: Clock) {
    [this.#latenessMillis, this.#clock] = [latenessMillis, clock];
  }

  /**
   * Begins a term. Unless the previous leader has handed over its record, the entrances are assumed to have
   * been silent since the last samples.
   *
   * @param closedMillis - The end of the closed windows; the entrances may have held any later sample. It
   *   also replaces the time of the last samples if that time is in the future.
   */
  begin(receivedMillis: number | undefined, closedMillis: number = 0): void {
    this.#silentLooks = 0;
    if (this.#entrances.size > 0) return;
    const wallMillis = this.#clock.wallMillis();
    const sinceMillis = receivedMillis ?? wallMillis;
    const lastMillis = sinceMillis > wallMillis ? Math.max(0, closedMillis) : sinceMillis;
    const ageMillis = Math.max(0, wallMillis - lastMillis);
    const heardMillis = this.#clock.monotonicMillis() - ageMillis;
    const openMillis = closedMillis > 0 ? lastMillis - closedMillis - this.#latenessMillis : 0;
    const unknown = {
      entrance: receivedMillis === undefined ? beforeFirst : "",
      sentMillis: 0,
      // Before the first leader of a shard set, routers may have waited for any length of time.
      heldMillis: receivedMillis === undefined ? patienceMillis : Math.max(0, openMillis),
      blockedMillis: 0,
    };
    this.#entrances.set("", { ...unknown, heardMillis });
  }

  hear(watermark: Watermark): void {
    const { entrance, sentMillis, heldMillis } = watermark;
    const nowMillis = this.#clock.monotonicMillis();
    const before = this.#entrances.get(entrance);
    // A message may have been reordered on its way through a follower, or delayed by the network.
    const passedMillis = sentMillis - (before?.sentMillis ?? sentMillis);
    if (passedMillis < 0) return;
    const latestMillis = (before?.heardMillis ?? Infinity) + (1 + maxDrift) * passedMillis;
    const heardMillis = Math.min(nowMillis, latestMillis);
    if (!(nowMillis - (before?.heardMillis ?? -Infinity) <= behindMillis))
      this.#endSilence(nowMillis);
    const wasBlockedMillis = before?.blockedMillis ?? 0;
    // The entrance has waited for the first retries already.
    if (heldMillis <= behindMillis && wasBlockedMillis > senderRetryMillis)
      this.#noteOutage(nowMillis - senderRetryMillis, wasBlockedMillis - senderRetryMillis);
    const blockedMillis = heldMillis > behindMillis ? wasBlockedMillis + passedMillis : 0;
    this.#entrances.set(entrance, { ...watermark, heardMillis, blockedMillis });
    if (watermark.isOverloaded === true) this.blockedMillis = this.overloadedMillis = nowMillis;
    this.#silentLooks = 0;
  }

  /** Must be called at each tick at which the leader accepts samples. */
  view(): Pick<ClosingView, "entrances" | "outage"> {
    const nowMillis = this.#clock.monotonicMillis();
    const waitedMillis = this.#silentLooks++ * Math.min(tickMillis, this.#latenessMillis / 4);
    if (waitedMillis > patientLatenesses * this.#latenessMillis) this.#entrances.clear();
    const entrances = awaited([...this.#entrances.values()].map((each) => viewOf(each, nowMillis)));
    this.#entrances = new Map(entrances.map(({ heard }) => [heard.entrance, heard]));
    const passedMillis = Math.min(nowMillis, this.#oldestMillis());
    if (passedMillis >= (this.#outage?.untilMillis ?? 0)) this.#outage = undefined;
    const ages = staying(entrances).map((each) => each.silentMillis + each.heldMillis);
    const outage = this.#outage && {
      ageMillis: nowMillis - this.#outage.fromMillis,
      isRecent: nowMillis - Math.max(0, ...ages) < this.#outage.soonMillis,
    };
    if (outage !== undefined || nowMillis - passedMillis > behindMillis)
      this.blockedMillis = nowMillis;
    return { entrances, outage };
  }

  save(): SavedWatermarks {
    const nowMillis = this.#clock.monotonicMillis();
    return { nowMillis, entrances: [...this.#entrances.values()], outage: this.#outage };
  }

  /** Takes over the leader's record. A leader of 0.3.0 has none. */
  adopt(saved: SavedWatermarks | undefined): void {
    const { nowMillis = 0, entrances = [], outage } = saved ?? {};
    const shift = this.#clock.monotonicMillis() - nowMillis;
    this.#entrances = new Map(
      entrances.map((each) => [each.entrance, { ...each, heardMillis: each.heardMillis + shift }]),
    );
    this.#outage = outage && {
      fromMillis: outage.fromMillis + shift,
      soonMillis: outage.soonMillis + shift,
      untilMillis: outage.untilMillis + shift,
    };
  }

  #oldestMillis(): number {
    return Math.min(
      ...[...this.#entrances.values()].map((each) => each.heardMillis - each.heldMillis),
    );
  }

  /** Records an outage if all entrances were silent, since senders then had nowhere to write. */
  #endSilence(nowMillis: number): void {
    this.#entrances.delete(beforeFirst);
    const heard = [...this.#entrances.values()].map(({ heardMillis }) => heardMillis);
    const silentMillis = nowMillis - Math.max(...heard);
    const isShort = silentMillis <= Math.max(behindMillis, this.#latenessMillis / 5);
    if (heard.length > 0 && (!isShort || this.#entrances.has("")))
      this.#noteOutage(nowMillis, Math.max(silentMillis, behindMillis));
    this.#entrances.delete("");
  }

  /** Senders double their backoff after each failure, so their pause is about as long as the outage. */
  #noteOutage(endMillis: number, lengthMillis: number): void {
    const pauseMillis = Math.min(1.1 * lengthMillis, maxBackoffMillis);
    const { fromMillis = Infinity, untilMillis = -Infinity } = this.#outage ?? {};
    this.#outage = {
      fromMillis: Math.min(fromMillis, this.#oldestMillis()),
      soonMillis: endMillis + Math.min(pauseMillis, senderRetryMillis),
      untilMillis: Math.max(untilMillis, endMillis + pauseMillis),
    };
  }
}

function viewOf(heard: Heard, nowMillis: number): EntranceView & { readonly heard: Heard } {
  const { entrance, heardMillis, heldMillis, isStopping } = heard;
  const name = entrance.slice(0, entrance.lastIndexOf("/")) || "some process";
  return { name, silentMillis: nowMillis - heardMillis, heldMillis, isStopping, heard };
}
