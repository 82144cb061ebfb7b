/** How often the samples of metrics come, and how late, by those that a server has. */
import { toFields } from "@quorate/platform";
import type { Cadence } from "@quorate/rule-tools";
import { formatSelector, type Tag } from "@quorate/rules";

/** Asks a server for the result of a query at the time of the listing. */
export type Query = (text: string) => Promise<unknown>;

/** Jobs have their own intervals. */
const maxJobsOfName = 20;
const rangeSeconds = 900;

/** See the head of the file. */
export class Cadences {
  readonly #query: Query;
  /** By name and job: the selector of one series. */
  readonly #examples = new Map<string, Map<string, string>>();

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
    // A name before the braces could be a keyword.
    const others = formatSelector(matchers.filter(({ label }) => label !== "__name__")).slice(1);
    const selector = `{__name__=${JSON.stringify(name)}${others === "}" ? "" : ", "}${others}`;
    this.#examples.set(name, jobs.set(job, selector));
  }

  /** One for each job of each name. */
  async of(names: Iterable<string>): Promise<ReadonlyMap<string, readonly Cadence[]>> {
    const found = new Map<string, readonly Cadence[]>();
    for (const name of names) {
      const jobs = this.#examples.get(name);
      if (jobs === undefined) continue;
      const late = await this.#lateness(name);
      const cadences = Array.from(jobs, async ([job, selector]) => {
        return { job, everyMillis: await this.#spacing(selector), lateMillis: late.get(job) ?? 0 };
      });
      found.set(name, await Promise.all(cadences));
    }
    return found;
  }

  /** By job. `up` has the time of a target's last scrape, so neither a gap nor a series that has ended counts. */
  async #lateness(name: string): Promise<ReadonlyMap<string, number>> {
    // A kubelet is several targets with one job and instance.
    const scraped = "min by (job, instance) (timestamp(up))";
    const newest = `max by (job, instance) (timestamp({__name__=${JSON.stringify(name)}}))`;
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

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
