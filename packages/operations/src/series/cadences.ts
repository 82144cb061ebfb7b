import { toFields } from "@quorate/platform";
import type { Cadence } from "@quorate/rule-tools";
import type { Tag } from "@quorate/rules";
import type { Part } from "./metric-parts.ts";
import { listOf, selectorOfName } from "./prometheus-forms.ts";

/** Evaluates a PromQL query at the time at which the series were listed. */
export type Query = (text: string) => Promise<unknown>;

/** Each job has its own scrape interval, so a metric is measured per job, for at most this many. */
const maxJobsOfName = 20;
const rangeSeconds = 900;
const namesAtOnce = 3;

/** One series of a metric and job, and the part of the metric that has it. */
interface Example {
  readonly selector: string;
  readonly part: Part;
}

/**
 * Measures how often the samples of a metric arrive, and how late, by querying a Prometheus server.
 */
export class Cadences {
  readonly #query: Query;
  /** One example series, by metric name and job. */
  readonly #examples = new Map<string, Map<string, Example>>();
  /** The scrape interval of each job, in milliseconds. */
  readonly #scrapeIntervals = new Map<string, number>();

  constructor(query: Query) {
    this.#query = query;
  }

  /** Remembers an example series. @param labels - Its stored labels, without external labels. */
  add(name: string, job: string, labels: readonly Tag[], part: Part): void {
    const jobs = this.#examples.get(name) ?? new Map<string, Example>();
    if (jobs.has(job) || jobs.size === maxJobsOfName) return;
    const matchers = labels.map(({ name: label, value }) => ({
      label,
      operator: "=" as const,
      value,
    }));
    this.#examples.set(name, jobs.set(job, { selector: selectorOfName(name, matchers), part }));
  }

  /** Measures each job of the named metrics. @param onRead - Called after each metric. */
  async of(
    names: Iterable<string>,
    onRead?: () => void,
  ): Promise<ReadonlyMap<string, readonly Cadence[]>> {
    const found = new Map<string, readonly Cadence[]>();
    const queue = [...names].filter((name) => this.#examples.has(name)).values();
    const work = async (): Promise<void> => {
      for (const name of queue) {
        found.set(name, await this.#read(name));
        onRead?.();
      }
    };
    await Promise.all(Array.from({ length: namesAtOnce }, work));
    return found;
  }

  async #read(name: string): Promise<readonly Cadence[]> {
    const lateOfParts = new Map<Part, ReadonlyMap<string, number>>();
    const cadences: Cadence[] = [];
    for (const [job, { selector, part }] of this.#examples.get(name) ?? []) {
      // Of a large metric, the part with the job's example stands for the whole.
      const late = lateOfParts.get(part) ?? (await this.#lateness(name, part));
      lateOfParts.set(part, late);
      // Samples that carry the scrape's timestamp arrive once per scrape interval.
      const isScraped = late.get(job) === 0;
      const known = isScraped ? this.#scrapeIntervals.get(job) : undefined;
      const everyMillis = known ?? (await this.#spacing(selector));
      if (isScraped && everyMillis !== undefined) this.#scrapeIntervals.set(job, everyMillis);
      cadences.push({ job, everyMillis, lateMillis: Math.max(0, late.get(job) ?? 0) });
    }
    return cadences;
  }

  /**
   * How far a metric's timestamps lag behind the scrapes, in milliseconds by job. The reference is
   * the timestamp of `up`, so a missed scrape or a stale series does not count as lag.
   */
  async #lateness(name: string, part: Part): Promise<ReadonlyMap<string, number>> {
    // A kubelet is several targets with one job and instance.
    const scraped = "min by (job, instance) (timestamp(up))";
    const newest = `max by (job, instance) (timestamp(${selectorOfName(name, part)}))`;
    const result = listOf(await this.#query(`max by (job) (${scraped} - ${newest})`));
    return new Map(
      result.map(toFields).map(({ metric, value }) => {
        const { job = "" } = toFields(metric);
        return [String(job), 1_000 * Number(listOf(value)[1] ?? 0)];
      }),
    );
  }

  /** The median time between the samples of a series, in milliseconds, rounded to whole seconds. */
  async #spacing(selector: string): Promise<number | undefined> {
    const [first] = listOf(await this.#query(`${selector}[${rangeSeconds}s]`));
    const { values, histograms } = toFields(first);
    const times = listOf(values ?? histograms).map((sample) => Number(listOf(sample)[0]));
    const gaps = times.slice(1).map((time, at) => time - (times[at] ?? 0));
    const median = gaps.sort((one, other) => one - other)[(gaps.length - 1) >> 1];
    return median && 1_000 * Math.max(1, Math.round(median));
  }
}
