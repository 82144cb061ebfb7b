/**
 * What one kind of sample costs, beside the vmagent that VMAGENT_BINARY names. Both get the same
 * requests at the same time, four at once, as fast as the slower one responds. Figures are of the
 * whole process, and the aggregator writes its journal.
 */
import { once } from "node:events";
import { request } from "node:http";
import { connect } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { untilExactly } from "../../support/deadline.ts";
import { cpuSeconds, memoryOf } from "../process-usage.ts";
import { digits, layOut } from "../table.ts";
import {
  type Contender,
  dedupMillis,
  keptSeries,
  startAggregator,
  startVmagent,
  summed,
  vmagent,
} from "./contenders.ts";
import { requestSeries, SeriesLoad } from "./series-load.ts";

const parallelRequests = 4;
const waitMillis = 600_000;
/**
 * An aggregator makes a checkpoint after 1,500,000 samples, so a row that measures this many
 * includes one.
 */
const checkpointSamples = 1_600_000;
/** V8 gives back what a start has used only after some time without work. */
const idleMillis = 30_000;

/** The aggregator's figure, and vmagent's if it has one. */
export type Row = readonly [title: string, figures: readonly number[]];

/** How the series of a load get to a contender. */
interface Delivery {
  /** Called before each scrape. */
  prepare?(scrape: number): void;
  body(request: number, scrape: number): Uint8Array;
  send(to: Contender, body: Uint8Array): Promise<void>;
  /** How many samples it has finished with. */
  done(of: Contender): number | Promise<number>;
}

/** Measures each number of series and yields its table. */
export async function* measureAggregator(counts: readonly number[]): AsyncGenerator<string> {
  let smaller: { readonly count: number; readonly bytes: readonly number[] } | undefined;
  for (const count of counts) {
    const load = new SeriesLoad(summed, count);
    const { rows, bytes } = await measureSums(load);
    const { count: fewer, bytes: before } = (smaller ??= { count, bytes });
    const further = bytes.map((all, at) => (all - (before[at] ?? 0)) / (count - fewer));
    if (count > fewer) rows.push(["bytes a further series", further]);
    if (count === counts[0])
      rows.push(
        await measurePassing(count),
        await measureStatsd(load),
        await measureOtlp(load),
        await measureChurn(load),
        ...(await measureIdle(load)),
      );
    yield tableOf(`one metric, ${digits(count)} series`, rows);
  }
  // Each of the four shard sets gets as many series as the first table has.
  const count = 4 * (counts[0] ?? 0);
  yield tableOf(
    `one metric, ${digits(count)} series`,
    await measureRouting(new SeriesLoad(summed, count)),
  );
}

/** Measures one instance with so many series that only a few scrapes are affordable. */
export async function measureLargeMetric(count: number): Promise<string> {
  const load = new SeriesLoad(summed, count);
  await using aggregator = await startAggregator("drop", [`--max-series=${2 * count}`]);
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const run = new Run(load, aggregator, peer);
  const scrape = async (times: number): Promise<readonly number[]> => {
    process.stderr.write(`${times} scrapes of ${digits(count)} series\n`);
    return await run.scrape(times, remoteWrite(load));
  };
  const fresh = await scrape(1);
  await scrape(1);
  run.slowestMillis.fill(0);
  const known = await scrape(8);
  const memory = await Promise.all(run.contenders.map(({ pid }) => memoryOf([pid])));
  const killedMillis = performance.now();
  await aggregator.restart();
  return tableOf(`one metric, ${digits(count)} series`, [
    ["us a sample of a known series", known],
    ["us a new series", fresh],
    ["peak memory, MiB", memory.map(({ residentBytesMax }) => residentBytesMax / 2 ** 20)],
    ["slowest response, ms", run.slowestMillis],
    ["restart after a kill, s", [(performance.now() - killedMillis) / 1_000]],
  ]);
}

/**
 * Thins series to one sample in four, beside passing them through, and beside vmagent's
 * deduplication. The timestamps are 15 s apart, and the scrapes come four in each of vmagent's
 * intervals, if the machine keeps up.
 */
export async function measureThinning(count: number): Promise<string> {
  const load = new SeriesLoad("grpc_server_handled_total", count);
  const scrapes = 8;
  const measure = async (contender: Contender | undefined, isPaced = false) => {
    if (contender === undefined) return [];
    const run = new Run(load, contender);
    const firstMillis = Date.now() - 15_000 * (4 + scrapes);
    const delivery: Delivery = {
      ...remoteWrite(load),
      body: (index, scrape) =>
        load.remoteWrite(index, scrape, false, firstMillis + 15_000 * scrape),
      // A response means that the samples are taken. What is sent later is waited for below.
      done: () => Infinity,
    };
    const scrapeAll = async (times: number): Promise<void> => {
      for (let left = times; left > 0; left -= 1)
        await Promise.all([run.scrape(1, delivery), pause(isPaced ? dedupMillis / 4 : 0)]);
      for (let sent = -1; sent !== contender.sent(); await pause(2_000)) sent = contender.sent();
    };
    await scrapeAll(4);
    const [seconds, sent] = [await cpuSeconds([contender.pid]), contender.sent()];
    await scrapeAll(scrapes);
    return [
      (((await cpuSeconds([contender.pid])) - seconds) * 1e6) / (scrapes * count),
      (await memoryOf([contender.pid])).residentBytesMax / count,
      (4 * (contender.sent() - sent)) / (scrapes * count),
    ];
  };
  const measureOwn = async (rules: object) => {
    await using aggregator = await startAggregator("send", [], rules);
    return await measure(aggregator);
  };
  const passing = await measureOwn({ rules: [] });
  // An exception by a label makes the aggregator read all labels of every series.
  const except = ["up", '{job="fast"}'];
  const thinning = await measureOwn({ thinning: [{ interval: "1m", except }] });
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent, "thinner");
  const deduplicating = await measure(peer, true);
  const titles = ["us a sample", "peak resident bytes a series", "samples sent of four"];
  const beside = (others: readonly number[], name: string): string =>
    tableOf(
      `thinning, ${digits(count)} series`,
      titles.map((title, at) => [title, [thinning[at] ?? Number.NaN, others[at] ?? Number.NaN]]),
      ["thinned", name],
    );
  return beside(passing, "passed on") + beside(deduplicating, "vmagent");
}

export function tableOf(
  heading: string,
  rows: readonly Row[],
  names: readonly string[] = ["aggregator", "vmagent"],
): string {
  const columns = [...names, "ratio"].map((title) => {
    return { title, align: "right" as const };
  });
  const lines = rows.map(([title, [ours = Number.NaN, theirs = Number.NaN]]) => {
    return { cells: [title, ...[ours, theirs, ours / theirs].map(digits)] };
  });
  return `\n${layOut([{ title: heading, align: "left" }, ...columns], lines)}`;
}

async function measureSums(load: SeriesLoad): Promise<{ rows: Row[]; bytes: readonly number[] }> {
  await using aggregator = await startAggregator("drop");
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const run = new Run(load, aggregator, peer);
  const inOrder = remoteWrite(load);
  const fresh = await run.scrape(1, inOrder);
  const slowestAtFirst = [...run.slowestMillis];
  run.slowestMillis.fill(0);
  await run.scrape(2, inOrder);
  const known = await run.measure(10, inOrder);
  const shuffled = await run.measure(4, remoteWrite(load, true));
  const bytes = await run.residentBytes();
  const killedMillis = performance.now();
  await aggregator.restart();
  const rows: Row[] = [
    ["us a sample of a known series", known],
    ["the same, requests shuffled", shuffled],
    ["us a new series", fresh],
    ["resident bytes a series", bytes.map((all) => all / run.series)],
    ["slowest response, ms", run.slowestMillis],
    ["the same, in the first scrape", slowestAtFirst],
    ["restart after a kill, s", [(performance.now() - killedMillis) / 1_000]],
  ];
  return { rows, bytes };
}

async function measureIdle(load: SeriesLoad): Promise<readonly Row[]> {
  await using aggregator = await startAggregator("drop");
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const run = new Run(load, aggregator, peer);
  const megabytes = async () => (await run.residentBytes()).map((bytes) => bytes / 1e6);
  return [
    ["resident MB when ready", await megabytes()],
    ["the same, after 30 s of idling", await pause(idleMillis).then(megabytes)],
  ];
}

async function measurePassing(count: number): Promise<Row> {
  const load = new SeriesLoad("grpc_server_handled_total", count);
  await using aggregator = await startAggregator("send");
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const delivery: Delivery = { ...remoteWrite(load), done: (of) => of.sent() };
  return ["us a sample passed on", await new Run(load, aggregator, peer).whenWarm(delivery)];
}

/**
 * Measures a router beside vmagent's `shardByURL`, and the busiest of its shard sets beside one
 * instance alone.
 */
async function measureRouting(load: SeriesLoad): Promise<readonly Row[]> {
  await using alone = await startAggregator("drop");
  await using router = await alone.startRouter();
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent, "router");
  const run = new Run(load, alone, router, peer);
  const secondsOfSets = () => Promise.all(router.shardSets.map(({ pid }) => cpuSeconds([pid])));
  // V8 compiles the code that runs once for each part only after thousands of parts.
  await run.scrape(24, remoteWrite(load));
  // A shard set makes one checkpoint in this many scrapes.
  const before = await secondsOfSets();
  const scrapes = 16;
  const [aloneMicros = 0, ...routers] = await run.scrape(scrapes, remoteWrite(load));
  const seconds = Math.max(...(await secondsOfSets()).map((all, at) => all - (before[at] ?? 0)));
  const kept = await Promise.all(router.shardSets.map(({ url }) => keptSeries(url)));
  return [
    ["us a sample in a router", routers],
    ["resident MiB of a router", [(await memoryOf([router.pid])).residentBytes / 2 ** 20]],
    [
      "time of one of four shard sets, share",
      [(seconds * 1e6) / (scrapes * run.series) / aloneMicros],
    ],
    [
      "series of one of four shard sets, share",
      [Math.max(...kept) / (await keptSeries(alone.url))],
    ],
  ];
}

/** Changes the pods of `load`. */
async function measureChurn(load: SeriesLoad): Promise<Row> {
  await using aggregator = await startAggregator("drop");
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const run = new Run(load, aggregator, peer);
  await run.scrape(3, remoteWrite(load));
  const delivery: Delivery = { ...remoteWrite(load), prepare: (scrape) => load.churn(scrape) };
  return ["us a sample with churn", await run.measure(10, delivery)];
}

/** Measures StatsD over TCP, where no line is lost. vmagent has no StatsD. */
async function measureStatsd(load: SeriesLoad): Promise<Row> {
  await using aggregator = await startAggregator("drop");
  const socket = connect(aggregator.statsd);
  await once(socket, "connect");
  const micros = await new Run(load, aggregator).whenWarm({
    body: (index) => load.statsd(index),
    send: (_, body) => new Promise((resolve) => socket.write(body, () => resolve())),
    done: (of) => of.aggregated(),
  });
  socket.destroy();
  return ["us a line of StatsD", micros];
}

async function measureOtlp(load: SeriesLoad): Promise<Row> {
  await using aggregator = await startAggregator("drop");
  await using peer = vmagent === undefined ? undefined : await startVmagent(vmagent);
  const micros = await new Run(load, aggregator, peer).whenWarm({
    body: (index, scrape) => load.otlp(index, scrape),
    send: ({ url, otlpPath }, body) => post(`${url}${otlpPath}`, body),
    done: (of) => of.aggregated(),
  });
  return ["us a point of OTLP", micros];
}

function remoteWrite(load: SeriesLoad, isShuffled = false): Delivery {
  return {
    body: (index, scrape) => load.remoteWrite(index, scrape, isShuffled),
    send: ({ url }, body) => post(`${url}/api/v1/write`, body, { "content-encoding": "snappy" }),
    done: (of) => of.aggregated(),
  };
}

/** Scrapes of one load, which all contenders get. */
class Run {
  readonly contenders: readonly Contender[];
  readonly series: number;
  /** The slowest response of each contender. */
  readonly slowestMillis: number[];
  readonly #requests: number;
  #scrapes = 0;

  constructor({ requests }: SeriesLoad, ...contenders: readonly (Contender | undefined)[]) {
    this.contenders = contenders.filter((each) => each !== undefined);
    this.series = requests * requestSeries;
    this.slowestMillis = this.contenders.map(() => 0);
    this.#requests = requests;
  }

  /** Measures with {@link Run.scrape}, once the series are known and the code is compiled. */
  async whenWarm(delivery: Delivery): Promise<readonly number[]> {
    await this.scrape(2, delivery);
    return await this.measure(6, delivery);
  }

  /** Calls {@link Run.scrape}, with more scrapes if that is needed to include a checkpoint. */
  measure(times: number, delivery: Delivery): Promise<readonly number[]> {
    // A quick run has too few series for that.
    const needed = Math.min(16, Math.ceil(checkpointSamples / this.series));
    return this.scrape(Math.max(times, needed), delivery);
  }

  residentBytes(): Promise<readonly number[]> {
    return Promise.all(
      this.contenders.map(async ({ pid }) => (await memoryOf([pid])).residentBytes),
    );
  }

  /** @returns Microseconds of processor time a sample, for each contender. */
  async scrape(times: number, delivery: Delivery): Promise<readonly number[]> {
    const before = await Promise.all(this.contenders.map(({ pid }) => cpuSeconds([pid])));
    for (let left = times; left > 0; left -= 1) {
      delivery.prepare?.(this.#scrapes);
      let next = 0;
      const work = async (): Promise<void> => {
        while (next < this.#requests) await this.#send(delivery, next++);
      };
      await Promise.all(Array.from({ length: parallelRequests }, work));
      this.#scrapes += 1;
    }
    const all = this.#scrapes * this.series;
    return await Promise.all(
      this.contenders.map(async (contender, index) => {
        // Each question costs it processor time, so there are few.
        await untilExactly(waitMillis, `${contender.url} to finish ${all} samples`, async () => {
          return (await delivery.done(contender)) >= all || (await pause(500, undefined));
        });
        const seconds = (await cpuSeconds([contender.pid])) - (before[index] ?? 0);
        return (seconds * 1e6) / (times * this.series);
      }),
    );
  }

  async #send(delivery: Delivery, index: number): Promise<void> {
    const body = delivery.body(index, this.#scrapes);
    const sentMillis = performance.now();
    await Promise.all(
      this.contenders.map(async (contender, place) => {
        await delivery.send(contender, body);
        const millis = performance.now() - sentMillis;
        this.slowestMillis[place] = Math.max(this.slowestMillis[place] ?? 0, millis);
      }),
    );
  }
}

/** Repeats after status 503, as senders do. @throws Error for any other failure */
export async function post(url: string, body: Uint8Array, more: object = {}): Promise<void> {
  const headers = { "content-type": "application/x-protobuf", ...more };
  const status = await untilExactly(waitMillis, `${url} to take a request`, async () => {
    const code = await new Promise<number>((resolve, reject) => {
      request(url, { method: "POST", headers, signal: AbortSignal.timeout(waitMillis) })
        .on("response", (response) => resolve(response.resume().statusCode ?? 0))
        .on("error", reject)
        .end(body);
    });
    return code === 503 ? await pause(50, undefined) : code;
  });
  if (status >= 300) throw new Error(`Cannot send samples to ${url}: status ${status}`);
}
