/**
 * Estimates from requests how far senders have delivered, since senders provide no watermark. Only
 * the log's entries change the estimate, and checkpoints hold it, so a new leader has what its
 * predecessor had.
 */
import type { SendersView } from "../decide/closing.ts";
import { maxDrift, patienceMillis, patientLatenesses, senderRetryMillis } from "../model/times.ts";
import type { RequestEntry, Settings } from "../storage/entry.ts";
import type { Moment, RecentMax, SavedDeliveries } from "../storage/saved-senders.ts";
import type { HoldUps } from "./watermarks.ts";

/**
 * A sender is gone after this much silence, and is not catching up if its lag has not shrunk for
 * this long.
 */
const goneMillis = 30_000;
const maxSenders = 100_000;
/** The senders' usual request interval is known after this much observation. */
const minObservedMillis = 60_000;
const noValues: RecentMax = [-Infinity, Infinity, -Infinity, -Infinity];

type Request = Partial<RequestEntry> & Pick<RequestEntry, "receivedMillis" | "newestMillis">;

export class Deliveries {
  /** The whole state. */
  known: SavedDeliveries = {
    at: { wallMillis: 0, logMillis: 0 },
    lastMillis: Infinity,
    slowMillis: -Infinity,
    newestMillis: -Infinity,
    arrivedMillis: -Infinity,
    bestLagMillis: Infinity,
    disorderMillis: -Infinity,
    linesMillis: -Infinity,
    pauses: noValues,
    delays: noValues,
    late: new Map(),
    watermarks: undefined,
    watermarksMillis: -Infinity,
  };
  readonly #settings: Pick<Settings, "latenessMillis">;

  constructor(settings: Pick<Settings, "latenessMillis">) {
    this.#settings = settings;
  }

  /** The longest usual pause between two requests; a minute until there has been one. */
  get pauseMillis(): number {
    const [millis] = this.known.pauses;
    return millis > 0 ? millis : minObservedMillis;
  }

  /** When the first sample arrived, by the log's clock; Infinity before that. */
  get firstMillis(): number {
    return this.known.pauses[1];
  }

  /** The senders whose recent samples arrived after the lateness, with the largest lag first. */
  lateSenders(now: Moment): readonly { readonly sender: string; readonly behindSeconds: number }[] {
    return [...this.known.late]
      .filter(([, { seenMillis }]) => now.logMillis - seenMillis <= goneMillis)
      .map(([sender, { lagMillis }]) => ({ sender, behindSeconds: Math.round(lagMillis / 1_000) }))
      .sort((one, other) => other.behindSeconds - one.behindSeconds)
      .slice(0, 10);
  }

  /** The age of the newest sample that any sender has delivered; undefined before the first. */
  newestAgeSeconds(now: Moment): number | undefined {
    const millis = now.wallMillis - this.known.newestMillis;
    return Number.isFinite(millis) ? millis / 1_000 : undefined;
  }

  /** The newest timestamp from senders that are late, or about to be; undefined if none is. */
  slowReachedMillis(now: Moment): number | undefined {
    const { slowMillis, slowReachedMillis } = this.known;
    return now.logMillis - slowMillis <= goneMillis ? slowReachedMillis : undefined;
  }

  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  expectsDisorder(now: Moment): boolean {
    return now.logMillis - this.known.disorderMillis < patienceMillis;
  }

  /**
   * Slightly more than the longest time that a recent sample took to arrive; Infinity until that is
   * known.
   */
  delayMillis(now: Moment): number {
    const [millis, firstMillis] = this.known.delays;
    const { latenessMillis } = this.#settings;
    if (now.logMillis - firstMillis < 4 * latenessMillis) return Infinity;
    return 1.2 * Math.max(0, millis) + latenessMillis / 20;
  }

  /**
   * Continues the log's clock by a wall clock. If the last leader's was ahead, the senders' clocks
   * stand in for it.
   */
  momentAt(wallMillis: number): Moment {
    const { at, newestMillis } = this.known;
    const sinceMillis =
      at.wallMillis > wallMillis && newestMillis > 0 ? newestMillis : at.wallMillis;
    return { wallMillis, logMillis: at.logMillis + Math.max(0, wallMillis - sinceMillis) };
  }

  apply(request: Request): void {
    const { known } = this;
    const { at, source, newestMillis, oldestMillis, heardMillis, watermarks } = request;
    const { logMillis } = (known.at = at ?? this.momentAt(request.receivedMillis));
    // A leader of an earlier release logs neither times nor watermarks, so its entries outdate the
    // last ones.
    if (watermarks !== undefined || at === undefined) {
      known.watermarks = watermarks;
      known.watermarksMillis = logMillis;
    }
    if (request.expectsDisorder === true) known.disorderMillis = logMillis;
    if (request.lines?.isSingle === false) known.linesMillis = logMillis;
    if (heardMillis !== undefined) this.#note(heardMillis);
    if (newestMillis > -Infinity) this.#note(newestMillis, source, oldestMillis);
  }

  /**
   * @param closedMillis - A sender whose backlog is older delays only its own outputs; see
   *   `lags.ts`.
   * @param ours - When the aggregator last held senders up. The senders' timeouts count from then.
   * @param mayPause - Whether some queue of a sender may still be pausing after an outage.
   */
  view(
    { logMillis, wallMillis }: Moment,
    closedMillis: number,
    ours: HoldUps,
    mayPause: boolean = false,
  ): SendersView {
    const { latenessMillis } = this.#settings;
    const freeFor = (millis: number): number => Math.min(logMillis - millis, ours.blockedAgoMillis);
    const backlogs = [];
    for (const [source, late] of this.known.late) {
      const lateMillis = Math.min(logMillis - late.sinceMillis, ours.overloadedAgoMillis);
      // A queue that is on time may briefly be ahead of the sender's other queues.
      if (late.isOvertaken && !mayPause && logMillis - late.seenMillis > latenessMillis / 5)
        continue;
      if (late.newestMillis < closedMillis || lateMillis >= patienceMillis) continue;
      // The wait after an outage includes the sender's pause. Its newer samples may go to other
      // shard sets.
      if (logMillis - late.seenMillis > goneMillis && ours.blockedAgoMillis > senderRetryMillis)
        continue;
      if (freeFor(late.gainedMillis) < goneMillis)
        backlogs.push({ source, reachedMillis: -late.trail[0] });
    }
    const { newestMillis, arrivedMillis, bestLagMillis, lastMillis } = this.known;
    const sinceMillis = logMillis - arrivedMillis;
    const isPatient = freeFor(arrivedMillis) <= patientLatenesses * latenessMillis;
    const isSlow = wallMillis - sinceMillis - newestMillis - bestLagMillis > latenessMillis / 2;
    const isSilent = logMillis - lastMillis > this.#silenceMillis(lastMillis);
    const pace = isPatient && isSlow ? "slow" : isPatient && isSilent ? "silent" : "steady";
    return { newestMillis, sinceMillis, bestLagMillis, pace, backlogs };
  }

  /**
   * @param source - Undefined if the request's samples went to other shard sets.
   * @param oldestMillis - The oldest timestamp of the samples that rules aggregate, if there are
   *   any.
   */
  #note(newestMillis: number, source?: string, oldestMillis: number = Infinity): void {
    const { known } = this;
    const { latenessMillis } = this.#settings;
    const { logMillis, wallMillis } = known.at;
    const periodMillis = patientLatenesses * latenessMillis;
    const lagMillis = Math.max(0, wallMillis - newestMillis);
    // An outage raises the usual pause only a little, while a sender that has slowed down raises it
    // step by step.
    const pauseMillis = Math.min(
      logMillis - known.lastMillis,
      0.6 * this.#silenceMillis(logMillis),
    );
    known.pauses = withValue(known.pauses, Math.max(0, pauseMillis), logMillis, periodMillis);
    known.lastMillis = logMillis;
    const reachedMillis = Math.min(newestMillis, wallMillis);
    if (reachedMillis > known.newestMillis) {
      const driftMillis = maxDrift * (logMillis - known.arrivedMillis);
      known.bestLagMillis = Math.min(lagMillis, known.bestLagMillis + driftMillis);
      known.newestMillis = reachedMillis;
      known.arrivedMillis = logMillis;
    }
    if (lagMillis > latenessMillis / 2) {
      known.slowMillis = logMillis;
      known.slowReachedMillis = Math.max(known.slowReachedMillis ?? -Infinity, newestMillis);
    }
    if (oldestMillis < Infinity)
      known.delays = withValue(known.delays, wallMillis - oldestMillis, logMillis, periodMillis);
    if (source !== undefined) this.#noteSender(source, newestMillis, oldestMillis);
  }

  #noteSender(source: string, newestMillis: number, oldestMillis: number): void {
    const { late, at } = this.known;
    const { latenessMillis } = this.#settings;
    const nowMillis = at.logMillis;
    const lagMillis = at.wallMillis - newestMillis;
    for (const [each, { seenMillis }] of late) {
      if (nowMillis - seenMillis <= patienceMillis && late.size < maxSenders) break;
      late.delete(each);
    }
    const last = late.get(source);
    if (lagMillis <= latenessMillis)
      return void (last && late.set(source, { ...last, isOvertaken: true }));
    const quietMillis = nowMillis - (last?.seenMillis ?? -Infinity);
    const hadCaughtUp = last?.isOvertaken === true && quietMillis > latenessMillis;
    const before = quietMillis > goneMillis || hadCaughtUp ? undefined : last;
    const hasGained = before === undefined || lagMillis <= before.gainedLagMillis - latenessMillis;
    const trailMillis = -Math.min(oldestMillis, newestMillis);
    late.delete(source);
    late.set(source, {
      seenMillis: nowMillis,
      lagMillis,
      isOvertaken: false,
      sinceMillis: before?.sinceMillis ?? nowMillis,
      gainedMillis: hasGained ? nowMillis : before.gainedMillis,
      gainedLagMillis: hasGained ? lagMillis : Math.max(before.gainedLagMillis, lagMillis),
      newestMillis: Math.max(before?.newestMillis ?? -Infinity, newestMillis),
      trail: withValue(before?.trail ?? noValues, trailMillis, nowMillis, senderRetryMillis),
    });
  }

  /**
   * The pause after which senders count as silent; Infinity until their usual request interval is
   * known.
   */
  #silenceMillis(nowMillis: number): number {
    const [millis, firstMillis] = this.known.pauses;
    const isKnown = nowMillis - firstMillis >= Math.max(minObservedMillis, 4 * millis);
    return isKnown ? Math.max(2 * millis, this.#settings.latenessMillis / 2) : Infinity;
  }
}

function withValue(
  [max, firstMillis, current, sinceMillis]: RecentMax,
  value: number,
  nowMillis: number,
  periodMillis: number,
): RecentMax {
  return nowMillis - sinceMillis > periodMillis
    ? [Math.max(current, value), Math.min(firstMillis, nowMillis), value, nowMillis]
    : [Math.max(max, value), firstMillis, Math.max(current, value), sinceMillis];
}
