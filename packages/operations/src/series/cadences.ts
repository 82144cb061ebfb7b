/** How often the samples of metrics come, and how late, by those that a server has. */
import { toFields } from "@quorate/platform";
import type { Cadence } from "@quorate/rule-tools";
import type { Tag } from "@quorate/rules";
import { listOf, selectorOfName } from "./prometheus-forms.ts";

/** Asks a server for the result of a query at the time of the listing. */
export type Query = (text: string) => Promise<unknown>;

/** Jobs have their own intervals. */
const maxJobsOfName = 20;
const rangeSeconds = 900;
const namesAtOnce = 3;

/** See the head of the file. */
export class Cadences {
  readonly #query: Query;
  /** By name and job: the selector of one series. */
  readonly #examples = new Map<string, Map<string, string>>();
  /** By job. */
  readonly #scrapeIntervals = new Map<string, number>();

  constructor(query: Query) {
    this.#query = query;
  }

  /** @param labels - As the server has them. */
  add(name: string, job: string, labels: readonly Tag[]): void {
    const jobs = this.#examples.get(name) ?? new Map<string, string>();
    if (jobs.has(job) || jobs.size === maxJobsOfName) return;
    const matchers = labels.map(({ name: label, value }) => ({
      label,
      operator: "=" as const,
      value,
    }));
    this.#examples.set(name, jobs.set(job, selectorOfName(name, matchers)));
  }

  /** One for each job of each name. @param onRead - Is called after each name. */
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
    const late = await this.#lateness(name);
    const cadences: Cadence[] = [];
    for (const [job, selector] of this.#examples.get(name) ?? []) {
      // Samples that have the times of the scrapes come as often as those.
      const isScraped = late.get(job) === 0;
      const known = isScraped ? this.#scrapeIntervals.get(job) : undefined;
      const everyMillis = known ?? (await this.#spacing(selector));
      if (isScraped && everyMillis !== undefined) this.#scrapeIntervals.set(job, everyMillis);
      cadences.push({ job, everyMillis, lateMillis: Math.max(0, late.get(job) ?? 0) });
    }
    return cadences;
  }

  /** By job. `up` has the time of a target's last scrape, so neither a gap nor a series that has ended counts. */
  async #lateness(name: string): Promise<ReadonlyMap<string, number>> {
    // A kubelet is several targets with one job and instance.
    const scraped = "min by (job, instance) (timestamp(up))";
    const newest = `max by (job, instance) (timestamp(${selectorOfName(name, [])}))`;
    const result = listOf(await this.#query(`max by (job) (${scraped} - ${newest})`));
    return new Map(
      result.map(toFields).map(({ metric, value }) => {
        const { job = "" } = toFields(metric);
        return [String(job), 1_000 * Number(listOf(value)[1] ?? 0)];
      }),
    );
  }

  /** The median, in whole seconds. */
  async #spacing(selector: string): Promise<number | undefined> {
    const [first] = listOf(await this.#query(`${selector}[${rangeSeconds}s]`));
    const { values, histograms } = toFields(first);
    const times = listOf(values ?? histograms).map((sample) => Number(listOf(sample)[0]));
    const gaps = times.slice(1).map((time, at) => time - (times[at] ?? 0));
    const median = gaps.sort((one, other) => one - other)[(gaps.length - 1) >> 1];
    return median && 1_000 * Math.max(1, Math.round(median));
  }
}
