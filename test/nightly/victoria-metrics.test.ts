/**
 * Follows "VictoriaMetrics and vmalert" in the manual, with Debian's package `victoria-metrics`.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus } from "../support/prometheus.ts";

const rules = [
  { alert: "Busy", expr: "sum by (code) (rate(orders_total[5m])) > 1000" },
  { alert: "Stuck", expr: 'rate(jobs_total{queue="mail"}[5m]) < 0' },
  { record: "job:jobs:rate5m", expr: "sum by (job) (rate(jobs_total[5m]))" },
  {
    alert: "Slow",
    expr: "histogram_quantile(0.9, sum by (le) (rate(wait_seconds_bucket[5m]))) > 9",
  },
];

function page(): string {
  const value = Math.floor(performance.now() / 100);
  const names = [
    ...["200", "500"].map((code) => `orders_total{code="${code}",`),
    ...["mail", "print", "ship"].map((queue) => `jobs_total{queue="${queue}",`),
    ...["1", "+Inf"].map((le) => `wait_seconds_bucket{le="${le}",`),
    "wait_seconds_sum{",
    "wait_seconds_count{",
  ];
  return names
    .flatMap((name) => Array.from({ length: 40 }, (_, pod) => `${name}pod="p${pod}"} ${value}\n`))
    .join("");
}

test("the series in VictoriaMetrics fall by what suggest promises for the rules of vmalert", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-victoria-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const target = createServer((_, response) =>
    response.setHeader("content-type", "text/plain").end(page()),
  );
  context.after(() => target.close());
  await once(target.listen(0, "127.0.0.1"), "listening");
  const [store = "", ruler = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  writeFileSync(
    join(folder, "rules.yaml"),
    JSON.stringify({ groups: [{ name: "shop", interval: "5s", rules }] }),
  );
  const options = { timeoutMillis: 300_000 };
  await using victoria = new ChildProgram(
    "victoria-metrics",
    [
      `-httpListenAddr=${store}`,
      `-storageDataPath=${folder}/data`,
      "-search.latencyOffset=1s",
      "-search.disableCache",
    ],
    options,
  );
  await victoria.errorOutput(/starting http server/);
  await using vmalert = new ChildProgram(
    "vmalert",
    [
      `-httpListenAddr=${ruler}`,
      `-rule=${folder}/rules.yaml`,
      ...["datasource", "remoteWrite", "notifier"].map((name) => `-${name}.url=http://${store}`),
    ],
    options,
  );
  await vmalert.errorOutput(/starting http server/);
  await using aggregator = await AggregatorProgram.start({
    rules: { rules: [] },
    flags: [`--remote-write-url=http://${store}/api/v1/write`, "--originals=send", "--lateness=3s"],
  });
  const targets = [`127.0.0.1:${(target.address() as AddressInfo).port}`];
  await using _scraper = await Prometheus.start({
    global: { scrape_interval: "2s" },
    scrape_configs: [{ job_name: "shop", static_configs: [{ targets }] }],
    remote_write: [
      { url: `${aggregator.url}/api/v1/write`, queue_config: { batch_send_deadline: "500ms" } },
    ],
  });
  const stored = async (): Promise<number> => {
    const query = encodeURIComponent('last_over_time({job="shop",__name__!~".*:.*"}[20s])');
    const response = await fetch(`http://${store}/api/v1/query?query=${query}`);
    await pause(500);
    return ((await response.json()) as { data: { result: unknown[] } }).data.result.length;
  };
  await until(120_000, "the raw series", async () => (await stored()) >= 360 || undefined);
  await pause(10_000);
  const before = await stored();
  const run = async (words: string, input = ""): Promise<string> => {
    const all = [...words.split(" "), `--endpoints=${aggregator.endpoints.join()}`];
    const { code, stdout, stderr } = await quoratectl(all, { input });
    assert.equal(code, 0, stderr);
    return stdout;
  };
  await run(
    `rules readers refresh --prometheus http://${ruler} --scrape-interval 2s --rule-query-offset 35s`,
  );
  const advice = await run(
    `rules suggest --prometheus http://${store} --interval 5s --scrape-interval 2s --rule-query-offset 35s`,
  );
  const promised = Number(/would save (\d+) of/.exec(advice)?.[1]);
  assert.ok(promised > before / 2, advice);
  assert.doesNotMatch(await run("rules apply -f - --propagation-delay 1s", advice), /Warning/);
  await pause(50_000);
  const saved = before - (await stored());
  context.diagnostic(`of ${before} series, ${promised} were to be saved, and ${saved} were`);
  assert.ok(Math.abs(saved - promised) <= promised / 10);
  const status = await (await fetch(`http://${ruler}/api/v1/rules`)).text();
  assert.doesNotMatch(status, /"health":"(?!ok)|"state":"(?:pending|firing)"/);
});
