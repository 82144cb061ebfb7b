/** How the common receivers respond to what they do not store, and what is counted then. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { uncompressSync } from "snappy";
import { type RefusalCause, RemoteWriteFlushBuilder, RemoteWriter } from "../../src/index.ts";
import { dependencies, key, minute, rowsOf, rowsOfVersion2 } from "./harness.ts";

interface Product {
  /**
   * The version of remote write from which on it stores the valid samples of a request that it
   * rejects.
   */
  readonly keepsRestFrom?: number;
  /**
   * What its `-Written` header says beside an error. Without this, it reads 2.0 as an empty
   * request.
   */
  readonly written?: "stored" | "received" | "zero" | "absent";
}

const products = {
  // storage/remote/write_handler.go
  "Prometheus 2": {},
  "Prometheus 3": { keepsRestFrom: 2, written: "stored" },
  // pkg/distributor/{push,errors,distributor}.go, pkg/ingester/errors.go
  Mimir: { keepsRestFrom: 1, written: "received" },
  // pkg/util/push/push.go
  Cortex: { keepsRestFrom: 1, written: "zero" },
  // pkg/receive/{handler,writer_errors}.go
  Thanos: { keepsRestFrom: 1, written: "absent" },
  // app/vminsert/main.go, app/vminsert/common/insert_ctx.go
  VictoriaMetrics: {},
  "a receiver with false headers": { written: "received" },
} satisfies Record<string, Product>;

/**
 * A cause concerns the bad series. The others concern the first request, a large one, or every
 * request.
 */
type Fault = RefusalCause | "once" | "size" | "copy" | "exemplar";
type Case = readonly [keyof typeof products, status: number, text: string, Fault];

const limit = "user=a: per-user series limit of 9 exceeded";
// prettier-ignore
const cases: readonly Case[] = [
  ["Prometheus 2", 400, "out of order sample", "out-of-order"],
  ["Prometheus 2", 500, "too old sample", "too-old"],
  ["Prometheus 3", 400, "out of bounds", "out-of-bounds"],
  ["Prometheus 3", 400, 'duplicate sample for timestamp for series {a="(err-mimir-x)"}', "duplicate"],
  ["Prometheus 3", 400, 'out of order exemplar for series {a="b"}', "exemplar"],
  ["Mimir", 400, `${limit} (err-mimir-max-series-per-user)`, "limit"],
  ["Mimir", 400, "beyond the out-of-order time window of 5m (err-mimir-sample-timestamp-too-old)", "too-old"],
  ["Mimir", 400, `series: 'm{a="b"}' (err-mimir-label-value-too-long)`, "other"],
  ["Mimir", 400, "(err-mimir-distributor-max-write-message-size)", "size"],
  ["Mimir", 429, "(err-mimir-tenant-max-ingestion-rate)", "once"],
  ["Mimir", 529, "(err-mimir-tenant-max-ingestion-rate)", "once"],
  ["Mimir", 500, "context deadline exceeded", "once"],
  ["Mimir", 202, "replicas did not match, rejecting sample", "copy"],
  ["Cortex", 400, limit, "limit"],
  ["Cortex", 400, "received message larger than max (9 vs 4)", "size"],
  ["Cortex", 202, "replicas did not mach, rejecting sample", "copy"],
  ["Mimir", 429, "2 series were rejected from this request of a total of 20 (err-mimir-max-active-series)", "limit"],
  ["Thanos", 409, "add 2 samples: out of order sample", "out-of-order"],
  ["Thanos", 409, "add 1 series: out of order labels", "other"],
  ["Thanos", 413, "too many samples", "size"],
  ["Thanos", 429, "tenant is above active series limit", "once"],
  ["Thanos", 503, "target not ready", "once"],
  ["VictoriaMetrics", 400, "too big unpacked request", "size"],
  ["VictoriaMetrics", 503, "cannot store metrics", "once"],
  ["a receiver with false headers", 400, "no", "other"],
];

/**
 * Sends results of which every tenth is bad. Totals have start times, and so are first tried as
 * 2.0.
 */
async function send(t: TestContext, given: Case, mode: string, count: number) {
  const [name, status, text, fault] = given;
  const { keepsRestFrom = Infinity, written }: Product = products[name];
  const stored = new Set<string>();
  let requests = 0;
  const server = createServer((request, response) => {
    void request.toArray().then((chunks) => {
      const version = request.headers["content-type"]?.includes(".v2.") === true ? 2 : 1;
      if (version === 2 && written === undefined) return response.writeHead(204).end();
      const body = uncompressSync(Buffer.concat(chunks)) as Buffer;
      const rows = version === 2 ? rowsOfVersion2(body) : rowsOf([body]);
      requests += 1;
      const ofAll: Partial<Record<Fault, boolean>> = {
        once: requests === 1,
        size: rows.length > 8,
        copy: true,
        exemplar: false,
      };
      const bad = rows.filter(([, , value]) => ofAll[fault] ?? value % 10 === 3);
      const kept =
        bad.length > 0 && version < keepsRestFrom ? [] : rows.filter((row) => !bad.includes(row));
      for (const [series] of kept) stored.add(series);
      const isError = bad.length > 0 || (fault === "exemplar" && version === 2);
      const claims = { stored: kept.length, received: rows.length, zero: 0, absent: undefined };
      const claim = isError ? claims[written ?? "absent"] : rows.length;
      if (version === 2 && claim !== undefined)
        response.setHeader("x-prometheus-remote-write-samples-written", claim);
      const lines = written === "stored" ? Math.max(1, bad.length) : 1;
      return response.writeHead(isError ? status : 204).end(`${text}\n`.repeat(lines));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = { wallMillis: () => minute, monotonicMillis: () => 0 };
  const protocol = mode === "only 2.0" && written !== undefined ? "2.0" : "auto";
  const writer = new RemoteWriter({ url, protocol }, { ...dependencies(), clock });
  t.after(() => {
    writer.close();
    server.close();
  });
  const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: minute });
  for (let i = 0; i < count; i++)
    builder.add(key(`m${i}`), minute, i, undefined, mode === "totals" ? 1 : 0);
  await writer.send(builder.finish(), t.signal);
  return { ...writer.status, stored: stored.size, requests };
}

for (const each of cases) {
  const [name, status, text, fault] = each;
  test(`only what is stored counts as accepted by ${name}, at ${status} ${text}`, async (t) => {
    for (const mode of ["gauges", "totals", "only 2.0"]) {
      const { stored, accepted, repeated, refused, lastError } = await send(t, each, mode, 20);
      const lost = fault in refused ? 2 : 0;
      const copies = fault === "copy" ? 20 : 0;
      assert.deepEqual(
        [stored, accepted, repeated, Object.entries(refused).filter(([, count]) => count > 0)],
        [20 - lost - copies, stored, copies, lost > 0 ? [[fault, lost]] : []],
        mode,
      );
      if (lost > 0) assert.ok(lastError?.reason.includes(text), mode);
    }
  });
}

test("a receiver that says how many samples it has rejected gets no search, and the count is exact", async (t) => {
  const given: Case = ["Thanos", 409, "add 200 samples: out of order sample", "out-of-order"];
  const { accepted, refused, requests } = await send(t, given, "gauges", 2_000);
  assert.deepEqual([accepted, refused["out-of-order"], requests], [1_800, 200, 1]);
});

test("a receiver that keeps the valid samples gets few requests, and no loss goes uncounted", async (t) => {
  const { stored, accepted, refused, requests } = await send(
    t,
    ["Mimir", 400, limit, "limit"],
    "totals",
    2_000,
  );
  assert.deepEqual([stored, accepted + refused.limit, requests], [1_800, 2_000, 101]);
  assert.ok(accepted > 0 && accepted <= stored);
});
