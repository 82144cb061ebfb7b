/** `app.fetch`, draining and spans, with real sockets. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { context, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import * as all from "@quorate/app";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { TcpProxy } from "../../../test/support/tcp-proxy.ts";

const member = await startMemberInProcess();
after(() => member[Symbol.asyncDispose]());

const usual = {
  endpoints: member.endpoint,
  deadlineMillis: 60_000,
  ttlSeconds: 600,
  logger: { warn() {} },
};

/** Starts instances that respond with their id. Each notes the requests that reach it. */
async function serve(
  service: string,
  ids: string,
  handle?: RequestListener,
  more = (_id: string) => ({}),
) {
  const seen: string[] = [];
  const instances = await Promise.all(
    ids.split("").map(async (id) => {
      const server = createServer((request, response) => {
        seen.push(`${request.method} ${request.url}`);
        if (handle === undefined) void text(request).then((body) => response.end(id + body));
        else handle(request, response);
      }).listen(0, "127.0.0.1");
      const app = await all.join({ ...usual, service, id, server, ...more(id) });
      return { app, server, kill: () => server.close().closeAllConnections() };
    }),
  );
  const close = () => Promise.all(instances.map(({ app }) => app.close({ deadlineMillis: 200 })));
  return { instances, seen, [Symbol.asyncDispose]: async () => void (await close()) };
}

test("fetch balances, and loses no request to a killed instance, also without the store", async () => {
  await using service = await serve("Prices", "abc");
  await using proxy = await TcpProxy.start(Number(member.endpoint.split(":")[1]));
  const app = await all.join({ ...usual, endpoints: proxy.endpoint, calls: ["prices"] });
  const call = async (count: number, init?: RequestInit) => {
    const bodies = [];
    while (count-- > 0)
      bodies.push(await (await app.fetch("http://prices/items?id=7", init)).text());
    return [...new Set(bodies)].sort().join();
  };
  await assert.rejects(app.fetch("http://none/"), {
    code: "no-instance",
    message: /none is registered/,
  });
  await proxy.refuse();
  proxy.cut();
  service.instances[0]?.kill();
  assert.equal(await call(6, { method: "POST", body: "!" }), "b!,c!");
  service.instances[1]?.kill();
  assert.equal(await call(6), "c");
  const request = new Request("http://prices/", { headers: { a: "b" } });
  assert.equal(await (await app.fetch(request)).text(), "c");
  assert.equal(service.seen[0], "POST /items?id=7");
  service.instances[2]?.kill();
  await assert.rejects(call(1), /fetch failed/);
  await app.close({ deadlineMillis: 100 });
});

test("fetch repeats a request that was sent only if it is safe, and at no more than three instances", async () => {
  await using service = await serve("crashing", "abcde", (request) => request.socket.destroy());
  await using app = await all.join(usual);
  for (const method of ["POST", "PUT", "GET"])
    await assert.rejects(app.fetch("http://crashing/", { method }), /fetch failed/);
  assert.deepEqual(service.seen, ["POST /", "PUT /", "GET /", "GET /", "GET /"]);
});

test("a POST is not repeated when its instance redirects it and then refuses connections", async () => {
  await using service = await serve("orders", "ab", (request, response) => {
    if (request.method === "GET") return void response.end("thanks");
    service.instances
      .find(({ server }) => Reflect.get(request.socket, "server") === server)
      ?.server.close();
    response.writeHead(303, { location: "/done", connection: "close" }).end();
  });
  await using app = await all.join(usual);
  const response = await app.fetch("http://orders/new", { method: "POST", body: "1" });
  assert.deepEqual([await response.text(), service.seen], ["thanks", ["POST /new", "GET /done"]]);
});

test("an instance that responds with 503, or whose request is aborted late, is avoided, but never all", async () => {
  const ports: number[] = [];
  let bad: readonly number[] = [];
  let isHanging: boolean = false;
  const abort = new AbortController();
  await using service = await serve("mixed", "ab", ({ socket: { localPort = 0 } }, response) => {
    ports.push(localPort);
    if (isHanging) abort.abort();
    else response.writeHead(bad.includes(localPort) ? 503 : 200).end();
  });
  const both = service.instances.map(({ app }) =>
    Number(app.registration?.instance.address.split(":")[1]),
  );
  // The clock stands still, so that no avoidance ends.
  let nowMillis = performance.now();
  const clock = { monotonicMillis: () => nowMillis, wallMillis: Date.now };
  await using client = all.connect({ endpoints: member.endpoint, runtime: { clock } });
  await using app = await all.join({ client, calls: ["mixed"], deadlineMillis: 60_000 });
  const reached = async (): Promise<readonly number[]> => {
    ports.length = 0;
    for (let count = 0; count < 6; count += 1) await app.fetch("http://mixed/");
    return both.map((port) => ports.filter((each) => each === port).length);
  };
  isHanging = true;
  abort.signal.addEventListener("abort", () => (nowMillis += 100));
  await assert.rejects(app.fetch(new Request("http://mixed/", { signal: abort.signal })));
  const hung = both.indexOf(ports[0] ?? 0);
  isHanging = false;
  assert.equal((await reached())[hung], 0);
  bad = both.slice(0, 1);
  nowMillis = nowMillis + 1_000;
  assert.deepEqual(await reached(), [1, 5]);
  bad = both;
  assert.ok((await reached()).every((count) => count > 0));
});

test("a request that its caller gives up or spoils does not count against an instance that responds", async () => {
  let arrived = Promise.withResolvers<void>();
  const handle: RequestListener = ({ url }, response) => {
    if (url === "/slow") arrived.resolve();
    else response.end();
  };
  await using service = await serve("zoned", "ab", handle, (id) => ({ zone: id }));
  // The clock moves only when told, so that no avoidance ends.
  let nowMillis = performance.now();
  const clock = { monotonicMillis: () => nowMillis, wallMillis: Date.now };
  await using client = all.connect({ endpoints: member.endpoint, runtime: { clock } });
  await using app = await all.join({ client, zone: "a", calls: ["zoned"], deadlineMillis: 60_000 });
  const near = service.instances[0]?.app.registration?.instance.address;
  const isNear = async () => new URL((await app.fetch("http://zoned/")).url).host === near;
  const fail = async (init: RequestInit, spoil: () => unknown): Promise<void> => {
    arrived = Promise.withResolvers();
    const failed = assert.rejects(app.fetch("http://zoned/slow", init));
    await arrived.promise;
    await spoil();
    await failed;
  };

  const abortLate = (reason?: unknown): Promise<void> => {
    const user = new AbortController();
    return fail({ signal: user.signal }, async () => {
      await isNear();
      nowMillis += 100;
      user.abort(reason);
    });
  };
  await abortLate();
  assert.ok(await isNear(), "after a late abort");
  const hasty = new AbortController();
  await fail({ signal: hasty.signal }, () => hasty.abort());
  assert.ok(await isNear(), "after an abort before any response was due");
  const upload = new PassThrough();
  upload.write("begun");
  await fail({ method: "POST", body: upload, duplex: "half" }, () =>
    upload.destroy(new Error("aborted")),
  );
  assert.ok(await isNear(), "after an upload that broke off");
  await assert.rejects(app.fetch("http://zoned/", { headers: { upgrade: "h2c" } }));
  assert.ok(await isNear(), "after a header that cannot be sent");
  await assert.rejects(app.fetch("http://zoned/", { headers: { upgrade: "h2c" }, method: "PUT" }));
  assert.ok(await isNear(), "after such a header in a request that is not repeated");
  // An instance whose database hangs may still serve its cached routes.
  await abortLate(new DOMException("Too late", "TimeoutError"));
  assert.ok(!(await isNear()), "but a timeout counts");
  nowMillis += 60_000;
  const first = new AbortController();
  await fail({ signal: first.signal }, async () => {
    await abortLate();
    first.abort();
  });
  assert.ok(!(await isNear()), "and so do as many late aborts as responses");
});

test("fetch chooses by tag, and prefers its own zone while an instance there responds", async () => {
  const where = (id: string) => ({ tags: id === "c" ? [] : ["primary"], zone: `zone-${id}` });
  await using service = await serve("placed", "abc", undefined, where);
  await using app = await all.join({ ...usual, zone: "zone-c" });
  const call = async (tags?: readonly string[]) => {
    const bodies = [];
    for (const _ of "1234")
      bodies.push(await (await app.fetch("http://placed/", tags && { tags })).text());
    return [...new Set(bodies)].sort().join();
  };
  assert.deepEqual([await call(), await call(["primary"])], ["c", "a,b"]);
  await assert.rejects(call(["none"]), { code: "no-instance", message: /none/ });
  service.instances[2]?.kill();
  assert.match(await call(), /^[ab,]+$/);
});

test("closing deregisters, and then lets a request finish that takes a lock", async () => {
  const arrived = Promise.withResolvers<void>();
  const mayEnd = Promise.withResolvers<void>();
  await using service = await serve("slow", "a", (_request, response) => {
    arrived.resolve();
    void mayEnd.promise.then(() => app.withLock("slow", () => response.end("done")));
  });
  const { app, server } = service.instances[0] ?? assert.fail();
  await using caller = await all.join(usual);
  const response = caller.fetch("http://slow/");
  await arrived.promise;
  const closed = Promise.all([
    app.close({ deadlineMillis: 600_000, server }),
    once(server, "close"),
  ]);
  while (server.listening) await new Promise((resolve) => setTimeout(resolve, 20));
  assert.deepEqual((await new all.Registry(caller.client).resolve("slow")).instances, []);
  mayEnd.resolve();
  assert.equal(await (await response).text(), "done");
  await closed;
});

test("a caller's calls are below its span, and those in the background are not", async (t) => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  t.after(() => context.disable());
  const exporter = new InMemorySpanExporter();
  const tracer = new TracerProvider({
    spanProcessors: [new SimpleSpanProcessor({ exporter })],
  }).getTracer("test");
  const span = tracer.startSpan("request");
  const led = Promise.withResolvers<void>();
  await using app = await context.with(trace.setSpan(context.active(), span), async () => {
    const own = await all.join({
      ...usual,
      tracer,
      service: "traced",
      port: 80,
      health: () => true,
    });
    await own.withLock("traced", () => undefined);
    return own;
  });
  const parents = () =>
    new Set(exporter.getFinishedSpans().map((each) => each.parentSpanContext?.spanId));
  assert.deepEqual(parents(), new Set([span.spanContext().spanId]));
  exporter.reset();
  await context.with(trace.setSpan(context.active(), span), () => {
    void app.lead("traced-leader", () => led.resolve());
    return Promise.all([app.followRules(), led.promise]);
  });
  await using other = all.connect({ endpoints: member.endpoint });
  const { key } = app.registration ?? assert.fail();
  await other.delete(key);
  while ((await other.get(key)) === undefined);
  assert.deepEqual(parents(), new Set([undefined]));
});

test("a service can call itself at once, and is still called while a recovered store lacks it", async () => {
  const server = createServer((_request, response) => response.end("self")).listen(0, "127.0.0.1");
  await using app = await all.join({ ...usual, service: "self", server, calls: ["self"] });
  assert.equal(await (await app.fetch("http://self/")).text(), "self");
  await using caller = await all.join({ ...usual, calls: ["self"] });
  await (await caller.fetch("http://self/")).text();
  caller.client.clusterChoice.doubt(true);
  await app.registration?.close();
  await using later = await all.join({
    ...usual,
    service: "later",
    port: 9,
    address: "127.0.0.1",
    health: () => true,
  });
  // The catalog is current once it knows an instance that has registered afterwards.
  await caller.fetch(`http://${later.registration?.instance.service}/`).catch(() => undefined);
  assert.equal(await (await caller.fetch("http://self/")).text(), "self");
});
