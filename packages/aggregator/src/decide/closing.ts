/**
 * Decides up to when windows may be closed. It has no clock and no state.
 *
 * **A window closes once the lateness has passed since its end: by the clock, by the timestamps that senders have
 * delivered, and at every entrance.**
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

/** The last watermark of a process that takes samples. */
export interface EntranceView {
  readonly name: string;
  /** How long ago it stated the watermark. */
  readonly silentMillis: number;
  /** The age of the oldest request that it had not passed on then. */
  readonly heldMillis: number;
}

export interface OutageView {
  /** The age of the watermark at which the outage began. */
  readonly ageMillis: number;
  /** Whether it has only just ended, so that not even a complete window shows that all senders are back. */
  readonly isRecent: boolean;
}

export interface SendersView {
  /** The newest timestamp that any sender has delivered, and how long ago; -Infinity if none counts. */
  readonly newestMillis: number;
  readonly sinceMillis: number;
  /** Between the requests of `steady` senders, their time goes on with the clock. Otherwise it stands still. */
  readonly pace: "steady" | "slow" | "silent";
  /** The senders that catch up within the open windows, each with the timestamp that its slowest queue has reached. */
  readonly backlogs: readonly { readonly source: string; readonly reachedMillis: number }[];
}

export interface Closing {
  /** The windows that end by this time may be closed. */
  readonly untilMillis: number;
  /** What later windows wait for; undefined if it is only the lateness. */
  readonly reason?: string | undefined;
}

/** A wait that is shorter than this is part of the usual delay, and has no reason. */
const usualMillis = 1_000;

/**
 * @param delayMillis - For a window whose known series are complete: the time that a new series may need, which
 *   takes the place of the lateness.
 */
export function closingOf(view: ClosingView, delayMillis?: number): Closing {
  const { clockMillis, latenessMillis, outage, senders } = view;
  const isComplete = delayMillis !== undefined;
  const waitMillis = Math.min(latenessMillis, delayMillis ?? Infinity);
  const nowMillis = sendersTimeOf(view, isComplete);
  const ages = awaited(view.entrances).map(({ name, silentMillis, heldMillis }) => ({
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
    // Time says nothing of new series unless senders still deliver.
    { untilMillis: isComplete ? senders.newestMillis : Infinity },
  ];
  const first = limits.reduce((one, other) => (other.untilMillis < one.untilMillis ? other : one));
  const isUsual = first.untilMillis > clockMillis - waitMillis - usualMillis;
  return isUsual ? { untilMillis: first.untilMillis } : first;
}

/** The entrances that count. A silent one does until its senders have had time to move to another that works. */
export function awaited<Entrance extends EntranceView>(
  entrances: readonly Entrance[],
): readonly Entrance[] {
  const freshest = Math.min(...entrances.map((each) => each.silentMillis + each.heldMillis));
  return entrances.filter(({ silentMillis }) => silentMillis <= freshest + goneEntranceMillis);
}

/** The time of the sender that is furthest ahead, or the clock's unless that is later by a fifth of the lateness. */
function sendersTimeOf(
  { clockMillis, latenessMillis, senders }: ClosingView,
  isComplete: boolean,
): number {
  const { newestMillis, sinceMillis, pace } = senders;
  if (newestMillis === -Infinity) return clockMillis;
  const goesOn = pace === "steady" || (pace === "silent" && isComplete);
  const millis = newestMillis + (goesOn ? sinceMillis : 0);
  // Senders always seem a little behind, by the time that their samples need.
  return clockMillis - millis > latenessMillis / 5 ? millis : clockMillis;
}

const reasons = {
  steady: "the samples of all senders arrive late, or this instance's clock is ahead",
  slow: "all senders are behind",
  silent: "all senders are silent",
} as const;
