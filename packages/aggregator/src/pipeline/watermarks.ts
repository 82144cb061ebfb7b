/**
 * The leader's record of each entrance's last watermark, and of outages in which senders may have
 * failed unseen.
 */
import type { Clock } from "@quorate/platform";
import { awaited, type ClosingView, type EntranceView, staying } from "../decide/closing.ts";
import { type Backoff, backoffs, longerOf, longestPauseMillis, pauseOf } from "../model/backoff.ts";
import type { Watermark } from "../model/routed-part.ts";
import {
  goneEntranceMillis,
  heartbeatMillis,
  maxDrift,
  patientLatenesses,
  tickMillis,
} from "../model/times.ts";
import type { Heard, Outage, SavedWatermarks } from "../storage/saved-senders.ts";

/** How long ago senders were last held up here, and an entrance was last overloaded. */
export interface HoldUps {
  readonly blockedAgoMillis: number;
  readonly overloadedAgoMillis: number;
}

/** An entrance that is this far behind has missed a heartbeat or is delaying requests. */
const behindMillis = 2 * heartbeatMillis;

export class Watermarks implements HoldUps {
  readonly #latenessMillis: number;
  readonly #clock: Clock;
  #entrances = new Map<string, Heard>();
  #outage: Outage | undefined;
  #blockedMillis: number | undefined;
  #overloadedMillis: number | undefined;
  /** When an entrance was last given up that had not stopped cleanly. */
  #lostMillis = -Infinity;
  /** Whether the record is from the log, and no entrance has been heard since. */
  #isRestored = false;
  /**
   * The calls of {@link Watermarks.view} since the last message. They measure silence without our
   * own stalls.
   */
  #silentLooks = 0;

  constructor(latenessMillis: number, clock: Clock) {
    this.#latenessMillis = latenessMillis;
    this.#clock = clock;
  }

  get blockedAgoMillis(): number {
    return this.#clock.monotonicMillis() - (this.#blockedMillis ?? -Infinity);
  }

  get overloadedAgoMillis(): number {
    return this.#clock.monotonicMillis() - (this.#overloadedMillis ?? -Infinity);
  }

  /**
   * How long ago requests may last have gone to an entrance that is still silent, where they fail
   * or hang.
   */
  get failedAgoMillis(): number {
    const nowMillis = this.#clock.monotonicMillis();
    for (const { heardMillis, isStopping } of this.#entrances.values())
      if (nowMillis - heardMillis > behindMillis && isStopping !== true) return 0;
    return nowMillis - this.#lostMillis;
  }

  /** How much longer senders may retry the requests that have failed or hang at an entrance. */
  get retryMillis(): number {
    const outageMillis = (this.#outage?.untilMillis ?? -Infinity) - this.#clock.monotonicMillis();
    const hangingMillis = longestPauseMillis - this.failedAgoMillis;
    return Math.max(0, hangingMillis, Math.min(outageMillis, longestPauseMillis));
  }

  /** The longest backoff of the senders, if one of them is slower than Prometheus. */
  get #backoff(): Backoff | undefined {
    const all = [...this.#entrances.values()].map(({ backoff }) => backoff);
    return all.reduce((one, other) => longerOf(one, other), this.#outage?.backoff);
  }

  /**
   * The silence of an entrance that does no harm. While senders back off, any failure lengthens
   * their pauses.
   */
  get #harmlessMillis(): number {
    return Math.max(behindMillis, this.#outage === undefined ? this.#latenessMillis / 5 : 0);
  }

  /**
   * Begins a term, with the log's copy of the record unless the previous leader has handed it over.
   */
  begin(logged: SavedWatermarks | undefined, ageMillis: number): void {
    this.#silentLooks = 0;
    if (this.#entrances.size > 0 || logged === undefined) return;
    // The copy's age is by two wall clocks, so it must not date the entrances' next messages.
    const sentMillis = Number.MIN_SAFE_INTEGER;
    const entrances = logged.entrances.map((each) => ({ ...each, sentMillis }));
    this.adopt({ ...logged, entrances, nowMillis: logged.nowMillis + ageMillis });
    this.#isRestored = true;
  }

  hear(watermark: Watermark): void {
    const { entrance, sentMillis } = watermark;
    const nowMillis = this.#clock.monotonicMillis();
    const before = this.#entrances.get(entrance);
    // A message may have been reordered on its way through a follower, or delayed by the network.
    const passedMillis = sentMillis - (before?.sentMillis ?? sentMillis);
    if (passedMillis < 0) return;
    const latestMillis = (before?.heardMillis ?? Infinity) + (1 + maxDrift) * passedMillis;
    if (this.#isRestored || nowMillis - (before?.heardMillis ?? -Infinity) > behindMillis)
      this.#endSilence(nowMillis, entrance);
    this.#entrances.set(entrance, { ...watermark, heardMillis: Math.min(nowMillis, latestMillis) });
    if (watermark.isOverloaded === true) this.#blockedMillis = this.#overloadedMillis = nowMillis;
    this.#silentLooks = 0;
  }

  /**
   * Treats a replica that was lost without a watermark as a silent entrance, if slow senders write
   * to the others. A load balancer may have just sent one of them there.
   */
  lose(id: string, otherIds: readonly string[], silentMillis = 0): void {
    const all = [...this.#entrances.values()];
    const isDirect = all.some((each) => each.backoff && otherIds.includes(nameOf(each.entrance)));
    if (!isDirect || all.some((each) => nameOf(each.entrance) === id)) return;
    const newestMillis = Math.max(...all.map((each) => each.heardMillis));
    const heardMillis = Math.min(this.#clock.monotonicMillis() - silentMillis, newestMillis);
    const entrance = `${id}/`;
    this.#entrances.set(entrance, { entrance, sentMillis: 0, heldMillis: 0, heardMillis });
  }

  /** Must be called at each tick at which the leader accepts samples. */
  view(): Pick<ClosingView, "entrances" | "outage"> {
    const nowMillis = this.#clock.monotonicMillis();
    const waitedMillis = this.#silentLooks++ * Math.min(tickMillis, this.#latenessMillis / 4);
    if (waitedMillis > patientLatenesses * this.#latenessMillis) this.#entrances.clear();
    const all = [...this.#entrances.values()].map((each) => viewOf(each, nowMillis));
    // Slow senders of a silent entrance fail until they are moved to another one, and then they
    // still pause.
    if (this.#backoff !== undefined)
      for (const { silentMillis } of this.#outage === undefined ? staying(all) : all)
        if (silentMillis > this.#harmlessMillis)
          this.#noteOutage(nowMillis - Math.max(0, silentMillis - goneEntranceMillis));
    const entrances = awaited(all);
    if (all.some((each) => each.isStopping !== true && !entrances.includes(each)))
      this.#lostMillis = nowMillis;
    this.#entrances = new Map(entrances.map(({ heard }) => [heard.entrance, heard]));
    const passedMillis = Math.min(nowMillis, this.#oldestMillis());
    if (passedMillis >= (this.#outage?.untilMillis ?? 0)) this.#outage = undefined;
    const ages = staying(entrances).map((each) => each.silentMillis + each.heldMillis);
    const outage = this.#outage && {
      ageMillis: nowMillis - this.#outage.fromMillis,
      isRecent: nowMillis - Math.max(0, ...ages) < this.#outage.soonMillis,
    };
    if (outage !== undefined || nowMillis - passedMillis > behindMillis)
      this.#blockedMillis = nowMillis;
    return { entrances, outage };
  }

  save(): SavedWatermarks {
    return {
      nowMillis: this.#clock.monotonicMillis(),
      entrances: [...this.#entrances.values()],
      outage: this.#outage,
      blockedMillis: this.#blockedMillis,
      overloadedMillis: this.#overloadedMillis,
    };
  }

  /** Takes over a leader's record, if it has one. */
  adopt(saved: SavedWatermarks | undefined): void {
    const { nowMillis = 0, entrances = [], outage, blockedMillis, overloadedMillis } = saved ?? {};
    const shift = this.#clock.monotonicMillis() - nowMillis;
    this.#entrances = new Map(
      entrances.map((each) => [each.entrance, { ...each, heardMillis: each.heardMillis + shift }]),
    );
    this.#outage = outage && {
      backoff: outage.backoff,
      fromMillis: outage.fromMillis + shift,
      soonMillis: outage.soonMillis + shift,
      untilMillis: outage.untilMillis + shift,
    };
    this.#blockedMillis = blockedMillis && blockedMillis + shift;
    this.#overloadedMillis = overloadedMillis && overloadedMillis + shift;
    this.#isRestored = false;
  }

  #oldestMillis(): number {
    return Math.min(
      ...[...this.#entrances.values()].map((each) => each.heardMillis - each.heldMillis),
    );
  }

  /** Records an outage if all entrances were silent, since senders then had nowhere to write. */
  #endSilence(nowMillis: number, entrance: string): void {
    const heard = [...this.#entrances.values()].map(({ heardMillis }) => heardMillis);
    const silentMillis = nowMillis - Math.max(...heard);
    if (heard.length > 0 && (this.#isRestored || silentMillis > this.#harmlessMillis)) {
      this.#noteOutage(nowMillis, Math.max(silentMillis, behindMillis));
      // The outage covers the process that this entrance replaces.
      for (const each of this.#entrances.keys())
        if ([nameOf(entrance), ""].includes(nameOf(each))) this.#entrances.delete(each);
    }
    this.#isRestored = false;
  }

  /**
   * Lets windows wait for requests that may have failed from the oldest watermark until
   * `endMillis`.
   *
   * @param silentMillis - How long all entrances were silent.
   */
  #noteOutage(endMillis: number, silentMillis = 0): void {
    const before = this.#outage;
    const backoff = this.#backoff;
    const fromMillis = Math.min(before?.fromMillis ?? Infinity, this.#oldestMillis());
    const pauseMillis = pauseOf(backoff ?? backoffs.prometheus, endMillis - fromMillis);
    const soonMillis = Math.max(before?.soonMillis ?? -Infinity, endMillis + pauseMillis);
    const lastMillis = endMillis + pauseOf(backoffs.unknown, silentMillis);
    const untilMillis = Math.max(before?.untilMillis ?? -Infinity, soonMillis, lastMillis);
    this.#outage = { fromMillis, soonMillis, untilMillis, backoff };
  }
}

function nameOf(entrance: string): string {
  return entrance.slice(0, entrance.lastIndexOf("/"));
}

function viewOf(heard: Heard, nowMillis: number): EntranceView & { readonly heard: Heard } {
  const { entrance, heardMillis, heldMillis, isStopping } = heard;
  const name = nameOf(entrance) || "some process";
  return { name, silentMillis: nowMillis - heardMillis, heldMillis, isStopping, heard };
}
