/**
 * Prometheus judges the aggregator in real time, while the aggregator's wall clock steps and one
 * sender's clock is minutes behind. Needs `faketime`.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../support/sim/index.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { until } from "../support/deadline.ts";
import { seed } from "../support/fuzz.ts";
import { Prometheus, remoteWrite } from "../support/prometheus.ts";
import { judgedRules, PromqlJudge } from "../support/traffic/promql-judge.ts";
import { Sender } from "../support/traffic/sender.ts";
import { encodeSamples } from "../support/traffic/write-request.ts";

const second = 1_000;
const windowMillis = 4 * second;
/**
 * How far the aggregator's clock is ahead, in seconds, each for ten seconds; the last one stays.
 */
const offsets = [0, 0, 3_600, 0, -3_600, 0, 30, -30, 120, 120, 120, 120];

test(`no clock changes or stops results, QUORATE_FUZZ_SEED=${seed}`, async (context) => {
  const random = new SeededRandom(BigInt(seed));
  const directory = await mkdtemp(join(tmpdir(), "quorate-clock-"));
  context.after(() => rm(directory, { recursive: true }));
  const offsetFile = join(directory, "offset");
  await writeFile(offsetFile, "+0");
  const configuration = { storage: { tsdb: { out_of_order_time_window: "10m" } } };
  await using raw = await Prometheus.start(configuration);
  await using results = await Prometheus.start(configuration);
  const rules = judgedRules(windowMillis);
  const pipeline = [{ rollup: { newName: "stuck:sum", groupBy: [], aggregation: ["Sum"] } }];
  const targets = [{ pipeline, storagePolicies: [`${windowMillis}ms:2d`] }];
  rules.rollupRules.push({ name: "stuck", filter: "__name__:stuck", targets });
  await using aggregator = await AggregatorProgram.start({
    rules,
    flags: [
      ...[`--remote-write-url=${results.url}/api/v1/write`, "--originals=send"],
      ...["--lateness=10s", "--settling=20s"],
    ],
    environment: {
      LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
      ...{ FAKETIME_TIMESTAMP_FILE: offsetFile, FAKETIME_CACHE_DURATION: "1" },
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    },
  });

  const beginMillis = Math.floor(Date.now() / windowMillis) * windowMillis;
  const senders = ["right", "ahead"].map((cluster, index) => {
    const options = {
      ...{ cluster, beginMillis, address: `127.0.0.${index + 2}`, aheadMillis: index * 2 * second },
      ...{ aggregatorUrl: aggregator.url, prometheusUrl: raw.url, delayMillis: 3 * second },
      scrapeMillis: [1, 2, 2, 3, 6].map((seconds) => seconds * second),
      ...{ services: { cart: 3, mail: 1 }, lifeScrapes: 20 },
    };
    return new Sender(options, random.split(cluster));
  });
  await senders[0]?.sendMetadata();
  let isOver = false;
  const send = async (): Promise<void> => {
    while (!isOver) {
      await Promise.all(senders.map((sender) => sender.advance(Date.now())));
      // Whatever becomes of these, they must not hold back the results of others.
      const stuck = {
        labels: { __name__: "stuck" },
        atMillis: Date.now() - 480 * second,
        value: 1,
      };
      await remoteWrite(aggregator.url, encodeSamples([stuck]), "127.0.0.9");
      await pause(second / 2);
    }
  };
  const step = async (): Promise<void> => {
    for (const seconds of offsets) {
      await writeFile(offsetFile, `${seconds < 0 ? "" : "+"}${seconds}`);
      await pause(10 * second);
    }
    const { headers } = await fetch(`${aggregator.url}/livez`);
    assert.ok(Date.parse(headers.get("date") ?? "") > Date.now() + 60 * second, "no faketime");
    await until(60 * second, "results while the senders go on", async () => {
      const sent = await results.samples("memory_bytes:sum");
      return (
        [...sent.values()].some((values) => values.has(lastMillis)) || pause(second, undefined)
      );
    });
  };
  const lastMillis = beginMillis + offsets.length * 10 * second;
  await Promise.all([send(), step().finally(() => (isOver = true))]);

  const judge = new PromqlJudge(raw, results, {
    ...{ firstMillis: beginMillis + 4 * windowMillis, lastMillis },
    ...{ stepMillis: windowMillis, resolutionMillis: second / 2 },
  });
  context.diagnostic(`${await judge.judge(aggregator.url)} values agree`);
});
