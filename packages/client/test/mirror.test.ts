import assert from "node:assert/strict";
import { test } from "node:test";
import { type KeyValue, Mirror, type MirrorOptions, op } from "@quorate/client";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";

/** A started mirror of `a/`, which has read the row `a/1`. */
async function start(options: Partial<MirrorOptions<string>> = {}) {
  const world = new SimulatedStore();
  const writer = world.connect();
  const put = (key: string | Uint8Array, value = "") => world.settle(writer.put(key, value));
  await put("a/1", "one");
  const parse = (kv: { text(): string }): string => kv.text();
  const mirror = new Mirror(world.connect(), { prefix: "a/" }, { parse, ...options });
  const told: string[] = [];
  assert.equal(mirror.ageMillis, Infinity);
  mirror.start({
    onUpdate: ({ changes }) => told.push(...changes.map(({ key, row }) => `${key}=${row}`)),
    onError: (error) => told.push(String(error)),
  });
  await world.settle(mirror.sync());
  const pass = (millis: number) => world.scheduler.advanceAndDrain(millis);
  return { world, store: world.store, writer, put, mirror, told, pass };
}

test("a mirror reports changes, and a blocking query wakes only for them", async () => {
  const { world, writer, put, mirror, told } = await start();
  let isWoken = false;
  const waiting = mirror.waitForChange(mirror.changedRevision).then(() => (isWoken = true));
  await world.settle(mirror.waitFor((await put("b/1")).revision));
  assert.equal(isWoken, false);
  await world.settle(writer.delete("a/1"));
  await world.settle(waiting);
  assert.deepEqual(told, ["a/1=one", "a/1=undefined"]);
  const cancelled = mirror.waitForChange(mirror.changedRevision);
  mirror.close();
  assert.equal(await cancelled, false);
});

test("while the store is away the rows stay, and their age grows", async () => {
  const { store, mirror, pass } = await start();
  await pass(10_000);
  assert.ok(mirror.ageMillis <= 2_100);
  store.stop();
  await pass(60_000);
  assert.ok(mirror.ageMillis >= 60_000);
  assert.deepEqual([...mirror.rows], [["a/1", "one"]]);
  store.start();
  await pass(10_000);
  assert.ok(mirror.ageMillis <= 2_100);
});

test("a mirror leaves a member whose stream has fallen silent", async () => {
  const world = new SimulatedStore();
  const streams: { isSilent: boolean }[] = [];
  const client = world.connect(
    (...given) => {
      const channel = world.store.factory(...given);
      const bidiStream: typeof channel.bidiStream = (path, settings, listener) => {
        const own = { isSilent: false };
        streams.push(own);
        const onMessage = (bytes: Uint8Array) => void (own.isSilent || listener.onMessage(bytes));
        return channel.bidiStream(path, settings, { ...listener, onMessage });
      };
      return { ...channel, bidiStream };
    },
    ["a:1", "b:1"],
  );
  using mirror = new Mirror(client, { prefix: "a/" }, { parse: (kv) => kv.text() });
  mirror.start();
  await world.scheduler.advanceAndDrain(1_000);
  for (const stream of streams) stream.isSilent = true;
  await world.settle(client.put("a/1", "one"));
  await world.scheduler.advanceAndDrain(6_000);
  assert.deepEqual([[...mirror.rows.values()], streams.length], [["one"], 2]);
});

test("after a restore a mirror reports what is gone, even if the revision has moved on", async () => {
  for (const revisionsAhead of [0, 100]) {
    const { store, put, mirror, told, pass } = await start();
    const backup = store.copy();
    await put("a/2");
    await pass(100);
    store.restart({ ...backup, revision: backup.revision + revisionsAhead });
    await pass(10_000);
    assert.deepEqual([...mirror.rows.keys()], ["a/1"]);
    assert.ok(told.includes("a/2=undefined"));
  }
});

test("too many keys are an error until they are gone", async () => {
  const { world, writer, put, mirror, told, pass } = await start({ maxRows: 2 });
  for (const key of ["a/2", "a/3", "a/4"]) await put(key);
  await pass(10_000);
  assert.match(told.at(-1) ?? "", /Cannot mirror 4 keys: expected at most 2/);
  assert.ok(mirror.ageMillis >= 10_000);
  await world.settle(writer.delete({ begin: "a/2", end: "a/9" }));
  await pass(10_000);
  assert.equal(mirror.rows.size, 1);
});

const parseGood = (kv: KeyValue): string => (kv.text() === "bad" ? assert.fail("no") : kv.text());

test("a pair that cannot be parsed is named and keeps its row, and other keys go on", async () => {
  const options = { parse: parseGood, reloadMillis: 60_000 };
  const { world, writer, put, mirror, told, pass } = await start(options);
  const puts = [op.put("a/1", "bad"), op.put("a/2", "good"), op.put("a/3", "bad")];
  await world.settle(
    writer
      .txn()
      .then(...puts)
      .commit(),
  );
  await pass(10_000);
  const error = (key: string) => `Error: Cannot mirror the key "${key}": parse has thrown: no`;
  assert.deepEqual(told.splice(0), ["a/1=one", error("a/1"), error("a/3"), "a/2=good"]);
  await pass(65_000);
  assert.deepEqual(told.splice(0), [error("a/1"), error("a/3"), "a/1=one", "a/2=good"]);
  assert.ok(mirror.ageMillis <= 2_100);
  await world.settle(writer.delete("a/3"));
  await put("a/1", "mended");
  await world.settle(mirror.sync());
  assert.deepEqual(told, ["a/1=mended"]);
});

test("without a listener for errors, a mirror warns of what does not pass by itself", async (context) => {
  const warn = context.mock.method(process, "emitWarning", () => undefined);
  const world = new SimulatedStore();
  const client = world.connect();
  await world.settle(client.put("a/1", "bad"));
  await world.settle(client.put("a/2", "good"));
  using iterated = new Mirror(client, { prefix: "a/" }, { parse: parseGood });
  await world.settle(iterated[Symbol.asyncIterator]().next());
  assert.deepEqual([...iterated.rows.keys()], ["a/2"]);
  using small = new Mirror(client, { prefix: "a/" }, { parse: parseGood, maxRows: 1 });
  small.start();
  await world.scheduler.advanceAndDrain(30_000);
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [
      'Cannot mirror the key "a/1": parse has thrown: no',
      "Cannot mirror 2 keys: expected at most 1",
    ],
  );
});

test("to resume, a mirror asks for nothing that makes etcd load all values", async (context) => {
  const world = new SimulatedStore();
  const client = world.connect();
  await world.settle(client.put("a/1", "one"));
  using mirror = new Mirror(client, { prefix: "a/" }, { parse: (kv) => kv.text() });
  mirror.start();
  await world.settle(mirror.sync());
  const range = context.mock.method(client, "range");
  world.store.restart(world.store.copy());
  await world.scheduler.advanceAndDrain(10_000);
  const calls = range.mock.calls.map((call) => call.arguments);
  assert.ok(calls.some(([, options]) => options?.revision !== undefined));
  const ofAll = calls.filter(([keys]) => !(keys instanceof Uint8Array));
  assert.deepEqual(
    ofAll.filter(([, options]) => options?.countOnly !== true),
    [],
  );
});

/**
 * Changes of the keys below `a/`: `2=x` writes `a/2`, `-2` deletes it, and `.` changes another
 * range.
 */
const histories = [
  ["a lost value", "1=lost", ". ."],
  ["a lost value before the mirror's read", "1=lost", ". .", "late"],
  ["another value at the same revision", "1=lost", "1=new"],
  ["a skipped value", ". .", "1=new ."],
  ["a skipped value, and a later one", ". .", "1=new . 2=later"],
  ["a lost value, and a later one of the newest key", "1=lost 2=lost", ". . 2=later"],
  ["a lost deletion and a skipped one", "-1", "-2 ."],
  ["a lost key and a skipped one", "4=lost", "5=new ."],
] as const;

for (const [what, lost, skipped, when] of histories) {
  test(`a mirror notices a restore that has passed its revision: ${what}`, async () => {
    const world = new SimulatedStore();
    const { store, scheduler } = world;
    const writer = world.connect();
    const play = async (changes: string): Promise<void> => {
      for (const change of changes.split(" ")) {
        const [key = "", value = ""] = change.split("=");
        if (key.startsWith("-")) await world.settle(writer.delete(`a/${key.slice(1)}`));
        else await world.settle(writer.put(key === "." ? "b" : `a/${key}`, value));
      }
    };
    await play("1=old 2=old 3=old");
    const backup = store.copy();
    store.restart(backup);
    await play(skipped);
    const restored = store.copyWithHistory();
    store.restart(backup);
    const client = world.connect();
    using mirror = new Mirror(client, { prefix: "a/" }, { parse: (kv) => kv.text() });
    if (when === undefined) mirror.start();
    await scheduler.advanceAndDrain(100);
    await play(lost);
    if (when === "late") mirror.start();
    await world.settle(mirror.sync());
    store.restart(restored);
    await world.settle(mirror.sync());
    const { kvs } = await world.settle(writer.getAll({ prefix: "a/" }));
    assert.deepEqual(new Map(mirror.rows), new Map(kvs.map((kv) => [kv.keyText(), kv.text()])));
  });
}

test("rows are not called current while their watch cannot reach a restored store", async () => {
  const world = new SimulatedStore();
  const { store, scheduler } = world;
  let isRefusing = false;
  const client = world.connect((...given) => {
    const channel = store.factory(...given);
    const bidiStream: typeof channel.bidiStream = (path, settings, listener) => {
      const stream = channel.bidiStream(path, settings, listener);
      return isRefusing ? { ...stream, write: () => undefined } : stream;
    };
    return { ...channel, bidiStream };
  });
  const backup = store.copy();
  await world.settle(client.put("a/1", "new"));
  const restored = store.copy();
  store.restart(backup);
  await world.settle(client.put("a/1", "lost"));
  using mirror = new Mirror(client, { prefix: "a/" }, { parse: (kv) => kv.text() });
  mirror.start();
  await scheduler.advanceAndDrain(1_000);
  isRefusing = true;
  store.restart(restored);
  await scheduler.advanceAndDrain(20_000);
  assert.ok(mirror.ageMillis >= 20_000, `the age is ${mirror.ageMillis} ms`);
});

test("after an outage without a restore, a mirror does not read its rows again", async () => {
  const { world, store, writer, put, mirror, told, pass } = await start();
  await put("a/2", "two");
  await put("a/3", "three");
  await world.settle(writer.delete("a/2"));
  await pass(100);
  told.length = 0;
  store.stop();
  await pass(10_000);
  store.start();
  await put("a/3", "changed");
  await put("a/2", "again");
  await world.settle(mirror.sync());
  assert.deepEqual(told, ["a/3=changed", "a/2=again"]);
});

test("a changed value that the last changes do not show is found by the periodic reload", async () => {
  const { store, put, mirror, pass } = await start({ reloadMillis: 60_000 });
  await put("a/2");
  await pass(100);
  const { pairs, ...backup } = store.copy();
  const pair = pairs.get("a/1") ?? assert.fail();
  const other = new Map(pairs).set("a/1", { ...pair, value: Buffer.from("other") });
  store.restart({ ...backup, pairs: other });
  await pass(61_000);
  assert.equal(mirror.rows.get("a/1"), "other");
});

test("a wait ends only after the listener has the update", async () => {
  let toldAtEnd: Promise<string[]> | undefined;
  const { put, mirror, told, pass } = await start({
    // Begins to wait while the update is on its way.
    parse: (kv) => {
      if (kv.text() === "two")
        queueMicrotask(() => {
          toldAtEnd = mirror.waitFor(kv.modRevision).then(() => [...told]);
        });
      return kv.text();
    },
  });
  await put("a/2", "two");
  await pass(1_000);
  assert.deepEqual(await toldAtEnd, ["a/1=one", "a/2=two"]);
});
