/**
 * What the aggregator costs on a mix as Prometheus sends it, beside vmagent or another release. All contenders of a
 * row get the same requests at the same time. A row fails unless each has passed on every sample
 * and sent every sum.
 */
import { setTimeout as pause } from "node:timers/promises";
import { Mix, type MixRequest, mixSelectors } from "../../support/traffic/mix.ts";
import { cpuSeconds, memoryOf } from "../process-usage.ts";
import { digits } from "../table.ts";
import { post, type Row, tableOf } from "./aggregator-bench.ts";
import {
  type Layout,
  otherRelease,
  podLabels,
  startReplicas,
  startVmagent,
  vmagent,
} from "./contenders.ts";

/** A window of a minute has four scrapes of 15 s. */
const windowScrapes = 4;
const waitMillis = 60_000;

interface Case {
  readonly series: number;
  readonly rules: keyof typeof mixSelectors;
  readonly requestSamples: number;
  /** Whether a pair is compared with one instance, instead of one instance with vmagent. */
  readonly isPair: boolean;
  /** The `prometheus_replica` of each scraper. They share `series`, and read the same targets. */
  readonly scrapers?: readonly string[];
  /** How many windows warm up, and how many are measured. */
  readonly windows: readonly [warm: number, measured: number];
}

/** Yields a table for each case whose name contains one of `parts`, or for all if there is none. */
export async function* measureMix(
  series: number,
  parts: readonly string[],
): AsyncGenerator<string> {
  // At 10^5 series, four windows have the 1,500,000 samples after which a checkpoint is made.
  const windows = otherRelease === undefined ? ([2, 4] as const) : ([1, 3] as const);
  const usual: Case = { series, rules: 1, requestSamples: 2_000, isPair: false, windows };
  const cases: Record<string, Case> = {
    "mix-1-rule": usual,
    "mix-30-rules": { ...usual, rules: 30 },
    "mix-300-rules": { ...usual, rules: 300 },
    "mix-requests-of-500": { ...usual, requestSamples: 500 },
    "mix-lone-scraper": { ...usual, scrapers: ["prometheus-k8s-0"] },
    "mix-two-scrapers": { ...usual, scrapers: ["prometheus-k8s-0", "prometheus-k8s-1"] },
    "mix-pair": { ...usual, isPair: true },
    "mix-large": { ...usual, series: 10 * series, windows: [1, 2] },
  };
  const chosen = Object.entries(cases).filter(
    ([name]) => parts.length === 0 || parts.some((part) => name.includes(part)),
  );
  if (chosen.length === 0)
    throw new Error(
      `Cannot find the row ${parts.join()}: there are ${Object.keys(cases).join(", ")}`,
    );
  for (const [name, each] of chosen) {
    const peer = otherRelease === undefined ? "vmagent" : "other release";
    const names = each.isPair ? ["a pair", "one instance"] : ["aggregator", peer];
    yield tableOf(`${name}, ${digits(each.series)} series`, await measure(each), names);
  }
}

async function measure(row: Case): Promise<Row[]> {
  const { series, rules, requestSamples, isPair, scrapers, windows } = row;
  // Fewer than 10^6 series are scraped more often, so that a row takes a minute and not six.
  const scrapeMillis = 250 * Math.ceil(Math.min(15_000, series / 50) / 250);
  const interval = `${(windowScrapes * scrapeMillis) / 1_000}s`;
  // Contenders that do not deduplicate remove the label too, so that all have the same sums to send.
  const without = scrapers === undefined ? podLabels : [...podLabels, "prometheus_replica"];
  const all = mixSelectors[rules].map((match, at) => {
    return { name: `rule-${at}`, match, interval, without };
  });
  const mixes = scrapers?.map(
    (name) => new Mix(series / scrapers.length, requestSamples, 8, { prometheus_replica: name }),
  ) ?? [new Mix(series, requestSamples)];
  const setup = { rules: { rules: all.map((rule) => ({ ...rule, type: "counter" })) } };
  const peerRules = all.map((rule) => ({ ...rule, keep_metric_names: true }));
  await using pair = isPair ? await startReplicas(2, "send", setup) : undefined;
  await using alone = await startReplicas(1, "send", setup);
  await using peer = isPair ? undefined : await startPeer(setup, peerRules);
  const layouts = [pair, alone, peer].filter((each) => each !== undefined);
  const sender = new Sender(mixes, layouts, scrapeMillis);
  const seconds = () => Promise.all(layouts.map(({ pids }) => cpuSeconds(pids)));
  const [warm, measured] = windows;
  await sender.scrape(warm * windowScrapes);
  const before = await seconds();
  const samplesBefore = sender.samples;
  sender.slowestMillis.fill(0);
  await sender.scrape(measured * windowScrapes);
  // vmagent sends nothing for its first window, which is incomplete, and the next result has none
  // before it.
  const problems = () =>
    layouts.flatMap((each) => problemOf(each, mixes[0] as Mix, warm + measured - 2) ?? []);
  // The last window may wait for the lateness of 15 s, and closes only while samples come.
  for (let millis = 0; problems().length > 0; millis += scrapeMillis) {
    if (millis > 30_000) throw new Error(`Cannot compare: ${problems().join("; ")}`);
    await sender.scrape(1);
  }
  await sender.finish();
  const samples = sender.samples - samplesBefore;
  const memory = await Promise.all(layouts.map(({ pids }) => memoryOf(pids)));
  return [
    [
      "us a sample",
      (await seconds()).map((all, at) => ((all - (before[at] ?? 0)) * 1e6) / samples),
    ],
    ["slowest response, ms", sender.slowestMillis],
    ["resident MB", memory.map(({ residentBytes }) => residentBytes / 1e6)],
    // A request that is repeated after status 503 may have been taken the first time.
    ["samples passed on twice", layouts.map(({ receiver }) => receiver.samples - sender.passed)],
  ];
}

async function startPeer(
  setup: Parameters<typeof startReplicas>[2],
  vmagentRules: readonly object[],
): Promise<Layout | undefined> {
  if (otherRelease !== undefined)
    return await startReplicas(1, "send", { ...setup, release: otherRelease });
  return vmagent === undefined
    ? undefined
    : await startVmagent(vmagent, "aggregator", vmagentRules);
}

/**
 * Returns undefined if the receiver has exactly the sums of the mix, and those that grow have risen
 * that often.
 */
function problemOf(
  { name, receiver: { sums } }: Layout,
  mix: Mix,
  rises: number,
): string | undefined {
  const { all, growing } = mix.sums;
  const risen = [...sums.values()].filter((sum) => sum.rises >= rises).length;
  if (sums.size === all && risen === growing) return undefined;
  return `${name} has sent ${sums.size} sums, of which ${risen} rose ${rises} times, instead of ${all} and ${growing}`;
}

/** Sends the mix of each scraper at the pace of its scrapes, or as fast as the slowest contender responds. */
class Sender {
  samples = 0;
  /** How many of the samples must pass through. */
  passed = 0;
  /** The slowest response of each layout. */
  readonly slowestMillis: number[];
  readonly #mixes: readonly Mix[];
  readonly #layouts: readonly Layout[];
  readonly #scrapeMillis: number;
  /** The last request of each queue of each scraper. */
  readonly #queues = new Map<string, Promise<unknown>>();
  #requests = 0;

  constructor(mixes: readonly Mix[], layouts: readonly Layout[], scrapeMillis: number) {
    this.slowestMillis = layouts.map(() => 0);
    this.#mixes = mixes;
    this.#layouts = layouts;
    this.#scrapeMillis = scrapeMillis;
  }

  async scrape(times: number): Promise<void> {
    for (let left = times; left > 0; left -= 1) {
      const startMillis = Date.now();
      await Promise.all(this.#mixes.map((mix, scraper) => this.#scrape(mix, scraper, startMillis)));
    }
  }

  async #scrape(mix: Mix, scraper: number, startMillis: number): Promise<void> {
    const clock = (share: number): number => startMillis + share * this.#scrapeMillis;
    const reach = (share: number) => pause(Math.max(0, clock(share) - Date.now()));
    // The scrapers of a pair read a target at different times.
    for (const request of mix.scrape((share) => clock(share - scraper / 4))) {
      await reach(request.share);
      await this.#send(request, scraper);
    }
    await reach(1);
  }

  /** Sends what is left, and waits until the receivers have all samples that pass through. */
  async finish(): Promise<void> {
    for (const [scraper, mix] of this.#mixes.entries())
      for (const request of mix.rest()) await this.#send(request, scraper);
    await Promise.all(this.#queues.values());
    for (const { name, receiver } of this.#layouts) {
      const endMillis = performance.now() + waitMillis;
      while (receiver.samples < this.passed && performance.now() < endMillis) await pause(50);
      if (receiver.samples < this.passed)
        throw new Error(
          `Cannot compare: ${name} has passed on ${receiver.samples} samples instead of ${this.passed}`,
        );
    }
  }

  /**
   * Resolves when the request is under way.
   * @throws What the request before it in its queue has thrown
   */
  async #send(request: MixRequest, scraper: number): Promise<void> {
    const { body, samples, passed } = request;
    const queue = `${scraper} ${request.queue}`;
    await this.#queues.get(queue);
    this.samples += samples;
    this.passed += passed;
    const turn = this.#requests++;
    const sentMillis = performance.now();
    const slowest = this.slowestMillis;
    const sent = Promise.all(
      this.#layouts.map(async ({ urls }, at) => {
        await post(`${urls[turn % urls.length]}/api/v1/write`, body, {
          "content-encoding": "snappy",
        });
        slowest[at] = Math.max(slowest[at] ?? 0, performance.now() - sentMillis);
      }),
    );
    sent.catch(() => undefined);
    this.#queues.set(queue, sent);
  }
}
