/** A pair with little processor time gets three times what it can take, from a real Prometheus. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus } from "../support/prometheus.ts";
import { throttle } from "../support/throttle.ts";

const cores = 0.1;
const podSeries = 2_000;
const scrapeSeconds = 2;

test("at three times its capacity a pair keeps its pace and its follower, and loses nothing", async (t) => {
  const page = Array.from({ length: podSeries }, (_, at) => `load{shelf="${at}"} 1\n`).join("");
  const pods = createServer((_, response) => response.end(page)).listen(0, "127.0.0.1");
  await once(pods, "listening");
  t.after(() => pods.close().closeAllConnections());
  await using results = await Prometheus.start();
  const flags = [`--remote-write-url=${results.url}/api/v1/write`, "--originals=send"];
  const rules = {
    rules: [
      {
        match: "load",
        by: ["job"],
        outputs: ["count_samples"],
        record: "samples",
        interval: "10s",
      },
    ],
  };
  await using leader = await AggregatorProgram.start({ rules, flags });
  await using follower = await leader.startOther(
    "b",
    `http://127.0.0.1:${(await freePorts(1))[0]}`,
    flags,
  );
  const targets = [`127.0.0.1:${(pods.address() as AddressInfo).port}`];
  const startSender = (job: string, podCount: number, shards: number) =>
    Prometheus.start({
      global: { scrape_interval: `${scrapeSeconds}s` },
      remote_write: [
        {
          url: `${leader.url}/api/v1/write`,
          queue_config: {
            min_shards: shards,
            max_shards: shards,
            max_samples_per_send: 2_000,
            capacity: 10_000,
          },
        },
      ],
      scrape_configs: [
        {
          job_name: job,
          static_configs: Array.from({ length: podCount }, (_, pod) => ({
            targets,
            labels: { instance: String(pod) },
          })),
        },
      ],
    });
  const status = async () =>
    (await (await fetch(`${leader.url}/status`)).json()) as Record<string, unknown> & {
      samples: number;
    };
  const rateOver = async (seconds: number) => {
    const { samples } = await status();
    const beganMillis = Date.now();
    await pause(1_000 * seconds);
    return (1_000 * ((await status()).samples - samples)) / (Date.now() - beganMillis);
  };
  await using client = connect({ endpoints: leader.endpoints });
  const inSync = async () => await client.get("quorate-aggregator/shard-sets/0/in-sync");

  // A sender with a backlog and two requests at a time shows what the pair can take, once it has
  // compiled its code.
  await using first = await startSender("peak", 60, 2);
  await pause(25_000);
  using slowLeader = throttle(leader.pid, cores);
  using slowFollower = throttle(follower.pid, cores);
  await pause(5_000);
  const peak = await rateOver(30);
  await first[Symbol.asyncDispose]();

  const before = await inSync();
  const podCount = Math.ceil((3 * peak * scrapeSeconds) / podSeries);
  await using raw = await startSender("pods", podCount, 50);
  await pause(30_000);
  const rate = await rateOver(60);
  const { lateSenders } = await status();
  t.diagnostic(`${Math.round(rate)} samples a second, ${(rate / peak).toFixed(2)} of the peak`);
  assert.ok(rate >= 0.8 * peak);
  assert.deepEqual(
    (await inSync())?.modRevision,
    before?.modRevision,
    "the follower stays in sync",
  );
  assert.equal(JSON.parse(before?.text() ?? "").members.length, 2);
  assert.deepEqual(lateSenders, [], "no sender is blamed");

  for (const each of [slowLeader, slowFollower]) each[Symbol.dispose]();
  const lastMillis = Math.floor(Date.now() / 10_000) * 10_000;
  const steps = { firstMillis: lastMillis - 60_000, lastMillis, stepMillis: 10_000 };
  const valuesOf = async (from: Prometheus, query: string, millis = 0) => {
    const shifted = {
      ...steps,
      firstMillis: steps.firstMillis + millis,
      lastMillis: lastMillis + millis,
    };
    return [...([...(await from.evaluate(query, shifted)).values()][0]?.values() ?? [])];
  };
  const newest = () => valuesOf(results, 'timestamp(samples{job="pods"})');
  await until(
    240_000,
    "the results",
    async () => (await newest()).at(-1) === lastMillis / 1_000 || undefined,
  );
  // A window includes its start, and not its end.
  const expected = await valuesOf(raw, "sum(count_over_time(load[9999ms]))", -1);
  assert.deepEqual(await valuesOf(results, 'samples{job="pods"}'), expected);
});
