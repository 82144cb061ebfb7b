/**
 * Prometheus is the judge: the same traffic goes into one, and through the aggregator into another.
 * `promql-judge.ts` says what must agree.
 *
 * The traffic is twenty minutes that the senders have kept, and is sent as fast as it is taken.
 * Windows close by the senders' time, so nothing depends on how fast that is.
 */
import { test } from "node:test";
import { SeededRandom } from "@quorate/platform/sim";
import { AggregatorProgram } from "../../../../test/support/aggregator-program.ts";
import { seed } from "../../../../test/support/fuzz.ts";
import { Prometheus } from "../../../../test/support/prometheus.ts";
import { judgedRules, PromqlJudge } from "../../../../test/support/traffic/promql-judge.ts";
import { Sender } from "../../../../test/support/traffic/sender.ts";

const second = 1_000;
const minute = 60 * second;
const windowMillis = 30 * second;
const tickMillis = 10 * second;
const latenessMillis = 3 * minute;

test(`PromQL finds the same in results as in raw series, QUORATE_FUZZ_SEED=${seed}`, async (context) => {
  const random = new SeededRandom(BigInt(seed));
  const configuration = { storage: { tsdb: { out_of_order_time_window: "10m" } } };
  await using raw = await Prometheus.start(configuration);
  await using results = await Prometheus.start(configuration);
  await using aggregator = await AggregatorProgram.start({
    rules: judgedRules(windowMillis, { lateness: `${latenessMillis}ms` }),
    flags: [`--remote-write-url=${results.url}/api/v1/write`, "--originals=send", "--lateness=5s"],
  });

  // All intervals of scrapes divide 21 minutes, so that a seed gives the same traffic at any time.
  const beginMillis = (Math.floor(Date.now() / (21 * minute)) - 2) * 21 * minute;
  const endMillis = beginMillis + 20 * minute;
  const common = {
    ...{ beginMillis, aggregatorUrl: aggregator.url, prometheusUrl: raw.url },
    scrapeMillis: [7, 10, 15, 15, 30, 90].map((seconds) => seconds * second),
    ...{ services: { cart: 3, mail: 1 }, lifeScrapes: 30, delayMillis: 30 * second },
  };
  const senders = [
    { cluster: "right", aheadMillis: 0, relabelMillis: beginMillis + 9 * minute },
    { cluster: "behind", aheadMillis: -40 * second },
    { cluster: "ahead", aheadMillis: 40 * second },
    { cluster: "tomorrow", aheadMillis: 24 * 60 * minute, prometheusUrl: undefined },
  ].map((own, index) => {
    const options = { ...common, ...own, address: `127.0.0.${index + 2}` };
    return new Sender(options, random.split(own.cluster));
  });

  await senders[0]?.sendMetadata();
  for (let nowMillis = beginMillis; nowMillis < endMillis; nowMillis += tickMillis)
    await Promise.all(senders.map((sender) => sender.advance(nowMillis)));

  const judge = new PromqlJudge(raw, results, {
    // The aggregator leaves out the window of the first sample that it gets.
    firstMillis: beginMillis + 3 * minute,
    lastMillis: endMillis - 6 * minute,
    ...{ stepMillis: windowMillis, resolutionMillis: 5 * second, latenessMillis },
  });
  context.diagnostic(`${await judge.judge(aggregator.url)} values agree`);
});
