/**
 * Alerts judge the aggregator. One real Prometheus scrapes a fleet, keeps the raw series and writes them to the
 * replicas. A second one has only what the replicas send. Both evaluate the same rules live, at the same times and
 * with the same query offset. The aggregation rules come from `quoratectl rules suggest`.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ChildProgram } from "../child-program.ts";
import { until } from "../deadline.ts";
import { Prometheus, type PrometheusOptions } from "../prometheus.ts";
import { Fleet, podCount } from "./fleet.ts";
import { type Rule, ruleFileOf, rulesOf } from "./rules.ts";
import { type Check, compare, type Fault } from "./verdicts.ts";

export interface JudgeOptions {
  /** The program of both Prometheus servers. */
  readonly binary: string;
  readonly directory: string;
  /** The interval of scrapes and of evaluations. */
  readonly scrapeSeconds: number;
  readonly rangeSeconds: number;
  /**
   * Seconds that are added to the query offset, for a busy machine. With a margin, rates are not judged where the
   * raw timestamps show that Prometheus itself scraped late.
   */
  readonly marginSeconds: number;
  /** Runs `quoratectl`, and returns its output. */
  readonly quoratectl: (words: readonly string[]) => Promise<string>;
  readonly replicaUrls: readonly string[];
  /** Further keys of each `remote_write` entry. */
  readonly remoteWrite: object;
  readonly fleetHost: string;
  /** Further entries of `scrape_configs`, which no alert reads. */
  readonly otherJobs?: readonly object[];
  readonly raw?: PrometheusOptions;
  readonly results: PrometheusOptions;
}

interface Excuse {
  readonly checks: readonly Check[];
  /** Only rules that read this metric are excused. */
  readonly metric: string;
  readonly beginMillis: number;
  readonly endMillis: number;
}

interface Advice {
  readonly rules: readonly object[];
  readonly intervalSeconds: number;
  readonly offsetSeconds: number;
}

/** The fields of the JSON of `quoratectl rules suggest` that are read here. */
interface Suggestions {
  readonly suggestions: readonly { readonly rule: object }[];
  readonly queryOffsetSeconds: number;
  readonly withOffset?: { readonly queryOffsetSeconds: number };
}

/** The metric whose rule {@link Judge.changeRules} removes. */
const changedMetric = "classic_seconds";
const waitMillis = 300_000;

export class Judge implements AsyncDisposable {
  readonly fleet: Fleet;
  readonly #options: JudgeOptions;
  readonly #advice: Advice;
  readonly #raw: Prometheus;
  readonly #results: Prometheus;
  readonly #isOld: boolean;
  readonly #excuses: Excuse[] = [];
  readonly #restartsMillis: number[] = [];
  #firstMillis = Infinity;

  private constructor(
    options: JudgeOptions,
    parts: { fleet: Fleet; advice: Advice; raw: Prometheus; results: Prometheus; isOld: boolean },
  ) {
    this.#options = options;
    this.fleet = parts.fleet;
    this.#advice = parts.advice;
    this.#raw = parts.raw;
    this.#results = parts.results;
    this.#isOld = parts.isOld;
  }

  /** Applies the suggested rules and starts both servers. The replicas must be running. */
  static async start(options: JudgeOptions): Promise<Judge> {
    const { binary, directory, rangeSeconds } = options;
    const fleet = await Fleet.start(options.fleetHost);
    const advice = await suggest(options, fleet);
    await apply(options, advice.rules);
    const isOld = /version 2\./.test((await ChildProgram.run(binary, ["--version"])).stdout);
    // The path of a rule file decides when its groups are evaluated, so both servers read the same file.
    const rules = rulesOf(rangeSeconds, isOld ? advice.offsetSeconds : 0);
    await writeFile(join(directory, "live.json"), ruleFileOf(rules));
    const flags = isOld ? ["--enable-feature=native-histograms"] : [];
    const common = commonConfiguration(options, advice, isOld);
    const [results, raw] = await Promise.all([
      Prometheus.start(common, { binary, flags, ...options.results }),
      Prometheus.start(
        { ...common, ...senderConfiguration(options, fleet, isOld) },
        { binary, flags, ...options.raw },
      ),
    ]);
    return new Judge(options, { fleet, advice, raw, results, isOld });
  }

  /** The Prometheus that scrapes, and the one that receives what the replicas send. */
  get servers(): { readonly raw: Prometheus; readonly results: Prometheus } {
    return { raw: this.#raw, results: this.#results };
  }

  /** Waits until a whole range of results of all pods exists. The verdict covers the time from then on. */
  async warmUp(): Promise<void> {
    const query = `count(up{job="shop"}) == ${podCount} and on () requests_total{instance=""}`;
    await until(waitMillis, "the first results", async () => {
      const now = Date.now();
      const steps = { firstMillis: now, lastMillis: now, stepMillis: 1_000 };
      return (await this.#results.evaluate(query, steps)).size > 0 || pause(500, undefined);
    });
    this.#firstMillis = Date.now() + this.#options.rangeSeconds * 1_000;
    await pause(this.#firstMillis - Date.now());
  }

  /** Changes the replicas in `remote_write`. */
  async sendTo(replicaUrls: readonly string[]): Promise<void> {
    await this.#raw.reload({
      ...commonConfiguration(this.#options, this.#advice, this.#isOld),
      ...senderConfiguration({ ...this.#options, replicaUrls }, this.fleet, this.#isOld),
    });
  }

  /** Removes the rule of one metric, so that its input series come back. */
  async changeRules(): Promise<void> {
    const kept = this.#advice.rules.filter((rule) => !JSON.stringify(rule).includes(changedMetric));
    await this.#cutOver(() => apply(this.#options, kept));
  }

  async rollBack(): Promise<void> {
    await this.#cutOver(() => {
      return this.#options.quoratectl(["rules", "rollback", "default", "--propagation-delay=1s"]);
    });
  }

  /** Says that shards move. The manual states that `rate()` can then be too low for a total whose rule has just begun. */
  moveShards(atMillis: number): void {
    this.#restartsMillis.push(atMillis + this.#advice.intervalSeconds * 1_000);
    this.#excuses.push({
      checks: ["live rate"],
      metric: changedMetric,
      beginMillis: atMillis,
      endMillis: atMillis,
    });
  }

  /** Says that samples do not reach the replicas until the result is disposed of, which excuses some checks. */
  withoutSamples(checks: readonly Check[]): Disposable {
    const beginMillis = Date.now() - this.#lagMillis;
    return {
      [Symbol.dispose]: () => {
        const endMillis = Date.now() + this.#lagMillis;
        this.#excuses.push({ checks, metric: "", beginMillis, endMillis });
      },
    };
  }

  /** Waits until the rules have been evaluated over the data up to now, and compares both servers. */
  async verdict(): Promise<{ faults: Fault[]; notes: string[] }> {
    const { scrapeSeconds, rangeSeconds, marginSeconds } = this.#options;
    const { offsetSeconds } = this.#advice;
    const lastMillis = Date.now();
    await pause((offsetSeconds + scrapeSeconds) * 1_000);
    const excuses = [...this.#excuses, ...(marginSeconds > 0 ? await this.#lateScrapes() : [])];
    // Prometheus 3 stamps an evaluation with the time of its data; with `offset` the stamp is later.
    const shiftMillis = this.#isOld ? offsetSeconds * 1_000 : 0;
    const isExcused = (check: Check, rule: Rule, atMillis: number): boolean =>
      excuses.some(({ checks, metric, beginMillis, endMillis }) => {
        const at = atMillis - shiftMillis;
        const isWithin = at >= beginMillis && at <= endMillis + rule.memorySeconds * 1_000;
        return isWithin && checks.includes(check) && rule.expr.includes(metric);
      });
    const { faults, notes } = await compare({
      raw: this.#raw,
      results: this.#results,
      rules: rulesOf(rangeSeconds, shiftMillis / 1_000),
      firstMillis: this.#firstMillis + shiftMillis,
      lastMillis: lastMillis + shiftMillis,
      stepMillis: scrapeSeconds * 1_000,
      delayMillis: (offsetSeconds - marginSeconds) * 1_000,
      lagMillis: this.#lagMillis,
      restartsMillis: this.#restartsMillis,
      isExcused,
    });
    const setting = `${this.#options.binary}, query offset ${offsetSeconds} s`;
    return {
      faults: faults.map((each) => ({ ...each, atMillis: each.atMillis - shiftMillis })),
      notes: [`${setting}, rules ${JSON.stringify(this.#advice.rules)}`, ...notes],
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fleet[Symbol.dispose]();
    await Promise.all([this.#raw, this.#results].map((each) => each[Symbol.asyncDispose]()));
  }

  get #lagMillis(): number {
    return (this.#advice.intervalSeconds + this.#options.scrapeSeconds) * 1_000;
  }

  /** The manual states that a range that spans a cut-over holds both the old and the new series. */
  async #cutOver(change: () => Promise<unknown>): Promise<void> {
    const beginMillis = Date.now();
    await change();
    // The propagation delay, the wait for a window to begin, and that window.
    const endMillis = Date.now() + 1_000 + 2 * this.#advice.intervalSeconds * 1_000;
    const checks = ["alert", "peak", "live rate"] as const;
    this.#excuses.push({ checks, metric: changedMetric, beginMillis, endMillis });
  }

  /** The times at which the machine was too busy for Prometheus to scrape on time. */
  async #lateScrapes(): Promise<Excuse[]> {
    const scrapeMillis = this.#options.scrapeSeconds * 1_000;
    const durations = await this.#raw.samples("scrape_duration_seconds");
    return [...durations.values()].flatMap((values) =>
      [...values].flatMap(([at, seconds], index, all) => {
        const before = all[index - 1]?.[0] ?? at;
        if (at - before + seconds * 1_000 < 1.5 * scrapeMillis) return [];
        const endMillis = at + seconds * 1_000 + this.#lagMillis;
        return { checks: ["peak", "live rate"], metric: "", beginMillis: before, endMillis };
      }),
    );
  }
}

async function suggest(options: JudgeOptions, fleet: Fleet): Promise<Advice> {
  const { directory, scrapeSeconds, rangeSeconds, marginSeconds } = options;
  const [series, expressions] = [join(directory, "series.txt"), join(directory, "alerts.json")];
  await writeFile(series, fleet.listSeries());
  await writeFile(expressions, ruleFileOf(rulesOf(rangeSeconds)));
  const intervalSeconds = rangeSeconds / 4;
  const ask = async (offsetSeconds: number): Promise<Suggestions> => {
    const output = await options.quoratectl([
      ...[
        "rules",
        "suggest",
        `--series=${series}`,
        `--expressions=${expressions}`,
        "--output=json",
      ],
      ...[`--scrape-interval=${scrapeSeconds}s`, `--interval=${intervalSeconds}s`],
      ...(offsetSeconds === 0 ? [] : [`--rule-query-offset=${offsetSeconds}s`]),
    ]);
    return JSON.parse(output) as Suggestions;
  };
  const plain = await ask(0);
  const { suggestions, queryOffsetSeconds } = plain.withOffset
    ? await ask(plain.withOffset.queryOffsetSeconds)
    : plain;
  const suggested = suggestions.map(({ rule }) => rule);
  const text = JSON.stringify(suggested);
  for (const metric of ["requests_total", "workers", changedMetric])
    assert.ok(text.includes(metric), `No rule for ${metric} in ${text}`);
  // A list of series cannot hold a native histogram, so its rule is written here.
  const native = { match: "native_seconds", by: ["job"], interval: `${intervalSeconds}s` };
  const offsetSeconds = queryOffsetSeconds + marginSeconds;
  return { rules: [...suggested, native], intervalSeconds, offsetSeconds };
}

async function apply({ directory, quoratectl }: JudgeOptions, rules: readonly object[]) {
  const file = join(directory, "rules.json");
  await writeFile(file, JSON.stringify({ rules }));
  await quoratectl(["rules", "apply", "-f", file, "--prune", "--propagation-delay=1s"]);
}

function commonConfiguration(options: JudgeOptions, advice: Advice, isOld: boolean): object {
  const interval = `${options.scrapeSeconds}s`;
  const offset = isOld ? {} : { rule_query_offset: `${advice.offsetSeconds}s` };
  return {
    global: { scrape_interval: interval, evaluation_interval: interval, ...offset },
    rule_files: [join(options.directory, "live.json")],
  };
}

function senderConfiguration(options: JudgeOptions, fleet: Fleet, isOld: boolean): object {
  const native = isOld ? {} : { scrape_native_histograms: true };
  return {
    scrape_configs: [
      { job_name: "shop", static_configs: fleet.targets, ...native },
      ...(options.otherJobs ?? []),
    ],
    remote_write: options.replicaUrls.map((url) => ({
      url: `${url}/api/v1/write`,
      send_native_histograms: true,
      // The second server computes its own alerts and recorded series.
      write_relabel_configs: [
        { source_labels: ["__name__"], regex: "ALERTS.*|evaluated|.*:.*", action: "drop" },
      ],
      ...options.remoteWrite,
    })),
  };
}
