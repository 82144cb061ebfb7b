import assert from "node:assert/strict";
import { test } from "node:test";
import { SimFileSystem } from "@quorate/platform/sim";
import { RecordingLogger } from "@quorate/platform/testing";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { FlushQueue } from "../src/storage/flush-queue.ts";
import { Reconciler, type ReconcilerDependencies } from "../src/replica/reconciler.ts";
import { ShardSet, type ShardSetDependencies } from "../src/replica/shard-set.ts";

test("a lasting failure of the election is logged once a minute", async (t) => {
  const world = new SimulatedStore();
  const client = world.connect();
  const logger = new RecordingLogger();
  const { clock } = client.runtime;
  const queue = await FlushQueue.open({}, { files: new SimFileSystem(), clock, logger });
  const shardSet = new ShardSet(
    { prefix: "a/", id: "a1", self: "a1", ttlSeconds: 10, latenessMillis: 1_000 },
    {
      client,
      clock,
      queue,
      logger,
      receivers: [],
      reconciler: new Reconciler("a/", "", { client } as ReconcilerDependencies),
      windows: () => [],
      formerOwners: () => [],
      passThroughProgress: () => assert.fail("Only a leader forwards pass-through samples"),
    },
  );
  t.mock.method(shardSet.election, "campaign", () => Promise.reject(new Error("refused")));
  shardSet.start();
  await world.scheduler.advanceAndDrain(90_000);
  assert.equal(logger.records.filter(({ fields }) => fields["reason"] === "refused").length, 2);
  await world.settle(shardSet.close());
});

test("a newcomer waits for a leader to copy from, even if its set has sent nothing yet", async () => {
  const world = new SimulatedStore();
  const client = world.connect();
  const shardSet = new ShardSet(
    { prefix: "a/", id: "a2", self: '{"id":"a2"}', ttlSeconds: 10, latenessMillis: 1_000 },
    { client, logger: new RecordingLogger() } as unknown as ShardSetDependencies,
  );
  assert.equal(await world.settle(shardSet.predecessor(false, false)), undefined);
  const found = shardSet.predecessor(false, true);
  await world.scheduler.advanceAndDrain(5_000);
  const { id: lease } = await world.settle(client.lease.grant(10));
  await world.settle(client.put(`a/leader/${lease.toString(16)}`, '{"id":"a1"}', { lease }));
  assert.equal(await world.settle(found), '{"id":"a1"}');
});

test("a replica that lacks samples lets another one lead, and warns if it must lead itself", async () => {
  const world = new SimulatedStore();
  const start = async (id: string, incompleteMillis: number) => {
    const client = world.connect();
    const logger = new RecordingLogger();
    const { clock } = client.runtime;
    const queue = await FlushQueue.open({}, { files: new SimFileSystem(), clock, logger });
    const totals = { closedMillis: () => undefined };
    const shardSet = new ShardSet(
      { prefix: "a/", id, self: id, ttlSeconds: 10, latenessMillis: 1_000 },
      {
        ...{ client, clock, queue, logger, receivers: [], formerOwners: () => [] },
        reconciler: new Reconciler("a/", "", {
          client,
          totals,
        } as unknown as ReconcilerDependencies),
        windows: () => [[60_000, 0]],
        incompleteMillis: () => incompleteMillis,
        passThroughProgress: () => assert.fail("There is no receiver"),
      },
    );
    shardSet.start();
    await world.scheduler.advanceAndDrain(2_000);
    const warnings = () => logger.records.filter(({ level }) => level === "warn").length;
    return { shardSet, warnings };
  };
  const [whole, lacking] = [await start("a1", -Infinity), await start("a2", 5_000)];
  await world.settle(whole.shardSet.resign());
  await world.scheduler.advanceAndDrain(3_000);
  assert.deepEqual([whole.shardSet.isLeading, lacking.warnings()], [true, 0]);
  await world.settle(whole.shardSet.close());
  await world.scheduler.advanceAndDrain(3_000);
  assert.deepEqual([lacking.shardSet.isLeading, lacking.warnings()], [true, 1]);
  await world.settle(lacking.shardSet.close());
});

test("another instance with the same id is reported, but a key left by a crash is not", async () => {
  const world = new SimulatedStore();
  const start = async (id: string, url: string) => {
    const client = world.connect();
    const logger = new RecordingLogger();
    const { clock } = client.runtime;
    const queue = await FlushQueue.open({}, { files: new SimFileSystem(), clock, logger });
    const shardSet = new ShardSet(
      {
        prefix: "a/",
        id,
        self: JSON.stringify({ id, url }),
        ttlSeconds: 10,
        latenessMillis: 1_000,
      },
      {
        ...{
          client,
          clock,
          queue,
          logger,
          receivers: [],
          reconciler: new Reconciler("a/", "", { client } as ReconcilerDependencies),
          windows: () => [],
          formerOwners: () => [],
        },
        passThroughProgress: () => assert.fail("There is no receiver"),
      },
    );
    shardSet.start();
    const errors = () =>
      logger.records.filter(({ level }) => level === "error").map(({ fields }) => fields["url"]);
    return { shardSet, errors };
  };
  const crashed = world.connect();
  const { id: lease } = await world.settle(crashed.lease.grant(10));
  await world.settle(crashed.put("a/leader/1", '{"id":"a1","url":"http://old"}', { lease }));
  const all = [await start("a1", "http://first"), await start("a2", "http://other")];
  await world.scheduler.advanceAndDrain(30_000);
  assert.deepEqual(
    all.map(({ errors }) => errors()),
    [[], []],
  );
  all.push(await start("a1", "http://second"));
  await world.scheduler.advanceAndDrain(30_000);
  const expected = [["http://second"], [], ["http://first"]];
  assert.deepEqual(
    all.map(({ errors }) => errors()),
    expected,
  );
  assert.deepEqual(
    all.map(({ shardSet }) => shardSet.duplicateIds.urls),
    expected,
  );
  await world.settle(Promise.all(all.map(({ shardSet }) => shardSet.close())));
});
