/** Formats numbers, sizes and durations for display. */

/** Formats a number: `12,000`. */
export function numberText(value: number | undefined): string {
  return value === undefined ? "–" : value.toLocaleString("en");
}

/** Formats a count with its noun: `3 keys`. */
export function counted(count: number, noun: string): string {
  return `${numberText(count)} ${nounFor(count, noun)}`;
}

/** A noun in the plural, unless the count is 1. */
export function nounFor(count: number | null | undefined, noun: string): string {
  return count === 1 ? noun : `${noun}s`;
}

/** Formats what some series cost: `$1,250`. */
export function moneyText(series: number, price: { amount: number; currency: string }): string {
  const cost = (series * price.amount) / 1_000;
  const whole = cost >= 100 && { maximumFractionDigits: 0 };
  return cost.toLocaleString("en", { style: "currency", currency: price.currency, ...whole });
}

/** Formats a number of series with their price: `900 series, or $7.20 a month`. */
export function savingText(
  series: number,
  price: Parameters<typeof moneyText>[1] | undefined,
): string {
  return `${numberText(series)} series${price ? `, or ${moneyText(series, price)} a month` : ""}`;
}

/** Formats a size: `1.5 GiB`. */
export function bytesText(bytes: number | undefined): string {
  if (bytes === undefined) return "–";
  const power = Math.max(0, Math.min(4, Math.floor(Math.log2(bytes) / 10)));
  const amount = bytes / 1_024 ** power;
  return `${Number(amount.toFixed(amount < 10 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** Formats a duration, rounded down to its largest unit: `5 min`. */
export function durationText(millis: number): string {
  const seconds = Math.max(0, Math.floor(millis / 1_000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.floor(seconds / 3_600)} h`
    : `${Math.floor(seconds / 86_400)} days`;
}

/** Formats an instant in UTC, as the doctor and `quoratectl` do: `2026-01-31 12:00:00Z`. */
export function dateText(millis: number): string {
  return new Date(millis).toJSON()?.replace(/T(.*)\..*/, " $1Z") ?? "–";
}

/** Formats a time of day in UTC: `12:00Z`. */
export function timeText(millis: number): string {
  return dateText(millis).replace(/.* (.*):.*/, "$1Z");
}

/**
 * The longest usual time between two scrapes or windows. A shorter look can miss a burst, or see
 * nothing else.
 */
const burstGapMillis = 60_000;

/**
 * Formats the increase per second of a counter's readings; a dash until they are enough to tell it.
 */
export function rateText(all: readonly (readonly [millis: number, value: number])[]): string {
  // Between the first and the last increase lie whole bursts, so the rate does not swing with them.
  const rises = all.filter(([, value], at) => value > (all[at - 1]?.[1] ?? Infinity));
  const firstRise = rises[0]?.[0] ?? 0;
  const lastRise = rises.at(-1)?.[0] ?? 0;
  const beganMillis = all[0]?.[0] ?? 0;
  const atMillis = all.at(-1)?.[0] ?? 0;
  const isSteady =
    rises.length > 1 && atMillis - lastRise <= (2 * (lastRise - firstRise)) / (rises.length - 1);
  if (!isSteady && atMillis - beganMillis < burstGapMillis) return "–";
  // A counter that has missed its bursts has stopped, whatever it counted before.
  const gaps = rises.map(([millis], at) => millis - (rises[at - 1]?.[0] ?? beganMillis));
  const pauseMillis = rises.length > 1 ? 2 * Math.max(...gaps) : Infinity;
  if (!isSteady && atMillis - lastRise > Math.min(burstGapMillis, pauseMillis)) return "0";
  const [first, ...rest] = isSteady ? rises : all;
  const last = rest.at(-1);
  if (first === undefined || last === undefined) return "–";
  const rate = (1_000 * (last[1] - first[1])) / (last[0] - first[0]);
  return numberText(Number(rate.toPrecision(2)));
}

/** Says how a series passes through an aggregator, given the interval to which it is thinned out. */
export function passedText(thinnedMillis: number | undefined): string {
  const passed = "passed through, with --originals send";
  if (thinnedMillis === undefined) return passed;
  return `${passed}, and thinned to a sample every ${thinnedMillis / 1_000} s`;
}
