/** Judges when results are sent (R13): soon after the lateness, or else soon after a trouble. */
import type { Coverage } from "../coverage.ts";
import type { AggregatorTiming, ReceiverHistory, Stall } from "../history/aggregator-history.ts";
import { check } from "./check-failure.ts";

/** The manual's second, and the time that a simulated sender keeps a sample. */
const usualMillis = 2_000;
/**
 * The wait after a trouble: for a process that is silent, for senders to retry, and for their
 * backlog.
 */
const recoveryMillis = 20_000;
/**
 * The manual: "After an outage, windows wait as long again for senders to retry, up to about a
 * minute."
 */
const minuteMillis = 60_000;

/**
 * @param troubles - The faults, the moves of shards, and the times in which senders were held up.
 * @param epochMillis - The wall clock at the virtual time 0.
 * @param pauseMillis - The longest pause of the run's senders, unless `recoveryMillis` covers it.
 * @throws CheckFailure
 */
export function checkDelays(
  { windows }: Pick<ReceiverHistory, "windows">,
  troubles: readonly Stall[],
  {
    latenessMillis,
    epochMillis,
    pauseMillis,
  }: Pick<AggregatorTiming, "latenessMillis"> & { epochMillis: number; pauseMillis: number },
  coverage: Coverage,
): void {
  const spans = joined(troubles);
  // A window also waits until the receiver has the one before, which may be a former owner's.
  let busyMillis = -Infinity;
  for (const { endMillis, atMillis, doneMillis, lagMillis, sender } of windows) {
    const sentMillis = epochMillis + atMillis;
    const calmMillis = spans
      .filter(({ fromMillis }) => fromMillis < sentMillis)
      .map(({ fromMillis: from, untilMillis: until }) => {
        return until + recoveryMillis + Math.max(pauseMillis, Math.min(until - from, minuteMillis));
      })
      .reduce((one, other) => Math.max(one, other), -Infinity);
    const dueMillis = Math.max(endMillis + latenessMillis, busyMillis) + usualMillis;
    // The manual: "If an aggregator's clock is behind, its results are late by as much."
    const lastMillis = Math.max(dueMillis, calmMillis) + lagMillis;
    check(sentMillis <= lastMillis, "R13", () => {
      const late = Math.round(sentMillis - lastMillis);
      return `${sender} sends the window until ${endMillis} too late by ${late} ms`;
    });
    if (calmMillis < Infinity) coverage.checked("R13");
    coverage.sometimes("aggregator: a result was held to its usual delay", calmMillis < dueMillis);
    busyMillis = Math.max(busyMillis, epochMillis + doneMillis);
  }
}

/**
 * Troubles with hardly a pause between them are one, since senders do not get to end their backoff.
 */
function joined(troubles: readonly Stall[]): readonly Stall[] {
  const all: { fromMillis: number; untilMillis: number }[] = [];
  for (const each of troubles.toSorted((one, other) => one.fromMillis - other.fromMillis)) {
    const last = all.at(-1);
    if (last === undefined || each.fromMillis > last.untilMillis + 1_000) all.push({ ...each });
    else last.untilMillis = Math.max(last.untilMillis, each.untilMillis);
  }
  return all;
}
