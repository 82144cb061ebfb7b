import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { until } from "../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { TcpProxy } from "../../../test/support/tcp-proxy.ts";
import { keepPresent } from "../src/replication/presence.ts";

test("a router that stops while its member restarts still removes its key", async () => {
  await using store = await startMemberInProcess();
  await using proxy = await TcpProxy.start(Number(store.endpoints[0]?.split(":").at(-1)));
  await using client = connect({ endpoints: proxy.endpoint });
  const stopping = new AbortController();
  const router = { role: "router", prefix: "routers/", id: "r", url: "http://r" } as const;
  const present = keepPresent(client, router, stopping.signal);
  await until(60_000, "its key", async () => (await client.range("routers/r")).kvs[0]);

  await proxy.refuse();
  await assert.rejects(client.range("routers/r", { deadlineMillis: 100 }));
  stopping.abort();
  await pause(1_200);
  await proxy.listen();
  await present;

  assert.deepEqual((await client.range("routers/r")).kvs, []);
});
