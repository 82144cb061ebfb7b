/** The recipes while the store fails, and the arguments they reject. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  CallError,
  type Client,
  connect,
  services,
  TransportError,
  type TxnRequest,
} from "@quorate/client";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import {
  InvalidInstanceError,
  Mutex,
  openSession,
  Registry,
  SessionLostError,
  toInstance,
} from "@quorate/recipes";

import { ScriptedChannel } from "./scripted-channel.ts";

const { kv, lease } = services;
const header = { revision: 7 };
const dropped = new CallError(14, "Connection dropped");

/** A store that grants leases. The test defines everything else. */
function granting(ttl: number): ScriptedChannel {
  return new ScriptedChannel()
    .on(lease.leaseGrant, () => ({ header, id: 5n, ttl }))
    .on(lease.leaseRevoke, () => ({ header }));
}

/** The steps of a transaction if its conditions hold. */
function succeed({ success }: TxnRequest) {
  const value = { header };
  const responses = success.map(({ request }) => ({
    response:
      request?.case === "requestPut"
        ? ({ case: "responsePut", value } as const)
        : ({ case: "responseDeleteRange", value } as const),
  }));
  return { header, succeeded: true, responses };
}

function start(channel: ScriptedChannel): [Client, SimScheduler] {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler);
  const runtime = { clock, timers: new SimTimers(scheduler), createChannel: channel.factory };
  return [connect({ endpoints: ["a:1"], runtime }), scheduler];
}

/** Makes the transactions fail or succeed as listed. Returns their steps. */
function playTransactions(channel: ScriptedChannel, ...failures: (CallError | undefined)[]) {
  const deeds: (string | undefined)[] = [];
  channel.on(kv.txn, (request) => {
    deeds.push(request.success[0]?.request?.case);
    const failure = failures[deeds.length - 1];
    if (failure !== undefined) throw failure;
    return succeed(request);
  });
  return deeds;
}

test("Mutex.tryLock leaves the queue if it cannot read who is first", async () => {
  const channel = granting(60);
  const exhausted = new CallError(8, "Bandwidth exhausted or memory limit exceeded");
  // The first attempt has an unknown outcome, so the second is followed by a look at the queue.
  const deeds = playTransactions(channel, dropped, undefined, exhausted);
  const [client, scheduler] = start(channel);
  const session = await openSession(client);
  const refused = assert.rejects(new Mutex("m").tryLock(session), TransportError);
  await scheduler.advanceAndDrain(200);
  await refused;
  assert.deepEqual(deeds, ["requestPut", "requestPut", "requestRange", "requestDeleteRange"]);
  client.close();
});

test("a lock released during an outage is freed afterwards", async () => {
  const kvs = [{ createRevision: header.revision }];
  const channel = granting(60).on(kv.range, () => ({ header, kvs }));
  const deeds = playTransactions(channel, undefined, dropped);
  const [client, scheduler] = start(channel);
  // The session lives on, and so do its keys.
  const session = await openSession(client);
  {
    await using lock = await new Mutex("m").tryLock(session);
    assert.equal(lock?.isHeld(), true);
  }
  await scheduler.advanceAndDrain(5_000);
  assert.deepEqual(deeds, ["requestPut", "requestDeleteRange", "requestDeleteRange"]);
  client.close();
});

test("a wait cancelled between two attempts to join the queue leaves no key behind, however late it arrives", async () => {
  let arrived = 1;
  const channel = granting(600).on(lease.leaseTimeToLive, () => {
    const keys = ["own", ...(deeds.length - 2 < arrived ? ["m/5"] : [])];
    return { header, ttl: 60, grantedTtl: 60, keys: keys.map((key) => Buffer.from(key)) };
  });
  // The first attempt created the key, but its response was lost.
  const away = new CallError(14, "No connection established");
  const deeds = playTransactions(channel, dropped, away);
  const [client, scheduler] = start(channel);
  const session = await openSession(client);
  const enough = new AbortController();
  const locking = new Mutex("m").lock(session, { signal: enough.signal });
  const refused = assert.rejects(locking, { code: "wait-cancelled" });
  while (deeds.length < 2) await scheduler.advanceAndDrain(1);
  enough.abort();
  await scheduler.advanceAndDrain(5_000);
  await refused;
  assert.deepEqual(deeds, ["requestPut", "requestPut", "requestDeleteRange"]);
  arrived += 1;
  await scheduler.advanceAndDrain(30_000);
  assert.deepEqual(deeds.slice(3), ["requestDeleteRange"]);
  client.close();
});

const instance = { service: "web", id: "a", address: "10.0.0.1:80" };

test("Registry.register reports that leases expired while the row was being written", async () => {
  const [client, scheduler] = start(granting(2).withhold(kv.range));
  const registered = new Registry(client).register(instance, { ttlSeconds: 2 });
  const refused = assert.rejects(registered, SessionLostError);
  await scheduler.advanceAndDrain(15_000);
  await refused;
  client.close();
});

test("Registry.register retries with pauses while the store has no space", async () => {
  const asked: number[] = [];
  const channel = granting(60)
    .on(kv.range, () => ({ header }))
    .on(kv.txn, (request) => {
      asked.push(scheduler.nowMillis);
      if (asked.length > 4) return succeed(request);
      throw new CallError(8, "etcdserver: mvcc: database space exceeded");
    });
  const [client, scheduler] = start(channel);
  const registered = new Registry(client).register(instance);
  await scheduler.advanceAndDrain(10_000);
  assert.equal((await registered).state, "registered");
  const pauses = asked.slice(1).map((at, index) => at - (asked[index] ?? 0));
  assert.equal(pauses.length, 4);
  assert.ok(pauses.every((millis, index) => millis >= 50 * 2 ** index));
  client.close();
});

test("toInstance reports all mistakes at once", () => {
  assert.throws(
    () => toInstance({ service: "a b", id: "", address: "" }),
    (error: unknown) => error instanceof InvalidInstanceError && error.problems.length === 3,
  );
  const metadata = { x: "y".repeat(300_000) };
  assert.throws(() => toInstance({ ...instance, metadata }), /at most/);
});
