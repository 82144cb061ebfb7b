/**
 * Rules for the metrics of `pod.ts`, each with the PromQL that says what its result must be. One
 * Prometheus has the raw series, another one what the aggregator made of them.
 *
 * A window is [start, end) and its result is stamped `end`, so raw series are read at `end - 1 ms`.
 * Everything must be equal in every window, also where there is no value. Only a mean may differ,
 * in its last bits.
 */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../deadline.ts";
import type { Matrix, Prometheus, Steps } from "../prometheus.ts";

const pods = ["instance", "node", "pod", "region"];

interface Rollup {
  readonly metric: string;
  /** What the result is; `Total` is the `Sum` of counters. */
  readonly is: "Sum" | "Total" | "Max" | "Min" | "Count" | "Mean";
  /** Labels to keep; absent: all but those of the pod. */
  readonly by?: readonly string[];
}

const rollups: readonly Rollup[] = [
  { metric: "memory_bytes", is: "Sum" },
  { metric: "memory_bytes", is: "Mean", by: ["service"] },
  { metric: "cache_hit_ratio", is: "Sum" },
  { metric: "cache_hit_ratio", is: "Max" },
  { metric: "cache_hit_ratio", is: "Min", by: ["service", "zone"] },
  { metric: "cache_hit_ratio", is: "Count" },
  { metric: "cache_hit_ratio", is: "Mean" },
  { metric: "queue_items_count", is: "Sum" },
  { metric: "worker_slots_total", is: "Sum", by: ["service", "zone"] },
  { metric: "http_requests_total", is: "Total" },
  { metric: "jobs_processed", is: "Total", by: ["service"] },
  { metric: "request_duration_seconds_bucket", is: "Total", by: ["le", "service"] },
  { metric: "request_duration_seconds_count", is: "Total", by: ["service"] },
  { metric: "request_duration_seconds_sum", is: "Total", by: ["service"] },
];

const dropped = "http_requests_total";
/** The series that arrive as they came. */
const originals = `{pod!="",__name__!="${dropped}"}`;

/** The windows to compare: the ends of the first and the last, and their length as the step. */
export interface Windows extends Steps {
  /** Divides half a window, and is at most the time between two samples of a series. */
  readonly resolutionMillis: number;
  /**
   * The rules' own lateness, if they have one: their results go with a flush that is so much later.
   */
  readonly latenessMillis?: number;
}

/** The rule file. */
export function judgedRules(
  windowMillis: number,
  options: { readonly lateness?: string } = {},
): Record<"mappingRules" | "rollupRules", object[]> {
  return {
    mappingRules: [{ name: "drop", filter: `__name__:${dropped}`, dropPolicy: "drop_must" }],
    rollupRules: rollups.map((rollup) => {
      const { metric, is, by } = rollup;
      const newName = nameOf(rollup);
      const grouping = by === undefined ? { excludeBy: pods } : { groupBy: by };
      const step = { newName, ...grouping, aggregation: [is === "Total" ? "Sum" : is] };
      return {
        name: newName,
        ...options,
        // Increases are compared exactly. What the default leaves out of a gap is judged by alerts.
        ...(is === "Total" && { gaps: "keep-total" }),
        filter: [`__name__:${metric}`, ...(by ?? []).map((label) => `${label}:*`)].join(" "),
        targets: [{ pipeline: [{ rollup: step }], storagePolicies: [`${windowMillis}ms:2d`] }],
      };
    }),
  };
}

function nameOf({ metric, is }: Rollup): string {
  return `${metric}:${is.toLowerCase()}`;
}

export class PromqlJudge {
  readonly #raw: Prometheus;
  readonly #results: Prometheus;
  readonly #windows: Windows;
  readonly #differences: string[] = [];
  #values = 0;

  constructor(raw: Prometheus, results: Prometheus, windows: Windows) {
    this.#raw = raw;
    this.#results = results;
    this.#windows = windows;
  }

  /**
   * Waits until the aggregator has sent the last window and all originals, and compares.
   *
   * @returns The number of values that were compared.
   * @throws AssertionError with the first difference of each series.
   */
  async judge(aggregatorUrl: string): Promise<number> {
    await eventually("the last window", async () => {
      const { windows } = (await (await fetch(`${aggregatorUrl}/status`)).json()) as {
        windows: { sentUntil: string | null }[];
      };
      const { lastMillis, latenessMillis = 0 } = this.#windows;
      return Date.parse(windows[0]?.sentUntil ?? "") >= lastMillis + latenessMillis;
    });
    for (const rollup of rollups) await this.#judgeRollup(rollup);
    await this.#judgeOriginals();
    const { length } = this.#differences;
    const some = this.#differences.filter((_, index) => index % Math.ceil(length / 40) === 0);
    assert.ok(length === 0, `${length} series differ, such as\n${some.join("\n")}`);
    return this.#values;
  }

  async #judgeRollup(rollup: Rollup): Promise<void> {
    const { metric, is, by } = rollup;
    const grouping = by === undefined ? `without (${pods.join()})` : `by (${by.join()})`;
    const series = `${metric}{${(by ?? []).map((label) => `${label}!=""`).join()}}`;
    const inWindow = `${series}[${this.#windows.stepMillis}ms] offset 1ms`;
    const over = (outer: string, inner: string): string =>
      `${outer} ${grouping} (${inner}_over_time(${inWindow}))`;
    const name = nameOf(rollup);
    const live = `sum ${grouping} (${series} offset 1ms)`;
    if (is === "Sum") return await this.#expect(name, `${name} * 1`, live);

    // Any other result ends with the first window that has neither a sample nor a live series.
    const isThere = `group without () (${live} or ${over("count", "count")})`;
    const [shown, allowed] = await this.#evaluate(`group without () (${name})`, isThere);
    this.#compare(`${name}, whether it has ended`, shown, allowed, (found, wanted) => {
      return found === undefined || wanted !== undefined;
    });
    if (is === "Total") {
      const required = await this.#raw.evaluate(live, this.#windows);
      this.#compare(`${name}, whether it goes on`, shown, required, (found, wanted) => {
        return found !== undefined || wanted === undefined;
      });
      const raw = this.#growthOf(`${series} offset 1ms`);
      const sum = (steps: string): string => `sum ${grouping} (${this.#inWindow(steps)})`;
      return await this.#expect(
        `${name}, growth`,
        `${this.#inWindow(this.#growthOf(name))} > 0`,
        `${sum(raw)} > 0`,
      );
    }
    const expected = {
      Max: over("max", "max"),
      Min: over("min", "min"),
      Count: over("sum", "count"),
      Mean: `${over("sum", "sum")} / ${over("sum", "count")}`,
    }[is];
    await this.#expect(name, `last_over_time(${name}[1ms]) * 1`, expected);
  }

  /**
   * What counters grow by in each short step, by the rule of `increase()`: a fall is a reset. That
   * function itself extrapolates to the edges of its range, and is NaN after one sample that is.
   */
  #growthOf(counters: string): string {
    const step = `${this.#windows.resolutionMillis}ms`;
    const history = `(${counters} >= 0 < Inf)[30m:${step}]`;
    const now = `(last_over_time(${history}) * 1)`;
    const before = `(last_over_time(${history} offset ${step}) * 1)`;
    return `${now} - ${before} >= 0 or ${now} < ${before}`;
  }

  /** Adds up the short steps that end in (start, end]. */
  #inWindow(steps: string): string {
    const { stepMillis, resolutionMillis } = this.#windows;
    return `sum_over_time((${steps})[${stepMillis - 1}ms:${resolutionMillis}ms])`;
  }

  async #judgeOriginals(): Promise<void> {
    const expected = await this.#raw.samples(originals);
    let found: Matrix = new Map();
    // If some never come, the comparison says which.
    await eventually("the originals", async () => {
      found = await this.#results.samples(`{pod!=""}`);
      return [...expected].every(([labels, { size }]) => found.get(labels)?.size === size);
    }).catch(() => undefined);
    this.#compare("samples passed on", found, expected, Object.is);
    // Only here do staleness markers show.
    const steps = { ...this.#windows, stepMillis: this.#windows.resolutionMillis };
    const live = await this.#results.evaluate(originals, steps);
    this.#compare("series passed on", live, await this.#raw.evaluate(originals, steps), Object.is);
  }

  async #expect(what: string, ofResults: string, ofRaw: string): Promise<void> {
    const [found, expected] = await this.#evaluate(ofResults, ofRaw);
    assert.ok(expected.size > 0, `the traffic has nothing for ${ofRaw}`);
    const precision = what.endsWith(":mean") ? 1e-12 : 0;
    this.#compare(what, found, expected, (value, wanted) => {
      if (value === undefined || wanted === undefined) return false;
      if (!Number.isFinite(wanted)) return Object.is(value, wanted);
      const error = precision * Math.abs(wanted);
      return value >= wanted - error && value <= wanted + error;
    });
  }

  #evaluate(ofResults: string, ofRaw: string): Promise<[Matrix, Matrix]> {
    return Promise.all([
      this.#results.evaluate(ofResults, this.#windows),
      this.#raw.evaluate(ofRaw, this.#windows),
    ]);
  }

  #compare(what: string, found: Matrix, expected: Matrix, isRight: Verdict): void {
    for (const labels of new Set([...expected.keys(), ...found.keys()])) {
      const values = found.get(labels);
      const wanted = expected.get(labels);
      const times = new Set([...(wanted?.keys() ?? []), ...(values?.keys() ?? [])]);
      this.#values += times.size;
      const wrong = [...times].filter((at) => !isRight(values?.get(at), wanted?.get(at)));
      if (wrong.length === 0) continue;
      const at = Math.min(...wrong);
      this.#differences.push(
        `${what} {${labels}} at ${at}: ${values?.get(at) ?? "nothing"}, ` +
          `Prometheus has ${wanted?.get(at) ?? "nothing"} (${wrong.length} of ${times.size} differ)`,
      );
    }
  }
}

async function eventually(what: string, isSo: () => Promise<boolean>): Promise<void> {
  await until(120_000, what, async () => (await isSo()) || (await pause(200, undefined)));
}

type Verdict = (found: number | undefined, expected: number | undefined) => boolean;
