/** Calls with one response, and what happens when members and connections fail. */
import assert from "node:assert/strict";
import dns, { type LookupAddress } from "node:dns";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectSocket, createServer, isIP, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import * as grpc from "@grpc/grpc-js";
import { propagation, SpanStatusCode, trace, type Span, type Tracer } from "@opentelemetry/api";
import { services, wireErrors, type WireError, type WireErrorCode } from "@quorate/api";
import { ClientClosedError, connect, createHttp2Channel, type TlsOptions } from "@quorate/client";
import { NodeClock, NodeRandom, NodeTimers, sleep } from "@quorate/platform";

import { TcpProxy } from "../../../test/support/tcp-proxy.ts";
import { CallError, type Channel } from "../src/endpoints/channel.ts";
import { resolveOptions } from "../src/options.ts";
import { connectTo, Refusal, ScriptedServer } from "./scripted-server.ts";

const { range, put } = services.kv;
const { authenticate } = services.auth;
const header = { revision: 7 };

/** Replaces the look-ups of `node:net`. */
function mockLookup(context: TestContext, lookup: () => Promise<LookupAddress[]>): void {
  type Callback = (error: unknown, ...result: readonly unknown[]) => void;
  context.mock.method(dns, "lookup", (name: string, ...rest: [unknown, Callback] | [Callback]) => {
    const callback = rest.length === 2 ? rest[1] : rest[0];
    // A server looks up even the address that it listens on.
    if (isIP(name) !== 0) process.nextTick(callback, null, name, 4);
    else lookup().then((all) => callback(null, all), callback);
  });
}

/** A server that responds, or refuses everything. */
function serving(refusal?: WireErrorCode): Promise<ScriptedServer> {
  const answer = () => {
    if (refusal !== undefined) throw new Refusal(wireErrors[refusal]);
    return { header };
  };
  return new ScriptedServer().on(range, answer).on(put, answer).start();
}

/** A server that never responds, and a signal for when it gets a request. */
function silent(onAsked: () => void = () => undefined): Promise<ScriptedServer> {
  const wait = (): Promise<never> => {
    onAsked();
    return new Promise(() => undefined);
  };
  return new ScriptedServer().on(range, wait).on(put, wait).start();
}

/** An address on which no process listens any more. */
async function deadEndpoint(): Promise<{ readonly endpoint: string }> {
  const server = await new ScriptedServer().start();
  server.stop();
  return server;
}

test("If one endpoint does not respond, this read and the next ones go to another", async () => {
  await using well = await serving();
  await using refusing = await serving("stopped");
  await using stuck = await silent();
  await using client = connectTo([refusing, well]);
  for (let call = 0; call < 2; call += 1) assert.equal((await client.range("a")).revision, 7);
  assert.equal(refusing.count(range), 1);
  await using patient = connectTo([stuck, well], { readAttemptMillis: 100 });
  assert.equal((await patient.range("a")).revision, 7);
});

test("A write is repeated only if it certainly had no effect", async () => {
  await using well = await serving();
  for (const code of ["timeout", "no-leader"] as const) {
    await using sick = await serving(code);
    await using client = connectTo([sick, well]);
    const before = well.count(put);
    if (code === "no-leader") assert.equal((await client.put("a", "1")).revision, 7);
    else await assert.rejects(client.put("a", "1"), { code, isOutcomeUnknown: true });
    assert.equal(well.count(put) - before, code === "no-leader" ? 1 : 0);
  }
  const dead = await deadEndpoint();
  await using client = connectTo([dead, well]);
  assert.equal((await client.put("a", "1")).revision, 7);
  await using alone = connectTo([dead]);
  await assert.rejects(alone.put("a", "1", { deadlineMillis: 200 }), {
    name: "TransportError",
    code: "unavailable",
    isOutcomeUnknown: false,
  });
});

test("A write whose connection broke after it was received is not repeated", async () => {
  let cut = (): void => undefined;
  await using server = await silent(() => cut());
  await using other = await serving();
  await using proxy = await TcpProxy.start(server.port);
  cut = () => proxy.cut();
  await using client = connectTo([proxy, other]);
  await assert.rejects(client.put("a", "1"), {
    name: "TransportError",
    code: "unavailable",
    isOutcomeUnknown: true,
  });
  assert.deepEqual([server.count(put), other.count(put)], [1, 0]);
  await client.put("a", "2");
  assert.equal(other.count(put), 1, "the next write goes to the endpoint that works");
});

test("A stream is no success if its connection breaks before its last messages are read", async () => {
  const paused = Promise.withResolvers<void>();
  const sent = Promise.withResolvers<void>();
  await using server = await serving();
  server.onServerStream(services.maintenance.snapshot, async function* () {
    yield { blob: Uint8Array.of(1) };
    await paused.promise;
    yield { blob: Uint8Array.of(2) };
    sent.resolve();
  });
  await using proxy = await TcpProxy.start(server.port);
  await using client = connectTo([proxy]);
  const chunks = client.maintenance.snapshot({})[Symbol.asyncIterator]();
  await chunks.next();
  paused.resolve();
  await sent.promise;
  // After the first read the stream's status has arrived, after the second the loss is noticed.
  await client.range("a");
  proxy.cut();
  await client.range("a");
  await assert.rejects(chunks.next(), { code: "unavailable" });
});

test("An invalid write fails immediately, with a known outcome", async () => {
  await using server = await serving("lease-not-found");
  await using client = connectTo([server]);
  await assert.rejects(client.put("a", "1", { lease: 5n }), {
    name: "ServerError",
    code: "lease-not-found",
    isOutcomeUnknown: false,
    method: "/etcdserverpb.KV/Put",
    endpoint: server.endpoint,
  });
  assert.equal(server.count(put), 1);
});

test("Deadline, signal and closing end a call, and the error says whether a write may have run", async () => {
  const controller = new AbortController();
  const { signal } = controller;
  const cause = new Error("the user left");
  let onAsked = (): void => undefined;
  await using server = await silent(() => onAsked());
  const client = connectTo([server]);
  await assert.rejects(client.put("a", "1", { deadlineMillis: 100 }), {
    code: "deadline-exceeded",
    isOutcomeUnknown: true,
  });
  onAsked = () => controller.abort(cause);
  for (const isOutcomeUnknown of [true, false]) {
    const refusal = { code: "cancelled", isOutcomeUnknown, cause };
    await assert.rejects(client.put("a", "1", { signal }), refusal);
  }
  onAsked = () => client.close();
  await assert.rejects(client.put("a", "1"), { code: "client-closed", isOutcomeUnknown: true });
  await assert.rejects(client.get("a"), ClientClosedError);
  assert.equal(server.count(put), 3);
});

test("A deadline may be any number, however large", async () => {
  await using server = await serving();
  await using client = connectTo([server]);
  for (const deadlineMillis of [2 ** 31, Number.MAX_SAFE_INTEGER, Infinity]) {
    assert.equal((await client.put("a", "b", { deadlineMillis })).revision, 7);
  }
});

test("A malformed response is an error, with an unknown outcome for a write", async () => {
  const garbled = { ...put, encodeResponse: () => new Uint8Array([0x0a, 0xff]) };
  await using server = await new ScriptedServer().on(garbled, () => ({})).start();
  await using client = connectTo([server]);
  const error = { code: "malformed-answer", isOutcomeUnknown: true };
  await assert.rejects(client.put("a", "1"), error);
});

test("Writes and linearizable reads require a leader, serializable reads do not", async () => {
  const asked: unknown[] = [];
  const answer = (_request: unknown, metadata: grpc.Metadata) => {
    asked.push(metadata.get("hasleader")[0]);
    return { header };
  };
  await using server = await new ScriptedServer().on(range, answer).on(put, answer).start();
  await using client = connectTo([server]);
  await client.put("a", "1");
  await client.get("a");
  await client.get("a", { serializable: true });
  assert.deepEqual(asked, ["true", "true", undefined]);
});

test("Calls share a token until it is rejected; a wrong password fails them", async () => {
  let issued = 0;
  let valid = "";
  let refusal: WireError = wireErrors["invalid-auth-token"];
  await using server = await new ScriptedServer()
    .on(authenticate, ({ password }) => {
      if (password !== "secret") throw new Refusal(wireErrors["authentication-failed"]);
      valid = `t${(issued += 1)}`;
      return { token: valid };
    })
    .on(range, (_request, metadata) => {
      if (metadata.get("token")[0] !== valid) throw new Refusal(refusal);
      return { header };
    })
    .start();
  await using client = connectTo([server], { auth: { user: "root", password: "secret" } });
  await Promise.all(Array.from({ length: 10 }, () => client.range("a")));
  assert.equal(server.count(authenticate), 1);
  const refusals: readonly WireError[] = [
    ...[
      wireErrors["invalid-auth-token"],
      wireErrors["auth-revision-old"],
      wireErrors["user-empty"],
    ],
    // The text used by etcd before 3.4.22 and 3.5.6.
    { code: 2, message: "auth: revision in header is old" },
  ];
  for (refusal of refusals) {
    valid = "another";
    assert.equal((await client.range("a")).revision, 7, refusal.message);
  }
  refusal = wireErrors["user-empty"];
  assert.equal(server.count(authenticate), 5);
  const asked = server.count(range);
  await using wrong = connectTo([server], { auth: { user: "root", password: "wrong" } });
  await assert.rejects(wrong.range("a"), { code: "authentication-failed" });
  assert.equal(server.count(range), asked);
  await using nobody = connectTo([server]);
  await assert.rejects(nobody.range("a"), { code: "user-empty" });
  assert.equal(server.count(range), asked + 1, "without a user there is nothing to refresh");
});

test("A client with a user works with a server without authentication", async () => {
  await using server = await new ScriptedServer()
    .on(authenticate, () => {
      throw new Refusal(wireErrors["auth-not-enabled"]);
    })
    .on(range, (_request, metadata) => {
      assert.deepEqual(metadata.get("token"), []);
      return { header };
    })
    .start();
  await using client = connectTo([server], { auth: { user: "root", password: "secret" } });
  for (let call = 0; call < 2; call += 1) assert.equal((await client.range("a")).revision, 7);
  assert.equal(server.count(authenticate), 1);
});

test("TLS requires the given authority, the expected name, and a client certificate on request", async () => {
  const pem = (name: string): Buffer =>
    readFileSync(new URL(`../../grpc/test/testdata/${name}.pem`, import.meta.url));
  const ca = pem("ca");
  const keyPair = { private_key: pem("server-key"), cert_chain: pem("server") };
  const start = (isAsking: boolean): Promise<ScriptedServer> =>
    new ScriptedServer()
      .on(range, () => ({ header }))
      .start(grpc.ServerCredentials.createSsl(ca, [keyPair], isAsking));
  const read = async (endpoint: string, tls?: TlsOptions, options = {}): Promise<number> => {
    await using client = connectTo([{ endpoint }], { ...(tls && { tls }) });
    return (await client.range("a", options)).revision;
  };
  const assertRefused = (endpoint: string, tls?: TlsOptions): Promise<void> =>
    assert.rejects(read(endpoint, tls, { deadlineMillis: 500 }), { code: "unavailable" });
  await using server = await start(false);
  assert.equal(await read(`https://${server.endpoint}`, { ca }), 7);
  assert.equal(await read(server.endpoint, { ca }), 7, "tls makes host:port mean TLS");
  await assertRefused(`https://${server.endpoint}`);
  await assertRefused(`http://${server.endpoint}`, { ca });
  await assertRefused(server.endpoint, { ca, serverName: "other.example" });
  assert.equal(await read(server.endpoint, { ca, serverName: "127.0.0.1" }), 7);
  await assertRefused(server.endpoint, { ca, serverName: "127.0.0.2" });
  await using asking = await start(true);
  const tls = { ca, cert: pem("client"), key: pem("client-key") };
  assert.equal(await read(asking.endpoint, tls), 7);
  await assertRefused(asking.endpoint, { ca });
});

test("Each call has one span, named according to the RPC conventions", async () => {
  const traceId = "0af7651916cd43dd8448eb211c80319c";
  const spans: { name: string; attributes: Map<string, unknown>; status?: number; end?: true }[] =
    [];
  const startSpan: Tracer["startSpan"] = (name, options) => {
    const attributes = new Map<string, unknown>(Object.entries(options?.attributes ?? {}));
    const recorded: (typeof spans)[number] = { name, attributes };
    spans.push(recorded);
    const inert = trace.wrapSpanContext({ traceId, spanId: "b7ad6b7169203331", traceFlags: 1 });
    const span: Span = Object.assign(inert, {
      setAttribute: (key: string, value: unknown) => (attributes.set(key, value), span),
      setStatus: ({ code }: { code: number }) => ((recorded.status = code), span),
      end: () => (recorded.end = true),
    });
    return span;
  };
  const startActiveSpan = (): never => assert.fail("the client starts plain spans");
  const headers: unknown[] = [];
  await using server = await new ScriptedServer()
    .on(range, (_request, metadata) => {
      headers.push(metadata.get("x-trace")[0]);
      return { header };
    })
    .on(put, () => {
      throw new Refusal(wireErrors["lease-not-found"]);
    })
    .start();
  propagation.setGlobalPropagator({
    inject: (context, carrier, setter) =>
      setter.set(carrier, "x-trace", trace.getSpan(context)?.spanContext().traceId ?? "none"),
    extract: (context) => context,
    fields: () => ["x-trace"],
  });
  await using client = connectTo([server], { tracer: { startSpan, startActiveSpan } });
  await client.get("a");
  await assert.rejects(client.put("a", "1"));
  propagation.disable();
  const [read, write] = spans;
  assert.ok(read !== undefined && write !== undefined && spans.length === 2);
  assert.equal(read.name, "etcdserverpb.KV/Range");
  assert.equal(read.attributes.get("rpc.system.name"), "grpc");
  assert.equal(read.attributes.get("rpc.method"), "etcdserverpb.KV/Range");
  assert.equal(read.attributes.get("server.address"), "127.0.0.1");
  assert.equal(write.attributes.get("error.type"), "lease-not-found");
  assert.deepEqual([read.status, write.status], [undefined, SpanStatusCode.ERROR]);
  assert.ok(read.end && write.end);
  assert.deepEqual(headers, [traceId], "the server can continue the trace");
});

test("A member restarted at another address is found by its name", async (context) => {
  await using server = await serving();
  // No process listens at the old address.
  const addresses = ["127.0.0.2"];
  mockLookup(context, async () => [{ address: addresses.shift() ?? "127.0.0.1", family: 4 }]);
  await using client = connect({ endpoints: [`moved.test:${server.port}`] });
  assert.equal((await client.put("a", "b", { deadlineMillis: 60_000 })).revision, 7);
});

test("The error for an unreachable store contains the cause", async (context) => {
  await using server = await serving();
  const closing = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(closing, "listening");
  const address = closing.address();
  assert.ok(address !== null && typeof address !== "string");
  mockLookup(context, () => Promise.reject(new Error("getaddrinfo ENOTFOUND")));
  const cases = [
    [(await deadEndpoint()).endpoint, "connection refused, nobody listens there"],
    ["nowhere.test:2379", "host not found"],
    [`https://${server.endpoint}`, "there is no TLS, http:// may be right"],
    [`127.0.0.1:${address.port}`, "it closed the connection, expected a client URL of a member"],
    ["unix:/nowhere/socket", "no such socket"],
  ] as const;
  for (const [endpoint, cause] of cases) {
    await using client = connect({ endpoints: endpoint });
    await assert.rejects(client.put("a", "b"), (error: Error) => {
      const begin = `/etcdserverpb.KV/Put failed: No connection established to ${endpoint}: ${cause}`;
      assert.equal(error.message.slice(0, begin.length), begin);
      return true;
    });
  }
  closing.close();
});

test("Any number of calls and watches can share a signal without a leak warning", async () => {
  await using server = await serving();
  await using client = connectTo([server]);
  const { signal } = new AbortController();
  const warnings: Error[] = [];
  const onWarning = (warning: Error): void => void warnings.push(warning);
  process.on("warning", onWarning);
  const calls = Array.from({ length: 20 }, () => client.get("a", { signal }));
  const watches = Array.from({ length: 20 }, () => client.watch("a", { signal }));
  await Promise.all(calls);
  for (const watch of watches) watch.close();
  // Warnings are emitted in a later iteration of the event loop.
  await setImmediate();
  process.off("warning", onWarning);
  assert.deepEqual(warnings, []);
});

const settings = { headers: new Map<string, string>() };

function openChannel(endpoint: string): Channel {
  return createHttp2Channel(endpoint, resolveOptions({ endpoints: [endpoint] }), {
    clock: new NodeClock(),
    timers: new NodeTimers(),
    random: new NodeRandom(),
    createChannel: createHttp2Channel,
    logger: undefined,
    tracer: undefined,
  });
}

test("A channel reports how each call ends; calls after closing were not sent", async () => {
  await using server = await new ScriptedServer().start();
  const channel = openChannel(server.endpoint);
  assert.equal(await channel.connect(60_000, undefined), true);
  for (const code of [12, 14]) {
    const unary = new Promise((resolve) => {
      channel.unary(put.path, new Uint8Array(), settings, resolve);
    });
    const bidi = new Promise((onEnd) => {
      const listener = { onMessage: () => undefined, onEnd };
      channel.bidiStream(put.path, settings, listener).write(new Uint8Array());
    });
    const stream = channel.serverStream(put.path, new Uint8Array(), settings);
    const next = stream[Symbol.asyncIterator]().next();
    for (const end of [await unary, await bidi, await next.catch((error: unknown) => error)]) {
      assert.ok(end instanceof CallError && end.grpcCode === code, String(end));
      if (code === 14) assert.match(end.details, /^No connection established/);
    }
    channel.close();
  }
  assert.equal(await channel.connect(60_000, undefined), false);
});

test("A cancelled stream reports its end and no more messages", async () => {
  const { watch } = services.watch;
  await using server = await new ScriptedServer()
    .onStream(watch, async (stream) => {
      await stream.next();
      for (let i = 0; i < 100; i += 1) stream.send({ header: { revision: i + 1 } });
    })
    .start();
  const channel = openChannel(server.endpoint);
  assert.equal(await channel.connect(60_000, undefined), true);
  let isCancelled = false;
  let isToldMore = false;
  const end = await new Promise((onEnd) => {
    const onMessage = (): void => {
      isToldMore ||= isCancelled;
      // In a later iteration, when the next ones have already arrived.
      void setImmediate().then(() => {
        isCancelled = true;
        call.cancel();
      });
    };
    const call = channel.bidiStream(watch.path, settings, { onMessage, onEnd });
    call.write(watch.encodeRequest({}));
  });
  channel.close();
  assert.ok(end instanceof CallError && end.grpcCode === 1, String(end));
  assert.deepEqual([isCancelled, isToldMore], [true, false]);
});

test("A read whose deadline fires a moment early fails with it, and is not tried again", async () => {
  let nowMillis = 0;
  const clock = Object.assign(new NodeClock(), { monotonicMillis: () => nowMillis });
  const createChannel = (): Channel => ({
    ...{ serverStream: () => assert.fail(), bidiStream: () => assert.fail() },
    connect: async () => nowMillis === 0,
    unary(_path, _request, { deadlineMillis = 0 }, onOutcome) {
      nowMillis = deadlineMillis - 1;
      process.nextTick(onOutcome, new CallError(grpc.status.DEADLINE_EXCEEDED, "Too late"));
      return { cancel() {} };
    },
    close() {},
  });
  await using client = connectTo([{ endpoint: "a:1" }], { runtime: { clock, createChannel } });
  await assert.rejects(client.get("a", { deadlineMillis: 100 }), { code: "deadline-exceeded" });
});

test("An open stream keeps its connection when new calls get another one", async () => {
  const { watch } = services.watch;
  const isGivenUp = Promise.withResolvers<void>();
  await using server = await new ScriptedServer()
    .on(range, () => new Promise(() => undefined))
    .onStream(watch, async (stream) => {
      await stream.next();
      stream.send({ header, created: true });
      await isGivenUp.promise;
      stream.send({ events: [{ kv: { key: Buffer.from("a"), modRevision: 8 } }] });
      await stream.next();
    })
    .start();
  await using proxy = await TcpProxy.start(server.port);
  const keepalive = { timeMillis: 1_000, timeoutMillis: 600_000 };
  await using client = connectTo([proxy], { keepalive });
  const watcher = client.watch("a");
  await watcher.whenCreated();
  const read = client.get("a", { deadlineMillis: 100 });
  await assert.rejects(read, { code: "deadline-exceeded" });
  // On a busy machine the new connection takes longer than one deadline.
  let code: unknown = "unavailable";
  for (let left = 600; code === "unavailable" && left > 0; left -= 1)
    code = await client.get("a", { deadlineMillis: 100 }).catch((error) => error.code);
  assert.equal(code, "deadline-exceeded");
  assert.equal(proxy.accepted, 2);
  // The old connection must also outlast its next ping.
  await sleep(client.runtime.timers, 1.5 * keepalive.timeMillis);
  isGivenUp.resolve();
  for await (const event of watcher) {
    assert.equal(event.kv.modRevision, 8);
    break;
  }
  assert.equal(server.count(watch), 1);
});

test("Streams cancelled immediately after opening leave nothing on the server", async () => {
  const { watch } = services.watch;
  let open = 0;
  await using server = await new ScriptedServer()
    .onStream(watch, async (stream) => {
      open += 1;
      while ((await stream.next()) !== undefined);
      open -= 1;
    })
    .on(put, () => ({ header }))
    .start();
  const channel = openChannel(server.endpoint);
  assert.equal(await channel.connect(60_000, undefined), true);
  const ended = Array.from({ length: 5 }, async (_, microtasks) => {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const listener = { onMessage: () => undefined, onEnd: resolve };
    const call = channel.bidiStream(watch.path, settings, listener);
    call.write(watch.encodeRequest({}));
    for (let passed = 0; passed < microtasks; passed += 1) await Promise.resolve();
    call.cancel();
    await promise;
  });
  await Promise.all(ended);
  // The response comes after everything sent earlier has arrived.
  await new Promise((resolve) => channel.unary(put.path, new Uint8Array(), settings, resolve));
  while (open > 0) await setImmediate();
  channel.close();
});

test("A channel closed while connecting does not reconnect", async () => {
  const accepted: Socket[] = [];
  // Sends nothing, so the channel keeps connecting.
  const server = createServer((socket) => {
    accepted.push(socket.on("error", () => undefined));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  assert.ok(address !== null && typeof address !== "string");
  const channel = openChannel(`127.0.0.1:${address.port}`);
  const connecting = channel.connect(60_000, undefined);
  await once(server, "connection");
  channel.close();
  assert.equal(await connecting, false);
  // Connections started during these iterations are accepted before one that starts after them.
  for (let turn = 0; turn < 10; turn += 1) await setImmediate();
  const last = connectSocket(address.port, "127.0.0.1");
  await once(server, "connection");
  last.destroy();
  server.close();
  for (const socket of accepted) socket.destroy();
  assert.equal(accepted.length, 2);
});

test("Messages of any size arrive whole and in order, up to the limit", async () => {
  const echo = {
    path: "/test.Echo/Echo",
    decodeRequest: (bytes: Uint8Array) => bytes,
    encodeResponse: (bytes: Uint8Array) => bytes,
  };
  const sent = [0, 1, 16_379, 3, 2_500_000, 0, 70_000].map((size, at) => Buffer.alloc(size, at));
  await using server = await new ScriptedServer()
    .onStream(echo, async (stream) => {
      for (const _ of sent) stream.send((await stream.next()) ?? assert.fail());
    })
    .onServerStream({ ...echo, path: "/test.Echo/List" }, async function* () {
      yield* sent;
    })
    .on(range, () => ({ kvs: [{ value: Buffer.alloc(2_000) }] }))
    .start();
  const channel = openChannel(server.endpoint);
  assert.equal(await channel.connect(60_000, undefined), true);
  const received: Uint8Array[] = [];
  const end = await new Promise((onEnd) => {
    const onMessage = (message: Uint8Array): void => void received.push(message);
    const call = channel.bidiStream(echo.path, settings, { onMessage, onEnd });
    for (const message of sent) call.write(message);
  });
  for await (const message of channel.serverStream("/test.Echo/List", Buffer.of(), settings))
    received.push(message);
  channel.close();
  assert.equal(end, undefined);
  assert.deepEqual(
    received.map((each) => Buffer.from(each)),
    [...sent, ...sent],
  );
  await using client = connectTo([server], { maxMessageBytes: 1_024 });
  const refusal = { code: "resource-exhausted", isOutcomeUnknown: false };
  await assert.rejects(client.get("a"), refusal);
  await assert.rejects(client.put("a", Buffer.alloc(2_000)), refusal);
});

test("A call without a deadline ends when pings get no response", async () => {
  let hold = (): void => undefined;
  await using server = await silent(() => hold());
  await using proxy = await TcpProxy.start(server.port);
  hold = () => proxy.hold();
  const keepalive = { timeMillis: 1_000, timeoutMillis: 50 };
  await using client = connectTo([proxy], { keepalive });
  await assert.rejects(client.put("a", "1", { deadlineMillis: Infinity }), {
    code: "unavailable",
    isOutcomeUnknown: true,
  });
});
