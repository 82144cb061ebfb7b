/**
 * Follows "Keeping a file up to date" in the manual. Prometheus writes through an aggregator with
 * `--rules-file` to VictoriaMetrics, which stands for the paid store.
 *
 * `PROMETHEUS3_BINARY` and `VICTORIA_METRICS_BINARY` name newer programs than the installed ones.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtempDisposable, rename, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Outcome, quoratectl } from "../../packages/ctl/test/host.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus, prometheusBinaries } from "../support/prometheus.ts";

const aggregatorPath = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");
const options = { timeoutMillis: 900_000 };
const pods = 24;
const nodes = 4;
const metrics = ["orders_total", "payments_total", "carts_total"];

const rate = (metric: string, label: string): string => `sum by (${label}) (rate(${metric}[20s]))`;
const overview = metrics.map((metric) => rate(metric, "job"));

function page(): string {
  const value = Math.floor(performance.now() / 10);
  // The test does not ask the store for the last one, because VictoriaMetrics counts who reads what.
  return [...metrics, "debug_total"]
    .map((name) => `# TYPE ${name} counter\n${name} ${value}\n`)
    .join("");
}

test("one run of suggest mends a new label, a new panel and a deleted dashboard", async (context) => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "quorate-maintained-"));
  const rulesPath = join(folder.path, "rules.yaml");
  const dashboards = join(folder.path, "dashboards");
  const setRules = async (text: string): Promise<void> => {
    await writeFile(`${rulesPath}.next`, text);
    await rename(`${rulesPath}.next`, rulesPath);
  };
  const setDashboard = (title: string, expressions: readonly string[]): Promise<void> => {
    const panels = expressions.map((expr, id) => ({ title: `Panel ${id}`, targets: [{ expr }] }));
    return writeFile(join(dashboards, `${title}.json`), JSON.stringify({ title, panels }));
  };
  await mkdir(dashboards);
  await setRules("# The shop's rules.\nrules: []\n");
  await setDashboard("overview", overview);
  await setDashboard("pods", [rate("carts_total", "instance")]);

  const target = createServer((_, response) =>
    response.setHeader("content-type", "text/plain").end(page()),
  );
  context.after(() => target.close());
  await once(target.listen(0, "127.0.0.1"), "listening");
  const [store = "", relay = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  await using victoria = new ChildProgram(
    process.env["VICTORIA_METRICS_BINARY"] || "victoria-metrics",
    [
      ...[`-httpListenAddr=${store}`, `-storageDataPath=${folder.path}/store`],
      ...["-search.latencyOffset=1s", "-search.disableCache"],
    ],
    options,
  );
  await victoria.errorOutput(/start(?:ing|ed) (?:http )?server/);
  await using aggregator = new ChildProgram(
    process.execPath,
    [
      ...[aggregatorPath, `--rules-file=${rulesPath}`, `--data-dir=${folder.path}/aggregator`],
      ...[`--listen-url=http://${relay}`, `--remote-write-url=http://${store}/api/v1/write`],
      "--lateness=5s",
    ],
    options,
  );
  await aggregator.errorOutput(/"serving"/);
  const configuration = (hasAddresses: boolean): object => ({
    global: { scrape_interval: "2s" },
    scrape_configs: [
      {
        job_name: "shop",
        static_configs: Array.from({ length: pods }, (_, pod) => ({
          targets: [`127.0.0.1:${(target.address() as AddressInfo).port}`],
          labels: {
            instance: `shop-${pod}`,
            node: `node-${pod % nodes}`,
            ...(hasAddresses && { pod_ip: `10.0.0.${pod}` }),
          },
        })),
      },
    ],
    remote_write: [
      { url: `http://${relay}/api/v1/write`, queue_config: { batch_send_deadline: "500ms" } },
    ],
  });
  await using scraper = await Prometheus.start(configuration(false), {
    binary: prometheusBinaries.at(-1) ?? "prometheus",
  });

  /** Waits until the store gets so many series of each metric. */
  const stored = (what: string, expected: readonly number[]): Promise<true> =>
    until(180_000, `the store to get ${expected.join(", ")} series ${what}`, async () => {
      await pause(1_000);
      const counts = metrics.map(async (metric) => {
        const query = encodeURIComponent(`count_over_time(${metric}[15s]) > 0`);
        const response = await fetch(`http://${store}/api/v1/query?query=${query}`);
        return ((await response.json()) as { data: { result: unknown[] } }).data.result.length;
      });
      return (await Promise.all(counts)).join() === expected.join() || undefined;
    });
  const given = [`--file=${rulesPath}`, `--expressions=${dashboards}`, "--scrape-interval=2s"];
  const suggest = async (source: string, code: number): Promise<Outcome> => {
    const outcome = await quoratectl([
      ...["rules", "suggest", ...given, `--prometheus=${source}`, `--receiver=http://${store}`],
      ...["--unread=drop", "--interval=5s", "--lateness=5s", "--exit-code"],
    ]);
    context.diagnostic(outcome.stderr);
    assert.equal(outcome.code, code, outcome.stderr);
    return outcome;
  };

  await stored("at first", [pods, pods, pods]);
  const first = await suggest(scraper.url, 1);
  assert.match(first.stderr, /^Add "debug_total": nothing known reads/m);
  await setRules(first.stdout);
  await stored("under the first rules", [1, 1, pods]);

  await scraper.reload(configuration(true));
  await setDashboard("overview", [...overview, rate("payments_total", "node")]);
  await rm(join(dashboards, "pods.json"));
  await stored("after the saving has gone", [pods, pods, pods]);

  const mended = await suggest(scraper.url, 1);
  assert.match(mended.stderr, /^Tighten "orders_total": no known reader needs pod_ip\. Saves/m);
  assert.match(mended.stderr, /^Loosen "payments_total": .*Panel 3.* needs node/m);
  assert.match(mended.stderr, /^Add "carts_total": no known reader needs instance/m);
  assert.ok(mended.stdout.startsWith("# The shop's rules.\n"));
  await setRules(mended.stdout);
  assert.equal((await suggest(scraper.url, 0)).stdout, mended.stdout);
  await stored("under the mended rules", [1, nodes, 1]);

  const fromMillis = Date.now();
  await pause(75_000);
  const proof = await quoratectl([
    ...["rules", "verify", ...given, `--raw=${scraper.url}`, `--aggregated=http://${store}`],
    ...[`--from=${fromMillis}`, "--delay=15s"],
  ]);
  context.diagnostic(proof.stdout);
  assert.equal(proof.code, 0, proof.stdout + proof.stderr);
  for (const source of [scraper.url, `http://${store}`, scraper.url])
    assert.equal((await suggest(source, 0)).stdout, mended.stdout, source);
});
