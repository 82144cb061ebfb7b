/**
 * The layout that `deploy` ships gives the right values, and so does one with a single Prometheus.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { exportOf } from "../../packages/aggregator/test/input/otlp-export.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus, prometheusBinaries } from "../support/prometheus.ts";

const root = join(import.meta.dirname, "../..");
const apply = ["rules", "apply", "-f", join(root, "examples/rules/without-pods.yaml")];
const waitMillis = 120_000;

const page =
  'connections_open{service="cart",pod="a"} 3\nconnections_open{service="cart",pod="b"} 4\norders_total 9\n';
const target = createServer((_request, response) => {
  response.writeHead(200, { "content-type": "text/plain; version=0.0.4" }).end(page);
}).listen(0, "127.0.0.1");
await once(target, "listening");
after(() => target.close());

function scraping({ url }: { readonly url: string }, external_labels = {}, write = {}): object {
  const targets = [`127.0.0.1:${(target.address() as AddressInfo).port}`];
  return {
    global: { scrape_interval: "1s", external_labels },
    scrape_configs: [{ job_name: "shop", static_configs: [{ targets }] }],
    remote_write: [
      { url: `${url}/api/v1/write`, queue_config: { batch_send_deadline: "200ms" }, ...write },
    ],
  };
}

function writingTo({ url }: Prometheus, ...flags: string[]): Promise<AggregatorProgram> {
  const receiver = `--remote-write-url=${url}/api/v1/write`;
  return AggregatorProgram.start({
    rules: { rules: [] },
    flags: [receiver, "--lateness=3s", ...flags],
  });
}

function quoratectl({ endpoints }: AggregatorProgram, ...words: string[]) {
  const main = join(root, "node_modules/.bin/quoratectl");
  const flags = [`--endpoints=${endpoints.join()}`, "--command-timeout=1m"];
  return ChildProgram.run(process.execPath, [main, ...flags, ...words], {
    timeoutMillis: waitMillis,
  });
}

/** The details of the doctor's finding on the aggregators' settings; empty if it has none. */
async function objections(aggregator: AggregatorProgram): Promise<string> {
  const { stdout } = await quoratectl(aggregator, "doctor", "--output=json");
  const { findings } = JSON.parse(stdout) as { findings: { code: string; details: string[] }[] };
  return findings.find(({ code }) => code === "aggregator-misconfigured")?.details.join() ?? "";
}

async function valuesOf(prometheus: Prometheus, query: string): Promise<readonly number[]> {
  const now = Date.now();
  const found = await prometheus.evaluate(query, {
    firstMillis: now,
    lastMillis: now,
    stepMillis: 1,
  });
  return [...found.values()].flatMap((values) => [...values.values()]);
}

describe("layouts", () => {
  test("by default, a second store gets the same sum and every other series", async () => {
    await using storage = await Prometheus.start();
    await using aggregator = await writingTo(storage);
    await using _scraper = await Prometheus.start(scraping(aggregator));
    const reaches = (query: string) =>
      until(waitMillis, query, async () => (await pause(200, await valuesOf(storage, query)))[0]);
    await reaches("count(connections_open) == 2");
    const { code, stderr } = await quoratectl(aggregator, ...apply, "--propagation-delay=1s");
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /Warning/);
    await reaches('connections_open{pod=""} unless on () connections_open{pod!=""}');
    assert.deepEqual(await valuesOf(storage, "sum by (service) (connections_open)"), [7]);
    assert.deepEqual(await valuesOf(storage, "orders_total"), [9]);
    assert.equal(await objections(aggregator), "");
  });

  test("a Prometheus without external labels gets the series of other senders", async () => {
    await using prometheus = await Prometheus.start();
    await using aggregator = await writingTo(prometheus);
    const url = `http://127.0.0.1:${(await freePorts(1)).join()}`;
    await using _router = await aggregator.startOther("r", url, ["--role=router"]);
    /** Each Prometheus marks what it sends, so a series that came back would show. */
    const marking = (to: { readonly url: string }, replacement: string): object => {
      const write_relabel_configs = [{ target_label: "via", replacement }];
      return scraping(to, {}, { write_relabel_configs });
    };
    await prometheus.reload(marking({ url }, "itself"));
    await aggregator.logged(/external_labels/);
    await using _second = await Prometheus.start(marking(aggregator, "second"));
    const { bytes: body } = exportOf({ pod: "a" }, { seconds: Date.now() / 1_000 });
    const headers = { "content-type": "application/json" };
    assert.ok((await fetch(`${url}/v1/metrics`, { method: "POST", headers, body })).ok);
    for (const query of ['count(up{via="second"})', "count(connections)"])
      await until(
        waitMillis,
        query,
        async () => (await pause(200, await valuesOf(prometheus, query)))[0],
      );
    assert.deepEqual(await valuesOf(prometheus, '{via="itself"}'), []);
  });

  for (const binary of prometheusBinaries) {
    test(`the ${binary} that scrapes gets nothing that would double its sums`, async () => {
      const doubled = /results of .*"connections_open": they keep their name.*a second store/;
      const rule = { match: "orders_total", by: [], interval: "2s" };
      await using prometheus = await Prometheus.start({}, { binary });
      await using aggregator = await AggregatorProgram.start({
        rules: { rules: [rule, { ...rule, name: "renamed", record: "all:${name}" }] },
        flags: [`--remote-write-url=${prometheus.url}/api/v1/write`, "--lateness=1s"],
      });
      // Only the router sees the URL that Prometheus writes to.
      const url = `http://127.0.0.1:${(await freePorts(1)).join()}`;
      await using _router = await aggregator.startOther("r", url, ["--role=router"]);
      // A series that came back would have this label, and count beside the scraped one.
      await prometheus.reload(scraping({ url }, { site: "a" }));
      await until(waitMillis, "results", async () =>
        (
          await pause(200, await valuesOf(prometheus, "count_over_time(all:orders_total[5m]) > 2"))
        ).at(0),
      );
      assert.deepEqual(await valuesOf(prometheus, "count(last_over_time(orders_total[5m]))"), [1]);
      assert.deepEqual(await valuesOf(prometheus, "sum(connections_open)"), [7]);
      assert.doesNotMatch(await objections(aggregator), doubled);
      assert.match((await quoratectl(aggregator, ...apply)).stderr, doubled);
      await aggregator.logged(/keep their name/);
      assert.match(await objections(aggregator), doubled);
    });
  }
});
