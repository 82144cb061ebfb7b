/** Estimates from requests how far senders have delivered, since senders provide no watermark. */
import type { Clock } from "@quorate/platform";
import type { SendersView } from "../decide/closing.ts";
import { maxDrift, patienceMillis, patientLatenesses, senderRetryMillis } from "../model/times.ts";
import type { Watermarks } from "./watermarks.ts";

/** A sender whose samples are older than the lateness. Its times are monotonic, unless they are timestamps. */
interface Late {
  readonly sinceMillis: number;
  /** The time and the lag of the sender's last late request. */
  seenMillis: number;
  lagMillis: number;
  /** When the sender's lag last shrank by at least the lateness, and the lag at that time. */
  gainedMillis: number;
  gainedLagMillis: number;
  newestMillis: number;
  /** The oldest timestamps in the sender's recent requests, negated. They track its slowest queue. */
  readonly trail: RecentMax;
  /** Whether an on-time request has come from the same address since the last late one. */
  isOvertaken: boolean;
}

/**
 * A sender is gone after this much silence, and is not catching up if its lag has not shrunk for this long.
 */
const goneMillis = 30_000;
const maxSenders = 100_000;
/** The senders' usual request interval is known after this much observation. */
const minObservedMillis = 60_000;

export class Deliveries {
  readonly #latenessMillis: number;
  readonly #clock: Clock;
  readonly #late = new Map<string, Late>();
  /** The longest pause between two requests, and the longest time that an aggregated sample took to arrive. */
  readonly #pauses: RecentMax;
  readonly #delays: RecentMax;
  /** The newest timestamp, the monotonic time of its arrival, and the smallest recent lag of any sender. */
  #front = { newestMillis: -Infinity, arrivedMillis: -Infinity, bestLagMillis: Infinity };
  /** The monotonic times of the last request, and of the last request that had used up half the lateness. */
  #lastMillis = Infinity;
  #slowMillis = -Infinity;
  #firstViewMillis: number | undefined;

  /** @param clock - A clock whose wall time never jumps, such as `SteadyClock`. */
  constructor(latenessMillis: number, clock: Clock) {
    [this.#latenessMillis, this.#clock] = [latenessMillis, clock];
    this.#pauses = new RecentMax(patientLatenesses * latenessMillis);
    this.#delays = new RecentMax(patientLatenesses * latenessMillis);
  }

  /** The senders whose recent samples arrived after the lateness, with the largest lag first. */
  get lateSenders(): readonly { readonly sender: string; readonly behindSeconds: number }[] {
    const nowMillis = this.#clock.monotonicMillis();
    return [...this.#late]
      .filter(([, { seenMillis }]) => nowMillis - seenMillis <= goneMillis)
      .map(([sender, { lagMillis }]) => ({ sender, behindSeconds: Math.round(lagMillis / 1_000) }))
      .sort((one, other) => other.behindSeconds - one.behindSeconds)
      .slice(0, 10);
  }

  /** The newest timestamp that any sender has delivered. */
  get newestMillis(): number {
    return this.#front.newestMillis;
  }

  /** The age of the newest sample that any sender has delivered; undefined before the first. */
  get newestAgeSeconds(): number | undefined {
    const millis = this.#clock.wallMillis() - this.#front.newestMillis;
    return Number.isFinite(millis) ? millis / 1_000 : undefined;
  }

  /** Whether some sender is late, or about to be. */
  get hasSlowSenders(): boolean {
    return this.#clock.monotonicMillis() - this.#slowMillis <= goneMillis;
  }

  /** The longest usual pause between two requests; a minute until there has been one. */
  get pauseMillis(): number {
    return this.#pauses.value > 0 ? this.#pauses.value : minObservedMillis;
  }

  /**
   * Slightly more than the longest time that a recent sample took to arrive; Infinity until that is known.
   */
  get delayMillis(): number {
    const observedMillis = this.#clock.monotonicMillis() - this.#delays.firstMillis;
    if (observedMillis < 4 * this.#latenessMillis) return Infinity;
    return 1.2 * Math.max(0, this.#delays.value) + this.#latenessMillis / 20;
  }

  /** Reports that requests were missed, so that the senders' progress is unknown. */
  forget(): void {
    this.#front = { ...this.#front, newestMillis: -Infinity };
    this.#firstViewMillis = undefined;
  }

  /**
   * Reports the newest timestamp in a request.
   *
   * @param source - Undefined if its samples went to other shard sets.
   * @param oldestMillis - The oldest timestamp of the samples that rules aggregate, if there are any.
   */
  note(newestMillis: number, source?: string, oldestMillis: number = Infinity): void {
    const nowMillis = this.#clock.monotonicMillis();
    const lagMillis = Math.max(0, this.#clock.wallMillis() - newestMillis);
    // An outage raises the usual pause only a little, while a sender that has slowed down raises it step by
    // step.
    const limitMillis = 0.6 * this.#silenceMillis(nowMillis);
    this.#pauses.add(nowMillis, Math.max(0, Math.min(nowMillis - this.#lastMillis, limitMillis)));
    this.#lastMillis = nowMillis;
    const front = this.#front;
    const reachedMillis = Math.min(newestMillis, this.#clock.wallMillis());
    if (reachedMillis > front.newestMillis) {
      const driftMillis = maxDrift * (nowMillis - front.arrivedMillis);
      const bestLagMillis = Math.min(lagMillis, front.bestLagMillis + driftMillis);
      this.#front = { newestMillis: reachedMillis, arrivedMillis: nowMillis, bestLagMillis };
    }
    if (lagMillis > this.#latenessMillis / 2) this.#slowMillis = nowMillis;
    if (oldestMillis < Infinity)
      this.#delays.add(nowMillis, this.#clock.wallMillis() - oldestMillis);
    const late = source === undefined ? undefined : this.#lateOf(source, newestMillis, lagMillis);
    late?.trail.add(nowMillis, -Math.min(oldestMillis, newestMillis));
  }

  /**
   * @param closedMillis - A sender whose backlog is older delays only its own outputs; see `lags.ts`.
   * @param ours - When the aggregator last held senders up. The senders' timeouts count from then.
   */
  view(
    closedMillis: number,
    ours: Pick<Watermarks, "blockedMillis" | "overloadedMillis">,
  ): SendersView {
    const { blockedMillis, overloadedMillis } = ours;
    const nowMillis = this.#clock.monotonicMillis();
    const backlogs = [];
    for (const [source, late] of this.#late) {
      const { sinceMillis, seenMillis, gainedMillis, newestMillis, isOvertaken } = late;
      if (nowMillis - Math.max(seenMillis, blockedMillis) > goneMillis) this.#late.delete(source);
      // A queue that is on time may briefly be ahead of the sender's other queues.
      else if (isOvertaken && nowMillis - seenMillis > this.#latenessMillis / 5) continue;
      else if (newestMillis < closedMillis) continue;
      else if (nowMillis - Math.max(sinceMillis, overloadedMillis) >= patienceMillis) continue;
      else if (nowMillis - Math.max(gainedMillis, blockedMillis) < goneMillis)
        backlogs.push({ source, reachedMillis: -late.trail.value });
    }
    const { newestMillis, arrivedMillis } = this.#front;
    const waitedMillis = nowMillis - (this.#firstViewMillis ??= nowMillis);
    const isPatient = waitedMillis <= patientLatenesses * this.#latenessMillis;
    // A leader that has seen no request yet knows only that senders had delivered the closed windows.
    if (newestMillis === -Infinity && closedMillis > 0 && isPatient)
      backlogs.push({ source: "every sender", reachedMillis: closedMillis + this.#latenessMillis });
    const sinceMillis = nowMillis - arrivedMillis;
    return { newestMillis, sinceMillis, pace: this.#paceAt(nowMillis), backlogs };
  }

  #paceAt(nowMillis: number): SendersView["pace"] {
    const { newestMillis, arrivedMillis, bestLagMillis } = this.#front;
    if (nowMillis - arrivedMillis > patientLatenesses * this.#latenessMillis) return "steady";
    const lagMillis = this.#clock.wallMillis() - (nowMillis - arrivedMillis) - newestMillis;
    if (lagMillis - bestLagMillis > this.#latenessMillis / 2) return "slow";
    const isSilent = nowMillis - this.#lastMillis > this.#silenceMillis(this.#lastMillis);
    return isSilent ? "silent" : "steady";
  }

  /** Updates the record of a sender. @returns Undefined if the request is on time. */
  #lateOf(source: string, newestMillis: number, lagMillis: number): Late | undefined {
    const nowMillis = this.#clock.monotonicMillis();
    const known = this.#late.get(source);
    if (lagMillis <= this.#latenessMillis) {
      if (known !== undefined) known.isOvertaken = true;
      return undefined;
    }
    const quietMillis = nowMillis - (known?.seenMillis ?? -Infinity);
    const hadCaughtUp = known?.isOvertaken === true && quietMillis > this.#latenessMillis;
    const seen = { seenMillis: nowMillis, lagMillis, isOvertaken: false };
    const gained = { gainedMillis: nowMillis, gainedLagMillis: lagMillis };
    if (known === undefined || quietMillis > goneMillis || hadCaughtUp) {
      if (this.#late.size >= maxSenders) this.#late.clear();
      const trail = new RecentMax(senderRetryMillis);
      const late = { ...seen, ...gained, sinceMillis: nowMillis, newestMillis, trail };
      this.#late.set(source, late);
      return late;
    }
    Object.assign(known, seen, lagMillis <= known.gainedLagMillis - this.#latenessMillis && gained);
    // The progress of a sender that was held up is measured from its worst lag.
    known.gainedLagMillis = Math.max(known.gainedLagMillis, lagMillis);
    known.newestMillis = Math.max(known.newestMillis, newestMillis);
    return known;
  }

  /** The pause after which senders count as silent; Infinity until their usual request interval is known. */
  #silenceMillis(nowMillis: number): number {
    const { value, firstMillis } = this.#pauses;
    const isKnown = nowMillis - firstMillis >= Math.max(minObservedMillis, 4 * value);
    return isKnown ? Math.max(2 * value, this.#latenessMillis / 2) : Infinity;
  }
}

/** The maximum over the current period and the previous one. */
class RecentMax {
  /** The time of the first value. */
  firstMillis = Infinity;
  readonly #periodMillis: number;
  #period = { sinceMillis: -Infinity, present: -Infinity, previous: -Infinity };

  constructor(periodMillis: number) {
    this.#periodMillis = periodMillis;
  }

  get value(): number {
    return Math.max(this.#period.present, this.#period.previous);
  }

  add(nowMillis: number, value: number): void {
    const { sinceMillis, present } = this.#period;
    if (nowMillis - sinceMillis > this.#periodMillis)
      this.#period = { sinceMillis: nowMillis, present: -Infinity, previous: present };
    this.#period.present = Math.max(this.#period.present, value);
    this.firstMillis = Math.min(this.firstMillis, nowMillis);
  }
}
