/**
 * Compares the aggregator with Prometheus. The same samples go directly into one Prometheus, and
 * through the aggregator into another. `promql-judge.ts` lists the queries that must agree.
 *
 * The senders deliver a backlog of twenty minutes as fast as it is accepted. Windows close by the
 * samples' timestamps, so the results do not depend on that speed.
 */
import { test } from "node:test";
import { SeededRandom } from "../../../../test/support/sim/index.ts";
import { write } from "../../../../test/integration/compatibility/scrapes.ts";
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
/** How long an output whose inputs have all fallen silent waits for a backlog, before it ends. */
const backlogMillis = 45 * minute;

test(`PromQL gives the same values on results as on input series, QUORATE_FUZZ_SEED=${seed}`, async (context) => {
  const random = new SeededRandom(BigInt(seed));
  const configuration = { storage: { tsdb: { out_of_order_time_window: "10m" } } };
  await using raw = await Prometheus.start(configuration);
  await using results = await Prometheus.start(configuration);
  await using aggregator = await AggregatorProgram.start({
    rules: judgedRules(windowMillis, { lateness: `${latenessMillis}ms` }),
    flags: [`--remote-write-url=${results.url}/api/v1/write`, "--originals=send", "--lateness=5s"],
  });

  // Every scrape interval divides 21 minutes, so a seed gives the same samples whenever the test
  // runs.
  const beginMillis = (Math.floor(Date.now() / (21 * minute)) - 3) * 21 * minute;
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
  // A marker of a dropped metric moves the senders' clock past that wait.
  const labels = { __name__: "http_requests_total" };
  await write(aggregator.url, [{ labels, atMillis: beginMillis + 63 * minute, value: "stale" }]);

  const judge = new PromqlJudge(raw, results, {
    // Start later, because the aggregator has no result for the window of its very first sample.
    firstMillis: beginMillis + 3 * minute,
    lastMillis: endMillis - 6 * minute,
    ...{ stepMillis: windowMillis, resolutionMillis: 5 * second },
    latenessMillis: latenessMillis + backlogMillis,
  });
  context.diagnostic(`${await judge.judge(aggregator.url)} values agree`);
});
