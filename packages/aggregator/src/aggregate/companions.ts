/**
 * Writes the increases of gaps at their true times. A total cannot take them, since its results for
 * those times are sent. But receivers accept a new series that lies in the past, and `sum(rate())`
 * adds both:
 *
 * ```text
 * pod a                         100   110   120   130   140   150
 * pod b                         100    ·     ·     ·    140   150
 * x_total                         0    10    20    30    50    70
 * x_total{pod="quorate-late-1"}   0    10    20    30               sent with the 50
 * ```
 *
 * This *companion* differs from its total only in a label that the rule removes, so every query
 * that the rule preserves adds it up. It starts from 0, and ends with a staleness marker. A later
 * gap uses it again.
 *
 * Functions of a range ignore markers, and `irate()` would go on showing the last slope. So a
 * companion repeats its last value a millisecond later.
 */
import { usualReplicaLabels } from "@quorate/rules";
import { type Plan, withLabel } from "@quorate/planner";
import {
  decodeLabels,
  encodeLabels,
  limitBuckets,
  type NativeHistogram,
  type SeriesKey,
  staleMarker,
} from "@quorate/samples";
import { contentOf, fieldEnd, type SeriesRef } from "../series/series-ref.ts";
import { type Gap, GapTable } from "./gap-table.ts";
import { divide, mergeGaps, shareOf } from "./gaps.ts";
import { maxBuckets, sumOfActive } from "./histogram-total.ts";
import type { Window } from "./kinds/accumulator.ts";

/** What {@link writeCompanion} needs to know about a window's output. */
export interface CompanionContext {
  /** The timestamp of the total's last result. */
  readonly resultMillis: number;
  readonly key: SeriesKey;
  /** No sample may be older: receivers would reject it, or the series was another total's then. */
  readonly earliestMillis: number;
  /** The timestamp of the last sample of each companion. */
  readonly ends: readonly number[];
  /** The labels of the input series in a row, if it still exists. */
  keyOf(row: number): SeriesKey | undefined;
  emit(key: SeriesKey, atMillis: number, value: number | NativeHistogram): void;
}

const prefix = "quorate-late-";
const prefixWord = Buffer.from(prefix).readInt32BE();
/** Gaps that overlap need a companion each. Any more count at once. */
const maxCompanions = 8;
/** `rate()` extends a series that ends by up to one of its intervals, so those are short. */
const samplesPerWindow = 4;

/** The labels of the total that a series is a companion of; its own if it is none. */
export function totalKeyOf(key: SeriesKey): SeriesKey {
  if (!key.includes(prefix)) return key;
  return encodeLabels(decodeLabels(key).filter(({ value }) => !value.startsWith(prefix)));
}

/** Whether a result of a plan belongs to a companion. */
export function isCompanion(key: SeriesKey, plan: Plan): boolean {
  return key !== plan.key && key.includes(prefix) && totalKeyOf(key) === plan.key;
}

/** The index of a companion in {@link CompanionContext.ends}; undefined if the series is none. */
export function placeOf(key: SeriesKey): number | undefined {
  const marked = decodeLabels(key).find(({ value }) => value.startsWith(prefix));
  const place = Number(marked?.value.slice(prefix.length)) - 1;
  return place >= 0 && place < maxCompanions ? place : undefined;
}

/** The number of a series' labels, without any that may mark it as a companion. */
export function countOwnLabels({ bytes, begin, end }: SeriesRef): number {
  let count = 0;
  for (let at = begin; at < end;) {
    const value = contentOf(bytes, fieldEnd(bytes, contentOf(bytes, at)));
    at = fieldEnd(bytes, at);
    if (at - value < prefix.length || bytes.getInt32(value) !== prefixWord) count += 1;
  }
  return count;
}

/**
 * Records in which closed windows a late increase would have counted: that of its sample, or all of
 * a gap.
 */
export function noteLate(window: Window, gap: Gap, hasGap: boolean): void {
  const windowMillis = window.period.endMillis - window.period.startMillis;
  const last = Math.floor(gap.toMillis / windowMillis);
  const first = hasGap ? Math.min(last, Math.ceil(gap.fromMillis / windowMillis)) : last;
  addPart((window.late ??= new GapTable()), gap, [first, last + 1], windowMillis);
}

/**
 * Adds to a window the part of its gaps that falls after the last result, and emits the rest in a
 * companion.
 *
 * @returns The new {@link CompanionContext.ends}; undefined if nothing was done.
 */
export function writeCompanion(
  window: Window,
  context: CompanionContext,
): readonly number[] | undefined {
  const { key, ends, resultMillis } = context;
  const { startMillis, endMillis: atMillis } = window.period;
  const isLong = outlasts(window, atMillis - resultMillis);
  const label = isLong ? removedLabelOf(window, context) : undefined;
  const stepMillis = Math.ceil((atMillis - startMillis) / samplesPerWindow);
  const parts = label === undefined ? undefined : partsOf(window, atMillis, stepMillis);
  if (label === undefined || parts === undefined) return undefined;
  // A companion starts after the marker of an earlier use that ends in the same step.
  const firstMillis = 2 + parts.reduce((min, part) => Math.min(min, part.fromMillis), Infinity);
  const lastMillis = Math.min(
    resultMillis,
    parts.reduce((max, part) => Math.max(max, part.toMillis), 0),
  );
  const place = [...ends, 0].findIndex((endMillis) => endMillis < firstMillis);
  const isTooOld = firstMillis < context.earliestMillis;
  if (isTooOld || firstMillis >= lastMillis - 1 || place >= maxCompanions) return undefined;
  const own = withLabel(key, label, `${prefix}${place + 1}`);
  context.emit(own, firstMillis, sumAt(parts, 0));
  for (let at = firstMillis + stepMillis; at < lastMillis - 1; at += stepMillis)
    context.emit(own, at, sumAt(parts, at));
  const last = sumAt(parts, lastMillis);
  context.emit(own, lastMillis - 1, last);
  context.emit(own, lastMillis, last);
  // Prometheus appends a request's floats before its histograms, which would then be out of order.
  if (parts[0]?.histogram === undefined) context.emit(own, lastMillis + 1, staleMarker);
  for (const [index, part] of parts.entries()) {
    const { increase, histogram } = part;
    const [, rest] = histogram ? divide(histogram, shareAt(part, lastMillis)) : [];
    if (rest !== undefined) window.accumulator.addHistogram?.(rest, `${prefix}${index}`);
    else if (histogram === undefined)
      window.accumulator.add(
        increase - shareOf(increase, shareAt(part, lastMillis)),
        1,
        0,
        atMillis,
      );
  }
  return ends.toSpliced(place, 1, lastMillis + 1);
}

/**
 * Whether a gap is longer than the time since the total's last result. That of a sender which is
 * always late is not: it delivers one window's samples in each window.
 */
function outlasts({ gaps }: Window, sinceResultMillis: number): boolean {
  let isLonger = false;
  gaps?.forEach((_row, increase, { fromMillis, toMillis, intervalMillis }) => {
    const millis = toMillis - fromMillis;
    const isGap = increase > 0 && millis > intervalMillis && millis < Infinity;
    isLonger ||= isGap && millis - sinceResultMillis > intervalMillis / 2;
  });
  return isLonger;
}

/**
 * A label that an input series with a gap has, and its total lacks. It is no replica label, by
 * which a store would take the companion for a copy of the total.
 */
function removedLabelOf({ gaps, fedKey }: Window, context: CompanionContext): string | undefined {
  const unfit = [...decodeLabels(context.key).map(({ name }) => name), "le", ...usualReplicaLabels];
  let found: string | undefined;
  gaps?.forEach((row) => {
    found ??= decodeLabels(fedKey ?? context.keyOf(row) ?? "").find(
      ({ name }) => !unfit.includes(name) && !name.startsWith("__"),
    )?.name;
  });
  return found;
}

/**
 * The gaps at the times at which the total would have shown them; undefined if those are not all
 * known.
 */
function partsOf(
  { gaps, late }: Window,
  atMillis: number,
  stepMillis: number,
): readonly Gap[] | undefined {
  const table = new GapTable();
  const rows: number[] = [];
  let owed = 0;
  let known = 0;
  gaps?.forEach((row, increase, { isLate }) => (isLate ? (owed += increase) : rows.push(row)));
  late?.forEach((_id, increase) => (known += increase));
  if (Math.abs(owed - known) > 1e-9 * owed) return undefined;
  // Replicas can have their rows in different orders, and must round alike.
  const all = rows.flatMap((row) => gaps?.get(row) ?? []).sort(compareGaps);
  for (const gap of all) {
    // A result is as old as the last scrape before it.
    const ageMillis = (atMillis - gap.toMillis) % gap.intervalMillis;
    const stepOf = (millis: number): number => Math.round((millis + ageMillis) / stepMillis);
    const first = stepOf(gap.fromMillis);
    addPart(table, gap, [first, Math.max(first + 1, stepOf(gap.toMillis))], stepMillis);
  }
  const parts: Gap[] = [];
  for (const each of [table, late])
    each?.forEach((_id, increase, times) => parts.push({ ...times, increase }));
  return parts.sort(compareGaps);
}

/** Adds an increase to the part of a table that lasts from one step to another. */
function addPart(
  table: GapTable,
  gap: Gap,
  [first, end]: readonly [number, number],
  stepMillis: number,
): void {
  const id = 4_099 * end + Math.min(4_098, end - first);
  const part = { ...gap, fromMillis: first * stepMillis, toMillis: end * stepMillis };
  const known = table.get(id);
  table.set(id, known === undefined ? part : mergeGaps(known, part, 1));
}

function compareGaps(one: Gap, other: Gap): number {
  const byTime = one.toMillis - other.toMillis || one.fromMillis - other.fromMillis;
  return byTime || one.increase - other.increase || (one.series < other.series ? -1 : 1);
}

function shareAt({ fromMillis, toMillis }: Gap, millis: number): number {
  return Math.max(0, Math.min(1, (millis - fromMillis) / (toMillis - fromMillis)));
}

function sumAt(parts: readonly Gap[], millis: number): number | NativeHistogram {
  const histograms = parts.flatMap((part) =>
    part.histogram ? divide(part.histogram, shareAt(part, millis))[0] : [],
  );
  if (histograms.length === 0)
    return parts.reduce((sum, part) => sum + shareOf(part.increase, shareAt(part, millis)), 0);
  return { ...limitBuckets(sumOfActive(histograms), maxBuckets), kind: "counter", hasReset: false };
}
