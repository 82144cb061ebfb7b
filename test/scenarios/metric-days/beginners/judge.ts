/** Compares a user's queries on the raw data and behind the aggregator, in a real Prometheus. */
import { evaluate, type Matrix, remoteWrite } from "../../../support/prometheus.ts";
import { encodeSamples, type Sample } from "../../../support/traffic/write-request.ts";
import { type Case, keptLabels, ruleFor } from "./draw.ts";
import { beginSeconds, lastSecond, type Metric, metrics, scrapes, scrapeSeconds } from "./fleet.ts";

const stepSeconds = 5;
/** The room for what PromQL extrapolates, and what a restart loses between two scrapes. */
const rateTolerance = 0.03;
const valueTolerance = 1e-9;
/** The time by which every target has been scraped. */
const firstValueSecond = 30;
/**
 * The time by which the metadata has come, and results have begun. PromQL extrapolates in a range
 * that holds the change from inputs to results.
 */
const settledSecond = 240;

export class Judge {
  readonly #url: string;
  /** The raw data are the same in all cases, and so are the values of a query on them. */
  readonly #rawValues = new Map<string, Promise<Matrix>>();

  private constructor(url: string) {
    this.#url = url;
  }

  /** Writes the samples of both scrapers to a Prometheus. */
  static async start(url: string): Promise<Judge> {
    const judge = new Judge(url);
    for (const scraper of [0, 1]) {
      const rejection = await judge.#write(`raw ${scraper}`, scrapes(scraper, 0, lastSecond));
      if (rejection !== undefined) throw new Error(rejection);
    }
    return judge;
  }

  /** @returns What differs behind the aggregator, with at most one line for each query. */
  async faultsOf(drawn: Case, samples: readonly Sample[]): Promise<readonly string[]> {
    const side = `case ${drawn.seed}`;
    const rejection = await this.#write(side, samples);
    if (rejection !== undefined) return [rejection];
    const faults: string[] = [];
    for (const metric of metrics) {
      const rule = ruleFor(metric, drawn);
      // Who states no interval expects Grafana's usual range, which is four scrapes.
      const intervalSeconds = Number.parseInt(rule?.interval ?? `${scrapeSeconds}`);
      const rangeSeconds = 4 * intervalSeconds;
      const isRate = metric.reading === "rate" || metric.reading === "buckets";
      const query = queryOf(metric, keptLabels(rule), rangeSeconds);
      const raw = await Promise.all(
        Array.from({ length: drawn.scrapers }, (_, scraper) => this.#askRaw(scraper, query)),
      );
      const fault = differenceOf(raw, await this.#ask(side, query), {
        fromMillis: 1_000 * (beginSeconds + (isRate ? settledSecond + rangeSeconds : 0)),
        delayMillis: 1_000 * (intervalSeconds + scrapeSeconds),
        tolerance: isRate ? rateTolerance : valueTolerance,
      });
      if (fault !== undefined) faults.push(`${query} ${fault}`);
    }
    return faults;
  }

  /** @returns Why Prometheus has rejected the samples, if it has. */
  async #write(side: string, samples: readonly Sample[]): Promise<string | undefined> {
    const own = samples
      .map((each) => ({ ...each, labels: { ...each.labels, side } }))
      .sort((one, other) => one.atMillis - other.atMillis);
    const { status, body } = await remoteWrite(this.#url, encodeSamples(own));
    return status === 204 ? undefined : `samples are rejected: ${body.trim()}`;
  }

  async #askRaw(scraper: number, query: string): Promise<Matrix> {
    const side = `raw ${scraper}`;
    const values = await this.#rawValues.getOrInsertComputed(side + query, () =>
      this.#ask(side, query),
    );
    if (values.size === 0) throw new Error(`The raw data have no values for ${query}`);
    return values;
  }

  #ask(side: string, query: string): Promise<Matrix> {
    return evaluate(this.#url, query.replace("{}", `{side="${side}"}`), {
      firstMillis: 1_000 * (beginSeconds + firstValueSecond + 1),
      lastMillis: 1_000 * (beginSeconds + lastSecond),
      stepMillis: 1_000 * stepSeconds,
    });
  }
}

function queryOf({ name, reading }: Metric, kept: readonly string[], seconds: number): string {
  const rate = `rate(${name}{}[${seconds}s])`;
  return {
    value: `sum by (${kept.join()}) (${name}{})`,
    rate: `sum by (${kept.join()}) (${rate})`,
    buckets: `histogram_quantile(0.7, sum by (${["le", ...kept].join()}) (${rate}))`,
    quantile: `max by (${["quantile", ...kept].join()}) (${name}{})`,
  }[reading];
}

interface Allowance {
  readonly fromMillis: number;
  /** A result stands until the next one, so it may show what the raw data showed that long ago. */
  readonly delayMillis: number;
  readonly tolerance: number;
}

/**
 * @param scrapers - The values on each scraper's raw data. They differ around a restart, and either
 *   scraper's copy of a series may count, so a value between them is right.
 */
function differenceOf(
  scrapers: readonly Matrix[],
  aggregated: Matrix,
  allowance: Allowance,
): string | undefined {
  const [raw = new Map<string, ReadonlyMap<number, number>>()] = scrapers;
  const { fromMillis, delayMillis, tolerance } = allowance;
  for (const labels of aggregated.keys()) if (!raw.has(labels)) return `has {${labels}} too`;
  for (const [labels, points] of raw) {
    for (const [atMillis, expected] of points) {
      if (atMillis < fromMillis) continue;
      const recent: number[] = [];
      for (let agoMillis = 0; agoMillis <= delayMillis; agoMillis += 1_000 * stepSeconds)
        for (const each of scrapers)
          recent.push(each.get(labels)?.get(atMillis - agoMillis) ?? expected);
      const found = aggregated.get(labels)?.get(atMillis);
      const isRight =
        found !== undefined &&
        found >= Math.min(...recent) * (1 - tolerance) &&
        found <= Math.max(...recent) * (1 + tolerance);
      if (isRight) continue;
      const second = atMillis / 1_000 - beginSeconds;
      return `is ${found ?? "empty"} for ${expected} at ${second} s in {${labels}}`;
    }
  }
  return undefined;
}
