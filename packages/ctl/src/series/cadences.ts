/** How often the samples of metrics come, and how late, from those that a server has of a few series. */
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
  readonly #nowMillis: number;
  /** By name and job: the selector of one series. */
  readonly #examples = new Map<string, Map<string, string>>();

  constructor(query: Query, nowMillis: number) {
    this.#query = query;
    this.#nowMillis = nowMillis;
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

  /** One for each job of each name. A series with a single sample tells nothing. */
  async of(names: Iterable<string>): Promise<ReadonlyMap<string, readonly Cadence[]>> {
    const found = new Map<string, readonly Cadence[]>();
    for (const name of names) {
      const selectors = [...(this.#examples.get(name)?.values() ?? [])];
      found.set(name, (await Promise.all(selectors.map((each) => this.#read(each)))).flat());
    }
    return found;
  }

  async #read(selector: string): Promise<readonly Cadence[]> {
    const result = await this.#query(`${selector}[${rangeSeconds}s]`);
    const { values, histograms } = toFields(Array.isArray(result) ? result[0] : undefined);
    const samples = [values, histograms].find((each) => Array.isArray(each)) ?? [];
    const times = samples.map((sample) => 1_000 * Number(Array.isArray(sample) ? sample[0] : 0));
    const gaps = times.slice(1).map((time, at) => time - (times[at] ?? 0));
    const median = gaps.sort((one, other) => one - other)[(gaps.length - 1) >> 1];
    if (median === undefined) return [];
    const everyMillis = Math.max(1, Math.round(median / 1_000)) * 1_000;
    const ageMillis = this.#nowMillis - (times.at(-1) ?? 0);
    return [{ everyMillis, lateMillis: Math.max(0, ageMillis - (gaps.at(-1) ?? 0)) }];
  }
}
