/** The work for a sample, from its request to the receiver. */
import assert from "node:assert/strict";
import { uncompressSync } from "snappy";
import { decodeSamples, encodeSamples, type Sample } from "../support/traffic/write-request.ts";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { startAggregator } from "./set-up.ts";

const pods = 10;
const seriesPerPod = 500;
const intervalMillis = 2_000;
const rule = { name: "apps", match: '{__name__=~"app_.+"}', without: ["id", "instance", "pod"] };

export async function countAggregator(programs: CountedPrograms): Promise<Record<string, Work>> {
  const rules = [{ ...rule, interval: "2s" }];
  using aggregator = await startAggregator(programs, { rules }, [
    "--originals=send",
    "--lateness=1s",
  ]);
  const scrape = async (prefix: string): Promise<void> => {
    for (let pod = 0; pod < pods; pod++)
      await aggregator.write(encodeSamples(samplesOf(prefix, pod, programs.nowMillis)));
    await programs.pass(intervalMillis);
  };
  const count = async (prefix: string, expected: number): Promise<Work> => {
    aggregator.received.length = 0;
    const work = await programs.count(pods * seriesPerPod, () => scrape(prefix));
    const sent = aggregator.received.flatMap((body) =>
      decodeSamples(uncompressSync(body) as Buffer),
    );
    assert.equal(sent.length, expected, "samples at the receiver");
    return work;
  };

  await programs.pass(intervalMillis - (programs.nowMillis % intervalMillis) + 500);
  await scrape("other");
  const passed = await count("other", pods * seriesPerPod);
  const fresh = await count("app", 0);
  for (let round = 0; round < 2; round++) await scrape("app");
  const summed = await count("app", seriesPerPod);
  return { "a passed sample": passed, "a new sample": fresh, "a summed sample": summed };
}

/** Counts outputs that keep each series' samples until their window closes. */
export async function countFeeders(programs: CountedPrograms): Promise<Record<string, Work>> {
  const outputs = ["count_series", "rate_sum"];
  const rules = [{ ...rule, interval: "2s", outputs, dropInputs: true }];
  using aggregator = await startAggregator(programs, { rules }, ["--lateness=1s"]);
  const scrape = async (): Promise<void> => {
    for (let pod = 0; pod < 2; pod++)
      await aggregator.write(encodeSamples(samplesOf("app", pod, programs.nowMillis)));
    await programs.pass(intervalMillis);
  };
  await programs.pass(intervalMillis - (programs.nowMillis % intervalMillis) + 500);
  for (let round = 0; round < 3; round++) await scrape();
  aggregator.received.length = 0;
  const work = await programs.count(2 * seriesPerPod, scrape);
  const sent = aggregator.received.flatMap((body) => decodeSamples(uncompressSync(body) as Buffer));
  assert.equal(sent.length, outputs.length * seriesPerPod, "results at the receiver");
  return { "a sample of count_series and rate_sum": work };
}

/** Counters of 50 names. Every fifth pod has a label as long as cAdvisor's. */
function samplesOf(prefix: string, pod: number, atMillis: number): Sample[] {
  return Array.from({ length: seriesPerPod }, (_, at) => ({
    labels: {
      __name__: `${prefix}_step${Math.floor(at / 10)}_requests_total`,
      ...(pod % 5 === 0 && { id: `/kubepods.slice/${String(pod).repeat(150)}.scope` }),
      instance: `10.0.0.${pod}:8080`,
      job: "checkout",
      namespace: "production",
      pod: `checkout-7d9c6b5f4-${pod}`,
      route: `/api/orders/${at % 10}`,
    },
    atMillis,
    value: at + (atMillis % 3_600_000),
  }));
}
