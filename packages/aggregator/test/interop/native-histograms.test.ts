/**
 * A real Prometheus sends native histograms and receives their sum. Queries on the sum must agree
 * with the same queries on the input series.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { parseMetric } from "@quorate/rules";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until, within } from "../../../../test/support/deadline.ts";
import { freePorts } from "../../../../test/support/free-port.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import {
  encodeLabels,
  type Flush,
  RemoteWriteFlushBuilder,
  RemoteWriter,
} from "../../src/index.ts";
import { httpInput } from "../../../samples/src/http-input.ts";
import { readBatch } from "../../../samples/src/read-batch.ts";
import { Harness } from "../aggregate/harness.ts";
import { rulesOf } from "../aggregate/rules-of.ts";
import { observe } from "../../../samples/test/observe.ts";
import { dependencies, minute } from "../remote-write/harness.ts";

const rules = rulesOf(`
rollupRules:
  - name: by route
    filter: "name:requests route:*"
    targets:
      - pipeline: [{ rollup: { newName: by_route, tags: [route], aggregation: [Sum] } }]
        storagePolicies: [1m:40d]
`);
const { aggregation } = new Harness(rules, { settlingMillis: Infinity });
const ingester = new Ingester(aggregation);
let histograms = 0;

/** The remote-write endpoint that ingests what Prometheus sends. */
const server = createServer((request, response) => {
  void request.toArray().then((chunks) => {
    const { method = "", url: path = "", headers } = request;
    const body = Buffer.concat(chunks);
    const input = httpInput({ method, path, headers, body, source: "", receivedMillis: 0 });
    const batch = readBatch(input);
    ingester.ingest(batch, { tenant: "", receivedMillis: Date.now(), canRepeat: true });
    histograms += batch.histograms.size;
    response.writeHead(204).end();
  });
});
after(() => server.close());

test("the sum of native histograms has the same quantiles as PromQL's sum of the inputs", async () => {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const directory = mkdtempSync(join(tmpdir(), "quorate-histograms-"));
  after(() => rmSync(directory, { recursive: true }));
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const remoteWrite = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/write`,
    send_native_histograms: true,
    queue_config: { batch_send_deadline: "100ms" },
  };
  // JSON is YAML, too.
  writeFileSync(join(directory, "prometheus.yml"), JSON.stringify({ remote_write: [remoteWrite] }));
  await using prometheus = new ChildProgram(
    "prometheus",
    [
      `--config.file=${join(directory, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(directory, "data")}`,
      `--web.listen-address=${address}`,
      "--web.enable-remote-write-receiver",
      "--enable-feature=native-histograms",
    ],
    { timeoutMillis: 5 * minute },
  );
  await prometheus.errorOutput(/Server is ready/);
  const writer = new RemoteWriter({ url: `http://${address}/api/v1/write` }, dependencies());
  after(() => writer.close());
  const send = async (flush: Flush): Promise<void> => {
    const sending = writer.send(flush, AbortSignal.timeout(2 * minute));
    const { accepted } = await within(2 * minute, "Prometheus", sending);
    assert.equal(accepted, flush.samples);
  };

  // Prometheus forwards only samples that are newer than its own start.
  const begin = Math.ceil(Date.now() / minute) * minute + minute;
  const pods = [
    { schema: 3, zeroThreshold: 2 ** -10 },
    { schema: 8, zeroThreshold: 2 ** -10 },
    { schema: 1, zeroThreshold: 2 ** -3 },
  ];
  const inputs = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: begin });
  for (const [pod, options] of pods.entries()) {
    const series = encodeLabels(parseMetric(`requests{pod="${pod}",route="/a"}`).labels);
    const values: number[] = [];
    for (let time = begin - 10_000; time < begin + 2 * minute; time += 10_000) {
      inputs.add(series, time, observe(values, options));
      for (let more = 0; more < 50; more += 1) {
        const size = 2 ** (6 * Math.sin(values.length + pod));
        values.push(values.length % 7 === 0 ? -size : size);
      }
    }
  }
  const sent = inputs.finish();
  await send(sent);
  await until(2 * minute, "the histograms", async () => histograms >= sent.samples || undefined);

  for (const endMillis of [begin, begin + minute, begin + 2 * minute]) {
    const results = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis });
    for (let due; (due = aggregation.nextDue(() => endMillis));)
      for (const _ of aggregation.close(minute, due.endMillis, results.add.bind(results)));
    await send(results.finish());
    if (endMillis === begin) continue;
    const query = async (expression: string): Promise<number> => {
      // A sample at the window's end belongs to the next window, so the inputs are queried with an
      // offset.
      const parameters = new URLSearchParams({ query: expression, time: `${endMillis / 1000}` });
      const response = await fetch(`http://${address}/api/v1/query?${parameters}`);
      const { data } = (await response.json()) as { data: { result: { value: unknown[] }[] } };
      return Number(data.result[0]?.value[1]);
    };
    const all = "sum by (route) (requests offset 1s)";
    for (const of of [
      (metric: string) => `histogram_count(${metric})`,
      (metric: string) => `histogram_quantile(0.05, ${metric})`,
      (metric: string) => `histogram_quantile(0.2, ${metric})`,
      (metric: string) => `histogram_quantile(0.5, ${metric})`,
      (metric: string) => `histogram_quantile(0.99, ${metric})`,
    ]) {
      const expected = await query(of(all));
      const found = await query(of("by_route"));
      assert.ok(Number.isFinite(expected), of(all));
      assert.equal(found, expected, of("by_route"));
    }
    const expected = await query(`histogram_sum(${all})`);
    const found = await query("histogram_sum(by_route)");
    assert.ok(Math.abs(found / expected - 1) < 1e-12, `${found} ${expected}`);
  }
});
