/**
 * What a replica costs, beside a build of release 0.2.0: the processor time of one instance alone,
 * and the sum of a pair's. All layouts get each request at the same time, so that other load on the
 * machine affects them alike.
 */
import { setTimeout as pause } from "node:timers/promises";
import { buildRelease } from "../../support/earlier-release.ts";
import { cpuSeconds } from "../process-usage.ts";
import { digits, layOut } from "../table.ts";
import { post } from "./aggregator-bench.ts";
import { type Replicas, startReplicas, summed } from "./contenders.ts";
import { requestSeries, SeriesLoad } from "./series-load.ts";

const release = "b6510989";
const scrapes = { warm: 6, measured: 20 };
/** Time for the work that follows a response: to replay, and to send. */
const settleMillis = 3_000;

/** The replicas that get the request with this number. */
type Sender = (urls: readonly string[], request: number) => readonly string[];
const toAll: Sender = (urls) => urls;
const inTurn: Sender = (urls, request) => urls.filter((_, at) => at === request % urls.length);

/** Yields a table for series that are summed, and one for series that pass through. */
export async function* measureReplicas(count: number): AsyncGenerator<string> {
  const earlier = await buildRelease(release);
  for (const [what, metric] of [
    ["summed", summed],
    ["passed through", "grpc_server_handled_total"],
  ] as const) {
    const originals = metric === summed ? "drop" : "send";
    await using alone = await startReplicas(1, originals);
    await using aloneBefore = await startReplicas(1, originals, { release: earlier });
    await using pair = await startReplicas(2, originals);
    await using pairBefore = await startReplicas(2, originals, { release: earlier });
    await using balanced = await startReplicas(2, originals);
    const micros = await measure(new SeriesLoad(metric, count), [
      ...[alone, aloneBefore, pair, pairBefore].map((each) => [each, toAll] as const),
      [balanced, inTurn],
    ]);
    const lineOf = (title: string, own: Replicas, before: Replicas) => {
      const [ours = Number.NaN, theirs = Number.NaN] = [micros.get(own), micros.get(before)];
      return { cells: [title, ...[ours, theirs, ours / theirs].map(digits)] };
    };
    const columns = ["this build", release, "ratio"].map((title) => {
      return { title, align: "right" as const };
    });
    yield `\n${layOut(
      [{ title: `us a sample, ${digits(count)} series ${what}`, align: "left" }, ...columns],
      [
        lineOf("one instance alone", alone, aloneBefore),
        lineOf("a pair, written to both", pair, pairBefore),
        lineOf("a pair behind one URL", balanced, pairBefore),
      ],
    )}`;
  }
}

/**
 * @returns Microseconds of processor time a sample, for each layout whose leader has handled all
 *   samples.
 */
async function measure(load: SeriesLoad, layouts: readonly (readonly [Replicas, Sender])[]) {
  let scrape = 0;
  const run = async (times: number): Promise<number[]> => {
    for (const end = scrape + times; scrape < end; scrape += 1) {
      for (let request = 0; request < load.requests; request += 1) {
        const body = load.remoteWrite(request, scrape);
        const urls = layouts.flatMap(([{ urls: own }, sender]) => sender(own, request));
        const headers = { "content-encoding": "snappy" };
        await Promise.all(urls.map((url) => post(`${url}/api/v1/write`, body, headers)));
      }
    }
    await pause(settleMillis);
    return await Promise.all(layouts.map(([{ pids }]) => cpuSeconds(pids)));
  };
  const before = await run(scrapes.warm);
  const after = await run(scrapes.measured);
  const series = load.requests * requestSeries;
  const micros = new Map<Replicas, number>();
  for (const [at, [layout]] of layouts.entries()) {
    const seconds = (after[at] ?? 0) - (before[at] ?? 0);
    if ((await layout.done()) >= scrape * series)
      micros.set(layout, (seconds * 1e6) / (scrapes.measured * series));
  }
  return micros;
}
