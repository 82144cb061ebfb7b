import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { NodeClock } from "@quorate/platform";
import { unboundPort } from "../../../test/support/free-port.ts";
import { Calls } from "../src/serving/drain.ts";
import { PortWatch, probePort } from "../src/serving/port.ts";

const clock = new NodeClock();
/** An address of this host that, unlike loopback, is tried in a container too. */
const host = "0.0.0.0";

test("probePort passes for TCP and UDP, without a connection, and fails when they close", async () => {
  const port = await unboundPort();
  const server = createServer(() => assert.fail("a connection")).listen(port, "127.0.0.1");
  await once(server, "listening");
  assert.equal((await probePort(host, port)).status, "passing");
  await server[Symbol.asyncDispose]();
  const socket = createSocket("udp4").bind(port, "127.0.0.1");
  await once(socket, "listening");
  assert.equal((await probePort(host, port)).status, "passing");
  await socket[Symbol.asyncDispose]();
  assert.deepEqual(await probePort(host, port), {
    status: "critical",
    output: `Nothing listens on port ${port} of ${host}`,
  });
});

test("probePort says whether a server elsewhere has accepted its connection", async (t) => {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  // Without the kernel's tables, the server looks like one on another host.
  const opening = t.mock.method(files, "open", () => Promise.reject(new Error("no table")));
  syncBuiltinESMExports();
  try {
    assert.deepEqual(await probePort(host, port), {
      status: "passing",
      output: `Port ${port} is open`,
    });
  } finally {
    opening.mock.restore();
    syncBuiltinESMExports();
  }
});

test("PortWatch finds a connection that has ended, unless this process made it", async () => {
  await using server = createServer((socket) => socket.resume().end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const calls = new Calls(clock.monotonicMillis() - 1_000);
  using watch = new PortWatch(host, port, clock);
  await once(connect(port, "127.0.0.1").resume(), "close");
  await watch.look(calls);
  assert.equal(calls.ceasedMillis, -Infinity);
  await promisify(execFile)("bash", ["-c", `cat < /dev/tcp/127.0.0.1/${port}`]);
  await watch.look(calls);
  assert.notEqual(calls.ceasedMillis, -Infinity);
});

test("PortWatch assumes a call that it could not see, but none where nothing listens", async () => {
  const port = await unboundPort();
  const isCalled = async (): Promise<boolean> => {
    const calls = new Calls(clock.monotonicMillis());
    using watch = new PortWatch(host, port, clock);
    await watch.look(calls);
    return calls.ceasedMillis !== -Infinity;
  };
  assert.equal(await isCalled(), false);
  await using socket = createSocket("udp4").bind(port, "127.0.0.1");
  await once(socket, "listening");
  assert.equal(await isCalled(), true);
});

test("once PortWatch has found the server, it reads only the table that has it", async (t) => {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const calls = new Calls(clock.monotonicMillis());
  using watch = new PortWatch(host, (server.address() as AddressInfo).port, clock);
  await watch.look(calls);
  const open = t.mock.method(files, "open");
  syncBuiltinESMExports();
  await watch.look(calls);
  const paths = open.mock.calls.map((call) => call.arguments[0]);
  open.mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(paths, ["/proc/net/tcp"]);
});
