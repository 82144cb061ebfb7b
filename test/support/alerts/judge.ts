/**
 * Alerts judge the aggregator. One real Prometheus scrapes a fleet, keeps the raw series and writes
 * them to the replicas. A second one has only what the replicas send. Both evaluate the same rules
 * live, at the same times and with the same query offset. The aggregation rules come from
 * `quoratectl rules suggest`.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ChildProgram } from "../child-program.ts";
import { until } from "../deadline.ts";
import { type Matrix, Prometheus, type PrometheusOptions } from "../prometheus.ts";
import { judgeSamples } from "./deliveries.ts";
import { Fleet, podCount } from "./fleet.ts";
import { ruleFileOf, rulesOf } from "./rules.ts";
import { judgeTotals } from "./totals.ts";
import { compare, type Excuse, excusesOfGap, type Fault, type Span, timesOf } from "./verdicts.ts";

export interface JudgeOptions {
  /** The program of both Prometheus servers. */
  readonly binary: string;
  readonly directory: string;
  /** The interval of scrapes and of evaluations. */
  readonly scrapeSeconds: number;
  readonly rangeSeconds: number;
  /**
   * Seconds that are added to the query offset, for a busy machine. With a margin, totals may trail
   * their inputs by as much, and rates are not judged where the raw timestamps show that Prometheus
   * itself scraped late.
   */
  readonly marginSeconds: number;
  /** Runs `quoratectl`, and returns its output. */
  readonly quoratectl: (words: readonly string[]) => Promise<string>;
  readonly replicaUrls: readonly string[];
  /** Further keys of each `remote_write` entry. */
  readonly remoteWrite: object;
  readonly fleetHost: string;
  /** Further entries of `scrape_configs`. */
  readonly otherJobs?: readonly object[];
  /**
   * Further alerts by name, which the caller judges.
   * @param offset - What must follow each selector.
   */
  readonly otherAlerts?: (offset: string) => Readonly<Record<string, string>>;
  readonly raw?: PrometheusOptions;
  readonly results: PrometheusOptions;
}

interface AggregationRule {
  readonly match: string;
  /** A number of seconds, such as `15s`. */
  readonly interval: string;
}

interface Advice {
  readonly rules: readonly AggregationRule[];
  /** The longest interval of the rules. */
  readonly intervalSeconds: number;
  readonly offsetSeconds: number;
}

/** The fields of the JSON of `quoratectl rules suggest` that are read here. */
interface Suggestions {
  readonly suggestions: readonly { readonly rule: AggregationRule }[];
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
  readonly #movesMillis: number[] = [];
  /** The times in which the changed metric has no rule. */
  readonly #withoutRule: { readonly beginMillis: number; endMillis: number }[] = [];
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
    await applyRules(options, advice.rules);
    const isOld = /version 2\./.test((await ChildProgram.run(binary, ["--version"])).stdout);
    // The path of a rule file decides when its groups are evaluated, so both servers read the same
    // file.
    const rules = rulesOf(rangeSeconds, isOld ? advice.offsetSeconds : 0);
    const others = Object.entries(
      options.otherAlerts?.(isOld ? ` offset ${advice.offsetSeconds}s` : "") ?? {},
    ).map(([name, expr]) => ({ name, kind: "alert" as const, expr, forSeconds: 0, rangeSeconds }));
    await writeFile(join(directory, "live.json"), ruleFileOf([...rules, ...others]));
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

  /**
   * Prometheus 3 stamps an evaluation with the time of its data; with `offset` the stamp is so much
   * later.
   */
  get shiftMillis(): number {
    return this.#isOld ? this.#advice.offsetSeconds * 1_000 : 0;
  }

  /**
   * Waits until a whole range of results of all pods exists. The verdict covers the time from then
   * on.
   */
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
    const beginMillis = await applyRules(this.#options, kept);
    this.#withoutRule.push({ beginMillis, endMillis: Infinity });
  }

  async rollBack(): Promise<void> {
    const { quoratectl } = this.#options;
    await quoratectl(["rules", "rollback", "default", "--propagation-delay=1s"]);
    const endMillis = lastCutover(
      await quoratectl(["rules", "history", "default", "--output=json"]),
    );
    for (const span of this.#withoutRule) span.endMillis = Math.min(span.endMillis, endMillis);
  }

  /** Says that the placement has this cut-over. */
  moveShards(atMillis: number): void {
    this.#movesMillis.push(atMillis);
  }

  /** Fails the scrapes of some pods until the result is disposed of. */
  hidePods(count: number): Disposable {
    const beginMillis = Date.now();
    this.fleet.unreachable = count;
    return {
      [Symbol.dispose]: () => {
        this.fleet.unreachable = 0;
        const endMillis = Date.now();
        const hasIncident = this.fleet.hadIncident(beginMillis, endMillis);
        const gap = { beginMillis, endMillis, share: count / podCount, hasIncident };
        const times = {
          scrapeMillis: this.#options.scrapeSeconds * 1_000,
          windowMillis: this.#advice.intervalSeconds * 1_000,
          rangeMillis: this.#options.rangeSeconds * 1_000,
        };
        this.#excuses.push(...excusesOfGap(gap, times));
      },
    };
  }

  /**
   * Says that the sender reaches no replica until the result is disposed of. Results are then late,
   * but exact.
   */
  withoutSamples(): Disposable {
    const beginMillis = Date.now() - this.#lagMillis;
    return {
      [Symbol.dispose]: () => {
        this.#excuses.push({
          beginMillis,
          endMillis: Date.now(),
          lower: 0,
          upper: 1,
          isLate: true,
        });
      },
    };
  }

  /**
   * Waits until the rules have been evaluated over the data up to now, and compares both servers.
   */
  async verdict(): Promise<{ faults: Fault[]; notes: string[] }> {
    const { binary, scrapeSeconds, rangeSeconds, marginSeconds } = this.#options;
    const { offsetSeconds, rules } = this.#advice;
    const lastMillis = Date.now();
    await pause((offsetSeconds + scrapeSeconds) * 1_000);
    const excuses = [...this.#excuses, ...this.#cutOvers()];
    if (marginSeconds > 0) excuses.push(...(await this.#lateScrapes()));
    const { shiftMillis } = this;
    const ofRules = await compare({
      raw: this.#raw,
      results: this.#results,
      rules: rulesOf(rangeSeconds, shiftMillis / 1_000),
      firstMillis: this.#firstMillis + shiftMillis,
      lastMillis: lastMillis + shiftMillis,
      stepMillis: scrapeSeconds * 1_000,
      delayMillis: (offsetSeconds - marginSeconds) * 1_000,
      lagMillis: this.#lagMillis,
      blindMillis: await this.#blindEvaluations(),
      excuses: excuses.map(({ beginMillis, endMillis, ...rest }) => {
        return {
          ...rest,
          beginMillis: beginMillis + shiftMillis,
          endMillis: endMillis + shiftMillis,
        };
      }),
    });
    const faults = ofRules.faults.map((each) => ({
      ...each,
      atMillis: each.atMillis - shiftMillis,
    }));
    const notes = [`${binary}, query offset ${offsetSeconds} s, rules ${JSON.stringify(rules)}`];
    for (const metric of ["requests_total", changedMetric]) {
      const rule = rules.find(({ match }) => match.includes(metric)) ?? assert.fail(metric);
      const { totals, inputs } = await this.#judgeCounters(metric, rule, lastMillis);
      faults.push(...totals.faults, ...inputs.faults);
      notes.push(`${metric}: ${totals.count} results, ${inputs.count} pass-through samples`);
    }
    faults.sort((one, other) => one.atMillis - other.atMillis);
    return { faults, notes: [...notes, ...ofRules.notes] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fleet[Symbol.dispose]();
    await Promise.all([this.#raw, this.#results].map((each) => each[Symbol.asyncDispose]()));
  }

  get #lagMillis(): number {
    return (this.#advice.intervalSeconds + this.#options.scrapeSeconds) * 1_000;
  }

  /**
   * The receiver must have the totals of a metric while it has a rule, and otherwise its input
   * series.
   */
  async #judgeCounters(metric: string, { interval }: AggregationRule, lastMillis: number) {
    const selector = (instance: string): string =>
      `{__name__=~"${metric}(_bucket|_count|_sum)?",instance${instance}}`;
    // Read first, since a result in a gap is right only by the scrape that ends the gap.
    const received = await this.#results.samples(selector('=~"|quorate-late-."'));
    const scraped = await this.#raw.samples(selector('!=""'));
    const withoutRule = metric === changedMetric ? this.#withoutRule : [];
    const firstMillis = this.#firstMillis;
    const marginMillis = this.#options.marginSeconds * 1_000;
    const totals = judgeTotals(scraped, received, {
      ...{ firstMillis, lastMillis, marginMillis, withoutRule, movesMillis: this.#movesMillis },
      windowMillis: Number.parseInt(interval, 10) * 1_000,
      scrapeMillis: this.#options.scrapeSeconds * 1_000,
    });
    // A replica that stalls learns late of a change.
    const stalls = withoutRule.map((each) => ({
      ...each,
      endMillis: each.beginMillis + marginMillis,
    }));
    const passed: Matrix = new Map(
      [...scraped].map(([labels, values]) => {
        return [labels, new Map([...values].filter(([at]) => isIn(withoutRule, at)))];
      }),
    );
    const others = await this.#results.samples(selector('!~"|quorate-late-."'));
    const inputs = judgeSamples(passed, others, (at) => {
      return at >= firstMillis && at <= lastMillis && !isIn(stalls, at);
    });
    return { totals, inputs };
  }

  async #blindEvaluations(): Promise<number[]> {
    const all = await timesOf(this.#raw, "evaluated");
    const withRate = await timesOf(this.#raw, "job:requests:rate");
    const rangeMillis = this.#options.rangeSeconds * 1_000;
    return [...all].filter((at) => {
      const endMillis = at - this.shiftMillis;
      return !withRate.has(at) && this.fleet.hadIncident(endMillis - rangeMillis, endMillis);
    });
  }

  /** What the manual says of `rate()` over a range that spans a cut-over. */
  #cutOvers(): Excuse[] {
    const { rangeSeconds, marginSeconds } = this.#options;
    const windowMillis = this.#advice.intervalSeconds * 1_000;
    const excuse = (beginMillis: number, lower: number, upper: number): Excuse => {
      const endMillis = beginMillis + (rangeSeconds + marginSeconds) * 1_000 + windowMillis;
      return { metric: changedMetric, beginMillis, endMillis, lower, upper };
    };
    return this.#withoutRule.flatMap(({ beginMillis, endMillis }) => [
      // Of the four windows in a range, the old and the new series may each lack or repeat one. A
      // new total may also begin with an empty window.
      excuse(beginMillis, 2 / 4, 6 / 4),
      excuse(endMillis, 1 / 4, 6 / 4),
      // A total that moves when it is little older than a window restarts with an extra 0.
      ...this.#movesMillis
        .filter((at) => at > endMillis && at <= endMillis + 3 * windowMillis)
        .map((at) => excuse(at, 0.84, 1)),
    ]);
  }

  /** The times at which the machine was too busy for Prometheus to scrape on time. */
  async #lateScrapes(): Promise<Excuse[]> {
    const scrapeMillis = this.#options.scrapeSeconds * 1_000;
    const durations = await this.#raw.samples("scrape_duration_seconds");
    return [...durations.values()].flatMap((values) =>
      [...values].flatMap(([at, seconds], index, all) => {
        const before = all[index - 1]?.[0] ?? at;
        if (at - before + seconds * 1_000 < 1.5 * scrapeMillis) return [];
        const endMillis = at + (seconds + this.#options.rangeSeconds) * 1_000 + this.#lagMillis;
        return { beginMillis: before, endMillis, lower: 0, upper: Infinity };
      }),
    );
  }
}

async function suggest(options: JudgeOptions, fleet: Fleet): Promise<Advice> {
  const { directory, scrapeSeconds, rangeSeconds, marginSeconds } = options;
  const series = join(directory, "series.txt");
  const expressions = join(directory, "alerts.json");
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

/** Replaces all rules. @returns The time of the cut-over. */
export async function applyRules(
  options: Pick<JudgeOptions, "directory" | "quoratectl">,
  rules: readonly object[],
): Promise<number> {
  const file = join(options.directory, "rules.json");
  await writeFile(file, JSON.stringify({ rules }));
  const words = [
    "rules",
    "apply",
    "-f",
    file,
    "--prune",
    "--propagation-delay=1s",
    "--output=json",
  ];
  return lastCutover(await options.quoratectl(words));
}

/** @param json - What `rules apply` or `rules history` has printed. */
function lastCutover(json: string): number {
  const versions = JSON.parse(json) as readonly { readonly cutoverMillis: number }[];
  return Math.max(...versions.map(({ cutoverMillis }) => cutoverMillis));
}

function isIn(spans: readonly Span[], atMillis: number): boolean {
  return spans.some(
    ({ beginMillis, endMillis }) => atMillis >= beginMillis && atMillis < endMillis,
  );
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
