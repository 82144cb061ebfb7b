/** What one tenant's trouble at a receiver means for the others, and how freshness is measured. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "@quorate/platform";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { FlushQueue, RemoteWriteFlushBuilder, type SendResult } from "../src/index.ts";
import { defaultDestination } from "../src/model/destination.ts";
import { passThroughWindow } from "../src/model/flush.ts";
import { decodeQueued } from "../src/model/queued-request.ts";
import { Log } from "../src/pipeline/log.ts";
import type { SendOptions } from "../src/remote-write/remote-writer.ts";
import type { ResultReceiver } from "../src/replication/delivery.ts";
import { GatedQueue } from "../src/replication/gated-queue.ts";
import { batchOf } from "./aggregate/harness.ts";
import { key, rowsOf } from "./remote-write/harness.ts";
import { type Instance, Replicas } from "./replicas.ts";

/** A pair to which the tenants `good` and `bad` write the same samples. */
async function createPair() {
  const world = new Replicas();
  await world.setRules("rules: [{ match: x_total, without: [pod], interval: 10s }]");
  const faults = new Map<string, "fails" | "slow" | "rejects">();
  const waiting = new Map<string, SendOptions>();
  const got = new Map<string, number[]>();
  const start = async (id: string): Promise<Instance> => {
    const send: ResultReceiver["send"] = async (flush, signal, options) => {
      const { requests, samples, windowMillis } = flush;
      for (const request of requests) {
        const { tenant } = decodeQueued(request).destination;
        const isPassThrough = windowMillis === passThroughWindow;
        while (faults.get(tenant) === "fails" || (isPassThrough && faults.get(tenant) === "slow")) {
          waiting.set(tenant, options);
          await sleep(instance.client.runtime.timers, 1_000, signal);
          signal.throwIfAborted();
        }
        if (faults.get(tenant) === "rejects")
          return { accepted: 0, repeated: 0, refused: { limit: samples } } as SendResult;
        for (const [series, time] of rowsOf([request]))
          got.set(tenant + series, [...(got.get(tenant + series) ?? []), time]);
      }
      return { accepted: samples, repeated: 0, refused: {} } as SendResult;
    };
    const instance = await world.start(id, { send });
    return instance;
  };
  const a = await start("a");
  const b = await start("b");
  const feed = async (seconds: number, names = ["up", 'x_total{pod="1"}']) => {
    for (; seconds > 0; seconds -= 5) {
      const now = Math.floor(b.clock.wallMillis() / 1_000);
      for (const tenant of ["bad", "good"])
        await world.settle(
          b.write(
            names.map((name) => [name, now, now]),
            tenant,
          ),
        );
      await world.wait(5);
    }
  };
  const gotOf = (tenant: string, name: string) => got.get(tenant + key(name)) ?? [];
  /**
   * The timestamps of a tenant's pass-through samples and of its results, in the order of their
   * arrival.
   */
  const timesOf = (tenant: string) => ["up", "x_total"].map((name) => gotOf(tenant, name));
  await feed(30);
  return { world, a, b, faults, waiting, feed, timesOf, gotOf };
}

test("a failing tenant holds back no other, and after a change of leader each gets everything once", async () => {
  const { world, a, b, faults, feed, timesOf } = await createPair();
  const assertFresh = () => {
    for (const times of timesOf("good")) {
      assert.ok(b.clock.wallMillis() - (times.at(-1) ?? 0) < 20_000);
      assert.deepEqual(
        times,
        [...new Set(times)].sort((one, other) => one - other),
      );
    }
  };
  faults.set("bad", "fails");
  await feed(120);
  assertFresh();
  a.kill();
  await world.wait(12);
  await feed(60);
  assertFresh();
  faults.clear();
  await world.wait(5);
  assert.deepEqual(timesOf("bad"), timesOf("good"));
  assert.equal(timesOf("bad")[0]?.length, 42);
  const { state, queue } = b.replica.log ?? assert.fail();
  assert.deepEqual([queue.samples, [...state.sent.keys()].sort()], [0, ["0/r", "10000/r"]]);
});

test("lanes do not poll an empty queue, and still send each new sample within a second", async (t) => {
  const world = new Replicas();
  await world.setRules("rules: [{ match: x_total, without: [pod], interval: 10s }]");
  let sent = 0;
  const send: ResultReceiver["send"] = async ({ samples }) => void (sent += samples);
  const a = await world.start("a", { send });
  const { mock } = t.mock.method(FlushQueue.prototype, "previousEndMillis");
  await world.wait(30);
  for (const count of [1, 2]) {
    mock.resetCalls();
    await world.wait(10);
    assert.equal(mock.callCount(), 0);
    await world.settle(a.write([["up", Math.floor(a.clock.wallMillis() / 1_000), 1]]));
    await world.wait(1);
    assert.equal(sent, count);
    await world.wait(1);
  }
});

test("a failing tenant is in the way only if the queue is nearly full and another one is served", async (t) => {
  const { a, faults, waiting, feed } = await createPair();
  const isInTheWay = () => waiting.get("bad")?.isInTheWay?.();
  faults.set("bad", "fails").set("good", "fails");
  await feed(60);
  const middle = a.clock.wallMillis() - 30_000;
  const { mock } = t.mock.getter(FlushQueue.prototype, "crowdedMillis", () => middle);
  assert.equal(isInTheWay(), false);
  faults.delete("good");
  await feed(5);
  assert.equal(isInTheWay(), true);
  mock.restore();
  assert.equal(isInTheWay(), false);
});

test("a tenant's results do not put its own pass-through samples in the way", async (t) => {
  const { a, faults, waiting, feed } = await createPair();
  faults.set("bad", "slow").set("good", "fails");
  await feed(60);
  const middle = a.clock.wallMillis() - 30_000;
  t.mock.getter(FlushQueue.prototype, "crowdedMillis", () => middle);
  const inTheWay = ["bad", "good"].map((tenant) => waiting.get(tenant)?.isInTheWay?.());
  assert.deepEqual(inTheWay, [false, true]);
});

test("after an upgrade from 0.2.0, samples count as repeated even if they are sent together with new ones", async (t) => {
  const world = new Replicas();
  await world.setRules("rules: [{ match: x_total, without: [pod], interval: 10s }]");
  // A state that no leader has appended to is one of an earlier release.
  t.mock.getter(Log.prototype, "isEmpty", () => false);
  const repeated: boolean[] = [];
  const send: ResultReceiver["send"] = async ({ requests }, signal, { isRepeated = false }) => {
    repeated.push(...rowsOf(requests).map(() => isRepeated));
    // The search of a rejected request takes longer than the lateness.
    await sleep(a.client.runtime.timers, 5_000, signal);
  };
  const a = await world.start("a", { send });
  for (const seconds of [1, 2, 1, 20]) {
    await world.settle(a.write([["up", Math.floor(a.clock.wallMillis() / 1_000), 1]]));
    await world.wait(seconds);
  }
  assert.deepEqual(repeated, [true, true, true, false]);
});

const freshnessOf = ({ replica }: Instance) =>
  replica.leadership?.freshness?.of("r", replica.leadership.waitsFor);
const causesOf = (instance: Instance) =>
  freshnessOf(instance)?.map(({ overdueSeconds, cause }) => (overdueSeconds > 30 ? cause : ""));

/** Whether each kind would fire the alert by its age. */
const excessOf = (instance: Instance) =>
  freshnessOf(instance)?.map(({ newestMillis = 0, usualAgeSeconds = 0 }) => {
    return (instance.clock.wallMillis() - newestMillis) / 1_000 - usualAgeSeconds > 30;
  });

test("samples that a slow sender has not delivered yet make both kinds old, and it is named", async () => {
  const { world, a } = await createPair();
  const began = Math.floor(a.clock.wallMillis() / 1_000);
  for (let second = 0; second < 25; second++, await world.wait(4))
    await world.settle(
      a.write([
        ['x_total{pod="1"}', began + second, 1e6],
        ["up", began + second, 1],
      ]),
    );
  assert.deepEqual(excessOf(a), [true, true]);
  assert.deepEqual(
    freshnessOf(a)?.map(({ cause }) => cause),
    Array(2).fill("all senders are behind"),
  );
});

test("a kind that is idle grows old but is not overdue, and a follower reports nothing", async () => {
  const { world, a, b, feed } = await createPair();
  const areOld = () => freshnessOf(a)?.map(({ ageSeconds = Infinity }) => ageSeconds > 20);
  assert.deepEqual([areOld(), freshnessOf(b)], [[false, false], undefined]);
  await feed(120, ['x_total{pod="1"}']);
  assert.deepEqual(
    [areOld(), causesOf(a)],
    [
      [false, true],
      ["", ""],
    ],
  );
  assert.deepEqual(excessOf(a), [false, false]);
  await world.settle(a.write([["old", Math.floor(a.clock.wallMillis() / 1_000) - 60, 1]]));
  await world.wait(2);
  assert.equal(Math.floor(freshnessOf(a)?.[1]?.ageSeconds ?? 0), 62, "the timestamp counts");
  await feed(400, ["up"]);
  assert.deepEqual(
    [areOld(), causesOf(a)],
    [
      [true, false],
      ["", ""],
    ],
  );
});

test("what is overdue is reported with its cause, until that is gone", async () => {
  const { world, a, faults, feed } = await createPair();
  for (const [fault, cause] of [
    ["fails", 'the receiver fails or is slow for tenant "bad"'],
    ["rejects", 'the receiver rejects everything for tenant "bad"'],
  ] as const) {
    faults.set("bad", fault);
    await feed(55);
    assert.deepEqual(causesOf(a), [cause, cause]);
    faults.clear();
    await feed(15);
    assert.deepEqual(causesOf(a), ["", ""]);
  }
  for (let sentMillis = 0; sentMillis < 60_000; sentMillis += 500, await world.wait(0.5))
    a.replica.senders.watermarks.hear({
      entrance: "router r/1",
      sentMillis,
      heldMillis: sentMillis,
    });
  assert.equal(causesOf(a)?.[0], "router r has not passed samples on");
});

test("a receiver that has recovered is not blamed for samples that the aggregator holds up", async (t) => {
  const { a, faults, feed } = await createPair();
  faults.set("bad", "fails").set("good", "fails");
  await feed(40);
  faults.clear();
  await feed(15);
  t.mock.method(GatedQueue.prototype, "next", async () => undefined);
  await feed(40);
  assert.deepEqual(causesOf(a), ["", "the aggregator itself has held them up"]);
});

test("only the sender whose backlog has overtaken a request waits, and a new leader sends what has waited", async () => {
  for (const isKilled of [false, true]) {
    const { world, a, b, feed, timesOf, gotOf } = await createPair();
    const began = Math.floor(b.clock.wallMillis() / 1_000);
    const send = async (...seconds: number[]) => {
      for (const second of seconds) {
        const { bytes } = batchOf([["edge", began + second, 1]]);
        const input = { source: "s", tenant: "good", receivedMillis: b.clock.wallMillis(), bytes };
        await world.settle(
          b.replica.write({ ...input, format: "prometheus-1", sender: "vmagent" }),
        );
      }
    };
    const sent = () => gotOf("good", "edge").map((millis) => millis / 1_000 - began);
    for (const second of [0, 10, 20]) {
      await send(second);
      await feed(10);
    }
    await feed(40);
    await send(40, 50, 60, 70);
    await feed(40);
    await send(30, 110);
    await feed(5);
    assert.deepEqual(sent(), [0, 10, 20]);
    assert.ok(b.clock.wallMillis() - (timesOf("good")[0]?.at(-1) ?? 0) < 7_000);
    assert.equal(causesOf(a)?.[1], "a sender's backlog waits for its oldest requests");
    if (isKilled) {
      a.kill();
      await world.wait(12);
    }
    await send(120);
    await feed(30);
    assert.deepEqual(sent(), [0, 10, 20, 30, 40, 50, 60, 70, 110, 120]);
    assert.deepEqual(timesOf("good")[0], timesOf("bad")[0]);
  }
});

test("a queue that is opened again knows its tenants, and is crowded before it is full", async () => {
  const clock = { wallMillis: () => 0, monotonicMillis: () => 0 };
  const given = { files: new SimFileSystem(), clock, logger: new RecordingLogger() };
  const first = await FlushQueue.open({ directory: "/q" }, given);
  for (const windowMillis of [0, 10]) {
    for (const [at, tenant] of ["a", "b", "a"].entries()) {
      const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis: 10 * at + 10 });
      builder.add(key("x"), 1, 1, { ...defaultDestination, tenant });
      await first.push(builder.finish());
    }
  }
  await first.close();
  const queue = await FlushQueue.open(
    { directory: "/q", diskBytesMax: first.sizeBytes * 1.1 },
    given,
  );
  assert.deepEqual([queue.isFull, queue.crowdedMillis], [false, 20]);
  for (const windowMillis of [0, 10]) {
    assert.equal((await queue.next(windowMillis, 10, "a"))?.endMillis, 30);
    await queue.drop(windowMillis, 20);
    assert.deepEqual([queue.tenants(windowMillis), queue.crowdedMillis], [["a"], undefined]);
  }
});
