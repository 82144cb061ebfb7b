/** Turns polled counters into rates. */
import { useRef } from "preact/hooks";
import { numberText } from "./format.ts";
import type { Live } from "./live.ts";

/** A counter's name and value. */
export type Counter = readonly [name: string, value: number | undefined];

/** Samples come in bursts, one for each scrape or window. A rate covers this long, once the page has been open for it. */
const rangeMillis = 120_000;

/** Returns a function that formats a counter's increase per second; a dash until it has been read twice. */
export function useRates<Data>(
  { data, atMillis }: Live<Data>,
  countersOf: (data: Data) => readonly Counter[],
): (name: string) => string {
  const history = useRef(new Map<string, readonly (readonly [millis: number, value: number])[]>());
  const points = (data === undefined ? [] : countersOf(data)).flatMap(([name, value]) => {
    if (value === undefined) return [];
    // A counter that has fallen belongs to a new process.
    const earlier = (history.current.get(name) ?? []).filter(
      ([at]) => at < atMillis && at >= atMillis - rangeMillis,
    );
    const isReset = earlier.some(([, before]) => before > value);
    return [[name, [...(isReset ? [] : earlier), [atMillis, value] as const]] as const];
  });
  history.current = new Map(points);
  return (name) => {
    const all = history.current.get(name) ?? [];
    // Between the first and the last increase lie whole bursts, so the rate does not swing with them.
    const rises = all.filter(([, value], at) => value > (all[at - 1]?.[1] ?? Infinity));
    const [firstRise, lastRise] = [rises[0]?.[0] ?? 0, rises.at(-1)?.[0] ?? 0];
    const isSteady =
      rises.length > 1 && atMillis - lastRise <= (2 * (lastRise - firstRise)) / (rises.length - 1);
    const [first, ...rest] = isSteady ? rises : all;
    const last = rest.at(-1);
    if (first === undefined || last === undefined) return "–";
    const rate = (1_000 * (last[1] - first[1])) / (last[0] - first[0]);
    return numberText(Number(rate.toPrecision(2)));
  };
}
