/**
 * Makes a query safe for production before it is sent.
 *
 * A reader looks at one pod, or at one instant. Its comparison would read all pods at every step,
 * and Prometheus holds all of that in memory. So the size of a response is counted first. One that
 * is too large is narrowed to a sample, and a query that reads many series is asked in pieces of
 * time. Counting loads all series too, so a query on a very large metric is first narrowed by the
 * index.
 */
import {
  admitsName,
  type Allowance,
  analyzeExpression,
  type Curve,
  mentions,
  namesOf,
  narrowed,
  selectorsOf,
  wordsOf,
} from "@quorate/rule-tools";
import { selectorOfName } from "../../series/prometheus-forms.ts";
import { type RangeQueries, refusalOf } from "../../series/range-queries.ts";
import { type Census, probesOf, sumOf } from "./census.ts";

/** A query that is safe to send. */
export interface SizedQuery {
  readonly query: string;
  /** The most steps that one request may have. */
  readonly stepsMax: number;
  /** The size of the sample, if the query was narrowed. */
  readonly sample?: { readonly series: number };
}

/** The most series in a response. */
const seriesMax = 200;
/** The most points that one request makes a server read. Prometheus needs 16 bytes for each. */
const pointsMax = 500_000;
/** A metric above this size is narrowed before it is counted. */
const largeSeries = 5_000;
/** A sample is taken among this many series with the largest values. */
const candidates = 50;
/** A sample has at most so many values of a label. While it is too large, they are halved. */
const sampledValues = 10;

/** Sizes queries by the raw data, of which the aggregated side has no more. */
export class Sizer {
  readonly #raw: RangeQueries;
  readonly #census: Census;
  readonly #counts = new Map<string, Count>();
  /** For each large metric, the labels that have more values than a response may have series. */
  readonly #fineLabels = new Map<string, readonly string[]>();

  constructor(raw: RangeQueries, census: Census) {
    this.#raw = raw;
    this.#census = census;
  }

  /**
   * A selector for a part of another one's series, if that has so many that loading them is a risk.
   */
  async partOf(selector: string, range: Allowance): Promise<string> {
    return (await this.#narrowByIndex(selector, range)) ?? selector;
  }

  /** @returns The reason if the query cannot be made small enough. */
  async fit(whole: string, range: Allowance): Promise<SizedQuery | string> {
    const boundSeries = sumOf(this.#census, this.#metricsOf(whole)).raw;
    if (boundSeries <= seriesMax) return { query: whole, stepsMax: Infinity };
    let query = (await this.#narrowByIndex(whole, range)) ?? whole;
    let count = await this.#count(query, range);
    while (count.series > seriesMax) {
      const smaller = await this.#narrow(query, count, range);
      const next = smaller === undefined ? count : await this.#count(smaller, range);
      if (smaller === undefined || next.series >= count.series)
        return `it returns ${count.series} series, of which no sample can be taken`;
      query = smaller;
      count = next;
    }
    const steps = (range.endMillis - range.startMillis) / range.stepMillis + 1;
    const readSeries =
      boundSeries * steps > pointsMax ? await this.#inputsOf(query, range) : undefined;
    return {
      query,
      stepsMax: Math.max(1, Math.floor(pointsMax / (readSeries ?? boundSeries))),
      ...(query !== whole && { sample: { series: count.series } }),
    };
  }

  /** Keeps some values, evenly spread, of a label that the query needs and that has very many. */
  async #narrowByIndex(query: string, range: Allowance): Promise<string | undefined> {
    for (const selector of selectorsOf(query))
      for (const metric of this.#metricsOf(selector))
        for (const label of await this.#fineLabelsOf(metric, range)) {
          if (narrowed(query, label, []) === undefined) continue;
          const values = await this.#raw.labelValues(label, selector, range);
          if (values.length <= seriesMax) continue;
          const apart = Math.ceil(values.length / sampledValues);
          return narrowed(
            query,
            label,
            values.filter((_, at) => at % apart === 0),
          );
        }
    return undefined;
  }

  async #fineLabelsOf(metric: string, range: Allowance): Promise<readonly string[]> {
    if (sumOf(this.#census, [metric]).raw <= largeSeries) return [];
    const known = this.#fineLabels.get(metric);
    if (known !== undefined) return known;
    const labels: string[] = [];
    // Servers differ in how a path spells other names.
    for (const label of await this.#raw.labelNames(metric, range)) {
      if (!/^[a-z]\w*$/i.test(label)) continue;
      const values = await this.#raw.labelValues(label, selectorOfName(metric, []), range);
      if (values.length > seriesMax) labels.push(label);
    }
    this.#fineLabels.set(metric, labels);
    return labels;
  }

  /** The metrics that a query can read, once for each of its selectors. */
  #metricsOf(query: string): readonly string[] {
    const analysis = analyzeExpression(query);
    const all = (): string[] => [...this.#census.keys()];
    if ("uses" in analysis)
      return analysis.uses.flatMap(
        (use) => namesOf(use) ?? all().filter((name) => admitsName(use, name)),
      );
    const words = wordsOf(query);
    return all().filter((name) => mentions(words, name));
  }

  /** The number of series that a query's selectors read; undefined if it cannot be parsed. */
  async #inputsOf(query: string, range: Allowance): Promise<number | undefined> {
    let series: number | undefined;
    for (const selector of selectorsOf(query))
      series = (series ?? 0) + (await this.#count(selector, range)).series;
    return series;
  }

  /** A query whose value is a number is refused here, and counts as having no series. */
  async #count(query: string, range: Allowance): Promise<Count> {
    const known = this.#counts.get(query);
    if (known !== undefined) return known;
    const found = await this.#raw.ask(`count(${query})`, probesOf(range)).catch(refusalOf);
    let count: Count = { series: 0, atMillis: range.endMillis };
    for (const [atMillis, series] of typeof found === "string" ? [] : (found[0]?.points ?? []))
      if (series >= count.series) count = { series, atMillis };
    this.#counts.set(query, count);
    return count;
  }

  /** Keeps some values of the label in which the largest series differ most. */
  async #narrow(query: string, count: Count, range: Allowance): Promise<string | undefined> {
    const at = { ...range, startMillis: count.atMillis, endMillis: count.atMillis };
    const top = await this.#raw.ask(`topk(${candidates}, ${query})`, at).catch(refusalOf);
    if (typeof top === "string") return undefined;
    for (const [label, values] of valuesByLabel(top)) {
      const kept = values.slice(0, Math.min(sampledValues, Math.ceil(values.length / 2)));
      const smaller = narrowed(query, label, kept);
      if (smaller === undefined) continue;
      if ((await this.#count(smaller, range)).series < count.series) return smaller;
    }
    return undefined;
  }
}

/** The most series that a query returns at one of the probes, and that time. */
interface Count {
  readonly series: number;
  readonly atMillis: number;
}

/**
 * The values of each label, those of the largest series first. The label with most values is first.
 */
function valuesByLabel(curves: readonly Curve[]): ReadonlyArray<readonly [string, string[]]> {
  const valueOf = ({ points }: Curve): number => points[0]?.[1] || 0;
  const all = new Map<string, Set<string>>();
  for (const { labels } of curves.toSorted((one, other) => valueOf(other) - valueOf(one)))
    for (const [label, value] of Object.entries(labels))
      if (!label.startsWith("__")) all.set(label, (all.get(label) ?? new Set()).add(value));
  return [...all]
    .map(([label, values]): [string, string[]] => [label, [...values]])
    .sort(([, one], [, other]) => other.length - one.length);
}
