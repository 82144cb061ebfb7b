/** Turns polled counters into rates. */
import { useRef } from "preact/hooks";
import { rateText } from "./format.ts";
import type { Live } from "./live.ts";

/** A counter's name and value. */
export type Counter = readonly [name: string, value: number | undefined];

/**
 * Samples come in bursts, one for each scrape or window. A rate covers this long, once the page has
 * been open for it.
 */
const rangeMillis = 120_000;

/** Returns a function that formats a counter's increase per second. */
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
  return (name) => rateText(history.current.get(name) ?? []);
}
