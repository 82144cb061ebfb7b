/** A real vmagent gets the output of `suggest --relabel vmagent`, and saves what that predicts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus } from "../support/prometheus.ts";

const binary = process.env["VMAGENT_BINARY"] ?? "";
const skip = binary === "" && "VMAGENT_BINARY names no vmagent";
const waitMillis = 120_000;

/** The first two are read. The others begin like them, or need escapes in a pattern. */
const names = ["shop_orders", "shop_carts", "shop_orders_old", "shop.carts", "shop_größe"];
const page = names
  .flatMap((name) => Array.from({ length: 200 }, (_, id) => `${name}{shop="${id}"} 1\n`))
  .join("");
const targets = ["shop_orders", "sum(shop_carts)", "go_goroutines"].map((expr) => ({ expr }));

/** The metric name of each series that has a sample in the five seconds after a time. */
async function receivedAfter(store: Prometheus, startMillis: number): Promise<readonly string[]> {
  const ask = async (query: string, atMillis: number) => {
    const parameters = new URLSearchParams({ query, time: String(atMillis / 1_000) });
    const response = await fetch(`${store.url}/api/v1/query?${parameters}`);
    const body = (await response.json()) as {
      data: { result: { metric: { __name__: string } }[] };
    };
    return body.data.result;
  };
  const endMillis = startMillis + 5_000;
  await until(waitMillis, "later scrapes of both jobs", async () => {
    const later = await ask(`timestamp(up) > ${endMillis / 1_000 + 2}`, Date.now());
    return later.length === 2 || undefined;
  });
  return (await ask('{__name__=~".+"}[5s]', endMillis)).map(({ metric }) => metric.__name__);
}

test("one paste into vmagent saves what was predicted, within 2 %", { skip }, async (t) => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "quorate-vmagent-"));
  const file = async (name: string, text: string): Promise<string> => {
    await writeFile(join(folder.path, name), text);
    return join(folder.path, name);
  };
  await using store = await Prometheus.start();
  // A real program's page, but a copy: a live one gains series while they are counted.
  const real = await (await fetch(`${store.url}/metrics`)).text();
  await using pages = createServer(({ url }, response) =>
    response.end(url === "/shop" ? page : real),
  );
  await once(pages.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const jobs = ["shop", "real"].map((name) => ({
    job_name: name,
    metrics_path: `/${name}`,
    static_configs: [{ targets: [`127.0.0.1:${(pages.address() as AddressInfo).port}`] }],
  }));
  const scrapes = { global: { scrape_interval: "1s" }, scrape_configs: jobs };
  await using vmagent = new ChildProgram(
    binary,
    [
      `-httpListenAddr=${address}`,
      `-promscrape.config=${await file("scrapes.yaml", JSON.stringify(scrapes))}`,
      `-remoteWrite.url=${store.url}/api/v1/write`,
      "-remoteWrite.forcePromProto",
      `-remoteWrite.urlRelabelConfig=${await file("drops.yaml", "[]")}`,
      `-remoteWrite.tmpDataPath=${join(folder.path, "queue")}`,
    ],
    { timeoutMillis: waitMillis },
  );
  await receivedAfter(store, Date.now()); // By now, both jobs are scraped.
  const before = await receivedAfter(store, Date.now());

  const dashboard = await file("shop.json", JSON.stringify({ panels: [{ title: "P", targets }] }));
  const { code, stdout, stderr } = await quoratectl([
    ...["rules", "suggest", "--relabel=vmagent"],
    ...[`--prometheus=${store.url}`, `--expressions=${dashboard}`],
  ]);
  assert.equal(code, 0, stderr);
  const predicted = Number(/saves (\d+) of \d+ series/.exec(stdout)?.[1]);
  await file("drops.yaml", stdout);
  vmagent.signal("SIGHUP");
  await vmagent.errorOutput(/successfully reloaded relabel configs/i);
  const after = await receivedAfter(store, Date.now() + 1_000);

  const saved = before.length - after.length;
  const figures = `predicted ${predicted}, saved ${saved} of ${before.length} series`;
  t.diagnostic(figures);
  assert.ok(predicted > 600 && Math.abs(saved - predicted) <= 0.02 * predicted, figures);
  assert.deepEqual(
    names.map((name) => after.filter((each) => each === name).length),
    [200, 200, 0, 0, 0],
  );
});
