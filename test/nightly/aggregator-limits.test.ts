/**
 * An aggregator with a heap of 512 MiB survives the hardest inputs, and refuses within a second.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { shapes } from "../../packages/samples/test/shapes.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";

const main = fileURLToPath(new URL("../../node_modules/.bin/quorate-aggregator", import.meta.url));
const protobuf = "application/x-protobuf";
const formats = [
  ["prometheus-1", "/api/v1/write", protobuf],
  ["prometheus-2", "/api/v1/write", `${protobuf};proto=io.prometheus.write.v2.Request`],
  ["otlp", "/v1/metrics", protobuf],
  ["otlp-json", "/v1/metrics", "application/json"],
  ["m3", "/api/v1/json/write", "application/json"],
] as const;

/** Just within the limits on series and on messages, and nearly the most that is unpacked. */
const sizes = [490_000, 2_900_000, 3_990_000, 60_000_000];

for (const [format, path, type] of formats) {
  test(`${format}: each shape is taken or refused while another sender is served`, async (context) => {
    await using store = await ClusterProcesses.start(1);
    const words = [
      ...["--max-old-space-size=512", main, `--endpoints=${store.endpoints.join()}`],
      ...["--listen-url=http://127.0.0.1:0", "--remote-write-url=none", "--originals=drop"],
      `--data-dir=${store.directory}/a`,
    ];
    await using aggregator = new ChildProgram(process.execPath, words, { timeoutMillis: 120_000 });
    const [, url] = /"url":"([^"]+)"/.exec(await aggregator.errorOutput(/"serving".*\n/)) ?? [];
    const post = async (to: string, body: Uint8Array | string, given = {}) => {
      const headers = { ...given, connection: "close" };
      const response = await fetch(url + to, { method: "POST", body, headers });
      return { status: response.status, text: await response.text() };
    };
    // It repeats after 503, as senders do: on a busy machine, the news of the store comes late.
    const serveOther = () =>
      until(60_000, "another sender to be served", async () => {
        const sample = { tags: { __name__: "up" }, timestamp: Date.now() / 1_000, value: 1 };
        return (
          (await post("/api/v1/json/write", JSON.stringify(sample))).status === 200 || undefined
        );
      });
    const slow: string[] = [];
    for (const [shape, make] of Object.entries(shapes[format])) {
      for (const size of sizes) {
        const body = gzipSync(make(size), { level: 1 });
        await serveOther();
        const before = busyMillis(aggregator.pid);
        const [{ status, text }] = await Promise.all([
          post(path, body, { "content-type": type, "content-encoding": "gzip" }),
          serveOther(),
        ]);
        const millis = busyMillis(aggregator.pid) - before;
        const what = `${shape}, ${size} bytes: ${status} after ${millis} ms`;
        context.diagnostic(what);
        assert.ok([200, 204, 400, 413].includes(status), `${what}: ${text}`);
        if (status >= 400 && millis > 1_000) slow.push(what);
      }
    }
    assert.deepEqual(slow, []);
  });
}

/**
 * How long the event loop has run. Others wait as long, but this does not grow on a busy machine.
 */
function busyMillis(pid: number): number {
  const [nanos] = readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ");
  return Math.round(Number(nanos) / 1e6);
}
