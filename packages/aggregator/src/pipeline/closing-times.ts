import type { Clock } from "@quorate/platform";
import type { Held } from "../model/routed-part.ts";
import { heartbeatMillis, patienceMillis, silenceMillis } from "../model/times.ts";
import { Rhythm } from "./rhythm.ts";

/** The wait for senders after an interruption: how long ago it began, and how long it lasts. */
export interface Waking {
  readonly ageMillis: number;
  readonly lengthMillis: number;
}

/**
 * Decides up to when windows may be closed, so that they miss no samples that are still on their way.
 *
 * Samples arrive some seconds after their time: a scrape takes a while, and Prometheus collects what
 * it sends. So a window is closed some time after its end, the lateness:
 *
 * ```text
 * 12:00:00         12:01:00        12:01:15
 *    | the window     | lateness      | closed
 * ```
 *
 * That time must have come both by our clock and by that of a sender, so no single wrong clock closes
 * a window early.
 *
 * After an interruption, senders first deliver their backlog, which may take minutes. While a
 * sender catches up within the open windows, none is closed that it has not passed. Nothing waits for a sender
 * whose lag does not shrink, nor for one whose windows are closed already: its own outputs do (`lags.ts`).
 *
 * {@link ClosingTimes.closableMillis} has the reasons to wait that lie with senders and routers. No window is closed
 * either while the leader itself cannot accept samples, for the reasons in `Sequencer.problem`.
 */
export class ClosingTimes {
  /** Why windows wait beyond the lateness, as of the last poll; undefined if they do not. */
  reason: string | undefined;
  readonly #latenessMillis: number;
  readonly #clock: Clock;
  readonly #rhythm: Rhythm;
  readonly #behind = new Map<string, Sender>();
  /** The last late batch from each address, for the status. Senders that are on time may share the address. */
  readonly #lastLate = new Map<string, Pick<Sender, "seenMillis" | "lagMillis">>();
  /** The clock of the sender that is furthest ahead, as an offset from the monotonic clock. */
  #senderBaseMillis = -Infinity;
  /** The monotonic time at which the last batch arrived. */
  #observedMillis = -Infinity;
  /**
   * Monotonic times: the end of the last interruption of this instance, and the last call of
   * `closableMillis`.
   */
  #awakeMillis = -Infinity;
  #seenMillis = -Infinity;
  #wakingMillis = 0;
  #closedMillis = -Infinity;
  /** When the previous process last ingested samples; Infinity if there was none. */
  #restoredMillis = Infinity;
  /** The longest time that a sample took to arrive, in the present period of observation and the one before. */
  #delays = { sinceMillis: -Infinity, presentMillis: 0, previousMillis: 0 };
  /** The monotonic time at which the first aggregated sample arrived. */
  #firstMillis = Infinity;
  /** The monotonic time of the last message, if a router sent it. */
  #routedMillis = -Infinity;
  /** Monotonic times: the last message before a silence of all routers, and by when all of them are back. */
  #routersPause = { sinceMillis: -Infinity, untilMillis: -Infinity };
  #hasHeard = false;
  #holds: readonly Hold[] = [];

  /** @param clock - A clock whose wall time never jumps, such as `SteadyClock`. */
  constructor(latenessMillis: number, clock: Clock) {
    this.#latenessMillis = latenessMillis;
    this.#clock = clock;
    this.#rhythm = new Rhythm(latenessMillis);
  }

  /**
   * The current time, by this instance's clock or by that of the sender furthest ahead, if that is
   * clearly earlier. A sender's clock always seems a little slow, by the time that its samples need.
   */
  get nowMillis(): number {
    const ourMillis = this.#clock.wallMillis();
    if (this.#senderBaseMillis === -Infinity) return ourMillis;
    const theirMillis = this.#senderBaseMillis + this.#clock.monotonicMillis();
    return ourMillis - theirMillis > this.#latenessMillis / 5 ? theirMillis : ourMillis;
  }

  /** The senders that have lately sent samples later than the lateness, the latest first. */
  get lateSenders(): readonly { readonly sender: string; readonly behindSeconds: number }[] {
    const now = this.#clock.monotonicMillis();
    return [...this.#lastLate]
      .filter(([, { seenMillis }]) => now - seenMillis <= goneMillis)
      .map(([sender, { lagMillis }]) => ({ sender, behindSeconds: Math.round(lagMillis / 1_000) }))
      .sort((one, other) => other.behindSeconds - one.behindSeconds)
      .slice(0, 10);
  }

  /** Reports a state that this instance has not closed itself: the end of its last closed window, and when it last ingested samples. */
  restored(
    closedMillis: number,
    receivedMillis: number = Infinity,
    isRouted: boolean = false,
  ): void {
    if (isRouted && !this.#hasHeard) {
      const ageMillis = Math.max(0, this.#clock.wallMillis() - receivedMillis);
      [this.#routedMillis, this.#hasHeard] = [this.#clock.monotonicMillis() - ageMillis, true];
    }
    this.#restoredMillis = receivedMillis;
    this.#closedMillis = closedMillis;
  }

  /** Reports a batch from the sender `source`. @param newestMillis - The newest timestamp in the batch. */
  received(source: string, newestMillis: number): void {
    const now = this.#clock.monotonicMillis();
    const driftMillis = maxDrift * (now - this.#observedMillis);
    this.#senderBaseMillis = Math.max(this.#senderBaseMillis - driftMillis, newestMillis - now);
    this.#observedMillis = now;
    this.#rhythm.note(now, newestMillis);
    const lagMillis = this.#clock.wallMillis() - newestMillis;
    const known = this.#behind.get(source);
    if (lagMillis <= this.#latenessMillis) {
      this.#behind.delete(source);
      return;
    }
    if (this.#lastLate.size >= maxSenders) this.#lastLate.clear();
    this.#lastLate.set(source, { seenMillis: now, lagMillis });
    if (known === undefined || now - known.seenMillis > goneMillis) {
      const sender = {
        sinceMillis: now,
        seenMillis: now,
        gainedMillis: now,
        lagMillis,
        newestMillis,
      };
      if (this.#behind.size < maxSenders) this.#behind.set(source, sender);
      return;
    }
    known.seenMillis = now;
    known.newestMillis = Math.max(known.newestMillis, newestMillis);
    if (lagMillis > known.lagMillis - this.#latenessMillis) return;
    known.lagMillis = lagMillis;
    known.gainedMillis = now;
  }

  /** Reports any message. Routers send two each second, so their silence is an interruption. */
  heardFrom(origin: "router" | "sender"): void {
    const now = this.#clock.monotonicMillis();
    const quietMillis = origin === "router" ? this.#routersQuietMillis(now) : 0;
    if (quietMillis > silenceMillis) this.#wake(now, this.#routedMillis);
    // The first message after a silence may be old, or from a router that holds nothing. TCP doubles its
    // backoff, so the other messages may need as long again.
    else if (quietMillis > 2 * heartbeatMillis)
      this.#routersPause = { sinceMillis: this.#routedMillis, untilMillis: now + quietMillis };
    this.#routedMillis = origin === "router" ? now : -Infinity;
    this.#hasHeard = true;
  }

  /** Reports that some senders have been unable to deliver, and need time to retry. */
  interrupt(): void {
    const now = this.#clock.monotonicMillis();
    if (!this.#isWaking(now)) this.#wake(now, now);
  }

  /** The present wait for senders; undefined during an interruption. */
  get waking(): Waking | undefined {
    const ageMillis = this.#clock.monotonicMillis() - this.#awakeMillis;
    const isPolled = !this.#isInterrupted(this.#clock.monotonicMillis());
    return isPolled ? { ageMillis, lengthMillis: this.#wakingMillis } : undefined;
  }

  /** Takes the place of a poll on a follower: its leader accepts samples, and waits for senders as given. */
  follow({ ageMillis, lengthMillis }: Waking): void {
    this.#seenMillis = this.#clock.monotonicMillis();
    [this.#awakeMillis, this.#wakingMillis] = [this.#seenMillis - ageMillis, lengthMillis];
  }

  /** Reports that a router has had requests, though perhaps with nothing for this instance. */
  heardOf(newestMillis: number): void {
    this.#rhythm.note(this.#clock.monotonicMillis(), newestMillis);
  }

  /**
   * Reports a request that a router has not confirmed. Its sender holds back all later ones meanwhile.
   * One that is merely slow delays no window until its samples have used half their lateness.
   */
  hold({ source, oldestMillis, isWaiting }: Held): void {
    const now = this.#clock.monotonicMillis();
    if (isWaiting === true && oldestMillis < this.#closedMillis) return;
    const holds = this.#holdsAt(now);
    const { sinceMillis = now } = holds.find((each) => each.source === source) ?? {};
    // A sender's pause is about as long as the refusals were.
    const pauseMillis =
      isWaiting === true ? 0 : Math.min(1.1 * (now - sinceMillis), maxRetryMillis);
    const untilMillis = now + Math.max(holdMillis, pauseMillis);
    const hasTime = isWaiting === true && this.nowMillis - oldestMillis < this.#latenessMillis / 2;
    const others = holds.filter(
      (each) =>
        each.source !== source ||
        each.oldestMillis < oldestMillis ||
        each.untilMillis > untilMillis ||
        (hasTime && !each.hasTime),
    );
    if (others.length < maxHolds)
      this.#holds = [...others, { source, oldestMillis, sinceMillis, untilMillis, hasTime }];
  }

  /**
   * The time up to which windows may be closed. The caller must poll it: a pause of more than half the
   * lateness between calls counts as an interruption of this instance.
   *
   * @param hasWindows - False in a new shard set, which has nothing to close before its first samples.
   */
  closableMillis(hasWindows: boolean = true): number {
    const now = this.#clock.monotonicMillis();
    if (this.#isInterrupted(now)) this.#wake(now, this.#seenMillis);
    this.#seenMillis = now;
    // A router reports what it holds back in its messages, so nothing is known of the time since the last one.
    const pause = this.#routersPause;
    const unknownMillis =
      now < pause.untilMillis ? now - pause.sinceMillis : this.#routersQuietMillis(now);
    let closableMillis = this.nowMillis - unknownMillis - this.#latenessMillis;
    this.reason = undefined;
    const limit = (millis: number, reason: string): void => {
      if (millis < closableMillis) [closableMillis, this.reason] = [millis, reason];
    };
    if (this.#isWaking(now)) limit(-Infinity, "senders get time to retry after an interruption");
    if (this.#areRoutersSilent(now)) limit(-Infinity, "all routers are silent");
    const silentMillis = this.#rhythm.limitMillis(now);
    limit(silentMillis, "all senders are silent");
    for (const { source, oldestMillis, sinceMillis, hasTime } of this.#holdsAt(now))
      if (!hasTime && now - sinceMillis < patienceMillis)
        limit(
          oldestMillis - this.#latenessMillis,
          `a router has not confirmed samples of ${source}`,
        );
    for (const [source, sender] of closableMillis === -Infinity ? [] : this.#behind) {
      const { sinceMillis, seenMillis, gainedMillis, newestMillis } = sender;
      const untilMillis = newestMillis - this.#latenessMillis;
      if (now - seenMillis > goneMillis) this.#behind.delete(source);
      else if (newestMillis < this.#closedMillis) continue;
      else if (now - gainedMillis < goneMillis && now - sinceMillis < patienceMillis)
        limit(untilMillis, `${source} catches up`);
    }
    // The first request after a silence may be a little older than the last one before it.
    const passedMillis = Math.min(closableMillis, silentMillis - this.#latenessMillis);
    if (hasWindows || this.#observedMillis > -Infinity)
      this.#closedMillis = Math.max(this.#closedMillis, passedMillis);
    return closableMillis;
  }

  /** Reports the oldest timestamp in a batch, of the samples that rules aggregate. */
  observeDelay(oldestMillis: number): void {
    const now = this.#clock.monotonicMillis();
    const { sinceMillis, presentMillis } = this.#delays;
    if (now - sinceMillis > observedLatenesses * this.#latenessMillis)
      this.#delays = { sinceMillis: now, presentMillis: 0, previousMillis: presentMillis };
    const delayMillis = this.#clock.wallMillis() - oldestMillis;
    this.#delays.presentMillis = Math.max(this.#delays.presentMillis, delayMillis);
    this.#firstMillis = Math.min(this.#firstMillis, now);
  }

  /**
   * The time up to which windows may be closed early, if their known series are complete. It leaves a new
   * series somewhat more time than any recent sample has needed.
   */
  earlyMillis(): number {
    const now = this.#clock.monotonicMillis();
    if (this.#areRoutersSilent(now)) return -Infinity;
    // After an interruption, a complete window shows that its senders are back, and need not wait for others.
    const isBack = this.#isWaking(now) && this.#observedMillis > this.#awakeMillis;
    if (isBack || this.#holdsAt(now).length > 0) {
      const behind = [...this.#behind.values()]
        .map((each) => each.newestMillis)
        .filter((millis) => millis >= this.#closedMillis);
      return (
        behind.reduce((one, other) => Math.min(one, other), this.nowMillis) - this.#latenessMillis
      );
    }
    const sinceMillis = Math.max(this.#firstMillis, this.#awakeMillis + this.#wakingMillis);
    if (this.#behind.size > 0 || now - sinceMillis < 4 * this.#latenessMillis) return -Infinity;
    const { presentMillis, previousMillis } = this.#delays;
    const marginMillis = this.#latenessMillis / 20;
    const millis = this.nowMillis - 1.2 * Math.max(presentMillis, previousMillis) - marginMillis;
    // Time says nothing of new series unless senders still deliver.
    return Math.min(millis, this.#rhythm.newestMillis);
  }

  #holdsAt(now: number): readonly Hold[] {
    return this.#holds.filter(({ untilMillis }) => now <= untilMillis);
  }

  #isInterrupted(now: number): boolean {
    return now - this.#seenMillis > this.#latenessMillis / 2;
  }

  /** The time since the last message of a router; 0 without routers, or once they are given up. */
  #routersQuietMillis(now: number): number {
    const millis = now - this.#routedMillis;
    return millis < observedLatenesses * this.#latenessMillis ? millis : 0;
  }

  #areRoutersSilent(now: number): boolean {
    return this.#routersQuietMillis(now) > silenceMillis;
  }

  #isWaking(now: number): boolean {
    // After a start, a long gap since the last closed window may mean that this instance's clock is
    // wrong. So it waits longer for a first batch, whose timestamps show the senders' time.
    const gapMillis = this.#clock.wallMillis() - this.#closedMillis;
    const isUnsure = this.#senderBaseMillis === -Infinity && gapMillis > patienceMillis;
    const isDoubtful = isUnsure && gapMillis < Infinity;
    return now - this.#awakeMillis < this.#wakingMillis + (isDoubtful ? goneMillis : 0);
  }

  /** Handles an interruption of this instance: all senders have a backlog now, and get time to deliver it. */
  #wake(now: number, sinceMillis: number): void {
    this.#awakeMillis = now;
    // Senders double their backoff after each failure, so their current pause is about as long as the
    // interruption.
    const isFirst = sinceMillis === -Infinity;
    const awayMillis = isFirst
      ? this.#clock.wallMillis() - this.#restoredMillis
      : now - sinceMillis;
    const pauseMillis = Math.min(1.1 * awayMillis, maxRetryMillis);
    this.#wakingMillis = Math.max(pauseMillis, Math.min(this.#latenessMillis, senderRetryMillis));
    for (const sender of this.#behind.values())
      Object.assign(sender, { sinceMillis: now, gainedMillis: now, lagMillis: Infinity });
  }
}

/**
 * A sender whose samples are older than the lateness. `sinceMillis`, `seenMillis` and `gainedMillis` are
 * monotonic.
 */
interface Sender {
  sinceMillis: number;
  seenMillis: number;
  /** When its lag last shrank by at least the lateness, and its lag at that time. */
  gainedMillis: number;
  lagMillis: number;
  newestMillis: number;
}

/** A {@link Held} request, with the monotonic times of its sender's first one, and by which that has retried. */
interface Hold extends Held {
  readonly sinceMillis: number;
  readonly untilMillis: number;
  /** Whether it only keeps windows from closing before their lateness is over. */
  readonly hasTime: boolean;
}

/** Senders retry within this time after a short interruption. */
const senderRetryMillis = 15_000;
/** The longest backoff of vmagent, including its jitter. */
const maxRetryMillis = 70_000;
/**
 * A sender that is silent this long is gone, and one whose lag does not shrink for this long is not
 * catching up.
 */
const goneMillis = 30_000;
/** Prometheus retries a request within five seconds. */
const holdMillis = 6_000;
const maxHolds = 1_000;
/**
 * The share by which this instance's clock may run faster than the senders' without closing windows
 * early.
 */
const maxDrift = 0.1;
/** The most lagging senders that are tracked at a time. */
const maxSenders = 100_000;
/** The length of a period in which the delays of samples are observed, in latenesses: five minutes by default. */
const observedLatenesses = 20;
