/**
 * A real Prometheus scrapes pods that fail requests and scrapes, and another gets the results. Each job has twelve
 * pods, of which three fail 32 % of their requests and miss some scrapes in a row, again and again.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { Prometheus } from "../support/prometheus.ts";

const misses = Array.from({ length: 15 }, (_, at) => at + 1);
const [truth, threshold] = [8, 5];

test("pods that miss 1 to 15 scrapes in a row hide none of their errors", async (t) => {
  const illMillis = Date.now() + 60_000;
  const scrapes = new Map<string, number>();
  const pods = createServer(({ url = "" }, response) => {
    const [missed = 0, pod = 0] = url.split("/").slice(1).map(Number);
    const illSeconds = pod < 3 ? Math.max(0, Date.now() - illMillis) / 1_000 : 0;
    const round = missed + 1 + (missed % 2);
    const turn = scrapes.get(url) ?? Math.floor((pod * round) / 3);
    if (illSeconds > 0) scrapes.set(url, turn + 1);
    if (illSeconds > 0 && turn % round < missed) return void response.writeHead(503).end();
    const [all, errors] = [Math.floor(Date.now() / 10) % 1e9, Math.floor(32 * illSeconds)];
    response.setHeader("content-type", "text/plain; version=0.0.4");
    response.end(
      `requests_total{code="200"} ${all - errors}\nrequests_total{code="500"} ${errors}\n`,
    );
  }).listen(0, "127.0.0.1");
  await once(pods, "listening");
  t.after(() => pods.close().closeAllConnections());

  await using results = await Prometheus.start();
  await using aggregator = await AggregatorProgram.start({
    rules: { rules: [{ match: "requests_total", without: ["instance"], interval: "15s" }] },
    flags: [`--remote-write-url=${results.url}/api/v1/write`, "--originals=drop"],
  });
  const targets = [`127.0.0.1:${(pods.address() as AddressInfo).port}`];
  await using raw = await Prometheus.start({
    global: { scrape_interval: "15s" },
    remote_write: [{ url: `${aggregator.url}/api/v1/write` }],
    scrape_configs: misses.map((missed) => ({
      job_name: String(missed),
      static_configs: Array.from({ length: 12 }, (_, pod) => {
        return {
          targets,
          labels: { instance: String(pod), __metrics_path__: `/${missed}/${pod}` },
        };
      }),
    })),
  });

  // Errors are unknown until their pod is back. After seven minutes, each pod has returned from a whole gap.
  const lastMillis = illMillis + 13.5 * 60_000;
  await pause(lastMillis + 35_000 - Date.now());
  for (const minutes of [1, 5]) {
    const sum = (matchers: string) =>
      `sum by (job) (rate(requests_total{${matchers}}[${minutes}m]))`;
    const ratio = `100 * ${sum('code="500"')} / ${sum("")}`;
    const since = (millis: number) => ({ firstMillis: millis, lastMillis, stepMillis: 15_000 });
    const firing = async (from: Prometheus) => [
      ...(await from.evaluate(`${ratio} > ${threshold}`, since(illMillis))).keys(),
    ];
    const fired = await firing(results);
    assert.deepEqual(
      (await firing(raw)).filter((job) => !fired.includes(job)),
      [],
    );
    const found = await results.evaluate(ratio, since(illMillis + (7 + minutes) * 60_000));
    const all = [...found.values()].flatMap((values) => [...values.values()]);
    const range = `${Math.min(...all).toFixed(2)} to ${Math.max(...all).toFixed(2)} %`;
    t.diagnostic(`over ${minutes}m, ${all.length} ratios are ${range}; ${fired.length} jobs alert`);
    assert.equal(found.size, misses.length);
    assert.ok(
      all.every((each) => Math.abs(each / truth - 1) <= 0.2),
      range,
    );
  }
});
