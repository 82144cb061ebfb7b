/** The read-write lock and the semaphore, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, op } from "@quorate/client";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import {
  Mutex,
  openSession,
  ReadWriteLock,
  RecipeError,
  Semaphore,
  type Ownership,
  type Session,
  type WaitOptions,
} from "@quorate/recipes";

import { MemoryStore } from "./memory-store.ts";

type Acquire = (session: Session, options?: WaitOptions) => Promise<Ownership>;

interface Contender {
  readonly session: Session;
  held?: Ownership;
  failure?: unknown;
}

const lock = new ReadWriteLock("l");
const read: Acquire = (session, options) => lock.read(session, options);
const write: Acquire = (session, options) => lock.write(session, options);
const semaphore = new Semaphore("s", { limit: 2 });
const acquire: Acquire = (session, options) => semaphore.acquire(session, options);

function start() {
  const scheduler = new SimScheduler();
  const store = new MemoryStore(scheduler);
  const runtime = {
    clock: new SimClock(scheduler),
    timers: new SimTimers(scheduler),
    random: new SeededRandom(1n),
    createChannel: store.factory,
  };
  const client = connect({ endpoints: ["a:1"], runtime });
  const contenders: Contender[] = [];
  const run = async <Result>(promise: Promise<Result>): Promise<Result> => {
    promise.catch(() => undefined);
    await scheduler.advanceAndDrain(100);
    return promise;
  };
  const open = () => run(openSession(client, { ttlSeconds: 5 }));
  const enter = async (how: Acquire, session?: Session): Promise<Contender> => {
    const contender: Contender = { session: session ?? (await open()) };
    contenders.push(contender);
    how(contender.session).then(
      (held) => (contender.held = held),
      (error: unknown) => (contender.failure = error instanceof RecipeError ? error.code : error),
    );
    await scheduler.advanceAndDrain(100);
    return contender;
  };
  const leave = (index: number) =>
    run(contenders[index]?.held?.[Symbol.asyncDispose]() ?? assert.fail());
  /** A character for each contender: `H` holds, `w` waits, `-` is gone. */
  const states = () =>
    contenders
      .map(({ held, failure }) => (held?.isHeld() ? "H" : held || failure ? "-" : "w"))
      .join("");
  return {
    scheduler,
    store,
    client,
    run,
    open,
    enter,
    leave,
    states,
    [Symbol.dispose]: () => client.close(),
  };
}

test("ReadWriteLock admits readers together, and in order of arrival with writers", async () => {
  using world = start();
  const mutex: Acquire = (session) => new Mutex("l").lock(session);
  for (const how of [read, read, write, read, read, mutex, read]) await world.enter(how);
  const seen = [world.states()];
  for (const index of [1, 0, 2, 3, 4, 5]) {
    await world.leave(index);
    seen.push(world.states());
  }
  assert.deepEqual(seen, [
    "HHwwwww",
    "H-wwwww",
    "--Hwwww",
    "---HHww",
    "----Hww",
    "-----Hw",
    "------H",
  ]);
});

test("Semaphore admits in order of arrival, whichever holder leaves", async () => {
  using world = start();
  for (let count = 0; count < 6; count += 1) await world.enter(acquire);
  const seen = [world.states()];
  for (const index of [1, 2, 0, 4]) {
    await world.leave(index);
    seen.push(world.states());
  }
  assert.deepEqual(seen, ["HHwwww", "H-Hwww", "H--Hww", "---HHw", "---H-H"]);
});

test("tasks that share a session queue like any others", async () => {
  const mutex: Acquire = (session) => new Mutex("l").lock(session);
  for (const [kinds, expected] of [
    [[mutex, mutex, mutex, mutex], "Hwww -Hww --Hw ---H"],
    [[read, read, write, read], "HHww -Hww --Hw ---H"],
    [[acquire, acquire, acquire, acquire], "HHww -HHw --HH ---H"],
  ] as const) {
    using world = start();
    const shared = await world.open();
    const other = await world.open();
    for (const [index, how] of kinds.entries())
      await world.enter(how, index === 2 ? other : shared);
    const seen = [world.states()];
    for (const index of [0, 1, 2]) {
      await world.leave(index);
      seen.push(world.states());
    }
    assert.equal(seen.join(" "), expected);
    await world.leave(3);
    const again = await world.enter(kinds[0], shared);
    assert.ok(
      again.held?.key.endsWith(`/${shared.leaseId.toString(16)}`),
      "etcd's key is free again",
    );
  }
});

test("resume takes the oldest place of an earlier process, and gives up its others", async () => {
  using world = start();
  const earlier = await world.open();
  const tasks: Contender[] = [];
  for (let count = 0; count < 2; count += 1) tasks.push(await world.enter(write, earlier));
  await world.enter(write, earlier);
  await world.leave(0);
  const session = await world.run(openSession(world.client, { leaseId: earlier }));
  await assert.rejects(world.run(lock.write(session)), { code: "already-queued" });
  const resumed = await world.run(lock.resume(session));
  assert.equal(resumed.token, tasks[1]?.held?.token);
  assert.deepEqual([...world.store.copy().pairs.keys()], [resumed.key]);
});

test("attempts that would have to wait leave no key", async () => {
  using world = start();
  const { run, open, store } = world;
  const first = await open();
  const second = await open();
  const third = await open();
  assert.ok(await run(lock.tryRead(first)));
  assert.equal(await run(lock.tryWrite(second)), undefined);
  assert.ok(await run(lock.tryRead(second)));
  assert.equal(await run(lock.tryWrite(first)), undefined);
  await world.enter(write);
  assert.equal(await run(lock.tryRead(third)), undefined);
  assert.ok(await run(semaphore.tryAcquire(first)));
  assert.ok(await run(semaphore.tryAcquire(second)));
  assert.equal(await run(semaphore.tryAcquire(third)), undefined);
  assert.equal(store.copy().pairs.size, 5);
  assert.ok((await run(lock.resume(second))).isHeld());
  assert.ok((await run(semaphore.resume(second))).isHeld());
});

type Try = (session: Session) => Promise<Ownership | undefined>;

const tryLock: Try = (session) => new Mutex("l").tryLock(session);
const tryWrite: Try = (session) => lock.tryWrite(session);
const tryRead: Try = (session) => lock.tryRead(session);
const tryAcquire: Try = (session) => semaphore.tryAcquire(session);
const nested: Acquire = (session) => new Mutex("l/7").lock(session);

test("an attempt that is refused writes nothing", async () => {
  using world = start();
  for (const how of [nested, write, acquire, acquire]) await world.enter(how);
  const session = await world.open();
  const { revision } = world.store.copy();
  for (const attempt of [tryLock, tryWrite, tryRead, tryAcquire])
    assert.equal(await world.run(attempt(session)), undefined);
  assert.equal(world.store.copy().revision, revision);
});

const streams: readonly (readonly [string, Try, readonly Acquire[]])[] = [
  ["tryLock", tryLock, []],
  ["tryLock beside the lock of a longer name", tryLock, [nested]],
  ["tryWrite", tryWrite, []],
  ["tryAcquire of the last permit", tryAcquire, [acquire]],
];

for (const [what, attempt, others] of streams) {
  test(`${what} goes to one caller after another, and a waiter among them is next`, async () => {
    using world = start();
    for (const how of others) await world.enter(how);
    const session = await world.open();
    const holders: string[] = [];
    let holding = 0;
    const hold = (who: string) => (held: Ownership | undefined) => {
      if (held === undefined) return;
      holders.push(holding === 0 ? who : "two at once");
      holding += 1;
      world.scheduler.schedule(10, () => {
        holding -= 1;
        void held[Symbol.asyncDispose]();
      });
    };
    const callFor = async (millis: number): Promise<void> => {
      for (let passed = 0; passed < millis; passed += 2) {
        void attempt(session).then(hold("caller"));
        await world.scheduler.advanceAndDrain(2);
      }
    };
    await callFor(1_000);
    // A turn takes 10 ms of work and at most six calls of 5 ms.
    assert.ok(holders.length >= 25, `${holders.length} turns in a second`);
    while (holding === 0) await callFor(2);
    const before = holders.length;
    void (attempt === tryAcquire ? acquire : write)(session).then(hold("waiter"));
    await callFor(200);
    assert.deepEqual(holders.slice(before, before + 2), ["waiter", "caller"]);
    assert.ok(!holders.includes("two at once"));
    await world.scheduler.advanceAndDrain(100);
    assert.equal(world.store.copy().pairs.size, others.length);
  });
}

test("Semaphore rejects a limit that is not a positive integer", () => {
  for (const limit of [0, -1, 1.5, Number.NaN, Infinity])
    assert.throws(() => new Semaphore("s", { limit }), /expected a positive integer/);
});

const cases = [
  ["a reader", [write], read],
  ["a writer", [read], write],
  ["a waiter for a permit", [acquire, acquire], acquire],
] as const;

for (const [who, holders, how] of cases) {
  const kept = "H".repeat(holders.length - 1);

  test(`${who} whose lease ends around its turn does not keep the lock`, async () => {
    // A call takes 5 ms: this covers the time before the release, the last read, and after it.
    for (let offsetMillis = -6; offsetMillis <= 12; offsetMillis += 1) {
      using world = start();
      const { scheduler, client } = world;
      for (const each of holders) await world.enter(each);
      const victim = await world.enter(how);
      const next = await world.enter(how);
      scheduler.schedule(10 + offsetMillis, () => void client.lease.revoke(victim.session.leaseId));
      await scheduler.advanceAndDrain(10);
      await world.leave(0);
      assert.equal(world.states(), `-${kept}-H`, `at ${offsetMillis} ms`);
      if (offsetMillis < 5) assert.equal(victim.failure, "session-lost", `at ${offsetMillis} ms`);
      if (offsetMillis > 5)
        assert.ok(victim.held && next.held && next.held.token > victim.held.token);
      if (victim.held === undefined) continue;
      const late = await world.run(victim.held.txn().then(op.put("data", "late")).commit());
      assert.equal(late.succeeded, false);
    }
  });

  test(`${who} that gives up lets nobody past the holders`, async () => {
    using world = start();
    for (const each of holders) await world.enter(each);
    const enough = new AbortController();
    const impatient = await world.enter((session) => how(session, { signal: enough.signal }));
    await world.enter(how);
    enough.abort();
    await world.scheduler.advanceAndDrain(100);
    assert.equal(impatient.failure, "wait-cancelled");
    assert.equal(world.states(), `H${kept}-w`);
    await world.leave(0);
    assert.equal(world.states(), `-${kept}-H`);
  });

  test(`${who} is admitted only after a holder without renewals knows of its loss`, async () => {
    using world = start();
    const entered = [];
    for (const each of holders) entered.push(await world.enter(each));
    await world.enter(how);
    entered[0]?.session.detach();
    const seen = new Set<string>();
    for (let step = 0; step < 70; step += 1) {
      await world.scheduler.advanceAndDrain(100);
      seen.add(world.states());
    }
    assert.deepEqual([...seen].slice(-2), [`-${kept}w`, `-${kept}H`]);
  });
}
