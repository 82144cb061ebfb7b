/** Counts the samples that each metric gets in a minute, which is what some stores bill. */
import type { Allowance, Sides } from "@quorate/rule-tools";
import { selectorOfName } from "../../series/prometheus-forms.ts";
import { refusalOf } from "../../series/range-queries.ts";
import { type Census, type Counts, probesOf, type Servers } from "./census.ts";

/** The samples a minute on each server, of each metric that is not spared. */
export type SampleRates = ReadonlyMap<string, Counts>;

/** The most metrics in one query, which must fit into a URL, and the most series. */
const batchMax = { metrics: 12, series: 50_000 };
const longestWindowMillis = 300_000;

/**
 * Counts over the last minutes of the range, before the delay at its end.
 *
 * @returns The reason if a server refuses to count.
 */
export async function sampleRatesOf(
  servers: Servers,
  all: Census,
  range: Allowance,
): Promise<SampleRates | string> {
  const census = new Map([...all].filter(([, { isSpared }]) => !isSpared));
  const { endMillis } = probesOf(range);
  const windowMillis = Math.min(longestWindowMillis, endMillis - range.startMillis);
  const instant = { ...range, startMillis: endMillis, endMillis };
  if (windowMillis < range.stepMillis) return "the range is too short";
  const count = async (side: keyof Sides): Promise<ReadonlyMap<string, number>> => {
    const rates = new Map<string, number>();
    for (const batch of batchesOf(census, side)) {
      // A range function takes the name off, so each metric needs a term of its own.
      const terms = batch.map((name, at) => {
        const storedAs = side === "aggregated" ? census.get(name)?.storedAs : undefined;
        // A range of Prometheus 2 includes both its ends.
        const samples = `${selectorOfName(storedAs ?? name, [])}[${windowMillis - 1}ms]`;
        return `label_replace(sum(count_over_time(${samples})),"at","${at}","at","")`;
      });
      for (const { labels, points } of await servers[side].ask(terms.join(" or "), instant)) {
        const name = batch[Number(labels["at"])];
        if (name !== undefined) rates.set(name, ((points[0]?.[1] ?? 0) * 60_000) / windowMillis);
      }
    }
    return rates;
  };
  const counted = await Promise.all([count("raw"), count("aggregated")]).catch(refusalOf);
  if (typeof counted === "string") return counted;
  const [raw, aggregated] = counted;
  return new Map(
    census
      .keys()
      .map((name) => [name, { raw: raw.get(name) ?? 0, aggregated: aggregated.get(name) ?? 0 }]),
  );
}

function* batchesOf(census: Census, side: keyof Sides): Generator<readonly string[]> {
  let names: string[] = [];
  let series = 0;
  for (const [name, counts] of census) {
    if (counts[side] === 0) continue;
    const isFull = names.length === batchMax.metrics || series + counts[side] > batchMax.series;
    if (isFull && names.length > 0) {
      yield names;
      names = [];
      series = 0;
    }
    names.push(name);
    series += counts[side];
  }
  if (names.length > 0) yield names;
}
