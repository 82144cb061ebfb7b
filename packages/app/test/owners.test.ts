/** Locks, leaders and closing, on virtual time. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type App, join, type Owned, type Work, Registry as Services } from "@quorate/app";
import { connect } from "@quorate/client";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import { Registry } from "prom-client";
import { MemoryStore } from "../../recipes/test/memory-store.ts";

function start() {
  const scheduler = new SimScheduler();
  const store = new MemoryStore(scheduler);
  const random = new SeededRandom(1n);
  const pass = (millis: number) => scheduler.advanceAndDrain(millis);
  const warnings: string[] = [];
  const open = async (options: object = {}) => {
    const clock = new SimClock(scheduler);
    const timers = new SimTimers(scheduler);
    const runtime = { clock, timers, random, createChannel: store.factory };
    const client = connect({ endpoints: "a:1", runtime });
    const joined = join({ client, logger: { warn: (line) => warnings.push(line) }, ...options });
    await pass(100);
    return await joined;
  };
  const keys = () => [...store.copy().pairs.keys()].map((key) => key.replace(/\/[^/]*$/, ""));
  const offered = async ({ client }: App): Promise<number> => {
    const [{ instances }] = await Promise.all([new Services(client).resolve("cart"), pass(100)]);
    return instances.length;
  };
  return { store, pass, open, warnings, keys, offered };
}

test("after an outage one candidate leads within five seconds, and the former has been told", async () => {
  const { store, pass, open } = start();
  const terms: Owned[] = [];
  const metrics: Registry = new Registry();
  for (const app of [await open({ metrics }), await open(), await open()])
    void app.lead("reporter", (owned) => terms.push(owned));
  for (const [before, seconds] of [30, 11, 300].entries()) {
    await pass(60_000);
    assert.equal(terms.length, before + 1, "work that returns leads on");
    store.stop();
    await pass(seconds * 1_000);
    assert.ok(terms.every(({ signal }) => signal.aborted));
    store.start();
    await pass(5_000);
    assert.deepEqual(
      terms.filter(({ signal }) => !signal.aborted),
      [terms[before + 1]],
    );
    assert.ok(Number(terms[before + 1]?.token) > Number(terms[before]?.token));
  }
  assert.match(
    await metrics.metrics(),
    /^quorate_client_losses_total\{kind="leadership"\} [123]$/m,
  );
});

test("a leader whose work throws is logged, and lets another lead", async () => {
  const { pass, open, warnings } = start();
  const one = await open();
  const other = await open();
  const leaders = [] as string[];
  let signal: AbortSignal | undefined;
  void one.lead("reporter", (owned) => {
    signal = owned.signal;
    throw new Error("no disk");
  });
  await pass(10);
  const stop = new AbortController();
  const led = other.lead("reporter", () => leaders.push("other"), { signal: stop.signal });
  await pass(5_000);
  assert.deepEqual([leaders, signal?.aborted], [["other"], true]);
  assert.match(warnings[0] ?? "", /campaigning again; name: reporter; error: no disk/);
  await assert.rejects(
    other.withLock("reporter", () => 0),
    /campaigns under that name/,
  );
  stop.abort();
  await Promise.all([pass(100), led]);
});

test("work that has lost its lock is told, fails, and never overlaps with the next", async () => {
  const { store, pass, open, keys } = start();
  const app = await open();
  const mayEnd = Promise.withResolvers<void>();
  const events = [] as string[];
  const first = app.withLock("invoices", async ({ signal }) => {
    signal.addEventListener("abort", () => events.push("told"));
    await mayEnd.promise;
    events.push("first ends");
  });
  const lost = assert.rejects(first, { code: "ownership-lost" });
  await pass(100);
  const second = app.withLock("invoices", () => events.push("second runs"));
  await pass(100);
  store.stop();
  const hurried = app.withLock("other", () => assert.fail(), { deadlineMillis: 25_000 });
  const cancelled = assert.rejects(hurried, { code: "wait-cancelled", message: /No connection/ });
  await pass(30_000);
  store.start();
  await pass(30_000);
  assert.deepEqual(events, ["told"]);
  mayEnd.resolve();
  await Promise.all([pass(100), lost, second, cancelled]);
  assert.deepEqual(events, ["told", "first ends", "second runs"]);
  await Promise.all([
    assert.rejects(
      app.withLock("invoices", () => Promise.reject(new Error("no"))),
      /no/,
    ),
    pass(100),
  ]);
  assert.deepEqual(keys(), []);
});

test("a wait that ends says who has the lock, or that the store is away; ifFree does not wait", async () => {
  const { store, pass, open, keys, warnings } = start();
  const one = await open({ service: "cart", id: "1", port: 80, health: () => true });
  const other = await open();
  const mayEnd = Promise.withResolvers<void>();
  const held = one.withLock("invoices", () => mayEnd.promise, { ifFree: true });
  await pass(100);
  const holderFor = async (app: App, options: object, millis: number) => {
    let outcome: unknown = "still waits";
    app.withLock("invoices", assert.fail as never, options).catch((error) => {
      outcome = error.code === "wait-cancelled" ? error.holder : error;
    });
    await pass(millis);
    return outcome;
  };
  assert.equal(await holderFor(other, { deadlineMillis: 500 }, 501), "cart/1");
  assert.match(String(await holderFor(other, { ifFree: "no" }, 100)), /true or false/);
  for (const app of [other, one])
    assert.equal(await holderFor(app, { ifFree: true }, 100), "cart/1");
  mayEnd.resolve();
  await Promise.all([held, pass(100)]);
  assert.ok(!keys().includes("invoices"));
  store.stop();
  assert.equal(await holderFor(other, { deadlineMillis: 500 }, 501), undefined);
  for (const _ of "abc") await holderFor(other, { deadlineMillis: 30_000 }, 30_001);
  const warned = warnings.filter((line) => line.includes("so far"));
  assert.deepEqual(warned, [...new Set(warned)], "an outage is not logged for each task");
});

/** Calls a job that must run once, and says how that has ended. */
function tick(app: App, work: Work<unknown> = () => "ran", options: object = {}): Promise<unknown> {
  return app
    .withLock("report", work, { atLeastSeconds: 30, ...options })
    .catch((error) => (error.holder === undefined ? error.message : "skipped"));
}

test("a lock is kept for its least time after work that returns or throws, and after closing", async () => {
  for (const outcome of ["ran", "no paper"]) {
    const { store, pass, open, keys } = start();
    const [one, other] = [await open(), await open()];
    const soon = async (call: Promise<unknown>) => (await Promise.all([call, pass(100)]))[0];
    const work = () => (outcome === "ran" ? outcome : Promise.reject(new Error(outcome)));
    assert.equal(await soon(tick(one, work)), outcome);
    assert.equal(await soon(tick(one)), "skipped");
    await Promise.all([one.close(), pass(29_000)]);
    assert.equal(await soon(tick(other)), "skipped");
    assert.equal(store.copy().leases.size, 2, "a refused caller leaves only its session");
    await pass(2_000);
    assert.deepEqual(keys(), []);
    assert.equal(await soon(tick(other)), "ran");
  }
});

test("work that outlasts the least time holds the lock until it ends, and no longer", async () => {
  const { pass, open, keys } = start();
  const [one, other] = [await open(), await open()];
  const mayEnd = Promise.withResolvers<string>();
  const long = tick(one, () => mayEnd.promise);
  await pass(100_000);
  assert.equal((await Promise.all([tick(other), pass(100)]))[0], "skipped");
  mayEnd.resolve("ran");
  assert.equal((await Promise.all([long, pass(100)]))[0], "ran");
  assert.deepEqual(keys(), []);
});

test("a waiter waits out the least time, also beside a longer name", async () => {
  for (const hasNeighbour of [false, true]) {
    const { pass, open } = start();
    const [one, other] = [await open(), await open()];
    if (hasNeighbour) void other.withLock("report/7", ({ signal }) => once(signal, "abort"));
    await pass(100);
    let hasRun = false;
    void tick(one, () => void other.withLock("report", () => (hasRun = true)));
    await pass(29_000);
    assert.equal(hasRun, false);
    await pass(3_000);
    assert.equal(hasRun, true);
  }
});

test("a caller that reaches the store late gives up, since the job may have run meanwhile", async () => {
  const { store, pass, open } = start();
  const app = await open();
  store.stop();
  const late = tick(app, () => "ran", { deadlineMillis: 60_000 });
  await pass(15_001);
  store.start();
  await pass(10_000);
  assert.match(String(await late), /^Cannot get the lock "report"/);
});

test("a least time is a whole number of seconds, and cannot be combined with waiting", async () => {
  const app = await start().open();
  for (const atLeastSeconds of [0, 1.5, "30"])
    assert.match(String(await tick(app, undefined, { atLeastSeconds })), /whole number above 0/);
  assert.match(String(await tick(app, undefined, { ifFree: false })), /never waits/);
});

test("a deadline limits only the wait for a lock, and a signal also stops the work", async () => {
  const { pass, open, keys } = start();
  const app = await open();
  const user = new AbortController();
  const options = { deadlineMillis: 500, signal: user.signal };
  const work = app.withLock("invoices", ({ signal }) => once(signal, "abort"), options);
  await pass(5_000);
  assert.deepEqual(keys(), ["invoices"]);
  user.abort();
  await pass(100);
  assert.deepEqual(keys(), []);
  await work;
});

test("an instance that starts unready is offered only once it is healthy", async () => {
  const { store, pass, open, offered } = start();
  let isWell = false;
  let revisions = 0;
  store.onRevision = () => (revisions += 1);
  const app = await open({ service: "cart", port: 80, health: () => isWell });
  await pass(5_000);
  assert.equal(revisions, 1, "it is listed as critical, once");
  assert.equal(await offered(app), 0);
  isWell = true;
  await pass(500);
  assert.equal(await offered(app), 1);
});

test("closing deregisters and resigns first, and waits for work under locks", async () => {
  const { pass, open, keys } = start();
  const app = await open({ service: "cart", port: 80, address: "::1", health: () => true });
  const mayEnd = Promise.withResolvers<void>();
  assert.equal(app.registration?.instance.address, "[::1]:80");
  void app.lead("reporter", () => undefined);
  const work = app.withLock("invoices", ({ signal }) => mayEnd.promise.then(() => signal.aborted));
  await pass(100);
  const closed = app.close({ drainMillis: 1_000 });
  await pass(3_000);
  assert.deepEqual(keys(), ["invoices"]);
  mayEnd.resolve();
  assert.deepEqual((await Promise.all([pass(100), closed, work]))[2], true);
  assert.deepEqual(keys(), []);
  await assert.rejects(
    app.withLock("invoices", () => 0),
    { code: "client-closed" },
  );
});

test("closing keeps its deadline without a store, and with work that does not stop", async () => {
  const { store, pass, open, warnings } = start();
  const hang = () => new Promise<void>(() => undefined);
  const checks = [true];
  const app = await open({ service: "cart", port: 80, health: () => checks.pop() ?? hang() });
  void app.withLock("invoices", hang);
  await pass(4_000);
  store.stop();
  let isClosed = false;
  void app.close({ deadlineMillis: 2_000 }).then(() => (isClosed = true));
  await pass(2_001);
  assert.ok(isClosed);
  assert.match(warnings.join(), /has not stopped in time.*invoices/);
});

test("a health check that returns false withdraws the instance, and a nested lock is reported", async () => {
  const { pass, open, keys, warnings, offered } = start();
  let isWell = false;
  const app = await open({ service: "cart", port: 80, health: () => isWell });
  void app.withLock("a", () => app.withLock("a", () => undefined));
  await pass(11_000);
  assert.deepEqual(
    keys().filter((key) => key !== "/quorate/registry/cart"),
    ["a", "a"],
  );
  assert.equal(await offered(app), 0);
  isWell = true;
  await pass(4_000);
  assert.match(
    warnings.join(),
    /not registered.*returned false.*is withLock nested.*registered now/,
  );
});

test("join names every mistake in its options", async () => {
  for (const [options, message] of [
    [{ servce: "cart" }, /unknown option "servce".*service/],
    [{ service: "cart" }, /expected a port or a server/],
    [{ service: "cart", port: "80", calls: "a" }, /port: found '80'.*calls: expected a list/],
    [{ port: 80 }, /expected a service/],
    [{ service: "cart", server: () => 0 }, /listen\(\)/],
    [{ profile: "/none.yaml" }, /none\.yaml/],
  ] as const)
    await assert.rejects(join(options as object), { code: "invalid-options", message });
});
