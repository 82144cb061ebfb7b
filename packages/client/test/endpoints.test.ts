/** The choice of endpoints, and the classification of their failures. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { services, wireErrors, type WireErrorCode } from "@quorate/api";
import { CallError, type Channel, type ClientOptions, connect } from "@quorate/client";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { Backoff } from "@quorate/platform";

import { EndpointSet } from "../src/endpoints/endpoint-set.ts";
import { ServerError, TransportError } from "../src/errors.ts";
import { createHttp2Channel } from "../src/http2/http2-channel.ts";
import { resolveOptions } from "../src/options.ts";
import {
  classifyError,
  type CallErrorClass,
  type FailedCall,
} from "../src/calls/classify-error.ts";

/** Starts at the first endpoint and uses the shortest delays. */
const random = { nextInt: () => 0, nextBigUint64: () => 0n };

/** A set of endpoints that are never connected to, on simulated time. */
function endpointSet(...names: string[]): [EndpointSet, (millis: number) => void] {
  const scheduler = new SimScheduler();
  const set = new EndpointSet(resolveOptions({ endpoints: names }), {
    clock: new SimClock(scheduler),
    timers: new SimTimers(scheduler),
    random,
    createChannel: createHttp2Channel,
    logger: undefined,
    tracer: undefined,
  });
  return [set, (millis) => scheduler.advance(millis)];
}

test("EndpointSet uses one endpoint until it fails, then the next", () => {
  const [set, advance] = endpointSet("a:1", "b:1", "c:1");
  assert.deepEqual([set.pick().name, set.pick().name], ["a:1", "a:1"]);
  set.fail(set.pick());
  assert.equal(set.pick().name, "b:1");
  advance(60_000);
  assert.equal(set.pick().name, "b:1", "does not go back by itself");
  set.fail(set.pick());
  assert.equal(set.pick().name, "c:1");
});

test("A retry goes to the next endpoint, also after a pause that outlasts the penalty", () => {
  const [set, advance] = endpointSet("a:1", "b:1", "c:1");
  const asked = Array.from({ length: 4 }, () => {
    const endpoint = set.pick();
    set.fail(endpoint);
    advance(2_000);
    return endpoint.name;
  });
  assert.deepEqual(asked, ["a:1", "b:1", "c:1", "a:1"]);
});

test("The late failure of an endpoint that was left does not end the use of its successor", () => {
  const [set] = endpointSet("a:1", "b:1", "c:1");
  const first = set.pick();
  set.fail(first);
  set.fail(first);
  assert.equal(set.pick().name, "b:1");
});

test("Penalties double with each failure; if all are penalised, the one that ends first is tried", () => {
  const [alone, wait] = endpointSet("a:1");
  const endpoint = alone.pick();
  const penalties = Array.from({ length: 7 }, () => {
    endpoint.noteFailure();
    let millis = 0;
    for (; endpoint.isPenalised; millis += 50) wait(50);
    return millis;
  });
  assert.deepEqual(penalties, [250, 500, 1_000, 2_000, 4_000, 5_000, 5_000]);
  const [set, advance] = endpointSet("a:1", "b:1");
  const first = set.pick();
  for (let failure = 0; failure < 3; failure += 1) set.fail(first);
  assert.equal(set.pick().name, "b:1");
  advance(10);
  set.fail(set.pick());
  assert.equal(set.pick().name, "b:1", "one failure weighs less than three");
  first.noteSuccess();
  assert.equal(first.isPenalised, false);
});

test("EndpointSet uses the endpoints that members advertise, and keeps the given ones in reserve", () => {
  const [set, advance] = endpointSet("a:1", "b:1");
  const before = set.pick();
  set.replace(["inside:1", "a:1"]);
  assert.equal(set.pick(), before, "the one in use stays");
  set.replace([]);
  assert.deepEqual(set.names, ["inside:1", "a:1"], "an empty list is ignored");
  set.fail(set.pick());
  assert.equal(set.pick().name, "inside:1");
  set.fail(set.pick());
  assert.equal(set.pick().name, "b:1", "tried again when all that members named fail");
  assert.deepEqual(set.names, ["inside:1", "a:1", "b:1"]);
  set.fail(set.pick());
  advance(60_000);
  for (const name of ["inside:1", "a:1"]) set.fail(set.find(name) ?? assert.fail(name));
  assert.equal(set.pick().name, "b:1", "as good as the others from now on");
  set.replace(["a:1"]);
  assert.deepEqual(set.names, ["a:1"], "until members name others");
});

test("EndpointSet forgets the given endpoints when it is given others", () => {
  const [set] = endpointSet("a:1");
  set.reset(["b:1"]);
  set.fail(set.pick());
  assert.deepEqual([set.pick().name, set.names], ["b:1", ["b:1"]]);
});

test("Backoff grows up to its limit, never waits less than half, and can be reset", () => {
  for (const share of [0, 0.5, 0.999]) {
    const drawn = { ...random, nextInt: (bound: number) => Math.floor(share * bound) };
    const backoff = new Backoff({ firstMillis: 100, lastMillis: 800 }, drawn);
    for (const ceiling of [100, 200, 400, 800, 800]) {
      const delay = backoff.next();
      assert.ok(delay >= ceiling / 2 && delay <= ceiling, `${delay} of ${ceiling}`);
    }
    backoff.reset();
    assert.ok(backoff.next() <= 100);
  }
});

test("A watch and a lease find the only working endpoint within one round", async () => {
  // So many that a delay growing with each of them would exceed the penalty of the first.
  const endpoints = Array.from({ length: 12 }, (_, index) => `m${index + 1}:1`);
  const scheduler = new SimScheduler();
  const asked: string[] = [];
  let streams = 0;
  let isLease = true;
  const createChannel = (endpoint: string): Channel => ({
    connect: () => {
      asked.push(endpoint);
      // The endpoint that granted the lease is gone when the lease has to be renewed.
      return Promise.resolve(endpoint === "m12:1" || (isLease && asked.length === 1));
    },
    unary: (_path, _request, _settings, onOutcome) => {
      const answer = services.lease.leaseGrant.encodeResponse({ id: 7n, ttl: 60 });
      queueMicrotask(() => onOutcome(answer));
      return { cancel: () => undefined };
    },
    serverStream: () => assert.fail("no such call"),
    bidiStream: () => {
      streams += 1;
      return { write: () => undefined, cancel: () => undefined };
    },
    close: () => undefined,
  });
  const clock = new SimClock(scheduler);
  const runtime = { clock, timers: new SimTimers(scheduler), random, createChannel };
  for (isLease of [true, false]) {
    await using client = connect({ endpoints, runtime });
    if (isLease) await client.lease.hold(60);
    else client.watch("a");
    await scheduler.advanceAndDrain(1_000);
    assert.equal(streams, 1);
    assert.deepEqual(asked.splice(0), isLease ? ["m1:1", ...endpoints] : endpoints);
    streams = 0;
  }
});

/** Connections to one server that can go silent, on simulated time. */
function forgetful(options: Partial<ClientOptions> = {}) {
  const scheduler = new SimScheduler();
  const sent: string[] = [];
  let connections = 0;
  let forgotten = 0;
  const createChannel = (): Channel => {
    connections += 1;
    const number = connections;
    return {
      connect: () => Promise.resolve(true),
      unary: (path, _request, { deadlineMillis = Infinity }, onOutcome) => {
        sent.push(`${number} ${path.split("/").at(-1)}`);
        if (number > forgotten) queueMicrotask(() => onOutcome(new Uint8Array()));
        else
          timers.setTimer(deadlineMillis, () => onOutcome(new CallError(4, "Deadline exceeded")));
        return { cancel: () => undefined };
      },
      serverStream: () => assert.fail("no such call"),
      bidiStream: () => assert.fail("no such call"),
      close: () => undefined,
    };
  };
  const timers = new SimTimers(scheduler);
  const runtime = { clock: new SimClock(scheduler), timers, random, createChannel };
  const client = connect({ endpoints: "a:1", runtime, ...options });
  const forget = (): void => void (forgotten = connections);
  return { client, scheduler, sent, forget };
}

test("A read without a response is repeated on a new connection", async () => {
  const { client, scheduler, sent, forget } = forgetful();
  await client.get("a");
  forget();
  await scheduler.advanceAndDrain(60_000);
  const read = client.get("a");
  await scheduler.advanceAndDrain(5_000);
  await read;
  assert.deepEqual(sent, ["1 Range", "1 Range", "2 Range"]);
});

test("A busy server that has accepted a connection is not dialed again and again", async () => {
  const dials = [];
  for (const [isShakingHands, endpoints] of [
    [true, "a:1"],
    [true, "a:1,b:1,c:1"],
    [false, "a:1"],
  ] as const) {
    const scheduler = new SimScheduler();
    const timers = new SimTimers(scheduler);
    let count = 0;
    const createChannel = (): Channel => {
      count += 1;
      const never = () => assert.fail("no such call");
      return {
        ...{ isShakingHands, unary: never, serverStream: never, bidiStream: never },
        connect: (millis) => new Promise((end) => timers.setTimer(millis, () => end(false))),
        close: () => undefined,
      };
    };
    const runtime = { clock: new SimClock(scheduler), timers, random, createChannel };
    await using client = connect({ endpoints, runtime });
    const failed = assert.rejects(client.get("a", { deadlineMillis: 15_000 }));
    await scheduler.advanceAndDrain(16_000);
    await failed;
    dials.push(count);
  }
  assert.ok(dials[0] === 2 && dials[1] === 3 && (dials[2] ?? 0) > 3, dials.join());
});

test("An attempt to connect that hangs is replaced, although retries use up the budget", async () => {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler);
  const timers = new SimTimers(scheduler);
  const outageMillis = 30_000;
  let dials = 0;
  // Like grpc-js behind a Service whose pods are deleted: it neither gives up, nor tells how far it
  // got.
  const createChannel = (): Channel => {
    dials += 1;
    const isUp = clock.monotonicMillis() >= outageMillis;
    return {
      connect: (millis) =>
        new Promise((end) => timers.setTimer(isUp ? 0 : millis, () => end(isUp))),
      unary: (_path, _request, _settings, onOutcome) => {
        queueMicrotask(() => onOutcome(new Uint8Array()));
        return { cancel: () => undefined };
      },
      serverStream: () => assert.fail("no such call"),
      bidiStream: () => assert.fail("no such call"),
      close: () => undefined,
    };
  };
  const runtime = { clock, timers, random, createChannel };
  await using client = connect({ endpoints: "a:1", runtime, defaultDeadlineMillis: 3_000 });
  let served = 0;
  while (clock.monotonicMillis() < outageMillis + 22_000) {
    client.get("a").then(
      () => (served += 1),
      () => undefined,
    );
    await scheduler.advanceAndDrain(1_000);
  }
  assert.ok(served > 0 && dials <= 5, `${served} calls were served, after ${dials} attempts`);
});

test("An idle connection is tested before a write, once for all waiting writes", async () => {
  const { client, scheduler, sent, forget } = forgetful();
  await client.put("a", "1");
  await scheduler.advanceAndDrain(60_000);
  await client.put("a", "2");
  await client.put("a", "3");
  assert.deepEqual(sent.splice(0), ["1 Put", "1 Check", "1 Put", "1 Put"]);
  forget();
  await scheduler.advanceAndDrain(60_000);
  const writes = [client.put("a", "4"), client.put("a", "5")];
  const hurried = client.put("a", "6", { deadlineMillis: 100 });
  const refused = assert.rejects(hurried, { code: "unavailable", isOutcomeUnknown: false });
  await scheduler.advanceAndDrain(5_000);
  await Promise.all([...writes, refused]);
  assert.deepEqual(sent, ["1 Check", "2 Put", "2 Put"]);
});

test("A store that was never reached is reported after a second, unless the call has a deadline", async () => {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler);
  const createChannel = (): Channel => ({
    connect: () => Promise.resolve(false),
    close: () => undefined,
    unary: () => assert.fail(),
    serverStream: () => assert.fail(),
    bidiStream: () => assert.fail(),
  });
  const runtime = { clock, timers: new SimTimers(scheduler), random, createChannel };
  await using client = connect({ endpoints: ["a:1", "b:1"], runtime });
  for (const [options, lastMillis] of [
    [{}, 1_000],
    [{ deadlineMillis: 30_000 }, 30_000],
  ] as const) {
    const beginMillis = clock.monotonicMillis();
    let endMillis = 0;
    const call = assert
      .rejects(client.get("a", options), { code: "unavailable" })
      .finally(() => (endMillis = clock.monotonicMillis()));
    await scheduler.advanceAndDrain(60_000);
    await call;
    const tookMillis = endMillis - beginMillis;
    assert.ok(tookMillis > lastMillis / 3 && tookMillis <= lastMillis, `${tookMillis} ms`);
  }
});

const codes = Object.keys(wireErrors) as WireErrorCode[];

function classified(
  safety: FailedCall["safety"],
  { code, message }: { readonly code: number; readonly message: string },
): CallErrorClass {
  const method = "/etcdserverpb.KV/Put";
  return classifyError({ grpcCode: code, details: message, method, safety, endpoint: "a:1" });
}

test("Every error of the wire table is a ServerError with its own code", () => {
  for (const code of codes) {
    const { error } = classified("read", wireErrors[code]);
    assert.ok(error instanceof ServerError, code);
    // Two rows may have the same text. The text then decides.
    const named = error.code === "unknown-server-error" ? code : error.code;
    assert.equal(wireErrors[named as WireErrorCode].message, wireErrors[code].message);
    assert.equal(error.isOutcomeUnknown, false, "a read has no outcome to be unknown");
  }
});

test("Exactly these errors leave the outcome of a write unknown, or allow it to be repeated", () => {
  const classes = codes
    .sort()
    .map((code) => [code, classified("write", wireErrors[code])] as const);
  const unknown = classes.filter(([, { error }]) => error.isOutcomeUnknown);
  assert.deepEqual(
    unknown.map(([code]) => code),
    [
      ...["caller-cancelled", "deadline-exceeded", "election-leader-missing"],
      ...["election-no-leader", "election-not-leader", "http-method-not-allowed"],
      ...["leader-changed", "lock-session-expired", "lost-watcher", "no-space"],
      ...["not-primary-lessor", "range-stream-filter", "range-stream-sort", "request-cancelled"],
      ...["server-deadline-exceeded", "stopped", "timeout", "timeout-applied-index"],
      ...["timeout-connection-lost", "timeout-leader-failure", "timeout-leader-transfer"],
      ...["token-key-verify-only", "watch-cancelled"],
    ],
  );
  const repeated = classes.filter(([, { retry }]) => retry !== "no");
  assert.deepEqual(
    repeated.map(([code]) => code),
    [
      ...["auth-revision-old", "invalid-auth-token", "no-leader", "not-capable"],
      ...["not-supported-for-learner", "proposal-dropped", "too-many-requests", "user-empty"],
    ],
  );
});

test("After gRPC's own errors, a write is repeated only if it never reached the server", () => {
  const cases: readonly (readonly [number, string, boolean])[] = [
    [14, "No connection established. Last error: ECONNREFUSED", true],
    [14, "Name resolution failed for target dns:nowhere:1", true],
    [14, "Stream refused by server", true],
    [14, "Connection dropped", false],
    [14, "read ECONNRESET", false],
    [13, "Received RST_STREAM with code 2 (Internal server error)", false],
    [13, "Received RST_STREAM with code 0 (Call ended without gRPC status)", false],
    [1, "Call cancelled", false],
    [4, "Deadline exceeded after 1.000s", false],
    [8, "Received message larger than max (9 vs 4)", false],
    [8, "Bandwidth exhausted or memory limit exceeded", false],
    [2, "something new", false],
  ];
  for (const [code, message, isRepeated] of cases) {
    const { error, retry } = classified("write", { code, message });
    assert.ok(error instanceof TransportError, message);
    assert.equal(retry === "elsewhere", isRepeated, message);
    assert.equal(error.isOutcomeUnknown, !isRepeated, message);
  }
});

test("Reads are repeated if the connection or the member failed, but not if they are invalid", () => {
  const repeated = [
    ...[wireErrors.timeout, wireErrors["leader-changed"], wireErrors["not-primary-lessor"]],
    { code: 14, message: "Connection dropped" },
    { code: 13, message: "Received RST_STREAM with code 2 (Internal server error)" },
    { code: 4, message: "Deadline exceeded after 1.000s" },
    // gRPC reports a cancellation, but the caller did not cancel.
    { code: 1, message: "Call cancelled" },
  ];
  for (const error of repeated) {
    assert.equal(classified("read", error).retry, "elsewhere", error.message);
  }
  const wrong = ["key-empty", "compacted", "permission-denied", "unhealthy-cluster"] as const;
  for (const code of wrong) assert.equal(classified("read", wireErrors[code]).retry, "no", code);
  const { error } = classified("read", { code: 1, message: "Cancelled on client" });
  assert.deepEqual([error.code, error.isTransient], ["cancelled", false]);
});

test("Errors of the member or its connection penalise the endpoint", () => {
  const faults = ["no-leader", "stopped", "timeout", "timeout-connection-lost"] as const;
  for (const code of [...faults, "key-empty", "unhealthy-cluster", "no-space"] as const) {
    const isFault = faults.some((each) => each === code);
    assert.equal(classified("write", wireErrors[code]).isEndpointAtFault, isFault, code);
  }
  const dropped = { code: 14, message: "Connection dropped" };
  assert.equal(classified("write", dropped).isEndpointAtFault, true);
});
