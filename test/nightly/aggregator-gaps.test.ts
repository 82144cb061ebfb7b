/**
 * A real Prometheus scrapes pods that fail requests and scrapes, and another gets the results. Each
 * job has twelve pods, of which three fail 32 % of their requests and miss some scrapes in a row,
 * again and again.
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
const rule = { match: "requests_total", without: ["instance"], interval: "15s" };
const truth = 8;
const threshold = 5;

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
    const all = Math.floor(Date.now() / 10) % 1e9;
    const errors = Math.floor(32 * illSeconds);
    response.setHeader("content-type", "text/plain; version=0.0.4");
    response.end(
      `requests_total{code="200"} ${all - errors}\nrequests_total{code="500"} ${errors}\n`,
    );
  }).listen(0, "127.0.0.1");
  await once(pods, "listening");
  t.after(() => pods.close().closeAllConnections());

  await using results = await Prometheus.start();
  await using aggregator = await AggregatorProgram.start({
    rules: { rules: [rule, { ...rule, record: "renamed_total" }] },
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

  // Errors are unknown until their pod is back. After seven minutes, each pod has returned from a
  // whole gap.
  const lastMillis = illMillis + 13.5 * 60_000;
  await pause(lastMillis + 35_000 - Date.now());
  // Companions are right from the start, up to the gaps that are still open. A result that is
  // renamed has none, and shows spikes; it must only fire the alert.
  const names = ["renamed_total", "requests_total"];
  for (const minutes of [1, 5])
    for (const name of names)
      await t.test(`${name} over ${minutes}m`, async () => {
        const sum = (selector: string) => `sum by (job) (rate(${selector}[${minutes}m]))`;
        const ratio = (metric: string) => `100 * ${sum(`${metric}{code="500"}`)} / ${sum(metric)}`;
        const whole = { firstMillis: illMillis, lastMillis, stepMillis: 15_000 };
        const firing = async (from: Prometheus, metric: string) => [
          ...(await from.evaluate(`${ratio(metric)} > ${threshold}`, whole)).keys(),
        ];
        const fired = await firing(results, name);
        assert.deepEqual(
          (await firing(raw, "requests_total")).filter((job) => !fired.includes(job)),
          [],
        );
        if (name === "renamed_total") return;
        const firstMillis = illMillis + (0.5 + minutes) * 60_000;
        const steps = { ...whole, firstMillis, lastMillis: lastMillis - 4 * 60_000 };
        const found = await results.evaluate(ratio(name), steps);
        const [all = [], ofRaw = []] = [
          found,
          await raw.evaluate(ratio("requests_total"), steps),
        ].map((matrix) => [...matrix.values()].flatMap((values) => [...values.values()]));
        const span = (some: number[]) =>
          `${Math.min(...some).toFixed(2)} to ${Math.max(...some).toFixed(2)} %`;
        t.diagnostic(`${name} over ${minutes}m: ${span(all)}, and ${span(ofRaw)} on the raw data`);
        assert.equal(found.size, misses.length);
        assert.ok(
          all.every((each) => Math.abs(each / truth - 1) <= 0.2),
          span(all),
        );
      });
});
