/**
 * Decides up to when windows may be closed. It has no clock and no state.
 *
 * **A window closes once the lateness has passed since its end: by the clock, by the timestamps
 * that senders have delivered, and at every entrance.**
 *
 * ```text
 * clock                  12:01:20
 * senders have reached   12:01:19
 * router r1              12:01:20
 * router r2              12:01:12   it has held a request for 8 s     windows up to 12:00:57 may close
 * ```
 */
import { goneEntranceMillis } from "../model/times.ts";

/** What the leader knows at one moment. */
export interface ClosingView {
  readonly clockMillis: number;
  readonly latenessMillis: number;
  readonly entrances: readonly EntranceView[];
  /** Defined while senders may still back off after an outage. */
  readonly outage?: OutageView | undefined;
  readonly senders: SendersView;
}

/** The last watermark of a process that receives samples. */
export interface EntranceView {
  readonly name: string;
  /** How long ago the entrance sent the watermark. */
  readonly silentMillis: number;
  /** The age of the oldest request that the entrance had not yet forwarded at that time. */
  readonly heldMillis: number;
  /** Whether the entrance has announced a clean stop. */
  readonly isStopping?: boolean | undefined;
}

export interface OutageView {
  /** The age of the watermark at the start of the outage. */
  readonly ageMillis: number;
  /**
   * Whether the outage ended so recently that even a complete window does not prove all senders are
   * back.
   */
  readonly isRecent: boolean;
}

export interface SendersView {
  /**
   * The newest timestamp from any sender (-Infinity if none counts), and how long ago it arrived.
   */
  readonly newestMillis: number;
  readonly sinceMillis: number;
  /** The least age at which a recent request's newest sample arrived. */
  readonly bestLagMillis: number;
  /**
   * The time of `steady` senders advances with the clock between requests. For other senders it
   * stands still.
   */
  readonly pace: "steady" | "slow" | "silent";
  /**
   * The senders that are catching up within the open windows, each with the timestamp of its
   * slowest queue.
   */
  readonly backlogs: readonly { readonly source: string; readonly reachedMillis: number }[];
}

export interface Closing {
  /** The windows that end by this time may be closed. */
  readonly untilMillis: number;
  /** What later windows wait for; undefined if it is only the lateness. */
  readonly reason?: string | undefined;
}

/** A shorter wait than this is part of the usual delay, so no reason is reported for it. */
const usualMillis = 1_000;

/**
 * @param delayMillis - Given for a window that has samples of all its known series: the time that a
 *   new series may need to arrive. It replaces the lateness.
 */
export function closingOf(view: ClosingView, delayMillis?: number): Closing {
  const { clockMillis, latenessMillis, outage, senders } = view;
  const isComplete = delayMillis !== undefined;
  const waitMillis = Math.min(latenessMillis, delayMillis ?? Infinity);
  const nowMillis = sendersTimeOf(view, isComplete);
  const all = awaited(view.entrances);
  const ages = (isComplete ? staying(all) : all).map(({ name, silentMillis, heldMillis }) => ({
    ageMillis: silentMillis + heldMillis,
    reason: `${name} ${silentMillis > heldMillis ? "is silent" : "has not passed samples on"}`,
  }));
  if (outage !== undefined && (outage.isRecent || !isComplete))
    ages.push({ ...outage, reason: "senders get time to retry after an outage" });
  const limits: readonly Closing[] = [
    { untilMillis: nowMillis - waitMillis, reason: reasons[senders.pace] },
    ...ages.map(({ ageMillis, reason }) => ({
      untilMillis: nowMillis - ageMillis - waitMillis,
      reason: ageMillis < usualMillis ? reasons[senders.pace] : reason,
    })),
    ...senders.backlogs.map(({ source, reachedMillis }) => ({
      untilMillis: reachedMillis - latenessMillis,
      reason: `${source} catches up`,
    })),
    // Elapsed time rules out new series only while senders are still delivering.
    { untilMillis: isComplete ? senders.newestMillis : Infinity },
  ];
  const first = limits.reduce((one, other) => (other.untilMillis < one.untilMillis ? other : one));
  const isUsual = first.untilMillis > clockMillis - waitMillis - usualMillis;
  return isUsual ? { untilMillis: first.untilMillis } : first;
}

/**
 * The entrances to wait for. A silent one is included until its senders have had time to fail over.
 */
export function awaited<Entrance extends EntranceView>(
  entrances: readonly Entrance[],
): readonly Entrance[] {
  const freshest = Math.min(...entrances.map((each) => each.silentMillis + each.heldMillis));
  return entrances.filter(({ silentMillis }) => silentMillis <= freshest + goneEntranceMillis);
}

/**
 * The entrances that a complete window waits for. After a clean stop that left no request behind,
 * such a window shows that the senders have moved to another entrance.
 */
export function staying(entrances: readonly EntranceView[]): readonly EntranceView[] {
  const rest = entrances.filter((each) => !each.isStopping || each.heldMillis >= usualMillis);
  return rest.length > 0 ? rest : entrances;
}

/**
 * The time of the sender furthest ahead if it trails the clock by more than is usual, else the
 * clock.
 */
function sendersTimeOf(
  { clockMillis, latenessMillis, senders }: ClosingView,
  isComplete: boolean,
): number {
  const { newestMillis, sinceMillis, bestLagMillis, pace } = senders;
  if (newestMillis === -Infinity) return clockMillis;
  const goesOn = pace === "steady" || (pace === "silent" && isComplete);
  const millis = newestMillis + (goesOn ? sinceMillis : 0);
  // Senders always appear slightly behind, because their samples take time to arrive.
  const usualLagMillis = latenessMillis / 5;
  // If other requests were prompt, the clocks agree, and the last batch has only waited for its
  // deadline.
  const isBatched = goesOn && !isComplete && bestLagMillis <= usualLagMillis;
  const lagMillis = isBatched ? latenessMillis / 2 : usualLagMillis;
  return clockMillis - millis > lagMillis ? millis : clockMillis;
}

const reasons = {
  steady: "the samples of all senders arrive late, or this instance's clock is ahead",
  slow: "all senders are behind",
  silent: "all senders are silent",
} as const;
