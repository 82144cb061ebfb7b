/** Registrations, elections and watches after an outage, or after a restore from an older copy. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, type Client } from "@quorate/client";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import {
  Election,
  ForeignKeyError,
  Mutex,
  openSession,
  Registry,
  type RegistrationState,
} from "@quorate/recipes";

import { MemoryStore } from "./memory-store.ts";

interface Setting {
  readonly store: MemoryStore;
  readonly scheduler: SimScheduler;
  readonly connectAnother: () => Client;
}

function start(): Setting {
  const scheduler = new SimScheduler();
  const store = new MemoryStore(scheduler);
  const random = new SeededRandom(1n);
  const connectAnother = (): Client => {
    const clock = new SimClock(scheduler);
    const timers = new SimTimers(scheduler);
    return connect({
      endpoints: ["a:1"],
      runtime: { clock, timers, random, createChannel: store.factory },
    });
  };
  return { store, scheduler, connectAnother };
}

/** Returns a function that lets so much time pass before it waits for a result. */
function settling(scheduler: SimScheduler, millis: number) {
  return async <Result>(result: Promise<Result>): Promise<Result> => {
    await scheduler.advanceAndDrain(millis);
    return result;
  };
}

const web = { service: "web", id: "a", address: "10.0.0.1:80" };

test("registrations with any TTL recover from outages of any length", async () => {
  const { store, scheduler, connectAnother } = start();
  const states: RegistrationState[] = [];
  const ttls = [2, 3, 5, 8, 15, 60];
  const registry = new Registry(connectAnother());
  const registering = ttls.map((ttlSeconds) =>
    registry.register(
      { ...web, id: `ttl-${ttlSeconds}` },
      { ttlSeconds, onEvent: ({ state }) => states.push(state) },
    ),
  );
  await scheduler.advanceAndDrain(1_000);
  const registrations = await Promise.all(registering);
  for (const seconds of [8, 1, 40, 3, 8, 4]) {
    store.stop();
    await scheduler.advanceAndDrain(seconds * 1_000);
    store.start();
    await scheduler.advanceAndDrain(30_000);
    const present = registrations.map(({ key }) => store.copy().pairs.has(key));
    assert.deepEqual(
      present,
      ttls.map(() => true),
      `after ${seconds} s: ${states.join(" ")}`,
    );
  }
  assert.ok(!states.includes("displaced"));
  assert.ok(registrations.every(({ state }) => state === "registered"));
  registry.client.close();
});

test("a registration goes on with a lease that the store has kept, and needs no write for that", async () => {
  const { store, scheduler, connectAnother } = start();
  const client = connectAnother();
  const registering = new Registry(client).register(web, { ttlSeconds: 10 });
  const registration = await settling(scheduler, 1_000)(registering);
  const { leaseId } = registration;
  const { revision } = store.copy();
  store.stop();
  await scheduler.advanceAndDrain(30_000);
  assert.equal(registration.state, "registering");
  store.start();
  await scheduler.advanceAndDrain(30_000);
  assert.deepEqual(
    [registration.state, registration.leaseId, store.copy().revision],
    ["registered", leaseId, revision],
  );
  client.close();
});

test("a first write that outlasts its lease succeeds under the next one", async () => {
  const { store, scheduler, connectAnother } = start();
  const client = connectAnother();
  const registering = new Registry(client).register(web, { ttlSeconds: 2 });
  // Between the grant and the write.
  await scheduler.advanceAndDrain(7);
  assert.equal(store.copy().leases.size, 1);
  store.stop();
  await scheduler.advanceAndDrain(4_000);
  store.start();
  await scheduler.advanceAndDrain(5_000);
  assert.equal((await registering).state, "registered");
  client.close();
});

for (const isOtherAlive of [false, true]) {
  const outcome = isOtherAlive
    ? "is left to a process that runs"
    : "of a process that ended is not";
  test(`a row that comes back with an older copy of the store ${outcome}`, async () => {
    const { store, scheduler, connectAnother } = start();
    const settle = async <Result>(result: Promise<Result>): Promise<Result> => {
      await scheduler.advanceAndDrain(1_000);
      return result;
    };
    const other = connectAnother();
    const before = await settle(new Registry(other).register(web, { ttlSeconds: 5 }));
    const { leaseId, key } = before;
    const copy = store.copy();
    const client = connectAnother();
    const registration = await settle(new Registry(client).register(web, { ttlSeconds: 3 }));
    assert.equal(before.state, "displaced");
    other.close();
    const third = connectAnother();
    store.restart(copy);
    if (isOtherAlive) await settle(openSession(third, { leaseId }));
    await scheduler.advanceAndDrain(30_000);
    assert.equal(registration.state, isOtherAlive ? "displaced" : "registered");
    const present = store.copy().pairs.get(key)?.lease;
    assert.equal(present, isOtherAlive ? leaseId : registration.leaseId);
    client.close();
    third.close();
  });
}

test("a key without a lease in a queue is reported, and is no leadership", async () => {
  const { scheduler, connectAnother } = start();
  const client = connectAnother();
  const election = new Election(client, "jobs");
  const outcome = (async () => {
    await client.put("jobs/state", "done");
    assert.equal(await election.leader(), undefined);
    const session = await openSession(client);
    const isNamed = (error: unknown): boolean =>
      error instanceof ForeignKeyError && error.key === "jobs/state";
    await assert.rejects(election.campaign(session, "me"), isNamed);
    await assert.rejects(new Mutex("jobs").tryLock(session), isNamed);
    await client.delete("jobs/state");
    const leadership = await election.campaign(session, "me");
    assert.equal((await election.leader())?.key, leadership.key);
  })();
  await scheduler.advanceAndDrain(5_000);
  await outcome;
  client.close();
});

test("holders, waiters, observers and registrations notice a restore that has passed their revision", async () => {
  const { store, scheduler, connectAnother } = start();
  const settle = settling(scheduler, 100);
  await using client = connectAnother();
  const open = () => settle(openSession(client, { ttlSeconds: 600 }));
  const first = await open();
  const second = await open();
  const registration = await settle(new Registry(client).register(web, { ttlSeconds: 600 }));
  const election = new Election(client, "leader");
  const leadership = await settle(election.campaign(first, "old"));
  const backup = store.copy();

  const lock = await settle(new Mutex("jobs").lock(first));
  let waiting: unknown = "still waits";
  new Mutex("jobs").lock(second).catch((error) => (waiting = error.code));
  await settle(leadership.proclaim("lost"));
  await settle(registration.update({ tags: ["new"] }));
  const seen: string[] = [];
  void (async () => {
    for await (const leader of election.observe()) seen.push(leader.value.text());
  })().catch(() => undefined);
  await scheduler.advanceAndDrain(100);
  store.restart({ ...backup, revision: backup.revision + 100 });
  await scheduler.advanceAndDrain(5_000);
  const row = Buffer.from(store.copy().pairs.get(registration.key)?.value ?? []).toString();
  assert.deepEqual(
    { isHeld: lock.isHeld(), waiting, seen, hasTag: row.includes('"new"') },
    { isHeld: false, waiting: "session-lost", seen: ["lost", "old"], hasTag: true },
  );
});

test("an observer gets every value that was proclaimed while its watch was broken", async () => {
  const { store, scheduler, connectAnother } = start();
  const settle = settling(scheduler, 100);
  await using client = connectAnother();
  const election = new Election(client, "leader");
  const session = await settle(openSession(client, { ttlSeconds: 600 }));
  const leadership = await settle(election.campaign(session, "0"));
  const seen: string[] = [];
  void (async () => {
    for await (const leader of election.observe()) seen.push(leader.value.text());
  })().catch(() => undefined);
  await scheduler.advanceAndDrain(100);
  await using other = connectAnother();
  store.stop();
  await scheduler.advanceAndDrain(3_000);
  store.start();
  for (const value of "123")
    await settling(scheduler, 5)(other.put(leadership.key, value, { lease: session.leaseId }));
  assert.deepEqual(seen, ["0"]);
  await scheduler.advanceAndDrain(10_000);
  assert.deepEqual(seen, ["0", "1", "2", "3"]);
});

test("a registration whose watch a compaction has overtaken reads its row once", async () => {
  const { store, scheduler, connectAnother } = start();
  const settle = settling(scheduler, 100);
  await using client = connectAnother();
  await settle(new Registry(client).register(web, { ttlSeconds: 600 }));
  for (const value of ["1", "2"]) await settle(client.put("other", value));
  store.compact();
  store.stop();
  store.start();
  await scheduler.advanceAndDrain(5_000);
  const before = scheduler.executed;
  await scheduler.advanceAndDrain(5_000);
  assert.ok(scheduler.executed - before < 100, `${scheduler.executed - before} steps at rest`);
});

test("a lock that is released across a restore also gives up its session's place in the copy", async () => {
  const { store, scheduler, connectAnother } = start();
  const settle = settling(scheduler, 12_000);
  await using client = connectAnother();
  const mutex = new Mutex("jobs");
  const session = await settle(openSession(client, { ttlSeconds: 600 }));
  const first = await settle(mutex.lock(session));
  const copy = store.copy();
  await settle(first.unlock());
  for (let count = 0; count < 5; count += 1) await settle(client.put("other", ""));
  const second = await settle(mutex.lock(session));
  store.stop();
  await settle(second[Symbol.asyncDispose]());
  store.restart(copy);
  await scheduler.advanceAndDrain(12_000);
  assert.deepEqual([...store.copy().pairs.keys()], []);

  // The key's next owner has a smaller token, too, and must keep it.
  const third = await settle(mutex.lock(session));
  assert.ok(third.key === second.key && third.token < second.token);
  await settle(second.unlock());
  assert.ok(await settle(third.isOwner()));
});

test("an owner learns that a restore took its key, even if the restored store fails at once", async () => {
  const { store, scheduler, connectAnother } = start();
  const settle = settling(scheduler, 1_000);
  await using client = connectAnother();
  const session = await settle(openSession(client, { ttlSeconds: 600 }));
  const copy = store.copy();
  const lock = await settle(new Mutex("jobs").lock(session));
  const events = client.watch("other").batches();
  void events.next().catch(() => store.stop());
  await scheduler.advanceAndDrain(1_000);
  store.restart(copy);
  await scheduler.advanceAndDrain(60_000);
  assert.ok(lock.isHeld());
  store.start();
  await scheduler.advanceAndDrain(20_000);
  assert.ok(session.isAlive() && !lock.isHeld());
});

test("after a restore, watches and elections follow the restored store", async () => {
  const { store, scheduler, connectAnother } = start();
  const client = connectAnother();
  const registry = new Registry(client);
  const election = new Election(client, "jobs");
  const seen: string[] = [];
  const settle = settling(scheduler, 1_000);
  const row = '{"address":"a:1"}';
  await settle(client.put("/quorate/registry/web/stays", row));
  const copy = store.copy();
  await settle(client.put("/quorate/registry/web/lost", row));
  const session = await settle(openSession(client, { ttlSeconds: 60 }));
  const leadership = await settle(election.campaign(session, "first"));
  const follow = async (): Promise<void> => {
    for await (const event of registry.watch("web")) {
      if (event.kind === "up" || event.kind === "down")
        seen.push(`${event.kind} ${event.instance.id}`);
    }
  };
  const observe = async (): Promise<void> => {
    for await (const leader of election.observe()) seen.push(`${leader.value.text()} leads`);
  };
  const following = Promise.allSettled([follow(), observe()]);
  await scheduler.advanceAndDrain(1_000);
  assert.deepEqual(seen.splice(0), ["first leads"]);
  store.restart(copy);
  await scheduler.advanceAndDrain(20_000);
  assert.deepEqual(seen.splice(0), ["down lost"]);
  assert.equal(leadership.lost.aborted, true);
  const later = await settle(openSession(client, { ttlSeconds: 60 }));
  await settle(election.campaign(later, "second"));
  await settle(client.put("/quorate/registry/web/new", row));
  assert.deepEqual(seen.splice(0), ["second leads", "up new"]);
  client.close();
  await following;
});

test("a session that is lost in an outage, or whose close fails, blocks nobody afterwards", async () => {
  const { store, scheduler, connectAnother } = start();
  const client = connectAnother();
  const settle = settling(scheduler, 100);
  const open = (ttlSeconds: number) => settle(openSession(client, { ttlSeconds }));
  const lost = await open(20);
  const closed = await open(600);
  const handedOver = await open(20);
  store.stop();
  const failure = assert.rejects(closed.close({ deadlineMillis: 1_000 }), { code: "unavailable" });
  await scheduler.advanceAndDrain(30_000);
  await failure;
  assert.equal(lost.lost.aborted, true);
  handedOver.detach();
  store.start();
  await scheduler.advanceAndDrain(4_000);
  assert.deepEqual([...store.copy().leases.keys()], [handedOver.leaseId]);
  client.close();
});

test("a displaced registration returns when its place is free", async () => {
  const { store, scheduler, connectAnother } = start();
  const one = connectAnother();
  const other = connectAnother();
  const settle = settling(scheduler, 1_000);
  const first = await settle(new Registry(one).register(web));
  for (const outageMillis of [0, 30_000]) {
    const second = await settle(new Registry(other).register(web));
    store.stop();
    await scheduler.advanceAndDrain(outageMillis);
    store.start();
    await scheduler.advanceAndDrain(40_000);
    assert.deepEqual(
      [first.state, first.lost.aborted, second.state],
      ["displaced", true, "registered"],
    );
    await settle(second.close());
    assert.deepEqual([first.state, first.lost.aborted], ["registered", false]);
    assert.equal(store.copy().pairs.get(first.key)?.lease, first.leaseId);
  }
  for (const client of [one, other]) client.close();
});

test("the first write of a registration ends with its deadline or its signal", async () => {
  const { store, scheduler, connectAnother } = start();
  const client = connectAnother();
  await settling(scheduler, 100)(client.get("a"));
  store.stop();
  const registry = new Registry(client);
  const stop = new AbortController();
  const codes: unknown[] = [];
  for (const options of [{ deadlineMillis: 500 }, { signal: stop.signal }])
    registry.register(web, options).catch(({ code }) => codes.push(code));
  await scheduler.advanceAndDrain(600);
  stop.abort();
  await scheduler.advanceAndDrain(10);
  assert.deepEqual(codes, ["unavailable", "wait-cancelled"]);
  client.close();
});

test("names that lie below one another are kept apart, and an observer learns that nobody leads", async () => {
  const { scheduler, connectAnother } = start();
  const client = connectAnother();
  const settle = settling(scheduler, 1_000);
  const session = await settle(openSession(client));
  const seen: unknown[] = [];
  const election = new Election(client, "jobs");
  let count = 0;
  const lockBelow = () =>
    settle(
      Promise.all(Array.from({ length: 40 }, () => new Mutex(`jobs/${count++}`).lock(session))),
    );
  await lockBelow();
  void (async () => {
    for await (const leader of election.observe({ vacancies: true }))
      seen.push(leader?.value.text());
  })().catch(() => undefined);
  await scheduler.advanceAndDrain(100);
  const lock = await settle(new Mutex("jobs").tryLock(await settle(openSession(client))));
  await settle(lock?.unlock() ?? assert.fail("the lock is not free"));
  seen.length = 0;
  const leadership = await settle(election.campaign(session, "a"));
  await lockBelow();
  const next = election.campaign(await settle(openSession(client)), "b");
  assert.equal(
    await Promise.race([next, scheduler.advanceAndDrain(500).then(() => "waits")]),
    "waits",
  );
  await settle(leadership.resign());
  await settle((await next).resign());
  assert.deepEqual(seen, ["a", "b", undefined]);
  client.close();
});
