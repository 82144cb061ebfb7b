import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { NodeTimers } from "@quorate/platform";
import { staleMarker } from "@quorate/samples";
import { uncompressSync } from "snappy";
import {
  type Destination,
  encodeLabels,
  type Flush,
  type Receiver,
  RemoteWriteFlushBuilder,
  RemoteWriter,
  renderLatest,
} from "../../src/index.ts";
import { dependencies, key, minute, MockReceiver } from "./harness.ts";
import { decodeRequest } from "./messages.ts";

const never = new AbortController().signal;
const end = 1_800_000_000_000;

const to = (tenant: string, policy = "1m:2d", isFinest = true): Destination => ({
  tenant,
  storagePolicies: [policy],
  isFinest,
});

function flushTo(
  destinations: Readonly<Record<string, Destination>>,
  windowMillis = minute,
): Flush {
  const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis: end });
  for (const [name, destination] of Object.entries(destinations))
    builder.add(key(name), end, 1, destination);
  return builder.finish();
}

/** Starts a receiver that records `tenant: labels` for each series that it accepts. */
async function listen(
  t: TestContext,
  statusOf: (tenant: string, isEmpty: boolean) => number = () => 204,
) {
  const got: string[] = [];
  const server = createServer((request, response) => {
    void request.toArray().then((chunks) => {
      const tenant = String(request.headers["x-scope-orgid"] ?? "");
      const { timeseries = [] } = decodeRequest(uncompressSync(Buffer.concat(chunks)) as Buffer);
      const status = statusOf(tenant, timeseries.length === 0);
      for (const { labels } of status === 204 ? timeseries : []) {
        got.push(
          `${tenant}: ${labels.map(({ name, value }) => (name === "__name__" ? value : `${name}=${value}`)).join()}`,
        );
      }
      response.writeHead(status).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return { got, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/push` };
}

test("a receiver gets its storage policies and tenants, each tenant under its own header", async (t) => {
  const { got, url } = await listen(t);
  const flushes = [
    flushTo({ fine: to(""), long: to("", "5m:40d", false), shop: to("shop") }),
    flushTo({ original: to("") }, 0),
  ];
  const cases: readonly (readonly [Partial<Receiver>, readonly string[]])[] = [
    [{}, [": fine", ": original", "shop: shop,x_scope_orgid=shop"]],
    [{ url }, [": fine", ": original", "shop: shop"]],
    [{ tenantLabel: "none" }, [": fine", ": original", "shop: shop"]],
    [{ originals: false }, [": fine", "shop: shop,x_scope_orgid=shop"]],
    [{ storagePolicies: ["5m:40d"] }, [": long"]],
    [{ storagePolicies: ["5m:40d"], originals: true }, [": long", ": original"]],
    [{ tenants: ["shop"] }, ["shop: shop"]],
    [{ headers: { "X-Scope-OrgId": "all" } }, ["all: fine", "all: original", "shop: shop"]],
    [
      { headers: { "X-Scope-OrgId": "all" }, tenantLabel: "team" },
      ["all: fine", "all: original", "all: shop,team=shop"],
    ],
  ];
  for (const [settings, expected] of cases) {
    const writer = new RemoteWriter(
      { url: url.replace("push", "write"), ...settings },
      dependencies(),
    );
    for (const flush of flushes) await writer.send(flush, never);
    assert.deepEqual(got.splice(0).sort(), expected, JSON.stringify(settings));
  }
});

test("the tenant label is inserted in sorted order, and no series can pose as another tenant's", async (t) => {
  const { got, url } = await listen(t);
  const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
  for (const tenant of ["", "a"]) {
    for (const names of [
      ["tea", "teams"],
      ["exported_team", "team"],
    ]) {
      const labels = ["__name__", ...names].map((name) => ({ name, value: "a" }));
      builder.add(encodeLabels(labels), end, 1, to(tenant));
    }
  }
  const writer = new RemoteWriter(
    { url, tenantLabel: "team", parallelRequests: 1 },
    dependencies(),
  );
  await writer.send(builder.finish(), never);
  assert.deepEqual(got, [
    ": a,tea=a,teams=a",
    ": a,exported_exported_team=a,exported_team=a",
    ": a,tea=a,team=a,teams=a",
    ": a,exported_exported_team=a,exported_team=a,team=a",
  ]);
});

test("samples that fail or wait for a slow receiver are counted once they are in the way", async (t) => {
  let requests = 0;
  let status = 204;
  const { got, url } = await listen(t, () => ((requests += 1), status));
  const writer = new RemoteWriter({ url }, dependencies());
  const send = async (isInTheWay: () => boolean) => {
    const { refused } = await writer.send(flushTo({ a: to("gone") }), never, { isInTheWay });
    return [refused["queue-full"], requests];
  };
  assert.deepEqual(await send(() => true), [1, 0], "room is made without requests");
  status = 429;
  assert.deepEqual(await send(() => requests >= 3), [1, 3]);
  assert.match(writer.status.lastError?.reason ?? "", /429 \(X-Scope-OrgID gone\)$/);
  status = 204;
  assert.deepEqual(await send(() => false), [0, 4]);
  assert.deepEqual(got, ["gone: a"]);
});

test("a failing tenant whose requests hang leaves the connections to the others", async (t) => {
  const receiver = new MockReceiver();
  const hangs = Promise.withResolvers<void>();
  const writer = new RemoteWriter(
    { url: await receiver.start(), parallelRequests: 1 },
    dependencies(),
  );
  t.after(() => receiver.stop());
  receiver.intercept = ({ headers }, response) => {
    if (receiver.requests === 1) response.writeHead(504).end();
    else hangs.resolve();
    return headers["x-scope-orgid"] === "slow";
  };
  const stop = new AbortController();
  const slow = writer.send(flushTo({ a: to("slow") }), stop.signal);
  await hangs.promise;
  await writer.send(flushTo({ a: to("shop") }), never);
  stop.abort();
  await assert.rejects(slow);
  assert.deepEqual([writer.status.accepted, writer.status.retries], [1, 1]);
});

test("no samples of any tenant are dropped during an outage", async (t) => {
  let nowMillis = 0;
  let statusOf = (_tenant: string, _isEmpty: boolean): number => 204;
  const { got, url } = await listen(t, (tenant, isEmpty) => {
    nowMillis += 10_000;
    return statusOf(tenant, isEmpty);
  });
  const clock = { monotonicMillis: () => nowMillis, wallMillis: () => end };
  const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
  for (const [status, statusOfEmpty] of [
    [401, 401],
    [503, 204],
  ] as const) {
    const untilMillis = nowMillis + 1_000_000;
    statusOf = (_, isEmpty) => (nowMillis > untilMillis ? 204 : isEmpty ? statusOfEmpty : status);
    await writer.send(flushTo({ a: to("gone"), b: to("shop") }), never);
    assert.deepEqual(got.splice(0).sort(), ["gone: a", "shop: b"]);
  }
  assert.equal(writer.status.isFailing, false);
});

test("a staleness marker keeps its bits, loses against a value, and hides a series from /results", async () => {
  const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
  builder.add(key("ended"), end, staleMarker);
  builder.add(key("value_first"), end, 0);
  builder.add(key("value_first"), end, staleMarker);
  builder.add(key("value_last"), end, staleMarker);
  builder.add(key("nan"), end, NaN);
  builder.add(key("value_last"), end, NaN);
  // Adding to a series that is already written makes the builder encode its request again.
  builder.add(key("ended"), end - 1, 0);
  builder.add(key("nan"), end + 1, staleMarker);
  const flush = builder.finish();
  const { timeseries = [] } = decodeRequest(Buffer.concat(flush.requests));
  const marker = "7ff0000000000002";
  const nan = "7ff8000000000000";
  assert.deepEqual(
    timeseries.map(({ samples = [] }) =>
      samples.map(({ bits = "0" }) => BigInt(bits).toString(16)),
    ),
    [["0", marker], ["0"], [nan], [nan, marker]],
  );
  const older = {
    ...flushTo({ ended: to(""), long: to("", "5m:40d", false), own: to("shop") }),
    endMillis: 0,
  };
  const render = async (tenant?: string): Promise<string> => {
    let text = "";
    for await (const slice of renderLatest([older, flush], new NodeTimers(), tenant)) text += slice;
    return text;
  };
  assert.equal(await render(), `value_first 0 ${end}\nvalue_last NaN ${end}\n`);
  assert.equal(await render("shop"), `own 1 ${end}\n`);
});
