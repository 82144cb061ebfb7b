/**
 * Judges the results at a receiver: each window is there once, with the value that follows from the
 * samples and the rules (R6). `aggregator-totals-checker.ts` judges the values of totals.
 */
import type { Sample } from "../../support/traffic/write-request.ts";
import type { Coverage } from "../coverage.ts";
import {
  type AggregatorTiming,
  isOriginal,
  type ReceiverHistory,
  seriesOf,
  type Stored,
  totalOf,
} from "../history/aggregator-history.ts";
import type { Result, Terms } from "../history/aggregator-terms.ts";
import type { Truth } from "../history/truth.ts";
import { type Growth, readCompanions } from "./aggregator-companions.ts";
import {
  type Point,
  type Series,
  spacing,
  type Standing,
  standingOf,
} from "./aggregator-inputs.ts";
import { type Reading, TotalChecker } from "./aggregator-totals-checker.ts";
import { check, CheckFailure } from "./check-failure.ts";

/** What the aggregator was given, and what one receiver got. */
export interface AggregatorHistory {
  /** The series, by {@link seriesOf}. */
  readonly inputs: ReadonlyMap<string, Series>;
  readonly results: readonly Result[];
  readonly receiver: ReceiverHistory;
  readonly timing: AggregatorTiming;
}

/** The inputs of one window of a result. */
interface WindowInputs {
  readonly startMillis: number;
  readonly terms: Terms;
  /** Each series at its start and at its end. */
  readonly before: readonly Standing[];
  readonly after: readonly Standing[];
  /** The samples and markers of the window, and those that it has for sure. */
  readonly points: readonly Point[];
  readonly sure: readonly Point[];
  /** The late values that can count in it, whether they are its own or those of earlier windows. */
  readonly late: readonly Point[];
  /** Whether its end lies in a gap between two values of a series. */
  readonly isInGap: boolean;
}

/** @throws CheckFailure with the promise that is broken. */
export function checkResults(history: AggregatorHistory, coverage: Coverage): void {
  const { results, receiver, timing } = history;
  const names = new Map(results.map((result) => [`${result.name} ${result.service}`, result]));
  const arrivals = new Map<string, number>();
  /** When the last sample of each window of each result first arrived. */
  const wholeMillis = new Map<string, number>();
  const seen = new Set<string>();
  for (const { sender, samples, atMillis: arrivedMillis } of receiver.arrivals) {
    for (const sample of samples) {
      const { atMillis, value } = sample;
      if (isOriginal(sample) || atMillis > timing.lastEndMillis) continue;
      const name = seriesOf(sample);
      const firstMillis =
        (names.get(totalOf(name))?.windows[0]?.endMillis ?? Infinity) - timing.windowMillis;
      check(atMillis > firstMillis, "R6", () => `no rule makes "${name}" at ${atMillis}`);
      const window = `${name} ${Math.ceil(atMillis / timing.windowMillis)}`;
      if (!seen.has(`${name} ${atMillis}`)) wholeMillis.set(window, arrivedMillis);
      seen.add(`${name} ${atMillis}`);
      // Whoever sends a result, however often, sends the same value, and in time.
      const found = receiver.stored.get(name)?.get(atMillis);
      check(Object.is(found, value), "R6", () => {
        return `${sender} sends ${value} for "${name}" at ${atMillis}, the receiver has ${found ?? "nothing"}`;
      });
      if (arrivedMillis >= (names.get(name)?.dividedMillis ?? Infinity) && !arrivals.has(name))
        arrivals.set(name, atMillis);
      coverage.sometimes("aggregator: a result ended", value === "stale");
    }
  }
  for (const [name, result] of names) {
    const times = {
      dividedMillis: arrivals.get(name) ?? Infinity,
      arrivalOf: (endMillis: number) =>
        wholeMillis.get(`${name} ${endMillis / timing.windowMillis}`) ?? Infinity,
    };
    checkResult(name, result, times, history, coverage);
  }
}

/**
 * What is recorded as sent never goes back, and nobody begins to send it again.
 * @throws CheckFailure
 */
export function checkProgress(truth: Truth, receiver: ReceiverHistory, windowMillis: number): void {
  for (const shardSet of new Set(receiver.windows.map((window) => window.shardSet))) {
    const records = truth.revisions.flatMap(({ events, atMillis }) =>
      events
        .filter(({ key }) => key === `${shardSet}sent/${windowMillis}/${receiver.name}`)
        .map(({ value }) => ({ atMillis, endMillis: Number(value) })),
    );
    let last = 0;
    for (const { endMillis } of records) {
      check(endMillis >= last, "R6", () => `${endMillis} is recorded as sent after ${last}`);
      last = endMillis;
    }
    for (const { endMillis, atMillis, sender, shardSet: own } of receiver.windows) {
      const before = records.findLast((record) => record.atMillis < atMillis)?.endMillis ?? 0;
      check(own !== shardSet || endMillis > before, "R6", () => {
        return `${sender} sends the window until ${endMillis}, though ${before} is recorded`;
      });
    }
  }
}

/** What the arrivals at a receiver say of one result. */
interface ArrivalTimes {
  /** The time of its first sample that arrived after {@link Result.dividedMillis}. */
  readonly dividedMillis: number;
  /** When a window had arrived whole. It cannot count a sample that was sent later. */
  arrivalOf(endMillis: number): number;
}

function checkResult(
  name: string,
  { metric, service, windows }: Result,
  { dividedMillis, arrivalOf }: ArrivalTimes,
  { inputs, receiver, timing }: AggregatorHistory,
  coverage: Coverage,
): void {
  const own = [...inputs.values()].filter(
    ([first]) => first?.labels["__name__"] === metric && first.labels["service"] === service,
  );
  const stored: Stored = receiver.stored.get(name) ?? new Map();
  const companions = {
    areTaken: receiver.takesCompanions,
    growths: readCompanions(name, receiver, coverage),
    refusals: receiver.refusals.filter((each) => each.total === name),
  };
  const total = new TotalChecker(name, own, companions, timing, coverage);
  let isShown = false;
  for (const [place, terms] of windows.entries()) {
    // A series that a cut-over removes still counts in the window before it.
    const { sweptMillis } = windows[place - 1] ?? terms;
    const window = inputsOf(own, terms, terms.endMillis - timing.windowMillis, sweptMillis);
    const samples = [...stored].filter(([at]) => window.startMillis < at && at <= terms.endMillis);
    const readings = samples.flatMap(([at, value]): Reading[] =>
      value === "stale" ? [] : [[at, value]],
    );
    // A new owner cannot end a result of which it may know no live input.
    const mayBeUnknown = !window.before.some(isLive) && !window.before.every(isStale);
    if (terms.isCutover && terms.ownerBeganMillis === window.startMillis && mayBeUnknown)
      isShown = false;
    if (samples.length > 0) isShown = readings.length === samples.length;
    try {
      const arrivedMillis = arrivalOf(terms.endMillis);
      const mayOwe = total.mayOwe(terms.endMillis);
      const isEarly = () => arrivedMillis < resumedMillis(own, windows.slice(place), timing);
      checkWindow(name, window, { samples, readings, isShown, mayOwe, isEarly });
      const isAside = ({ atMillis, increase }: Growth): boolean =>
        increase > 0 && window.startMillis < atMillis && atMillis <= terms.endMillis;
      check(terms.rule?.is === "Total" || !companions.growths.some(isAside), "R8", () => {
        return `"${name}" has a companion in the window until ${terms.endMillis}, but no total`;
      });
      if (terms.rule?.is === "Total") {
        const isDivided = terms.endMillis >= dividedMillis;
        total.judge(terms, readings, { isDivided, arrivedMillis });
      } else if (terms.rule === undefined && readings.length > 0) {
        total.judgeReturn(terms, readings);
      } else if (readings[0] !== undefined) {
        const mayCount = ({ isLate, sentMillis }: Point) => !isLate || sentMillis <= arrivedMillis;
        const after = own.map((series) => standingOf(series, terms, terms.endMillis, mayCount));
        const points = window.points.filter(mayCount);
        checkGauge(name, { ...window, after, points }, readings[0][1], coverage);
      }
    } catch (error) {
      if (error instanceof CheckFailure) error.stack += `\n${describe(name, own, receiver, terms)}`;
      throw error;
    }
  }
}

/** Checks whether a window has a result or a marker, and at which time. */
function checkWindow(
  name: string,
  window: WindowInputs,
  found: {
    readonly samples: readonly (readonly [number, Sample["value"]])[];
    readonly readings: readonly Reading[];
    /** Whether PromQL shows the result afterwards. */
    readonly isShown: boolean;
    /** Whether a total may count the increase of a refused companion. */
    readonly mayOwe: boolean;
    /** Whether it arrived before anything could end a wait for its inputs. */
    readonly isEarly: () => boolean;
  },
): void {
  const { samples, readings, isShown } = found;
  const { endMillis, rule, isCutover } = window.terms;
  const expect = (isRight: boolean, wanted: string): void =>
    check(isRight, "R6", () => {
      const text = samples.map(([at, value]) => `${value} at ${at}`).join(", ");
      return `"${name}" has ${text || "nothing"} in the window until ${endMillis}, expected ${wanted}`;
    });
  // A total that begins or resumes says first where it starts from.
  const isTotal = rule === undefined ? found.mayOwe : rule.is === "Total";
  const values = readings.filter(([at]) => !isTotal || at > window.startMillis + 1);
  const isDue = isResultDue(window, found.mayOwe, found.isEarly);
  expect(isDue !== true || values.length > 0, "a result");
  expect(readings.length === 0 || (isDue !== false && values.length > 0), "no result");
  const mayEnd = isCutover || rule === undefined || !window.after.some(isLive);
  const isRightMarker = (at: number): boolean => mayEnd && at === endMillis;
  expect(
    samples.every(([at, value]) => value !== "stale" || isRightMarker(at)),
    "no staleness marker",
  );
  const hasEnded = (rule === undefined || window.after.every(isStale)) && values.length === 0;
  expect(!hasEnded || !isShown, "a staleness marker");
  expect(
    values.every(([at]) => at === endMillis),
    `one result at ${endMillis}`,
  );
}

function checkGauge(name: string, window: WindowInputs, value: number, coverage: Coverage): void {
  const { endMillis, rule } = window.terms;
  const possible = rule?.is === "Max" ? maximaOf(window) : sumsOf(window);
  check(possible.has(value), "R6", () => {
    const wanted = [...possible].slice(0, 8).join(" or ");
    return `"${name}" has ${value} in the window until ${endMillis}, expected ${wanted}`;
  });
  coverage.checked(possible.size === 1 ? "R6 equal" : "R6 bounded");
}

/** A result and its inputs around a window, with times relative to its end. */
function describe(
  name: string,
  inputs: readonly Series[],
  { stored }: ReceiverHistory,
  terms: Terms,
): string {
  const { endMillis } = terms;
  const isNear = (millis: number): boolean => endMillis - 8_000 <= millis && millis <= endMillis;
  const results = [...stored]
    .filter(([each]) => totalOf(each) === name)
    .map(([each, samples]) => {
      const near = [...samples].filter(([at]) => isNear(at));
      return `${each}: ${near.map(([at, value]) => `${value}@${at - endMillis}`).join(" ")}`;
    });
  const lines = inputs.flatMap((series) => {
    const shown = series.filter(({ atMillis }, index) => {
      const isLast =
        atMillis < endMillis && (series[index + 1]?.atMillis ?? Infinity) >= endMillis - 8_000;
      return isNear(atMillis) || isLast;
    });
    const texts = shown.map(({ value, atMillis, ackedMillis, isLate }) => {
      const late = isLate ? `(late: ${Math.round(ackedMillis - endMillis)})` : "";
      return `${value}@${atMillis - endMillis}${late}`;
    });
    return shown[0] === undefined ? [] : `${seriesOf(shown[0])}: ${texts.join(" ")}`;
  });
  return [`terms: ${JSON.stringify(terms)}`, ...results, ...lines].join("\n");
}

/** @param sweptMillis - That of the window before. */
function inputsOf(
  inputs: readonly Series[],
  terms: Terms,
  startMillis: number,
  sweptMillis: number,
): WindowInputs {
  const earlier = inputs.flat().filter(({ atMillis }) => atMillis < terms.endMillis);
  const points = earlier.filter(({ atMillis }) => atMillis >= startMillis);
  return {
    ...{ startMillis, terms, points },
    isInGap: inputs.some((series) => hasGapAt(series, terms)),
    before: inputs.map((series) => standingOf(series, { ...terms, sweptMillis }, startMillis)),
    after: inputs.map((series) => standingOf(series, terms)),
    sure: points.filter(({ isLate, atMillis }) => !isLate && atMillis >= terms.knownMillis),
    late: earlier.filter(
      ({ isLate, ackedMillis, value }) => isLate && ackedMillis >= startMillis && value !== "stale",
    ),
  };
}

function hasGapAt(series: Series, { endMillis, knownMillis }: Terms): boolean {
  const sure = series.filter(
    ({ value, isLate, atMillis }) => Number.isFinite(value) && !isLate && atMillis >= knownMillis,
  );
  const later = series.filter((each) => each.value !== "stale" && each.atMillis >= endMillis);
  const next = sure.find(({ atMillis }) => atMillis >= endMillis) ?? later.at(-1);
  const last = sure.findLast(({ atMillis }) => atMillis < endMillis) ?? series[0];
  if (next === undefined || last === undefined || last.atMillis >= endMillis) return false;
  return next.atMillis - last.atMillis > spacing.max * next.scrapeMillis;
}

/** Whether a window has a result; undefined if the inputs leave that open. */
function isResultDue(
  window: WindowInputs,
  mayOwe: boolean,
  isEarly: () => boolean,
): boolean | undefined {
  const { startMillis, terms, before, after, points, sure, late } = window;
  const is = terms.rule?.is;
  if (is === undefined) return mayOwe ? undefined : false;
  const counts = ({ value }: Point): boolean =>
    is === "Max" ? value !== "stale" : is === "Total" && Number.isFinite(value);
  if (sure.some(counts)) return true;
  const mayCount = points.some(counts) || (is === "Total" && (late.length > 0 || mayOwe));
  if (is === "Max" || after.every(isStale)) return mayCount ? undefined : false;
  // `rate()` must divide the increase of a gap by its whole length.
  if (is === "Total" && window.isInGap && !isEarly()) return undefined;
  const live = after.filter(isLive);
  const isHeard = ({ last, isOverdue }: Standing): boolean =>
    isOverdue === false || (last !== undefined && last.atMillis >= startMillis && !last.isLate);
  const hasOneEnded = before.some((each, index) => isLive(each) && isStale(after[index] ?? each));
  if (live.some(isHeard) || (live.length > 0 && hasOneEnded && late.length === 0)) return true;
  // If all inputs have missed their scrapes, a result would claim that nothing has happened. So it
  // waits.
  const isSilent = [...before, ...after].every(({ values }) => values.length === 1);
  const areOverdue = after.every((each) => isStale(each) || each.isOverdue === true);
  const isQuiet = points.length === 0 && late.length === 0 && !terms.isCutover;
  return isSilent && areOverdue && isQuiet && isEarly() ? false : undefined;
}

/**
 * When an output may first stop waiting to close `windows[0]`: an input is heard again, or a
 * cut-over is next.
 */
function resumedMillis(
  inputs: readonly Series[],
  [first, ...later]: readonly Terms[],
  { windowMillis, lastEndMillis }: AggregatorTiming,
): number {
  const heard = inputs.flat().filter(({ atMillis }) => atMillis >= (first?.endMillis ?? 0));
  const cutover = later.find((each) => each.isCutover || each.sweptMillis !== first?.sweptMillis);
  const cutoverMillis = cutover === undefined ? lastEndMillis : cutover.endMillis - windowMillis;
  return Math.min(cutoverMillis - windowMillis, ...heard.map(({ sentMillis }) => sentMillis));
}

/** Every `sum()` that the series can have at the end of a window. */
function sumsOf({ after }: WindowInputs): ReadonlySet<number> {
  let sums = new Set([0]);
  for (const { values } of after)
    sums = new Set(
      [...sums].flatMap((sum) => values.map((each) => sum + (each === "stale" ? 0 : each))),
    );
  return sums;
}

/** Every maximum that the samples of a window can have. NaN loses to any number. */
function maximaOf({ points, sure }: WindowInputs): ReadonlySet<number> {
  const numbersOf = (all: readonly Sample[]) =>
    all.flatMap(({ value }) => (value === "stale" ? [] : value));
  const known = numbersOf(sure).filter((value) => !Number.isNaN(value));
  const isPossible = (value: number) => known.length === 0 || value >= Math.max(...known);
  return new Set(numbersOf(points).filter(isPossible));
}

function isLive({ values }: Standing): boolean {
  return !values.includes("stale");
}

function isStale({ values }: Standing): boolean {
  return values.every((value) => value === "stale");
}
