import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import type { PortServer } from "@quorate/grpc";
import { freePorts } from "../../../test/support/free-port.ts";
import { openPorts, reservePorts, tryToListen } from "../src/listen-address.ts";

test("a client that connects while a member restarts is served, unless the start takes long", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const [served = 0, late = 0] = await freePorts(2);
  const urls = [served, late].map((port) => `http://127.0.0.1:${port}`);
  await reservePorts(urls);
  const first = connect(served, "127.0.0.1");
  const second = connect(late, "127.0.0.1");
  await Promise.all([once(first, "connect"), once(second, "connect")]);
  first.write("GET / HTTP/1.0\r\n\r\n");
  context.mock.timers.tick(10_000);
  await tryToListen(urls);
  const ports: PortServer[] = [];
  const http = createServer((_request, response) => response.end("hello"));
  await openPorts(urls.slice(0, 1), { certificates: undefined }, { http }, ports);
  const closed = new Promise((resolve) =>
    second.on("error", resolve).resume().on("close", resolve),
  );
  assert.match((await first.toArray()).join(""), /hello$/);
  context.mock.timers.tick(20_000);
  await closed;
  await assert.rejects(once(connect(late, "127.0.0.1"), "connect"), /ECONNREFUSED/);
  assert.equal(await (await fetch(urls[0] ?? "")).text(), "hello");
  http.close();
  await Promise.all(ports.map((port) => port.close()));
});
